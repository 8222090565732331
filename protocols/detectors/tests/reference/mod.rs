//! Naive implementations of the properties, which `tests/suite/reference` compares with the
//! checkers.

mod detector;

use detectors::{Accurate, Detector};

use crate::reference::{Reference, reference};

pub const REFERENCES: &[Reference] =
    &[reference::<Detector<Accurate>>("detector", "strong_completeness", detector::check)];
