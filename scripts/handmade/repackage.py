"""Makes the site's packages and downloads from the programs of a release. The results are uncompressed and cached."""

import fcntl
import hashlib
import os
import shlex
import subprocess
import tempfile
from collections.abc import Callable
from pathlib import Path

SPECS = Path(__file__).resolve().parent / "packages"
CACHE = Path(os.environ.get("XDG_CACHE_HOME", "/var/cache"), "calico-mesos-install/handmade")
# The release's packages from which each file is made.
SOURCES = {
    "docker-ce.rpm": ["docker"],
    "mesos.rpm": ["mesos", "mesos-thirdparty-glog", "mesos-thirdparty-protobuf"],
    "marathon.rpm": ["marathon"],
    "mesosphere-zookeeper.rpm": ["zookeeper"],
    "etcd.rpm": ["etcd"],
    "old-etcd.rpm": ["etcd"],
    "net-modules.rpm": ["net-modules"],
    "calicoctl": ["calicoctl"],
    "calico-node.tar": ["calico-node-image"],
    "calico-libnetwork.tar": ["calico-libnetwork-image"],
}
# The packages that differ from their specs, each with its spec and further options of rpmbuild.
VARIANTS = {"old-etcd.rpm": ("etcd", ["--define=source_version 2.3.7"]), "net-modules.rpm": ("net-modules", ["--target=i386"])}
MACROS = {"_binary_payload": "w.ufdio", "_buildshell": "/bin/bash", "_build_id_links": "none", "__os_install_post": "%{nil}"}
BUSYBOX = """
cp -L --parents /bin/busybox $(ldd /bin/busybox | grep -o '/[^ ]*') .
for program in cat httpd ip sh sleep; do ln -s busybox bin/$program; done
tar -cf busybox.tar *
"""


def shell(script: str, directory: Path) -> None:
    subprocess.run(["bash", "-ec", script], cwd=directory, check=True)


def cached(name: str, inputs: list[Path], make: Callable[[Path], None]) -> Path:
    """Returns the file `name`, which `make` creates below an empty directory."""
    digest = hashlib.sha256()
    for path in [Path(__file__), *inputs]:
        digest.update(path.read_bytes())
    result = CACHE / f"{digest.hexdigest()[:16]}-{name}"
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / f"{name}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not result.exists():
            with tempfile.TemporaryDirectory(dir=CACHE) as work:
                make(Path(work))
                next(path for path in Path(work).rglob(name) if path.is_file()).rename(result)
    return result


def build_rpm(name: str, spec: Path, options: list[str], sources: list[Path], jars: list[Path], work: Path) -> None:
    """In the spec, `%{unpack} PATTERN...` enters the build root and extracts those files of the sources."""
    unpack = f'for rpm in {shlex.join(map(str, sources))}; do rpm2cpio "$rpm" | cpio -id --quiet "$@"; done'
    macros = MACROS | {
        "_topdir": str(work),
        "_sourcedir": str(SPECS),
        "_build_name_fmt": name,
        "source_version": sources[0].name.split("-")[-2],
        "unpack": f"mkdir -p %{{buildroot}}; cd %{{buildroot}}; unpack() {{ {unpack}; }}; unpack",
    }
    if jars:
        macros["jars"] = shlex.join(map(str, jars))
    definitions = [f"--define={macro} {value}" for macro, value in macros.items()]
    built = subprocess.run(["rpmbuild", "-bb", *definitions, *options, spec], capture_output=True, text=True)
    if built.returncode != 0:
        raise SystemExit(f"cannot build {spec}:\n{built.stderr}")


def site_file(name: str, packages: Path, zookeeper_jars: list[Path]) -> Path:
    """Returns `busybox.tar`, or one of the files in SOURCES."""
    if name == "busybox.tar":
        return cached(name, [Path("/bin/busybox")], lambda work: shell(BUSYBOX, work))
    sources = [path for package in SOURCES[name] for path in packages.resolve().glob(f"*/debian12/*/{package}-[0-9]*.rpm")]
    if not sources:
        raise SystemExit(f"{packages} has no package {SOURCES[name][0]} for Debian 12: pass the output directory of `build`")
    if not name.endswith(".rpm"):
        return cached(name, sources, lambda work: shell(f"rpm2cpio {shlex.quote(str(sources[0]))} | cpio -id --quiet", work))
    stem, options = VARIANTS.get(name, (name.removesuffix(".rpm"), []))
    spec = SPECS / f"{stem}.spec"
    jars = [jar.resolve() for jar in zookeeper_jars if "zookeeper" in name]
    inputs = [*sources, *jars, *sorted(SPECS.glob(f"{spec.stem}.*"))]
    return cached(name, inputs, lambda work: build_rpm(name, spec, options, sources, jars, work))
