//! Replay detection with a sliding window, as in RFC 4303, section 3.4.3.

/// The nonces that a session has received. A nonce that is 128 or more below the highest one counts
/// as received.
#[derive(Default)]
pub(super) struct ReplayWindow {
    highest: u64,
    /// Bit `i` is set if the nonce `highest - i` was received.
    received: u128,
}

impl ReplayWindow {
    /// Records a nonce. Returns whether it is new.
    pub(super) fn insert(&mut self, nonce: u64) -> bool {
        let shift = |bits: u128, by: u64| bits.unbounded_shl(u32::try_from(by).unwrap_or(u32::MAX));
        if nonce > self.highest {
            self.received = shift(self.received, nonce - self.highest);
            self.highest = nonce;
        }
        let bit = shift(1, self.highest - nonce);
        let is_new = bit & !self.received != 0;
        self.received |= bit;
        is_new
    }
}
