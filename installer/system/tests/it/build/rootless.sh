#!/bin/sh
# Sets up rootless podman for the user `nobody`, with the current directory as its home. It runs as PID 1 of new namespaces, and
# prints "ready". When standard input closes, it exits, which kills all their containers.
set -eu

# The 65,536 subordinate IDs that useradd gives a new user.
echo nobody:100000:65536 >ids
mount --bind ids /etc/subuid
mount --bind ids /etc/subgid
# crun rejects a mix of cgroups v1 and v2, so hide one of them.
if mountpoint -q /sys/fs/cgroup/unified; then umount /sys/fs/cgroup/unified; fi
# podman keeps its locks in /dev/shm.
mount -t tmpfs none /dev/shm

# The image is almost empty, and gets its programs from this machine.
mkdir -p .config/containers image/etc image/tmp image/var/tmp run temp
ln -s usr/bin usr/sbin usr/lib usr/lib64 image
cp -a /etc/passwd /etc/group /etc/alternatives image/etc
tar -C image -cf image.tar .
cat >.config/containers/containers.conf <<END
[containers]
volumes = ["/usr:/usr:ro", "/var/lib/dpkg:/var/lib/dpkg:ro"]
netns = "host"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "none"
END
chown -hR nobody:nogroup .

echo ready
# While it waits, the shell also reaps orphaned processes.
cat
