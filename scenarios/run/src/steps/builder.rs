//! Assigns each event of a trace to a step, in one pass.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use engine::trace::{FaultNumber, StringId, Trace, TraceEvent, TraceEventKind as Kind, ValueInfo};
use format::{FaultKind, Scenario};
use kernel::canonical::digest;
use kernel::driver::{LinkEvent, LinkMessage, Twin};
use kernel::id::NodeId;
use links::Retransmit;
use registry::marks;

use super::{
    Action, Effect, Message, Payload, Receipt, Segment, Step, Steps, TimerChange, kind_of,
    latest_twin,
};
use crate::policy::Policy;

/// One call of a node's handler: its input event, which is 0 at the first start, and the node.
type HandlerId = (u64, NodeId);

/// The effects that the link has reported for one handler, and that the trace has yet to show.
#[derive(Default)]
struct Handler<'a> {
    step: usize,
    /// Each copy of each frame.
    frames: VecDeque<Frame<'a>>,
    link_writes: usize,
    link_marks: Vec<&'static str>,
    has_changed_link_timer: bool,
}

/// The contents of a frame. See [`LinkEvent::Transmitted`].
#[derive(Clone, Copy, Default)]
struct Frame<'a> {
    messages: &'a [usize],
    segment: Option<(u32, u32)>,
    is_flooded: bool,
}

/// One copy of a packet on the network.
struct Packet {
    /// The messages in it, each with the number of this attempt.
    messages: Vec<(usize, usize)>,
    /// The index of the segment, if the packet has only a part of its message.
    segment: Option<u32>,
    /// Whether it is an acknowledgment or another frame without a message.
    is_control: bool,
}

struct Builder<'a, 's> {
    scenario: &'s Scenario,
    steps: Steps<'a>,
    /// The payloads of the frames of each handler, if the link is the protocol under test.
    tested_frames: BTreeMap<HandlerId, VecDeque<Payload<'a>>>,
    shows_messages: bool,
    /// The positions of each handler's events in [`Trace::link_events`].
    link_events: BTreeMap<HandlerId, Range<usize>>,
    handlers: BTreeMap<HandlerId, Handler<'a>>,
    /// The copies of each [`LinkEvent::Sent`], by its number.
    copies: BTreeMap<usize, Range<usize>>,
    packets: BTreeMap<u64, Packet>,
    /// The packet of each drop, by its event.
    dropped: BTreeMap<u64, u64>,
    /// The messages that a link may still pass to the protocol, by sender, receiver and hash.
    awaited: BTreeMap<(NodeId, NodeId, u64), VecDeque<usize>>,
    /// The latest step of the protocol on each node.
    latest: BTreeMap<NodeId, usize>,
    byzantine: BTreeSet<(NodeId, FaultNumber)>,
}

pub(super) fn build<'a>(scenario: &Scenario, trace: &'a Trace) -> Steps<'a> {
    // If the link is the protocol under test, its frames are the protocol's messages.
    let has_links = !trace.link_events.is_empty() && !scenario.protocol.instrumentation.tests_links;
    let mut link_events: BTreeMap<HandlerId, Range<usize>> = BTreeMap::new();
    let mut tested_frames: BTreeMap<HandlerId, VecDeque<Payload<'a>>> = BTreeMap::new();
    for (number, (input, node, event)) in trace.link_events.iter().enumerate() {
        if has_links {
            link_events.entry((*input, *node)).or_insert(number..number).end = number + 1;
        } else if let LinkEvent::Transmitted { copies, messages, segment, .. } = event {
            let frames = std::iter::repeat_n(Payload { messages, segment: *segment }, *copies);
            tested_frames.entry((*input, *node)).or_default().extend(frames);
        }
    }
    let mut builder = Builder {
        scenario,
        steps: Steps {
            trace,
            all: Vec::new(),
            messages: Vec::new(),
            has_links,
            link_traffic: Vec::new(),
            frame_contents: BTreeMap::new(),
            owners: Vec::with_capacity(trace.events.len()),
        },
        tested_frames,
        shows_messages: Policy::of(scenario).shows_messages,
        link_events,
        handlers: BTreeMap::new(),
        copies: BTreeMap::new(),
        packets: BTreeMap::new(),
        dropped: BTreeMap::new(),
        awaited: BTreeMap::new(),
        latest: BTreeMap::new(),
        byzantine: BTreeSet::new(),
    };
    for event in &trace.events {
        let owner = builder.add(event);
        builder.steps.owners.push(owner);
    }
    builder.finish()
}

impl<'a> Builder<'a, '_> {
    /// Processes an event, and returns its step.
    fn add(&mut self, event: &'a TraceEvent) -> Option<usize> {
        let cause = self.steps.step_of(event.cause);
        match event.kind {
            Kind::Drop { msg, .. }
            | Kind::Hold { msg, .. }
            | Kind::Corrupt { msg, .. }
            | Kind::Duplicate { msg, .. } => {
                self.add_network_event(event, msg);
                cause
            }
            Kind::Send { .. }
            | Kind::Deliver(_)
            | Kind::Persist(_)
            | Kind::Arm(..)
            | Kind::Disarm(_)
            | Kind::Mark(_)
            | Kind::Log(_)
            | Kind::Panic => Some(self.add_effect(event, cause)),
            // A Byzantine fault also has an event in each step in which the node deviates.
            Kind::Fault(number)
                if self.is_byzantine(number) && !self.byzantine.insert((event.node, number)) =>
            {
                cause
            }
            Kind::Recv { .. } => Some(self.add_arrival(event, cause)),
            kind => {
                if let (Kind::Crash(_), Some(cause)) = (kind, cause) {
                    let step = &mut self.steps.all[cause];
                    step.is_interrupted |= step.node == event.node;
                }
                if let Kind::Crash(_) = kind {
                    let waiting = self.steps.messages.iter_mut().filter(|it| it.to == event.node);
                    waiting.for_each(Message::forget_segments);
                }
                // A node stops in the step that selects its next version.
                if let Kind::Crash(number) | Kind::Fault(number) = kind
                    && self
                        .scenario
                        .faults
                        .get(number.index())
                        .is_some_and(|it| it.kind.is_upgrade())
                    && let Some(upgrade) = self.latest.get(&event.node)
                {
                    return Some(*upgrade);
                }
                let mut step = self.new_step(Some(event), event);
                step.cause = cause;
                step.receipts = self.receive(event, &[]);
                if let Kind::Timer(name) = kind {
                    let is_links = self.reported(event).any(|it| *it == LinkEvent::Timeout);
                    let is_tick = self.steps.trace.value(name) == ValueInfo::Tick;
                    step.is_background =
                        is_links && step.receipts.is_empty() || is_tick || !self.shows_messages;
                    self.steps.link_traffic.extend(is_links.then_some(event.id));
                }
                let step = self.push(step);
                self.start_handler((event.id, event.node), step);
                Some(step)
            }
        }
    }

    fn is_byzantine(&self, fault: FaultNumber) -> bool {
        let fault = self.scenario.faults.get(fault.index());
        fault.is_some_and(|it| matches!(it.kind, FaultKind::Byzantine { .. }))
    }

    /// Returns the events of the link in the handler of an input.
    fn reported(&self, input: &TraceEvent) -> impl Iterator<Item = &'a LinkEvent> + use<'a> {
        let range = self.link_events.get(&(input.id, input.node)).cloned().unwrap_or_default();
        self.steps.trace.link_events[range].iter().map(|(.., event)| event)
    }

    const fn new_step(&self, input: Option<&'a TraceEvent>, first: &TraceEvent) -> Step<'a> {
        Step {
            input,
            event: first.id,
            merged_inputs: Vec::new(),
            node: first.node,
            at: first.at,
            cause: None,
            receipts: Vec::new(),
            effects: Vec::new(),
            timers: Vec::new(),
            is_background: input.is_none(),
            is_interrupted: false,
        }
    }

    fn push(&mut self, step: Step<'a>) -> usize {
        let index = self.steps.all.len();
        if !step.is_background || step.input.is_none() {
            self.latest.insert(step.node, index);
        }
        self.steps.all.push(step);
        index
    }

    /// Creates the messages that the protocol sent in a handler, and notes the link's effects.
    fn start_handler(&mut self, id: HandlerId, step: usize) {
        let mut handler = Handler { step, ..Handler::default() };
        for number in self.link_events.get(&id).cloned().unwrap_or_default() {
            match &self.steps.trace.link_events[number].2 {
                LinkEvent::Sent(receivers, LinkMessage { text, digest, .. }) => {
                    let first = self.steps.messages.len();
                    for to in receivers {
                        self.new_message(step, *to, text, digest.kind, digest.hash);
                    }
                    self.copies.insert(number, first..self.steps.messages.len());
                }
                LinkEvent::Transmitted { copies, messages, segment, is_flooded } => {
                    let frame = Frame { messages, segment: *segment, is_flooded: *is_flooded };
                    handler.frames.extend(std::iter::repeat_n(frame, *copies));
                }
                LinkEvent::Persisted => handler.link_writes += 1,
                LinkEvent::Marked(name) => handler.link_marks.push(name),
                LinkEvent::TimerChanged => handler.has_changed_link_timer = true,
                LinkEvent::Received(..) | LinkEvent::Timeout => (),
            }
        }
        self.handlers.insert(id, handler);
    }

    fn new_message(
        &mut self,
        step: usize,
        to: NodeId,
        text: &'a str,
        kind: &'a str,
        hash: u64,
    ) -> usize {
        self.steps.messages.push(Message {
            step,
            to,
            text,
            kind,
            hash,
            payload: None,
            attempts: Vec::new(),
            send_event: None,
            drop_event: None,
            segments: Vec::new(),
            is_flooded: false,
            drops: Vec::new(),
            delayed_by: None,
            is_held: false,
            is_corrupted: false,
            arrival: None,
            is_received: false,
        });
        self.steps.messages.len() - 1
    }

    fn add_network_event(&mut self, event: &TraceEvent, packet: u64) {
        if let Kind::Drop { .. } = event.kind {
            self.dropped.insert(event.id, packet);
        }
        let Some(packet) = self.packets.get(&packet) else { return };
        self.steps.link_traffic.extend(packet.is_control.then_some(event.id));
        for (message, _) in &packet.messages {
            let message = &mut self.steps.messages[*message];
            match event.kind {
                _ if message.arrival.is_some() => (),
                Kind::Drop { reason, .. } => {
                    message.drops.push(reason);
                    message.drop_event.get_or_insert(event.id);
                }
                Kind::Hold { .. } => message.is_held = true,
                Kind::Corrupt { .. } => message.is_corrupted = true,
                _ => (),
            }
        }
    }

    /// Adds the arrival of a packet. `sender` is the step that transmitted it.
    fn add_arrival(&mut self, event: &'a TraceEvent, sender: Option<usize>) -> usize {
        let Kind::Recv { msg, from, text, .. } = event.kind else {
            unreachable!("the event should be an arrival")
        };
        let packet = self.packets.get(&msg);
        self.steps.link_traffic.extend(packet.is_some_and(|it| it.is_control).then_some(event.id));
        let mut carried = Vec::new();
        for &(index, attempt) in packet.iter().flat_map(|it| &it.messages) {
            let message = &mut self.steps.messages[index];
            if message.to != event.node {
                continue;
            }
            carried.push(index);
            if let Some(segment) = packet.and_then(|it| it.segment)
                && !message.receive_segment(segment as usize)
            {
                continue;
            }
            // A flooded copy may be for another receiver, so only its receipt shows its arrival.
            if message.is_flooded {
                continue;
            }
            if message.arrival.is_none() && self.steps.has_links {
                let key = (self.steps.all[message.step].node, message.to, message.hash);
                self.awaited.entry(key).or_default().push_back(index);
            }
            message.arrival.get_or_insert((event.at, attempt));
        }
        let mut step = self.new_step(Some(event), event);
        if self.steps.has_links {
            step.receipts = self.receive(event, &carried);
        } else if self.shows_messages {
            let trace = self.steps.trace;
            let kind = trace.message_kind(text);
            let receipt =
                self.new_receipt(from, trace.string(text), kind, carried.first().copied());
            step.receipts.push(receipt);
        }
        let original = step.receipts.first().and_then(|it| it.message);
        let original = original.map(|it| self.steps.messages[it].step);
        let own = original.filter(|it| self.steps.all[*it].node == event.node);
        step.cause = original.or(sender);
        step.is_background = step.receipts.is_empty();
        let is_next = |own: &usize| {
            self.latest.get(&event.node) == Some(own) && self.steps.all[*own].at == event.at
        };
        let index = match own.filter(is_next) {
            Some(own) => {
                self.steps.all[own].merged_inputs.push(event.id);
                own
            }
            None => self.push(step),
        };
        self.start_handler((event.id, event.node), index);
        index
    }

    /// Returns the messages that the link passed to the protocol in the handler of `input`.
    /// `carried` lists the messages in the packet that has arrived.
    fn receive(&mut self, input: &TraceEvent, carried: &[usize]) -> Vec<Receipt<'a>> {
        let mut receipts = Vec::new();
        for event in self.reported(input) {
            let LinkEvent::Received(from, LinkMessage { text, digest, .. }) = event else {
                continue;
            };
            let messages = &self.steps.messages;
            let equal = carried.iter().copied().filter(|it| messages[*it].hash == digest.hash);
            let buffered = || {
                let queue = self.awaited.get_mut(&(*from, input.node, digest.hash))?;
                std::iter::from_fn(|| queue.pop_front()).find(|it| !messages[*it].is_received)
            };
            let corrupted = || carried.iter().copied().find(|it| messages[*it].is_corrupted);
            let message = (equal.clone().find(|it| !messages[*it].is_received))
                .or_else(buffered)
                .or_else(|| equal.clone().next())
                .or_else(corrupted);
            if let Some(message) = message {
                self.steps.messages[message].arrival.get_or_insert((input.at, 1));
            }
            receipts.push(self.new_receipt(*from, text, digest.kind, message));
        }
        receipts
    }

    fn new_receipt(
        &mut self,
        from: NodeId,
        text: &'a str,
        kind: &'a str,
        message: Option<usize>,
    ) -> Receipt<'a> {
        let is_duplicate = message
            .is_some_and(|it| std::mem::replace(&mut self.steps.messages[it].is_received, true));
        Receipt { from, text, kind, message, is_duplicate }
    }

    /// Adds an effect to the step of its handler, and returns that step.
    fn add_effect(&mut self, event: &'a TraceEvent, cause: Option<usize>) -> usize {
        let id = (event.cause, event.node);
        if !self.handlers.contains_key(&id) {
            let own_cause = cause.filter(|it| self.steps.all[*it].node == event.node);
            let step = own_cause.unwrap_or_else(|| self.push(self.new_step(None, event)));
            self.start_handler(id, step);
        }
        let trace = self.steps.trace;
        let handler = self.handlers.get_mut(&id).expect("the handler should have started");
        let step = handler.step;
        let value = event.kind.fields().text;
        let text = value.map_or("", |it| trace.string(it));
        let mut kind = value.map_or("", |it| kind_of(trace.value(it)));
        let mut is_links = false;
        let action = match event.kind {
            Kind::Deliver(value) if trace.value(value) == ValueInfo::MetricSample => None,
            Kind::Deliver(_) => Some(Action::Output),
            Kind::Panic => Some(Action::Panic),
            // A program may log every message, so its report has a separate section for the log.
            Kind::Log(_) => Policy::of(self.scenario).has_state_machines.then_some(Action::Log),
            _ if !self.shows_messages => None,
            Kind::Send { msg, to, text } => {
                let frame = handler.frames.pop_front();
                self.add_send(event, step, (msg, to, text), frame.unwrap_or_default());
                None
            }
            Kind::Persist(_) if handler.link_writes > 0 => {
                handler.link_writes -= 1;
                is_links = true;
                None
            }
            Kind::Persist(_) => Some(Action::Write),
            Kind::Mark(_) => {
                kind = text;
                // A link that gives up on a message concerns the protocol.
                is_links =
                    handler.link_marks.contains(&text) && !marks::LINK_FAILURES.contains(&text);
                let latest = latest_twin(&self.steps.all[step].effects);
                match Twin::BOTH.into_iter().find(|it| it.mark() == text) {
                    Some(twin) => (latest != Some(twin)).then_some(Action::Twin(twin)),
                    None => (!is_links).then_some(Action::Mark),
                }
            }
            _ => {
                is_links = handler.has_changed_link_timer && kind == digest(&Retransmit).kind;
                let duration = match event.kind {
                    Kind::Arm(_, duration) => Some(duration),
                    _ => None,
                };
                let change = TimerChange { text, event: event.id, duration };
                self.steps.all[step].timers.extend((!is_links).then_some(change));
                None
            }
        };
        self.steps.link_traffic.extend(is_links.then_some(event.id));
        if let Some(action) = action {
            self.note_delay(step, event);
            let effects = &mut self.steps.all[step].effects;
            let is_repeated_mark = |it: &Effect<'_>| it.action == Action::Mark && it.text == text;
            if action != Action::Mark || !effects.iter().any(is_repeated_mark) {
                effects.push(Effect { text, kind, event: Some(event.id), ..Effect::bare(action) });
            }
        }
        step
    }

    /// Notes that an effect is later than the earlier parts of its step.
    fn note_delay(&mut self, step: usize, effect: &TraceEvent) {
        let step = &mut self.steps.all[step];
        let action = Action::BusyUntil(effect.at);
        if self.shows_messages && effect.at > step.at && !step.has_effect(action) {
            step.effects.push(Effect::bare(action));
        }
    }

    /// Adds a packet, which is a new message or an attempt to transmit the messages in `frame`.
    fn add_send(
        &mut self,
        event: &TraceEvent,
        step: usize,
        (packet, to, text): (u64, NodeId, StringId),
        Frame { messages: frame, segment, is_flooded }: Frame<'_>,
    ) {
        let mut carried = Vec::new();
        if let Some(lost) = self.dropped.get(&event.cause).and_then(|lost| self.packets.get(lost)) {
            // The network has sent a lost message again.
            carried.extend(lost.messages.iter().map(|(message, _)| *message));
        } else if self.steps.has_links {
            for copies in frame.iter().filter_map(|it| self.copies.get(it)) {
                let is_addressed = |it: &usize| is_flooded || self.steps.messages[*it].to == to;
                carried.extend(copies.clone().filter(is_addressed));
            }
        } else {
            let trace = self.steps.trace;
            let (kind, hash) = match trace.value(text) {
                ValueInfo::Message { kind, payload, .. } => (kind, payload),
                _ => (trace.message_kind(text), 0),
            };
            let index = self.new_message(step, to, trace.string(text), kind, hash);
            let frames = self.tested_frames.get_mut(&(event.cause, event.node));
            let payload = frames.and_then(VecDeque::pop_front);
            self.steps.messages[index].payload = payload.filter(|it| !it.messages.is_empty());
            carried.push(index);
        }
        if self.steps.has_links && segment.is_none() && !carried.is_empty() {
            let mut texts = Vec::from_iter(carried.iter().map(|it| self.steps.messages[*it].text));
            texts.dedup();
            self.steps.frame_contents.entry(text).or_insert_with(|| texts.join(", "));
        }
        let delays = &self.steps.trace.delays;
        let mut messages = Vec::new();
        for index in carried {
            let message = &mut self.steps.messages[index];
            let is_first = message.attempts.is_empty();
            message.is_flooded = is_flooded;
            if message.arrival.is_none() {
                message.delayed_by = message.delayed_by.or(delays.get(&event.id).copied());
            }
            let attempts = match segment {
                Some((index, count)) => {
                    message.attempts.extend(is_first.then_some(event.at));
                    message.segments.resize_with(count as usize, Segment::default);
                    &mut message.segments[index as usize].attempts
                }
                None => &mut message.attempts,
            };
            if attempts.is_empty() || !is_flooded {
                attempts.push(event.at);
            }
            messages.push((index, attempts.len()));
            if is_first && is_flooded {
                // Over UDP, a relay's copy no longer refers to the message.
                let key = (self.steps.all[message.step].node, message.to, message.hash);
                self.awaited.entry(key).or_default().push_back(index);
            }
            if is_first && message.step == step && message.to != event.node {
                message.send_event = Some(event.id);
                self.note_delay(step, event);
                self.show_send(index);
            }
        }
        let is_control = messages.is_empty() && !is_flooded;
        self.steps.link_traffic.extend(is_control.then_some(event.id));
        self.packets
            .insert(packet, Packet { messages, segment: segment.map(|it| it.0), is_control });
    }

    /// Adds a message to the effects of its step.
    fn show_send(&mut self, index: usize) {
        let Message { step, text, kind, .. } = self.steps.messages[index];
        let effects = &mut self.steps.all[step].effects;
        let mut since_last_write = effects.iter_mut().rev().take_while(|it| {
            !matches!(it.action, Action::Write | Action::BusyUntil(_) | Action::Twin(_))
        });
        match since_last_write.find(|it| it.action == Action::Send && it.text == text) {
            Some(effect) => effect.messages.push(index),
            None => effects.push(Effect {
                text,
                kind,
                messages: vec![index],
                ..Effect::bare(Action::Send)
            }),
        }
    }

    /// Replaces the steps in which one fault starts or ends on all of three or more nodes at once
    /// with a single step.
    fn merge_global_faults(&mut self) {
        let nodes = self.scenario.nodes as usize;
        let mut groups: BTreeMap<_, Vec<usize>> = BTreeMap::new();
        for (index, step) in self.steps.all.iter().enumerate() {
            if let Some(kind @ (Kind::Fault(number) | Kind::FaultEnd(number))) =
                step.input.map(|it| it.kind)
                && step.effects.is_empty()
            {
                groups.entry((step.at, number, kind.name())).or_default().push(index);
            }
        }
        for group in groups.into_values().filter(|it| it.len() == nodes && nodes >= 3) {
            self.steps.all[group[0]].node = NodeId::ALL;
            group[1..].iter().for_each(|it| self.steps.all[*it].is_background = true);
        }
    }

    fn finish(mut self) -> Steps<'a> {
        self.merge_global_faults();
        for input in &self.steps.trace.incomplete_writes {
            if let Some(step) = self.steps.step_of(*input) {
                let step = &mut self.steps.all[step];
                step.effects.push(Effect::bare(Action::AbortWrite));
                step.is_interrupted = true;
            }
        }
        // The link has buffered the other messages, unless a crash discarded them.
        let effects = self.steps.all.iter().flat_map(|it| &it.effects);
        let shown = BTreeSet::from_iter(effects.flat_map(|it| it.messages.iter().copied()));
        for index in (0..self.steps.messages.len()).filter(|it| !shown.contains(it)) {
            let message = &self.steps.messages[index];
            let step = &self.steps.all[message.step];
            let is_discarded = step.is_interrupted && message.attempts.is_empty();
            if !is_discarded && message.to != step.node {
                self.show_send(index);
            }
        }
        self.steps
    }
}
