//! Integration tests of the `gossip` family. They are a module of `tests/suite`.

mod dissemination;
mod published;
