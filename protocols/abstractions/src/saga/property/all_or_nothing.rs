//! All or nothing: a saga has the effect of all its steps in the end, or none.
//!
//! A saga has one outcome: a coordinator that repeats it after a recovery must not change it.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::format;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};

use crate::atomic_commit::Outcome;
use crate::saga::port::{Progress, SagaId, Sagas};
use crate::seen::Seen;

/// The checker. It remembers sagas that have not ended.
#[derive(Clone, Debug, Default, Hash)]
pub struct AllOrNothing {
    failures: FailurePattern,
    open: BTreeMap<SagaId, Steps>,
    /// The sagas that have ended, by outcome, coordinator and incarnation.
    outcomes: Seen<(Outcome, NodeId, u32)>,
    ended: u64,
}

#[derive(Clone, Debug, Default, Hash)]
struct Steps {
    of: u32,
    /// Whose step is done and not compensated.
    done: BTreeSet<NodeId>,
}

impl AllOrNothing {
    fn on_end(&mut self, saga: SagaId, outcome: Outcome, moment: Moment) -> Result<(), Violation> {
        let (opposite, what) = match outcome {
            Outcome::Commit => (Outcome::Abort, "committed after it had aborted"),
            Outcome::Abort => (Outcome::Commit, "aborted after it had committed"),
        };
        let origin = |outcome| (outcome, saga.coordinator, saga.incarnation);
        if self.outcomes.contains_from(origin(opposite), saga.number) {
            return Err(Violation::new(
                moment,
                &[saga.coordinator],
                format!("saga {saga} {what}"),
            ));
        }
        self.outcomes.insert_from(origin(outcome), saga.number);
        // A recovering coordinator repeats the outcome.
        let Some(Steps { of, done }) = self.open.remove(&saga) else {
            return Ok(());
        };
        self.ended += 1;
        let count = done.len();
        let what = match outcome {
            Outcome::Commit if count < of as usize => {
                format!("saga {saga} committed, and {count} of its {of} steps are done")
            }
            Outcome::Abort if count > 0 => {
                format!("saga {saga} aborted, and {count} of its steps are not compensated")
            }
            Outcome::Commit | Outcome::Abort => return Ok(()),
        };
        let nodes: Vec<NodeId> = done.into_iter().chain([saga.coordinator]).collect();
        Err(Violation::new(moment, &nodes, what))
    }
}

impl Property<Sagas> for AllOrNothing {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Sagas>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        let Fact::Indicated(node, said) = *fact else {
            return Ok(());
        };
        if self.failures.has_failed(node) {
            return Ok(());
        }
        match *said {
            Progress::Begun { saga, steps } => self.open.entry(saga).or_default().of = steps,
            Progress::Done(saga) => {
                if let Some(steps) = self.open.get_mut(&saga) {
                    steps.done.insert(node);
                }
            }
            Progress::Compensated(saga) => {
                if let Some(steps) = self.open.get_mut(&saga) {
                    steps.done.remove(&node);
                }
            }
            Progress::Refused(_) => (),
            Progress::Ended(saga, outcome) => return self.on_end(saga, outcome, moment),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.ended, "saga")
    }
}
