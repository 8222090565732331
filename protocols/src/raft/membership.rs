//! Members come and go one at a time, so that any two majorities have a member in common (thesis §4.1 to §4.3).
//!
//! As the thesis first had it that was not enough: two leaders could each begin a change that the other knew nothing of. So a leader
//! changes nothing before it has committed an entry of its own term (Ongaro 2015, "Bug in single-server membership changes").

use sim_core::kernel::prelude::*;

use super::bug::Bug;
use super::layer::{Raft, Role};
use super::log::Item;
use super::message::Order;
use super::progress::Progress;

impl<C: Payload, Q: AtLeast<FairLoss>> Raft<C, Q> {
    /// The leader is asked to change the members by one.
    pub(super) fn change(&mut self, node: NodeId, joins: bool, fx: &mut impl Effects<Self>) {
        let Role::Leader(leadership) = &self.role else {
            return;
        };
        let mut members = self.stable.log.members().to_vec();
        let is_redundant = members.contains(&node) == joins;
        if is_redundant && self.stable.log.last_change() > self.commit {
            return;
        }
        let is_ready =
            self.commit >= leadership.first || self.settings.has(Bug::ChangesMembersTooSoon);
        if !is_ready || self.stable.log.last_change() > self.commit {
            return fx.mark("change_postponed");
        }
        match joins {
            // The unchanged configuration is appended, because only a committed entry stops the requester's retries.
            _ if is_redundant => (),
            true => members.push(node),
            false => members.retain(|member| *member != node),
        }
        if !members.is_empty() {
            if !is_redundant {
                fx.mark("membership_changed");
            }
            self.append(Item::Members(members), fx);
        }
    }

    /// A change counts as soon as it is in the log: the leader takes care of those who are members now.
    pub(super) fn renew_peers(&mut self, fx: &mut impl Effects<Self>) {
        let (me, log) = (fx.me(), &self.stable.log);
        if let Role::Leader(leadership) = &mut self.role {
            let members = log.members();
            let peers = &mut leadership.peers;
            peers.retain(|peer, _| members.contains(peer));
            for member in members.iter().filter(|member| **member != me) {
                let new = || Progress::new(log.last().index);
                peers.entry(*member).or_insert_with(new);
            }
        }
    }

    /// A change is committed. A leader that is no member any more has done its last duty (thesis §4.2.2).
    pub(super) fn on_members(&mut self, members: &[NodeId], fx: &mut impl Effects<Self>) {
        self.wanted.retain(|order| match order {
            Order::Command(_) => true,
            Order::Add(node) => !members.contains(node),
            Order::Remove(node) => members.contains(node),
        });
        let is_latest = self.stable.log.last_change() <= self.commit;
        if self.leads() && is_latest && !members.contains(&fx.me()) {
            self.follow(self.stable.term, None, fx);
        }
    }
}
