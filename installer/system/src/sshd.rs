//! sshd and ssh-agent as child processes, and options for connecting to them.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Lines};
use std::net::{SocketAddr, TcpListener};
use std::os::fd::OwnedFd;
use std::process::{Child, ChildStderr, Command, Stdio};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use model::HostName;
use model::diagnostic::Explain as _;
use rustix::net::{AddressFamily, SocketType};
use transport::ssh::{Limits, SshConnector, SshOptions, Target};
use transport::{Connector, Session, TransportError};

use testkit::eventually::{LIMIT, eventually, so};

/// A directory that is deleted after the test.
pub struct Directory {
    _directory: tempfile::TempDir,
    pub path: Utf8PathBuf,
}

impl Directory {
    pub fn new() -> Self {
        let directory = tempfile::Builder::new().prefix("ssh-").tempdir_in("/tmp").unwrap();
        let path = Utf8PathBuf::from_path_buf(directory.path().to_owned()).unwrap();
        Self { _directory: directory, path }
    }

    pub fn write(&self, name: &str, text: impl AsRef<[u8]>) -> Utf8PathBuf {
        let path = self.path.join(name);
        fs_err::write(&path, text).unwrap();
        path
    }
}

/// A child process that is killed on drop.
pub struct Running(pub Child);

impl Drop for Running {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Runs an OpenSSH program and returns its output.
pub fn openssh(program: &str, arguments: &[&str]) -> String {
    let output = Command::new(program)
        .args(arguments)
        .output()
        .unwrap_or_else(|error| panic!("{program}: {error}: apt-get install openssh-client openssh-server"));
    assert!(output.status.success(), "{program} {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// Creates a key pair and returns the path of the private key.
pub fn key_pair(directory: &Directory, name: &str, kind: &str, passphrase: &str) -> Utf8PathBuf {
    let file = directory.path.join(name);
    // Tests do not need strong keys, which are slow to generate.
    let bits = if kind == "rsa" { "2048" } else { "256" };
    openssh(
        "ssh-keygen",
        &["-q", "-t", kind, "-b", bits, "-a", "1", "-N", passphrase, "-C", name, "-f", file.as_str()],
    );
    file
}

pub fn public(key: &Utf8Path) -> String {
    fs_err::read_to_string(format!("{key}.pub")).unwrap()
}

pub fn user() -> String {
    openssh("id", &["-un"]).trim().to_owned()
}

pub struct Server {
    pub directory: Directory,
    pub port: u16,
    pub client_key: Utf8PathBuf,
    pub log: Arc<Mutex<String>>,
    _process: Running,
}

impl Server {
    pub fn start() -> Self {
        Self::with("")
    }

    /// A server with additional configuration lines, which come first and therefore take precedence.
    pub fn with(settings: &str) -> Self {
        Self::run(settings, &["ed25519"], |config| {
            let mut command = Command::new("/usr/sbin/sshd");
            command.args(["-D", "-e", "-f", config.as_str()]);
            command
        })
    }

    /// A server with host keys of these types. `command` starts sshd with the configuration file.
    pub fn run(settings: &str, kinds: &[&str], command: impl Fn(&Utf8Path) -> Command) -> Self {
        let directory = Directory::new();
        // sshd does not start without its privilege separation directory.
        let _ = fs_err::create_dir_all("/run/sshd");
        let client_key = key_pair(&directory, "client", "ed25519", "");
        let authorized = directory.write("authorized", public(&client_key));
        let mut config = format!(
            "{settings}\nListenAddress 127.0.0.1\nAuthorizedKeysFile {authorized}\nStrictModes no\n\
             UsePAM no\nPidFile none\nPermitRootLogin yes\nPasswordAuthentication no\nLogLevel VERBOSE\n\
             KbdInteractiveAuthentication no\nMaxStartups 100\nUseDNS no\nSetEnv HOME={}\n",
            directory.path
        );
        for kind in kinds {
            config += &format!("HostKey {}\n", key_pair(&directory, &format!("host_{kind}"), kind, ""));
        }
        // Retry, because another process can take the chosen port before sshd binds it.
        let (port, process, lines) = eventually("sshd to listen on a free port", LIMIT, || {
            let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
            let config = directory.write("sshd_config", format!("{config}Port {port}\n"));
            listening(&mut command(&config)).map(|(process, lines)| (port, process, lines))
        });
        let log = Arc::new(Mutex::new(String::new()));
        let copy = Arc::clone(&log);
        std::thread::spawn(move || {
            for line in lines.map_while(Result::ok) {
                *copy.lock().unwrap() += &format!("{line}\n");
            }
        });
        let server = Self { directory, port, client_key, log, _process: process };
        if let Some(kind) = kinds.first() {
            let line = format!("[127.0.0.1]:{port} {}\n", server.host_key(kind));
            server.directory.write("known_hosts", line);
        }
        server
    }

    pub fn host_key(&self, kind: &str) -> String {
        let line = public(&self.directory.path.join(format!("host_{kind}")));
        line.split(' ').take(2).collect::<Vec<_>>().join(" ")
    }

    /// A `known_hosts` file that lists the server's first key.
    pub fn known_hosts(&self) -> Utf8PathBuf {
        self.directory.path.join("known_hosts")
    }

    pub fn target(&self) -> Target {
        Target {
            address: "127.0.0.1".to_owned(),
            port: Some(self.port),
            user: Some(user()),
            identity_file: Some(self.client_key.clone()),
            ..Target::default()
        }
    }

    /// Options for connecting to the server as `host`, without any settings of this machine.
    pub fn options(&self) -> SshOptions {
        SshOptions { known_hosts: vec![self.known_hosts()], ..plain([("host", self.target())]) }
    }

    pub fn session(&self) -> Box<dyn Session> {
        connect(self.options()).unwrap()
    }

    pub fn log(&self) -> String {
        self.log.lock().unwrap().clone()
    }
}

/// Starts sshd and waits until it listens. Returns its output if it exits first.
fn listening(command: &mut Command) -> Result<(Running, Lines<BufReader<ChildStderr>>), String> {
    let command = command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped());
    let mut process = command.spawn().expect("sshd is needed: apt-get install openssh-server");
    let mut lines = BufReader::new(process.stderr.take().unwrap()).lines();
    let process = Running(process);
    let mut said = String::new();
    while !said.contains("Server listening on") {
        let Some(line) = lines.next() else { return Err(said) };
        said += &(line.unwrap() + "\n");
    }
    Ok((process, lines))
}

/// Limits that no test reaches, so that a timeout cannot hide a hang.
pub const FOR_EVER: Limits = {
    let hours = Duration::from_secs(24 * 3600);
    let (answer, long_answer) = Limits::ANSWERS;
    Limits { connect: hours, command: hours, upload: hours, silence: hours, answer, long_answer }
};

/// Drops a session and asserts that this does not block. The session's limits must be [`FOR_EVER`].
pub fn ends_at_once(session: Box<dyn Session>) {
    let dropping = std::thread::spawn(move || drop(session));
    eventually("the session to be dropped", LIMIT, || so(dropping.is_finished(), "it waits"));
    dropping.join().unwrap();
}

/// A port without a listener. No other process can take it as long as the socket exists.
pub fn closed_port() -> (OwnedFd, u16) {
    let socket = rustix::net::socket(AddressFamily::INET, SocketType::STREAM, None).unwrap();
    rustix::net::bind(&socket, &SocketAddr::from(([127, 0, 0, 1], 0))).unwrap();
    let address = SocketAddr::try_from(rustix::net::getsockname(&socket).unwrap()).unwrap();
    (socket, address.port())
}

/// Options for these hosts that take nothing from the environment.
pub fn plain<'a>(targets: impl IntoIterator<Item = (&'a str, Target)>) -> SshOptions {
    let targets: BTreeMap<HostName, Target> =
        targets.into_iter().map(|(name, target)| (name.parse().unwrap(), target)).collect();
    SshOptions {
        config: None,
        system_config: None,
        home: None,
        agent: None,
        limits: Limits {
            connect: Duration::from_secs(20),
            command: Duration::from_secs(60),
            silence: Duration::from_secs(30),
            ..FOR_EVER
        },
        ..SshOptions::of_this_user(targets)
    }
}

pub fn connect(options: SshOptions) -> Result<Box<dyn Session>, TransportError> {
    SshConnector::new(options)?.connect(&"host".parse().unwrap())
}

/// The error message of a connection attempt that must fail.
pub fn refusal(options: SshOptions) -> String {
    match connect(options) {
        Ok(_) => panic!("connected"),
        Err(error) => {
            assert!(error.is_unreachable());
            error.explanation().to_string()
        }
    }
}
