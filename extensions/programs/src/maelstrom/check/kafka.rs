//! The properties of the Kafka-style log. Offsets may be sparse, and a poll need not return recent
//! messages.

use std::collections::BTreeMap;

use kernel::property::{CheckResult, Violation};

use super::history::{Call, History};
use crate::maelstrom::{Operation, Reply};

/// A report that `message` is at `offset` in the log `key`.
#[derive(Clone, Copy)]
struct Record<'a> {
    key: u64,
    offset: i64,
    message: i64,
    source: &'a Call,
}

/// Returns the records that a send or a poll reported.
fn records(source: &Call) -> Vec<Record<'_>> {
    let record = |key, (offset, message)| Record { key, offset, message, source };
    match (&source.operation, source.reply()) {
        (Operation::Send(key, message), Some(Reply::Number(offset))) => {
            vec![record(*key, (*offset, *message))]
        }
        (_, Some(Reply::Records(logs))) => {
            let all = logs
                .iter()
                .flat_map(|(key, (_, records))| records.iter().map(|it| record(*key, *it)));
            all.collect()
        }
        _ => Vec::new(),
    }
}

pub fn unique_offsets(history: &History) -> Result<CheckResult, Violation> {
    let mut sends = BTreeMap::new();
    for call in history.calls.iter().filter(|call| !call.has_failed()) {
        if let Operation::Send(key, message) = call.operation
            && sends.insert((key, message), call).is_some()
        {
            return Ok(CheckResult::Pending(format!(
                "the workload sends {message} to key {key} twice"
            )));
        }
    }
    let mut by_offset = BTreeMap::new();
    let mut by_message = BTreeMap::new();
    for record in history.completed().flat_map(records) {
        let Record { key, offset, message, source } = record;
        let report = format_args!("reported message {message} at offset {offset} of key {key}");
        if sends.get(&(key, message)).is_none_or(|send| send.invoked.event > source.end().event) {
            return Err(source
                .violation(format_args!("{report}, but it was never sent or was rejected"))
                .with_kind("unsent_message"));
        }
        let other = *by_offset.entry((key, offset)).or_insert(record);
        if other.message != message {
            let problem = format_args!(
                "{report}, but {} reported message {} there",
                other.source, other.message
            );
            return Err(source.conflict(other.source, problem).with_kind("offset_reused"));
        }
        let other = *by_message.entry((key, message)).or_insert(record);
        if other.offset != offset {
            let problem = format_args!(
                "{report}, but {} reported a copy at offset {}",
                other.source, other.offset
            );
            return Err(source.conflict(other.source, problem).with_kind("message_duplicated"));
        }
    }
    Ok(CheckResult::held(by_offset.len() as u64, "message"))
}

pub fn no_lost_write(history: &History) -> Result<CheckResult, Violation> {
    let mut known = BTreeMap::new();
    for record in history.completed().flat_map(records) {
        known.entry((record.key, record.offset)).or_insert(record);
    }
    let between = |key, start: i64, end: i64| {
        known.range((key, start)..(key, end.max(start))).map(|(_, record)| record)
    };
    let skipped = |call: &Call, action, Record { key, offset, source, .. }: &Record<'_>| {
        call.conflict(
            source,
            format_args!("{action} offset {offset} of key {key}, which {source} reported"),
        )
    };
    let mut highest_polled = BTreeMap::new();
    let mut count = 0;
    for call in history.completed() {
        match call.reply() {
            Some(Reply::Records(logs)) => {
                for (key, (start, records)) in logs {
                    let mut offsets: Vec<i64> = records.iter().map(|(offset, _)| *offset).collect();
                    offsets.sort();
                    let Some(last) = offsets.last() else { continue };
                    if let Some(record) = between(*key, *start, *last)
                        .find(|it| offsets.binary_search(&it.offset).is_err())
                    {
                        return Err(skipped(call, "skipped", record));
                    }
                    let highest = highest_polled.entry(*key).or_insert(*last);
                    *highest = (*highest).max(*last);
                    count += 1;
                }
            }
            Some(Reply::Offsets(offsets)) => {
                for (key, offset) in offsets {
                    let unread =
                        highest_polled.get(key).map_or(0, |highest| highest.saturating_add(1));
                    if let Some(record) = between(*key, unread, *offset).next() {
                        return Err(skipped(call, "returned an offset beyond the unread", record));
                    }
                }
            }
            _ => (),
        }
    }
    Ok(CheckResult::held(count, "polled range"))
}

pub fn monotonic_offsets(history: &History) -> Result<CheckResult, Violation> {
    // For each node and key, the sends that raised the highest offset, in the order of their
    // completions.
    let mut highest_sends: BTreeMap<_, Vec<Record<'_>>> = BTreeMap::new();
    let mut count = 0;
    for call in history.completed() {
        if let Some(Reply::Records(logs)) = call.reply() {
            for (key, (start, records)) in logs {
                let mut minimum = *start;
                for (offset, _) in records {
                    if *offset < minimum {
                        let problem = format_args!(
                            "returned offset {offset} of key {key} instead of one of at least \
                             {minimum}"
                        );
                        return Err(call.violation(problem).with_kind("poll_order"));
                    }
                    minimum = offset.saturating_add(1);
                }
            }
        } else if let [send] = records(call)[..] {
            let earlier = highest_sends.entry((call.node, send.key)).or_default();
            let previous = earlier.iter().rfind(|it| it.source.end().event < call.invoked.event);
            if let Some(Record { offset, source, .. }) =
                previous.filter(|it| it.offset >= send.offset)
            {
                let problem = format_args!(
                    "got offset {}, but the earlier {source} got offset {offset}",
                    send.offset
                );
                return Err(call.conflict(source, problem).with_kind("send_order"));
            }
            if earlier.last().is_none_or(|last| last.offset < send.offset) {
                earlier.push(send);
            }
            count += 1;
        }
    }
    Ok(CheckResult::held(count, "send"))
}
