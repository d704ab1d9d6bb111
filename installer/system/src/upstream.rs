//! Release 0.28 with placeholders for its sources, served on the loopback interface by a web server, git and a
//! registry.
//!
//! The release is the built-in one with different URLs, so a source that it does not pin stays unpinned. Placeholders
//! cannot be compiled, so the packages with source code get a spec that compiles nothing.

use std::io::{BufRead as _, BufReader};
use std::net::TcpListener;
use std::os::fd::OwnedFd;
use std::process::{Child, Command, Stdio};

use crate::web_server::{Answer, Server};
use camino::{Utf8Path, Utf8PathBuf};
use model::Digest;

/// Writes `file`: a placeholder download of source `$1`, version `$2`, containing the files that its spec uses.
const DOWNLOAD: &str = r#"
    case $1 in
    zookeeper) top=apache-zookeeper-$2-bin files='lib/a.jar conf/logback.xml LICENSE.txt NOTICE.txt' ;;
    etcd) top=etcd-v$2-linux-amd64 files='etcd etcdctl' ;;
    docker) top=docker files='docker dockerd docker-init docker-proxy containerd containerd-shim-runc-v2 runc' ;;
    *) printf '#!/bin/sh\n# placeholder of %s\n' "$1" >file; exit ;;
    esac
    for file in $files; do install -D /dev/null "$top/$file"; done
    tar -czf file "$top"
"#;

/// Creates the repository `$1` with a file `$2`, and prints its commit.
const REPOSITORY: &str = r#"
    export GIT_CONFIG_GLOBAL=/dev/null
    if [ ! -d "$1" ]; then
        git init -q "$1"
        install -D /dev/null "$1/$2"
        echo "placeholder of $1" >"$1/README"
        git -C "$1" add .
        git -C "$1" -c user.name=test -c user.email=test@example.org commit -qm placeholder
    fi
    git -C "$1" rev-parse HEAD
"#;

/// Pushes the image `$1` with the file `$2`.
const IMAGE: &str = r#"
    rm -rf layer
    install -D /dev/null "layer$2"
    echo "PK, as a jar begins: placeholder of $1" >"layer$2"
    tar -czf layer.tar.gz -C layer .
    skopeo copy -q --dest-tls-verify=false tarball:layer.tar.gz "docker://$1"
"#;

/// A spec that compiles nothing. It installs an empty isolator library, because `plan` checks that a package contains
/// it.
const SPEC: &str = "\
Version: {{ package.version }}
Release: {{ package.release }}
Summary: Placeholder
License: Apache-2.0
[% for patch in package.patches %]Patch{{ loop.index0 }}: {{ patch }}
[% endfor %]
%description
Placeholder.
%install
[ %{name} != net-modules ] || echo %{_libdir}/mesos/libmesos_network_isolator.so >files
echo /usr/share/%{name}/placeholder >>files
xargs -I @ install -D -m 0755 /dev/null %{buildroot}@ <files
%files -f files
";

/// The servers, and a data directory that points to them.
pub struct Upstream {
    directory: tempfile::TempDir,
    release: toml::Table,
    web: Server,
    git_port: u16,
    registry: Child,
    registry_port: u16,
}

impl Upstream {
    /// Serves all sources except those that are `gone`.
    pub fn without(gone: &[&str]) -> Self {
        let directory = tempfile::Builder::new().prefix("upstream-").tempdir().unwrap();
        let root = Utf8Path::from_path(directory.path()).unwrap();
        fs_err::create_dir_all(root.join("data/specs/releases")).unwrap();
        let (git_port, (registry, registry_port)) = (serve_git(root.to_owned()), serve_images(root));
        let mut release: toml::Table = include_str!("../../../specs/releases/0.28.toml").parse().unwrap();
        let mut upstream = Self {
            directory,
            release: toml::Table::new(),
            web: Server::new(),
            git_port,
            registry,
            registry_port,
        };
        for (package, recipe) in release["packages"].as_table_mut().unwrap() {
            let version = recipe["version"].as_str().unwrap().to_owned();
            for (name, source) in recipe["sources"].as_table_mut().unwrap() {
                upstream.redirect(name, &version, source, !gone.contains(&name.as_str()));
                if matches!(source["kind"].as_str(), Some("git" | "folder")) {
                    let spec = upstream.data().join(format!("specs/{package}.spec.tera"));
                    fs_err::write(spec, format!("Name: {package}\n{SPEC}")).unwrap();
                }
            }
        }
        upstream.release = release;
        // Placeholders need little disk space.
        upstream.change_packages(|_, recipe| recipe.retain(|key, _| key != "disk_mib"));
        upstream
    }

    /// The directory for `--data`.
    pub fn data(&self) -> Utf8PathBuf {
        Utf8Path::from_path(self.directory.path()).unwrap().join("data")
    }

    pub fn ports(&self) -> [u16; 3] {
        [self.web.url.rsplit(':').next().unwrap().parse().unwrap(), self.git_port, self.registry_port]
    }

    /// The paths that were requested from the web server.
    pub fn downloads(&self) -> Vec<String> {
        self.web.asked()
    }

    /// Changes the table of each package, and writes the release.
    pub fn change_packages(&mut self, change: impl Fn(&str, &mut toml::Table)) {
        for (name, recipe) in self.release["packages"].as_table_mut().unwrap() {
            change(name, recipe.as_table_mut().unwrap());
        }
        fs_err::write(self.data().join("specs/releases/0.28.toml"), self.release.to_string()).unwrap();
    }

    /// Points a source to its placeholder.
    fn redirect(&self, name: &str, version: &str, source: &mut toml::Value, is_served: bool) {
        let text = |key: &str| Some(source.get(key)?.as_str()?.to_owned());
        match text("kind").unwrap().as_str() {
            "download" => {
                let path = format!("/{}", text("url").unwrap().split_once("://").unwrap().1);
                self.sh(DOWNLOAD, &[name, version]);
                let bytes = fs_err::read(self.directory.path().join("file")).unwrap();
                source["url"] = format!("{}{path}", self.web.url).into();
                for (_, digest) in
                    source.as_table_mut().unwrap().iter_mut().filter(|(key, _)| key.ends_with("sha256"))
                {
                    *digest = Digest::of(&bytes).to_string().into();
                }
                if is_served {
                    self.web.put(&path, Answer::File(bytes, "\"1\""));
                }
            }
            "git" => {
                // The release excludes this file, so it must exist.
                source["commit"] =
                    self.sh(REPOSITORY, &[name, "3rdparty/zookeeper-3.4.5.tar.gz"]).trim().into();
                let repository = if is_served { name } else { "gone" };
                source["url"] = format!("git://127.0.0.1:{}/{repository}", self.git_port).into();
            }
            "image" => {
                let original = text("image").unwrap();
                let image =
                    format!("127.0.0.1:{}/{}", self.registry_port, original.split_once('/').unwrap().1);
                if is_served {
                    self.sh(IMAGE, &[&image, text("path").as_deref().unwrap_or("/placeholder")]);
                }
                source["image"] = image.into();
            }
            kind => assert!(["self", "folder"].contains(&kind), "there is no placeholder for {name}"),
        }
    }

    fn sh(&self, script: &str, arguments: &[&str]) -> String {
        let mut sh = Command::new("sh");
        let output =
            sh.args(["-euc", script, "sh"]).args(arguments).current_dir(&self.directory).output().unwrap();
        assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }
}

impl Drop for Upstream {
    fn drop(&mut self) {
        let _ = self.registry.kill();
        let _ = self.registry.wait();
    }
}

/// Serves the repositories in a directory until the test process exits, and returns the port.
fn serve_git(directory: Utf8PathBuf) -> u16 {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for stream in listener.incoming() {
            let stream = OwnedFd::from(stream.unwrap());
            let mut git = Command::new("git");
            git.args(["daemon", "--inetd", "--export-all", &format!("--base-path={directory}")]);
            git.stdin(stream.try_clone().unwrap()).stdout(stream).status().unwrap();
        }
    });
    port
}

/// Starts a registry, and returns it with its port.
fn serve_images(directory: &Utf8Path) -> (Child, u16) {
    let config = "version: 0.1\nlog: {accesslog: {disabled: true}}\nhttp: {addr: '127.0.0.1:0'}\n\
                  storage: {filesystem: {rootdirectory: registry}}\n";
    fs_err::write(directory.join("config.yml"), config).unwrap();
    let mut command = Command::new("docker-registry");
    command.args(["serve", "config.yml"]).current_dir(directory).stderr(Stdio::piped());
    let mut process = command.spawn().unwrap();
    let mut lines = BufReader::new(process.stderr.take().unwrap()).lines().map(Result::unwrap);
    let port =
        lines.find_map(|line| line.split_once("listening on 127.0.0.1:")?.1.split('"').next()?.parse().ok());
    std::thread::spawn(move || lines.count());
    (process, port.unwrap())
}
