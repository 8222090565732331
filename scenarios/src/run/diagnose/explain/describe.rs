//! Describes trace events in sentences.

use crate::run::policy::Policy;
use engine::sim::Action;
use engine::trace::{DropReason, Trace, TraceEvent, TraceEventKind as Kind};
use kernel::id::NodeId;
use kernel::summary::node_list;

use super::selection::effects;
use crate::format::{DiskAfterCrash, FaultKind, Scenario};
use crate::run::plan::{FaultWording, plan_faults};
use kernel::time::format_instant;

/// Returns a sentence about an event, without its time.
pub(super) fn event(scenario: &Scenario, trace: &Trace, event: &TraceEvent) -> String {
    let (fields, node) = (event.kind.fields(), event.node.named());
    let text = fields.text.map_or("", |id| trace.string(id));
    let peer = fields.peer.unwrap_or(event.node).named();
    let cause = trace.get(event.cause);
    let since = |verb| {
        cause
            .filter(|it| it.at < event.at)
            .map_or_else(String::new, |it| format!(" ({verb} at {})", format_instant(it.at)))
    };
    let message = match fields.reason.is_some_and(DropReason::is_at_receiver) {
        true => format!("{text} from {peer} to {node}"),
        false => format!("{text} from {node} to {peer}"),
    };
    match event.kind {
        Kind::Request(_) => format!("{node} received the request {text}"),
        Kind::Skip(_) => format!("{node} was down and missed the request {text}"),
        Kind::Deliver(_) => format!("{node} delivered {text}"),
        Kind::Send { .. } => format!("{node} sent {text} to {peer}"),
        Kind::Recv { .. } => match cause.map_or(peer, |send| send.node.named()) {
            sender if sender != peer => {
                format!("{node} received {text} from {sender}, which posed as {peer}")
            }
            sender if sender == node => format!("{node} received {text} from itself"),
            _ => format!("{node} received {text} from {peer}{}", since("sent")),
        },
        Kind::Drop { reason, .. } => format!("{message} {}", drop_reason(reason)),
        Kind::Duplicate { .. } => format!("{message} was duplicated"),
        Kind::Corrupt { .. } => format!("an undetected bit flip produced {message}"),
        Kind::Hold { .. } => format!("{message} was held by a partition"),
        Kind::Arm(_, duration) => {
            format!("{node} set timer `{text}` for {}", duration.rounded())
        }
        Kind::Timer(_) => format!("timer `{text}` fired on {node}{}", since("set")),
        Kind::Disarm(_) => format!("{node} canceled timer `{text}`"),
        Kind::Persist(_) => format!("{node} wrote to disk: {text}"),
        Kind::Mark(_) => match scenario
            .protocol
            .entry
            .marks
            .iter()
            .chain(crate::marks::COMMON)
            .find(|it| it.name == text && !it.description.is_empty())
        {
            Some(mark) => format!("on {node}, {}", mark.description),
            None => format!("{node} emitted the mark `{text}`"),
        },
        Kind::Log(_) => format!("{node} logged: {text}"),
        Kind::Panic => format!("{node} panicked"),
        Kind::Crash(number)
        | Kind::Recover(number)
        | Kind::Absent(number)
        | Kind::Join(number)
        | Kind::Fault(number)
        | Kind::FaultEnd(number) => fault(scenario, trace, event, number),
    }
}

const fn drop_reason(reason: DropReason) -> &'static str {
    match reason {
        DropReason::Lost(_) => "was lost",
        DropReason::Corrupted(_) => "was corrupted and dropped",
        DropReason::Overflow(_) => "was dropped because the queue was full",
        DropReason::Partitioned(_) => "was dropped by a partition",
        DropReason::NotSent(_) => "was omitted by the sender",
        DropReason::NotReceived(_) => "was omitted by the receiver",
        DropReason::Down(_) => "was dropped because the receiver was down",
        DropReason::ForgeryRejected(_) => "was rejected because its sender was forged",
        DropReason::SenderCrashed(_) => "was lost when the sender crashed",
        DropReason::TooLarge => "was dropped because it is larger than 64KiB",
        DropReason::NoChannel => "was dropped because the nodes are not neighbors",
    }
}

/// Describes the start or the end of a fault.
fn fault(scenario: &Scenario, trace: &Trace, event: &TraceEvent, number: u32) -> String {
    let kind = scenario.faults.get(number as usize).map(|it| &it.kind);
    let (wording, node) = (kind.map(FaultWording::of), event.node.named());
    let name = kind.map_or_else(String::new, FaultKind::display_name);
    let is_partition = kind.is_some_and(|it| it.traits().is_partition);
    match (event.kind, kind) {
        (Kind::Fault(_), Some(FaultKind::Kill { .. })) => {
            format!("the processes of {node} were killed")
        }
        (_, Some(FaultKind::Kill { .. })) => format!("the command of {node} was restarted"),
        (Kind::Crash(_), _) if !Policy::of(scenario).shows_messages => {
            format!("{node} lost power")
        }
        (Kind::Crash(_), _) => match wording.and_then(|it| it.stop_reason) {
            Some(reason) => format!("{node} stopped because {reason}"),
            None => format!("{node} crashed"),
        },
        (Kind::Recover(_), Some(FaultKind::Crash { disk: DiskAfterCrash::Lost, .. })) => {
            format!("{node} restarted with an empty disk")
        }
        (Kind::Recover(_), _) => format!("{node} restarted with only its persisted state"),
        (Kind::Absent(_), Some(FaultKind::Join { .. })) => {
            format!("{node} had not joined yet")
        }
        (Kind::Absent(_), _) => format!("{node} left the cluster"),
        (Kind::Join(_), _) => format!("{node} joined the cluster"),
        (Kind::FaultEnd(_), _) if is_partition => "the partition healed".to_owned(),
        (Kind::FaultEnd(_), Some(FaultKind::Degrade { .. })) => {
            format!("the channels from {node} returned to normal")
        }
        (_, Some(FaultKind::Degrade { .. })) => format!(
            "the network began to affect the messages of {node}: {}",
            wording.map_or(name, |it| it.action)
        ),
        (Kind::FaultEnd(_), Some(FaultKind::Pause { .. })) => format!("{node} resumed"),
        (Kind::FaultEnd(_), _) => format!("the {name} fault on {node} ended"),
        _ if is_partition && event.node != NodeId::ALL => {
            format!("{node} was partitioned from the others")
        }
        _ if is_partition => {
            partition(scenario, number).unwrap_or_else(|| "a network partition started".to_owned())
        }
        (_, Some(FaultKind::Pause { .. })) => format!("{node} was paused"),
        (_, Some(FaultKind::Byzantine { .. })) => deviation(trace, event),
        _ => match wording.and_then(|it| it.clock_change) {
            Some((clocks, change)) => format!("the {clocks} of {node} {change}"),
            None => format!("the {name} fault on {node} began"),
        },
    }
}

/// Describes the first group of nodes that a partition separates from other nodes, in a small cluster.
fn partition(scenario: &Scenario, number: u32) -> Option<String> {
    const NODES_MAX: u32 = 256;
    let fault = plan_faults(scenario)
        .list
        .into_iter()
        .find(|it| it.number == number && scenario.nodes <= NODES_MAX)?;
    let Action::Partition { partition, .. } = fault.action else {
        return None;
    };
    let nodes = (0..scenario.nodes).map(NodeId);
    let unreachable = |from: NodeId| -> Vec<NodeId> {
        nodes.clone().filter(|to| from != *to && partition.blocks(from, *to)).collect()
    };
    let receivers = nodes.clone().map(unreachable).find(|it| !it.is_empty())?;
    let senders: Vec<NodeId> = nodes.clone().filter(|it| unreachable(*it) == receivers).collect();
    let (from, to) = (node_list(&senders), node_list(&receivers));
    Some(match partition.blocks(receivers[0], senders[0]) {
        true => format!("a partition separated {from} from {to}"),
        false => format!("a partition blocked the messages from {from} to {to}"),
    })
}

/// Describes the activation of a Byzantine fault, or the messages of a step in which the node deviated.
fn deviation(trace: &Trace, event: &TraceEvent) -> String {
    const MESSAGES_MAX: usize = 3;
    let node = event.node.named();
    let first = trace.events.iter().find(|it| (it.node, it.kind) == (event.node, event.kind));
    let Some(input) =
        trace.get(event.cause).filter(|_| first.is_some_and(|it| it.cause != event.cause))
    else {
        return format!("{node} became Byzantine");
    };
    let mut sent: Vec<(&str, Vec<NodeId>)> = Vec::new();
    for effect in effects(trace, input) {
        if let Kind::Send { to, text, .. } = effect.kind
            && to != event.node
        {
            match sent.iter_mut().find(|it| it.0 == trace.string(text)) {
                Some((_, receivers)) => receivers.push(to),
                None => sent.push((trace.string(text), vec![to])),
            }
        }
    }
    let listed =
        sent.iter().take(MESSAGES_MAX).map(|(text, to)| format!("{text} to {}", node_list(to)));
    let listed: Vec<String> =
        listed.chain((sent.len() > MESSAGES_MAX).then(|| "and more".to_owned())).collect();
    match listed.is_empty() {
        true => format!("{node} deviated from the protocol; in that step, it sent nothing"),
        false => format!(
            "{node} deviated from the protocol; in that step, it sent {}",
            listed.join(", ")
        ),
    }
}
