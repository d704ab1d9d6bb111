//! Parses the keywords of `ssh_config`. Each keyword is either supported, irrelevant to this tool, or unsupported.

use std::net::IpAddr;
use std::time::Duration;

use crate::ssh::options::Target;
use crate::ssh::pattern::PatternList;

/// A supported setting.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Setting {
    HostName(String),
    HostKeyAlias(String),
    User(String),
    Port(u16),
    IdentityFile(String),
    CertificateFile(String),
    IdentitiesOnly(bool),
    IdentityAgent(String),
    Proxy(Proxy),
    /// The user's `known_hosts` files; empty if the value is `none`.
    UserKnownHostsFile(Vec<String>),
    GlobalKnownHostsFile(Vec<String>),
    StrictHostKeyChecking(Strictness),
    /// The connect timeout; `None` if the value is `none`.
    ConnectTimeout(Option<Duration>),
    AddressFamily(AddressFamily),
    /// The local IP address to connect from.
    BindAddress(IpAddr),
    /// An authentication method's name, and whether that method is allowed.
    Method(&'static str, bool),
    /// The authentication methods that may be used, separated by commas.
    PreferredAuthentications(String),
    Algorithms(Algorithms, String),
    CanonicalizeHostname(bool),
    Tag(String),
    IgnoreUnknown(PatternList),
    /// Forbids connections to the matching hosts. Holds the reason to show to the operator.
    RefuseConnection(String),
    /// A keyword that this tool ignores, although it would change how OpenSSH's `ssh` reaches the host.
    Unsupported(String),
    /// A keyword that no known version of OpenSSH has.
    Unknown(String),
}

/// The `ProxyJump` or `ProxyCommand` setting through which a host is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::ssh) enum Proxy {
    /// The jump hosts, in the order in which they are connected to. An empty list represents `ProxyCommand none`.
    Jump(Vec<String>),
    /// `ProxyJump none`. Unlike other values, a later `ProxyCommand` can override it.
    NoJump,
    Command(String),
}

impl Proxy {
    /// Whether this value comes from a `ProxyCommand` line rather than a `ProxyJump` line.
    pub(super) fn is_command(&self) -> bool {
        match self {
            Proxy::Command(_) => true,
            Proxy::Jump(hops) => hops.is_empty(),
            Proxy::NoJump => false,
        }
    }
}

/// The value of `StrictHostKeyChecking`, which decides whether the SSH host key of an unknown host is accepted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::ssh) enum Strictness {
    Yes,
    Ask,
    AcceptNew,
    Off,
}

/// The value of `AddressFamily`: whether to connect over IPv4, IPv6 or either.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::ssh) enum AddressFamily {
    #[default]
    Any,
    V4,
    V6,
}

/// The `ssh_config` keywords that take a list of algorithms to negotiate during the key exchange.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::ssh) enum Algorithms {
    Ciphers,
    Macs,
    KeyExchange,
}

/// Unsupported keywords that change how `ssh` reaches or verifies a host. Each is listed with the values that have no
/// such effect and are therefore accepted silently.
const UNSUPPORTED: &[(&str, &[&str])] = &[
    ("bindinterface", &[]),
    ("canonicalizepermittedcnames", &["none"]),
    ("hostbasedauthentication", &["no", "false"]),
    ("knownhostscommand", &["none"]),
    ("nohostauthenticationforlocalhost", &["no", "false"]),
    ("pkcs11provider", &["none"]),
    ("proxyusefdpass", &["no", "false"]),
    ("revokedhostkeys", &["none"]),
    ("securitykeyprovider", &["internal"]),
    ("smartcarddevice", &["none"]),
    ("verifyhostkeydns", &["no", "false"]),
    // These keywords restrict algorithms. This program ignores them, but uses only algorithms that are at least as
    // strong as OpenSSH's defaults.
    ("casignaturealgorithms", &[]),
    ("hostkeyalgorithms", &[]),
    ("pubkeyacceptedalgorithms", &[]),
    ("pubkeyacceptedkeytypes", &[]),
    ("requiredrsasize", &[]),
];

/// Keywords that are irrelevant to how this tool runs remote commands, and are silently ignored. They cover forwarding,
/// terminals, multiplexing, messages, keepalive, the environment, and options that OpenSSH itself ignores.
const WITHOUT_EFFECT: &[&str] = &[
    "addkeystoagent",
    "afstokenpassing",
    "batchmode",
    "canonicaldomains",
    "canonicalizefallbacklocal",
    "canonicalizemaxdots",
    "channeltimeout",
    "checkhostip",
    "cipher",
    "clearallforwardings",
    "compression",
    "compressionlevel",
    "connectionattempts",
    "controlmaster",
    "controlpath",
    "controlpersist",
    "dynamicforward",
    "enableescapecommandline",
    "enablesshkeysign",
    "escapechar",
    "exitonforwardfailure",
    "fallbacktorsh",
    "fingerprinthash",
    "forkafterauthentication",
    "forwardagent",
    "forwardx11",
    "forwardx11timeout",
    "forwardx11trusted",
    "gatewayports",
    "globalknownhostsfile2",
    "gssapiauthentication",
    "gssapiclientidentity",
    "gssapidelegatecredentials",
    "gssapikexalgorithms",
    "gssapikeyexchange",
    "gssapirenewalforcesrekey",
    "gssapiserveridentity",
    "gssapitrustdns",
    "hashknownhosts",
    "hostbasedacceptedalgorithms",
    "hostbasedkeytypes",
    "ipqos",
    "kbdinteractivedevices",
    "keepalive",
    "kerberosauthentication",
    "kerberostgtpassing",
    "localcommand",
    "localforward",
    "logfacility",
    "loglevel",
    "logverbose",
    "numberofpasswordprompts",
    "obscurekeystroketiming",
    "permitlocalcommand",
    "permitremoteopen",
    "protocol",
    "rekeylimit",
    "remotecommand",
    "remoteforward",
    "requesttty",
    "rhostsauthentication",
    "rhostsrsaauthentication",
    "rsaauthentication",
    "sendenv",
    "serveralivecountmax",
    "serveraliveinterval",
    "sessiontype",
    "setenv",
    "stdinnull",
    "streamlocalbindmask",
    "streamlocalbindunlink",
    "syslogfacility",
    "tcpkeepalive",
    "tunnel",
    "tunneldevice",
    "updatehostkeys",
    "useprivilegedport",
    "userknownhostsfile2",
    "useroaming",
    "usersh",
    "versionaddendum",
    "visualhostkey",
    "warnweakcrypto",
    "xauthlocation",
];

/// Parses the setting on one `ssh_config` line. Returns `None` if the keyword is irrelevant to this tool. `rest` is the
/// unparsed text after the keyword, and `words` is that text split into words.
pub(super) fn setting(keyword: &str, rest: &str, words: &[String]) -> Result<Option<Setting>, &'static str> {
    let text = words.first().cloned().unwrap_or_default();
    let lower = text.to_ascii_lowercase();
    let is_none = lower == "none";
    if WITHOUT_EFFECT.contains(&keyword) {
        return Ok(None);
    }
    if let Some((_, harmless)) = UNSUPPORTED.iter().find(|(name, _)| *name == keyword) {
        let has_effect = !harmless.contains(&lower.as_str());
        return Ok(has_effect.then(|| Setting::Unsupported(keyword.to_owned())));
    }
    if text.is_empty() {
        return Err("the value must not be empty");
    }
    let flag = || match lower.as_str() {
        "yes" | "true" => Ok(true),
        "no" | "false" => Ok(false),
        _ => Err("expected `yes` or `no`"),
    };
    let files = || match is_none {
        true if words.len() > 1 => Err("`none` cannot be combined with other values"),
        true => Ok(Vec::new()),
        false => Ok(words.to_vec()),
    };
    let setting = match keyword {
        // These keywords take the whole rest of the line.
        "proxyjump" => return jump(rest).map(Setting::Proxy).map(Some),
        "proxycommand" if rest.trim().eq_ignore_ascii_case("none") => {
            return Ok(Some(Setting::Proxy(Proxy::Jump(Vec::new()))));
        }
        "proxycommand" => return Ok(Some(Setting::Proxy(Proxy::Command(rest.trim().to_owned())))),
        "userknownhostsfile" => return files().map(Setting::UserKnownHostsFile).map(Some),
        "globalknownhostsfile" => return files().map(Setting::GlobalKnownHostsFile).map(Some),
        "hostname" => Setting::HostName(text),
        "hostkeyalias" => Setting::HostKeyAlias(text),
        "user" => Setting::User(text),
        "port" => match text.parse() {
            Ok(port) if port > 0 => Setting::Port(port),
            _ => return Err("expected a port from 1 to 65535"),
        },
        "identityfile" | "identityfile2" => Setting::IdentityFile(text),
        "certificatefile" => Setting::CertificateFile(text),
        "identitiesonly" => Setting::IdentitiesOnly(flag()?),
        "identityagent" => Setting::IdentityAgent(text),
        "stricthostkeychecking" => Setting::StrictHostKeyChecking(match lower.as_str() {
            "yes" | "true" => Strictness::Yes,
            "ask" => Strictness::Ask,
            "accept-new" => Strictness::AcceptNew,
            "no" | "false" | "off" => Strictness::Off,
            _ => return Err("expected `yes`, `ask`, `accept-new` or `no`"),
        }),
        "connecttimeout" if text == "none" => Setting::ConnectTimeout(None),
        "connecttimeout" => {
            Setting::ConnectTimeout(Some(time(&lower).ok_or("expected a duration such as `30` or `1m`")?))
        }
        "bindaddress" => match text.parse() {
            Ok(address) => Setting::BindAddress(address),
            Err(_) => Setting::Unsupported(keyword.to_owned()),
        },
        "addressfamily" => Setting::AddressFamily(match lower.as_str() {
            "any" => AddressFamily::Any,
            "inet" => AddressFamily::V4,
            "inet6" => AddressFamily::V6,
            _ => return Err("expected `any`, `inet` or `inet6`"),
        }),
        "pubkeyauthentication" | "dsaauthentication" => {
            let partly = matches!(lower.as_str(), "unbound" | "host-bound");
            Setting::Method("publickey", partly || flag()?)
        }
        "passwordauthentication" => Setting::Method("password", flag()?),
        "kbdinteractiveauthentication"
        | "challengeresponseauthentication"
        | "skeyauthentication"
        | "tisauthentication" => Setting::Method("keyboard-interactive", flag()?),
        "preferredauthentications" => Setting::PreferredAuthentications(text),
        "ciphers" => Setting::Algorithms(Algorithms::Ciphers, text),
        "macs" => Setting::Algorithms(Algorithms::Macs, text),
        "kexalgorithms" => Setting::Algorithms(Algorithms::KeyExchange, text),
        "canonicalizehostname" => match lower.as_str() {
            "always" => Setting::CanonicalizeHostname(true),
            _ => Setting::CanonicalizeHostname(flag()?),
        },
        "tag" => Setting::Tag(text),
        "ignoreunknown" => Setting::IgnoreUnknown(PatternList::new(lower.split(','))),
        "refuseconnection" => Setting::RefuseConnection(text),
        _ => return Ok(Some(Setting::Unknown(keyword.to_owned()))),
    };
    match words.len() {
        1 => Ok(Some(setting)),
        _ => Err("expected a single value; quote a value that contains spaces"),
    }
}

/// The jump hosts of `ProxyJump`.
fn jump(rest: &str) -> Result<Proxy, &'static str> {
    let text = rest.split('#').next().unwrap_or_default().trim();
    if text.eq_ignore_ascii_case("none") {
        return Ok(Proxy::NoJump);
    }
    let hops: Vec<String> = text.split(',').map(str::to_owned).collect();
    match hops.iter().all(|hop| hop.parse::<Target>().is_ok()) {
        true => Ok(Proxy::Jump(hops)),
        false => Err("expected jump hosts as [USER@]HOST[:PORT], separated by commas"),
    }
}

/// Parses a duration in OpenSSH's format, such as `90`, `1m30s` or `2h`.
fn time(text: &str) -> Option<Duration> {
    let (mut total, mut number) = (0_u64, None::<u64>);
    for letter in text.chars() {
        if let Some(digit) = letter.to_digit(10) {
            number = Some(number.unwrap_or(0).checked_mul(10)?.checked_add(digit.into())?);
            continue;
        }
        let unit = match letter {
            's' => 1,
            'm' => 60,
            'h' => 3600,
            'd' => 86_400,
            'w' => 7 * 86_400,
            _ => return None,
        };
        total = total.checked_add(number.take()?.checked_mul(unit)?)?;
    }
    let seconds = total.checked_add(number.unwrap_or(0))?;
    (!text.is_empty() && seconds <= i32::MAX.unsigned_abs().into()).then(|| Duration::from_secs(seconds))
}
