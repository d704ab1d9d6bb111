# shellcheck shell=bash
# Copies the data of one persistent volume into another. Every operation can be repeated, and none deletes a volume's data.
# $1: the file that names the agent's work directory, $2: the work directory if that file has left with the agent's role, $3: the
# size of a chunk, $4: the ID of a volume on this host, $5: a function below, the rest: its arguments.
#
# Between two agents the archive is never stored whole. A background job on each packs or unpacks it, and they exchange it with the
# tool through a spool of a few numbered chunks. A job exits when its spool is removed or nothing has moved for ten minutes.
#
# volumes/recovered/VOLUME/ has a directory for each volume that was recovered into VOLUME, with:
#   .spool-RUN/  the chunks, the incomplete copy and the job's status
#   copy/        the complete copy, until it takes the volume's place
#   newer/       what the volume had until then
set -o pipefail
unset TAR_OPTIONS
umask 077
work=$2 chunk=$3 id=$4

fail() {
    echo "$*" >&2
    exit 1
}

[ ! -s "$1" ] || read -r work <"$1"
shift 4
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
    fail 'copying between agents needs tar or Python'
}

pack() {
    program=$(archiver) || return
    if [[ $program == */tar ]]; then
        "$program" -c -f - --numeric-owner --sparse --acls --xattrs -C "$1" .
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
        "$program" -x -p -f - --numeric-owner --acls --xattrs -C "$1"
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

# start_job SPOOL COMMAND...: replaces the spools of earlier runs, and runs the command in the background, once.
start_job() {
    spool=$1
    shift
    [ ! -d "$spool" ] || return 0
    # An earlier job may still be writing, so rename its spool before deleting it.
    for old in "${spool%/*}"/.spool-*; do [ ! -d "$old" ] || mv -T -- "$old" "$old.old" || exit; done
    rm -rf -- "${spool%/*}"/.spool-* 2>/dev/null
    mkdir -p -- "$spool" || exit
    (
        trap '' HUP
        ("$@")
        status=$?
        [ $status = 0 ] || rm -rf -- "$spool/data"
        echo $status >"$spool/status.new" && mv -- "$spool/status.new" "$spool/status"
    ) </dev/null >/dev/null 2>"$spool/errors" &
}

# await SECONDS TEST...: fails at the timeout, or when the spool is gone.
await() {
    local until=$((SECONDS + $1))
    shift
    until "$@"; do
        if [ ! -d "$spool" ] || [ $SECONDS -ge $until ]; then return 1; fi
        sleep 0.02
    done
}

has_exited() { [ -e "$spool/status" ]; }
has_chunk() { [ -e "$spool/$1" ] || has_exited; }
has_room_for() { [ ! -e "$spool/$(($1 - 4))" ] || has_exited; }
require_success() { ! has_exited || [ "$(<"$spool/status")" = 0 ] || fail "the copy failed: $(tail -n 5 "$spool/errors")"; }

produce() {
    pack "$1" | for ((number = 0; ; number++)); do
        await 600 has_room_for $number && dd of="$spool/next" bs="$chunk" count=1 iflag=fullblock status=none || exit
        [ -s "$spool/next" ] || break
        mv -- "$spool/next" "$spool/$number" || exit
    done
}

# A repeated command may have written the previous chunk again.
unpack() {
    mkdir -- "$spool/data" || return
    for ((number = 0; ; number++)); do
        await 600 has_chunk $number || exit
        [ -s "$spool/$number" ] || break
        cat -- "$spool/$number" && rm -f -- "$spool/$number" "$spool/$((number - 1))" || exit
    done | extract "$spool/data" || return
    chcon -R -h --reference="$(directory_of "$id")" "$spool/data" 2>/dev/null
    complete_copy
}

copy() { source=$(directory_of "$1") && cp -a --reflink=auto -T -- "$source" "$spool/data" && complete_copy; }

complete_copy() { flush && mv -T -- "$spool/data" "${spool%/*}/copy"; }

# measure TASK
measure() {
    directory=$(directory_of "$id") || exit
    require_stopped "$1"
    # A volume can be large, and a silent connection counts as lost.
    while sleep 5 >/dev/null && echo; do :; done 2>/dev/null &
    du -sk -- "$directory" | cut -f 1
    status=$?
    kill $!
    return $status
}

# require_room KIBIBYTES
require_room() {
    free=$(df -Pk -- "$work/volumes" | awk 'END { print $4 }')
    [ "$free" -gt "$1" ] || fail "$work/volumes has $((free / 1024)) MiB free, but the copy needs $(($1 / 1024)) MiB: free up space"
}

# state OLD
state() {
    if [ -d "$recovered/$1/copy" ]; then echo copied; elif [ -d "$recovered/$1/newer" ]; then echo swapped; else echo pending; fi
}

# begin OLD RUN KIBIBYTES copy|unpack
begin() {
    directory_of "$id" >/dev/null
    start_job "$recovered/$1/.spool-$2" checked "$3" "$4" "$1"
}

checked() { require_room "$1" && "${@:2}"; }

# read_chunk RUN NUMBER
read_chunk() {
    directory=$(directory_of "$id") || exit
    spool=$recovered/.spool-$1
    [ "$2" != 0 ] || start_job "$spool" produce "$directory"
    rm -f -- "$spool/$(($2 - 1))"
    await 240 has_chunk "$2" || fail 'timed out reading the data'
    require_success
    [ ! -e "$spool/$2" ] || cat -- "$spool/$2"
}

# end_reading RUN
end_reading() { rm -rf -- "$recovered/.spool-$1" && { rmdir -- "$recovered" "${recovered%/*}" 2>/dev/null || :; }; }

# write_chunk OLD RUN NUMBER BYTES
write_chunk() {
    spool=$recovered/$1/.spool-$2
    head -c "$4" >"$spool/next" || exit
    [ "$(stat -c %s -- "$spool/next")" = "$4" ] || fail 'the upload of a chunk is incomplete'
    await 240 has_room_for "$3" || fail 'timed out writing the data'
    require_success
    mv -- "$spool/next" "$spool/$3"
}

# await_copy OLD RUN
await_copy() {
    spool=$recovered/$1/.spool-$2
    [ -d "$spool" ] || fail 'the copy was stopped'
    if await 5 has_exited; then require_success; fi
    state "$1"
}

# swap OLD TASK: two renames, between which a run can be killed.
swap() {
    here=$recovered/$1
    if [ -d "$here/copy" ]; then
        require_stopped "$2"
        if [ ! -d "$here/newer" ]; then
            directory_of "$id" >"$here/place" && flush && mv -T -- "$(<"$here/place")" "$here/newer" || exit
        fi
        # This replaces only an empty directory, such as one that the agent has created meanwhile.
        mv -T -- "$here/copy" "$(<"$here/place")" || exit
    fi
    flush && rm -rf -- "$here"/.spool-* "$here/place" && [ -d "$here/newer" ] && echo "$here/newer"
}

"$@"
