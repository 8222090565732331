//! The `no_creation` (BEB3, RB3, URB3) and `integrity` (BCB3, BRB3) properties.

use alloc::collections::BTreeSet;
use alloc::format;

use kernel::port::Payload;
use kernel::property::{Checker, Description, Observation, always};
use kernel::summary::summary;

use super::common::Port;
use super::message_table::Message;
use crate::port::{Deliver, Multicast};

/// Checks that if a process delivers a message with sender p, then p previously multicast that
/// message.
///
/// A delivery is ignored if the sender or the receiver is Byzantine, because the Byzantine version
/// of the property (integrity) applies only to correct senders and receivers.
pub(super) fn no_creation<P: Payload>() -> impl Checker<Port<P>> {
    let multicasts = BTreeSet::<Message<P>>::new();
    always::<Port<P>, _>("delivery", multicasts, |multicasts, cx, observation| {
        match *observation {
            Observation::Requested(node, Multicast(payload)) => {
                multicasts.insert(Message::new(node, payload));
            }
            Observation::Indicated(node, Deliver { origin, payload })
                if !cx.failures.is_byzantine(*origin) =>
            {
                cx.count();
                if !multicasts.contains(&Message::new(*origin, payload)) {
                    let receiver = node.named();
                    let payload = summary(payload);
                    let origin = origin.named();
                    let description = format!(
                        "{receiver} delivered {payload} from {origin}, which never multicast it"
                    );
                    return cx.violation(&[node], Description::about(payload, description));
                }
            }
            _ => (),
        }
        Ok(())
    })
}
