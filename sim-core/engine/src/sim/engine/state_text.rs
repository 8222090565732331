//! The text of a node's state, for the trace viewer.

use std::fmt::Write;

use kernel::id::NodeId;
use kernel::protocol::StatePart;

use super::AnyEngine;
use crate::sim::cluster::Cluster;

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
    /// Returns the `Debug` text of a node's state, with one line for each stacked layer and one for
    /// the disk, unless it is empty.
    #[must_use]
    pub fn format_state(&self, node: NodeId) -> String {
        join_parts(&self.cluster, node, |_, part, text| _ = write!(text, "{part:?}"))
    }

    /// Like [`AnyEngine::format_state`], but formats only the layers that have changed since the
    /// last call for this node. The state must not be opaque.
    pub fn format_state_cached(&mut self, node: NodeId) -> String {
        let cache = self.state_caches.entry(node).or_default();
        join_parts(&self.cluster, node, |index, part, text| text.push_str(cache.text(index, part)))
    }
}

/// Returns one line for each part of a node's state. `append` receives the part's index.
fn join_parts(
    cluster: &dyn Cluster,
    node: NodeId,
    mut append: impl FnMut(usize, &dyn StatePart, &mut String),
) -> String {
    let mut text = String::new();
    let mut index = 0;
    cluster.visit_state(node, &mut |label, part| {
        text.extend([if index == 0 { "" } else { "\n" }, label]);
        append(index, part, &mut text);
        index += 1;
    });
    text
}
