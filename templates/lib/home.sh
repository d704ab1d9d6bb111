# shellcheck shell=bash

# reclaim_home USER MODE: restores /var/lib/USER as the service's package created it. After a disk is replaced, the directory is
# missing, or is a new file system owned by root.
reclaim_home() {
    if [ ! -e "/var/lib/$1" ] || [ -O "/var/lib/$1" ]; then install -d -o "$1" -g "$1" -m "$2" "/var/lib/$1"; fi
}
