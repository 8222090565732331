//! Distinguishes a new effect from a repeated report. A node that finds a result on disk cannot
//! know whether that result was already reported, so each stored result has a key.

use alloc::collections::BTreeSet;

use kernel::id::NodeId;

use crate::MessageId;
use crate::port::{MessageEvent, TransactionId};

/// The stored results that have been reported.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct ReportedEffects(BTreeSet<(MessageId, Storage)>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Storage {
    /// A position in the inbox of a consumer.
    Inbox(NodeId, u64),
    /// A transaction in the log, which any leader may report.
    Log(TransactionId),
}

impl ReportedEffects {
    /// Records an event of `node`, and returns whether it is an effect that has not been reported
    /// before.
    pub(super) fn insert(&mut self, node: NodeId, event: &MessageEvent) -> bool {
        match *event {
            MessageEvent::Processed { id, inbox_position, is_recovered, .. } => {
                self.0.insert((id, Storage::Inbox(node, inbox_position))) || !is_recovered
            }
            MessageEvent::Read { id, transaction, .. } => {
                transaction.is_none_or(|it| self.0.insert((id, Storage::Log(it))))
            }
            _ => false,
        }
    }
}
