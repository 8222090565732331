//! A broker replica, which either leads or fetches changes from the leader.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;
use core::mem::take;

use kernel::prelude::*;

use super::leader::LeaderState;
use super::{IsrServer, ServerSettings, ServerTimer};
use crate::partitioned_log::SessionTimer;
use crate::partitioned_log::in_sync::journal::{Journal, JournalWrite};
use crate::partitioned_log::in_sync::message::{Message, ReplicationMessage};
use crate::partitioned_log::in_sync::metadata::LeaderAndIsr;

/// The state of a broker replica.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Replica<Q: AtLeast<FairLoss>> {
    settings: ServerSettings,
    incarnation: u32,
    /// In-memory copy of the journal, including unflushed changes.
    journal: Journal,
    /// Number of changes on disk. Used only with periodic flushing.
    flushed: u64,
    leader_state: Option<Box<LeaderState<Q>>>,
    /// Fetches that arrived before this replica learned of their epoch, by follower. Each value
    /// holds the leader epoch, the fetch index and the epoch of the follower's last change.
    early_fetches: BTreeMap<NodeId, (u32, u64, u32)>,
}

impl<Q: AtLeast<FairLoss>> Replica<Q> {
    /// Starts the replica as a follower. It becomes the leader only when the controller elects this
    /// incarnation.
    pub(super) fn boot(
        settings: ServerSettings,
        journal: Journal,
        incarnation: u32,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) -> Self {
        if let Some(flush_interval) = settings.flush_interval {
            fx.arm(ServerTimer::Flush, flush_interval);
        }
        Replica {
            settings,
            incarnation,
            flushed: journal.len(),
            journal,
            leader_state: None,
            early_fetches: BTreeMap::new(),
        }
    }

    pub(super) fn on_message(
        &mut self,
        from: NodeId,
        msg: Message,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) {
        let is_from_leader = self.journal.leader_and_isr.leader() == Some(from);
        let is_current_epoch = |epoch| epoch == self.journal.leader_and_isr.epoch;
        match (msg, &mut self.leader_state) {
            (Either::Left(msg), Some(leader_state)) => {
                leader_state.on_message(
                    Arrival { from, msg },
                    &mut self.journal,
                    &self.settings,
                    fx,
                );
            }
            // Followers ignore client messages. Clients learn the current leader from the
            // controller.
            (Either::Left(_), None) => (),
            (Either::Right(ReplicationMessage::LeaderAndIsr(leader_and_isr)), _)
                if from == self.settings.controller =>
            {
                self.on_leader_and_isr(leader_and_isr, fx);
            }
            (
                Either::Right(ReplicationMessage::Fetch { epoch, from: fetch_index, last_epoch }),
                leader_state,
            ) => {
                if epoch > self.journal.leader_and_isr.epoch {
                    self.early_fetches.insert(from, (epoch, fetch_index, last_epoch));
                } else if let (Some(leader_state), true) = (leader_state, is_current_epoch(epoch)) {
                    leader_state.on_fetch(
                        from,
                        fetch_index,
                        last_epoch,
                        &mut self.journal,
                        &self.settings,
                        fx,
                    );
                }
            }
            (Either::Right(ReplicationMessage::FetchResponse { epoch, from, changes }), None) => {
                if is_from_leader && is_current_epoch(epoch) && from == self.journal.len() {
                    self.write(JournalWrite::Appended(changes), fx);
                    self.fetch(fx);
                }
            }
            (Either::Right(ReplicationMessage::Truncate { epoch, new_len, fetched_at }), None) => {
                // A stale `Truncate` would remove changes that this follower has since fetched and
                // acknowledged.
                let len = self.journal.len();
                let is_current = fetched_at == (len, self.journal.epoch_before(len));
                if is_from_leader && is_current_epoch(epoch) && is_current && new_len < len {
                    fx.mark("truncated");
                    self.write(JournalWrite::Truncated(new_len), fx);
                    self.fetch(fx);
                }
            }
            _ => fx.mark("broker_message_rejected"),
        }
    }

    pub(super) fn on_heartbeat(&mut self, fx: &mut impl Effects<IsrServer<Q>>) {
        let incarnation = self.incarnation;
        fx.send(
            self.settings.controller,
            Either::Right(ReplicationMessage::BrokerHeartbeat { incarnation }),
        );
        match &mut self.leader_state {
            Some(leader_state) => leader_state.on_heartbeat(&self.journal, &self.settings, fx),
            None => self.fetch(fx),
        }
    }

    /// Persists the unflushed changes and restarts the flush timer.
    pub(super) fn on_flush(&mut self, fx: &mut impl Effects<IsrServer<Q>>) {
        let changes = self.journal.read(self.flushed, usize::MAX);
        if !changes.is_empty() {
            fx.persist(JournalWrite::Appended(changes.to_vec()));
            self.flushed = self.journal.len();
        }
        if let Some(flush_interval) = self.settings.flush_interval {
            fx.arm(ServerTimer::Flush, flush_interval);
        }
    }

    /// Passes a consumer's session timeout to the broker, if this replica is the leader.
    pub(super) fn on_session_timeout(
        &mut self,
        member: SessionTimer,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) {
        if let Some(leader_state) = &mut self.leader_state {
            let event = Event::Timer(member);
            leader_state.run_broker(event, &mut self.journal, &self.settings, fx);
        }
    }

    fn on_leader_and_isr(
        &mut self,
        leader_and_isr: LeaderAndIsr,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) {
        let current_version = self.journal.leader_and_isr.epoch_and_version();
        if leader_and_isr.epoch_and_version() <= current_version {
            return;
        }
        let is_elected = leader_and_isr.leader == Some((fx.me(), self.incarnation));
        let is_new_epoch = leader_and_isr.epoch > current_version.0;
        self.write(JournalWrite::LeaderAndIsr(leader_and_isr), fx);
        if !is_new_epoch {
            if let Some(leader_state) = &mut self.leader_state {
                leader_state.on_isr_updated(&self.journal, &self.settings, fx);
            }
            return;
        }
        if let Some(leader_state) = self.leader_state.take() {
            leader_state.step_down(fx);
        }
        if is_elected {
            fx.mark("elected");
            let mut leader_state =
                LeaderState::become_leader(&mut self.journal, &self.settings, fx);
            for (from, (epoch, index, last_epoch)) in take(&mut self.early_fetches) {
                if epoch == self.journal.leader_and_isr.epoch {
                    leader_state.on_fetch(
                        from,
                        index,
                        last_epoch,
                        &mut self.journal,
                        &self.settings,
                        fx,
                    );
                }
            }
            self.leader_state = Some(Box::new(leader_state));
        } else {
            self.fetch(fx);
        }
    }

    /// Requests the changes after the end of the local journal. The fetch also acknowledges all
    /// earlier changes.
    fn fetch(&self, fx: &mut impl Effects<IsrServer<Q>>) {
        let leader = self.journal.leader_and_isr.leader();
        // The recorded leader may be an earlier incarnation of this node.
        if let Some(leader) = leader.filter(|leader| *leader != fx.me()) {
            let from = self.journal.len();
            let msg = ReplicationMessage::Fetch {
                epoch: self.journal.leader_and_isr.epoch,
                from,
                last_epoch: self.journal.epoch_before(from),
            };
            fx.send(leader, Either::Right(msg));
        }
    }

    fn write(&mut self, entry: JournalWrite, fx: &mut impl Effects<IsrServer<Q>>) {
        let can_defer_write = self.settings.flush_interval.is_some()
            && match &entry {
                JournalWrite::LeaderAndIsr(_) => false,
                JournalWrite::Appended(_) => true,
                JournalWrite::Truncated(index) => *index >= self.flushed,
            };
        if !can_defer_write {
            fx.persist(entry.clone());
        }
        if let JournalWrite::Truncated(index) = entry {
            self.flushed = self.flushed.min(index);
        }
        self.journal.apply(entry);
    }
}
