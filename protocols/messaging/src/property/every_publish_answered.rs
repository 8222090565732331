//! The `every_publish_answered` property.

use alloc::format;

use kernel::property::{Checker, Description, Exempt, Observation, leads_to};

use crate::MessageId;
use crate::port::{MessageEvent, Messaging};

/// Checks that every published message is eventually accepted or rejected.
///
/// The obligation is canceled if the producer crashes, omits a message or becomes Byzantine.
pub(super) fn every_publish_answered() -> impl Checker<Messaging> {
    leads_to::<Messaging, MessageId, (), _>(
        "message",
        Exempt::Faulty,
        (),
        |published, (), cx, observation| match *observation {
            Observation::Indicated(node, MessageEvent::Published(id)) => {
                published.add(*id, cx.moment, node, ());
            }
            Observation::Indicated(_, MessageEvent::Accepted(id) | MessageEvent::Rejected(id)) => {
                cx.count_if(published.discharge(id, cx.moment));
            }
            _ => (),
        },
        |id, _, status| {
            let status = status.describe("was answered", "was not answered");
            Description::about(id, format!("{id} was published and {status}"))
        },
    )
}
