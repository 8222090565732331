//! How far a follower has come, as its leader knows (paper, fig. 2: volatile state on leaders; thesis §10.2.1).

/// A follower, seen by its leader.
///
/// Where its log meets the leader's is not known at first: the leader *probes*, with one message at a time. Once it knows, it sends
/// entries as they come, and does not wait for acknowledgements before a window is full.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Progress {
    /// Its log is the leader's up to here.
    pub matched: u64,
    /// What it is sent next.
    pub next: u64,
    /// Whether `next` is a guess.
    pub probes: bool,
    /// The last [round](super::message::Message::Append) that it has answered.
    pub answered: u64,
    /// The round in which entries were sent last.
    pub sent: u64,
    /// It has so many bytes of the leader's snapshot, which it is being sent piece by piece.
    pub holds: u64,
    /// It has said something since the leader last looked.
    pub is_there: bool,
}

impl Progress {
    /// Of a follower from which nothing has been heard; the leader's log ends at `last`.
    #[must_use]
    pub const fn new(last: u64) -> Self {
        Progress {
            matched: 0,
            next: last + 1,
            probes: true,
            answered: 0,
            sent: 0,
            holds: 0,
            is_there: true,
        }
    }

    /// May entries be sent, although those before have not been acknowledged?
    #[must_use]
    pub const fn has_room(&self, window: u32) -> bool {
        !self.probes && self.next <= self.matched + window as u64
    }

    /// Its log is the leader's up to `index`, it says.
    pub fn matches(&mut self, index: u64) {
        self.matched = self.matched.max(index);
        self.holds = 0;
        self.next = match self.probes {
            true => self.matched + 1,
            false => self.next.max(self.matched + 1),
        };
        self.probes = false;
    }

    /// It has rejected entries after `at`, and proposes to go on after `hint`. False if that says nothing new: it is about a
    /// message that another has overtaken.
    pub fn rejects(&mut self, at: u64, hint: u64) -> bool {
        let is_late = match self.probes {
            true => at + 1 != self.next,
            false => at <= self.matched,
        };
        let next = at.min(hint + 1).max(self.matched + 1);
        // A follower that has lost its disk rejects the same probe forever. Heartbeats repeat it.
        if is_late || self.probes && next == self.next {
            return false;
        }
        (self.next, self.probes) = (next, true);
        true
    }

    /// It has so many bytes of the snapshot. True if the next piece may follow at once: if it has fewer than before, that may be a
    /// late message, and the next heartbeat will tell.
    pub const fn received(&mut self, bytes: u64) -> bool {
        let is_more = bytes > self.holds;
        self.holds = bytes;
        is_more
    }

    /// Has what was sent been lost? Then the follower has answered a later round and not that.
    #[must_use]
    pub const fn has_lost(&self, round: u64) -> bool {
        !self.probes && self.matched + 1 < self.next && self.sent < round
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probes_until_the_logs_meet_and_then_fills_the_window() {
        let mut progress = Progress::new(9);
        assert!(!progress.has_room(4), "one probe at a time");
        assert!(progress.rejects(9, 3));
        assert_eq!(progress.next, 4);
        progress.matches(3);
        progress.next = 8;
        assert!(!progress.has_room(4), "4 to 7 are on their way");
        progress.matches(4);
        assert!(progress.has_room(4));
    }

    /// Messages overtake each other: nothing that comes late undoes what was acknowledged.
    #[test]
    fn nothing_that_comes_late_counts() {
        let mut progress = Progress::new(9);
        progress.matches(9);
        assert!(!progress.rejects(7, 2));
        progress.matches(5);
        assert_eq!((progress.matched, progress.next), (9, 10));
    }

    #[test]
    fn entries_are_lost_if_a_later_round_is_answered_before_them() {
        let mut progress = Progress::new(0);
        progress.matches(0);
        (progress.next, progress.sent) = (3, 7);
        assert!(!progress.has_lost(7));
        assert!(progress.has_lost(8));
        progress.matches(2);
        assert!(!progress.has_lost(8));
    }
}
