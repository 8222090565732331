//! One slot of Zyzzyva (Kotla et al. 2007, "Zyzzyva: Speculative Byzantine Fault Tolerance",
//! section 3) for four replicas.
//!
//! Four votes decide on the fast path. On the slow path, three votes form a commit certificate, and
//! three acknowledgments of the certificate decide. The primary collects the votes in place of the
//! paper's client. Its proposals are not signed, but every statement that a replica forwards is.
//!
//! The paper's view change is unsafe (Abraham et al. 2017, "Revisiting Fast Byzantine Fault
//! Tolerance"). Here, a new primary ranks votes and certificates by their views instead.

mod signed;

use std::collections::BTreeMap;

use signed::{Phase, Proof, Proposal, Report, is_justified, required_value};
use stormglass::base::signature::Signature;
use stormglass::consensus::{Consensus, Decide, Propose, Uniform};
use stormglass::prelude::*;
use stormglass::property::{Invariant, NodeView};

use crate::require_nodes;

const MAX_FAULTY: u32 = 1;
const REPLICAS: u32 = 3 * MAX_FAULTY + 1;
/// The size of a commit certificate, and of the quorums of the slow path and the view change.
const QUORUM: usize = 2 * MAX_FAULTY as usize + 1;
/// The number of votes that decide on the fast path.
const FAST_QUORUM: usize = REPLICAS as usize;

/// A planted bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Settings)]
pub enum Bug {
    /// Three votes decide on the fast path, so a view change can lose the decision if one voter is
    /// Byzantine. This bug is not from a publication.
    FastOnThree,
}

/// The settings of Zyzzyva.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Settings)]
#[settings(validate = Zyzzyva::validate)]
#[marks(view_change = "a replica left its view")]
pub struct Zyzzyva {
    /// Time without a decision after which a replica leaves its view.
    #[setting(default = "50ms", positive)]
    timeout: SimDuration,
    /// The planted bug.
    bug: Option<Bug>,
}

impl Zyzzyva {
    fn validate(&self, reader: &dyn Reader) {
        require_nodes(reader, REPLICAS..=REPLICAS);
    }

    fn fast_quorum(&self) -> usize {
        if self.bug == Some(Bug::FastOnThree) { QUORUM } else { FAST_QUORUM }
    }
}

impl ProtocolSpec for Zyzzyva {
    const INFO: ProtocolInfo = ProtocolInfo {
        fault_model: FaultModel::Byzantine,
        ..ProtocolInfo::new("Zyzzyva", "fast Byzantine consensus")
    };
    type Port = Consensus<Text, Uniform>;
    type Links = Authenticated;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultAssumptions::from(FaultTolerance { max_faulty: MAX_FAULTY, rule: "n > 3f" })
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Replica {
            settings: self,
            input: None,
            view: 0,
            vote: None,
            certificate: None,
            reports: BTreeMap::new(),
            last_started_view: 0,
            collected: BTreeMap::new(),
            is_decided: false,
        }
    }
}

/// A message between replicas.
#[payload]
pub enum Message {
    /// The primary's proposal, with the reports that justify it after a view change.
    #[display("Order {_0}")]
    Order(Proposal, Vec<Report>),
    /// A replica's vote for a proposal.
    #[display("Vote {_0}")]
    Vote(Proof),
    /// A commit certificate: a quorum of votes.
    #[display("Certificate {_0}")]
    Certificate(Proof),
    /// A replica's acknowledgment of a commit certificate.
    #[display("Ack {_0}")]
    Ack(Proof),
    /// The votes or acknowledgments that decided a proposal.
    #[display("Decided {_0}")]
    Decided(Proof),
    /// The state with which a replica entered a view.
    #[display("ViewChange {_0}")]
    ViewChange(Report),
}

/// The timer that ends a view.
#[payload(Copy)]
pub struct Timeout;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Replica {
    settings: Zyzzyva,
    /// The value of the first request.
    input: Option<Text>,
    view: u32,
    /// The last proposal that this replica voted for.
    vote: Option<Proposal>,
    /// The last commit certificate that this replica acknowledged.
    certificate: Option<Proof>,
    /// The latest report of each replica.
    reports: BTreeMap<NodeId, Report>,
    /// The last view for which this replica, as the primary, had a quorum of reports.
    last_started_view: u32,
    /// The votes and acknowledgments that this replica received as the primary.
    collected: BTreeMap<(Phase, Proposal), BTreeMap<NodeId, Signature>>,
    is_decided: bool,
}

impl Protocol for Replica {
    type Offers = Consensus<Text, Uniform>;
    type Needs = Link<Message, Authenticated>;
    type Timer = Timeout;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        if self.is_decided {
            return;
        }
        match event {
            Event::Boot(_) => (),
            Event::Request(Propose(value)) => self.propose(value, fx),
            Event::Timer(Timeout) => self.change_view(self.view + 1, fx),
            Event::Indication(Arrival { from, msg }) => match msg {
                Message::Order(proposal, reports) => self.on_order(from, proposal, &reports, fx),
                Message::Vote(proof) => self.collect(Phase::Vote, proof, fx),
                Message::Certificate(proof) => self.on_certificate(from, proof, fx),
                Message::Ack(proof) => self.collect(Phase::Ack, proof, fx),
                Message::Decided(proof) => self.on_decided(proof, fx),
                Message::ViewChange(report) => self.on_view_change(from, report, fx),
            },
        }
    }

    fn invariants() -> Vec<Invariant> {
        let description = "The reports of a view change allow some value.";
        vec![Invariant::global("can_propose", description, check_can_propose)]
    }
}

fn check_can_propose(nodes: &[NodeView<'_, Replica>]) -> Result<(), String> {
    for it in nodes {
        if it.state().is_some_and(Replica::has_conflicting_certificates) {
            return Err(format!("the reports allow {} no value", it.node));
        }
    }
    Ok(())
}

fn primary(view: u32) -> NodeId {
    NodeId(view % REPLICAS)
}

impl Replica {
    /// Returns whether the reports certify two values in one view, so that neither is safe.
    fn has_conflicting_certificates(&self) -> bool {
        let certified = || self.reports.values().filter_map(Report::certified);
        certified().any(|a| certified().any(|b| a.view == b.view && a.value != b.value))
    }

    fn propose(&mut self, value: Text, fx: &mut impl Effects<Self>) {
        if self.input.is_some() {
            return;
        }
        self.input = Some(value.clone());
        if self.view > 0 {
            return;
        }
        fx.arm(Timeout, self.settings.timeout);
        if fx.me() == primary(0) {
            fx.send(Group::All, Message::Order(Proposal { view: 0, value }, Vec::new()));
        }
    }

    fn on_order(
        &mut self,
        from: NodeId,
        proposal: Proposal,
        reports: &[Report],
        fx: &mut impl Effects<Self>,
    ) {
        if from != primary(proposal.view) || proposal.view < self.view {
            return;
        }
        let has_voted = self.vote.as_ref().is_some_and(|it| it.view == proposal.view);
        if has_voted || !is_justified(&proposal, reports) {
            return;
        }
        self.view = proposal.view;
        self.vote = Some(proposal.clone());
        let vote = Proof::sign(fx.me(), Phase::Vote, proposal);
        fx.send(from, Message::Vote(vote));
        fx.arm(Timeout, self.settings.timeout);
    }

    /// Adds a vote or an acknowledgment to those of its proposal, and acts on a quorum.
    fn collect(&mut self, phase: Phase, response: Proof, fx: &mut impl Effects<Self>) {
        if !response.is_valid(phase, 1) {
            return;
        }
        let signatures = self.collected.entry((phase, response.proposal.clone())).or_default();
        let had_quorum = signatures.len() >= QUORUM;
        signatures.extend(response.signatures);
        let proof = Proof { proposal: response.proposal, signatures: signatures.clone() };
        let count = proof.signatures.len();
        match phase {
            Phase::Vote if count >= self.settings.fast_quorum() => self.decide(proof, fx),
            Phase::Vote if count >= QUORUM && !had_quorum => {
                fx.send(Group::All, Message::Certificate(proof));
            }
            Phase::Ack if count >= QUORUM => self.decide(proof, fx),
            _ => (),
        }
    }

    fn on_certificate(&mut self, from: NodeId, certificate: Proof, fx: &mut impl Effects<Self>) {
        if certificate.proposal.view == self.view && certificate.is_valid(Phase::Vote, QUORUM) {
            let ack = Proof::sign(fx.me(), Phase::Ack, certificate.proposal.clone());
            self.certificate = Some(certificate);
            fx.send(from, Message::Ack(ack));
        }
    }

    fn on_decided(&mut self, proof: Proof, fx: &mut impl Effects<Self>) {
        let is_fast = proof.is_valid(Phase::Vote, self.settings.fast_quorum());
        if is_fast || proof.is_valid(Phase::Ack, QUORUM) {
            self.decide(proof, fx);
        }
    }

    fn decide(&mut self, proof: Proof, fx: &mut impl Effects<Self>) {
        self.is_decided = true;
        fx.disarm(Timeout);
        fx.indicate(Decide(proof.proposal.value.clone()));
        fx.send(Group::Others, Message::Decided(proof));
    }

    fn change_view(&mut self, view: u32, fx: &mut impl Effects<Self>) {
        self.view = view;
        let report = Report::sign(fx.me(), view, self.vote.clone(), self.certificate.clone());
        fx.mark("view_change");
        fx.disarm(Timeout);
        fx.send(Group::All, Message::ViewChange(report));
    }

    fn on_view_change(&mut self, from: NodeId, report: Report, fx: &mut impl Effects<Self>) {
        let is_stale = self.reports.get(&from).is_some_and(|it| it.view >= report.view);
        if is_stale || report.signer != from || !report.is_valid() {
            return;
        }
        self.reports.insert(from, report);
        if let Some(view) = self.view_to_join() {
            return self.change_view(view, fx);
        }
        // The timer waits for a quorum, so that a lone replica does not run ahead of the others.
        if self.replicas_in_or_after(self.view) >= QUORUM {
            fx.arm(Timeout, self.settings.timeout);
        }
        if fx.me() == primary(self.view) && self.last_started_view < self.view {
            self.try_start_view(fx);
        }
    }

    /// Returns the number of replicas that have reported `view` or a later one.
    fn replicas_in_or_after(&self, view: u32) -> usize {
        self.reports.values().filter(|it| it.view >= view).count()
    }

    /// Returns the highest later view that at least one correct replica has reached.
    fn view_to_join(&self) -> Option<u32> {
        let later_views = self.reports.values().map(|it| it.view).filter(|it| *it > self.view);
        later_views.filter(|it| self.replicas_in_or_after(*it) > MAX_FAULTY as usize).max()
    }

    /// Orders a value in the current view, if a quorum has reported for it.
    fn try_start_view(&mut self, fx: &mut impl Effects<Self>) {
        let current = self.reports.values().filter(|it| it.view == self.view);
        let reports: Vec<Report> = current.take(QUORUM).cloned().collect();
        if reports.len() < QUORUM {
            return;
        }
        self.last_started_view = self.view;
        if let Some(value) = required_value(&reports).or(self.input.as_ref()) {
            let proposal = Proposal { view: self.view, value: value.clone() };
            fx.send(Group::All, Message::Order(proposal, reports));
        }
    }
}
