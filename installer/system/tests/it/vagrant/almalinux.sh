#!/bin/bash
# Creates the directory `root`, whose files make the lab's Vagrant box look like AlmaLinux 8: an os-release file, and a repository
# of packages that are missing from AlmaLinux's box. Nothing is installed.
#
# usage: almalinux.sh [PACKAGE=FILE]...    dummy packages with one empty file, for what only a real compilation would use
#
# The programs that fetch and package sources are copied from this machine, which runs Debian 12 like the box.
set -euo pipefail
umask 022

# program PACKAGE NAME: adds a program, with its libraries in a private directory.
program() {
    local file own=/opt/$2
    file=/usr/bin/$2
    install -D "$file" "files/$1$own/$2"
    ldd "$file" | awk '$2 == "=>" { print $3 }' | xargs cp -t "files/$1$own"
    printf '#!/bin/sh\nLD_LIBRARY_PATH=%s exec %s "$@"\n' "$own" "$own/$2" | install -D /dev/stdin "files/$1$file"
}

# hidden PACKAGE NAME...: adds programs that are hidden in the box.
hidden() {
    mkdir -p "files/$1/usr/bin"
    for name in "${@:2}"; do
        ln -sf "/usr/lib/debian-only/usr/bin/$name" "files/$1/usr/bin/"
    done
}

for pair; do
    install -D /dev/null "files/${pair%%=*}${pair#*=}"
done
mkdir -p files/gcc files/dnf-plugins-core
program cpio cpio
program git git
program skopeo skopeo
install -D -m 0644 /etc/containers/policy.json files/skopeo/etc/containers/policy.json
hidden createrepo_c createrepo_c
hidden rpm-build rpmbuild rpmspec
program rpm-build file

{
    printf '%s\n' 'Name: all' 'Version: 1' 'Release: 1' 'Summary: all' 'License: none' '%description'
    printf '%s\n' '%install' "cp -a $PWD/files/*/. %{buildroot}"
    for folder in files/*; do
        name=${folder#*/}
        printf '%s\n' "%package -n $name" "Summary: $name" 'AutoReqProv: no' "%description -n $name" "%files -n $name"
        find "$folder" ! -type d -printf '/%P\n'
    done
} >all.spec
rpmbuild -bb --quiet --define "_topdir $PWD" --define "_rpmdir $PWD/root/srv/appstream" --define '__os_install_post %{nil}' \
    --define '_build_id_links none' --define '_binary_payload w1.zstdio' all.spec
createrepo_c --quiet --no-database root/srv/appstream

mkdir -p root/etc/yum.repos.d root/usr/lib/rpm/macros.d
printf '%s\n' '[appstream]' name=AppStream baseurl=file:///srv/appstream gpgcheck=0 >root/etc/yum.repos.d/appstream.repo
printf '%s\n' ID=almalinux 'ID_LIKE="rhel centos fedora"' VERSION_ID=8.10 >root/etc/os-release
# On AlmaLinux, systemd provides this file.
touch root/usr/lib/rpm/macros.d/macros.systemd
