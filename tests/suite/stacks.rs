//! Layer composition: requests go down immediately, indications are queued, timers and disk writes are routed to their
//! layer, and roles are isolated.

use std::fmt;

use serde::{Deserialize, Serialize};
use sim_core::kernel::disk::DiskPair;
use sim_core::kernel::port::Ind;
use sim_core::kernel::prelude::*;
use sim_core::kernel::test_harness::TestHarness;
use sim_core::sim::{Setup, Sim};

/// A port that carries numbers. Its index gives each level of the stack a distinct port type.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Numbers<const HEIGHT: u8>;

impl<const HEIGHT: u8> Port for Numbers<HEIGHT> {
    type Request = u32;
    type Indication = u32;
}

/// A pass-through layer that logs the order of its calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Diary<const ABOVE: u8, const BELOW: u8>(Vec<String>);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct Alarm(u8);

impl fmt::Display for Alarm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "alarm {}", self.0)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Notes(Vec<u32>);

impl Disk for Notes {
    type Write = u32;
    fn apply(&mut self, write: u32) {
        self.0.push(write);
    }
}

impl<const ABOVE: u8, const BELOW: u8> Protocol for Diary<ABOVE, BELOW> {
    type Offers = Numbers<ABOVE>;
    type Needs = Numbers<BELOW>;
    type Timer = Alarm;
    type Disk = Notes;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                self.0.push(format!("boot {:?}", boot.disk.0));
                fx.indicate(1000 + u32::from(ABOVE));
            }
            Event::Request(n) => {
                self.0.push(format!("request {n}"));
                fx.request(n);
                self.0.push(format!("asked {n}"));
                fx.indicate(n);
                fx.arm(Alarm(ABOVE), SimDuration::from_millis(1));
                fx.persist(n);
            }
            Event::Indication(n) => self.0.push(format!("told {n}")),
            Event::Timer(Alarm(n)) => self.0.push(format!("alarm {n}")),
        }
    }
}

type Two = Stack<Diary<2, 1>, Diary<1, 0>>;

fn two() -> Two {
    Diary::default().over(Diary::default())
}

/// Indications from the lower layer are queued until the upper handler returns, so no handler is reentered.
#[test]
fn requests_go_down_at_once_and_indications_wait() {
    let mut rig = TestHarness::new(two());
    rig.request(7);
    assert_eq!(rig.layer.upper.0, ["request 7", "asked 7", "told 7"]);
    assert_eq!(rig.layer.lower.0, ["request 7", "asked 7"]);
    let (millisecond, upper, lower) = (SimDuration::from_millis(1), Either::Left, Either::Right);
    // Both layers share one effect list. The lower layer's effects appear at the point where it was called.
    let effects: [Effect<Two>; 6] = [
        Effect::Request(7),
        Effect::Arm(lower(Alarm(1)), millisecond),
        Effect::Persist(Either::Right(7)),
        Effect::Indicate(7),
        Effect::Arm(upper(Alarm(2)), millisecond),
        Effect::Persist(Either::Left(7)),
    ];
    assert_eq!(rig.effects(), effects);
}

#[test]
fn timers_are_routed_to_their_layer() {
    let mut rig = TestHarness::new(two());
    rig.timer(Either::Right(Alarm(1)))
        .timer(Either::Left(Alarm(2)));
    assert_eq!(
        (&rig.layer.upper.0[..], &rig.layer.lower.0[..]),
        (&["alarm 2".to_owned()][..], &["alarm 1".to_owned()][..])
    );
}

/// Layers boot bottom-up, each with its part of the disk. Indications during boot are queued for the upper layer.
#[test]
fn layers_boot_bottom_up_with_own_disk_state() {
    let mut rig = TestHarness::new(two());
    let disk = DiskPair {
        upper: Notes(vec![2]),
        lower: Notes(vec![1]),
    };
    rig.boot_with(Boot {
        disk,
        incarnation: 1,
    });
    assert_eq!(rig.layer.upper.0, ["boot [2]", "told 1001"]);
    assert_eq!(rig.layer.lower.0, ["boot [1]"]);
}

#[test]
fn writes_are_routed_to_layer_disk_state() {
    let mut disk = DiskPair::<Notes, Notes>::default();
    disk.apply(Either::Left(1));
    disk.apply(Either::Right(2));
    assert_eq!((disk.upper.0, disk.lower.0), (vec![1], vec![2]));
}

/// A client and a server: two roles on one network.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Client;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Server {
    sum: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Call {
    Add(u32),
    Sum(u32),
}

impl fmt::Display for Call {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Call::Add(n) => write!(f, "Add {n}"),
            Call::Sum(n) => write!(f, "Sum {n}"),
        }
    }
}

impl Protocol for Client {
    type Offers = Numbers<1>;
    type Needs = Net<Call>;
    type Timer = Never;
    type Disk = ();
    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Request(n) => fx.send(NodeId(0), Call::Add(n)),
            Event::Indication(Arrival {
                msg: Call::Sum(n), ..
            }) => fx.indicate(n),
            _ => (),
        }
    }
}

impl Protocol for Server {
    type Offers = Silent;
    type Needs = Net<Call>;
    type Timer = Never;
    type Disk = ();
    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        if let Event::Indication(Arrival {
            from,
            msg: Call::Add(n),
        }) = event
        {
            self.sum += n;
            fx.send(from, Call::Sum(self.sum));
        }
    }
}

#[test]
fn two_roles_share_a_network() {
    let mut sim = Sim::new(Setup::new(3, 0), |id| {
        if id == NodeId(0) {
            Either::Left(Server { sum: 0 })
        } else {
            Either::Right(Client)
        }
    });
    sim.request(SimDuration::from_millis(1), NodeId(1), Either::Right(5));
    sim.request(SimDuration::from_millis(9), NodeId(2), Either::Right(6));
    let outcome = sim.run();
    assert_eq!(
        (outcome.counters.messages, outcome.counters.indications),
        (4, 2)
    );
    assert_eq!(sim.node(NodeId(0)), &Either::Left(Server { sum: 11 }));
}

/// A message for the other role is dropped, and a mark records the drop.
#[test]
fn role_drops_messages_for_other_role() {
    type Process = Either<Server, Client>;
    let mut rig = TestHarness::<Process>::new(Either::Left(Server { sum: 0 }));
    assert_eq!(rig.request(Either::Right(5)).marks(), ["roles.not_mine"]);
    assert_eq!(rig.effects(), []);
    let said: Ind<<Process as Protocol>::Needs> = Arrival {
        from: NodeId(1),
        msg: Call::Add(2),
    };
    let answer = Transmit {
        to: Group::One(NodeId(1)),
        msg: Call::Sum(2),
    };
    assert_eq!(rig.indication(said).effects(), [Effect::Request(answer)]);
}
