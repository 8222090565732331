//! Multicast algorithms (Cachin, Guerraoui and Rodrigues, ch. 3).
//!
//! All algorithms use the same request, [`Multicast`], and the same indication, [`Deliver`], so one workload can drive
//! any of them. The guarantee is a type parameter of the port. A stronger guarantee includes the properties of the
//! weaker ones.
//!
//! # Type-checked composition
//!
//! Each layer declares the port that it needs, so the compiler checks that a stack is valid:
//!
//! ```
//! use detectors::ExcludeOnTimeout;
//! use base::link::AssumedLink;
//! use multicast::{AllAck, Basic, MajorityAck};
//! use kernel::prelude::*;
//!
//! fn node(_: impl Node) {}
//!
//! node(MajorityAck::<u8, _>::new().over(Basic::new()).over(AssumedLink::<_, Reliable>::new()));
//! let detector = ExcludeOnTimeout::new(SimDuration::from_secs(1));
//! node(AllAck::<u8, _>::new().over(Basic::new().beside(detector)).over(AssumedLink::<_, Reliable>::new()));
//! ```
//!
//! Majority-ack multicast needs a multicast layer below it, not a link:
//!
//! ```compile_fail,E0271
//! use base::link::AssumedLink;
//! use multicast::{BestEffort, MajorityAck};
//! use kernel::prelude::*;
//!
//! let stack = MajorityAck::<u8, BestEffort>::new().over(AssumedLink::<_, Reliable>::new());
//! ```
//!
//! Basic multicast needs reliable links, not fair-loss links:
//!
//! ```compile_fail,E0277
//! use multicast::Basic;
//! use kernel::prelude::*;
//!
//! fn node(_: impl Node) {}
//!
//! node(Basic::<u8, FairLoss>::new());
//! ```
//!
//! All-ack multicast needs a failure detector:
//!
//! ```compile_fail,E0271
//! use multicast::{AllAck, Basic, BestEffort};
//! use kernel::prelude::*;
//!
//! let stack = AllAck::<u8, BestEffort>::new().over(Basic::<_, Reliable>::new());
//! ```
//!
//! The failure detector must be perfect, not just eventually perfect:
//!
//! ```compile_fail,E0271
//! use detectors::{Detector, EventuallyAccurate};
//! use multicast::{AllAck, Basic, BestEffort};
//! use kernel::prelude::*;
//!
//! fn beside<D>(detector: D)
//! where
//!     D: Protocol<Offers = Detector<EventuallyAccurate>, Needs = Link<u8, Reliable>>,
//! {
//!     let stack = AllAck::<u8, BestEffort>::new().over(Basic::new().beside(detector));
//! }
//! ```
//!
//! Every multicast uses the [`Multicast`] request and the [`Deliver`] indication, so one workload can drive all of
//! them. The guarantee is a type parameter of the port. A stronger guarantee includes the properties of the weaker
//! ones.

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

pub use all_ack::{AllAck, AllAckSettings};
pub use any::{AnyMulticast, AnyMulticastMessage, MulticastKind};
pub use basic::{Basic, BestEffortSettings};
pub use byzantine::{
    AuthenticatedEcho, DoubleEcho, DoubleEchoBug, DoubleEchoMessage, DoubleEchoSettings,
    EchoMessage, EchoSettings, SignedEcho, SignedEchoMessage, SignedEchoSettings,
};
pub use eager::{Bug as EagerBug, DataMessage, Eager, EagerSettings, Originator};
pub use ip::IpMulticast;
pub use lazy::{Lazy, LazySettings};
pub use majority_ack::{MajorityAck, MajorityAckSettings};
pub use port::{
    BestEffort, ByzantineReliable, CausalOrder, Consistent, Deliver, FifoOrder, Multicast,
    MulticastPort, Probabilistic, Reliable, TotalOrder, Uniform,
};
