//! The port of a multicast that timestamps its broadcast and delivery events.

use core::fmt;
use core::marker::PhantomData;

use macros::payload;
use sim_core::kernel::prelude::*;

use super::Timestamp;
use crate::multicast::{Broadcast, Deliver};

/// The wire message: a payload and the timestamp of its broadcast.
#[payload]
#[display("Timed{{{payload} {at}}}")]
pub struct Timed<P, T> {
    /// The timestamp of the broadcast event.
    pub at: T,
    /// The application payload.
    pub payload: P,
}

/// An indication that reports a broadcast or a delivery together with its timestamp.
#[payload]
pub enum Indication<P, T> {
    /// This process broadcast a payload with this timestamp.
    Broadcast(Timed<P, T>),
    /// This process delivered a message.
    Delivered {
        /// The delivered message.
        message: Deliver<P>,
        /// The timestamp of the delivery event.
        timestamp: T,
        /// The timestamp of the corresponding broadcast event.
        sent_at: T,
    },
}

impl<P, T> Indication<P, T> {
    /// Returns the timestamp of the event.
    pub const fn timestamp(&self) -> &T {
        match self {
            Indication::Broadcast(Timed { at: timestamp, .. })
            | Indication::Delivered { timestamp, .. } => timestamp,
        }
    }
}

impl<P: fmt::Display, T: fmt::Display> fmt::Display for Indication<P, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Indication::Broadcast(Timed {
                at: timestamp,
                payload,
            }) => write!(f, "{payload} sent at {timestamp}"),
            Indication::Delivered {
                message,
                timestamp,
                sent_at,
            } => write!(f, "{message} at {timestamp}, sent at {sent_at}"),
        }
    }
}

/// The port of a multicast with payload type `P`, timestamp type `T` and guarantee `G`.
///
/// # Examples
///
/// ```
/// use spec::clock::{AnyClock, AnyTime, Clock, ClockKind, Indication, Timed};
/// use sim_core::kernel::prelude::*;
///
/// // Node 0 broadcasts 7 as its first event.
/// let at = AnyClock::new(ClockKind::Lamport).tick(NodeId(0), LocalTime::default);
/// let indication: Indication<u32, AnyTime> = Indication::Broadcast(Timed { at: at.clone(), payload: 7 });
/// assert_eq!(at.to_string(), "1/n0");
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Clocked<P, T, G> {
    multicast: PhantomData<fn() -> (P, G)>,
    timestamps: PhantomData<fn() -> T>,
}

impl<P: Payload, T: Timestamp, G: Guarantee> Port for Clocked<P, T, G> {
    type Request = Broadcast<P>;
    type Indication = Indication<P, T>;
}
