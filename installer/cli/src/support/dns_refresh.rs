//! Advises a longer refresh interval if Mesos-DNS would keep the leading master busy.

use config::resolve::Cluster;
use model::diagnostic::Explanation;

/// The most agents that can each fetch the master's state every second, according to `bench/refresh`.
const AGENTS_AT_ONE_SECOND: usize = 16;

/// The master's load is the rate of requests times the size of its state, which grows with the number of agents.
pub(crate) fn warning(cluster: &Cluster) -> Option<Explanation> {
    let servers = cluster.with_role("mesos-dns");
    let intervals: Vec<u64> =
        servers.filter_map(|host| host.vars.get("mesos_dns_refresh")?.as_u64()).collect();
    let rate: f64 = intervals.iter().map(|seconds| 1.0 / *seconds as f64).sum();
    let (agents, limit) = (cluster.with_role("mesos-agent").count(), AGENTS_AT_ONE_SECOND.pow(2));
    let advised = (intervals.len() * agents).div_ceil(limit);
    ((rate * agents as f64).round() > limit as f64).then(|| {
        Explanation::new(
            format!(
                "Mesos-DNS fetches the state of {agents} agents {rate:.1} times a second, which slows \
                 the leading master"
            ),
            format!("set `mesos_dns_refresh` to \"{advised}s\" or more, and use marathon-lb"),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn advice(agents: usize, refresh: &str) -> Option<String> {
        let last = std::net::Ipv4Addr::from_bits(u32::try_from(agents).unwrap()).octets();
        let inventory = format!(
            r#"
            cluster = {{ name = "t", release = "lab", containerizers = ["mesos"] }}
            vars = {{ mesos_dns_refresh = "{refresh}" }}
            hosts = [
                {{ name = "m", address = "10.1.0.1", roles = ["zookeeper", "etcd", "mesos-master"] }},
                {{ name = "a{{1..{agents}}}", address = "10.0.{{0.1..{}.{}}}", roles = ["agent", "task-dns"] }},
            ]"#,
            last[2], last[3]
        );
        let (cluster, diagnostics) = testkit::fixtures::resolve(&inventory, &data::Data::built_in());
        assert!(diagnostics.is_empty(), "{diagnostics}");
        warning(&cluster)?.help
    }

    #[test]
    fn twice_the_agents_need_four_times_the_interval() {
        assert_eq!(advice(AGENTS_AT_ONE_SECOND, "1s"), None);
        assert!(advice(AGENTS_AT_ONE_SECOND + 1, "1s").unwrap().contains("\"2s\""));
        assert!(advice(2 * AGENTS_AT_ONE_SECOND, "3s").unwrap().contains("\"4s\""));
        assert_eq!(advice(2 * AGENTS_AT_ONE_SECOND, "4s"), None);
    }
}
