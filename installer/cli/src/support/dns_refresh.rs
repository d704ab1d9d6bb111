//! Warns about a refresh interval at which Mesos-DNS keeps the leading master busy.

use config::resolve::{Cluster, agents_at_one_second, shortest_dns_refresh};
use model::diagnostic::Explanation;

pub(crate) fn warning(cluster: &Cluster) -> Option<Explanation> {
    let servers = cluster.with_role("mesos-dns");
    let intervals: Vec<u64> =
        servers.filter_map(|host| host.vars.get("mesos_dns_refresh")?.as_u64()).collect();
    let rate: f64 = intervals.iter().map(|seconds| 1.0 / *seconds as f64).sum();
    let agents = cluster.with_role("mesos-agent").count();
    let has_copy = cluster.has("state-copy");
    let alternative = if has_copy { "and use marathon-lb" } else { "or give the masters `state-copy`" };
    let (limit, advised) = (agents_at_one_second(has_copy), shortest_dns_refresh(&cluster.hosts));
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

    fn cluster(agents: u32, vars: &str) -> Cluster {
        let last = std::net::Ipv4Addr::from_bits(agents).octets();
        let inventory = format!(
            r#"
            cluster = {{ name = "t", release = "lab", containerizers = ["mesos"] }}
            vars = {{ {vars} }}
            hosts = [
                {{ name = "m", address = "10.1.0.1", roles = ["master"] }},
                {{ name = "a{{1..{agents}}}", address = "10.0.{{0.1..{}.{}}}", roles = ["agent"] }},
            ]"#,
            last[2], last[3]
        );
        let (cluster, diagnostics) = testkit::fixtures::resolve(&inventory, &data::Data::built_in());
        assert!(diagnostics.is_empty(), "{diagnostics}");
        cluster
    }

    #[test]
    fn the_default_is_the_shortest_interval_without_a_warning() {
        let without_copy = "state_copy = false,";
        let sizes = [(199, "", 1), (200, "", 2), (500, "", 7), (15, without_copy, 1), (32, without_copy, 5)];
        for (agents, vars, seconds) in sizes {
            let by_default = cluster(agents, vars);
            assert_eq!(*by_default.hosts[1].vars.get("mesos_dns_refresh").unwrap(), seconds, "{agents}");
            assert!(warning(&by_default).is_none(), "{agents}");
            if seconds > 1 {
                let shorter = cluster(agents, &format!("{vars} mesos_dns_refresh = '{}s'", seconds - 1));
                assert!(warning(&shorter).unwrap().help.unwrap().contains(&format!("\"{seconds}s\"")));
            }
        }
    }
}
