//! Multicast algorithms (Cachin, Guerraoui and Rodrigues, ch. 3).
//!
//! All algorithms use the same request, [`Multicast`], and the same indication, [`Deliver`], so one
//! workload can drive any of them. The guarantee is a type parameter of the port. A stronger
//! guarantee includes the properties of the weaker ones.
//!
//! # Type-checked composition
//!
//! Each layer declares the port that it needs, so the compiler checks that a stack is valid:
//!
//! ```
//! use stormglass::detectors::PerfectDetector;
//! use stormglass::prelude::*;
//! use stormglass::links::AssumedLink;
//! use stormglass::multicast::{BestEffortMulticast, UniformAllAck, UniformMajorityAck};
//!
//! fn node(_: impl NetworkStack) {}
//!
//! node(
//!     UniformMajorityAck::<u8, _>::new()
//!         .over(BestEffortMulticast::new())
//!         .over(AssumedLink::<_, Reliable>::new()),
//! );
//! let detector = PerfectDetector::new(SimDuration::from_secs(1));
//! node(
//!     UniformAllAck::<u8, _>::new()
//!         .over(BestEffortMulticast::new().beside(detector))
//!         .over(AssumedLink::<_, Reliable>::new()),
//! );
//! ```
//!
//! Majority-ack multicast needs a multicast layer below it, not a link:
//!
//! ```compile_fail,E0271
//! use stormglass::links::AssumedLink;
//! use stormglass::multicast::{BestEffort, UniformMajorityAck};
//! use stormglass::prelude::*;
//!
//! let stack = UniformMajorityAck::<u8, BestEffort>::new().over(AssumedLink::<_, Reliable>::new());
//! ```
//!
//! Basic multicast needs reliable links, not fair-loss links:
//!
//! ```compile_fail,E0277
//! use stormglass::multicast::BestEffortMulticast;
//! use stormglass::prelude::*;
//!
//! fn node(_: impl NetworkStack) {}
//!
//! node(BestEffortMulticast::<u8, FairLoss>::new());
//! ```
//!
//! All-ack multicast needs a failure detector:
//!
//! ```compile_fail,E0271
//! use stormglass::multicast::{UniformAllAck, BestEffortMulticast, BestEffort};
//! use stormglass::prelude::*;
//!
//! let stack = UniformAllAck::<u8, BestEffort>::new().over(BestEffortMulticast::<_, Reliable>::new());
//! ```
//!
//! The failure detector must be perfect, not just eventually perfect:
//!
//! ```compile_fail,E0271
//! use stormglass::detectors::{Detector, EventuallyAccurate};
//! use stormglass::multicast::{UniformAllAck, BestEffortMulticast, BestEffort};
//! use stormglass::prelude::*;
//!
//! fn beside<D>(detector: D)
//! where
//!     D: Protocol<Offers = Detector<EventuallyAccurate>, Needs = Link<u8, Reliable>>,
//! {
//!     let stack = UniformAllAck::<u8, BestEffort>::new().over(BestEffortMulticast::new().beside(detector));
//! }
//! ```
//!
//! Every multicast uses the [`Multicast`] request and the [`Deliver`] indication, so one workload
//! can drive all of them. The guarantee is a type parameter of the port. A stronger guarantee
//! includes the properties of the weaker ones.

#![no_std]

extern crate alloc;

mod ack_tracker;
mod all_ack;
mod any;
mod basic;
mod byzantine;
pub mod clocked;
mod eager;
pub mod group;
pub mod ip;
mod lazy;
mod majority_ack;
pub mod order;
mod port;
mod port_spec;
pub mod property;

pub use all_ack::{UniformAllAck, UniformAllAckSettings};
pub use any::{AnyMulticast, AnyMulticastMessage, MulticastKind};
pub use basic::{BestEffortMulticast, BestEffortMulticastSettings};
pub use byzantine::{
    AuthenticatedEcho, AuthenticatedEchoSettings, Bracha, BrachaSettings, DoubleEchoBug,
    DoubleEchoMessage, EchoMessage, SignedEcho, SignedEchoMessage, SignedEchoSettings,
};
pub use eager::{DataMessage, EagerMulticast, EagerMulticastSettings, Originator};
pub use ip::IpMulticast;
pub use lazy::{LazyMulticast, LazyMulticastSettings};
pub use majority_ack::{UniformMajorityAck, UniformMajorityAckSettings};
pub use port::{
    BestEffort, ByzantineReliable, CausalOrder, Consistent, Deliver, FifoOrder, Multicast,
    MulticastPort, Probabilistic, Reliable, TotalOrder, Uniform,
};
