//! Faults that add loss or delay to the channels from a node. Unlike an omission, they do not make
//! the node faulty.

use kernel::random::{Probability, Sampler};
use kernel::time::SimDuration;

use super::SECOND_DRAW;
use super::transit::Transit;
use crate::sim::engine::AnyEngine;
use crate::sim::faults::fault::NodeBitSet;
use crate::sim::processes::fault_state::NodeFlags;
use crate::trace::FaultNumber;

/// Additional loss and delay on the channels from one node. The effects of overlapping faults are
/// independent and add up.
#[derive(Clone, Debug)]
pub struct Degradation {
    /// The receivers of the affected channels.
    pub to: NodeBitSet,
    /// The probability that a packet is lost.
    pub loss: Probability,
    /// The distribution of the additional delay.
    pub delay: Option<Sampler>,
    /// Whether the fault ends and does not recur forever. Deadlines are then suspended until its
    /// last delayed message arrives.
    pub is_temporary: bool,
}

impl AnyEngine<'_> {
    /// Returns the fault that loses a copy, if any.
    #[inline]
    pub(super) fn degraded_loss(&self, copy: Transit) -> Option<FaultNumber> {
        let (degradation, ..) = self.degradations(copy)?.find(|((it, _), ordinal)| {
            let draws = |fragment| self.net.keys.loss.get().at(fragment | SECOND_DRAW, *ordinal);
            self.net
                .model
                .fragments(copy)
                .any(|fragment| draws(fragment).chance(copy.to.0, it.loss))
        })?;
        Some(degradation.1)
    }

    /// Returns the delay that faults add to a copy, and the first temporary one among them.
    /// Records their effects.
    #[inline]
    pub(super) fn degraded_delay(&mut self, copy: Transit) -> (SimDuration, Option<FaultNumber>) {
        let mut total = SimDuration::ZERO;
        let mut temporary_fault = None;
        let mut position = 0;
        while let Some(((it, fault), ordinal)) =
            self.degradations(copy).and_then(|mut all| all.nth(position))
        {
            position += 1;
            let draws = self.net.delay_key.at(u64::from(copy.from.0) | SECOND_DRAW, ordinal);
            let delay = it.delay.as_ref().map(|delay| delay.sample(draws, copy.to.0));
            let Some(delay) = delay.filter(|delay| *delay > SimDuration::ZERO) else { continue };
            total = total.saturating_add(delay);
            if it.is_temporary {
                temporary_fault.get_or_insert(fault);
            }
            let message = self.net.in_flight.get(copy.slot);
            let event = message.first_event + message.copy_index(copy.to, &self.net.model.overlay);
            self.record_fault_effect(fault, event);
        }
        (total, temporary_fault)
    }

    /// Returns the active faults on the channel of a copy, each with its number and the ordinal of
    /// its draws.
    #[inline]
    fn degradations(
        &self,
        copy: Transit,
    ) -> Option<impl Iterator<Item = ((&Degradation, FaultNumber), u64)>> {
        if !self.processes.has_any_flag(copy.from, NodeFlags::DEGRADED) {
            return None;
        }
        let active = self.processes.get_fault_state(copy.from)?.degradations.iter();
        let ordinals = (1..).map(move |position: u64| position << 32 | copy.ordinal);
        Some(active.filter(move |(it, _)| it.to.contains(copy.to)).zip(ordinals))
    }
}
