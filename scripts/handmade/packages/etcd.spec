Name: etcd
Version: %{source_version}
Release: 1.el7
Summary: etcd in the layout of CentOS' package
License: Apache-2.0
AutoReqProv: no

%description
%{summary}.

%install
%{unpack} './usr/bin/*'
mkdir -p var/lib/etcd
install -Dm644 /dev/null etc/etcd/etcd.conf
install -Dm644 /dev/stdin usr/lib/systemd/system/etcd.service <<'END'
[Unit]
Description=The site's etcd
After=network.target

[Service]
Type=notify
User=etcd
WorkingDirectory=/var/lib/etcd
EnvironmentFile=-/etc/etcd/etcd.conf
ExecStart=/usr/bin/etcd
Restart=on-failure

[Install]
WantedBy=multi-user.target
END

%pre
useradd --system --user-group --home-dir /var/lib/etcd etcd

%files
/usr/bin/*
/usr/lib/systemd/system/etcd.service
%attr(-, etcd, etcd) /var/lib/etcd
%config(noreplace) /etc/etcd/etcd.conf
