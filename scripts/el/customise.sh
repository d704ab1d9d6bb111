# shellcheck shell=bash
# Makes the lab's base image resemble a minimal Enterprise Linux; runs inside it.
#
# $1: 8 or 9; $2: the names of the packages in /usr/lib/el, one per line
set -eu
version=$1 packages=$2
el=/usr/lib/el
work=$(mktemp -d)

export DEBIAN_FRONTEND=noninteractive
with-debian apt-get -qq update
with-debian apt-get -qq -o Dpkg::Options::=--force-unsafe-io install --no-install-recommends firewalld ipset libpam-systemd network-manager
with-debian apt-get clean
rm -rf /var/lib/apt/lists/*
replaced=$(grep -vx 'openjdk\|python' <<<"$packages" | with-debian xargs dpkg-query -L | sed -En 's,^(/usr)?/bin/,,p')

# package NAME VERSION [PROGRAM]: builds a package from the spec tags on standard input, with a symlink to a conda-forge program.
package() {
    {
        printf '%s\n' "Name: $1" "Version: $2" 'Release: 2' 'License: none' 'Summary: none' 'BuildArch: noarch'
        cat
        printf '%s\n' '%description' '%install' 'mkdir -p %{buildroot}/usr/bin' ${3:+"ln -s $el/bin/$3 %{buildroot}/usr/bin/"}
        printf '%s\n' '%files' ${3:+"/usr/bin/$3"}
    } >"$work/$1.spec"
    with-debian rpmbuild -bb --quiet --define "_topdir $work" --define '__os_install_post %{nil}' "$work/$1.spec"
}

# Java and Python come from the repository, like tar.
repository=/usr/share/lab-repository
{ rpm -q --provides lab-host-provides | grep -Ev 'python3|^lab-host' && echo /usr/bin/python3.11; } | sed 's/^/Provides: /' |
    package lab-host-provides 1
rpm -U "$work"/RPMS/noarch/lab-host-provides-*
# firewalld requires it.
rpm -i "$repository"/nftables-*
package java-1.8.0-openjdk-headless 1.8.0 java </dev/null
package python3 "$($el/bin/python3 -V | cut -d ' ' -f 2)" python3 </dev/null
rm "$repository"/java-headless-*
mv "$work"/RPMS/noarch/{java,python3}-* $repository
with-debian createrepo_c --quiet --no-database $repository
rm -r "$work"

# Merge /usr, which Debian 11 has not done.
for folder in /bin /sbin /lib /lib64; do
    [ ! -L $folder ] || continue
    mkdir -p /usr$folder
    # Remove symlinks that only point to the same path under /usr.
    find $folder -lname "/usr$folder/*" -printf '%p\t%l\n' | awk '"/usr" $1 == $2 { print $1 }' | xargs -r rm
    cp -al --remove-destination $folder/. /usr$folder
    # No program can start while /lib is missing, so one process both removes it and creates the symlink.
    /usr/bin/python3 -c 'import os, shutil, sys; shutil.rmtree(sys.argv[1]); os.symlink("usr" + sys.argv[1], sys.argv[1])' $folder
    hash -r
done

# dnf, firewalld and the stubs keep using Debian's Python, under its name on the machine that builds the stubs.
[ -e /usr/bin/python3.11 ] || ln -s "$(readlink /usr/bin/python3)" /usr/bin/python3.11
grep -rlI '^#! \?/usr/bin/python3' /usr/bin /usr/sbin /usr/local/libexec | xargs sed -Ei '1s,python3( |$),python3.11\1,'
rm /usr/bin/python3
ln -s $el/bin/python3 /usr/libexec/platform-python
[ "$version" = 8 ] || rpm -i $repository/python3-*

for program in $replaced; do
    [ ! -e "$el/bin/$program" ] || ln -sf "$el/bin/$program" /usr/bin/
done
# Without /proc, as when a host is prepared, bash cannot find libraries relative to its own path.
[ ! -e $el/lib/libreadline.so.7 ] || ln -s $el/lib/libreadline.so.7 /usr/lib/
rm /usr/sbin/*tables-legacy*

rm /etc/debian_version /etc/os-release
printf '%s\n' "PRETTY_NAME=\"A lab host like Enterprise Linux $version\"" ID=almalinux 'ID_LIKE="rhel centos fedora"' \
    "VERSION_ID=$version.0" >/etc/os-release
echo "$version" >/etc/dnf/vars/releasever
printf '%s\n' '[main]' gpgcheck=1 installonly_limit=3 clean_requirements_on_remove=True best=True skip_if_unavailable=False >/etc/dnf/dnf.conf
sed -i 's,secure_path=.*,secure_path=/sbin:/bin:/usr/sbin:/usr/bin,' /etc/sudoers
echo LANG=C.UTF-8 | tee /etc/locale.conf >/etc/default/locale

sed -i /^Storage=/d /etc/systemd/journald.conf.d/lab.conf
rm -r /var/log/journal

rm /etc/init.d/ssh /etc/systemd/system/{sshd,multi-user.target.wants/ssh}.service
sed /^Alias=/d /usr/lib/systemd/system/ssh.service >/usr/lib/systemd/system/sshd.service
rm /usr/lib/systemd/system/ssh.{service,socket}

printf '%s\n' '[keyfile]' unmanaged-devices+=interface-name:nowhere >/etc/NetworkManager/conf.d/lab.conf
cat >/etc/systemd/system/lab-interfaces.service <<'EOF'
[Unit]
Description=Arrange the interfaces of this host like those of a Vagrant machine
Before=NetworkManager.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/usr/local/libexec/lab-interfaces

[Install]
WantedBy=multi-user.target
EOF
systemctl enable --quiet sshd.service lab-interfaces.service
systemctl mask --quiet wpa_supplicant.service

# As in the base image, every host generates its own machine ID.
: >/etc/machine-id
rm -f /var/lib/dbus/machine-id
touch /etc/.updated /var/.updated
