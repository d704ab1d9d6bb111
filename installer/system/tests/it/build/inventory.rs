//! `--inventory`: only the packages and sources that a cluster uses.

use crate::build::tool::{self, Data, Tool};
use system::web_server::Server;

#[test]
fn the_inventory_of_init_selects_what_its_hosts_install() {
    let tool = Tool::new();
    let init = tool.run("init").ended(0).stdout;
    let sources = |inventory: &str| {
        tool::write(&tool.directory.join("inventory.toml"), inventory);
        let events = tool.run("sources list --inventory inventory.toml --json").ended(0).events();
        events.iter().filter_map(|event| event["name"].as_str()).collect::<Vec<_>>().join(" ")
    };
    let used = "calico-mesos calico-node-image calicoctl etcd marathon mesos mesos-dns net-modules \
                task-address-hook zookeeper";
    let with_docker = format!("calico-libnetwork-image {}", used.replace("etcd", "docker etcd"));
    assert_eq!(sources(&init), with_docker);
    let init = init.replace("[\"mesos\", \"docker\"]", "[\"mesos\"]");
    assert_eq!(sources(&init), used);
    let provided = format!("{init}\n[packages]\nprovided = [\"etcd\"]\n");
    assert_eq!(sources(&provided), used.replace("etcd ", ""));
    tool.run("build --inventory inventory.toml --release lab").ended(2).says(&["uses release 0.28"]);
    let unlocked = tool.run("build --release 0.28 --offline etcd").ended(2);
    unlocked
        .says(&["neither the release nor the lock file has a checksum", "sources lock --release 0.28 etcd"]);
}

#[test]
fn a_missing_source_stops_the_build_only_if_the_hosts_need_it() {
    let data = Data::new();
    let tool = Tool::with_data(&data);
    let gone = format!(
        "[packages.gone]\nversion = \"1\"\nsources.gone = {{ kind = \"download\", url = \"{}/gone.tgz\" }}\n",
        Server::new().url
    );
    data.write("releases/tiny.toml", &format!("{}{gone}", Data::RELEASE));
    // Packages are built before the machines and their keys exist.
    let inventory = "[cluster]\nname = \"c\"\nrelease = \"tiny\"\ncontainerizers = [\"mesos\"]\n\
                     [ssh]\nidentity_file = \"not-made-yet\"\n\
                     [[hosts]]\nname = \"h\"\naddress = \"192.0.2.1\"\nroles = [\"one\"]\n";
    tool::write(&tool.directory.join("i.toml"), inventory);
    let role = |keys: &str| {
        tool::write(&data.directory.join("roles/one.toml"), &format!("description = \"d\"\n{keys}\n"))
    };

    role("packages = [\"top\"]\noptional_packages = [\"gone\"]");
    tool.run("sources lock --inventory i.toml").ended(1);
    let stopped = tool.run("build --inventory i.toml --json").ended(2);
    stopped.says(&["--source gone=FILE"]);
    assert!(stopped.names("package-started").is_empty(), "{}", stopped.stdout);

    role("");
    tool.run("build --inventory i.toml").ended(2).says(&["use no packages"]);
    role("packages = [\"other\"]");
    tool.run("build --inventory i.toml").ended(2).says(&["need `other`"]);

    role("packages = [\"top-devel\"]");
    for verb in ["lock", "fetch", "verify"] {
        tool.run(&format!("sources {verb} --inventory i.toml")).ended(0);
    }
    assert_eq!(tool.run("build --inventory i.toml --json").ended(0).names("package-built"), ["base", "top"]);
}
