# shellcheck shell=bash disable=SC2154 # functions return their results in variables
# The registration of a Mesos agent.

# why_unregistered MASTERS: prints why the host's agent is not registered with these masters (ADDRESS:PORT …), or nothing.
# An agent registers after it has recovered its tasks, and only the elected master knows the result (`Slave::__recover` and
# `Master::Http::slaves` of 0.28.2). The metrics are smaller, but libprocess limits them to two requests a second.
why_unregistered() {
    local master said agents leader id
    for master in $1; do
        get_agents_of "$master" || continue
        # Followers list no agents. Their leader may be a master that is about to leave the cluster.
        if [ -z "$agents" ]; then
            get_from_master "$master" /state || continue
            leader=$(printf %s "$said" | json_field /leader)
            [[ $leader =~ ^master@([0-9.:]+)$ ]] || continue
            master=${BASH_REMATCH[1]}
            get_agents_of "$master" || break
        fi
        find_agent_work_dir
        id=$(readlink "$work/meta/slaves/latest")
        [[ $'\n'$agents == *$'\n'"${id##*/}"$'\t'true* ]] || echo "the elected master $master does not list it as active"
        return
    done
    echo 'no elected master answers'
}

# get_from_master MASTER PATH: sets $said. If the master denies the request, for example because of `firewall_rules`, the script
# exits, and leaves the check to `verify`.
get_from_master() {
    said=$(http_get "$1" "$2" /etc/mesos/tls) || { [ $? != 22 ] || exit 0; false; }
}

# get_agents_of MASTER: sets $agents to rows of ID and whether it is active.
get_agents_of() {
    get_from_master "$1" /slaves && agents=$(printf %s "$said" | json_rows '- /slaves/* /id /active')
}
