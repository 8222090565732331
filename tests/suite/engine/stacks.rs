//! Layer composition: requests are passed down immediately, indications are queued, timers and disk
//! writes are routed to their layer, and roles are isolated.

use engine::sim::{Setup, Sim};
use kernel::disk::DiskPair;
use kernel::port::Ind;
use kernel::prelude::*;
use kernel::test_harness::TestHarness;
use macros::payload;
use serde::{Deserialize, Serialize};

/// A port that carries numbers. `HEIGHT` gives each level of the stack a distinct port type.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct NumberPort<const HEIGHT: u8>;

impl<const HEIGHT: u8> Port for NumberPort<HEIGHT> {
    type Request = u32;
    type Indication = u32;
}

/// A pass-through layer that logs the order of its calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct LoggingLayer<const ABOVE: u8, const BELOW: u8>(Vec<String>);

#[payload(Copy)]
#[display("timer {_0}")]
struct LayerTimer(u8);

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct WriteLog(Vec<u32>);

impl Disk for WriteLog {
    type Write = u32;
    fn apply(&mut self, write: u32) {
        self.0.push(write);
    }
}

impl<const ABOVE: u8, const BELOW: u8> Protocol for LoggingLayer<ABOVE, BELOW> {
    type Offers = NumberPort<ABOVE>;
    type Needs = NumberPort<BELOW>;
    type Timer = LayerTimer;
    type Disk = WriteLog;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                self.0.push(format!("boot {:?}", boot.disk.0));
                fx.indicate(1000 + u32::from(ABOVE));
            }
            Event::Request(n) => {
                self.0.push(format!("request {n}"));
                fx.request(n);
                self.0.push(format!("forwarded {n}"));
                fx.indicate(n);
                fx.arm(LayerTimer(ABOVE), SimDuration::from_millis(1));
                fx.persist(n);
            }
            Event::Indication(n) => self.0.push(format!("indication {n}")),
            Event::Timer(LayerTimer(n)) => self.0.push(format!("timer {n}")),
        }
    }
}

type TwoLayers = Stack<LoggingLayer<2, 1>, LoggingLayer<1, 0>>;

fn two_layers() -> TwoLayers {
    LoggingLayer::default().over(LoggingLayer::default())
}

/// Indications from the lower layer are queued until the upper handler returns, so no handler is
/// reentered.
#[test]
fn requests_are_immediate_and_indications_are_queued() {
    let mut harness = TestHarness::new(two_layers());
    harness.request(7);
    assert_eq!(harness.layer.upper.0, ["request 7", "forwarded 7", "indication 7"]);
    assert_eq!(harness.layer.lower.0, ["request 7", "forwarded 7"]);
    let millisecond = SimDuration::from_millis(1);
    let upper = Either::Left;
    let lower = Either::Right;
    // Both layers share one effect list. The lower layer's effects appear at the point where the
    // upper layer made its request.
    let effects: [Effect<TwoLayers>; 6] = [
        Effect::Request(7),
        Effect::Arm(lower(LayerTimer(1)), millisecond),
        Effect::Persist(Either::Right(7)),
        Effect::Indicate(7),
        Effect::Arm(upper(LayerTimer(2)), millisecond),
        Effect::Persist(Either::Left(7)),
    ];
    assert_eq!(harness.effects(), effects);
}

#[test]
fn timers_are_routed_to_their_layer() {
    let mut harness = TestHarness::new(two_layers());
    harness.timer(Either::Right(LayerTimer(1))).timer(Either::Left(LayerTimer(2)));
    assert_eq!(
        (&harness.layer.upper.0[..], &harness.layer.lower.0[..]),
        (&["timer 2".to_owned()][..], &["timer 1".to_owned()][..])
    );
}

/// Layers boot bottom-up, each with its part of the disk. Indications during boot are queued for
/// the upper layer.
#[test]
fn layers_boot_bottom_up_with_own_disk_state() {
    let mut harness = TestHarness::new(two_layers());
    let disk = DiskPair { upper: WriteLog(vec![2]), lower: WriteLog(vec![1]) };
    harness.boot_with(Boot { disk, incarnation: 1 });
    assert_eq!(harness.layer.upper.0, ["boot [2]", "indication 1001"]);
    assert_eq!(harness.layer.lower.0, ["boot [1]"]);
}

#[test]
fn writes_are_routed_to_layer_disk_state() {
    let mut disk = DiskPair::<WriteLog, WriteLog>::default();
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

#[payload(Copy)]
enum Call {
    #[display("Add {_0}")]
    Add(u32),
    #[display("Sum {_0}")]
    Sum(u32),
}

impl Protocol for Client {
    type Offers = NumberPort<1>;
    type Needs = Net<Call>;
    type Timer = Never;
    type Disk = ();
    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Request(n) => fx.send(NodeId(0), Call::Add(n)),
            Event::Indication(Arrival { msg: Call::Sum(n), .. }) => fx.indicate(n),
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
        if let Event::Indication(Arrival { from, msg: Call::Add(n) }) = event {
            self.sum += n;
            fx.send(from, Call::Sum(self.sum));
        }
    }
}

#[test]
fn two_roles_share_a_network() {
    let mut sim = Sim::new(Setup::new(3, 0), |id| {
        if id == NodeId(0) { Either::Left(Server { sum: 0 }) } else { Either::Right(Client) }
    });
    sim.request(SimDuration::from_millis(1), NodeId(1), Either::Right(5));
    sim.request(SimDuration::from_millis(9), NodeId(2), Either::Right(6));
    let outcome = sim.run();
    assert_eq!((outcome.counters.messages, outcome.counters.indications), (4, 2));
    assert_eq!(sim.node(NodeId(0)), &Either::Left(Server { sum: 11 }));
}

/// A message for the other role is dropped, and a mark records the drop.
#[test]
fn role_drops_messages_for_other_role() {
    type Process = Either<Server, Client>;
    let mut harness = TestHarness::<Process>::new(Either::Left(Server { sum: 0 }));
    assert_eq!(harness.request(Either::Right(5)).marks(), ["roles.not_mine"]);
    assert_eq!(harness.effects(), []);
    let arrival: Ind<<Process as Protocol>::Needs> = Arrival { from: NodeId(1), msg: Call::Add(2) };
    let response = Transmit { to: Group::One(NodeId(1)), msg: Call::Sum(2) };
    assert_eq!(harness.indication(arrival).effects(), [Effect::Request(response)]);
}
