# shellcheck shell=bash
# Copies data out of and into a persistent volume. Every operation can be repeated, and none deletes a volume's data.
# $1: the file that names the agent's work directory, $2: the work directory if that file has left with the agent's role, $3: the
# ID of a volume on this host, $4: a function below, the rest: its arguments.
#
# volumes/recovered/VOLUME/ has:
#   .spool-RUN/    an incomplete copy
#   SOURCE/copy/   the complete copy of a lost volume or a file, until it takes the volume's place
#   SOURCE/newer/  what the volume had until then
# volumes/recovered/.unfinished-TASK is a script that completes an interrupted `replace`. The agent runs it before the task starts.
set -o pipefail
unset TAR_OPTIONS
umask 077
work=$2 id=$3
# The agent's `chown` and `launcher` read these.
held=/run/mesos-volumes/held paused=/run/mesos-volumes/paused

fail() {
    echo "$*" >&2
    exit 1
}

[ ! -s "$1" ] || read -r work <"$1"
shift 3
recovered=$work/volumes/recovered/$id

# directory_of ID. Only root can write in the directories above a volume.
directory_of() {
    local found
    for found in "$work"/volumes/roles/*/"$1"; do
        if [ -d "$found" ] && [ ! -L "$found" ]; then echo "$found" && return; fi
    done
    fail "$work/volumes/roles has no directory $1: is its disk mounted?"
}

# process TASK SECONDS: prints a process of the task that is still there after this time.
# Mesos' health checker can outlive its task by a long time. A launcher that waits for the end of a pause touches no volume.
process() {
    local found until=$((SECONDS + $2))
    while found=$(grep -lsazxF "MESOS_TASK_ID=$1" /proc/[0-9]*/environ | sed 's/environ$/comm/' |
        xargs -r grep -lsvxE 'mesos-health-ch|mesos-waiting' | cut -d / -f 3 | head -n 1); [ -n "$found" ] && [ $SECONDS -lt $until ]; do
        sleep 0.1
    done
    echo "$found"
}

# An executor outlives its task by a few seconds.
require_stopped() {
    local found
    found=$(process "$1" "${2-20}")
    [ -z "$found" ] || fail "the task $1 is running as process $found"
}

# Keeps the task from starting for as long as this process or one of its children lives.
hold_pause() { mkdir -p $paused && exec 7>>"$paused/$1" && flock -s 7; }

# pause TASK LOCK: keeps the task from starting until `resume`, or until the run that holds the host's lock is gone.
pause() {
    [ -e /usr/local/libexec/calico-mesos-install/launcher ] || fail "this agent cannot pause a task: run \`apply\` first"
    ! flock -n "$2" true || fail "the run does not hold this host's lock: select the host, and run the command again"
    hold_pause "$1" || exit
    (trap '' HUP && exec flock "$2" true) </dev/null >/dev/null 2>&1 &
}

# Makes a launch that is under way fail, so that Marathon repeats it.
relaunch() { mkdir -p $held && echo retry >"$held/$1"; }

# resume TASK: also cuts short the wait of a held task.
resume() { { [ ! -e "$held/$1" ] || relaunch "$1"; } && rm -f -- "$paused/$1"; }

flush() { sync -f "$work/volumes" 2>/dev/null || sync; }

# Minimal installations have no tar, but the Python of their package manager, which is version 2 for yum.
archiver() {
    local program
    for program in "$(type -P tar)" /usr/libexec/platform-python /usr/bin/python3 /usr/bin/python2; do
        if [ -x "$program" ]; then echo "$program" && return; fi
    done
    fail 'copying a volume needs tar or Python'
}

pack() {
    program=$(archiver) || return
    if [[ $program == */tar ]]; then
        "$program" -c -b 512 -f - --numeric-owner --sparse --acls --xattrs -C "$1" .
    else
        (cd / && "$program" -E -s -c 'import sys, tarfile
def numeric(entry):
    entry.uname = entry.gname = ""
    return entry
with tarfile.open(fileobj=getattr(sys.stdout, "buffer", sys.stdout), mode="w|", format=tarfile.GNU_FORMAT) as archive:
    archive.add(sys.argv[1], ".", filter=numeric)' "$1")
    fi
}

# Unlike tar, Python's module would follow a path out of the directory.
extract() {
    program=$(archiver) || return
    if [[ $program == */tar ]]; then
        "$program" -x -p -b 512 -B -f - --numeric-owner --acls --xattrs --xattrs-include='*' --xattrs-exclude=security.selinux -C "$1"
    else
        (cd / && "$program" -E -s -c 'import os, sys, tarfile
root = os.path.realpath(sys.argv[1])
def inside(archive):
    for entry in archive:
        for name in [entry.name] + [entry.linkname] * entry.islnk():
            if not (os.path.realpath(os.path.join(root, name)) + "/").startswith(root + "/"):
                sys.exit("the archive has a path outside of the volume")
        entry.uname = entry.gname = ""
        yield entry
with tarfile.open(fileobj=getattr(sys.stdin, "buffer", sys.stdin), mode="r|", errorlevel=2) as archive:
    archive.extraction_filter = lambda entry, directory: entry
    archive.extractall(root, inside(archive))' "$1")
    fi && cat >/dev/null
}

# patiently COMMAND...: a volume can be large, and a silent connection counts as lost.
patiently() {
    local status
    while sleep 5 >/dev/null 2>&1 && echo >&2; do :; done >/dev/null </dev/null &
    "$@"
    status=$?
    kill $!
    return $status
}

# measure [TASK]: prints the size in KiB. The task must not run.
measure() {
    directory=$(directory_of "$id") || exit
    [ $# = 0 ] || require_stopped "$1"
    patiently du -sk -- "$directory" | cut -f 1
}

# Prints when a task last started on the volume, or 0.
last_start() { stat -c %Y -- "$work/volumes/starts/$id" 2>/dev/null || echo 0; }

# require_room KIBIBYTES
require_room() {
    free=$(df -Pk -- "$work/volumes" | awk 'END { print $4 }')
    [ "$free" -gt "$1" ] || fail "$work/volumes has $((free / 1024)) MiB free, but the copy needs $(($1 / 1024)) MiB: free up space"
}

# state SOURCE: prints `pending`, `copied`, or where the volume's own data is now.
state() {
    if [ -d "$recovered/$1/copy" ]; then echo copied; elif [ -d "$recovered/$1/newer" ]; then echo "$recovered/$1/newer"; else echo pending; fi
}

# send TASK: prints the volume as an archive. tar notices only a change of the file that it is reading.
send() {
    directory=$(directory_of "$id") && hold_pause "$1" && require_stopped "$1" && patiently pack "$directory" && require_stopped "$1" 1
}

# receive RUN KIBIBYTES [VOLUME]: fills the run's spool from a volume of this host, or else from an archive on standard input.
receive() {
    directory=$(directory_of "$id") || exit
    # A killed run may still be writing, so rename its spool before deleting it.
    for old in "$recovered"/{,*/}.spool-*; do [ ! -d "$old" ] || mv -T -- "$old" "$old.old" || exit; done
    patiently rm -rf -- "$recovered"/{,*/}.spool-*
    require_room "$2"
    spool=$recovered/.spool-$1
    mkdir -p -- "$spool/data" || exit
    patiently fill "${@:3}" || { rm -rf -- "$spool" && exit 1; }
}

fill() {
    if [ $# = 0 ]; then
        extract "$spool/data" || return
        chcon -R -h --reference="$directory" "$spool/data" 2>/dev/null
    else
        source=$(directory_of "$1") && cp -a --reflink=auto -T -- "$source" "$spool/data" || return
    fi
    flush
}

# accept SOURCE: only the tool knows whether the run's spool is complete, since tar accepts an archive that ends between two files.
accept() {
    [ ! -d "$recovered/$1/copy" ] && [ ! -d "$recovered/$1/newer" ] || return 0
    mkdir -p -- "$recovered/$1" && mv -T -- "$recovered/.spool-$run/data" "$recovered/$1/copy" && rmdir -- "$recovered/.spool-$run"
}

# swap SOURCE: two renames. A power loss can come between them.
swap() {
    here=$recovered/$1
    if [ -d "$here/copy" ]; then
        [ -d "$here/newer" ] || { directory_of "$id" >"$here/place" && flush && mv -T -- "$(<"$here/place")" "$here/newer"; } || exit
        # This replaces only an empty directory, such as one that the agent has created meanwhile.
        mv -T -- "$here/copy" "$(<"$here/place")" || exit
    fi
    flush && rm -rf -- "$here"/.spool-* "$here/place" && [ -d "$here/newer" ] && echo "$here/newer"
}

# unswap SOURCE: puts the volume's own data back.
unswap() {
    here=$recovered/$1
    [ -d "$here/newer" ] || return 0
    [ -d "$here/copy" ] || { directory_of "$id" >"$here/place" && mv -T -- "$(<"$here/place")" "$here/copy"; } || return
    mv -T -- "$here/newer" "$(<"$here/place")" && flush
}

# for_each FUNCTION {VOLUME SOURCE}...: stops at the first failure.
for_each() (
    operation=$1 && shift
    while [ $# -gt 0 ]; do
        id=$1 recovered=$work/volumes/recovered/$1
        "$operation" "$2" && shift 2 || exit
    done
)

# swap_all SCRIPT {VOLUME SOURCE}...: swaps all volumes or none, and then removes the script that would repeat this.
swap_all() {
    local script=$1 status=0 is_whole=true
    shift
    for_each swap "$@" || status=1
    # One volume that cannot be put back must not keep the others from it.
    while [ $status != 0 ] && [ $# -gt 0 ]; do
        for_each unswap "$1" "$2" || is_whole=false
        shift 2
    done
    $is_whole && rm -f -- "$script" && flush && return $status
}

# replace RUN TASK {VOLUME SOURCE}...: puts the run's spools in place of all of a task's volumes, and prints where their data went.
# It outlives a lost connection.
replace() {
    trap '' HUP PIPE
    local run=$1 task=$2 directory=$work/volumes/recovered status
    shift 2
    hold_pause "$task" && require_stopped "$task" && for_each accept "$@" && exec 8<"$directory" && flock 8 || exit
    { declare -f && declare -p work && printf '%q ' swap_all "$directory/.unfinished-$task" "$@"; } |
        dd of="$directory/.draft-$task" conv=fsync status=none && mv -T -- "$directory"/.{draft,unfinished}-"$task" || exit
    # A paused launch may have mounted the old directories, and one that begins now would remove the first mark.
    relaunch "$task" && swap_all "$directory/.unfinished-$task" "$@"
    status=$?
    relaunch "$task" && return $status
}

"$@"
