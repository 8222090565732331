//! Declares the `network` and `timing` fields.

use super::declare_delay::delay_distribution;
use super::declare_regions::regions;
use super::network::{ChannelChanges, ChannelOverride, ChannelSpec, NetworkSpec, Timing};
use super::nodes::nodes;
use super::recorded::{NetworkRecording, recording};
use super::scripted::{DelayedMessage, MessageSelector, ScriptedDelivery, ScriptedTimer};
use crate::reader::choices::{Reader, words};
use crate::reader::diagnostic::{Code, Diagnostic};
use crate::reader::fields::Fields;
use crate::reader::file::file;
use crate::reader::forms::{Built, Form, Leaf, either, list, structure};
use crate::reader::rate::rate;
use crate::reader::scalars::{flag, probability, quoted, size, time, time_above_zero};
use crate::reader::words::{shown, similar};
use sim_core::kernel::random::{Delay, Probability};
use sim_core::kernel::time::SimDuration;
use sim_core::sim::Loss;
use std::fmt::Display;
use std::str::FromStr;

/// Default queue capacity in bytes.
const DEFAULT_QUEUE_BYTES: u64 = 64 << 10;

/// Parses the fields of `network`.
pub(super) fn network(f: &mut Fields<'_>) -> NetworkSpec {
    let written = channel(f, true);
    let limited = may_limit_bandwidth(f);
    let default_channel = written.apply_to(&ChannelSpec {
        latency: Delay::Fixed(SimDuration::from_millis(1)),
        loss: Loss::NEVER,
        duplicate: Probability::NEVER,
        corrupt: Probability::NEVER,
        fifo: false,
        bandwidth: None,
        recorded: None,
        queue: DEFAULT_QUEUE_BYTES,
    });
    let doc = "Add a checksum to each frame, so that corrupted frames are dropped";
    let checksum = f.field("checksum", flag().or(true), doc);
    let doc = "Per-link overrides for the fields above, except `checksum`. The last matching entry takes precedence.";
    let entries = list(structure(|f| channel_override(f, limited)));
    let mut between = f.field("between", entries, doc);
    let texts = f.item_lines("between");
    let positions = f.numbers("between").zip(texts);
    for (entry, (index, text)) in between.iter_mut().zip(positions) {
        (entry.index, entry.text) = (index, text);
    }
    let doc =
        "Latencies between regions. They are added to `latency`, which can then model jitter.";
    let regions = f.optional("regions", structure(regions), doc);
    let doc = "Delivery script. Only the listed messages arrive, and a message listed twice is duplicated. Overrides all \
        network and link settings except `fifo`.";
    let deliver = f.optional("deliver", list(delivery()), doc);
    let doc = "Individual messages to delay, each with its extra delay";
    let late = f.optional("late", list(late()), doc).unwrap_or_default();
    for message in late.iter().map(|late| &late.message) {
        let nodes = f.cluster_size();
        let last = message.from.max(message.to);
        if last >= nodes && !f.describing() {
            let title = format!("node {last} does not exist");
            let diagnostic = Diagnostic::error(Code::S120, f.place_of("late"), title);
            let label = format!("nodes are numbered 0 to {}", nodes - 1);
            f.report_with_cluster_size(diagnostic.label(label));
        }
    }
    if deliver.is_some() && !late.is_empty() {
        let title = "`late` has no effect when `deliver` is set";
        let diagnostic = Diagnostic::error(Code::S103, f.place_of("late"), title);
        let help = "put the delivery times in `deliver`, as in \"0->2 Vote #1 at 5ms\"";
        f.report(diagnostic.label("unused field").help(help, Vec::new()));
    }
    NetworkSpec {
        default_channel,
        checksum,
        between,
        regions: regions.flatten(),
        deliver,
        late,
    }
}

/// Returns a parser for a scripted delivery, such as `"0->2 Vote #1 at 5ms"`.
fn delivery() -> Leaf<ScriptedDelivery> {
    let placeholder = ScriptedDelivery {
        message: PLACEHOLDER_MESSAGE,
        at: None,
    };
    script_entry(
        "message",
        placeholder,
        "is not a valid message delivery",
        "for example, \"0->2 Vote #1 at 5ms\" delivers the first Vote from node 0 to node 2; the time is optional",
    )
}

/// Returns a parser for a delayed message, such as `"0->2 Vote #1 by 200ms"`.
fn late() -> Leaf<DelayedMessage> {
    let placeholder = DelayedMessage {
        message: PLACEHOLDER_MESSAGE,
        by: SimDuration::ZERO,
    };
    script_entry(
        "message",
        placeholder,
        "is not a valid message delay",
        "for example, \"0->2 Vote #1 by 200ms\" delays the first Vote from node 0 to node 2 by 200ms",
    )
}

/// Returns a parser for a scripted timer, such as `"0 election at 150ms"`.
fn expiry() -> Leaf<ScriptedTimer> {
    let placeholder = ScriptedTimer {
        node: 0,
        kind: String::new(),
        at: SimDuration::ZERO,
    };
    script_entry(
        "timer",
        placeholder,
        "is not a valid timer expiration",
        "for example, \"0 election at 150ms\" fires the timer of node 0 whose name starts with `election`",
    )
}

const PLACEHOLDER_MESSAGE: MessageSelector = MessageSelector {
    from: 0,
    to: 0,
    kind: String::new(),
    number: 1,
};

fn script_entry<T: FromStr + Display + Clone + 'static>(
    kind: &'static str,
    placeholder: T,
    error: &'static str,
    help: &'static str,
) -> Leaf<T> {
    Leaf::new(kind, placeholder, quoted, move |at, raw| {
        let text = at.text(raw)?;
        let parsed = text.parse().ok();
        if parsed.is_none() {
            let title = format!("`{}` {error}", shown(&text));
            let diagnostic = Diagnostic::error(Code::S105, raw.place, title);
            at.f.report(diagnostic.label("invalid syntax").help(help, Vec::new()));
        }
        parsed
    })
}

/// Parses one entry of `between`. `limited` is true if the default channel may have a bandwidth limit.
fn channel_override(f: &mut Fields<'_>, limited: bool) -> ChannelOverride {
    let errors_before = f.cx.count();
    let from = f.field("from", nodes(), "Senders");
    let to = f.field("to", nodes(), "Receivers");
    let both = f.field(
        "both",
        flag().or(false),
        "Also apply the override in the reverse direction",
    );
    let changes = channel(f, false);
    if !f.describing() && changes == ChannelChanges::default() && f.cx.count() == errors_before {
        let diagnostic = Diagnostic::error(
            Code::S103,
            f.place(),
            "this `between` entry overrides nothing",
        );
        f.report(diagnostic.label("same as the default channel").help(
            "add one of `latency`, `loss`, `duplicate`, `corrupt`, `fifo`, `bandwidth`, `recorded`, `queue`",
            Vec::new(),
        ));
    }
    check_queue_is_used(f, limited);
    ChannelOverride {
        index: 0,
        from,
        to,
        both,
        changes,
        text: String::new(),
        span: f.place(),
    }
}

/// Parses the settings of a channel. Fills in defaults for the default channel, and returns only the specified fields
/// for an override.
fn channel(f: &mut Fields<'_>, everywhere: bool) -> ChannelChanges {
    fn part<F: Form>(
        f: &mut Fields<'_>,
        defaults: bool,
        name: &'static str,
        form: F,
        doc: &'static str,
    ) -> Option<F::Value> {
        match defaults {
            true => Some(f.field(name, form, doc)),
            false => f.optional(name, form, doc),
        }
    }
    let all = everywhere;
    let never = || probability().or(Probability::NEVER);
    let latency = delay_distribution().or("Fixed(\"1ms\")");
    let latency = part(
        f,
        all,
        "latency",
        latency,
        "Distribution of message latencies",
    );
    let loss = part(f, all, "loss", loss(), "Probability that a message is lost");
    let duplicate = part(
        f,
        all,
        "duplicate",
        never(),
        "Probability that a message is duplicated",
    );
    let doc = "Probability that a message is corrupted";
    let corrupt = part(f, all, "corrupt", never(), doc);
    let doc = "Deliver messages in send order";
    let fifo = part(f, all, "fifo", flag().or(false), doc);
    let doc = "Bandwidth of each channel. Default: unlimited.";
    let bandwidth = f.optional("bandwidth", rate(), doc);
    let doc = "File with recorded network conditions (a table or a packet trace), replayed in a loop. The path is relative to the scenario file.";
    let file = f.optional("recorded", file(), doc);
    let recorded = file.filter(|_| !f.describing());
    let recorded = recorded.and_then(|file| recording(f, &file));
    let is_limited = recorded.as_ref().is_some_and(NetworkRecording::is_limited);
    if is_limited && bandwidth.is_some() && !f.describing() {
        let title =
            "`bandwidth` cannot be combined with a recording that already limits the bandwidth";
        let diagnostic = Diagnostic::error(Code::S106, f.place_of("bandwidth"), title);
        f.report(
            diagnostic
                .label("specify only one")
                .also(f.place_of("recorded"), "conflicts with this field"),
        );
    }
    let has_queue = everywhere && (bandwidth.is_some() || is_limited || f.describing());
    let doc =
        "Queue capacity of a bandwidth-limited channel. Messages that do not fit are dropped.";
    let queue = part(f, has_queue, "queue", size().or(DEFAULT_QUEUE_BYTES), doc);
    if everywhere {
        check_queue_is_used(f, false);
    }
    ChannelChanges {
        latency,
        loss,
        duplicate,
        corrupt,
        fifo,
        bandwidth,
        recorded,
        queue,
    }
}

/// Returns whether `bandwidth` or `recorded` is present, even if its value is invalid.
fn may_limit_bandwidth(f: &Fields<'_>) -> bool {
    f.has("bandwidth") || f.has("recorded")
}

/// Reports a `queue` field on a channel without a bandwidth limit.
fn check_queue_is_used(f: &mut Fields<'_>, limited: bool) {
    if limited || may_limit_bandwidth(f) || !f.has("queue") {
        return;
    }
    let title = "`queue` has no effect without `bandwidth`";
    let diagnostic = Diagnostic::error(Code::S103, f.place_of("queue"), title);
    f.report(
        diagnostic
            .label("messages are never queued")
            .help("add a limit such as `bandwidth: \"10Mbit/s\"`", Vec::new()),
    );
}

words! {
    LOSSES: () = {
        around: "network: (loss: ..)",
    }
    /// Each message is lost independently with this probability
    "0.1" => (),
    /// Bursty loss: a link is in a good or a bad state, and may switch before each message
    "GilbertElliott(to_bad: 0.01, to_good: 0.3)" => (),
}

/// Returns a parser for a loss model: either a probability or `GilbertElliott(..)`.
fn loss() -> impl Form<Value = Loss> {
    let vocabulary = &LOSSES.vocabulary;
    let bursts = Built::new(LOSSES.names().skip(1).collect(), Some(vocabulary), bursts);
    let each = probability().or(Probability::NEVER);
    either(vocabulary, each, Loss::Bernoulli, bursts, |raw, name| {
        raw.text.ends_with(')') || similar(name, LOSSES.names().skip(1)).is_some()
    })
}

fn bursts(f: &mut Fields<'_>) -> Loss {
    let mut chance = |name, form, doc| f.field(name, form, doc);
    let (never, always) = (Probability::NEVER, Probability::ALWAYS);
    Loss::GilbertElliott {
        to_bad: chance(
            "to_bad",
            probability(),
            "Probability of switching from the good state to the bad state before each message",
        ),
        to_good: chance(
            "to_good",
            probability(),
            "Probability of switching from the bad state to the good state before each message",
        ),
        good: chance(
            "good",
            probability().or(never),
            "Loss probability in the good state",
        ),
        bad: chance(
            "bad",
            probability().or(always),
            "Loss probability in the bad state",
        ),
    }
}

words! {
    TIMINGS: Reader<Timing> = {
        around: "timing: ..",
    }
    /// Message delays are unbounded
    "Asynchronous" => |_| Timing::Asynchronous,
    /// Message delays are bounded after the global stabilization time
    "PartiallySynchronous(gst: \"2s\", bound: \"50ms\")" => |f| Timing::PartiallySynchronous {
        gst: f.field("gst", time(), "Global stabilization time (GST), after which the bound holds"),
        bound: f.field("bound", time_above_zero(), "Maximum message delay after GST"),
    },
    /// Timers fire only at the scripted times
    "Written(timers: [\"0 election at 150ms\"])" => |f| Timing::Written {
        timers: f.field("timers", list(expiry()), "The only timers that fire, each with its name (or first word) and time. A timer never fires before its deadline."),
    },
}

/// Parses the `timing` field.
pub(super) fn timing(f: &mut Fields<'_>) -> Timing {
    let doc = "Timing model, which defines the assumptions about message delays";
    f.field("timing", TIMINGS.form().or("Asynchronous"), doc)
}
