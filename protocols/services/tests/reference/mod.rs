//! Naive implementations of the properties, which `tests/suite/reference` compares with the
//! checkers.

mod services;

use crate::reference::{Reference, reference};

pub const REFERENCES: &[Reference] =
    &[reference::<::services::ServiceGraph>("services", "read_your_writes", services::check)
        .with_precondition(services::is_well_formed)];
