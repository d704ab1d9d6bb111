//! Settings that are valid, but probably do not do what the operator wants.

use std::net::IpAddr;

use config::resolve::{Cluster, ClusterHost};
use model::diagnostic::{Explanation, few};

/// The default, in seconds, of both timeouts that limit the pull of a task's image.
const PULL_TIMEOUT: u64 = 300;

pub(crate) fn warnings(cluster: &Cluster) -> impl Iterator<Item = Explanation> {
    [pull_timeouts(cluster), balancer_version(cluster), agent_names(cluster)].into_iter().flatten()
}

/// Raising only one of the two timeouts gives a slow pull no more time.
fn pull_timeouts(cluster: &Cluster) -> Option<Explanation> {
    let longest = |role: &str, name: &'static str| {
        Some((cluster.with_role(role).filter_map(|host| host.vars.get(name)?.as_u64()).max()?, name))
    };
    let mut both = [
        longest("mesos-agent", "mesos_agent_executor_registration_timeout")?,
        longest("marathon", "marathon_task_launch_timeout")?,
    ];
    both.sort_unstable();
    let [(short, shorter), (long, longer)] = both;
    (long > PULL_TIMEOUT && short <= PULL_TIMEOUT).then(|| {
        Explanation::new(
            format!("`{longer}` is {long} s, but `{shorter}` still kills a starting task after {short} s"),
            format!("raise `{shorter}` too"),
        )
    })
}

fn balancer_version(cluster: &Cluster) -> Option<Explanation> {
    let image = cluster.with_role("marathon-lb").find_map(|host| {
        let image = host.vars.get("marathon_lb_image")?.as_str()?;
        let is_new = image.contains(":v1.15.") || image.contains(":1.15.");
        (is_new && host.vars.get("marathon_lb_version")? != "1.15").then_some(image)
    })?;
    Some(Explanation::new(
        format!("the image {image} gets the package and the settings of marathon-lb 1.3"),
        "remove `marathon_lb_version`",
    ))
}

/// Marathon's health checks and the balancer connect to the name that an agent announces.
fn agent_names(cluster: &Cluster) -> Option<Explanation> {
    let is_wrong = |host: &&ClusterHost| match host.agent_name.parse::<IpAddr>() {
        Ok(address) => {
            let is_of_another = |other: &ClusterHost| other.name != host.name && other.address == address;
            address != host.address
                && (address.is_loopback()
                    || address.is_unspecified()
                    || cluster.hosts.iter().any(is_of_another))
        }
        Err(_) => {
            let name = &host.agent_name;
            name == "localhost" || name.contains("..") || name.chars().all(|c| c.is_ascii_digit() || c == '.')
        }
    };
    let wrong = cluster.with_role("mesos-agent").filter(is_wrong);
    let wrong = Vec::from_iter(wrong.map(|host| format!("{} as `{}`", host.name, host.agent_name)));
    (!wrong.is_empty()).then(|| {
        Explanation::new(
            format!("other hosts cannot reach an agent by the name that it announces: {}", few(&wrong)),
            "set `mesos_agent_hostname` to the agent's own name or address",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(vars: &str) -> Vec<String> {
        let inventory = format!(
            r#"
            cluster = {{ name = "t", release = "0.28", containerizers = ["mesos", "docker"] }}
            vars = {{ {vars} }}
            hosts = [
                {{ name = "m", address = "10.0.0.1", roles = ["master"] }},
                {{ name = "a", address = "10.0.0.2", roles = ["agent", "marathon-lb"] }},
            ]"#
        );
        let (cluster, diagnostics) = testkit::fixtures::resolve(&inventory, &data::Data::built_in());
        assert!(diagnostics.is_empty(), "{diagnostics}");
        warnings(&cluster).filter_map(|warning| warning.help).collect()
    }

    #[test]
    fn a_setting_that_needs_another_names_it() {
        let (agent, marathon) = ("mesos_agent_executor_registration_timeout", "marathon_task_launch_timeout");
        assert_eq!(found(&format!("{agent} = '20m'")), [format!("raise `{marathon}` too")]);
        assert_eq!(found(&format!("{marathon} = '20m'")), [format!("raise `{agent}` too")]);
        let image = "marathon_lb_image = 'mesosphere/marathon-lb:v1.15.0'";
        assert_eq!(found(&format!("{image}, marathon_lb_version = '1.3'")), ["remove `marathon_lb_version`"]);
        let all = format!("{agent} = '20m', {marathon} = '15m', {image}");
        for fine in ["", &all, &format!("{agent} = '1m'")] {
            assert!(found(fine).is_empty(), "{fine}");
        }
    }

    #[test]
    fn an_agent_announces_a_name_that_leads_to_it() {
        let is_doubted = |name: &str| !found(&format!("mesos_agent_hostname = '{name}'")).is_empty();
        for name in ["localhost", "127.0.0.1", "0.0.0.0", "999.1.1.1", "a..b", "10.0.0.1"] {
            assert!(is_doubted(name), "{name}");
        }
        for name in ["{address}", "{host}.example.org", "203.0.113.7"] {
            assert!(!is_doubted(name), "{name}");
        }
    }
}
