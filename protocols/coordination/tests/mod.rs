//! Integration tests of the `coordination` family. They are a module of `tests/suite`.

mod lease;
mod published;
pub mod reference;
