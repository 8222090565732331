//! The leader role. The leader runs the log broker and withholds the effects of each write until
//! all in-sync replicas have it.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;

use base::batch::batch_len;
use kernel::prelude::*;

use super::{Acks, IsrServer, ServerSettings};
use crate::ProducerMessage;
use crate::partitioned_log::hosted::{Confirms, HostedBroker};
use crate::partitioned_log::in_sync::journal::{Journal, JournalEntry, JournalWrite};
use crate::partitioned_log::in_sync::message::ReplicationMessage;
use crate::partitioned_log::message::Message as ClientMessage;
use crate::partitioned_log::{Broker, GroupMessage};

/// Maximum number of changes in one `FetchResponse` message.
const MAX_CHANGES_PER_APPEND: usize = 100;

/// The volatile state of the leader.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct LeaderState<Q: AtLeast<FairLoss>> {
    broker: HostedBroker<Q>,
    followers: BTreeMap<NodeId, FollowerState>,
    /// ISR that the leader has proposed and the controller has not confirmed yet.
    proposed_isr: Option<Vec<NodeId>>,
    /// Length of the journal when this node became leader.
    epoch_start_index: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct FollowerState {
    /// End of the follower's journal (exclusive), according to its last fetch.
    end_index: u64,
    /// Index of the previous fetch, if that index was below `end_index`.
    regressed_index: Option<u64>,
    /// Whether the follower has a fetch that is waiting for new changes.
    fetch_pending: bool,
    /// Length of the leader's journal at the follower's last fetch.
    leader_end_at_last_fetch: u64,
    /// Last time that the follower was caught up, meaning that a fetch reached
    /// `leader_end_at_last_fetch`.
    last_caught_up: LocalTime,
}

impl<Q: AtLeast<FairLoss>> LeaderState<Q> {
    /// Creates the leader state and boots the broker from the entire local journal, including
    /// changes that are not fully replicated.
    pub(super) fn become_leader(
        journal: &mut Journal,
        settings: &ServerSettings,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) -> Self {
        let me = fx.me();
        let now = fx.monotonic();
        let follower = FollowerState {
            end_index: 0,
            regressed_index: None,
            fetch_pending: false,
            leader_end_at_last_fetch: u64::MAX,
            last_caught_up: now,
        };
        let others = (1..=settings.brokers).map(NodeId).filter(|peer| *peer != me);
        let confirms = match settings.acks {
            Acks::All => Confirms::AfterCommit,
            Acks::Leader | Acks::None => Confirms::Immediately,
        };
        let mut leader = LeaderState {
            broker: HostedBroker::new(settings.broker.clone(), confirms, journal.len()),
            followers: others.map(|peer| (peer, follower.clone())).collect(),
            proposed_isr: None,
            epoch_start_index: journal.len(),
        };
        let boot = Boot { disk: journal.build_store(), incarnation: journal.leader_and_isr.epoch };
        leader.run_broker(Event::Boot(boot), journal, settings, fx);
        fx.gauge("in_sync", journal.leader_and_isr.in_sync.len() as u64);
        leader
    }

    pub(super) fn step_down(self, fx: &mut impl Effects<IsrServer<Q>>) {
        self.broker.stop(fx);
        fx.gauge("lag", 0);
    }

    /// Handles a message from a producer or consumer. With `Acks::All`, drops records while the ISR
    /// is smaller than `min_insync_replicas`. Producers retransmit them.
    pub(super) fn on_message(
        &mut self,
        arrival: Arrival<ClientMessage>,
        journal: &mut Journal,
        settings: &ServerSettings,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) {
        let is_record = matches!(
            arrival.msg,
            Either::Left(ProducerMessage::Publish { .. } | ProducerMessage::Batch { .. })
                | Either::Right(GroupMessage::Produce { .. })
        );
        if is_record && settings.acks == Acks::All && self.is_under_min_isr(journal, settings) {
            return fx.mark("not_enough_replicas");
        }
        self.run_broker(Event::Indication(arrival), journal, settings, fx);
    }

    fn is_under_min_isr(&self, journal: &Journal, settings: &ServerSettings) -> bool {
        journal.leader_and_isr.in_sync.len() < settings.min_insync_replicas as usize
    }

    /// Passes an event to the broker and appends its writes to the journal for replication.
    pub(super) fn run_broker(
        &mut self,
        event: Event<Broker<Q>>,
        journal: &mut Journal,
        settings: &ServerSettings,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) {
        self.broker.on(event, fx, |change, required, fx| {
            let needs_replication = settings.offset_acks == Acks::All || !change.is_offset_commit();
            let epoch = journal.leader_and_isr.epoch;
            let entry = JournalWrite::Appended(vec![JournalEntry { epoch, change }]);
            if settings.flush_interval.is_none() {
                fx.persist(entry.clone());
            }
            journal.apply(entry);
            if needs_replication { journal.len() } else { required }
        });
        self.advance(journal, fx);
    }

    /// Handles a fetch from a follower that has all changes before `fetch_index`. `last_epoch` is
    /// the epoch of the follower's last change.
    pub(super) fn on_fetch(
        &mut self,
        from: NodeId,
        fetch_index: u64,
        last_epoch: u32,
        journal: &mut Journal,
        settings: &ServerSettings,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) {
        let high_watermark = self.high_watermark(journal);
        let Some(follower) = self.followers.get_mut(&from) else {
            return fx.mark("broker_message_rejected");
        };
        if fetch_index > journal.len() || journal.epoch_before(fetch_index) != last_epoch {
            let msg = ReplicationMessage::Truncate {
                epoch: journal.leader_and_isr.epoch,
                new_len: journal.divergence_point(fetch_index, last_epoch),
                fetched_at: (fetch_index, last_epoch),
            };
            return fx.send(from, Either::Right(msg));
        }
        // A fetch whose index is below the follower's known `end_index` may be an old, reordered
        // message, so ignore the first such fetch. A follower that has actually lost changes
        // repeats the fetch.
        let has_regressed = fetch_index < follower.end_index;
        if has_regressed && follower.regressed_index.replace(fetch_index) != Some(fetch_index) {
            return;
        }
        follower.regressed_index = None;
        if fetch_index >= follower.leader_end_at_last_fetch {
            follower.last_caught_up = fx.monotonic();
        }
        follower.end_index = fetch_index;
        follower.fetch_pending = true;
        follower.leader_end_at_last_fetch = journal.len();
        let in_sync = &journal.leader_and_isr.in_sync;
        // A new leader underestimates the high watermark until every in-sync replica has fetched,
        // so any change of an earlier epoch may be committed (KAFKA-7128).
        let has_committed_changes = fetch_index >= high_watermark.max(self.epoch_start_index);
        if has_committed_changes && self.proposed_isr.is_none() && !in_sync.contains(&from) {
            let mut expanded_isr = [&in_sync[..], &[from]].concat();
            expanded_isr.sort();
            self.propose_isr(expanded_isr, journal, settings, fx);
        }
        self.advance(journal, fx);
    }

    /// Proposes to remove lagging followers from the ISR, or retransmits a pending proposal.
    pub(super) fn on_heartbeat(
        &mut self,
        journal: &Journal,
        settings: &ServerSettings,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) {
        let now = fx.monotonic();
        let is_caught_up = |node: &NodeId| {
            let follower = self.followers.get(node);
            follower.is_none_or(|peer| now.since(peer.last_caught_up) <= settings.max_replica_lag)
        };
        let in_sync = &journal.leader_and_isr.in_sync;
        let shrunk_isr: Vec<NodeId> = in_sync.iter().copied().filter(is_caught_up).collect();
        if let Some(proposed_isr) = self.proposed_isr.clone() {
            self.propose_isr(proposed_isr, journal, settings, fx);
        } else if shrunk_isr.len() < in_sync.len() {
            self.propose_isr(shrunk_isr, journal, settings, fx);
        }
    }

    /// Handles an ISR change that the controller has persisted.
    pub(super) fn on_isr_updated(
        &mut self,
        journal: &Journal,
        settings: &ServerSettings,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) {
        self.proposed_isr = None;
        // Do not confirm under-replicated records. Producers retransmit them and get a confirm once
        // the ISR is large enough.
        if settings.acks == Acks::All && self.is_under_min_isr(journal, settings) {
            self.broker.discard_confirms();
        }
        fx.gauge("in_sync", journal.leader_and_isr.in_sync.len() as u64);
        self.advance(journal, fx);
    }

    fn propose_isr(
        &mut self,
        in_sync: Vec<NodeId>,
        journal: &Journal,
        settings: &ServerSettings,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) {
        self.proposed_isr = Some(in_sync.clone());
        let expected_version = journal.leader_and_isr.epoch_and_version();
        let msg = ReplicationMessage::AlterIsr { expected_version, in_sync };
        fx.send(settings.controller, Either::Right(msg));
    }

    /// Returns the high watermark: every in-sync replica has all changes below this index. Members
    /// of the proposed ISR count as in sync, because the controller may already consider them
    /// eligible for election.
    fn high_watermark(&self, journal: &Journal) -> u64 {
        let in_sync = journal.leader_and_isr.in_sync.iter();
        let replicas = in_sync.chain(self.proposed_isr.iter().flatten());
        let end_indices = replicas.filter_map(|node| Some(self.followers.get(node)?.end_index));
        end_indices.min().unwrap_or(journal.len())
    }

    /// Responds to pending fetches and releases the broker's outputs up to the high watermark.
    fn advance(&mut self, journal: &Journal, fx: &mut impl Effects<IsrServer<Q>>) {
        for (node, follower) in &mut self.followers {
            let changes = journal.read(follower.end_index, MAX_CHANGES_PER_APPEND);
            if follower.fetch_pending && !changes.is_empty() {
                let msg = ReplicationMessage::FetchResponse {
                    epoch: journal.leader_and_isr.epoch,
                    from: follower.end_index,
                    changes: changes[..batch_len(changes)].to_vec(),
                };
                fx.send(*node, Either::Right(msg));
                follower.fetch_pending = false;
            }
        }
        self.broker.release(self.high_watermark(journal), fx);
    }
}
