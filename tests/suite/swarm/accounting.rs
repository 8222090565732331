//! Message accounting: the counters agree with the trace, and every message is accounted for.

use std::collections::BTreeMap;

use engine::sim::StopReason;
use engine::trace::{DropReason, Trace, TraceEventKind};
use kernel::id::NodeId;
use run::Run;

/// The state of one message in flight.
#[derive(Clone, Copy, Debug)]
struct InFlight {
    from: NodeId,
    to: NodeId,
    /// Number of copies that are still in flight. The network may have duplicated the message.
    copies_in_flight: i64,
    held: bool,
}

/// Counts of messages between different nodes, derived from the trace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct MessageCounts {
    messages: u64,
    messages_with_self: u64,
    duplicated: u64,
    held: u64,
    received: u64,
    lost: u64,
    corrupted: u64,
    overflowed: u64,
    partitioned: u64,
    omitted: u64,
    no_channel: u64,
    too_large: u64,
    to_crashed: u64,
    from_crashed: u64,
    /// Number of messages rejected because of a forged sender.
    forgeries_rejected: u64,
}

/// Checks the message accounting of a run.
///
/// Every message to another process, and every duplicate, must have one outcome: it was received,
/// dropped for exactly one reason, or is still in flight. In a quiescent run, the only messages in
/// flight are those held by an unhealed partition, and the retransmissions of stalled links.
pub fn check(run: &Run) -> Result<(), String> {
    let counters = &run.metrics.counters;
    let created = counters.messages + counters.duplicated;
    let completed = counters.received
        + counters.lost
        + counters.corrupted
        + counters.overflowed
        + counters.partitioned
        + counters.forgeries_rejected
        + counters.too_large
        + counters.omitted
        + counters.to_crashed
        + counters.from_crashed;
    if completed > created {
        return Err(format!(
            "{completed} copies were received or dropped, but only {created} were created: \
             {counters:?}"
        ));
    }
    let Some(trace) = run.trace.as_ref().filter(|trace| trace.unrecorded_events == 0) else {
        return Ok(());
    };
    let (traced, copies) = count_messages(trace)?;
    let counted = MessageCounts {
        messages: counters.messages,
        messages_with_self: counters.messages_with_self,
        duplicated: counters.duplicated,
        held: counters.held,
        received: counters.received,
        lost: counters.lost,
        corrupted: counters.corrupted,
        overflowed: counters.overflowed,
        partitioned: counters.partitioned,
        omitted: counters.omitted,
        too_large: counters.too_large,
        no_channel: counters.no_channel,
        to_crashed: counters.to_crashed,
        from_crashed: counters.from_crashed,
        forgeries_rejected: counters.forgeries_rejected,
    };
    if counted != traced {
        return Err(format!("counted {counted:?}\ntraced  {traced:?}"));
    }
    let mut in_flight = 0;
    for (msg, copy) in &copies {
        if copy.copies_in_flight < 0 {
            return Err(format!(
                "m{msg} was received or dropped more often than it was sent or duplicated: \
                 {copy:?}"
            ));
        }
        let is_held = copy.held && copy.copies_in_flight == 1;
        let must_arrive = run.stop_reason == StopReason::Quiescent && !run.has_stalled_links;
        if must_arrive && copy.copies_in_flight > 0 && !is_held {
            return Err(format!("the run is quiescent, but m{msg} is still in flight: {copy:?}"));
        }
        if copy.from != copy.to {
            in_flight += u64::try_from(copy.copies_in_flight).unwrap_or(0);
        }
    }
    if created != completed + in_flight {
        return Err(format!(
            "{created} copies were created, but {completed} were received or dropped and \
             {in_flight} are in flight"
        ));
    }
    Ok(())
}

fn count_messages(trace: &Trace) -> Result<(MessageCounts, BTreeMap<u64, InFlight>), String> {
    let mut traced = MessageCounts::default();
    let mut copies: BTreeMap<u64, InFlight> = BTreeMap::new();
    for event in &trace.events {
        let (msg, delta) = match event.kind {
            TraceEventKind::Send { msg, to, .. } => {
                let from = event.node;
                traced.messages_with_self += 1;
                traced.messages += u64::from(from != to);
                let copy = InFlight { from, to, copies_in_flight: 1, held: false };
                if copies.insert(msg, copy).is_some() {
                    return Err(format!("m{msg} was sent twice"));
                }
                continue;
            }
            TraceEventKind::Duplicate { msg, .. } => (msg, 1),
            TraceEventKind::Recv { msg, .. } | TraceEventKind::Drop { msg, .. } => (msg, -1),
            TraceEventKind::Hold { msg, .. } => (msg, 0),
            _ => continue,
        };
        let copy = copies.get_mut(&msg).ok_or_else(|| format!("m{msg} was never sent"))?;
        copy.copies_in_flight += delta;
        let increment = u64::from(copy.from != copy.to);
        match event.kind {
            TraceEventKind::Duplicate { .. } => traced.duplicated += 1,
            TraceEventKind::Hold { .. } => {
                copy.held = true;
                traced.held += 1;
            }
            TraceEventKind::Recv { .. } => traced.received += increment,
            TraceEventKind::Drop { reason, .. } => match reason {
                DropReason::Lost(_) => traced.lost += 1,
                DropReason::Corrupted(_) => traced.corrupted += 1,
                DropReason::Overflow(_) => traced.overflowed += 1,
                DropReason::Partitioned(_) => traced.partitioned += 1,
                DropReason::NotSent(_) | DropReason::NotReceived(_) => traced.omitted += 1,
                DropReason::SenderCrashed(_) => traced.from_crashed += 1,
                DropReason::TooLarge => traced.too_large += 1,
                DropReason::NoChannel => {
                    traced.no_channel += 1;
                    traced.messages -= 1;
                    traced.messages_with_self -= 1;
                }
                DropReason::Down(_) => traced.to_crashed += increment,
                DropReason::ForgeryRejected(_) => traced.forgeries_rejected += 1,
            },
            _ => (),
        }
    }
    Ok((traced, copies))
}
