//! The text of a node's state, for the trace viewer.

use std::fmt::Write;

use kernel::driver::StatePart;
use kernel::id::NodeId;

use super::AnyEngine;

/// Copies of the parts of one node's state, with their texts. Comparing a part is much faster than
/// formatting it, and most steps leave some parts unchanged.
#[derive(Default)]
pub(super) struct StateCache(Vec<(Box<dyn StatePart>, String)>);

impl StateCache {
    fn text(&mut self, index: usize, part: &dyn StatePart) -> &str {
        match self.0.get_mut(index) {
            None => self.0.push((part.copy(), format!("{part:?}"))),
            Some((copy, _)) if part.equals(copy.as_ref()) => (),
            Some((copy, text)) => {
                *copy = part.copy();
                text.clear();
                // A failing `Debug` implementation only truncates the text.
                _ = write!(text, "{part:?}");
            }
        }
        &self.0[index].1
    }
}

impl AnyEngine<'_> {
    /// Like `format_state` of [`AnyEngine::nodes`], but formats only the layers that have changed
    /// since the last call for this node. The state must not be opaque.
    pub fn format_state_cached(&mut self, node: NodeId) -> String {
        let cache = self.state_caches.entry(node).or_default();
        self.cluster
            .nodes()
            .join_parts(node, |index, part, text| text.push_str(cache.text(index, part)))
    }
}
