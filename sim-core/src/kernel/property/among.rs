//! A property that is asked of some processes only.

use std::mem::take;

use super::{End, Fact, Finding, Moment, Property, Violation};
use crate::kernel::id::NodeId;
use crate::kernel::port::Port;

/// Asks a property of some processes: nothing is asked of the others, and what they say means nothing.
#[derive(Hash)]
pub struct Among<P: Port> {
    property: Box<dyn Property<P>>,
    /// The others, until the property has been told of them.
    others: Vec<NodeId>,
}

impl<P: Port> Among<P> {
    /// The property of all processes but `others`.
    #[must_use]
    pub const fn new(property: Box<dyn Property<P>>, others: Vec<NodeId>) -> Self {
        Among { property, others }
    }
}

impl<P: Port> Clone for Among<P> {
    fn clone(&self) -> Self {
        Among::new(self.property.fork(), self.others.clone())
    }
}

impl<P: Port> Property<P> for Among<P> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, P>) -> Result<(), Violation> {
        for node in take(&mut self.others) {
            self.property.see(moment, &Fact::Excused(node))?;
        }
        self.property.see(moment, fact)
    }

    fn finish(&mut self, end: &End) -> Finding {
        self.property.finish(end)
    }
}
