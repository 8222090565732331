//! The faults that a search injects into one run.

use crate::syntax::resolved::RonValue;

/// The changes that one run of a search makes to the base scenario.
#[derive(Debug, Default)]
pub(super) struct Perturbation {
    /// Additional faults, in RON syntax.
    pub(super) faults: Vec<String>,
    /// Delayed messages, in the syntax of `network.late`.
    pub(super) late: Vec<String>,
    /// Overridden fields of `network`.
    pub(super) network: Vec<(&'static str, RonValue)>,
    /// The `timing` value that specifies when the network stabilizes.
    pub(super) timing: Option<RonValue>,
}

impl Perturbation {
    /// Applies the changes to a scenario's syntax tree.
    pub(super) fn apply(self, tree: &mut RonValue) {
        if let Some(timing) = self.timing {
            tree.set("timing", timing);
        }
        if let Some(network) = tree.field_mut("network") {
            for (name, value) in self.network {
                network.set(name, value);
            }
            if !self.late.is_empty() {
                let late = self.late.iter().map(|late| RonValue::text(late));
                network.set("late", RonValue::List(late.collect()));
            }
        }
        if let Some(RonValue::List(faults)) = tree.field_mut("faults").map(RonValue::expand_default)
        {
            faults.extend(self.faults.into_iter().map(RonValue::Leaf));
        }
    }
}
