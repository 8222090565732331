//! Integration tests of the `services` family. They are a module of `tests/suite`.

mod graphs;
mod packet_loss;
pub mod reference;
mod replicated;
