"""Prints `zookeeper:PATH`, the data and the ACL of each znode."""

from kazoo.client import KazooClient

client = KazooClient("127.0.0.1:2181", auth_data=[("digest", "super:sandbox")])
client.start()
pending = ["/"]
while pending:
    path = pending.pop()
    acl = sorted(f"{entry.id.id}={entry.perms}" for entry in client.get_acls(path)[0])
    print(f"zookeeper:{path}", client.get(path)[0], *acl)
    pending += [f"{path.rstrip('/')}/{child}" for child in client.get_children(path)]
client.stop()
