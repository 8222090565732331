//! No creation: what is delivered was cast before (BEB3, RB3, URB3).
//!
//! Of a process that has failed nothing is asked, neither as origin nor as deliverer: the Byzantine versions in the
//! literature (BCB3, BRB3: integrity) speak of a correct process that delivers and of a correct one that cast.

use alloc::collections::BTreeSet;
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};
use sim_core::kernel::summary::summary;

use super::Port;
use crate::multicast::port::{Cast, Deliver};

/// The checker.
#[derive(Clone, Debug, Hash)]
pub(super) struct NoCreation<P> {
    cast: BTreeSet<(NodeId, P)>,
    failures: FailurePattern,
    deliveries: u64,
}

impl<P> NoCreation<P> {
    pub(super) const fn new() -> Self {
        NoCreation {
            cast: BTreeSet::new(),
            failures: FailurePattern::new(),
            deliveries: 0,
        }
    }
}

impl<P: Payload> Property<Port<P>> for NoCreation<P> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Port<P>>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Requested(node, Cast(payload)) => {
                self.cast.insert((node, payload.clone()));
            }
            Fact::Indicated(node, Deliver { origin, payload })
                if !self.failures.has_failed(node) && !self.failures.has_failed(*origin) =>
            {
                self.deliveries += 1;
                if !self.cast.contains(&(*origin, payload.clone())) {
                    let (who, payload, origin) = (node.0, summary(payload), origin.0);
                    let what = format!(
                        "node {who} delivered {payload} from node {origin}, which never cast it"
                    );
                    return Err(Violation::new(moment, &[node], what));
                }
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.deliveries, "delivery")
    }
}
