//! A state machine that uses the operating system's entropy and clocks.

#![expect(clippy::disallowed_types, reason = "these are the types that the interposer virtualizes")]

use std::collections::HashSet;
use std::time::Instant;

use engine::sim::{BootState, InstanceConfig};
use kernel::time::SimTime;
use run::{RunOptions, Verdict, playback, real_time_runner, run};
use stormglass::adapter::{Context, StateMachine, host};
use stormglass::consensus::{Consensus, Decide, Uniform};
use stormglass::prelude::*;

use crate::{lines, parse, simulate};

#[derive(Clone, Debug, Settings)]
struct Plain {}

#[derive(Clone, Debug, Settings)]
struct Interposed {}

/// Sends a hash set on each tick, and reports the elapsed time.
struct Node<S>(Instant, std::marker::PhantomData<S>);

impl<S: ProtocolSpec<Port = Consensus<Text, Uniform>>> StateMachine for Node<S> {
    type Settings = S;
    type Message = HashSet<u8>;
    type Timer = ();

    fn start(_: &S, cx: &Context<Self>) -> Self {
        cx.tick_every(SimDuration::from_millis(10));
        Node(Instant::now(), std::marker::PhantomData)
    }

    fn on_tick(&mut self, cx: &Context<Self>) {
        cx.send(Group::Others, (0..16).collect());
        cx.indicate(Decide(format!("{:?}", self.0.elapsed()).as_str().into()));
    }

    fn on_message(&mut self, _: NodeId, _: HashSet<u8>, _: &Context<Self>) {}
}

impl ProtocolSpec for Plain {
    const INFO: ProtocolInfo = ProtocolInfo::new("Node", "without an interposer");
    type Port = Consensus<Text, Uniform>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        host::<Node<Self>>(self)
    }
}

impl ProtocolSpec for Interposed {
    const INFO: ProtocolInfo = ProtocolInfo::new("Node", "with an interposer");
    type Port = Consensus<Text, Uniform>;
    type Links = FairLoss;

    fn hosting(&self) -> Hosting {
        Hosting::interposed(&libc_interposer::LibcInterposer)
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        host::<Node<Self>>(self)
    }
}

const FIELDS: &str = r#"nodes: 2, protocol: Node, stop: (at: "35ms", when: Never)"#;

#[test]
fn nondeterminism_is_detected_without_the_interposer() {
    let options = RunOptions { check_determinism: true, ..RunOptions::default() };
    assert_eq!(run(&parse::<Plain>(FIELDS).unwrap(), options).verdict, Verdict::Nondeterministic);
}

#[test]
#[cfg_attr(not(all(target_os = "linux", target_env = "gnu")), ignore = "needs glibc")]
fn run_depends_on_the_seed_but_not_on_tracing() {
    let scenario = parse::<Interposed>(&format!("{FIELDS}, trace: Off")).unwrap();
    let traced = simulate::<Interposed>(FIELDS);
    assert_eq!(run(&scenario, RunOptions::default()).fingerprint, traced.fingerprint);
    assert_eq!(playback(&scenario, None).unwrap().fingerprint, traced.fingerprint);
    let reseeded = simulate::<Interposed>(&format!("{FIELDS}, seed: 1"));
    assert_ne!(lines(&reseeded, "send"), lines(&traced, "send"));
    assert_eq!(lines(&traced, "30.000 n0 output"), [r#"30.000 n0 output Decide "30ms""#]);
}

/// A replay does not run the event loop's own code, such as the database.
#[test]
#[cfg_attr(not(all(target_os = "linux", target_env = "gnu")), ignore = "needs glibc")]
fn real_time_outputs_do_not_depend_on_the_event_loop() {
    let scenario = parse::<Interposed>(FIELDS).unwrap();
    let outputs = |hash_sets_per_iteration: usize| {
        let instance = InstanceConfig::all_nodes(2, 7);
        let mut runner = real_time_runner(&scenario, instance, 0);
        runner.start(&[0, 1].map(|id| BootState::initial(NodeId(id)))).unwrap();
        for millis in 0..35 {
            (0..hash_sets_per_iteration).for_each(|_| drop(HashSet::from([0])));
            runner.advance(SimTime::from_nanos(millis * 1_000_000));
        }
        std::mem::take(runner.real_time.outputs())
    };
    assert_eq!(outputs(0).len(), 12);
    assert_eq!(outputs(0), outputs(3));
}
