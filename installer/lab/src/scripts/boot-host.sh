# Boots a host and runs until it ends. It is the first process of a process namespace, so that the host ends with it,
# and has a mount namespace of its own, so that the host's root folder is unmounted in any case.
#
# $1: the host's folder; then the control groups to run in, up to `--`; then arguments of systemd-nspawn
set -eu
umask 022
cd "$1"
shift
while [ "$1" != -- ]; do
    # 0 stands for this process.
    echo 0 > "$1/cgroup.procs"
    shift
done
shift

mount_root
# On an overlay Docker has only the driver vfs, which copies a whole image twice for each container.
# A host that has written to /var/lib on its overlay keeps it there.
if [ ! -d var-lib ] && [ ! -d upper/var/lib ]; then
    rm -rf var-lib.new
    cp -a root/var/lib var-lib.new
    mv var-lib.new var-lib
fi
[ ! -d var-lib ] || mount --bind var-lib root/var/lib
# systemd-nspawn leaves folders here.
mkdir -p /run/systemd/nspawn
mount -t tmpfs -o mode=755 tmpfs /run/systemd/nspawn

# systemd-nspawn exits with 133 if the host requests a reboot.
status=133
while [ "$status" = 133 ]; do
    status=0
    systemd-nspawn --directory=root "$@" || status=$?
done
exit "$status"
