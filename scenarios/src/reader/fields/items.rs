//! List items and map entries, with command-line overrides applied.

use super::Fields;
use crate::reader::diagnostic::{Code, Diagnostic};
use crate::reader::raw::{Entry, Opened, Origin, Raw};
use crate::reader::sets::{Node, Set};
use crate::reader::source_span::SourceSpan;
use crate::reader::words::shown;

impl<'r> Fields<'r> {
    /// Returns the entries of a map. If the value is not a map, reports an error that shows `example` and that
    /// `explain` can extend.
    pub(crate) fn entries(
        &self,
        name: &str,
        node: &Node<'r>,
        example: &str,
        explain: impl FnOnce(Diagnostic, Raw<'r>, Opened<'r>) -> Diagnostic,
    ) -> Vec<Entry<'r>> {
        match node.raw.map(|raw| (raw, raw.open())) {
            None => Vec::new(),
            Some((_, Opened::Map(entries))) => entries,
            Some((_, Opened::Tuple("", items))) if items.is_empty() => Vec::new(),
            Some((raw, other)) => {
                let title = format!("`{name}` must be a map, `{example}`");
                let problem = Diagnostic::error(Code::S104, raw.place, title)
                    .label(format!("found {}", other.describe()));
                self.cx.report(explain(problem, raw, other));
                Vec::new()
            }
        }
    }

    /// Returns the items of a list, each with its overrides.
    pub(crate) fn items(&self, name: &str, node: Node<'r>) -> Vec<Node<'r>> {
        let items = match node.raw.map(|raw| (raw, raw.open())) {
            None => Vec::new(),
            Some((_, Opened::List(items))) => items,
            Some((raw, other)) => {
                let title = format!("`{name}` must be a list, `[ .. ]`");
                let problem = Diagnostic::error(Code::S104, raw.place, title)
                    .label(format!("found {}", other.describe()));
                let SourceSpan { start, end, .. } = raw.place;
                let edits = vec![(start..start, "[".to_owned()), (end..end, "]".to_owned())];
                self.cx
                    .report(problem.help("enclose it in square brackets", edits));
                return Vec::new();
            }
        };
        let mut nodes: Vec<Node<'r>> = items.into_iter().map(Node::written).collect();
        for set in node.sets {
            let adds = set.inner().is_whole() && set.raw.origin != Origin::LeftOut;
            match set.index() {
                Some(index) if index < nodes.len() => nodes[index].apply(set.inner()),
                Some(index) if index == nodes.len() && adds => nodes.push(Node::written(set.raw)),
                _ => {
                    let title = format!("`{name}` has no item `{}`", shown(set.first()));
                    let label = format!(
                        "the list has length {}, and indices start at 0",
                        nodes.len()
                    );
                    self.cx
                        .report(Diagnostic::error(Code::S101, set.place(), title).label(label));
                }
            }
        }
        nodes.retain(|node| !node.is_left_out());
        nodes
    }

    /// Returns the original indices of the list items that no override removed.
    pub(crate) fn numbers(&self, name: &str) -> impl Iterator<Item = usize> {
        let inner = self.sets.iter().filter(|set| set.begins_with(name));
        let left_out = |set: Set<'_>| {
            let is_item = set.inner().is_whole() && set.raw.origin == Origin::LeftOut;
            set.index().filter(|_| is_item)
        };
        let left_out: Vec<usize> = inner.filter_map(|set| left_out(set.inner())).collect();
        (0..).filter(move |number| !left_out.contains(number))
    }
}
