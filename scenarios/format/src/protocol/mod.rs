//! The `protocol` field, whose settings have types that only the protocol knows.

pub(crate) mod resolved;
pub(crate) mod setting_value;
pub(crate) mod settings;
pub(crate) mod shorthand;
