//! Decides which running settings an import keeps, and reports those that it cannot.

use super::site::SiteHost;
use crate::takeover::{Difference, Line, quoted};
use config::desired::DesiredHost;
use config::resolve::ClusterHost;
use config::roles::Catalogue;
use facts::redact;
use facts::running::Program;
use model::Version;

/// What the tool must know about programs that stay the site's, each with the value that it would assume.
const OF_SITE: [(Program, &str, &str); 7] = [
    (Program::MesosMaster, "port", "5050"),
    (Program::Marathon, "http_port", "8080"),
    (Program::Marathon, "framework_name", "marathon"),
    (Program::Marathon, "mesos_role", "marathon"),
    (Program::MesosAgent, "port", "5051"),
    (Program::MesosAgent, "hostname", "{host}"),
    (Program::MesosAgent, "docker", "docker"),
];

/// The lines for the host, and for the programs that `desired` takes over.
pub(super) fn kept(
    found: &SiteHost,
    host: &ClusterHost,
    desired: &DesiredHost,
    roles: &Catalogue,
) -> Vec<Line> {
    let line = |difference: &Difference| {
        let line = Line::keeping(difference, host, roles)?;
        // Where the site has set no flag, a role's safer default applies. The plan lists it. Tasks keep their user.
        let is_tuning = !difference.is_given && line.entry.is_some() && difference.setting != "mesos_user";
        (!is_tuning && !["cluster", "containerizers"].contains(&line.key.as_str())).then_some(line)
    };
    let mut lines = Vec::from_iter(Difference::all(desired, &found.running).iter().filter_map(line));
    // An address in `--bip` must be inside `docker_bridge_network`.
    if lines.iter().any(|line| line.value.contains("--bip=")) {
        let bridge = found.value(Program::Docker, "bip").and_then(|bip| bip.parse::<ipnet::Ipv4Net>().ok());
        lines.extend(bridge.map(|it| Line::new("docker_bridge_network", quoted(&it.trunc().to_string()))));
    }
    let has_no_role = found.runs(Program::Marathon) && found.value(Program::Marathon, "mesos_role").is_none();
    lines.extend(Line::of_setting(Program::Marathon, "mesos_role", "", host, roles).filter(|_| has_no_role));
    lines.extend(temporary_work_dirs(found, host).map(|_| Line::new("mesos_allow_tmp_work_dir", true)));
    lines.extend(found.running.domain.iter().map(|domain| Line::new("host_domain", quoted(domain))));
    lines
}

/// The lines for the programs that `--calico-only` leaves to the site.
pub(super) fn of_site(found: &SiteHost, host: &ClusterHost, roles: &Catalogue) -> Vec<Line> {
    let line = |(program, setting, assumed): (Program, &str, &str)| {
        let value = found.value(program, setting).filter(|_| host.has(&format!("site-{program}")))?;
        let line = |value: &str| Line::of_setting(program, setting, value, host, roles);
        line(value).filter(|own| Some(own) != line(assumed).as_ref())
    };
    // Only later versions reject the two networks that Mesos passes.
    let docker = found.running.services.get(&Program::Docker).and_then(|docker| docker.version.as_ref());
    let is_old = docker.zip("19.03".parse::<Version>().ok()).is_some_and(|(own, first)| *own < first);
    let wrapper =
        (is_old && host.has("site-mesos-agent")).then(|| Line::new("site_agent_docker_wrapper", false));
    let name = looked_up_name(found, host).map(|name| Line::new("host_reverse_name", quoted(name)));
    OF_SITE.into_iter().filter_map(line).chain(wrapper).chain(name).collect()
}

/// The name that a site's agent has from a reverse lookup, unless the block in `/etc/hosts` gives the same.
fn looked_up_name<'a>(found: &'a SiteHost, host: &ClusterHost) -> Option<&'a str> {
    let agent = found.running.services.get(&Program::MesosAgent).filter(|_| !host.has("mesos-agent"))?;
    let looks_up =
        !agent.settings.contains_key("hostname") && agent.value("hostname_lookup") != Some("false");
    let in_block = match &found.running.domain {
        Some(domain) if !host.name.as_str().contains('.') => format!("{}.{domain}", host.name),
        _ => host.name.to_string(),
    };
    agent.value("hostname").filter(|name| looks_up && *name != in_block)
}

fn temporary_work_dirs<'a>(
    found: &'a SiteHost,
    host: &ClusterHost,
) -> impl Iterator<Item = (Program, &'a str)> {
    [Program::MesosMaster, Program::MesosAgent].into_iter().filter_map(|program| {
        let directory = found.value(program, "work_dir").filter(|_| host.has(program.role()))?;
        ["/tmp/", "/var/tmp/"].iter().any(|base| directory.starts_with(base)).then_some((program, directory))
    })
}

/// What the operator must know about a host, given its state in the finished inventory.
pub(super) fn warnings(found: &SiteHost, host: &ClusterHost, desired: &DesiredHost) -> Vec<String> {
    let is_public_name = |it: &Difference| {
        it.is_given && it.setting == "hostname" && it.running != Some(host.address.to_string())
    };
    let lost =
        Difference::all(desired, &found.running).into_iter().filter(|it| it.is_lost() || is_public_name(it));
    let lost = lost.map(|difference| not_kept(&difference));
    let temporary = temporary_work_dirs(found, host).map(|(program, directory)| {
        format!("{program} keeps its work directory {directory}, where the system may delete its data")
    });
    let replaced = crate::takeover::layout::obstacle(&found.running, Program::MesosAgent)
        .filter(|_| host.has(Program::MesosAgent.role()))
        .map(|why| {
            format!("{why}, so empty it before `apply`: docs/existing-clusters.md#replace-the-agents")
        });
    let password = found.value(Program::Marathon, "http_credentials").map(|_| {
        "Marathon has a password, which the tool needs for its requests: see docs/existing-clusters.md"
            .to_owned()
    });
    let marathon = found.running.services.get(&Program::Marathon).filter(|_| host.has("marathon"));
    let user = marathon.and_then(|service| service.user.as_ref()).map(|user| {
        format!("Marathon runs as `{user}`, but the release's unit runs it as root; tasks keep their user")
    });
    let is_new_member = host.has(Program::Etcd.role()) && !found.runs(Program::Etcd);
    let etcd = (is_new_member && !found.runs(Program::MesosMaster))
        .then(|| "gets Calico's only etcd member, since each master runs another etcd".to_owned());
    lost.chain(etcd).chain(password).chain(user).chain(temporary).chain(replaced).collect()
}

fn not_kept(difference: &Difference) -> String {
    let Difference { program, setting, running, .. } = difference;
    match running.as_deref().unwrap_or_default() {
        value if value.contains(redact::MARK) => {
            format!(
                "{program}'s `{setting}` has a credential, which you must supply: see docs/credentials.md"
            )
        }
        _ if difference.is_volatile() => {
            format!("{program}'s `{setting}` is a temporary directory. {}", difference.steps_to_move())
        }
        value => format!("the inventory cannot express {program}'s `{setting}`, which is `{value:.200}`"),
    }
}
