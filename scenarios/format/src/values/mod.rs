//! The values that several fields of a scenario share, and their reductions.

pub(crate) mod delay;
pub(crate) mod field_spans;
pub(crate) mod names;
pub(crate) mod nodes;
pub(crate) mod reduce;
