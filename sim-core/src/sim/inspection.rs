//! What a run tells. While it goes on: its figures, the states of its processes, and how its promises stand; that changes nothing. At its
//! end: its outcome.

use crate::kernel::id::NodeId;
use crate::kernel::property::End;
use crate::kernel::time::{SimTime, Span};
use crate::trace::What;

use super::activity::Activity;
use super::engine::{AnyEngine, node_id};
use super::journal::EventKind;
use super::levels::Level;
use super::outcome::{Counters, Ended, Outcome, Reading, Verdict};

impl AnyEngine<'_> {
    /// Lets quantities be read that processes tell as they rise and fall.
    pub fn watch_levels(&mut self) {
        self.journal.watch_levels();
    }

    /// Lets the memory of processes be read as another such quantity, `memory`. Each reading looks at all of their states.
    pub fn watch_memory(&mut self) {
        self.journal.watch_levels().memory = true;
    }

    /// What has been counted and measured so far, if all has happened that is due up to `at`.
    pub fn read(&mut self, at: SimTime) -> Reading {
        let end = self.end_at(at, Ended::Time, None);
        Reading {
            at,
            events: self.journal.count(),
            counters: self.counted(),
            in_flight: self.wire.copies(),
            levels: self.levels(at),
            measures: self.cluster.measure(&end),
        }
    }

    /// The state of a process for people, on several lines: its program, and its disk if it has one.
    #[must_use]
    pub fn state_text(&self, node: NodeId) -> String {
        self.cluster.state_text(node)
    }

    /// What the properties would say if the run were cut off here. They go on as if nobody had asked.
    #[must_use]
    pub fn verdicts(&self) -> Vec<Verdict> {
        let cut_off = self.end_at(self.schedule.now(), Ended::Events, None);
        self.cluster.verdicts(&cut_off)
    }

    pub(super) fn levels(&mut self, at: SimTime) -> Vec<(&'static str, Level)> {
        let Some(levels) = self.journal.levels() else {
            return Vec::new();
        };
        if levels.memory {
            for node in (0..self.processes.len()).map(node_id) {
                if self.processes.is_up(node) {
                    let bytes = self.cluster.state_bytes(node);
                    levels.set("memory", node, bytes, (at, None));
                }
            }
        }
        levels.read(at)
    }

    pub(super) fn counted(&self) -> Counters {
        let counters = self.journal.counters();
        Counters {
            sends: self.step.env.handed_over.unwrap_or(counters.messages),
            ..counters.clone()
        }
    }

    pub(super) fn end_at(&self, at: SimTime, ended: Ended, quiet_since: Option<SimTime>) -> End {
        let complete = matches!(ended, Ended::Quiescent | Ended::Time);
        End {
            at,
            complete,
            quiet_since: quiet_since.filter(|_| !self.faults.outlasts()),
            within: Span::ZERO,
            disruptions: self.faults.disruptions().clone(),
        }
    }

    /// What had happened when the protocol panicked; the panic itself is the last event.
    pub fn panicked(&mut self) -> Outcome {
        let node = self.step.env.me;
        // A handler runs right after its event has been numbered.
        let cause = self.journal.events();
        let event = self.event(EventKind::Panic, node, 0);
        self.note(event, cause, node, |_| What::Panic);
        self.outcome(Ended::Panicked, None)
    }

    pub(super) fn outcome(&mut self, ended: Ended, quiet_since: Option<SimTime>) -> Outcome {
        self.activity.set(Activity::Nothing);
        // Nothing was owed before the global stabilisation time, also in a run that was over before.
        self.faults.stabilised(SimTime::from_nanos(u64::MAX));
        let end = self.end_at(self.schedule.now(), ended, quiet_since);
        Outcome {
            ended,
            at: self.schedule.now(),
            events: self.journal.count(),
            fingerprint: self.journal.fingerprint(self.step.env.answers),
            counters: self.counted(),
            marks: self.journal.marks().clone(),
            faults: self.journal.faults().to_vec(),
            verdicts: self.cluster.finish(&end),
            in_flight: self.wire.copies(),
            levels: self.levels(end.at),
            last_repair: self.faults.last_repair(),
            crashed: self.processes.crashed(),
            state: self.state,
            trace: self.journal.end_recording(),
        }
    }
}
