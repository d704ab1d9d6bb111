//! A Docker image in the Mesos containerizer, on agents without Docker, as `docs/containerizers.md` shows it.

use std::io::{BufRead as _, BufReader};
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use crate::harness::Lab;
use testkit::page::{Block, Page, Shown};

/// Makes `source.tar` of this machine's busybox. It takes the place of Docker Hub, which tests do not contact.
const MAKE_IMAGE: &str = r#"
mkdir -p image/bin image/etc
cp /usr/bin/busybox image/bin/
for program in cat echo id ip nc sh; do ln -s busybox image/bin/$program; done
ln -s /bin/sh image/cmd
printf 'root:x:0:0::/:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n' > image/etc/passwd
echo 'only in the image' > image/etc/marker
SOURCE_DATE_EPOCH=0 /usr/bin/python3 "$1/specs/files/make-image" image busybox:1.36 source.tar
ln -s "$1/docs" docs
"#;

/// The server's address on the page.
const SHOWN_ADDRESS: &str = "192.168.0.0";

/// The example framework in the background. Its task ends with it.
struct Server(Child);

impl Server {
    fn start(command: &str, directory: &Path) -> Self {
        let mut shell = Command::new("sh");
        shell.arg("-c").arg(format!("exec {command}")).current_dir(directory);
        Self(shell.stdin(Stdio::null()).stdout(Stdio::piped()).spawn().unwrap())
    }

    /// What it prints up to the first state of its task.
    fn first_lines(&mut self) -> String {
        let mut output = BufReader::new(self.0.stdout.as_mut().unwrap());
        let mut said = String::new();
        while !said.contains("TASK_") {
            assert_ne!(output.read_line(&mut said).unwrap(), 0, "the framework ended: {said}");
        }
        said
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Installs the lab's inventory with the page's changes. Marathon is left out, since it cannot request such tasks.
fn cluster(page: &Page) -> Lab {
    let mut lab = Lab::up("unified-image", 1, 2).without_marathon();
    let block = page.blocks.iter().find(|block| block.kind == "toml").unwrap();
    let changes: toml::Table = block.text.parse().unwrap();
    for (table, keys) in &changes {
        for (key, value) in keys.as_table().unwrap() {
            lab.set(table, key, value.clone());
        }
    }
    lab.apply().exit(0);
    lab
}

/// The commands of a block, with the lab's addresses and keys, and with the local image.
fn commands(lab: &Lab, block: &Block) -> Vec<Shown> {
    let master = lab.address(101);
    let (network, _) = master.rsplit_once('.').unwrap();
    let ssh = "ssh -F none -i lab/id_ed25519 -oIdentitiesOnly=yes -oUserKnownHostsFile=lab/known_hosts ";
    let mut commands: Vec<Shown> = block.shown().iter().map(|shown| shown.in_network(network)).collect();
    for shown in &mut commands {
        shown.command = shown
            .command
            .replace("docker://docker.io/library/busybox:1.36", "docker-archive:source.tar")
            .replace("ssh ", ssh);
        assert!(!shown.command.contains("docker://"), "the page names another image: {}", shown.command);
    }
    commands
}

pub(super) fn a_task_runs_from_an_image_and_obeys_its_net_group() {
    let page = Page::read(Path::new("docs/containerizers.md")).section("docker-images-without-docker");
    let blocks: Vec<&Block> = page.blocks.iter().filter(|block| block.kind == "console").collect();
    let [archive, serve, connect] = blocks[..] else { panic!("the page has other blocks: {blocks:?}") };
    let lab = cluster(&page);
    for agent in ["agent-1", "agent-2"] {
        lab.on(agent, "! command -v docker && ! command -v dockerd && test ! -e /etc/marker");
    }

    let directory = lab.path("").into_std_path_buf();
    let mut make = Command::new("sh");
    make.args(["-ec", MAKE_IMAGE, "sh"]).arg(testkit::page::root()).current_dir(&directory);
    assert!(make.status().unwrap().success());
    for shown in commands(&lab, archive) {
        testkit::page::run(&page, archive, &shown, &directory, &directory);
    }

    let start = commands(&lab, serve).remove(0);
    let mut server = Server::start(&start.command, &directory);
    let said = server.first_lines();
    let address = said.split_whitespace().last().unwrap();
    assert_eq!(said, start.output.unwrap().replace(SHOWN_ADDRESS, address));
    assert!(
        matches!(address.parse::<Ipv4Addr>().unwrap().octets(), [192, 168, ..]),
        "not in the pool: {address}"
    );
    let has_route = format!("ip route show {address}/32 | grep ' dev cali'");
    lab.eventually_on("agent-1", "Felix routes to the task", &has_route);

    // The task's process has the image as its root, and the address that Mesos reported.
    let process = lab.eventually_on("agent-1", "the server runs", "pgrep -n -u 65534 -f '^nc -ll'");
    assert_eq!(lab.on("agent-1", &format!("cat /proc/{process}/root/etc/marker")), "only in the image");
    lab.on("agent-1", &format!("nsenter -t {process} -n ip -4 address show eth0 | grep -F ' {address}/'"));
    lab.on(
        "agent-1",
        "test -s /var/lib/mesos/store/docker/storedImages && test ! -e /tmp/mesos/store/docker",
    );

    let route = format!("ip route get {address} | grep -F 'via {} '", lab.address(102));
    lab.eventually_on("agent-2", "BIRD has learnt the route", &route);
    let mut clients = commands(&lab, connect);
    for shown in &mut clients {
        shown.command = shown.command.replace(SHOWN_ADDRESS, address);
    }
    let [allowed, denied] = &clients[..] else { panic!("the page has other clients: {clients:?}") };
    assert_eq!((allowed.status, denied.status), (0, 1));
    // The last connection shows that the denied one did not fail for lack of a server.
    for shown in [allowed, denied, allowed] {
        testkit::page::run(&page, connect, shown, &directory, &directory);
    }

    drop(server);
    let is_gone = format!("! {has_route} && test -z \"$(ls /var/lib/mesos/provisioner/containers)\"");
    lab.eventually_on("agent-1", "the task's route and file system are removed", &is_gone);
    lab.run("verify", &[]).exit(0);
}
