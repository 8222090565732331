//! Declares the `services` field, which is a shorthand for `protocol: Services(services: ..)`.

use super::entry::{ProtocolWithEntry, RegistryEntry};
use super::nodes::NODES_MAX;
use crate::syntax::context::ClusterSize;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::{FieldType, Fields};

/// The name of the protocol that `services` selects.
pub(super) const SERVICES: &str = "Services";

/// Parses `services`, and returns whether it is present and the protocol that it configures.
pub(super) fn parse_services<'e>(
    f: &mut Fields<'_>,
    registry: &[&'e dyn RegistryEntry],
) -> (bool, Option<ProtocolWithEntry<'e>>) {
    let is_present = f.has("services") && !f.is_describing();
    let entry = registry.iter().find(|entry| entry.info().name == SERVICES);
    let mut protocol = None;
    if let Some(entry) = entry.filter(|_| is_present) {
        // Diagnostics refer to the documentation of the protocol's parameter.
        let path = f.child_path(&format!("protocol.{SERVICES}"));
        let path = std::mem::replace(&mut f.path, path);
        protocol = Some((*entry, entry.read(f)));
        f.path = path;
    } else {
        let doc = "Services that call each other, instead of `protocol` and `nodes`. See `stormglass explain Services`.";
        f.take(
            "services",
            FieldType::optional("map from names to structs"),
            doc,
        );
    }
    if is_present && protocol.is_none() {
        let title = format!("`services` requires the protocol `{SERVICES}`");
        let diagnostic = Diagnostic::error(Code::S102, f.span_of("services"), title);
        let help = "add the built-in protocols to this program's registry";
        f.report(
            diagnostic
                .label("the protocol is not registered")
                .help(help, Vec::new()),
        );
    }
    (is_present, protocol)
}

/// Declares `protocol` in a scenario that has `services`, and reports an error if it is present.
pub(super) fn reject_protocol(f: &mut Fields<'_>) {
    if f.take("protocol", FieldType::optional(""), "")
        .is_specified()
    {
        let title = "`services` and `protocol` are mutually exclusive";
        let diagnostic = Diagnostic::error(Code::S106, f.span_of("protocol"), title);
        let label = format!("selects the protocol `{SERVICES}`");
        f.report(
            diagnostic
                .label("remove this field")
                .secondary_label(f.span_of("services"), label),
        );
    }
}

/// Sets the cluster size to `total`, the number of nodes that the services need. The size is not part of the resolved
/// scenario, so it follows later changes to the services.
pub(super) fn implied_node_count(f: &Fields<'_>, total: u32) -> u32 {
    let span = f.span_of("services");
    if u64::from(total) > NODES_MAX {
        let title = format!("the services need {total} nodes");
        f.report(
            Diagnostic::error(Code::S105, span, title).label(format!("the limit is {NODES_MAX}")),
        );
        return 1;
    }
    // Without any nodes, an error was already reported.
    *f.cx.cluster_size.borrow_mut() = (total > 0).then(|| ClusterSize {
        nodes: total,
        span,
        expression: String::new(),
    });
    total.max(1)
}
