//! Integration tests of the `links` family. They are a module of `tests/suite`.

mod link_layers;
mod link_properties;
mod link_recovery;
pub mod reference;
