//! A random walk over the steps of an exhaustive exploration. It needs no time scale.
//!
//! Equal weights would rarely let a message be several rounds late. As in swarm testing (Groce et
//! al. 2012), each walk therefore draws its own biases: the share of each message kind that is
//! held, and the weights of each timer kind, of requests and of restarts.

use kernel::canonical::digest;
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
/// The candidates for the weight of a held message. Half of the held messages have no weight, and
/// never arrive.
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
const REQUESTS: [usize; 4] = [4, 8, 16, 64];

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
            requests: stream.choose(&REQUESTS),
            holds_per_channel: stream.percent(PER_CHANNEL_PERCENT),
            restart_frequency: if walk.restarts {
                stream.choose(&RESTARTS)
            } else {
                Restarts::NONE
            },
            sums: Vec::new(),
            duplicate_percent: if walk.duplicates { stream.choose(&DUPLICATE_PERCENTS) } else { 0 },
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
        ChoiceSource::random_options(self.key.at(HANDLER_DRAWS, self.handlers))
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
                match self.stream.percent(held) {
                    true => self.stream.choose(&[self.held_weight, 0]),
                    false => ON_TIME,
                }
            }
        }
    }

    /// Draws a pending event by its weight, or a crash of one of `nodes` unless a node is
    /// recovering.
    fn choose_weighted(
        &mut self,
        events: &mut [PendingEvent],
        nodes: usize,
        is_recovering: bool,
    ) -> Option<Choice> {
        let restarts = !is_recovering && self.stream.percent(self.restart_frequency.percent);
        if restarts && !self.stream.percent(INTERRUPTING_PERCENT) {
            // A node is most likely to forget something just after its step.
            return Some(self.crash(nodes));
        }
        let total = self.add_weights(events);
        let restart_weight = if is_recovering { 0 } else { self.restart_frequency.weight.into() };
        let point = (total > 0).then(|| self.stream.below(total + restart_weight))?;
        if point >= total {
            return Some(self.crash(nodes));
        }
        let index = self.sums.partition_point(|sum| *sum <= point);
        let mut choice = selecting(events, index);
        if let (Some(restarts), StepAction::Deliver(from)) = (&self.restarts, choice.action) {
            drop_stale_messages(events, index, restarts[from.index()]);
        }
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

    /// Draws the weights of the events that have none, and sets aside those that never happen.
    fn weigh_new_events(
        &mut self,
        pending: &mut Pending,
        cluster: &dyn Cluster,
        net: &NetworkState,
    ) {
        let mut index = pending.weighed();
        while let Some(event) = pending.events.get_mut(index) {
            let value = self.weigh(event, cluster.value(event.value).kind());
            let queue = match event.kind {
                PendingKind::Message { from, .. } if net.is_ordered(from, event.node) => {
                    1 << from.0
                }
                PendingKind::Request { .. } => 1 << event.node.0,
                PendingKind::Message { .. } | PendingKind::Timer { .. } => 0,
            };
            if value == 0 && queue == 0 {
                pending.withheld.push(pending.events.remove(index));
            } else {
                event.weight = Some(Weight { value, queue });
                index += 1;
            }
        }
    }
}

impl AnyEngine<'_> {
    /// Returns the next step of the walk, or `None` at its end.
    pub(super) fn choose_random(&self, state: &mut InterleavingState) -> Option<Choice> {
        let walker = state.walker.as_mut()?;
        let mut choice = if let Some(node) = walker.down.take() {
            if let Some(restarts) = &mut walker.restarts {
                restarts[node.index()] = state.pending.clock;
            }
            Choice::unlisted(StepAction::Restart, node, None)
        } else {
            walker.steps_left = walker.steps_left.checked_sub(1)?;
            match state.pending.first_loopback(None) {
                Some(index) => selecting(&state.pending.events, index),
                None => {
                    walker.weigh_new_events(&mut state.pending, &self.cluster, &self.net);
                    let is_recovering = self.faults.outages().iter().any(|it| it.end.is_none());
                    let events = &mut state.pending.events;
                    walker.choose_weighted(events, self.processes.len(), is_recovering)?
                }
            }
        };
        choice.choices = walker.choices();
        walker.latest = choice.node;
        Some(choice)
    }
}

/// Withholds the messages that the channel of `events[delivered]` carried before a restart of its
/// sender, if that message is later.
fn drop_stale_messages(events: &mut [PendingEvent], delivered: usize, restart: SimTime) {
    let newer = events[delivered];
    let sender = |event: &PendingEvent| match event.kind {
        PendingKind::Message { from, .. } => Some(from),
        PendingKind::Timer { .. } | PendingKind::Request { .. } => None,
    };
    for event in events.iter_mut().take_while(|it| it.since <= restart && restart < newer.since) {
        if event.node == newer.node && sender(event) == sender(&newer) {
            event.weight.iter_mut().for_each(|it| it.value = 0);
        }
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
