//! The declaration of `faults`: each kind with its own fields, and then when it strikes and when it is over.

use super::chaos::{chaos, stands_last};
use super::declare_byzantine::{BEHAVIOURS_MAX, byzantine};
use super::declare_churn::churn;
use super::declare_delay::law;
use super::declare_partitions::{enough_nodes, flap, groups};
use super::declare_trigger::{again, end, is_left, trigger};
use super::entry::Configured;
use super::faults::Begins::{
    self, AllAtOnce, AtATime, FromTheStart, FromTheStartOrOnTrigger, OnTrigger,
};
use super::faults::Ends::{self, Always, IfWritten, Never};
use super::faults::{Behaviour, DiskAfterCrash, Drift, Fault, FaultAbout, FaultKind, Skew, Wakes};
use super::nodes::{NodeSet, node, nodes, victims};
use crate::reader::choices::{Reader, words};
use crate::reader::fields::Fields;
use crate::reader::forms::list;
use crate::reader::leaves::{number, probability, signed, signed_time, size, time, whole};
use crate::reader::problem::{Code, Problem};
use crate::reader::resolved::Ron;
use sim_core::kernel::random::Probability;
use sim_core::kernel::time::Span;
use sim_core::sim::Lasting;

/// A kind of fault: when it strikes, when it is over, and what it has of its own.
#[derive(Debug)]
pub(super) struct Kind {
    about: FaultAbout,
    read: Reader<FaultKind>,
}

const fn kind(begins: Begins, ends: Ends, read: Reader<FaultKind>) -> Kind {
    let about = FaultAbout { begins, ends };
    Kind { about, read }
}

/// What is wrong for a while, or all the time.
const fn state(read: Reader<FaultKind>) -> Kind {
    kind(FromTheStartOrOnTrigger, IfWritten("until"), read)
}

const fn partition(read: Reader<FaultKind>) -> Kind {
    kind(AllAtOnce, IfWritten("heal"), read)
}

fn one_way(f: &mut Fields<'_>) -> FaultKind {
    let from = f.field("from", victims(), "what these send");
    let to = f.field("to", victims(), "does not reach these");
    if let (NodeSet::Marked(_), NodeSet::Marked(_)) = (&from, &to) {
        let title = "a mark finds the nodes of one side only";
        let problem = Problem::error(Code::S103, f.place_of("to"), title);
        f.report(problem.label("say which nodes these are, by their numbers"));
    }
    let flap = flap(f);
    FaultKind::OneWay { from, to, flap }
}

words! {
    FAULTS: Kind = {
        noun: "fault",
        told_by: "list faults",
        around: "faults: [..]",
    }
    /// a node stops, for good or until it boots with what its disk holds
    "Crash(node: 0, at: \"5ms\", for: \"1s\")"
        => kind(OnTrigger, IfWritten("restart"), |f| FaultKind::Crash {
        node: who(f, "which nodes stop"),
        disk: DiskAfterCrash::Durable,
    }),
    /// a node leaves the group, and says so if its protocol can
    "Leave(node: 3, at: \"5s\")" => kind(OnTrigger, Never, |f| FaultKind::Leave {
        node: who(f, "which nodes leave the group"),
    }),
    /// a node joins the group: it was no member until then, or had left
    "Join(node: 3, at: \"10s\")" => kind(AtATime, Never, |f| FaultKind::Join {
        node: f.field("node", nodes(), "which nodes join the group"),
    }),
    /// nodes come and go at random
    "Churn(node: 4..=7, stays: Exponential(mean: \"30s\"), away: Exponential(mean: \"10s\"), until: \"5min\")"
        => kind(FromTheStart, Never, churn),
    /// a node takes no event for a while; what arrives waits
    "Pause(node: 1, at: \"2ms\", for: \"500ms\")"
        => kind(OnTrigger, Always("until"), |f| FaultKind::Pause {
        node: who(f, "which nodes take no event; what arrives waits"),
        wakes: f.field("wakes", WAKES.choice().or(Wakes::InOrder), "in which order a node then takes what has waited"),
    }),
    /// a node takes time for every event
    "Slow(node: 1, processing: Exponential(mean: \"20ms\"))" => state(|f| FaultKind::Slow {
        node: who(f, "which nodes take time for every event"),
        processing: f.field("processing", law(), "how long one event takes"),
    }),
    /// what takes time on a node takes longer
    "BrownOut(node: 0, factor: 4, at: \"2s\", for: \"5s\")" => state(|f| {
        let doc = "so many times as long takes all that has a time, as the service of a call";
        let factor = f.field("factor", number(1.0..=1000.0), doc);
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "1 to 1000")]
        let permille = (factor * 1_000.0).round() as u32;
        FaultKind::BrownOut { node: who(f, "which nodes are slow at their work"), permille }
    }),
    /// a node loses what it sends or receives
    "Omission(node: 2, send: 0.3, receive: 0.1, until: \"5s\")" => state(omission),
    /// a node is in the hands of an adversary
    "Byzantine(node: 7, behaviour: [Silent(to: [0, 1]), Replay()], at: \"1ms\")"
        => kind(FromTheStartOrOnTrigger, Never, byzantine),
    /// every write takes time
    "SlowDisk(node: All, latency: Uniform(\"1ms\", \"20ms\"))" => state(|f| FaultKind::SlowDisk {
        node: who(f, "whose disks are slow"),
        latency: f.field("latency", law(), "how long one write takes"),
    }),
    /// the disk lies about syncing: the last writes before a crash are gone
    "LostWrites(node: 0, count: 2), Crash(node: 0, at: \"5ms\", for: \"1s\")"
        => state(|f| FaultKind::LostWrites {
        node: who(f, "whose disks lie about syncing"),
        count: f.field("count", whole(1..=u64::MAX), "so many writes before a crash are gone"),
    }),
    /// the last write before a crash is torn
    "TornWrite(node: 0), Crash(node: 0, at: \"5ms\", for: \"1s\")"
        => state(|f| FaultKind::TornWrite {
        node: who(f, "of whom the last write before a crash is torn"),
    }),
    /// a disk holds only so much; a write that fails stops the process
    "FullDisk(node: 0, capacity: \"4KiB\")" => state(|f| FaultKind::FullDisk {
        node: who(f, "whose disks are small; a write that fails stops the process"),
        capacity: f.field("capacity", size(), "how much a disk holds"),
    }),
    /// a write may fail, and stops the process
    "FailingDisk(node: 0, p: 0.01)" => state(failing_disk),
    /// a wall clock is wrong from the start
    "Skew(node: All, within: \"50ms\")" => kind(FromTheStart, Never, skew),
    /// a clock runs at a wrong rate
    "Drift(node: 0, ppm: -200)" => state(drift),
    /// a wall clock jumps
    "Step(node: 0, by: \"-500ms\", at: \"1s\")" => kind(OnTrigger, Never, step),
    /// nodes of different groups cannot talk
    "Partition(groups: [0..=3, 4..=7], at: \"1s\", heal: \"3s\")"
        => partition(|f| FaultKind::Partition {
        groups: groups(f),
        flap: flap(f),
    }),
    /// one direction only is cut
    "OneWay(from: 0, to: [1, 2], at: \"0s\", for: \"2s\")" => partition(one_way),
    /// two halves of the nodes can talk to one node only, and not to each other
    "Bridge(node: 4, at: \"1s\", heal: \"3s\")" => partition(|f| {
        let node = f.field("node", node(), "the node between the two halves").0;
        enough_nodes(f, 3);
        FaultKind::Bridge { node, flap: flap(f) }
    }),
    /// every node sees a majority, and no two see the same one
    "MajorityRing(at: \"1s\", heal: \"3s\")" => partition(|f| {
        enough_nodes(f, 4);
        FaultKind::MajorityRing { flap: flap(f) }
    }),
    /// a node can talk to nobody
    "Isolate(node: 2, at: \"0s\", heal: \"4s\", flap: (down: \"300ms\", up: \"200ms\"))"
        => partition(|f| FaultKind::Isolate {
        node: who(f, "which nodes can talk to nobody"),
        flap: flap(f),
    }),
    /// `stormglass check` draws other faults for each run
    "Chaos(except: [Clocks])" => kind(FromTheStart, Never, chaos),
}

words! {
    WAKES: Wakes = {
        around: "faults: [Pause(node: 1, at: \"1s\", for: \"1s\", wakes: ..)]",
    }
    /// as it happened
    "InOrder" => Wakes::InOrder,
    /// timers before messages, as in a runtime with a thread for timers
    "TimersFirst" => Wakes::TimersFirst,
}

words! {
    DISKS: DiskAfterCrash = {
        around: "faults: [Crash(node: 0, at: \"1s\", restart: \"2s\", disk: ..)]",
    }
    /// it keeps what was written
    "Durable" => DiskAfterCrash::Durable,
    /// it is empty when the node boots
    "Lost" => DiskAfterCrash::Lost,
}

fn who(f: &mut Fields<'_>, doc: &'static str) -> NodeSet {
    f.field("node", victims(), doc)
}

/// The kinds of faults by name, with what is known of each.
pub fn kinds_of_faults() -> impl Iterator<Item = (&'static str, FaultAbout)> {
    FAULTS
        .names()
        .zip(FAULTS.meant.iter().map(|kind| kind.about))
}

/// What goes wrong.
pub(super) fn faults(f: &mut Fields<'_>, protocol: Option<&dyn Configured>) -> Vec<Fault> {
    let marks = protocol.map(|protocol| protocol.marks());
    let kinds = FAULTS.built(|f| fault(f, marks.as_deref()));
    let doc = "what goes wrong; each has the id `faults[i]`";
    let mut faults = f.field("faults", list(kinds), doc);
    let texts = f.item_lines("faults");
    let said = f.numbers("faults").zip(texts);
    for (fault, (index, text)) in faults.iter_mut().zip(said) {
        (fault.index, fault.text) = (index, text);
    }
    too_many_behaviours(f, &faults);
    stands_last(f, &faults);
    faults
}

/// Floods multiply: so often may one message be sent at most.
const COPIES_MAX: u64 = 10_000;

/// A process has a bit for each of its behaviours, whichever faults they come from.
fn too_many_behaviours(f: &mut Fields<'_>, faults: &[Fault]) {
    let (mut behaviours, mut copies) = (0, 1_u64);
    for fault in faults {
        if let FaultKind::Byzantine { behaviour, .. } = &fault.kind {
            behaviours += behaviour.len();
            for one in behaviour {
                if let Behaviour::Flood { copies: times, .. } = one {
                    copies = copies.saturating_mul(*times);
                }
            }
            if copies > COPIES_MAX {
                let title = format!("these floods together send each message {copies} times");
                let problem = Problem::error(Code::S105, fault.place, title);
                return f.report(problem.label(format!("at most {COPIES_MAX} times")));
            }
            if behaviours > BEHAVIOURS_MAX {
                let title =
                    format!("these are {behaviours} behaviours, with those of the faults before");
                let problem = Problem::error(Code::S105, fault.place, title);
                return f.report(problem.label(format!("at most {BEHAVIOURS_MAX} in a scenario")));
            }
        }
    }
}

fn fault(f: &mut Fields<'_>, marks: Option<&[&'static str]>) -> Fault {
    let Kind { about, read } = FAULTS.meant(f.name());
    let mut kind = read(f);
    let mut about = *about;
    if let Some(mark) = kind.aim() {
        // Nobody knows before whom it befalls: it cannot wait for what that node does.
        about.begins = AllAtOnce;
        is_left(f, mark, marks);
    }
    let trigger = trigger(f, &about, marks);
    let (end, last) = end(f, &about, trigger.as_ref());
    let every = again(f, &about, trigger.as_ref(), end);
    if let FaultKind::Crash { disk, .. } = &mut kind {
        *disk = disk_after(f, end);
    }
    Fault {
        index: 0,
        kind,
        every,
        last,
        trigger,
        end,
        text: String::new(),
        place: f.place(),
    }
}

/// What becomes of the disk, which only a node that boots again can find out.
fn disk_after(f: &mut Fields<'_>, end: Lasting) -> DiskAfterCrash {
    let doc = "what becomes of the disk; Durable if nothing is written";
    let disks = DISKS.built(|f| *DISKS.meant(f.name()));
    let written = f.optional("disk", disks, doc);
    let ends = f.has("restart") || f.has("for");
    if written.is_some() && !ends {
        let title = "`disk` belongs to `restart`, and this node never boots again";
        let problem = Problem::error(Code::S103, f.place_of("disk"), title);
        let help = "write `for: \"1s\"` as well, so long after it stopped";
        f.report(problem.label("nobody looks at it").help(help, Vec::new()));
    }
    if end != Lasting::Forever && written.is_none() {
        let durable = Ron::Leaf("Durable".to_owned());
        f.record("disk", Ron::Default(Box::new(durable)));
    }
    written.unwrap_or(DiskAfterCrash::Durable)
}

fn failing_disk(f: &mut Fields<'_>) -> FaultKind {
    let node = who(f, "whose disks fail; a write that fails stops the process");
    let before = f.cx.count();
    let p = f.field("p", probability(), "how likely one write fails");
    if p.is_never() && f.has("p") && f.cx.count() == before {
        f.zero("p", "this disk never fails");
    }
    FaultKind::FailingDisk { node, p }
}

fn step(f: &mut Fields<'_>) -> FaultKind {
    let node = who(f, "whose wall clocks jump");
    let before = f.cx.count();
    let by = f.field("by", signed_time(), "how far; ahead is above zero");
    if by.as_nanos() == 0 && f.has("by") && f.cx.count() == before {
        not_zero(f, "by");
    }
    FaultKind::Step { node, by }
}

fn omission(f: &mut Fields<'_>) -> FaultKind {
    let node = who(f, "which nodes lose messages");
    let before = f.cx.count();
    let chance = || probability().or(Probability::NEVER);
    let doc = "how likely a copy that they send is lost";
    let send = f.field("send", chance(), doc);
    let doc = "how likely a copy that reaches them is lost";
    let receive = f.field("receive", chance(), doc);
    if send.is_never() && receive.is_never() && f.cx.count() == before {
        let title = "this `Omission` omits nothing";
        let problem = Problem::error(Code::S103, f.place(), title).label("never");
        let help = "write `send` or `receive` with a probability above zero";
        f.report(problem.help(help, Vec::new()));
    }
    FaultKind::Omission {
        node,
        send,
        receive,
    }
}

fn skew(f: &mut Fields<'_>) -> FaultKind {
    let node = f.field(
        "node",
        nodes(),
        "whose wall clocks are wrong from the start",
    );
    let before = f.cx.count();
    let doc = "how far; ahead is above zero";
    let by = f.optional("by", signed_time(), doc);
    let doc = "how far at most, to either side, drawn for each node";
    let within = f.optional("within", time(), doc);
    if either(f, before, "by") {
        if within == Some(Span::ZERO) {
            f.zero("within", "these clocks are right");
        } else if by.is_some_and(|by| by.as_nanos() == 0) {
            not_zero(f, "by");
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
    let node = who(f, "whose clocks run at a wrong rate");
    let before = f.cx.count();
    let doc = "how wrong, in millionths: 100 gains 100us a second";
    let rates = signed(1 - FULL_SPEED..=FULL_SPEED);
    let ppm = f.optional("ppm", rates, doc);
    let doc = "how wrong at most, to either side, drawn for each node";
    let within = f.optional("within", whole(1..=FULL_SPEED as u32 - 1), doc);
    if either(f, before, "ppm") && ppm == Some(0) {
        not_zero(f, "ppm");
    }
    let rate = match within {
        Some(within) => Drift::Within(within),
        None => Drift::Ppm(ppm.unwrap_or_default()),
    };
    FaultKind::Drift { node, rate }
}

/// Reports if not one of `first` and `within` is written. True if nothing is wrong.
fn either(f: &mut Fields<'_>, before: usize, first: &'static str) -> bool {
    if f.describing() || f.cx.count() != before {
        return false;
    }
    let title = format!("`{}` needs either `{first}` or `within`", f.name());
    let (place, code) = match (f.has(first), f.has("within")) {
        (true, true) => (f.place_of("within"), Code::S106),
        (false, false) => (f.place_of(first), Code::S103),
        _ => return true,
    };
    f.report(Problem::error(code, place, title).label("one of the two"));
    false
}

fn not_zero(f: &mut Fields<'_>, name: &str) {
    let title = format!("`{name}` has to be other than zero");
    let problem = Problem::error(Code::S105, f.place_of(name), title);
    f.report(problem.label("this clock is right"));
}
