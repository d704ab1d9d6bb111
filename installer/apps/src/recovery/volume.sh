# shellcheck shell=bash
# Copies data out of and into a persistent volume. Every operation can be repeated, and none deletes a volume's data.
# $1: the file that names the agent's work directory, $2: the work directory if that file has left with the agent's role, $3: the
# ID of a volume on this host, $4: a function below, the rest: its arguments.
#
# volumes/recovered/VOLUME/ has:
#   .spool-RUN/    an incomplete copy
#   SOURCE/copy/   the complete copy of a lost volume or a file, until it takes the volume's place
#   SOURCE/newer/  what the volume had until then
set -o pipefail
unset TAR_OPTIONS
umask 077
work=$2 id=$3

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

# Mesos' health checker can outlive its task by a long time, and an executor by a few seconds.
require_stopped() {
    local process until=$((SECONDS + 20))
    while process=$(grep -lsazxF "MESOS_TASK_ID=$1" /proc/[0-9]*/environ | sed 's/environ$/comm/' |
        xargs -r grep -lsvx mesos-health-ch | cut -d / -f 3 | head -n 1); [ -n "$process" ]; do
        [ $SECONDS -lt $until ] || fail "the task $1 is still running as process $process: kill that process"
        sleep 0.5
    done
}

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
        "$program" -x -p -b 512 -B -f - --numeric-owner --acls --xattrs -C "$1"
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

list() { directory=$(directory_of "$id") && find "$directory" -mindepth 1 -print -quit; }

# require_room KIBIBYTES
require_room() {
    free=$(df -Pk -- "$work/volumes" | awk 'END { print $4 }')
    [ "$free" -gt "$1" ] || fail "$work/volumes has $((free / 1024)) MiB free, but the copy needs $(($1 / 1024)) MiB: free up space"
}

# state SOURCE
state() {
    if [ -d "$recovered/$1/copy" ]; then echo copied; elif [ -d "$recovered/$1/newer" ]; then echo swapped; else echo pending; fi
}

# send TASK: prints the volume as an archive.
send() { directory=$(directory_of "$id") && require_stopped "$1" && patiently pack "$directory"; }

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

# accept SOURCE RUN: only the tool knows whether the spool is complete, since tar accepts an archive that ends between two files.
accept() {
    [ ! -d "$recovered/$1/copy" ] && [ ! -d "$recovered/$1/newer" ] || return 0
    mkdir -p -- "$recovered/$1" && mv -T -- "$recovered/.spool-$2/data" "$recovered/$1/copy" && rmdir -- "$recovered/.spool-$2"
}

# swap SOURCE TASK: two renames, which outlive a lost connection. A power loss can come between them.
swap() {
    trap '' HUP PIPE
    here=$recovered/$1
    if [ -d "$here/copy" ]; then
        [ -d "$here/newer" ] || { directory_of "$id" >"$here/place" && flush; } || exit
        require_stopped "$2"
        [ -d "$here/newer" ] || mv -T -- "$(<"$here/place")" "$here/newer" || exit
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

# for_each FUNCTION SOURCE ARGUMENT VOLUME...: stops at the first failure.
for_each() (
    for id in "${@:4}"; do recovered=${recovered%/*}/$id && "$1" "$2" "$3" || exit; done
)

# replace SOURCE RUN TASK VOLUME...: puts the spools of all of a task's volumes in place, or of none.
replace() {
    trap '' HUP PIPE
    for_each accept "$1" "$2" "${@:4}" || exit
    for_each swap "$1" "$3" "${@:4}" && return
    # One volume that cannot be put back must not keep the others from it.
    for volume in "${@:4}"; do for_each unswap "$1" - "$volume"; done
    exit 1
}

"$@"
