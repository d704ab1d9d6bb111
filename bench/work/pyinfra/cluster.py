"""Maintains the packages, the rendered files and the units of a cluster that is installed."""

from pyinfra import host
from pyinfra.facts.rpm import RpmPackages
from pyinfra.operations import files, systemd

if missing := set(host.data.packages) - set(host.get_fact(RpmPackages)):
    raise ValueError(f"{host.name} lacks {sorted(missing)}")
for path in host.data.files:
    files.put(src=host.data.rendered + path, dest=path, create_remote_dir=False)
for unit in host.data.units:
    systemd.service(service=unit, running=True, enabled=True)
