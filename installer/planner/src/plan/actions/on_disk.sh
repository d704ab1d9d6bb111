# shellcheck shell=sh
# on_disk PATH…: syncs files and directories, so that they survive a power loss. Older versions of `sync` accept no paths and
# flush everything, which takes minutes on a busy host. With those, `dd` syncs each path, opened read-only as its output.
on_disk() {
    [ -n "${syncs-}" ] || case $(sync --help 2>/dev/null) in *--data*) syncs=yes ;; *) syncs=no ;; esac
    if [ "$syncs" = yes ]; then sync -- "$@"; return; fi
    for synced; do dd if=/dev/null conv=fsync status=none 1<"$synced" || return; done
}
