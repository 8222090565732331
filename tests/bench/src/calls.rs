//! W6: each client sends a numbered datagram to a server, which echoes it. The client sends the
//! next number after a response, and repeats the number after a timeout. This module has the
//! parameters and the version for Stormglass.

use engine::sim::{
    Fault, FaultDuration, FaultEffect, NetworkPartition, Repetition, Schedule, Sim, Target, Trigger,
};
use engine::trace::FaultNumber;
use kernel::prelude::*;

use crate::stormglass::{ms, setup};

pub const CLIENTS: u32 = 4;
/// The latency is constant, because the simulators have no distribution in common.
pub const LATENCY_MS: u64 = 5;
pub const TIMEOUT_MS: u64 = 50;
/// The length of the partition at the start of each second.
pub const PARTITION_MS: u64 = 200;
const SERVER: NodeId = NodeId(0);

/// The server, or a client with the number of its current request.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Echo(u32);

impl Protocol for Echo {
    type Offers = Silent;
    type Needs = Net<u32>;
    type Timer = u8;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match (event, fx.me() == SERVER) {
            (Event::Indication(Arrival { from, msg }), true) => return fx.send(from, msg),
            (Event::Indication(Arrival { msg, .. }), false) => self.0 = msg + 1,
            (_, true) => return,
            (_, false) => (),
        }
        fx.send(SERVER, self.0);
        fx.arm(0, SimDuration::from_millis(TIMEOUT_MS));
    }
}

pub fn simulation(seconds: u64) -> Sim<'static, Echo> {
    let mut setup = setup(CLIENTS + 1, ms(LATENCY_MS, LATENCY_MS));
    setup.limits.max_time = SimDuration::from_secs(seconds);
    let length = FaultDuration::For(SimDuration::from_millis(PARTITION_MS));
    let repetition = Repetition { every: SimDuration::from_secs(1), until: None, count: None };
    setup.faults = vec![Fault {
        number: FaultNumber(0),
        target: Target::Network,
        effect: FaultEffect::Partition(NetworkPartition::Isolated([SERVER].into_iter().collect())),
        schedule: Schedule {
            repetition: Some(repetition),
            ..Schedule::once(Trigger::Start, length)
        },
    }];
    setup.fault_count = 1;
    Sim::new(setup, |_| Echo(0))
}
