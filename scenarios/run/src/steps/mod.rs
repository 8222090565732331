//! Groups the events of a trace into the steps of the protocol. A step is one input of a node with
//! its effects, or the start or end of a fault.
//!
//! The headers, acknowledgments, timers and suppressed duplicates of a link are no steps. A
//! retransmission is another attempt of the original message. See [`LinkEvent`].

mod builder;
mod repetition;

use std::collections::{BTreeMap, BTreeSet};

use engine::trace::{
    DropReason, FaultNumber, StringId, Trace, TraceEvent, TraceEventKind as Kind, ValueInfo,
};
use format::Scenario;
#[cfg(doc)]
use kernel::driver::LinkEvent;
use kernel::driver::Twin;
use kernel::id::NodeId;
use kernel::summary::first_word;
use kernel::time::{SimDuration, SimTime};

pub use repetition::RepeatedStep;

/// The steps and the messages of a run. Both are identified by their positions.
pub(crate) struct Steps<'a> {
    pub(crate) trace: &'a Trace,
    pub(crate) all: Vec<Step<'a>>,
    pub(crate) messages: Vec<Message<'a>>,
    /// Whether the protocol's messages are inside the frames of a link.
    pub(crate) has_links: bool,
    /// The events that concern only the links, in ascending order.
    pub(crate) link_traffic: Vec<u64>,
    /// The messages of the protocol in each frame of a link that has whole ones.
    pub(crate) frame_contents: BTreeMap<StringId, String>,
    /// The step of each event in the trace.
    owners: Vec<Option<usize>>,
}

/// One input of a node with its effects, or the start or end of a fault.
pub(crate) struct Step<'a> {
    /// The input, or `None` for the first start of a node.
    pub(crate) input: Option<&'a TraceEvent>,
    /// The number of the first event.
    pub(crate) event: u64,
    /// The inputs of the messages to the node itself that were merged into this step.
    pub(crate) merged_inputs: Vec<u64>,
    pub(crate) node: NodeId,
    pub(crate) at: SimTime,
    /// The direct cause: the step that first sent the message, set the timer or triggered the
    /// fault.
    pub(crate) cause: Option<usize>,
    /// The messages that the protocol received. A link can release several at once.
    pub(crate) receipts: Vec<Receipt<'a>>,
    pub(crate) effects: Vec<Effect<'a>>,
    /// The timers of the protocol that the step armed or canceled, in order.
    pub(crate) timers: Vec<TimerChange<'a>>,
    /// Whether the input is of no interest unless it has effects, like a tick or a link's timer.
    pub(crate) is_background: bool,
    /// Whether the node crashed before it had executed all effects.
    pub(crate) is_interrupted: bool,
}

/// The arming or the cancellation of a timer.
pub(crate) struct TimerChange<'a> {
    pub(crate) text: &'a str,
    pub(crate) event: u64,
    /// The duration, or `None` for a cancellation.
    pub(crate) duration: Option<SimDuration>,
}

/// A message as the protocol received it.
pub(crate) struct Receipt<'a> {
    /// The sender that the message claims.
    pub(crate) from: NodeId,
    pub(crate) text: &'a str,
    pub(crate) kind: &'a str,
    /// The message that was sent, unless the trace lacks it.
    pub(crate) message: Option<usize>,
    pub(crate) is_duplicate: bool,
}

pub(crate) struct Effect<'a> {
    pub(crate) action: Action,
    pub(crate) text: &'a str,
    /// The type or variant of the value, or the name of a mark.
    pub(crate) kind: &'a str,
    /// The copies of a message for other nodes.
    pub(crate) messages: Vec<usize>,
    /// The event, unless the effect is a message, which has its own, or leaves no event.
    pub(crate) event: Option<u64>,
}

impl Effect<'_> {
    /// Returns an effect that has no value and no event.
    const fn bare(action: Action) -> Self {
        Effect { action, text: "", kind: "", messages: Vec::new(), event: None }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Action {
    Send,
    Output,
    Write,
    Mark,
    /// The following effects are those of this copy of a Byzantine node.
    Twin(Twin),
    Log,
    Panic,
    /// A slow write, or in real time a slow handler, delayed the remaining effects until this time.
    BusyUntil(SimTime),
    /// A crash preceded the end of the last write.
    AbortWrite,
}

/// The copy of a message of the protocol for one receiver.
pub(crate) struct Message<'a> {
    /// The step that sent it.
    pub(crate) step: usize,
    pub(crate) to: NodeId,
    pub(crate) text: &'a str,
    pub(crate) kind: &'a str,
    hash: u64,
    /// The content of a data frame, if a built-in link is the protocol under test.
    pub(crate) payload: Option<Payload<'a>>,
    /// The times of its transmissions. If it has segments, they are those of the last to arrive.
    pub(crate) attempts: Vec<SimTime>,
    /// The event of its first transmission, if that is part of its step.
    pub(crate) send_event: Option<u64>,
    /// The event of its first drop.
    pub(crate) drop_event: Option<u64>,
    /// The parts into which its link split it, if any.
    pub(crate) segments: Vec<Segment>,
    /// Whether relays forwarded it, in which case `drops` has those of all paths.
    pub(crate) is_flooded: bool,
    /// The drops before its arrival.
    pub(crate) drops: Vec<DropReason>,
    /// The fault that delayed one of its attempts.
    pub(crate) delayed_by: Option<FaultNumber>,
    /// Whether it was held until a partition healed.
    pub(crate) is_held: bool,
    pub(crate) is_corrupted: bool,
    /// The time at which it first reached the receiver's link, and that attempt, counted from 1.
    pub(crate) arrival: Option<(SimTime, usize)>,
    /// Whether the protocol received it.
    pub(crate) is_received: bool,
}

/// The content of a frame, which its retransmissions share. See [`LinkEvent::Transmitted`].
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) struct Payload<'a> {
    messages: &'a [usize],
    segment: Option<(u32, u32)>,
}

/// A part of a large message.
#[derive(Default)]
pub(crate) struct Segment {
    /// The times of its transmissions.
    attempts: Vec<SimTime>,
    has_arrived: bool,
}

/// The kinds of a step's input and effects, and whether a send was dropped. It ignores values.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Shape<'a> {
    input: [&'a str; 3],
    effects: BTreeSet<(Action, &'a str)>,
    is_duplicate: bool,
    has_drop: bool,
}

impl Step<'_> {
    /// Returns the number of the fault that the step starts or ends.
    pub(crate) fn fault(&self) -> Option<FaultNumber> {
        self.input?.kind.fields().fault
    }

    pub(crate) fn is_fault(&self) -> bool {
        self.fault().is_some()
    }

    pub(crate) fn is_timer(&self) -> bool {
        self.input.is_some_and(|it| matches!(it.kind, Kind::Timer(_)))
    }

    pub(crate) fn is_request(&self) -> bool {
        self.input.is_some_and(|it| matches!(it.kind, Kind::Request(_) | Kind::Skip(_)))
    }

    /// Returns whether this is a step of the protocol.
    pub(crate) const fn is_visible(&self) -> bool {
        !self.is_background || !self.effects.is_empty()
    }

    pub(crate) fn has_effect(&self, action: Action) -> bool {
        self.effects.iter().any(|it| it.action == action)
    }
}

impl Message<'_> {
    /// Returns whether both messages are equal, or are frames with the same payload.
    pub(crate) fn has_content_of(&self, other: &Message<'_>) -> bool {
        match self.payload {
            Some(_) => self.payload == other.payload,
            // A summary can omit the part that differs.
            None => self.text == other.text && self.hash == other.hash,
        }
    }

    /// Records the arrival of a segment. Returns whether all segments have arrived.
    fn receive_segment(&mut self, index: usize) -> bool {
        self.segments[index].has_arrived = true;
        let is_complete = self.segments.iter().rev().all(|it| it.has_arrived);
        if is_complete && self.arrival.is_none() {
            self.attempts.clone_from(&self.segments[index].attempts);
        }
        is_complete
    }

    /// Records that the receiver has lost the segments of an incomplete message.
    fn forget_segments(&mut self) {
        if self.arrival.is_none() {
            self.segments.iter_mut().for_each(|it| it.has_arrived = false);
        }
    }

    /// Returns the number of segments that the receiver has.
    pub(crate) fn arrived_segments(&self) -> usize {
        self.segments.iter().filter(|it| it.has_arrived).count()
    }

    /// Returns whether the network dropped or held the message.
    pub(crate) const fn is_disrupted(&self) -> bool {
        !self.drops.is_empty() || self.is_held
    }
}

impl<'a> Steps<'a> {
    /// Groups the events of a typed trace that has all details.
    pub(crate) fn new(scenario: &Scenario, trace: &'a Trace) -> Steps<'a> {
        builder::build(scenario, trace)
    }

    /// Returns the step that an event belongs to.
    pub(crate) fn step_of(&self, event: u64) -> Option<usize> {
        let index = self.trace.events.binary_search_by_key(&event, |it| it.id).ok()?;
        *self.owners.get(index)?
    }

    /// Returns the messages that a step sent to other nodes.
    pub(crate) fn sends(&self, step: usize) -> impl Iterator<Item = &Message<'a>> {
        let effects = self.all[step].effects.iter();
        effects.flat_map(|it| &it.messages).map(|it| &self.messages[*it])
    }

    /// Returns the copy of a Byzantine node that sent a message, if the node has two.
    pub(crate) fn sending_twin(&self, message: usize) -> Option<Twin> {
        let effects = &self.all[self.messages[message].step].effects;
        let position = effects.iter().position(|it| it.messages.contains(&message))?;
        latest_twin(&effects[..position])
    }

    /// Returns the step that sent the first message that `step` received.
    pub(crate) fn sending_step(&self, step: usize) -> Option<usize> {
        Some(self.messages[self.all[step].receipts.first()?.message?].step)
    }

    /// Returns the firing of a timer that is `step`, or has led to it within one round trip.
    pub(crate) fn latest_timer(&self, step: usize) -> Option<usize> {
        let chain = std::iter::successors(Some(step), |step| self.all[*step].cause);
        chain.take(3).find(|step| self.all[*step].is_timer())
    }

    /// Returns the node of a step, and the sender of its message.
    pub(crate) fn route(&self, step: usize) -> [Option<NodeId>; 2] {
        [Some(self.all[step].node), self.sending_step(step).map(|it| self.all[it].node)]
    }

    /// Returns the text of a request or a timer.
    pub(crate) fn input_text(&self, step: usize) -> &'a str {
        let text = self.all[step].input.and_then(|it| it.kind.fields().text);
        text.map_or("", |it| self.trace.string(it))
    }

    pub(crate) fn shape(&self, index: usize) -> Shape<'a> {
        let step = &self.all[index];
        let input = match (step.receipts.first(), step.input) {
            (Some(receipt), _) if !step.is_fault() => ["recv", receipt.kind, ""],
            (_, Some(input)) if !step.is_background => {
                let value = input.kind.fields().text.map(|it| self.trace.value(it));
                // All timers of a program have one type, and scripts name them by their first word.
                let name = first_word(self.input_text(index));
                [input.kind.name(), value.map_or("", kind_of), name]
            }
            _ => [""; 3],
        };
        let effects = step.effects.iter().filter(|it| !matches!(it.action, Action::BusyUntil(_)));
        Shape {
            input,
            effects: effects.map(|it| (it.action, it.kind)).collect(),
            is_duplicate: step.receipts.iter().any(|it| it.is_duplicate),
            has_drop: self.sends(index).any(Message::is_disrupted),
        }
    }
}

fn latest_twin(effects: &[Effect<'_>]) -> Option<Twin> {
    effects.iter().rev().find_map(|it| match it.action {
        Action::Twin(twin) => Some(twin),
        _ => None,
    })
}

const fn kind_of(value: ValueInfo) -> &'static str {
    match value {
        ValueInfo::Message { kind, .. } | ValueInfo::Other(kind) => kind,
        ValueInfo::Tick | ValueInfo::MetricSample | ValueInfo::Unknown => "",
    }
}
