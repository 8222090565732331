//! Integration tests of the `detectors` family. They are a module of `tests/suite`.

mod published;
pub mod reference;
mod timeouts;
