//! Parses rules. The grammar is that of `calicoctl profile … rule add` in 0.20, except that it adds the conditions
//! `netgroup`, `network` and `hosts`, and accepts conditions in any order:
//!
//! ```text
//! rule      = (allow | deny) [tcp | udp | (icmp | icmpv6) [type N [code N]]] [from condition…] [to condition…]
//! condition = ports LIST | tag NAME | netgroup NAME | network NAME | cidr CIDR | hosts SELECTOR
//! ```

use std::net::IpAddr;
use std::ops::Range;
use std::str::FromStr;

use ipnet::{IpNet, Ipv4Net};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

use super::group::{Group, Kind, NameError, Tag};
use super::rule::{Action, Ports, Protocol, Rule, Side};
use model::diagnostic::{alternatives, closest};

const CONDITIONS: [&str; 6] = ["netgroup", "network", "hosts", "cidr", "tag", "ports"];
const SIDES: [&str; 2] = ["from", "to"];

/// The maximum number of ports and ranges in one list.
const MOST_PORTS: usize = 1000;

/// A parsed rule, plus the parts that can only be resolved against an inventory. Each of those parts comes with its
/// byte range in the text.
#[derive(Debug, Clone, Default)]
pub struct WrittenRule {
    /// The rule, without its conditions on hosts.
    pub rule: Rule,
    /// The task groups that the rule's `netgroup` and `network` conditions name, each with its byte range in the text.
    pub groups: Vec<(Group, Range<usize>)>,
    /// The host selectors in the rule's `hosts` conditions: first the sender's, then the receiver's.
    pub hosts: [Option<Selector>; 2],
}

type Selector = (String, Range<usize>);

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{message}")]
pub struct SyntaxError {
    /// The byte range of the error in the text.
    pub span: Range<usize>,
    pub message: String,
    pub help: String,
}

impl WrittenRule {
    /// Parses a rule up to the first unknown keyword, and returns all errors found until then.
    pub fn parse(text: &str) -> (Self, Vec<SyntaxError>) {
        let mut parser = Parser { text, at: 0, written: Self::default(), errors: Vec::new() };
        let last = parser.rule().err();
        parser.errors.extend(last);
        (parser.written, parser.errors)
    }
}

/// Parses a rule, and rejects `hosts` conditions, which can only be resolved against an inventory.
impl FromStr for Rule {
    type Err = SyntaxError;

    fn from_str(text: &str) -> Result<Self, SyntaxError> {
        let (written, errors) = WrittenRule::parse(text);
        let of_hosts = written.hosts.into_iter().flatten().map(|(_, span)| {
            Word { text, span }.error("`hosts` is only valid in an inventory", "use `cidr` instead")
        });
        errors.into_iter().chain(of_hosts).next().map_or(Ok(written.rule), Err)
    }
}

impl Serialize for Rule {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Rule {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}

/// Parses `80`, `8000:8080` or `8000-8080`.
pub(super) fn port_range(text: &str) -> Option<Ports> {
    let (first, last) = text.split_once([':', '-']).unwrap_or((text, text));
    let (first, last) = (first.trim().parse().ok()?, last.trim().parse().ok()?);
    (first <= last).then_some(Ports { first, last })
}

/// Parses a network or a single address. Host bits after the prefix are cleared, as iptables does.
pub(super) fn cidr(text: &str) -> Option<IpNet> {
    let cidr = text.parse::<IpNet>().ok().or_else(|| text.parse::<IpAddr>().ok().map(IpNet::from));
    Some(cidr.or_else(|| legacy_cidr(text).map(IpNet::V4))?.trunc())
}

/// Parses the legacy notations `10.1/16` and `10.1.0.0/255.255.0.0`, which calicoctl also accepts.
fn legacy_cidr(text: &str) -> Option<Ipv4Net> {
    let (address, mask) = text.split_once('/')?;
    let padding = ".0".repeat(3_usize.checked_sub(address.matches('.').count())?);
    let address = format!("{address}{padding}").parse().ok()?;
    match mask.parse() {
        Ok(length) => Ipv4Net::new(address, length).ok(),
        Err(_) => Ipv4Net::with_netmask(address, mask.parse().ok()?).ok(),
    }
}

/// A keyword or a value. It is empty at the end of the rule.
struct Word<'a> {
    text: &'a str,
    span: Range<usize>,
}

impl Word<'_> {
    fn is(&self, keyword: &str) -> bool {
        self.text.eq_ignore_ascii_case(keyword)
    }

    fn error(&self, message: impl Into<String>, help: impl Into<String>) -> SyntaxError {
        SyntaxError { span: self.span.clone(), message: message.into(), help: help.into() }
    }

    fn unexpected(&self, expected: &[&str]) -> SyntaxError {
        let message = match self.text {
            "" => "unexpected end of rule".to_owned(),
            text => format!("unexpected `{text}` in a rule"),
        };
        let help = match closest(self.text, expected.iter().copied()) {
            Some(meant) => format!("did you mean `{meant}`?"),
            None if port_range(self.text).is_some() => {
                "write ports after `to ports`, separated by commas".to_owned()
            }
            None if cidr(self.text).is_some() => "write an address after `from cidr` or `to cidr`".to_owned(),
            None => format!(
                "expected {}, as in `allow tcp from netgroup web to ports 80,443`",
                alternatives(expected)
            ),
        };
        self.error(message, help)
    }

    fn bad_name(&self, error: NameError) -> SyntaxError {
        self.error(error.to_string(), error.help)
    }

    fn ports(&self) -> Result<Vec<Ports>, SyntaxError> {
        if self.text.split(',').count() > MOST_PORTS {
            return Err(self.error(
                format!("the list has more than {MOST_PORTS} ports"),
                "use ranges, such as `8000:8080`",
            ));
        }
        let help = "use ports up to 65535 and ascending ranges, separated by commas: `80,443,8000:8080`";
        let wrong =
            |part: &str| self.error(format!("`{}` is not a valid port or port range", part.trim()), help);
        self.text.split(',').map(|part| port_range(part).ok_or_else(|| wrong(part))).collect()
    }

    fn cidr(&self) -> Result<IpNet, SyntaxError> {
        let help = "use an address, or a network such as `10.9.0.0/16`";
        cidr(self.text).ok_or_else(|| self.error(format!("`{}` is not a valid CIDR", self.text), help))
    }
}

struct Parser<'a> {
    text: &'a str,
    /// The offset of the first unread byte.
    at: usize,
    written: WrittenRule,
    /// The errors after which parsing could continue.
    errors: Vec<SyntaxError>,
}

impl<'a> Parser<'a> {
    fn peek(&self) -> Word<'a> {
        let rest = self.text[self.at..].trim_start();
        let (start, text) =
            (self.text.len() - rest.len(), rest.split_whitespace().next().unwrap_or_default());
        Word { text, span: start..start + text.len() }
    }

    /// Reads the next word if it is this keyword.
    fn take(&mut self, keyword: &str) -> Option<Word<'a>> {
        Some(self.peek()).filter(|word| word.is(keyword)).inspect(|word| self.at = word.span.end)
    }

    /// Reads the value of a keyword. A list may have spaces around its separators.
    fn value(&mut self, keyword: &Word<'_>) -> Result<Word<'a>, SyntaxError> {
        let separators: &[char] = if keyword.is("ports") { &[',', ':', '-'] } else { &[','] };
        let first = self.peek();
        if first.text.is_empty() {
            return Err(keyword
                .error(format!("`{}` is missing a value", keyword.text), "add the value after the keyword"));
        }
        self.at = first.span.end;
        loop {
            let (span, next) = (first.span.start..self.at, self.peek());
            let text = &self.text[span.clone()];
            if next.text.is_empty() || !(text.ends_with(separators) || next.text.starts_with(separators)) {
                return Ok(Word { text, span });
            }
            self.at = next.span.end;
        }
    }

    fn rule(&mut self) -> Result<(), SyntaxError> {
        let action =
            self.take("allow").map(|_| Action::Allow).or_else(|| self.take("deny").map(|_| Action::Deny));
        self.written.rule.action = action.ok_or_else(|| self.peek().unexpected(&["allow", "deny"]))?;
        let mut expected = self.protocol()?;
        let mut open = SIDES.to_vec();
        while !self.peek().text.is_empty() {
            let Some(index) = open.iter().position(|side| self.take(side).is_some()) else {
                return Err(self.peek().unexpected(&[open, expected].concat()));
            };
            match open.remove(index) {
                "from" => (self.written.rule.from, self.written.hosts[0]) = self.side()?,
                _ => (self.written.rule.to, self.written.hosts[1]) = self.side()?,
            }
            expected = CONDITIONS.to_vec();
        }
        Ok(())
    }

    /// Reads the protocol, if there is one. Returns the other keywords that are valid at this position, for error
    /// messages.
    fn protocol(&mut self) -> Result<Vec<&'static str>, SyntaxError> {
        let Some(protocol) =
            Protocol::ALL.into_iter().find(|protocol| self.take(protocol.keyword()).is_some())
        else {
            return Ok(Protocol::ALL.map(Protocol::keyword).to_vec());
        };
        self.written.rule.protocol = Some(protocol);
        if !protocol.has_ports() {
            self.written.rule.icmp_type = self.icmp_number("type")?;
        }
        if self.written.rule.icmp_type.is_some() {
            self.written.rule.icmp_code = self.icmp_number("code")?;
        }
        Ok(Vec::new())
    }

    fn icmp_number(&mut self, name: &str) -> Result<Option<u8>, SyntaxError> {
        let Some(keyword) = self.take(name) else { return Ok(None) };
        let value = self.value(&keyword)?;
        // calicoctl rejects 255, and Felix would drop every packet for such a type.
        match value.text.parse() {
            Ok(number @ 0..=254) => Ok(Some(number)),
            _ => Err(value
                .error(format!("`{}` is not a valid ICMP {name}", value.text), "use a number from 0 to 254")),
        }
    }

    /// Reads the conditions after `from` or `to`.
    fn side(&mut self) -> Result<(Side, Option<Selector>), SyntaxError> {
        let (start, mut side, mut hosts) = (self.at, Side::default(), None);
        while let Some(keyword) = CONDITIONS.into_iter().find_map(|condition| self.take(condition)) {
            let value = self.value(&keyword)?;
            let error = self.condition(&keyword, &value, &mut side, &mut hosts).err();
            self.errors.extend(error);
        }
        if self.at == start { Err(self.peek().unexpected(&CONDITIONS)) } else { Ok((side, hosts)) }
    }

    fn condition(
        &mut self,
        keyword: &Word<'_>,
        value: &Word<'_>,
        side: &mut Side,
        hosts: &mut Option<Selector>,
    ) -> Result<(), SyntaxError> {
        let once = |is_second: bool, what: &str| match is_second {
            true => Err(keyword.error(
                format!("`from` and `to` can each have only one {what}"),
                "write a separate rule for each",
            )),
            false => Ok(()),
        };
        if keyword.is("ports") {
            once(!side.ports.is_empty(), "port list")?;
            if !self.written.rule.protocol.is_some_and(Protocol::has_ports) {
                let help = "add `tcp` or `udp` after the action; to match both protocols, write two rules";
                self.errors.push(keyword.error("`ports` requires the protocol `tcp` or `udp`", help));
            }
            side.ports = value.ports()?;
        } else if keyword.is("cidr") || keyword.is("hosts") {
            once(side.cidr.is_some() || hosts.is_some(), "`cidr` or `hosts`")?;
            match keyword.is("cidr") {
                true => side.cidr = Some(value.cidr()?),
                false => *hosts = Some((value.text.to_owned(), value.span.clone())),
            }
        } else {
            once(side.tag.is_some() || value.text.contains(','), "`netgroup`, `network` or `tag`")?;
            side.tag = Some(self.tag(keyword, value).map_err(|error| value.bad_name(error))?);
        }
        Ok(())
    }

    fn tag(&mut self, keyword: &Word<'_>, value: &Word<'_>) -> Result<Tag, NameError> {
        let Some(kind) = Kind::of_keyword(keyword.text) else { return Tag::new(value.text) };
        let group = Group::new(kind, value.text)?;
        self.written.groups.push((group.clone(), value.span.clone()));
        Ok(Tag::Group(group))
    }
}
