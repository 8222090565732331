//! Finds the nodes that joined a real run.

use std::collections::BTreeSet;

use kernel::id::NodeId;
use kernel::time::SimTime;

use crate::recordings::RecordingFile;

/// The changes of a cluster that correspond to `Join` faults.
pub(crate) struct Membership {
    /// The nodes whose slot was empty when another node started.
    pub(crate) absent: BTreeSet<NodeId>,
    /// The boots of such nodes, and those of nodes that returned without a state file.
    pub(crate) joins: Vec<(NodeId, SimTime)>,
}

impl Membership {
    pub(crate) fn of(recordings: &[RecordingFile]) -> Membership {
        let slots = recordings.iter().flat_map(|it| &it.summary.first_empty_slots);
        let absent = BTreeSet::from_iter(slots.flatten().copied());
        let has_predecessor = |it: &RecordingFile| {
            let mut of_node = recordings.iter().filter(|other| other.node() == it.node());
            of_node.any(|other| {
                other.summary.has_booted && other.summary.booted_at < it.summary.booted_at
            })
        };
        let first_boots =
            recordings.iter().filter(|it| it.summary.has_booted && !it.summary.is_restart);
        let joins = first_boots.filter(|it| absent.contains(&it.node()) || has_predecessor(it));
        Membership { joins: joins.map(|it| (it.node(), it.summary.booted_at)).collect(), absent }
    }

    /// Returns whether the first process of an initial member booted after time zero.
    pub(crate) fn starts_late(&self, recording: &RecordingFile) -> bool {
        let summary = &recording.summary;
        summary.has_booted
            && !summary.is_restart
            && summary.booted_at > SimTime::ZERO
            && !self.joins.contains(&(recording.node(), summary.booted_at))
    }
}
