//! Naive implementations of the properties, which `tests/suite/reference` compares with the checkers.

mod rpc;
mod services;

use crate::reference::{Reference, reference};

pub const REFERENCES: &[Reference] = &[
    reference::<rpc::Port>("rpc", "honest_outcome", rpc::check)
        .with_precondition(rpc::is_well_formed),
    reference::<::rpc::services::ServiceGraph>("services", "read_your_writes", services::check)
        .with_precondition(services::is_well_formed),
];
