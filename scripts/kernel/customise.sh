# shellcheck shell=bash
# Turns the lab's base image into a machine with Debian's kernel; runs inside it. $1: the public key for logins
set -eu
export DEBIAN_FRONTEND=noninteractive
# Include only the disk and network drivers, since unpacking is slow under emulation.
mkdir -p /etc/initramfs-tools/conf.d /usr/share/initramfs-tools/modules.d
printf '%s\n' MODULES=list COMPRESS=gzip >/etc/initramfs-tools/conf.d/small
printf '%s\n' virtio_pci virtio_blk virtio_net ext4 >/usr/share/initramfs-tools/modules.d/small
with-debian apt-get -qq update
with-debian apt-get -qq install --no-install-recommends linux-image-cloud-amd64 selinux-policy-default systemd-container

# Debian's policy has no type for container files. Add Red Hat's, with the alias that the roles use.
cat >/tmp/container_files.cil <<'END'
(type container_file_t)
(roletype object_r container_file_t)
(typeattributeset file_type (container_file_t))
(typealias svirt_sandbox_file_t)
(typealiasactual svirt_sandbox_file_t container_file_t)
END
semodule --noreload --install /tmp/container_files.cil
sed -i 's/^SELINUX=.*/SELINUX=enforcing/' /etc/selinux/config

cat >/etc/systemd/system/address.service <<'END'
[Unit]
Description=Set the address that the kernel's command line names
Before=ssh.service

[Service]
Type=oneshot
ExecStart=/bin/ip address add ${ADDRESS} dev eth0
ExecStart=/bin/ip link set eth0 up

[Install]
WantedBy=multi-user.target
END
systemctl enable --quiet address.service
systemctl disable --quiet lab-control-groups.service
echo guest >/etc/hostname
echo '127.0.0.1 localhost' >/etc/hosts
: >/etc/resolv.conf
systemd-id128 new >/etc/machine-id
printf '%s\n' "$1" >/root/.ssh/authorized_keys
ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
rm -rf /tmp/* /var/cache/apt /var/lib/apt/lists/*
