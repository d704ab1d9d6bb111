[% if "calico-node" in host.roles -%]
<?xml version="1.0" encoding="utf-8"?>
<!-- Written by calico-mesos-install: change the inventory, not this file. -->
<policy target="CONTINUE" priority="-100">
  <description>Lets the tasks of this host reach Mesos-DNS. Their interfaces need not be in the zone of the host's address.</description>
  <ingress-zone name="ANY"/>
  <egress-zone name="HOST"/>
  <rule family="ipv4"><source address="{{ exports["calico-node"].pool }}"/><port port="{{ vars.mesos_dns_port }}" protocol="udp"/><accept/></rule>
  <rule family="ipv4"><source address="{{ exports["calico-node"].pool }}"/><port port="{{ vars.mesos_dns_port }}" protocol="tcp"/><accept/></rule>
</policy>
[%- endif %]
