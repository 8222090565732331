//! The simulator: runs the same node program in every process of a cluster, in virtual time, from a seed.
//!
//! [`Sim`] hosts the nodes; [`Setup`] says what network, faults and limits they live with; [`Outcome`] is what came of
//! it. Read `run.rs` for the loop, `engine.rs` for what each event means, `interpret.rs` for what a handler's effects do, `wire/` for
//! the way of a message, `schedule/` for the order of events.
//!
//! ```
//! use std::fmt;
//! use serde::{Deserialize, Serialize};
//! use sim_core::kernel::prelude::*;
//! use sim_core::sim::{Setup, Sim};
//!
//! /// What the processes send each other.
//! #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
//! enum Message { Ping, Pong }
//!
//! /// The summary that a trace prints.
//! impl fmt::Display for Message {
//!     fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
//!         f.write_str(match self { Message::Ping => "Ping", Message::Pong => "Pong" })
//!     }
//! }
//!
//! /// The port on top: ask for a ping of everybody, hear who answered.
//! #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! struct Roll;
//! impl Port for Roll { type Request = u8; type Indication = u32; }
//!
//! /// Calls the roll: pings the others and counts who answers.
//! #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! struct RollCall { present: u32 }
//!
//! impl Protocol for RollCall {
//!     type Offers = Roll;
//!     type Needs = Net<Message>;
//!     type Timer = Never;
//!     type Disk = ();
//!     fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
//!         match event {
//!             Event::Boot(_) => (),
//!             Event::Request(_) => fx.send(Group::Others, Message::Ping),
//!             Event::Indication(Arrival { from, msg: Message::Ping }) => fx.send(from, Message::Pong),
//!             Event::Indication(Arrival { msg: Message::Pong, .. }) => {
//!                 self.present += 1;
//!                 fx.indicate(self.present);
//!             }
//!             Event::Timer(never) => match never {},
//!         }
//!     }
//! }
//!
//! let mut sim = Sim::new(Setup::new(3, 42), |_| RollCall { present: 0 });
//! sim.request(Span::from_millis(1), NodeId(0), 0);
//! let outcome = sim.run();
//! assert_eq!(sim.node(NodeId(0)).present, 2);
//! assert_eq!((outcome.counters.messages, outcome.counters.indications), (4, 2));
//! ```

mod activity;
mod cluster;
mod engine;
mod expiries;
mod faults;
mod footprint;
mod inspection;
mod interpret;
mod journal;
mod judge;
mod levels;
mod live;
mod lull;
mod outcome;
mod processes;
mod programs;
mod ramp;
mod rows;
mod run;
mod schedule;
mod setup;
mod simulation;
mod state;
mod timers;
mod wire;
mod workload;

pub use activity::{Activity, CurrentActivity};
pub use engine::{AnyEngine, Engine};
pub use expiries::Expiries;
pub use faults::fault::{Action, Cut, DiskFault, Fault, Lasting, Nodes, Trigger};
pub use footprint::BYTES_PROCESS;
pub use levels::Level;
pub use live::{Life, Output, Packet, Part, Refused};
pub use outcome::{
    Copies, Counters, Ended, FaultCount, Kinds, MarkCount, Outcome, Reading, Repair, Verdict,
};
pub use ramp::Ramp;
pub use schedule::queue::{Entry, Queue};
pub use setup::{Every, Job, Limits, Repeat, Setup};
pub use simulation::Sim;
pub use wire::conditions::{Condition, Conditions, NoRecording};
pub use wire::deliveries::SingleCopies;
pub use wire::network::{
    Bandwidth, Between, ChannelModel, ChannelNumbers, Distances, Late, Loss, MeasuredChannel,
    Network, Stabilisation,
};
