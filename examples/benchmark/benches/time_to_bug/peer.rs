//! Searches the model with stateright's random simulation.

use std::borrow::Cow;
use std::collections::BTreeSet;

use stateright::actor::{Actor, ActorModel, Id, Network, Out, model_timeout};
use stateright::{Checker, Expectation, Model, UniformChooser};

use crate::paxos::{Bug, Host, Message, NODES, Paxos, Stable};

/// The values of the first nodes, as in the scenario.
const WISHES: [char; 2] = ['a', 'b'];

#[derive(Clone)]
struct PaxosActor(Option<Bug>);

/// The disk of a node. It also keeps the decisions, so that the property sees those before a crash.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Storage {
    stable: Stable,
    decisions: BTreeSet<char>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    paxos: Paxos,
    storage: Storage,
}

/// The effects of one handler.
struct Step<'s> {
    bug: Option<Bug>,
    id: Id,
    storage: &'s mut Storage,
    out: &'s mut Out<PaxosActor>,
    /// The messages to the node itself, which it handles at once, as in our walks.
    loopbacks: Vec<Message>,
}

impl Host for Step<'_> {
    fn id(&self) -> u32 {
        usize::from(self.id) as u32
    }

    fn bug(&self) -> Option<Bug> {
        self.bug
    }

    fn send(&mut self, to: u32, message: Message) {
        if to == self.id() {
            self.loopbacks.push(message);
        } else {
            self.out.send(Id::from(to as usize), message);
        }
    }

    fn broadcast(&mut self, message: Message) {
        for to in 0..NODES {
            self.send(to, message.clone());
        }
    }

    fn persist(&mut self, stable: Stable) {
        self.storage.stable = stable;
        self.out.save(self.storage.clone());
    }

    fn arm_retry(&mut self) {
        self.out.set_timer((), model_timeout());
    }

    fn decide(&mut self, value: char) {
        self.storage.decisions.insert(value);
        self.out.save(self.storage.clone());
    }
}

impl PaxosActor {
    fn handle(
        &self,
        id: Id,
        State { paxos, storage }: &mut State,
        out: &mut Out<Self>,
        handler: impl FnOnce(&mut Paxos, &mut Step<'_>),
    ) {
        let mut step = Step { bug: self.0, id, storage, out, loopbacks: Vec::new() };
        handler(paxos, &mut step);
        while let Some(message) = step.loopbacks.pop() {
            paxos.receive(step.id(), message, &mut step);
        }
    }
}

impl Actor for PaxosActor {
    type Msg = Message;
    type State = State;
    type Timer = ();
    type Random = ();
    type Storage = Storage;

    fn on_start(&self, id: Id, saved: &Option<Storage>, out: &mut Out<Self>) -> State {
        let storage = saved.clone().unwrap_or_default();
        let mut state = State { paxos: Paxos::recover(storage.stable), storage };
        if let (None, Some(wish)) = (saved, WISHES.get(usize::from(id))) {
            self.handle(id, &mut state, out, |paxos, step| paxos.propose(*wish, step));
        }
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
        let from = usize::from(from) as u32;
        self.handle(id, state.to_mut(), out, |paxos, step| paxos.receive(from, message, step));
    }

    fn on_timeout(&self, id: Id, state: &mut Cow<'_, State>, (): &(), out: &mut Out<Self>) {
        self.handle(id, state.to_mut(), out, |paxos, step| paxos.open_ballot(step));
    }
}

/// The settings of a simulation.
#[derive(Clone, Copy)]
pub struct Simulation {
    /// The number of steps after which a run ends.
    pub depth: usize,
    /// The number of nodes that can be down at a time.
    pub crashes: usize,
    /// The number of steps of all runs after which the simulation gives up.
    pub steps: usize,
}

impl Simulation {
    /// Returns whether a run violates agreement.
    pub fn finds(self, bug: Option<Bug>, seed: u64) -> bool {
        let model = ActorModel::new((), ())
            .actors((0..NODES).map(|_| PaxosActor(bug)))
            .init_network(Network::new_unordered_nonduplicating([]))
            .max_crashes(self.crashes)
            .property(Expectation::Always, "agreement", |_, system| {
                let states = system.actor_states.iter();
                let mut decisions = states.flat_map(|state| &state.storage.decisions);
                decisions.next().is_none_or(|first| decisions.all(|value| value == first))
            });
        let checker =
            model.checker().threads(1).target_max_depth(self.depth).target_state_count(self.steps);
        // `discovery` would replay the run, which panics if a message was for a node that was down.
        checker.spawn_simulation(seed, UniformChooser).join().state_count() < self.steps
    }
}
