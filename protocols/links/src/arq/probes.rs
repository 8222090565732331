//! The retransmissions to a silent peer.
//!
//! At each timeout, such a peer gets the [`PROBES_MAX`] messages that have waited longest. With this
//! round-robin order, all messages arrive even if no ack returns.
//!
//! A crashed peer stays silent for the rest of a run, and its window fills up. A round therefore
//! visits only the probes, the new messages and those that have not left this host. The queue stores
//! one deadline for all other messages.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::ops::Bound;

use kernel::time::{LocalTime, SimDuration};

use super::send_window::SendWindow;
use super::unacked::{NEVER, Unacked};

/// The number of messages that a silent peer gets per timeout. With only one, random loss would
/// delay all the others.
pub(super) const PROBES_MAX: usize = 4;

/// The order in which the messages of a window become probes. The queue must be
/// [finished](Self::finish) before any change to the window other than a new message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ProbeQueue {
    /// The time of the latest transmission and the window index of each message in flight.
    order: BTreeSet<(LocalTime, usize)>,
    /// The length of the window at the latest round. Later messages are not in `order` yet.
    window_len: usize,
    /// The time of the latest round.
    round_at: LocalTime,
    /// The deadline of the messages in `order` that had left this host at `round_at`.
    deadline: LocalTime,
}

impl ProbeQueue {
    pub(super) const fn new() -> Self {
        ProbeQueue { order: BTreeSet::new(), window_len: 0, round_at: NEVER, deadline: NEVER }
    }

    /// Passes the next probes to `retransmit` with their window indices, in ascending order, and
    /// makes the other messages wait for `timeout`. Returns the earliest deadline in the window.
    pub(super) fn run_round<M>(
        &mut self,
        window: &mut SendWindow<Unacked<M>>,
        now: LocalTime,
        timeout: SimDuration,
        mut retransmit: impl FnMut(usize, &mut Unacked<M>),
    ) -> LocalTime {
        for index in self.window_len..window.len() {
            if let Some(pending) = window.get_mut(index).filter(|it| it.is_in_flight()) {
                self.order.insert((pending.last_sent_at, index));
            }
        }
        self.window_len = window.len();
        self.round_at = now;
        self.deadline = now.after(timeout);

        let mut probes = Vec::from_iter(self.waiting().take(PROBES_MAX));
        probes.sort_by_key(|&(_, index)| index);
        for entry @ (_, index) in probes {
            self.order.remove(&entry);
            if let Some(pending) = window.get_mut(index) {
                retransmit(index, pending);
                self.order.insert((pending.last_sent_at, index));
            }
        }

        let shared = self.waiting().next().map(|_| self.deadline);
        let on_uplink = self.order.range((Bound::Excluded((now, usize::MAX)), Bound::Unbounded));
        let own = on_uplink.filter_map(|&(_, index)| Some(window.get_mut(index)?.deadline));
        own.chain(shared).min().unwrap_or(NEVER)
    }

    /// Gives each message that waits its own deadline again.
    pub(super) fn finish<M>(self, window: &mut SendWindow<Unacked<M>>) {
        for (_, index) in self.waiting() {
            if let Some(pending) = window.get_mut(index) {
                pending.deadline = self.deadline;
            }
        }
    }

    /// Returns the entries of the messages that had left this host at the latest round.
    fn waiting(&self) -> impl Iterator<Item = (LocalTime, usize)> {
        self.order.range(..=(self.round_at, usize::MAX)).copied()
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng};
    use rand_chacha::ChaCha8Rng;

    use super::*;
    use crate::arq::unacked::Status;

    type Window = SendWindow<Unacked<()>>;

    fn transmit(pending: &mut Unacked<()>, sent_at: LocalTime, timeout: SimDuration) {
        pending.status = Status::InFlight;
        pending.last_sent_at = sent_at;
        pending.deadline = sent_at.after(timeout);
    }

    /// Runs a round by visiting every message. Returns the probes and the earliest deadline.
    fn scan(
        window: &mut Window,
        now: LocalTime,
        timeout: SimDuration,
        sent_at: LocalTime,
    ) -> (Vec<usize>, LocalTime) {
        let messages = window.iter_mut().enumerate().filter_map(|(i, it)| Some((i, it.as_mut()?)));
        let mut waiting = Vec::from_iter(messages.filter(|(_, it)| it.last_sent_at <= now));
        waiting.sort_by_key(|(_, it)| it.last_sent_at);
        let mut probes = Vec::new();
        for (index, pending) in waiting {
            pending.deadline = now.after(timeout);
            if probes.len() < PROBES_MAX {
                transmit(pending, sent_at, timeout);
                probes.push(index);
            }
        }
        probes.sort();
        (probes, window.iter().flatten().map(|it| it.deadline).min().unwrap_or(NEVER))
    }

    /// Short durations make many times equal, which tests the order of ties.
    fn duration(rng: &mut ChaCha8Rng, min: u64) -> SimDuration {
        SimDuration::from_nanos(min + rng.random_range(0..8_u64).saturating_sub(3))
    }

    #[test]
    fn rounds_agree_with_a_scan_of_the_window() {
        for seed in 0..200 {
            let mut rng = ChaCha8Rng::seed_from_u64(seed);
            let mut window = Window::new();
            let mut reference = Window::new();
            let mut queue = ProbeQueue::new();
            let mut now = LocalTime::from_nanos(0);
            for _ in 0..200 {
                now = now.after(duration(&mut rng, 0));
                let sent_at = now.after(duration(&mut rng, 0));
                let timeout = duration(&mut rng, 1);
                match rng.random_range(0..10) {
                    0..4 => {
                        let mut pending = Unacked::segmented(());
                        if rng.random_bool(0.9) {
                            transmit(&mut pending, sent_at, timeout);
                        }
                        window.push(pending.clone());
                        reference.push(pending);
                    }
                    4..9 => {
                        let mut probes = Vec::new();
                        let deadline = queue.run_round(&mut window, now, timeout, |index, it| {
                            transmit(it, sent_at, timeout);
                            probes.push(index);
                        });
                        let expected = scan(&mut reference, now, timeout, sent_at);
                        assert_eq!((probes, deadline), expected, "seed {seed}");
                    }
                    _ => {
                        core::mem::replace(&mut queue, ProbeQueue::new()).finish(&mut window);
                        assert_eq!(window, reference, "seed {seed}");
                        let index = rng.random_range(0..=window.len());
                        window.remove(index);
                        reference.remove(index);
                    }
                }
            }
        }
    }
}
