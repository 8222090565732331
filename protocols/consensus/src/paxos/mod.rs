//! Single-decree Paxos (the Synod protocol): processes choose one value through numbered ballots
//! and majority votes.
//!
//! Sources: Lamport 1998 ("The part-time parliament", section 2) and Lamport 2001 ("Paxos made
//! simple").
//!
//! * Requires reliable links. Provides uniform consensus.
//! * Cost with one proposer and no failures: 5(n−1) messages. The proposer decides after four
//!   message delays, the other processes after five.
//! * Fault model: crash-recovery with stable storage. A majority must eventually stay up.
//!
//! # Limitations
//!
//! * No process decides without a majority.
//! * Dueling proposers can preempt each other forever, so a preempted proposer uses randomized
//!   exponential backoff.
//! * An acceptor that loses its votes can violate agreement.
//! * A process that neither proposes nor votes only waits for `Learn`, and may never decide if the
//!   sender crashes. Termination is therefore guaranteed if all correct processes propose, as
//!   Cachin, Guerraoui and Rodrigues assume.
//! * A process that restarts before it has voted loses its proposal, and must propose again.
//!
//! # Modules
//!
//! | Module | Contents |
//! | --- | --- |
//! | `layer` | the proposer, acceptor and learner roles |
//! | `message` | messages, ballot numbers, votes and persistent state |

mod layer;
mod message;
#[cfg(test)]
mod tests;

pub use layer::{Bug, Paxos, PaxosSettings};
pub use message::{Ballot, DiskWrite, Message, PersistentState, RetryTimer, Vote};
