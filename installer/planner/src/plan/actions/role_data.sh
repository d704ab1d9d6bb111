# shellcheck shell=bash
# Saves and loads a role's data, for `backup` and `restore`. Requires `enter`.
#   $1    the role's private working directory
#   $2    one of the functions below
#   $3    its argument
#   $4    the role's `entries`, separated by `/`
#   rest  for each data directory, its name in the backup and its path
work=$1 operation=$2 argument=$3
# Avoid `<<<`: bash 4 skips the command if /tmp is full, and an empty list would select all entries.
set -f
# shellcheck disable=SC2206 # it is split at the slashes
IFS=/ && named=($4) && unset IFS
set +f
shift 4
folders=("$@")
set -o pipefail
shopt -s dotglob nullglob

fail() {
    echo "$*" >&2
    exit 1
}

# in_each_folder FUNCTION: calls FUNCTION NAME PATH ENTRY... in each data directory that exists.
in_each_folder() {
    local call=$1 entry found
    set -- "${folders[@]}"
    while [ $# -gt 0 ]; do
        if enter "$2"; then
            found=()
            for entry in *; do
                if holds_data "$entry"; then found+=("./$entry"); fi
            done
            "$call" "$1" "$2" "${found[@]}" || exit
        elif [ -n "${refused-}" ]; then
            fail "$2: $refused"
        fi
        shift 2
    done
}

holds_data() {
    local name
    for name in "${named[@]}"; do
        [ "$name" != "$1" ] || return 0
    done
    [ ${#named[@]} = 0 ] && [ "$1" != lost+found ]
}

# SELinux labels are not copied, so files inherit those of their new directory.
copy() { cp -RP --reflink=auto --preserve=mode,ownership,timestamps -- "$@"; }

# Minimal installations have no tar, but do have the package manager's Python, which is version 2 for yum. Its zlib and
# OpenSSL are also several times as fast as gzip and sha256sum.
package_managers_python() {
    local python
    for python in /usr/libexec/platform-python /usr/bin/python3 /usr/bin/python2; do
        [ ! -x $python ] || { (cd / && nice $python -E -s -c "$@"); return; }
    done
    fail 'backups need Python: install python3 on the host'
}

# compress DIR ARCHIVE: stores hard links as separate files, since the tool rejects hard links in a backup.
# Each MiB is a gzip member of its own, which is stored as it is if a sample does not shrink: trying takes 30 times as long.
compress() {
    package_managers_python 'import io, sys, tarfile, zlib
class Members(io.BytesIO):
    position = 0
    def tell(self):
        return self.position
    def write(self, data):
        self.position += len(data)
        io.BytesIO.write(self, data)
        if io.BytesIO.tell(self) >= 1 << 20:
            self.end_member()
    def end_member(self):
        data = self.getvalue()
        sample = data[:2048] + data[-2048:]
        member = zlib.compressobj(int(len(zlib.compress(sample, 1)) < 0.95 * len(sample)), zlib.DEFLATED, 31)
        file.writelines([member.compress(data), member.flush()])
        self.seek(0)
        self.truncate()
with open(sys.argv[2], "wb") as file:
    members = Members()
    with tarfile.open(fileobj=members, mode="w", format=tarfile.GNU_FORMAT) as archive:
        archive.add(sys.argv[1], ".", filter=lambda entry: archive.inodes.clear() or entry)
    members.end_member()' "$@"
}

# extract ARCHIVE DIGEST DIR: preserves owners and modes. The digest is that of the archive whose paths the tool has checked.
extract() {
    package_managers_python 'import hashlib, sys, tarfile
digest = hashlib.sha256()
with open(sys.argv[1], "rb") as file:
    for data in iter(lambda: file.read(1 << 20), b""):
        digest.update(data)
if digest.hexdigest() != sys.argv[2]:
    sys.exit("the data was corrupted in transfer, or the backup changed during the run")
with tarfile.open(sys.argv[1], "r:gz", errorlevel=2) as archive:
    archive.extraction_filter = lambda entry, folder: entry
    archive.extractall(sys.argv[3])' "$@"
}

add_size() {
    [ $# -gt 2 ] || return 0
    # A running service may delete files meanwhile.
    kibibytes=$((kibibytes + $(du -skc -- "${@:3}" 2>/dev/null | tail -n 1 | cut -f 1)))
}

free_kibibytes() { df -Pk -- "$1" | awk 'END { print $4 }'; }

# The copy and its archive must not fill a disk that the running service may share.
require_room() {
    local kibibytes=0 free
    in_each_folder add_size
    free=$(free_kibibytes "$work")
    [ "$free" -gt $((2 * kibibytes)) ] ||
        fail "${work%/*} has $((free / 1024)) MiB free, but a copy of the data and its archive need up to $((kibibytes / 512)) MiB"
}

copy_folder() {
    local target=$work/data/$1
    mkdir -- "$target" && chown --reference=. -- "$target" && chmod --reference=. -- "$target" || return
    [ $# -le 2 ] || copy "${@:3}" "$target"
}

# save [SCRIPT]: makes the archive, and prints its size.
save() {
    rm -rf -- "$work" && (umask 077 && mkdir -p -- "$work/data") || exit
    trap 'rm -rf -- "$work/data"' EXIT
    require_room
    if [ -n "$1" ]; then
        (cd "$work/data" && bash -c "$1" >&2) || exit
    else
        in_each_folder copy_folder
    fi
    compress "$work/data" "$work/part.tar.gz" || exit
    stat -c %s -- "$work/part.tar.gz"
}

remove() { rm -rf -- "$work"; }

# unpack DIGEST
unpack() {
    rm -rf -- "$work/data" && mkdir -- "$work/data" || exit
    extract "$work/part.tar.gz" "$1" "$work/data" && rm -- "$work/part.tar.gz"
}

move_entries() {
    [ $# -le 2 ] || { (umask 077 && mkdir -p -- "$aside$2") && mv -- "${@:3}" "$aside$2"; }
}

# A move within one file system needs no space.
add_size_if_elsewhere() { [ "$(stat -c %d .)" = "$device" ] || add_size "$@"; }

# set_aside DIR: moves the data below DIR, keeping its full path.
set_aside() {
    local aside=$1 place=$1 kibibytes=0 device free
    until [ -d "$place/" ]; do place=${place%/*}; done
    device=$(stat -c %d -- "$place/") free=$(free_kibibytes "$place/")
    in_each_folder add_size_if_elsewhere
    [ "$free" -ge "$kibibytes" ] ||
        fail "$place has $((free / 1024)) MiB free, but the data to be kept there needs $((kibibytes / 1024)) MiB: free up space, and run \`restore\` again"
    in_each_folder move_entries
}

# load [SCRIPT]: puts the unpacked data in place.
load() {
    if [ -n "$1" ]; then
        (cd "$work/data" && bash -c "$1") || exit
    else
        for saved in "$work/data"/*; do load_folder "$saved" "${folders[@]}"; done
    fi
    # Sync, so that a service does not start with partial data after a power loss.
    remove && sync
}

# load_folder SAVED [NAME PATH]...: copies a saved directory to the data directory with its name.
load_folder() {
    local saved=$1
    shift
    while [ $# -gt 0 ] && [ "$1" != "${saved##*/}" ]; do shift 2; done
    [ $# -gt 0 ] || fail "the backup contains the directory ${saved##*/}, which is no longer in the role's \`data\`: add it there again"
    enter "$2" make || fail "$2: ${refused-}"
    # Keep other users from planting a symlink until the copy sets the directory's owner.
    chown root . && chmod 700 . && copy "$saved/." . || exit
}

"$operation" "$argument"
