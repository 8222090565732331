//! The controller, which elects the leader and persists the set of in-sync replicas (ISR).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use kernel::prelude::*;

use super::{IsrServer, ServerSettings, ServerTimer};
use crate::partitioned_log::in_sync::journal::JournalWrite;
use crate::partitioned_log::in_sync::message::ReplicationMessage;
use crate::partitioned_log::in_sync::metadata::LeaderAndIsr;
use crate::partitioned_log::per_partition::preferred_leaders;

/// The state of the controller.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Controller {
    settings: ServerSettings,
    leader_and_isr: LeaderAndIsr,
    /// Brokers with an active session, and their incarnations.
    live_brokers: BTreeMap<NodeId, u32>,
    /// Brokers that have neither sent a heartbeat nor timed out since the controller started.
    unreported_brokers: BTreeSet<NodeId>,
}

impl Controller {
    /// Starts the controller and a session timer for each broker. In a new cluster, all logs are
    /// empty, so the ISR contains every broker.
    pub(super) fn boot<Q: AtLeast<FairLoss>>(
        settings: ServerSettings,
        mut leader_and_isr: LeaderAndIsr,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) -> Self {
        let brokers = (1..=settings.brokers).map(NodeId);
        if leader_and_isr.epoch == 0 {
            leader_and_isr.in_sync = brokers.clone().collect();
        }
        for broker in brokers.clone() {
            fx.arm(ServerTimer::BrokerSession(broker), settings.broker.session_timeout);
        }
        Controller {
            settings,
            leader_and_isr,
            live_brokers: BTreeMap::new(),
            unreported_brokers: brokers.collect(),
        }
    }

    pub(super) fn on_heartbeat<Q: AtLeast<FairLoss>>(
        &mut self,
        broker: NodeId,
        incarnation: u32,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) {
        if self.live_brokers.get(&broker).is_some_and(|latest| *latest > incarnation) {
            return;
        }
        fx.arm(ServerTimer::BrokerSession(broker), self.settings.broker.session_timeout);
        let is_known = self.live_brokers.insert(broker, incarnation) == Some(incarnation);
        self.unreported_brokers.remove(&broker);
        let current_leader = self.leader_and_isr.leader;
        let leader_restarted = current_leader.is_some_and(|(leader, leader_incarnation)| {
            leader == broker && leader_incarnation < incarnation
        });
        let has_restarted =
            !is_known && incarnation > 0 && current_leader != Some((broker, incarnation));
        let was_removed = has_restarted && self.remove_restarted_from_isr(broker);
        if leader_restarted {
            self.elect(fx);
        } else if was_removed {
            self.leader_and_isr.version += 1;
            self.persist_and_broadcast(fx);
        }
        self.elect_if_leaderless(fx);
    }

    /// Removes a restarted broker from the ISR if the broker may have lost unflushed changes. The
    /// last ISR member is never removed. Returns `true` if the ISR changed.
    fn remove_restarted_from_isr(&mut self, broker: NodeId) -> bool {
        let in_sync = &mut self.leader_and_isr.in_sync;
        let was_removed = self.settings.flush_interval.is_some()
            && in_sync.len() > 1
            && in_sync.contains(&broker);
        if was_removed {
            in_sync.retain(|member| *member != broker);
        }
        was_removed
    }

    pub(super) fn on_session_timeout<Q: AtLeast<FairLoss>>(
        &mut self,
        broker: NodeId,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) {
        self.live_brokers.remove(&broker);
        self.unreported_brokers.remove(&broker);
        if self.leader_and_isr.leader() == Some(broker) {
            self.elect(fx);
        }
        self.elect_if_leaderless(fx);
    }

    /// Elects a leader if there is none and every broker has either sent a heartbeat or timed out.
    fn elect_if_leaderless<Q: AtLeast<FairLoss>>(&mut self, fx: &mut impl Effects<IsrServer<Q>>) {
        if self.leader_and_isr.leader.is_none() && self.unreported_brokers.is_empty() {
            self.elect(fx);
        }
    }

    /// Handles a request to change the ISR. The controller accepts the request only if it comes
    /// from the current leader and `expected_version` matches the current epoch and version.
    pub(super) fn on_alter_isr<Q: AtLeast<FairLoss>>(
        &mut self,
        from: NodeId,
        expected_version: (u32, u32),
        in_sync: Vec<NodeId>,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) {
        if self.leader_and_isr.leader() == Some(from)
            && self.leader_and_isr.epoch_and_version() == expected_version
        {
            self.leader_and_isr.version += 1;
            self.leader_and_isr.in_sync = in_sync;
            self.persist_and_broadcast(fx);
        }
    }

    /// Elects the most preferred live broker in the ISR. If no ISR member is alive and unclean
    /// leader election is enabled, elects any live broker. If no broker qualifies, the partition
    /// has no leader.
    fn elect<Q: AtLeast<FairLoss>>(&mut self, fx: &mut impl Effects<IsrServer<Q>>) {
        let partition = self.settings.broker.partition.unwrap_or(0);
        let candidates = || {
            let brokers =
                preferred_leaders(partition, self.settings.brokers).map(|index| NodeId(index + 1));
            brokers.filter_map(|node| Some((node, *self.live_brokers.get(&node)?)))
        };
        let mut leader = candidates().find(|(node, _)| self.leader_and_isr.in_sync.contains(node));
        if leader.is_none() && self.settings.unclean_leader_election {
            leader = candidates().next();
            if let Some((leader, _)) = leader {
                fx.mark("unclean_election");
                self.leader_and_isr.in_sync = [leader].into();
            }
        }
        // Remove dead brokers from the ISR, so that the new leader does not wait for them.
        if leader.is_some() {
            let alive = &self.live_brokers;
            let awaited = &self.unreported_brokers;
            let may_be_alive = |node: &NodeId| alive.contains_key(node) || awaited.contains(node);
            self.leader_and_isr.in_sync.retain(may_be_alive);
        }
        if leader.is_some() || self.leader_and_isr.leader.is_some() {
            self.leader_and_isr.epoch += 1;
            self.leader_and_isr.version = 0;
            self.leader_and_isr.leader = leader;
            self.persist_and_broadcast(fx);
        }
    }

    fn persist_and_broadcast<Q: AtLeast<FairLoss>>(&self, fx: &mut impl Effects<IsrServer<Q>>) {
        fx.persist(JournalWrite::LeaderAndIsr(self.leader_and_isr.clone()));
        self.send_leader_and_isr(Group::Others, fx);
    }

    /// Sends the current leader and ISR to `to`.
    pub(super) fn send_leader_and_isr<Q: AtLeast<FairLoss>>(
        &self,
        to: impl Into<Group>,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) {
        fx.send(to, Either::Right(ReplicationMessage::LeaderAndIsr(self.leader_and_isr.clone())));
    }
}
