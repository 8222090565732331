//! Integration tests of the `services` family. They are a module of `tests/suite`.

pub mod reference;
mod services;
