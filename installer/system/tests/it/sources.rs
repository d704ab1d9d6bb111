//! `sources` from the command line, with a web server and git repositories on this machine.

mod images;
mod networks;

use std::process::Command;
use std::time::Duration;

use camino::{Utf8Path, Utf8PathBuf};
use system::web_server::{Answer, Server};

/// A folder with its own data files, store and lock.
struct Place {
    directory: Utf8PathBuf,
    _temporary: tempfile::TempDir,
}

struct Finished {
    status: i32,
    stdout: String,
    stderr: String,
}

impl Place {
    /// Data with a release `t`, whose only package is built from `sources`, lines in TOML.
    fn new(sources: &str) -> Self {
        let temporary = tempfile::tempdir().unwrap();
        let directory = Utf8PathBuf::from_path_buf(temporary.path().canonicalize().unwrap()).unwrap();
        let place = Self { directory, _temporary: temporary };
        let release = format!(
            "description = \"d\"\nsource_date_epoch = 1\n[packages.thing]\nversion = \"1\"\n{sources}\n"
        );
        place.write("data/specs/releases/t.toml", release.as_bytes());
        place
    }

    fn write(&self, path: &str, bytes: &[u8]) {
        let path = self.directory.join(path);
        fs_err::create_dir_all(path.parent().unwrap()).unwrap();
        fs_err::write(path, bytes).unwrap();
    }

    fn run(&self, verb: &str, more: &[&str]) -> Finished {
        self.run_with(&[], verb, more)
    }

    /// The tool's command `words` for this release and cache.
    fn command(&self, words: &[&str]) -> Command {
        let path = std::env::var("PATH").unwrap();
        let mut command = Command::new(system::TOOL);
        command
            .current_dir(&self.directory)
            .env_clear()
            // A test can replace programs.
            .env("PATH", format!("{}/programs:{path}", self.directory))
            .args(["--data", "data"])
            .args(words)
            .args(["--release", "t", "--cache", "store"]);
        command
    }

    fn run_with(&self, environment: &[(&str, &str)], verb: &str, more: &[&str]) -> Finished {
        let mut command = self.command(&["sources", verb]);
        let output = command.envs(environment.iter().copied()).args(more).output().unwrap();
        Finished {
            status: output.status.code().unwrap(),
            stdout: String::from_utf8(output.stdout).unwrap(),
            stderr: String::from_utf8(output.stderr).unwrap(),
        }
    }

    fn lock(&self) -> String {
        fs_err::read_to_string(self.directory.join("data/specs/sources.lock")).unwrap()
    }
}

fn download(url: &str) -> String {
    format!("[packages.thing.sources.thing]\nkind = \"download\"\nurl = \"{url}\"")
}

fn sha256(bytes: &[u8]) -> String {
    model::Digest::of(bytes).to_string()
}

/// A megabyte without repetitions.
fn bytes() -> Vec<u8> {
    (0_u32..1 << 18).flat_map(|n| n.wrapping_mul(2_654_435_761).to_le_bytes()).collect()
}

#[test]
fn what_is_cut_off_goes_on_where_it_ended() {
    let server = Server::new();
    let url = server.put("/thing", Answer::Cut(bytes(), "\"one\"", 600_000));
    let place = Place::new(&format!("{}\nsha256 = \"{}\"", download(&url), sha256(&bytes())));
    let fetched = place.run("fetch", &[]);
    assert_eq!(fetched.status, 0, "{}", fetched.stderr);
    assert_eq!(server.asked(), ["/thing", "/thing bytes=600000-"]);
    let again = place.run("fetch", &["--json"]);
    assert!(again.stdout.contains("\"how\":\"store\""), "{}", again.stdout);
    assert!(again.stdout.lines().last().unwrap().contains("\"type\":\"summary\""), "{}", again.stdout);
    assert_eq!(server.asked().len(), 2, "nothing is fetched twice");
}

/// A killed process leaves a partial download, which is not continued after the file was replaced on the server.
#[test]
fn parts_of_two_versions_are_not_put_together() {
    let server = Server::new();
    let url = server.put("/thing", Answer::File(bytes(), "\"two\""));
    let place = Place::new(&format!("{}\nsha256 = \"{}\"", download(&url), sha256(&bytes())));
    let partial = format!("store/partial/{}", sha256(url.as_bytes()));
    place.write(&partial, b"the beginning of an older version");
    place.write(&format!("{partial}.tag"), b"\"one\"");
    let fetched = place.run("fetch", &[]);
    assert_eq!(fetched.status, 0, "{}", fetched.stderr);
    assert_eq!(server.asked(), ["/thing bytes=33-"], "the server was asked to go on, and began anew");
}

#[test]
fn another_file_than_the_pinned_one_is_refused_with_both_digests() {
    let server = Server::new();
    let url = server.put("/thing", Answer::File(b"something else".to_vec(), "\"one\""));
    let pinned = sha256(b"what upstream publishes");
    let place = Place::new(&format!("{}\nsha256 = \"{pinned}\"", download(&url)));
    let fetched = place.run("fetch", &[]);
    assert_eq!(fetched.status, 1);
    for digest in [&pinned, &sha256(b"something else")] {
        assert!(fetched.stderr.contains(digest.as_str()), "{}", fetched.stderr);
    }
    assert!(!place.directory.join("store/sha256").exists(), "nothing of it is kept");

    place.write("mine", b"something else");
    for verb in ["lock", "verify"] {
        let rejected = place.run(verb, &["--source", "thing=mine"]);
        assert!(rejected.status == 1 && !rejected.stdout.contains("sources fetch"), "{}", rejected.stdout);
    }
}

#[test]
fn a_default_digest_binds_downloads_and_gives_way_to_the_operators_own_file() {
    let server = Server::new();
    let url = server.put("/thing", Answer::File(b"forged".to_vec(), "\"one\""));
    let place = Place::new(&format!("{}\ndefault_sha256 = \"{}\"", download(&url), sha256(b"known")));
    let forged = place.run("lock", &[]);
    assert!(forged.status == 1 && forged.stderr.contains(&sha256(b"known")), "{}", forged.stderr);
    server.put("/thing", Answer::File(b"known".to_vec(), "\"two\""));
    assert_eq!([place.run("fetch", &[]).status, place.run("verify", &[]).status], [0, 0], "without a lock");

    place.write("own/thing", b"own");
    for (verb, more) in [("lock", ["--source", "thing=own"]), ("fetch", ["--mirror", "own"])] {
        let own = place.run(verb, &more);
        assert!(
            own.status == 0 && own.stderr.contains("differs from the known upstream file"),
            "{}",
            own.stderr
        );
    }
    assert!(place.directory.join("store/sha256").join(sha256(b"own")).exists());
}

#[test]
fn a_lock_holds_what_was_seen_and_refuses_anything_else() {
    let server = Server::new();
    let url = server.put("/thing", Answer::File(b"first".to_vec(), "\"one\""));
    let place = Place::new(&download(&url));
    let fetched = place.run("fetch", &[]);
    assert_eq!(fetched.status, 0, "{}", fetched.stderr);
    assert!(fetched.stdout.contains("sources lock"), "what is not locked is told: {}", fetched.stdout);
    assert_eq!(place.run("verify", &[]).status, 1, "nothing says what it must be");
    assert_eq!(place.run("lock", &[]).status, 0);
    assert!(
        place.lock().contains(&sha256(b"first")) && place.lock().contains("size = 5"),
        "{}",
        place.lock()
    );
    assert_eq!(place.run("verify", &[]).status, 0);
    let before = place.lock();
    assert!(place.run("lock", &[]).stdout.contains("nothing to add"));

    server.put("/thing", Answer::File(b"second".to_vec(), "\"two\""));
    fs_err::remove_dir_all(place.directory.join("store")).unwrap();
    for verb in ["fetch", "lock"] {
        let refused = place.run(verb, &[]);
        assert_eq!(refused.status, 1);
        for digest in [sha256(b"first"), sha256(b"second")] {
            assert!(refused.stderr.contains(&digest), "{}", refused.stderr);
        }
    }
    assert_eq!(place.lock(), before);
    let said = place.run("fetch", &["--lock", "new.lock"]).stderr;
    assert!(said.contains("from the lock file data/specs/sources.lock."), "{said}");
}

#[test]
fn a_damaged_store_is_noticed_and_mended() {
    let server = Server::new();
    let url = server.put("/thing", Answer::File(b"first".to_vec(), "\"one\""));
    let place = Place::new(&format!("{}\nsha256 = \"{}\"", download(&url), sha256(b"first")));
    assert_eq!(place.run("fetch", &[]).status, 0);
    place.write(&format!("store/sha256/{}", sha256(b"first")), b"fIrst");
    let verified = place.run("verify", &[]);
    assert_eq!(verified.status, 1);
    assert!(
        verified.stdout.contains("is damaged") && verified.stdout.contains(&sha256(b"fIrst")),
        "{}",
        verified.stdout
    );
    assert_eq!(place.run("fetch", &[]).status, 0);
    assert_eq!(place.run("verify", &[]).status, 0);
}

#[test]
fn a_redirect_is_followed_and_a_missing_file_is_told_in_a_line() {
    let server = Server::new();
    server.put("/elsewhere/file", Answer::File(b"first".to_vec(), "\"one\""));
    let url = server.put("/thing", Answer::Redirect(format!("{}/elsewhere/file", server.url)));
    let place = Place::new(&download(&url));
    assert_eq!(place.run("fetch", &[]).status, 0);

    let place = Place::new(&download(&format!("{}/missing", server.url)));
    let fetched = place.run("fetch", &[]);
    assert_eq!(fetched.status, 1);
    assert!(fetched.stderr.contains("404 Not Found"), "{}", fetched.stderr);

    let place = Place::new(&download(&server.put("/loop", Answer::Redirect("/loop".to_owned()))));
    let fetched = place.run("fetch", &[]);
    assert_eq!(fetched.status, 1);
    let lines: Vec<_> = fetched.stderr.lines().filter(|line| line.contains("cannot reach")).collect();
    assert_eq!(lines.len(), 1, "{}", fetched.stderr);
}

#[test]
fn mirrors_come_before_upstream_and_are_verified_too() {
    let server = Server::new();
    server.put("/mirror/thing", Answer::File(b"first".to_vec(), "\"one\""));
    let place = Place::new(&format!(
        "{}\nsha256 = \"{}\"",
        download(&format!("{}/thing", server.url)),
        sha256(b"first")
    ));
    place.write("wrong/thing", b"second");
    fs_err::create_dir_all(place.directory.join("empty")).unwrap();
    let refused = place.run("fetch", &["--mirror", "wrong"]);
    assert_eq!(refused.status, 1);
    assert!(refused.stderr.contains("wrong/thing does not match the pinned checksum"), "{}", refused.stderr);
    let mirror = format!("{}/mirror/", server.url);
    let fetched = place.run("fetch", &["--mirror", "empty", "--mirror", &mirror, "--json"]);
    assert_eq!(fetched.status, 0, "{}{}", fetched.stderr, fetched.stdout);
    assert!(fetched.stdout.contains("\"how\":\"mirror\""), "{}", fetched.stdout);
}

#[test]
fn a_mirror_with_another_or_an_endless_file_is_passed_over() {
    let server = Server::new();
    let url = server.put("/thing", Answer::File(b"first".to_vec(), "\"one\""));
    server.put("/other/thing", Answer::File(b"second".to_vec(), "\"two\""));
    server.put("/endless/thing", Answer::Endless(1 << 16, Duration::ZERO));
    let place = Place::new(&download(&url));
    let lock = format!("[\"{url}\"]\nsha256 = \"{}\"\nsize = 5\n", sha256(b"first"));
    place.write("data/specs/sources.lock", lock.as_bytes());
    place.write("wrong/thing", b"second");
    let [other, endless] = ["other", "endless"].map(|name| format!("{}/{name}", server.url));
    let mirrors = ["--mirror", "wrong", "--mirror", &other, "--mirror", &endless];
    let fetched = place.run("fetch", &mirrors);
    assert_eq!(fetched.status, 0, "{}", fetched.stderr);

    server.put("/thing", Answer::File(b"third".to_vec(), "\"three\""));
    fs_err::remove_dir_all(place.directory.join("store/sha256")).unwrap();
    let refused = place.run("fetch", &mirrors);
    assert_eq!(refused.status, 1);
    for part in [
        "wrong/thing does not match the pinned checksum",
        &format!("{other}/thing does not match the pinned checksum"),
        &format!("{endless}/thing: the file is larger than 1048586 bytes"),
        &format!("{url} does not match the pinned checksum"),
    ] {
        assert!(refused.stderr.contains(part), "{part}: {}", refused.stderr);
    }
    assert_eq!(place.directory.join("store/partial").read_dir_utf8().unwrap().count(), 0, "nothing is kept");
}

/// A mirror must not decide which digest is recorded for upstream's file.
#[test]
fn a_mirror_serves_only_what_is_pinned() {
    let server = Server::new();
    server.put("/mirror/thing", Answer::File(b"theirs".to_vec(), "\"one\""));
    let place = Place::new(&download(&format!("{}/thing", Server::new().url)));
    place.write("folder/thing", b"theirs");
    let mirror = format!("{}/mirror", server.url);
    for verb in ["lock", "fetch"] {
        let refused = place.run(verb, &["--mirror", &mirror, "--mirror", "folder"]);
        assert_eq!(refused.status, 1);
        assert!(
            refused.stderr.contains("from a mirror, because its checksum is unknown"),
            "{}",
            refused.stderr
        );
    }
    assert_eq!(server.asked(), [""; 0]);
    assert!(!place.directory.join("data/specs/sources.lock").exists());
}

#[test]
fn a_lock_is_taken_over_tls_or_from_a_given_file() {
    let place = Place::new(&download("http://upstream.invalid/thing"));
    let refused = place.run("lock", &[]);
    assert_eq!(refused.status, 1);
    assert!(refused.stderr.contains("the URL does not use TLS"), "{}", refused.stderr);
    place.write("thing", b"verified");
    let locked = place.run("lock", &["--source", "thing=thing"]);
    assert_eq!(locked.status, 0, "{}", locked.stderr);
    assert!(locked.stdout.contains("from the given file"), "{}", locked.stdout);
    assert!(place.lock().contains("from = \"operator\"") && place.lock().contains(&sha256(b"verified")));
}

#[test]
fn a_given_file_is_pinned_at_its_first_use() {
    let place = Place::new(
        "[packages.thing.sources.thing]\nkind = \"given\"\nfile = \"image.tar\"\nhow = \"docker save\"",
    );
    place.write("images/image.tar", b"PK first");
    place.command(&["build", "--explain", "thing", "--mirror", "images"]).output().unwrap();
    assert!(!place.directory.join("data/specs/sources.lock").exists(), "an explanation pins nothing");
    assert_eq!(place.run("fetch", &["--mirror", "images"]).status, 0);
    let lock = place.lock();
    assert!(lock.contains("given:image.tar") && lock.contains(&sha256(b"PK first")), "{lock}");
    assert_eq!(place.run("fetch", &["--source", "thing=images/image.tar"]).status, 0);
    place.write("images/image.tar", b"PK second");
    let refused = place.run("fetch", &["--mirror", "images"]);
    assert_eq!(refused.status, 1);
    for part in [sha256(b"PK first"), sha256(b"PK second"), "[files.\"given:image.tar\"]".to_owned()] {
        assert!(refused.stderr.contains(&part), "{}", refused.stderr);
    }
    assert_eq!(place.lock(), lock);
}

#[test]
fn the_suggested_command_pins_a_supplied_file_and_notes_concern_only_selected_packages() {
    let other = "[packages.other]\nversion = \"1\"\nsources.other = { kind = \"folder\", path = \"files\" }";
    let place = Place::new(&format!("{}\n{other}", download("https://127.0.0.1:1/thing")));
    place.write("thing", b"mine");
    let notes = |package| {
        let mut build = place.command(&["build", package, "--check", "--source", "thing=thing"]);
        String::from_utf8(build.args(["--lock", "my lock"]).output().unwrap().stderr).unwrap()
    };
    assert!(!notes("other").contains("not pinned"));
    let note = notes("thing");
    let (_, command) =
        note.lines().find_map(|line| line.split_once("run: calico-mesos-install")).expect(&note);
    place.sh(&format!("\"$1\" {command}"), &[system::TOOL]);
    assert!(!notes("thing").contains("not pinned"), "{command}");
}

#[test]
fn a_lock_of_a_later_version_is_refused_and_kept() {
    let place = Place::new(&download("https://127.0.0.1:1/thing"));
    let later = "format = 3\nfiles = []\n";
    place.write("data/specs/sources.lock", later.as_bytes());
    place.write("thing", b"mine");
    let refused = place.run("lock", &["--source", "thing=thing"]);
    assert_eq!(refused.status, 2);
    assert!(refused.stderr.contains("upgrade the tool"), "{}", refused.stderr);
    assert_eq!(place.lock(), later);
}

#[test]
fn what_is_there_is_locked_although_another_source_is_gone() {
    let server = Server::new();
    let url = server.put("/thing", Answer::File(b"first".to_vec(), "\"one\""));
    let gone = download(&format!("{}/gone", server.url)).replace("sources.thing", "sources.gone");
    let place = Place::new(&format!("{gone}\n{}", download(&url)));
    let locked = place.run("lock", &[]);
    assert_eq!(locked.status, 1);
    assert!(locked.stderr.contains("--source gone=FILE"), "{}", locked.stderr);
    assert!(place.lock().contains(&sha256(b"first")), "{}", place.lock());
}

#[test]
fn one_proxy_setting_reaches_every_program() {
    let image = "[packages.thing.sources.thing]\nkind = \"image\"\nimage = \"upstream.invalid/thing:1\"";
    let url = "https://upstream.invalid/thing";
    for source in [download(url), git_source(url, &"a".repeat(40)), image.to_owned()] {
        let verb = if source == image { "lock" } else { "fetch" };
        for name in ["https_proxy", "HTTPS_PROXY"] {
            let proxy = Server::new();
            proxy.put("upstream.invalid:443", Answer::Status("502 Bad Gateway"));
            let place = Place::new(&source);
            let mut command = place.command(&["sources", verb]);
            command.env(name, &proxy.url);
            assert!(networks::first_wait(command).0.contains("retrying"), "{name}: {source}");
            assert!(proxy.asked().contains(&"upstream.invalid:443".to_owned()), "{name}: {source}");
        }
    }
    let (proxy, server) = (Server::new(), Server::new());
    let url = format!("{}/thing", server.url);
    for source in [download(&url), git_source(&url, &"a".repeat(40))] {
        let (before, environment) =
            (server.asked(), [("http_proxy", &*proxy.url), ("no_proxy", "a.invalid,127.0.0.1")]);
        Place::new(&source).run_with(&environment, "fetch", &[]);
        assert!(proxy.asked().is_empty() && server.asked() != before, "{source}");
    }
}

#[test]
fn offline_means_that_nobody_is_asked() {
    let server = Server::new();
    let url = server.put("/thing", Answer::File(b"first".to_vec(), "\"one\""));
    let place = Place::new(&download(&url));
    let refused = place.run("fetch", &["--offline"]);
    assert_eq!(refused.status, 1);
    assert!(refused.stderr.contains("--offline"), "{}", refused.stderr);
    let refused = place.run("fetch", &["--offline", "--mirror", &server.url]);
    assert_eq!(refused.status, 2, "a mirror that may not be asked: {}", refused.stderr);
    place.write("given/thing", b"mine");
    for path in ["thing=given/thing", "thing=given"] {
        assert_eq!(place.run("fetch", &["--offline", "--source", path]).status, 0, "{path}");
    }
    assert_eq!(server.asked(), [""; 0]);
}

#[test]
fn names_stay_inside_the_directory_of_sources() {
    for (source, wrong) in [
        (download("https://example.org/a/.."), "has no valid file name"),
        (
            format!("{}\nfile = \"../../etc/passwd\"", download("https://example.org/a")),
            "has no valid file name",
        ),
        (download("file:///etc/passwd"), "is not a valid download URL"),
        (images::source("calico/node:v1", None), "is not a fully qualified image name"),
        (images::source("127.0.0.1:1/node", None), "is not a fully qualified image name"),
        (images::source("127.0.0.1:1/node:v1", Some("/a/../b")), "is not a valid path"),
        (images::source("127.0.0.1:1/node:v1", Some("/a b")), "has no valid file name"),
        (
            "[packages.thing.sources.\"../x\"]\nkind = \"folder\"\npath = \"lab\"".to_owned(),
            "is not a valid source name",
        ),
        (
            "[packages.thing.sources.x]\nkind = \"folder\"\npath = \"../lab\"".to_owned(),
            "is not inside the `specs` directory",
        ),
        (
            "[packages.thing.sources.x]\nkind = \"deb\"\npackages = [\"-o=x\"]\nversion_of = \"-o=x\""
                .to_owned(),
            "invalid package name",
        ),
    ] {
        let refused = Place::new(&source).run("fetch", &[]);
        assert_eq!(refused.status, 2, "{source}: {}", refused.stderr);
        assert!(refused.stderr.contains(wrong), "{source}: {}", refused.stderr);
    }
}

/// Creates a repository with a commit, and returns the commit.
fn repository(directory: &Utf8Path) -> String {
    let script = r#"
        set -eu
        export GIT_AUTHOR_NAME=a GIT_AUTHOR_EMAIL=a@a GIT_COMMITTER_NAME=a GIT_COMMITTER_EMAIL=a@a
        export GIT_CONFIG_GLOBAL=/dev/null GIT_COMMITTER_DATE=@1000000000 GIT_AUTHOR_DATE=@1000000000
        git init -q work
        cd work
        mkdir -p a vendor
        echo one >a/one
        ln -s a/one link
        printf '#!/bin/sh\n' >run
        chmod 755 run
        echo big >vendor/big.tar
        printf 'a/one export-ignore\n' >.gitattributes
        git add .
        git commit -q -m first
        cd ..
        git clone -q --bare work thing.git
        git -C thing.git rev-parse HEAD
    "#;
    let output = Command::new("sh").args(["-c", script]).current_dir(directory).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

fn git_source(url: &str, commit: &str) -> String {
    format!(
        "[packages.thing.sources.thing]\nkind = \"git\"\nurl = \"{url}\"\ncommit = \"{commit}\"\nexclude = [\"vendor\"]"
    )
}

/// The archive in the store, and the names of its files.
fn archive(place: &Place) -> (String, String) {
    let file = place.directory.join("store/git").read_dir_utf8().unwrap();
    let file =
        file.map(|entry| entry.unwrap().into_path()).find(|path| path.extension() == Some("tar")).unwrap();
    let listing =
        Command::new("tar").args(["--numeric-owner", "--utc", "-tvf", file.as_str()]).output().unwrap();
    (sha256(&fs_err::read(&file).unwrap()), String::from_utf8(listing.stdout).unwrap())
}

#[test]
fn a_commit_becomes_the_same_archive_everywhere() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = Utf8Path::from_path(temporary.path()).unwrap();
    let commit = repository(directory);
    let nowhere = git_source("https://127.0.0.1:1/thing", &commit);
    let bare = directory.join("thing.git");
    let mut digests = Vec::new();
    for (source, arguments) in [
        (nowhere.clone(), vec!["--offline".to_owned(), "--source".to_owned(), format!("thing={bare}")]),
        (
            nowhere.clone(),
            vec!["--offline".to_owned(), "--source".to_owned(), format!("thing={directory}/work")],
        ),
        (nowhere, vec!["--offline".to_owned(), "--mirror".to_owned(), directory.to_string()]),
        (git_source(bare.as_str(), &commit), Vec::new()),
    ] {
        let place = Place::new(&source);
        let arguments: Vec<_> = arguments.iter().map(String::as_str).collect();
        let fetched = place.run("fetch", &arguments);
        assert_eq!(fetched.status, 0, "{arguments:?}: {}", fetched.stderr);
        let (digest, listing) = archive(&place);
        insta::allow_duplicates! {
            insta::assert_snapshot!(listing, @"
            -rw-r--r-- 0/0              20 2001-09-09 01:46 thing-1/.gitattributes
            -rw-r--r-- 0/0               4 2001-09-09 01:46 thing-1/a/one
            lrwxrwxrwx 0/0               0 2001-09-09 01:46 thing-1/link -> a/one
            -rwxr-xr-x 0/0              10 2001-09-09 01:46 thing-1/run
            ");
        }
        digests.push(digest);
    }
    digests.dedup();
    assert_eq!(digests.len(), 1, "{digests:?}");
}

/// The configuration of a repository can name programs, which would run as the builder, possibly as root.
#[test]
fn no_program_of_a_given_repository_is_run() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = Utf8Path::from_path(temporary.path()).unwrap();
    repository(directory);
    let script = r#"
        set -eu
        printf '#!/bin/sh\necho "$0 $*" >>%s/ran\n' "$PWD" >program
        chmod 755 program
        cd work
        signed=$(git cat-file commit HEAD | sed '/^committer/a gpgsig -----BEGIN PGP SIGNATURE-----\n \n x\n -----END PGP SIGNATURE-----' |
            git hash-object -w -t commit --stdin)
        git config log.showSignature true
        git config uploadpack.packObjectsHook "$PWD/../program"
        for key in gpg.program core.fsmonitor core.pager core.sshCommand core.alternateRefsCommand diff.external; do
            git config "$key" "$PWD/../program"
        done
        git worktree add -q --detach ../beside "$signed"
        rm -f ../ran
        echo "$signed"
    "#;
    let output = Command::new("sh").args(["-c", script]).current_dir(directory).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let commit = String::from_utf8(output.stdout).unwrap().trim().to_owned();
    for given in ["work", "beside"] {
        let place = Place::new(&git_source("https://127.0.0.1:1/thing", &commit));
        let fetched = place.run("fetch", &["--offline", "--source", &format!("thing={directory}/{given}")]);
        assert_eq!(fetched.status, 0, "{}", fetched.stderr);
        assert!(archive(&place).1.contains("2001-09-09 01:46 thing-1/a/one"));
    }
    assert!(!directory.join("ran").exists(), "{}", fs_err::read_to_string(directory.join("ran")).unwrap());
}

#[test]
fn a_commit_that_is_not_there_is_told() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = Utf8Path::from_path(temporary.path()).unwrap();
    let commit = repository(directory);
    let missing = commit.replace(|c: char| c.is_ascii_digit(), "f");
    let bare = format!("thing={directory}/thing.git");
    let refused =
        Place::new(&git_source("https://127.0.0.1:1/thing", &missing)).run("fetch", &["--source", &bare]);
    assert_eq!(refused.status, 1);
    assert!(refused.stderr.contains(&format!("has no commit {missing}")), "{}", refused.stderr);

    let gone = format!("{}/thing", Server::new().url);
    let unreachable = Place::new(&git_source(&gone, &commit)).run("fetch", &[]);
    assert_eq!(unreachable.status, 1);
    let lines: Vec<_> = unreachable.stderr.lines().filter(|line| line.contains("cannot reach")).collect();
    assert_eq!(lines.len(), 1, "{}", unreachable.stderr);
}

/// `git` itself waits for any server, and keeps what it has received of a pack.
#[test]
fn a_mirror_of_commits_neither_stops_a_build_nor_fills_its_disk() {
    let server = Server::new();
    let slow = Answer::Endless(1, Duration::from_millis(100));
    server.put("/slow/thing.git/info/refs?service=git-upload-pack", slow);
    let gone = format!("{}/thing", Server::new().url);
    let place = Place::new(&git_source(&gone, &"a".repeat(40)));
    // Time passes faster, and a file without content takes the place of a long pack.
    let program = r#"#!/bin/sh
        [ -z "$GIT_HTTP_LOW_SPEED_TIME" ] || export GIT_HTTP_LOW_SPEED_TIME=1
        case "$*" in */endless/*) exec truncate -s 5G "${GIT_OBJECT_DIRECTORY:-.}/pack/tmp_pack" ;; esac
        PATH=${PATH#*:}
        exec git "$@"
    "#;
    place.write("programs/git", program.as_bytes());
    let git = place.directory.join("programs/git");
    assert!(Command::new("chmod").args(["0755", git.as_str()]).status().unwrap().success());
    place.write("store/git/thing.git/.tmpKilled/pack/tmp_pack", b"");
    for (mirror, part) in [("slow", "Operation too slow"), ("endless", "File too large")] {
        let mirror = format!("{}/{mirror}", server.url);
        let (line, _) = networks::first_wait(place.command(&["sources", "fetch", "--mirror", &mirror]));
        assert!(line.contains(part), "{line}");
    }
    let left = Command::new("find").args(["store", "-name", "tmp_*"]).current_dir(&place.directory).output();
    assert_eq!(String::from_utf8(left.unwrap().stdout).unwrap(), "");
}

/// A repository that lacks the content of a file is sufficient if the file is excluded.
#[test]
fn a_partial_copy_is_told_by_the_file_that_it_lacks() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = Utf8Path::from_path(temporary.path()).unwrap();
    let commit = repository(directory);
    let remove = r#"rm -f "work/.git/objects/$(git -C work rev-parse "$1:$2" | sed 's|^..|&/|')""#;
    let remove = |path: &str| {
        assert!(
            Command::new("sh")
                .args(["-c", remove, "sh", &commit, path])
                .current_dir(directory)
                .status()
                .unwrap()
                .success()
        );
    };
    let given = format!("thing={directory}/work");
    let source = git_source("https://127.0.0.1:1/thing", &commit);
    remove("vendor/big.tar");
    let fetched = Place::new(&source).run("fetch", &["--source", &given]);
    assert_eq!(fetched.status, 0, "{}", fetched.stderr);
    remove("a/one");
    let refused = Place::new(&source).run("fetch", &["--source", &given]);
    assert_eq!(refused.status, 1);
    assert!(
        refused.stderr.contains("the content of a/one (") && refused.stderr.contains(") is missing"),
        "{}",
        refused.stderr
    );
}

/// git does not compare what it reads from a folder with its name.
#[test]
fn no_object_of_a_given_repository_can_be_replaced() {
    let temporary = tempfile::tempdir().unwrap();
    let directory = Utf8Path::from_path(temporary.path()).unwrap();
    let commit = repository(directory);
    // Puts the second object at the place of the first, and prints the path of the first.
    let forge = r#"
        set -eu
        cd work
        export GIT_AUTHOR_NAME=b GIT_AUTHOR_EMAIL=b@b GIT_COMMITTER_NAME=b GIT_COMMITTER_EMAIL=b@b
        [ "$2" != other ] || set -- "$1" "$(git commit-tree -m other "$1^{tree}")"
        object() { git rev-parse "$1" | sed 's|^..|.git/objects/&/|'; }
        cp "$(object "$1")" ../kept
        cp -f "$(object "$2")" "$(object "$1")"
        object "$1"
    "#;
    let given = format!("thing={directory}/work");
    for (object, other, what) in [
        (format!("{commit}:a/one"), format!("{commit}:run"), "a/one"),
        (format!("{commit}:a"), format!("{commit}:vendor"), "/a"),
        (commit.clone(), "other".to_owned(), "the commit"),
    ] {
        let output = Command::new("sh")
            .args(["-c", forge, "sh", &object, &other])
            .current_dir(directory)
            .output()
            .unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let forged = directory.join("work").join(String::from_utf8(output.stdout).unwrap().trim());
        let refused =
            Place::new(&git_source("https://127.0.0.1:1/thing", &commit)).run("fetch", &["--source", &given]);
        assert_eq!(refused.status, 1, "{what}");
        assert!(
            refused.stderr.contains(&format!("the content of {what} ("))
                && refused.stderr.contains(") does not match its object ID"),
            "{}",
            refused.stderr
        );
        fs_err::remove_file(&forged).unwrap();
        fs_err::copy(directory.join("kept"), &forged).unwrap();
    }
}

#[test]
fn a_directory_or_an_archive_can_take_the_place_of_a_commit() {
    let place = Place::new(&git_source("https://127.0.0.1:1/thing", &"a".repeat(40)));
    place.write("folder/configure", b"#!/bin/sh\n");
    assert_eq!(place.run("fetch", &["--offline", "--source", "thing=folder"]).status, 0);
    for (top, status) in [("thing-1", 0), ("other", 1)] {
        place.write(&format!("{top}/file"), b"x");
        let archive = format!("{top}.tar.gz");
        assert!(
            Command::new("tar")
                .args(["-czf", &archive, top])
                .current_dir(&place.directory)
                .status()
                .unwrap()
                .success()
        );
        let given = place.run("fetch", &["--offline", "--source", &format!("thing={archive}")]);
        assert_eq!(given.status, status, "{}", given.stderr);
    }
    place.write("notes.txt", b"x");
    let refused = place.run("fetch", &["--source", "thing=notes.txt"]);
    assert!(
        refused.stderr.contains("is not a git repository, a directory or an archive"),
        "{}",
        refused.stderr
    );
}
