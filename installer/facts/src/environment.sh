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
