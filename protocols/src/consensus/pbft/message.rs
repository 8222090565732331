//! PBFT messages, and the signed statements and certificates that they contain.

use core::fmt;

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};

use crate::broadcast::EchoSignature;
use crate::signature::Signature;

/// The request that is assigned to a sequence number.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum OrderedRequest<C> {
    /// The null request, which a new primary uses to fill gaps in the log (§4.4).
    Null,
    /// A client command.
    Command(C),
}

impl<C: fmt::Display> fmt::Display for OrderedRequest<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OrderedRequest::Null => f.write_str("null"),
            OrderedRequest::Command(command) => command.fmt(f),
        }
    }
}

/// The primary's assignment of a request to a sequence number in a view: (v, n, m) in the paper.
///
/// A replica signs at most one proposal per view and sequence number.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Proposal<C> {
    /// The view number (v), which determines the primary.
    pub view: u64,
    /// The sequence number (n), starting at 1.
    pub sequence_number: u64,
    /// The request (m).
    pub request: OrderedRequest<C>,
}

impl<C: fmt::Display> fmt::Display for Proposal<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "view {}, {}: {}",
            self.view, self.sequence_number, self.request
        )
    }
}

/// A prepared certificate: a proposal that a quorum has signed. No other request can be prepared for the same view and
/// sequence number.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PreparedCertificate<C> {
    /// The prepared proposal.
    pub proposal: Proposal<C>,
    /// The signatures from the `PrePrepare` and the matching `Prepare` messages.
    pub signatures: Vec<EchoSignature>,
}

/// A checkpoint. Instead of a state digest, it contains the requests executed since the previous checkpoint.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Checkpoint<C> {
    /// Sequence number of the last request in the checkpoint.
    pub sequence_number: u64,
    /// The requests since the previous checkpoint, in order.
    pub requests: Vec<OrderedRequest<C>>,
}

/// A checkpoint that a quorum has signed. Replicas can discard the log up to its sequence number.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct StableCheckpoint<C> {
    /// The signed checkpoint.
    pub checkpoint: Checkpoint<C>,
    /// The signatures that prove the checkpoint correct.
    pub proof: Vec<EchoSignature>,
}

/// The contents of a `ViewChange` message (§4.4).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ViewChange<C> {
    /// The view that the replica is moving to.
    pub view: u64,
    /// The replica's last stable checkpoint with its proof (n and C in the paper), if it has one.
    pub stable_checkpoint: Option<StableCheckpoint<C>>,
    /// Certificates for the requests prepared after that checkpoint (P in the paper).
    pub prepared: Vec<PreparedCertificate<C>>,
}

/// A view change, signed by the replica that sent it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct SignedViewChange<C> {
    /// The contents that the signature covers.
    pub view_change: ViewChange<C>,
    /// The replica's ID and signature.
    pub sender_signature: EchoSignature,
}

/// A message between PBFT replicas.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Message<C> {
    /// REQUEST: a client command, sent to the primary or broadcast after a timeout (§4.1).
    Request(C),
    /// PRE-PREPARE: the primary assigns a sequence number to a request (§4.2).
    PrePrepare(Proposal<C>, Signature),
    /// PREPARE: a backup has accepted the `PrePrepare`, and will accept no conflicting one (§4.2).
    Prepare(Proposal<C>, Signature),
    /// COMMIT: the sender has a prepared certificate for the proposal (§4.2).
    Commit(Proposal<C>),
    /// CHECKPOINT: the sender has executed all requests up to the checkpoint (§4.3).
    Checkpoint(Checkpoint<C>, Signature),
    /// VIEW-CHANGE: the sender suspects the primary and moves to a new view (§4.4).
    ViewChange(SignedViewChange<C>),
    /// NEW-VIEW: the new primary starts its view, with a quorum of `ViewChange` messages as proof (V in §4.4).
    NewView(u64, Vec<SignedViewChange<C>>),
}

/// Upper bound for views and sequence numbers in a valid message. No real run reaches it.
const MAX_COUNTER: u64 = 1 << 62;

impl<C> Message<C> {
    /// Returns whether the message's view and sequence number are in range. Replicas drop invalid messages.
    #[must_use]
    pub fn is_valid(&self) -> bool {
        let in_range = |number: u64| number <= MAX_COUNTER;
        match self {
            Message::Request(_) => true,
            Message::PrePrepare(proposal, _)
            | Message::Prepare(proposal, _)
            | Message::Commit(proposal) => {
                in_range(proposal.view) && in_range(proposal.sequence_number)
            }
            Message::Checkpoint(checkpoint, _) => in_range(checkpoint.sequence_number),
            Message::ViewChange(signed) => in_range(signed.view_change.view),
            Message::NewView(view, _) => in_range(*view),
        }
    }
}

impl<C: fmt::Display> fmt::Display for Message<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Request(command) => write!(f, "Request{{{command}}}"),
            Message::PrePrepare(proposal, _) => write!(f, "PrePrepare{{{proposal}}}"),
            Message::Prepare(proposal, _) => write!(f, "Prepare{{{proposal}}}"),
            Message::Commit(proposal) => write!(f, "Commit{{{proposal}}}"),
            Message::Checkpoint(checkpoint, _) => {
                write!(f, "Checkpoint{{{}}}", checkpoint.sequence_number)
            }
            Message::ViewChange(SignedViewChange { view_change, .. }) => {
                let prepared = view_change.prepared.len();
                write!(
                    f,
                    "ViewChange{{view {}, {prepared} prepared}}",
                    view_change.view
                )
            }
            Message::NewView(view, _) => write!(f, "NewView{{view {view}}}"),
        }
    }
}

/// The timer that fires when a pending request has not been executed in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct ViewChangeTimer;

impl fmt::Display for ViewChangeTimer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("view change timeout")
    }
}
