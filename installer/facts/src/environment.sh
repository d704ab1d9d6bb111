# shellcheck shell=sh disable=SC2154 # records.sh sets $tab and $newline
# The environment of the services, as records (records.sh). All functions expect and keep an IFS of a line break.

# cgroup_of PID: sets $cgroup to the path of the process's control group, in systemd's own hierarchy of version 1 or
# in the unified one, whichever has a group for the process.
cgroup_of() {
    cgroup=/
    while IFS=: read -r _ controllers path; do
        case $controllers:$path in name=systemd:/?* | :/?*) cgroup=$path ;; esac
    done 2>/dev/null <"/proc/$1/cgroup"
}

# listeners PORT|PORT…: the sockets that listen on these ports, in hexadecimal digits, with a process for each. Users can open any
# number of them. The kernel's tables contain the inode of the socket, which is then looked up among the open files of all
# processes. `ss` would print process names unescaped, line breaks included; `ls -b` escapes the names of open files.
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
    # shellcheck disable=SC2010 # names of open files are numbers, and where they lead is escaped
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

# files KIND FOLDER: the files in a folder, as records of this kind. Hidden files are not.
files() {
    set +f
    for found in "$2"/*; do
        [ ! -f "$found" ] || record "$1" "$found"
    done
    set -f
}
