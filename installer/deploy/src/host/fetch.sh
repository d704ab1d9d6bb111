# shellcheck shell=sh disable=SC2086 # lists are split at blanks, which names and addresses do not contain
# Has dnf or yum download packages from mirrors into the upload folder, and prints the digest of each that has arrived.
# $1: the upload folder, $2: the repository's id, $3: the mirrors as `ADDRESS:PORT`, $4: the packages as
# `DIGEST=NAME-VERSION-RELEASE.ARCH`, $5: their size in bytes. Requires arrived.sh and hold.sh.
uploads=$1 repository=$2 mirrors=$3 missing=$4 size=$5 begun=$(date +%s)
manager=$(command -v dnf || command -v yum) || exit 127
lifted=$(lift_hold "$uploads/unheld.conf") || exit
# shellcheck disable=SC2016 # the folder ends before variables such as $basearch
caches="/var/cache/dnf /var/cache/libdnf5 /var/cache/yum $(sed -n 's/^cachedir *= *\([^$]*\).*/\1/p' /etc/dnf/dnf.conf /etc/yum.conf 2>/dev/null)"

# cached TEST…: `find` in the caches, and where yum keeps the keys of metadata. A cache can be in a folder such as /var/tmp, so
# folders and files of other users are left out.
cached() { find $caches /var/lib/yum/repos ! -uid 0 -prune -o "$@" 2>/dev/null; }

# download MIRROR VERB: each mirror has the time for 1 MB/s, and one that sends without end does not fill the disk. The limit is
# in blocks of 512 bytes, and leaves 512 MiB for the files of the host's own repositories.
download() (
    names=''
    for package in $missing; do names="$names ${package#*=}"; done
    export no_proxy="${1%:*},${no_proxy-${NO_PROXY-}}"
    ulimit -f "$((size / 512 + 1048576))" &&
        exec timeout -k 10 "$((120 + size / 1000000))" "$manager" $lifted -q -y --enablerepo="$repository" --setopt=strict=0 \
            --setopt="$repository.baseurl=http://$1/" "$2" --downloadonly $names </dev/null >&2
)

# Moves the downloads to the upload folder, where a rollback finds them.
collect() {
    rest=''
    for package in $missing; do
        digest=${package%%=*}
        cached -type f -path "*/$repository*/${package#*=}.rpm" -exec mv -f -- {} "$uploads/$digest.fetched.part" ';'
        if arrived "$digest" "$uploads/$digest.fetched.part" "$uploads/$digest.rpm" 2>/dev/null; then
            echo "$digest"
        else
            rest="$rest $package"
        fi
    done
    missing=$rest
}

# One mirror at a time: the package manager itself would stay with one whose metadata is outdated or wrongly signed.
for mirror in $mirrors; do
    # `install` skips an installed version, and that of yum an older one.
    for verb in install reinstall downgrade; do
        # After ten minutes the rest is uploaded.
        if [ -z "$missing" ] || [ "$(($(date +%s) - begun))" -ge 600 ]; then break; fi
        download "$mirror" "$verb"
        status=$?
        collect
        [ "$status" = 0 ] || [ "$verb" != install ] || break
    done
    cached -name "$repository*" -prune -exec rm -rf -- {} +
done
rm -f -- "$uploads/unheld.conf"
exit 0
