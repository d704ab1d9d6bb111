//! The samples run, and their policies hold.

use crate::harness::Lab;

const OF_MESOS: [&str; 5] = ["host", "address-mesos", "group-mesos", "groups-mesos", "public-mesos"];
const OF_DOCKER: [&str; 3] = ["network-docker", "address-docker", "balanced-docker"];
const STARS: [&str; 2] = ["stars-mesos", "stars-docker"];

pub(super) fn verify_tasks(lab: &mut Lab) {
    let proof = lab.run("verify", &["--tasks"]).exit(0);
    let passed =
        proof.events.iter().filter(|event| event["name"] == "task-reach" && event["level"] == "passed");
    assert_eq!(passed.count(), 12 * 11, "{proof}");
}

pub(super) fn launch(lab: &mut Lab) {
    lab.load_images();
    OF_DOCKER.iter().chain(&["stars-docker"]).for_each(|sample| lab.apply_policy(sample));
    lab.apps("launch", &[&OF_MESOS[..], &OF_DOCKER, &STARS].concat()).exit(0);
    lab.await_tasks(20);

    lab.apply_policy("stars-mesos");
    for (from, to) in [("b", "a"), ("a", "c"), ("client", "frontend"), ("frontend", "backend")] {
        let (agent, script) = connection(lab, from, to);
        lab.eventually_on(&agent, &format!("{from} to reach {to}"), &script);
    }
    for (from, to) in [("c", "a"), ("client", "backend")] {
        let (agent, script) = connection(lab, from, to);
        assert_eq!(lab.try_on(&agent, &script).0, 124, "the connection from {from} to {to} times out");
    }
    let balanced = "curl -sSf -H 'Host: web.lab.local' http://agent-1 | grep 'a task in Docker'";
    lab.eventually_on("master-1", "an answer through marathon-lb", balanced);

    // The later steps move all tasks several times, and more of the same kinds would show nothing more.
    lab.apps("remove", &[&STARS[..], &OF_MESOS[2..]].concat()).exit(0);
    lab.await_tasks(6);
}

/// The agent of one star, and a script that connects from its network to another star.
pub(crate) fn connection(lab: &Lab, from: &str, to: &str) -> (String, String) {
    let tasks = lab.marathons_tasks();
    let [from, to] =
        [from, to].map(|name| tasks.iter().find(|task| task["appId"] == format!("/stars/{name}")).unwrap());
    let [agent, id, address] =
        [&from["host"], &from["id"], &to["ipAddresses"][0]["ipAddress"]].map(|value| value.as_str().unwrap());
    // The executor of a task in Docker is in the host's network.
    let script = format!(
        "for file in $(grep -lsazx MESOS_TASK_ID={id} /proc/[0-9]*/environ); do
            network=${{file%/environ}}/ns/net
            [ $network -ef /proc/1/ns/net ] || exec nsenter --net=$network timeout 3 bash -c ': </dev/tcp/{address}/9000'
        done; exit 1"
    );
    (agent.to_owned(), script)
}
