//! The versions that the nodes have run, and the pairs of them that have exchanged a message.

use std::collections::{BTreeMap, BTreeSet};

use kernel::id::{NodeId, VersionId};

use crate::sim::outcome::VersionChange;

/// The upgrades of a run so far.
#[derive(Clone, Debug, Default)]
pub(crate) struct VersionHistory {
    /// The upgrades to the version in which each stopped node will start.
    pending: BTreeMap<NodeId, Vec<VersionChange>>,
    /// The completed upgrades of single nodes, in the order of their restarts.
    pub(crate) changes: Vec<VersionChange>,
    /// The versions of each upgraded node, each with the number of the last message before it. A
    /// node has no version during its upgrade.
    timelines: BTreeMap<NodeId, Vec<(u64, Option<VersionId>)>>,
    /// The version of the sender and that of the receiver of each message, if they differ.
    pub(crate) contacts: BTreeSet<(VersionId, VersionId)>,
}

impl VersionHistory {
    /// Records that a node has stopped for an upgrade, which supersedes any pending one to another
    /// version.
    pub(crate) fn begin(&mut self, change: VersionChange, last_message: u64) {
        let pending = self.pending.entry(change.node).or_default();
        pending.retain(|it| it.version == change.version);
        pending.push(change);
        self.timelines.entry(change.node).or_default().push((last_message, None));
    }

    /// Records that a node has started in the version of its pending upgrade, if it has one.
    pub(crate) fn complete(&mut self, node: NodeId, last_message: u64) {
        for change in self.pending.remove(&node).into_iter().flatten() {
            self.changes.push(change);
            self.timelines.entry(node).or_default().push((last_message, Some(change.version)));
        }
    }

    /// Records that `receiver` has just received the message with this number.
    pub(crate) fn record_receipt(&mut self, sender: NodeId, receiver: NodeId, message: u64) {
        let versions = self.version_at(sender, message).zip(self.version_at(receiver, u64::MAX));
        self.contacts.extend(versions.filter(|(from, to)| from != to));
    }

    /// Returns the version that a node ran when the message with this number was sent.
    fn version_at(&self, node: NodeId, message: u64) -> Option<VersionId> {
        let mut timeline = self.timelines.get(&node).into_iter().flatten();
        timeline.rfind(|(last, _)| *last < message).map_or(Some(VersionId::INITIAL), |it| it.1)
    }
}
