//! Turns the user's actions into edits of the scenario's text.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use engine::trace::{CountedSend, TraceEvent, TraceEventKind, TraceSink, ValueInfo};
use format::editor::{Change, edit};
use format::{DelayedMessage, MessageSelector, Scenario};
use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};
use run::{RunOptions, evaluate_into};
use serde::Deserialize;

use crate::{Backend, Document, Outcome};

/// An action in the page. `send` is the number of an event of the current run.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Action {
    Crash {
        node: u32,
        at_ns: u64,
    },
    CrashAfter {
        send: u64,
    },
    Cut {
        nodes: [u32; 2],
        at_ns: u64,
    },
    Isolate {
        node: u32,
        at_ns: u64,
    },
    /// Restarts a node or heals a partition, this long after the fault has started.
    EndFault {
        fault: usize,
        after_ns: u64,
    },
    Drop {
        send: u64,
    },
    Delay {
        send: u64,
        by: String,
    },
    Request {
        node: u32,
        at_ns: u64,
        operation: String,
    },
    Protocol(String),
}

impl Backend<'_> {
    /// Returns the new text. Fails unless that text is a valid and different scenario.
    pub(crate) fn edit(&self, mut document: Document, action: Action) -> Outcome {
        let (_, before) = self.load(&document)?;
        // Assumed links never lose a message, but simulated ones retransmit it.
        if matches!(action, Action::Drop { .. }) && before.links.is_assumed() {
            document = document.with_in_variant("links", before.links.guarantee().name())?;
        }
        let apply = |path: &[&str], change| {
            edit(&document.text, document.variant.as_deref(), path, &change)
        };
        let add_fault = |fault| apply(&["faults"], Change::Append(fault));
        let delay = |send, by: SimDuration| -> Outcome<_> {
            let message = find_send(&before, send)?.message;
            let earlier = &before.network.delayed_messages;
            let index = earlier.iter().rposition(|it| it.message == message);
            let extra_delay = index.map_or(by, |it| earlier[it].extra_delay.saturating_add(by));
            let entry = format!("\"{}\"", DelayedMessage { message, extra_delay });
            Ok(match index {
                Some(index) => apply(&["network", "late", &index.to_string()], Change::Set(entry)),
                None => apply(&["network", "late"], Change::Append(entry)),
            })
        };
        let time = |ns| format!("\"{}\"", SimDuration::from_nanos(ns));
        let text = match action {
            Action::Crash { node, at_ns } => {
                add_fault(format!("Crash(node: {node}, at: {})", time(at_ns)))
            }
            Action::CrashAfter { send } => {
                let FoundSend { message, at, sends } = find_send(&before, send)?;
                let trigger = match sends {
                    Some(sends) => format!("when: AfterSends({sends})"),
                    // A fault precedes the other events of its instant.
                    None => format!("at: {}", time(at.as_nanos() + 1)),
                };
                add_fault(format!("Crash(node: {}, {trigger})", message.from))
            }
            Action::Cut { nodes: [a, b], at_ns } => {
                add_fault(format!("Partition(groups: [[{a}], [{b}]], at: {})", time(at_ns)))
            }
            Action::Isolate { node, at_ns } => {
                add_fault(format!("Isolate(node: {node}, at: {})", time(at_ns)))
            }
            Action::EndFault { fault, after_ns } => {
                apply(&["faults", &fault.to_string(), "for"], Change::Set(time(after_ns)))
            }
            Action::Drop { send } => delay(send, SimDuration::MAX)?,
            Action::Delay { send, by } => delay(
                send,
                by.parse().map_err(|_| format!("`{by}` is not a duration such as `10ms`"))?,
            )?,
            Action::Request { node, at_ns, operation } => {
                let entry = format!("(at: {}, node: {node})", time(at_ns));
                let entry = edit(&entry, None, &["do"], &Change::Set(operation));
                apply(&["workload"], Change::Append(entry.ok_or("expected one operation")?))
            }
            Action::Protocol(protocol) => {
                return Ok(self.with_protocol(&document, &before, &protocol)?.text.into());
            }
        };
        document.text = text.ok_or("the text has no place for this change; edit it by hand")?;
        if self.load(&document)?.1.identity() == before.identity() {
            Err("this does not change the scenario".to_owned())
        } else {
            Ok(document.text.into())
        }
    }
}

/// A send event of a run.
struct FoundSend {
    message: MessageSelector,
    at: SimTime,
    /// The number of the protocol's messages that the node has sent, including this one. `None` for
    /// a link's own frame, such as an acknowledgment.
    sends: Option<u64>,
}

fn find_send(scenario: &Scenario, event: u64) -> Outcome<FoundSend> {
    let mut counter = SendCounter { event, ..SendCounter::default() };
    evaluate_into(
        scenario,
        RunOptions { record_all: true, record_types: true, ..RunOptions::default() },
        &mut counter,
    );
    let (message, at) = counter.found.ok_or("this event sends no message to another node")?;
    Ok(FoundSend { message, at, sends: counter.sends_at_event })
}

/// Counts messages by sender, receiver and kind, up to one event.
#[derive(Default)]
struct SendCounter {
    event: u64,
    counts: BTreeMap<(NodeId, NodeId, String), u64>,
    found: Option<(MessageSelector, SimTime)>,
    /// The number of the protocol's messages that each node has sent.
    sends: BTreeMap<NodeId, u64>,
    sends_at_event: Option<u64>,
    values: Vec<ValueInfo>,
}

impl TraceSink for SendCounter {
    fn describe(&mut self, values: &[ValueInfo]) {
        values.clone_into(&mut self.values);
    }

    fn counts_sends(&self) -> bool {
        true
    }

    fn count_send(&mut self, send: CountedSend) {
        let sends = self.sends.entry(send.node).or_default();
        *sends += 1;
        if send.event == self.event {
            self.sends_at_event.get_or_insert(*sends);
        }
    }

    fn write_chunk(&mut self, events: &[TraceEvent], _: &[String]) -> ControlFlow<()> {
        for event in events {
            if event.id > self.event {
                return ControlFlow::Break(());
            }
            if let TraceEventKind::Send { to, text, .. } = event.kind
                && to != event.node
            {
                let kind = self.values[text.0 as usize].message_kind().to_owned();
                let count = self.counts.entry((event.node, to, kind.clone())).or_default();
                *count += 1;
                let message =
                    MessageSelector { from: event.node.0, to: to.0, kind, number: *count };
                self.found = (event.id == self.event).then_some((message, event.at));
            }
        }
        ControlFlow::Continue(())
    }

    fn finish(&mut self, _: u64) {}
}
