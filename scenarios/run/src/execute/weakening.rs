//! Classes of fault, and their removal from a run.

use derive_more::Display;
use engine::sim::{
    FaultDuration, FaultEffect, InterleavingStep, NetworkPartition, NodeBitSet, Setup, StepAction,
};
use engine::trace::FaultNumber;
use format::{FaultKind, Scenario};
use kernel::random::Probability;
use serde::{Deserialize, Serialize};

use crate::plan::channels;
use crate::policy::Policy;

/// A class of faults that exposes bugs that lost and delayed messages do not expose.
#[derive(Clone, Copy, Debug, Display, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FaultClass {
    /// A node deviates from the protocol.
    #[display("a Byzantine node")]
    Byzantine,
    /// A node omits messages on links that lose none. On other links, an omission is just another
    /// loss.
    #[display("an omission")]
    Omission,
    /// A disk loses or rejects writes.
    #[display("a disk fault")]
    Disk,
    /// A clock is skewed, drifts or jumps.
    #[display("a clock fault")]
    Clock,
    /// A node joins or leaves.
    #[display("a membership change")]
    Membership,
    /// The network corrupts a message without being detected.
    #[display("a corrupted message")]
    Corruption,
    /// The network duplicates a message.
    #[display("a duplicated message")]
    Duplication,
    /// A node stops.
    #[display("a crash")]
    Crash,
    /// A node continues without its volatile state.
    #[display("a restart")]
    Restart,
    /// The application of a node stops, but the node stays up.
    #[display("a killed process")]
    Kill,
    /// A black box crashes and loses its unsynced writes.
    #[display("a power loss")]
    PowerLoss,
    /// A node restarts in another version.
    #[display("an upgrade")]
    Upgrade,
}

impl FaultClass {
    /// Returns whether the scenario lists a fault of this class.
    #[doc(hidden)]
    pub fn occurs_in(self, scenario: &Scenario) -> bool {
        (0..)
            .take(scenario.faults.len())
            .any(|it| FaultClass::of(scenario, FaultNumber(it)) == Some(self))
    }

    /// Returns the class of the fault with this number, if it has one.
    #[doc(hidden)]
    pub fn of(scenario: &Scenario, number: FaultNumber) -> Option<FaultClass> {
        Some(match scenario.faults.get(number.index())?.kind {
            ref kind if kind.own_attackers().is_some() => return None,
            FaultKind::Byzantine { .. } => FaultClass::Byzantine,
            FaultKind::Omission { .. } if scenario.links.is_assumed() => FaultClass::Omission,
            FaultKind::LostWrites { .. }
            | FaultKind::FullDisk { .. }
            | FaultKind::CorruptFile { .. }
            | FaultKind::FailingDisk { .. } => FaultClass::Disk,
            FaultKind::Skew { .. } | FaultKind::Drift { .. } | FaultKind::Step { .. } => {
                FaultClass::Clock
            }
            FaultKind::Join { .. } | FaultKind::Leave { .. } | FaultKind::Churn { .. } => {
                FaultClass::Membership
            }
            FaultKind::Kill { .. } => FaultClass::Kill,
            FaultKind::Upgrade { .. } => FaultClass::Upgrade,
            FaultKind::Crash { .. } if !Policy::of(scenario).shows_messages => {
                FaultClass::PowerLoss
            }
            FaultKind::Crash { .. } => FaultClass::Crash,
            _ => return None,
        })
    }
}

/// A change that takes one class of faults out of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Weakening {
    /// Removes all faults of a class.
    Remove(FaultClass),
    /// Keeps the messages that a crash loses, without the crash.
    IsolateInsteadOfCrash,
}

impl Weakening {
    /// Removes the steps of the class. The messages that no step delivers stay in flight, so
    /// removing a crash also isolates its node.
    fn apply_to_steps(self, steps: &mut Vec<InterleavingStep>) {
        match self {
            Weakening::Remove(FaultClass::Duplication) => {
                steps.retain(|it| !matches!(it.action, StepAction::Duplicate(_)))
            }
            Weakening::Remove(FaultClass::Restart) => {
                steps.retain(|it| it.action != StepAction::Restart)
            }
            Weakening::Remove(FaultClass::Crash) | Weakening::IsolateInsteadOfCrash => {
                steps.retain(|it| !matches!(it.action, StepAction::Crash | StepAction::Restart));
                steps.iter_mut().for_each(|it| it.crash_after = None);
            }
            Weakening::Remove(_) => (),
        }
    }

    pub(super) fn apply(self, scenario: &Scenario, setup: &mut Setup) {
        if let Some(interleaving) = &mut setup.interleaving {
            self.apply_to_steps(&mut interleaving.steps);
        }
        let class = |number: FaultNumber| FaultClass::of(scenario, number);
        let crashes =
            setup.faults.iter_mut().filter(|it| class(it.number) == Some(FaultClass::Crash));
        match self {
            Weakening::Remove(FaultClass::Duplication) => {
                channels(setup).for_each(|it| it.duplicate = Probability::NEVER);
                for fault in &mut setup.faults {
                    if let FaultEffect::Degrade(degradation) = &mut fault.effect {
                        degradation.duplicate = Probability::NEVER;
                    }
                }
            }
            Weakening::Remove(FaultClass::Corruption) => setup.network.checksum = true,
            Weakening::Remove(FaultClass::Restart) => {
                crashes.for_each(|it| it.schedule.duration = FaultDuration::Forever)
            }
            Weakening::Remove(removed) => {
                setup.faults.retain(|it| class(it.number) != Some(removed))
            }
            Weakening::IsolateInsteadOfCrash => crashes.for_each(|fault| {
                fault.effect =
                    FaultEffect::Partition(NetworkPartition::Isolated(NodeBitSet::default()));
            }),
        }
    }
}
