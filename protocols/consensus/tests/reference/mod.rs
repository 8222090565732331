//! Naive implementations of the properties, which `tests/suite/reference` compares with the
//! checkers.

mod consensus;
mod replicated_log;

use ::consensus::atomic_commit::AtomicCommit;
use ::consensus::replicated_log::ReplicatedLog;
use ::consensus::{Bit, Consensus, Randomized, Uniform};
use kernel::text::Text;

use crate::reference::{Reference, reference};

pub const REFERENCES: &[Reference] = &[
    reference::<Consensus<Text, Uniform>>("consensus", "UC1", consensus::check::<Text>),
    reference::<Consensus<Bit, Randomized>>("binary consensus", "RC1", consensus::check::<Bit>),
    reference::<AtomicCommit>("atomic commit", "NBAC1", consensus::check_commit),
    reference::<ReplicatedLog<Text>>("log", "log_agreement", replicated_log::check),
];
