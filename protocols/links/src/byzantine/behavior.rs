//! The built-in Byzantine behaviors.

use alloc::string::String;
use alloc::vec::Vec;

use kernel::prelude::*;

/// A way in which a Byzantine process deviates from its algorithm.
///
/// `kinds` selects the affected messages, and an empty list selects all of them. A message matches
/// a kind, such as `Data`, if that word appears in its summary, outside quotes. A link frame
/// therefore also matches the kinds of the messages that it carries. Messages from the process to
/// itself are unaffected, unless `to` includes the process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ByzantineBehavior {
    /// Withholds messages. Emits the mark `byzantine_silent`.
    Silent {
        /// The message kinds to withhold. Empty means all kinds.
        kinds: Vec<String>,
        /// The receivers to withhold messages from. Empty means all other processes.
        to: Vec<NodeId>,
    },
    /// Sends an altered message to some receivers and the original to the rest. Within one send,
    /// all targeted receivers get the same altered message. Emits the mark `byzantine_equivocated`.
    Equivocate {
        /// The message kinds to alter. Empty means all kinds.
        kinds: Vec<String>,
        /// A string and its replacement. Every occurrence is replaced, and messages without the
        /// string are unchanged. If `None`, one bit of the message is flipped instead.
        values: Option<[String; 2]>,
        /// The receivers of the altered message. Empty means the upper half of the node IDs. If the
        /// number of nodes is odd, the middle node belongs to the lower half.
        to: Vec<NodeId>,
    },
    /// Flips one bit in each copy of a message, chosen independently per receiver. Emits the mark
    /// `byzantine_mutated`.
    Mutate {
        /// The message kinds to alter. Empty means all kinds.
        kinds: Vec<String>,
    },
    /// Whenever the process sends a message, regardless of `kinds`, it also sends an earlier
    /// message to the same receivers (but never to itself). The earlier message is one of the last
    /// 16 that the process either sent or received from another process. Emits the mark
    /// `byzantine_replayed`.
    Replay {
        /// The message kinds to replay. Empty means all kinds.
        kinds: Vec<String>,
    },
    /// Sends extra copies of each message. Emits the mark `byzantine_flooded`.
    Flood {
        /// The message kinds to duplicate. Empty means all kinds.
        kinds: Vec<String>,
        /// The number of extra copies.
        copies: u32,
    },
    /// Runs two copies of the protocol with one identity. Requests alternate between the copies.
    /// Each copy emits a mark that identifies it before its effects.
    Twins {
        /// For each copy, the processes that exchange messages only with it. Any other process
        /// receives from both copies, and each of its messages reaches a random one or both.
        sides: [Vec<NodeId>; 2],
    },
    /// Changes nothing, because the protocol's own code misbehaves. It fires when the process boots.
    Own,
}

impl ByzantineBehavior {
    /// Returns the mark that the behavior emits when it changes a send.
    #[must_use]
    pub const fn mark(&self) -> Option<&'static str> {
        Some(match self {
            ByzantineBehavior::Silent { .. } => "byzantine_silent",
            ByzantineBehavior::Equivocate { .. } => "byzantine_equivocated",
            ByzantineBehavior::Mutate { .. } => "byzantine_mutated",
            ByzantineBehavior::Replay { .. } => "byzantine_replayed",
            ByzantineBehavior::Flood { .. } => "byzantine_flooded",
            ByzantineBehavior::Twins { .. } | ByzantineBehavior::Own => return None,
        })
    }

    /// Returns the message kinds that the behavior applies to.
    pub(super) fn kinds(&self) -> &[String] {
        match self {
            ByzantineBehavior::Silent { kinds, .. }
            | ByzantineBehavior::Equivocate { kinds, .. }
            | ByzantineBehavior::Mutate { kinds }
            | ByzantineBehavior::Replay { kinds }
            | ByzantineBehavior::Flood { kinds, .. } => kinds,
            ByzantineBehavior::Twins { .. } | ByzantineBehavior::Own => &[],
        }
    }
}
