# shellcheck shell=bash
# measure DIRECTORY [PATH…]: prints the device and the free KiB of a directory that may not exist yet, and the KiB of the paths.
measure() {
    local place=$1 used=0
    until [ -d "$place/" ]; do place=${place%/*}; done
    # Paths may be missing, and a running service may delete files meanwhile.
    [ $# = 1 ] || used=$(du -Hskc -- "${@:2}" 2>/dev/null | tail -n 1 | cut -f 1)
    echo "$(stat -c %d -- "$place/") $(df -Pk -- "$place/" | awk 'END { print $4 }') $used"
}
