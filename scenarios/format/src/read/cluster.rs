//! Parses the nodes, their topology and their protocol, which all other fields can refer to.

use kernel::overlay::Overlay;
use registry::{ConfiguredProtocol, NodeKind, RegistryEntry};

use crate::network::Routing;
use crate::network::topology::{
    EdgeDelays, build_overlay, graph_node_count, parse_routing, parse_topology,
};
use crate::overlay::TopologySpec;
use crate::protocol::shorthand::{implied_node_count, parse_shorthand, reject_protocol};
use crate::syntax::context::ClusterSize;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::{Constructor, Form, Leaf};
use crate::syntax::raw::ShallowValue;
use crate::syntax::scalars::to_unquoted_ron;
use crate::syntax::vocabulary::{NOTHING, Vocabulary};
use crate::values::names::{define_roles, parse_names};
use crate::values::nodes::NODES_MAX;
use crate::workload::parse_operation;

/// The nodes of a scenario, and the edges between them.
pub(super) struct Graph {
    pub(super) nodes: u32,
    pub(super) topology: TopologySpec,
    pub(super) overlay: Overlay,
    pub(super) edge_delays: EdgeDelays,
    pub(super) routing: Routing,
}

/// The field that selects the protocol.
#[derive(Clone, Copy)]
pub(super) struct ProtocolField {
    /// The field that replaces `protocol`, such as `services`, if the scenario has one.
    pub(super) shorthand: Option<&'static str>,
}

/// The descriptions of a protocol in reports.
#[derive(Default)]
pub(super) struct ProtocolTexts {
    pub(super) name: &'static str,
    /// The name with all settings.
    pub(super) full: String,
    /// The name with the settings that differ from their defaults.
    pub(super) brief: String,
}

/// Parses the graph and the protocol. The protocol is `None` if it is invalid.
pub(super) fn parse_cluster(
    f: &mut Fields<'_>,
    seed: u64,
    registry: &[RegistryEntry],
) -> (Graph, ProtocolField, Option<ConfiguredProtocol>) {
    // A shorthand comes first, because it can imply the number of nodes. An ordinary protocol comes
    // last, because its settings can depend on that number.
    let (shorthand, mut protocol) = parse_shorthand(f, registry).unzip();
    let field = ProtocolField { shorthand };
    let grouped_nodes = protocol.as_ref().map_or(0, |protocol| {
        define_roles(f, &protocol.roles, field.name());
        protocol.roles.nodes()
    });
    let explicit_nodes = (f.has("nodes") || f.is_describing()).then(|| parse_node_count(f));
    let topology = parse_topology(f);
    let nodes = explicit_nodes
        .or_else(|| graph_node_count(f, &topology))
        .or_else(|| shorthand.map(|field| implied_node_count(f, field, grouped_nodes)))
        .unwrap_or_else(|| parse_node_count(f));
    let (overlay, edge_delays) = build_overlay(f, &topology, nodes, seed);
    let routing = parse_routing(f);
    parse_names(f);
    if let Some(shorthand) = shorthand {
        reject_protocol(f, shorthand);
    } else {
        protocol = parse_protocol(f, registry);
    }
    if let Some(ConfiguredProtocol { roles, .. }) = &mut protocol
        && f.has_nodes(field.name(), grouped_nodes.into())
    {
        if let Err(title) = roles.resize(nodes) {
            let diagnostic = Diagnostic::error(Code::S120, f.span_of(field.name()), title);
            f.report_with_cluster_size(diagnostic.label("its roles do not fit `nodes`"));
        }
        define_roles(f, roles, field.name());
    }
    (Graph { nodes, topology, overlay, edge_delays, routing }, field, protocol)
}

impl ProtocolField {
    pub(super) fn name(self) -> &'static str {
        self.shorthand.unwrap_or("protocol")
    }

    /// Parses this field again, for the version that an upgrade leads to.
    pub(super) fn parse_version(
        self,
        f: &mut Fields<'_>,
        registry: &[RegistryEntry],
    ) -> Option<ConfiguredProtocol> {
        match self.shorthand {
            Some(_) => parse_shorthand(f, registry).map(|(_, protocol)| protocol),
            None => parse_protocol(f, registry),
        }
    }

    /// Describes the `protocol` that was parsed from this field.
    pub(super) fn texts(
        self,
        f: &Fields<'_>,
        protocol: Option<&ConfiguredProtocol>,
    ) -> ProtocolTexts {
        let name = protocol.map_or("", |it| it.entry.info.name);
        let Some(value) = f.resolved_value(self.name()) else {
            return ProtocolTexts { name, ..ProtocolTexts::default() };
        };
        let full = match self.shorthand {
            Some(field) => format!("{name}({field}: {})", value.to_line()),
            None => value.to_line(),
        };
        // Such settings describe a whole deployment, which is too long for a headline.
        let is_deployment =
            self.shorthand.is_some() || protocol.is_some_and(|it| it.nodes == NodeKind::BlackBox);
        let brief = if is_deployment { name.to_owned() } else { value.to_brief_line() };
        ProtocolTexts { name, full, brief }
    }
}

pub(super) fn parse_node_count(f: &mut Fields<'_>) -> u32 {
    let span = f.span_of("nodes");
    let kind = format!("integer, 1 to {NODES_MAX}");
    let nodes = Leaf::new(kind, 1, to_unquoted_ron, move |at, raw| {
        let number = u32::try_from(at.read_integer(raw, &(1..=NODES_MAX))?).ok()?;
        let expression = match raw.parse_shallow() {
            ShallowValue::Text(text) => text,
            _ => String::new(),
        };
        *at.parent.cx.cluster_size.borrow_mut() =
            Some(ClusterSize { nodes: number, span, expression });
        Some(number)
    });
    let doc = "Number of nodes. Node IDs start at 0. With `topology: File(..)`, defaults to the \
        size of the graph.";
    f.field("nodes", nodes, doc)
}

/// The vocabulary for `protocol`. The names come from the registry.
static PROTOCOLS: Vocabulary = Vocabulary { list_command: "list protocols", ..NOTHING };

fn parse_protocol(f: &mut Fields<'_>, registry: &[RegistryEntry]) -> Option<ConfiguredProtocol> {
    let names = registry.iter().map(|entry| entry.info.name).collect();
    let protocol = Constructor::new(names, Some(&PROTOCOLS), |f| {
        let mut entries = registry.iter();
        let entry = entries.find(|entry| entry.info.name == f.name())?;
        let mut protocol = entry.read(f)?;
        if f.is_describing() {
            parse_operation(f, &mut protocol);
        }
        Some(protocol)
    });
    let doc = "Protocol that the nodes run, with its parameters";
    f.field("protocol", protocol.none_if_invalid(), doc).flatten()
}
