//! Attributes, which frameworks can use to select agents.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, Deserialize, Deserializer, Visitor};

use super::spread::{fits, for_hosts, only_for_hosts};
use super::{Offer, Pattern};
use model::AttributeName;
use model::diagnostic::{Document, InvalidValue, Place, STRING_OR, Spanned};

/// The attributes of a host or group. An empty string removes an attribute inherited from a group.
pub(super) type Attributes = BTreeMap<AttributeName, Spanned<Attribute>>;

/// The values of an agent attribute: a single value, or one value per host if the attribute contains a range such as
/// `{1..3}`. Numbers keep their notation.
#[derive(Debug, Clone)]
pub(super) struct Attribute(Vec<String>, Option<Pattern>);

/// Returns each attribute's value for one host. `index` is the host's position among the hosts that its `[[hosts]]`
/// table defines.
pub(super) fn texts(attributes: &Attributes, index: usize) -> BTreeMap<String, String> {
    let text = |value: &Attribute| value.0.get(index).or(value.0.first()).cloned().unwrap_or_default();
    attributes.iter().map(|(name, value)| (name.to_string(), text(value))).collect()
}

/// Returns the names and source locations of the attributes that are set to an empty string. An empty string removes
/// the attribute that the host inherits from a group.
pub(super) fn removed(attributes: &Attributes) -> impl Iterator<Item = (&str, &Place)> {
    let is_removed = |value: &Attribute| value.0.iter().all(String::is_empty);
    let removed = attributes.iter().filter(move |(_, value)| is_removed(value));
    removed.map(|(name, value)| (name.as_str(), &value.place))
}

/// Expands each attribute that contains a range, such as `{1..3}`, to one value per host. Reports an error if the
/// number of values differs from `hosts`.
pub(super) fn spread(
    attributes: &mut Attributes,
    names: Option<&Pattern>,
    hosts: usize,
    document: &mut Document,
) {
    for Spanned { value: Attribute(texts, pattern), place } in attributes.values_mut() {
        if let Some(pattern) = pattern {
            *texts = for_hosts(pattern, names, hosts);
            fits(texts.len(), hosts, place, document);
        }
    }
}

/// Reports and drops attributes that contain a range, which is not allowed in a group.
pub(super) fn without_ranges(attributes: &mut Attributes, document: &mut Document) {
    attributes.retain(|name, Spanned { value: Attribute(_, pattern), place }| {
        pattern.iter().for_each(|_| document.push(only_for_hosts(name.as_str(), place)));
        pattern.is_none()
    });
}

impl JsonSchema for Attribute {
    fn schema_name() -> Cow<'static, str> {
        "Attribute".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A number, `true`, `false`, or a string without `;` or line breaks.",
            "anyOf": [{"type": "string", "pattern": r"^[^;\x00-\x1f]*$"}, {"type": "number"}, {"type": "boolean"}],
        })
    }
}

impl<'de> Deserialize<'de> for Attribute {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Scalar;

        impl Visitor<'_> for Scalar {
            type Value = Attribute;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{STRING_OR} a number")
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Attribute, E> {
                let blank = !text.is_empty() && text.trim().is_empty();
                if blank || text.contains(|c: char| c == ';' || c.is_control()) {
                    return Err(E::custom(InvalidValue::new(
                        "invalid attribute value",
                        "write a non-blank string without `;` or line breaks; give each attribute its own \
                         key, as in { rack = \"a\", zone = \"b\" }",
                    )));
                }
                let pattern = Pattern::parse(text).ok().filter(|pattern| !pattern.is_plain());
                let texts = pattern.as_ref().map_or_else(|| vec![text.to_owned()], Pattern::expand);
                match texts.iter().find_map(|text| Some((text, unfit(text)?))) {
                    Some((text, why)) => Err(E::custom(InvalidValue::new(
                        format!("`{text}` is not a valid attribute value: {why}"),
                        "write a word, a number or ranges such as [1-5]",
                    ))),
                    None => Ok(Attribute(texts, pattern)),
                }
            }

            fn visit_bool<E: de::Error>(self, value: bool) -> Result<Attribute, E> {
                Ok(Attribute(vec![value.to_string()], None))
            }

            fn visit_i64<E: de::Error>(self, number: i64) -> Result<Attribute, E> {
                Ok(Attribute(vec![number.to_string()], None))
            }

            fn visit_f64<E: de::Error>(self, number: f64) -> Result<Attribute, E> {
                self.visit_str(&if number.is_finite() { number.to_string() } else { " ".to_owned() })
            }
        }

        deserializer.deserialize_any(Scalar)
    }
}

/// Returns the reason why `text` is not a valid attribute value, or `None` if it is valid.
fn unfit(text: &str) -> Option<&'static str> {
    match text.parse::<Offer>() {
        _ if text.is_empty() => None,
        Ok(Offer::Set(_)) => Some("attributes cannot be sets"),
        // Mesos strips spaces, so the agent's value would differ from the inventory's.
        Ok(Offer::Text(_)) if text.contains(' ') => Some("Mesos strips spaces from attributes"),
        Ok(_) => None,
        Err(why) => Some(why),
    }
}
