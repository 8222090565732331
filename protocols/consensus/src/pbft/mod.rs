//! Practical Byzantine Fault Tolerance (PBFT): state machine replication that tolerates f Byzantine
//! replicas out of 3f + 1.
//!
//! Source: Castro and Liskov 1999 ("Practical Byzantine fault tolerance"), in the variant with
//! signatures. Section numbers refer to this paper.
//!
//! * Requires authenticated links. Provides a [replicated log](crate::replicated_log).
//! * Cost without failures: three message delays and 2n(n−1) messages per command. A command
//!   submitted at a backup takes one more message.
//! * Fault model: partially synchronous, n > 3f. A replica that crashes does not rejoin.
//! * Limitations: with more than f faulty replicas, no command is committed. If replicas omit
//!   prepared requests from a view change, a committed command can be replaced.
//!
//! The implementation simplifies the paper in three ways:
//!
//! * Replicas act as their own clients.
//! * Messages contain commands instead of digests.
//! * A checkpoint contains the commands since the previous checkpoint, so a lagging replica can
//!   catch up from it.
//!
//! | Module | Contents | Source |
//! | --- | --- | --- |
//! | `layer` | replica state and event dispatch | – |
//! | `message` | messages and certificates | §4 |
//! | `ordering` | pre-prepare, prepare and commit phases; checkpoints | §4.2, §4.3 |
//! | `view_change` | view changes | §4.4 |

mod layer;
mod message;
mod ordering;
mod protocol_spec;
#[cfg(test)]
mod tests;
mod view_change;

pub use layer::{Bug, Pbft, Settings};
pub use message::{
    Checkpoint, Message, OrderedRequest, PreparedCertificate, Proposal, SignedViewChange,
    StableCheckpoint, ViewChange, ViewChangeTimer,
};
pub use protocol_spec::PbftSettings;
