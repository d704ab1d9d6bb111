//! The types of variables: what may be written, and what templates see.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use regex::Regex;
use schemars::JsonSchema;
use serde::Deserialize;

use data::template::Shape;

/// The types of variables, and how templates see their values.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum VarKind {
    /// One line of text.
    String,
    /// An integer.
    Integer,
    /// `true` or `false`.
    Bool,
    /// A TCP or UDP port number.
    Port,
    /// A range of TCP or UDP ports, such as `"20001-29999"`; templates see the string.
    PortRange,
    /// A duration such as `"5m"`; templates see whole seconds.
    Duration,
    /// A network such as `"192.168.0.0/16"`; templates see the string.
    Cidr,
    /// An absolute path on the host.
    Path,
    /// The name of a container image, such as `"site/web:1.2"`.
    Image,
    /// An amount of memory such as `"512m"` or `"1.5g"`; without a unit it is in bytes.
    Size,
    /// A domain name.
    Domain,
    /// A list of strings.
    List,
    /// Command-line options, each in shell syntax: `"--name=value"`, `"-e NAME='a value'"`. Templates see a list of
    /// words.
    Options,
    /// A list of words: strings without spaces, commas or quotes.
    Words,
    /// A list of IPv4 addresses.
    Addresses,
    /// A table of strings, numbers and booleans, such as `{ cpus = 4 }`; templates see a map of strings.
    Map,
    /// Environment variables for a program, such as `{ NAME = "value" }`. Values must not contain characters that a
    /// shell would interpret, such as quotes or `$`. Templates see a map of strings.
    Environment,
    /// The resources of an agent by name, or by name and role: numbers, ranges and sets, such as `{ cpus = 4,
    /// "mem(prod)" = 8192, ports = "[31000-32000]", licences = "{a, b}" }`; templates see a map of strings.
    Resources,
    /// A table with values of any type, including nested ones, for programs that read JSON. Templates see the table and
    /// can serialize it with the `json` filter.
    Json,
    /// A string from the secrets file (`[access] secrets`) rather than the inventory, the same for all hosts. Templates
    /// see it as `secrets.NAME`, which is empty if unset. Only files marked as secret may contain it.
    Secret,
}

impl VarKind {
    /// The types whose values are flat tables of strings.
    pub(crate) const MAPS: [Self; 3] = [Self::Map, Self::Environment, Self::Resources];

    /// Whether its values are tables.
    pub fn is_table(self) -> bool {
        self == Self::Json || Self::MAPS.contains(&self)
    }

    /// The type's name in role files.
    pub fn word(self) -> &'static str {
        self.words().0
    }

    /// The shape of a value in templates.
    pub(crate) fn shape(self) -> Shape {
        match self {
            Self::List | Self::Options | Self::Words | Self::Addresses => {
                Shape::List(Box::new(Shape::Scalar))
            }
            Self::Map | Self::Environment | Self::Resources => Shape::Map(Box::new(Shape::Scalar)),
            Self::Json => Shape::Map(Box::new(Shape::Any)),
            _ => Shape::Scalar,
        }
    }

    /// The type's name in role files, a description of its values, and an example.
    pub(super) fn words(self) -> (&'static str, &'static str, &'static str) {
        match self {
            Self::String => ("string", "a string", "\"text\""),
            Self::Integer => ("integer", "an integer", "5"),
            Self::Bool => ("bool", "true or false", "true"),
            Self::Port => ("port", "a port", "5050"),
            Self::PortRange => ("port-range", "a port range", "\"20001-29999\""),
            Self::Duration => ("duration", "a duration", "\"5m\""),
            Self::Cidr => ("cidr", "a network", "\"192.168.0.0/16\""),
            Self::Path => ("path", "an absolute path", "\"/var/lib/web\""),
            Self::List => ("list", "a list of strings", "[\"a\", \"b\"]"),
            Self::Image => ("image", "an image name", "\"site/web:1.2\""),
            Self::Size => ("size", "an amount of memory", "\"512m\""),
            Self::Domain => ("domain", "a domain name", "\"example.org\""),
            Self::Options => ("options", "a list of options", "[\"--name=value\"]"),
            Self::Words => ("words", "a list of words without spaces or quotes", "[\"a\", \"b\"]"),
            Self::Addresses => ("addresses", "a list of IPv4 addresses", "[\"10.0.0.53\"]"),
            Self::Map => ("map", "a table", "{ name = \"value\" }"),
            Self::Environment => ("environment", "a table of environment variables", "{ NAME = \"value\" }"),
            Self::Resources => ("resources", "a table", "{ cpus = 4, ports = \"[31000-32000]\" }"),
            Self::Json => ("json", "a table", "{ name = \"value\" }"),
            Self::Secret => ("secret", "a secret", "\"text\""),
        }
    }

    /// The types that have a `pattern`.
    const WITH_PATTERN: [Self; 7] =
        [Self::Path, Self::Image, Self::Size, Self::Domain, Self::Addresses, Self::Words, Self::Environment];

    /// The regular expression that strings of this type must match; `None` if any single line is valid. The JSON
    /// schemas use the same expression. For the type `environment`, it applies to the keys.
    pub(crate) fn pattern(self) -> Option<&'static str> {
        Some(match self {
            // `[HOST[:PORT]/]PATH[:TAG][@DIGEST]`, the grammar of the distribution specification.
            Self::Image => {
                r"^(([A-Za-z0-9-]+(\.[A-Za-z0-9-]+)+(:[0-9]+)?|[A-Za-z0-9-]+:[0-9]+)/)?[a-z0-9]+([._-]+[a-z0-9]+)*(/[a-z0-9]+([._-]+[a-z0-9]+)*)*(:[A-Za-z0-9_][A-Za-z0-9_.-]{0,127})?(@sha256:[0-9a-f]{64})?$"
            }
            // The character set is restricted because paths are inserted into unit files, shell scripts, and colon- or
            // comma-separated lists.
            Self::Path => "^/[A-Za-z0-9._+@=/-]*$",
            Self::Size => r"^([0-9]{7,}|[0-9]+(\.[0-9]+)?([bB]|[kKmMgGtT][iI]?[bB]?))$",
            Self::Domain => {
                r"^[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?(\.[A-Za-z0-9]([A-Za-z0-9-]*[A-Za-z0-9])?)*$"
            }
            Self::Addresses => {
                r"^((25[0-5]|2[0-4][0-9]|1?[0-9]?[0-9])\.){3}(25[0-5]|2[0-4][0-9]|1?[0-9]?[0-9])$"
            }
            Self::Words => r#"^[^\s,;%"'`$\\]+$"#,
            Self::Environment => "^[A-Za-z_][A-Za-z0-9_]*$",
            _ => return None,
        })
    }

    /// Whether `text` matches this type's pattern. Depending on the type, `text` is the whole value, one list item or
    /// one table key.
    pub(super) fn fits(self, text: &str) -> bool {
        static PATTERNS: LazyLock<BTreeMap<&'static str, Regex>> = LazyLock::new(|| {
            let all = VarKind::WITH_PATTERN.iter().filter_map(|kind| kind.pattern());
            all.filter_map(|pattern| Some((pattern, Regex::new(pattern).ok()?))).collect()
        });
        self.pattern().and_then(|pattern| PATTERNS.get(pattern)).is_none_or(|pattern| pattern.is_match(text))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_judged_as_programs_read_them() {
        let cases: [(VarKind, &[&str], &[&str]); 7] = [
            (VarKind::Path, &["/var/lib/a-b_1.c"], &["a", "/a b", "/a:b", "/a%b", "/a$b", "/ä"]),
            (
                VarKind::Image,
                &["calico/node:v0.20.0", "registry.example.org:5000/site/web", "web"],
                &["Calico/node", "a b", "web:", "", "a//b", "-a"],
            ),
            (VarKind::Size, &["512m", "1.5g", "512MB", "536870912"], &["512 m", "512", "m", ""]),
            (VarKind::Domain, &["mesos", "a.example.org"], &["a_b", "a..b", ".a", "a-"]),
            (VarKind::Addresses, &["10.0.0.53", "255.1.2.0"], &["10.0.0", "10.0.0.256", "a"]),
            (VarKind::Words, &["cgroups/cpu", "*"], &["a b", "a,b", "$x", ""]),
            (VarKind::Environment, &["JAVA_HOME", "_x1"], &["1x", "A-B", ""]),
        ];
        for (kind, good, bad) in cases {
            for text in good {
                assert!(kind.fits(text), "{kind:?}: {text}");
            }
            for text in bad {
                assert!(!kind.fits(text), "{kind:?}: {text}");
            }
        }
    }
}
