//! Naive implementations of the properties, which `tests/suite/reference` compares with the
//! checkers.

mod clock_sync;
mod exclusion;
mod snapshot;

use coordination::exclusion::Exclusion;
use coordination::lease::Lease;

use crate::reference::{Reference, reference};

pub const REFERENCES: &[Reference] = &[
    reference::<Exclusion>("exclusion", "request_order", exclusion::check),
    reference::<Lease>("lease", "eventual_grant", exclusion::check_lease),
    reference::<coordination::snapshot::Snapshot>("snapshot", "consistent_cut", snapshot::check),
    reference::<coordination::clock_sync::ClockSync>(
        "clock sync",
        "bounded_error",
        clock_sync::check,
    ),
];
