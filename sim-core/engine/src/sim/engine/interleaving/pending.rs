//! The messages, timers and requests that wait for a step, and the way in which a step finds one.

use kernel::id::NodeId;
use kernel::summary::first_word;
use kernel::time::{SimDuration, SimTime};

use crate::sim::cluster::Cluster;
use crate::sim::engine::AnyEngine;
use crate::sim::ids::{JobIndex, RequestSlot, TimerSlot};
use crate::sim::interleaving::{InterleavingStep, StepAction, short_digest, step_text, step_texts};
use crate::sim::schedule::ScheduledEvent;
use crate::sim::value::ValueRef;
use crate::trace::RequestOrigin;

/// Maximum number of requests that an interleaving can select from.
pub(crate) const MAX_REQUESTS: usize = 1_000;

/// The events that wait for a step to select them.
#[derive(Default)]
pub(super) struct Pending {
    /// The events, oldest first.
    pub(super) events: Vec<PendingEvent>,
    /// The messages and requests that a random walk has set aside.
    pub(super) withheld: Vec<PendingEvent>,
    /// The number of events that have been added.
    added: u64,
    /// No event with a lower sequence number is a loopback.
    first_loopback: u64,
    /// The number of crashes when the events were last searched for obsolete ones.
    known_crashes: u64,
    /// Whether the workload has more requests than were added.
    is_workload_truncated: bool,
    /// The [`StepOrigin::event`](crate::sim::StepOrigin::event) of the latest step.
    pub(super) parent: u64,
    /// The number of further requests that the workload may add.
    pub(super) requests_left: usize,
}

/// A message, timer or request that waits for a step to select it.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PendingEvent {
    pub(crate) node: NodeId,
    pub(crate) value: ValueRef,
    pub(crate) kind: PendingKind,
    /// The position among all events that were added.
    pub(super) sequence: u64,
    /// The time at which the event was created.
    pub(super) since: SimTime,
    /// The step that created the event. See [`Pending::parent`].
    parent: u64,
    /// The weight in a random walk, once it has been drawn.
    pub(super) weight: Option<Weight>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PendingKind {
    Message { from: NodeId, copy: ScheduledEvent },
    Timer { slot: TimerSlot, duration: SimDuration },
    Request { origin: RequestOrigin, slot: RequestSlot, hash: u64, is_closed_loop: bool },
}

/// The chance of a pending event to be the next step.
#[derive(Clone, Copy, Debug)]
pub(super) struct Weight {
    pub(super) value: u32,
    /// The bit of the sender if the event must wait for that sender's earlier events, or else 0.
    /// The receiver's own bit stands for the workload.
    pub(super) queue: u32,
    /// The hash of the event's value.
    pub(super) hash: u64,
}

impl PendingEvent {
    /// Returns the duration of a timer, or zero for another event.
    pub(super) const fn duration(&self) -> SimDuration {
        match self.kind {
            PendingKind::Timer { duration, .. } => duration,
            PendingKind::Message { .. } | PendingKind::Request { .. } => SimDuration::ZERO,
        }
    }

    /// Returns the sender, if the event is a message.
    pub(super) const fn sender(&self) -> Option<NodeId> {
        match self.kind {
            PendingKind::Message { from, .. } => Some(from),
            PendingKind::Timer { .. } | PendingKind::Request { .. } => None,
        }
    }

    fn is_loopback(&self) -> bool {
        self.sender() == Some(self.node)
    }

    pub(super) const fn is_request(&self) -> bool {
        matches!(self.kind, PendingKind::Request { .. })
    }

    /// Returns the time from `now` until the event is due.
    pub(super) fn remaining(&self, now: SimTime) -> SimDuration {
        self.since.after(self.duration()).max(now).since(now)
    }

    /// Returns whether this is a timer that expires before `later`, however late that one was set.
    fn expires_before(&self, later: &PendingEvent) -> bool {
        matches!(self.kind, PendingKind::Timer { .. })
            && self.node == later.node
            && self.duration() <= later.duration()
    }

    fn fits(&self, step: &InterleavingStep) -> bool {
        self.node == step.node
            && match self.kind {
                PendingKind::Message { from, .. } => step.sender() == Some(from),
                PendingKind::Timer { .. } => step.action == StepAction::Fire,
                PendingKind::Request { .. } => step.action == StepAction::Request,
            }
    }
}

impl Pending {
    /// Starts with the events of a run that has begun without steps.
    pub(super) fn adopt(&mut self, events: Vec<PendingEvent>) {
        self.added = events.last().map_or(0, |event| event.sequence + 1);
        self.events = events;
    }

    /// Returns the indices of the messages that nodes have sent to themselves, oldest first.
    pub(super) fn loopbacks(&self) -> impl Iterator<Item = usize> {
        let candidates = self.position_of(self.first_loopback)..self.events.len();
        candidates.filter(|index| self.events[*index].is_loopback())
    }

    /// Returns the index of the first event with at least this sequence number.
    pub(super) fn position_of(&self, sequence: u64) -> usize {
        self.events.partition_point(|event| event.sequence < sequence)
    }

    /// Returns the withheld events to the places that they have in a replay of the steps.
    pub(super) fn release_withheld(&mut self) {
        if !self.withheld.is_empty() {
            self.events.append(&mut self.withheld);
            self.events.sort_by_key(|it| it.sequence);
        }
    }

    /// Returns whether the workload has requests that no step has issued.
    pub(super) fn has_requests(&self) -> bool {
        let mut events = self.events.iter().chain(&self.withheld);
        self.is_workload_truncated || events.any(PendingEvent::is_request)
    }

    /// Returns a value that changes whenever an event is added or removed.
    pub(super) const fn version(&self) -> (u64, usize) {
        (self.added, self.events.len())
    }

    /// Returns the number of events that have a weight. They are the oldest ones.
    pub(super) fn weighed(&self) -> usize {
        self.events.partition_point(|it| it.weight.is_some())
    }
}

impl AnyEngine<'_> {
    /// Ends all faults, and removes and returns all queued events.
    pub(crate) fn take_over(&mut self) -> Vec<PendingEvent> {
        self.faults.end_all();
        self.net.clear_futility();
        self.flush_network();
        self.discard_resends();
        self.resume_all_retransmissions();
        let mut pending = Pending { requests_left: MAX_REQUESTS, ..Pending::default() };
        self.hold_queued_events(&mut pending, false);
        pending.events
    }

    /// Moves the queued messages, timers and requests to `pending`. Only the phases of faults can
    /// stay in the queue.
    pub(super) fn hold_queued_events(&mut self, pending: &mut Pending, keeps_faults: bool) {
        let now = self.scheduler.now();
        let mut phases = Vec::new();
        let known_events = pending.events.len();
        while self.scheduler.next_at().is_some()
            && let Some((at, node, event)) = self.scheduler.pop()
        {
            let mut is_withheld = false;
            let (value, kind) = match event {
                ScheduledEvent::Message(_) | ScheduledEvent::Unicast(_) => {
                    let (from, value) = self.net.message(event);
                    (value, PendingKind::Message { from, copy: event })
                }
                ScheduledEvent::Timer(slot) => {
                    let duration = at.since(now);
                    (ValueRef::Timer(slot), PendingKind::Timer { slot, duration })
                }
                ScheduledEvent::Job(job) if pending.requests_left > 0 => {
                    pending.requests_left -= 1;
                    self.create_pending_request(node, job, at)
                }
                // The other clients of the job must continue as they would in a replay.
                ScheduledEvent::Job(job) if self.closed_loops.issued_to(node, job).is_some() => {
                    is_withheld = true;
                    self.create_pending_request(node, job, at)
                }
                ScheduledEvent::Job(_) => {
                    pending.is_workload_truncated = true;
                    continue;
                }
                ScheduledEvent::FaultStart(_) | ScheduledEvent::FaultEnd(_) if keeps_faults => {
                    phases.push((at, node, event));
                    continue;
                }
                _ => continue,
            };
            let Pending { added: sequence, parent, .. } = *pending;
            pending.added += 1;
            let list = if is_withheld { &mut pending.withheld } else { &mut pending.events };
            list.push(PendingEvent {
                node,
                value,
                kind,
                sequence,
                since: now,
                parent,
                weight: None,
            });
        }
        // Popping has moved the time of the queue forward.
        self.scheduler.clear();
        for (at, node, phase) in phases {
            self.scheduler.push(at, node, phase);
        }
        // Only a crash or a canceled timer makes an earlier event obsolete, unless a walk restores it.
        let has_crash = std::mem::replace(&mut pending.known_crashes, self.crashes) < self.crashes;
        let may_restore = self.crashes > 0 && pending.weighed() > 0;
        let has_change = has_crash || may_restore || self.timers.tombstones() > 0;
        let mut kept = if has_change { 0 } else { known_events };
        while let Some(index) = pending.events[kept..].iter().position(|it| self.is_obsolete(it)) {
            kept += index;
            self.discard(pending.events.remove(kept));
        }
        let oldest = pending.loopbacks().next();
        pending.first_loopback =
            oldest.map_or(pending.added, |index| pending.events[index].sequence);
    }

    fn create_pending_request(
        &mut self,
        node: NodeId,
        job: JobIndex,
        at: SimTime,
    ) -> (ValueRef, PendingKind) {
        // The number of a client's request must not depend on the order of the steps.
        let earlier = self.closed_loops.issued_to(node, job);
        self.closed_loops.on_due(node, job);
        let of_client = earlier.map(|n| self.workload.request_number(job, node, n));
        let repetition = of_client.unwrap_or_else(|| {
            let (n, next) = self.workload.advance(job, node, at.as_nanos());
            if let Some(next) = next {
                self.scheduler.push(SimTime::from_nanos(next), node, ScheduledEvent::Job(job));
            }
            self.workload.request_number(job, node, n)
        });
        let (slot, hash) =
            self.cluster.values_mut().create_request(job, repetition, self.workload.seed);
        let origin = RequestOrigin { job: job.into(), repetition };
        let is_closed_loop = of_client.is_some();
        (ValueRef::Request(slot), PendingKind::Request { origin, slot, hash, is_closed_loop })
    }

    /// Returns whether an event is a canceled timer, a message that a crash has lost, or the next
    /// request of a client whose node is down.
    #[inline]
    fn is_obsolete(&self, event: &PendingEvent) -> bool {
        let node = event.node;
        match event.kind {
            PendingKind::Timer { slot, .. } => !self.timers.is_armed(slot),
            PendingKind::Message { from, copy } => {
                from == node && !self.processes.is_up(node) || self.net.is_lost_in_crash(node, copy)
            }
            PendingKind::Request { is_closed_loop, .. } => {
                is_closed_loop && !self.processes.is_up(node)
            }
        }
    }

    /// Records the loss of an obsolete event, and frees it.
    fn discard(&mut self, event: PendingEvent) {
        match event.kind {
            PendingKind::Timer { slot, .. } => self.fire_timer(event.node, slot),
            PendingKind::Message { copy, .. } => self.arrive(event.node, copy),
            PendingKind::Request { .. } => self.cluster.values_mut().free(event.value),
        }
    }

    /// Returns the index of the pending event that a step selects. Any result gives a legal
    /// execution.
    ///
    /// An edit of the protocol or another clock reading can change a value, so a step without an
    /// exact match selects the most similar one.
    pub(super) fn find_pending(&self, pending: &Pending, step: &InterleavingStep) -> Option<usize> {
        let is_lossless = self.net.is_lossless();
        let count = match step.action {
            StepAction::Deliver(from) if self.net.is_ordered(from, step.node) => 1,
            StepAction::Drop(from) if is_lossless && self.processes.is_up(from) => 0,
            StepAction::Duplicate(_) if is_lossless => 0,
            _ => usize::MAX,
        };
        let events = &pending.events;
        // No delay reorders the timers of one node, so a shrinker must not either.
        let keeps_order = step.origin.is_some() && step.action == StepAction::Fire;
        let is_next = |index: &usize| {
            !keeps_order || !events[..*index].iter().any(|it| it.expires_before(&events[*index]))
        };
        let fitting = (0..events.len()).filter(|it| events[*it].fits(step));
        let candidates = fitting.filter(is_next).take(count);
        let value = |index: usize| self.cluster.values().get(events[index].value);
        let is_exact = |index: &usize| match step.origin.and_then(|origin| origin.hash) {
            Some(hash) => value(*index).hash() == hash,
            None => {
                step.digest.is_none_or(|digest| short_digest(value(*index).hash()) == digest)
                    && match step.origin {
                        Some(_) => step_text(value(*index)) == step.text,
                        None => step_texts(value(*index)).any(|text| text == step.text),
                    }
            }
        };
        if let Some(origin) = step.origin {
            if step.action == StepAction::Request {
                return candidates.clone().find(is_exact);
            }
            let of_kind = |index: &usize| value(*index).kind() == origin.kind;
            let children = candidates.clone().filter(|it| events[*it].parent == origin.parent);
            let mut children = children.filter(of_kind);
            let child = match children.clone().nth(1) {
                Some(_) => children.min_by_key(|index| !is_exact(index)),
                None => children.next(),
            };
            let found = child.or_else(|| candidates.clone().find(is_exact));
            // A timer is often set again by another step.
            return match (found, step.action) {
                (None, StepAction::Fire) => most_similar(&self.cluster, events, candidates, step),
                _ => found,
            };
        }
        let exact = candidates.clone().find(is_exact);
        exact.or_else(|| most_similar(&self.cluster, events, candidates, step))
    }
}

/// Returns the oldest candidate of the step's kind whose fields differ least from those of the step.
/// A step that states only the kind selects the oldest candidate.
fn most_similar(
    cluster: &dyn Cluster,
    events: &[PendingEvent],
    candidates: impl Iterator<Item = usize>,
    step: &InterleavingStep,
) -> Option<usize> {
    let kind = first_word(&step.text);
    // A recorded step has the first spelling.
    let spellings = if step.origin.is_some() { 1 } else { usize::MAX };
    let texts = candidates.flat_map(|index| {
        let texts = step_texts(cluster.values().get(events[index].value));
        texts.take(spellings).map(move |text| (index, text))
    });
    let mut of_kind = texts.filter(|(_, text)| first_word(text) == kind);
    let nearest = if kind == step.text {
        of_kind.next()
    } else {
        of_kind.min_by_key(|(_, text)| distance(text, &step.text))
    };
    nearest.map(|(index, _)| index)
}

/// Counts the named fields of `listed` that `text` lacks, the words that it lacks, and the words
/// that it has in another place. The last two still compare unnamed or renamed fields.
fn distance(text: &str, listed: &str) -> [usize; 3] {
    let [fields, listed_fields] = [text, listed].map(|text| {
        let items = text.split([',', '(', ')', '{', '}']).map(str::trim);
        Vec::from_iter(items.filter(|it| it.contains([':', '='])))
    });
    let [words, listed_words] = [text, listed].map(|text| {
        Vec::from_iter(text.split(|it: char| !it.is_alphanumeric()).filter(|it| !it.is_empty()))
    });
    [
        listed_fields.iter().filter(|it| !fields.contains(it)).count(),
        listed_words.iter().filter(|it| !words.contains(it)).count(),
        words.iter().zip(&listed_words).filter(|(word, listed)| word != listed).count(),
    ]
}
