//! Integration tests of the `links` family. They are a module of `tests/suite`.

mod link_properties;
mod link_recovery;
mod links;
pub mod reference;
