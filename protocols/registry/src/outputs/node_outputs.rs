//! The summary of one node's outputs that reports show.

use std::fmt;
use std::rc::Rc;

use kernel::summary::pluralize;

use super::matcher::Output;

/// The number of a node's outputs that a violation lists.
const LISTED_MAX: usize = 3;

/// The outputs of one node. It prints as `2 outputs, and 0 matched: A; B`.
#[derive(Clone, Default, Hash)]
pub(super) struct NodeOutputs {
    pub(super) total: u64,
    pub(super) matches: u64,
    /// The last few, as patterns.
    latest: Vec<Rc<str>>,
}

impl NodeOutputs {
    pub(super) fn add(&mut self, output: &Output) {
        self.total += 1;
        self.matches += u64::from(output.is_match);
        if self.latest.len() == LISTED_MAX {
            self.latest.remove(0);
        }
        self.latest.push(Rc::clone(&output.text));
    }

    /// Returns the last output, as a pattern.
    pub(super) fn last(&self) -> Option<&str> {
        self.latest.last().map(|text| &**text)
    }
}

impl fmt::Display for NodeOutputs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let NodeOutputs { total, matches, latest } = self;
        let omitted = if *total > latest.len() as u64 { "…; " } else { "" };
        let total = pluralize(*total, "output");
        write!(f, "{total}, and {matches} matched: {omitted}{}", latest.join("; "))
    }
}
