//! Groups the events of a trace into steps. A step is one input of a node with all of its effects,
//! or the start or end of a fault.

use std::collections::{BTreeMap, BTreeSet};

use engine::trace::{DropReason, Trace, TraceEvent, TraceEventKind as Kind, ValueInfo};
use format::{FaultKind, LinkLayerSpec, Routing, Scenario};
use kernel::env::{LinkEvent, LinkMessage};
use kernel::id::NodeId;
use kernel::time::{SimTime, format_instant};
use links::Retransmit;
use registry::{LinkGuarantee, marks};

use super::describe;
use crate::policy::Policy;

/// The number of lines that a row shows of the log of a black box.
const FAULT_LOG_LINES: usize = 3;

/// One input of a node with its effects, or the start or end of a fault.
pub(super) struct Step<'a> {
    /// The input, or `None` for the first start of a node.
    pub(super) input: Option<&'a TraceEvent>,
    pub(super) node: NodeId,
    pub(super) at: SimTime,
    events: Vec<&'a TraceEvent>,
    link_events: Vec<&'a LinkEvent>,
    /// Whether the node crashed before it had executed all effects.
    is_interrupted: bool,
}

impl Step<'_> {
    /// Returns the ID of the input, or 0 for the first start of a node.
    pub(super) fn id(&self) -> u64 {
        self.input.map_or(0, |it| it.id)
    }

    /// Returns whether the input comes from the workload or from a fault.
    pub(super) fn is_external(&self) -> bool {
        self.input.is_some_and(|it| !matches!(it.kind, Kind::Recv { .. } | Kind::Timer(_)))
    }
}

/// An effect of a step, as a row shows it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Effect<'a> {
    /// A verb such as `writes`, and its object.
    Local(&'static str, &'a str),
    /// A message, and each receiver with the fate of its copy. The fate is empty if the copy
    /// arrived once.
    Send(&'a str, Vec<(NodeId, &'static str)>),
    /// The time at which a slow write has completed, and the following effects are executed.
    Wait(SimTime),
}

/// The steps of a run, up to the last event that matters.
pub(super) struct Steps<'a> {
    pub(super) scenario: &'a Scenario,
    pub(super) trace: &'a Trace,
    pub(super) all: Vec<Step<'a>>,
    /// The position of the step that each event belongs to.
    positions: BTreeMap<u64, usize>,
    /// Whether the steps show the messages of the protocol instead of the frames of its links.
    hides_links: bool,
    /// The arrivals and the drops of each message, by its number.
    outcomes: BTreeMap<u64, Vec<Kind>>,
    /// The pairs of nodes, the lower first, between which a message was dropped or held.
    disrupted: BTreeSet<(NodeId, NodeId)>,
    /// The last crash of each node.
    crashes: BTreeMap<NodeId, u64>,
    /// For each sender, receiver and content, the steps that sent it and the steps that received
    /// it. Only if links are hidden.
    transfers: BTreeMap<(NodeId, NodeId, u64), [Vec<usize>; 2]>,
}

impl<'a> Steps<'a> {
    /// Groups the steps that start no later than the event `end`. The links are shown if
    /// `shows_links` is set, or if they are involved: they are the protocol under test, or they
    /// gave up on a message, or they passed one on too often.
    pub(super) fn new(
        scenario: &'a Scenario,
        trace: &'a Trace,
        end: u64,
        shows_links: bool,
    ) -> Steps<'a> {
        let mut steps = Steps {
            scenario,
            trace,
            all: Vec::new(),
            positions: BTreeMap::new(),
            hides_links: false,
            outcomes: BTreeMap::new(),
            disrupted: BTreeSet::new(),
            crashes: BTreeMap::new(),
            transfers: BTreeMap::new(),
        };
        let mut boots = BTreeMap::new();
        let mut byzantine = BTreeSet::new();
        let mut has_link_failed = false;
        for event in &trace.events {
            let is_past = event.id <= end;
            let cause = steps.positions.get(&event.cause).copied();
            if let (Some(message), true) =
                (event.kind.fields().msg, is_past || matches!(event.kind, Kind::Corrupt { .. }))
            {
                steps.outcomes.entry(message).or_default().push(event.kind);
            }
            let position = match event.kind {
                Kind::Drop { peer, .. } | Kind::Hold { to: peer, .. } => {
                    steps.disrupted.insert((peer.min(event.node), peer.max(event.node)));
                    has_link_failed |= is_past
                        && matches!(
                            event.kind.fields().reason,
                            Some(DropReason::NoChannel | DropReason::TooLarge)
                        );
                    cause
                }
                Kind::Duplicate { .. } | Kind::Corrupt { .. } => cause,
                // A Byzantine fault also fires in each step in which the node deviates.
                Kind::Fault(number)
                    if steps.is_byzantine(number) && !byzantine.insert((event.node, number)) =>
                {
                    cause
                }
                Kind::Send { .. }
                | Kind::Deliver(_)
                | Kind::Persist(_)
                | Kind::Arm(..)
                | Kind::Disarm(_)
                | Kind::Mark(_)
                | Kind::Log(_)
                | Kind::Panic => {
                    let position = match event.cause {
                        0 => Some(
                            *boots.entry(event.node).or_insert_with(|| steps.push(None, event)),
                        ),
                        _ => cause,
                    };
                    has_link_failed |= is_past
                        && matches!(
                            event.kind,
                            Kind::Mark(it)
                                if marks::LINK_FAILURES.contains(&trace.string(it))
                        );
                    position.inspect(|it| steps.all[*it].events.push(event))
                }
                _ if !is_past => None,
                kind => {
                    if matches!(kind, Kind::Crash(_)) {
                        steps.crashes.insert(event.node, event.id);
                        cause.iter().for_each(|it| steps.all[*it].is_interrupted = true);
                    }
                    Some(steps.push(Some(event), event))
                }
            };
            steps.positions.extend(position.map(|it| (event.id, it)));
        }
        for (input, node, event) in &trace.link_events {
            let Some(&position) =
                (if *input == 0 { boots.get(node) } else { steps.positions.get(input) })
            else {
                continue;
            };
            steps.all[position].link_events.push(event);
            let mut add = |from, to, message: &LinkMessage, side: usize| {
                steps.transfers.entry((from, to, message.digest.hash)).or_default()[side]
                    .push(position)
            };
            match event {
                LinkEvent::Sent(receivers, message) => {
                    receivers.iter().for_each(|to| add(*node, *to, message, 0))
                }
                LinkEvent::Received(from, message) => add(*from, *node, message, 1),
                LinkEvent::Timeout => (),
            }
        }
        let is_link_under_test = scenario.protocol.instrumentation.tests_links;
        has_link_failed |= matches!(scenario.routing, Routing::Flooding { ttl: Some(_) });
        let has_surplus =
            steps.transfers.values().any(|[sent, received]| received.len() > sent.len());
        steps.hides_links = !(shows_links
            || is_link_under_test
            || has_link_failed
            || has_surplus
            || trace.link_events.is_empty());
        steps
    }

    /// Groups all steps of another run, and hides its links if these steps do.
    pub(super) fn with_same_view<'t>(&self, trace: &'t Trace) -> Steps<'t>
    where
        'a: 't,
    {
        Steps::new(self.scenario, trace, u64::MAX, !self.hides_links)
    }

    /// Returns whether the messages of both runs are described in the same way.
    pub(super) const fn has_same_view(&self, other: &Steps<'_>) -> bool {
        self.hides_links == other.hides_links
    }

    fn push(&mut self, input: Option<&'a TraceEvent>, first: &TraceEvent) -> usize {
        self.all.push(Step {
            input,
            node: first.node,
            at: first.at,
            events: Vec::new(),
            link_events: Vec::new(),
            is_interrupted: false,
        });
        self.all.len() - 1
    }

    fn is_byzantine(&self, fault: u32) -> bool {
        self.scenario
            .faults
            .get(fault as usize)
            .is_some_and(|it| matches!(it.kind, FaultKind::Byzantine { .. }))
    }

    /// Returns the position of the step that an event belongs to.
    pub(super) fn position_of(&self, event: u64) -> Option<usize> {
        self.positions.get(&event).copied()
    }

    /// Returns whether a step belongs to a layer that is shown.
    pub(super) fn is_visible(&self, step: &Step<'_>) -> bool {
        !self.hides_links || self.runs_protocol(step)
    }

    /// Returns whether the protocol ran in a step, and not only its link.
    pub(super) fn runs_protocol(&self, step: &Step<'_>) -> bool {
        let has = |is_match: fn(&LinkEvent) -> bool| step.link_events.iter().any(|it| is_match(it));
        self.trace.link_events.is_empty()
            || has(|it| matches!(it, LinkEvent::Received(..)))
            || !has(|it| matches!(it, LinkEvent::Timeout))
                && !step.input.is_some_and(|it| matches!(it.kind, Kind::Recv { .. }))
    }

    /// Describes the input of a step. Also returns the time at which its message was sent, if it
    /// has one.
    pub(super) fn input(&self, position: usize) -> (String, Option<SimTime>) {
        let step = &self.all[position];
        let trace = self.trace;
        let Some(input) = step.input else { return ("starts".to_owned(), None) };
        let text = input.kind.fields().text.map_or("", |it| trace.string(it));
        let from = |node: NodeId| {
            if node == step.node { "itself".to_owned() } else { describe::node(node) }
        };
        let received = step.link_events.iter().filter_map(|it| match it {
            LinkEvent::Received(sender, message) if self.hides_links => Some((*sender, message)),
            _ => None,
        });
        if let Some((sender, first)) = received.clone().next()
            && !step.is_external()
        {
            let [sent, arrived] = &self.transfers[&(sender, step.node, first.digest.hash)];
            let all = Vec::from_iter(
                received.map(|(sender, it)| format!("{} from {}", it.text, from(sender))),
            );
            return (
                format!("receives {}", all.join(" and ")),
                Some(self.all[sent[arrived.partition_point(|it| *it < position)]].at),
            );
        }
        let description = match input.kind {
            Kind::Request(_) => format!("request {text}"),
            Kind::Skip(_) => format!("is down and misses the request {text}"),
            Kind::Recv { .. } | Kind::Timer(_) if !Policy::of(self.scenario).shows_messages => {
                String::new()
            }
            Kind::Timer(_) => format!("timer {text}"),
            Kind::Recv { from: claimed, sent, .. } => {
                let sender = trace.get(input.cause).map_or(claimed, |it| it.node);
                let forgery = if sender == claimed {
                    String::new()
                } else {
                    format!(" posing as {}", describe::node(claimed))
                };
                return (format!("receives {text} from {}{forgery}", from(sender)), Some(sent));
            }
            Kind::Recover(_) if Policy::of(self.scenario).shows_messages => {
                self.describe_restart(position, input)
            }
            _ => describe::fault(self.scenario, input),
        };
        (description, None)
    }

    fn describe_restart(&self, position: usize, input: &TraceEvent) -> String {
        let earlier = self.all[..position].iter().filter(|it| it.node == input.node);
        let restarts = earlier
            .clone()
            .filter_map(|it| it.input)
            .filter(|it| matches!(it.kind, Kind::Recover(_)));
        let has_written =
            earlier.flat_map(|it| &it.events).any(|it| matches!(it.kind, Kind::Persist(_)));
        let disk = if has_written { "" } else { ", and has never written to disk" };
        // A node that joins again also starts a new incarnation.
        let has_joins =
            self.scenario.faults.iter().any(|it| matches!(it.kind, FaultKind::Join { .. }));
        let incarnation = if has_joins {
            String::new()
        } else {
            format!(" as incarnation {}", restarts.count() + 1)
        };
        format!("{}{incarnation}{disk}", describe::fault(self.scenario, input))
    }

    /// Returns the writes, outputs, marks and sends of a step, in order. `has_fates` adds the fate
    /// of each message.
    pub(super) fn effects(&self, position: usize, has_fates: bool) -> Vec<Effect<'a>> {
        let step = &self.all[position];
        let trace = self.trace;
        let shows_messages = Policy::of(self.scenario).shows_messages;
        let damage_mark = self.scenario.protocol.entry.info.damage_mark;
        let is_damage = |event: &&TraceEvent| {
            matches!(
                event.kind,
                Kind::Mark(name) if Some(trace.string(name)) == damage_mark
            )
        };
        let mut damage_lines = step.events.iter().filter(|it| is_damage(it));
        let mut copies = self.protocol_sends(position);
        let mut effects: Vec<Effect<'a>> = Vec::new();
        let send = |effects: &mut Vec<Effect<'a>>, text, to, fate| {
            let copy = (to, if has_fates { fate } else { "" });
            match effects.last_mut() {
                Some(Effect::Send(previous, copies)) if *previous == text => copies.push(copy),
                _ => effects.push(Effect::Send(text, vec![copy])),
            }
        };
        let mut now = step.at;
        for event in &step.events {
            if has_fates && shows_messages && std::mem::replace(&mut now, event.at) < event.at {
                effects.push(Effect::Wait(event.at));
            }
            let id = event.kind.fields().text;
            let text = id.map_or("", |it| trace.string(it));
            let verb = match event.kind {
                Kind::Deliver(id) if trace.value(id) != ValueInfo::MetricSample => "outputs",
                Kind::Panic => "panics",
                // The log of a black box is too long, apart from the lines that describe a fault.
                Kind::Log(_)
                    if shows_messages
                        || step.input.is_some_and(|it| it.kind.fields().fault.is_some())
                        || damage_lines.next().is_some() =>
                {
                    "logs"
                }
                _ if !shows_messages => continue,
                Kind::Persist(_) => "writes",
                Kind::Mark(_)
                    if !self.hides_links || marks::LINKS.iter().all(|it| it.name != text) =>
                {
                    "marks"
                }
                Kind::Send { msg, to, .. } if !self.hides_links => {
                    send(&mut effects, text, to, self.fate(msg, event));
                    continue;
                }
                Kind::Send { to, text, .. } => {
                    if let Some(index) = copies.iter().position(|it| {
                        it.1 == to
                            && matches!(
                                trace.value(text),
                                ValueInfo::Message { payload, .. }
                                    if payload == it.0.digest.hash
                            )
                    }) {
                        let (message, to, fate) = copies.remove(index);
                        send(&mut effects, &message.text, to, fate);
                    }
                    continue;
                }
                _ => continue,
            };
            if verb != "marks" || effects.last() != Some(&Effect::Local(verb, text)) {
                effects.push(Effect::Local(verb, text));
            }
        }
        effects.pop_if(|it| matches!(it, Effect::Wait(_)));
        let has_incomplete_write =
            step.input.is_some() && trace.incomplete_writes.contains(&step.id());
        effects.extend(
            (has_fates && has_incomplete_write)
                .then_some(Effect::Local("crashes before that write completes", "")),
        );
        // A power loss can damage dozens of files, of which the largest come first.
        if !shows_messages && step.is_external() && effects.len() > FAULT_LOG_LINES {
            effects.truncate(FAULT_LOG_LINES);
            effects.push(Effect::Local("and more", ""));
        }
        // The link has buffered the other messages, unless a crash discarded them.
        if !step.is_interrupted && !has_incomplete_write {
            for (message, to, fate) in copies {
                send(&mut effects, &message.text, to, fate);
            }
        }
        effects
    }

    /// Returns the timers that the protocol set or canceled in a step.
    pub(super) fn timers(&self, position: usize) -> Vec<Effect<'a>> {
        let effect = |event: &&TraceEvent| match event.kind {
            Kind::Arm(name, _) if self.trace.value(name) != ValueInfo::Tick => {
                Some(Effect::Local("sets timer", self.trace.string(name)))
            }
            Kind::Disarm(name) => Some(Effect::Local("cancels timer", self.trace.string(name))),
            _ => None,
        };
        let is_shown =
            Policy::of(self.scenario).shows_messages && self.is_visible(&self.all[position]);
        if !is_shown {
            return Vec::new();
        }
        self.all[position]
            .events
            .iter()
            .filter_map(effect)
            .filter(|it| {
                !self.hides_links
                    || !matches!(it, Effect::Local(_, name) if *name == Retransmit.to_string())
            })
            .collect()
    }

    /// Returns the fault that a step starts or ends, or the first one that affects its messages.
    pub(super) fn fault(&self, position: usize) -> Option<u32> {
        let step = &self.all[position];
        // The acknowledgments of a hidden link are not the protocol's messages.
        let has_messages = !self.hides_links
            || step.link_events.iter().any(|it| matches!(it, LinkEvent::Sent(..)));
        let events = if has_messages { step.events.iter() } else { [].iter() };
        let outcomes = events.filter_map(|it| self.outcomes.get(&it.kind.fields().msg?)).flatten();
        step.input.map(|it| &it.kind).into_iter().chain(outcomes).find_map(|it| it.fields().fault)
    }

    /// Returns the sender, receiver and content of each message that a step sent to the network.
    pub(super) fn sent(
        &self,
        position: usize,
    ) -> impl Iterator<Item = (NodeId, NodeId, ValueInfo)> {
        self.all[position].events.iter().filter_map(|event| match event.kind {
            Kind::Send { to, text, .. } => Some((event.node, to, self.trace.value(text))),
            _ => None,
        })
    }

    /// Returns each copy that the protocol passed to a hidden link, with its receiver and its fate.
    fn protocol_sends(&self, position: usize) -> Vec<(&'a LinkMessage, NodeId, &'static str)> {
        let step = &self.all[position];
        let mut copies = Vec::new();
        if self.hides_links {
            for event in step.link_events.iter() {
                let LinkEvent::Sent(receivers, message) = event else { continue };
                for &to in receivers {
                    let [sent, received] = &self.transfers[&(step.node, to, message.digest.hash)];
                    let has_arrived = sent.partition_point(|it| *it < position) < received.len();
                    let fate = match self.scenario.links.guarantee() {
                        _ if has_arrived => "",
                        _ if !self.disrupted.contains(&(step.node.min(to), step.node.max(to)))
                            && self.scenario.routing == Routing::Direct =>
                        {
                            "in flight"
                        }
                        LinkGuarantee::FairLoss => "not received",
                        _ => self.reliable_fate(step.node, to, step.id()),
                    };
                    copies.push((message, to, fate));
                }
            }
        }
        copies
    }

    /// Returns the fate of a message that a reliable link has not passed on.
    fn reliable_fate(&self, sender: NodeId, receiver: NodeId, sent: u64) -> &'static str {
        match self.crashes.get(&sender) {
            Some(crash) if *crash > sent => "lost in the sender's crash",
            _ if self.crashes.contains_key(&receiver) => "not received",
            _ => "delayed",
        }
    }

    fn fate(&self, message: u64, send: &TraceEvent) -> &'static str {
        let outcomes = self.outcomes.get(&message).map_or(&[][..], Vec::as_slice);
        let count = |is_match: fn(&Kind) -> bool| outcomes.iter().filter(|it| is_match(it)).count();
        let reason = outcomes.iter().find_map(|it| it.fields().reason);
        let links = self.scenario.links;
        let has_frames = !matches!(links.layer(), None | Some(LinkLayerSpec::FairLoss))
            || matches!(self.scenario.routing, Routing::Flooding { .. });
        match (count(|it| matches!(it, Kind::Recv { .. })), reason) {
            (1.., _) if count(|it| matches!(it, Kind::Corrupt { .. })) > 0 => "corrupted",
            (1, _) => "",
            (2.., _) => "duplicated",
            // Only a script withholds a message on an assumed link.
            (_, Some(DropReason::Lost(_))) if links.is_assumed() => match send.kind {
                Kind::Send { to, .. } => self.reliable_fate(send.node, to, send.id),
                _ => "delayed",
            },
            (_, Some(DropReason::Lost(_))) if has_frames => "dropped",
            (_, Some(reason)) => describe::drop_reason(reason),
            (_, None) if count(|it| matches!(it, Kind::Hold { .. })) > 0 => {
                "delayed by a partition"
            }
            (_, None) => "in flight",
        }
    }
}

/// Formats the time at which a message was sent, if a row other than the previous one may have sent
/// it.
pub(super) fn sent_at(sent: Option<SimTime>, previous_row: SimTime) -> String {
    sent.filter(|it| *it < previous_row)
        .map(|it| format!(" (sent at {})", format_instant(it)))
        .unwrap_or_default()
}
