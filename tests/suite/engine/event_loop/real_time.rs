//! Tests for external requests and restarts in real-time mode.

use std::fmt;

use engine::trace::FaultNumber;
use kernel::prelude::*;
use kernel::random::Delay;
use kernel::time::SimTime;
use serde::{Deserialize, Serialize};

use engine::sim::*;

/// A protocol that persists each request and then acknowledges it with an indication.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PersistAndAck;

#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
struct Note(u8);

impl fmt::Display for Note {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Note{{{}}}", self.0)
    }
}

impl Port for Note {
    type Request = Note;
    type Indication = Note;
}

impl Disk for Note {
    type Write = Note;

    fn apply(&mut self, write: Note) {
        *self = write;
    }
}

impl Protocol for PersistAndAck {
    type Offers = Note;
    type Needs = Net<Note>;
    type Timer = Never;
    type Disk = Note;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Request(note) => {
                fx.persist(note);
                fx.indicate(note);
            }
            Event::Boot(_) | Event::Indication(_) => (),
        }
    }
}

/// A request that arrives while the node is blocked on a disk write is queued and not lost.
#[test]
fn request_is_queued_during_disk_write() {
    let node = NodeId(0);
    let latency = Delay::Fixed(SimDuration::from_millis(5)).sampler();
    let mut setup = Setup::new(1, 1);
    setup.fault_count = 1;
    setup.faults = vec![Fault {
        number: FaultNumber(0),
        target: Target::Node(node),
        effect: FaultEffect::Disk(DiskFault::Slow(
            latency.expect("the delay distribution should be valid"),
        )),
        schedule: Schedule::once(Trigger::Start, FaultDuration::Forever),
    }];
    let mut sim = Sim::real_time(setup, InstanceConfig::all_nodes(1, 1), |_| PersistAndAck);
    sim.start(&[BootState::initial(node)]).unwrap();
    let at = |ms| SimTime::ZERO.after(SimDuration::from_millis(ms));
    for (ms, note) in [(1, 7), (2, 8)] {
        sim.advance(at(ms));
        sim.submit_request(at(ms), node, &[note]).unwrap();
    }
    sim.advance(at(6));
    sim.advance(at(20));
    let [seven, eight] = [vec![7], vec![8]];
    assert_eq!(
        std::mem::take(sim.real_time.outputs()),
        [
            Output::Wrote(node, seven.clone()),
            Output::Indicated(node, seven),
            Output::Wrote(node, eight.clone()),
            Output::Indicated(node, eight),
        ]
    );
    assert!(sim.is_idle());
}

/// After a restart, the remaining time-triggered faults are still injected. Event-triggered faults
/// are not injected again.
#[test]
fn restarted_instance_injects_only_remaining_timed_faults() {
    let node = NodeId(0);
    let millis = SimDuration::from_millis;
    let crash = |number, trigger| Fault::crash(FaultNumber(number), node, trigger);
    let mut setup = Setup::new(1, 1);
    setup.fault_count = 2;
    setup.faults = vec![
        crash(0, Trigger::At(millis(1))),
        crash(0, Trigger::At(millis(9))),
        crash(1, Trigger::AfterWrites(node, 1)),
    ];
    let at = |ms| SimTime::ZERO.after(millis(ms));
    let instance = InstanceConfig {
        start_time: at(5),
        injected_faults: [0, 1].map(FaultNumber).into(),
        ..InstanceConfig::all_nodes(1, 1)
    };
    let mut sim = Sim::real_time(setup, instance, |_| PersistAndAck);
    let second_boot = BootState { incarnation: 1, ..BootState::initial(node) };
    sim.start(&[second_boot]).unwrap();
    sim.advance(at(6));
    sim.submit_request(at(6), node, &[7]).unwrap();
    let [wrote, indicated] = [Output::Wrote(node, vec![7]), Output::Indicated(node, vec![7])];
    assert_eq!(std::mem::take(sim.real_time.outputs()), [wrote, indicated]);
    sim.advance(at(9));
    assert_eq!(std::mem::take(sim.real_time.outputs()), [Output::Crashed(node, FaultNumber(0))]);
}
