use std::collections::BTreeMap;

use camino::Utf8Path;

use super::*;
use crate::ssh::config::Source;
use crate::ssh::options::local_user;
use model::diagnostic::Explain as _;

fn resolve(config: &str, change: impl FnOnce(&mut SshOptions)) -> Result<Route, String> {
    let directory = tempfile::tempdir().unwrap();
    let file = Utf8PathBuf::from_path_buf(directory.path().join("config")).unwrap();
    fs_err::write(&file, config).unwrap();
    let target = Target { address: "10.0.0.5".to_owned(), ..Target::default() };
    let mut options = SshOptions::of_this_user(BTreeMap::from([("agent-1".parse().unwrap(), target)]));
    options.home = Some("/home/op".into());
    change(&mut options);
    let source = Source { file: &file, is_own: true };
    let config = SshConfig::load(&[source], options.home.as_deref())
        .map_err(|error| error.explanation().to_string())?;
    route(&options, &config, &"agent-1".parse().unwrap()).map_err(|error| error.explanation().to_string())
}

fn places(route: &Route) -> Vec<String> {
    route
        .jumps
        .iter()
        .chain([&route.target])
        .map(|end| format!("{}@{}:{}", end.user, end.address, end.port))
        .collect()
}

#[test]
fn openssh_defaults() {
    let end = resolve("", |_| ()).unwrap().target;
    assert_eq!((end.port, Some(end.user)), (22, local_user()));
    assert_eq!(end.default_keys[0], "/home/op/.ssh/id_ed25519");
    let known = ["/home/op/.ssh/known_hosts", "/home/op/.ssh/known_hosts2"];
    let global = ["/etc/ssh/ssh_known_hosts", "/etc/ssh/ssh_known_hosts2"];
    assert_eq!(end.known_hosts, [known, global].concat());
    assert_eq!(end.new_keys.unwrap(), "/home/op/.ssh/known_hosts");
    let end = resolve("UserKnownHostsFile none\n", |_| ()).unwrap().target;
    assert_eq!((end.known_hosts, end.new_keys), (global.map(Utf8PathBuf::from).to_vec(), None));
    assert_eq!(end.key_name, ("10.0.0.5".to_owned(), 22));
}

#[test]
fn the_inventory_wins_over_ssh_config() {
    let config = "Host *\n User config\n Port 1\n IdentityFile ~/k_%r_%h\n UserKnownHostsFile ~/kh /b\n";
    let end = resolve(config, |_| ()).unwrap().target;
    assert_eq!((end.port, end.user.as_str()), (1, "config"));
    assert_eq!(end.configured_keys, ["/home/op/k_config_10.0.0.5"]);
    assert_eq!(end.known_hosts[..2], ["/home/op/kh", "/b"]);
    assert!(end.default_keys.is_empty());
    let end = resolve(config, |options| {
        options.known_hosts = vec!["~/mine".into()];
        let target = options.targets.values_mut().next().unwrap();
        *target = Target {
            address: "a".to_owned(),
            port: Some(2),
            user: Some("inventory".to_owned()),
            identity_file: Some("~/own".into()),
            ..Target::default()
        };
    })
    .unwrap()
    .target;
    assert_eq!((end.port, end.user.as_str()), (2, "inventory"));
    assert_eq!(end.explicit_key.as_deref(), Some(Utf8Path::new("/home/op/own")));
    assert_eq!(end.known_hosts, ["/home/op/mine"]);
}

#[test]
fn an_address_that_is_an_alias_is_followed() {
    let end = resolve("Host 10.0.0.5\n HostName %h.example\n HostKeyAlias known\n Port 7\n", |_| ())
        .unwrap()
        .target;
    assert_eq!(end.address, "10.0.0.5.example");
    assert_eq!(end.key_name, ("known".to_owned(), 22));
}

#[test]
fn a_block_with_the_host_s_name_says_where_ssh_reaches_it_unless_the_inventory_does() {
    let vagrant = "Host agent-1\n HostName 127.0.0.1\n User vagrant\n Port 2222\n StrictHostKeyChecking no\n";
    let end = resolve(vagrant, |_| ()).unwrap().target;
    assert_eq!((end.address.as_str(), end.port, end.user.as_str()), ("127.0.0.1", 2222, "vagrant"));
    assert!(end.accepts_new_key);
    assert_eq!(end.other_name.as_deref(), Some("agent-1"));
    let end = resolve(vagrant, |options| {
        options.targets.values_mut().for_each(|target| target.is_fixed = true);
        options.known_hosts = vec!["/known".into()];
    });
    let end = end.unwrap().target;
    assert_eq!(
        (end.address.as_str(), end.user.as_str(), end.accepts_new_key),
        ("10.0.0.5", "vagrant", false)
    );
}

#[test]
fn agents_certificates_and_limits() {
    let config = "IdentityAgent ~/agent-%r\nCertificateFile ~/%n-cert.pub\nConnectTimeout 1m\nUser u\n\
                  PasswordAuthentication no\nPreferredAuthentications publickey,password\n";
    let end = resolve(config, |_| ()).unwrap().target;
    assert_eq!(end.agent.as_deref(), Some(Utf8Path::new("/home/op/agent-u")));
    assert_eq!(end.certificates, ["/home/op/agent-1-cert.pub"]);
    assert_eq!(end.connect_timeout, Some(std::time::Duration::from_secs(60)));
    assert_eq!(end.methods, ["publickey"]);
    assert_eq!(resolve("IdentityAgent none\n", |_| ()).unwrap().target.agent, None);
    let error = resolve("IdentityAgent ${NO_SUCH_VARIABLE}\n", |_| ()).unwrap_err();
    assert!(error.contains("the environment variable NO_SUCH_VARIABLE is not set"), "{error}");
    let error = resolve("Host agent-*\n RefuseConnection \"moved away\"\n", |_| ()).unwrap_err();
    assert!(error.contains("config:2 forbids connections to agent-1: moved away"), "{error}");
}

#[test]
fn a_jump_host_of_the_inventory_has_jump_hosts_of_its_own() {
    let route = resolve("User u\n", |options| {
        let target = |address: &str, jump: &str| Target {
            address: address.to_owned(),
            jump: Some(jump.split_whitespace().map(|hop| hop.parse().unwrap()).collect()),
            ..Target::default()
        };
        options.targets = BTreeMap::from([
            ("agent-1".parse().unwrap(), target("10.0.0.5", "master-1")),
            // `[ssh] jump` also applies to the jump host itself.
            ("master-1".parse().unwrap(), target("10.0.0.1", "gate")),
            ("gate".parse().unwrap(), target("192.0.2.1", "gate")),
        ]);
    });
    assert_eq!(places(&route.unwrap()), ["u@192.0.2.1:22", "u@10.0.0.1:22", "u@10.0.0.5:22"]);
}

#[test]
fn chains_of_jump_hosts() {
    let config = "Host agent-*\n User t\n ProxyJump a@one:2201,two\nHost one\n HostName 192.0.2.1\n ProxyJump zero\n\
                  Host two\n User b\n ProxyJump ignored\nHost zero\n User z\n";
    let route = resolve(config, |_| ()).unwrap();
    assert_eq!(places(&route), ["z@zero:22", "a@192.0.2.1:2201", "b@two:22", "t@10.0.0.5:22"]);
    assert_eq!(route.jumps[1].place(), "jump host one (192.0.2.1 port 2201)");
}

#[test]
fn jumping_for_all_hosts_spares_the_jump_host_itself() {
    let route = resolve("Host *\n User u\n ProxyJump gate\n", |_| ()).unwrap();
    assert_eq!(places(&route), ["u@gate:22", "u@10.0.0.5:22"]);
    let route = resolve("Host agent-1\n ProxyJump none\nHost *\n User u\n ProxyJump gate\n", |_| ()).unwrap();
    assert_eq!(places(&route), ["u@10.0.0.5:22"]);
}

#[test]
fn another_port_of_the_same_machine_is_another_host() {
    let route = resolve("Host agent-1\n User u\n Port 23\n ProxyJump u@10.0.0.5:24\n", |_| ()).unwrap();
    assert_eq!(places(&route), ["u@10.0.0.5:24", "u@10.0.0.5:23"]);
}

#[test]
fn loops_are_refused() {
    let error =
        resolve("Host 10.*\n ProxyJump a\nHost a\n ProxyJump b\nHost b\n ProxyJump a\n", |_| ()).unwrap_err();
    assert!(error.contains("reached through itself"), "{error}");
    let error = resolve("ProxyJump a:b\n", |_| ()).unwrap_err();
    assert!(error.contains("[USER@]HOST[:PORT]"), "{error}");
}

#[test]
fn a_proxy_command_is_used_for_the_first_hop() {
    let route = resolve("User u\nProxyCommand nc %h %p # %r\n", |_| ()).unwrap();
    assert_eq!(route.target.proxy_command.as_deref(), Some("nc 10.0.0.5 22 # u"));
    let route = resolve("Host gate\n ProxyCommand nc %h %p\nHost agent-1\n ProxyJump gate,inner\n", |_| ());
    let commands: Vec<_> = route.unwrap().jumps.into_iter().map(|jump| jump.proxy_command).collect();
    assert_eq!(commands, [Some("nc gate 22".to_owned()), None]);
    let direct = resolve("ProxyCommand nc %h %p\n", |options| {
        options.targets.values_mut().for_each(|target| target.jump = Some(Vec::new()));
    });
    assert_eq!(direct.unwrap().target.proxy_command, None);
}

#[test]
fn jump_hosts_are_written_in_several_ways() {
    let parse = |text: &str| text.parse::<Target>().ok().map(|hop| (hop.user, hop.address, hop.port));
    let found =
        |user: Option<&str>, address: &str, port| Some((user.map(str::to_owned), address.to_owned(), port));
    assert_eq!(parse("a"), found(None, "a", None));
    assert_eq!(parse("u@d@a:22"), found(Some("u@d"), "a", Some(22)));
    assert_eq!(parse("ssh://u@a:22/"), found(Some("u"), "a", Some(22)));
    assert_eq!(parse("[::1]:22"), found(None, "::1", Some(22)));
    assert_eq!(parse("::1"), found(None, "::1", None));
    for wrong in ["", "@a", "u@", "a:0", "a:x", "[::1]x"] {
        assert_eq!(parse(wrong), None, "{wrong}");
    }
}

#[test]
fn the_inventory_names_jump_hosts() {
    let config = "Host agent-*\n ProxyJump ignored\nHost gate\n User g\n HostName 192.0.2.9\n";
    let with = |jump: &[&str]| {
        let jump = jump.iter().map(|hop| hop.parse().unwrap()).collect();
        let change = |options: &mut SshOptions| {
            let host = Target { address: "10.0.0.7".to_owned(), port: Some(2201), ..Target::default() };
            options.targets.insert("inner".parse().unwrap(), host);
            let target = options.targets.get_mut("agent-1").unwrap();
            *target = Target { user: Some("t".to_owned()), jump: Some(jump), ..target.clone() };
            target.identity_file = Some("/key".into());
        };
        resolve(config, change).unwrap()
    };
    assert_eq!(places(&with(&[])), ["t@10.0.0.5:22"]);
    // The inventory's settings apply to a jump host that is in the inventory.
    let route = with(&["gate:2222", "a@inner"]);
    assert_eq!(places(&route), ["g@192.0.2.9:2222", "a@10.0.0.7:2201", "t@10.0.0.5:22"]);
    assert_eq!(route.jumps[0].explicit_key.as_deref(), Some(Utf8Path::new("/key")));
    assert_eq!(route.jumps[0].key_name, ("192.0.2.9".to_owned(), 2222));
    // A host is not its own jump host.
    assert_eq!(places(&with(&["agent-1"])), ["t@10.0.0.5:22"]);
    for bad in ["", "a,b", "u@", "h:0", "h:x", "h h", "[::1"] {
        assert!(bad.parse::<Target>().is_err(), "{bad}");
    }
}
