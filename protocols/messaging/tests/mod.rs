//! Integration tests of the `messaging` family. They are a module of `tests/suite`.

mod brokers;
mod delivery;
mod published;
pub mod reference;
