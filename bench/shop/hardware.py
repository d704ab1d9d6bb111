"""Makes lab hosts fail like real servers: a power loss drops unsynced writes, memory and disks change size, and mounts fail."""

import os
import pathlib
import shutil
import subprocess

from lab import Lab

GIB = 1 << 30
# The data directory that has its own mount, by kind of host.
OWN_MOUNT = {"master": "etcd", "agent": "mesos"}
MOUNT_UNIT = """[Unit]
AssertPathExists=/var/lib/.disks/attached
[Mount]
What=/var/lib/.disks/{0}
Where=/var/lib/{0}
Options=bind
[Install]
WantedBy=multi-user.target
"""
# Hosts share the machine's kernel, so the memory size is faked: Mesos calls sysinfo(2), and its stub sysconf(3).
LESS_MEMORY = """#define _GNU_SOURCE
#include <dlfcn.h>
#include <sys/syscall.h>
#include <sys/sysinfo.h>
#include <unistd.h>
int sysinfo(struct sysinfo *info) {
    int result = syscall(SYS_sysinfo, info);
    if (!result) info->totalram -= (MIB << 20) / info->mem_unit;
    return result;
}
long sysconf(int name) {
    long value = ((long (*)(int)) dlsym(RTLD_NEXT, "sysconf"))(name);
    return name == _SC_PHYS_PAGES ? value - (MIB << 20) / getpagesize() : value;
}
"""


def call(*command: str | pathlib.Path, text: str | None = None) -> str:
    return subprocess.run(command, input=text, capture_output=True, text=True, check=True).stdout.strip()


def unmount_disks(folder: pathlib.Path) -> None:
    """`lab down` cannot delete a mount point."""
    for path in filter(os.path.ismount, folder.glob("lab/hosts/*/var-lib")):
        call("umount", "--lazy", path)
    for image in folder.glob("*.xfs"):
        image.unlink()


class Hardware:
    def __init__(self, lab: Lab) -> None:
        self.lab = lab

    def install(self) -> None:
        """Gives each host an XFS file system as /var/lib. Its other directories keep the machine's page cache."""
        lab = self.lab
        for host in lab.address:
            name, unit = OWN_MOUNT[host.partition("-")[0]], self.mount_unit(host)
            lab.on(host, f"mkdir -p /var/lib/.disks/{name}/lost+found && touch /var/lib/.disks/attached")
            lab.on(host, f"echo '{MOUNT_UNIT.format(name)}' >/etc/systemd/system/{unit} && systemctl enable {unit} && sync")
        lab.lab("power-off", check=True)
        for host in lab.address:
            content = self.var_lib(host).rename(self.var_lib(host).with_name("var-lib.old"))
            self.var_lib(host).mkdir()
            call("truncate", "--size", str(8 * GIB), self.image(host))
            call("mkfs.xfs", "-q", self.image(host))
            self.mount(host)
            call("cp", "-a", f"{content}/.", self.var_lib(host))
            call("sync", "--file-system", self.var_lib(host))
            shutil.rmtree(content)
        lab.lab("up", check=True)

    def var_lib(self, host: str) -> pathlib.Path:
        return self.lab.folder / "lab/hosts" / host / "var-lib"

    def image(self, host: str) -> pathlib.Path:
        return self.lab.folder / f"{host}.xfs"

    @staticmethod
    def mount_unit(host: str) -> str:
        return f"var-lib-{OWN_MOUNT[host.partition('-')[0]]}.mount"

    def mount(self, host: str) -> None:
        """The mount namespaces of other hosts keep the dead file system alive, so this one needs another device."""
        device = call("losetup", "--find", "--show", self.image(host))
        call("mount", "-o", "nouuid", device, self.var_lib(host))
        # The device is released with its last mount.
        call("losetup", "--detach", device)

    def cut_power(self, hosts: list[str]) -> None:
        """Flushes the file system's log and no data, as if another program had just called fsync. `lab up` boots the hosts again."""
        for host in hosts:
            call("xfs_io", "-x", "-c", "shutdown -f", self.var_lib(host))
        self.lab.lab("power-off", *(hosts if len(hosts) == 1 else []), check=True)
        for host in hosts:
            call("umount", "--lazy", self.var_lib(host))
            self.mount(host)

    def grow_disk(self, host: str) -> None:
        call("truncate", "--size", f"+{GIB}", self.image(host))
        call("losetup", "--set-capacity", call("findmnt", "-no", "SOURCE", self.var_lib(host)))
        call("xfs_growfs", self.var_lib(host))

    def remove_memory(self, host: str, mib: int) -> None:
        """Reduces the memory size that newly started programs see."""
        library = f".disks/less-memory-{mib}.so"
        call("cc", "-shared", "-fPIC", f"-DMIB={mib}L", "-o", self.var_lib(host) / library, "-x", "c", "-", text=LESS_MEMORY)
        self.lab.on(host, f"mv /var/lib/{library} /usr/lib/less-memory.so && echo /usr/lib/less-memory.so >/etc/ld.so.preload")

    def set_attached(self, host: str, is_attached: bool) -> None:
        """Decides whether the host's own mount succeeds from now on."""
        marker = self.var_lib(host) / ".disks/attached"
        marker.touch() if is_attached else marker.unlink()

    def files(self, pattern: str) -> list[pathlib.Path]:
        """The matching files in all volumes on all disks, in use or not."""
        return [path for host in self.lab.address for path in (self.var_lib(host) / ".disks/mesos/volumes").rglob(pattern)]
