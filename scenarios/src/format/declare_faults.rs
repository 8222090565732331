//! Parses and validates the `faults` field. Each kind of fault has its own fields, followed by the shared fields that
//! define when it starts and ends.

use super::declare_byzantine::{BEHAVIORS_MAX, BehaviorSpec};
use super::declare_clocks::report_zero;
use super::declare_partitions::require_nodes;
use super::declare_trigger::{check_mark_exists, parse_end, parse_repeat_period, parse_trigger};
use super::entry::ConfiguredProtocol;
use super::faults::{
    DiskAfterCrash, FAULTS, FaultDefinition, FaultInfo, FaultKind, FaultSpec, FaultStart,
};
use super::nodes::NodeSet;
use super::triggers::{TriggerEvent, TriggerSpec};
use crate::syntax::choices::options;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::list;
use crate::syntax::message_text::{join_names, sanitize_input};
use crate::syntax::resolved::RonValue;
use sim_core::sim::FaultDuration;

options! {
    DISKS: DiskAfterCrash = {
        example_template: "faults: [Crash(node: 0, at: \"1s\", until: \"2s\", disk: ..)]",
    }
    /// The disk keeps its contents
    "Durable" => DiskAfterCrash::Durable,
    /// The disk is empty when the node restarts
    "Lost" => DiskAfterCrash::Lost,
}

/// Returns the name and metadata of each kind of fault.
pub fn fault_kinds() -> impl Iterator<Item = (&'static str, FaultInfo)> {
    FAULTS
        .names()
        .zip(FAULTS.values.iter().map(|(info, _)| *info))
}

/// Returns whether the field `name` ends or interrupts a fault.
pub(crate) fn is_fault_end_field(name: &str) -> bool {
    matches!(name, "until" | "for" | "flap")
}

/// Parses the `faults` list.
pub(super) fn parse_faults(
    f: &mut Fields<'_>,
    protocol: Option<&ConfiguredProtocol>,
) -> Vec<FaultSpec> {
    let marks = protocol.map(|protocol| protocol.entry.mark_names());
    let messages = protocol.and_then(|protocol| protocol.entry.message_kinds());
    let kinds = FAULTS.form_with(|f| parse_fault(f, marks.as_deref(), messages.as_deref()));
    let doc = "Faults to inject. Each has the ID `faults[i]`.";
    let mut faults = f.field("faults", list(kinds), doc);
    let texts = f.item_lines("faults");
    let entries = f.retained_indices("faults").zip(texts);
    for (fault, (index, text)) in faults.iter_mut().zip(entries) {
        (fault.index, fault.text) = (index, text);
    }
    check_behavior_limits(f, &faults);
    check_chaos_is_last(f, &faults);
    faults
}

/// Reports an error if a fault follows `Chaos`. The generated faults replace `Chaos` in the list, which would change
/// the index of any later fault.
fn check_chaos_is_last(f: &Fields<'_>, faults: &[FaultSpec]) {
    let mut rest = faults
        .iter()
        .skip_while(|fault| fault.kind.chaos().is_none());
    if let (Some(chaos), Some(next)) = (rest.next(), rest.next()) {
        let diagnostic = Diagnostic::error(Code::S106, next.span, "`Chaos` must be the last fault");
        let diagnostic = diagnostic
            .label("listed after `Chaos`")
            .secondary_label(chaos.span, "random faults are inserted here");
        f.report(diagnostic.help("use a single `Chaos` at the end of the list", Vec::new()));
    }
}

/// Maximum number of copies of one message. With several `Flood` behaviors, the total is the product of their `copies`
/// values.
const COPIES_MAX: u64 = 10_000;

/// Checks the limits on `Flood` copies and on the number of behaviors. The behavior limit covers all faults, because a
/// process tracks its behaviors in one bit mask.
fn check_behavior_limits(f: &mut Fields<'_>, faults: &[FaultSpec]) {
    let (mut behavior_count, mut copies) = (0, 1_u64);
    for fault in faults {
        if let FaultKind::Byzantine {
            behavior: behaviors,
            ..
        } = &fault.kind
        {
            behavior_count += behaviors.len();
            for behavior in behaviors {
                if let BehaviorSpec::Flood { copies: factor, .. } = behavior {
                    copies = copies.saturating_mul(*factor);
                }
            }
            if copies > COPIES_MAX {
                let title =
                    format!("the combined `Flood` behaviors send each message {copies} times");
                let diagnostic = Diagnostic::error(Code::S105, fault.span, title);
                return f.report(diagnostic.label(format!("the limit is {COPIES_MAX}")));
            }
            if behavior_count > BEHAVIORS_MAX {
                let title =
                    format!("this fault brings the total number of behaviors to {behavior_count}");
                let diagnostic = Diagnostic::error(Code::S105, fault.span, title);
                return f.report(
                    diagnostic.label(format!("the limit is {BEHAVIORS_MAX} per scenario")),
                );
            }
        }
    }
}

fn parse_fault(
    f: &mut Fields<'_>,
    marks: Option<&[&'static str]>,
    messages: Option<&[&'static str]>,
) -> FaultSpec {
    let errors_before = f.cx.diagnostic_count();
    let mut kind = FaultKind::parse(f);
    if !f.is_describing() {
        check_fields(f, &kind, f.cx.diagnostic_count() == errors_before);
    }
    let mut info = kind.info();
    if let Some(mark) = kind.target_mark() {
        // The target is unknown until the fault fires, so the trigger cannot depend on the target's own events.
        info.start = FaultStart::Simultaneous;
        check_mark_exists(f, &mark, marks);
    }
    let trigger = parse_trigger(f, &info, marks);
    if let Some(TriggerSpec::When(TriggerEvent::AfterRecv { kind, .. })) = &trigger
        && let Some(messages) = messages
        && f.cx.diagnostic_count() == errors_before
        && !messages.contains(&kind.as_str())
    {
        let title = format!("`{}` is not a message kind", sanitize_input(kind));
        let diagnostic = Diagnostic::error(Code::S130, f.span_of("when"), title)
            .label("this trigger can never fire");
        f.report(diagnostic.note(format!(
            "the protocol and its links send: {}",
            join_names(messages)
        )));
    }
    let (end, repeat_until) = parse_end(f, &info, trigger.as_ref());
    let every = parse_repeat_period(f, &info, trigger.as_ref(), end);
    if let FaultKind::Crash { disk, .. } = &mut kind {
        *disk = parse_disk_after_crash(f, end);
    }
    FaultSpec {
        index: 0,
        definition: FaultDefinition {
            kind,
            every,
            repeat_until,
            trigger,
            end,
        },
        text: String::new(),
        span: f.span(),
    }
}

/// Checks the constraints that the forms of the fields cannot express. Unless `is_valid` is set, some fields are
/// placeholders.
fn check_fields(f: &mut Fields<'_>, kind: &FaultKind, is_valid: bool) {
    let error = |code, field, title| Diagnostic::error(code, f.span_of(field), title);
    match kind {
        FaultKind::Churn {
            from,
            until: Some(until),
            ..
        } if until <= from => {
            let diagnostic = error(Code::S105, "until", "this churn ends before it starts");
            f.report(diagnostic.label(format!("the churn starts at {from}")));
        }
        FaultKind::Omission { send, receive, .. }
            if is_valid && send.is_never() && receive.is_never() =>
        {
            let title = "this `Omission` never drops a message";
            let diagnostic =
                Diagnostic::error(Code::S103, f.span(), title).label("both probabilities are zero");
            let help = "set `send` or `receive` to a probability greater than zero";
            f.report(diagnostic.help(help, Vec::new()));
        }
        FaultKind::Byzantine { behavior, .. } if is_valid && behavior.is_empty() => {
            let title = "`Byzantine` requires at least one behavior";
            let diagnostic = error(Code::S103, "behavior", title).label("empty list");
            let help = "add a behavior, such as `behavior: [Silent()]`";
            f.report(diagnostic.help(help, Vec::new()));
        }
        FaultKind::FailingDisk { p, .. } if is_valid && p.is_never() && f.has("p") => {
            f.report_zero("p", "this disk never fails");
        }
        FaultKind::Step { by, .. } if is_valid && by.as_nanos() == 0 && f.has("by") => {
            report_zero(f, "by")
        }
        FaultKind::OneWay {
            from: NodeSet::Marked(_),
            to: NodeSet::Marked(_),
            ..
        } => {
            let title = "only one of `from` and `to` can use `Marked`";
            f.report(error(Code::S103, "to", title).label("specify these nodes by ID"));
        }
        FaultKind::Bridge { .. } => require_nodes(f, 3),
        FaultKind::MajorityRing { .. } => require_nodes(f, 4),
        _ => {}
    }
}

/// Parses the `disk` field of a crash. The field is valid only if the node restarts.
fn parse_disk_after_crash(f: &mut Fields<'_>, end: FaultDuration) -> DiskAfterCrash {
    let doc = "State of the disk after the crash. Default: `Durable`.";
    let disks = DISKS.form_with(|f| *DISKS.value_of(f.name()));
    let explicit_disk = f.optional("disk", disks, doc);
    let restarts = f.has("until") || f.has("for");
    if explicit_disk.is_some() && !restarts {
        let title = "`disk` has no effect because this node never restarts";
        let diagnostic = Diagnostic::error(Code::S103, f.span_of("disk"), title);
        let help = "add `for: \"1s\"` to restart the node 1s after the crash";
        f.report(diagnostic.label("unused field").help(help, Vec::new()));
    }
    if end != FaultDuration::Forever && explicit_disk.is_none() {
        let durable = RonValue::Leaf("Durable".to_owned());
        f.record("disk", RonValue::Default(Box::new(durable)));
    }
    explicit_disk.unwrap_or(DiskAfterCrash::Durable)
}
