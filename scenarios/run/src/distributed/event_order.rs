//! The order of the events of several processes, and their numbers in that order.

use std::collections::BTreeMap;

use engine::trace::{StringId, Trace, ValueInfo};
use kernel::driver::LinkEvent;
use kernel::property::Moment;
use kernel::time::SimTime;

/// A map from the event numbers of the processes to those of the merged run, which count from 1.
#[derive(Clone, Debug, Default)]
pub(super) struct EventOrder {
    /// The segments of each process in ascending order, by its `number_offset`.
    segments: BTreeMap<u64, Vec<Segment>>,
    /// The `number_offset` of the process that has the latest event.
    latest_process: Option<u64>,
    len: u64,
}

/// Consecutive events of one process.
#[derive(Clone, Copy, Debug)]
struct Segment {
    /// The number of the first event in its process.
    own: u64,
    /// The number of that event in the merged run.
    merged: u64,
}

impl EventOrder {
    /// Returns the number of events so far.
    pub(super) const fn len(&self) -> u64 {
        self.len
    }

    /// Appends `count` events of the process with this `number_offset`, of which `first` is the
    /// first.
    pub(super) fn append(&mut self, number_offset: u64, first: u64, count: u64) {
        if self.latest_process.replace(number_offset) != Some(number_offset) {
            let segment = Segment { own: first, merged: self.len + 1 };
            self.segments.entry(number_offset).or_default().push(segment);
        }
        self.len += count;
    }

    /// Returns the number of an event in the merged run, or 0 if it is unknown.
    pub(super) fn number(&self, event: u64) -> u64 {
        let Some((_, segments)) = self.segments.range(..event).next_back() else { return 0 };
        let earlier = &segments[..segments.partition_point(|it| it.own <= event)];
        let merged = earlier.last().map(|it| it.merged.saturating_add(event - it.own));
        merged.filter(|it| *it <= self.len).unwrap_or(0)
    }

    pub(super) fn renumber(&self, moment: Moment) -> Moment {
        Moment { event: self.number(moment.event), ..moment }
    }

    /// Merges the first `limit` events of the processes' traces. Events, messages and strings are
    /// renumbered.
    pub(super) fn merge_traces(&self, traces: Vec<Trace>, limit: u64) -> Trace {
        let mut merged = Trace::default();
        let mut string_ids = BTreeMap::new();
        for mut trace in traces {
            let strings = merge_strings(&mut merged, &mut string_ids, &mut trace);
            let first_link_event = merged.link_events.len();
            for (input, node, mut event) in trace.link_events {
                if let LinkEvent::Transmitted { messages, .. } = &mut event {
                    messages.iter_mut().for_each(|number| *number += first_link_event);
                }
                merged.link_events.push((self.number(input), node, event));
            }
            merged
                .incomplete_writes
                .extend(trace.incomplete_writes.iter().map(|it| self.number(*it)));
            merged.faults = trace.faults;
            for mut event in trace.events {
                event.id = self.number(event.id);
                // A forged message can name any cause.
                event.cause =
                    Some(self.number(event.cause)).filter(|it| *it < event.id).unwrap_or(0);
                if let Some(text) = event.kind.string_id_mut() {
                    *text = strings.get(text.0 as usize).copied().unwrap_or(*text);
                }
                merged.events.extend((1..=limit).contains(&event.id).then_some(event));
            }
        }
        merged.events.sort_by_key(|it| it.id);
        let mut messages = BTreeMap::new();
        let mut now = SimTime::ZERO;
        for event in &mut merged.events {
            // An offset between two clocks can give an effect an earlier time than its cause.
            now = now.max(event.at);
            event.at = now;
            if let Some(msg) = event.kind.msg_mut() {
                let next = messages.len() as u64 + 1;
                *msg = *messages.entry(*msg).or_insert(next);
            }
        }
        merged.unrecorded_events = self.len.saturating_sub(limit);
        merged
    }
}

/// Moves the strings of `trace` to `merged`, and returns their new IDs.
fn merge_strings(
    merged: &mut Trace,
    ids: &mut BTreeMap<(String, ValueInfo), StringId>,
    trace: &mut Trace,
) -> Vec<StringId> {
    let mut values = trace.values.drain(..);
    let new_ids = trace.strings.drain(..).map(|text| {
        let value = values.next().unwrap_or_default();
        *ids.entry((text.clone(), value)).or_insert_with(|| {
            let id = u32::try_from(merged.strings.len());
            merged.strings.push(text);
            merged.values.push(value);
            StringId(id.expect("there should be fewer than 2^32 summaries"))
        })
    });
    new_ids.collect()
}
