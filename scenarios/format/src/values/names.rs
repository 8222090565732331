//! Declares the `names` field, and resolves the names of nodes.

use kernel::protocol_spec::Roles;
use serde::{Serialize, Serializer};

use crate::syntax::context::Context;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::Map;
use crate::syntax::message_text::sanitize_input;
use crate::syntax::node_names::{Members, NodeNames, is_valid_name};
use crate::syntax::source_span::SourceSpan;
use crate::values::nodes::{NodeSet, nodes};

/// Parses `names`. Call this after the number of nodes is known.
pub(crate) fn parse_names(f: &mut Fields<'_>) {
    let mut members = nodes();
    members.notation.options.clear();
    let doc = "Names that can replace node IDs: `{\"leader\": 0, \"east\": 1..=3}`. The first \
        member of `east` is `east.0`.";
    for (name, span, set) in f.optional("names", Map(members), doc).unwrap_or_default() {
        let error = |title: String, label| {
            f.report(Diagnostic::error(Code::S105, span, title).label(label))
        };
        let shown = sanitize_input(&name);
        match set.static_ranges(f.cluster_size()).filter(|it| !it.is_empty()) {
            _ if !is_valid_name(&name) => error(
                format!("invalid name `{shown}`"),
                "use a letter followed by letters, digits, `_` and `-`",
            ),
            None => error(format!("`{shown}` has no fixed members"), "list at least one node"),
            Some(members) => {
                check_unused(f.cx, &name, span);
                f.cx.node_names.borrow_mut().declared.push((name, members));
            }
        }
    }
}

/// Defines a name for each role of the protocol that `field` configures. A second call replaces the
/// nodes of the roles.
pub(crate) fn define_roles(f: &Fields<'_>, roles: &Roles, field: &str) {
    let checked = std::mem::take(&mut f.cx.node_names.borrow_mut().groups);
    for (name, nodes) in roles.named().filter(|(_, nodes)| !nodes.is_empty()) {
        if checked.iter().all(|(known, _)| known != name) {
            check_unused(f.cx, name, f.span_of(field));
        }
        let members = vec![(nodes.start, nodes.end - 1)];
        f.cx.node_names.borrow_mut().groups.push((name.to_owned(), members));
    }
    let mut numbered: Vec<(String, Members)> = Vec::new();
    for (name, nodes) in roles.numbered().filter(|(_, nodes)| !nodes.is_empty()) {
        match numbered.iter_mut().find(|(known, _)| known == name) {
            Some((_, members)) => {
                let earlier = members.iter().flat_map(|(first, last)| *first..=*last);
                *members = earlier.chain(nodes).map(|node| (node, node)).collect();
            }
            None => numbered.push((name.to_owned(), vec![(nodes.start, nodes.end - 1)])),
        }
    }
    *f.cx.node_names.borrow_mut().numbered_roles = numbered;
}

/// Reports an error if `name` is already the name of a parameter or of other nodes.
fn check_unused(cx: &Context<'_>, name: &str, span: SourceSpan) {
    let error = |title: &str| {
        let title = format!("`{}` {title}", sanitize_input(name));
        Diagnostic::error(Code::S106, span, title)
            .label("ambiguous name")
            .help("rename one of them", Vec::new())
    };
    if let Some(param) = cx.params.borrow().get(name) {
        cx.report(
            error("names both nodes and a parameter").secondary_label(param.span, "the parameter"),
        );
    } else if cx.node_names.borrow().sets().any(|(other, _)| other == name) {
        cx.report(error("is already the name of other nodes"));
    }
}

impl NodeNames {
    /// Returns a name that resolves to exactly this set.
    pub(crate) fn name_of_set(&self, set: &NodeSet) -> Option<String> {
        if let NodeSet::One(node) = set {
            return self.name_of(*node);
        }
        let (name, _) = self.sets().find(|(_, members)| NodeSet::from_members(members) == *set)?;
        Some(name.clone())
    }

    /// Renumbers the entries of `names`, and removes those that become empty.
    pub(crate) fn remove_node(&mut self, removed: u32) {
        self.declared.retain_mut(|(_, members)| {
            let mut set = NodeSet::from_members(members);
            let is_kept = set.remove_node(removed);
            *members = set.static_ranges(u32::MAX).unwrap_or_default();
            is_kept
        });
    }
}

impl Serialize for NodeNames {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let entries = self.declared.iter();
        serializer
            .collect_map(entries.map(|(name, members)| (name, NodeSet::from_members(members))))
    }
}
