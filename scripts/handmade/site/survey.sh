# shellcheck shell=bash
# Prints what runs on a host, one fact per line. It shares no code with the tool.
if systemctl is-active -q docker.service; then
    docker ps --format 'container {{.Names}} runs' | grep -vE ' mesos-.*-[0-9a-f]{12}'
fi
# The stub runs each executor as a unit.
systemctl list-units --type=service --state=running --plain --no-legend |
    awk '$1 !~ /^(systemd-|user@|site-client|mesos-[0-9a-f]+-)/ { print "unit", $1, "runs" }'
# Tasks get the ports from 30000 on, and only ZooKeeper's leader listens on 2888.
ss -ltnH | awk '{ sub(/.*:/, "", $4) } $4 + 0 < 30000 && $4 != 2888 { print "port", $4, "is open" }'
if systemctl is-active -q mesos-slave; then
    readlink /{tmp,var}/mesos/meta/slaves/latest | sed 's|.*/|agent has the ID |'
fi
for endpoint in 5050/master/state 5051/state 8080/v2/apps 2379/v2/keys; do
    status=$(curl -sL --noproxy '*' -m 10 -o /dev/null -w '%{http_code}' "http://$1:$endpoint")
    [ "$status" = 000 ] || echo "anonymous request for $endpoint gets $status"
done
