//! Finds the firewall chains that may have dropped a connection, and the commands that open them.

use std::collections::{BTreeMap, BTreeSet};

use serde::Deserialize;

use model::diagnostic::Explanation;

const OWN_TABLE: &str = "inet calico-mesos-install";
const MANUAL: &str = "docs/network.md#your-own-firewall";
/// The number of chains that one message lists.
const MOST: usize = 4;
/// Bounds the work for a table with very many chains.
const MOST_HOOKS: usize = 20;

/// The packets of a task's connection.
#[derive(Debug, Clone, Copy)]
pub(super) enum Traffic {
    /// To a port of the host, with these protocols.
    ToHost(&'static [&'static str], u16),
    FromHost,
    /// The replies to the host's connections.
    Replies,
    Forwarded,
}

impl Traffic {
    fn hook(self) -> &'static str {
        match self {
            Self::ToHost(..) | Self::Replies => "input",
            Self::FromHost => "output",
            Self::Forwarded => "forward",
        }
    }

    /// The conditions of the rules that accept the packets, each for nft and for iptables.
    fn conditions(self) -> Vec<(String, String)> {
        let from = ("iifname \"cali*\"".to_owned(), "-i cali+".to_owned());
        let to = ("oifname \"cali*\"".to_owned(), "-o cali+".to_owned());
        match self {
            Self::ToHost(protocols, port) => {
                let (nft, iptables) = from;
                let with = |protocol| {
                    (
                        format!("{nft} {protocol} dport {port}"),
                        format!("{iptables} -p {protocol} --dport {port}"),
                    )
                };
                protocols.iter().map(with).collect()
            }
            Self::FromHost => vec![to],
            Self::Replies => vec![(
                format!("{} ct state established", from.0),
                format!("{} -m conntrack --ctstate ESTABLISHED", from.1),
            )],
            Self::Forwarded => vec![from, to],
        }
    }
}

/// A host's rules, as each program lists them.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Listings {
    nft: String,
    iptables: String,
    iptables_legacy: String,
}

/// A chain that drops some packets.
struct Suspect {
    name: String,
    command: String,
}

impl Listings {
    /// Explains the likely cause of blocked traffic. A packet must pass every table, so all suspects are listed.
    pub(super) fn blame(&self, blocked: &[Traffic]) -> Explanation {
        let tables = nft_tables(&self.nft);
        let own_input = tables.get(OWN_TABLE).and_then(|table| table.0.get("input"));
        let is_outdated = own_input.is_some_and(|rules| !rules.iter().any(|rule| rule.contains("\"cali*\"")));
        if is_outdated && matches!(blocked, [Traffic::ToHost(..)]) {
            return Explanation::new(
                "the loaded firewall does not have `cali*` among its `firewall_task_interfaces`",
                "Run `calico-mesos-install apply`.",
            );
        }
        let (iptables, legacy) = (iptables_table(&self.iptables), iptables_table(&self.iptables_legacy));
        let mut suspects = Vec::new();
        for &traffic in blocked {
            suspects.extend(iptables.iptables_suspect("iptables", traffic));
            suspects
                .extend(legacy.iptables_suspect("iptables-legacy", traffic).filter(|_| legacy != iptables));
            for (name, table) in
                tables.iter().filter(|(name, _)| ![OWN_TABLE, "inet firewalld"].contains(name))
            {
                // nft also lists iptables' table, but iptables cannot read it any more once nft has changed it.
                let is_of_iptables =
                    *name == "ip filter" && table.0.keys().all(|chain| iptables.0.contains_key(chain));
                if !is_of_iptables {
                    suspects.extend(table.nft_suspects(name, traffic));
                }
            }
        }
        if suspects.is_empty() {
            return without_suspect(tables.contains_key("inet firewalld") || iptables.is_of_firewalld());
        }
        let (names, commands): (Vec<_>, Vec<_>) =
            suspects.into_iter().take(MOST).map(|suspect| (suspect.name, suspect.command)).unzip();
        Explanation::new(
            format!("the likely cause is {}", names.join(" or ")),
            format!(
                "Run `{}` on the host, and add that to its permanent rules. Docker's bridge needs rules too: {MANUAL}",
                commands.join("; ")
            ),
        )
    }
}

fn without_suspect(has_firewalld: bool) -> Explanation {
    match has_firewalld {
        true => Explanation::new(
            "the likely cause is firewalld",
            "Run `firewall-cmd --reload` on the host, to load the tool's rules. If that does not help, look for \
             rules that take precedence in `firewall-cmd --list-all-policies` and `--list-all-zones`.",
        ),
        false => Explanation::new(
            "neither nft nor iptables lists a rule that explains it",
            format!(
                "Check the host's other packet filters, and Felix's log with `calico-mesos-install logs`: {MANUAL}"
            ),
        ),
    }
}

/// The lines of each chain. In a chain with a hook, the first line has the policy, and the rules follow.
#[derive(Debug, Default, PartialEq, Eq)]
struct Table<'a>(BTreeMap<&'a str, Vec<&'a str>>);

/// Parses the tables that see IPv4 packets. Names end up in commands for the operator, so unusual ones are skipped.
fn nft_tables(listing: &str) -> BTreeMap<&str, Table<'_>> {
    let is_plain = |name: &&str| {
        name.len() < 80 && name.chars().all(|c| c.is_ascii_alphanumeric() || " _-.".contains(c))
    };
    let mut tables = BTreeMap::<_, Table<'_>>::new();
    let (mut table, mut chain) = (None, None);
    for line in listing.lines() {
        if let Some(rest) = line.strip_prefix("table ") {
            let name = rest.split(" {").next().filter(is_plain);
            table = name.filter(|name| name.starts_with("ip ") || name.starts_with("inet "));
        } else if !line.starts_with("\t\t") {
            chain = line.strip_prefix("\tchain ").and_then(|rest| rest.split(' ').next()).filter(is_plain);
        } else if let (Some(table), Some(chain)) = (table, chain) {
            tables.entry(table).or_default().0.entry(chain).or_default().push(line);
        }
    }
    tables
}

fn iptables_table(listing: &str) -> Table<'_> {
    let mut table = Table::default();
    for line in listing.lines() {
        let policy = line.strip_prefix(':').and_then(|rest| rest.split(" [").next());
        if let Some((chain, rule)) = policy.or(line.strip_prefix("-A ")).and_then(|rest| rest.split_once(' '))
        {
            table.0.entry(chain).or_default().push(rule);
        }
    }
    table
}

impl<'a> Table<'a> {
    fn is_of_firewalld(&self) -> bool {
        self.0.contains_key("INPUT_ZONES")
    }

    /// Whether a line, or a chain that it leads to, drops any packet. Chains in `visited` are not read again.
    fn may_drop(&self, line: &'a str, visited: &mut BTreeSet<&'a str>) -> bool {
        let mut unread = vec![line];
        while let Some(line) = unread.pop() {
            for word in line.split([' ', '\t', ';', ',']) {
                if ["drop", "reject", "DROP", "REJECT"].contains(&word) {
                    return true;
                }
                // Docker's isolation applies only between its bridges.
                if !word.starts_with("DOCKER-ISOLATION") && visited.insert(word) {
                    unread.extend(self.0.get(word).into_iter().flatten());
                }
            }
        }
        false
    }

    fn nft_suspects(&self, table: &str, traffic: Traffic) -> Vec<Suspect> {
        let hook = format!("type filter hook {} ", traffic.hook());
        let hooked = self.0.iter().filter(|(_, lines)| lines.iter().any(|line| line.contains(&hook)));
        let dropping =
            hooked.take(MOST_HOOKS).filter(|(chain, _)| self.may_drop(chain, &mut BTreeSet::new()));
        let suspect = |(chain, _)| {
            let rules = traffic.conditions().into_iter();
            let rules = rules.map(|(condition, _)| format!("insert rule {table} {chain} {condition} accept"));
            Suspect {
                name: format!("the nftables chain {table} {chain}"),
                command: format!("nft '{}'", Vec::from_iter(rules).join("; ")),
            }
        };
        dropping.map(suspect).collect()
    }

    fn iptables_suspect(&self, program: &str, traffic: Traffic) -> Option<Suspect> {
        let chain = traffic.hook().to_uppercase();
        let lines = self.0.get(chain.as_str()).filter(|_| !self.is_of_firewalld())?;
        let mut visited = BTreeSet::new();
        let first_drop = lines.iter().skip(1).position(|rule| self.may_drop(rule, &mut visited));
        // At the top of the chain, the rule would bypass Felix's rules.
        let place = match first_drop {
            Some(index) => format!("-I {chain} {}", index + 1),
            None if lines.first() == Some(&"DROP") => format!("-A {chain}"),
            None => return None,
        };
        let commands = traffic.conditions().into_iter();
        let commands = commands.map(|(_, condition)| format!("{program} {place} {condition} -j ACCEPT"));
        Some(Suspect {
            name: format!("the chain {chain} of {program}"),
            command: Vec::from_iter(commands).join("; "),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const AGENT: Traffic = Traffic::ToHost(&["tcp"], 5051);

    fn table(name: &str, chain: &str, policy: &str, rule: &str) -> String {
        format!(
            "table {name} {{\n\tchain {chain} {{\n\t\ttype filter hook input priority 0; policy {policy};\n\t\t{rule}\n\t}}\n\
             \tchain last {{\n\t\treject\n\t}}\n}}\n"
        )
    }

    fn command(nft: &str, iptables: &str, traffic: Traffic) -> String {
        let listings =
            Listings { nft: nft.into(), iptables: iptables.into(), iptables_legacy: iptables.into() };
        listings.blame(&[traffic]).help.unwrap().split('`').nth(1).unwrap().to_owned()
    }

    #[test]
    fn the_command_is_for_the_nftables_chain_that_drops() {
        let insertion = "nft 'insert rule inet site in iifname \"cali*\" tcp dport 5051 accept'";
        let unexplained = "calico-mesos-install logs";
        for (nft, expected) in [
            (table("inet site", "in", "drop", "counter"), insertion),
            (table("inet site", "in", "accept", "jump last"), insertion),
            (table("inet site", "in", "accept", "counter"), unexplained),
            (table("ip6 site", "in", "drop", "counter"), unexplained),
            (table("inet a';reboot;'", "in", "drop", "counter"), unexplained),
            (table("inet firewalld", "in", "accept", "reject"), "firewall-cmd --reload"),
            (table(OWN_TABLE, "input", "accept", "iifname \"cali*\" goto last"), unexplained),
            (table(OWN_TABLE, "input", "accept", "iifname \"br-*\" goto last"), "calico-mesos-install apply"),
        ] {
            assert_eq!(command(&nft, "", AGENT), expected, "{nft}");
        }
    }

    #[test]
    fn an_iptables_rule_goes_between_felix_and_the_drop() {
        let saved = ":INPUT ACCEPT [0:0]\n:FORWARD DROP [0:0]\n:last - [0:0]\n\
                     -A INPUT -j felix-INPUT\n-A INPUT -j last\n-A FORWARD -j felix-FORWARD\n-A last -j REJECT\n";
        let same = table("ip filter", "INPUT", "accept", "jump last");
        assert_eq!(
            command(&same, saved, AGENT),
            "iptables -I INPUT 2 -i cali+ -p tcp --dport 5051 -j ACCEPT"
        );
        assert_eq!(
            command(&same, saved, Traffic::Forwarded),
            "iptables -A FORWARD -i cali+ -j ACCEPT; iptables -A FORWARD -o cali+ -j ACCEPT"
        );
    }
}
