//! Tests the effect of each fault on processes and messages, using the output of a scripted node.

mod clocks;
mod interactions;
mod membership;
mod network;
mod processes;
mod schedules;
mod upgrades;

use std::fmt;

use engine::sim::{
    Fault, FaultDuration, FaultEffect, NodeBitSet, Schedule, Setup, Sim, SimOutcome, Target,
    Trigger,
};
use engine::trace::{FaultNumber, Recorder, text};
use kernel::prelude::*;
use macros::payload;
use serde::{Deserialize, Serialize};

/// A scripted node that executes requests and reports every event. Its state is lost in a crash
/// unless it is persisted.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ScriptedProcess {
    request_count: u32,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ScriptPort;

impl Port for ScriptPort {
    type Request = Command;
    type Indication = Output;
}

#[payload(Copy)]
enum Command {
    /// Reports the wall clock and the monotonic clock, in milliseconds.
    ReadClocks,
    /// Sends a number.
    Send(u8, Group),
    /// Persists a number, reports the write, and sends the number to process 0.
    Write(u8),
    /// Sets a timer.
    Arm(SimDuration),
    /// Reports the number of requests in this incarnation and emits a mark.
    Count,
}

#[payload]
struct Output(String);

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

impl fmt::Display for Output {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The message that scripted nodes exchange.
#[payload(Copy)]
#[display("Data{{{_0}}}")]
struct Data(u8);

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct TestDisk(Vec<u8>);

impl Disk for TestDisk {
    type Write = u8;
    fn apply(&mut self, write: u8) {
        self.0.push(write);
    }
}

impl Protocol for ScriptedProcess {
    type Offers = ScriptPort;
    type Needs = Net<Data>;
    type Timer = char;
    type Disk = TestDisk;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) if boot.is_recovery() => {
                fx.indicate(Output(format!(
                    "incarnation {} with {:?}",
                    boot.incarnation + 1,
                    boot.disk.0
                )));
            }
            Event::Boot(_) => (),
            Event::Request(input) => {
                self.request_count += 1;
                match input {
                    Command::ReadClocks => {
                        let wall = fx.now();
                        let monotonic = fx.monotonic();
                        let ms = |time: LocalTime| time.as_nanos() / 1_000_000;
                        fx.indicate(Output(format!("{}/{}", ms(wall), ms(monotonic))));
                    }
                    Command::Send(value, receivers) => fx.send(receivers, Data(value)),
                    Command::Write(value) => {
                        fx.persist(value);
                        fx.indicate(Output(format!("wrote {value}")));
                        fx.send(NodeId(0), Data(value));
                    }
                    Command::Arm(duration) => fx.arm('t', duration),
                    Command::Count => {
                        fx.indicate(Output(format!("count {}", self.request_count)));
                        fx.mark("counted");
                    }
                }
            }
            Event::Indication(Arrival { from, msg }) => {
                fx.indicate(Output(format!("{} from {from}", msg.0)));
            }
            Event::Timer(_) => fx.indicate(Output("timer fired".to_owned())),
        }
    }

    fn leave(&mut self, fx: &mut impl Effects<Self>) {
        fx.send(NodeId(0), Data(99));
        fx.indicate(Output("leaving".to_owned()));
    }
}

const fn ms(n: u64) -> SimDuration {
    SimDuration::from_millis(n)
}

fn node_set(list: &[u32]) -> NodeBitSet {
    list.iter().copied().map(NodeId).collect()
}

/// Returns a fault of process 1, or of the network if it is a partition.
fn fault(trigger: Trigger, effect: FaultEffect, duration: FaultDuration) -> Fault {
    let target = match effect {
        FaultEffect::Partition(_) => Target::Network,
        _ => Target::Node(NodeId(1)),
    };
    Fault { number: FaultNumber(0), target, effect, schedule: Schedule::once(trigger, duration) }
}

/// Returns a fault that crashes process 1.
fn crash(trigger: Trigger, duration: FaultDuration, disk_lost: bool) -> Fault {
    fault(trigger, FaultEffect::crash(disk_lost), duration)
}

/// Runs scripted nodes with requests at the given times, in milliseconds. Returns their output as
/// `time node text` lines, and the outcome.
fn run(
    mut setup: Setup,
    faults: Vec<Fault>,
    requests: &[(u64, u32, Command)],
) -> (Vec<String>, SimOutcome) {
    setup.fault_count = setup.fault_count.max(4);
    setup.faults = faults;
    let mut sim = Sim::new(setup, |_| ScriptedProcess { request_count: 0 });
    sim.record(
        Recorder::new(true, 10_000)
            .with_faults(vec![engine::trace::FaultName::new("faults[0]", "a fault")]),
    );
    for (at, node, command) in requests {
        sim.request(ms(*at), NodeId(*node), *command);
    }
    let outcome = sim.run();
    let trace = outcome.trace.as_ref().expect("the run should have recorded a trace");
    let output = trace.events.iter().filter(|event| event.kind.name() == "output");
    let collapse_whitespace = |line: String| line.split_whitespace().collect::<Vec<_>>().join(" ");
    let output = output
        .map(|event| {
            collapse_whitespace(text::line(trace, event).to_string()).replace("output ", "")
        })
        .collect();
    (output, outcome)
}

fn unicast(node: u32) -> Group {
    Group::One(NodeId(node))
}
