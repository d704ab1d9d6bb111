//! Roles and templates that users add: they take effect, and their mistakes are reported.

mod role_files;

use std::collections::{BTreeMap, BTreeSet};

use base64::prelude::{BASE64_STANDARD, Engine as _};
use config::render::Templates;
use config::roles::Catalogue;
use config::schema;
use data::Data;
use facts::finding::Level;
use facts::{Answer, Facts, FactsQuery, InstalledPackage, Nonce, Question};
use model::Nevra;
use planner::checks;
use planner::plan::plan;
use services::verify;

const INVENTORY: &str = r#"
[cluster]
name = "demo"
release = "lab"
containerizers = ["mesos"]

[[hosts]]
name = "master-1"
address = "10.0.0.1"
roles = ["master", "web"]
"#;

fn with(files: &[(&str, &str)]) -> Data {
    let mut data = Data::built_in();
    for (path, text) in files {
        data.insert(*path, *text);
    }
    data
}

/// The reported mistakes in a role `web` and its template `web/conf`.
fn told(role: &str, template: &str) -> String {
    let role = format!("description = \"A web server\"\n{role}");
    let data = with(&[("roles/web.toml", &role), ("templates/web/conf", template)]);
    let diagnostics = match Catalogue::load(&data) {
        Err(diagnostics) => diagnostics,
        Ok(roles) => {
            match Templates::load(&data, &roles).map(|_| testkit::fixtures::rendered(INVENTORY, &data)) {
                Err(diagnostics) | Ok(Err(diagnostics)) => diagnostics,
                Ok(Ok(_)) => return "no mistakes".to_owned(),
            }
        }
    };
    diagnostics.to_string().lines().map(without_place).collect::<Vec<_>>().join("\n")
}

/// Removes the positions in built-in roles, which change with every edit of these.
fn without_place(line: &str) -> String {
    let built_in = |rest: &&str| !rest.starts_with("web.toml");
    match line.split_once("see: roles/").filter(|(_, rest)| built_in(rest)) {
        None => line.to_owned(),
        Some((indent, rest)) => {
            let (file, words) = (rest.split(':').next().unwrap(), rest.rsplit(": ").next().unwrap());
            format!("{indent}see: roles/{file}: {words}")
        }
    }
}

const FILE: &str = "[[files]]\ntemplate = \"web/conf\"\npath = \"/etc/web.conf\"\n";

#[test]
fn a_role_is_a_file_and_no_rust() {
    let role = r#"
description = "A web server"
packages = ["nginx"]

[[needs]]
role = "mesos-master"
on = "cluster"

[[files]]
template = "web/conf"
path = "/etc/web.conf"
mode = "0600"
secret = true

[[units]]
name = "web.service"

[[units.health]]
kind = "http"
port = "web_port"
path = "/"

[[ports]]
port = "web_port"
description = "everyone"

[vars.web_port]
type = "port"
default = 80
description = "Where it listens"
"#;
    let template = "[# every master #][% for host in cluster.hosts %][% if \"mesos-master\" in host.roles %]proxy {{ host.address }}:{{ vars.mesos_master_port }} -> {{ vars.web_port }}\n[% endif %][% endfor %]";
    let data = with(&[("roles/web.toml", role), ("templates/web/conf", template)]);
    let hosts =
        testkit::fixtures::rendered(INVENTORY, &data).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let (_, file) = hosts[0].files.iter().find(|(path, _)| path.as_str() == "/etc/web.conf").unwrap();
    assert_eq!(&*file.content, "proxy 10.0.0.1:5050 -> 80\n");
    assert!(file.secret);
    let unit = hosts[0].units.last().unwrap();
    assert_eq!(
        (unit.name.as_str(), unit.needs[0].as_str(), unit.health[0].port),
        ("web.service", "mesos-master", 80)
    );
}

const STORE: &str = r#"
description = "A store that several hosts keep together"
packages = ["store"]

[layout]
hosts = "masters"

[ensemble]
port = "store_port"
number = "store_number"

[exports.servers]
description = "The members, `address:port,…`"
value = """
[%- for member in ensembles.store.members %][% if not loop.first %],[% endif -%]
{{ member.address }}:{{ member.port }}[% endfor %]
"""

[exports.nearest]
scope = "host"
description = "The member that a host uses"
value = "[% set member = ensembles.store.members | rendezvous_hash(key=host.name) %]{{ member.name }}{{ vars.store_suffix }}"

[[flag_folders]]
path = "/etc/store/flags"
program = "stored"
each = "vars.store_flags"

[[files]]
template = "store/number"
path = "/etc/store/number"

[[files]]
template = "store/flag"
path = "/etc/store/flags/{{ item.key }}"
each = "vars.store_flags"

[[units]]
name = "stored.service"
quorum = true

[[units.health]]
kind = "tcp"
port = "store_port"

[[ports]]
port = "store_port"
description = "clients"

[vars.store_port]
type = "port"
scope = "cluster"
default = 7000
description = "Where it listens"

[vars.store_number]
type = "integer"
default = 0
min = 0
description = "A member's number"

[vars.store_suffix]
type = "string"
default = ""
description = "Behind the name"

[vars.store_flags]
type = "map"
default = { quiet = true }
description = "Flags"
"#;

const CLIENT: &str = r#"
description = "A client of the store, beside a containerizer of its own"

[[needs]]
role = "store"
on = "cluster"

[[containerizers]]
name = "jail"
description = "Another one"

[exports.url]
description = "Where a client goes"
value = "store://{{ exports.store.servers }}"

[[files]]
template = "client/conf"
path = "/etc/client"
containerizer = "jail"
"#;

const STORES: &str = r#"
[cluster]
name = "demo"
release = "lab"
containerizers = ["jail"]

[[hosts]]
name = "store-{1..3}"
address = "10.0.0.{1..3}"
roles = ["store"]

[[hosts]]
name = "client-1"
address = "10.0.0.4"
roles = ["client"]
vars = { }
"#;

fn stores() -> Data {
    with(&[
        ("roles/store.toml", STORE),
        ("roles/client.toml", CLIENT),
        ("templates/store/number", "{{ host.numbers.store }} of {{ ensembles.store.quorum }}"),
        ("templates/store/flag", "{{ item.value }}"),
        ("templates/client/conf", "{{ exports.client.url }} {{ exports.store.nearest }}"),
    ])
}

#[test]
fn a_component_of_several_hosts_is_a_file_and_no_rust() {
    let data = stores();
    let hosts =
        testkit::fixtures::rendered(STORES, &data).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let content = |host: usize, path: &str| {
        let mut files = hosts[host].files.iter();
        files.find(|(known, _)| known.as_str() == path).map(|(_, file)| file.content.to_string())
    };
    assert_eq!(content(1, "/etc/store/number").as_deref(), Some("2 of 2"));
    assert_eq!(content(1, "/etc/store/flags/quiet").as_deref(), Some("true"));
    let client = content(3, "/etc/client").unwrap();
    let nearest = client.strip_prefix("store://10.0.0.1:7000,10.0.0.2:7000,10.0.0.3:7000 ").unwrap();
    assert!(["store-1", "store-2", "store-3"].contains(&nearest), "{client}");
    let directories: Vec<&str> =
        hosts[0].flag_folders.iter().map(|directory| directory.path.as_str()).collect();
    assert_eq!(directories, ["/etc/store/flags"]);
    assert!(hosts[0].system.iter().any(|setting| setting.to_string() == "port 7000/tcp for the cluster"));

    let plan = plan(&hosts[0], &Facts::of_bare_host(), Some(&testkit::fixtures::packages(&hosts))).unwrap();
    let steps: Vec<String> = plan.steps.iter().map(|step| step.action.to_string()).collect();
    assert!(steps.iter().any(|step| step.contains("stored.service")), "{steps:?}");

    let schema = schema::inventory(&Catalogue::load(&data).unwrap(), &[]).to_string();
    for known in ["store_number", "\"jail\"", "\"client\""] {
        assert!(schema.contains(known), "{known}");
    }
}

#[test]
fn errors_in_the_members_of_an_ensemble() {
    let told = |from: &str, to: &str| {
        let text = STORES.replace(from, to);
        assert_ne!(text, STORES);
        testkit::fixtures::rendered(&text, &stores()).unwrap_err().to_string()
    };
    insta::assert_snapshot!(told("{1..3}", "{1..2}"), @r"
    inventory.toml:10:10: the role `store` needs an odd number of hosts for its quorum, but has 2
      help: use 1 or 3 hosts: 2 hosts tolerate no more failures than 1
    ");
    insta::assert_snapshot!(told("roles = [\"store\"]", "roles = [\"store\"]\nvars = { store_number = 2 }"), @r"
    inventory.toml:11:10: hosts `store-1` and `store-2` would have the same member number (server ID) 2 in `store`
      help: set a unique `store_number` in the `vars` of each of these hosts
    inventory.toml:11:10: hosts `store-1` and `store-3` would have the same member number (server ID) 2 in `store`
      help: set a unique `store_number` in the `vars` of each of these hosts
    ");
    insta::assert_snapshot!(told("[\"jail\"]", "[\"jial\"]"), @"
    inventory.toml:5:19: unknown containerizer `jial`
      help: did you mean `jail`?
    ");
    let six = STORES.replace("roles = [\"store\"]", "roles = [\"store\"]\nvars = { store_number = 0 }");
    assert!(testkit::fixtures::rendered(&six, &stores()).is_ok(), "0 is the place");
}

#[test]
fn all_built_in_templates_are_used_and_all_are_right() {
    let data = Data::built_in();
    let roles = Catalogue::load(&data).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let templates = Templates::load(&data, &roles).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let mut used: BTreeSet<String> = templates.names().map(|name| format!("templates/{name}")).collect();
    assert!(used.remove("templates/lib/json.sh"), "a role installs this part of the library");
    // The library, and the templates of the sample applications and of `init`, belong to no role. They have other tests.
    let of_roles = data.below("templates").filter(|path| {
        !path.starts_with("templates/apps")
            && !path.starts_with("templates/lib")
            && *path != "templates/inventory.toml"
    });
    let there: BTreeSet<String> = of_roles.map(ToString::to_string).collect();
    assert_eq!(there, used);
}

#[test]
fn diagnostics_in_templates() {
    let file = |template: &str| told(FILE, template);
    let table = [
        ("a name that is not there", file("x = {{ host.nmae }}")),
        ("in a condition, where Tera takes it for false", file("[% if vars.web_prot %]x[% endif %]")),
        (
            "below a list",
            file("[% for member in ensembles.zookeeper.members %]{{ member.adress }}[% endfor %]"),
        ),
        ("outside of its loop", file("[% for a in cluster.hosts %]x[% endfor %]{{ a.name }}")),
        ("in a filter's argument", file("{{ host.name | replace(from=hots, to=\"\") }}")),
        ("a variable of a role that is far away", file("{{ vars.mesos_master_port }}")),
        ("an item without each", file("{{ item.key }}")),
        ("a part of a text", file("{{ host.name.first }}")),
        ("a block without its end", file("[% if host.name %]x")),
        ("a filter that is not there", file("{{ host.name | shout }}")),
        ("a filter that does not fit", file("{{ host.name | join(sep=\",\") }}")),
        ("no such template", told(&FILE.replace("web/conf", "web/cnf"), "x")),
    ];
    insta::assert_snapshot!(table.map(|(what, told)| format!("# {what}\n{told}\n")).join("\n"), @r"
    # a name that is not there
    templates/web/conf:1:13: template: unknown name `nmae`
      help: did you mean `name`?

    # in a condition, where Tera takes it for false
    templates/web/conf:1:12: template: unknown name `web_prot`
      help: there are no available names

    # below a list
    templates/web/conf:1:58: template: unknown name `adress`
      help: did you mean `address`?

    # outside of its loop
    templates/web/conf:1:45: template: unknown name `a`
      help: the available names are `cluster`, `ensembles`, `exports`, `host`, `registry_logins`, `secrets`, `tls` and `vars`

    # in a filter's argument
    templates/web/conf:1:29: template: unknown name `hots`
      help: did you mean `host`?

    # a variable of a role that is far away
    templates/web/conf:1:9: template: unknown name `mesos_master_port`
      help: there are no available names

    # an item without each
    templates/web/conf:1:4: template: unknown name `item`
      help: the available names are `cluster`, `ensembles`, `exports`, `host`, `registry_logins`, `secrets`, `tls` and `vars`

    # a part of a text
    templates/web/conf:1:14: template: unknown name `first`
      help: there are no available names

    # a block without its end
    templates/web/conf:1:19: template: Unexpected end of input
      help: write values as `{{ name }}`, blocks as `[% if … %]` … `[% endif %]`, and comments as `[# … #]`

    # a filter that is not there
    templates/web/conf:1:16: template: Unknown filter `shout`
      help: check that the filter, test or function exists in the Tera template language, and that its arguments are correct

    # a filter that does not fit
    templates/web/conf:1:4: template: Invalid type for the value, expected `&[Value]` but got `string`
      help: check that the variable is defined and that its filters accept its type

    # no such template
    roles/web.toml:3:12: template `web/cnf` does not exist
      help: did you mean `web/conf`?
    ");
}

#[test]
fn what_templates_may_name() {
    for template in [
        "{{ host.name }} {{ host[\"name\"] }} {{ host.attributes.rack | default(value=\"none\") }}",
        "[% for key, value in host.attributes %]{{ key }}={{ value | upper }}[% endfor %]",
        "[% set hosts = cluster.hosts %][% for h in hosts %]{{ h.name }}{{ loop.index }}[% endfor %]",
        "[% for h in cluster.hosts | reverse %]{{ h.name }}[% if not loop.last %],[% endif %][% endfor %]",
        "{{ cluster.hosts[0].name }} {{ ensembles[\"mesos-master\"].quorum + 1 }} {{ exports.mesos.zk }}",
        "[% if host.name is starting_with(pat=\"m\") and not host.numbers.zookeeper == 0 %]yes[% endif %]",
        "[# {{ nothing.here }} #][% raw %]{{ nothing }}[% endraw %]",
        "{{ \"}} \\\" {{ nothing\" }} ${#shell[@]} %{rpm}",
    ] {
        assert_eq!(told(FILE, template), "no mistakes", "{template}");
    }
}

#[test]
fn what_is_not_json_is_refused() {
    let role = FILE.replace("/etc/web.conf", "/etc/web.json");
    insta::assert_snapshot!(told(&role, "{\n  \"name\": {{ host.name }}\n}\n"), @r#"
    templates/web/conf:1:1: the output for master-1 is not valid JSON: expected value (line 2, column 11: `"name": master-1`)
      help: quote values with the `json` filter: {{ name | json }}
    "#);
    assert_eq!(told(&role, "{\n  \"name\": {{ host.name | json }}\n}\n"), "no mistakes");
}

#[test]
fn white_space_is_no_file() {
    let data = with(&[
        ("roles/web.toml", &format!("description = \"A web server\"\n{FILE}")),
        ("templates/web/conf", "[% if cluster.name == \"another\" %]x[% endif %]\n"),
    ]);
    let hosts = testkit::fixtures::rendered(INVENTORY, &data).unwrap();
    assert!(hosts[0].files.keys().all(|path| path.as_str() != "/etc/web.conf"));
}

const WEB: &str = r#"
description = "A web server"
packages = ["nginx"]

[[facts]]
name = "web_version"
script = "web/version"
type = "version"
description = "The version that the web server itself says"

[[requires]]
check = "web-version"
about = "the web server knows HTTP/2"
version = { fact = "web_version", min = "1.9" }
reason = "pages are served by HTTP/2"
remedy = "Update the web server."

[[verify]]
name = "web-leader"
about = "exactly one server leads"
ask = { kind = "line", port = "web_port", send = "role" }
expect = [{ on_one_host = { is = { primary = "primary" } } }]

[[verify]]
name = "web-ready"
about = "every server is ready, and runs as its package"
ask = { kind = "http", port = "web_port", path = "/state" }
read = { json = "/server" }
expect = [{ at = "/ready", is = ["true"] }, { at = "/version", installed = "nginx" }]

[vars.web_port]
type = "port"
default = 80
description = "Where it listens"
"#;

/// A fact, a requirement and a `verify` rule of a user's role, from the file to the findings.
#[test]
fn what_a_role_takes_for_granted_and_proves_needs_no_rust() {
    let data =
        with(&[("roles/web.toml", WEB), ("templates/web/version", "echo nginx; nginx -v # {{ host.name }}")]);
    let two =
        format!("{INVENTORY}\n[[hosts]]\nname = \"web-2\"\naddress = \"10.0.0.2\"\nroles = [\"web\"]\n");
    let (cluster, diagnostics) = testkit::fixtures::resolve(&two, &data);
    assert!(diagnostics.is_empty(), "{diagnostics}");
    let desired =
        testkit::fixtures::rendered(&two, &data).unwrap_or_else(|diagnostics| panic!("{diagnostics}"));

    // The check is in the table, and its fact is gathered together with all others.
    let check = checks::all(&cluster.roles).into_iter().find(|check| check.name == "web-version").unwrap();
    assert_eq!((check.looks_at.as_str(), check.level), ("the fact `web_version`", Level::Excluded));
    let query = FactsQuery::about(&desired[1]);
    let fact = query.facts.iter().find(|fact| fact.name.as_str() == "web_version").unwrap();
    assert_eq!(&*fact.script, "# template: templates/web/version\necho nginx; nginx -v # web-2");

    // The answer of a host is validated by the type of the fact, then checked.
    let found = |said: &str| -> Vec<String> {
        let said = BASE64_STANDARD.encode(said);
        let nonce = Nonce::new(1);
        let text = format!("begin\t{nonce}\nvalue\tweb_version\t={said}\nend\t{nonce}\t0\n");
        let facts = facts::parse(&query, &nonce, &text).unwrap();
        let plan = plan(&desired[1], &facts, None).unwrap_err();
        let subject = checks::Subject {
            host: cluster.host("web-2").unwrap(),
            desired: &desired[1],
            facts: &facts,
            plan: Err(&plan),
            packages: None,
            answers: None,
        };
        let input = checks::Input { cluster: &cluster, hosts: vec![subject], missing: Vec::new() };
        let findings = checks::run(&input, checks::Command::Apply, &BTreeSet::new());
        let of_check = findings.into_iter().filter(|finding| finding.name == "web-version" && !finding.ok);
        of_check.map(|finding| finding.seen).collect()
    };
    assert_eq!(
        found("1.8.1\n"),
        ["the host's web_version is 1.8.1, but must be at least 1.9: pages are served by HTTP/2"]
    );
    for fine in ["1.10", "", "no version at all", "1.8\u{7}"] {
        assert_eq!(found(fine), [""; 0], "{fine}");
    }

    // The rules ask the hosts of the role, and judge their answers.
    let all = verify::all(&cluster.roles);
    assert!(["web-leader", "web-ready"].iter().all(|name| all.iter().any(|(known, _)| known == name)));
    let packages = |version: &str| {
        let nevra: Nevra = format!("nginx-{version}-1.x86_64").parse().unwrap();
        BTreeMap::from([(nevra.name.clone(), InstalledPackage { nevra, header_sha1: String::new() })])
    };
    let installed = [packages("1.10"), packages("1.11")];
    let broken = |roles: [&str; 2]| -> Vec<String> {
        let hosts = desired.iter().zip(&installed).zip(roles).map(|((desired, packages), role)| {
            let host = cluster.host(desired.host.as_str()).unwrap();
            let asked = verify::questions(&cluster, host, desired).into_iter().map(|question| {
                let answer = match &question {
                    Question::Line { port: 80, send, .. } if send == "role" => format!("{role}\n"),
                    Question::Http(request) if request.path == "/state" => {
                        "HTTP/1.1 200 OK\r\n\r\n{\"server\": {\"ready\": true, \"version\": \"1.10\"}}"
                            .to_owned()
                    }
                    _ => String::new(),
                };
                (question, Answer::Bytes(answer.into_bytes()))
            });
            verify::Asked { host, desired, packages, answers: asked.collect() }
        });
        let proof = verify::Proof { cluster: &cluster, hosts: hosts.collect() };
        let broken =
            verify::checks(&proof).into_iter().filter(|check| !check.ok && check.name.starts_with("web-"));
        broken
            .map(|check| format!("{} {:?}: {}", check.name, check.host.map(String::from), check.seen))
            .collect()
    };
    let old = r#"web-ready Some("web-2"): /state: the running version is 1.10, but the package nginx has version 1.11"#;
    assert_eq!(broken(["primary", "standby"]), [old]);
    let two = "web-leader None: master-1: primary, web-2: primary";
    assert_eq!(broken(["primary", "primary"]), [two, old]);
}

#[test]
fn a_unit_waits_for_the_mounts_of_its_data_directories() {
    let role = "description = 'Web'\ndata = ['/var/lib/web', '/srv/web/100% more']\nunits = [{ name = 'web.service' }]";
    let rendered = testkit::fixtures::rendered(INVENTORY, &with(&[("roles/web.toml", role)]));
    let hosts = rendered.unwrap_or_else(|diagnostics| panic!("{diagnostics}"));
    let path = "/etc/systemd/system/web.service.d/calico-mesos-install-mounts.conf";
    let content = &hosts[0].files[&path.parse().unwrap()].content;
    assert!(
        content
            .ends_with("[Unit]\nRequiresMountsFor=\"/srv/web/100%% more\"\nRequiresMountsFor=/var/lib/web\n")
    );
}
