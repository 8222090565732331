//! Integration tests of the `services` family. They are a module of `tests/suite`.

mod graphs;
pub mod reference;
mod replicated;
