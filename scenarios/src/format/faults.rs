//! What goes wrong, as a scenario says it.

use super::chaos::ChaosSettings;
use super::nodes::NodeSet;
use super::triggers::Trigger;
use crate::reader::place::Place;
use crate::reader::units::Offset;
use sim_core::kernel::random::{Delay, Probability};
use sim_core::kernel::time::Span;
use sim_core::sim::Lasting;

/// One fault. Its id is `faults[index]`.
#[derive(Clone, Debug, PartialEq)]
pub struct Fault {
    /// Its place in the list of the file, from 0; those that are left out count.
    pub index: usize,
    /// What goes wrong.
    pub kind: FaultKind,
    /// It strikes again each time that so long has passed since it struck.
    pub every: Option<Span>,
    /// It does not strike again from this time on.
    pub last: Option<Span>,
    /// When it strikes; if none, it lasts from the start. See [`FaultAbout`] for which kinds have one.
    pub trigger: Option<Trigger>,
    /// When it is over.
    pub end: Lasting,
    /// The fault with every default filled in, on one line: what its draws depend on.
    pub text: String,
    /// Where it is written.
    pub place: Place,
}

/// What goes wrong.
#[derive(Clone, Debug, PartialEq)]
pub enum FaultKind {
    /// These nodes stop; what they did not write down is gone. At its end they boot with what their disks hold.
    Crash {
        /// Which.
        node: NodeSet,
        /// What becomes of the disks.
        disk: DiskAfterCrash,
    },
    /// These nodes leave the group. What their disks hold they know when they join again.
    Leave {
        /// Which.
        node: NodeSet,
    },
    /// These nodes join the group. Who has not left before was no member until then.
    Join {
        /// Which.
        node: NodeSet,
    },
    /// These nodes come and go. All are there at first.
    Churn {
        /// Which.
        node: NodeSet,
        /// How long one stays each time.
        stays: Delay,
        /// How long it is away each time.
        away: Delay,
        /// How likely it crashes instead of leaving.
        crashes: Probability,
        /// Nobody goes before; the first time that one stays begins here.
        from: Span,
        /// Nobody goes any more; who is away still comes back.
        until: Option<Span>,
    },
    /// These nodes take no event; what arrives waits for the end.
    Pause {
        /// Which.
        node: NodeSet,
        /// In which order they take it then.
        wakes: Wakes,
    },
    /// These nodes take time for every event.
    Slow {
        /// Which.
        node: NodeSet,
        /// How long one event takes.
        processing: Delay,
    },
    /// Whatever takes time on these nodes, as the service of a call, takes longer.
    BrownOut {
        /// Which.
        node: NodeSet,
        /// So many thousandths of the time; above 1000.
        permille: u32,
    },
    /// These nodes lose what they send or receive; at least one of the two is above zero.
    Omission {
        /// Which.
        node: NodeSet,
        /// How likely a copy that they send is lost.
        send: Probability,
        /// How likely a copy that reaches them is lost.
        receive: Probability,
    },
    /// These nodes are in the hands of an adversary. It has no end.
    Byzantine {
        /// Which.
        node: NodeSet,
        /// What they do, 1 to 64 behaviours.
        behaviour: Vec<Behaviour>,
    },
    /// Writes take time.
    SlowDisk {
        /// Of which nodes.
        node: NodeSet,
        /// How long one write takes.
        latency: Delay,
    },
    /// The disk lies about syncing: the last writes before a crash are gone.
    LostWrites {
        /// Of which nodes.
        node: NodeSet,
        /// How many, from 1.
        count: u64,
    },
    /// The last write before a crash is torn.
    TornWrite {
        /// Of which nodes.
        node: NodeSet,
    },
    /// Writes fail once the disk is full. A failed write stops the process.
    FullDisk {
        /// Of which nodes.
        node: NodeSet,
        /// How much it holds, in bytes.
        capacity: u64,
    },
    /// Writes may fail. A failed write stops the process.
    FailingDisk {
        /// Of which nodes.
        node: NodeSet,
        /// How likely one write fails; above zero.
        p: Probability,
    },
    /// Wall clocks are wrong from the start. It has no end.
    Skew {
        /// Of which nodes.
        node: NodeSet,
        /// By how much.
        offset: Skew,
    },
    /// Clocks run at a wrong rate.
    Drift {
        /// Of which nodes.
        node: NodeSet,
        /// At which.
        rate: Drift,
    },
    /// Wall clocks jump. It has no end.
    Step {
        /// Of which nodes.
        node: NodeSet,
        /// By how much; not zero.
        by: Offset,
    },
    /// Nodes of different groups cannot talk. Who is in no group is cut from nobody.
    Partition {
        /// At least two.
        groups: Vec<NodeSet>,
        /// Comes and goes while it lasts.
        flap: Option<Flap>,
    },
    /// One direction only is cut.
    OneWay {
        /// What they send
        from: NodeSet,
        /// does not reach these.
        to: NodeSet,
        /// Comes and goes while it lasts.
        flap: Option<Flap>,
    },
    /// Two halves of the others can talk to this node only, and not to each other. At least 3 nodes.
    Bridge {
        /// The node between them.
        node: u32,
        /// Comes and goes while it lasts.
        flap: Option<Flap>,
    },
    /// On a ring, every node can talk to the nearest ones that make up a majority with it, and no two nodes see the same
    /// majority. At least 4 nodes.
    MajorityRing {
        /// Comes and goes while it lasts.
        flap: Option<Flap>,
    },
    /// Each of these nodes can talk to nobody.
    Isolate {
        /// Which.
        node: NodeSet,
        /// Comes and goes while it lasts.
        flap: Option<Flap>,
    },
    /// A search draws other faults in its place. In a single run it does nothing.
    Chaos(ChaosSettings),
}

/// In which order a node takes what waited while it was paused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wakes {
    /// As it happened.
    InOrder,
    /// Timers first, as in a runtime that has a thread for them.
    TimersFirst,
}

/// What becomes of a disk when its node crashes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskAfterCrash {
    /// It keeps what was written.
    Durable,
    /// It is empty.
    Lost,
}

/// What a traitor does. An empty list of kinds of messages means every kind.
#[derive(Clone, Debug, PartialEq)]
pub enum Behaviour {
    /// Does not send.
    Silent {
        /// These kinds of messages
        kinds: Vec<String>,
        /// to these.
        to: NodeSet,
    },
    /// Tells different nodes different things.
    Equivocate {
        /// In these kinds of messages
        kinds: Vec<String>,
        /// the first of these becomes the second; if there are none, a bit is flipped
        values: Option<[String; 2]>,
        /// for these; all are the second half.
        to: NodeSet,
    },
    /// Changes what it sends.
    Mutate {
        /// In these kinds of messages.
        kinds: Vec<String>,
    },
    /// Sends what it sent before once more.
    Replay {
        /// Of these kinds of messages.
        kinds: Vec<String>,
    },
    /// Holds back what it sends.
    Delay {
        /// For this time, above zero.
        by: Span,
    },
    /// Speaks in another's name.
    Forge {
        /// In whose.
        sender: u32,
    },
    /// Sends more copies than it should.
    Flood {
        /// So many of each message, from 2.
        copies: u64,
        /// Of these kinds of messages.
        kinds: Vec<String>,
    },
}

impl Behaviour {
    /// As a file names it.
    #[must_use]
    pub const fn name(&self) -> &'static str {
        match self {
            Behaviour::Silent { .. } => "Silent",
            Behaviour::Equivocate { .. } => "Equivocate",
            Behaviour::Mutate { .. } => "Mutate",
            Behaviour::Replay { .. } => "Replay",
            Behaviour::Delay { .. } => "Delay",
            Behaviour::Forge { .. } => "Forge",
            Behaviour::Flood { .. } => "Flood",
        }
    }
}

/// How far a clock is off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Skew {
    /// So far; not zero.
    By(Offset),
    /// Drawn for each node, up to this far to either side; above zero.
    Within(Span),
}

/// How wrong the rate of a clock is, in millionths: +100 gains 100 µs a second.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drift {
    /// This wrong, not zero; above -1,000,000, so that a clock never stands still.
    Ppm(i32),
    /// Drawn for each node, up to this much to either side; above zero and under 1,000,000.
    Within(u32),
}

/// A partition that comes and goes: it strikes cut, and changes after each of these times. Both are above zero.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Flap {
    /// So long the links are cut,
    pub down: Span,
    /// then so long they are not.
    pub up: Span,
}

/// When does a fault of some kind begin?
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Begins {
    /// It needs one.
    OnTrigger,
    /// It needs one, and that is a time.
    AtATime,
    /// On its trigger, a time or the event of any node, as it is there for all at once.
    AllAtOnce,
    /// On its trigger, or from the start.
    FromTheStartOrOnTrigger,
    /// Only from the start.
    FromTheStart,
}

/// Has a fault of some kind an end?
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ends {
    /// Always; the name of the field with its time is given. `for` says how long instead.
    Always(&'static str),
    /// If there is one; the name of the field with its time is given. `for` says how long instead.
    IfWritten(&'static str),
    /// Never.
    Never,
}

/// What is known of a kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultAbout {
    /// When it begins.
    pub begins: Begins,
    /// When it is over.
    pub ends: Ends,
}

impl FaultKind {
    /// As a file names it, which is as it is called here.
    #[must_use]
    pub fn name(&self) -> String {
        let text = format!("{self:?}");
        text.chars()
            .take_while(char::is_ascii_alphanumeric)
            .collect()
    }

    /// In words, as part of a sentence: `crash`, `slow disk`.
    #[must_use]
    pub fn words(&self) -> String {
        let mut words = String::new();
        for c in self.name().chars() {
            if c.is_ascii_uppercase() && !words.is_empty() {
                words.push(' ');
            }
            words.push(c.to_ascii_lowercase());
        }
        words
    }

    /// The nodes that it is about; none of a partition that is about links.
    #[must_use]
    pub const fn nodes(&self) -> Option<&NodeSet> {
        match self {
            FaultKind::Crash { node, .. }
            | FaultKind::Leave { node }
            | FaultKind::Join { node }
            | FaultKind::Churn { node, .. }
            | FaultKind::Pause { node, .. }
            | FaultKind::Slow { node, .. }
            | FaultKind::BrownOut { node, .. }
            | FaultKind::Omission { node, .. }
            | FaultKind::Byzantine { node, .. }
            | FaultKind::SlowDisk { node, .. }
            | FaultKind::LostWrites { node, .. }
            | FaultKind::TornWrite { node }
            | FaultKind::FullDisk { node, .. }
            | FaultKind::FailingDisk { node, .. }
            | FaultKind::Skew { node, .. }
            | FaultKind::Drift { node, .. }
            | FaultKind::Step { node, .. } => Some(node),
            FaultKind::Partition { .. }
            | FaultKind::OneWay { .. }
            | FaultKind::Bridge { .. }
            | FaultKind::MajorityRing { .. }
            | FaultKind::Isolate { .. }
            | FaultKind::Chaos(_) => None,
        }
    }

    /// What a search draws in its place, if it is `Chaos(..)`.
    #[must_use]
    pub const fn chaos(&self) -> Option<&ChaosSettings> {
        match self {
            FaultKind::Chaos(settings) => Some(settings),
            _ => None,
        }
    }

    /// The mark by which it finds whom it befalls when it strikes, if it does not know that before.
    #[must_use]
    pub fn aim(&self) -> Option<&str> {
        let sets = match self {
            FaultKind::OneWay { from, to, .. } => [Some(from), Some(to)],
            FaultKind::Isolate { node, .. } => [Some(node), None],
            kind => [kind.nodes(), None],
        };
        sets.into_iter().flatten().find_map(|set| match set {
            NodeSet::Marked(name) => Some(name.as_str()),
            _ => None,
        })
    }

    /// How it comes and goes, if it is a partition that does.
    #[must_use]
    pub const fn flap(&self) -> Option<Flap> {
        match self {
            FaultKind::Partition { flap, .. }
            | FaultKind::OneWay { flap, .. }
            | FaultKind::Bridge { flap, .. }
            | FaultKind::MajorityRing { flap }
            | FaultKind::Isolate { flap, .. } => *flap,
            _ => None,
        }
    }
}
