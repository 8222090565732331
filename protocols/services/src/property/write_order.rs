//! The order in which the writes to each row were executed.
//!
//! A version number only identifies a write within its shard. It comes from the clock of a node, so
//! it cannot order the writes of two shards.

use alloc::collections::BTreeMap;

use kernel::either::Either;
use kernel::id::NodeId;
use kernel::property::{Ignored, Moment};
use rpc::Executed;

use crate::Indication;
use crate::data::{Operation, Reply, Version};

/// The writes to the rows of all databases.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct WriteOrder {
    /// The first node of each node's service, and the primary of its shard.
    stores: BTreeMap<NodeId, (NodeId, NodeId)>,
    /// The position and the moment of each write, by key and version. The first write to a row has
    /// position 1.
    writes: BTreeMap<(u64, Version), (u64, Ignored<Moment>)>,
    /// The number of writes, by key and store.
    counts: BTreeMap<(u64, NodeId), u64>,
}

impl WriteOrder {
    pub(super) fn observe(&mut self, moment: Moment, node: NodeId, indication: &Indication) {
        match indication {
            Indication::Capacity(it) => {
                _ = self.stores.insert(node, (NodeId(node.0.saturating_sub(it.index)), it.primary))
            }
            Indication::Rpc(Either::Right(Executed {
                request, reply: Reply::Row(number), ..
            })) if request.operation == Operation::Write => {
                let version = self.version(node, *number);
                // A node reports its last write again when it restarts.
                self.writes.entry((request.key, version)).or_insert_with(|| {
                    let count = self.counts.entry((request.key, version.store)).or_default();
                    *count += 1;
                    (*count, Ignored(moment))
                });
            }
            _ => (),
        }
    }

    /// Returns the version with this number in the table of `node`.
    pub(super) fn version(&self, node: NodeId, number: u64) -> Version {
        let (store, primary) = self.stores.get(&node).copied().unwrap_or((node, node));
        Version { store, primary, number }
    }

    /// Returns the number of writes to the row up to `version`.
    pub(super) fn position(&self, key: u64, version: Version) -> u64 {
        self.writes.get(&(key, version)).map_or(0, |it| it.0)
    }

    pub(super) fn written_at(&self, key: u64, version: Version) -> Option<Moment> {
        self.writes.get(&(key, version)).map(|it| it.1.0)
    }

    /// Returns whether the row has been written since `version`.
    pub(super) fn is_stale(&self, key: u64, version: Version) -> bool {
        self.counts
            .get(&(key, version.store))
            .is_some_and(|count| *count > self.position(key, version))
    }
}
