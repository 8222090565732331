//! The state of a PBFT replica and its event dispatch.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use base::quorums::Quorums;
use base::signature::{Signature, SignatureKeys, SignedVote};
use kernel::prelude::*;
use serde::Serialize;

use super::message::{
    Checkpoint, Message, OrderedRequest, PreparedCertificate, Proposal, SignedViewChange,
    StableCheckpoint, ViewChangeTimer,
};
use crate::pending::PendingRequests;
use crate::replicated_log::{LogIndication, LogRequest, ReplicatedLog};

/// PBFT settings. All replicas must use the same values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub struct Settings {
    /// Number of Byzantine replicas to tolerate (f), and the quorum size.
    #[setting(flatten)]
    pub quorums: Quorums,
    /// Time after which a pending command is sent to all replicas; after twice this time a view
    /// change starts.
    ///
    /// The timeout doubles with each consecutive view change.
    #[setting(default = "500ms", positive, vary = ["100ms", "250ms"])]
    pub timeout: SimDuration,
    /// Number of commands between checkpoints.
    #[setting(name = "checkpoint_every", default = 10, range = 1..=1_000, vary = [1, 2, 5])]
    pub checkpoint_interval: u64,
    /// Deliberate bug to enable, if any.
    #[setting(value = None)]
    pub bug: Option<Bug>,
}

/// A deliberate bug, named after the faulty behavior.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(example = "protocol: Pbft(bug: ..)")]
pub enum Bug {
    /// A replica omits its prepared certificates from a view change.
    ForgetsPrepared,
}

/// A PBFT replica that orders commands `C`.
///
/// Marks:
/// * `view_change`: the replica started a view change.
/// * `view_entered`: the replica entered a new view.
/// * `checkpoint_stable`: a checkpoint became stable.
/// * `signature_rejected`: a signature or certificate failed verification.
/// * `request_not_supported`: the layer above made a request other than `Append`.
/// * `pbft_message_rejected`: the replica dropped an invalid message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Pbft<C> {
    pub(super) settings: Settings,
    pub(super) signatures: SignatureKeys,
    pub(super) status: Status,
    pub(super) view: u64,
    /// Requests from earlier views that the new primary must propose again, by sequence number (O
    /// in §4.4).
    pub(super) reproposals: BTreeMap<u64, OrderedRequest<C>>,
    /// The message log after the last stable checkpoint, by sequence number.
    pub(super) slots: BTreeMap<u64, Slot<C>>,
    /// The last sequence number that this replica assigned as primary.
    pub(super) last_assigned: u64,
    /// Sequence number of the last executed request.
    pub(super) last_executed: u64,
    /// Requests executed since the last checkpoint.
    pub(super) executed_since_checkpoint: Vec<OrderedRequest<C>>,
    pub(super) stable_checkpoint: Option<StableCheckpoint<C>>,
    /// Signed checkpoints, including this replica's own, by sequence number and signer.
    pub(super) checkpoints: BTreeMap<u64, BTreeMap<NodeId, (Checkpoint<C>, Signature)>>,
    /// The latest `ViewChange` from each replica.
    pub(super) view_changes: BTreeMap<NodeId, SignedViewChange<C>>,
    /// Buffered `PrePrepare` messages for views that this replica has not entered yet, by view and
    /// sequence number.
    pub(super) buffered_pre_prepares: BTreeMap<(u64, u64), (Proposal<C>, Signature)>,
    /// Commands that this replica has received but not executed.
    pub(super) pending_requests: PendingRequests<C>,
    /// Whether the replica has broadcast its pending requests since it last executed a request or
    /// entered a view.
    pub(super) has_broadcast_pending: bool,
    /// Number of view changes since a request was last executed.
    pub(super) consecutive_view_changes: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Status {
    Normal,
    /// The replica has sent `ViewChange` and waits for `NewView`.
    ViewChanging,
    /// The replica has restarted. It no longer participates, because it has lost the record of
    /// which messages it signed.
    Crashed,
}

/// The message log for one sequence number.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Slot<C> {
    /// The latest proposal that this replica accepted and signed.
    pub(super) accepted: Option<Proposal<C>>,
    /// The latest `PrePrepare` or `Prepare` from each replica.
    pub(super) prepares: BTreeMap<NodeId, (Proposal<C>, Signature)>,
    /// The prepared certificate from the highest view.
    pub(super) certificate: Option<PreparedCertificate<C>>,
    /// The latest `Commit` from each replica.
    pub(super) commits: BTreeMap<NodeId, Proposal<C>>,
    pub(super) committed: Option<OrderedRequest<C>>,
}

// A derived impl would require `C: Default`.
impl<C> Default for Slot<C> {
    fn default() -> Self {
        Slot {
            accepted: None,
            prepares: BTreeMap::new(),
            certificate: None,
            commits: BTreeMap::new(),
            committed: None,
        }
    }
}

impl<C> Pbft<C> {
    /// Creates a replica in view 0. `signatures` holds the keys for signing and verification.
    #[must_use]
    pub const fn new(settings: Settings, signatures: SignatureKeys) -> Self {
        Pbft {
            settings,
            signatures,
            status: Status::Normal,
            view: 0,
            reproposals: BTreeMap::new(),
            slots: BTreeMap::new(),
            last_assigned: 0,
            last_executed: 0,
            executed_since_checkpoint: Vec::new(),
            stable_checkpoint: None,
            checkpoints: BTreeMap::new(),
            view_changes: BTreeMap::new(),
            buffered_pre_prepares: BTreeMap::new(),
            pending_requests: PendingRequests::new(),
            has_broadcast_pending: false,
            consecutive_view_changes: 0,
        }
    }
}

impl<C: Payload> Protocol for Pbft<C> {
    type Offers = ReplicatedLog<C>;
    type Needs = Link<Message<C>, Authenticated>;
    type Timer = ViewChangeTimer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) if boot.is_recovery() => self.status = Status::Crashed,
            Event::Boot(_) => self.indicate_primary(fx),
            _ if self.status == Status::Crashed => (),
            Event::Request(LogRequest::Append(command)) => {
                self.add_pending_request(command.clone(), fx);
                // If this replica has already timed out, the other replicas may be in a different
                // view, and its timeouts alone would not make them order the command. Broadcast the
                // command, as a client does when it suspects the primary (§4.1).
                if self.has_broadcast_pending {
                    fx.send(Group::Others, Message::Request(command.clone()));
                }
                self.forward_to_primary(command, fx);
            }
            Event::Request(_) => fx.mark("request_not_supported"),
            Event::Indication(Arrival { from, msg }) => {
                if !msg.is_valid() || from.0 >= fx.nodes() {
                    return fx.mark("pbft_message_rejected");
                }
                self.on_message(from, msg, fx);
            }
            Event::Timer(ViewChangeTimer) => self.on_timeout(fx),
        }
    }
}

impl<C: Payload> Pbft<C> {
    fn on_message(&mut self, from: NodeId, msg: Message<C>, fx: &mut impl Effects<Self>) {
        match msg {
            Message::Request(command) => {
                if !self.was_executed(&command) {
                    self.add_pending_request(command.clone(), fx);
                    if self.is_primary(fx) {
                        self.order_request(command, fx);
                    }
                }
            }
            Message::PrePrepare(proposal, signature) => {
                self.on_pre_prepare(from, proposal, signature, fx);
            }
            Message::Prepare(proposal, signature) => {
                self.on_prepare(from, proposal, signature, fx);
            }
            Message::Commit(proposal) => self.on_commit(from, proposal, fx),
            Message::Checkpoint(checkpoint, signature) => {
                self.on_checkpoint(from, checkpoint, signature, fx);
            }
            Message::ViewChange(change) => self.on_view_change(from, change, fx),
            Message::NewView(view, changes) => self.on_new_view(from, view, &changes, fx),
        }
    }

    /// Adds a command to the pending requests, and starts the timer if none was pending.
    fn add_pending_request(&mut self, command: C, fx: &mut impl Effects<Self>) {
        if self.pending_requests.is_empty() {
            fx.arm(ViewChangeTimer, self.current_timeout());
        }
        if !self.pending_requests.contains(&command) {
            self.pending_requests.push(command);
        }
    }

    /// Forwards a command to the primary, or orders it if this replica is the primary.
    pub(super) fn forward_to_primary(&mut self, command: C, fx: &mut impl Effects<Self>) {
        if self.is_primary(fx) {
            self.order_request(command, fx);
        } else if self.status == Status::Normal {
            let primary = self.primary(self.view, fx);
            fx.send(primary, Message::Request(command));
        }
    }

    /// Handles a request timeout. The first timeout broadcasts the pending requests, and the next
    /// one starts a view change.
    fn on_timeout(&mut self, fx: &mut impl Effects<Self>) {
        if self.pending_requests.is_empty() {
            return;
        }
        if !self.has_broadcast_pending {
            // A view change needs a quorum. Broadcast the requests so that the other replicas time
            // out on them too.
            self.has_broadcast_pending = true;
            for command in self.pending_requests.to_vec() {
                fx.send(Group::Others, Message::Request(command));
            }
        } else if self.status == Status::Normal || self.has_view_change_quorum(fx) {
            return self.start_view_change(self.view + 1, fx);
        }
        fx.arm(ViewChangeTimer, self.current_timeout());
    }

    pub(super) fn current_timeout(&self) -> SimDuration {
        const MAX_BACKOFF_EXPONENT: u32 = 6;
        let multiplier = 1 << self.consecutive_view_changes.min(MAX_BACKOFF_EXPONENT);
        self.settings.timeout.saturating_mul(multiplier)
    }

    pub(super) fn primary(&self, view: u64, fx: &mut impl Effects<Self>) -> NodeId {
        let index = view % u64::from(fx.nodes());
        NodeId(u32::try_from(index).unwrap_or(0))
    }

    pub(super) fn is_primary(&self, fx: &mut impl Effects<Self>) -> bool {
        self.status == Status::Normal && self.primary(self.view, fx) == fx.me()
    }

    pub(super) fn indicate_primary(&self, fx: &mut impl Effects<Self>) {
        let leader = match self.status {
            Status::Normal => Some(self.primary(self.view, fx)),
            Status::ViewChanging | Status::Crashed => None,
        };
        let term = self.view;
        fx.indicate(LogIndication::Leader { term, leader });
    }

    /// Returns the low watermark (h in §4.3): the sequence number of the last stable checkpoint.
    pub(super) fn low_watermark(&self) -> u64 {
        let stable = self.stable_checkpoint.as_ref();
        stable.map_or(0, |stable| stable.checkpoint.sequence_number)
    }

    pub(super) fn quorum(&self, fx: &mut impl Effects<Self>) -> usize {
        self.settings.quorums.echo_quorum(fx.nodes()) as usize
    }

    /// Returns whether a quorum of distinct replicas has signed `statement`.
    pub(super) fn is_signed_by_quorum<T: Serialize>(
        &self,
        statement: &T,
        signatures: &[SignedVote],
        fx: &mut impl Effects<Self>,
    ) -> bool {
        let mut signers = Vec::new();
        for SignedVote { signer, signature } in signatures {
            let is_new = signer.0 < fx.nodes() && !signers.contains(signer);
            if is_new && self.signatures.verify(*signer, statement, signature) {
                signers.push(*signer);
            }
        }
        signers.len() >= self.quorum(fx)
    }
}
