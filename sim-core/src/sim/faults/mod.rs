//! Faults at work: when they begin, what they do, and how they end.

mod apply;
pub(crate) mod fault;
pub(crate) mod partition;
mod triggers;

use std::collections::{BTreeMap, BTreeSet};

use crate::kernel::canonical::Fold;
use crate::kernel::id::NodeId;
use crate::kernel::property::Disruptions;
use crate::kernel::time::{SimTime, Span};

use crate::sim::outcome::Repair;
use fault::{Action, Cut, Fault};
use triggers::Triggers;

/// What is scheduled for a fault, by its place in the list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// It begins.
    Begin(u32),
    /// It is over.
    End(u32),
    /// A flapping partition lets messages through, or cuts them off again.
    Flap(u32),
}

impl Phase {
    const fn row(self) -> u32 {
        match self {
            Phase::Begin(fault) => fault * 3,
            Phase::End(fault) => fault * 3 + 1,
            Phase::Flap(fault) => fault * 3 + 2,
        }
    }

    const fn of(row: u32) -> Phase {
        match row % 3 {
            0 => Phase::Begin(row / 3),
            1 => Phase::End(row / 3),
            _ => Phase::Flap(row / 3),
        }
    }
}

/// A temporary fault that has begun but has not fired yet.
#[derive(Clone, Copy, Debug)]
struct Dormant {
    until: SimTime,
    /// Whether it is a crash or a partition, whose end can wake an idle system.
    blocks: bool,
}

/// The faults of a run, and what is known of them while it goes on.
#[derive(Clone, Debug)]
pub(crate) struct Faults {
    list: Vec<Fault>,
    /// What those wait for that do not begin at a time.
    triggers: Triggers,
    /// Partitions in force, and whether each cuts messages off just now.
    cuts: Vec<(u32, bool)>,
    /// Flaps that are scheduled: they keep nobody waiting.
    flaps_planned: usize,
    /// The end of the last trouble.
    last_repair: Option<Repair>,
    /// Temporary faults that suspend deadlines once they fire, by number.
    dormant: BTreeMap<u32, Dormant>,
    disruptions: Disruptions,
    /// The global stabilization time, until properties have seen the disruption that precedes it.
    unstable_until: Option<SimTime>,
    /// Nodes that properties already know to be omission-faulty or Byzantine.
    omitting: BTreeSet<NodeId>,
    byzantine: BTreeSet<NodeId>,
    /// A process will come back, or a partition heal, when the run is over: what is quiet may go on then.
    outlasts: bool,
    /// The global stabilisation time, until properties have been told of it.
    stabilises: Option<SimTime>,
    /// The fault that ends just now will strike again.
    comes_again: bool,
    /// Marks by which faults find whom they befall, each with who has left it last.
    aims: BTreeMap<String, Option<NodeId>>,
}

impl Faults {
    /// Faults whose numbers are below `counted`, on a network that has this global stabilisation time.
    pub(crate) fn new(list: Vec<Fault>, counted: u32, stabilises: Option<SimTime>) -> Faults {
        assert!(
            list.iter().all(|fault| fault.number < counted),
            "the number of a fault is counted"
        );
        let aims = list.iter().filter_map(|fault| match &fault.action {
            Action::Aimed { mark, .. } => Some((mark.clone(), None)),
            _ => None,
        });
        Faults {
            aims: aims.collect(),
            list,
            triggers: Triggers::default(),
            cuts: Vec::new(),
            flaps_planned: 0,
            last_repair: None,
            dormant: BTreeMap::new(),
            disruptions: stabilises
                .map(|gst| Disruptions::between(SimTime::ZERO, gst))
                .unwrap_or_default(),
            unstable_until: stabilises,
            omitting: BTreeSet::new(),
            byzantine: BTreeSet::new(),
            outlasts: false,
            stabilises,
            comes_again: false,
        }
    }

    /// The places of all faults in the list.
    pub(crate) fn places(&self) -> std::ops::Range<u32> {
        0..u32::try_from(self.list.len()).expect("fewer than 2^27 faults")
    }

    /// Is no partition in force?
    #[inline]
    pub(crate) fn no_cuts(&self) -> bool {
        self.cuts.is_empty()
    }

    /// How many flaps are scheduled: they keep nobody waiting.
    #[inline]
    pub(crate) const fn flaps_planned(&self) -> usize {
        self.flaps_planned
    }

    /// The end of the last trouble: of a fault, or of the time before the global stabilisation time.
    pub(crate) const fn last_repair(&self) -> Option<Repair> {
        self.last_repair
    }

    /// Returns the periods in which temporary faults have been in effect so far.
    pub(crate) const fn disruptions(&self) -> &Disruptions {
        &self.disruptions
    }

    /// Returns the global stabilization time, on the first call only.
    pub(crate) const fn take_unstable_until(&mut self) -> Option<SimTime> {
        self.unstable_until.take()
    }

    /// Will a process come back, or a partition heal, when the run is over?
    pub(crate) const fn outlasts(&self) -> bool {
        self.outlasts
    }

    /// The trouble that this fault made is over, unless it comes again.
    pub(crate) const fn repaired_at(&mut self, at: SimTime, fault: u32) {
        if !self.comes_again {
            let fault = Some(fault);
            self.last_repair = Some(Repair { at, fault });
        }
    }

    /// The global stabilisation time, the first time that this is asked after it.
    pub(crate) fn stabilised(&mut self, now: SimTime) -> Option<SimTime> {
        let at = self.stabilises.take_if(|at| *at <= now)?;
        if self.last_repair.is_none_or(|last| last.at < at) {
            self.last_repair = Some(Repair { at, fault: None });
        }
        Some(at)
    }

    /// The longest time by which any process ever sends late.
    pub(crate) fn longest_lateness(&self) -> Span {
        let late = self.list.iter().map(|fault| match fault.action {
            Action::Delay { by, .. } => by,
            _ => Span::ZERO,
        });
        late.max().unwrap_or(Span::ZERO)
    }

    /// Takes into a hash which partitions are in force, and what faults wait for that have not begun.
    pub(crate) fn hash(&self, hash: &mut Fold) {
        for (row, closed) in &self.cuts {
            hash.word(u64::from(*row) << 1 | u64::from(*closed));
        }
        hash.bytes(format!("{:?}", self.triggers).as_bytes());
        if !self.aims.is_empty() {
            // A fault that has found its victim names it.
            hash.bytes(format!("{:?}{:?}", self.aims, self.list).as_bytes());
        }
    }

    /// Is a fault aimed at who has left this mark last?
    #[inline]
    pub(crate) fn has_aims(&self) -> bool {
        !self.aims.is_empty()
    }

    /// The process has left a mark.
    pub(crate) fn left_mark(&mut self, node: NodeId, name: &str) {
        if let Some(last) = self.aims.get_mut(name) {
            *last = Some(node);
        }
    }

    /// What the fault at this place does now, to whom it befalls; none if it finds nobody.
    fn aim(&mut self, row: u32, action: Action) -> Option<Action> {
        let Action::Aimed { mark, action } = action else {
            return Some(action);
        };
        let victim = self.aims.get(&mark).copied().flatten()?;
        let action = action.befalling(victim);
        // Its end befalls the same process, whoever has left the mark by then.
        self.list[row as usize].action = action.clone();
        Some(action)
    }

    /// The number of the fault that cuts the way between two processes, if one does.
    pub(crate) fn cut_between(&self, from: NodeId, to: NodeId) -> Option<u32> {
        let closed = self.cuts.iter().filter(|(_, closed)| *closed);
        let mut faults = closed.map(|(row, _)| &self.list[*row as usize]);
        let blocks = |cut: &Cut| cut.blocks(from, to);
        faults
            .find(|fault| matches!(&fault.action, Action::Cut { cut, .. } if blocks(cut)))
            .map(|fault| fault.number)
    }
}
