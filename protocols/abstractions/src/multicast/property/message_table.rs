//! The table that checkers of a multicast keep: for each message, which processes have delivered it.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{End, Fact, FailurePattern, Fate, Finding, Moment, Settlement};
use sim_core::kernel::summary::{nodes, summary};

use crate::multicast::port::{Cast, Deliver, Multicast};

/// How many of the first and of the last deliverers of a message are remembered. The latency of the others matters only if all of
/// those become faulty.
pub(super) const LEADS_MAX: usize = 8;

/// A record for each message that was cast or delivered in a group.
#[derive(Clone, Debug, Hash)]
pub(super) struct MessageTable<P> {
    pub(super) nodes: u32,
    pub(super) failures: FailurePattern,
    /// By origin and payload.
    pub(super) records: BTreeMap<(NodeId, P), MessageRecord>,
    /// Whether records keep a [`Timing`] for each cast.
    is_timed: bool,
}

/// What has happened to one message, or to several that look alike.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct MessageRecord {
    /// How often it was cast, and the last time.
    pub(super) casts: u32,
    pub(super) cast: Option<Moment>,
    /// One entry for each cast, if the table is timed. The k-th delivery at a process belongs to the k-th cast.
    timings: Vec<Timing>,
    /// How many of the deliveries that were due took place.
    pub(super) delivered: u64,
    counts: DeliveryCounts,
    /// The last recovery of a process that has repeated it from its log, and how often it has.
    repeated: BTreeMap<NodeId, (Moment, u32)>,
}

/// When one of several identical messages was cast and delivered.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Timing {
    pub(super) cast: Option<Moment>,
    /// The first deliveries.
    pub(super) first: Vec<(Moment, NodeId)>,
    /// The last deliveries, except those by processes that joined after the cast.
    pub(super) last: VecDeque<(Moment, NodeId)>,
    /// The delivery by the sender.
    pub(super) own: Option<(Moment, NodeId)>,
}

impl Timing {
    fn add(&mut self, moment: Moment, node: NodeId, origin: NodeId, failures: &FailurePattern) {
        if self.first.len() < LEADS_MAX {
            self.first.push((moment, node));
        }
        if failures.is_member_since(node, self.cast.unwrap_or(moment)) {
            if self.last.len() == LEADS_MAX {
                self.last.pop_front();
            }
            self.last.push_back((moment, node));
        }
        if node == origin {
            self.own = Some((moment, node));
        }
    }
}

/// How often each process has delivered a message: a bit for the first time, a number only for more.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct DeliveryCounts {
    once: Vec<u64>,
    more: BTreeMap<NodeId, u32>,
}

impl<P: Payload> MessageTable<P> {
    pub(super) const fn new(nodes: u32) -> Self {
        MessageTable {
            nodes,
            failures: FailurePattern::new(),
            records: BTreeMap::new(),
            is_timed: false,
        }
    }

    /// Returns a table that also records what [`settle`](Self::settle) needs to check deadlines.
    pub(super) fn timed(nodes: u32) -> Self {
        MessageTable {
            is_timed: true,
            ..Self::new(nodes)
        }
    }

    /// Takes note of a fact. For a delivery it gives the record of the message and how often this process has delivered it by now;
    /// `None` if the delivery does not count, because the process has failed or repeats its log.
    pub(super) fn see<G: Guarantee>(
        &mut self,
        moment: Moment,
        fact: &Fact<'_, Multicast<P, G>>,
    ) -> Option<(&MessageRecord, u32)> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Requested(node, Cast(payload)) => {
                let record = self.records.entry((node, payload.clone())).or_default();
                if self.is_timed {
                    record.time_cast(moment, &self.failures, self.nodes);
                }
                record.casts += 1;
                record.cast = Some(moment);
                None
            }
            Fact::Indicated(node, Deliver { origin, payload })
                if !self.failures.has_failed(node) =>
            {
                let record = self.records.entry((*origin, payload.clone())).or_default();
                let recovery = self.failures.recovery(node, moment);
                if recovery.is_some_and(|recovery| record.is_repeated(node, recovery)) {
                    return None;
                }
                let times = record.counts.add(node, self.nodes);
                // More deliveries than casts are duplicates, which no other process has to deliver.
                if times <= record.due() {
                    record.delivered += 1;
                    if self.is_timed {
                        record
                            .timing(times)
                            .add(moment, node, *origin, &self.failures);
                    }
                }
                Some((record, times))
            }
            _ => None,
        }
    }

    /// The processes that are correct: at the end of a run, those that did not crash for good.
    pub(super) fn correct(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.failures.correct(self.nodes)
    }

    /// Those of them who were members then already.
    pub(super) fn bound_since(&self, moment: Moment) -> impl Iterator<Item = NodeId> + '_ {
        self.failures.bound_since(self.nodes, moment)
    }

    /// Returns the last delivery by a correct process that has been a member since `moment`.
    pub(super) fn last_delivery(
        &self,
        timing: &Timing,
        moment: Moment,
    ) -> Option<(Moment, NodeId)> {
        let mut last = timing.last.iter().copied();
        last.rfind(|(_, node)| self.failures.is_bound_since(*node, moment))
    }

    /// Checks the obligations that `owed` returns. It is called for each cast with its origin, record, number (from 1) and timing.
    pub(super) fn settle(
        &self,
        end: &End,
        owed: &dyn Fn(NodeId, &MessageRecord, u32, &Timing) -> Option<Owed>,
    ) -> Finding {
        let (mut settlement, mut one) = (Settlement::default(), None);
        for ((origin, payload), record) in &self.records {
            for (timing, number) in record.timings.iter().zip(1..) {
                let Some(due) = owed(*origin, record, number, timing) else {
                    continue;
                };
                one = Some((payload, due.asked));
                let (fate, by) = due.fate(end);
                settlement.add(due.since, fate, &by, &|| {
                    let payload = match number {
                        1 => summary(payload),
                        _ => format!("{} (cast {number})", summary(payload)),
                    };
                    due.told(fate, &nodes(&by), *origin, &payload)
                });
            }
        }
        let correct = self.correct().count();
        let held = match (settlement.count, one) {
            (1, Some((payload, asked))) => {
                let (payload, bound) = (summary(payload), self.bound_since(asked).count());
                let held = format!("{bound} of {bound} correct nodes delivered {payload}");
                match correct - bound {
                    0 => held,
                    later => format!("{held}; {later} joined later"),
                }
            }
            (count, _) => format!("{count} messages, {correct} correct nodes"),
        };
        settlement.finding("message", held)
    }
}

/// Who owes the delivery of a message, and since when.
#[derive(Clone, Debug, Hash)]
pub(super) struct Owed {
    pub(super) since: Moment,
    /// Only who was a member then owes it.
    pub(super) asked: Moment,
    /// Whose doing it is, and what that did: `delivered`.
    pub(super) maker: (NodeId, &'static str),
    /// Who has not delivered it.
    pub(super) by: Vec<NodeId>,
    /// The last delivery, which may have been late.
    pub(super) last: Option<(Moment, NodeId)>,
}

impl Owed {
    /// What has become of it, and through whom.
    fn fate(&self, end: &End) -> (Fate, Vec<NodeId>) {
        match (&self.by[..], self.last) {
            ([], Some((at, node))) => (end.fate(self.since.at, Some(at.at)), vec![node]),
            ([], None) => (Fate::Discharged, Vec::new()),
            (by, _) => (end.fate(self.since.at, None), by.to_vec()),
        }
    }

    fn told(&self, fate: Fate, by: &str, origin: NodeId, payload: &str) -> String {
        let (NodeId(who), did) = self.maker;
        match fate {
            Fate::Pending => format!("{by} had not delivered when the run ended"),
            Fate::Late(at) => {
                format!("node {who} {did} {payload}; {by} delivered {payload} only at {at}ms")
            }
            Fate::Broken | Fate::Discharged => format!(
                "node {who} {did} {payload}; {by} never delivered {payload} from node {}",
                origin.0
            ),
        }
    }
}

impl MessageRecord {
    /// Does `node` repeat a delivery from its log, in the instant of its `recovery`? If it had delivered the message twice, it may
    /// repeat it twice; once more is a new delivery.
    fn is_repeated(&mut self, node: NodeId, recovery: Moment) -> bool {
        let (last, repeated) = self.repeated.entry(node).or_insert((recovery, 0));
        if *last != recovery {
            (*last, *repeated) = (recovery, 0);
        }
        *repeated += 1;
        *repeated <= self.counts.times(node)
    }

    /// Returns the timing of a cast by its number, from 1.
    fn timing(&mut self, number: u32) -> &mut Timing {
        let number = number as usize;
        if self.timings.len() < number {
            self.timings
                .reserve_exact(usize::from(self.timings.is_empty()));
            self.timings.resize_with(number, Timing::default);
        }
        &mut self.timings[number - 1]
    }

    /// Starts the timing of the next cast.
    fn time_cast(&mut self, moment: Moment, failures: &FailurePattern, nodes: u32) {
        self.timing(self.casts + 1).cast = Some(moment);
        let Some(previous) = self.cast else { return };
        // A process that joined since the previous cast skips the identical messages from before.
        for node in failures.bound_since(nodes, moment) {
            while !failures.is_member_since(node, previous) && self.times(node) < self.casts {
                self.counts.add(node, nodes);
            }
        }
    }

    /// How often a process may deliver it. What nobody cast, one may be wrong about once.
    pub(super) fn due(&self) -> u32 {
        self.casts.max(1)
    }

    /// How often `node` has delivered it.
    pub(super) fn times(&self, node: NodeId) -> u32 {
        self.counts.times(node)
    }
}

impl DeliveryCounts {
    /// Counts one delivery; how many there were, with this one.
    pub(super) fn add(&mut self, node: NodeId, nodes: u32) -> u32 {
        if self.once.is_empty() {
            self.once.resize((nodes as usize).div_ceil(64), 0);
        }
        let (word, bit) = (node.index() / 64, 1 << (node.0 % 64));
        if self.once[word] & bit == 0 {
            self.once[word] |= bit;
            return 1;
        }
        let more = self.more.entry(node).or_insert(0);
        *more += 1;
        1 + *more
    }

    /// Forgets what `node` delivered.
    pub(super) fn forget(&mut self, node: NodeId) {
        if let Some(word) = self.once.get_mut(node.index() / 64) {
            *word &= !(1 << (node.0 % 64));
        }
        self.more.remove(&node);
    }

    /// The first process, by number, that has delivered it.
    pub(super) fn first(&self) -> Option<NodeId> {
        let (place, word) = (0_u32..).zip(&self.once).find(|(_, word)| **word != 0)?;
        Some(NodeId(place * 64 + word.trailing_zeros()))
    }

    fn times(&self, node: NodeId) -> u32 {
        let word = self.once.get(node.index() / 64).copied().unwrap_or(0);
        let first = word >> (node.0 % 64) & 1;
        if first == 0 {
            0
        } else {
            1 + self.more.get(&node).copied().unwrap_or(0)
        }
    }
}
