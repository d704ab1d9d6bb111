//! The shortest refresh interval at which Mesos-DNS does not keep the leading master busy.
//!
//! The load is the rate of requests times the size of the state, which grows with the number of agents. The limits are
//! extrapolated from `bench/refresh`.

use config::resolve::Cluster;
use model::diagnostic::Explanation;

/// The most agents that can each fetch the master's state every second.
const AGENTS_AT_ONE_SECOND: usize = 16;
/// The same, with the role `state-copy`.
const AGENTS_WITH_COPY: usize = 200;

/// The interval in seconds for `init`, which gives every host a Mesos-DNS.
pub(crate) fn for_new_cluster(masters: usize, agents: usize) -> usize {
    shortest(masters + agents, agents, AGENTS_WITH_COPY)
}

fn shortest(servers: usize, agents: usize, limit: usize) -> usize {
    (servers * agents).div_ceil(limit.pow(2)).max(1)
}

pub(crate) fn warning(cluster: &Cluster) -> Option<Explanation> {
    let servers = cluster.with_role("mesos-dns");
    let intervals: Vec<u64> =
        servers.filter_map(|host| host.vars.get("mesos_dns_refresh")?.as_u64()).collect();
    let rate: f64 = intervals.iter().map(|seconds| 1.0 / *seconds as f64).sum();
    let agents = cluster.with_role("mesos-agent").count();
    let (limit, alternative) = match cluster.has("state-copy") {
        true => (AGENTS_WITH_COPY, "and use marathon-lb"),
        false => (AGENTS_AT_ONE_SECOND, "or give every master the role `state-copy`"),
    };
    let advised = shortest(intervals.len(), agents, limit);
    ((rate * agents as f64).round() > limit.pow(2) as f64).then(|| {
        Explanation::new(
            format!(
                "Mesos-DNS fetches the state of {agents} agents {rate:.1} times a second, which slows \
                 the leading master"
            ),
            format!("set `mesos_dns_refresh` to \"{advised}s\" or more, {alternative}"),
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
