//! `policy --from --to`: evaluates the policy for one connection.

use clap::value_parser;

use crate::commands::{Common, Exit, Failure};
use crate::line::Answer;
use crate::report::{Paint as _, json_line, println};
use model::HostName;
use model::diagnostic::{Explain as _, Explanation};
use policy::{Declared, Packet, Party, Ports, Service, Verdict};

/// The connection to evaluate.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub(super) struct Args {
    /// The source of the connection: a group (`web`, `network:web`), a task in several netgroups (`web,db`), a task on
    /// a given host or address (`web@agent-1`, `web@192.168.0.7`), a host, an address, or a CIDR.
    #[arg(long, value_name = "PARTY", requires = "to")]
    from: Option<String>,
    /// The destination of the connection, in the same forms as --from.
    #[arg(long, value_name = "PARTY", requires = "from")]
    to: Option<String>,
    /// The destination port.
    #[arg(long, requires = "from", value_parser = value_parser!(u16).range(1..))]
    port: Option<u16>,
    /// The protocol.
    #[arg(long, requires = "from", value_enum, default_value_t, ignore_case = true)]
    protocol: Protocol,
    /// The source port, for rules with `from ports`.
    #[arg(long, value_name = "PORT", requires = "port", value_parser = value_parser!(u16).range(1..))]
    source_port: Option<u16>,
}

#[derive(Debug, Clone, Copy, Default, clap::ValueEnum)]
enum Protocol {
    /// TCP.
    #[default]
    Tcp,
    /// UDP.
    Udp,
    /// A ping, which has no port.
    Icmp,
}

impl Args {
    /// Returns the source and the destination, if both were given.
    pub(super) fn ends(&self) -> Option<(&str, &str)> {
        self.from.as_deref().zip(self.to.as_deref())
    }

    fn packet(&self) -> Result<Packet, Failure> {
        let service = match (self.protocol, self.port) {
            (Protocol::Tcp, Some(port)) => Service::Tcp(port),
            (Protocol::Udp, Some(port)) => Service::Udp(port),
            (Protocol::Icmp, None) => Service::Ping,
            (Protocol::Icmp, Some(_)) => {
                return Err(Failure::usage(Explanation::new("ICMP has no ports", "remove `--port`")));
            }
            (_, None) => {
                return Err(Failure::usage(Explanation::new(
                    "the destination port is missing",
                    "pass `--port PORT`, or `--protocol icmp` for a ping",
                )));
            }
        };
        Ok(Packet { service, source_ports: self.source_port.map_or(Ports::ALL, Ports::one) })
    }
}

pub(super) fn answer(
    common: &Common,
    declared: &Declared,
    (from, to): (&str, &str),
    args: &Args,
) -> Result<Exit, Failure> {
    let party = |option, text| {
        declared
            .party(text)
            .map_err(|error| Failure::usage(error.explanation().prefixed(format!("{option}: "))))
    };
    let (sender, receiver, packet) = (party("--from", from)?, party("--to", to)?, args.packet()?);
    if !sender.is_task() && !receiver.is_task() {
        return Err(Failure::usage(Explanation::new(
            format!("neither `{from}` nor `{to}` is a task, so the policy does not apply to the connection"),
            "pass a netgroup or network to `--from` or `--to`",
        )));
    }
    let decision = declared.policy.decide(&sender, &receiver, packet);
    let (verdict, reasons) = (decision.verdict(), declared.reasons(&sender, &receiver, &decision));
    let (word, exit) = match verdict {
        Verdict::Allowed => (verdict.green(), Exit::Done),
        Verdict::Denied => (verdict.red(), Exit::HostFailed),
        Verdict::Depends => (verdict.yellow(), Exit::Usage),
    };
    if common.json {
        json_line(Answer::Decision {
            from,
            to,
            service: &packet.service.to_string(),
            verdict,
            reasons: &reasons,
        });
        return Ok(exit);
    }
    println!("{word}");
    reasons.iter().for_each(|reason| println!("  {reason}"));
    if verdict == Verdict::Depends {
        println!(
            "The result is undetermined, because a rule matches only some of the connections that the \
             query covers. Narrow the query with `GROUP@ADDRESS`, `GROUP@HOST`, a single address or \
             `--source-port`."
        );
    }
    if let Some(host) = differs_on_own_host(declared, [sender, receiver], packet, verdict) {
        println!(
            "This result applies only if the task runs on a host other than {host}. To check a task on \
             {host}, use `GROUP@{host}`."
        );
    }
    Ok(exit)
}

/// Checks whether the verdict for a connection between a host and a task would be different if the task ran on that
/// same host. If so, returns the host's name.
fn differs_on_own_host(
    declared: &Declared,
    ends: [Party; 2],
    packet: Packet,
    verdict: Verdict,
) -> Option<HostName> {
    let host = ends.iter().find(|end| !end.is_task())?.host.clone()?;
    let [from, to] = ends.map(|end| if end.host.is_none() { end.on(&host) } else { end });
    (declared.policy.decide(&from, &to, packet).verdict() != verdict).then_some(host)
}
