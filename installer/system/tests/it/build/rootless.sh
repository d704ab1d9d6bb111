#!/bin/sh
# Prepares the current folder as the home of the user `nobody`, with rootless podman. It runs as the first process of
# namespaces of its own, prints "ready", and ends them with all their containers when its standard input ends.
set -eu

# The 65,536 ids that useradd gives a new user.
echo nobody:100000:65536 >ids
mount --bind ids /etc/subuid
mount --bind ids /etc/subgid
# crun refuses a mixture of cgroups v1 and v2, so these namespaces see only one of them.
if mountpoint -q /sys/fs/cgroup/unified; then umount /sys/fs/cgroup/unified; fi
# podman keeps locks there.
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
# While it waits, the shell also collects orphaned processes.
cat
