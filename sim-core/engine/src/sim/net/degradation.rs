//! Faults that add loss, duplication or delay to the channels from a node. Unlike an omission, they
//! do not make the node faulty.

use kernel::random::{Probability, Sampler};
use kernel::time::SimDuration;

use super::copy::Transit;
use super::{NetworkState, SECOND_DRAW};
use crate::sim::node_set::NodeBitSet;
use crate::trace::FaultNumber;

/// Additional loss, duplication and delay on the channels from one node. The effects of overlapping
/// faults are independent and add up, but a copy has at most one duplicate.
#[derive(Clone, Debug)]
pub struct Degradation {
    /// The receivers of the affected channels.
    pub to: NodeBitSet,
    /// The probability that a packet is lost.
    pub loss: Probability,
    /// The probability that a message arrives twice.
    pub duplicate: Probability,
    /// The distribution of the additional delay.
    pub delay: Option<Sampler>,
    /// Whether the fault ends and does not recur forever. Deadlines are then suspended until its
    /// last delayed message arrives.
    pub is_temporary: bool,
}

/// A degradation on the channel of one copy.
pub(crate) struct ActiveDegradation<'a> {
    pub(crate) degradation: &'a Degradation,
    pub(crate) fault: FaultNumber,
    /// The ordinal of this fault's draws for the copy.
    pub(crate) ordinal: u64,
}

impl NetworkState {
    /// Returns the first of the `active` faults that loses a copy, if any.
    #[inline]
    pub(crate) fn degraded_loss<'a>(
        &self,
        copy: Transit,
        mut active: impl Iterator<Item = ActiveDegradation<'a>>,
    ) -> Option<FaultNumber> {
        let losing = active.find(|it| {
            let draws = |fragment| self.keys.loss.get().at(fragment | SECOND_DRAW, it.ordinal);
            self.model
                .fragments(copy)
                .any(|fragment| draws(fragment).chance(copy.to.0, it.degradation.loss))
        })?;
        Some(losing.fault)
    }

    /// Returns the first of the `active` faults that duplicates a copy, if any.
    pub(crate) fn degraded_duplication<'a>(
        &self,
        copy: Transit,
        active: impl Iterator<Item = ActiveDegradation<'a>>,
    ) -> Option<FaultNumber> {
        let mut candidates = active.filter(|it| !it.degradation.duplicate.is_never());
        let duplicating = candidates.find(|it| {
            let draws = self.keys.duplicate.get().at(u64::from(copy.from.0), it.ordinal);
            draws.chance(copy.to.0, it.degradation.duplicate)
        })?;
        Some(duplicating.fault)
    }

    /// Samples the delay that one fault adds to a copy, or to its duplicate.
    #[inline]
    pub(crate) fn degraded_delay(
        &self,
        copy: Transit,
        active: &ActiveDegradation<'_>,
        is_duplicate: bool,
    ) -> SimDuration {
        let Some(delay) = &active.degradation.delay else {
            return SimDuration::ZERO;
        };
        let key = if is_duplicate { self.keys.duplicate.get() } else { self.delay_key };
        let draws = key.at(u64::from(copy.from.0) | SECOND_DRAW, active.ordinal);
        delay.sample(draws, copy.to.0)
    }
}
