//! Declares `faults`: the fields of each kind of fault, followed by its trigger and its end.

use super::chaos::{chaos, check_chaos_is_last};
use super::declare_byzantine::{BEHAVIORS_MAX, byzantine};
use super::declare_churn::churn;
use super::declare_delay::delay_distribution;
use super::declare_partitions::{flap, groups, require_nodes};
use super::declare_trigger::{check_mark_exists, end, repeat_period, trigger};
use super::entry::ConfiguredProtocol;
use super::faults::FaultEnd::{self, Never, Optional, Required};
use super::faults::FaultStart::{self, AtStart, AtTime, OnTrigger, OptionalTrigger, Simultaneous};
use super::faults::{
    BehaviorSpec, DiskAfterCrash, Drift, FaultInfo, FaultKind, FaultSpec, ResumeOrder, Skew,
};
use super::nodes::{NodeSet, fault_targets, node, nodes};
use crate::reader::choices::{Reader, words};
use crate::reader::diagnostic::{Code, Diagnostic};
use crate::reader::fields::Fields;
use crate::reader::forms::list;
use crate::reader::resolved::RonValue;
use crate::reader::scalars::{number, probability, signed, signed_time, size, time, whole};
use sim_core::kernel::random::Probability;
use sim_core::kernel::time::SimDuration;
use sim_core::sim::FaultDuration;

/// The declaration of a kind of fault: its start and end rules, and a parser for its specific fields.
#[derive(Debug)]
pub(super) struct FaultDeclaration {
    info: FaultInfo,
    read: Reader<FaultKind>,
}

const fn kind(start: FaultStart, end: FaultEnd, read: Reader<FaultKind>) -> FaultDeclaration {
    let info = FaultInfo { start, end };
    FaultDeclaration { info, read }
}

/// Declares a fault with an optional trigger and an optional end. By default, it lasts for the whole run.
const fn ongoing(read: Reader<FaultKind>) -> FaultDeclaration {
    kind(OptionalTrigger, Optional("until"), read)
}

const fn partition(read: Reader<FaultKind>) -> FaultDeclaration {
    kind(Simultaneous, Optional("heal"), read)
}

fn one_way(f: &mut Fields<'_>) -> FaultKind {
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
        let diagnostic = Diagnostic::error(Code::S103, f.place_of("to"), title);
        f.report(diagnostic.label("specify these nodes by ID"));
    }
    let flap = flap(f);
    FaultKind::OneWay { from, to, flap }
}

words! {
    FAULTS: FaultDeclaration = {
        noun: "fault",
        told_by: "list faults",
        around: "faults: [..]",
    }
    /// A node crashes, either permanently or until it restarts from its disk
    "Crash(node: 0, at: \"5ms\", for: \"1s\")"
        => kind(OnTrigger, Optional("restart"), |f| FaultKind::Crash {
        node: targets(f, "Nodes to crash"),
        disk: DiskAfterCrash::Durable,
    }),
    /// A node leaves the group, and notifies its peers if the protocol supports that
    "Leave(node: 3, at: \"5s\")" => kind(OnTrigger, Never, |f| FaultKind::Leave {
        node: targets(f, "Nodes that leave the group"),
    }),
    /// A node joins the group for the first time, or rejoins after leaving
    "Join(node: 3, at: \"10s\")" => kind(AtTime, Never, |f| FaultKind::Join {
        node: f.field("node", nodes(), "Nodes that join the group"),
    }),
    /// Nodes leave and rejoin at random times
    "Churn(node: 4..=7, stays: Exponential(mean: \"30s\"), away: Exponential(mean: \"10s\"), until: \"5min\")"
        => kind(AtStart, Never, churn),
    /// A node stops processing events temporarily, and incoming events are queued
    "Pause(node: 1, at: \"2ms\", for: \"500ms\")"
        => kind(OnTrigger, Required("until"), |f| FaultKind::Pause {
        node: targets(f, "Nodes to pause. Their incoming events are queued."),
        wakes: f.field("wakes", RESUME_ORDERS.choice().or(ResumeOrder::InOrder), "Order in which queued events are processed after the pause"),
    }),
    /// A node takes time to process each event
    "Slow(node: 1, processing: Exponential(mean: \"20ms\"))" => ongoing(|f| FaultKind::Slow {
        node: targets(f, "Nodes to slow down"),
        processing: f.field("processing", delay_distribution(), "Processing time per event"),
    }),
    /// A node's service times increase by a factor
    "BrownOut(node: 0, factor: 4, at: \"2s\", for: \"5s\")" => ongoing(|f| {
        let doc = "Multiplier for service times, such as the time to handle a call";
        let factor = f.field("factor", number(1.0..=1000.0), doc);
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the factor is between 1 and 1000")]
        let permille = (factor * 1_000.0).round() as u32;
        FaultKind::BrownOut { node: targets(f, "Nodes whose service times increase"), permille }
    }),
    /// A node drops messages that it sends or receives
    "Omission(node: 2, send: 0.3, receive: 0.1, until: \"5s\")" => ongoing(omission),
    /// An adversary controls a node
    "Byzantine(node: 7, behaviour: [Silent(to: [0, 1]), Replay()], at: \"1ms\")"
        => kind(OptionalTrigger, Never, byzantine),
    /// Every disk write takes time
    "SlowDisk(node: All, latency: Uniform(\"1ms\", \"20ms\"))" => ongoing(|f| FaultKind::SlowDisk {
        node: targets(f, "Nodes with slow disks"),
        latency: f.field("latency", delay_distribution(), "Latency of one write"),
    }),
    /// A disk acknowledges writes before they are durable, so a crash loses the most recent writes
    "LostWrites(node: 0, count: 2), Crash(node: 0, at: \"5ms\", for: \"1s\")"
        => ongoing(|f| FaultKind::LostWrites {
        node: targets(f, "Nodes whose disks lose acknowledged writes"),
        count: f.field("count", whole(1..=u64::MAX), "Number of most recent writes that a crash loses"),
    }),
    /// The last write before a crash is torn
    "TornWrite(node: 0), Crash(node: 0, at: \"5ms\", for: \"1s\")"
        => ongoing(|f| FaultKind::TornWrite {
        node: targets(f, "Nodes whose last write before a crash is torn"),
    }),
    /// A disk has limited capacity, and a failed write stops the process
    "FullDisk(node: 0, capacity: \"4KiB\")" => ongoing(|f| FaultKind::FullDisk {
        node: targets(f, "Nodes with limited disk space. A failed write stops the process."),
        capacity: f.field("capacity", size(), "Disk capacity"),
    }),
    /// Disk writes fail at random, and a failed write stops the process
    "FailingDisk(node: 0, p: 0.01)" => ongoing(failing_disk),
    /// A wall clock has a constant offset
    "Skew(node: All, within: \"50ms\")" => kind(AtStart, Never, skew),
    /// A clock runs too fast or too slow
    "Drift(node: 0, ppm: -200)" => ongoing(drift),
    /// A wall clock jumps forward or backward
    "Step(node: 0, by: \"-500ms\", at: \"1s\")" => kind(OnTrigger, Never, step),
    /// Nodes in different groups cannot communicate
    "Partition(groups: [0..=3, 4..=7], at: \"1s\", heal: \"3s\")"
        => partition(|f| FaultKind::Partition {
        groups: groups(f),
        flap: flap(f),
    }),
    /// Messages are blocked in one direction only (asymmetric partition)
    "OneWay(from: 0, to: [1, 2], at: \"0s\", for: \"2s\")" => partition(one_way),
    /// Two halves of the cluster can reach one bridge node, but not each other
    "Bridge(node: 4, at: \"1s\", heal: \"3s\")" => partition(|f| {
        let node = f.field("node", node(), "Node that both halves can reach").0;
        require_nodes(f, 3);
        FaultKind::Bridge { node, flap: flap(f) }
    }),
    /// Every node can reach a majority, but no two nodes reach the same majority
    "MajorityRing(at: \"1s\", heal: \"3s\")" => partition(|f| {
        require_nodes(f, 4);
        FaultKind::MajorityRing { flap: flap(f) }
    }),
    /// A node is disconnected from all other nodes
    "Isolate(node: 2, at: \"0s\", heal: \"4s\", flap: (down: \"300ms\", up: \"200ms\"))"
        => partition(|f| FaultKind::Isolate {
        node: targets(f, "Nodes to isolate"),
        flap: flap(f),
    }),
    /// `stormglass check` injects different random faults in each run
    "Chaos(except: [Clocks])" => kind(AtStart, Never, chaos),
}

words! {
    RESUME_ORDERS: ResumeOrder = {
        around: "faults: [Pause(node: 1, at: \"1s\", for: \"1s\", wakes: ..)]",
    }
    /// Process events in arrival order
    "InOrder" => ResumeOrder::InOrder,
    /// Process timers before messages, as in a runtime with a dedicated timer thread
    "TimersFirst" => ResumeOrder::TimersFirst,
}

words! {
    DISKS: DiskAfterCrash = {
        around: "faults: [Crash(node: 0, at: \"1s\", restart: \"2s\", disk: ..)]",
    }
    /// The disk keeps its contents
    "Durable" => DiskAfterCrash::Durable,
    /// The disk is empty when the node restarts
    "Lost" => DiskAfterCrash::Lost,
}

fn targets(f: &mut Fields<'_>, doc: &'static str) -> NodeSet {
    f.field("node", fault_targets(), doc)
}

/// Returns the name and metadata of each kind of fault.
pub fn fault_kinds() -> impl Iterator<Item = (&'static str, FaultInfo)> {
    FAULTS
        .names()
        .zip(FAULTS.meant.iter().map(|kind| kind.info))
}

/// Parses the `faults` list.
pub(super) fn faults(
    f: &mut Fields<'_>,
    protocol: Option<&dyn ConfiguredProtocol>,
) -> Vec<FaultSpec> {
    let marks = protocol.map(|protocol| protocol.marks());
    let kinds = FAULTS.built(|f| fault(f, marks.as_deref()));
    let doc = "Faults to inject. Each has the ID `faults[i]`.";
    let mut faults = f.field("faults", list(kinds), doc);
    let texts = f.item_lines("faults");
    let entries = f.numbers("faults").zip(texts);
    for (fault, (index, text)) in faults.iter_mut().zip(entries) {
        (fault.index, fault.text) = (index, text);
    }
    check_behavior_limits(f, &faults);
    check_chaos_is_last(f, &faults);
    faults
}

/// Maximum number of copies of one message. The factors of several `Flood` behaviors multiply.
const COPIES_MAX: u64 = 10_000;

/// Checks the limits on `Flood` copies and on the number of behaviors. The behavior limit covers all faults, because a
/// process tracks its behaviors in one bit mask.
fn check_behavior_limits(f: &mut Fields<'_>, faults: &[FaultSpec]) {
    let (mut behavior_count, mut copies) = (0, 1_u64);
    for fault in faults {
        if let FaultKind::Byzantine { behaviors, .. } = &fault.kind {
            behavior_count += behaviors.len();
            for behavior in behaviors {
                if let BehaviorSpec::Flood { copies: times, .. } = behavior {
                    copies = copies.saturating_mul(*times);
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

fn fault(f: &mut Fields<'_>, marks: Option<&[&'static str]>) -> FaultSpec {
    let FaultDeclaration { info, read } = FAULTS.meant(f.name());
    let mut kind = read(f);
    let mut info = *info;
    if let Some(mark) = kind.target_mark() {
        // The target is unknown until the fault fires, so the trigger cannot depend on the target's own events.
        info.start = Simultaneous;
        check_mark_exists(f, mark, marks);
    }
    let trigger = trigger(f, &info, marks);
    let (end, repeat_until) = end(f, &info, trigger.as_ref());
    let every = repeat_period(f, &info, trigger.as_ref(), end);
    if let FaultKind::Crash { disk, .. } = &mut kind {
        *disk = disk_after_crash(f, end);
    }
    FaultSpec {
        index: 0,
        kind,
        every,
        repeat_until,
        trigger,
        end,
        text: String::new(),
        span: f.place(),
    }
}

/// Parses the `disk` field of a crash. The field is valid only if the node restarts.
fn disk_after_crash(f: &mut Fields<'_>, end: FaultDuration) -> DiskAfterCrash {
    let doc = "State of the disk after the crash. Default: `Durable`.";
    let disks = DISKS.built(|f| *DISKS.meant(f.name()));
    let written = f.optional("disk", disks, doc);
    let ends = f.has("restart") || f.has("for");
    if written.is_some() && !ends {
        let title = "`disk` has no effect because this node never restarts";
        let diagnostic = Diagnostic::error(Code::S103, f.place_of("disk"), title);
        let help = "add `for: \"1s\"` to restart the node 1s after the crash";
        f.report(diagnostic.label("unused field").help(help, Vec::new()));
    }
    if end != FaultDuration::Forever && written.is_none() {
        let durable = RonValue::Leaf("Durable".to_owned());
        f.record("disk", RonValue::Default(Box::new(durable)));
    }
    written.unwrap_or(DiskAfterCrash::Durable)
}

fn failing_disk(f: &mut Fields<'_>) -> FaultKind {
    let node = targets(
        f,
        "Nodes with failing disks. A failed write stops the process.",
    );
    let errors_before = f.cx.count();
    let p = f.field("p", probability(), "Probability that a write fails");
    if p.is_never() && f.has("p") && f.cx.count() == errors_before {
        f.zero("p", "this disk never fails");
    }
    FaultKind::FailingDisk { node, p }
}

fn step(f: &mut Fields<'_>) -> FaultKind {
    let node = targets(f, "Nodes whose wall clocks jump");
    let errors_before = f.cx.count();
    let by = f.field(
        "by",
        signed_time(),
        "Size of the jump. Positive values move the clock forward.",
    );
    if by.as_nanos() == 0 && f.has("by") && f.cx.count() == errors_before {
        report_zero(f, "by");
    }
    FaultKind::Step { node, by }
}

fn omission(f: &mut Fields<'_>) -> FaultKind {
    let node = targets(f, "Nodes that drop messages");
    let errors_before = f.cx.count();
    let chance = || probability().or(Probability::NEVER);
    let doc = "Probability of dropping an outgoing message";
    let send = f.field("send", chance(), doc);
    let doc = "Probability of dropping an incoming message";
    let receive = f.field("receive", chance(), doc);
    if send.is_never() && receive.is_never() && f.cx.count() == errors_before {
        let title = "this `Omission` never drops a message";
        let diagnostic =
            Diagnostic::error(Code::S103, f.place(), title).label("both probabilities are zero");
        let help = "set `send` or `receive` to a probability greater than zero";
        f.report(diagnostic.help(help, Vec::new()));
    }
    FaultKind::Omission {
        node,
        send,
        receive,
    }
}

fn skew(f: &mut Fields<'_>) -> FaultKind {
    let node = f.field("node", nodes(), "Nodes with skewed wall clocks");
    let errors_before = f.cx.count();
    let doc = "Clock offset. Positive values set the clock ahead.";
    let by = f.optional("by", signed_time(), doc);
    let doc = "Maximum offset in either direction. Each node gets a random offset.";
    let within = f.optional("within", time(), doc);
    if require_exactly_one(f, errors_before, "by") {
        if within == Some(SimDuration::ZERO) {
            f.zero("within", "a skew of zero has no effect");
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

fn drift(f: &mut Fields<'_>) -> FaultKind {
    const FULL_SPEED: i32 = 1_000_000;
    let node = targets(f, "Nodes whose clocks drift");
    let errors_before = f.cx.count();
    let doc = "Drift rate in parts per million. At 100, a clock gains 100us per second.";
    let rates = signed(1 - FULL_SPEED..=FULL_SPEED);
    let ppm = f.optional("ppm", rates, doc);
    let doc =
        "Maximum drift in either direction, in parts per million. Each node gets a random rate.";
    let within = f.optional("within", whole(1..=FULL_SPEED as u32 - 1), doc);
    if require_exactly_one(f, errors_before, "ppm") && ppm == Some(0) {
        report_zero(f, "ppm");
    }
    let rate = match within {
        Some(within) => Drift::Within(within),
        None => Drift::Ppm(ppm.unwrap_or_default()),
    };
    FaultKind::Drift { node, rate }
}

/// Checks that exactly one of the fields `first` and `within` is present. Returns true if so and no earlier field had
/// an error.
fn require_exactly_one(f: &mut Fields<'_>, errors_before: usize, first: &'static str) -> bool {
    if f.describing() || f.cx.count() != errors_before {
        return false;
    }
    let title = format!("`{}` requires either `{first}` or `within`", f.name());
    let (span, code) = match (f.has(first), f.has("within")) {
        (true, true) => (f.place_of("within"), Code::S106),
        (false, false) => (f.place_of(first), Code::S103),
        _ => return true,
    };
    f.report(Diagnostic::error(code, span, title).label("specify exactly one"));
    false
}

fn report_zero(f: &mut Fields<'_>, name: &str) {
    let title = format!("`{name}` must not be zero");
    let diagnostic = Diagnostic::error(Code::S105, f.place_of(name), title);
    f.report(diagnostic.label("this fault would have no effect"));
}
