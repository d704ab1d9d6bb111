# shellcheck shell=bash
# Prints the end of a task's stdout or stderr, or what was added since an earlier call. The first line is `all` or `gap`, and the
# position for the next call: the run, the file's inode and its size. Prints nothing if the agent has no such sandbox.
#   $1  the task
#   $2  the output file's name
#   $3  the last position, or empty
#   $4  the number of later runs of the task
#   $5  the number of lines to print without a position
#   $6  the size limit in bytes
#   $7  a sed script that filters the lines
find_agent_work_dir
task=$1 name=$2 later=$4 lines=$5 most=$6 filter=$7
# shellcheck disable=SC2086 # its three fields
set -- $3
run=${1-} inode=${2-} offset=${3-0}
cd "${work-}/slaves" 2>/dev/null || exit 0
shopt -s nullglob

# The newest first. Mesos links `latest` to the newest run, whose predecessor can have written after it.
links=(./*/frameworks/*/executors/"$task"/runs/latest) runs=(./*/frameworks/*/executors/"$task"/runs/*-*)
[ ${#runs[@]} -gt 0 ] || exit 0
# shellcheck disable=SC2012 # Mesos' IDs have no special characters
current=$({
    [ ${#links[@]} = 0 ] || readlink -- "$(ls -td -- "${links[@]}" | head -n 1)"
    ls -td -- "${runs[@]/%//stdout}" "${runs[@]/%//stderr}" 2>/dev/null | sed 's|/[^/]*$||'
    ls -td -- "${runs[@]}"
} | awk -F / -v later="$later" '!seen[$NF]++ && count++ == later { print $NF }')
# A task with volumes continues in another sandbox after a restart.
if [ -z "$run" ]; then
    run=$current
elif [ "$later" = 0 ] && [ "$current" != "$run" ]; then
    run=$current inode=0 offset=0
fi
sandbox=(./*/frameworks/*/executors/"$task"/runs/"${run:-none}"*)
[ ${#sandbox[@]} = 1 ] && cd -- "${sandbox[0]}" || exit 0

# The task owns these files, so links and devices are not read.
identify() { [ -f "$1" ] && [ ! -L "$1" ] && stat -c '%i %s' -- "$1" || echo 0 0; }
part() { [ "$3" -le "$2" ] || dd if="$1" bs=64K skip="$2" count=$(($3 - $2)) iflag=nofollow,nonblock,skip_bytes,count_bytes status=none; }
output() { { part "$name.1" "$rotated_from" "$rotated"; part "$name" "$from" "$size"; } | LC_ALL=C sed -E -e "$filter"; }

now=$(identify "$name") before=$(identify "$name.1")
size=${now#* } rotated=${before#* } from=0 rotated_from=$rotated gap=all
if [ -z "$inode" ]; then
    rotated_from=0
elif [ "${now% *}" = "$inode" ]; then
    [ "$size" -lt "$offset" ] || from=$offset
elif [ "${before% *}" = "$inode" ]; then
    rotated_from=$offset
elif [ "$rotated" != 0 ]; then
    # It was rotated more than once.
    rotated_from=0 gap=gap
fi
# Between a rotation and the next write there is no file, so the position stays in the rotated one.
[ "$now" != '0 0' ] || now=$before
excess=$((size - from + rotated - rotated_from - most))
if [ $excess -gt 0 ]; then
    rotated_from=$((rotated_from + excess))
    [ "$rotated_from" -le "$rotated" ] || from=$((from + rotated_from - rotated))
    # A first call skips earlier lines on purpose, so it has a gap only if the requested ones do not fit.
    if [ -n "$inode" ] || [ "$(output | wc -l)" -le "$lines" ]; then gap=gap; fi
fi
echo "$gap $run $now"
output | if [ -z "$inode" ]; then tail -n "$lines"; else cat; fi
