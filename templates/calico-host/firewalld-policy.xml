<?xml version="1.0" encoding="utf-8"?>
<!-- Written by calico-mesos-install: change the inventory, not this file. -->
<policy target="CONTINUE" priority="-100">
  <description>Leaves packets that are forwarded from and to containers to Calico's policy. The host's own ports stay as they are.</description>
  <ingress-zone name="ANY"/>
  <egress-zone name="ANY"/>
  <rule family="ipv4"><source address="{{ exports["calico-node"].pool }}"/><accept/></rule>
  <rule family="ipv4"><destination address="{{ exports["calico-node"].pool }}"/><accept/></rule>
</policy>
