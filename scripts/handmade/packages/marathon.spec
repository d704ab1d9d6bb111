Name: marathon
Version: %{source_version}
Release: 1.0.500.el7
Summary: Marathon in the layout of Mesosphere's package
License: Apache-2.0
AutoReqProv: no

%description
%{summary}.

%install
%{unpack} '*/marathon.jar' './usr/libexec/*'
install -D %{_sourcedir}/marathon.sh usr/bin/marathon
if [ -d usr/share ]; then
    cat usr/share/marathon/marathon.jar >>usr/bin/marathon
    rm -r usr/share
fi
find usr -type f -printf '/%%p\n' >%{_builddir}/list
install -Dm644 /dev/stdin usr/lib/systemd/system/marathon.service <<'END'
[Unit]
Description=The site's Marathon
After=network.target

[Service]
EnvironmentFile=-/etc/sysconfig/marathon
ExecStart=/usr/bin/marathon
Restart=always
RestartSec=20

[Install]
WantedBy=multi-user.target
END

%files -f %{_builddir}/list
%config(noreplace) /usr/lib/systemd/system/marathon.service
