//! The sends and deliveries that the link checkers observe.

use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

use kernel::id::NodeId;
use kernel::overlay::Overlay;
use kernel::port::{Arrival, Link, Payload, Reliable, Transmit};
use kernel::property::{FailurePattern, Observation};
use kernel::summary::summary;

/// The port that the checkers observe. All link guarantees have the same requests and indications,
/// so using one port type compiles each checker only once.
pub(super) type Port<M> = Link<M, Reliable>;

/// A message with its sender and receiver. Identical messages are equal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, derive_more::Display)]
#[display(bound(M: fmt::Display))]
#[display("{} sent {} to {}", from.named(), summary(msg), to.named())]
pub(super) struct Transmission<M> {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) msg: M,
}

/// A send or a delivery of one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum LinkEvent {
    Sent,
    Delivered,
}

impl<M: Clone> Transmission<M> {
    /// Returns one transmission for each receiver of a send request.
    pub(super) fn sent(
        from: NodeId,
        transmit: &Transmit<M>,
        overlay: &Overlay,
    ) -> impl Iterator<Item = Self> {
        transmit.to.receivers(from, overlay).map(move |to| {
            let msg = transmit.msg.clone();
            Transmission { from, to, msg }
        })
    }

    /// Returns the transmission that `to` delivers.
    pub(super) fn delivered(to: NodeId, arrival: &Arrival<M>) -> Self {
        let from = arrival.from;
        let msg = arrival.msg.clone();
        Transmission { from, to, msg }
    }
}

/// The names of the owner and the source of an obligation.
pub(super) const ROLES: [&str; 2] = ["the receiver", "the sender"];

/// Returns the link events that an observation represents: one send per receiver, or one delivery.
/// Deliveries at a Byzantine node are ignored.
pub(super) fn link_events<M: Payload>(
    observation: &Observation<'_, Port<M>>,
    overlay: &Overlay,
    failures: &FailurePattern,
) -> Vec<(Transmission<M>, LinkEvent)> {
    match *observation {
        Observation::Requested(from, transmit) => {
            let sent = Transmission::sent(from, transmit, overlay);
            sent.map(|sent| (sent, LinkEvent::Sent)).collect()
        }
        Observation::Indicated(to, arrival) if !failures.is_byzantine(to) => {
            vec![(Transmission::delivered(to, arrival), LinkEvent::Delivered)]
        }
        _ => Vec::new(),
    }
}
