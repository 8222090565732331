//! Records a part of a run that is too long to keep in memory.

use std::collections::{BTreeMap, VecDeque};
use std::ops::ControlFlow;

use engine::trace::{StringId, Trace, TraceEvent, TraceSink};
use format::Scenario;
use kernel::spelling::Spelling;
use kernel::time::SimTime;

use super::execute::cluster::RecordingOptions;
use super::execute::{Probes, Variation, execute};
use super::plan;
use super::playback::{Capture, Playback};

/// Runs a scenario and records `length` consecutive events, of which half precede `center` if
/// possible. The trace also has the events that start or end a fault, and the last event of the
/// run.
#[must_use]
pub fn excerpt(scenario: &Scenario, center: SimTime, length: usize) -> Playback {
    let mut sink =
        WindowSink { center, length, window: VecDeque::new(), outline: Vec::new(), last: None };
    let recording = RecordingOptions {
        details: true,
        is_typed: false,
        spelling: Spelling::Named,
        has_whole_values: false,
        limit: usize::MAX,
    };
    let probes = Probes { trace: Some((recording, Some(&mut sink))), ..Probes::default() };
    let fingerprint = execute(scenario, &Variation::replay(scenario), probes).outcome.fingerprint;
    let window = [sink.window.front(), sink.window.back()]
        .map(|it| it.map_or(center, |(event, _)| event.at));
    let mut trace = Trace { faults: plan::fault_names(scenario), ..Trace::default() };
    let mut ids = BTreeMap::new();
    for (mut event, text) in sink.window.into_iter().chain(sink.outline).chain(sink.last) {
        if let Some(id) = event.kind.string_id_mut() {
            let next = StringId(u32::try_from(ids.len()).unwrap_or(u32::MAX));
            *id = *ids.entry(text).or_insert_with_key(|text| {
                trace.strings.push(text.clone());
                next
            });
        }
        trace.events.push(event);
    }
    trace.events.sort_by_key(|it| it.id);
    trace.events.dedup_by_key(|it| it.id);
    // The window is known only now, so the rest takes a second pass.
    let mut capture = Capture::new(
        scenario,
        Playback { trace, window: Some(window), ..Playback::default() },
        false,
    );
    capture.run(None);
    Playback { fingerprint, ..capture.playback }
}

/// Each event is stored with its text, because a string ID is valid only within its chunk.
struct WindowSink {
    center: SimTime,
    length: usize,
    window: VecDeque<(TraceEvent, String)>,
    outline: Vec<(TraceEvent, String)>,
    last: Option<(TraceEvent, String)>,
}

impl TraceSink for WindowSink {
    fn write_chunk(&mut self, events: &[TraceEvent], strings: &[String]) -> ControlFlow<()> {
        let with_text = |event: &TraceEvent| {
            (
                *event,
                event
                    .kind
                    .fields()
                    .text
                    .map(|id| strings[id.0 as usize].clone())
                    .unwrap_or_default(),
            )
        };
        for event in events {
            let fields = event.kind.fields();
            if fields.fault.is_some() && fields.msg.is_none() {
                self.outline.push(with_text(event));
            }
            if self.window.len() == self.length
                && self
                    .window
                    .get(self.length / 2)
                    .is_some_and(|(middle, _)| middle.at < self.center)
            {
                self.window.pop_front();
            }
            if self.window.len() < self.length {
                self.window.push_back(with_text(event));
            }
        }
        self.last = events.last().map(with_text);
        ControlFlow::Continue(())
    }

    fn finish(&mut self, _: u64) {}
}
