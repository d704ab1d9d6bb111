"""The flags of mesos-master and mesos-slave 0.28: from the command line, otherwise from MESOS_<NAME>."""

import pathlib
import re

from standin.program import Mistake

# The flags with their defaults.
BOTH = """advertise_ip advertise_port external_log_file firewall_rules help=false hooks hostname hostname_lookup=true
    initialize_driver_logging=true ip ip_discovery_command log_dir logbufsecs=0 logging_level=INFO modules port quiet=false
    version=false """
MASTER = """acls allocation_interval=1secs allocator=HierarchicalDRF authenticate=false authenticate_http=false
    authenticate_slaves=false authenticators=crammd5 authorizers=local cluster credentials framework_sorter=drf
    http_authenticators=basic log_auto_initialize=true max_completed_frameworks=50 max_completed_tasks_per_framework=1000
    max_executors_per_slave max_slave_ping_timeouts=5 offer_timeout quorum rate_limits recovery_slave_removal_limit=100%
    registry=replicated_log registry_fetch_timeout=1mins registry_store_timeout=20secs registry_strict=false roles root_submissions=true
    slave_ping_timeout=15secs slave_removal_rate_limit slave_reregister_timeout=10mins user_sorter=drf webui_dir=/usr/share/mesos/webui
    weights whitelist work_dir zk zk_session_timeout=10secs"""
SLAVE = """appc_simple_discovery_uri_prefix=http:// appc_store_dir=/tmp/mesos/store/appc attributes authenticatee=crammd5
    cgroups_cpu_enable_pids_and_tids_count=false cgroups_enable_cfs=false cgroups_hierarchy=/sys/fs/cgroup cgroups_limit_swap=false
    cgroups_net_cls_primary_handle cgroups_net_cls_secondary_handles cgroups_root=mesos container_disk_watch_interval=15secs
    container_logger containerizer_path containerizers=mesos credential default_container_image default_container_info default_role=*
    disk_watch_interval=1mins docker=docker docker_kill_orphans=true docker_mesos_image docker_registry docker_remove_delay=6hrs
    docker_socket=/var/run/docker.sock docker_stop_timeout=0ns docker_store_dir=/tmp/mesos/store/docker
    enforce_container_disk_quota=false executor_environment_variables executor_registration_timeout=1mins
    executor_shutdown_grace_period=5secs fetcher_cache_dir=/tmp/mesos/fetch fetcher_cache_size=2GB frameworks_home gc_delay=1weeks
    gc_disk_headroom=0.1 hadoop_home image_providers image_provisioner_backend=copy isolation=posix/cpu,posix/mem launcher
    launcher_dir=/usr/libexec/mesos master oversubscribed_resources_interval=15secs perf_duration=10secs perf_events perf_interval=1mins
    qos_controller qos_correction_interval_min=0ns recover=reconnect recovery_timeout=15mins registration_backoff_factor=1secs
    resource_estimator resources revocable_cpu_low_priority=true sandbox_directory=/mnt/mesos/sandbox slave_subsystems strict=true
    switch_user=true systemd_enable_support=true systemd_runtime_directory=/run/systemd/system work_dir=/tmp/mesos"""
UNITS = {"ns": 1e-9, "us": 1e-6, "ms": 1e-3, "secs": 1, "mins": 60, "hrs": 3600, "days": 86400, "weeks": 604800}


class Flags(dict):
    """The values as texts, by name; flags without a value are empty."""

    def __init__(self, own):
        super().__init__(word.partition("=")[::2] for word in (BOTH + own).split())
        self.switches = {name for name, default in self.items() if default in ("true", "false")}

    def load(self, arguments, environment):
        """Reads the environment and the command line. Raises a Mistake for input that the real Mesos refuses."""
        # Other programs have variables with the prefix MESOS_ too.
        given = {key[6:].lower(): value for key, value in environment.items() if key.startswith("MESOS_")}
        given, line = {key: given[key] for key in given.keys() & self.keys()}, {}
        for argument in arguments:
            name, equals, value = argument.removeprefix("--").partition("=")
            if name not in self and name.removeprefix("no-") in self.switches and not equals:
                name, equals, value = name[3:], "=", "false"
            if not argument.startswith("--") or name not in self:
                raise Mistake(f"Failed to load unknown flag '{name}'")
            if name in line:
                raise Mistake(f"Flag '{name}' is given more than once on the command line")
            if not equals and name not in self.switches:
                raise Mistake(f"Flag '{name}' needs a value: --{name}=VALUE")
            line[name] = value if equals else "true"
        for name, value in (given | line).items():
            self[name] = pathlib.Path(value[7:]).read_text().strip() if value.startswith("file://") else value

    def reported(self) -> dict:
        """Returns the flags as in /state, which omits those without a value."""
        return {name: value for name, value in self.items() if value}

    def names(self, name):
        return [part.strip() for part in self[name].split(",") if part.strip()]

    def seconds(self, name):
        """Parses a duration such as 10secs."""
        found = re.fullmatch(rf"(\d+(?:\.\d+)?)({'|'.join(UNITS)})", self[name])
        if not found:
            raise Mistake(f"Failed to load flag '{name}': '{self[name]}' is not a duration such as 10secs")
        return float(found[1]) * UNITS[found[2]]
