//! Reuses a checker written for one port on another port.

use super::{Caveat, CheckResult, Judge, Moment, Observation, Property, RunEnd, Violation};
use crate::port::{Ind, Port, Req};
use crate::time::SimDuration;
use std::collections::BTreeMap;

impl<'a, P: Port> Observation<'a, P> {
    /// Converts this observation to the port `Q`. Returns `None` if the request or indication has
    /// no counterpart there. Fault observations are passed through unchanged.
    pub fn project<Q: Port>(
        &self,
        request: impl FnOnce(&'a Req<P>) -> Option<&'a Req<Q>>,
        indication: impl FnOnce(&'a Ind<P>) -> Option<&'a Ind<Q>>,
    ) -> Option<Observation<'a, Q>> {
        Some(match *self {
            Observation::Requested(node, value) => Observation::Requested(node, request(value)?),
            Observation::Indicated(node, payload) => {
                Observation::Indicated(node, indication(payload)?)
            }
            Observation::Probed(node, probe) => Observation::Probed(node, probe),
            Observation::Absent(node) => Observation::Absent(node),
            Observation::Crashed(node, kind) => Observation::Crashed(node, kind),
            Observation::Recovered(node) => Observation::Recovered(node),
            Observation::Byzantine(node) => Observation::Byzantine(node),
            Observation::AlternativeRequest(node) => Observation::AlternativeRequest(node),
            Observation::Inventing(node) => Observation::Inventing(node),
            Observation::Omitted(node) => Observation::Omitted(node),
            Observation::Disrupted(until, fault) => Observation::Disrupted(until, fault),
            Observation::Healed => Observation::Healed,
            Observation::WindowStart(at) => Observation::WindowStart(at),
        })
    }
}

/// An adapter that runs a checker for the port `Q` on the port `P`.
///
/// Many ports differ only in their guarantees. With this adapter, a checker that is shared by such
/// ports is compiled only once.
#[derive(Clone, Hash)]
pub struct Adapted<P: Port, Q: Port> {
    property: Box<dyn Property<Q>>,
    request: fn(&Req<P>) -> Option<&Req<Q>>,
    indication: fn(&Ind<P>) -> Option<&Ind<Q>>,
}

impl<P: Port, Q: Port> Adapted<P, Q> {
    /// Wraps `property` with projections from the requests and indications of `P` to those of `Q`.
    /// The checker does not observe values that project to `None`.
    #[must_use]
    pub fn new(
        property: Box<dyn Property<Q>>,
        request: fn(&Req<P>) -> Option<&Req<Q>>,
        indication: fn(&Ind<P>) -> Option<&Ind<Q>>,
    ) -> Self {
        Adapted { property, request, indication }
    }
}

impl<P: Port, Q: Port> Property<P> for Adapted<P, Q> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        match observation.project(self.request, self.indication) {
            Some(observation) => self.property.observe(moment, &observation),
            None => Ok(()),
        }
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        self.property.finish(end)
    }

    fn judge(&mut self) -> Option<&mut Judge> {
        self.property.judge()
    }

    fn parts(&self) -> BTreeMap<String, bool> {
        self.property.parts()
    }

    fn caveats(&self) -> Vec<Caveat> {
        self.property.caveats()
    }

    fn set_limit(&mut self, within: SimDuration) {
        self.property.set_limit(within);
    }
}
