//! The declaration of `network` and `timing`.

use super::declare_delay::law;
use super::declare_regions::regions;
use super::network::{Between, ChannelChanges, ChannelModel, Network, Timing};
use super::nodes::nodes;
use super::recorded::{Recording, recording};
use super::single::{Delivery, Expiry, Late, SingleMessage};
use crate::reader::choices::{Reader, words};
use crate::reader::fields::Fields;
use crate::reader::file::file;
use crate::reader::forms::{Built, Form, Leaf, either, list, structure};
use crate::reader::leaves::{flag, probability, quoted, size, time, time_above_zero};
use crate::reader::problem::{Code, Problem};
use crate::reader::rate::rate;
use crate::reader::words::{shown, similar};
use sim_core::kernel::random::{Delay, Probability};
use sim_core::kernel::time::Span;
use sim_core::sim::Loss;
use std::fmt::Display;
use std::str::FromStr;

/// What may wait when nothing else is said.
const QUEUE: u64 = 64 << 10;

/// What happens to a message on its way.
pub(super) fn network(f: &mut Fields<'_>) -> Network {
    let written = channel(f, true);
    let limited = is_said(f);
    let everywhere = written.over(&ChannelModel {
        latency: Delay::Fixed(Span::from_millis(1)),
        loss: Loss::NEVER,
        duplicate: Probability::NEVER,
        corrupt: Probability::NEVER,
        fifo: false,
        bandwidth: None,
        recorded: None,
        queue: QUEUE,
    });
    let doc = "frames carry one, so that what is corrupted is dropped";
    let checksum = f.field("checksum", flag().or(true), doc);
    let doc = "other values of the fields above (but `checksum`) between some nodes; the last entry for a link wins";
    let entries = list(structure(|f| differing(f, limited)));
    let mut between = f.field("between", entries, doc);
    let texts = f.item_lines("between");
    let said = f.numbers("between").zip(texts);
    for (entry, (index, text)) in between.iter_mut().zip(said) {
        (entry.index, entry.text) = (index, text);
    }
    let doc = "how far the nodes are from each other, besides `latency`, which may be what varies";
    let regions = f.optional("regions", structure(regions), doc);
    let doc = "the only messages that arrive, and when, twice if one is named twice; what else is said of the network and the links is set aside, but for `fifo`";
    let deliver = f.optional("deliver", list(delivery()), doc);
    let doc = "single messages that take longer than others, each with how much";
    let late = f.optional("late", list(late()), doc).unwrap_or_default();
    for message in late.iter().map(|late| &late.message) {
        let nodes = f.cluster_size();
        let last = message.from.max(message.to);
        if last >= nodes && !f.describing() {
            let title = format!("node {last} does not exist");
            let problem = Problem::error(Code::S120, f.place_of("late"), title);
            let label = format!("nodes are numbered 0 to {}", nodes - 1);
            f.cluster_problem(problem.label(label));
        }
    }
    if deliver.is_some() && !late.is_empty() {
        let title = "`late` makes no difference where `deliver` says what arrives, and when";
        let problem = Problem::error(Code::S103, f.place_of("late"), title);
        let help = "write the times into `deliver`: \"0->2 Vote #1 at 5ms\"";
        f.report(problem.label("never looked at").help(help, Vec::new()));
    }
    Network {
        everywhere,
        checksum,
        between,
        regions: regions.flatten(),
        deliver,
        late,
    }
}

/// `"0->2 Vote #1 at 5ms"`
fn delivery() -> Leaf<Delivery> {
    let none = Delivery {
        message: NOBODY,
        at: None,
    };
    single(
        "message",
        none,
        "is no message that arrives",
        "write it like \"0->2 Vote #1 at 5ms\": the first Vote from 0 to 2; the time may be left out",
    )
}

/// `"0->2 Vote #1 by 200ms"`
fn late() -> Leaf<Late> {
    let none = Late {
        message: NOBODY,
        by: Span::ZERO,
    };
    single(
        "message",
        none,
        "is no message that is late",
        "write it like \"0->2 Vote #1 by 200ms\": the first Vote from 0 to 2 takes so much longer",
    )
}

/// `"0 election at 150ms"`
fn expiry() -> Leaf<Expiry> {
    let none = Expiry {
        node: 0,
        kind: String::new(),
        at: Span::ZERO,
    };
    single(
        "timer",
        none,
        "is no timer that runs out",
        "write it like \"0 election at 150ms\": the timer of node 0 whose name begins with election",
    )
}

const NOBODY: SingleMessage = SingleMessage {
    from: 0,
    to: 0,
    kind: String::new(),
    number: 1,
};

fn single<T: FromStr + Display + Clone + 'static>(
    kind: &'static str,
    none: T,
    wrong: &'static str,
    help: &'static str,
) -> Leaf<T> {
    Leaf::new(kind, none, quoted, move |at, raw| {
        let text = at.text(raw)?;
        let single = text.parse().ok();
        if single.is_none() {
            let title = format!("`{}` {wrong}", shown(&text));
            let problem = Problem::error(Code::S105, raw.place, title);
            at.f.report(problem.label("which one?").help(help, Vec::new()));
        }
        single
    })
}

/// One entry of `between`. `limited` if something says how much passes everywhere.
fn differing(f: &mut Fields<'_>, limited: bool) -> Between {
    let before = f.cx.count();
    let from = f.field("from", nodes(), "which senders");
    let to = f.field("to", nodes(), "which receivers");
    let both = f.field("both", flag().or(false), "in the other direction too");
    let differs = channel(f, false);
    if !f.describing() && differs == ChannelChanges::default() && f.cx.count() == before {
        let problem = Problem::error(Code::S103, f.place(), "nothing differs between these nodes");
        f.report(problem.label("like everywhere").help(
            "write one of `latency`, `loss`, `duplicate`, `corrupt`, `fifo`, `bandwidth`, `recorded`, `queue`",
            Vec::new(),
        ));
    }
    needless_queue(f, limited);
    Between {
        index: 0,
        from,
        to,
        both,
        differs,
        text: String::new(),
        place: f.place(),
    }
}

/// What one direction of a link does to a copy: with all defaults `everywhere`, else only what is written.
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
    let latency = law().or("Fixed(\"1ms\")");
    let latency = part(f, all, "latency", latency, "how long a copy travels");
    let loss = part(f, all, "loss", loss(), "how likely a copy is lost");
    let duplicate = part(
        f,
        all,
        "duplicate",
        never(),
        "how likely a copy arrives twice",
    );
    let doc = "how likely some bytes of a copy change";
    let corrupt = part(f, all, "corrupt", never(), doc);
    let doc = "copies do not overtake each other";
    let fifo = part(f, all, "fifo", flag().or(false), doc);
    let doc = "how much passes; without it there is no limit";
    let bandwidth = f.optional("bandwidth", rate(), doc);
    let doc = "how a real network fared over time: a table, or a trace of packets, repeated from the start; relative to the scenario file";
    let file = f.optional("recorded", file(), doc);
    let recorded = file.filter(|_| !f.describing());
    let recorded = recorded.and_then(|file| recording(f, &file));
    let is_limited = recorded.as_ref().is_some_and(Recording::is_limited);
    if is_limited && bandwidth.is_some() && !f.describing() {
        let title =
            "`bandwidth` and `recorded` exclude each other: the recording says how much passes";
        let problem = Problem::error(Code::S106, f.place_of("bandwidth"), title);
        f.report(
            problem
                .label("one of the two")
                .also(f.place_of("recorded"), "the other"),
        );
    }
    let waits = everywhere && (bandwidth.is_some() || is_limited || f.describing());
    let doc = "how much may wait for its turn; what comes then is dropped";
    let queue = part(f, waits, "queue", size().or(QUEUE), doc);
    if everywhere {
        needless_queue(f, false);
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

/// Does something say how much passes? What could not be read does, too.
fn is_said(f: &Fields<'_>) -> bool {
    f.has("bandwidth") || f.has("recorded")
}

/// Reports a queue that nothing has to wait in.
fn needless_queue(f: &mut Fields<'_>, limited: bool) {
    if limited || is_said(f) || !f.has("queue") {
        return;
    }
    let title = "`queue` belongs to `bandwidth`, and there is none";
    let problem = Problem::error(Code::S103, f.place_of("queue"), title);
    f.report(
        problem
            .label("nothing ever waits")
            .help("write `bandwidth: \"10Mbit/s\"` as well", Vec::new()),
    );
}

words! {
    LOSSES: () = {
        around: "network: (loss: ..)",
    }
    /// each copy by itself, with this probability
    "0.1" => (),
    /// in bursts: a link is good or bad, and may change before each copy
    "GilbertElliott(to_bad: 0.01, to_good: 0.3)" => (),
}

/// A probability for each copy by itself, or bursts.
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
            "how likely a good link goes bad before a copy",
        ),
        to_good: chance(
            "to_good",
            probability(),
            "how likely a bad link recovers before a copy",
        ),
        good: chance(
            "good",
            probability().or(never),
            "how likely a copy is lost while the link is good",
        ),
        bad: chance(
            "bad",
            probability().or(always),
            "how likely a copy is lost while the link is bad",
        ),
    }
}

words! {
    TIMINGS: Reader<Timing> = {
        around: "timing: ..",
    }
    /// nothing is known: any message may take any time
    "Asynchronous" => |_| Timing::Asynchronous,
    /// from some time on no message takes longer than a bound
    "PartiallySynchronous(gst: \"2s\", bound: \"50ms\")" => |f| Timing::PartiallySynchronous {
        gst: f.field("gst", time(), "from then on the bound holds"),
        bound: f.field("bound", time_above_zero(), "no message takes longer than this"),
    },
    /// nodes notice that a timer has run out only when this says so
    "Written(timers: [\"0 election at 150ms\"])" => |f| Timing::Written {
        timers: f.field("timers", list(expiry()), "the only timers that run out, by their first words or whole names, and when; none does before its time"),
    },
}

/// What is known of how long things take.
pub(super) fn timing(f: &mut Fields<'_>) -> Timing {
    let doc = "what is known of how long a message takes";
    f.field("timing", TIMINGS.form().or("Asynchronous"), doc)
}
