//! The general reader: texts in RON, expressions over parameters, fields with their places, and what is wrong with them.
//!
//! It knows nothing of networks, faults or protocols: these words are declared in [`crate::format`].

pub(crate) mod amount;
pub(crate) mod choices;
pub(crate) mod codes;
pub(crate) mod context;
pub(crate) mod expr;
pub(crate) mod fields;
pub(crate) mod file;
pub(crate) mod forms;
pub(crate) mod habits;
pub(crate) mod leaves;
pub(crate) mod lexemes;
pub(crate) mod params;
pub(crate) mod place;
pub(crate) mod places_and_names;
pub(crate) mod problem;
pub(crate) mod range;
pub(crate) mod rate;
pub(crate) mod raw;
pub(crate) mod render;
pub(crate) mod resolved;
pub(crate) mod sets;
pub(crate) mod syntax;
pub(crate) mod tokens;
pub(crate) mod units;
pub(crate) mod variation;
pub(crate) mod vocabulary;
pub(crate) mod words;
