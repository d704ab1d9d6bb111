//! Settings of daemons: their way into files, and the refusal of those with which a daemon would not start.

use super::{SMALL, diagnostics, file};
use data::Data;

/// Each row is refused with these words, at its own line.
#[test]
fn what_daemons_refuse_is_found_offline() {
    for (vars, words) in [
        ("ip_pool = \"172.17.0.0/16\"", "overlaps `docker_bridge_network` (172.17.0.0/16)"),
        ("ip_pool = \"169.254.0.0/16\"", "link-local addresses"),
        ("mesos_agent_resources = { cpus = 4, \"cpus(*)\" = 2 }", "agents would offer the sum of both"),
        ("mesos_quorum = 2", "the setting is derived from the number of masters"),
        ("etcd_endpoints = [\"http://10.0.0.9:2379\"]", "declare the external service in `[external.etcd]`"),
        ("mesos_agent_resources = { cpu = 4 }", "frameworks request `cpus`"),
        ("mesos_agent_flags = { registration_backoff_factor = \"61secs\" }", "write 1mins or less"),
        ("mesos_gc_delay = \"2days\"", "into a table: `mesos_agent_flags = { gc_delay = … }`"),
        ("docker_config = { dns = \"10.0.0.53\" }", "for example, write `dns = [\"10.0.0.53\"]`"),
        ("ip_pool = \"224.0.0.0/8\"", "multicast and reserved"),
        ("ip_pool = \"172.20.0.0/27\"", "too small"),
        ("mesos_zk_path = \"/\"", "`mesos_zk_path`"),
        ("mesos_zk_path = \"/marathon\"", "would both use the path `/marathon`"),
        ("etcd_heartbeat_interval = 500", "must be at least 2500"),
        ("docker_insecure_registries = [\"http://a.example.org:5000\"]", "HOST:PORT"),
        (
            "docker_options = [\"-H tcp://0.0.0.0:2375\"]\ndocker_hosts = []",
            "set the variable `docker_hosts`",
        ),
        ("docker_options = [\"-Htcp://0.0.0.0:2375\"]\ndocker_hosts = []", "set the variable `docker_hosts`"),
        (
            "docker_options = [\"-D\"]\ndocker_config = { debug = true }",
            "`debug` is set in both `docker_options` and `docker_config`",
        ),
        (
            "docker_options = [\"-Dl info\"]\ndocker_config = { log-level = \"info\" }",
            "`log-level` is set in both `docker_options` and `docker_config`",
        ),
        (
            "docker_options = [\"-linfo\", \"--log-level=debug\"]",
            "twice in `docker_options`, but takes only one value",
        ),
        ("docker_options = [\"-l=loud\"]", "`docker` does not accept `loud` for `--log-level`"),
        (
            "docker_options = [\"--log-opt a=b\"]\ndocker_config = { log-opts = { a = \"c\" } }",
            "`log-opt` is set in both `docker_options` and `docker_config`",
        ),
        ("docker_config = { storage-driver = \"aufs\" }", "set the variable `docker_storage_driver`"),
        ("etcd_environment = { ETCD_ENABLE_V2 = false }", "cannot be set here"),
        ("zookeeper_settings = { \"server.1\" = \"a:1:2\" }", "derived from the ZooKeeper hosts"),
        ("marathon_options = { http_credential = \"a:b\" }", "did you mean `http_credentials`?"),
        ("marathon_java_options = [\"-Dname=a b\"]", "without quotes or spaces in their values"),
        ("mesos_agent_isolation = [\"cgroup/cpu\"]", "cgroups/cpu"),
        ("mesos_agent_flags = { docker_puller = \"x\" }", "it is supported only in mesos before 0.27"),
        ("mesos_agent_flags = { \"--gc_delay\" = \"1days\" }", "without the leading `-`"),
        (
            "mesos_master_flags = { weights = \"a=2,b=1\", roles = \"a\" }",
            "the role `b` is in `weights` but not in `roles`",
        ),
        ("mesos_master_flags = { authenticate_http = true }\n[access]\nsecrets = false", "`secrets = false`"),
        (
            "marathon_options = { default_accepted_resource_roles = \"*, a\" }",
            "not offered resources of the role `a`",
        ),
        (
            "marathon_options = { mesos_role = \"a\" }\nmesos_master_flags = { roles = \"b\" }",
            "its role `a` is not in their `roles`",
        ),
        ("marathon_options = { plugin_dir = \"/x\" }", "must be set together"),
        (
            "marathon_options = { local_port_min = 20000 }",
            "port range for applications, 20000 to 20000, is empty",
        ),
        (
            "mesos_agent_resources = { \"cpus(a)\" = 1 }\nmesos_master_flags = { roles = \"b\" }",
            "reserved for `a`, because it is not one of the masters' roles",
        ),
        ("marathon_options = { https_port = 5050 }", "`mesos-master` already listens on it"),
        ("marathon_options = { zk_session_timeout = 10 }", "write 100 milliseconds or more"),
        (
            "marathon_options = { zk_session_timeout = \"10secs\" }",
            "for example, write `zk_session_timeout = 60000`",
        ),
        ("marathon_java_options = [\"-Xms1025m\", \"-Xmx1G\"]", "increase `-Xmx`"),
        (
            "zookeeper_settings = { minSessionTimeout = 60000 }",
            "(60000 ms) is greater than the maximum (40000 ms)",
        ),
        ("zookeeper_settings = { secureClientPort = 8080 }", "`marathon` already listens on it"),
        (
            "zookeeper_settings = { secureClientPort = 2281 }",
            "org.apache.zookeeper.server.NettyServerCnxnFactory",
        ),
        ("marathon_options = { http_endpoints = \"http://a\" }", "set `event_subscriber"),
        ("mesos_agent_flags = { launcher = \"posix\" }", "tasks would not get their own network namespace"),
        ("etcd_environment = { ETCD_QOUTA_BACKEND_BYTES = 5 }", "did you mean `ETCD_QUOTA_BACKEND_BYTES`?"),
        (
            "etcd_environment = { ETCD_LISTEN_METRICS_URLS = \"http://0.0.0.0:2181\" }",
            "`zookeeper` already listens on it",
        ),
        ("mesos_dns_resolvers = [\"203.0.113.2\"]", "203.0.113.2 is `m2`"),
        ("mesos_agent_isolation = [\"cgroups/cpu\", \"cgroups/perf_event\"]", "perf_events = \"cycles\""),
        ("mesos_agent_flags.docker_mesos_image = \"mesos\"", "doubles the host's mounts"),
        ("mesos_agent_isolation = [\"cgroups/cpuset\"]", "does not recognize `cgroups/cpuset`"),
        ("mesos_agent_flags = { docker_registry = \"a.example.org:5000\" }", "use a URL"),
        ("docker_config = { log-drivr = \"journald\" }", "did you mean `log-driver`?"),
        ("docker_config = { max-download-attempts = 0 }", "write 1 or more"),
        ("docker_config = { default-runtime = \"nvidia\" }", "the runtime `nvidia` is not defined"),
        ("docker_config = { log-opts = { max-file = 3 } }", "log-opts = { max-file = \"3\" }"),
        ("docker_config = { registry-mirrors = \"a.example.org\" }", "a URL without a path"),
        ("docker_config = { metrics-addr = \"0.0.0.0:5051\" }", "`mesos-agent` already listens on it"),
        ("docker_config = { icc = false, iptables = false }", "`icc = false` requires iptables"),
        ("docker_config = { ip6tables = true }", "also set `experimental = true`"),
        ("docker_options = [\"--icc=no\"]", "write `--icc=false`"),
        ("docker_options = [\"--log-drivr journald\"]", "did you mean `log-driver`?"),
        ("docker_hosts = [\"tcp://0.0.0.0:5051\"]", "`mesos-agent` already listens on it"),
        ("mesos_agent_resources = { ports = \"[1-9000]\" }", "179 (`calico-node`), 5051 (`mesos-agent`)"),
        (
            "docker_hosts = [\"tcp://0.0.0.0:2375\"]\nmesos_agent_resources = { \"ports(*)\" = \"[1000-1999, 2000-4000]\" }",
            "Docker API port 2375 would be offered to tasks",
        ),
        ("docker_hosts = [\"unix:///run/x.sock\", \"tcp://127.0.0.1:31500\"]", "Docker API port 31500"),
        ("docker_hosts = [\"tcp://0.0.0.0\"]", "an address with its port"),
        ("zookeeper_settings = { \"metricsProvider.httpPort\" = 8080 }", "`marathon` already listens on it"),
        ("marathon_zk_protected = true", "in this release cannot protect"),
        (
            "marathon_options = { http_credentials = \"a:b\" }",
            "already gets its password from `[access] secrets`",
        ),
        (
            "marathon_options = { http_credentials = \"a:b\" }\n[access]\nsecrets = false",
            "any user on the host could read the password",
        ),
        ("mesos_agent_flags = { enforce_container_disk_quota = true }", "without the isolator `posix/disk`"),
        ("docker_options = [\"--icc=false\", \"--iptables=false\"]", "`icc = false` requires iptables"),
        (
            "docker_options = [\"-b br0\"]\ndocker_bridge_network = \"172.30.0.0/16\"",
            "are mutually exclusive",
        ),
        (
            "docker_options = [\"--log-driver=journald\", \"--log-driver syslog\"]",
            "twice in `docker_options`, but takes only one value",
        ),
        (
            "docker_options = [\"--default-runtime=nvidia\", \"--add-runtime runsc=/x\"]\ndocker_config = { debug = true }",
            "the runtime `nvidia` is not defined",
        ),
        ("marathon_java_options = [\"-Xmx512\"]", "sizes with a unit"),
        (
            "mesos_agent_disks = { \"/mnt/a\" = { type = \"mount\", size = 5 } }",
            "would not offer their default `disk`",
        ),
        ("mesos_agent_disks = { \"/mnt/a\" = { size = 5 } }", "needs a `type`"),
        ("mesos_agent_disks = { a = 5 }", "`a` is not the absolute path of a disk's directory"),
        (
            "zookeeper_settings = { \"4lw.commands.whitelist\" = \"stat\" }",
            "set the variable `zookeeper_commands`",
        ),
        // Names of other tools, and keys of other tables.
        ("mesos_slave_work_dir = \"/x\"", "use `mesos_agent_work_dir` instead"),
        ("mesos_version = \"0.28\"", "the equivalent in this tool is `release` in `[cluster]`"),
        ("docker_log_driver = \"journald\"", "into a table: `docker_config = { log-driver = … }`"),
        ("forks = 5", "this key belongs in `[rollout]`"),
        ("mesos_agent_work_dir = \"/var/lib\"", "in the system directory /var/lib\n"),
        ("mesos_agent_work_dir = \"/var\"", "in the system directory /var\n"),
        ("mesos_agent_resources = { ports = \"1-2,4-5\" }", "for example, write `ports = \"[1-2,4-5]\"`"),
        ("mesos_agent_resources = { mem = \"16 g\" }", "for example, write `mem = 16384`, in MiB"),
        (
            "mesos_agent_resources = \"cpus(a):4; mem:8192;ports:[1-2]\"",
            "write `mesos_agent_resources = { \"cpus(a)\" = 4, mem = 8192, ports = \"[1-2]\" }`",
        ),
        ("mesos_agent_flags = { strict = \"no\" }", "write `strict = false`"),
        ("ip_pool_ipip = \"yes\"", "write `ip_pool_ipip = true`, without quotes"),
        ("mesos_master_flags = { slave_ping_timeout = \"15 s\" }", "write `slave_ping_timeout = \"15secs\"`"),
        ("mesos_agent_flags = { fetcher_cache_size = \"2G\" }", "write `fetcher_cache_size = \"2GB\"`"),
        ("zookeeper_settings = { snapcount = 5 }", "did you mean `snapCount`?"),
        (
            "zookeeper_settings = { MaxClientCnxns = 5 }",
            "set the variable `zookeeper_max_client_connections`",
        ),
        (
            "mesos_agent_flags = { docker_config = \"/root/.docker/config.json\" }",
            "does not recognize `--docker_config`",
        ),
        (
            "etcd_environment = { ETCD_QUOTA_BACKEND_BYTES = \"8GB\" }",
            "write `ETCD_QUOTA_BACKEND_BYTES = 8589934592`",
        ),
        (
            "marathon_port = 5050",
            "inventory.toml:5:17: `marathon` and `mesos-master` would both listen on port 5050",
        ),
        // Addresses that containers can have.
        (
            "mesos_dns_resolvers = [\"192.168.1.1\"]",
            "`mesos_dns_resolvers` has the address 192.168.1.1, which is inside `ip_pool`",
        ),
        (
            "docker_environment = { HTTPS_PROXY = \"http://me@192.168.1.9:3128\" }",
            "`docker_environment` has the address 192.168.1.9",
        ),
        (
            "docker_config = { default-address-pools = [{ base = \"192.168.0.0/16\", size = 24 }] }",
            "Docker's address pool 192.168.0.0/16 overlaps with `ip_pool` (192.168.0.0/16)",
        ),
        // Numbers without a unit.
        (
            "marathon_task_launch_timeout = \"300000\"",
            "for example, write `marathon_task_launch_timeout = \"300s\"`",
        ),
        ("mesos_master_flags = { slave_ping_timeout = 15 }", "write `slave_ping_timeout = \"15secs\"`"),
        ("mesos_agent_flags = { fetcher_cache_size = 500 }", "write `fetcher_cache_size = \"500MB\"`"),
        (
            "mesos_agent_flags = { fetcher_cache_size = 2000000000 }",
            "write `fetcher_cache_size = \"2000000000B\"`",
        ),
        (
            "[vars.zookeeper_settings]\nip_pool = \"192.168.0.0/16\"",
            "move this key out of `zookeeper_settings`",
        ),
    ] {
        let said = diagnostics(&SMALL.replace("[vars]", &format!("[vars]\n{vars}")));
        assert!(said.contains(words) && said.starts_with("inventory.toml:"), "{vars}: {said}");
    }
    // Files of the roles and flags of the inventory would say the same.
    let secrets = "[vars]\nmesos_master_flags = { credentials = \"/x\" }\n\
                   mesos_agent_flags = { credential = \"/x\" }\nmarathon_options = { mesos_authentication_principal = \"x\" }";
    let said = diagnostics(&SMALL.replace("[vars]", secrets));
    let is_duplicate =
        |line: &&str| line.contains(" already get") && line.ends_with("from `[access] secrets`");
    assert_eq!(said.lines().filter(is_duplicate).count(), 3, "{said}");
    // Settings that go together.
    let right = r#"[vars]
mesos_master_flags = { weights = "a=2,*=1", roles = "a,b" }
marathon_options = { mesos_role = "a", default_accepted_resource_roles = "*, a", plugin_dir = "/x", plugin_conf = "/y" }
marathon_java_options = ["-Xms1024m", "-Xmx1G"]
zookeeper_settings = { minSessionTimeout = 60000, maxSessionTimeout = 60000 }
etcd_environment = { GODEBUG = "netdns=go", ETCD_LISTEN_METRICS_URLS = "http://0.0.0.0:2381" }
mesos_agent_isolation = ["cgroups/cpu", "cgroups/perf_event", "com_example_Isolator"]
mesos_agent_flags = { perf_events = "cycles", docker_registry = "https://a.example.org:5000", executor_environment_variables = { PATH = "/bin" } }
docker_config = { default-runtime = "nvidia", runtimes = { nvidia = { path = "/x" } }, log-opts = { max-file = "3" }, icc = false }
docker_log_max_size = ""
docker_options = ["--oom-score-adjust -500", "-D", "-lerror", "--dns 1.1.1.1", "--dns=1.0.0.1"]
mesos_agent_disks = { "/mnt/a" = { type = "mount", size = 5 } }
zookeeper_commands = ["stat"]
docker_hosts = ["tcp://127.0.0.1:2375"]
mesos_agent_resources = { disk = 5, "gpus(*)" = "{gpu-0, gpu-1}", ports = "[2000-2374, 2376-4000]" }
"#;
    assert_eq!(diagnostics(&SMALL.replace("[vars]", right)), "");
    // The default of an invalid network is no mistake of its own.
    let invalid = SMALL
        .replace("203.0.113.", "172.17.0.")
        .replace("[vars]", "[vars]\ndocker_bridge_network = \"172.30.0.1/16\"");
    let said = diagnostics(&invalid);
    assert!(said.contains("has host bits set") && said.matches("help:").count() == 1, "{said}");
    // Versions from the hosts' own repositories can know other settings, but none that contradict each other.
    let own = SMALL.replace("[vars]", "[packages]\nprovided = [\"mesos\", \"docker-ce\", \"marathon\"]\n[vars]\nmarathon_zk_protected = true\nmesos_agent_isolation = [\"cgroups/pids\"]\ndocker_config = { new = 1 }");
    assert_eq!(diagnostics(&own), "");
    // Each release has flags of its own.
    let older = SMALL
        .replace("0.28", "0.26")
        .replace("[vars]", "[packages]\nprovided = [\"calicoctl\", \"docker\", \"etcd\", \"marathon\", \"mesos-dns\", \"zookeeper\"]\n[vars]")
        .replace("[vars]", "[vars]\nmesos_agent_flags.docker_puller = 'x'\nmesos_master_flags.roles = 'marathon'");
    assert_eq!(diagnostics(&older), "");
}

/// Each was tried with Docker 20.10.24, which starts itself or its containers with none of the first, and with all others.
#[test]
fn docker_gets_only_options_with_which_it_starts() {
    for (vars, words) in [
        (
            "docker_options = [\"--log-driver=journald\", \"--log-opt max-size=50m\"]",
            "`journald` does not accept `max-size=50m`",
        ),
        (
            "docker_config = { log-driver = \"local\", log-opts = { tag = \"x\" } }",
            "`local` does not accept `tag=x`",
        ),
        (
            "docker_config = { log-driver = \"syslog\", log-opts = { syslog-address = \"loghost:514\" } }",
            "`syslog` does not accept `syslog-address=loghost:514`",
        ),
        (
            "docker_config = { log-driver = \"gelf\", log-opts = { tag = \"x\" } }",
            "`gelf` needs `gelf-address`",
        ),
        (
            "docker_config = { log-opts = { max-buffer-size = \"4m\" } }",
            "`max-buffer-size` needs `mode=non-blocking`",
        ),
        (
            "docker_options = [\"--storage-opt dm.basesize=20G\"]",
            "`overlay2` does not accept `dm.basesize=20G`",
        ),
        (
            "docker_storage_driver = \"devicemapper\"\ndocker_config = { storage-opts = [\"overlay2.size=20G\"] }",
            "`devicemapper` does not accept `overlay2.size=20G`",
        ),
        ("docker_options = [\"--dns 10.0.0.53,10.0.0.54\"]", "write one address per string"),
        (
            "docker_config = { dns-search = [\"a.example.org\", \"a b\"] }",
            "`docker` does not accept `a b` for `dns-search`",
        ),
        ("docker_options = [\"--label=foo\"]", "write a name and a value"),
        ("docker_config = { labels = [\"a=b\", \"a=c\"] }", "label `a` has two different values"),
        ("docker_options = [\"--default-ulimit nofile=65536:1024\"]", "the soft limit is greater"),
        ("docker_config = { default-ulimits = { nofile = 65536 } }", "Soft = 1024, Hard = 65536"),
        (
            "docker_config = { default-address-pools = [{ base = \"172.30.0.0/16\" }] }",
            "with the prefix length of its subnets",
        ),
        ("docker_options = [\"--mtu=x\"]", "`--mtu` must be an integer"),
        ("docker_options = [\"--max-download-attempts 0\"]", "write 1 or more"),
        ("docker_config = { metrics-addr = \"9323\" }", "an address with its port"),
        ("docker_log_max_size = '10m'\ndocker_config = { log-driver = 'journald' }", "no files to rotate"),
        ("docker_log_max_size = '10m'\ndocker_config = { log-opts = { tag = 'x' } }", "with both"),
        (
            "docker_log_max_size = '10m'\ndocker_options = ['--log-opt max-file=2']",
            "also configures log rotation",
        ),
        ("docker_log_max_size = '10 MB'", "a size with the unit"),
        ("docker_config = { ipv6 = true }", "`ipv6` needs a network"),
        ("docker_config = { tlsverify = true }", "`tls` needs `tlscert` and `tlskey`"),
        ("docker_config = { default-gateway = \"10.1.1.1\" }", "is not in `docker_bridge_network`"),
        (
            "docker_options = [\"--exec-opt native.cgroupdriver=systemd\", \"--cgroup-parent=x\"]",
            "a slice such as docker.slice",
        ),
    ] {
        let said = diagnostics(&with_own_logging(vars));
        assert!(said.contains(words) && said.matches("help:").count() == 1, "{vars}: {said}");
    }
    for vars in [
        r#"docker_options = ["--log-driver=journald", "--log-opt tag=x", "--log-opt labels=a,b", "--default-ulimit memlock=-1:-1"]"#,
        r#"docker_config = { log-opts = { max-size = "100m", max-file = "5", compress = "true" }, labels = ["a=b"], dns = ["172.17.0.1"] }"#,
        r#"docker_config = { log-driver = "syslog", log-opts = { syslog-address = "tcp+tls://loghost:514", syslog-format = "rfc5424" } }"#,
        "docker_config = { log-driver = \"awslogs\" }",
        "docker_options = [\"--log-opt syslog-address=udp://loghost:514\"]",
        r#"docker_config = { log-driver = "loki", log-opts = { loki-url = "http://a" }, exec-opts = ["native.cgroupdriver=systemd"] }"#,
        r#"docker_config = { default-ulimits = { nofile = { Name = "nofile", Soft = 1024, Hard = 65536 } }, features = { buildkit = true } }"#,
        "docker_storage_driver = \"devicemapper\"\ndocker_options = [\"--storage-opt dm.basesize=20G\"]",
        r#"docker_config = { ipv6 = true, fixed-cidr-v6 = "fd00::/64", fixed-cidr = "172.17.4.0/24", default-gateway = "172.17.0.254" }"#,
    ] {
        assert_eq!(diagnostics(&with_own_logging(vars)), "", "{vars}");
    }
}

/// An inventory in which Docker's logs are rotated only if `vars` sets a size.
fn with_own_logging(vars: &str) -> String {
    let size = if vars.contains("docker_log_max_size") { "" } else { "docker_log_max_size = ''" };
    SMALL.replace("[vars]", &format!("[vars]\n{size}\n{vars}"))
}

#[test]
fn the_bridge_of_docker_is_not_in_the_pool_of_its_other_networks() {
    let docker = |vars: &str| {
        let text = SMALL.replace("[vars]", &format!("[vars]\n{vars}"));
        file(&text, "a1", "/etc/systemd/system/docker.service.d/calico-mesos.conf").unwrap()
    };
    let bridge = " --bip=172.17.0.1/16";
    assert!(!docker("").contains("--bip"));
    let own = docker("docker_bridge_network = '172.31.0.0/24'\ndocker_options = ['--bip=172.31.0.7/24']");
    assert!(own.contains(" --bip=172.31.0.7/24") && own.matches("--bip").count() == 1, "{own}");
    assert!(
        docker("docker_config = { default-address-pools = [{ base = \"172.30.0.0/16\", size = 24 }] }")
            .contains(bridge)
    );
    assert!(
        docker("docker_options = [\"--default-address-pool base=172.30.0.0/16,size=24\"]").contains(bridge)
    );
}

/// A master and an agent behind a router that translates addresses, with these variables.
fn translated(vars: &str) -> String {
    format!(
        r#"cluster = {{ name = "site", release = "lab", containerizers = ["mesos", "docker"] }}
        hosts = [
            {{ name = "m", address = "203.0.113.1", listen = "10.0.0.1", roles = ["master"] }},
            {{ name = "a", address = "203.0.113.2", listen = "10.0.0.2", roles = ["agent"], attributes = {{ public = true }} }},
        ]
        [vars]
        {vars}"#
    )
}

#[test]
fn settings_of_daemons_reach_their_files() {
    let text = translated(
        r#"mesos_agent_environment = { GLOG_v = 1 }
        mesos_agent_modules = { org_example_Logger = { file = "/lib/logger.so", parameters = { files = 5 } } }
        marathon_options = { ssl_keystore_path = "/etc/marathon/keys.jks" }
        docker_daemon = "/usr/bin/docker daemon"
        docker_data_dir = "/data/docker""#,
    );
    assert_eq!(file(&text, "m", "/etc/marathon/conf/https_address").unwrap(), "10.0.0.1");
    let of_agent = |path| file(&text, "a", path).unwrap();
    assert_eq!(of_agent("/etc/mesos-slave/attributes/public"), "true");
    assert!(
        of_agent("/etc/systemd/system/docker.service.d/calico-mesos.conf").contains(" --graph=/data/docker")
    );
    let modules: serde_json::Value = serde_json::from_str(&of_agent("/calico/modules.json")).unwrap();
    assert_eq!(modules["libraries"][1]["modules"][0]["parameters"][0]["value"], "5");
    let alone = file(&text.replace("\"mesos\", ", ""), "a", "/etc/mesos/agent-modules.json").unwrap();
    assert_eq!(
        serde_json::from_str::<serde_json::Value>(&alone).unwrap()["libraries"][0],
        modules["libraries"][1]
    );
    let default = of_agent("/etc/default/mesos-slave");
    let of_executors = default.lines().find(|line| line.starts_with("MESOS_EXECUTOR_ENVIRONMENT")).unwrap();
    assert!(of_executors.contains(r#""GLOG_v":"1""#) && !of_executors.contains("ADVERTISE"), "{default}");
}

#[test]
fn settings_that_would_stop_a_daemon_are_refused() {
    for (vars, said) in [
        ("zookeeper_java_options = [\"-Xms1g\"]", "exceeds the maximum (`-Xmx512m`)"),
        ("docker_options = ['--bip=172.31.0.1/24']", "is outside `docker_bridge_network`"),
        ("docker_options = ['--host=tcp://127.0.0.1:2375']", "set the variable `docker_hosts`"),
        ("zookeeper_settings = { initLimit = 20 }", "set the variable `zookeeper_init_limit`"),
        (
            "marathon_environment = { MARATHON_FAILOVER_TIMEOUT = 9 }",
            "`failover_timeout` in `marathon_options`",
        ),
        ("mesos_agent_environment = { MESOS_PORT = 1 }", "set the variable `mesos_agent_port`"),
        (
            "marathon_environment = { MARATHON_HOME = \"/opt\" }",
            "remove this environment variable: the program would read it as the option `home`",
        ),
        (
            "task_log_megabytes = 0\nmesos_agent_flags = { container_logger = \"org_example_Logger\" }",
            "`org_example_Logger` is not loaded",
        ),
        (
            "marathon_java_options = [\"-Dcom.sun.management.jmxremote.port=8080\"]",
            "`marathon` already listens on it",
        ),
        ("marathon_java_options = [\"-XX:+UseG1GC\", \"-XX:+UseSerialGC\"]", "several garbage collectors"),
        ("mesos_agent_flags = { docker_socket = \"unix:///run/docker.sock\" }", "without unix://"),
        ("calico_node_options = [\"-d\"]", "the unit stops"),
        (
            "mesos_agent_resources = { ports = \"[31000-32000]\", \"ports(a)\" = \"[31000-31001]\" }",
            "overlap",
        ),
        ("[ssh]\njump = \"ssh -W %h:%p ops@bastion\"", "found a command"),
        ("[external.zookeeper]\nservers = [\"localhost:2181\"]", "would connect to itself"),
        ("mesos_agent_modules = { logger = \"/lib/logger.so\" }", "must have a `file`"),
        ("[external.etcd]\nendpoints = [\"http://etcd.example.org:2380\"]", "usually 2379"),
    ] {
        let (_, diagnostics) = testkit::fixtures::resolve(&translated(vars), &Data::built_in());
        assert!(diagnostics.to_string().contains(said), "{vars}: {diagnostics}");
    }
}

#[test]
fn docker_rotates_logs_unless_the_size_is_empty() {
    let unit = |vars: &str| {
        let text = SMALL.replace("[vars]", &format!("[vars]\n{vars}"));
        file(&text, "a1", "/etc/systemd/system/docker.service.d/calico-mesos.conf").unwrap()
    };
    let options = " --log-opt=max-size=10m --log-opt=max-file=5";
    assert_eq!(unit(""), unit("docker_log_max_size = ''") + options);
}

#[test]
fn the_balancer_gets_the_settings_of_its_version() {
    let inventory = |vars: &str| {
        SMALL.replace("\"agent\"", "\"agent\", \"marathon-lb\"").replace("[vars]", &format!("[vars]\n{vars}"))
    };
    let (version, image) = ("marathon_lb_version = '1.3'", "marathon_lb_image = 'site/marathon-lb:v1.15.0'");
    for (vars, is_new) in
        [("", true), (image, true), (version, false), (&format!("{version}\n{image}"), false)]
    {
        let unit = file(&inventory(vars), "a1", "/etc/systemd/system/marathon-lb.service").unwrap();
        assert_eq!(unit.contains("marathon-lb115.tar"), is_new, "{unit}");
        for name in ["resync", "backend-head", "http-options"] {
            let path = format!("/etc/marathon-lb/{name}");
            let is_written = file(&inventory(vars), "a1", &path).is_some();
            assert_eq!((is_written, unit.contains(&path)), (is_new, is_new), "{path} with {vars}");
        }
    }
    let unit = file(&inventory(version), "a1", "/etc/systemd/system/marathon-lb.service").unwrap();
    assert!(unit.contains(" mesosphere/marathon-lb:v1.3.1"), "{unit}");
    let retagged = inventory("marathon_lb_image = 'site/lb:1.3.1'");
    let errors = testkit::fixtures::resolve(&retagged, &Data::built_in()).1.to_string();
    assert!(errors.contains("but the image is site/lb:1.3.1"), "{errors}");
}
