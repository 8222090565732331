//! Searches the model with a default `check`.

use search::search;
use stormglass::consensus::{Consensus, Decide, Propose, Uniform};
use stormglass::prelude::*;

use crate::common::Case;
use crate::paxos::{Bug, Host, Message, Paxos, Stable};

const SCENARIO: &str = "benches/time_to_bug/paxos.ron";

/// The protocol's settings in a scenario.
#[derive(Clone, Debug, Settings)]
pub struct Options {
    /// The planted bug.
    bug: Option<Bug>,
}

#[payload(Copy)]
pub struct Retry;

#[defaults]
impl Node for Paxos {
    const INFO: ProtocolInfo = ProtocolInfo::new("SharedPaxos", "single-decree Paxos");
    type Message = Message;
    type Links = FairLoss;
    type Port = Consensus<Text, Uniform>;
    type Timer = Retry;
    type Disk = Persisted<Stable>;
    type Settings = Options;

    fn start(Persisted(stable): Persisted<Stable>, _cx: &Context<Self>) -> Self {
        Paxos::recover(stable)
    }

    fn on_request(&mut self, Propose(text): Propose<Text>, mut cx: &Context<Self>) {
        let value = text.as_str().parse().expect("a value should be one character");
        self.propose(value, &mut cx);
    }

    fn on_timer(&mut self, Retry: Retry, mut cx: &Context<Self>) {
        self.open_ballot(&mut cx);
    }

    fn on_message(&mut self, from: NodeId, message: Message, mut cx: &Context<Self>) {
        self.receive(from.0, message, &mut cx);
    }

    fn fault_assumptions(_options: &Options, nodes: u32) -> FaultAssumptions {
        FaultTolerance::majority(nodes).into()
    }
}

impl Host for &Context<'_, Paxos> {
    fn id(&self) -> u32 {
        self.me().0
    }

    fn bug(&self) -> Option<Bug> {
        self.settings().bug
    }

    fn send(&mut self, to: u32, message: Message) {
        Context::send(self, NodeId(to), message);
    }

    fn broadcast(&mut self, message: Message) {
        Context::send(self, Group::All, message);
    }

    fn persist(&mut self, stable: Stable) {
        Context::persist(self, stable);
    }

    fn arm_retry(&mut self) {
        let millis = 100 + self.jitter("retry", 100);
        self.arm(Retry, SimDuration::from_millis(millis.into()));
    }

    fn decide(&mut self, value: char) {
        self.indicate(Decide(value.to_string().as_str().into()));
    }
}

/// Reads the scenario, plans its search, and returns whether a run violates agreement.
pub fn finds(bug: Option<Bug>, seed: u64) -> bool {
    let case = Case {
        name: String::new(),
        file: SCENARIO.to_owned(),
        variant: None,
        settings: Vec::from_iter(bug.map(|bug| format!("protocol.bug={bug:?}"))),
    };
    let registry = Registry::new().with::<Paxos>();
    let failures = case.with_plan(&registry, seed, |plan| search(&plan, &()).failures());
    failures.iter().any(|group| group.failure.property == "uniform_agreement")
}
