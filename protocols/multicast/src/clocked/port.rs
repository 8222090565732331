//! The port of a process that timestamps its events: multicasts, point-to-point messages and local
//! events.

use core::fmt;
use core::marker::PhantomData;

use clocks::Timestamp;
use kernel::prelude::*;
use macros::payload;

use crate::{Deliver, Multicast};

/// The wire message: a payload and the timestamp of its send event.
#[payload]
#[display("Timed{{{payload} {at}}}")]
pub struct Timed<P, T> {
    /// The timestamp of the event.
    pub at: T,
    /// The application payload.
    pub payload: P,
}

/// A request for a timestamped event.
#[payload]
pub enum Request<P> {
    /// Multicasts a payload.
    Multicast(Multicast<P>),
    /// Sends a payload to one process.
    Send(NodeId, P),
    /// Records a local event with a label.
    Local(P),
}

impl<P: fmt::Display> fmt::Display for Request<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Request::Multicast(multicast) => multicast.fmt(f),
            Request::Send(to, payload) => write!(f, "Send {payload} to {to}"),
            Request::Local(label) => write!(f, "Local {label}"),
        }
    }
}

/// An indication that reports an event together with its timestamp.
#[payload]
pub enum Indication<P, T> {
    /// This process multicast a payload with this timestamp.
    Multicast(Timed<P, T>),
    /// This process delivered a message.
    Delivered {
        /// The delivered message.
        message: Deliver<P>,
        /// The timestamp of the delivery event.
        timestamp: T,
        /// The timestamp of the corresponding multicast event.
        sent_at: T,
    },
    /// This process sent a payload to one process.
    Sent(Timed<P, T>),
    /// This process received a point-to-point message.
    Received {
        /// The sender and the payload.
        message: Deliver<P>,
        /// The timestamp of the receive event.
        timestamp: T,
        /// The timestamp of the corresponding send event.
        sent_at: T,
    },
    /// This process had a local event.
    Local(Timed<P, T>),
}

impl<P, T> Indication<P, T> {
    /// Returns the timestamp of the event.
    pub const fn timestamp(&self) -> &T {
        match self {
            Indication::Multicast(Timed { at: timestamp, .. })
            | Indication::Sent(Timed { at: timestamp, .. })
            | Indication::Local(Timed { at: timestamp, .. })
            | Indication::Received { timestamp, .. }
            | Indication::Delivered { timestamp, .. } => timestamp,
        }
    }
}

impl<P: fmt::Display, T: fmt::Display> fmt::Display for Indication<P, T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            // The timestamp comes first, so that a truncated label still shows it.
            Indication::Multicast(Timed { at, payload })
            | Indication::Sent(Timed { at, payload }) => {
                write!(f, "{at} send {payload}")
            }
            Indication::Local(Timed { at, payload }) => write!(f, "{at} local {payload}"),
            Indication::Delivered { message, timestamp, .. }
            | Indication::Received { message, timestamp, .. } => {
                write!(f, "{timestamp} receive {message}")
            }
        }
    }
}

/// The port of a multicast with payload type `P`, timestamp type `T` and guarantee `G`.
///
/// # Examples
///
/// ```
/// use stormglass::clocks::{AnyClock, AnyTime, Clock, ClockKind};
/// use stormglass::prelude::*;
/// use stormglass::multicast::clocked::{Indication, Timed};
///
/// // Node 0 multicasts 7 as its first event.
/// let at = AnyClock::new(ClockKind::Lamport).tick(NodeId(0), LocalTime::default);
/// let indication: Indication<u32, AnyTime> =
///     Indication::Multicast(Timed { at: at.clone(), payload: 7 });
/// assert_eq!(at.to_string(), "1/n0");
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Clocked<P, T, G> {
    multicast: PhantomData<fn() -> (P, G)>,
    timestamps: PhantomData<fn() -> T>,
}

impl<P: Payload, T: Timestamp, G: Guarantee> Port for Clocked<P, T, G> {
    type Request = Request<P>;
    type Indication = Indication<P, T>;
}
