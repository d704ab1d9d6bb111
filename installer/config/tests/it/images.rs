//! The scripts that provide images to Docker and tell their digests, with a stand-in that records its arguments.

use std::process::Command;

use tempfile::TempDir;

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../templates/docker-images");

/// Keeps images as lines of name and digest. As with Docker, an image that was pulled by its digest has no tag, and a tag names
/// one image.
const DOCKER: &str = r#"#!/bin/sh
for last; do :; done
put() { sed -i "\|^$1 |d" known; echo "$1 $2" >>known; }
case $1 in
pull)
    echo "pull $2" >>said
    digest=$(cat registry)
    case $2 in *@*) digest=${2#*@} ;; esac
    name=${2%%@*}
    put "${name%:v1}@$digest" "$digest"
    case $2 in *@*) ;; *) put "$2" "$digest" ;; esac
    ;;
create)
    echo create >>said
    [ ! -s refusals ] || { head -n 1 refusals >&2; sed -i 1d refusals; exit 1; }
    ;;
rm) echo "$*" >>said ;;
load)
    echo load >>said
    put "$(tar -xOf "$last" manifest.json | sed 's/.*"RepoTags":\["\([^"]*\)".*/\1/')" '<none>'
    ;;
tag) echo "tag $2 $3" >>said; put "$3" "${2#*@}" ;;
images)
    case $2 in
    -q) grep -q -- "^$last " known && echo sha256:id ;;
    --digests) echo "REPOSITORY TAG DIGEST ID"; sed -n "s|^$last:\([^ ]*\) \(.*\)|$last  \1  \2  0123  now|p" known ;;
    esac
    ;;
esac
exit 0
"#;

/// A host with Docker and a registry.
struct Host(TempDir);

impl Host {
    fn new() -> Self {
        let host = Self(tempfile::tempdir().unwrap());
        fs_err::write(host.0.path().join("docker"), DOCKER).unwrap();
        fs_err::write(host.0.path().join("said"), "").unwrap();
        assert!(
            Command::new("chmod").arg("+x").arg(host.0.path().join("docker")).status().unwrap().success()
        );
        for name in ["ensure-image", "free-name", "image-digest"] {
            fs_err::copy(format!("{SCRIPTS}/{name}"), host.0.path().join(name)).unwrap();
            assert!(
                Command::new("chmod").arg("+x").arg(host.0.path().join(name)).status().unwrap().success()
            );
        }
        fs_err::copy(format!("{SCRIPTS}/../lib/json.sh"), host.0.path().join("json.sh")).unwrap();
        host.lose_images();
        host.registry('0');
        host
    }

    fn lose_images(&self) {
        fs_err::write(self.0.path().join("known"), "").unwrap();
    }

    /// Moves all tags to an image whose digest consists of this digit.
    fn registry(&self, digit: char) {
        fs_err::write(self.0.path().join("registry"), digest(digit)).unwrap();
    }

    /// Installs the archive of an image that was saved under `name`.
    fn archive(&self, name: &str) {
        let manifest = format!(r#"[{{"Config":"id.json","RepoTags":["{name}"],"Layers":[]}}]"#);
        fs_err::write(self.0.path().join("manifest.json"), manifest).unwrap();
        let mut tar = Command::new("tar");
        assert!(
            tar.args(["-cf", "archive", "manifest.json"]).current_dir(&self.0).status().unwrap().success()
        );
    }

    fn run(&self, program: &str, arguments: &[&str]) -> String {
        let directory = self.0.path();
        let search = format!("{}:{}", directory.display(), std::env::var("PATH").unwrap());
        let mut command = Command::new(directory.join(program));
        command
            .args(arguments)
            .current_dir(directory)
            .env("PATH", &search)
            .env("IMAGE_RECORDS", directory.join("records"));
        let output = command.output().unwrap();
        assert!(
            output.status.success(),
            "{program} {arguments:?}: {}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8(output.stdout).unwrap().trim().to_owned()
    }

    /// Provides an image as a unit does before it starts, and returns the calls that change Docker's images.
    fn ensure(&self, image: &str) -> String {
        fs_err::write(self.0.path().join("said"), "").unwrap();
        self.run("ensure-image", &["archive", image]);
        fs_err::read_to_string(self.0.path().join("said")).unwrap()
    }

    fn digest(&self, image: &str) -> String {
        self.run("image-digest", &[image])
    }
}

fn digest(digit: char) -> String {
    format!("sha256:{}", digit.to_string().repeat(64))
}

#[test]
fn a_name_is_free_only_once_a_container_could_have_it() {
    let host = Host::new();
    let conflict = "Conflict. The container name \"/node\" is already in use by container \"bc23\".\n";
    fs_err::write(host.0.path().join("refusals"), conflict.repeat(2)).unwrap();
    host.run("free-name", &["node", "calico/node:v1"]);
    let said = fs_err::read_to_string(host.0.path().join("said")).unwrap();
    assert_eq!(said, "create\nrm -f node\ncreate\nrm -f node\ncreate\nrm -v node\n");
}

#[test]
fn a_tag_that_was_moved_is_not_followed() {
    let (host, name) = (Host::new(), "registry.example:5000/calico/node");
    let (image, first) = (format!("{name}:v1"), digest('0'));
    assert_eq!(host.digest(&image), "");
    assert_eq!(host.ensure(&image), format!("pull {image}\n"));
    assert_eq!(host.digest(&image), first);
    assert_eq!(host.ensure(&image), "");

    // The host loses its images, and the registry has another one under the same tag.
    host.registry('1');
    host.lose_images();
    assert_eq!(host.ensure(&image), format!("pull {name}@{first}\ntag {name}@{first} {image}\n"));

    // Another program follows the tag: both digests are told, and the next start returns to the first.
    host.run("docker", &["pull", &image]);
    assert_eq!(host.digest(&image), format!("{} {first}", digest('1')));
    assert_eq!(host.ensure(&image), format!("tag {name}@{first} {image}\n"));
    assert_eq!(host.digest(&image), first);
}

#[test]
fn an_image_can_be_written_with_its_digest() {
    let pinned = digest('a');
    for name in ["calico/node", "calico/node:v1"] {
        let (host, image) = (Host::new(), format!("{name}@{pinned}"));
        host.ensure("calico/node:v1");
        assert_eq!(host.digest(&image), digest('0'), "the plan names the image that is replaced");
        assert_eq!(host.ensure(&image), format!("pull calico/node@{pinned}\n"));
        assert_eq!(host.digest(&image), pinned);
        assert_eq!(host.ensure(&image), "");
    }
}

#[test]
fn an_archive_from_another_registry_serves_the_image_of_the_same_name() {
    let (image, copy) = ("calico/node:v1", "registry.example:5000/hub/calico/node:v1");
    let host = Host::new();
    host.archive(copy);
    assert_eq!(host.ensure(image), format!("load\ntag sha256:id {image}\n"));
    assert_eq!(host.ensure(image), "");
    assert_eq!(host.ensure(copy), "");
    for other in ["calico/node:v2", "lico/node:v1", "other.example/calico/node:v1"] {
        assert_eq!(host.ensure(other), format!("load\npull {other}\n"));
    }
}
