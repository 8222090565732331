//! Naive implementations of the properties, which `tests/suite/reference` compares with the
//! checkers.

mod clock;
mod group;
mod multicast;

use ::clocks::AnyTime;
use ::multicast::clocked::Clocked;
use ::multicast::group::GroupCommunication;
use ::multicast::{BestEffort, MulticastPort};
use kernel::text::Text;

use crate::reference::{Reference, reference};

pub const REFERENCES: &[Reference] = &[
    reference::<Clocked<Text, AnyTime, BestEffort>>(
        "clock",
        "characterizes_causality",
        clock::check,
    ),
    reference::<MulticastPort<Text, BestEffort>>("multicast", "no_duplication", multicast::check),
    reference::<GroupCommunication>("group", "group_integrity", group::check),
];
