//! Integration tests of the `multicast` family. They are a module of `tests/suite`.

mod byzantine;
mod byzantine_multicast;
mod clock_condition;
mod clocks;
mod mutants;
mod order;
pub mod reference;
