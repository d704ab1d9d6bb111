Name: mesosphere-zookeeper
Version: 3.4.6
Release: 0.1.20141204175332.centos7
Summary: ZooKeeper in the layout of Mesosphere's package
License: Apache-2.0
AutoReqProv: no
Conflicts: zookeeper

%description
%{summary}.

%install
%{unpack} '*.jar'
mkdir -p opt/mesosphere/zookeeper var/lib/zookeeper
mv usr/share/zookeeper opt/mesosphere/zookeeper/lib
if [ -n "%{?jars}" ]; then
    rm opt/mesosphere/zookeeper/lib/*
    cp %{?jars} opt/mesosphere/zookeeper/lib
fi

# The properties make a later version behave like 3.4.
install -D /dev/stdin opt/mesosphere/zookeeper/bin/zkServer.sh <<'END'
#!/bin/sh
exec java -Dzookeeper.log.dir=. -Dzookeeper.root.logger=INFO,CONSOLE \
    %{!?jars:-Dzookeeper.admin.enableServer=false '-Dzookeeper.4lw.commands.whitelist=*'} \
    -cp '/opt/mesosphere/zookeeper/lib/*' org.apache.zookeeper.server.quorum.QuorumPeerMain /etc/zookeeper/conf/zoo.cfg
END
install -Dm644 /dev/stdin etc/zookeeper/conf/zoo.cfg <<'END'
maxClientCnxns=50
tickTime=2000
initLimit=10
syncLimit=5
dataDir=/var/lib/zookeeper
clientPort=2181
END
install -Dm644 /dev/stdin usr/lib/systemd/system/zookeeper.service <<'END'
[Unit]
Description=The site's ZooKeeper
After=network.target

[Service]
ExecStart=/opt/mesosphere/zookeeper/bin/zkServer.sh start-foreground
Restart=always
RestartSec=20

[Install]
WantedBy=multi-user.target
END

%files
/opt/mesosphere
/usr/lib/systemd/system/zookeeper.service
/var/lib/zookeeper
%config(noreplace) /etc/zookeeper/conf/zoo.cfg
