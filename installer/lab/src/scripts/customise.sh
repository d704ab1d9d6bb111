# Turns a fresh Debian into the base image of lab hosts; runs inside it, in bash.
set -eu
umask 022

export DEBIAN_FRONTEND=noninteractive
. /etc/os-release

# The packages for lab hosts contain programs of Debian 12, which need its C library, and nginx its OpenSSL.
if [ "$VERSION_ID" -lt 12 ]; then
    sed -n "s/ $VERSION_CODENAME / bookworm /p" /etc/apt/sources.list > /etc/apt/sources.list.d/bookworm.list
    apt-get -qq update
    apt-get -qq install --no-install-recommends libc6 libc-bin libssl3
    rm /etc/apt/sources.list.d/bookworm.list
fi

# What makes no sense in a container, or only costs time while it starts.
systemctl mask --quiet \
    apt-daily-upgrade.timer apt-daily.timer dpkg-db-backup.timer e2scrub_all.timer e2scrub_reap.service \
    fstrim.timer dnf-makecache.timer console-getty.service getty.target systemd-firstboot.service \
    systemd-pstore.service systemd-initctl.socket \
    systemd-ask-password-console.path systemd-ask-password-wall.path \
    dev-hugepages.mount proc-sys-fs-binfmt_misc.automount
# Every reload of systemd runs the generators, which are for disks, consoles and scripts of SysV. Mounts in /etc/fstab need theirs.
find /lib/systemd/system-generators ! -type d ! -name systemd-fstab-generator -delete
# It also reads every unit that another one names, and these are for the boot from a disk.
find /lib/systemd/system -regextype egrep -regex '.*(initrd|setup(-pre)?\.target|pcrphase|repart|fsck|sysext|random-seed|utmp).*' -delete
# Enterprise Linux runs no programs for a greeting at each login.
sed -i /pam_motd/d /etc/pam.d/sshd
systemctl set-default --quiet multi-user.target
mkdir -p /etc/systemd/journald.conf.d
printf '[Journal]\nStorage=persistent\nSystemMaxUse=64M\nRateLimitIntervalSec=0\n' > /etc/systemd/journald.conf.d/lab.conf

# Many hosts share few processors, and their JVMs are restarted long before an optimising compiler or a parallel collector pays.
mkdir -p /etc/systemd/system.conf.d
printf '[Manager]\nDefaultEnvironment="JAVA_TOOL_OPTIONS=-XX:TieredStopAtLevel=1 -XX:+NeverActAsServerClassMachine"\n' > /etc/systemd/system.conf.d/lab.conf

# A host has control groups of its own in every hierarchy, mounted read-only by systemd-nspawn; what runs containers
# makes groups there.
cat > /etc/systemd/system/lab-control-groups.service <<'EOF'
[Unit]
Description=Make the control groups of this host writable
DefaultDependencies=no
Before=sysinit.target

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh -c 'for folder in /sys/fs/cgroup/*/; do ! mountpoint -q "$folder" || mount -o remount,bind,rw,nosuid,nodev,noexec "$folder"; done'

[Install]
WantedBy=sysinit.target
EOF
systemctl enable --quiet lab-control-groups.service

# A privileged container is given all capabilities that there are, and a host that lacks one cannot start it. Here one
# is given those that the machine has given to the host.
mkdir -p /etc/docker /usr/local/libexec
printf '%s\n' '{"default-runtime": "lab", "runtimes": {"lab": {"path": "/usr/local/libexec/lab-runc"}}}' > /etc/docker/daemon.json
cat > /usr/local/libexec/lab-runc <<'EOF'
#!/usr/bin/python3 -IS
"""runc, with the capabilities of containers limited to those of this host."""
import json
import os
import sys

# In the order of their numbers, as linux/capability.h has it.
NAMES = """CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID KILL SETGID SETUID SETPCAP LINUX_IMMUTABLE NET_BIND_SERVICE
NET_BROADCAST NET_ADMIN NET_RAW IPC_LOCK IPC_OWNER SYS_MODULE SYS_RAWIO SYS_CHROOT SYS_PTRACE SYS_PACCT SYS_ADMIN
SYS_BOOT SYS_NICE SYS_RESOURCE SYS_TIME SYS_TTY_CONFIG MKNOD LEASE AUDIT_WRITE AUDIT_CONTROL SETFCAP MAC_OVERRIDE
MAC_ADMIN SYSLOG WAKE_ALARM BLOCK_SUSPEND AUDIT_READ PERFMON BPF CHECKPOINT_RESTORE""".split()


def limit(path, process_of):
    with open("/proc/self/status") as status:
        bounds = next(int(line.split()[1], 16) for line in status if line.startswith("CapBnd:"))
    missing = {"CAP_" + name for number, name in enumerate(NAMES) if not bounds >> number & 1}
    with open(path) as file:
        config = json.load(file)
    for names in (process_of(config).get("capabilities") or {}).values():
        names[:] = [name for name in names if name not in missing]
    with open(path, "w") as file:
        json.dump(config, file)


for option, name, process_of in (
    ("--bundle", "config.json", lambda config: config["process"]),
    ("--process", "", lambda config: config),
):
    if option in sys.argv:
        limit(os.path.join(sys.argv[sys.argv.index(option) + 1], name).rstrip("/"), process_of)
os.execv("/usr/bin/runc", sys.argv)
EOF
chmod 0755 /usr/local/libexec/lab-runc

# Many sessions at once are what an installer opens. Passwords for everyone but root, so that they can be tried.
rm -f /etc/ssh/ssh_host_*
printf '%s\n' 'HostKey /etc/ssh/ssh_host_ed25519_key' 'UseDNS no' 'MaxStartups 200' 'MaxSessions 100' \
    'PermitRootLogin prohibit-password' 'PasswordAuthentication yes' 'PrintMotd no' > /etc/ssh/sshd_config.d/lab.conf

# Debian already has a group of that name.
useradd --create-home --uid 1000 --gid operator --shell /bin/bash operator
useradd --create-home --uid 1001 --shell /bin/bash deploy
printf 'operator ALL=(ALL:ALL) ALL\ndeploy ALL=(ALL:ALL) NOPASSWD: ALL\n' > /etc/sudoers.d/lab
chmod 0440 /etc/sudoers.d/lab
for home in /root /home/operator /home/deploy; do
    install -d -m 0700 "$home/.ssh"
    chown --reference="$home" "$home/.ssh"
done

# Debian's rpm keeps its database in the user's home, so that nobody mixes it with dpkg's. Here it is the host's.
mkdir -p /etc/rpm /etc/dnf/vars /etc/yum.repos.d
printf '%%_dbpath /var/lib/rpm\n' > /etc/rpm/macros
printf '%s\n' "$VERSION_ID" > /etc/dnf/vars/releasever
rpm --initdb

# As on Enterprise Linux, sh is bash.
ln -sfn bash /bin/sh

# Programs that a minimal Enterprise Linux lacks are moved out of sight. Those of these packages stay.
work=$(mktemp -d)
{
    dpkg-query -W -f '${Package}\n' | grep -Ex 'bash|bsdutils|coreutils|curl|dbus.*|diffutils|dirmngr|dmsetup|dnf|e2fsprogs|findutils|'\
'firewalld|gawk|gpg(-agent|conf|sm|v)?|grep|gzip|hostname|iproute2|ipset|iptables|kmod|libc-bin|libcap2-bin|libpam-modules-bin|login|'\
'mount|ncurses-bin|nftables|openssh-.*|openssl|passwd|procps|python3[.0-9]*-minimal|rpm|rpm2cpio|sed|sudo|systemd.*|util-linux.*' |
        xargs dpkg-query -L | sed -En 's,^(/usr)?/s?bin/,,p' | grep -Evx 'gendiff|rpm(build|graph|lua|sign|spec)'
    printf '%s\n' awk pidof killall5 run-parts sh {arp,eb,ip,ip6}tables{,-restore,-save}
} > "$work/stay"
aside=/usr/lib/debian-only
folders=$(realpath /bin /sbin /usr/bin /usr/sbin | sort -u)
for folder in $folders; do
    mkdir -p "$aside$folder"
    (cd "$folder" && ls | grep -vxFf "$work/stay" | xargs -r mv -t "$aside$folder")
done
cat > /usr/local/bin/with-debian <<EOF
#!/bin/sh
# with-debian COMMAND: runs a command, such as dpkg, while Debian's own programs are in their places.
cp -rsn $aside/* /
"\$@"
status=\$?
find $(echo $folders) -lname '$aside/*' -delete
exit "\$status"
EOF
chmod 0755 /usr/local/bin/with-debian

# version PACKAGE: the version of one of Debian's packages, as rpm allows it.
version() { with-debian dpkg-query -W -f '${source:Upstream-Version}' "$1" | tr -c 'A-Za-z0-9.+~' .; }

# package NAME VERSION [PROGRAM]: builds a package with the tags on standard input, and with a program that was moved.
package() {
    {
        printf '%s\n' "Name: $1" "Version: $2" 'Release: 1' 'License: Apache-2.0' 'AutoReq: no' \
            'Summary: What the distribution of a lab host provides'
        cat
        printf '%s\n' '%description' 'Built from the base image itself.' '%install' 'mkdir -p %{buildroot}/usr/bin' \
            ${3:+"cp -P $(find "$aside" -name "$3") %{buildroot}/usr/bin/"} '%files' ${3:+"/usr/bin/$3"}
    } > "$work/$1.spec"
    with-debian rpmbuild -bb --quiet --define "_topdir $work" --define '__os_install_post %{nil}' \
        --define 'debug_package %{nil}' --define '_build_id_links none' "$work/$1.spec"
}

# The distribution's repository has those of them that the cluster's packages require.
java=1:$(version "$(with-debian dpkg-query -W -f '${Package}\n' | grep -x 'openjdk-.*-jre-headless')")
printf '%s\n' 'Epoch: 1' "Provides: jre-headless = $java" "Provides: java-$(echo "$java" | cut -d : -f 2 | cut -d . -f 1)-headless = $java" |
    package java-headless "${java#1:}" java
for program in bzip2 tar unzip; do package $program "$(version $program)" $program < /dev/null; done
package xz "$(version xz-utils)" xz < /dev/null
# nft itself stays in place, for tests that list and add rules.
package nftables "$(version nftables)" < /dev/null
mkdir -p /usr/share/lab-repository
mv "$work"/RPMS/*/*.rpm /usr/share/lab-repository
with-debian createrepo_c --quiet --no-database /usr/share/lab-repository
printf '%s\n' '[base]' 'name=The distribution of lab hosts' baseurl=file:///usr/share/lab-repository gpgcheck=0 > /etc/yum.repos.d/base.repo

# The database knows nothing of what dpkg installed, so that no package with a requirement could be installed.
# A package without files says what is there: the libraries by what they export, the programs by their paths, and
# packages by the names that an RPM would ask for.
{
    printf '%s\n' 'BuildArch: noarch' 'Provides: rtld(GNU_HASH)'
    find /lib/ /lib64/ /usr/lib -name '*.so*' \( -type f -o -type l \) | /usr/lib/rpm/elfdeps --provides | sort -u | sed 's/^/Provides: /'
    find /bin/ /sbin/ /usr/bin /usr/sbin -maxdepth 1 \( -type f -o -type l \) | sed 's|//*|/|g' | grep -v '\[' |
        sort -u | sed 's/^/Provides: /'
    while read -r name package; do
        printf 'Provides: %s = %s\n' "$name" "$(version "$package")"
    done <<'EOF'
bash bash
coreutils coreutils
curl curl
dbus dbus
glibc libc6
grep grep
gzip gzip
iproute iproute2
iptables iptables
procps-ng procps
python3 python3-minimal
sed sed
shadow-utils passwd
sudo sudo
systemd systemd
util-linux util-linux
EOF
} > "$work/provides"
package lab-host-provides 1 < "$work/provides"
rpm -i "$work"/RPMS/noarch/lab-host-provides-1-1.noarch.rpm
rm -rf "$work" /root/.rpmdb

# Every host gets its own; an empty file also keeps systemd from taking the first boot for an installation.
: > /etc/machine-id
rm -f /var/lib/dbus/machine-id
rm -rf /var/cache/apt/*.bin /var/cache/apt/archives/*.deb /var/lib/apt/lists/* /var/cache/debconf/*-old
find /var/log -type f -delete
# Each host copies /var/lib, and most of its files are these.
mv /var/lib/dpkg /usr/lib/dpkg-database
ln -s ../../usr/lib/dpkg-database /var/lib/dpkg
touch /etc/.updated /var/.updated
