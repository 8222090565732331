//! Ben-Or's randomized binary consensus: processes that disagree toss coins until they converge on
//! a value.
//!
//! Source: Ben-Or 1983 ("Another advantage of free choice"), protocol A, for crash faults.
//!
//! * Requires reliable links. Provides randomized consensus on a bit.
//! * Cost without failures: 2n(n−1) messages and two message delays per round. One round suffices
//!   if all processes propose the same value.
//! * Fault model: asynchronous, crash-stop, f < n/2. A restarted process has lost its state, so it
//!   no longer participates.
//! * Limitations: if half of the processes have crashed, no process decides. If the thresholds are
//!   lowered so that half of the processes can decide on their own, the two halves can decide
//!   differently.
//!
//! A process without a proposal adopts the first value that it receives. After deciding, a process
//! joins another round only if some other process starts it, so the algorithm eventually becomes
//! quiescent.

use alloc::collections::BTreeMap;
use alloc::format;
use core::fmt;
use core::marker::PhantomData;

use base::MAX_COUNT;
use kernel::prelude::*;
use macros::payload;

use crate::{Bit, Consensus, Decide, Propose, Randomized};

/// Settings for Ben-Or's algorithm. All processes must use the same values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(validate = Self::validate)]
#[marks(
    coin_tossed = "a node saw no majority and flipped a coin",
    consensus_message_rejected = "a node received an unexpected message"
)]
pub struct BenOrSettings {
    /// Number of crashes to tolerate; a node waits for n-f messages. Default: the largest f with
    /// n > 2*f.
    #[setting(name = "f", range = 0..=MAX_COUNT)]
    pub max_faulty: Option<u32>,
    /// Bug to plant in the protocol.
    pub bug: Option<Bug>,
}

impl BenOrSettings {
    /// Returns the number of crashes to tolerate in a cluster of `nodes` nodes.
    #[must_use]
    pub fn max_faulty(&self, nodes: u32) -> u32 {
        self.max_faulty.unwrap_or(nodes.saturating_sub(1) / 2)
    }

    fn validate(&self, reader: &dyn Reader) {
        // A node must wait for at least one message per phase.
        let nodes = reader.nodes();
        if self.max_faulty.is_some_and(|f| f >= nodes) {
            let title = "`f` must be less than the number of nodes";
            let label = format!("the cluster has {nodes} nodes");
            reader.error(ErrorKind::OutOfRange, "f", title, label);
        }
    }
}

/// A deliberate bug, named after the faulty behavior.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(example = "protocol: BenOr(bug: ..)")]
pub enum Bug {
    /// A node counts a majority of the received messages instead of a majority of all nodes.
    UsesMajorityOfReceived,
}

/// A message of Ben-Or's algorithm.
#[payload(Copy)]
pub enum Message {
    /// Phase 1: the sender's current estimate. The paper writes it as (1, r, v).
    Report {
        /// The round number, starting at 1.
        round: u32,
        /// The sender's estimate.
        value: Bit,
    },
    /// Phase 2: the value that a majority reported, if any. The paper writes it as (2, r, v, D) or
    /// (2, r, ?).
    Proposal {
        /// The round number, starting at 1.
        round: u32,
        /// The majority value, or `None` if the sender saw no majority.
        value: Option<Bit>,
    },
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Report { round, value } => write!(f, "Report{{{value} in {round}}}"),
            Message::Proposal { round, value: Some(value) } => {
                write!(f, "Proposal{{{value} in {round}}}")
            }
            Message::Proposal { round, value: None } => write!(f, "Proposal{{? in {round}}}"),
        }
    }
}

/// Maximum number of rounds by which a valid message can be ahead of the receiver. In practice,
/// processes decide in far fewer rounds.
const MAX_ROUNDS_AHEAD: u32 = 10_000;

/// A process in one instance of Ben-Or's algorithm, over links `Q`.
///
/// Marks:
/// * `coin_tossed`: the process chose its next estimate at random.
/// * `consensus_message_rejected`: the process dropped an invalid message.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BenOr<Q> {
    settings: BenOrSettings,
    status: Status,
    /// The number of the current round. While the process is idle, this is the number of the next
    /// round.
    round: u32,
    /// The current estimate. `None` until the process joins its first round.
    estimate: Option<Bit>,
    has_decided: bool,
    /// Values received for the current round and later rounds, by round, phase and sender.
    received: BTreeMap<(u32, Phase), BTreeMap<NodeId, Option<Bit>>>,
    link: PhantomData<fn() -> Q>,
}

/// The two phases of a round.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Phase {
    Reports,
    Proposals,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Status {
    /// Not in a round. The process waits for a proposal, or for another process to start a round.
    Idle,
    /// Waiting for n − f messages of this phase.
    Collecting(Phase),
    /// Restarted after a crash. The process sends nothing, because it could contradict its earlier
    /// messages.
    Crashed,
}

impl<Q> BenOr<Q> {
    /// Creates a process that has no estimate yet.
    #[must_use]
    pub const fn new(settings: BenOrSettings) -> Self {
        BenOr {
            settings,
            status: Status::Idle,
            round: 1,
            estimate: None,
            has_decided: false,
            received: BTreeMap::new(),
            link: PhantomData,
        }
    }
}

impl<Q: AtLeast<Reliable>> Protocol for BenOr<Q> {
    type Offers = Consensus<Bit, Randomized>;
    type Needs = Link<Message, Q>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) if boot.is_recovery() => self.status = Status::Crashed,
            Event::Boot(_) => (),
            _ if self.status == Status::Crashed => (),
            Event::Request(Propose(value)) => {
                if self.estimate.is_none() {
                    self.estimate = Some(value);
                    self.start_round(fx);
                    self.advance(fx);
                }
            }
            Event::Indication(Arrival { from, msg }) => self.on_message(from, msg, fx),
        }
    }
}

impl<Q: AtLeast<Reliable>> BenOr<Q> {
    fn on_message(&mut self, from: NodeId, msg: Message, fx: &mut impl Effects<Self>) {
        let (round, phase, value) = match msg {
            Message::Report { round, value } => (round, Phase::Reports, Some(value)),
            Message::Proposal { round, value } => (round, Phase::Proposals, value),
        };
        let max_round = self.round.saturating_add(MAX_ROUNDS_AHEAD);
        if from.0 >= fx.nodes() || !(1..=max_round).contains(&round) {
            return fx.mark("consensus_message_rejected");
        }
        // Ignore messages from rounds that are already complete.
        if round < self.round {
            return;
        }
        let values = self.received.entry((round, phase)).or_default();
        values.entry(from).or_insert(value);
        if self.status == Status::Idle && phase == Phase::Reports {
            self.estimate = self.estimate.or(value);
            self.start_round(fx);
        }
        self.advance(fx);
    }

    /// Starts a round by broadcasting the current estimate.
    fn start_round(&mut self, fx: &mut impl Effects<Self>) {
        if let Some(value) = self.estimate {
            self.status = Status::Collecting(Phase::Reports);
            let round = self.round;
            fx.send(Group::All, Message::Report { round, value });
        }
    }

    /// Completes each phase for which n − f messages have arrived.
    fn advance(&mut self, fx: &mut impl Effects<Self>) {
        let nodes = fx.nodes();
        let faulty = self.settings.max_faulty(nodes);
        let threshold = nodes.saturating_sub(faulty).max(1) as usize;
        while let Status::Collecting(phase) = self.status {
            let Some(values) = self.received.get(&(self.round, phase)) else {
                return;
            };
            if values.len() < threshold {
                return;
            }
            let count_of = |value| values.values().filter(|values| **values == Some(value)).count();
            let counts = (count_of(Bit::Zero), count_of(Bit::One));
            let (most_common, count) = match counts {
                (zeros, ones) if ones > zeros => (Bit::One, ones),
                (zeros, _) => (Bit::Zero, zeros),
            };
            let majority_base = match self.settings.bug {
                Some(Bug::UsesMajorityOfReceived) => values.len(),
                None => nodes as usize,
            };
            match phase {
                Phase::Reports => {
                    let value = (2 * count > majority_base).then_some(most_common);
                    let round = self.round;
                    self.status = Status::Collecting(Phase::Proposals);
                    fx.send(Group::All, Message::Proposal { round, value });
                }
                Phase::Proposals => {
                    let can_decide = match self.settings.bug {
                        Some(Bug::UsesMajorityOfReceived) => 2 * count > majority_base,
                        None => count > faulty as usize,
                    };
                    self.end_round((count > 0).then_some(most_common), can_decide, fx);
                }
            }
        }
    }

    /// Ends the round. Adopts `proposed` as the next estimate. If `proposed` is `None`, chooses the
    /// estimate by a coin toss. Decides if `can_decide` is set.
    fn end_round(&mut self, proposed: Option<Bit>, can_decide: bool, fx: &mut impl Effects<Self>) {
        let value = proposed.unwrap_or_else(|| {
            fx.mark("coin_tossed");
            match fx.pick("coin", 2) {
                0 => Bit::Zero,
                _ => Bit::One,
            }
        });
        self.estimate = Some(value);
        if can_decide && !self.has_decided {
            self.has_decided = true;
            fx.indicate(Decide(value));
        }
        self.round += 1;
        self.received = self.received.split_off(&(self.round, Phase::Reports));
        // After one process decides, all others decide the same value by the next round. Join that
        // round only if another process has started it.
        self.status = Status::Idle;
        if !self.has_decided || self.received.contains_key(&(self.round, Phase::Reports)) {
            self.start_round(fx);
        }
    }
}

impl ProtocolSpec for BenOrSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "BenOr",
        description: "randomized binary consensus",
        messages: MessageComplexity::Approximate(
            "2*n*(n-1) per round; one round if all proposals are equal",
        ),
        source: "Ben-Or 1983",
        layers: &["BenOr"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = Consensus<Bit, Randomized>;
    type Links = Reliable;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        let majority = FaultTolerance::majority(nodes);
        FaultTolerance { max_faulty: majority.max_faulty.min(self.max_faulty(nodes)), ..majority }
            .into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        BenOr::new(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;
    use kernel::test_harness::TestHarness;

    type Process = BenOr<Reliable>;

    /// Returns process 0 of 3, with f = 1.
    fn new_harness() -> TestHarness<Process> {
        let settings = BenOrSettings { max_faulty: None, bug: None };
        TestHarness::new(BenOr::new(settings))
    }

    fn receive(
        harness: &mut TestHarness<Process>,
        from: u32,
        msg: Message,
    ) -> Vec<Effect<Process>> {
        let from = NodeId(from);
        harness.indication(Arrival { from, msg }).effects()
    }

    fn report(round: u32, value: Bit) -> Message {
        Message::Report { round, value }
    }

    fn proposal(round: u32, value: Option<Bit>) -> Message {
        Message::Proposal { round, value }
    }

    fn broadcast_effect(msg: Message) -> Effect<Process> {
        Effect::Request(Transmit { to: Group::All, msg })
    }

    #[test]
    fn unanimous_proposals_decide_in_first_round() {
        let mut harness = new_harness();
        let first = harness.boot().request(Propose(Bit::One)).effects();
        assert_eq!(first, [broadcast_effect(report(1, Bit::One))]);
        assert_eq!(receive(&mut harness, 0, report(1, Bit::One)), []);
        let second = receive(&mut harness, 2, report(1, Bit::One));
        assert_eq!(second, [broadcast_effect(proposal(1, Some(Bit::One)))]);
        assert_eq!(receive(&mut harness, 0, proposal(1, Some(Bit::One))), []);
        let decided = receive(&mut harness, 2, proposal(1, Some(Bit::One)));
        assert_eq!(decided, [Effect::Indicate(Decide(Bit::One))]);
        // Another process received only one proposal for the value, so it needs another round.
        let next_round_effects = receive(&mut harness, 1, report(2, Bit::One));
        assert_eq!(next_round_effects, [broadcast_effect(report(2, Bit::One))]);
    }

    /// A single `Proposal` message for a value is not enough to decide, but it shows that no
    /// process has decided the other value.
    #[test]
    fn adopts_proposed_value_or_tosses_coin() {
        for (proposed, next) in [(Some(Bit::One), Bit::One), (None, Bit::Zero)] {
            let mut harness = new_harness();
            harness.choices(&[0]).boot().request(Propose(Bit::Zero)).effects();
            receive(&mut harness, 0, report(1, Bit::Zero));
            let proposal_effects = receive(&mut harness, 1, report(1, Bit::One));
            assert_eq!(proposal_effects, [broadcast_effect(proposal(1, None))]);
            receive(&mut harness, 0, proposal(1, None));
            let round_end_effects = receive(&mut harness, 2, proposal(1, proposed));
            assert_eq!(round_end_effects, [broadcast_effect(report(2, next))]);
        }
    }

    #[test]
    fn joins_without_proposal_but_not_after_restart() {
        let mut harness = new_harness();
        let joined = receive(harness.boot(), 1, report(1, Bit::One));
        assert_eq!(joined, [broadcast_effect(report(1, Bit::One))]);
        assert_eq!(harness.request(Propose(Bit::Zero)).effects(), []);
        let disk = ();
        harness.boot_with(Boot { disk, incarnation: 1 });
        assert_eq!(receive(&mut harness, 2, report(1, Bit::One)), []);
    }

    #[test]
    fn drops_invalid_messages() {
        let mut harness = new_harness();
        for (from, round) in [(1, 0), (3, 1), (1, u32::MAX)] {
            assert_eq!(receive(&mut harness, from, report(round, Bit::One)), []);
            assert_eq!(harness.marks(), ["consensus_message_rejected"]);
        }
    }
}
