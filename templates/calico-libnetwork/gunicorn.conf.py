# Written by calico-mesos-install: change the inventory, not this file.
"""Settings for the driver's web server, which reads this file from its working directory with Python 2."""


def on_starting(server):
    # type: (object) -> None
    """Gives the worker time to load on a busy host. Only a hook can override the image's `--timeout 5`."""
    vars(server)["timeout"] = 120
