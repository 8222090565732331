//! The termination property of a register.

use alloc::format;

use kernel::port::{Guarantee, Payload};
use kernel::property::{Checker, Exempt, Observation, leads_to};
use kernel::summary::summary;

use super::calls::{OperationEvent, OperationTracker};
use crate::port::{Register, RegisterOperation};

/// A checker for termination (ONRR1, NNAR1): every operation that a correct process invokes
/// eventually completes.
///
/// A crash cancels the pending operations of the process. Processes that are Byzantine, are
/// excluded or have omitted a message are not checked.
pub(super) fn termination<V: Payload, G: Guarantee>() -> impl Checker<Register<V, G>> {
    leads_to::<Register<V, G>, u32, RegisterOperation<V>, _>(
        "operation",
        Exempt::Faulty,
        OperationTracker::<V>::new(),
        |pending, calls, cx, observation| match (observation, calls.observe(cx.moment, observation))
        {
            (Observation::Requested(node, _), OperationEvent::Begun(call))
                if !calls.is_untrusted(*node) =>
            {
                pending.add(call.number, cx.moment, *node, call.operation);
            }
            (_, OperationEvent::Ended(call, _)) => {
                cx.count_if(pending.discharge(&call.number, cx.moment));
            }
            _ => (),
        },
        |_, call, status| {
            let status = status.describe("completed", "did not complete");
            let node = call.node.named();
            let operation = summary(&call.data);
            format!("{node} invoked {operation}, which {status}").into()
        },
    )
}
