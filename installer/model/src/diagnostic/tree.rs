//! A serde deserializer over [`Value`] that passes source locations to the types that request them.
//!
//! An error collects its path as it propagates: every enclosing table and list adds the index of its entry or item.
//!
//! Serde's data model cannot carry a location or a raw `Value`. A type requests either of them by deserializing a
//! newtype struct with one of two reserved names.
//!
//! Enums with fields are read from a table whose `kind` key selects the variant. Serde's own `tag` attribute would
//! buffer the table and lose the locations.

use std::cell::RefCell;
use std::fmt;

use serde::de::{self, IntoDeserializer as _, Visitor};

use super::refusal::{Cause, Refusal, TAG};
use super::{Entry, Kind, Place, Spanned, Value};

const PLACED: &str = "$placed";
const WHOLE: &str = "$whole";

thread_local! {
    /// Passes a `Value` to a visitor outside serde's data model. The deserializer sets it just before calling the
    /// visitor, which takes it immediately.
    static PENDING_VALUE: RefCell<Option<Value>> = const { RefCell::new(None) };
    static PLACE: RefCell<Option<Place>> = const { RefCell::new(None) };
}

/// A value or key to deserialize.
#[derive(Clone, Copy)]
pub(super) enum Node<'a> {
    Value(&'a Value),
    Key(&'a Spanned<String>),
    /// A table that represents an enum variant, without the `kind` entry that selected the variant. The number is the
    /// index of that entry.
    Rest(&'a Value, usize),
}

impl<'a> Node<'a> {
    fn place(self) -> &'a Place {
        match self {
            Self::Value(value) | Self::Rest(value, _) => &value.place,
            Self::Key(key) => &key.place,
        }
    }

    fn map(entries: &'a [Entry], skip: Option<usize>) -> Map<'a> {
        Map { entries, skip, next: 0 }
    }
}

impl<'de> de::Deserializer<'de> for Node<'de> {
    type Error = Refusal;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Refusal> {
        let (value, skip) = match self {
            Self::Key(key) => return visitor.visit_borrowed_str(key),
            Self::Value(value) => (value, None),
            Self::Rest(value, skip) => (value, Some(skip)),
        };
        match &value.kind {
            Kind::String(text) => visitor.visit_borrowed_str(text),
            Kind::Integer(Some(number)) => visitor.visit_i64(*number),
            Kind::Integer(None) => Err(Cause::Range(String::new()).into()),
            Kind::Float(number) => visitor.visit_f64(*number),
            Kind::Bool(flag) => visitor.visit_bool(*flag),
            Kind::Datetime(time) => Err(de::Error::invalid_type(de::Unexpected::Other(time), &visitor)),
            Kind::List(items) => visitor.visit_seq(Items { items, next: 0 }),
            Kind::Table(table) => visitor.visit_map(Self::map(&table.entries, skip)),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Refusal> {
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value, Refusal> {
        match (name, self) {
            (PLACED, _) => {
                PLACE.replace(Some(self.place().clone()));
                visitor.visit_newtype_struct(self)
            }
            (WHOLE, Self::Value(value)) => {
                PENDING_VALUE.replace(Some(value.clone()));
                visitor.visit_unit()
            }
            _ => visitor.visit_newtype_struct(self),
        }
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Refusal> {
        let value = match self {
            Self::Key(key) => return visitor.visit_enum(key.as_str().into_deserializer()),
            Self::Value(value) | Self::Rest(value, _) => value,
        };
        match &value.kind {
            Kind::String(word) => visitor.visit_enum(word.as_str().into_deserializer()),
            Kind::Table(table) => match table.entries.iter().position(|entry| entry.key.value == TAG) {
                Some(tag) => visitor.visit_enum(Tagged { value, entries: &table.entries, tag }),
                None => Err(Cause::Untagged(variants).into()),
            },
            _ => Err(Cause::Type(super::alternatives(variants)).into()),
        }
    }

    /// Like `deserialize_any`, but rejects lists. A derived `Deserialize` implementation would read the list's items as
    /// the struct's fields.
    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _name: &'static str,
        _fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Refusal> {
        match self {
            Self::Value(Value { kind: Kind::List(_), .. }) => Err(Cause::Type("struct".to_owned()).into()),
            _ => self.deserialize_any(visitor),
        }
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct seq
        tuple tuple_struct map identifier ignored_any
    }
}

/// The entries of a table.
struct Map<'a> {
    entries: &'a [Entry],
    skip: Option<usize>,
    next: usize,
}

impl<'de> de::MapAccess<'de> for Map<'de> {
    type Error = Refusal;

    fn next_key_seed<K: de::DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Refusal> {
        if self.skip == Some(self.next) {
            self.next += 1;
        }
        let Some(entry) = self.entries.get(self.next) else { return Ok(None) };
        seed.deserialize(Node::Key(&entry.key)).map(Some).map_err(|refusal| refusal.of_key(self.next))
    }

    fn next_value_seed<V: de::DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Refusal> {
        let at = self.next;
        self.next += 1;
        let Some(entry) = self.entries.get(at) else {
            return Err(de::Error::custom("a value was requested before its key"));
        };
        seed.deserialize(Node::Value(&entry.value)).map_err(|refusal| refusal.within(at))
    }
}

struct Items<'a> {
    items: &'a [Value],
    next: usize,
}

impl<'de> de::SeqAccess<'de> for Items<'de> {
    type Error = Refusal;

    fn next_element_seed<T: de::DeserializeSeed<'de>>(
        &mut self,
        seed: T,
    ) -> Result<Option<T::Value>, Refusal> {
        let at = self.next;
        let Some(item) = self.items.get(at) else { return Ok(None) };
        self.next += 1;
        seed.deserialize(Node::Value(item)).map(Some).map_err(|refusal| refusal.within(at))
    }
}

/// A table that is deserialized as an enum variant. Its `kind` entry, at the index `tag`, selects the variant.
struct Tagged<'a> {
    value: &'a Value,
    entries: &'a [Entry],
    tag: usize,
}

impl<'de> de::EnumAccess<'de> for Tagged<'de> {
    type Error = Refusal;
    type Variant = Self;

    fn variant_seed<V: de::DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), Refusal> {
        let word = Node::Value(&self.entries[self.tag].value);
        let variant = seed.deserialize(word).map_err(|refusal| refusal.of_tag(self.tag))?;
        Ok((variant, self))
    }
}

impl<'de> de::VariantAccess<'de> for Tagged<'de> {
    type Error = Refusal;

    fn unit_variant(self) -> Result<(), Refusal> {
        let other = self.entries.iter().enumerate().find(|(at, _)| *at != self.tag);
        other.map_or(Ok(()), |(at, entry)| {
            Err(Refusal::from(Cause::UnknownKey(entry.key.value.clone(), vec![TAG])).of_key(at))
        })
    }

    fn newtype_variant_seed<T: de::DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Refusal> {
        seed.deserialize(Node::Rest(self.value, self.tag)).map_err(Refusal::beside_tag)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, Refusal> {
        Err(de::Error::invalid_type(de::Unexpected::Map, &visitor))
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        _fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Refusal> {
        visitor.visit_map(Node::map(self.entries, Some(self.tag))).map_err(Refusal::beside_tag)
    }
}

impl<'de, T: de::Deserialize<'de>> de::Deserialize<'de> for Spanned<T> {
    fn deserialize<D: de::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Placed<T>(std::marker::PhantomData<T>);

        impl<'de, T: de::Deserialize<'de>> Visitor<'de> for Placed<T> {
            type Value = Spanned<T>;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a value in a file")
            }

            fn visit_newtype_struct<D: de::Deserializer<'de>>(self, from: D) -> Result<Spanned<T>, D::Error> {
                let place = PLACE.take().ok_or_else(|| {
                    de::Error::custom("source locations are only available when reading a file")
                })?;
                Ok(Spanned::new(T::deserialize(from)?, place))
            }
        }

        deserializer.deserialize_newtype_struct(PLACED, Placed(std::marker::PhantomData))
    }
}

impl<'de> de::Deserialize<'de> for Value {
    fn deserialize<D: de::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Whole;

        impl Visitor<'_> for Whole {
            type Value = Value;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a value in a file")
            }

            fn visit_unit<E: de::Error>(self) -> Result<Value, E> {
                PENDING_VALUE.take().ok_or_else(|| {
                    de::Error::custom("source locations are only available when reading a file")
                })
            }
        }

        deserializer.deserialize_newtype_struct(WHOLE, Whole)
    }
}
