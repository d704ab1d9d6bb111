# shellcheck shell=bash disable=SC2154 # functions return their results in variables
# etcd's v2 users, as `USER ROLES` lines. ROLES is a comma-separated list of JSON objects in a canonical form.

# etcd_users: reads a /v2/auth/users response from standard input, and prints all users except root.
etcd_users() {
    local rows line roles=''
    rows=$(json_rows 'role /users/*/roles/* /role /permissions/kv/read/* /permissions/kv/write/*' 'user /users/* /user') || return
    split_lines "$rows"
    for line in "${lines[@]}"; do
        split_fields "$line"
        if [ "${fields[0]}" = role ]; then
            set_etcd_keys "${fields[2]}" "${fields[3]}"
            roles+=",{\"role\":\"${fields[1]}\",\"permissions\":{\"kv\":$etcd_keys}}"
        else
            [ "${fields[1]}" = root ] || printf '%s %s\n' "${fields[1]}" "${roles#,}"
            roles=''
        fi
    done
}

# etcd_wanted_users RIGHTS CLIENTS: prints the desired users, given `ensembles.etcd.rights` as JSON and the words of
# `etcd_clients`.
etcd_wanted_users() {
    local rows line client
    rows=$(printf %s "$1" | json_rows '- /* /all /read/* /write/* /users/*') || return
    split_lines "$rows"
    for line in "${lines[@]}"; do
        split_fields "$line"
        set_etcd_keys "${fields[1]}" "${fields[2]}"
        etcd_keys=${etcd_keys//\{host\}/"&"}
        # shellcheck disable=SC2086 # names of hosts
        case ${fields[0]} in
        true) printf '%s {"role":"root","permissions":{"kv":{"read":["/*"],"write":["/*"]}}}\n' ${fields[3]} ;;
        *) etcd_users_with "$etcd_keys" ${fields[3]} ;;
        esac
    done
    split_fields "$2" ' '
    for client in "${fields[@]}"; do
        set_etcd_keys "${client##*:}" "${client##*:}"
        etcd_users_with "$etcd_keys" "${client%%:*}"
    done
}

# etcd_users_with KEYS USER…: prints users with access to KEYS, in which `&` stands for the user's name. A role is named after its
# user and keys, so that a user can switch roles atomically.
etcd_users_with() {
    local sum user
    sum=$(printf %s "$1" | cksum)
    for user in "${@:2}"; do
        printf '%s {"role":"%s","permissions":{"kv":%s}}\n' "$user" "$user-${sum%% *}" "${1//&/$user}"
    done
}

# is_managed_etcd_user USER ROLES: whether the user has a member's role, or one from `etcd_users_with`. Others are the site's.
is_managed_etcd_user() { [[ $2 =~ \"role\":\"(root|"$1"-[0-9]+)\" ]]; }

# set_etcd_keys READ WRITE: sets $etcd_keys to the JSON for two fields of `json_rows`.
set_etcd_keys() {
    local comma='","'
    printf -v etcd_keys '{"read":["%s"],"write":["%s"]}' "${1// /$comma}" "${2// /$comma}"
    etcd_keys=${etcd_keys//\"-\"/}
}
