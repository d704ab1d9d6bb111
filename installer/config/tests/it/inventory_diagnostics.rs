//! The mistakes in inventories with their messages. Each mistake has its own inventory, so that none hides another,
//! and one inventory contains many, which must all be reported.

use data::Data;

const HEAD: &str = r#"[cluster]
name = "demo"
release = "lab"
containerizers = ["mesos"]
"#;

const MASTER: &str = r#"
[[hosts]]
name = "master-1"
address = "10.0.0.1"
roles = ["master"]
"#;

fn agent(lines: &str) -> String {
    format!(
        "{HEAD}{MASTER}\n[[hosts]]\nname = \"agent-1\"\naddress = \"10.0.0.2\"\nroles = [\"agent\"]\n{lines}"
    )
}

fn host(name: &str, address: &str, roles: &str) -> String {
    format!("\n[[hosts]]\nname = {name}\naddress = {address}\nroles = {roles}\n")
}

fn told(text: &str) -> String {
    let (_, diagnostics) = testkit::fixtures::resolve(text, &Data::built_in());
    diagnostics.to_string()
}

/// The mistakes, each with an inventory that contains it.
fn table() -> Vec<(&'static str, String)> {
    let with = |more: &str| format!("{HEAD}{more}{MASTER}");
    let hosts = |more: &str| format!("{HEAD}{MASTER}{more}");
    vec![
        ("nothing at all", String::new()),
        ("a syntax error", with("name \"x\"\n")),
        ("an unknown table", with("[shh]\nuser = \"root\"\n")),
        ("an unknown key", with("[ssh]\nusr = \"root\"\n")),
        ("a variable among the keys", with("").replace("release", "name_resolution = \"dns\"\nrelease")),
        ("an unknown key that is like none", with("[rollout]\nzzz = 1\n")),
        ("a wrong type", with("[ssh]\nport = \"22\"\n")),
        ("a list that is none", agent("").replace("[\"agent\"]", "\"agent\"")),
        ("a port out of range", with("[ssh]\nport = 70000\n")),
        ("a port 0", with("[ssh]\nport = 0\n")),
        ("a duration without a unit", with("[ssh]\nconnect_timeout = \"10\"\n")),
        ("a duration that is a number", with("[ssh]\nconnect_timeout = 30\n")),
        ("a time of days that is a number", with("[tls]\nmode = \"generate\"\nvalidity = 90\n")),
        ("no time at all", with("[ssh]\nconnect_timeout = \"0s\"\n")),
        ("another user's home", with("[ssh]\nidentity_file = \"~bob/key\"\n")),
        ("an unknown way to root", with("[ssh]\nbecome = \"su\"\n")),
        ("no forks", with("[rollout]\nforks = 0\n")),
        ("a share above all", with("[rollout]\nagents_at_once = \"120%\"\n")),
        ("a share that is none", with("[rollout]\nagents_at_once = \"some\"\n")),
        ("a missing key", agent("").replace("name = \"demo\"\n", "")),
        ("a bad cluster name", agent("").replace("\"demo\"", "\"demo;rm\"")),
        ("an unknown containerizer", agent("").replace("[\"mesos\"]", "[\"mesos\", \"dokcer\"]")),
        ("no containerizer", agent("").replace("[\"mesos\"]", "[]")),
        ("a containerizer twice", agent("").replace("[\"mesos\"]", "[\"mesos\", \"mesos\"]")),
        ("a package that nothing installs", with("[packages]\nprovided = [\"dockr\"]\n")),
        ("unsigned packages for mirrors, and none of these", with("[packages]\ndistribution = \"mirror\"\n")),
        ("an unknown role", hosts(&host("\"a\"", "\"10.0.0.2\"", "[\"agnet\"]"))),
        ("a role twice", hosts(&host("\"a\"", "\"10.0.0.2\"", "[\"agent\", \"agent\"]"))),
        ("no hosts", HEAD.to_owned()),
        ("a bad host name", hosts(&host("\"agent_{1..2}\"", "\"10.0.0.{2..3}\"", "[\"agent\"]"))),
        ("an address that is a name", hosts(&host("\"a\"", "\"a.example.org\"", "[\"agent\"]"))),
        ("an IPv6 address", hosts(&host("\"a\"", "\"fd00::1\"", "[\"agent\"]"))),
        ("an address of no host", hosts(&host("\"a\"", "\"0.0.0.0\"", "[\"agent\"]"))),
        (
            "an address that runs over",
            hosts(&host("\"a-{1..3}\"", "\"255.255.255.{254..256}\"", "[\"agent\"]")),
        ),
        ("two hosts of one name", hosts(&host("\"Master-1\"", "\"10.0.0.2\"", "[\"agent\"]"))),
        (
            "two hosts of one name but for its case",
            format!("{HEAD}{}{MASTER}", host("\"MASTER-1\"", "\"10.0.0.2\"", "[\"agent\"]")),
        ),
        ("two hosts of one address", hosts(&host("\"a\"", "\"10.0.0.1\"", "[\"agent\"]"))),
        ("ranges that overlap", hosts(&host("\"master-{1..3}\"", "\"10.0.0.{1..3}\"", "[\"agent\"]"))),
        ("ranges of different lengths", hosts(&host("\"a-{1..3}\"", "\"10.0.0.{2..3}\"", "[\"agent\"]"))),
        ("a range and none", hosts(&host("\"a-{1..3}\"", "\"10.0.0.2\"", "[\"agent\"]"))),
        ("a range without numbers", hosts(&host("\"a-{3..x}\"", "\"10.0.0.{2..4}\"", "[\"agent\"]"))),
        ("a range without end", hosts(&host("\"a-{1..}\"", "\"10.0.0.2\"", "[\"agent\"]"))),
        ("a range in a range", hosts(&host("\"r{1,{2..3}}\"", "\"10.0.0.{2..4}\"", "[\"agent\"]"))),
        ("a range beyond measure", hosts(&host("\"a-{1..99999}\"", "\"10.0.0.2\"", "[\"agent\"]"))),
        ("an even number of masters", hosts(&host("\"m\"", "\"10.0.0.2\"", "[\"master\"]"))),
        (
            "ids from 0",
            format!(
                "{HEAD}{}vars = {{ zookeeper_id = \"{{0..2}}\" }}\n",
                host("\"m{1..3}\"", "\"10.0.0.{2..4}\"", "[\"master\"]")
            ),
        ),
        ("an even number of ZooKeepers", hosts(&host("\"z\"", "\"10.0.0.2\"", "[\"zookeeper\"]"))),
        ("no master", format!("{HEAD}{}", host("\"a\"", "\"10.0.0.2\"", "[\"agent\"]"))),
        ("a containerizer without what it needs", hosts(&host("\"a\"", "\"10.0.0.2\"", "[\"mesos-agent\"]"))),
        ("an unknown variable", with("[vars]\nzookeeper_client_prot = 1\n")),
        ("a variable of another type", with("[vars]\nzookeeper_client_port = \"high\"\n")),
        ("a variable out of range", with("[vars]\nzookeeper_tick_time = 5\n")),
        ("a network that is an address", with("[vars]\nip_pool = \"192.168.7.1/16\"\n")),
        ("a relative path", with("[vars]\nmesos_log_dir = \"log\"\n")),
        ("a text of two lines", with("[vars]\ndocker_daemon = \"a\\nb\"\n")),
        ("a list of anything", with("[vars]\nmesos_agent_isolation = [1]\n")),
        ("a key that escapes", with("[vars]\nmesos_agent_flags = { \"../x\" = 1 }\n")),
        ("one port for two", with("[vars]\nmesos_master_port = 2181\n")),
        ("a cluster's variable for one host", agent("vars = { mesos_zk_path = \"/x\" }\n")),
        ("a variable of a role that is not there", agent("vars = { etcd_snapshot_count = 5 }\n")),
        (
            "a range in the attributes of a group",
            agent("groups = [\"x\"]\n[groups.x]\nattributes = { rack = \"r{1..2}\" }\n"),
        ),
        (
            "ranges in the variables of groups and of all hosts",
            agent(
                "groups = [\"x\"]\n[groups.x]\nvars = { mesos_agent_port = \"{5051..5052}\" }\n[vars]\nmesos_log_dir = \"/{a,b}\"\n",
            ),
        ),
        ("several attributes in one", agent("attributes = { rack = \"r1;zone:eu-1\" }\n")),
        (
            "the file of a switch as a flag",
            agent("vars = { mesos_agent_flags = { \"?no-switch_user\" = \"\" } }\n"),
        ),
        ("a service on an address of the default pool", agent("listen = \"192.168.1.5\"\n")),
        ("attributes that nobody reads", format!("{HEAD}{MASTER}attributes = {{ rack = \"a\" }}\n")),
        ("an attribute that Mesos cannot take", agent("attributes = { rack = \"a;b\" }\n")),
        ("an attribute that is a list", agent("attributes = { rack = [1] }\n")),
        ("an attribute's name", agent("attributes = { \"a/b\" = 1 }\n")),
        ("an unknown SSH key of a host", agent("ssh = { prot = 22 }\n")),
        ("a name that is an address", agent("").replace("\"agent-1\"", "\"10.0.0.2\"")),
        ("two hosts of one short name", agent("").replace("\"agent-1\"", "\"master-1.example.org\"")),
        ("an unknown group", agent("groups = [\"gup\"]\n[groups.gpu]\n")),
        ("a group where there is none", agent("groups = [\"gpu\"]\n")),
        ("a group for groups", agent("group = \"gpu\"\n[groups.gpu]\n")),
        ("a group called like a role", agent("groups = [\"agent\"]\n[groups.agent]\n")),
        (
            "a group's variable that none of its hosts reads",
            agent("groups = [\"gpu\"]\n[groups.gpu]\nvars = { etcd_snapshot_count = 5 }\n"),
        ),
        (
            "a cluster's variable in a group",
            agent("groups = [\"gpu\"]\n[groups.gpu]\nvars = { mesos_zk_path = \"/x\" }\n"),
        ),
        ("a host without roles", agent("").replace("roles = [\"agent\"]\n", "")),
        ("an unknown containerizer of a host", agent("containerizers = [\"dokcer\"]\n")),
        (
            "services for one containerizer of two",
            agent("").replace("[\"mesos\"]", "[\"mesos\", \"docker\"]").replace(
                "[\"agent\"]",
                "[\"net-modules\", \"calico-mesos\", \"calico-node\", \"mesos-agent\"]",
            ),
        ),
        ("an SSH address with a port", agent("ssh = { address = \"203.0.113.7:22\" }\n")),
        ("an SSH address with a user", agent("ssh = { address = \"ops@gate\" }\n")),
        ("an SSH address that is none", agent("ssh = { address = \"203.0.113.700\" }\n")),
        ("SSH ports for other hosts", agent("ssh = { port = \"{2201..2203}\" }\n")),
        ("an SSH port that is none", agent("ssh = { port = \"{0..1}\" }\n")),
        ("a jump host that is none", with("[ssh]\njump = \"gate:ssh\"\n")),
        ("several jump hosts in one text", with("[ssh]\njump = \"one,two\"\n")),
        ("a jump host by another name", with("[ssh]\nproxy_jump = \"gate\"\n")),
        (
            "two hosts behind one port",
            agent("ssh = { address = \"gate\", port = 2201 }\n")
                + &host("\"b\"", "\"10.0.0.3\"", "[\"agent\"]")
                + "ssh = { address = \"gate\", port = 2201 }\n",
        ),
        ("a loopback address", agent("").replace("\"10.0.0.2\"", "\"127.0.0.1\"")),
        ("a link-local address", agent("").replace("\"10.0.0.2\"", "\"169.254.3.2\"")),
        ("an unknown external service", with("[external.zookeper]\nservers = [\"a:1\"]\n")),
        ("a role that cannot be external", with("[external.marathon]\nservers = [\"a:1\"]\n")),
        ("an external service without servers", with("[external.zookeeper]\n")),
        ("endpoints for servers", with("[external.zookeeper]\nendpoints = [\"http://a:1\"]\n")),
        ("a connection string for servers", with("[external.zookeeper]\nservers = [\"zk://a:1/mesos\"]\n")),
        (
            "a connection string with a password",
            with("[external.zookeeper]\nservers = [\"zk://me:secret@a:1,b:1/site\"]\n"),
        ),
        ("a server without a port", with("[external.zookeeper]\nservers = [\"a\"]\n")),
        ("TLS without an authority", with("[external.etcd]\nendpoints = [\"https://a:1\"]\n")),
        ("TLS to an address", with("[external.etcd]\nendpoints = [\"https://10.0.0.9:1\"]\n")),
        (
            "an authority without TLS",
            with("[external.etcd]\nendpoints = [\"http://a:1\"]\nca = \"ca.pem\"\n"),
        ),
        (
            "a role that is external and on a host",
            with("[external.zookeeper]\nservers = [\"a:1\"]\n")
                .replace("[\"master\"]", "[\"master\", \"zookeeper\"]"),
        ),
        ("words of Ansible", agent("ansible_host = \"203.0.113.7\"\nssh = { bastion = \"gate\" }\n")),
        ("a YAML file", "all:\n  hosts:\n    m1:\n      ansible_host: 10.0.0.1\n".to_owned()),
        ("an INI file", "[masters]\nm1 ansible_host=10.0.0.1 ip=10.0.0.1\n[agents:vars]\nx=1\n".to_owned()),
        ("an INI file without variables", "[masters]\nm1\nm2\n".to_owned()),
        ("no jump host in a list", with("[ssh]\njump = [\"gate\", \"none\"]\n")),
        ("an endpoint without a scheme", with("[external.etcd]\nendpoints = [\"etcd1.example.org:2379\"]\n")),
        ("a JSON file", "{\"hosts\": []}\n".to_owned()),
        (
            "a variable of time without a unit",
            with("[vars]\nmesos_dns_ttl = 90\nmesos_dns_refresh = \"30\"\n"),
        ),
        ("memory without a unit", with("[vars]\nmarathon_lb_memory = 512\n")),
        ("memory in bytes", with("[vars]\nmarathon_lb_memory = 536870912\n")),
        ("a number between quotes", with("[vars]\nmesos_master_port = \"5050\"\n")),
        ("a truth value between quotes", with("[vars]\nip_pool_ipip = \"true\"\n")),
        (
            "a resource with a unit",
            agent("vars = { mesos_agent_resources = { mem = \"8GB\", cpus = \"4 cores\" } }\n"),
        ),
        ("bare ports", agent("vars = { mesos_agent_resources = { ports = \"31000-32000\" } }\n")),
        (
            "ports that a service has",
            agent("vars = { mesos_agent_resources = { \"ports(prod)\" = \"[5000-6000]\" } }\n"),
        ),
        ("a resource that is none", agent("vars = { mesos_agent_resources = { \"cpus(a b)\" = 1 } }\n")),
        ("resources as a flag", agent("vars = { mesos_agent_flags = { resources = \"cpus:4\" } }\n")),
        ("a flag that the address gives", agent("vars = { mesos_agent_flags = { ip = \"10.0.0.2\" } }\n")),
        ("a flag that a role gives", agent("vars = { mesos_agent_flags = { hooks = \"x\" } }\n")),
        ("a flag with no- in front", agent("vars = { mesos_agent_flags = { no-strict = true } }\n")),
        ("an unknown flag", agent("vars = { mesos_agent_flags = { gc_dealy = \"2days\" } }\n")),
        ("a duration in other units", agent("vars = { mesos_agent_flags = { gc_delay = \"2d\" } }\n")),
        ("an option that a role gives", with("[vars]\nmarathon_options = { http_port = 9000 }\n")),
        ("a pool with hosts in it", agent("[vars]\nip_pool = \"10.0.0.0/16\"\n")),
        ("data where a boot empties it", agent("vars = { mesos_agent_work_dir = \"/tmp/mesos\" }\n")),
        ("data in other data", with("[vars]\netcd_data_dir = \"/var/lib/mesos/etcd\"\n")),
        ("an attribute that is a set", agent("attributes = { rack = \"{a,b}\" }\n")),
        ("an attribute with a blank", agent("attributes = { rack = \"a b\" }\n")),
        ("an image that is none", with("[vars]\ncalico_node_image = \"Calico Node\"\n")),
        ("a variable of an environment", with("[vars]\netcd_environment = { \"ETCD-X\" = 1 }\n")),
        ("an address without quotes", agent("").replace("\"10.0.0.2\"", "10.0.0.2")),
        ("a name without quotes", agent("").replace("\"agent-1\"", "agent-1")),
        ("a number for a name", agent("").replace("\"agent-1\"", "1")),
        ("an address with a port", agent("").replace("\"10.0.0.2\"", "\"10.0.0.2:22\"")),
        ("an address with a mask", agent("").replace("\"10.0.0.2\"", "\"10.0.0.2/24\"")),
        ("an address out of range", agent("").replace("\"10.0.0.2\"", "\"10.0.0.300\"")),
        ("one host as a table", format!("{HEAD}\n[hosts]\nname = \"a\"\n")),
        ("a table that is a list", with("").replace("[cluster]", "[[cluster]]")),
        ("a quote that does not end", agent("").replace("\"agent-1\"", "\"agent-1")),
        ("a key twice", agent("name = \"agent-2\"\n")),
        ("an unknown release", agent("").replace("\"lab\"", "\"0.82\"")),
        ("a table as a value", with("[ssh]\nuser = { name = \"root\" }\n")),
        ("a name that every host has", agent("").replace("\"agent-1\"", "\"localhost\"")),
        ("a name that is read as an address", agent("").replace("\"agent-1\"", "\"0x1f\"")),
        (
            "one address to listen on for two hosts",
            hosts(&host("\"a{1..2}\"", "\"10.0.0.{8..9}\"", "[\"agent\"]\nlisten = \"10.1.0.1\"")),
        ),
        (
            "a role that stays",
            with("[groups.all]\nroles = [\"agent\"]\n")
                + &host("\"a\"", "\"10.0.0.9\"", "[]\ngroups = [\"all\"]"),
        ),
        (
            "a server in a network of containers",
            agent("\n[external.etcd]\nendpoints = [\"http://192.168.7.1:2379\"]\n"),
        ),
        ("a resource that hides another", agent("vars = { mesos_agent_resources = { memory = 8192 } }\n")),
        ("an isolator twice", with("[vars]\nmesos_agent_isolation = [\"cgroups/cpu\", \"cgroups/cpu\"]\n")),
        (
            "a flag's value that the daemon refuses",
            with("[vars]\nmesos_master_flags = { registry = \"disk\" }\n"),
        ),
        ("a switch that stays on", with("[vars]\nmarathon_options = { ha = false }\n")),
        (
            "a number where Docker reads a text",
            agent("vars = { docker_config = { log-opts = { max-file = 3 } } }\n")
                .replace("[\"mesos\"]", "[\"docker\"]"),
        ),
        ("an option without hyphens", with("[vars]\ndocker_options = [\"log-driver=journald\"]\n")),
        (
            "an option with its value in one word",
            agent("vars = { docker_options = [\"-Htcp://0.0.0.0:2375\"], docker_hosts = [] }\n")
                .replace("[\"mesos\"]", "[\"docker\"]"),
        ),
        ("a client's name that a shell would read", with("[vars]\netcd_clients = [\"a&b:/*\"]\n")),
        ("a network of IPv6", with("[vars]\nip_pool = \"fd00::/16\"\n")),
        ("a name that two variables extend", with("[vars]\nmesos_work_dir = \"/srv/mesos\"\n")),
        ("a circle of jump hosts", {
            let behind = |jump: &str| format!("ssh = {{ jump = \"{jump}\" }}\n");
            let group = "groups = [\"far\"]\n[groups.far.ssh]\njump = \"b\"\n";
            format!(
                "{}{}{}",
                hosts(&behind("b")),
                host("\"b\"", "\"10.0.0.9\"", "[\"agent\"]") + &behind("a"),
                host("\"a\"", "\"10.0.0.8\"", "[\"agent\"]") + group
            )
        }),
        ("a password for a jump host", with("[ssh]\njump = \"ssh://ops:secret@gate:2222\"\n")),
        ("a URL as a folder", with("[packages]\nrepo = \"http://repo.example.org/mesos/\"\n")),
        ("a flag left out that nobody gives", with("[vars]\nmesos_master_flags = { no-x = \"\" }\n")),
        (
            "variables of Ansible",
            agent(
                "vars = { ansible_port = 2222 }\ngroups = [\"gpu\"]\n[groups.gpu.vars]\nansible_user = \"root\"\n[vars]\nansible_host = \"gate\"\n",
            ),
        ),
        ("variables of Ansible's groups", with("[group_vars.all]\nx = 1\n")),
        ("a range without braces", agent("").replace("\"10.0.0.2\"", "\"10.0.0.2..10.0.0.4\"")),
        ("a range in the address only", agent("").replace("\"10.0.0.2\"", "\"10.0.0.{2..4}\"")),
        ("a regular expression", with("[vars]\nmarathon_lb_options = [\"--x=\\d+\"]\n")),
        ("a path of Windows", with("[ssh]\nidentity_file = \"C:\\Users\\x\"\n")),
        ("two words in one text", agent("").replace("[\"mesos\"]", "[\"mesos,docker\"]")),
        ("a list without its end", agent("").replace("[\"master\"]", "[\"master\"")),
        ("a list of several lines without its end", with("[access]\nfrom = [\n  \"10.0.0.0/8\",\n")),
        ("a table twice", with("[vars]\nip_pool_ipip = true\n[ssh]\nport = 22\n[vars]\nmesos_tls = false\n")),
        ("a port that is always the same", with("[vars]\nmarathon_lb_http_port = 8080\n")),
        ("an SSH address with brackets", agent("ssh = { address = \"[fd00::1]\" }\n")),
        (
            "a setting of a containerizer that the host does not have",
            agent("vars = { docker_options = [\"--debug\"] }\n"),
        ),
        ("a loopback address to listen on", agent("listen = \"127.0.0.1\"\n")),
        ("containerizers without an agent", format!("{HEAD}{MASTER}containerizers = [\"mesos\"]\n")),
        (
            "a host's key below another header",
            agent("").replace("roles = [\"agent\"]\n", "[hosts.ssh]\nuser = \"root\"\nroles = [\"agent\"]\n"),
        ),
        (
            "a host's keys below the header of its variables",
            agent("").replace(
                "address = \"10.0.0.2\"\n",
                "[hosts.vars]\nmesos_agent_port = 5052\naddress = \"10.0.0.2\"\n",
            ),
        ),
        ("an endpoint with a path", with("[external.etcd]\nendpoints = [\"http://a:1/v2\"]\n")),
        (
            "a variable below the header of another",
            with("[vars.mesos_agent_flags]\ngc_delay = \"2days\"\nip_pool = \"192.168.0.0/16\"\n"),
        ),
        ("a key of another table", with("[vars]\ncontainerizers = [\"mesos\"]\n")),
        (
            "two mistakes at once",
            agent("").replace("\"10.0.0.2\"", "\"10.0.0.1\"").replace("[\"agent\"]", "[\"agnet\"]"),
        ),
    ]
}

#[test]
fn each_error_has_place_cause_and_remedy() {
    let table = table();
    let told: String = table.iter().map(|(what, text)| format!("# {what}\n{}\n\n", told(text))).collect();
    for (what, text) in &table {
        assert!(!testkit::fixtures::resolve(text, &Data::built_in()).1.is_empty(), "{what}");
    }
    insta::assert_snapshot!(told);
}

/// Terms that messages must not contain: names of types, and wordings of libraries.
const JARGON: [&str; 22] = [
    "u8",
    "u16",
    "u32",
    "u64",
    "usize",
    "i64",
    "f64",
    "bool",
    "Vec",
    "Option",
    "String",
    "str",
    "BTreeMap",
    "HashMap",
    "struct",
    "enum",
    "variant",
    "deserialize",
    "expected struct",
    "None",
    "Some",
    "tuple",
];

#[test]
fn every_error_is_told_on_one_screen_in_the_operators_words() {
    let table = table();
    assert!(table.len() >= 20);
    for (what, text) in table {
        let (_, diagnostics) = testkit::fixtures::resolve(&text, &Data::built_in());
        for diagnostic in diagnostics.iter() {
            assert!(
                diagnostic.help.as_ref().is_some_and(|help| !help.is_empty()),
                "{what}: no remedy: {diagnostic}"
            );
            assert!(!diagnostic.message.is_empty() && diagnostic.place.position().line > 0, "{what}");
        }
        let told = diagnostics.to_string();
        assert!(told.lines().count() <= 24, "{what}: more than a screen:\n{told}");
        assert!(told.lines().all(|line| line.chars().count() <= 160), "{what}: a line is too long:\n{told}");
        let words: Vec<&str> = told.split(|c: char| !c.is_ascii_alphanumeric()).collect();
        for word in JARGON {
            assert!(!words.contains(&word) && !told.contains("std::"), "{what}: `{word}` in:\n{told}");
        }
    }
}

#[test]
fn one_run_shows_all_of_them() {
    let text = r#"
[cluster]
name = "demo"
release = "lab"
containerizers = ["mesos"]
colour = "red"

[vars]
ip_pool = "192.168.7.1/16"
mesos_log_dri = "/x"

[[hosts]]
name = "agent-{1..2}"
address = "10.0.0.{1..3}"
roles = ["agnet"]

[[hosts]]
name = "b"
address = "10.0.0.300"
roles = ["master"]
attributes = { rack = 1 }
broken

[[hosts]]
name = "c"
address = "10.0.0.9"
roles = ["mastre"]
vars = { mesos_agent_port = true }
"#;
    insta::assert_snapshot!(told(text), @r#"
    inventory.toml:6:1: unknown key `colour` in [cluster]
      help: the valid keys are `containerizers`, `listen`, `name` and `release`; role variables belong in `[vars]`
    inventory.toml:9:11: `192.168.7.1/16` is not a network address: it has host bits set
      help: write `ip_pool = "192.168.0.0/16"`
    inventory.toml:10:1: unknown variable `mesos_log_dri`
      help: did you mean `mesos_log_dir`?
    inventory.toml:14:11: the numbers of addresses and host names differ: found 3 addresses for 2 names
      see: inventory.toml:13:8: the name is set here
      help: write `address = "10.0.0.{1..2}"`, or use a range of 3 items in `name`, such as `{1..3}`
    inventory.toml:15:10: unknown role `agnet`
      help: did you mean `agent`?
    inventory.toml:17:1: `attributes` has no effect on this host
      help: remove the key: it applies only to hosts with the role `mesos-agent`
    inventory.toml:19:11: `10.0.0.300` is not a valid IPv4 address
      help: write four numbers from 0 to 255, for example "172.24.197.101", or for several hosts "172.24.197.{101..103}"
    inventory.toml:22:7: invalid TOML: key with no value
      help: write one `key = value` per line, with strings in double quotes and lists between `[` and `]`
    inventory.toml:27:10: unknown role `mastre`
      help: did you mean `master`?
    inventory.toml:28:29: `mesos_agent_port` must be a port, not a boolean
      help: for example, write `mesos_agent_port = 5051`
    "#);
}
