//! Paxos, the synod: one decision, by ballots that majorities vote for.
//!
//! Source: Lamport 1998 ("The part-time parliament", section 2) and 2001 ("Paxos made simple"). Needs perfect links, offers uniform
//! consensus. Cost without failures and with one proposer: 5(n−1) messages; the proposer decides after four message delays, the
//! others after five. Model: crash-recovery with stable storage, a majority up in the end.
//! Where it fails: without a majority nobody decides. Proposers that outbid each other at once may do so for ever, so who is
//! overtaken waits for a time that is drawn and grows. An acceptor that forgets its votes breaks agreement.
//! Who neither proposes nor votes waits to be told: if whoever tells the decision crashes meanwhile, it may never hear of it. So all
//! correct processes decide if all of them propose, as the book has it. A process that restarts before it has voted has forgotten its
//! proposal, and has to propose again.
//!
//! | file | what |
//! | --- | --- |
//! | `layer` | a process: proposer, acceptor and learner in one |
//! | `message` | ballots, votes, what travels, and what is on the disk |

mod layer;
mod message;
#[cfg(test)]
mod tests;

pub use layer::{Bug, Paxos, Settings};
pub use message::{Ballot, Message, Retry, Stable, Vote, Write};
