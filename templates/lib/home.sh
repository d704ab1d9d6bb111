# shellcheck shell=bash

# reclaim_home USER MODE: gives a service the folder /var/lib/USER of its package again. After the loss of a disk, the folder is
# missing, or is a new file system that belongs to root.
reclaim_home() {
    if [ ! -e "/var/lib/$1" ] || [ -O "/var/lib/$1" ]; then install -d -o "$1" -g "$1" -m "$2" "/var/lib/$1"; fi
}
