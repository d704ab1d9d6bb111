//! Mistakes in the keys and values of role files.

use super::{FILE, told};

#[test]
fn diagnostics_in_roles() {
    let role = |role: &str| told(role, "x");
    let table = [
        ("an unknown key", role("pakages = [\"x\"]")),
        ("an unknown key of a file", role(&format!("{FILE}onwer = \"root\"\n"))),
        ("a relative path", role(&FILE.replace("/etc/web.conf", "etc/web.conf"))),
        ("a bad mode", role(&format!("{FILE}mode = \"rw\"\n"))),
        ("an unknown role", role("[[includes]]\nrole = \"zokeeper\"\n")),
        ("a need without a place", role("[[needs]]\nrole = \"etcd\"\n")),
        ("a circle", role("[[needs]]\nrole = \"web\"\non = \"cluster\"\n")),
        ("a variable of another role", role("[vars.ip_pool]\ntype = \"string\"\ndescription = \"x\"\n")),
        ("an unknown type", role("[vars.x]\ntype = \"prot\"\ndescription = \"x\"\n")),
        (
            "a default of another type",
            role("[vars.x]\ntype = \"port\"\ndefault = \"x\"\ndescription = \"x\"\n"),
        ),
        ("an ensemble without a port", role("[ensemble]\nnumber = \"x\"\n")),
        ("an ensemble of a port that is none", role("[ensemble]\nport = \"web_port\"\n")),
        (
            "an export that names what it cannot see",
            role("[exports.x]\ndescription = \"x\"\nvalue = \"{{ host.name }} {{ vars.ip_pool }}\"\n"),
        ),
        (
            "an export for the cluster that depends on a host",
            role(
                "[exports.x]\ndescription = \"x\"\nvalue = \"{{ vars.y }}\"\n[vars.y]\ntype = \"string\"\ndefault = \"\"\ndescription = \"y\"\n",
            ),
        ),
        ("a broken export", role("[exports.x]\ndescription = \"x\"\nvalue = \"{{ vars.y\"\n")),
        (
            "flags of a map that is none",
            role("[[flag_folders]]\npath = \"/etc/x\"\nprogram = \"x\"\neach = \"vars.x\"\n"),
        ),
        (
            "a conflict about what is not there",
            role("[[conflicts]]\nat = [\"ip_pol\"]\nsays = \"x\"\nremedy = \"x\"\n"),
        ),
        (
            "a conflict that names what it cannot see",
            role(
                "[[conflicts]]\nat = [\"ip_pool\"]\nsays = \"[% if vars.ip_pool %]x[% endif %]\"\nremedy = \"x\"\n",
            ),
        ),
        ("an unknown containerizer", role("[[includes]]\nrole = \"host\"\ncontainerizer = \"moses\"\n")),
        (
            "a containerizer of another role",
            role("[[containerizers]]\nname = \"docker\"\ndescription = \"x\"\n"),
        ),
        ("a layout of nothing", role("[layout]\nhosts = \"everywhere\"\n")),
        ("an unknown port", role("[[ports]]\nport = \"web_port\"\ndescription = \"x\"\n")),
        (
            "a port that is none",
            role(
                "[[ports]]\nport = \"x\"\ndescription = \"x\"\n[vars.x]\ntype = \"integer\"\ndescription = \"x\"\n",
            ),
        ),
        ("a range from the wrong end", role("[[ports]]\nport = \"9-8\"\ndescription = \"x\"\n")),
        (
            "a range that is asked",
            role(
                "[[units]]\nname = \"web.service\"\n[[units.health]]\nkind = \"tcp\"\nport = \"8000-8009\"\n",
            ),
        ),
        (
            "a range variable that is asked",
            role(
                "[[units]]\nname = \"web.service\"\n[[units.health]]\nkind = \"tcp\"\nport = \"x\"\n[vars.x]\ntype = \"port-range\"\ndescription = \"x\"\n",
            ),
        ),
        (
            "a range that is none",
            role("[vars.x]\ntype = \"port-range\"\ndefault = \"0-8\"\ndescription = \"x\"\n"),
        ),
        ("a range that another's port is in", role("[[ports]]\nport = \"5000-5100\"\ndescription = \"x\"\n")),
        ("a range that nothing is in", role("[[ports]]\nport = \"20001-29999\"\ndescription = \"x\"\n")),
        ("a map that is none", role(&format!("{FILE}each = \"vars.x\"\n"))),
        ("one path for all of a map", role(&format!("{FILE}each = \"host.attributes\"\n"))),
        ("a key of nothing", role(&FILE.replace("web.conf", "{{ item.key }}"))),
        ("a file that another role writes", role(&FILE.replace("/etc/web.conf", "/etc/mesos/zk"))),
        ("a unit that another role runs", role("[[units]]\nname = \"etcd.service\"\n")),
        ("a check without a kind", role("[[units]]\nname = \"web.service\"\n[[units.health]]\nport = 80\n")),
        ("a variable without a value", role("[vars.x]\ntype = \"string\"\ndescription = \"The password\"\n")),
    ];
    insta::assert_snapshot!(table.map(|(what, told)| format!("# {what}\n{told}\n")).join("\n"), @r#"
    # an unknown key
    roles/web.toml:2:1: unknown key `pakages` in the file
      help: did you mean `packages`?

    # an unknown key of a file
    roles/web.toml:5:1: unknown key `onwer` in [[files]]
      help: did you mean `owner`?

    # a relative path
    roles/web.toml:4:8: `etc/web.conf` is not a valid absolute path
      help: the path must start with `/` and must not contain `.`, `..`, empty components or control characters

    # a bad mode
    roles/web.toml:5:8: `rw` is not a valid file mode
      help: use octal digits, for example "0644"

    # an unknown role
    roles/web.toml:3:8: unknown role `zokeeper`
      help: did you mean `zookeeper`?

    # a need without a place
    roles/web.toml:2:1: `on` is missing from [[needs]]
      help: add `on = "cluster"`

    # a circle
    roles/web.toml:3:8: the role `web` depends on itself
      help: remove one of the `includes` or `needs` entries

    # a variable of another role
    roles/web.toml:2:7: `ip_pool` is also declared by the role `calico-node`
      see: roles/calico-node.toml: the other declaration is here
      help: rename one of the variables

    # an unknown type
    roles/web.toml:3:8: `type` cannot be `prot`
      help: did you mean `port`?

    # a default of another type
    roles/web.toml:4:11: `x` must be a port, not the string `x`
      help: for example, write `x = 5050`

    # an ensemble without a port
    roles/web.toml:2:1: `port` is missing from [ensemble]
      help: add `port = "web_port"`

    # an ensemble of a port that is none
    roles/web.toml:3:8: unknown variable `web_port`
      help: there are no variables of a suitable type

    # an export that names what it cannot see
    roles/web.toml:4:13: template: unknown name `host`
      help: the available names are `cluster`, `ensembles`, `exports` and `vars`
    roles/web.toml:4:34: template: unknown name `ip_pool`
      help: there are no available names

    # an export for the cluster that depends on a host
    roles/web.toml:4:18: template: unknown name `y`
      help: there are no available names

    # a broken export
    roles/web.toml:4:18: template: Unexpected end of input
      help: write values as `{{ name }}`, blocks as `[% if … %]` … `[% endif %]`, and comments as `[# … #]`

    # flags of a map that is none
    roles/web.toml:5:8: unknown variable `x`
      help: there are no variables of a suitable type

    # a conflict about what is not there
    roles/web.toml:3:7: unknown variable `ip_pol`
      help: did you mean `ip_pool`?

    # a conflict that names what it cannot see
    roles/web.toml:4:20: template: unknown name `ip_pool`
      help: there are no available names

    # an unknown containerizer
    roles/web.toml:4:17: unknown containerizer `moses`
      help: the containerizers are `docker` and `mesos`

    # a containerizer of another role
    roles/web.toml:3:8: the containerizer `docker` is defined twice
      see: roles/agent.toml: the other definition is here
      help: remove one of the definitions

    # a layout of nothing
    roles/web.toml:3:9: `hosts` cannot be `everywhere`
      help: the choices are `agents` and `masters`

    # an unknown port
    roles/web.toml:3:8: unknown variable `web_port`
      help: there are no variables of a suitable type

    # a port that is none
    roles/web.toml:3:8: `x` is not of type port or port-range
      see: roles/web.toml:5:7: the variable is declared here
      help: use a variable of type port or port-range

    # a range from the wrong end
    roles/web.toml:3:8: `9-8` is not a valid port range
      help: put the lower port first, for example `20001-29999`

    # a range that is asked
    roles/web.toml:6:8: a health check needs a single port, not the range `8000-8009`
      help: write the port that the health check connects to

    # a range variable that is asked
    roles/web.toml:6:8: `x` is not of type port
      see: roles/web.toml:7:7: the variable is declared here
      help: use a variable of type port

    # a range that is none
    roles/web.toml:4:11: `x` must be a port range, not `0-8`
      help: for example, write `x = "20001-29999"`

    # a range that another's port is in
    inventory.toml:10:20: `web` and `mesos-master` would both listen on port 5050/tcp
      help: change the port with a variable, for example `mesos_master_port`

    # a range that nothing is in
    no mistakes

    # a map that is none
    roles/web.toml:4:8: `each` writes one file per map entry, but all of these files would have the same path
      help: add `{{ item.key }}` to the path

    # one path for all of a map
    roles/web.toml:4:8: `each` writes one file per map entry, but all of these files would have the same path
      help: add `{{ item.key }}` to the path

    # a key of nothing
    roles/web.toml:4:8: the path contains `{{ item.key }}`, but `each` is not set
      help: set the map to iterate over: `each = "vars.NAME"` or `each = "host.attributes"`

    # a file that another role writes
    roles/web.toml:4:8: /etc/mesos/zk is written by both `mesos` and `web`, with different content or settings
      see: roles/mesos.toml: the other file is defined here
      help: write the file in only one role, and list that role in the other role's `includes` or `needs`

    # a unit that another role runs
    roles/web.toml:3:8: the roles `etcd` and `web` both define the unit etcd.service
      see: roles/etcd.toml: the other unit is defined here
      help: define the unit in only one role, and list that role in the other role's `needs`

    # a check without a kind
    roles/web.toml:4:1: `kind` is missing from [[units.health]]
      help: set `kind` to `tcp`, `http`, `line` or `script`

    # a variable without a value
    inventory.toml:10:20: `web` needs a value for the variable `x`
      see: roles/web.toml:2:7: The password
      help: add `x = …` under `[vars]`
    "#);
}

#[test]
fn errors_in_requirements_facts_and_rules() {
    let requires = |more: &str| {
        told(&format!("[[requires]]\nabout = \"a\"\nreason = \"r\"\nremedy = \"R\"\n{more}\n"), "x")
    };
    let rule = |more: &str| {
        told(
            &format!(
                "[[verify]]\nname = \"web-x\"\nabout = \"a\"\nask = {{ kind = \"line\", port = 80, send = \"x\" }}\n{more}\n"
            ),
            "x",
        )
    };
    let table = [
        ("a requirement of nothing", requires("")),
        (
            "of two things",
            requires(
                "version = { fact = \"kernel\", min = \"3\" }\nvalue = { fact = \"memory\", is = \"1\" }",
            ),
        ),
        ("an unknown key of it", requires("vresion = { fact = \"kernel\", min = \"3\" }")),
        ("a fact that there is not", requires("version = { fact = \"kernle\", min = \"3\" }")),
        ("a version without a bound", requires("version = { fact = \"kernel\" }")),
        ("a version that is none", requires("version = { fact = \"kernel\", min = \"new\" }")),
        ("a pattern that is none", requires("version = { fact = \"kernel\", matches = \"(\" }")),
        ("a network that is none", requires("network = { var = \"mesos_master_port\" }")),
        (
            "a fact of two roles",
            told(
                "[[facts]]\nname = \"docker_version\"\nscript = \"web/conf\"\ntype = \"text\"\ndescription = \"x\"\n",
                "x",
            ),
        ),
        ("a rule that expects nothing", rule("expect = []")),
        (
            "a rule that expects two things at once",
            rule("expect = [{ is = [\"a\"], same_everywhere = true }]"),
        ),
        ("a check that finds no host", rule("at = \"etcd-member\"\nexpect = [{ is = [\"a\"] }]")),
        (
            "a script that there is not",
            told(
                "[[verify]]\nname = \"web-x\"\nabout = \"a\"\nask = { kind = \"script\", template = \"web/cnf\", program = \"x\" }\nexpect = [{ is = [\"a\"] }]\n",
                "x",
            ),
        ),
        ("calls of a role that there is not", told("calls = [\"webb\"]\n", "x")),
    ];
    insta::assert_snapshot!(table.map(|(what, told)| format!("# {what}\n{told}\n")).join("\n"), @r#"
    # a requirement of nothing
    roles/web.toml:3:9: a requirement must have exactly one condition
      help: set exactly one of `version`, `value`, `built_for`, `majority`, `network`, `named_files` and `lasting_file`

    # of two things
    roles/web.toml:3:9: a requirement must have exactly one condition
      help: set exactly one of `version`, `value`, `built_for`, `majority`, `network`, `named_files` and `lasting_file`

    # an unknown key of it
    roles/web.toml:6:1: unknown key `vresion` in [[requires]]
      help: did you mean `version`?

    # a fact that there is not
    roles/web.toml:6:20: unknown fact `kernle`
      help: did you mean `kernel`?

    # a version without a bound
    roles/web.toml:3:9: a version condition must specify both the software to check and the allowed versions
      help: set `packages` or `fact`, and at least one of `min`, `below` and `matches`

    # a version that is none
    roles/web.toml:6:36: `new` is not a valid version
      help: use a version such as "1.9" that starts with a digit and has no spaces, epoch or release

    # a pattern that is none
    roles/web.toml:6:40: `(` is not a valid regular expression: unclosed group
      help: write a regular expression such as "^[0-9]+$"

    # a network that is none
    roles/web.toml:6:19: `mesos_master_port` is not of type cidr
      see: roles/mesos-master.toml: the variable is declared here
      help: use a variable of type cidr

    # a fact of two roles
    roles/docker.toml:79:8: the fact `docker_version` is also defined by the role `web`
      help: rename one of the facts
    roles/web.toml:3:8: the fact `docker_version` is also defined by the role `docker`
      help: rename one of the facts

    # a rule that expects nothing
    roles/web.toml:4:9: `expect` must have at least one entry, each with exactly one condition
      help: in each entry, set exactly one of `is`, `on_one_host`, `same_everywhere`, `matches`, `holds`, `holds_own`, `installed`, `sessions` and `address_of`

    # a rule that expects two things at once
    roles/web.toml:4:9: `expect` must have at least one entry, each with exactly one condition
      help: in each entry, set exactly one of `is`, `on_one_host`, `same_everywhere`, `matches`, `holds`, `holds_own`, `installed`, `sessions` and `address_of`

    # a check that finds no host
    roles/web.toml:6:6: `etcd-member` is not the name of a `verify` check that identifies a single host, such as the leader
      help: did you mean `etcd-leader`?

    # a script that there is not
    roles/web.toml:5:37: template `web/cnf` does not exist
      help: did you mean `web/conf`?

    # calls of a role that there is not
    roles/web.toml:2:10: unknown role `webb`
      help: did you mean `web`?
    "#);
}
