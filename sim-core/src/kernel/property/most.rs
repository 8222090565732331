//! A property that most processes have to see kept, and some need not.

use std::collections::BTreeSet;

use super::{End, Fact, Finding, Moment, Property, Violation};
use crate::kernel::id::NodeId;
use crate::kernel::port::Port;
use crate::kernel::summary::nodes;

/// Asks a property of most processes. Whoever is to blame for a violation, or was left out, is excused from then on, as long as there
/// are not too many.
#[derive(Hash)]
pub struct Most<P: Port> {
    property: Box<dyn Property<P>>,
    /// So many may be excused.
    spared: usize,
    excused: BTreeSet<NodeId>,
}

impl<P: Port> Most<P> {
    /// The property of all processes but at most `spared`.
    #[must_use]
    pub const fn new(property: Box<dyn Property<P>>, spared: usize) -> Self {
        Most {
            property,
            spared,
            excused: BTreeSet::new(),
        }
    }

    /// Excuses those who broke the promise. Else the violation stands: there are too many, or it is nobody's doing, or that of those who
    /// were excused before.
    fn excuse(&mut self, moment: Moment, violation: Violation) -> Result<(), Violation> {
        let before = self.excused.len();
        self.excused.extend(&violation.nodes);
        let count = self.excused.len();
        if count == before || count > self.spared {
            return Err(violation);
        }
        for node in violation.nodes {
            self.property.see(moment, &Fact::Excused(node))?;
        }
        Ok(())
    }
}

impl<P: Port> Clone for Most<P> {
    fn clone(&self) -> Self {
        Most {
            property: self.property.fork(),
            spared: self.spared,
            excused: self.excused.clone(),
        }
    }
}

impl<P: Port> Property<P> for Most<P> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, P>) -> Result<(), Violation> {
        match self.property.see(moment, fact) {
            Ok(()) => Ok(()),
            Err(violation) => self.excuse(moment, violation),
        }
    }

    fn finish(&mut self, end: &End) -> Finding {
        loop {
            match self.property.fork().finish(end) {
                Finding::Violated(violation) => {
                    let moment = violation.since;
                    if let Err(violation) = self.excuse(moment, violation) {
                        return Finding::Violated(violation);
                    }
                }
                Finding::Held(said) if !self.excused.is_empty() => {
                    let excused: Vec<NodeId> = self.excused.iter().copied().collect();
                    return Finding::Held(format!("without {}: {said}", nodes(&excused)));
                }
                finding => return finding,
            }
        }
    }
}
