//! Integration tests of the `rpc` family. They are a module of `tests/suite`.

mod calls;
mod linearizability;
mod published;
pub mod reference;
