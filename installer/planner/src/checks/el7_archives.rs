//! The commands that point a host to the archives of CentOS 7 and EPEL 7.

/// The command that switches CentOS 7's repositories to its archive.
pub const CENTOS_ARCHIVE: &str = "sed -i -e 's/^mirrorlist=/#&/' \
    -e 's|^[# ]*baseurl=http://mirror.centos.org|baseurl=http://vault.centos.org|' /etc/yum.repos.d/CentOS-*.repo";

/// The command that then switches them to a copy of that archive, which denies access at times.
pub const CENTOS_SECOND_ARCHIVE: &str = "sed -i 's|http://vault.centos.org/centos/.releasever|\
    https://archive.kernel.org/centos-vault/7.9.2009|' /etc/yum.repos.d/CentOS-*.repo";

/// The command that adds EPEL 7.
pub const EPEL_RELEASE: &str = "yum install -y https://archives.fedoraproject.org/pub/archive/epel/7/x86_64/Packages/e/epel-release-7-14.noarch.rpm";

/// The command that switches EPEL 7 to its archive.
pub const EPEL_ARCHIVE: &str = "sed -i -e 's/^metalink=/#&/' \
    -e 's|^#baseurl=.*/pub/epel/|baseurl=https://archives.fedoraproject.org/pub/archive/epel/|' /etc/yum.repos.d/epel*.repo";
