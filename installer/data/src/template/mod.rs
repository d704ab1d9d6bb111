//! The template language: Tera with its own delimiters, and with a check of all names before rendering.
//!
//! This module knows neither roles nor clusters; a [`Shape`] defines the available names.

mod engine;
mod names;
mod plain;
mod shape;

pub use engine::{Shared, Template};
pub use names::{has_blocks, parent};
pub use shape::Shape;
