//! A random walk over the steps of an exhaustive exploration. It needs no time scale.
//!
//! Equal weights would rarely let a message be several rounds late. As in swarm testing (Groce et
//! al. 2012), each walk therefore draws its own biases: the share of each message kind that is
//! held, and the weights of each timer kind, of requests and of restarts.

use kernel::canonical::{Digest, digest};
use kernel::env::ChoiceSource;
use kernel::id::NodeId;
use kernel::random::{DrawKey, Draws, Purpose};
use kernel::time::{SimDuration, SimTime};

use super::pending::{Pending, PendingEvent, PendingKind, Weight};
use super::{Choice, InterleavingState};
use crate::sim::cluster::Cluster;
use crate::sim::engine::AnyEngine;
use crate::sim::ids::node_id;
use crate::sim::interleaving::{RandomWalk, StepAction};
use crate::sim::net::NetworkState;

/// The weight of a message that is not held.
const ON_TIME: u32 = 10_000;
/// The candidates for the weight of a timer kind.
const TIMER_WEIGHTS: [u32; 5] = [3_000, 1_000, 1_000, 300, 100];
/// The candidates for the weight of a request.
const REQUEST_WEIGHTS: [u32; 4] = [10_000, 3_000, 1_000, 300];
/// The candidates for the weight of a held message. Half of the held messages are withheld
/// instead, until the walk is stuck or ends.
const HELD_WEIGHTS: [u32; 4] = [1_000, 300, 100, 30];
/// The candidates for the percentage of the messages of one kind that are held.
const HELD_PERCENTS: [u32; 7] = [0, 0, 10, 30, 30, 60, 90];
/// The percentage of the walks in which each channel has its own share of held messages.
const PER_CHANNEL_PERCENT: u32 = 50;
/// The candidates for the frequency of restarts.
const RESTARTS: [Restarts; 8] = [
    Restarts::NONE,
    Restarts::NONE,
    Restarts { percent: 1, weight: 0 },
    Restarts { percent: 3, weight: 0 },
    Restarts { percent: 10, weight: 0 },
    Restarts { percent: 0, weight: 300 },
    Restarts { percent: 0, weight: 1_000 },
    Restarts { percent: 3, weight: 3_000 },
];
/// The candidates for the percentage of the deliveries whose message stays in flight.
const DUPLICATE_PERCENTS: [u32; 2] = [3, 20];
/// The percentage of the restarts that interrupt a step, and the effects before which they can.
const INTERRUPTING_PERCENT: u32 = 25;
const INTERRUPTED_EFFECTS: [u32; 4] = [0, 1, 2, 3];
/// The candidates for the number of requests.
const REQUESTS: [usize; 4] = [4, 8, 16, REQUESTS_MAX];
const REQUESTS_MAX: usize = 64;
/// The candidates for the percentage of the outputs after which all messages in flight are withheld,
/// so that the other nodes do not learn of a decision.
const HIDDEN_OUTPUT_PERCENTS: [u32; 3] = [0, 30, 100];
/// The candidates for the percentage of the messages that surely reach both twins. A twin that
/// misses many messages collects no quorum, and thus never votes against the other.
const BOTH_TWINS_PERCENTS: [u32; 4] = [100, 100, 70, 0];

/// The candidates for the divisor of the maximum number of steps. Some bugs need the initial state,
/// and others a long history.
const LENGTH_DIVISORS: [u32; 3] = [1, 2, 4];

/// The frequency of the restarts in one walk.
#[derive(Clone, Copy)]
struct Restarts {
    /// The percentage of all steps. These restarts tend to interrupt a round of messages.
    percent: u32,
    /// The weight among the pending events. These restarts tend to follow a round.
    weight: u32,
}

impl Restarts {
    const NONE: Restarts = Restarts { percent: 0, weight: 0 };
}

/// A sequence of random numbers.
struct Stream {
    draws: Draws,
    lane: u32,
}

impl Stream {
    fn new(key: &DrawKey, entity: u64, ordinal: u64) -> Stream {
        Stream { draws: key.at(entity, ordinal), lane: 0 }
    }

    fn below(&mut self, n: u64) -> u64 {
        self.lane += 1;
        self.draws.below(self.lane, n)
    }

    fn index(&mut self, length: usize) -> usize {
        usize::try_from(self.below(length as u64)).unwrap_or(0)
    }

    fn choose<T: Copy>(&mut self, items: &[T]) -> T {
        items[self.index(items.len())]
    }

    fn percent(&mut self, percent: u32) -> bool {
        percent > 0 && self.below(100) < percent.into()
    }
}

/// The biases and the progress of a walk.
pub(super) struct Walker {
    key: DrawKey,
    stream: Stream,
    steps_left: u32,
    handlers: u64,
    held_weight: u32,
    request_weight: u32,
    requests: usize,
    holds_per_channel: bool,
    restart_frequency: Restarts,
    duplicate_percent: u32,
    hidden_output_percent: u32,
    both_twins_percent: u32,
    keeps_workload: bool,
    /// The number of outputs before the latest step.
    outputs: u64,
    /// The cumulative weights of the pending events.
    sums: Vec<u64>,
    /// The node that took the latest step.
    latest: NodeId,
    /// The node that the walk has just crashed.
    down: Option<NodeId>,
    /// The time of each node's latest restart, if stale messages are lost.
    restarts: Option<[SimTime; RandomWalk::NODES_MAX as usize]>,
}

/// The entities of the draws, apart from the main stream.
const HANDLER_DRAWS: u64 = 1;
const TIMER_DRAWS: u64 = 2;
/// The first of one entity for each channel.
const MESSAGE_DRAWS: u64 = 3;

impl Walker {
    pub(super) fn new(walk: RandomWalk) -> Walker {
        let key = DrawKey::new(walk.seed, Purpose::Walk);
        let mut stream = Stream::new(&key, 0, 0);
        Walker {
            steps_left: walk.steps / stream.choose(&LENGTH_DIVISORS),
            handlers: 0,
            held_weight: stream.choose(&HELD_WEIGHTS),
            request_weight: stream.choose(&REQUEST_WEIGHTS),
            requests: if walk.keeps_workload { REQUESTS_MAX } else { stream.choose(&REQUESTS) },
            holds_per_channel: stream.percent(PER_CHANNEL_PERCENT),
            restart_frequency: if walk.restarts {
                stream.choose(&RESTARTS)
            } else {
                Restarts::NONE
            },
            sums: Vec::new(),
            duplicate_percent: if walk.duplicates { stream.choose(&DUPLICATE_PERCENTS) } else { 0 },
            hidden_output_percent: stream.choose(&HIDDEN_OUTPUT_PERCENTS),
            both_twins_percent: stream.choose(&BOTH_TWINS_PERCENTS),
            keeps_workload: walk.keeps_workload,
            outputs: 0,
            latest: NodeId(0),
            down: None,
            restarts: walk.drops_stale_messages.then(Default::default),
            key,
            stream,
        }
    }

    /// Returns the number of the workload's requests that the walk can issue.
    pub(super) const fn requests(&self) -> usize {
        self.requests
    }

    /// Returns the random choices of the next handler.
    pub(super) fn choices(&mut self) -> ChoiceSource {
        self.handlers += 1;
        let reaches_both_twins = self.stream.percent(self.both_twins_percent);
        ChoiceSource::random_options(self.key.at(HANDLER_DRAWS, self.handlers), reaches_both_twins)
    }

    /// Returns a crash of one of `nodes`, which the next step restarts.
    fn crash(&mut self, nodes: usize) -> Choice {
        let any = node_id(self.stream.index(nodes));
        let node = self.stream.choose(&[self.latest, any]);
        self.down = Some(node);
        Choice::unlisted(StepAction::Crash, node, None)
    }

    /// Computes the cumulative weights, and returns the total. An event has no weight behind an
    /// earlier request to the same node, an earlier message on the same FIFO channel, or an earlier
    /// timer of the same node that is not longer.
    fn add_weights(&mut self, events: &[PendingEvent]) -> u64 {
        let mut busy_queues = [0_u32; RandomWalk::NODES_MAX as usize];
        let mut shortest_timers = [SimDuration::MAX; RandomWalk::NODES_MAX as usize];
        let mut has_request = false;
        let mut total = 0;
        self.sums.clear();
        self.sums.extend(events.iter().map(|event| {
            if let PendingKind::Timer { duration, .. } = event.kind {
                let shortest = &mut shortest_timers[event.node.index()];
                if *shortest <= duration {
                    return total;
                }
                *shortest = duration;
            }
            if self.keeps_workload
                && event.is_request()
                && std::mem::replace(&mut has_request, true)
            {
                return total;
            }
            let busy = &mut busy_queues[event.node.index()];
            if let Some(weight) = event.weight.filter(|it| it.queue & *busy == 0) {
                *busy |= weight.queue;
                total += u64::from(weight.value);
            }
            total
        }));
        total
    }

    /// Draws the weight of a new event, whose value has this kind.
    fn weigh(&mut self, event: &PendingEvent, kind: &'static str) -> u32 {
        let of_kind = |entity| Stream::new(&self.key, entity, digest(kind).hash);
        match event.kind {
            PendingKind::Request { .. } => self.request_weight,
            PendingKind::Timer { .. } => of_kind(TIMER_DRAWS).choose(&TIMER_WEIGHTS),
            PendingKind::Message { from, .. } => {
                let channel = from.0 * RandomWalk::NODES_MAX + event.node.0;
                let offset = if self.holds_per_channel { channel.into() } else { 0 };
                let held = of_kind(MESSAGE_DRAWS + offset).choose(&HELD_PERCENTS);
                if self.stream.percent(held) {
                    self.stream.choose(&[self.held_weight, 0])
                } else {
                    ON_TIME
                }
            }
        }
    }

    /// Draws a pending event by its weight, or a crash of one of `nodes` unless a node is
    /// recovering.
    fn choose_weighted(
        &mut self,
        pending: &mut Pending,
        nodes: usize,
        is_recovering: bool,
    ) -> Option<Choice> {
        let restarts = !is_recovering && self.stream.percent(self.restart_frequency.percent);
        if restarts && !self.stream.percent(INTERRUPTING_PERCENT) {
            // A node is most likely to forget something just after its step.
            return Some(self.crash(nodes));
        }
        let mut total = self.add_weights(&pending.events);
        if total == 0 {
            self.release_one(pending)?;
            total = self.add_weights(&pending.events);
        }
        let restart_weight = if is_recovering { 0 } else { self.restart_frequency.weight.into() };
        let point = self.stream.below(total + restart_weight);
        if point >= total {
            return Some(self.crash(nodes));
        }
        let index = self.sums.partition_point(|sum| *sum <= point);
        let index = self.first_stale(&pending.events, index).unwrap_or(index);
        let index = oldest_equal(pending, index);
        let mut choice = selecting(&pending.events, index);
        if restarts {
            choice.crash_after = Some(self.stream.choose(&INTERRUPTED_EFFECTS));
            self.down = Some(choice.node);
        } else if let StepAction::Deliver(from) = choice.action
            && self.stream.percent(self.duplicate_percent)
        {
            choice.action = StepAction::Duplicate(from);
        }
        Some(choice)
    }

    /// Makes a withheld message deliverable. Returns `None` if there is none.
    fn release_one(&mut self, pending: &mut Pending) -> Option<()> {
        let withheld = &pending.withheld;
        let messages = Vec::from_iter((0..withheld.len()).filter(|it| !withheld[*it].is_request()));
        let index = if messages.is_empty() {
            // A message on a FIFO channel stays in its place, to block the later ones.
            pending.events.iter().position(|it| it.sender().is_some())?
        } else {
            restore(pending, self.stream.choose(&messages))
        };
        pending.events[index].weight.as_mut()?.value = ON_TIME;
        Some(())
    }

    /// May withhold all messages in flight, if the number of `outputs` has grown.
    fn hide_output(&mut self, pending: &mut Pending, outputs: u64) {
        let is_new = std::mem::replace(&mut self.outputs, outputs) < outputs;
        if is_new && self.stream.percent(self.hidden_output_percent) {
            let can_wait = |event: &mut PendingEvent| {
                let is_unordered = event.weight.is_some_and(|it| it.queue == 0);
                event.sender().is_some() && is_unordered && !self.is_stale(event)
            };
            pending.withheld.extend(pending.events.extract_if(.., can_wait));
        }
    }

    /// Returns whether a message is from an earlier incarnation, and must not be overtaken.
    fn is_stale(&self, event: &PendingEvent) -> bool {
        let restart = self.restarts.as_ref().zip(event.sender()).map(|(all, it)| all[it.index()]);
        restart.is_some_and(|it| it > SimTime::ZERO && event.since <= it)
    }

    /// Returns the oldest message on the channel of `events[index]`, if that message is stale.
    fn first_stale(&self, events: &[PendingEvent], index: usize) -> Option<usize> {
        self.restarts.as_ref()?;
        let oldest = events.iter().position(|it| has_same_channel(it, &events[index]))?;
        self.is_stale(&events[oldest]).then_some(oldest)
    }

    /// Returns the next step while `node` is down: the loss of a withheld message, or the restart.
    fn recover(&mut self, node: NodeId, pending: &mut Pending, now: SimTime) -> Choice {
        if let Some(restarts) = &mut self.restarts {
            restarts[node.index()] = now;
            if let Some(lost) = pending.withheld.iter().position(|it| it.sender() == Some(node)) {
                let index = restore(pending, lost);
                let index = oldest_equal(pending, index);
                return Choice {
                    action: StepAction::Drop(node),
                    ..selecting(&pending.events, index)
                };
            }
        }
        self.down = None;
        Choice::unlisted(StepAction::Restart, node, None)
    }

    /// Draws the weights of the events that have none, and withholds some messages.
    fn weigh_new_events(
        &mut self,
        pending: &mut Pending,
        cluster: &dyn Cluster,
        net: &NetworkState,
    ) {
        let mut index = pending.weighed();
        while let Some(event) = pending.events.get_mut(index) {
            let Digest { kind, hash, .. } = cluster.values().get(event.value).digest();
            let value = self.weigh(event, kind);
            let queue = match event.kind {
                PendingKind::Message { from, .. } if net.is_ordered(from, event.node) => {
                    1 << from.0
                }
                PendingKind::Request { .. } => 1 << event.node.0,
                PendingKind::Message { .. } | PendingKind::Timer { .. } => 0,
            };
            event.weight = Some(Weight { value, queue, hash });
            if value == 0 && queue == 0 {
                pending.withheld.push(pending.events.remove(index));
            } else {
                index += 1;
            }
        }
    }
}

impl AnyEngine<'_> {
    /// Returns the next step of the walk, or `None` at its end.
    pub(super) fn choose_random(&self, state: &mut InterleavingState) -> Option<Choice> {
        let walker = state.walker.as_mut()?;
        let pending = &mut state.pending;
        if walker.down.is_none() {
            walker.steps_left = walker.steps_left.checked_sub(1)?;
        }
        let loopback = pending.loopbacks().next();
        let mut choice = if let Some(index) = loopback {
            selecting(&pending.events, index)
        } else {
            walker.weigh_new_events(pending, &self.cluster, &self.net);
            walker.hide_output(pending, self.event_log.counters().indications);
            let is_recovering = self.faults.outages().iter().any(|it| it.end.is_none());
            match walker.down {
                Some(node) => walker.recover(node, pending, self.scheduler.now()),
                None => walker.choose_weighted(pending, self.processes.len(), is_recovering)?,
            }
        };
        choice.choices = walker.choices();
        walker.latest = choice.node;
        Some(choice)
    }
}

fn has_same_channel(first: &PendingEvent, second: &PendingEvent) -> bool {
    first.node == second.node && first.sender().is_some() && first.sender() == second.sender()
}

/// Moves `pending.withheld[withheld]` back to its place among the events, and returns that place.
fn restore(pending: &mut Pending, withheld: usize) -> usize {
    let event = pending.withheld.swap_remove(withheld);
    let index = pending.events.partition_point(|it| it.sequence < event.sequence);
    pending.events.insert(index, event);
    index
}

/// Returns the oldest message that equals `pending.events[index]`, because a listed step would
/// select that one. The two messages exchange their weights.
fn oldest_equal(pending: &mut Pending, index: usize) -> usize {
    let selected = pending.events[index];
    let hash = |event: &PendingEvent| event.weight.map(|it| it.hash);
    let is_equal =
        |it: &PendingEvent| hash(it) == hash(&selected) && has_same_channel(it, &selected);
    let Some(oldest) = pending.events[..=index].iter().position(is_equal) else { return index };
    pending.events[index].weight =
        std::mem::replace(&mut pending.events[oldest].weight, selected.weight);
    let withheld = pending.withheld.iter().enumerate().filter(|(_, it)| is_equal(it));
    match withheld.min_by_key(|(_, it)| it.sequence) {
        Some((older, event)) if event.sequence < pending.events[oldest].sequence => {
            pending.withheld[older].weight = selected.weight;
            pending.withheld.push(pending.events.remove(oldest));
            restore(pending, older)
        }
        _ => oldest,
    }
}

/// Returns the step that handles a pending event.
fn selecting(events: &[PendingEvent], index: usize) -> Choice {
    let action = match events[index].kind {
        PendingKind::Message { from, .. } => StepAction::Deliver(from),
        PendingKind::Timer { .. } => StepAction::Fire,
        PendingKind::Request { .. } => StepAction::Request,
    };
    Choice::unlisted(action, events[index].node, Some(index))
}
