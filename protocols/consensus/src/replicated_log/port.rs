//! The replicated log port: appends, compaction, linearizable reads, membership changes and
//! leadership transfer.

use alloc::vec::Vec;
use core::fmt;
use core::marker::PhantomData;

use kernel::prelude::*;
use macros::payload;

/// A request to a replicated log of commands `C`.
#[payload]
pub enum LogRequest<C> {
    /// Appends a command. As long as the process is up, it retries until the command is committed.
    /// Because of these retries, the command can be committed more than once. To execute a command
    /// only once, include a unique ID and deduplicate.
    #[display("Append {_0}")]
    Append(C),
    /// Compacts the log by replacing a prefix with a snapshot.
    #[display("Compact")]
    Compact {
        /// The index of the last command in the snapshot. `u64::MAX` means all committed commands.
        last_index: u64,
        /// The snapshot. The log treats it as opaque and returns it in [`LogIndication::Restored`].
        state: Vec<u8>,
    },
    /// Starts a linearizable read with the given ID. The log first delivers every command that any
    /// process knew to be committed at the time of the request. It then responds with
    /// [`LogIndication::Readable`]. Only the leader responds.
    #[display("Read {_0}")]
    Read(u32),
    /// Adds the given process to the cluster.
    #[display("Add {_0}")]
    Add(NodeId),
    /// Removes the given process from the cluster.
    #[display("Remove {_0}")]
    Remove(NodeId),
    /// Asks the leader to transfer its leadership to the given process. The request is not retried.
    /// If it succeeds, [`LogIndication::Leader`] reports the new leader.
    #[display("TransferLeadership {_0}")]
    TransferLeadership(NodeId),
}

/// An indication from a replicated log of commands `C`.
#[payload]
pub enum LogIndication<C> {
    /// The leader of a term, as far as the local process knows.
    Leader {
        /// The term. Each term has at most one leader.
        term: u64,
        /// The leader, which can be the local process. `None` if the leader is unknown.
        leader: Option<NodeId>,
    },
    /// A command is committed. A process delivers commands in log order, and starts from the
    /// beginning again after a restart.
    Committed {
        /// The log index, starting at 1. Entries other than commands also use indexes, so there can
        /// be gaps.
        index: u64,
        /// The committed command.
        command: C,
    },
    /// A snapshot replaces all commands up to an index. Those commands were compacted and will not
    /// be delivered.
    Restored {
        /// The index of the last command in the snapshot.
        index: u64,
        /// The snapshot that was passed to [`LogRequest::Compact`].
        state: Vec<u8>,
    },
    /// The response to the [`LogRequest::Read`] with this ID. It is now safe to read the local
    /// state.
    Readable(u32),
}

impl<C: fmt::Display> fmt::Display for LogIndication<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LogIndication::Leader { term, leader: Some(leader) } => {
                write!(f, "{leader} leads in term {term}")
            }
            LogIndication::Leader { term, leader: None } => write!(f, "no leader in term {term}"),
            LogIndication::Committed { index, command } => write!(f, "{index}: {command}"),
            LogIndication::Restored { index, .. } => write!(f, "snapshot at index {index}"),
            LogIndication::Readable(read_id) => write!(f, "Readable {read_id}"),
        }
    }
}

/// The port of a replicated log of commands `C`.
///
/// # Examples
///
/// ```
/// use stormglass::consensus::replicated_log::LogIndication;
///
/// // A replicated counter applies the committed commands in log order.
/// let indications: [LogIndication<u64>; 3] = [
///     LogIndication::Leader { term: 1, leader: None },
///     LogIndication::Committed { index: 2, command: 5 },
///     LogIndication::Committed { index: 3, command: 7 },
/// ];
/// let mut counter = 0;
/// for indication in indications {
///     if let LogIndication::Committed { command, .. } = indication {
///         counter += command;
///     }
/// }
/// assert_eq!(counter, 12);
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ReplicatedLog<C>(PhantomData<fn() -> C>);

impl<C: Payload> Port for ReplicatedLog<C> {
    type Request = LogRequest<C>;
    type Indication = LogIndication<C>;
}
