//! Fair-loss links: the network can lose, delay, reorder and duplicate any message.
//!
//! Each copy is lost with the probability of its channel. Otherwise it arrives after a random
//! delay, so a later copy can arrive first, and it may arrive a second time. Each decision is a
//! keyed draw: it depends on the seed, the sender, the ordinal of the send and the receiver.
//!
//! * Source: Cachin, Guerraoui and Rodrigues, §2.4.2.
//! * Fair loss (FLL1): each retransmission has new draws, so some copy eventually arrives unless
//!   the loss probability is 1.
//! * Finite duplication (FLL2): a copy has at most one duplicate.
//! * No creation (FLL3): a corrupted copy is dropped, unless the checksum is disabled.
//!
//! [`ChannelModel`] has the parameters. `engine/transit.rs` combines these decisions with
//! partitions and node faults, and records the results. It also has a fast path with the same draws,
//! for networks whose channels are all equal.

use kernel::id::NodeId;
use kernel::random::{DrawKey, Draws};
use kernel::time::{SimDuration, SimTime};

use super::copy::Transit;
use super::model::ChannelModel;
use super::{NetworkState, SECOND_DRAW};
use crate::trace::FaultNumber;

impl NetworkState {
    /// Samples whether a copy is lost on some edge of its path. Returns `None` if it survives, or
    /// else the number that identifies the `loss` setting in traces.
    #[inline]
    pub(crate) fn sample_loss(
        &mut self,
        channel: &ChannelModel,
        copy: Transit,
    ) -> Option<FaultNumber> {
        for hop in self.model.hops(channel, copy) {
            // Every fragment is transmitted, so each one advances the state of a channel with burst
            // loss.
            let mut is_lost = false;
            for fragment in self.model.fragments(copy) {
                is_lost |= self.channels.is_lost(&self.keys, hop, fragment, copy.to);
            }
            if is_lost {
                return Some(hop.model.fault_numbers.loss);
            }
        }
        None
    }

    /// Samples the propagation delay of a copy.
    #[inline]
    pub(crate) fn sample_delay(&self, channel: &ChannelModel, copy: Transit) -> SimDuration {
        self.path_delay(channel, copy, &self.delay_key, u64::from(copy.from.0))
    }

    /// Samples whether its channel duplicates a copy.
    #[inline]
    pub(crate) fn sample_duplication(&self, channel: &ChannelModel, copy: Transit) -> bool {
        let draws = || self.keys.duplicate.get().at(u64::from(copy.from.0), copy.ordinal);
        !channel.duplicate.is_never() && draws().chance(copy.to.0, channel.duplicate)
    }

    /// Samples the propagation delay of a duplicate, which is independent of the original's.
    pub(crate) fn sample_duplicate_delay(
        &self,
        channel: &ChannelModel,
        copy: Transit,
    ) -> SimDuration {
        let key = self.keys.duplicate.get();
        self.path_delay(channel, copy, &key, u64::from(copy.from.0) | SECOND_DRAW)
    }

    /// Samples whether some fragment of a copy is corrupted.
    #[inline]
    pub(crate) fn sample_corruption(&self, channel: &ChannelModel, copy: Transit) -> bool {
        if channel.corrupt.is_never() {
            return false;
        }
        let draws = |fragment| self.keys.corrupt.get().at(fragment, copy.ordinal);
        let mut fragments = self.model.fragments(copy);
        fragments.any(|fragment| draws(fragment).chance(copy.to.0, channel.corrupt))
    }

    /// Flips one random bit in the encoding of a corrupted copy.
    pub(crate) fn flip_bit(&self, copy: Transit, bytes: &mut [u8]) {
        let bits = 8 * bytes.len() as u64;
        let draws = self.keys.corrupt.get().at(u64::from(copy.from.0) | SECOND_DRAW, copy.ordinal);
        let bit = if bits == 0 { 0 } else { draws.below(copy.to.0, bits) };
        let byte = usize::try_from(bit / 8).ok();
        if let Some(byte) = byte.and_then(|at| bytes.get_mut(at)) {
            *byte ^= 1 << (bit % 8);
        }
    }

    /// Returns the time at which a copy that leaves now arrives, apart from its time in queues.
    #[inline]
    pub(crate) fn arrival_time(
        &mut self,
        copy: Transit,
        [delay, extra_delay]: [SimDuration; 2],
        now: SimTime,
    ) -> SimTime {
        let mut at = now.after(delay);
        if let Some(latest) = self.model.latest_arrival(now) {
            at = at.min(latest);
        }
        // The synchrony bound applies only to the network, not to the delay that a fault adds.
        at = at.after(extra_delay);
        // With queues, a copy waits for its predecessors at each one.
        if self.has_rates { at } else { self.in_order(copy, at) }
    }

    /// Delays an arrival on a FIFO channel until the previous one.
    #[inline]
    pub(super) fn in_order(&mut self, Transit { from, to, .. }: Transit, at: SimTime) -> SimTime {
        if self.model.channel_model(from, to).fifo {
            self.channels.fifo_arrival(from, to, at)
        } else {
            at
        }
    }

    /// Returns the total delay of the edges on the path of a copy. `key` and `entity` select the
    /// draws.
    #[inline]
    fn path_delay(
        &self,
        channel: &ChannelModel,
        copy: Transit,
        key: &DrawKey,
        entity: u64,
    ) -> SimDuration {
        let hops = self.model.hops(channel, copy);
        let delays = hops.map(|hop| self.model.edge_delay(hop, (key, entity), copy.to));
        delays.fold(SimDuration::ZERO, SimDuration::saturating_add)
    }

    /// Returns the draws for the delays of all copies of one send on a uniform network.
    #[inline(always)]
    pub(crate) fn delay_draws(&self, from: NodeId, ordinal: u32) -> Draws {
        self.delay_key.at(u64::from(from.0), u64::from(ordinal))
    }

    /// Returns the draws for the losses of all copies of one send on a uniform network.
    #[inline(always)]
    pub(crate) fn loss_draws(&self, from: NodeId, ordinal: u32) -> Draws {
        self.keys.loss.get().at(u64::from(from.0), u64::from(ordinal))
    }

    /// Returns the draws that select the duplicates of one send on a uniform network, and the draws
    /// for their delays. They have their own key, so that the delay of the original is unaffected.
    #[inline(always)]
    pub(crate) fn duplicate_draws(&self, from: NodeId, ordinal: u32) -> (Draws, Draws) {
        let key = self.keys.duplicate.get();
        let sender = u64::from(from.0);
        let ordinal = u64::from(ordinal);
        (key.at(sender, ordinal), key.at(sender | SECOND_DRAW, ordinal))
    }
}
