//! A table that records which processes have delivered each message. Several multicast checkers use
//! it.

use alloc::collections::{BTreeMap, VecDeque};
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use kernel::id::NodeId;
use kernel::port::{Guarantee, Payload};
use kernel::property::{
    CheckResult, FailurePattern, Ignored, Moment, ObligationStatus, ObligationSummary, Observation,
    RunEnd,
};
use kernel::summary::{node_list, summary};
use kernel::time::SimTime;

use crate::port::{Deliver, Multicast, MulticastPort};

/// The maximum length of `Timing::first` and of `Timing::last`. The times of the deliveries in
/// between are not stored, because they matter only if all processes in one of these lists become
/// faulty.
pub(super) const MAX_TIMED_DELIVERIES: usize = 8;

/// A record for each message that was multicast or delivered in a group.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct MessageTable<P> {
    pub(super) nodes: u32,
    pub(super) failures: FailurePattern,
    /// The records, by sender and payload.
    pub(super) records: BTreeMap<(NodeId, P), MessageRecord>,
    /// Whether records keep a [`Timing`] for each multicast.
    is_timed: bool,
}

/// The multicasts and deliveries of one message, or of several identical messages.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct MessageRecord {
    /// The number of times that the message was multicast.
    pub(super) multicast_count: u32,
    pub(super) last_multicast: Option<Ignored<Moment>>,
    /// The multicasts of identical messages before the last one.
    earlier_multicasts: Vec<Ignored<Moment>>,
    /// One entry per multicast, if the table is timed. The k-th delivery at a process belongs to
    /// the k-th multicast.
    timings: Vec<Ignored<Timing>>,
    /// The number of deliveries at all processes, excluding duplicates.
    pub(super) delivered: u64,
    counts: DeliveryCounts,
    /// For each process, the last recovery at which it replayed the message from its log, and the
    /// number of replays at that recovery.
    repeated: BTreeMap<NodeId, (Moment, u32)>,
}

/// The time of one multicast and the times of its deliveries. Identical multicasts have separate
/// timings.
#[derive(Clone, Debug, Default)]
pub(super) struct Timing {
    pub(super) multicast: Option<Moment>,
    /// The first deliveries.
    pub(super) first: Vec<(Moment, NodeId)>,
    /// The last deliveries, except those by processes that joined after the multicast.
    pub(super) last: VecDeque<(Moment, NodeId)>,
    /// The delivery by the sender.
    pub(super) own: Option<(Moment, NodeId)>,
}

impl Timing {
    fn add(&mut self, moment: Moment, node: NodeId, origin: NodeId, failures: &FailurePattern) {
        if self.first.len() < MAX_TIMED_DELIVERIES {
            self.first.push((moment, node));
        }
        if failures.is_member_since(node, self.multicast.unwrap_or(moment)) {
            if self.last.len() == MAX_TIMED_DELIVERIES {
                self.last.pop_front();
            }
            self.last.push_back((moment, node));
        }
        if node == origin {
            self.own = Some((moment, node));
        }
    }
}

/// The number of times that each process has delivered a message. A bit set stores first
/// deliveries, and a map counts further ones.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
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
        MessageTable { is_timed: true, ..Self::new(nodes) }
    }

    /// Records an observation. For a delivery, returns the message's record and the number of times
    /// that this process has now delivered it.
    ///
    /// Returns `None` for other observations, for deliveries by untrusted processes, and for
    /// deliveries that are replayed from a log.
    pub(super) fn observe<G: Guarantee>(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, MulticastPort<P, G>>,
    ) -> Option<(&MessageRecord, u32)> {
        self.failures.observe(moment, observation);
        match *observation {
            Observation::Requested(node, Multicast(payload)) => {
                let record = self.records.entry((node, payload.clone())).or_default();
                if self.is_timed {
                    record.start_timing(moment, &self.failures, self.nodes);
                }
                record.multicast_count += 1;
                record.earlier_multicasts.extend(record.last_multicast.replace(Ignored(moment)));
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
                // Deliveries beyond the number of multicasts are duplicates, which no other process
                // has to deliver.
                if times <= record.max_deliveries() {
                    record.delivered += 1;
                    if self.is_timed {
                        record.timing(times).add(moment, node, *origin, &self.failures);
                    }
                }
                Some((record, times))
            }
            _ => None,
        }
    }

    /// Returns each delivery of a message that is expected at a correct process: the time of the
    /// multicast, the process, and whether the delivery has happened.
    pub(super) fn expected_deliveries(
        &self,
        record: &MessageRecord,
    ) -> impl Iterator<Item = (SimTime, NodeId, bool)> {
        let multicasts = (0..).map_while(|index| Some((index, record.multicast(index)?)));
        multicasts.flat_map(move |(index, multicast)| {
            let members = (0..self.nodes).map(NodeId).filter(move |it| {
                self.failures.will_be_correct(*it) && self.failures.is_member_since(*it, multicast)
            });
            members.map(move |node| (multicast.at, node, record.delivery_count(node) > index))
        })
    }

    /// Returns the correct processes. At the end of a run, these include processes that crashed and
    /// recovered.
    pub(super) fn correct(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.failures.correct(self.nodes)
    }

    /// Returns the correct processes that have been members since `moment`.
    pub(super) fn correct_members_since(
        &self,
        moment: Moment,
    ) -> impl Iterator<Item = NodeId> + '_ {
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

    /// Checks the obligations that `obligation_for` returns. The closure is called once per
    /// multicast. Its arguments are the sender, the message's record, the 1-based index among
    /// identical multicasts, and the timing.
    pub(super) fn check_deadlines(
        &self,
        end: &RunEnd,
        obligation_for: &dyn Fn(NodeId, &MessageRecord, u32, &Timing) -> Option<DeliveryObligation>,
    ) -> CheckResult {
        let mut outcomes = ObligationSummary::default();
        let mut last_checked = None;
        for ((origin, payload), record) in &self.records {
            for (timing, number) in record.timings.iter().zip(1..) {
                let Some(obligation) = obligation_for(*origin, record, number, timing) else {
                    continue;
                };
                last_checked = Some((payload, obligation.multicast));
                let (status, nodes) = obligation.status(end);
                outcomes.add(obligation.since, status, &nodes, &|| {
                    let payload = match number {
                        1 => summary(payload),
                        _ => format!("{} (multicast {number})", summary(payload)),
                    };
                    obligation.describe(status, &node_list(&nodes), *origin, &payload)
                });
            }
        }
        let correct = self.correct().count();
        let held = match (outcomes.count, last_checked) {
            (1, Some((payload, multicast))) => {
                let payload = summary(payload);
                let members = self.correct_members_since(multicast).count();
                let held = format!("{members} of {members} correct nodes delivered {payload}");
                match correct - members {
                    0 => held,
                    later => format!("{held}; {later} joined later"),
                }
            }
            (count, _) => format!("{count} messages, {correct} correct nodes"),
        };
        outcomes.into_result("message", held)
    }
}

/// An obligation to deliver a message.
#[derive(Clone, Debug, Hash)]
pub(super) struct DeliveryObligation {
    pub(super) since: Moment,
    /// The moment of the multicast. The obligation applies only to processes that were members at
    /// that moment.
    pub(super) multicast: Moment,
    /// The process that triggered the obligation, and the verb for its action in the report, such
    /// as `delivered`.
    pub(super) trigger: (NodeId, &'static str),
    /// The processes that have not delivered the message.
    pub(super) missing: Vec<NodeId>,
    /// The last delivery, which may have been late.
    pub(super) last: Option<(Moment, NodeId)>,
}

impl DeliveryObligation {
    /// Returns the status of the obligation and the processes that are responsible for that status.
    fn status(&self, end: &RunEnd) -> (ObligationStatus, Vec<NodeId>) {
        match (&self.missing[..], self.last) {
            ([], Some((at, node))) => {
                (end.obligation_status(self.since.at, Some(at.at)), vec![node])
            }
            ([], None) => (ObligationStatus::Discharged, Vec::new()),
            (nodes, _) => (end.obligation_status(self.since.at, None), nodes.to_vec()),
        }
    }

    fn describe(
        &self,
        status: ObligationStatus,
        nodes: &str,
        origin: NodeId,
        payload: &str,
    ) -> String {
        let trigger_node = self.trigger.0.named();
        let verb = self.trigger.1;
        match status {
            ObligationStatus::Pending => format!("{nodes} had not delivered when the run ended"),
            ObligationStatus::Late(at) => {
                format!(
                    "{trigger_node} {verb} {payload}; {nodes} delivered {payload} only at {at}ms"
                )
            }
            ObligationStatus::Violated | ObligationStatus::Discharged => format!(
                "{trigger_node} {verb} {payload}; {nodes} never delivered {payload} from {}",
                origin.named()
            ),
        }
    }
}

impl MessageRecord {
    /// Returns the multicast to which the delivery with this index, starting at 0, belongs at each
    /// process.
    pub(super) fn multicast(&self, index: u32) -> Option<Moment> {
        self.earlier_multicasts
            .iter()
            .chain(&self.last_multicast)
            .nth(index as usize)
            .map(|it| it.0)
    }

    /// Returns whether a delivery by `node` at the instant of `recovery` is replayed from its log.
    /// A process may replay a message once for each earlier delivery of that message. Any further
    /// delivery is new.
    fn is_repeated(&mut self, node: NodeId, recovery: Moment) -> bool {
        let (last, repeated) = self.repeated.entry(node).or_insert((recovery, 0));
        if *last != recovery {
            *last = recovery;
            *repeated = 0;
        }
        *repeated += 1;
        *repeated <= self.counts.count(node)
    }

    /// Returns the timing of one of the identical multicasts. `number` is its 1-based index.
    fn timing(&mut self, number: u32) -> &mut Timing {
        let number = number as usize;
        if self.timings.len() < number {
            self.timings.reserve_exact(usize::from(self.timings.is_empty()));
            self.timings.resize_with(number, Ignored::default);
        }
        &mut self.timings[number - 1]
    }

    /// Starts the timing of the next multicast.
    fn start_timing(&mut self, moment: Moment, failures: &FailurePattern, nodes: u32) {
        self.timing(self.multicast_count + 1).multicast = Some(moment);
        let Some(Ignored(previous)) = self.last_multicast else {
            return;
        };
        // A process that joined after the previous multicast skips the earlier identical messages.
        for node in failures.correct_members_since(nodes, moment) {
            while !failures.is_member_since(node, previous)
                && self.delivery_count(node) < self.multicast_count
            {
                self.counts.add(node, nodes);
            }
        }
    }

    /// Returns the number of times that a process may deliver the message. The limit is 1 for a
    /// message that was never multicast, because its first delivery is not a duplicate.
    pub(super) fn max_deliveries(&self) -> u32 {
        self.multicast_count.max(1)
    }

    /// Returns the number of times that `node` has delivered the message.
    pub(super) fn delivery_count(&self, node: NodeId) -> u32 {
        self.counts.count(node)
    }
}

impl DeliveryCounts {
    /// Records a delivery by `node` and returns its new delivery count.
    pub(super) fn add(&mut self, node: NodeId, nodes: u32) -> u32 {
        if self.once.is_empty() {
            self.once.resize((nodes as usize).div_ceil(64), 0);
        }
        let word = node.index() / 64;
        let bit = 1 << (node.0 % 64);
        if self.once[word] & bit == 0 {
            self.once[word] |= bit;
            return 1;
        }
        let more = self.more.entry(node).or_insert(0);
        *more += 1;
        1 + *more
    }

    /// Removes all deliveries by `node`.
    pub(super) fn remove(&mut self, node: NodeId) {
        if let Some(word) = self.once.get_mut(node.index() / 64) {
            *word &= !(1 << (node.0 % 64));
        }
        self.more.remove(&node);
    }

    /// Returns the process with the lowest ID that has delivered the message.
    pub(super) fn first(&self) -> Option<NodeId> {
        let (index, word) = (0_u32..).zip(&self.once).find(|(_, word)| **word != 0)?;
        Some(NodeId(index * 64 + word.trailing_zeros()))
    }

    pub(super) fn count(&self, node: NodeId) -> u32 {
        let word = self.once.get(node.index() / 64).copied().unwrap_or(0);
        let first = word >> (node.0 % 64) & 1;
        if first == 0 { 0 } else { 1 + self.more.get(&node).copied().unwrap_or(0) }
    }
}
