//! PBFT messages, and the signed statements and certificates that they contain.

use alloc::vec::Vec;

use base::signature::Signature;
use base::signature::SignedVote;
use macros::payload;

/// The request that is assigned to a sequence number.
#[payload]
pub enum OrderedRequest<C> {
    /// The null request, which a new primary uses to fill gaps in the log (§4.4).
    #[display("null")]
    Null,
    /// A client command.
    Command(C),
}

/// The primary's assignment of a request to a sequence number in a view: (v, n, m) in the paper.
///
/// A replica signs at most one proposal per view and sequence number.
#[payload]
#[display("view {view}, {sequence_number}: {request}")]
pub struct Proposal<C> {
    /// The view number (v), which determines the primary.
    pub view: u64,
    /// The sequence number (n), starting at 1.
    pub sequence_number: u64,
    /// The request (m).
    pub request: OrderedRequest<C>,
}

/// A prepared certificate: a proposal that a quorum has signed. No other request can be prepared
/// for the same view and sequence number.
#[payload]
pub struct PreparedCertificate<C> {
    /// The prepared proposal.
    pub proposal: Proposal<C>,
    /// The signatures from the `PrePrepare` and the matching `Prepare` messages.
    pub signatures: Vec<SignedVote>,
}

/// A checkpoint. Instead of a state digest, it contains the requests executed since the previous
/// checkpoint.
#[payload]
pub struct Checkpoint<C> {
    /// Sequence number of the last request in the checkpoint.
    pub sequence_number: u64,
    /// The requests since the previous checkpoint, in order.
    pub requests: Vec<OrderedRequest<C>>,
}

/// A checkpoint that a quorum has signed. Replicas can discard the log up to its sequence number.
#[payload]
pub struct StableCheckpoint<C> {
    /// The signed checkpoint.
    pub checkpoint: Checkpoint<C>,
    /// The signatures that prove the checkpoint correct.
    pub proof: Vec<SignedVote>,
}

/// The contents of a `ViewChange` message (§4.4).
#[payload]
pub struct ViewChange<C> {
    /// The view that the replica is moving to.
    pub view: u64,
    /// The replica's last stable checkpoint with its proof (n and C in the paper), if it has one.
    pub stable_checkpoint: Option<StableCheckpoint<C>>,
    /// Certificates for the requests prepared after that checkpoint (P in the paper).
    pub prepared: Vec<PreparedCertificate<C>>,
}

/// A view change, signed by the replica that sent it.
#[payload]
pub struct SignedViewChange<C> {
    /// The contents that the signature covers.
    pub view_change: ViewChange<C>,
    /// The replica's ID and signature.
    pub sender_signature: SignedVote,
}

/// A message between PBFT replicas.
#[payload]
pub enum Message<C> {
    /// REQUEST: a client command, sent to the primary or broadcast after a timeout (§4.1).
    #[display("Request{{{_0}}}")]
    Request(C),
    /// PRE-PREPARE: the primary assigns a sequence number to a request (§4.2).
    #[display("PrePrepare{{{_0}}}")]
    PrePrepare(Proposal<C>, Signature),
    /// PREPARE: a backup has accepted the `PrePrepare`, and will accept no conflicting one (§4.2).
    #[display("Prepare{{{_0}}}")]
    Prepare(Proposal<C>, Signature),
    /// COMMIT: the sender has a prepared certificate for the proposal (§4.2).
    #[display("Commit{{{_0}}}")]
    Commit(Proposal<C>),
    /// CHECKPOINT: the sender has executed all requests up to the checkpoint (§4.3).
    #[display("Checkpoint{{{}}}", _0.sequence_number)]
    Checkpoint(Checkpoint<C>, Signature),
    /// VIEW-CHANGE: the sender suspects the primary and moves to a new view (§4.4).
    #[display(
        "ViewChange{{view {}, {} prepared}}",
        _0.view_change.view,
        _0.view_change.prepared.len()
    )]
    ViewChange(SignedViewChange<C>),
    /// NEW-VIEW: the new primary starts its view, with a quorum of `ViewChange` messages as proof
    /// (V in §4.4).
    #[display("NewView{{view {_0}}}")]
    NewView(u64, Vec<SignedViewChange<C>>),
}

/// Upper bound for views and sequence numbers in a valid message. No real run reaches it.
const MAX_COUNTER: u64 = 1 << 62;

impl<C> Message<C> {
    /// Returns whether the message's view and sequence number are in range. Replicas drop invalid
    /// messages.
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

/// The timer that fires when a pending request has not been executed in time.
#[payload(Copy)]
#[display("view change timeout")]
pub struct ViewChangeTimer;
