//! Parses the top-level fields that protocols declare as a shorthand for `protocol` and `nodes`.

use kernel::protocol_spec::Shorthand;
use registry::{ConfiguredProtocol, RegistryEntry};

use crate::syntax::context::ClusterSize;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::{FieldType, Fields};
use crate::values::nodes::NODES_MAX;

/// Declares all shorthands. Returns the one that is present, if any, and the protocol that it
/// configures.
pub(crate) fn parse_shorthand(
    f: &mut Fields<'_>,
    registry: &[RegistryEntry],
) -> Option<(&'static str, ConfiguredProtocol)> {
    let mut found = None;
    for entry in registry {
        let Some(Shorthand { field, help }) = entry.info.shorthand else {
            continue;
        };
        if !f.has(field) || f.is_describing() {
            f.take(field, FieldType::optional("map from names to structs"), help);
        } else if found.is_none() {
            // Diagnostics refer to the documentation of the protocol's parameter.
            let path = f.child_path(&format!("protocol.{}", entry.info.name));
            let path = std::mem::replace(&mut f.path, path);
            found = entry.read(f).map(|it| (field, it));
            f.path = path;
        }
    }
    found
}

/// Declares `protocol` in a scenario that has the shorthand `field`, and reports an error if it is
/// present.
pub(crate) fn reject_protocol(f: &mut Fields<'_>, field: &str) {
    if f.take("protocol", FieldType::optional(""), "").is_specified() {
        let title = format!("`{field}` and `protocol` are mutually exclusive");
        let diagnostic = Diagnostic::error(Code::S106, f.span_of("protocol"), title);
        let label = "already selects a protocol";
        f.report(diagnostic.label("remove this field").secondary_label(f.span_of(field), label));
    }
}

/// Sets the cluster size to `total`, the number of nodes that the shorthand `field` needs. The size
/// is not part of the resolved scenario, so it follows later changes to that field.
pub(crate) fn implied_node_count(f: &Fields<'_>, field: &str, total: u32) -> u32 {
    let span = f.span_of(field);
    if u64::from(total) > NODES_MAX {
        let title = format!("`{field}` requires {total} nodes");
        f.report(
            Diagnostic::error(Code::S105, span, title).label(format!("the limit is {NODES_MAX}")),
        );
        return 1;
    }
    // Without any nodes, an error was already reported.
    *f.cx.cluster_size.borrow_mut() =
        (total > 0).then(|| ClusterSize { nodes: total, span, expression: String::new() });
    total.max(1)
}
