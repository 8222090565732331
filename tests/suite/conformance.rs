//! Conformance tests: tiny protocols that check the execution semantics required of every driver.

use std::fmt;

use serde::{Deserialize, Serialize};
use sim_core::kernel::prelude::*;
use sim_core::kernel::random::{Delay, Sampler};
use sim_core::sim::{
    Fault, FaultDuration, Interarrival, Job, Limits, Repeat, Setup, Sim, StopReason, Trigger,
};
use sim_core::trace::{Recorder, TraceEventKind, text};

/// A scripted process that performs the requested actions and reports its events.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Puppet;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Strings;

impl Port for Strings {
    type Request = Script;
    type Indication = Said;
}

/// The actions that a scripted process performs, in order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Script(Vec<Move>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Move {
    Say(u8),
    Send(u8, Group),
    Arm(char, SimDuration),
    Disarm(char),
    Write(u8),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Said(u8);

impl fmt::Display for Script {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} moves", self.0.len())
    }
}

impl fmt::Display for Said {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl Protocol for Puppet {
    type Offers = Strings;
    type Needs = Net<u8>;
    type Timer = char;
    type Disk = Shelf;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(Script(moves)) => {
                for each in moves {
                    match each {
                        Move::Say(what) => fx.indicate(Said(what)),
                        Move::Send(what, to) => fx.send(to, what),
                        Move::Arm(tag, span) => fx.arm(tag, span),
                        Move::Disarm(tag) => fx.disarm(tag),
                        Move::Write(what) => fx.persist(what),
                    }
                }
            }
            Event::Indication(Arrival { msg, .. }) => fx.indicate(Said(msg)),
            Event::Timer(tag) => fx.indicate(Said(tag as u8)),
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Shelf(Vec<u8>);

impl Disk for Shelf {
    type Write = u8;
    fn apply(&mut self, write: u8) {
        self.0.push(write);
    }
}

const MS: SimDuration = SimDuration::from_millis(1);

fn puppets(setup: Setup) -> Sim<'static, Puppet> {
    let mut sim = Sim::new(setup, |_| Puppet);
    sim.record(Recorder::new(true, 1_000).with_faults(vec!["faults[0]: a crash".to_owned()]));
    sim
}

/// Returns the trace lines of a run, with whitespace collapsed.
fn story(sim: &mut Sim<'static, Puppet>) -> Vec<String> {
    let trace = sim.run().trace.expect("it was recorded");
    let squeeze = |line: String| line.split_whitespace().collect::<Vec<_>>().join(" ");
    trace
        .records
        .iter()
        .map(|record| squeeze(text::line(&trace, record).to_string()))
        .collect()
}

fn tell(sim: &mut Sim<'static, Puppet>, at: SimDuration, node: u32, moves: &[Move]) {
    sim.request(at, NodeId(node), Script(moves.to_vec()));
}

#[test]
fn executes_effects_in_order() {
    let mut sim = puppets(Setup::new(2, 0));
    tell(
        &mut sim,
        MS,
        0,
        &[
            Move::Say(1),
            Move::Send(2, Group::Others),
            Move::Write(3),
            Move::Say(4),
        ],
    );
    assert_eq!(
        story(&mut sim),
        [
            "1.000 n0 request 4 moves",
            "1.000 n0 deliver 1",
            "1.000 n0 send #1 -> n1 2",
            "1.000 n0 persist 3",
            "1.000 n0 deliver 4",
            "2.000 n1 recv #1 <- n0 2 (+1.000)",
            "2.000 n1 deliver 2",
        ]
    );
}

#[test]
fn arming_a_pending_timer_again_replaces_it() {
    let mut sim = puppets(Setup::new(1, 0));
    let (a, b) = (
        Move::Arm('a', SimDuration::from_millis(2)),
        Move::Arm('b', MS),
    );
    tell(
        &mut sim,
        SimDuration::ZERO,
        0,
        &[Move::Arm('a', MS), a, b, Move::Disarm('b')],
    );
    assert_eq!(
        story(&mut sim),
        [
            "0.000 n0 request 4 moves",
            "0.000 n0 arm a for 1ms",
            "0.000 n0 arm a for 2ms",
            "0.000 n0 arm b for 1ms",
            "0.000 n0 disarm b",
            "2.000 n0 timer a",
            "2.000 n0 deliver 97",
        ]
    );
}

/// Simultaneous events run in the order in which they were scheduled.
#[test]
fn simultaneous_events_run_in_scheduling_order() {
    let mut sim = puppets(Setup::new(3, 0));
    for (node, what) in [(2, 5), (0, 6), (1, 7)] {
        tell(
            &mut sim,
            MS,
            node,
            &[Move::Send(what, Group::One(NodeId(0)))],
        );
    }
    let delivered: Vec<String> = story(&mut sim)
        .into_iter()
        .filter(|line| line.contains("deliver"))
        .collect();
    // Node 0 receives its own message immediately. The others receive it after 1 ms, in send order.
    assert_eq!(
        delivered,
        [
            "1.000 n0 deliver 6",
            "2.000 n0 deliver 5",
            "2.000 n0 deliver 7"
        ]
    );
}

/// A crash after k sends interrupts a multicast. In-flight messages survive the crash, but timers do not.
#[test]
fn a_crash_keeps_exactly_the_prefix() {
    for copies in 0..=3 {
        let mut setup = Setup::new(4, 0);
        setup.counted_faults = 1;
        let trigger = Trigger::AfterSends(NodeId(0), copies);
        setup.faults.push(Fault::crash(0, NodeId(0), trigger));
        let mut sim = puppets(setup);
        tell(
            &mut sim,
            MS,
            0,
            &[
                Move::Arm('t', MS),
                Move::Send(9, Group::Others),
                Move::Say(1),
            ],
        );
        let outcome = sim.run();
        let trace = outcome.trace.expect("it was recorded");
        let count = |kind: &str| {
            trace
                .records
                .iter()
                .filter(|record| record.what.kind() == kind)
                .count() as u64
        };
        assert_eq!(
            (count("send"), count("recv"), count("crash"), count("timer")),
            (copies, copies, 1, 0)
        );
        // Node 0 never indicates 1, because that effect follows the send at which it crashed. The others indicate what
        // they received.
        assert_eq!(count("deliver"), copies);
        assert_eq!(outcome.counters.messages, copies);
    }
}

#[test]
fn crash_precedes_simultaneous_requests() {
    let mut setup = Setup::new(2, 0);
    setup.counted_faults = 1;
    setup
        .faults
        .push(Fault::crash(0, NodeId(0), Trigger::At(MS)));
    let mut sim = puppets(setup);
    tell(&mut sim, MS, 0, &[Move::Say(1)]);
    tell(&mut sim, MS, 1, &[Move::Send(2, Group::One(NodeId(0)))]);
    let outcome = sim.run();
    let counters = &outcome.counters;
    assert_eq!(
        (
            counters.requests,
            counters.requests_to_crashed,
            counters.to_crashed
        ),
        (1, 1, 1)
    );
}

/// Each event records its cause, and the cause precedes the event.
#[test]
fn every_event_names_its_cause() {
    let mut sim = puppets(Setup::new(3, 0));
    tell(
        &mut sim,
        MS,
        0,
        &[Move::Send(1, Group::All), Move::Arm('t', MS)],
    );
    let trace = sim.run().trace.expect("it was recorded");
    for record in &trace.records {
        let cause = trace.get(record.cause);
        match record.what {
            TraceEventKind::Request(_) => assert_eq!(record.cause, 0),
            TraceEventKind::Recv { msg, .. } => {
                assert!(
                    matches!(cause.expect("a cause").what, TraceEventKind::Send { msg: sent, .. } if sent == msg)
                );
            }
            TraceEventKind::Timer(_) => assert!(matches!(
                cause.expect("a cause").what,
                TraceEventKind::Arm(..)
            )),
            _ => assert!(cause.expect("a cause").id < record.id),
        }
    }
}

/// An observer does not affect the run.
#[test]
fn observer_does_not_affect_run() {
    let run = |watch: bool| {
        let mut sim = Sim::new(Setup::new(5, 3), |_| Puppet);
        if watch {
            sim.record(Recorder::new(true, 3));
        }
        tell(
            &mut sim,
            MS,
            1,
            &[
                Move::Send(1, Group::All),
                Move::Arm('t', MS),
                Move::Write(2),
            ],
        );
        let outcome = sim.run();
        (outcome.fingerprint, outcome.events, outcome.counters)
    };
    assert_eq!(run(true), run(false));
}

/// Each budget stops a nonterminating protocol, and the outcome identifies the budget.
#[test]
fn budgets_stop_nonterminating_run() {
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct Storm;
    impl Protocol for Storm {
        type Offers = Strings;
        type Needs = Net<u8>;
        type Timer = Never;
        type Disk = ();
        fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
            if matches!(event, Event::Request(_) | Event::Indication(_)) {
                fx.send(Group::Others, 0);
            }
        }
    }
    let run = |limits: Limits| {
        let mut setup = Setup::new(4, 0);
        setup.limits = limits;
        let mut sim = Sim::new(setup, |_| Storm);
        sim.request(MS, NodeId(0), Script(vec![]));
        let outcome = sim.run();
        (outcome.stop_reason, outcome.events, outcome.at.as_nanos())
    };
    let all = Limits {
        max_time: SimDuration::from_millis(9),
        stop_when_quiescent: true,
        max_events: 1_000_000,
        max_memory: 1 << 30,
    };
    assert_eq!(run(all), (StopReason::Time, run(all).1, 9_000_000));
    let (ended, events, _) = run(Limits {
        max_events: 500,
        ..all
    });
    assert!(
        ended == StopReason::Events && (500..510).contains(&events),
        "{events} events"
    );
    assert_eq!(
        run(Limits {
            max_memory: 10_000,
            ..all
        })
        .0,
        StopReason::Memory
    );

    /// A zero-duration timer does not advance virtual time, but it does use up the event budget.
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct Spin;
    impl Protocol for Spin {
        type Offers = Strings;
        type Needs = Net<u8>;
        type Timer = char;
        type Disk = ();
        fn on(&mut self, _: Event<Self>, fx: &mut impl Effects<Self>) {
            fx.arm('x', SimDuration::ZERO);
        }
    }
    let mut setup = Setup::new(1, 0);
    setup.limits.max_events = 1_000;
    assert_eq!(
        Sim::new(setup, |_| Spin).run().stop_reason,
        StopReason::Events
    );
}

/// A periodic job issues a request at its start and after each period, but not at its end time. Request numbers are
/// unique.
#[test]
fn periodic_job_end_is_exclusive() {
    let mut sim = puppets(Setup::new(2, 0));
    let repeat = Some(Repeat::periodic(MS, SimDuration::from_millis(4)));
    let nodes = vec![NodeId(1), NodeId(0)];
    let nth_request = |_: &Script, n| Script(vec![Move::Say(u8::try_from(n).expect("small"))]);
    let job = Job {
        at: SimDuration::from_millis(2),
        repeat,
        nodes,
        request: Script(vec![]),
        nth_request,
    };
    sim.add_job(job);
    assert_eq!(
        story(&mut sim),
        [
            "2.000 n1 request 0 moves",
            "2.000 n0 request 1 moves",
            "2.000 n0 deliver 1",
            "3.000 n1 request 1 moves",
            "3.000 n1 deliver 2",
            "3.000 n0 request 1 moves",
            "3.000 n0 deliver 3",
        ]
    );
}

/// Each process has its own inter-arrival times, which other jobs and crashes do not change. Requests that a process
/// misses still consume their numbers.
#[test]
fn inter_arrival_times_are_independent() {
    let law: Sampler = Delay::Exponential {
        mean: SimDuration::from_millis(10),
        min: SimDuration::ZERO,
        max: None,
    }
    .sampler()
    .expect("a law");
    let job = |stream, nodes: &[u32]| Job {
        at: SimDuration::ZERO,
        repeat: Some(Repeat {
            every: Interarrival::Random {
                distribution: law.clone(),
                stream,
            },
            ramp: None,
            until: SimDuration::MAX,
            count: 40,
        }),
        nodes: nodes.iter().copied().map(NodeId).collect(),
        request: Script(vec![Move::Say(0)]),
        nth_request: |_, n| Script(vec![Move::Say(u8::try_from(n).expect("below 40"))]),
    };
    let said = |setup: Setup, jobs: Vec<Job<Script>>| {
        let mut sim = puppets(setup);
        jobs.into_iter().for_each(|job| sim.add_job(job));
        let mut said = story(&mut sim);
        said.retain(|line| line.contains("n1 deliver"));
        said
    };
    let setup = Setup::new(2, 5);
    let alone = said(setup.clone(), vec![job(1, &[1])]);
    let numbers = |said: &[String]| -> Vec<String> {
        let word = |line: &String| line.rsplit(' ').next().unwrap_or_default().to_owned();
        said.iter().map(word).collect()
    };
    let all: Vec<String> = (0..40).map(|n: u32| n.to_string()).collect();
    assert_eq!(numbers(&alone), all);
    let times = |said: &[String]| said.iter().map(|line| time(line)).collect::<Vec<f64>>();
    let both = said(setup.clone(), vec![job(2, &[0]), job(1, &[0, 1])]);
    assert_eq!(times(&both), times(&alone));
    assert_ne!(said(setup.clone(), vec![job(2, &[1])]), alone);
    let down = Fault {
        duration: FaultDuration::For(SimDuration::from_millis(100)),
        ..Fault::crash(0, NodeId(1), Trigger::At(SimDuration::from_millis(100)))
    };
    let mut setup = setup;
    setup.counted_faults = 1;
    setup.faults.push(down);
    let rest = said(setup, vec![job(1, &[1])]);
    let is_down = |line: &&String| (100.0..200.0).contains(&time(line));
    let missed = alone.iter().filter(is_down).count();
    assert!((1..40).contains(&missed), "{alone:#?}");
    let up: Vec<String> = alone.into_iter().filter(|line| !is_down(&line)).collect();
    assert_eq!(rest, up);
}

/// Time of the event, in ms.
fn time(line: &str) -> f64 {
    let first = line.split(' ').next().unwrap_or_default();
    first.parse().expect("a line begins with its time")
}
