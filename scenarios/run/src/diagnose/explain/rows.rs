//! The wording of steps, effects and faults in the rows of an explanation.

use std::collections::{BTreeMap, BTreeSet};

use engine::trace::{DropReason, FaultNumber, TraceEvent, TraceEventKind as Kind};
use format::{DiskAfterCrash, FaultKind, Scenario};
use kernel::id::NodeId;
use kernel::summary::{MAX_SUMMARY_CHARS, pluralize};
use kernel::time::SimTime;

use super::change::Change;
use super::select::{FailureKind, Focus};
use crate::explanation::{Row, RowKind, millis};
use crate::plan::describe_selection;
use crate::plan::{interleaving_fault_number, late_fault_number};
use crate::policy::Policy;
use crate::steps::{Action, Effect, Message, Receipt, Steps, TimerChange};

/// Maximum number of nodes that a list names, and of changed fields in a row.
const LISTED_MAX: usize = 6;
/// Maximum number of effects of one kind in a row, apart from those about the subject.
const EFFECTS_MAX: usize = 3;
/// Maximum number of effects of one kind in a row.
const SUBJECT_EFFECTS_MAX: usize = 8;
/// Maximum number of events that a row cites for one effect.
const EVENTS_MAX: usize = 32;
/// The number of characters that a clipped value keeps of its end.
const TAIL_CHARS: usize = 15;
/// Maximum length of a received message or a write of a user's protocol, in characters. Those of a
/// built-in protocol have short texts, but these can differ in any field.
const OWN_VALUE_CHARS_MAX: usize = 300;
/// Maximum length of a fault or of a logged line, in characters.
const LINE_CHARS_MAX: usize = 200;

/// Returns the name of a node, or its ID as messages show it.
pub(super) fn node(node: NodeId) -> String {
    node.name().unwrap_or_else(|| node.to_string())
}

/// Names a few nodes, or counts many.
pub(super) fn nodes(nodes: impl IntoIterator<Item = NodeId>) -> String {
    match BTreeSet::from_iter(nodes) {
        all if all.len() > LISTED_MAX => format!("{} nodes", all.len()),
        all => Vec::from_iter(all.into_iter().map(node)).join(", "),
    }
}

/// Names the first nodes, and counts the others.
pub(super) fn first_nodes(nodes: &[NodeId]) -> String {
    first_items(nodes.iter().copied().map(node), LISTED_MAX).join(", ")
}

/// Shortens a text to `max` characters by omitting its middle.
pub(super) fn clip(text: &str, max: usize) -> String {
    let chars = Vec::from_iter(text.chars());
    if chars.len() <= max {
        return text.to_owned();
    }
    // The trace does not have the end of a very long value.
    let tail = if text.ends_with('…') { 0 } else { TAIL_CHARS };
    let head = &chars[..max - tail - 1];
    String::from_iter(head.iter().chain(&['…']).chain(&chars[chars.len() - tail..]))
}

fn value(text: &str) -> String {
    clip(text, MAX_SUMMARY_CHARS)
}

/// Describes the steps of one failure.
pub(super) struct Describer<'a> {
    pub(super) scenario: &'a Scenario,
    pub(super) steps: &'a Steps<'a>,
    pub(super) focus: &'a Focus<'a>,
    /// The events that arm or cancel a timer, and that their rows show.
    pub(super) timer_changes: BTreeSet<u64>,
    /// The steps whose rows state that they do nothing.
    pub(super) idle_steps: BTreeSet<usize>,
}

impl Describer<'_> {
    /// Returns the row of a step, into which the steps `similar` are folded.
    pub(super) fn row(&self, index: usize, similar: &[usize], changes: &[Change]) -> Row {
        let step = &self.steps.all[index];
        // Later events do not explain the failure.
        let has_fates = match self.focus.kind {
            FailureKind::Safety(last, _) => index < last,
            FailureKind::Late(last, _) => index != last,
            FailureKind::Never => true,
        };
        let mut notes = if has_fates { self.fates(index) } else { Vec::new() };
        let sent = self.steps.sends(index).filter(|it| has_fates && !self.is_unroutable(it));
        let drop_events = sent.filter_map(|it| it.drop_event).take(EFFECTS_MAX + 1).collect();
        let mut effects = self.describe_effects(&step.effects);
        let timers = step.timers.iter().filter(|change| self.timer_changes.contains(&change.event));
        effects.extend(timers.take(EFFECTS_MAX).map(describe_timer_change));
        effects.extend(
            self.idle_steps.contains(&index).then(|| ("does nothing".to_owned(), Vec::new())),
        );
        let (effects, effect_events) = effects.into_iter().unzip();
        notes.extend(step.receipts.first().and_then(|it| self.describe_buffering(it, step.at)));
        if self.focus.labels.contains_key(&index) {
            notes.extend(step.receipts.first().and_then(|it| self.describe_transit(it)));
            notes.extend(step.receipts.first().and_then(|it| self.describe_send_delay(it)));
        }
        // Unlike a fault with a trigger, a listed crash does not state when it happens.
        let is_listed = step.is_fault() && step.fault() == interleaving_fault_number(self.scenario);
        // In a user's protocol, the lost effects would also look like a bug.
        let is_unclear = is_listed || step.is_fault() && !self.scenario.protocol.entry.is_builtin;
        let interrupted = step.cause.filter(|it| is_unclear && self.steps.all[*it].is_interrupted);
        notes.extend(
            interrupted.map(|_| "any further effects of its last step are lost".to_owned()),
        );
        if !changes.is_empty() {
            notes.push(format!("state: {}", describe_changes(changes)));
        }
        if let Some(last) = similar.last() {
            let until = millis(self.steps.all[*last].at);
            let senders = self.other_senders(index, similar).map(|it| format!(" from {it}"));
            let senders = senders.unwrap_or_default();
            notes.push(format!("{} more like this{senders}, until {until}", similar.len()));
        }
        Row {
            kind: if step.is_fault() { RowKind::Fault } else { RowKind::Step },
            at_ns: step.at.as_nanos(),
            event: Some(step.event),
            node: (step.node != NodeId::ALL).then(|| node(step.node)),
            text: self.describe_input(index),
            effects,
            effect_events,
            drop_events,
            notes,
            label: self.label(index),
        }
    }

    fn label(&self, index: usize) -> Option<String> {
        let sender = self.steps.sending_step(index).filter(|_| self.focus.late == Some(index));
        let late =
            sender.map(|it| format!("the late message, sent at {}", millis(self.steps.all[it].at)));
        let labels = Vec::from_iter(self.focus.labels.get(&index).cloned().into_iter().chain(late));
        (!labels.is_empty()).then(|| labels.join("; "))
    }

    /// Returns the row of a step that stands for `all` of its shape. The row has no time, so it
    /// states how long its message took.
    pub(super) fn repeating_row(&self, index: usize, all: &[usize]) -> Row {
        let mut row = Row { kind: RowKind::Repeating(all.len()), ..self.row(index, &[], &[]) };
        row.notes.extend(self.other_senders(index, all).map(|it| format!("counted from {it}")));
        if let Some(sender) = self.steps.sending_step(index) {
            let latency = self.steps.all[index].at.since(self.steps.all[sender].at);
            row.text += &format!(" after {}", latency.rounded());
        }
        row
    }

    /// Names the senders of the `similar` steps, unless all have the sender of the step `index`.
    fn other_senders(&self, index: usize, similar: &[usize]) -> Option<String> {
        let sender = |step: &usize| self.steps.route(*step)[1];
        let differs = similar.iter().any(|it| sender(it) != sender(&index));
        differs.then(|| nodes(similar.iter().filter_map(sender)))
    }

    pub(super) fn describe_input(&self, index: usize) -> String {
        let step = &self.steps.all[index];
        let Some(input) = step.input else { return "starts".to_owned() };
        let text = value(self.steps.input_text(index));
        match input.kind {
            _ if step.is_fault() => self.describe_fault(input),
            Kind::Request(_) => format!("request {text}"),
            Kind::Skip(_) => format!("is down and misses the request {text}"),
            _ if !step.receipts.is_empty() => {
                let receipts = step.receipts.iter().map(|it| self.describe_receipt(it, step.node));
                format!("gets {}", first_items(receipts, EFFECTS_MAX).join(", "))
            }
            _ if !Policy::of(self.scenario).shows_messages => String::new(),
            Kind::Recv { from, .. } => format!("its link gets {text} from {}", node(from)),
            _ => format!("timer {text}"),
        }
    }

    fn describe_receipt(&self, receipt: &Receipt<'_>, receiver: NodeId) -> String {
        let message = receipt.message.map(|it| &self.steps.messages[it]);
        let sender = message.map_or(receipt.from, |it| self.steps.all[it.step].node);
        let name = if sender == receiver { "itself".to_owned() } else { node(sender) };
        let mut text = format!("{} from {name}", self.detailed_value(receipt.text));
        if let Some(twin) = receipt.message.and_then(|it| self.steps.sending_twin(it)) {
            text += &format!(" ({twin})");
        }
        if sender != receipt.from {
            text += &format!(" posing as {}", node(receipt.from));
        }
        if receipt.is_duplicate {
            text += " (a duplicate)";
        } else if let Some(Message { arrival: Some((_, attempt @ 2..)), attempts, .. }) = message {
            let previous = millis(attempts[attempt - 2]);
            let is_whole = message.is_some_and(|it| it.segments.is_empty());
            let part = if is_whole { "" } else { " of its last segment" };
            text +=
                &format!(" (attempt {attempt}{part}; attempt {} was at {previous})", attempt - 1);
        }
        text
    }

    fn detailed_value(&self, text: &str) -> String {
        let is_own = !self.scenario.protocol.entry.is_builtin;
        clip(text, if is_own { OWN_VALUE_CHARS_MAX } else { MAX_SUMMARY_CHARS })
    }

    fn describe_buffering(&self, receipt: &Receipt<'_>, now: SimTime) -> Option<String> {
        let (arrival, _) = self.steps.messages[receipt.message?].arrival?;
        (arrival < now && !receipt.is_duplicate)
            .then(|| format!("its link has held this message since {}", millis(arrival)))
    }

    /// States a long wait at the sender, as for a full send window or because of backoff.
    fn describe_send_delay(&self, receipt: &Receipt<'_>) -> Option<String> {
        let message = &self.steps.messages[receipt.message?];
        let (arrival, attempt) = message.arrival?;
        if receipt.is_duplicate || !message.segments.is_empty() {
            return None;
        }
        let sent = self.steps.all[message.step].at;
        match *message.attempts.get(..attempt)? {
            [first, ..] if first.since(sent) > arrival.since(first) => {
                let wait = first.since(sent).rounded();
                Some(format!("it waited {wait} at its sender before the first attempt"))
            }
            [first, second, .., previous, last]
                if last.since(previous) > second.since(first).saturating_mul(2) =>
            {
                let [from, to] = [second.since(first), last.since(previous)].map(|it| it.rounded());
                Some(format!("the time between attempts had grown from {from} to {to}"))
            }
            _ => None,
        }
    }

    /// States the transit time of a message that arrived at the first attempt, if the network has
    /// rates. No other row shows the time in its queues.
    fn describe_transit(&self, receipt: &Receipt<'_>) -> Option<String> {
        let message = &self.steps.messages[receipt.message?];
        let sent = &self.steps.all[message.step];
        let network = &self.scenario.network;
        let has_rates = network.limits_nodes() || network.limits_channels();
        let (arrival, attempt) = message.arrival?;
        (has_rates && attempt == 1 && !message.is_flooded && message.to != sent.node).then(|| {
            let transit = arrival.since(sent.at).rounded();
            format!("in transit for {transit}, including any wait for the limited bandwidth")
        })
    }

    /// Returns the text and the events of each effect that has room in a row.
    fn describe_effects(&self, effects: &[Effect<'_>]) -> Vec<(String, Vec<u64>)> {
        let mut counts: BTreeMap<Action, usize> = BTreeMap::new();
        let mut texts = Vec::new();
        for effect in effects {
            if let Action::Twin(_) = effect.action {
                counts.clear();
            }
            let count = counts.entry(effect.action).or_default();
            let is_about_subject = self.focus.is_mentioned(effect.text);
            if *count < if is_about_subject { SUBJECT_EFFECTS_MAX } else { EFFECTS_MAX } {
                *count += 1;
                let sends =
                    effect.messages.iter().filter_map(|it| self.steps.messages[*it].send_event);
                let events = effect.event.into_iter().chain(sends).take(EVENTS_MAX);
                texts.push((self.describe_effect(effect), events.collect()));
            }
        }
        if texts.len() < effects.len() {
            texts.push((format!("and {} more", effects.len() - texts.len()), Vec::new()));
        }
        texts
    }

    fn describe_effect(&self, effect: &Effect<'_>) -> String {
        let text = value(effect.text);
        match effect.action {
            Action::Send => {
                let all = effect.messages.iter().map(|it| &self.steps.messages[*it]);
                let has_channel = all.clone().any(|it| !self.is_unroutable(it));
                let shown = all.filter(|it| !has_channel || !self.is_unroutable(it));
                format!("sends {text} to {}", nodes(shown.map(|it| it.to)))
            }
            Action::Output => format!("outputs {text}"),
            Action::Write => format!("writes {}", self.detailed_value(effect.text)),
            Action::Mark => format!("marks {text}"),
            Action::Twin(twin) => format!("runs its {twin}"),
            Action::Log => format!("logs {}", clip(effect.text, LINE_CHARS_MAX)),
            Action::Panic if self.scenario.protocol.hosting.program.is_some() => "fails".to_owned(),
            Action::Panic => "panics".to_owned(),
            Action::BusyUntil(until) => format!("is busy until {}", millis(until)),
            Action::AbortWrite => "crashes before that write completes".to_owned(),
        }
    }

    /// Returns whether a message is addressed to a node that is not a neighbor, of which the report
    /// warns once, and that is not waiting for it.
    fn is_unroutable(&self, message: &Message<'_>) -> bool {
        let is_awaited = !matches!(self.focus.kind, FailureKind::Late(..))
            && self.focus.nodes.contains(&message.to);
        message.drops.contains(&DropReason::NoChannel) && !is_awaited
    }

    /// Describes the messages of a step that did not simply arrive, grouped by kind and fate.
    fn fates(&self, step: usize) -> Vec<String> {
        let mut groups: Vec<((String, String), Vec<NodeId>)> = Vec::new();
        for message in self.steps.sends(step).filter(|it| !self.is_unroutable(it)) {
            let Some(fate) = self.fate(message) else { continue };
            let is_ambiguous = |it: &Message<'_>| {
                it.kind == message.kind && it.to == message.to && it.text != message.text
            };
            let name = if message.kind.is_empty() || self.steps.sends(step).any(is_ambiguous) {
                value(message.text)
            } else {
                message.kind.to_owned()
            };
            let key = (name, fate);
            match groups.iter_mut().find(|it| it.0 == key) {
                Some((_, receivers)) => receivers.push(message.to),
                None => groups.push((key, vec![message.to])),
            }
        }
        let is_named = |to: &NodeId| self.focus.nodes.contains(to);
        groups.sort_by_key(|(_, receivers)| !receivers.iter().any(is_named));
        let notes = groups.into_iter();
        let notes = notes.map(|((name, fate), to)| format!("{name} to {}: {fate}", nodes(to)));
        first_items(notes, EFFECTS_MAX + 1)
    }

    fn fate(&self, message: &Message<'_>) -> Option<String> {
        let mut parts = Vec::new();
        let mut reasons = Vec::new();
        for reason in message.drops.iter().map(|it| self.describe_drop(*it)) {
            if !reasons.contains(&reason) {
                reasons.push(reason);
            }
        }
        let reasons = reasons.join(", ");
        match message.drops.len() {
            0 => (),
            _ if message.is_flooded && message.is_received => (),
            _ if message.is_flooded => parts.push(format!("flooded copies dropped ({reasons})")),
            count if !message.segments.is_empty() => parts.push(format!(
                "{} among {} segments ({reasons})",
                pluralize(count as u64, "drop"),
                message.segments.len()
            )),
            1 => parts.push(format!("dropped ({reasons})")),
            count => parts.push(format!("dropped {count} times ({reasons})")),
        }
        parts.extend(message.is_held.then(|| "held by a partition".to_owned()));
        let is_disrupted = !parts.is_empty();
        parts.extend(message.is_corrupted.then(|| "corrupted".to_owned()));
        let is_overdue = self.focus.kind == FailureKind::Never
            && self.focus.deadline.is_none_or(|it| self.steps.all[message.step].at < it);
        if message.is_received {
            parts.extend(is_disrupted.then(|| "arrives later".to_owned()));
        } else if is_disrupted && let Some(phrase) = self.describe_repetition(message) {
            parts.push(phrase.to_owned());
        } else if (is_disrupted || is_overdue) && self.steps.trace.unrecorded_events == 0 {
            parts.extend(self.describe_unreceived(message));
        }
        (!parts.is_empty()).then(|| parts.join(", "))
    }

    /// States that a later message with the same content arrives, if one does.
    fn describe_repetition(&self, message: &Message<'_>) -> Option<&'static str> {
        let sender = |it: &Message<'_>| self.steps.all[it.step].node;
        let is_repetition = |it: &Message<'_>| {
            it.is_received
                && it.step > message.step
                && (sender(it), it.to) == (sender(message), message.to)
                && it.has_content_of(message)
        };
        let phrase = match message.payload {
            Some(_) => "a retransmission arrives later",
            None => "an equal message arrives later",
        };
        self.steps.messages.iter().any(is_repetition).then_some(phrase)
    }

    /// States how far a message got. Only an idle system shows that it never gets further.
    fn describe_unreceived(&self, message: &Message<'_>) -> Option<String> {
        // The protocol itself may send the content again, in another message.
        if !self.steps.has_links && !message.drops.is_empty() {
            return None;
        }
        let (forever, so_far) = if message.arrival.is_some() {
            (
                "reaches the receiver's link, which never passes it on",
                "reaches the receiver's link, but not the protocol by",
            )
        } else if let count @ 1.. = message.arrived_segments() {
            let until = self.focus.active_until.map(|it| format!(" by {}", millis(it)));
            let total = message.segments.len();
            return Some(format!(
                "only {count} of {total} segments arrive{}",
                until.unwrap_or_default()
            ));
        } else if !message.attempts.is_empty() {
            ("never arrives", "not received by")
        } else if self.scenario.links.is_tcp() {
            ("TCP never sends its last byte", "TCP has not sent its last byte by")
        } else {
            ("never leaves the sender's link", "has not left the sender's link by")
        };
        Some(match self.focus.active_until {
            None => forever.to_owned(),
            Some(end) => format!("{so_far} {}", millis(end)),
        })
    }

    fn describe_drop(&self, reason: DropReason) -> &'static str {
        let scenario = self.scenario;
        match reason {
            DropReason::Lost(fault) if Some(fault) == interleaving_fault_number(scenario) => {
                "by the `interleaving`"
            }
            DropReason::Lost(fault) if fault.index() < scenario.faults.len() => "degraded channel",
            DropReason::Lost(fault) if Some(fault) == late_fault_number(scenario) => {
                "listed in `network.late`"
            }
            DropReason::Lost(_) => "random loss",
            DropReason::Corrupted(_) => "corrupted",
            DropReason::Overflow(_) => "full queue",
            DropReason::Partitioned(_) => "partition",
            DropReason::NotSent(_) => "omitted by the sender",
            DropReason::NotReceived(_) => "omitted by the receiver",
            DropReason::Down(_) => "receiver down",
            DropReason::ForgeryRejected(_) => "rejected as forged",
            DropReason::SenderCrashed(_) => "sender crashed",
            DropReason::TooLarge => "too large",
            DropReason::NoChannel => "not a neighbor",
        }
    }

    /// Describes the start of a fault in scenario syntax, or its end.
    fn describe_fault(&self, event: &TraceEvent) -> String {
        let scenario = self.scenario;
        let number = event.kind.fields().fault.unwrap_or(FaultNumber::UNCOUNTED);
        let id = self.steps.trace.fault_id(number);
        let fault = scenario.faults.get(number.index());
        let action = match (event.kind, fault.map(|it| &it.kind)) {
            (Kind::Recover(_), Some(FaultKind::Crash { disk: DiskAfterCrash::Lost, .. })) => {
                return "restarts with an empty disk".to_owned();
            }
            (Kind::Recover(_), _) | (Kind::FaultEnd(_), Some(FaultKind::Upgrade { .. })) => {
                return "restarts".to_owned();
            }
            (Kind::Upgrade { text, .. }, _) => {
                return format!("upgrade {} ({id})", self.steps.trace.string(text));
            }
            (Kind::FaultEnd(_), _) => return format!("{id} ends"),
            (Kind::Crash(_), Some(FaultKind::Crash { .. }))
            | (Kind::Absent(_), Some(FaultKind::Leave { .. }))
            | (Kind::Join(_), Some(FaultKind::Join { .. })) => "",
            (Kind::Absent(_), Some(FaultKind::Join { .. })) => {
                return "has not joined yet".to_owned();
            }
            (Kind::Crash(_), _) if Some(number) == interleaving_fault_number(scenario) => {
                return "crashes".to_owned();
            }
            (Kind::Crash(_), _) => "crashes: ",
            (Kind::Absent(_), _) => "leaves: ",
            (Kind::Join(_), _) => "joins: ",
            _ => "",
        };
        let Some(fault) = fault else { return format!("{action}{id}") };
        let code = clip(&scenario.fault_code(fault), LINE_CHARS_MAX);
        format!("{action}{id} {code}{}", describe_selection(scenario, number.index()))
    }
}

fn describe_timer_change(change: &TimerChange<'_>) -> (String, Vec<u64>) {
    let text = match change.duration {
        Some(duration) => format!("arms {} for {}", value(change.text), duration.rounded()),
        None => format!("cancels {}", value(change.text)),
    };
    (text, vec![change.event])
}

/// Lists the first changes of a state.
pub(super) fn describe_changes(changes: &[Change]) -> String {
    let fields = changes.iter().map(Change::to_string);
    first_items(fields, LISTED_MAX).join("; ")
}

/// Returns the first items, and counts the others.
pub(super) fn first_items(items: impl ExactSizeIterator<Item = String>, max: usize) -> Vec<String> {
    let omitted = items.len().saturating_sub(max);
    items.take(max).chain((omitted > 0).then(|| format!("and {omitted} more"))).collect()
}
