//! Integration tests of the `consensus` family. They are a module of `tests/suite`.

mod mutants;
mod published;
pub mod reference;
