//! A receiver's per-sender state: received sequence numbers, gaps and repair progress.

use alloc::collections::{BTreeMap, BTreeSet};

/// The messages received from one sender. All sequence numbers below `next_expected` have been
/// received or abandoned. `out_of_order` holds the higher sequence numbers that have been received.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ReceiveWindow<P> {
    pub(super) next_expected: u32,
    pub(super) out_of_order: BTreeSet<u32>,
    /// Highest known message count of the sender.
    pub(super) count: u32,
    /// Received messages that are among the sender's last `history` messages. Used only for peer
    /// repair.
    pub(super) buffer: BTreeMap<u32, P>,
    /// Whether the sender's message count has been announced since the report timer last fired. The
    /// announcement can come from the sender, or from a peer that is at least as up to date as this
    /// process.
    pub(super) count_announced: bool,
    /// The oldest sequence number in the previous repair request.
    pub(super) last_requested: Option<u32>,
    /// The round-robin position of the last process asked for a repair. Position 0 is the sender.
    request_turn: u32,
}

impl<P> Default for ReceiveWindow<P> {
    fn default() -> Self {
        ReceiveWindow {
            next_expected: 0,
            out_of_order: BTreeSet::new(),
            count: 0,
            buffer: BTreeMap::new(),
            count_announced: false,
            last_requested: None,
            request_turn: 0,
        }
    }
}

impl<P> ReceiveWindow<P> {
    /// Raises the known message count to `count` and slides the window to the last `history`
    /// messages. Returns `true` if this abandons a missing message.
    pub(super) fn update_count(&mut self, count: u32, history: u32) -> bool {
        self.count = self.count.max(count);
        let oldest = self.count.saturating_sub(history);
        while self.buffer.first_key_value().is_some_and(|(seq, _)| *seq < oldest) {
            self.buffer.pop_first();
        }
        if oldest <= self.next_expected {
            return false;
        }
        let out_of_order = self.out_of_order.split_off(&oldest);
        let received_count = core::mem::replace(&mut self.out_of_order, out_of_order).len();
        let has_abandoned = received_count < (oldest - self.next_expected) as usize;
        self.next_expected = oldest;
        self.advance();
        has_abandoned
    }

    /// Records a received message. Returns `false` if it is a duplicate or was already abandoned.
    pub(super) fn insert(&mut self, seq: u32) -> bool {
        // Reject `u32::MAX` as well. No correct sender reaches that sequence number, and
        // incrementing it would overflow.
        if seq < self.next_expected || seq == u32::MAX || !self.out_of_order.insert(seq) {
            return false;
        }
        self.advance();
        true
    }

    /// Advances `next_expected` past consecutive received messages.
    fn advance(&mut self) {
        while self.out_of_order.remove(&self.next_expected) {
            self.next_expected += 1;
        }
    }

    pub(super) fn missing_seqs(&self) -> impl Iterator<Item = u32> + '_ {
        (self.next_expected..self.count).filter(|seq| !self.out_of_order.contains(seq))
    }

    /// Returns the highest buffered sequence number plus one, a lower bound on the sender's message
    /// count.
    pub(super) fn buffered_end(&self) -> Option<u32> {
        let (last, _) = self.buffer.last_key_value()?;
        Some(last.saturating_add(1))
    }

    /// Returns the round-robin position of the process to ask next, where 0 is the sender. `oldest`
    /// is the oldest missing sequence number.
    ///
    /// If the oldest missing message has changed since the previous request, that request made
    /// progress, so the same process is asked again.
    pub(super) fn request_turn(&mut self, oldest: u32, nodes: u32) -> u32 {
        self.request_turn = match self.last_requested {
            None => 0,
            Some(last_requested) if last_requested == oldest => {
                (self.request_turn + 1) % nodes.saturating_sub(1).max(1)
            }
            Some(_) => self.request_turn,
        };
        self.last_requested = Some(oldest);
        self.request_turn
    }
}
