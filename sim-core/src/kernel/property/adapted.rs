//! A property of one port, asked of another one.

use super::{End, Fact, Finding, Moment, Property, Violation};
use crate::kernel::port::{Ind, Port, Req};

impl<'a, P: Port> Fact<'a, P> {
    /// The same fact at another port, where its request or indication is something else, or nothing. Faults are the same at every
    /// port.
    pub fn through<Q: Port>(
        &self,
        request: impl FnOnce(&'a Req<P>) -> Option<&'a Req<Q>>,
        indication: impl FnOnce(&'a Ind<P>) -> Option<&'a Ind<Q>>,
    ) -> Option<Fact<'a, Q>> {
        Some(match *self {
            Fact::Requested(node, asked) => Fact::Requested(node, request(asked)?),
            Fact::Indicated(node, said) => Fact::Indicated(node, indication(said)?),
            Fact::Away(node) => Fact::Away(node),
            Fact::Crashed(node) => Fact::Crashed(node),
            Fact::Recovered(node) => Fact::Recovered(node),
            Fact::Failed(node) => Fact::Failed(node),
            Fact::Excused(node) => Fact::Excused(node),
            Fact::Omitted(node) => Fact::Omitted(node),
            Fact::Disrupted(until) => Fact::Disrupted(until),
            Fact::Healed => Fact::Healed,
        })
    }
}

/// Asks a property of the port `Q` of the port `P`.
///
/// Many ports differ only in what they guarantee: a property that is written for one of them, and looks at the others through
/// this, is compiled once.
#[derive(Clone, Hash)]
pub struct Adapted<P: Port, Q: Port> {
    property: Box<dyn Property<Q>>,
    request: fn(&Req<P>) -> Option<&Req<Q>>,
    indication: fn(&Ind<P>) -> Option<&Ind<Q>>,
}

impl<P: Port, Q: Port> Adapted<P, Q> {
    /// What the requests and the indications of `P` are to the `property`; it is not shown those that are nothing to it.
    #[must_use]
    pub fn new(
        property: Box<dyn Property<Q>>,
        request: fn(&Req<P>) -> Option<&Req<Q>>,
        indication: fn(&Ind<P>) -> Option<&Ind<Q>>,
    ) -> Self {
        Adapted {
            property,
            request,
            indication,
        }
    }
}

impl<P: Port, Q: Port> Property<P> for Adapted<P, Q> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, P>) -> Result<(), Violation> {
        match fact.through(self.request, self.indication) {
            Some(fact) => self.property.see(moment, &fact),
            None => Ok(()),
        }
    }

    fn finish(&mut self, end: &End) -> Finding {
        self.property.finish(end)
    }
}
