# shellcheck shell=sh disable=SC2154 # records.sh sets $tab and $newline
# Reports the services' environment as records (records.sh). All functions expect IFS to be a newline, and preserve it.

# cgroup_of PID: sets $cgroup to the process's cgroup path, from systemd's v1 hierarchy or the unified one.
cgroup_of() {
    cgroup=/
    while IFS=: read -r _ controllers path; do
        case $controllers:$path in name=systemd:/?* | :/?*) cgroup=$path ;; esac
    done 2>/dev/null <"/proc/$1/cgroup"
}

# listeners PORT|PORT…: reports the sockets that listen on these hexadecimal ports, each with a process. The count is bounded,
# since users can open any number. Each socket's inode is looked up among the open files of all processes. `ss` is unsafe here
# because it prints process names unescaped, even newlines; `ls -b` escapes file names.
listeners() {
    sockets=$(printf '%s|' "$1" | sed 's/\([^|]*\)|/:\1 \n/g' | head -c -1 |
        grep -hiF -f - /proc/net/tcp /proc/net/tcp6 /proc/net/udp /proc/net/udp6 2>/dev/null | sed -n \
        -e 's/^ *[0-9]*: \([^ ]*\) [^ ]* 0[Aa] [^ ]* [^ ]* [^ ]* *[0-9]* *[0-9]* *\([0-9]*\) .*/socket\ttcp\t\1\t\2/p' \
        -e 's/^ *[0-9]*: \([^ ]*\) [^ ]* 07 [^ ]* [^ ]* [^ ]* *[0-9]* *[0-9]* *\([0-9]*\) .*/socket\tudp\t\1\t\2/p' | head -n 1000)
    records=$records$sockets$newline wanted='^/proc/[0-9]*/fd:$'
    for socket in $sockets; do
        wanted="$wanted$newline -> socket:\\[${socket##*"$tab"}]\$"
    done
    cgroup_of 1
    root=${cgroup%/init.scope} of='' held=$newline
    # shellcheck disable=SC2010 # the names are numbers, and the link targets are escaped
    for line in $(set +f; timeout 20 ls -Unb /proc/[0-9]*/fd 2>/dev/null | grep -e "$wanted" | head -n 20000); do
        case $line in
        /proc/*) pid=${line#/proc/} pid=${pid%/fd:} ;;
        *)
            inode=${line##*'['} inode=${inode%]}
            case $held in *"$newline$inode$newline"*) continue ;; esac
            held=$held$inode$newline
            record holder "$inode" "$pid"
            [ "$of" != "$pid" ] || continue
            of=$pid
            first "/proc/$pid/comm"
            cgroup_of "$pid"
            record process "$pid" "$first" "${cgroup#"$root"}"
            ;;
        esac
    done
}

# files KIND DIR: adds a record of this kind for each file in a directory, except hidden ones.
files() {
    set +f
    for found in "$2"/*; do
        [ ! -f "$found" ] || record "$1" "$found"
    done
    set -f
}

# needed_addresses: the source address of this SSH connection, and the name servers.
needed_addresses() {
    # sudo removes the variable, but an ancestor process still has it.
    connection=${SSH_CONNECTION-} pid=$PPID
    while [ -z "$connection" ] && [ "${pid:-0}" -gt 1 ]; do
        connection=$(sed -zn 's/^SSH_CONNECTION=//p' "/proc/$pid/environ" 2>/dev/null | tr -d '\0')
        first "/proc/$pid/stat"
        pid=${first##*') '? } pid=${pid%% *}
    done
    record ssh-client "${connection%% *}"
    while IFS=" $tab" read -r key value _; do
        [ "$key" != nameserver ] || record name-server "$value"
    done 2>/dev/null </etc/resolv.conf
}

# unit_files UNIT: the files that replace or extend a packaged unit.
unit_files() {
    for unit_file in "/etc/systemd/system/$1" "/run/systemd/system/$1" "/usr/local/lib/systemd/system/$1"; do
        # shellcheck disable=SC3013 # bash and dash have -ef
        [ ! -f "$unit_file" ] || [ "$unit_file" -ef "/usr/lib/systemd/system/$1" ] || record unit-file "$unit_file"
        files unit-file "$unit_file.d"
    done
    files unit-file "/usr/lib/systemd/system/$1.d"
}
