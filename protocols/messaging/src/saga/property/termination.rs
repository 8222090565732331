//! The saga `termination` property.

use alloc::format;

use kernel::property::{Checker, Description, Exempt, Observation, leads_to};

use crate::saga::port::{SagaEvent, SagaId, Sagas};

/// Checks that every saga that has begun eventually commits or aborts.
///
/// The obligation is canceled if the coordinator omits a message or becomes Byzantine, but not if
/// it crashes.
pub(super) fn termination() -> impl Checker<Sagas> {
    leads_to::<Sagas, SagaId, (), _>(
        "saga",
        Exempt::UntrustedOrOmitting,
        (),
        |active, (), cx, observation| match *observation {
            Observation::Indicated(node, SagaEvent::Started { saga, .. }) => {
                active.add(*saga, cx.moment, node, ());
            }
            Observation::Indicated(_, SagaEvent::Finished(saga, _)) => {
                cx.count_if(active.discharge(saga, cx.moment));
            }
            _ => (),
        },
        |saga, _, status| {
            let status = status.describe("ended", "has not ended");
            Description::about(saga, format!("saga {saga} started but {status}"))
        },
    )
}
