# shellcheck shell=sh
# on_disk PATH…: syncs files and folders to disk, so that they are complete after a power cut. Older
# versions of `sync` accept no paths and would write out everything, which takes minutes on a busy host;
# there `dd` syncs each path as its output, which is opened for reading only.
on_disk() {
    [ -n "${syncs-}" ] || case $(sync --help 2>/dev/null) in *--data*) syncs=yes ;; *) syncs=no ;; esac
    if [ "$syncs" = yes ]; then sync -- "$@"; return; fi
    for synced; do dd if=/dev/null conv=fsync status=none 1<"$synced" || return; done
}
