"""The flags of mesos-master and mesos-slave 0.28: from the command line, otherwise from MESOS_<NAME>."""

import pathlib
import re

from standin.program import Mistake

# A question mark marks a boolean flag.
BOTH = """advertise_ip advertise_port external_log_file firewall_rules help? hooks hostname hostname_lookup?
    initialize_driver_logging? ip ip_discovery_command log_dir logbufsecs logging_level=INFO modules port quiet?
    version? """
MASTER = """acls allocation_interval allocator authenticate? authenticate_http? authenticate_slaves? authenticators
    authorizers cluster credentials framework_sorter http_authenticators log_auto_initialize? max_completed_frameworks
    max_completed_tasks_per_framework max_executors_per_slave max_slave_ping_timeouts=5 offer_timeout quorum rate_limits
    recovery_slave_removal_limit registry registry_fetch_timeout registry_store_timeout registry_strict? roles
    root_submissions? slave_ping_timeout=15secs slave_removal_rate_limit slave_reregister_timeout user_sorter webui_dir
    weights whitelist work_dir zk zk_session_timeout=10secs"""
SLAVE = """appc_simple_discovery_uri_prefix appc_store_dir attributes authenticatee
    cgroups_cpu_enable_pids_and_tids_count? cgroups_enable_cfs? cgroups_hierarchy cgroups_limit_swap?
    cgroups_net_cls_primary_handle cgroups_net_cls_secondary_handles cgroups_root container_disk_watch_interval
    container_logger containerizer_path containerizers=mesos credential default_container_image default_container_info
    default_role disk_watch_interval docker=docker docker_kill_orphans? docker_mesos_image docker_registry
    docker_remove_delay docker_socket docker_stop_timeout=0ns docker_store_dir enforce_container_disk_quota?
    executor_environment_variables executor_registration_timeout=1mins executor_shutdown_grace_period fetcher_cache_dir
    fetcher_cache_size frameworks_home gc_delay=1weeks gc_disk_headroom hadoop_home image_providers image_provisioner_backend
    isolation=posix/cpu,posix/mem launcher launcher_dir master oversubscribed_resources_interval perf_duration
    perf_events perf_interval qos_controller qos_correction_interval_min recover recovery_timeout
    registration_backoff_factor=1secs resource_estimator resources revocable_cpu_low_priority? sandbox_directory
    slave_subsystems strict? switch_user? systemd_enable_support? systemd_runtime_directory work_dir=/tmp/mesos"""
UNITS = {"ns": 1e-9, "us": 1e-6, "ms": 1e-3, "secs": 1, "mins": 60, "hrs": 3600, "days": 86400, "weeks": 604800}


class Flags(dict):
    """The values as texts, by name; flags without a value are empty."""

    def __init__(self, own):
        words = (BOTH + own).split()
        self.switches = {word[:-1] for word in words if word.endswith("?")}
        super().__init__(word.rstrip("?").partition("=")[::2] for word in words)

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
