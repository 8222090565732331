//! Compares the explorer with stateright on the same models. Both must find the same number of
//! states.

use std::borrow::Cow;
use std::error::Error;
use std::ops::ControlFlow;
use std::process::Command;

use clap::ValueEnum;
use engine::sim::{Bounds, ExplorationEnd, Setup, Sim};
use kernel::invariant::{Invariant, NodeView};
use kernel::prelude::*;
use serde::{Deserialize, Serialize};
use stateright::actor::{Actor, ActorModel, Id, Network, Out};
use stateright::{Checker, Expectation, Model as _};

use crate::measure::{RunStats, Sample, measure};

/// The models, each with the number of nodes and the number of nodes that propose a value.
const MODELS: [Model; 2] = [Model { nodes: 4, proposers: 3 }, Model { nodes: 5, proposers: 2 }];

/// A model checker.
#[derive(Clone, Copy, Debug, ValueEnum)]
pub enum Explorer {
    Stormglass,
    StaterightDfs,
    StaterightBfs,
}

/// Single-decree Paxos with one ballot per proposer. Node `i` proposes the value `i` with ballot
/// `i + 1`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Model {
    nodes: u8,
    proposers: u8,
}

/// An accepted ballot and its value.
type Vote = Option<(u8, u8)>;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Message {
    Prepare,
    Promise(Vote),
    Accept(u8),
    Accepted,
    Decided(u8),
}

impl std::fmt::Display for Message {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{self:?}")
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct State {
    promised: u8,
    vote: Vote,
    /// Bit sets of the acceptors that have responded in each phase.
    promises: u8,
    acceptances: u8,
    highest_vote: Vote,
    proposal: Option<u8>,
    decided: Option<u8>,
}

impl Model {
    /// Handles a message, or the boot if `input` is `None`. Messages to the node itself are handled
    /// immediately.
    fn handle(
        self,
        state: &mut State,
        me: u8,
        input: Option<(u8, Message)>,
        send: &mut dyn FnMut(u8, Message),
    ) {
        let is_quorum = |acceptors: u8| 2 * acceptors.count_ones() > u32::from(self.nodes);
        let (receivers, message) = match input {
            None if me < self.proposers => (0..self.nodes, Message::Prepare),
            Some((from, Message::Prepare)) if from + 1 > state.promised => {
                state.promised = from + 1;
                (from..from + 1, Message::Promise(state.vote))
            }
            Some((from, Message::Promise(vote))) if state.proposal.is_none() => {
                state.promises = state.promises | 1 << from;
                state.highest_vote = state.highest_vote.max(vote);
                if !is_quorum(state.promises) {
                    return;
                }
                let value =
                    *state.proposal.insert(state.highest_vote.map_or(me, |(_, value)| value));
                (0..self.nodes, Message::Accept(value))
            }
            Some((from, Message::Accept(value))) if from + 1 >= state.promised => {
                state.promised = from + 1;
                state.vote = Some((from + 1, value));
                (from..from + 1, Message::Accepted)
            }
            Some((from, Message::Accepted)) if !is_quorum(state.acceptances) => {
                state.acceptances |= 1 << from;
                let Some(value) = state.proposal else {
                    return;
                };
                if !is_quorum(state.acceptances) {
                    return;
                }
                (0..self.nodes, Message::Decided(value))
            }
            Some((_, Message::Decided(value))) => return state.decided = Some(value),
            _ => return,
        };
        for to in receivers {
            if to == me {
                self.handle(state, me, Some((me, message)), send)
            } else {
                send(to, message)
            }
        }
    }
}

fn agree(mut decided: impl Iterator<Item = u8>) -> bool {
    decided.next().is_none_or(|first| decided.all(|value| value == first))
}

/// The model as a Stormglass protocol.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Paxos(Model, State);

impl Protocol for Paxos {
    type Offers = Silent;
    type Needs = Net<Message>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let input = match event {
            Event::Indication(Arrival { from, msg }) => Some((from.0 as u8, msg)),
            _ => None,
        };
        let me = fx.me().0 as u8;
        self.0
            .handle(&mut self.1, me, input, &mut |to, message| fx.send(NodeId(to.into()), message));
    }

    fn invariants() -> Vec<Invariant> {
        let rule = |nodes: &[NodeView<'_, Self>]| {
            let decisions = nodes.iter().filter_map(|node| node.state()?.1.decided);
            if agree(decisions) { Ok(()) } else { Err("different decisions".to_owned()) }
        };
        vec![Invariant::global::<Self>("agreement", "No two nodes decide differently.", rule)]
    }
}

impl Actor for Model {
    type Msg = Message;
    type State = State;
    type Timer = ();
    type Random = ();
    type Storage = ();

    fn on_start(&self, id: Id, _: &Option<()>, out: &mut Out<Self>) -> State {
        let mut state = State::default();
        self.handle(&mut state, usize::from(id) as u8, None, &mut |to, message| {
            out.send(usize::from(to).into(), message)
        });
        state
    }

    fn on_msg(
        &self,
        id: Id,
        state: &mut Cow<'_, State>,
        from: Id,
        message: Message,
        out: &mut Out<Self>,
    ) {
        let mut next = **state;
        let input = Some((usize::from(from) as u8, message));
        self.handle(&mut next, usize::from(id) as u8, input, &mut |to, message| {
            out.send(usize::from(to).into(), message)
        });
        // If the state stays borrowed, stateright leaves the message in flight, as our reduction
        // does.
        if next != **state {
            *state.to_mut() = next;
        }
    }
}

/// Explores a model on one thread and returns the number of states.
fn count_states(explorer: Explorer, model: Model) -> u64 {
    let checker = || {
        ActorModel::new((), ())
            .actors((0..model.nodes).map(|_| model))
            .init_network(Network::new_unordered_nonduplicating([]))
            .property(Expectation::Always, "agreement", |_, state| {
                agree(state.actor_states.iter().filter_map(|it| it.decided))
            })
            .checker()
            .threads(1)
    };
    fn finish(checker: impl Checker<ActorModel<Model>>) -> u64 {
        let checker = checker.join();
        assert!(checker.discoveries().is_empty());
        checker.unique_state_count() as u64
    }
    match explorer {
        Explorer::StaterightDfs => finish(checker().spawn_dfs()),
        Explorer::StaterightBfs => finish(checker().spawn_bfs()),
        Explorer::Stormglass => {
            let mut sim =
                Sim::new(Setup::new(model.nodes.into(), 0), |_| Paxos(model, State::default()));
            sim.watch_invariant("agreement");
            let exploration = sim.explore(Bounds::default(), &mut |_| ControlFlow::Continue(()));
            let exploration = exploration.expect("the model should be supported");
            assert_eq!(exploration.end, ExplorationEnd::Complete);
            exploration.progress.states
        }
    }
}

/// Takes one measurement. The sample counts states instead of deliveries.
pub fn child(explorer: Explorer, model: usize) -> Sample {
    let run = |()| RunStats {
        deliveries: count_states(explorer, MODELS[model]),
        pending_max: 0,
        fingerprint: 0,
    };
    measure(|| (), run)
}

/// Measures each explorer on each model in a new process, and prints a table.
pub fn compare() -> Result<(), Box<dyn Error>> {
    println!(
        "| Model | Explorer | States | States per CPU second | Time relative to Stormglass | Bytes \
         per state |"
    );
    println!("| --- | --- | --: | --: | --: | --: |");
    for (index, Model { nodes, proposers }) in MODELS.into_iter().enumerate() {
        let mut ours = None;
        for explorer in Explorer::value_variants().iter().filter_map(Explorer::to_possible_value) {
            let name = explorer.get_name();
            let output = Command::new(std::env::current_exe()?)
                .args(["explore-child", name, &index.to_string()])
                .output()?;
            let sample: Sample = serde_json::from_slice(&output.stdout)?;
            let states = sample.deliveries;
            let seconds = sample.run_ns as f64 / 1e9;
            let (our_states, our_seconds) = *ours.get_or_insert((states, seconds));
            if states != our_states {
                return Err(format!("{name} found {states} states instead of {our_states}").into());
            }
            let speed = states as f64 / seconds;
            let bytes = (sample.bytes_peak - sample.bytes_start) / states;
            let ratio = seconds / our_seconds;
            println!(
                "| Paxos, {nodes} nodes, {proposers} proposers | {name} | {states} | {speed:.0} | \
                 {ratio:.1} | {bytes} |"
            );
        }
    }
    Ok(())
}
