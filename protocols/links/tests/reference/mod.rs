//! Naive implementations of the properties, which `tests/suite/reference` compares with the
//! checkers.

mod link;

use kernel::port::Net;
use kernel::text::Text;

use crate::reference::{Reference, reference};

pub const REFERENCES: &[Reference] = &[reference::<Net<Text>>("link", "fair_loss", link::check)];
