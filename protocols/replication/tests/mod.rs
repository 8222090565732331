//! Integration tests of the `replication` family. They are a module of `tests/suite`.

mod published;
pub mod reference;
mod register;
