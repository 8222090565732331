//! A replica: its state, and who handles which event.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use serde::Serialize;
use sim_core::kernel::prelude::*;

use super::message::{
    Certificate, Checkpoint, Item, Message, Patience, Proposal, SignedChange, StableCheckpoint,
};
use crate::multicast::{Quorums, Signed};
use crate::replicated_log::{Demand, Notice, ReplicatedLog};
use crate::signature::{Signature, Signatures};

/// The settings of PBFT, the same at all replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Settings {
    /// How many traitors it bears, and how many replicas are a quorum.
    pub quorums: Quorums,
    /// If a command is not carried out in this time, everybody is told of it, and after the same time once more another primary takes
    /// over. Each time in a row that takes twice as long.
    pub timeout: Span,
    /// After how many commands there is a checkpoint.
    pub checkpoint_every: u64,
    /// A mistake to be made.
    pub bug: Option<Bug>,
}

/// A mistake. Its name says what a replica does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Bug {
    /// It takes nothing with it into a new view, whatever it has prepared.
    ForgetsPrepared,
}

/// A replica that keeps a log of commands `C`.
///
/// It marks `view_change` when it wants another primary, `view_begun`, `checkpoint_stable`, `signature_refused`, `demand_not_supported`
/// for what this log has no use for, and `pbft_message_refused` for what nobody can have meant.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Pbft<C> {
    pub(super) settings: Settings,
    pub(super) signatures: Signatures,
    pub(super) stage: Stage,
    pub(super) view: u64,
    /// What earlier views have left to this one: the new primary has to propose it again.
    pub(super) left: BTreeMap<u64, Item<C>>,
    /// The log after the last stable checkpoint.
    pub(super) slots: BTreeMap<u64, Slot<C>>,
    /// As the primary: up to here there are proposals.
    pub(super) proposed: u64,
    /// Up to here all is carried out.
    pub(super) executed: u64,
    /// What was carried out since the last checkpoint.
    pub(super) since: Vec<Item<C>>,
    pub(super) stable: Option<StableCheckpoint<C>>,
    /// What others have signed, and it itself, by place and replica.
    pub(super) checkpoints: BTreeMap<u64, BTreeMap<NodeId, (Checkpoint<C>, Signature)>>,
    /// Who wants to be in which view: the last word of each.
    pub(super) changes: BTreeMap<NodeId, SignedChange<C>>,
    /// Proposals of views that have not begun here.
    pub(super) early: BTreeMap<(u64, u64), (Proposal<C>, Signature)>,
    /// What it knows that somebody wants, and is not carried out.
    pub(super) wanted: Vec<C>,
    /// Nothing has been carried out since it told all others what is wanted.
    pub(super) has_told: bool,
    /// How many views in a row have not helped.
    pub(super) changed: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Stage {
    Normal,
    /// It waits for the primary of its view to begin.
    Changing,
    /// It has been down, and has forgotten what it signed.
    Gone,
}

/// A place of the log.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Slot<C> {
    /// What it has signed last.
    pub(super) accepted: Option<Proposal<C>>,
    /// What each replica has signed last.
    pub(super) prepares: BTreeMap<NodeId, (Proposal<C>, Signature)>,
    /// What was prepared last.
    pub(super) certificate: Option<Certificate<C>>,
    /// What each replica knows to be prepared.
    pub(super) commits: BTreeMap<NodeId, Proposal<C>>,
    pub(super) decided: Option<Item<C>>,
}

// Derived, it would ask for a default of the commands.
impl<C> Default for Slot<C> {
    fn default() -> Self {
        Slot {
            accepted: None,
            prepares: BTreeMap::new(),
            certificate: None,
            commits: BTreeMap::new(),
            decided: None,
        }
    }
}

impl<C> Pbft<C> {
    /// A replica that has heard of nothing, with the keys to sign and to check.
    #[must_use]
    pub const fn new(settings: Settings, signatures: Signatures) -> Self {
        Pbft {
            settings,
            signatures,
            stage: Stage::Normal,
            view: 0,
            left: BTreeMap::new(),
            slots: BTreeMap::new(),
            proposed: 0,
            executed: 0,
            since: Vec::new(),
            stable: None,
            checkpoints: BTreeMap::new(),
            changes: BTreeMap::new(),
            early: BTreeMap::new(),
            wanted: Vec::new(),
            has_told: false,
            changed: 0,
        }
    }
}

impl<C: Payload> Protocol for Pbft<C> {
    type Offers = ReplicatedLog<C>;
    type Needs = Link<Message<C>, Authentic>;
    type Timer = Patience;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) if boot.is_recovery() => self.stage = Stage::Gone,
            Event::Boot(_) => self.say_who_leads(fx),
            _ if self.stage == Stage::Gone => (),
            Event::Request(Demand::Append(command)) => {
                self.want(command.clone(), fx);
                // The other replicas may have moved on without this one, so its timeouts would not make
                // them order the command. A client that suspects the primary broadcasts (§4.1).
                if self.has_told {
                    fx.send(Group::Others, Message::Request(command.clone()));
                }
                self.pass_on(command, fx);
            }
            Event::Request(_) => fx.mark("demand_not_supported"),
            Event::Indication(Arrival { from, msg }) => {
                if !msg.is_possible() || from.0 >= fx.nodes() {
                    return fx.mark("pbft_message_refused");
                }
                self.on_message(from, msg, fx);
            }
            Event::Timer(Patience) => self.on_silence(fx),
        }
    }
}

impl<C: Payload> Pbft<C> {
    fn on_message(&mut self, from: NodeId, msg: Message<C>, fx: &mut impl Effects<Self>) {
        match msg {
            Message::Request(command) => {
                if !self.has_done(&command) {
                    self.want(command.clone(), fx);
                    if self.leads(fx) {
                        self.order(command, fx);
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

    /// Remembers that somebody wants this.
    fn want(&mut self, command: C, fx: &mut impl Effects<Self>) {
        if self.wanted.is_empty() {
            fx.arm(Patience, self.patience());
        }
        if !self.wanted.contains(&command) {
            self.wanted.push(command);
        }
    }

    /// Gives a command to the primary.
    pub(super) fn pass_on(&mut self, command: C, fx: &mut impl Effects<Self>) {
        if self.leads(fx) {
            self.order(command, fx);
        } else if self.stage == Stage::Normal {
            let primary = self.primary(self.view, fx);
            fx.send(primary, Message::Request(command));
        }
    }

    /// What is wanted has not happened.
    fn on_silence(&mut self, fx: &mut impl Effects<Self>) {
        if self.wanted.is_empty() {
            return;
        }
        if !self.has_told {
            // Nobody changes the view alone: the others have to miss the command, too.
            self.has_told = true;
            for command in self.wanted.clone() {
                fx.send(Group::Others, Message::Request(command));
            }
        } else if self.stage == Stage::Normal || self.is_awaited(fx) {
            return self.change_view(self.view + 1, fx);
        }
        fx.arm(Patience, self.patience());
    }

    pub(super) fn patience(&self) -> Span {
        const DOUBLED_MAX: u32 = 6;
        let times = 1 << self.changed.min(DOUBLED_MAX);
        self.settings.timeout.saturating_mul(times)
    }

    pub(super) fn primary(&self, view: u64, fx: &mut impl Effects<Self>) -> NodeId {
        let place = view % u64::from(fx.nodes());
        NodeId(u32::try_from(place).unwrap_or(0))
    }

    pub(super) fn leads(&self, fx: &mut impl Effects<Self>) -> bool {
        self.stage == Stage::Normal && self.primary(self.view, fx) == fx.me()
    }

    pub(super) fn say_who_leads(&self, fx: &mut impl Effects<Self>) {
        let leader = match self.stage {
            Stage::Normal => Some(self.primary(self.view, fx)),
            Stage::Changing | Stage::Gone => None,
        };
        let term = self.view;
        fx.indicate(Notice::Leader { term, leader });
    }

    /// The last place of the last stable checkpoint.
    pub(super) fn base(&self) -> u64 {
        let stable = self.stable.as_ref();
        stable.map_or(0, |stable| stable.checkpoint.upto)
    }

    pub(super) fn quorum(&self, fx: &mut impl Effects<Self>) -> usize {
        self.settings.quorums.echoes(fx.nodes()) as usize
    }

    /// Has a quorum of different replicas signed this?
    pub(super) fn is_signed<T: Serialize>(
        &self,
        statement: &T,
        signed: &[Signed],
        fx: &mut impl Effects<Self>,
    ) -> bool {
        let mut signers = Vec::new();
        for Signed { by, signature } in signed {
            let is_new = by.0 < fx.nodes() && !signers.contains(by);
            if is_new && self.signatures.verify(*by, statement, signature) {
                signers.push(*by);
            }
        }
        signers.len() >= self.quorum(fx)
    }
}
