//! Messages between a log broker and the members of a consumer group.

use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

use kernel::either::Either;
use macros::payload;

use super::group::Generation;
use super::partition::LogRecord;
use crate::{MessageId, PartitionOffset, ProducerMessage};

/// The point at which a consumer commits the offset of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum CommitMode {
    /// Before processing the records (at-most-once).
    BeforeProcessing,
    /// After processing the records (at-least-once).
    AfterProcessing,
    /// Atomically with the processing results, in one write at the broker (exactly-once).
    WithResult,
}

/// Any message in a log cluster.
pub type Message = Either<ProducerMessage, GroupMessage>;

/// A message between the broker and a member of a consumer group.
///
/// If partitions have their own leaders, a `Poll` without positions is a heartbeat to the group
/// coordinator, and fetches and commits carry the fencing token from `OffsetFetchResponse` as their
/// generation.
#[payload]
pub enum GroupMessage {
    /// Consumer to broker: a heartbeat that also fetches records.
    Poll {
        /// The consumer's incarnation.
        incarnation: u32,
        /// The latest generation that the consumer knows.
        generation: Generation,
        /// Positions to fetch from.
        fetch_positions: Vec<PartitionOffset>,
    },
    /// Broker to consumer: a partition assignment.
    Assign {
        /// Generation of the assignment.
        generation: Generation,
        /// Starting position in each assigned partition, normally the committed offset.
        positions: Vec<PartitionOffset>,
    },
    /// Broker to consumer: fetched records.
    Records {
        /// Current generation.
        generation: Generation,
        /// Position of the first record.
        from: PartitionOffset,
        /// One or more records.
        records: Vec<LogRecord>,
    },
    /// Consumer to broker: commits a range of offsets.
    Commit {
        /// The consumer's generation. In a later generation, another consumer may own the
        /// partition.
        generation: Generation,
        /// Start of the range.
        from: PartitionOffset,
        /// End offset of the range (exclusive).
        end: u64,
    },
    /// Broker to consumer: confirms an offset commit.
    Committed {
        /// Current generation.
        generation: Generation,
        /// Committed position (exclusive).
        end: PartitionOffset,
    },
    /// Broker to consumer: the group has no valid offset in an assigned partition, and no reset
    /// policy is configured.
    NoOffset {
        /// Current generation.
        generation: Generation,
        /// Partition without an offset.
        partition: u32,
    },
    /// Consumer to broker: the consumer exceeded the maximum poll interval and leaves the group.
    Leave {
        /// The consumer's generation.
        generation: Generation,
    },
    /// Group coordinator to consumer: a partition assignment without offsets, which only the
    /// partition leaders store.
    SyncGroup {
        /// Generation of the assignment.
        generation: Generation,
        /// Assigned partitions.
        partitions: Vec<u32>,
    },
    /// Consumer to partition leader: claims an assigned partition and requests the group's offset.
    OffsetFetch {
        /// Generation of the assignment.
        generation: Generation,
        /// Assigned partition.
        partition: u32,
        /// The consumer's previous fencing token for this partition. The new token must be greater.
        previous_token: Generation,
    },
    /// Partition leader to consumer: grants a claim.
    OffsetFetchResponse {
        /// Generation of the assignment.
        generation: Generation,
        /// Fencing token for fetches and commits.
        token: Generation,
        /// Starting position, normally the committed offset.
        position: PartitionOffset,
    },
    /// Partition leader to consumer: a fencing token is no longer valid.
    Fenced {
        /// Invalid token.
        token: Generation,
        /// Partition that the token was issued for.
        partition: u32,
    },
    /// Consumer to broker: appends the output of one batch to the next topic of a pipeline.
    Produce {
        /// Request ID, which identifies retransmissions.
        id: MessageId,
        /// Output partition.
        partition: u32,
        /// Output records. Each has the ID of its input record.
        records: Vec<LogRecord>,
    },
    /// Broker to consumer: confirms the `Produce` request with this ID.
    Produced(MessageId),
    /// Replaces an `Assign` or a `SyncGroup` that has too many partitions for one message.
    AssignPart {
        /// Generation of the assignment.
        generation: Generation,
        /// Number of partitions in the whole assignment.
        total: u32,
        /// Some of them, with their starting offsets if the broker stores those.
        partitions: Vec<(u32, Option<u64>)>,
    },
}

/// The number of partitions that one message lists, which keeps it below 32 KiB.
pub(super) const LISTED_PARTITIONS_MAX: usize = 2_000;

impl GroupMessage {
    /// Returns the messages that carry an assignment.
    pub(super) fn assigning(
        generation: Generation,
        assignment: &[(u32, Option<u64>)],
        has_offsets: bool,
    ) -> Vec<GroupMessage> {
        if assignment.len() > LISTED_PARTITIONS_MAX {
            let total = u32::try_from(assignment.len()).expect("partitions should have numbers");
            let part = |partitions: &[_]| GroupMessage::AssignPart {
                generation,
                total,
                partitions: partitions.to_vec(),
            };
            return assignment.chunks(LISTED_PARTITIONS_MAX).map(part).collect();
        }
        if has_offsets {
            let positions = assignment.iter().filter_map(|&(partition, offset)| {
                offset.map(|offset| PartitionOffset { partition, offset })
            });
            return vec![GroupMessage::Assign { generation, positions: positions.collect() }];
        }
        let partitions = assignment.iter().map(|(partition, _)| *partition).collect();
        vec![GroupMessage::SyncGroup { generation, partitions }]
    }

    /// Returns the partition whose leader handles this request from a consumer. The leader of
    /// partition 0 is the group coordinator.
    pub(super) fn destination(&self) -> u32 {
        match self {
            GroupMessage::Poll { fetch_positions, .. } => {
                fetch_positions.first().map_or(0, |position| position.partition)
            }
            GroupMessage::Commit { from, .. } => from.partition,
            GroupMessage::OffsetFetch { partition, .. }
            | GroupMessage::Produce { partition, .. } => *partition,
            _ => 0,
        }
    }
}

impl fmt::Display for GroupMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let write_positions = |f: &mut fmt::Formatter<'_>, positions: &[PartitionOffset]| {
            for position in positions {
                write!(f, " {position}")?;
            }
            f.write_str("}")
        };
        match self {
            GroupMessage::Poll { generation, fetch_positions, .. } => {
                write!(f, "Poll{{{generation}")?;
                write_positions(f, fetch_positions)
            }
            GroupMessage::Leave { generation } => write!(f, "Leave{{{generation}}}"),
            GroupMessage::Assign { generation, positions } => {
                write!(f, "Assign{{{generation}")?;
                write_positions(f, positions)
            }
            GroupMessage::Records { from, records, .. } => {
                write!(f, "Records{{{from}, {}}}", records.len())
            }
            GroupMessage::Commit { from, end, .. } => write!(f, "Commit{{{from} to {end}}}"),
            GroupMessage::Committed { end, .. } => write!(f, "Committed{{{end}}}"),
            GroupMessage::NoOffset { partition, .. } => write!(f, "NoOffset{{p{partition}}}"),
            GroupMessage::SyncGroup { generation, partitions } => {
                write!(f, "SyncGroup{{{generation}")?;
                for partition in partitions {
                    write!(f, " p{partition}")?;
                }
                f.write_str("}")
            }
            GroupMessage::OffsetFetch { generation, partition, .. } => {
                write!(f, "OffsetFetch{{{generation} p{partition}}}")
            }
            GroupMessage::OffsetFetchResponse { token, position, .. } => {
                write!(f, "OffsetFetchResponse{{{token} {position}}}")
            }
            GroupMessage::Fenced { token, partition } => {
                write!(f, "Fenced{{{token} p{partition}}}")
            }
            GroupMessage::Produce { id, partition, records } => {
                write!(f, "Produce{{{id} p{partition}, {}}}", records.len())
            }
            GroupMessage::Produced(id) => write!(f, "Produced{{{id}}}"),
            GroupMessage::AssignPart { generation, total, partitions } => {
                write!(f, "AssignPart{{{generation}, {} of {total}}}", partitions.len())
            }
        }
    }
}
