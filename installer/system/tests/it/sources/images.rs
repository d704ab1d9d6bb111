//! Images as sources, with the real skopeo and a real registry on the loopback interface.

use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};

use super::{Place, sha256};

/// A registry that ends with the test.
struct Registry {
    address: String,
    place: Place,
    process: Child,
}

/// Writes `$1.tar`: an image of two layers, the upper one compressed, whose file /app/thing contains `$1`.
const IMAGE: &str = r#"
    rm -rf lower upper image
    mkdir -p lower/app upper/app image
    echo lower | tee lower/app/thing >lower/app/removed
    printf %s "$1" >upper/app/a
    ln upper/app/a upper/app/thing
    touch upper/app/.wh.removed
    for layer in lower upper; do tar --sort=name -cf image/$layer.tar -C $layer .; done
    cd image
    digest() { sha256sum "$1" | cut -c-64; }
    printf '{"architecture":"amd64","os":"linux","config":{"Cmd":["/app/thing"]},"history":[{},{}],
        "rootfs":{"type":"layers","diff_ids":["sha256:%s","sha256:%s"]}}' "$(digest lower.tar)" "$(digest upper.tar)" >config.json
    gzip upper.tar
    echo '[{"Config":"config.json","Layers":["lower.tar","upper.tar.gz"]}]' >manifest.json
    tar -cf "../$1.tar" *
"#;

impl Place {
    /// Runs a script in the folder and returns its output.
    pub(super) fn sh(&self, script: &str, arguments: &[&str]) -> String {
        let mut sh = Command::new("sh");
        let output =
            sh.args(["-euc", script, "sh"]).args(arguments).current_dir(&self.directory).output().unwrap();
        assert!(output.status.success(), "{script}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    }

    /// Fetches the source, and returns its location and the path of its file.
    fn fetched(&self, more: &[&str]) -> (String, String) {
        let fetched = self.run("fetch", &[more, &["--json"]].concat());
        assert_eq!(fetched.status, 0, "{}{}", fetched.stdout, fetched.stderr);
        let line =
            fetched.stdout.lines().find(|line| line.contains("source-obtained")).expect(&fetched.stdout);
        let line: serde_json::Value = serde_json::from_str(line).unwrap();
        (line["how"].as_str().unwrap().to_owned(), line["files"][0]["path"].as_str().unwrap().to_owned())
    }

    fn locks(&self, more: &[&str]) {
        let locked = self.run("lock", more);
        assert_eq!(locked.status, 0, "{}", locked.stderr);
    }
}

impl Registry {
    fn new() -> Self {
        let place = Place::new("");
        let config = "version: 0.1\nlog: {accesslog: {disabled: true}}\nhttp: {addr: '127.0.0.1:0'}\n\
                      storage: {filesystem: {rootdirectory: registry}}\ncompatibility: {schema1: {enabled: true}}\n";
        place.write("config.yml", config.as_bytes());
        let mut command = Command::new("docker-registry");
        command.args(["serve", "config.yml"]).current_dir(&place.directory).stderr(Stdio::piped());
        let mut process = command.spawn().expect("the package docker-registry is installed");
        let mut lines = BufReader::new(process.stderr.take().unwrap()).lines().map(Result::unwrap);
        let address =
            lines.find_map(|line| Some(line.split_once("listening on ")?.1.split('"').next()?.to_owned()));
        std::thread::spawn(move || lines.count());
        Self { address: address.unwrap(), place, process }
    }

    /// Points the one tag to an image with this text, in a manifest of this format. Returns its name and digest.
    fn push(&self, text: &str, format: &str) -> (String, String) {
        let image = format!("{}/maker/thing:v1", self.address);
        self.place.sh(IMAGE, &[text]);
        let push = r#"skopeo copy -q --dest-tls-verify=false -f "$3" "docker-archive:$1.tar" "docker://$2"
            skopeo inspect --tls-verify=false --raw "docker://$2" >manifest
            [ "$3" != v2s1 ] || grep -q '"schemaVersion": *1' manifest
            skopeo manifest-digest manifest"#;
        let digest = self.place.sh(push, &[text, &image, format]);
        (image, digest.trim().replace("sha256:", ""))
    }
}

impl Drop for Registry {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

pub(crate) fn source(image: &str, path: Option<&str>) -> String {
    let path = path.map(|path| format!("path = \"{path}\"")).unwrap_or_default();
    format!("[packages.thing.sources.thing]\nkind = \"image\"\nimage = \"{image}\"\n{path}")
}

/// The text of /app/thing in an archive, as the script of hosts without Docker unpacks it.
fn unpacked(place: &Place, archive: &str) -> String {
    // The image's command is no program, so the script ends by naming it.
    let unpack = r#"/usr/bin/python3 -I "$1" "$2" root 2>&1 | grep -q '/app/thing cannot be started'
        [ ! -e root/image/app/removed ]; cat root/image/app/thing"#;
    place.sh(unpack, &[crate::run_image::PROGRAM, archive])
}

#[test]
fn an_image_is_pinned_by_its_manifest_wherever_its_tag_moves() {
    let registry = Registry::new();
    for format in ["v2s1", "v2s2", "oci"] {
        let (image, manifest) = registry.push("first", format);
        let place = Place::new(&source(&image, None));
        place.locks(&[]);
        let lock = place.lock();
        assert!(lock.contains(&format!("manifest = \"{manifest}\"")), "{format}: {lock}");
        assert_eq!(place.fetched(&["--offline"]).0, "store");
        assert_eq!(place.run("verify", &[]).status, 0);

        registry.push("second", format);
        // Another version of skopeo has written the lock.
        let recorded = place.sh("ls store/sha256; rm -r store", &[]);
        let lock = lock.replace(recorded.trim(), &sha256(b"other bytes"));
        place.write("data/specs/sources.lock", lock.as_bytes());
        assert_eq!(place.run("fetch", &["--offline"]).status, 1);
        let (how, archive) = place.fetched(&[]);
        assert_eq!((&*how, &*unpacked(&place, &archive)), ("upstream", "first"), "{format}");
        assert!(place.sh("tar -xOf \"$1\" manifest.json", &[&archive]).contains(&format!("[\"{image}\"]")));
        assert_eq!(place.fetched(&["--offline"]).0, "store");
        place.locks(&[]);
        assert_eq!(place.lock(), lock);
    }
}

#[test]
fn a_file_is_taken_from_an_image_its_archive_or_a_copy() {
    let registry = Registry::new();
    let (image, _) = registry.push("first", "v2s1");
    let place = Place::new(&source(&image, Some("/app/thing")));
    assert_eq!(place.run("verify", &[]).status, 1, "nothing says what it must be");
    place.locks(&[]);
    assert!(place.lock().contains(&sha256(b"first")), "{}", place.lock());
    let removed = Place::new(&source(&image, Some("/app/removed"))).run("lock", &[]);
    assert!(removed.stderr.contains("the image has no file /app/removed"), "{}", removed.stderr);
    let unknown = Place::new(&source(&image.replace(":v1", ":v2"), None)).run("lock", &[]);
    assert_eq!(unknown.status, 1);
    for part in ["manifest unknown", "thing-v2.tar: --source thing=FILE"] {
        assert!(unknown.stderr.contains(part), "{}", unknown.stderr);
    }

    drop(registry);
    for text in ["first", "second"] {
        place.sh(IMAGE, &[text]);
        place.write(&format!("{text}/thing"), text.as_bytes());
    }
    for (option, value) in [("--source", "thing=@.tar"), ("--source", "thing=@/thing"), ("--mirror", "@")] {
        place.sh("rm -r store", &[]);
        let refused = place.run("fetch", &["--offline", option, &value.replace('@', "second")]);
        assert!(refused.stderr.contains("does not match the pinned checksum"), "{value}: {}", refused.stderr);
        let (_, file) = place.fetched(&["--offline", option, &value.replace('@', "first")]);
        assert_eq!(place.sh("cat \"$1\"", &[&file]), "first");
    }
}

#[test]
fn a_saved_archive_and_its_record_of_format_1_stay_in_use() {
    let place = Place::new(&format!("{}file = \"old.tar\"", source("127.0.0.1:1/thing:v1", None)));
    let lock = format!("[\"given:old.tar\"]\nsha256 = \"{}\"\nsize = 5\n", sha256(b"PK..1"));
    place.write("data/specs/sources.lock", lock.as_bytes());
    place.write("images/old.tar", b"PK..1");
    assert_eq!(place.fetched(&["--mirror", "images"]).1, "images/old.tar");
    place.locks(&["--mirror", "images"]);
    place.write("images/old.tar", b"PK..2");
    for given in [["--mirror", "images"], ["--source", "thing=images/old.tar"]] {
        let refused = place.run("fetch", &given);
        assert!(
            refused.stderr.contains("does not match the checksum that was recorded when it was first used"),
            "{}",
            refused.stderr
        );
        assert!(refused.stderr.contains("specs/sources.lock."), "{}", refused.stderr);
    }
    assert_eq!(place.lock(), lock);
}

#[test]
fn a_mirror_cannot_replace_an_image_that_is_locked() {
    let registry = Registry::new();
    let place = Place::new(&source(&registry.push("first", "v2s2").0, None));
    place.locks(&[]);
    place.sh("mkdir right; mv store/sha256/* right/thing-v1.tar", &[]);
    place.write("wrong/thing-v1.tar", b"PK other");
    let refused = place.run("fetch", &["--offline", "--mirror", "wrong"]);
    assert!(refused.stderr.contains("does not match the pinned checksum"), "{}", refused.stderr);
    assert_eq!(place.fetched(&["--offline", "--mirror", "wrong", "--mirror", "right"]).0, "mirror");
    assert_eq!(place.fetched(&["--source", "thing=wrong/thing-v1.tar"]).0, "local");
    assert!(place.lock().contains("given:thing-v1.tar"), "{}", place.lock());
}

#[test]
fn the_archive_of_another_image_is_not_locked() {
    let place = Place::new(&source("127.0.0.1:1/maker/thing:v1", None));
    let save =
        r#"printf '[{"RepoTags":["%s"],"Layers":[]}]' "$1" >manifest.json; tar -cf saved.tar manifest.json"#;
    place.sh(save, &["maker/other:v1"]);
    for verb in ["lock", "fetch"] {
        let rejected = place.run(verb, &["--source", "thing=saved.tar"]);
        assert!(rejected.stderr.contains("contains maker/other:v1, not"), "{}", rejected.stderr);
        assert!(rejected.status != 0 && !place.directory.join("data/specs/sources.lock").exists());
    }
    place.sh(save, &["maker/thing:v1"]);
    place.locks(&["--source", "thing=saved.tar"]);
}
