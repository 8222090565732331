//! Replication progress of each follower (paper, Figure 2, volatile state on leaders; thesis
//! §10.2.1).

/// The leader's view of one follower.
///
/// At first the leader does not know where the two logs match, so it *probes* with one message at a
/// time. After the first success it pipelines entries: it sends them without waiting for
/// acknowledgments until the window is full.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct FollowerProgress {
    /// Index of the highest entry known to be replicated on the follower. Starts at 0.
    pub match_index: u64,
    /// Index of the next entry to send to the follower. Starts at the leader's last log index + 1.
    pub next_index: u64,
    /// Whether the leader is still searching for the correct `next_index`.
    pub is_probing: bool,
    /// The latest heartbeat round that the follower has acknowledged.
    pub acked_round: u64,
    /// The heartbeat round in which the leader last sent entries.
    pub sent_round: u64,
    /// Whether the last batch or chunk is too large to repeat with every heartbeat.
    pub has_sent_bulk: bool,
    /// Number of snapshot bytes that the follower has acknowledged during a chunked transfer.
    pub snapshot_offset: u64,
    /// Whether the follower has responded since the last quorum check.
    pub recently_active: bool,
}

impl FollowerProgress {
    /// Creates the initial progress for a leader whose log ends at `last_log_index`.
    #[must_use]
    pub const fn new(last_log_index: u64) -> Self {
        FollowerProgress {
            match_index: 0,
            next_index: last_log_index + 1,
            is_probing: true,
            acked_round: 0,
            sent_round: 0,
            has_sent_bulk: false,
            snapshot_offset: 0,
            recently_active: true,
        }
    }

    /// Returns whether the leader may send more entries before the ones in flight are acknowledged.
    #[must_use]
    pub const fn has_window_capacity(&self, window: u32) -> bool {
        !self.is_probing && self.next_index <= self.match_index + window as u64
    }

    /// Records that the follower's log matches the leader's up to `index`.
    ///
    /// Figure 2, rules for leaders, rule 3: if `AppendEntries` succeeds, update `next_index` and
    /// `match_index`.
    pub fn on_success(&mut self, index: u64) {
        self.match_index = self.match_index.max(index);
        self.snapshot_offset = 0;
        self.next_index = if self.is_probing {
            self.match_index + 1
        } else {
            self.next_index.max(self.match_index + 1)
        };
        self.is_probing = false;
    }

    /// Lowers `next_index` after a rejection, using the follower's hint. Returns `false` if the
    /// rejection is stale or changes nothing.
    pub fn on_rejection(&mut self, rejected_index: u64, reject_hint: u64) -> bool {
        let is_stale = if self.is_probing {
            rejected_index + 1 != self.next_index
        } else {
            rejected_index <= self.match_index
        };
        let next_index = rejected_index.min(reject_hint + 1).max(self.match_index + 1);
        // A follower that has lost its disk rejects the same probe forever. To avoid a busy loop, a
        // rejection that leaves `next_index` unchanged is not retried until the next heartbeat.
        if is_stale || self.is_probing && next_index == self.next_index {
            return false;
        }
        self.next_index = next_index;
        self.is_probing = true;
        true
    }

    /// Records that the follower has `bytes` bytes of the snapshot. Returns whether to send the
    /// next chunk immediately.
    ///
    /// If `bytes` has not increased, the response may be stale. In that case, the next chunk waits
    /// for the heartbeat.
    pub const fn on_chunk_acked(&mut self, bytes: u64) -> bool {
        let has_advanced = bytes > self.snapshot_offset;
        self.snapshot_offset = bytes;
        has_advanced
    }

    /// Returns whether entries in flight appear to be lost. `round` is the heartbeat round that the
    /// follower has just acknowledged. Entries appear lost if they were sent in an earlier round
    /// and are still unacknowledged.
    #[must_use]
    pub const fn has_lost_entries(&self, round: u64) -> bool {
        !self.is_probing && self.match_index + 1 < self.next_index && self.sent_round < round
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probes_until_logs_match_then_pipelines() {
        let mut progress = FollowerProgress::new(9);
        assert!(!progress.has_window_capacity(4), "only one probe is in flight at a time");
        assert!(progress.on_rejection(9, 3));
        assert_eq!(progress.next_index, 4);
        progress.on_success(3);
        progress.next_index = 8;
        assert!(!progress.has_window_capacity(4), "entries 4 to 7 are in flight");
        progress.on_success(4);
        assert!(progress.has_window_capacity(4));
    }

    /// The network can reorder responses. A stale response must not undo acknowledged progress.
    #[test]
    fn ignores_stale_responses() {
        let mut progress = FollowerProgress::new(9);
        progress.on_success(9);
        assert!(!progress.on_rejection(7, 2));
        progress.on_success(5);
        assert_eq!((progress.match_index, progress.next_index), (9, 10));
    }

    #[test]
    fn detects_lost_entries_when_later_round_is_acked() {
        let mut progress = FollowerProgress::new(0);
        progress.on_success(0);
        progress.next_index = 3;
        progress.sent_round = 7;
        assert!(!progress.has_lost_entries(7));
        assert!(progress.has_lost_entries(8));
        progress.on_success(2);
        assert!(!progress.has_lost_entries(8));
    }
}
