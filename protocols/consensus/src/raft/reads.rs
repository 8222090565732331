//! Linearizable reads that bypass the log (thesis §6.4). Before it serves a read, the leader must
//! confirm that it is still the leader.
//!
//! With `ReadIndex`, the leader sends a round of heartbeats and waits for a majority to respond.
//! Reads that arrive in the meantime share the next round.
//!
//! With leases, the leader serves reads immediately while its lease is valid, because a majority
//! will not vote for another server during that time. The lease lasts for the minimum election
//! timeout, minus a margin for clock drift. It is measured from the *start* of the last round that
//! a majority acknowledged.

use alloc::vec::Vec;

use kernel::prelude::*;

use super::bug::Bug;
use super::message::Timer;
use super::settings::ReadMode;
use super::state::{PendingReads, Raft, Role};
use crate::replicated_log::LogIndication;

impl PendingReads {
    /// Records the start of a heartbeat round.
    pub(super) fn start_round(&mut self, round: u64, now: LocalTime) {
        self.unconfirmed_rounds.push_back((round, now));
    }

    /// Records that a majority has acknowledged all rounds up to `round`.
    fn confirm(&mut self, round: u64) {
        while let Some((_, start_time)) =
            self.unconfirmed_rounds.front().filter(|(oldest_round, _)| *oldest_round <= round)
        {
            self.lease_start = Some(*start_time);
            self.unconfirmed_rounds.pop_front();
        }
    }
}

impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    /// Handles a linearizable read. Only the leader responds. Other servers ignore the request.
    pub(super) fn on_read(&mut self, read_id: u32, fx: &mut impl Effects<Self>) {
        let now = fx.monotonic();
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        let round = leader.round;
        let lease = self.settings.election_timeout_min.as_nanos();
        let lease = lease.saturating_sub(self.settings.lease_margin.as_nanos());
        let lease_end = leader
            .reads
            .lease_start
            .map(|start_time| start_time.after(SimDuration::from_nanos(lease)));
        let has_lease = self.settings.read_mode == ReadMode::Lease
            && !leader.reads.is_lease_revoked
            && lease_end.is_some_and(|lease_end| now < lease_end);
        if self.settings.has_bug(Bug::SkipsReadIndex)
            || (has_lease && self.commit_index >= leader.first_index_of_term)
        {
            return fx.indicate(LogIndication::Readable(read_id));
        }
        let waiting = &mut leader.reads.waiting;
        let no_round_in_flight = waiting.iter().all(|(_, read_round)| *read_round > round);
        waiting.push_back((read_id, round + 1));
        if no_round_in_flight {
            self.broadcast_heartbeat(fx);
        }
        self.confirm_reads(fx);
    }

    /// Completes each read once a majority has acknowledged its round.
    ///
    /// Reads also wait until the leader has committed an entry from its own term, because until
    /// then the leader's `commit_index` may be lower than an earlier leader's.
    pub(super) fn confirm_reads(&mut self, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        let members = self.persistent.log.members();
        let Role::Leader(leader) = &mut self.role else {
            return;
        };
        if leader.reads.unconfirmed_rounds.is_empty() && leader.reads.waiting.is_empty() {
            return;
        }
        let acked_rounds = |member: &NodeId| match leader.peers.get(member) {
            Some(peer) => peer.acked_round,
            None if *member == me => leader.round,
            None => 0,
        };
        let mut acked_rounds: Vec<u64> = members.iter().map(acked_rounds).collect();
        acked_rounds.sort_by(|a, b| b.cmp(a));
        let confirmed_round = acked_rounds.get(acked_rounds.len() / 2).copied().unwrap_or(0);
        leader.reads.confirm(confirmed_round);
        if self.commit_index < leader.first_index_of_term {
            return;
        }
        let waiting = &mut leader.reads.waiting;
        while let Some((read_id, _)) =
            waiting.front().filter(|(_, round)| *round <= confirmed_round)
        {
            fx.indicate(LogIndication::Readable(*read_id));
            waiting.pop_front();
        }
        let next_round = waiting.front().map(|(_, round)| *round);
        if next_round.is_some_and(|next_round| next_round > leader.round) {
            // Start the next round in a separate event. The entries committed in this event must be
            // indicated locally before followers learn the new `commit_index`.
            fx.arm(Timer::Heartbeat, SimDuration::ZERO);
        }
    }
}
