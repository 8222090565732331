//! Consensus: processes propose values, and all decide on the same proposed value.
//!
//! No deterministic algorithm terminates in every asynchronous execution if even one process may
//! crash (the FLP result: Fischer, Lynch and Paterson 1985). [`Paxos`] is always safe, and
//! terminates once message delays are bounded. [`BenOr`] is randomized, and terminates with
//! probability 1 under any message delays.

#![no_std]

extern crate alloc;

pub mod atomic_commit;
mod ben_or;
mod paxos;
pub mod pbft;
mod pending;
mod port;
mod port_spec;
pub mod property;
pub mod raft;
pub mod replicated_log;
pub mod request_ids;

pub use ben_or::{BenOr, BenOrSettings, Bug as BenOrBug, Message as BenOrMessage};
pub use paxos::{
    Ballot, Bug as PaxosBug, DiskWrite, Message as PaxosMessage, Paxos, PaxosSettings,
    PersistentState, RetryTimer, Vote,
};
pub use port::{Bit, Consensus, Decide, Propose, Randomized, Uniform};
