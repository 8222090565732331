//! The atomic commit port (Cachin, Guerraoui and Rodrigues, module 6.6, non-blocking atomic
//! commit).

use derive_more::Display;
use kernel::prelude::*;
use macros::payload;

use crate::{Decide, Propose};

/// A vote on a transaction, or the final decision.
#[payload(Copy)]
#[derive(Display, macros::Settings)]
pub enum TransactionOutcome {
    /// No process applies the transaction.
    Abort,
    /// Every process applies the transaction.
    Commit,
}

/// The port for a single transaction. Each process proposes its vote, and all processes decide on
/// the same outcome.
///
/// # Examples
///
/// ```
/// use stormglass::consensus::atomic_commit::{AtomicCommit, TransactionOutcome};
/// use stormglass::consensus::{Decide, Propose};
/// use stormglass::prelude::*;
///
/// // A transaction can commit only if every process votes to commit.
/// let votes: [Req<AtomicCommit>; 2] =
///     [Propose(TransactionOutcome::Commit), Propose(TransactionOutcome::Abort)];
/// let unanimous = votes.iter().all(|vote| vote.0 == TransactionOutcome::Commit);
/// let decision: Ind<AtomicCommit> =
///     Decide(if unanimous { TransactionOutcome::Commit } else { TransactionOutcome::Abort });
/// assert_eq!(decision, Decide(TransactionOutcome::Abort));
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct AtomicCommit;

impl Port for AtomicCommit {
    type Request = Propose<TransactionOutcome>;
    type Indication = Decide<TransactionOutcome>;
}
