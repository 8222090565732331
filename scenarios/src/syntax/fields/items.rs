//! List items and map entries, with command-line overrides applied.

use super::Fields;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::message_text::sanitize_input;
use crate::syntax::overrides::{Node, RelativeOverride};
use crate::syntax::raw::{Entry, Origin, RawRon, ShallowValue};
use crate::syntax::source_span::SourceSpan;

impl<'r> Fields<'r> {
    /// Returns the entries of a map. If the value is not a map, reports an error that shows `example`. The callback
    /// `explain` can add details to that error.
    pub(crate) fn entries(
        &self,
        name: &str,
        node: &Node<'r>,
        example: &str,
        explain: impl FnOnce(Diagnostic, RawRon<'r>, ShallowValue<'r>) -> Diagnostic,
    ) -> Vec<Entry<'r>> {
        match node.raw.map(|raw| (raw, raw.parse_shallow())) {
            None => Vec::new(),
            Some((_, ShallowValue::Map(entries))) => entries,
            Some((_, ShallowValue::Tuple("", items))) if items.is_empty() => Vec::new(),
            Some((raw, other)) => {
                let title = format!("`{name}` must be a map, `{example}`");
                let diagnostic = Diagnostic::error(Code::S104, raw.span, title)
                    .label(format!("found {}", other.describe()));
                self.cx.report(explain(diagnostic, raw, other));
                Vec::new()
            }
        }
    }

    /// Returns the items of a list, each with its overrides.
    pub(crate) fn items(&self, name: &str, node: Node<'r>) -> Vec<Node<'r>> {
        let items = match node.raw.map(|raw| (raw, raw.parse_shallow())) {
            None => Vec::new(),
            Some((_, ShallowValue::List(items))) => items,
            Some((raw, other)) => {
                let title = format!("`{name}` must be a list, `[ .. ]`");
                let diagnostic = Diagnostic::error(Code::S104, raw.span, title)
                    .label(format!("found {}", other.describe()));
                let SourceSpan { start, end, .. } = raw.span;
                let edits = vec![(start..start, "[".to_owned()), (end..end, "]".to_owned())];
                self.cx
                    .report(diagnostic.help("enclose it in square brackets", edits));
                return Vec::new();
            }
        };
        let mut nodes: Vec<Node<'r>> = items.into_iter().map(Node::from_raw).collect();
        for item_override in node.overrides {
            let appends = item_override.strip_first_segment().replaces_value()
                && item_override.raw.origin != Origin::Removed;
            match item_override.index() {
                Some(index) if index < nodes.len() => {
                    nodes[index].apply(item_override.strip_first_segment())
                }
                Some(index) if index == nodes.len() && appends => {
                    nodes.push(Node::from_raw(item_override.raw))
                }
                _ => {
                    let title = format!(
                        "`{name}` has no item `{}`",
                        sanitize_input(item_override.first_segment())
                    );
                    let label = format!(
                        "the list has length {}, and indices start at 0",
                        nodes.len()
                    );
                    self.cx.report(
                        Diagnostic::error(Code::S101, item_override.span(), title).label(label),
                    );
                }
            }
        }
        nodes.retain(|node| !node.is_removed());
        nodes
    }

    /// Returns the original indices of the list items that no override removed.
    pub(crate) fn retained_indices(&self, name: &str) -> impl Iterator<Item = usize> {
        let inner = self
            .overrides
            .iter()
            .filter(|item_override| item_override.starts_with(name));
        let removed = |item_override: RelativeOverride<'_>| {
            let is_item = item_override.strip_first_segment().replaces_value()
                && item_override.raw.origin == Origin::Removed;
            item_override.index().filter(|_| is_item)
        };
        let removed: Vec<usize> = inner
            .filter_map(|item_override| removed(item_override.strip_first_segment()))
            .collect();
        (0..).filter(move |index| !removed.contains(index))
    }
}
