//! The Docker containerizer with Calico, and the change to both containerizers.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::harness::Lab;
use crate::workload::ask_marathon;
use testkit::eventually::{LIMIT, eventually, so};

const AGENTS: [&str; 2] = ["agent-1", "agent-2"];
const DOCKER_UNITS: [&str; 4] = ["docker", "calico", "calico-libnetwork", "mesos-slave"];
const CALICO: &str = "/v2/keys/calico/v1";

#[test]
fn docker_alone_then_both_containerizers() {
    let mut lab = Lab::up("docker", 1, 2);
    lab.set("vars", "mesos_master_flags", toml::toml! { zk_session_timeout = "40secs" });
    lab.set("cluster", "containerizers", vec!["docker".to_owned()]);
    lab.set("vars", "calico_profiles", vec!["public".to_owned()]);
    lab.set("vars", "docker_options", vec!["--live-restore".to_owned()]);
    // Each accepted character at the beginning, in the middle and at the end of a value.
    let accepted = ('!'..='~').chain(['é']).filter(|c| !"\"'$`\\".contains(*c));
    let values: BTreeMap<String, String> =
        accepted.map(|c| (format!("V{}", u32::from(c)), format!("{c} {c}a{c}"))).collect();
    lab.set("vars", "calico_node_environment", values.clone());
    docker_alone(&lab);
    a_hung_docker_is_named(&lab);
    lab.on("agent-1", "systemctl stop docker && systemctl start docker");
    lab.eventually_on(
        "agent-1",
        "Calico after Docker",
        "systemctl is-active calico && systemctl is-active calico-libnetwork && docker top calico-node",
    );
    let read = lab.on("agent-1", "docker inspect -f '{{range .Config.Env}}{{println .}}{{end}}' calico-node");
    for (name, value) in values {
        assert!(read.lines().any(|line| line == format!("{name}={value}")), "{value}: {read}");
    }
    an_image_whose_tag_moves(&mut lab);
    let ids = identities(&lab);
    both(&mut lab);
    assert_eq!(identities(&lab), ids, "agents keep their identity");
    a_pool_changed_by_hand_and_in_the_inventory(&mut lab);
    assert_eq!(identities(&lab), ids, "a pool is nothing to an agent");
    another_attribute(&mut lab, &ids);
    a_restart_of_docker_ends_only_its_own_tasks(&mut lab);
    lab.run("verify", &[]).exit(0);
    containers_outside_mesos_run_again_or_fail_the_host(&mut lab);
}

fn a_hung_docker_is_named(lab: &Lab) {
    let signal = |name: &str| lab.on("agent-2", &format!("systemctl kill --kill-who=main -s {name} docker"));
    signal("STOP");
    let run = lab.run("status", &["--limit", "agent-2"]);
    signal("CONT");
    let services = run.host("agent-2")["services"].as_array().unwrap();
    let docker = services.iter().find(|it| it["name"] == "docker.service").unwrap();
    assert!(docker["problem"].to_string().contains("does not respond"), "{run}");
    let mut others = services.iter().filter(|it| it["healthy"] == false && *it != docker);
    assert!(others.all(|it| it["problem"].to_string().contains("Docker")), "{run}");
}

fn containers_outside_mesos_run_again_or_fail_the_host(lab: &mut Lab) {
    lab.on(
        "agent-1",
        r#"set -e; image=$(docker inspect -f '{{.Config.Image}}' calico-node)
        run() { docker run -d --stop-timeout 1 --entrypoint /bin/sh "${@:2}" $image -c "$1 exec sleep 3600"; }
        run '' --name db
        run '' --name linked --restart always --link db
        run 'trap "" HUP;' --name reloaded --restart unless-stopped && docker kill -s HUP reloaded
        run '[ ! -e /pid ] || exit 1; : >/pid;' --name server"#,
    );
    set_vars(lab, "agent-1", toml::toml! { docker_options = ["--debug"] });
    let run = lab.run("apply", &["--yes", "--limit", "agent-1"]).exit(1);
    assert!(run.error("agent-1").contains("the container server exited with status 1"), "{run}");
    assert_eq!(
        lab.on("agent-1", "docker inspect -f '{{.State.Running}}' db linked reloaded | xargs"),
        "true true true"
    );
    lab.on("agent-1", "docker rm server");
    lab.apply().exit(0);
}

/// The ids of the active agents, by name.
fn identities(lab: &Lab) -> Vec<(String, String)> {
    let state: Value = serde_json::from_str(&lab.http("master-1", 5050, "/state")).unwrap();
    let text = |agent: &Value, key: &str| agent[key].as_str().unwrap().to_owned();
    let active = state["slaves"].as_array().unwrap().iter().filter(|agent| agent["active"] == true);
    let mut ids: Vec<_> = active.map(|agent| (text(agent, "hostname"), text(agent, "id"))).collect();
    ids.sort();
    ids
}

/// The data about the pool in etcd.
fn pool(lab: &Lab) -> Value {
    let answer = lab.etcd("master-1", &format!("{CALICO}/ipam/v4/pool/192.168.0.0-16"));
    serde_json::from_str(answer["node"]["value"].as_str().unwrap_or("null")).unwrap()
}

fn docker_alone(lab: &Lab) {
    let run = lab.apply().exit(0);
    assert_eq!(run.totals(), [3, 0, 0, 0, 0], "{run}");
    // One host applies the settings of the whole cluster.
    assert!(run.planned("agent-1").iter().any(|step| step == "set calico.service"), "{run}");
    let is_of_cluster = |step: &String| step.starts_with("set ") && step != "set cluster-firewall.service";
    assert!(!run.planned("agent-2").iter().any(is_of_cluster), "{run}");
    for agent in AGENTS {
        lab.assert_runs(agent, &DOCKER_UNITS, &["docker", "mesos", "calicoctl", "calico-node-image"]);
        lab.on(agent, "! rpm -q net-modules");
        assert_eq!(lab.on(agent, "cat /etc/mesos-slave/containerizers"), "mesos,docker");
        let info = lab.on(agent, "docker info 2>/dev/null");
        assert!(info.contains("Cluster Store: etcd://127.0.0.1:379"), "{info}");
        let names = lab.on(agent, "docker ps --format '{{.Names}}' | sort | xargs");
        assert_eq!(names, "calico-libnetwork calico-node");
        assert!(lab.on(agent, "docker logs calico-node").contains("Calico node started successfully"));
    }
    assert_eq!(pool(lab), json!({"cidr": "192.168.0.0/16"}));
    lab.on("agent-2", &format!("curl -sSf http://127.0.0.1:379{CALICO}/policy/profile/public/rules"));
    // A network that is created on one host exists on all.
    lab.on("agent-1", "docker network create --driver calico --ipam-driver calico databases");
    assert!(lab.on("agent-2", "docker network ls").contains("databases"));
    lab.run("verify", &[]).exit(0);
}

/// A registry with two images of the driver. `/run/tag` names the one that has the tag.
const REGISTRY: &str = r#"cat >/root/registry.py <<'END'
import hashlib, http.server, json, tarfile

archive = tarfile.open("/usr/share/calico-mesos-install/images/calico-libnetwork.tar")
blobs, manifests = {}, {}

def read(end):
    return archive.extractfile(next(name for name in archive.getnames() if name.endswith(end))).read()

def put(data, kind):
    digest = "sha256:" + hashlib.sha256(data).hexdigest()
    blobs[digest] = data
    return {"mediaType": "application/vnd.docker." + kind, "size": len(data), "digest": digest}

[image] = json.loads(read("manifest.json"))
layers = [put(read(layer), "image.rootfs.diff.tar.gzip") for layer in image["Layers"]]
for name in ["one", "two"]:
    config = json.loads(read(image["Config"])) | {"author": name}
    config = put(json.dumps(config).encode(), "container.image.v1+json")
    kind = "distribution.manifest.v2+json"
    manifest = {"schemaVersion": 2, "mediaType": "application/vnd.docker." + kind, "config": config, "layers": layers}
    manifests[name] = put(json.dumps(manifest).encode(), kind)

class Registry(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        digest = self.path.split("/")[-1]
        if digest == "v1":
            digest = manifests[open("/run/tag").read().strip()]["digest"]
        kinds = {manifest["digest"]: manifest["mediaType"] for manifest in manifests.values()}
        data = blobs.get(digest, b"")
        self.send_response(200 if data or self.path == "/v2/" else 404)
        self.send_header("Content-Type", kinds.get(digest, "application/octet-stream"))
        self.send_header("Docker-Content-Digest", digest)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        if self.command == "GET":
            self.wfile.write(data)

    do_HEAD = do_GET

http.server.ThreadingHTTPServer(("127.0.0.1", 5000), Registry).serve_forever()
END
echo one >/run/tag && systemd-run -q --unit=registry python3 /root/registry.py"#;

fn set_vars(lab: &mut Lab, name: &str, vars: toml::Table) {
    let mut hosts = lab.inventory["hosts"].as_array().unwrap().clone();
    let host = hosts.iter_mut().find(|host| host["name"].as_str() == Some(name)).unwrap();
    host.as_table_mut().unwrap().insert("vars".to_owned(), vars.into());
    lab.set_hosts(hosts);
}

fn an_image_whose_tag_moves(lab: &mut Lab) {
    let image = "127.0.0.1:5000/driver:v1";
    lab.on("agent-1", REGISTRY);
    lab.eventually_on("agent-1", "the registry", "curl -sSf http://127.0.0.1:5000/v2/");
    set_vars(lab, "agent-1", toml::toml! { calico_libnetwork_image = image });
    assert_eq!(lab.apply().exit(0).totals(), [1, 2, 0, 0, 0]);

    // The registry moves the tag, and somebody pulls it: the plan names both images, and the first one comes back.
    let digest = format!("/usr/local/libexec/calico-mesos-install/image-digest {image}");
    let first = lab.on("agent-1", &digest);
    lab.on("agent-1", &format!("echo two >/run/tag && docker pull -q {image}"));
    let both = lab.on("agent-1", &digest);
    let (second, recorded) = both.split_once(' ').unwrap();
    assert!(second != first && recorded == first, "{both}");
    let plan = lab.run("plan", &["--detailed-exitcode"]).exit(3);
    let change = format!("its image {image} changes from {second} to {first}");
    let shown =
        plan.events.iter().find(|event| event["type"] == "plan" && event["host"] == "agent-1").unwrap();
    assert!(shown["steps"].to_string().contains(&change), "{shown}");
    assert_eq!(lab.apply().exit(0).totals(), [1, 2, 0, 0, 0]);
    assert_eq!(lab.on("agent-1", &digest), first);
}

fn both(lab: &mut Lab) {
    let master = lab.started("master-1", "mesos-master");
    let docker = AGENTS.map(|agent| lab.started(agent, "docker"));
    lab.set("cluster", "containerizers", vec!["mesos".to_owned(), "docker".to_owned()]);
    let run = lab.apply().exit(0);
    assert_eq!(run.totals(), [3, 0, 0, 0, 0], "{run}");
    let admits_agents = |step: &String| step.contains("firewall") || step == "set etcd.service";
    let of_master = run.planned("master-1");
    assert!(of_master.iter().all(admits_agents), "the master only admits the new role: {of_master:?}");
    let began = AGENTS.map(|agent| run.restart(agent, "mesos-slave.service"));
    let (first, later) = if began[0] < began[1] { ("agent-1", began[1]) } else { ("agent-2", began[0]) };
    assert!(run.position("step-finished", first, "wait for mesos-slave.service") < later, "{run}");
    assert_eq!(lab.started("master-1", "mesos-master"), master);
    assert_eq!(AGENTS.map(|agent| lab.started(agent, "docker")), docker, "Docker goes on");
    for agent in AGENTS {
        lab.assert_runs(agent, &DOCKER_UNITS, &["docker", "mesos", "net-modules", "calico-mesos"]);
        lab.on(agent, "grep -q NetworkIsolator /etc/mesos-slave/isolation");
    }
}

fn a_pool_changed_by_hand_and_in_the_inventory(lab: &mut Lab) {
    lab.on(
        "agent-2",
        "export $(grep ^ETCD_ /etc/sysconfig/calico); calicoctl pool add 192.168.0.0/16 --nat-outgoing",
    );
    let plan = lab.run("plan", &["--detailed-exitcode"]).exit(3);
    assert_eq!(plan.planned("agent-1"), ["set calico.service"]);
    assert!(plan.planned("agent-2").is_empty() && plan.planned("master-1").is_empty(), "{plan}");
    let shown = plan.events.iter().find(|event| event["type"] == "plan" && event["host"] == "agent-1");
    let step = &shown.unwrap()["steps"][0];
    assert_eq!(step["reason"], "it is `192.168.0.0/16 nat-outgoing`");

    // Nodes read the options of a pool at their start, so they restart after these are set.
    lab.set("vars", "ip_pool_ipip", true);
    let run = lab.apply().exit(0);
    assert_eq!(run.totals(), [2, 1, 0, 0, 0], "{run}");
    let set = run.position("step-finished", "agent-1", "set ip-pool");
    for agent in AGENTS {
        assert!(set < run.position("step-started", agent, "restart"), "{run}");
    }
    assert_eq!(pool(lab), json!({"cidr": "192.168.0.0/16", "ipip": "tunl0"}));
    lab.run("plan", &["--detailed-exitcode"]).exit(0);
}

fn another_attribute(lab: &mut Lab, before: &[(String, String)]) {
    let name = lab.inventory["cluster"]["name"].clone();
    let hosts = lab.inventory["hosts"].as_array_mut().unwrap();
    for host in hosts.iter_mut().filter(|host| host["roles"][0].as_str() == Some("agent")) {
        host.as_table_mut().unwrap().insert("attributes".to_owned(), toml::toml! { rack = "a" }.into());
    }
    lab.set("cluster", "name", name);
    let run = lab.apply().exit(0);
    for agent in AGENTS {
        assert_eq!(run.planned(agent)[0], "remove-file /var/lib/mesos/meta/slaves/latest");
    }
    let after = identities(lab);
    assert!(
        after.iter().zip(before).all(|(after, before)| after.0 == before.0 && after.1 != before.1),
        "{after:?}"
    );
}

/// With live-restore a container outlives Docker, but `docker run`, which its executor follows, does not.
fn a_restart_of_docker_ends_only_its_own_tasks(lab: &mut Lab) {
    assert_eq!(lab.on("agent-2", "docker info -f '{{.LiveRestoreEnabled}}'"), "true");
    let image = lab.on("agent-2", "docker inspect -f '{{.Config.Image}}' calico-node");
    let docker = json!({"image": image, "parameters": [{"key": "entrypoint", "value": "/bin/sleep"}]});
    for (name, container) in [("plain", Value::Null), ("docker", json!({"type": "DOCKER", "docker": docker}))]
    {
        let args = &["sleep", "3600"][usize::from(!container.is_null())..];
        let here = [["hostname", "CLUSTER", "agent-2"]];
        let app = json!({"args": args, "container": container, "cpus": 0.1, "mem": 64, "constraints": here});
        lab.on("master-1", &format!("{} -X PUT -d '{app}'", ask_marathon(&format!("/v2/apps/{name}"))));
    }
    let running = |lab: &Lab| {
        let state: Value = serde_json::from_str(&lab.http("master-1", 5050, "/state")).unwrap();
        let tasks = state["frameworks"][0]["tasks"].as_array().into_iter().flatten();
        let tasks = tasks.filter(|task| task["state"] == "TASK_RUNNING");
        let mut ids: Vec<String> = tasks.map(|task| task["id"].as_str().unwrap().to_owned()).collect();
        ids.sort();
        ids
    };
    eventually("both tasks", LIMIT, || so(running(lab).len() == 2, running(lab)));
    let [docker, plain]: [String; 2] = running(lab).try_into().unwrap();

    let signal = |name: &str| lab.on("agent-2", &format!("systemctl kill --kill-who=main -s {name} docker"));
    signal("STOP");
    let top = lab.apps("top", &[]);
    signal("CONT");
    assert!(top.status == 1 && top.to_string().contains("Docker does not respond"), "{top}");

    lab.set("rollout", "drain", "never");
    set_vars(lab, "agent-2", toml::toml! { docker_environment = { A = "b" } });
    let socket = lab.started("agent-2", "docker.socket");
    let run = lab.apply().exit(0);
    assert_eq!(
        lab.started("agent-2", "docker.socket"),
        socket,
        "clients of a new socket would wait for ever"
    );
    let plan = run.events.iter().find(|event| event["type"] == "plan" && event["host"] == "agent-2");
    let steps = plan.unwrap()["steps"].to_string();
    // A plan shows the beginning of an id: the application and eight characters.
    let shown = |id: &str| id[..=id.rfind('.').unwrap() + 8].to_owned();
    let ended = format!("this kills tasks: {}", shown(&docker));
    assert!(steps.contains(&ended) && !steps.contains(&shown(&plain)), "{steps}");
    eventually("another task in Docker beside the same plain one", LIMIT, || {
        let now = running(lab);
        so(now.len() == 2 && now[0] != docker && now[1] == plain, now)
    });

    // Under a new identity, the agent would not find the container.
    let before = running(lab);
    let vars = toml::toml! {
        docker_environment = { A = "b" }
        mesos_agent_resources = { cpus = 3 }
    };
    set_vars(lab, "agent-2", vars);
    lab.apply().exit(0);
    eventually("two other tasks", LIMIT, || {
        let now = running(lab);
        so(now.len() == 2 && now.iter().all(|task| !before.contains(task)), now)
    });
    assert_eq!(lab.on("agent-2", "docker ps -qf name=mesos- | wc -l"), "1");
}
