//! The generic parser: RON syntax, expressions over parameters, fields with source spans, and
//! diagnostics.
//!
//! This module is independent of networks, faults and protocols, which are declared in the rest of
//! this crate.

pub(crate) mod amount;
pub(crate) mod choices;
pub(crate) mod codes;
pub(crate) mod context;
pub(crate) mod diagnostic;
pub(crate) mod expr;
pub(crate) mod extensions;
pub(crate) mod fields;
pub(crate) mod file;
pub(crate) mod file_form;
pub(crate) mod forms;
pub(crate) mod hints;
pub(crate) mod json;
pub(crate) mod lexer;
pub(crate) mod message_text;
pub(crate) mod node_names;
pub(crate) mod overrides;
pub(crate) mod params;
pub(crate) mod parse_errors;
pub(crate) mod range;
pub(crate) mod rate;
pub(crate) mod rate_form;
pub(crate) mod raw;
pub(crate) mod recovery;
pub(crate) mod render;
pub(crate) mod resolved;
pub(crate) mod scalars;
pub(crate) mod separators;
pub(crate) mod serialize;
pub(crate) mod source_span;
pub(crate) mod tokens;
pub(crate) mod units;
pub(crate) mod variation;
pub(crate) mod vocabulary;
