use super::*;
use model::diagnostic::Explain as _;

fn load(text: impl AsRef<[u8]>) -> Result<SshConfig, String> {
    let directory = tempfile::tempdir().unwrap();
    let file = Utf8PathBuf::from_path_buf(directory.path().join("config")).unwrap();
    fs_err::write(&file, text).unwrap();
    let loaded = SshConfig::load(&[Source { file: &file, is_own: true }], Some(Utf8Path::new("/home/op")));
    loaded.map_err(|error| error.explanation().to_string().replace(file.as_str(), "CONFIG"))
}

fn asked<'a>(name: &'a str, other: &'a str) -> HostQuery<'a> {
    HostQuery { name, other, other_sets_host_name: true, user: None, port: None }
}

fn settings(text: &str, name: &str, other: &str) -> HostSettings {
    load(text).unwrap().lookup(&asked(name, other)).unwrap()
}

fn host_name(settings: &HostSettings) -> Option<&str> {
    settings.host_name.as_ref().map(|(name, _)| name.as_str())
}

#[test]
fn a_block_matches_by_inventory_name_or_by_address() {
    let config = "Host 10.0.0.*\n User by-address\nHost agent-1\n User by-name\n Port 2222\nHost * !10.0.0.5\n \
                  IdentityFile other\nMatch host 10.0.0.5 user by-address\n Tag seen\n";
    let found = settings(config, "agent-1", "10.0.0.5");
    assert_eq!(found.user.as_deref(), Some("by-address"));
    assert_eq!((found.port, found.tag.as_deref()), (Some(2222), Some("seen")));
    assert!(found.identity_files.is_empty());
}

#[test]
fn an_alias_with_a_host_s_name_moves_it_only_if_no_address_was_chosen() {
    let config = load("Host agent-1\n HostName 192.0.2.1\n User u\nHost inner\n HostName %h.lan\n").unwrap();
    assert_eq!(host_name(&config.lookup(&asked("agent-1", "10.0.0.5")).unwrap()), Some("192.0.2.1"));
    let chosen = HostQuery { other_sets_host_name: false, ..asked("10.0.0.5", "agent-1") };
    let found = config.lookup(&chosen).unwrap();
    assert_eq!((host_name(&found), found.user.as_deref()), (None, Some("u")));
    assert_eq!(host_name(&config.lookup(&asked("agent-2", "inner")).unwrap()), Some("inner.lan"));
}

#[test]
fn the_inventory_s_user_and_port_win_and_are_matched() {
    let config = load("User config\nPort 1\nMatch user given\n Tag seen\n").unwrap();
    let found = config.lookup(&HostQuery { user: Some("given"), port: Some(7), ..asked("a", "a") }).unwrap();
    assert_eq!(
        (found.user.as_deref(), found.port, found.tag.as_deref()),
        (Some("given"), Some(7), Some("seen"))
    );
}

#[test]
fn a_command_runs_once_for_equal_hosts_and_not_if_something_else_fails() {
    let directory = tempfile::tempdir().unwrap();
    let log = directory.path().join("log");
    let log = log.to_str().unwrap();
    let config = load(format!(
        "Match host x exec \"echo x >> {log}\"\n Port 1\nMatch exec \"echo %r >> {log}\"\n User seen\n"
    ))
    .unwrap();
    for name in ["a", "b"] {
        let found = config.lookup(&HostQuery { user: Some("u"), ..asked(name, name) }).unwrap();
        assert_eq!(found.port, None);
    }
    assert_eq!(fs_err::read_to_string(log).unwrap(), "u\n");
}

#[test]
fn what_is_not_supported_is_named_where_it_applies() {
    let config = "IgnoreUnknown use*\nUseKeychain yes\nHost a\n BindInterface eth1\n SomethingNew 1\n ProxyUseFdpass no\n\
                  ServerAliveInterval 5\nMatch localnetwork 10.0.0.0/8\n User u\n";
    let of = |name: &str| {
        let found = settings(config, name, name).unsupported;
        found.into_iter().map(|(keyword, place)| format!("{keyword} {}", place.line)).collect::<Vec<_>>()
    };
    assert_eq!(of("a"), ["bindinterface 4", "somethingnew 5", "Match localnetwork 8"]);
    assert_eq!(of("b"), ["Match localnetwork 8"]);
}

#[test]
fn an_undecodable_file_is_rejected_with_its_line() {
    let error = format!("{:?}", load(b"Host a\n IdentityFile caf\xe9\n").err().unwrap());
    assert!(error.contains(":2:18: the file is not valid UTF-8"), "{error}");
}

#[test]
fn included_files_count_where_they_stand_and_only_for_the_block_they_stand_in() {
    let directory = tempfile::tempdir().unwrap();
    let home = Utf8Path::from_path(directory.path()).unwrap();
    fs_err::create_dir_all(home.join(".ssh/conf.d")).unwrap();
    fs_err::write(home.join(".ssh/conf.d/b.conf"), "Port 2\nHost inner\n User inner\n").unwrap();
    fs_err::write(home.join(".ssh/conf.d/a.conf"), "Port 1\n").unwrap();
    fs_err::write(home.join(".ssh/conf.d/c.txt"), "Port 9\n").unwrap();
    let file = home.join(".ssh/config");
    fs_err::write(&file, "Host x inner\n Include conf.d/*.conf\n User outer\nHost *\n Port 7\n").unwrap();
    let config = SshConfig::load(&[Source { file: &file, is_own: true }], Some(home)).unwrap();
    let of = |name: &str| config.lookup(&asked(name, name)).unwrap();
    assert_eq!((of("x").port, of("x").user.as_deref()), (Some(1), Some("outer")));
    assert_eq!(of("inner").user.as_deref(), Some("inner"));
    assert_eq!(of("y").port, Some(7));
}

#[test]
fn the_system_s_file_comes_last_and_its_choice_of_algorithms_is_no_notice() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| Utf8PathBuf::from_path_buf(directory.path().join(name)).unwrap();
    let (own, system) = (path("own"), path("system"));
    fs_err::write(&own, "Host a\n Port 1\n").unwrap();
    fs_err::write(&system, "Port 2\nUser system\nHostKeyAlgorithms x\n").unwrap();
    let sources = [Source { file: &own, is_own: true }, Source { file: &system, is_own: false }];
    let found = SshConfig::load(&sources, None).unwrap().lookup(&asked("a", "a")).unwrap();
    assert_eq!((found.port, found.user.as_deref(), found.unsupported.len()), (Some(1), Some("system"), 0));
}

#[test]
fn a_file_that_others_can_write_is_refused() {
    use std::os::unix::fs::PermissionsExt as _;
    let directory = tempfile::tempdir().unwrap();
    let file = Utf8PathBuf::from_path_buf(directory.path().join("config")).unwrap();
    fs_err::write(&file, "Match exec true\n").unwrap();
    fs_err::set_permissions(&file, std::fs::Permissions::from_mode(0o666)).unwrap();
    let error =
        SshConfig::load(&[Source { file: &file, is_own: true }], None).unwrap_err().explanation().to_string();
    assert!(
        error.contains("is writable by other users") && error.contains(&format!("chmod go-w {file}")),
        "{error}"
    );
}

#[test]
fn an_include_that_leads_back_to_itself_ends() {
    let directory = tempfile::tempdir().unwrap();
    let home = Utf8Path::from_path(directory.path()).unwrap();
    let file = home.join("config");
    fs_err::write(&file, format!("Include {file}\n")).unwrap();
    let error = SshConfig::load(&[Source { file: &file, is_own: true }], Some(home))
        .unwrap_err()
        .explanation()
        .to_string();
    assert!(error.contains("a circular Include"), "{error}");
}

#[test]
fn errors_are_shown_with_their_line() {
    insta::assert_snapshot!(load("Host a\n  Port ssh\n").unwrap_err(), @r"
    CONFIG:2: `Port ssh`: expected a port from 1 to 65535
    fix the line; `ssh -G HOST` shows how OpenSSH interprets the file
    ");
    insta::assert_snapshot!(load("User \"a\n").unwrap_err(), @r#"
    CONFIG:1: `User "a`: unclosed quote
    fix the line; `ssh -G HOST` shows how OpenSSH interprets the file
    "#);
}
