//! The `no_creation` (BEB3, RB3, URB3) and `integrity` (BCB3, BRB3) properties.

use alloc::collections::BTreeSet;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};
use sim_core::kernel::summary::summary;

use super::common::Port;
use crate::multicast::port::{Broadcast, Deliver};

/// Checks that if a process delivers a message with sender p, then p previously broadcast that message.
///
/// A delivery is ignored if the sender or the receiver is Byzantine, because the Byzantine version of the property
/// (integrity) applies only to correct senders and receivers.
#[derive(Clone, Debug, Hash)]
pub(super) struct NoCreation<P> {
    broadcasts: BTreeSet<(NodeId, P)>,
    failures: FailurePattern,
    deliveries: u64,
}

impl<P> NoCreation<P> {
    pub(super) const fn new() -> Self {
        NoCreation {
            broadcasts: BTreeSet::new(),
            failures: FailurePattern::new(),
            deliveries: 0,
        }
    }
}

impl<P: Payload> Property<Port<P>> for NoCreation<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Port<P>>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match *observation {
            Observation::Requested(node, Broadcast(payload)) => {
                self.broadcasts.insert((node, payload.clone()));
            }
            Observation::Indicated(node, Deliver { origin, payload })
                if !self.failures.is_untrusted(node) && !self.failures.is_untrusted(*origin) =>
            {
                self.deliveries += 1;
                if !self.broadcasts.contains(&(*origin, payload.clone())) {
                    let (receiver, payload, origin) = (node.0, summary(payload), origin.0);
                    let description = format!(
                        "node {receiver} delivered {payload} from node {origin}, which never broadcast it"
                    );
                    return Err(Violation::new(moment, &[node], description));
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::held(self.deliveries, "delivery")
    }
}
