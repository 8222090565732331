//! Checks that relate several fields of a scenario.

use kernel::id::NodeId;
use kernel::time::SimDuration;
use registry::is_frame_kind;

use crate::BehaviorSpec;
use crate::faults::triggers::TriggerSpec;
use crate::faults::{FaultKind, FaultSpec};
use crate::network::Routing;
use crate::network::links::{LinkSpec, links_brief};
use crate::read::churn::check_activation_limit;
use crate::scenario::Scenario;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::message_text::{join_names, sanitize_input};
use crate::syntax::source_span::SourceSpan;
use crate::syntax::units::{format_size, format_size_rounded};
use crate::workload::RequestSchedule;

/// Routing stores every edge, and a complete graph of this size has a million.
const ROUTED_COMPLETE_NODES_MAX: u32 = 1_024;

/// Reports the errors and warnings that involve several fields.
pub(super) fn check_scenario(f: &mut Fields<'_>, scenario: &Scenario) {
    // An interleaving issues requests regardless of their times.
    if scenario.interleaving.is_none() {
        warn_if_after_stop(f, scenario, f.span_of("stop"));
    }
    warn_if_stages_overlap(f, scenario);
    check_memory_limit(f, scenario);
    check_activation_limit(f, scenario);
    check_reachability(f, scenario);
    check_mtu(f, scenario);
    check_edge_bandwidths(f, scenario);
    check_message_kinds(f, scenario);
    check_payload_memory(f, scenario);
}

/// Rejects a cluster that would exceed the memory limit even if its nodes had no protocol state.
fn check_memory_limit(f: &mut Fields<'_>, scenario: &Scenario) {
    let required = scenario.minimum_memory();
    let limit = scenario.stop.memory;
    if required > limit {
        let title =
            format!("{} nodes exceed the memory limit of {}", scenario.nodes, format_size(limit));
        let label = format!("`stop.memory` must be at least {}", format_size_rounded(required));
        let diagnostic = Diagnostic::error(Code::S105, f.span_of("stop"), title);
        f.report_with_cluster_size(diagnostic.label(label));
    }
}

/// Rejects an `mtu` that has no effect.
fn check_mtu(f: &mut Fields<'_>, scenario: &Scenario) {
    if scenario.network.mtu.is_some() && scenario.mtu().is_none() {
        let label = if scenario.protocol.entry.info.has_own_transport {
            format!("{} has its own transport", scenario.protocol_name)
        } else {
            format!("`links: {}` does not fragment messages", scenario.links_brief)
        };
        let diagnostic = Diagnostic::error(Code::S103, f.span_of("network"), "`mtu` has no effect");
        let help = "remove `mtu`, or use links such as `Reliable` that send datagrams";
        f.report(diagnostic.label(label).help(help, Vec::new()));
    }
}

/// Rejects a `bandwidth` for pairs of nodes of which none is an edge of the routed network.
fn check_edge_bandwidths(f: &mut Fields<'_>, scenario: &Scenario) {
    if !scenario.has_detours() {
        return;
    }
    for entry in scenario.network.overrides.iter().filter(|it| it.changes.bandwidth.is_some()) {
        let [Some(from), Some(to)] =
            [&entry.from, &entry.to].map(|it| it.static_ranges(scenario.nodes))
        else {
            continue;
        };
        let has_edge = |from: &[(u32, u32)], to: &[(u32, u32)]| {
            let senders = from.iter().flat_map(|(first, last)| *first..=*last);
            let mut neighbors = senders.flat_map(|it| scenario.overlay.neighbors(NodeId(it)));
            neighbors.any(|it| to.iter().any(|(first, last)| (*first..=*last).contains(&it.0)))
        };
        let is_used = has_edge(&from, &to) || entry.is_bidirectional && has_edge(&to, &from);
        if !is_used {
            let title = "this `bandwidth` applies to no edge";
            let diagnostic = Diagnostic::error(Code::S103, entry.span, title);
            let help =
                "with `routing: ShortestPath`, limit an edge of the path, or a node in `hosts`";
            f.report(diagnostic.label("these nodes are not neighbors").help(help, Vec::new()));
        }
    }
}

/// Rejects a workload whose distinct payloads exceed the memory limit, because the checkers keep
/// all of them.
fn check_payload_memory(f: &mut Fields<'_>, scenario: &Scenario) {
    let mut total = 0_u64;
    for entry in &scenario.workload {
        let Some(size) = entry.size else { continue };
        // The link of each sender holds its own copy of a payload.
        let senders = if scenario.links.is_assumed() { 1 } else { entry.node.size(scenario.nodes) };
        let payloads = scenario.distinct_payloads(entry).unwrap_or(1).max(senders);
        total = total.saturating_add(payloads.saturating_mul(size));
        if total > scenario.stop.memory {
            let title = format!(
                "the payloads exceed `stop.memory`, which is {}",
                format_size(scenario.stop.memory)
            );
            let diagnostic = Diagnostic::error(Code::S105, entry.span, title)
                .label(format!("about {payloads} payloads of {}", format_size(size)));
            return f.report(
                diagnostic
                    .help("use fewer or smaller payloads, or raise `stop.memory`", Vec::new()),
            );
        }
    }
}

/// Warns about workload entries and faults that are scheduled after the run ends.
fn warn_if_after_stop(f: &mut Fields<'_>, scenario: &Scenario, stop: SourceSpan) {
    let end = scenario.stop.at;
    let line = f.cx.sources.position(stop).0;
    let has_stop_field = f.has("stop");
    let warning = |subject: &str, start_time: SimDuration, span: SourceSpan| {
        let line_suffix = if has_stop_field && stop.source == span.source {
            format!(" (line {line})")
        } else {
            String::new()
        };
        let title = format!("{subject} at {start_time}, but the run stops at {end}{line_suffix}");
        let diagnostic = Diagnostic::warning(Code::W201, span, title).label("too late");
        if has_stop_field {
            diagnostic.secondary_label(stop, format!("the run stops at {end}"))
        } else {
            diagnostic
        }
    };
    let mut warnings = Vec::new();
    for entry in &scenario.workload {
        let (RequestSchedule::Once { at: begin } | RequestSchedule::Repeated { from: begin, .. }) =
            entry.schedule;
        if begin > end {
            let subject = if begin <= scenario.horizon() && !scenario.has_final_phase() {
                "this workload entry runs only if the run must continue: it starts"
            } else {
                "this workload entry never runs: it starts"
            };
            warnings.push(warning(subject, begin, entry.span));
        }
    }
    for fault in &scenario.faults {
        let begin = match &fault.trigger {
            Some(TriggerSpec::At(begin) | TriggerSpec::Between(begin, _)) => *begin,
            Some(TriggerSpec::When(_)) | None => continue,
        };
        if begin > end {
            let effect = if begin <= scenario.horizon() {
                "fires only if the run must continue"
            } else {
                "never fires"
            };
            let subject = format!("this fault {effect}: {}", fault.kind.display_name());
            warnings.push(warning(&subject, begin, fault.span));
        }
    }
    warnings.into_iter().for_each(|diagnostic| f.report(diagnostic));
}

/// Warns about each upgrade that starts before an earlier one has ended, unless both have only one
/// target.
fn warn_if_stages_overlap(f: &Fields<'_>, scenario: &Scenario) {
    let nodes = scenario.faultable_nodes();
    let upgrades = scenario.faults.iter().filter_map(|it| Some((it, it.upgrade_times(nodes)?)));
    let upgrades = Vec::from_iter(upgrades);
    let is_rollout = |fault: &FaultSpec| match &fault.kind {
        FaultKind::Upgrade { node, .. } => node.size(nodes) > 1,
        _ => false,
    };
    for &(fault, (start, _)) in &upgrades {
        let is_overlapped = |(other, (from, until)): &&(&FaultSpec, _)| {
            (from, other.index) < (&start, fault.index)
                && start < *until
                && (is_rollout(fault) || is_rollout(other))
        };
        if let Some((earlier, (_, end))) = upgrades.iter().find(is_overlapped) {
            let title = format!("this upgrade starts at {start}, before an earlier one has ended");
            let help = format!(
                "start it after {end}; to overlap them on purpose, write one `Upgrade` for each node"
            );
            let diagnostic = Diagnostic::warning(Code::W204, fault.span, title)
                .label("overlaps another upgrade")
                .secondary_label(earlier.span, format!("lasts until {end}"));
            f.report(diagnostic.help(help, Vec::new()));
        }
    }
}

/// Checks that the topology and the routing let the protocol reach the nodes that it addresses.
fn check_reachability(f: &mut Fields<'_>, scenario: &Scenario) {
    let graph = &scenario.overlay;
    let span = f.span_of("topology");
    if graph.is_complete() {
        if scenario.has_detours() && graph.nodes() > ROUTED_COMPLETE_NODES_MAX {
            let title = format!(
                "`ShortestPath` supports complete graphs of up to {ROUTED_COMPLETE_NODES_MAX} \
                 nodes"
            );
            let diagnostic = Diagnostic::error(Code::S107, f.span_of("routing"), title);
            f.report(
                diagnostic.label("too many edges").help("use a sparser `topology`", Vec::new()),
            );
        }
        return;
    }
    match scenario.routing {
        Routing::ShortestPath if !crate::overlay::is_strongly_connected(graph) => {
            let title = "`ShortestPath` needs a path from every node to every other node";
            let diagnostic = Diagnostic::error(Code::S107, span, title);
            let help = "add edges, or use `routing: Flooding` and let some nodes be unreachable";
            f.report(diagnostic.label("this graph is not connected").help(help, Vec::new()));
        }
        Routing::Direct | Routing::ShortestPath | Routing::Flooding { .. } => {}
    }
}

/// Reports faults that make the network lose or duplicate messages, which contradicts assumed links.
pub(super) fn check_lossy_faults(f: &Fields<'_>, links: LinkSpec, faults: &[FaultSpec]) {
    if links.is_assumed() {
        for fault in faults.iter() {
            if let FaultKind::Degrade { loss, .. } = &fault.kind
                && fault.kind.loses_or_duplicates()
            {
                let verb = if loss.is_never() { "duplicate" } else { "lose" };
                let title = format!(
                    "{} is incompatible with a fault that {verb}s messages",
                    links_brief(f)
                );
                let help = format!(
                    "write `links: {}` to simulate the link layer",
                    links.guarantee().name()
                );
                let diagnostic = Diagnostic::error(Code::S121, fault.span, title);
                f.report(
                    diagnostic
                        .label(format!("assumed links {verb} no message"))
                        .help(help, Vec::new()),
                );
            }
        }
    }
}

/// Rejects a message kind that a script or a Byzantine behavior names but that no message has.
fn check_message_kinds(f: &mut Fields<'_>, scenario: &Scenario) {
    let network = &scenario.network;
    let spans = &scenario.spans;
    let late = network.delayed_messages.iter().map(|it| (spans.late, &it.message.kind, true));
    let byzantine = scenario.faults.iter().flat_map(|fault| {
        let behaviors = match &fault.kind {
            FaultKind::Byzantine { behavior, .. } => &behavior[..],
            _ => &[],
        };
        behaviors.iter().flat_map(BehaviorSpec::kinds).map(|kind| (Some(fault.span), kind, false))
    });
    let mut named = late.chain(byzantine).filter(|(_, kind, _)| !kind.is_empty()).peekable();
    let Some(kinds) = named.peek().and_then(|_| scenario.protocol.entry.message_kinds()) else {
        return;
    };
    let is_known = |kind: &str, may_be_frame: bool| {
        kinds.contains(&kind) || may_be_frame && is_frame_kind(kind)
    };
    if let Some((Some(span), kind, _)) =
        named.find(|(_, kind, may_be_frame)| !is_known(kind, *may_be_frame))
    {
        let title = format!("`{}` is not a message kind", sanitize_input(kind));
        let diagnostic =
            Diagnostic::error(Code::S130, span, title).label("this selects no message");
        f.report(
            diagnostic.note(format!("the protocol and its links send: {}", join_names(&kinds))),
        );
    }
}
