//! Naive implementations of the properties, which `tests/suite/reference` compares with the
//! checkers.

pub mod rpc;

use crate::reference::{Reference, reference};

pub const REFERENCES: &[Reference] = &[reference::<rpc::Port>("rpc", "honest_outcome", rpc::check)
    .with_precondition(rpc::is_well_formed)];
