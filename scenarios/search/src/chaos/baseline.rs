//! Profiles a run without injected faults: its timer durations, which set the protocol's time
//! scale, its sends, and the effects of the scenario's own faults.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use engine::trace::{CountedSend, TraceEvent, TraceEventKind, TraceSink, ValueInfo};
use format::Scenario;
use kernel::id::NodeId;
use kernel::summary::first_word;
use kernel::time::{SimDuration, SimTime};
use run::Run;
use run::report::NoteCounts;

use crate::long_timeouts::has_long_timeouts;

/// Maximum number of timer kinds to track.
const KINDS_MAX: usize = 64;

/// Maximum number of multicasts to track per node.
const MULTICASTS_MAX: usize = 32;

/// The longest timer that sets a time scale: one year. A longer one is not meant to fire.
const TIMER_MAX: SimDuration = SimDuration::from_secs(365 * 24 * 60 * 60);

/// The assumed length of a timeout that a protocol counts in ticks. This is the default of etcd and
/// raft-rs.
const TICKS_PER_TIMEOUT: u64 = 10;

/// The effects of the scenario's own faults, which a search must not attribute to its random ones.
#[derive(Clone, Debug)]
pub(crate) struct OwnFaults {
    /// Whether they exceed the protocol's fault tolerance. If so, no run is discarded for that.
    pub(super) exceed_tolerance: bool,
    /// Whether they give links long timeouts.
    pub(crate) cause_long_timeouts: bool,
    pub(super) crashes: u64,
    pub(super) notes: NoteCounts,
}

impl OwnFaults {
    pub(super) fn new(scenario: &Scenario, run: &Run) -> OwnFaults {
        OwnFaults {
            exceed_tolerance: run.too_many_faulty.is_some(),
            cause_long_timeouts: has_long_timeouts(run),
            crashes: crash_count(run),
            notes: NoteCounts::of_run(&run.notes(scenario)),
        }
    }
}

pub(super) fn crash_count(run: &Run) -> u64 {
    run.crashed.len() as u64 + run.metrics.counters.recoveries
}

/// A trace sink that collects the shortest and longest duration of each timer kind, and the
/// activity of each node.
#[derive(Default)]
pub(super) struct Baseline {
    timers: BTreeMap<String, (SimDuration, SimDuration)>,
    pub(super) nodes: BTreeMap<NodeId, Activity>,
    values: Vec<ValueInfo>,
}

/// The effects of one node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Activity {
    /// The number of the protocol's messages to other nodes.
    pub(super) sends: u64,
    /// The number of effects of any kind.
    pub(super) effects: u64,
    /// The first steps that sent several messages, each with its time and the value of `sends`
    /// after it.
    pub(super) multicasts: Vec<(SimTime, u64)>,
    /// The input of the last step that sent a message, and the number of its messages.
    last_step: (u64, u64),
}

impl Activity {
    fn count_send(&mut self, send: CountedSend) {
        self.sends += 1;
        let copies = if self.last_step.0 == send.input { self.last_step.1 + 1 } else { 1 };
        self.last_step = (send.input, copies);
        if copies > 2 {
            self.multicasts.pop_if(|it| it.1 + 1 == self.sends);
        }
        if copies > 1 && self.multicasts.len() < MULTICASTS_MAX {
            self.multicasts.push((send.at, self.sends));
        }
    }
}

impl Baseline {
    /// Returns the nonzero timer durations up to [`TIMER_MAX`].
    pub(super) fn timers(&self) -> Vec<SimDuration> {
        let durations = self.timers.values().flat_map(|(min, max)| [*min, *max]);
        durations
            .filter(|duration| *duration > SimDuration::ZERO && *duration <= TIMER_MAX)
            .collect()
    }
}

impl TraceSink for Baseline {
    fn describe(&mut self, values: &[ValueInfo]) {
        values.clone_into(&mut self.values);
    }

    fn counts_sends(&self) -> bool {
        true
    }

    fn count_send(&mut self, send: CountedSend) {
        self.nodes.entry(send.node).or_default().count_send(send);
    }

    fn write_chunk(&mut self, events: &[TraceEvent], texts: &[String]) -> ControlFlow<()> {
        for event in events {
            match event.kind {
                TraceEventKind::Arm(text, duration) => {
                    let kind = first_word(&texts[text.0 as usize]);
                    if let Some((min, max)) = self.timers.get_mut(kind) {
                        *min = duration.min(*min);
                        *max = duration.max(*max);
                    } else if self.timers.len() < KINDS_MAX {
                        let is_tick = self.values.get(text.0 as usize) == Some(&ValueInfo::Tick);
                        let periods = if is_tick { TICKS_PER_TIMEOUT } else { 1 };
                        self.timers
                            .insert(kind.to_owned(), (duration, duration.saturating_mul(periods)));
                    }
                }
                TraceEventKind::Send { to, .. } if to != event.node => (),
                TraceEventKind::Deliver(_)
                | TraceEventKind::Persist(_)
                | TraceEventKind::Mark(_) => (),
                _ => continue,
            }
            self.nodes.entry(event.node).or_default().effects += 1;
        }
        ControlFlow::Continue(())
    }

    fn finish(&mut self, _: u64) {}
}
