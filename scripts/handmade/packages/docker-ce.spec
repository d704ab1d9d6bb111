Name: docker-ce
Epoch: 3
Version: %{source_version}
Release: 3.el7
Summary: Docker, activated by its socket
License: Apache-2.0
AutoReqProv: no
Conflicts: docker

%description
%{summary}.

%install
%{unpack} './usr/bin/*'
mkdir -p usr/lib/systemd/system
cd usr/lib/systemd/system
cat >containerd.service <<'END'
[Unit]
Description=The site's containerd

[Service]
Type=notify
ExecStart=/usr/bin/containerd
Delegate=yes
KillMode=process
Restart=always
END
cat >docker.socket <<'END'
[Unit]
Description=The site's Docker socket

[Socket]
ListenStream=/run/docker.sock
SocketMode=0660
SocketGroup=docker

[Install]
WantedBy=sockets.target
END
cat >docker.service <<'END'
[Unit]
Description=The site's Docker
After=network.target docker.socket containerd.service
Requires=docker.socket containerd.service

[Service]
Type=notify
ExecStart=/usr/bin/dockerd -H fd://
TimeoutSec=0
Delegate=yes
KillMode=process
Restart=always
RestartSec=2

[Install]
WantedBy=multi-user.target
END

%pre
groupadd --system --force docker

%files
/usr/bin/*
/usr/lib/systemd/system/*
