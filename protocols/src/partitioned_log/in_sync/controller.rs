//! The controller, which elects the leader and persists the set of in-sync replicas (ISR).

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;

use sim_core::kernel::prelude::*;

use super::journal::JournalWrite;
use super::message::{LeaderAndIsr, ReplicationMessage};
use super::server::{IsrServer, ServerSettings, ServerTimer};

/// The state of the controller.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Controller {
    settings: ServerSettings,
    leader_and_isr: LeaderAndIsr,
    /// Brokers with an active session, and their incarnations.
    alive: BTreeMap<NodeId, u32>,
    /// Brokers that have neither sent a heartbeat nor timed out since the controller started.
    awaited: BTreeSet<NodeId>,
}

impl Controller {
    /// Starts the controller and a session timer for each broker. In a new cluster, all logs are empty, so the ISR
    /// contains every broker.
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
            fx.arm(ServerTimer::Broker(broker), settings.broker.session_timeout);
        }
        Controller {
            settings,
            leader_and_isr,
            alive: BTreeMap::new(),
            awaited: brokers.collect(),
        }
    }

    pub(super) fn on_heartbeat<Q: AtLeast<FairLoss>>(
        &mut self,
        broker: NodeId,
        incarnation: u32,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) {
        if self.alive.get(&broker).is_some_and(|it| *it > incarnation) {
            return;
        }
        fx.arm(
            ServerTimer::Broker(broker),
            self.settings.broker.session_timeout,
        );
        let is_known = self.alive.insert(broker, incarnation) == Some(incarnation);
        self.awaited.remove(&broker);
        let current_leader = self.leader_and_isr.leader;
        let leader_restarted =
            current_leader.is_some_and(|(leader, life)| leader == broker && life < incarnation);
        let has_restarted =
            !is_known && incarnation > 0 && current_leader != Some((broker, incarnation));
        let left_isr = has_restarted && self.remove_restarted_from_isr(broker);
        if leader_restarted {
            self.elect(fx);
        } else if left_isr {
            self.leader_and_isr.version += 1;
            self.persist_and_broadcast(fx);
        }
        self.elect_if_leaderless(fx);
    }

    /// Removes a restarted broker from the ISR if it may have lost unflushed changes, unless it is the last member.
    /// Returns `true` if the ISR changed.
    fn remove_restarted_from_isr(&mut self, broker: NodeId) -> bool {
        let in_sync = &mut self.leader_and_isr.in_sync;
        let left_isr = self.settings.flush_interval.is_some()
            && in_sync.len() > 1
            && in_sync.contains(&broker);
        if left_isr {
            in_sync.retain(|it| *it != broker);
        }
        left_isr
    }

    pub(super) fn on_session_timeout<Q: AtLeast<FairLoss>>(
        &mut self,
        broker: NodeId,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) {
        self.alive.remove(&broker);
        self.awaited.remove(&broker);
        if self.leader_and_isr.leader() == Some(broker) {
            self.elect(fx);
        }
        self.elect_if_leaderless(fx);
    }

    /// Elects a leader if there is none and every broker has either sent a heartbeat or timed out.
    fn elect_if_leaderless<Q: AtLeast<FairLoss>>(&mut self, fx: &mut impl Effects<IsrServer<Q>>) {
        if self.leader_and_isr.leader.is_none() && self.awaited.is_empty() {
            self.elect(fx);
        }
    }

    /// Handles a request to change the ISR. The controller accepts it only from the current leader, and only if the
    /// expected epoch and version match.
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

    /// Elects the first live broker in the ISR. If there is none, elects any live broker if unclean leader election is
    /// enabled, and otherwise leaves the log without a leader.
    fn elect<Q: AtLeast<FairLoss>>(&mut self, fx: &mut impl Effects<IsrServer<Q>>) {
        let incarnation = |node: &NodeId| Some((*node, *self.alive.get(node)?));
        let mut leader = self.leader_and_isr.in_sync.iter().find_map(incarnation);
        if leader.is_none() && self.settings.unclean_leader_election {
            leader = self.alive.keys().find_map(incarnation);
            if let Some((leader, _)) = leader {
                fx.mark("unclean_election");
                self.leader_and_isr.in_sync = [leader].into();
            }
        }
        // Remove dead brokers from the ISR, so that the new leader does not wait for them.
        if leader.is_some() {
            let (alive, awaited) = (&self.alive, &self.awaited);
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
        fx.persist(JournalWrite::Term(self.leader_and_isr.clone()));
        self.send_leader_and_isr(Group::Others, fx);
    }

    /// Sends the current leader and ISR to `to`.
    pub(super) fn send_leader_and_isr<Q: AtLeast<FairLoss>>(
        &self,
        to: impl Into<Group>,
        fx: &mut impl Effects<IsrServer<Q>>,
    ) {
        fx.send(
            to,
            Either::Right(ReplicationMessage::Leads(self.leader_and_isr.clone())),
        );
    }
}
