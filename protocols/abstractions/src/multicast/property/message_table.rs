//! A table that records which processes have delivered each message. Several multicast checkers use it.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::{Guarantee, Payload};
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, ObligationStatus, ObligationSummary, Observation, RunEnd,
};
use sim_core::kernel::summary::{node_list, summary};

use crate::multicast::port::{Broadcast, Deliver, Multicast};

/// The number of first deliveries, and of last deliveries, that are stored per message. The times of the other
/// deliveries matter only if all of the stored processes become faulty.
pub(super) const LEADS_MAX: usize = 8;

/// A record for each message that was broadcast or delivered in a group.
#[derive(Clone, Debug, Hash)]
pub(super) struct MessageTable<P> {
    pub(super) nodes: u32,
    pub(super) failures: FailurePattern,
    /// The records, by sender and payload.
    pub(super) records: BTreeMap<(NodeId, P), MessageRecord>,
    /// Whether records keep a [`Timing`] for each broadcast.
    is_timed: bool,
}

/// The broadcasts and deliveries of one message, or of several identical messages.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct MessageRecord {
    /// The number of times that the message was broadcast.
    pub(super) casts: u32,
    pub(super) cast: Option<Moment>,
    /// One entry per broadcast, if the table is timed. The k-th delivery at a process belongs to the k-th broadcast.
    timings: Vec<Timing>,
    /// The number of deliveries at all processes, excluding duplicates.
    pub(super) delivered: u64,
    counts: DeliveryCounts,
    /// For each process, the last recovery at which it replayed the message from its log, and the number of replays at
    /// that recovery.
    repeated: BTreeMap<NodeId, (Moment, u32)>,
}

/// The broadcast and delivery times of one of several identical messages.
#[derive(Clone, Debug, Default, Hash)]
pub(super) struct Timing {
    pub(super) cast: Option<Moment>,
    /// The first deliveries.
    pub(super) first: Vec<(Moment, NodeId)>,
    /// The last deliveries, except those by processes that joined after the broadcast.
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

/// The number of times that each process has delivered a message. A bit set stores first deliveries, and a map counts
/// further ones.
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

    /// Creates a table that also records the times that `check_deadlines` needs.
    pub(super) fn timed(nodes: u32) -> Self {
        MessageTable {
            is_timed: true,
            ..Self::new(nodes)
        }
    }

    /// Records an observation. For a delivery, returns the message's record and the number of times that this process
    /// has now delivered it.
    ///
    /// Returns `None` for other observations, for deliveries by untrusted processes, and for deliveries that are
    /// replayed from a log.
    pub(super) fn see<G: Guarantee>(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Multicast<P, G>>,
    ) -> Option<(&MessageRecord, u32)> {
        self.failures.observe(moment, fact);
        match *fact {
            Observation::Requested(node, Broadcast(payload)) => {
                let record = self.records.entry((node, payload.clone())).or_default();
                if self.is_timed {
                    record.time_cast(moment, &self.failures, self.nodes);
                }
                record.casts += 1;
                record.cast = Some(moment);
                None
            }
            Observation::Indicated(node, Deliver { origin, payload })
                if !self.failures.is_untrusted(node) =>
            {
                let record = self.records.entry((*origin, payload.clone())).or_default();
                let recovery = self.failures.recovery_at(node, moment);
                if recovery.is_some_and(|recovery| record.is_repeated(node, recovery)) {
                    return None;
                }
                let times = record.counts.add(node, self.nodes);
                // Deliveries beyond the number of broadcasts are duplicates, which no other process has to deliver.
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

    /// Returns the correct processes. At the end of a run, these include processes that crashed and recovered.
    pub(super) fn correct(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.failures.correct(self.nodes)
    }

    /// Returns the correct processes that have been members since `moment`.
    pub(super) fn bound_since(&self, moment: Moment) -> impl Iterator<Item = NodeId> + '_ {
        self.failures.correct_members_since(self.nodes, moment)
    }

    /// Returns the last delivery by a correct process that has been a member since `moment`.
    pub(super) fn last_delivery(
        &self,
        timing: &Timing,
        moment: Moment,
    ) -> Option<(Moment, NodeId)> {
        let mut last = timing.last.iter().copied();
        last.rfind(|(_, node)| self.failures.is_correct_member_since(*node, moment))
    }

    /// Checks the obligations that `obligation_for` returns. The closure is called for each broadcast with its sender,
    /// record, number (starting at 1) and timing.
    pub(super) fn settle(
        &self,
        end: &RunEnd,
        owed: &dyn Fn(NodeId, &MessageRecord, u32, &Timing) -> Option<PendingDelivery>,
    ) -> CheckResult {
        let (mut settlement, mut one) = (ObligationSummary::default(), None);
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
                        _ => format!("{} (broadcast {number})", summary(payload)),
                    };
                    due.describe(fate, &node_list(&by), *origin, &payload)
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
        settlement.into_result("message", held)
    }
}

/// An obligation to deliver a message.
#[derive(Clone, Debug, Hash)]
pub(super) struct PendingDelivery {
    pub(super) since: Moment,
    /// The moment of the broadcast. The obligation applies only to processes that were members at that moment.
    pub(super) asked: Moment,
    /// The process that triggered the obligation, and the verb for its action in the report, such as `delivered`.
    pub(super) maker: (NodeId, &'static str),
    /// The processes that have not delivered the message.
    pub(super) by: Vec<NodeId>,
    /// The last delivery, which may have been late.
    pub(super) last: Option<(Moment, NodeId)>,
}

impl PendingDelivery {
    /// Returns the status of the obligation and the processes that are responsible for that status.
    fn fate(&self, end: &RunEnd) -> (ObligationStatus, Vec<NodeId>) {
        match (&self.by[..], self.last) {
            ([], Some((at, node))) => (
                end.obligation_status(self.since.at, Some(at.at)),
                vec![node],
            ),
            ([], None) => (ObligationStatus::Discharged, Vec::new()),
            (by, _) => (end.obligation_status(self.since.at, None), by.to_vec()),
        }
    }

    fn describe(&self, fate: ObligationStatus, by: &str, origin: NodeId, payload: &str) -> String {
        let (NodeId(who), did) = self.maker;
        match fate {
            ObligationStatus::Pending => format!("{by} had not delivered when the run ended"),
            ObligationStatus::Late(at) => {
                format!("node {who} {did} {payload}; {by} delivered {payload} only at {at}ms")
            }
            ObligationStatus::Violated | ObligationStatus::Discharged => format!(
                "node {who} {did} {payload}; {by} never delivered {payload} from node {}",
                origin.0
            ),
        }
    }
}

impl MessageRecord {
    /// Returns whether a delivery by `node` at the instant of `recovery` is replayed from its log. A process may replay
    /// a message as many times as it had delivered it. Any further delivery is new.
    fn is_repeated(&mut self, node: NodeId, recovery: Moment) -> bool {
        let (last, repeated) = self.repeated.entry(node).or_insert((recovery, 0));
        if *last != recovery {
            (*last, *repeated) = (recovery, 0);
        }
        *repeated += 1;
        *repeated <= self.counts.times(node)
    }

    /// Returns the timing of a broadcast by its number, starting at 1.
    fn timing(&mut self, number: u32) -> &mut Timing {
        let number = number as usize;
        if self.timings.len() < number {
            self.timings
                .reserve_exact(usize::from(self.timings.is_empty()));
            self.timings.resize_with(number, Timing::default);
        }
        &mut self.timings[number - 1]
    }

    /// Starts the timing of the next broadcast.
    fn time_cast(&mut self, moment: Moment, failures: &FailurePattern, nodes: u32) {
        self.timing(self.casts + 1).cast = Some(moment);
        let Some(previous) = self.cast else { return };
        // A process that joined after the previous broadcast skips the earlier identical messages.
        for node in failures.correct_members_since(nodes, moment) {
            while !failures.is_member_since(node, previous) && self.times(node) < self.casts {
                self.counts.add(node, nodes);
            }
        }
    }

    /// Returns the number of times that a process may deliver the message. The limit is 1 for a message that was never
    /// broadcast, because its first delivery is not a duplicate.
    pub(super) fn due(&self) -> u32 {
        self.casts.max(1)
    }

    /// Returns the number of times that `node` has delivered the message.
    pub(super) fn times(&self, node: NodeId) -> u32 {
        self.counts.times(node)
    }
}

impl DeliveryCounts {
    /// Records a delivery by `node` and returns its new delivery count.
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

    /// Removes all deliveries by `node`.
    pub(super) fn forget(&mut self, node: NodeId) {
        if let Some(word) = self.once.get_mut(node.index() / 64) {
            *word &= !(1 << (node.0 % 64));
        }
        self.more.remove(&node);
    }

    /// Returns the process with the lowest ID that has delivered the message.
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
