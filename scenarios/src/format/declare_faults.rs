//! Declares the `faults` field. Each kind of fault has its own fields, followed by the shared fields that define when
//! it starts and ends.

use super::chaos::chaos;
use super::declare_byzantine::{BEHAVIORS_MAX, parse_byzantine};
use super::declare_churn::parse_churn;
use super::declare_delay::delay_distribution;
use super::declare_partitions::{parse_flap, parse_groups, require_nodes};
use super::declare_trigger::{check_mark_exists, parse_end, parse_repeat_period, parse_trigger};
use super::entry::ConfiguredProtocol;
use super::faults::FaultEnd::{self, Never, Optional, Required};
use super::faults::FaultStart::{self, AtStart, AtTime, OnTrigger, OptionalTrigger, Simultaneous};
use super::faults::{
    BehaviorSpec, DiskAfterCrash, Drift, FaultInfo, FaultKind, FaultSpec, ResumeOrder, Skew,
};
use super::nodes::{NodeSet, fault_targets, node, nodes};
use crate::syntax::choices::{OptionParser, options};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::list;
use crate::syntax::resolved::RonValue;
use crate::syntax::scalars::{
    integer, number, probability, signed_integer, signed_time, size, time,
};
use sim_core::kernel::random::Probability;
use sim_core::kernel::time::SimDuration;
use sim_core::sim::FaultDuration;

/// The declaration of a kind of fault: its start and end rules, and a parser for its specific fields.
#[derive(Debug)]
pub(super) struct FaultDeclaration {
    info: FaultInfo,
    read: OptionParser<FaultKind>,
}

const fn declare_fault(
    start: FaultStart,
    end: FaultEnd,
    read: OptionParser<FaultKind>,
) -> FaultDeclaration {
    let info = FaultInfo { start, end };
    FaultDeclaration { info, read }
}

/// Declares a fault with an optional trigger and an optional end. By default, it lasts for the whole run.
const fn ongoing_fault(read: OptionParser<FaultKind>) -> FaultDeclaration {
    declare_fault(OptionalTrigger, Optional("until"), read)
}

const fn partition_fault(read: OptionParser<FaultKind>) -> FaultDeclaration {
    declare_fault(Simultaneous, Optional("heal"), read)
}

fn parse_one_way(f: &mut Fields<'_>) -> FaultKind {
    let from = f.field(
        "from",
        fault_targets(),
        "Senders whose messages are dropped",
    );
    let to = f.field(
        "to",
        fault_targets(),
        "Receivers that the senders cannot reach",
    );
    if let (NodeSet::Marked(_), NodeSet::Marked(_)) = (&from, &to) {
        let title = "only one of `from` and `to` can use `Marked`";
        let diagnostic = Diagnostic::error(Code::S103, f.span_of("to"), title);
        f.report(diagnostic.label("specify these nodes by ID"));
    }
    let flap = parse_flap(f);
    FaultKind::OneWay { from, to, flap }
}

options! {
    FAULTS: FaultDeclaration = {
        noun: "fault",
        list_command: "list faults",
        example_template: "faults: [..]",
    }
    /// A node crashes, either permanently or until it restarts from its disk
    "Crash(node: 0, at: \"5ms\", for: \"1s\")"
        => declare_fault(OnTrigger, Optional("restart"), |f| FaultKind::Crash {
        node: parse_targets(f, "Nodes to crash"),
        disk: DiskAfterCrash::Durable,
    }),
    /// A node leaves the group, and notifies its peers if the protocol supports that
    "Leave(node: 3, at: \"5s\")" => declare_fault(OnTrigger, Never, |f| FaultKind::Leave {
        node: parse_targets(f, "Nodes that leave the group"),
    }),
    /// A node joins the group for the first time, or rejoins after leaving
    "Join(node: 3, at: \"10s\")" => declare_fault(AtTime, Never, |f| FaultKind::Join {
        node: f.field("node", nodes(), "Nodes that join the group"),
    }),
    /// Nodes leave and rejoin at random times
    "Churn(node: 4..=7, session_length: Exponential(mean: \"30s\"), downtime: Exponential(mean: \"10s\"), until: \"5min\")"
        => declare_fault(AtStart, Never, parse_churn),
    /// A node stops processing events temporarily, and incoming events are queued
    "Pause(node: 1, at: \"2ms\", for: \"500ms\")"
        => declare_fault(OnTrigger, Required("until"), |f| FaultKind::Pause {
        node: parse_targets(f, "Nodes to pause. Their incoming events are queued."),
        resume_order: f.field("resume_order", RESUME_ORDERS.choice().or(ResumeOrder::InOrder), "Order in which queued events are processed after the pause"),
    }),
    /// A node takes time to process each event
    "Slow(node: 1, processing: Exponential(mean: \"20ms\"))" => ongoing_fault(|f| FaultKind::Slow {
        node: parse_targets(f, "Nodes to slow down"),
        processing: f.field("processing", delay_distribution(), "Processing time per event"),
    }),
    /// A node's service times increase by a factor
    "BrownOut(node: 0, factor: 4, at: \"2s\", for: \"5s\")" => ongoing_fault(|f| {
        let doc = "Multiplier for service times, such as the time to handle a call";
        let factor = f.field("factor", number(1.0..=1000.0), doc);
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the factor is between 1 and 1000")]
        let permille = (factor * 1_000.0).round() as u32;
        FaultKind::BrownOut { node: parse_targets(f, "Nodes whose service times increase"), factor_permille: permille }
    }),
    /// A node drops messages that it sends or receives
    "Omission(node: 2, send: 0.3, receive: 0.1, until: \"5s\")" => ongoing_fault(parse_omission),
    /// An adversary controls a node
    "Byzantine(node: 7, behavior: [Silent(to: [0, 1]), Replay()], at: \"1ms\")"
        => declare_fault(OptionalTrigger, Never, parse_byzantine),
    /// Every disk write takes time
    "SlowDisk(node: All, latency: Uniform(\"1ms\", \"20ms\"))" => ongoing_fault(|f| FaultKind::SlowDisk {
        node: parse_targets(f, "Nodes with slow disks"),
        latency: f.field("latency", delay_distribution(), "Latency of one write"),
    }),
    /// A disk acknowledges writes before they are durable, so a crash loses the most recent writes
    "LostWrites(node: 0, count: 2), Crash(node: 0, at: \"5ms\", for: \"1s\")"
        => ongoing_fault(|f| FaultKind::LostWrites {
        node: parse_targets(f, "Nodes whose disks lose acknowledged writes"),
        count: f.field("count", integer(1..=u64::MAX), "Number of most recent writes that a crash loses"),
    }),
    /// The last write before a crash is torn
    "TornWrite(node: 0), Crash(node: 0, at: \"5ms\", for: \"1s\")"
        => ongoing_fault(|f| FaultKind::TornWrite {
        node: parse_targets(f, "Nodes whose last write before a crash is torn"),
    }),
    /// A disk has limited capacity, and a failed write stops the process
    "FullDisk(node: 0, capacity: \"4KiB\")" => ongoing_fault(|f| FaultKind::FullDisk {
        node: parse_targets(f, "Nodes with limited disk space. A failed write stops the process."),
        capacity: f.field("capacity", size(), "Disk capacity"),
    }),
    /// Disk writes fail at random, and a failed write stops the process
    "FailingDisk(node: 0, p: 0.01)" => ongoing_fault(parse_failing_disk),
    /// A wall clock has a constant offset
    "Skew(node: All, within: \"50ms\")" => declare_fault(AtStart, Never, parse_skew),
    /// A clock runs too fast or too slow
    "Drift(node: 0, ppm: -200)" => ongoing_fault(parse_drift),
    /// A wall clock jumps forward or backward
    "Step(node: 0, by: \"-500ms\", at: \"1s\")" => declare_fault(OnTrigger, Never, parse_clock_step),
    /// Nodes in different groups cannot communicate
    "Partition(groups: [0..=3, 4..=7], at: \"1s\", heal: \"3s\")"
        => partition_fault(|f| FaultKind::Partition {
        groups: parse_groups(f),
        flap: parse_flap(f),
    }),
    /// Messages are blocked in one direction only (asymmetric partition)
    "OneWay(from: 0, to: [1, 2], at: \"0s\", for: \"2s\")" => partition_fault(parse_one_way),
    /// Two halves of the cluster can reach one bridge node, but not each other
    "Bridge(node: 4, at: \"1s\", heal: \"3s\")" => partition_fault(|f| {
        let node = f.field("node", node(), "Node that both halves can reach").0;
        require_nodes(f, 3);
        FaultKind::Bridge { node, flap: parse_flap(f) }
    }),
    /// Every node can reach a majority, but no two nodes reach the same majority
    "MajorityRing(at: \"1s\", heal: \"3s\")" => partition_fault(|f| {
        require_nodes(f, 4);
        FaultKind::MajorityRing { flap: parse_flap(f) }
    }),
    /// A node is disconnected from all other nodes
    "Isolate(node: 2, at: \"0s\", heal: \"4s\", flap: (down: \"300ms\", up: \"200ms\"))"
        => partition_fault(|f| FaultKind::Isolate {
        node: parse_targets(f, "Nodes to isolate"),
        flap: parse_flap(f),
    }),
    /// `stormglass check` injects different random faults in each run
    "Chaos(except: [Clocks])" => declare_fault(AtStart, Never, |f| FaultKind::Chaos(chaos(f))),
}

options! {
    RESUME_ORDERS: ResumeOrder = {
        example_template: "faults: [Pause(node: 1, at: \"1s\", for: \"1s\", resume_order: ..)]",
    }
    /// Process events in arrival order
    "InOrder" => ResumeOrder::InOrder,
    /// Process timers before messages, as in a runtime with a dedicated timer thread
    "TimersFirst" => ResumeOrder::TimersFirst,
}

options! {
    DISKS: DiskAfterCrash = {
        example_template: "faults: [Crash(node: 0, at: \"1s\", restart: \"2s\", disk: ..)]",
    }
    /// The disk keeps its contents
    "Durable" => DiskAfterCrash::Durable,
    /// The disk is empty when the node restarts
    "Lost" => DiskAfterCrash::Lost,
}

fn parse_targets(f: &mut Fields<'_>, doc: &'static str) -> NodeSet {
    f.field("node", fault_targets(), doc)
}

/// Returns the name and metadata of each kind of fault.
pub fn fault_kinds() -> impl Iterator<Item = (&'static str, FaultInfo)> {
    FAULTS
        .names()
        .zip(FAULTS.values.iter().map(|kind| kind.info))
}

/// Parses the `faults` list.
pub(super) fn parse_faults(
    f: &mut Fields<'_>,
    protocol: Option<&dyn ConfiguredProtocol>,
) -> Vec<FaultSpec> {
    let marks = protocol.map(|protocol| protocol.marks());
    let kinds = FAULTS.form_with(|f| parse_fault(f, marks.as_deref()));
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
        if let FaultKind::Byzantine { behaviors, .. } = &fault.kind {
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

fn parse_fault(f: &mut Fields<'_>, marks: Option<&[&'static str]>) -> FaultSpec {
    let FaultDeclaration { info, read } = FAULTS.value_of(f.name());
    let mut kind = read(f);
    let mut info = *info;
    if let Some(mark) = kind.target_mark() {
        // The target is unknown until the fault fires, so the trigger cannot depend on the target's own events.
        info.start = Simultaneous;
        check_mark_exists(f, mark, marks);
    }
    let trigger = parse_trigger(f, &info, marks);
    let (end, repeat_until) = parse_end(f, &info, trigger.as_ref());
    let every = parse_repeat_period(f, &info, trigger.as_ref(), end);
    if let FaultKind::Crash { disk, .. } = &mut kind {
        *disk = parse_disk_after_crash(f, end);
    }
    FaultSpec {
        index: 0,
        kind,
        every,
        repeat_until,
        trigger,
        end,
        text: String::new(),
        span: f.span(),
    }
}

/// Parses the `disk` field of a crash. The field is valid only if the node restarts.
fn parse_disk_after_crash(f: &mut Fields<'_>, end: FaultDuration) -> DiskAfterCrash {
    let doc = "State of the disk after the crash. Default: `Durable`.";
    let disks = DISKS.form_with(|f| *DISKS.value_of(f.name()));
    let explicit_disk = f.optional("disk", disks, doc);
    let restarts = f.has("restart") || f.has("for");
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

fn parse_failing_disk(f: &mut Fields<'_>) -> FaultKind {
    let node = parse_targets(
        f,
        "Nodes with failing disks. A failed write stops the process.",
    );
    let errors_before = f.cx.diagnostic_count();
    let p = f.field("p", probability(), "Probability that a write fails");
    if p.is_never() && f.has("p") && f.cx.diagnostic_count() == errors_before {
        f.report_zero("p", "this disk never fails");
    }
    FaultKind::FailingDisk { node, p }
}

fn parse_clock_step(f: &mut Fields<'_>) -> FaultKind {
    let node = parse_targets(f, "Nodes whose wall clocks jump");
    let errors_before = f.cx.diagnostic_count();
    let by = f.field(
        "by",
        signed_time(),
        "Size of the jump. Positive values move the clock forward.",
    );
    if by.as_nanos() == 0 && f.has("by") && f.cx.diagnostic_count() == errors_before {
        report_zero(f, "by");
    }
    FaultKind::Step { node, by }
}

fn parse_omission(f: &mut Fields<'_>) -> FaultKind {
    let node = parse_targets(f, "Nodes that drop messages");
    let errors_before = f.cx.diagnostic_count();
    let probability_form = || probability().or(Probability::NEVER);
    let doc = "Probability of dropping an outgoing message";
    let send = f.field("send", probability_form(), doc);
    let doc = "Probability of dropping an incoming message";
    let receive = f.field("receive", probability_form(), doc);
    if send.is_never() && receive.is_never() && f.cx.diagnostic_count() == errors_before {
        let title = "this `Omission` never drops a message";
        let diagnostic =
            Diagnostic::error(Code::S103, f.span(), title).label("both probabilities are zero");
        let help = "set `send` or `receive` to a probability greater than zero";
        f.report(diagnostic.help(help, Vec::new()));
    }
    FaultKind::Omission {
        node,
        send,
        receive,
    }
}

fn parse_skew(f: &mut Fields<'_>) -> FaultKind {
    let node = f.field("node", nodes(), "Nodes with skewed wall clocks");
    let errors_before = f.cx.diagnostic_count();
    let doc = "Clock offset. Positive values set the clock ahead.";
    let by = f.optional("by", signed_time(), doc);
    let doc = "Maximum offset in either direction. Each node gets a random offset.";
    let within = f.optional("within", time(), doc);
    if require_exactly_one(f, errors_before, "by") {
        if within == Some(SimDuration::ZERO) {
            f.report_zero("within", "a skew of zero has no effect");
        } else if by.is_some_and(|by| by.as_nanos() == 0) {
            report_zero(f, "by");
        }
    }
    let offset = match within {
        Some(within) => Skew::Within(within),
        None => Skew::By(by.unwrap_or_default()),
    };
    FaultKind::Skew { node, offset }
}

fn parse_drift(f: &mut Fields<'_>) -> FaultKind {
    const FULL_SPEED: i32 = 1_000_000;
    let node = parse_targets(f, "Nodes whose clocks drift");
    let errors_before = f.cx.diagnostic_count();
    let doc = "Drift rate in parts per million. At 100, a clock gains 100us per second.";
    let rates = signed_integer(1 - FULL_SPEED..=FULL_SPEED);
    let ppm = f.optional("ppm", rates, doc);
    let doc =
        "Maximum drift in either direction, in parts per million. Each node gets a random rate.";
    let within = f.optional("within", integer(1..=FULL_SPEED as u32 - 1), doc);
    if require_exactly_one(f, errors_before, "ppm") && ppm == Some(0) {
        report_zero(f, "ppm");
    }
    let rate = match within {
        Some(within) => Drift::Within(within),
        None => Drift::Ppm(ppm.unwrap_or_default()),
    };
    FaultKind::Drift { node, rate }
}

/// Checks that exactly one of two fields is present: the field named by `first`, or `within`. Returns `true` if the
/// check passes and no earlier field had an error.
fn require_exactly_one(f: &mut Fields<'_>, errors_before: usize, first: &'static str) -> bool {
    if f.is_describing() || f.cx.diagnostic_count() != errors_before {
        return false;
    }
    let title = format!("`{}` requires either `{first}` or `within`", f.name());
    let (span, code) = match (f.has(first), f.has("within")) {
        (true, true) => (f.span_of("within"), Code::S106),
        (false, false) => (f.span_of(first), Code::S103),
        _ => return true,
    };
    f.report(Diagnostic::error(code, span, title).label("specify exactly one"));
    false
}

fn report_zero(f: &mut Fields<'_>, name: &str) {
    let title = format!("`{name}` must not be zero");
    let diagnostic = Diagnostic::error(Code::S105, f.span_of(name), title);
    f.report(diagnostic.label("this fault would have no effect"));
}
