//! Conformance tests: tiny protocols that check the execution semantics required of every driver.

use std::fmt;

use engine::sim::{
    Fault, FaultDuration, Interarrival, Job, Limits, Repeat, Setup, Sim, StopReason, Trigger,
};
use engine::trace::{FaultNumber, Recorder, TraceEventKind, text};
use kernel::prelude::*;
use kernel::random::{Delay, Sampler};
use macros::payload;
use serde::{Deserialize, Serialize};

/// A scripted process that performs the requested actions and reports its events.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ScriptedProcess;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ScriptPort;

impl Port for ScriptPort {
    type Request = Script;
    type Indication = Output;
}

/// The actions that a scripted process performs, in order.
#[payload]
#[display("{} steps", _0.len())]
struct Script(Vec<Step>);

#[payload(Copy)]
enum Step {
    Indicate(u8),
    Send(u8, Group),
    Arm(char, SimDuration),
    Disarm(char),
    Write(u8),
}

#[payload(Copy)]
struct Output(u8);

impl fmt::Display for Output {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

impl Protocol for ScriptedProcess {
    type Offers = ScriptPort;
    type Needs = Net<u8>;
    type Timer = char;
    type Disk = TestDisk;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(Script(steps)) => {
                for step in steps {
                    match step {
                        Step::Indicate(value) => fx.indicate(Output(value)),
                        Step::Send(value, to) => fx.send(to, value),
                        Step::Arm(tag, duration) => fx.arm(tag, duration),
                        Step::Disarm(tag) => fx.disarm(tag),
                        Step::Write(value) => fx.persist(value),
                    }
                }
            }
            Event::Indication(Arrival { msg, .. }) => fx.indicate(Output(msg)),
            Event::Timer(tag) => fx.indicate(Output(tag as u8)),
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct TestDisk(Vec<u8>);

impl Disk for TestDisk {
    type Write = u8;
    fn apply(&mut self, write: u8) {
        self.0.push(write);
    }
}

const MS: SimDuration = SimDuration::from_millis(1);

fn scripted_sim(setup: Setup) -> Sim<'static, ScriptedProcess> {
    let mut sim = Sim::new(setup, |_| ScriptedProcess);
    sim.record(
        Recorder::new(true, 1_000)
            .with_faults(vec![engine::trace::FaultName::new("faults[0]", "a crash")]),
    );
    sim
}

/// Returns the trace lines of a run, with whitespace collapsed.
fn run_and_trace_lines(sim: &mut Sim<'static, ScriptedProcess>) -> Vec<String> {
    let trace = sim.run().trace.expect("the run should have recorded a trace");
    let collapse_whitespace = |line: String| line.split_whitespace().collect::<Vec<_>>().join(" ");
    trace
        .events
        .iter()
        .map(|event| collapse_whitespace(text::line(&trace, event).to_string()))
        .collect()
}

fn schedule_script(
    sim: &mut Sim<'static, ScriptedProcess>,
    at: SimDuration,
    node: u32,
    steps: &[Step],
) {
    sim.request(at, NodeId(node), Script(steps.to_vec()));
}

#[test]
fn executes_effects_in_order() {
    let mut sim = scripted_sim(Setup::new(2, 0));
    schedule_script(
        &mut sim,
        MS,
        0,
        &[Step::Indicate(1), Step::Send(2, Group::Others), Step::Write(3), Step::Indicate(4)],
    );
    assert_eq!(
        run_and_trace_lines(&mut sim),
        [
            "1.000 n0 request 4 steps",
            "1.000 n0 output 1",
            "1.000 n0 send #1 -> n1 2",
            "1.000 n0 persist 3",
            "1.000 n0 output 4",
            "2.000 n1 recv #1 <- n0 2 (+1.000)",
            "2.000 n1 output 2",
        ]
    );
}

#[test]
fn arming_a_pending_timer_again_replaces_it() {
    let mut sim = scripted_sim(Setup::new(1, 0));
    let a = Step::Arm('a', SimDuration::from_millis(2));
    let b = Step::Arm('b', MS);
    schedule_script(&mut sim, SimDuration::ZERO, 0, &[Step::Arm('a', MS), a, b, Step::Disarm('b')]);
    assert_eq!(
        run_and_trace_lines(&mut sim),
        [
            "0.000 n0 request 4 steps",
            "0.000 n0 set_timer a for 1ms",
            "0.000 n0 set_timer a for 2ms",
            "0.000 n0 set_timer b for 1ms",
            "0.000 n0 cancel b",
            "2.000 n0 timer a",
            "2.000 n0 output 97",
        ]
    );
}

/// Simultaneous events run in the order in which they were scheduled.
#[test]
fn simultaneous_events_run_in_scheduling_order() {
    let mut sim = scripted_sim(Setup::new(3, 0));
    for (node, value) in [(2, 5), (0, 6), (1, 7)] {
        schedule_script(&mut sim, MS, node, &[Step::Send(value, Group::One(NodeId(0)))]);
    }
    let delivered: Vec<String> =
        run_and_trace_lines(&mut sim).into_iter().filter(|line| line.contains("output")).collect();
    // Node 0 receives its own message immediately. The messages from the other nodes arrive after 1
    // ms, in send order.
    assert_eq!(delivered, ["1.000 n0 output 6", "2.000 n0 output 5", "2.000 n0 output 7"]);
}

/// A crash after k sends interrupts a multicast. In-flight messages survive the crash, but timers
/// do not.
#[test]
fn crash_executes_only_a_prefix_of_the_effects() {
    for copies in 0..=3 {
        let mut setup = Setup::new(4, 0);
        setup.fault_count = 1;
        let trigger = Trigger::AfterSends(NodeId(0), copies);
        setup.faults.push(Fault::crash(FaultNumber(0), NodeId(0), trigger));
        let mut sim = scripted_sim(setup);
        schedule_script(
            &mut sim,
            MS,
            0,
            &[Step::Arm('t', MS), Step::Send(9, Group::Others), Step::Indicate(1)],
        );
        let outcome = sim.run();
        let trace = outcome.trace.expect("the run should have recorded a trace");
        let count = |kind: &str| {
            trace.events.iter().filter(|event| event.kind.name() == kind).count() as u64
        };
        assert_eq!(
            (count("send"), count("recv"), count("crash"), count("timer")),
            (copies, copies, 1, 0)
        );
        // Node 0 never indicates 1, because it crashes during the send that precedes that effect.
        // The other nodes indicate the message that they received.
        assert_eq!(count("output"), copies);
        assert_eq!(outcome.counters.messages, copies);
    }
}

#[test]
fn crash_precedes_simultaneous_requests() {
    let mut setup = Setup::new(2, 0);
    setup.fault_count = 1;
    setup.faults.push(Fault::crash(FaultNumber(0), NodeId(0), Trigger::At(MS)));
    let mut sim = scripted_sim(setup);
    schedule_script(&mut sim, MS, 0, &[Step::Indicate(1)]);
    schedule_script(&mut sim, MS, 1, &[Step::Send(2, Group::One(NodeId(0)))]);
    let outcome = sim.run();
    let counters = &outcome.counters;
    assert_eq!((counters.requests, counters.requests_to_crashed, counters.to_crashed), (1, 1, 1));
}

/// Each event records its cause, and the cause precedes the event.
#[test]
fn every_event_records_its_cause() {
    let mut sim = scripted_sim(Setup::new(3, 0));
    schedule_script(&mut sim, MS, 0, &[Step::Send(1, Group::All), Step::Arm('t', MS)]);
    let trace = sim.run().trace.expect("the run should have recorded a trace");
    for event in &trace.events {
        let cause = trace.get(event.cause);
        match event.kind {
            TraceEventKind::Request(_) => assert_eq!(event.cause, 0),
            TraceEventKind::Recv { msg, .. } => {
                assert!(matches!(
                    cause.expect("a receive should have a cause").kind,
                    TraceEventKind::Send { msg: sent, .. } if sent == msg
                ));
            }
            TraceEventKind::Timer(_) => assert!(matches!(
                cause.expect("a timer event should have a cause").kind,
                TraceEventKind::Arm(..)
            )),
            _ => assert!(cause.expect("the event should have a cause").id < event.id),
        }
    }
}

/// Recording a trace does not affect the run.
#[test]
fn observer_does_not_affect_run() {
    let run = |is_recorded: bool| {
        let mut sim = Sim::new(Setup::new(5, 3), |_| ScriptedProcess);
        if is_recorded {
            sim.record(Recorder::new(true, 3));
        }
        schedule_script(
            &mut sim,
            MS,
            1,
            &[Step::Send(1, Group::All), Step::Arm('t', MS), Step::Write(2)],
        );
        let outcome = sim.run();
        (outcome.fingerprint, outcome.events, outcome.counters)
    };
    assert_eq!(run(true), run(false));
}

/// Each limit (time, events and memory) stops a nonterminating protocol, and the stop reason
/// identifies the limit.
#[test]
fn budgets_stop_nonterminating_run() {
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct Flooder;
    impl Protocol for Flooder {
        type Offers = ScriptPort;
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
        let mut sim = Sim::new(setup, |_| Flooder);
        sim.request(MS, NodeId(0), Script(vec![]));
        let outcome = sim.run();
        (outcome.stop_reason, outcome.events, outcome.end_time.as_nanos())
    };
    let all = Limits {
        awaits_inputs: false,
        event_budget: u64::MAX,
        max_time: SimDuration::from_millis(9),
        stop_when_idle: true,
        max_events: 1_000_000,
        max_memory: 1 << 30,
        horizon: SimDuration::ZERO,
    };
    assert_eq!(run(all), (StopReason::Time, run(all).1, 9_000_000));
    let (stop_reason, events, _) = run(Limits { max_events: 500, ..all });
    assert!(stop_reason == StopReason::Events && (500..510).contains(&events), "{events} events");
    assert_eq!(run(Limits { max_memory: 10_000, ..all }).0, StopReason::Memory);

    /// A zero-duration timer does not advance virtual time, but it does use up the event budget.
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct BusyLoop;
    impl Protocol for BusyLoop {
        type Offers = ScriptPort;
        type Needs = Net<u8>;
        type Timer = char;
        type Disk = ();
        fn on(&mut self, _: Event<Self>, fx: &mut impl Effects<Self>) {
            fx.arm('x', SimDuration::ZERO);
        }
    }
    let mut setup = Setup::new(1, 0);
    setup.limits.max_events = 1_000;
    assert_eq!(Sim::new(setup, |_| BusyLoop).run().stop_reason, StopReason::Events);
}

/// A periodic job issues a request at its start and after each period, but not at its end time.
/// Request numbers are unique.
#[test]
fn periodic_job_end_is_exclusive() {
    let mut sim = scripted_sim(Setup::new(2, 0));
    let repeat = Some(Repeat::periodic(MS, SimDuration::from_millis(4)));
    let nodes = vec![NodeId(1), NodeId(0)];
    let nth_request = |_: &Script, n| {
        Script(vec![Step::Indicate(u8::try_from(n).expect("the value should fit in a u8"))])
    };
    let job = Job {
        at: SimDuration::from_millis(2),
        repeat,
        nodes,
        request: Script(vec![]),
        nth_request,
    };
    sim.add_job(job);
    assert_eq!(
        run_and_trace_lines(&mut sim),
        [
            "2.000 n1 request 0 steps",
            "2.000 n0 request 1 steps",
            "2.000 n0 output 1",
            "3.000 n1 request 1 steps",
            "3.000 n1 output 2",
            "3.000 n0 request 1 steps",
            "3.000 n0 output 3",
        ]
    );
}

/// Each process has its own interarrival times, which other jobs and crashes do not change. A
/// request that is skipped because the process is down still uses up its request number.
#[test]
fn inter_arrival_times_are_independent() {
    let sampler: Sampler = Delay::Exponential {
        mean: SimDuration::from_millis(10),
        min: SimDuration::ZERO,
        max: None,
    }
    .sampler()
    .expect("the delay distribution should be valid");
    let job = |stream, nodes: &[u32]| Job {
        at: SimDuration::ZERO,
        repeat: Some(Repeat {
            interarrival: Interarrival::Random { distribution: sampler.clone(), stream },
            ramp: None,
            until: SimDuration::MAX,
            count: 40,
        }),
        nodes: nodes.iter().copied().map(NodeId).collect(),
        request: Script(vec![Step::Indicate(0)]),
        nth_request: |_, n| {
            Script(vec![Step::Indicate(
                u8::try_from(n).expect("the request number should fit in a u8"),
            )])
        },
    };
    let deliveries = |setup: Setup, jobs: Vec<Job<Script>>| {
        let mut sim = scripted_sim(setup);
        jobs.into_iter().for_each(|job| sim.add_job(job));
        let mut deliveries = run_and_trace_lines(&mut sim);
        deliveries.retain(|line| line.contains("n1 output"));
        deliveries
    };
    let setup = Setup::new(2, 5);
    let alone = deliveries(setup.clone(), vec![job(1, &[1])]);
    let numbers = |deliveries: &[String]| -> Vec<String> {
        let last_word = |line: &String| line.rsplit(' ').next().unwrap_or_default().to_owned();
        deliveries.iter().map(last_word).collect()
    };
    let all: Vec<String> = (0..40).map(|n: u32| n.to_string()).collect();
    assert_eq!(numbers(&alone), all);
    let times =
        |deliveries: &[String]| deliveries.iter().map(|line| line_time(line)).collect::<Vec<f64>>();
    let both = deliveries(setup.clone(), vec![job(2, &[0]), job(1, &[0, 1])]);
    assert_eq!(times(&both), times(&alone));
    assert_ne!(deliveries(setup.clone(), vec![job(2, &[1])]), alone);
    let mut crash =
        Fault::crash(FaultNumber(0), NodeId(1), Trigger::At(SimDuration::from_millis(100)));
    crash.schedule.duration = FaultDuration::For(SimDuration::from_millis(100));
    let mut setup = setup;
    setup.fault_count = 1;
    setup.faults.push(crash);
    let after_crash = deliveries(setup, vec![job(1, &[1])]);
    let is_down = |line: &&String| (100.0..200.0).contains(&line_time(line));
    let missed = alone.iter().filter(is_down).count();
    assert!((1..40).contains(&missed), "{alone:#?}");
    let expected: Vec<String> = alone.into_iter().filter(|line| !is_down(&line)).collect();
    assert_eq!(after_crash, expected);
}

/// Returns the time of a trace line, in milliseconds.
fn line_time(line: &str) -> f64 {
    let first = line.split(' ').next().unwrap_or_default();
    first.parse().expect("a trace line should start with its time")
}
