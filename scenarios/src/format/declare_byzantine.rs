//! Declares the `Byzantine` fault and its behaviors.

use super::faults::{BehaviorSpec, FaultKind};
use super::nodes::{NodeSet, node, nodes};
use crate::syntax::choices::{OptionParser, options};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::{Form, list};
use crate::syntax::scalars::{integer, positive_time, text};

options! {
    BEHAVIORS: OptionParser<BehaviorSpec> = {
        list_command: "explain behavior",
        example_template: "faults: [Byzantine(node: 7, behavior: [..])]",
    }
    /// Drops outgoing messages
    "Silent(to: [0, 1])" => |f| BehaviorSpec::Silent {
        kinds: parse_kinds(f),
        to: f.field("to", nodes().or(NodeSet::All), "Receivers whose messages are dropped"),
    },
    /// Sends conflicting messages to different nodes
    "Equivocate(values: [\"a\", \"b\"])" => |f| {
        let (kinds, values) = (parse_kinds(f), parse_values(f));
        let doc = "Receivers of the altered message. `All` stands for the second half of the nodes.";
        let to = f.field("to", nodes().or(NodeSet::All), doc);
        BehaviorSpec::Equivocate { kinds, values, to }
    },
    /// Corrupts outgoing messages
    "Mutate()" => |f| BehaviorSpec::Mutate { kinds: parse_kinds(f) },
    /// Resends earlier messages
    "Replay()" => |f| BehaviorSpec::Replay { kinds: parse_kinds(f) },
    /// Delays outgoing messages
    "Delay(by: \"200ms\")" => |f| BehaviorSpec::Delay {
        by: f.field("by", positive_time(), "Delay added to every message"),
    },
    /// Impersonates another node. Authenticated links reject these messages.
    "Forge(sender: 0)" => |f| BehaviorSpec::Forge {
        sender: f.field("sender", node(), "Node to impersonate").0,
    },
    /// Sends each message multiple times
    "Flood(copies: 10)" => |f| BehaviorSpec::Flood {
        copies: f.field("copies", integer(2..=1000), "Number of copies of each message"),
        kinds: parse_kinds(f),
    },
}

/// Maximum number of behaviors in a scenario. Each process tracks its behaviors in a 64-bit mask.
pub(super) const BEHAVIORS_MAX: usize = 64;

pub(super) fn parse_byzantine(f: &mut Fields<'_>) -> FaultKind {
    let node = f.field("node", nodes(), "Nodes that the adversary controls");
    let errors_before = f.cx.diagnostic_count();
    let behaviors = f.field(
        "behavior",
        list(BEHAVIORS.form()).required(),
        "Behaviors of the Byzantine nodes",
    );
    if !f.is_describing() && f.cx.diagnostic_count() == errors_before && behaviors.is_empty() {
        let span = f.span_of("behavior");
        let diagnostic = Diagnostic::error(
            Code::S103,
            span,
            "`Byzantine` requires at least one behavior",
        );
        let help = "add a behavior, such as `behavior: [Silent()]`";
        f.report(diagnostic.label("empty list").help(help, Vec::new()));
    }
    FaultKind::Byzantine { node, behaviors }
}

fn parse_kinds(f: &mut Fields<'_>) -> Vec<String> {
    let doc = "Affected message kinds. An empty list matches all kinds.";
    f.field("kinds", list(text()), doc)
}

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
