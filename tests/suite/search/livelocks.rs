//! Compares the explorer's search for livelocks with a naive one, on generated state machines.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use engine::sim::{Bounds, CounterexampleEnd, ExplorationEnd, Interleaving, Setup, Sim};
use kernel::prelude::*;
use kernel::property::{
    CheckResult, Description, Ledger, Liveness, Observation, Source, Unmet, Violation, eventually,
};
use kernel::random::{DrawKey, Purpose};

/// The node that only sends one token. Its crash, unlike that of nodes 0 and 1, excuses nothing.
const OUTSIDER: u32 = 2;
const DEADLINE: SimDuration = SimDuration::from_millis(50);

/// The reaction of node 0 or 1 to a token.
#[derive(Clone, Copy, PartialEq)]
struct Reaction {
    value: u8,
    outputs: bool,
    /// The token for the other node.
    reply: Option<u8>,
}

/// Returns the reactions among which a node chooses. A token disappears only with an output.
fn reactions(seed: u64, node: u32, value: u8, token: u8) -> Vec<Reaction> {
    let draws = DrawKey::new(seed, Purpose::Choice).at(node.into(), (2 * value + token).into());
    let draw = |lane, n| u8::try_from(draws.below(lane, n)).expect("the draw should be small");
    let reaction = |lane| {
        let outputs = draw(lane, 3) == 0;
        let stops = outputs && draw(lane + 1, 4) > 0;
        Reaction { value: draw(lane + 2, 2), outputs, reply: (!stops).then(|| draw(lane + 3, 2)) }
    };
    if draw(0, 6) == 0 { vec![reaction(1), reaction(5)] } else { vec![reaction(1)] }
}

/// A protocol that follows [`reactions`]. A request sends a token to node 1.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Tokens {
    seed: u64,
    value: u8,
}

impl Port for Tokens {
    type Request = u8;
    type Indication = u8;
}

impl Protocol for Tokens {
    type Offers = Tokens;
    type Needs = Net<u8>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Request(token) => fx.send(Group::One(NodeId(1)), token),
            Event::Indication(Arrival { msg, .. }) => {
                let node = fx.me().0;
                let options = reactions(self.seed, node, self.value, msg);
                let is_second = options.len() > 1 && fx.pick("coin", 2) == 1;
                let reaction = options[usize::from(is_second)];
                self.value = reaction.value;
                if reaction.outputs {
                    fx.indicate(0);
                }
                if let Some(token) = reaction.reply {
                    fx.send(Group::One(NodeId(1 - node)), token);
                }
            }
            _ => (),
        }
    }
}

/// The property that some node has an output, unless node 0 or 1 crashes.
#[derive(Clone, Hash)]
struct SomeOutput;

impl Liveness<Tokens> for SomeOutput {
    type Key = ();
    type Data = ();

    fn noun(&self) -> &'static str {
        "output"
    }

    fn start(&mut self, ledger: &mut Ledger<()>) {
        ledger.open((), NodeId(0), Source::Correct(NodeId(1)), ());
    }

    fn observe(
        &mut self,
        ledger: &mut Ledger<()>,
        observation: &Observation<'_, Tokens>,
    ) -> Result<(), Violation> {
        if let Observation::Indicated(..) = observation {
            ledger.meet(&());
        }
        Ok(())
    }

    fn describe(&self, _: Unmet<'_, ()>) -> Description {
        "no node had an output".to_owned().into()
    }
}

fn simulation(seed: u64, mut setup: Setup, within: SimDuration) -> Sim<'static, Tokens> {
    setup.fault_count = 1;
    let mut sim = Sim::new(setup, move |_| Tokens { seed, value: 0 });
    sim.watch(Box::new(eventually::<Tokens, _>(SomeOutput)), within);
    sim.request(SimDuration::from_millis(1), NodeId(0), 0);
    sim.request(SimDuration::from_millis(1), NodeId(OUTSIDER), 1);
    sim
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Finding {
    Proven,
    OpenOnCycle,
    Livelock,
    Quiescence,
}

/// A state of the naive model, in which the obligation is open.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct State {
    values: [u8; 2],
    /// The nodes that have yet to receive their requests, with their tokens.
    requests: Vec<(u32, u8)>,
    /// The sender, the receiver and the token of each message, in ascending order.
    messages: Vec<(u32, u32, u8)>,
    is_outsider_down: bool,
    crashes: u8,
    losses: u8,
    duplicates: u8,
}

impl State {
    fn with_message(mut self, message: (u32, u32, u8)) -> State {
        self.messages.push(message);
        self.messages.sort();
        self
    }

    /// Returns the results of the steps that must eventually occur, and those of the optional
    /// ones. A result is `None` if the step meets the obligation.
    fn steps(&self, seed: u64) -> [Vec<Option<State>>; 2] {
        let mut required = Vec::new();
        let mut optional = Vec::new();
        for index in 0..self.requests.len() {
            let mut next = self.clone();
            let (node, token) = next.requests.remove(index);
            let is_down = node == OUTSIDER && self.is_outsider_down;
            required.push(Some(if is_down { next } else { next.with_message((node, 1, token)) }));
        }
        for (index, &(from, to, token)) in self.messages.iter().enumerate() {
            let deliver = |state: &State| -> Vec<Option<State>> {
                let react = |reaction: Reaction| {
                    let mut next = state.clone();
                    next.values[to as usize] = reaction.value;
                    let token = reaction.reply.filter(|_| !reaction.outputs)?;
                    Some(next.with_message((to, 1 - to, token)))
                };
                reactions(seed, to, self.values[to as usize], token)
                    .into_iter()
                    .map(react)
                    .collect()
            };
            let mut removed = self.clone();
            removed.messages.remove(index);
            if from == OUTSIDER && self.is_outsider_down {
                optional.extend(deliver(&removed));
            } else {
                required.extend(deliver(&removed));
            }
            if self.duplicates > 0 {
                optional.extend(deliver(&State { duplicates: 0, ..self.clone() }));
            }
            if self.losses > 0 {
                optional.push(Some(State { losses: 0, ..removed }));
            }
        }
        if self.crashes > 0 {
            optional.push(Some(State { crashes: 0, is_outsider_down: true, ..self.clone() }));
        }
        [required, optional]
    }
}

/// Returns everything that one or more steps lead to.
fn reachable(
    from: &State,
    steps: impl Fn(&State) -> Vec<Option<State>>,
) -> BTreeSet<Option<State>> {
    let mut found = BTreeSet::new();
    let mut pending = steps(from);
    while let Some(next) = pending.pop() {
        if found.insert(next.clone()) {
            pending.extend(next.iter().flat_map(&steps));
        }
    }
    found
}

/// Examines the future of each state separately.
fn reference(seed: u64, Bounds { crashes, losses, duplicates, .. }: Bounds) -> Finding {
    let initial = State {
        values: [0; 2],
        requests: vec![(0, 0), (OUTSIDER, 1)],
        messages: Vec::new(),
        is_outsider_down: false,
        crashes,
        losses,
        duplicates,
    };
    let states = reachable(&initial, |it| it.steps(seed).concat());
    let required: BTreeMap<&State, _> =
        states.iter().flatten().map(|it| (it, it.steps(seed)[0].clone())).collect();
    let finding = |state: &State| {
        let future = reachable(state, |it| required[it].clone());
        if future.is_empty() {
            Finding::Quiescence
        } else if !future.contains(&None) {
            Finding::Livelock
        } else if future.contains(&Some(state.clone())) {
            Finding::OpenOnCycle
        } else {
            Finding::Proven
        }
    };
    states.iter().flatten().map(finding).max().expect("a request should lead to a state")
}

/// Explores a protocol, and checks that the timed engine reproduces any counterexample.
fn explore(seed: u64, bounds: Bounds) -> Finding {
    let mut sim = simulation(seed, Setup::new(3, 0), SimDuration::MAX);
    let exploration = sim.explore(bounds, &mut |_| ControlFlow::Continue(()));
    let exploration = exploration.expect("the protocol should be explorable");
    let found = match exploration.end {
        ExplorationEnd::Violated(found) => found,
        _ if exploration.coverage[0].is_open_on_cycle => return Finding::OpenOnCycle,
        _ => return Finding::Proven,
    };
    let mut setup = Setup::new(3, 0);
    setup.interleaving = Some(Interleaving { steps: found.steps, ..Interleaving::default() });
    let end = found.end.after(DEADLINE.saturating_mul(2));
    setup.limits.max_time = SimDuration::from_nanos(end.as_nanos());
    let result = &simulation(seed, setup, DEADLINE).run().verdicts[0].result;
    assert!(matches!(result, CheckResult::Violated(_)), "seed {seed}, {bounds:?}: {result:?}");
    match found.ending {
        CounterexampleEnd::Livelock => Finding::Livelock,
        CounterexampleEnd::Quiescence => Finding::Quiescence,
        CounterexampleEnd::Violation => panic!("no step should violate the property"),
    }
}

fn explorer_finds_the_same_livelocks_as_a_naive_search(protocols: u64) {
    let mut counts: BTreeMap<Finding, u64> = BTreeMap::new();
    for seed in 0..protocols {
        for [crashes, losses, duplicates] in [[0, 0, 0], [1, 0, 0], [0, 1, 0], [0, 0, 1], [1, 1, 0]]
        {
            let bounds = Bounds { crashes, losses, duplicates, ..Bounds::default() };
            let finding = explore(seed, bounds);
            assert_eq!(finding, reference(seed, bounds), "seed {seed}, {bounds:?}");
            *counts.entry(finding).or_default() += 1;
        }
    }
    assert!(counts.values().filter(|it| **it >= protocols / 4).count() == 4, "{counts:?}");
}

in_both_tiers!(explorer_finds_the_same_livelocks_as_a_naive_search, 100, 2_000);
