//! Renders the definitions of the sample applications for a particular cluster and Marathon version.

pub(crate) mod catalogue;
pub(crate) mod probe;

use std::collections::BTreeMap;
use std::net::IpAddr;

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json};

use crate::definition::version;
use crate::{AppDefinition, Catalogue, Sample};
use config::resolve::{Cluster, ClusterHost};
use data::template::{Shape, Template};
use model::diagnostic::{Diagnostic, Diagnostics};
use model::{ContainerizerName, Version};

/// The default address pool of containers, which is Calico's own default.
const POOL: &str = "192.168.0.0/16";

/// Renders the sample applications for one cluster and one Marathon version.
#[derive(Debug)]
pub struct Samples<'a> {
    catalogue: &'a Catalogue,
    context: Context,
    marathon: Version,
    /// For each containerizer that only some agents have, a regular expression that matches the names of those agents.
    agents: BTreeMap<ContainerizerName, String>,
}

/// A sample application whose templates were rendered for a cluster.
#[derive(Debug, Clone, PartialEq)]
pub struct Rendered {
    /// The sample's name.
    pub name: String,
    /// The definitions of the Marathon apps that make up the sample.
    pub apps: Vec<AppDefinition>,
    /// The network policy commands that allow connections between the sample's apps; `None` if the sample needs none.
    pub policy: Option<String>,
}

/// The context of the templates.
#[derive(Debug, Clone, Serialize, JsonSchema)]
struct Context {
    cluster: SampleCluster,
    marathon: SampleMarathon,
    pool: Pool,
    /// The domain of app names, `marathon.mesos`.
    domain: String,
    /// `address:port` of an etcd member.
    etcd_authority: String,
    /// The command that runs the probe.
    probe: String,
}

#[derive(Debug, Clone, Serialize, JsonSchema)]
struct SampleCluster {
    name: String,
}

#[derive(Debug, Clone, Serialize, JsonSchema)]
struct SampleMarathon {
    version: String,
    /// How this Marathon version specifies a Docker container's network: `parameters`, `user` or `networks`.
    networks: String,
}

/// The containers' network.
#[derive(Debug, Clone, Serialize, JsonSchema)]
struct Pool {
    network: String,
    /// The last usable address.
    last: IpAddr,
}

impl Pool {
    fn of(network: &str) -> Option<Self> {
        let network: ipnet::Ipv4Net = network.parse().ok()?;
        Some(Self { network: network.to_string(), last: network.hosts().next_back()?.into() })
    }
}

/// Returns the DNS domain under which Mesos-DNS publishes Marathon's apps, by default `marathon.mesos`. Mesos-DNS
/// derives the leading labels from the framework's name (records/labels/labels.go of 0.6.0).
pub(super) fn domain(cluster: &Cluster) -> String {
    let text =
        |name: &str, or| cluster.hosts.iter().find_map(|host| host.vars.get(name)?.as_str()).unwrap_or(or);
    let name = text("marathon_framework_name", "marathon").to_lowercase().replace(' ', "").replace('_', "-");
    let labels = name.split('.').map(|label| label.trim_matches('-')).filter(|label| !label.is_empty());
    labels.chain([text("mesos_dns_domain", "mesos")]).collect::<Vec<_>>().join(".")
}

fn agents(cluster: &Cluster) -> BTreeMap<ContainerizerName, String> {
    let all: Vec<&ClusterHost> = cluster.running("mesos-agent").collect();
    let of = |name: &ContainerizerName| {
        let having = all.iter().filter(|host| host.containerizers.contains(name));
        let names: Vec<String> = having.map(|host| host.agent_name.replace('.', "\\.")).collect();
        (names.len() < all.len()).then(|| (name.clone(), names.join("|")))
    };
    cluster.containerizers.iter().filter_map(of).collect()
}

/// Constrains an app to the agents whose names match the regular expression `agents`. Other agents do not have the
/// app's containerizer, so its tasks would fail there or get no address of their own.
fn on(agents: &str, mut app: Value) -> Value {
    if let Some(fields) = app.as_object_mut() {
        let constraints = fields.entry("constraints").or_insert_with(|| json!([]));
        if let Some(constraints) = constraints.as_array_mut() {
            constraints.push(json!(["hostname", "LIKE", agents]));
        }
    }
    app
}

impl<'a> Samples<'a> {
    /// A renderer for a cluster and its version of Marathon.
    pub fn new(catalogue: &'a Catalogue, cluster: &Cluster, marathon: &Version) -> Self {
        let text = |name: &str| {
            cluster.hosts.iter().find_map(|host| Some(host.vars.get(name)?.as_str()?.to_owned()))
        };
        let pool = Pool::of(&text("ip_pool").unwrap_or_default()).or_else(|| Pool::of(POOL));
        let authority = cluster.hosts.iter().find_map(|host| host.export("etcd", "authority"));
        let context = Context {
            cluster: SampleCluster { name: cluster.name.clone() },
            marathon: SampleMarathon {
                version: marathon.to_string(),
                networks: version::networks(marathon).to_owned(),
            },
            pool: pool
                .unwrap_or_else(|| Pool { network: POOL.to_owned(), last: [192, 168, 255, 254].into() }),
            domain: domain(cluster),
            etcd_authority: authority.unwrap_or_default().to_owned(),
            probe: catalogue.probe_command(),
        };
        Self { catalogue, context, marathon: marathon.clone(), agents: agents(cluster) }
    }

    /// Renders a sample.
    ///
    /// # Errors
    /// The template has an error, or renders to an invalid definition.
    pub fn render(&self, sample: &Sample) -> Result<Rendered, Diagnostics> {
        let policy = self.template(&format!("{}.policy", sample.name)).map(|template| self.text(template));
        let Some(template) = self.template(&format!("{}.json", sample.name)) else {
            return Ok(Rendered { name: sample.name.clone(), apps: Vec::new(), policy: None });
        };
        let text = self.text(template)?;
        let place = template.source().place(0..0);
        let wrong = |message: String| {
            Diagnostics::from(
                Diagnostic::new(&place, message)
                    .help("fix the template: it must render to Marathon app definitions"),
            )
        };
        let definitions = match serde_json::from_str(&text) {
            Ok(Value::Array(apps)) => apps,
            Ok(app) => vec![app],
            Err(error) => return Err(wrong(format!("the template does not render to valid JSON: {error}"))),
        };
        let agents = sample.containerizer.as_ref().and_then(|name| self.agents.get(name));
        let placed = |app| match agents {
            Some(agents) => on(agents, app),
            None => app,
        };
        let read = |app| AppDefinition::try_from(placed(app))?.for_marathon(&self.marathon);
        let apps = definitions.into_iter().map(read).collect::<Result<_, _>>();
        Ok(Rendered {
            name: sample.name.clone(),
            apps: apps.map_err(|bad| wrong(bad.to_string()))?,
            policy: policy.transpose()?,
        })
    }

    fn template(&self, name: &str) -> Option<&Template> {
        self.catalogue.templates.get(name)
    }

    fn text(&self, template: &Template) -> Result<String, Diagnostics> {
        template.unknown_names(&Shape::of::<Context>()).or(())?;
        Ok(template.render(&self.context)?)
    }

    /// Why the sample cannot run in this cluster; `None` if it can.
    pub fn obstacle(&self, sample: &Sample) -> Option<String> {
        sample.fits(&self.marathon).err()
    }
}
