//! Reads hand-written TOML files and reports all errors at once, each with its location, cause and help.
//!
//! A file format is a type that derives `Deserialize` and `JsonSchema`; [`Document`] reads a file into it. The format's
//! own module checks what the type cannot express, and adds its diagnostics to the same document. This module handles
//! TOML and source positions, not the meaning of any file.

mod bounds;
mod document;
mod duration;
mod expected;
mod explanation;
mod invalid_value;
mod json;
mod located;
mod number_or_text;
mod refusal;
mod schema;
mod source;
mod spot;
mod tree;
mod value;
mod words;

pub use document::Document;
pub use duration::{DURATION, TimeSpan, elapsed, parse_duration, write_duration};
pub use expected::STRING_OR;
pub use explanation::{Explain, Explanation};
pub use invalid_value::InvalidValue;
pub use located::{Diagnostic, Diagnostics, Related};
pub use number_or_text::NumberOrText;
pub use schema::{belongs_to, schema_of};
pub use source::{Place, Position, Source, Spanned};
pub use value::{Entry, Kind, Table, Value};
pub use words::{alternatives, beginning, closest, commas, few, list, quantity, shortened, suggestion};
