#!/bin/bash
# Starts mesos-master or mesos-slave with the flags that Mesosphere's package derives from the same files.
set -e
shopt -s nullglob
daemon=mesos-$1
flags=()

set -a
for file in /etc/default/mesos "/etc/default/$daemon"; do
    # shellcheck disable=SC1090 # the site's file
    [ ! -f "$file" ] || . "$file"
done
set +a
export -n file
# shellcheck disable=SC2086 # an option and its value
[ -z "$ULIMIT" ] || ulimit $ULIMIT

case $1 in
master) variables='ZK:zk IP:ip PORT:port CLUSTER:cluster LOGS:log_dir' ;;
slave) variables='MASTER:master IP:ip LOGS:log_dir ISOLATION:isolation' ;;
esac
for pair in $variables; do
    variable=${pair%:*}
    [ -z "${!variable}" ] || flags+=("--${pair#*:}=${!variable}")
done

for path in "/etc/$daemon"/*; do
    name=${path##*/}
    if [ -d "$path" ]; then
        entries=
        for entry in "$path"/*; do entries+=";${entry##*/}:$(<"$entry")"; done
        [ -z "$entries" ] || flags+=("--$name=${entries#;}")
    elif [[ $name == \?* ]]; then
        flags+=("--${name#\?}")
    else
        flags+=("--$name=$(<"$path")")
    fi
done

# As with Mesosphere's package, the daemon is not the only process of its unit.
exec "/usr/sbin/$daemon" "${flags[@]}" > >(exec logger -t "$daemon") 2>&1
