#!/bin/sh
# racks.sh LAB_ID: connects the lab's hosts to two racks, and those by a router to an office machine. There is no uplink.
# The namespaces have the lab's prefix, so `lab down` removes them.
set -eu
router=$1-router
ip netns add "$router"
ip netns add "$1-office"
ip netns exec "$router" sysctl -qw net.ipv4.ip_forward=1
for rack in 1 2 9; do
    ip -n "$router" link add "rack$rack" up type bridge
    ip -n "$router" address add "10.0.$rack.1/24" dev "rack$rack"
done
while read -r host rack place; do
    ip -n "$router" link add "$host" up master "rack$rack" type veth peer name eth1 netns "$1-$host"
    ip -n "$1-$host" address add "10.0.$rack.$place/24" dev eth1
    ip -n "$1-$host" link set eth1 up
    ip -n "$1-$host" route replace default via "10.0.$rack.1"
done <<END
master-1 1 10
agent-1 1 11
agent-2 2 12
office 9 2
END
