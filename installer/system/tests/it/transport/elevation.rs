//! Passwords and sudo, with users that exist only in the test.
//!
//! sshd runs in a mount namespace with its own user database and sudo rules, so those of this machine stay
//! unchanged. This requires root.

use std::process::Command;

use model::HostPath;
use model::diagnostic::Explain as _;
use secrecy::SecretString;
use transport::ssh::{Become, SshConnector, SshOptions};
use transport::{Command as Remote, Connector as _, Held, Upload};

use super::commands::noise;
use system::sshd::{Directory, Server, connect, openssh, refusal, user};

/// Its last word is in no other process of the machine.
const PASSWORD: &str = "it's a $ignal-7f3a";

/// A server with the user `tester`, to whom these sudo rules apply.
fn server(settings: &str, rules: &str) -> Server {
    server_with_shell(settings, rules, "/bin/sh")
}

/// The same with another login shell, which the second root, `toor`, has too.
fn server_with_shell(settings: &str, rules: &str, shell: &str) -> Server {
    assert_eq!(user(), "root", "run these tests as root: they make a mount namespace");
    assert!(std::path::Path::new("/usr/bin/sudo").exists(), "sudo is needed: apt-get install sudo openssl");
    let directory = Directory::new();
    // As an argument, the password would be in the process list, which another test searches.
    let hash = openssh("openssl", &["passwd", "-6", "-in", directory.write("password", PASSWORD).as_str()]);
    let extended = |file: &str, line: &str| {
        directory.write(
            file.trim_start_matches("/etc/"),
            format!("{}{line}\n", fs_err::read_to_string(file).unwrap()),
        )
    };
    extended("/etc/passwd", &format!("tester:x:54321:54321::/tmp:{shell}\ntoor:x:0:0::/tmp:{shell}"));
    extended("/etc/group", "tester:x:54321:");
    extended(
        "/etc/shadow",
        &format!("tester:{0}:20000:0:99999:7:::\ntoor:{0}:20000:0:99999:7:::", hash.trim()),
    );
    directory.write("sudoers", format!("Defaults !fqdn\n{rules}\n"));
    // With `UsePAM`, only `tester` is asked for a password.
    directory.write(
        "pam",
        "auth sufficient pam_succeed_if.so user = toor\nauth required pam_unix.so\n\
         account required pam_permit.so\nsession required pam_permit.so\n",
    );
    let script = "cd \"$1\"; chmod 755 .; chmod 440 sudoers; mount --bind pam /etc/pam.d/sshd
        for file in passwd group shadow sudoers; do mount --bind $file /etc/$file || exit; done
        exec /usr/sbin/sshd -D -e -f \"$2\"";
    let server = Server::run(settings, &["ed25519"], |config| {
        // The user must be able to read settings and keys, too.
        let keys = config.parent().unwrap();
        openssh("chmod", &["755", keys.as_str()]);
        let mut command = Command::new("unshare");
        command.args(["--mount", "--", "sh", "-ec", script, "sh", directory.path.as_str(), config.as_str()]);
        command
    });
    // The mounts keep the files alive.
    drop(directory);
    server
}

fn options(server: &Server, password: Option<&str>) -> SshOptions {
    let mut options = server.options();
    options.targets.values_mut().for_each(|target| target.user = Some("tester".to_owned()));
    options.elevation = Become::Sudo { password: password.map(SecretString::from) };
    options
}

#[test]
fn sudo_without_a_password() {
    let server = server("", "tester ALL=(ALL) NOPASSWD: ALL");
    for password in [None, Some(PASSWORD)] {
        let mut session = connect(options(&server, password)).unwrap();
        let output = session.run(&Remote::script("id -u; cat", Vec::<String>::new()).stdin("input")).unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stdout), "0\ninput");
    }
}

#[test]
fn sudo_with_a_password() {
    let server = server("", "tester ALL=(ALL) ALL");
    let mut session = connect(options(&server, Some(PASSWORD))).unwrap();
    let input = noise(1_000_000);
    for _ in 0..2 {
        let output = session.run(&Remote::new("cat").stdin(input.clone())).unwrap();
        assert!(output.stdout == input && output.stderr.is_empty());
    }
    let output = session.run(&Remote::new("id").arg("-u")).unwrap();
    assert_eq!((output.status, &output.stdout[..]), (0, &b"0\n"[..]));
    assert_eq!(session.run(&Remote::script("exit 7", Vec::<String>::new())).unwrap().status, 7);

    let source = fs_err::File::open(server.directory.write("source", &input)).unwrap();
    let target: HostPath = server.directory.path.join("target").as_str().parse().unwrap();
    session.upload(&Upload { source: &source, offset: 0, target: &target }, &mut |_| ()).unwrap();
    assert!(fs_err::read(target.as_str()).unwrap() == input);

    // The password is neither in the process list nor in sshd's log.
    let processes = session.run(&Remote::new("ps").arg("axww")).unwrap();
    assert!(!String::from_utf8_lossy(&processes.stdout).contains("ignal-7f3a"));
    assert!(!server.log().contains("ignal-7f3a"));
}

#[test]
fn any_login_shell_will_do_whatever_it_prints() {
    let home = Directory::new();
    openssh("chmod", &["777", home.path.as_str()]);
    let talk = "echo Authorised use only.; printf '\\0no line end'; sh -c 'echo noise >&2'\n";
    fs_err::create_dir_all(home.path.join(".config/fish")).unwrap();
    for file in [".cshrc", ".zshenv", ".config/fish/config.fish"] {
        home.write(file, talk);
    }
    home.write(".bashrc", format!("{talk}read -r choice; trap 'echo bye' EXIT; set -x"));
    let recorder =
        home.write("recorder", format!("#!/bin/sh\n{talk}sh \"$@\"; status=$?; echo bye; exit $status"));
    openssh("chmod", &["755", recorder.as_str()]);
    let word = format!("it's \"a\" \\\\ !! $HOME `id` {{a,b}} ~ * ä\n{}", "long ".repeat(10_000));
    let command = Remote::script("printf %s \"$1\"; bash -c 'id -u'; cat; echo said >&2; exit 3", [&word])
        .stdin("input");
    for shell in ["/bin/bash", "/bin/bsd-csh", "/bin/tcsh", "/bin/zsh", "/bin/fish", recorder.as_str()] {
        assert!(std::path::Path::new(shell).exists(), "{shell} is needed: apt-get install csh tcsh zsh fish");
        for (user, rule) in [("toor", ""), ("tester", "NOPASSWD:"), ("tester", "")] {
            let settings = format!("SetEnv HOME={}", home.path);
            let server = server_with_shell(&settings, &format!("tester ALL=(ALL) {rule} ALL"), shell);
            let mut options = options(&server, Some(PASSWORD));
            if user == "toor" {
                options.targets.values_mut().for_each(|target| target.user = Some(user.to_owned()));
                options.elevation = Become::None;
            }
            let mut session =
                connect(options).unwrap_or_else(|error| panic!("{shell} {user} {rule}: {error}"));
            let held = session.hold(&Remote::script("printf 'held\\0'; cat", [""])).unwrap();
            assert_eq!(held, Held::Holding(b"held".to_vec()), "{shell} {user} {rule}");
            let output = session.run(&command).unwrap();
            assert!(output.stdout == format!("{word}0\ninput").as_bytes(), "{shell} {user} {rule}");
            assert_eq!((output.status, &output.stderr[..]), (3, &b"said\n"[..]), "{shell} {user} {rule}");
        }
    }
}

#[test]
fn a_shell_that_starts_no_command_is_not_blamed_on_sudo() {
    let server = server_with_shell("", "tester ALL=(ALL) NOPASSWD: ALL", "/usr/sbin/nologin");
    let text = refusal(options(&server, None));
    assert!(text.contains("did not start the command") && text.contains("not available"), "{text}");
}

#[test]
fn sudo_that_says_no() {
    let server = server("", "tester ALL=(ALL) ALL");
    let text = refusal(options(&server, None));
    assert!(text.contains("sudo requires a password, but none was provided"), "{text}");
    let text = refusal(options(&server, Some("wrong")));
    assert!(text.contains("sudo rejected the password"), "{text}");
}

#[test]
fn a_rejected_password_is_sent_once() {
    let server = server("PasswordAuthentication yes", "tester ALL=(ALL) ALL");
    let mut without_key = options(&server, None);
    without_key.password = Some("wrong".into());
    without_key.targets.values_mut().for_each(|target| target.identity_file = None);
    for options in [options(&server, Some("wrong")), without_key] {
        let connector = SshConnector::new(options).unwrap();
        let [first, second] = [(); 2]
            .map(|()| connector.connect(&"host".parse().unwrap()).err().unwrap().explanation().to_string());
        assert!(!first.contains("not sent") && !first.contains("2 incorrect"), "{first}");
        assert!(second.contains("not sent"), "{second}");
    }
}

#[test]
fn a_user_without_rights() {
    let server = server("", "");
    let text = refusal(options(&server, Some(PASSWORD)));
    assert!(
        text.contains("the sudoers policy does not allow it") && text.contains("/etc/sudoers.d/tester"),
        "{text}"
    );
}

#[test]
fn sudo_that_insists_on_a_terminal() {
    let server = server("", "Defaults requiretty\ntester ALL=(ALL) NOPASSWD: ALL");
    let text = refusal(options(&server, None));
    assert!(text.contains("!requiretty"), "{text}");
}

#[test]
fn a_key_is_followed_by_the_second_step() {
    let settings =
        "UsePAM yes\nKbdInteractiveAuthentication yes\nAuthenticationMethods publickey,keyboard-interactive";
    let server = server(settings, "tester ALL=(ALL) NOPASSWD: ALL");
    let text = refusal(options(&server, None));
    let (key, prompt) = (&server.client_key, "the prompt `Password:`: not answered");
    assert!(text.contains(&format!("tried:\n  - key file {key}: accepted\n  - {prompt}")), "{text}");
    connect(SshOptions { password: Some(SecretString::from(PASSWORD)), ..options(&server, None) }).unwrap();

    let mut exempt = server.options();
    exempt.targets.values_mut().for_each(|target| target.user = Some("toor".to_owned()));
    connect(exempt).unwrap();
    assert!(!server.log().contains("Authentication failure"), "{}", server.log());
}

#[test]
fn a_login_with_a_password() {
    let server = server("PasswordAuthentication yes", "tester ALL=(ALL) NOPASSWD: ALL");
    let with = |password: &str| {
        let mut options = options(&server, None);
        options.targets.values_mut().for_each(|target| target.identity_file = None);
        SshOptions { password: Some(SecretString::from(password)), ..options }
    };
    let mut session = connect(with(PASSWORD)).unwrap();
    assert_eq!(session.run(&Remote::new("id").arg("-u")).unwrap().stdout, b"0\n");
    let text = refusal(with("wrong"));
    assert!(text.contains("- password: rejected by the server"), "{text}");
    assert!(text.contains("the server accepts: publickey, password"), "{text}");
}

#[test]
fn root_is_root_without_a_question() {
    let server = Server::start();
    let mut options = server.options();
    options.elevation = Become::Sudo { password: None };
    options.targets.values_mut().for_each(|target| target.user = Some("root".to_owned()));
    drop(connect(options).unwrap());
    assert!(!server.log().contains("Starting session"));
}
