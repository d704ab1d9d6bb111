Name: mesos
Version: %{source_version}
Release: 2.0.27.centos701406
Summary: Mesos in the layout of Mesosphere's package
License: Apache-2.0
AutoReqProv: no

%description
%{summary}.

%install
%{unpack} './usr/bin/*' './usr/sbin/*' './usr/libexec/*' './usr/lib64/*' './usr/share/mesos/*'
mkdir -p etc/{default,mesos,mesos-master,mesos-slave} var/{lib,log}/mesos usr/lib/systemd/system
if [ -d usr/lib64 ]; then
    find usr/lib64 -name '*.so*' -exec mv -t usr/lib {} +
    rm -r usr/lib64
fi
install %{_sourcedir}/mesos.sh usr/bin/mesos-init-wrapper

for daemon in master slave; do
    cat >usr/lib/systemd/system/mesos-$daemon.service <<END
[Unit]
Description=The site's mesos-$daemon
After=network.target

[Install]
WantedBy=multi-user.target

[Service]
ExecStart=/usr/bin/mesos-init-wrapper $daemon
Restart=always
RestartSec=20
LimitNOFILE=16384
END
done
echo KillMode=process >>usr/lib/systemd/system/mesos-slave.service

printf 'LOGS=/var/log/mesos\nULIMIT="-n 8192"\n' >etc/default/mesos
printf 'PORT=5050\nZK=`cat /etc/mesos/zk`\n' >etc/default/mesos-master
echo 'MASTER=`cat /etc/mesos/zk`' >etc/default/mesos-slave
echo zk://localhost:2181/mesos >etc/mesos/zk
echo 1 >etc/mesos-master/quorum
echo /var/lib/mesos >etc/mesos-master/work_dir
find usr ! -type d -printf '/%%p\n' >%{_builddir}/list

%files -f %{_builddir}/list
%dir /etc/mesos*
%config(noreplace) /etc/*/*
/var/*/mesos
