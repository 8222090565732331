//! The snapshot port: transfers between accounts, and snapshots of the bank.

use kernel::prelude::*;
use macros::payload;

/// The balance of every account at the start of a run.
pub const INITIAL_BALANCE: i64 = 100;

/// A request to transfer money or to take a snapshot.
#[payload(Copy)]
pub enum SnapshotRequest {
    /// Transfers money to another process. The balance may become negative. A transfer to the same
    /// process is ignored.
    #[display("Transfer({to}, {amount})")]
    Transfer {
        /// The receiver.
        to: NodeId,
        /// The amount of money.
        amount: u32,
    },
    /// Initiates a snapshot.
    Snapshot,
}

/// A step of a transfer or of a snapshot. Snapshots are identified by a number that all processes
/// share.
#[payload(Copy)]
pub enum SnapshotIndication {
    /// The process credited a transfer to its account.
    #[display("Received{{transfer {index} of {from}}}")]
    Received {
        /// The sender.
        from: NodeId,
        /// The number of earlier transfer requests at the sender.
        index: u64,
    },
    /// The process recorded its local state for the snapshot with this number.
    #[display("Recorded{{snapshot {_0}}}")]
    Recorded(u32),
    /// The process finished recording its incoming channels.
    #[display("Completed{{snapshot {snapshot}: balance {balance}, in flight {in_flight}}}")]
    Completed {
        /// The number of the snapshot.
        snapshot: u32,
        /// The recorded balance.
        balance: i64,
        /// The sum of the transfers that were recorded on the incoming channels.
        in_flight: i64,
    },
}

/// The port of a snapshot algorithm and the bank that it records.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Snapshot;

impl Port for Snapshot {
    type Request = SnapshotRequest;
    type Indication = SnapshotIndication;
}
