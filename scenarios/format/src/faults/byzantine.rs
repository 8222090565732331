//! Declares the behaviors of the `Byzantine` fault.

use kernel::id::NodeId;
use kernel::time::SimDuration;
use serde::ser::SerializeStructVariant;
use serde::{Serialize, Serializer};

use crate::faults::value::{FaultFields, FaultValue, NodeFilter, declare_keywords};
use crate::syntax::choices::{OptionParser, options};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::{Form, list, optional};
use crate::syntax::node_names::NodeNames;
use crate::syntax::scalars::{integer, positive_time, text};
use crate::values::nodes::{NodeSet, node, nodes};
use crate::values::reduce::{Reduce, Selector};

declare_keywords! {
    /// A behavior of a Byzantine node.
    pub enum BehaviorSpec in BEHAVIORS: () = {
        list_command: "explain behavior",
        example_template: "faults: [Byzantine(node: 7, behavior: [..])]",
    }
    /// Drops outgoing messages
    Silent("Silent(to: [0, 1])") {
        /// Affected message kinds. An empty list matches all kinds.
        kinds: Vec<String> = list(text()),
        /// Receivers whose messages are dropped
        to: NodeSet = nodes(); or NodeSet::All,
    }
    /// Sends conflicting messages to different nodes
    Equivocate("Equivocate(values: [\"a\", \"b\"])") {
        /// Affected message kinds. An empty list matches all kinds.
        kinds: Vec<String> = list(text()),
        /// Original value and its replacement. `None` flips a bit instead.
        values: Option<[String; 2]> => parse_values,
        /// Receivers of the altered message. `All` stands for the second half of the nodes.
        to: NodeSet = nodes(); or NodeSet::All,
    }
    /// Corrupts outgoing messages
    Mutate("Mutate()") {
        /// Affected message kinds. An empty list matches all kinds.
        kinds: Vec<String> = list(text()),
    }
    /// Resends earlier messages
    Replay("Replay()") {
        /// Affected message kinds. An empty list matches all kinds.
        kinds: Vec<String> = list(text()),
    }
    /// Delays outgoing messages
    Delay("Delay(by: \"200ms\")") {
        /// Delay added to every message
        by: SimDuration = positive_time(),
    }
    /// Impersonates another node. Authenticated links reject these messages.
    Forge("Forge(sender: 0)") {
        /// Node to impersonate
        sender: NodeId = node(),
    }
    /// Sends each message multiple times
    Flood("Flood(copies: 10)") {
        /// Number of copies of each message
        copies: u64 = integer(2..=1000),
        /// Affected message kinds. An empty list matches all kinds.
        kinds: Vec<String> = list(text()),
    }
    /// Runs two copies of the protocol with one identity. Requests alternate between them, and each message reaches either or both.
    Twins("Twins(first: [1, 2], second: 3)") {
        /// Nodes that exchange messages only with the first copy
        first: Option<NodeSet> = optional(nodes()),
        /// Nodes that exchange messages only with the second copy
        second: Option<NodeSet> = optional(nodes()),
    }
    /// Changes nothing, because the node's own class or settings misbehave. It is faulty from the start.
    Own("Own") {
    }
}

impl Serialize for BehaviorSpec {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let out = serializer.serialize_struct_variant("Behavior", 0, self.name(), 1)?;
        let mut fields = FaultFields { out, names: &NodeNames::default() };
        self.write_fields(&mut fields)?;
        fields.out.end()
    }
}

impl FaultValue for Vec<BehaviorSpec> {
    fn write<S: SerializeStructVariant>(
        &self,
        name: &'static str,
        out: &mut FaultFields<'_, S>,
    ) -> Result<(), S::Error> {
        out.add(name, self)
    }

    fn retain_nodes(&mut self, _: &'static str, filter: &mut NodeFilter<'_>) -> bool {
        self.retain_mut(|behavior| behavior.retain_nodes(filter));
        !self.is_empty()
    }
}

/// Maximum number of behaviors in a scenario. Each process tracks its behaviors in a 64-bit mask.
pub(crate) const BEHAVIORS_MAX: usize = 64;

fn parse_values(f: &mut Fields<'_>) -> Option<[String; 2]> {
    let doc =
        "Original string and its replacement. If the list is empty, a bit is flipped instead.";
    let values = f.field("values", list(text().spanned()), doc);
    let diagnostic = match &values[..] {
        [] => return None,
        [(first, a), (second, b)] if a == b => {
            Diagnostic::error(Code::S106, *second, "duplicate value")
                .label("repeated here")
                .secondary_label(*first, "first used here")
        }
        [(_, a), (_, b)] => return Some([a.clone(), b.clone()]),
        _ => {
            let title = "`values` must be empty or contain two strings";
            let help = "write `values: [\"a\", \"b\"]` to replace `a` with `b` for some receivers";
            Diagnostic::error(Code::S105, f.span_of("values"), title)
                .label("expected the original value and its replacement")
                .help(help, Vec::new())
        }
    };
    f.report(diagnostic);
    None
}

impl BehaviorSpec {
    /// Returns the message kinds that the behavior names.
    pub(crate) fn kinds(&self) -> &[String] {
        match self {
            BehaviorSpec::Silent { kinds, .. }
            | BehaviorSpec::Equivocate { kinds, .. }
            | BehaviorSpec::Mutate { kinds }
            | BehaviorSpec::Replay { kinds }
            | BehaviorSpec::Flood { kinds, .. } => kinds,
            BehaviorSpec::Delay { .. }
            | BehaviorSpec::Forge { .. }
            | BehaviorSpec::Twins { .. }
            | BehaviorSpec::Own {} => &[],
        }
    }
}
