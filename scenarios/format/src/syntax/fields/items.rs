//! List items and map entries, with command-line overrides applied.

use super::Fields;
use crate::syntax::diagnostic::{Code, Diagnostic, Edits};
use crate::syntax::message_text::{join_names_or_none, sanitize_input};
use crate::syntax::overrides::{Node, RelativeOverride};
use crate::syntax::raw::{Entry, Origin, RawRon, ShallowValue};
use crate::syntax::resolved::RonValue;
use crate::syntax::source_span::SourceSpan;

/// Maximum number of entries in a map. Lookup is a linear search.
const ENTRIES_MAX: usize = 1_000;

impl<'r> Fields<'r> {
    /// Returns the entries of a map. If the value is not a map, reports an error that shows
    /// `example`. The callback `explain` can add details to that error.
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

    /// Returns the entries of a map with string keys, each with the span of its key and its
    /// overrides.
    pub(crate) fn named_items(
        &self,
        name: &str,
        node: Node<'r>,
    ) -> Vec<(String, SourceSpan, Node<'r>)> {
        let mut items: Vec<(String, SourceSpan, Node<'r>)> = Vec::new();
        let entries =
            self.entries(name, &node, "{ \"name\": .. }", |diagnostic, raw, found| match found {
                ShallowValue::Struct("", fields) => diagnostic
                    .help("use braces and quote the names", struct_to_map_edits(raw, &fields)),
                _ => diagnostic,
            });
        for entry in entries {
            let key = sanitize_input(&entry.key);
            let span = entry.key_span;
            if let Some((_, first, _)) = items.iter().find(|item| item.0 == entry.key) {
                self.cx.report(Diagnostic::duplicate(&format!("`{key}`"), span, *first));
                continue;
            }
            if items.len() == ENTRIES_MAX {
                let title = format!("`{name}` has more than {ENTRIES_MAX} entries");
                self.cx
                    .report(Diagnostic::error(Code::S004, span, title).label("exceeds the limit"));
                break;
            }
            if !entry.is_key_valid {
                let title = format!("the keys of `{name}` must be quoted");
                let diagnostic = Diagnostic::error(Code::S104, span, title).label("missing quotes");
                let edits = vec![(span.range(), RonValue::text(&key).to_line())];
                self.cx.report(diagnostic.help("add quotes", edits));
            }
            items.push((entry.key, span, Node::from_raw(entry.value)));
        }
        for entry_override in node.overrides {
            let key = entry_override.first_segment();
            let span = entry_override.span();
            let inner = entry_override.strip_first_segment();
            if let Some((_, _, item)) = items.iter_mut().find(|item| item.0 == key) {
                item.apply(inner);
            } else if inner.replaces_value() && inner.raw.origin != Origin::Removed {
                items.push((key.to_owned(), span, Node::from_raw(inner.raw)));
            } else {
                let keys = || items.iter().map(|item| item.0.as_str());
                let title = format!("`{name}` has no entry `{}`", sanitize_input(key));
                let diagnostic = Diagnostic::error(Code::S101, span, title).label("unknown key");
                let note = format!("keys of `{name}`: {}", join_names_or_none(keys()));
                self.cx.report(diagnostic.suggest(key, keys()).note(note));
            }
        }
        items.retain(|(_, _, item)| !item.is_removed());
        items
    }

    /// Returns the items of a list, each with its overrides.
    pub(crate) fn items(&self, name: &str, node: Node<'r>) -> Vec<Node<'r>> {
        let mut items = self.all_items(name, node);
        items.retain(|item| !item.is_removed());
        items
    }

    /// Like [`Fields::items`], but includes the items that an override removed.
    fn all_items(&self, name: &str, node: Node<'r>) -> Vec<Node<'r>> {
        let items = match node.raw.map(|raw| (raw, raw.parse_shallow())) {
            None => Vec::new(),
            Some((raw, _)) if raw.origin == Origin::Removed => Vec::new(),
            Some((_, ShallowValue::List(items))) => items,
            // A list of one item needs no brackets.
            Some((raw, _)) => vec![raw],
        };
        let mut nodes: Vec<Node<'r>> = items.into_iter().map(Node::from_raw).collect();
        for item_override in node.overrides {
            match select_item(name, &nodes, item_override) {
                Ok(index) if index < nodes.len() => {
                    nodes[index].apply(item_override.strip_first_segment())
                }
                Ok(_) => nodes.push(Node::from_raw(item_override.raw)),
                Err(diagnostic) => self.cx.report(*diagnostic),
            }
        }
        nodes
    }

    /// Returns the input of a field without declaring it.
    fn peek(&self, name: &str) -> Node<'r> {
        let raw = self.entry(name).map(|entry| entry.value);
        let mut node = raw.map_or_else(Node::default, Node::from_raw);
        for field_override in self.overrides.iter().filter(|it| it.starts_with(name)) {
            node.apply(field_override.strip_first_segment());
        }
        node
    }

    /// Opens the items of the list `name` that have one constructor, without declaring the list.
    pub(crate) fn peek_items(&self, name: &str, constructor: &'static str) -> Vec<Fields<'r>> {
        let node = self.peek(name);
        // A search reads many scenarios, so it is worth not parsing the list twice.
        let mut values = node.raw.iter().chain(node.overrides.iter().map(|it| &it.raw));
        if !values.any(|it| it.text.contains(constructor)) {
            return Vec::new();
        }
        let mut items = self.cx.without_diagnostics(|| self.items(name, node));
        items.retain(|it| constructor_name(it) == Some(constructor));
        items.into_iter().filter_map(|it| self.open(name, it, &[constructor], None)).collect()
    }

    /// Returns the original indices of the list items that no override removed.
    pub(crate) fn retained_indices(&self, name: &str) -> impl Iterator<Item = usize> {
        let node = self.peek(name);
        let items = if node.is_removed() || node.overrides.is_empty() {
            Vec::new()
        } else {
            self.all_items(name, node)
        };
        (0..).filter(move |index| !items.get(*index).is_some_and(Node::is_removed))
    }
}

/// Returns the constructor name of a list item, such as `Crash`, unless the item is removed or
/// anonymous.
fn constructor_name<'r>(item: &Node<'r>) -> Option<&'r str> {
    match item.raw?.parse_shallow() {
        ShallowValue::Struct(name, _) | ShallowValue::Tuple(name, _) if !name.is_empty() => {
            Some(name)
        }
        _ => None,
    }
}

/// Returns the index of the item that an override selects, either by index or by a unique
/// constructor name. An override that appends an item selects the end of the list.
fn select_item(
    list: &str,
    items: &[Node<'_>],
    item_override: RelativeOverride<'_>,
) -> Result<usize, Box<Diagnostic>> {
    let segment = item_override.first_segment();
    let span = item_override.span();
    let appends = item_override.strip_first_segment().replaces_value()
        && item_override.raw.origin != Origin::Removed;
    if let Some(index) =
        item_override.index().filter(|index| *index < items.len() + usize::from(appends))
    {
        return Ok(index);
    }
    let named = (0..items.len()).filter(|index| constructor_name(&items[*index]) == Some(segment));
    let name = sanitize_input(segment);
    Err(Box::new(match named.collect::<Vec<_>>()[..] {
        [index] => return Ok(index),
        [] => Diagnostic::error(Code::S101, span, format!("`{list}` has no item `{name}`"))
            .label(format!("the list has length {}, and indices start at 0", items.len()))
            .suggest(segment, items.iter().filter_map(constructor_name)),
        [first, ..] => {
            Diagnostic::error(Code::S106, span, format!("`{list}` has several `{name}` items"))
                .label("ambiguous")
                .help("select the item by its index", vec![(span.range(), first.to_string())])
        }
    }))
}

/// Returns the edits that convert a struct to a map.
pub(crate) fn struct_to_map_edits(raw: RawRon<'_>, fields: &[Entry<'_>]) -> Edits {
    let SourceSpan { start, end, .. } = raw.span;
    let names = fields.iter().map(|field| {
        let name = RonValue::text(&sanitize_input(&field.key)).to_line();
        (field.key_span.range(), name)
    });
    let mut edits = vec![(start..start + 1, "{".to_owned())];
    edits.extend(names);
    edits.push((end - 1..end, "}".to_owned()));
    edits
}
