# shellcheck shell=sh disable=SC2086 # lists are split at spaces, which names and addresses do not contain
# Downloads packages from mirrors with dnf or yum, and prints the digest of each one received. Requires arrived.sh and hold.sh.
#   $1  the upload directory
#   $2  the repository ID
#   $3  the mirrors, as `ADDRESS:PORT`
#   $4  the packages, as `DIGEST=NAME-VERSION-RELEASE.ARCH`
#   $5  their total size in bytes
uploads=$1 repository=$2 mirrors=$3 missing=$4 size=$5 begun=$(date +%s)
manager=$(command -v dnf || command -v yum) || exit 127
lifted=$(lift_hold "$uploads/unheld.conf") || exit
# shellcheck disable=SC2016 # the directory ends before variables such as $basearch
caches="/var/cache/dnf /var/cache/libdnf5 /var/cache/yum $(sed -n 's/^cachedir *= *\([^$]*\).*/\1/p' /etc/dnf/dnf.conf /etc/yum.conf 2>/dev/null)"

# cached TEST…: runs `find` on the package caches and yum's metadata keys. It skips whatever root does not own, because a cache
# can be in a shared directory such as /var/tmp.
cached() { find $caches /var/lib/yum/repos ! -uid 0 -prune -o "$@" 2>/dev/null; }

# download MIRROR VERB: the timeout assumes at least 1 MB/s. The file size limit keeps an endless response from filling the disk.
# It is in 512-byte blocks, and allows an extra 512 MiB for files from the host's own repositories.
download() (
    names=''
    for package in $missing; do names="$names ${package#*=}"; done
    export no_proxy="${1%:*},${no_proxy-${NO_PROXY-}}"
    ulimit -f "$((size / 512 + 1048576))" &&
        exec timeout -k 10 "$((120 + size / 1000000))" "$manager" $lifted -q -y --enablerepo="$repository" --setopt=strict=0 \
            --setopt="$repository.baseurl=http://$1/" "$2" --downloadonly $names </dev/null >&2
)

# Moves the downloads to the upload directory, where a rollback finds them.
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

# Try one mirror at a time: the package manager does not fail over when metadata is outdated or wrongly signed.
for mirror in $mirrors; do
    # `install` skips a version that is already installed, and yum's also skips an older one.
    for verb in install reinstall downgrade; do
        # Stop after ten minutes. The tool uploads the remaining packages.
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
