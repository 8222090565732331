//! Strong completeness: who crashes is suspected by every correct process in the end, for good (PFD1, EPFD1).
//!
//! Each crash obliges every correct process. What counts is the suspicion that is in force when the run ends, and that
//! it began in time; one from before the crash counts as well. Who leaves has not crashed, and who joins afterwards owes nothing.
//!
//! A restart erases the suspicions of a process, so its deadline restarts when it recovers.

use alloc::format;
use alloc::vec::Vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Guarantee;
use sim_core::kernel::property::{End, Fact, Finding, Moment, Property, Violation};
use sim_core::kernel::summary::nodes;
use sim_core::kernel::time::SimTime;

use super::suspicions::Suspicions;
use crate::detector::port::Detector;

/// The checker.
#[derive(Clone, Debug, Hash)]
pub struct StrongCompleteness {
    suspicions: Suspicions,
}

impl StrongCompleteness {
    /// For a group of `nodes`.
    #[must_use]
    pub const fn new(nodes: u32) -> Self {
        StrongCompleteness {
            suspicions: Suspicions::new(nodes),
        }
    }

    /// Returns the time from which an observer's deadline counts. A restart erases its suspicions.
    fn start(&self, observer: NodeId, crash: Moment) -> SimTime {
        let recovered = self.suspicions.failures.recovered(observer);
        recovered.map_or(crash.at, |recovered| recovered.at.max(crash.at))
    }

    /// Those correct processes that did not suspect `crashed` in time.
    fn tardy(&self, end: &End, crashed: NodeId, since: Moment) -> Vec<NodeId> {
        let tardy = |observer: &NodeId| {
            let suspected = self.suspicions.since(*observer, crashed);
            let deadline = end.deadline(self.start(*observer, since));
            suspected.is_none_or(|suspected| suspected.at > deadline)
                && self.suspicions.failures.is_member_since(*observer, since)
        };
        self.suspicions.correct().filter(tardy).collect()
    }
}

impl<G: Guarantee> Property<Detector<G>> for StrongCompleteness {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Detector<G>>) -> Result<(), Violation> {
        self.suspicions.see(moment, fact);
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let mut pending = None;
        let mut crashed = Vec::new();
        for (node, since) in self.suspicions.failures.down() {
            crashed.push(node);
            let tardy = self.tardy(end, node, since);
            if tardy.is_empty() {
                continue;
            }
            let (who, gone) = (nodes(&tardy), nodes(&[node]));
            if tardy
                .iter()
                .any(|observer| end.is_final(self.start(*observer, since)))
            {
                let in_time = match self.suspicions.since(tardy[0], node) {
                    Some(_) => "in time",
                    None => "in the end",
                };
                let what = format!("{gone} crashed, and {who} did not suspect it {in_time}");
                return Finding::Violated(Violation::new(since, &tardy, what));
            }
            pending = Some(format!(
                "{who} did not suspect {gone} yet when the run ended"
            ));
        }
        let correct = self.suspicions.correct().count();
        match pending {
            Some(pending) => Finding::Pending(pending),
            None if crashed.is_empty() || correct == 0 => Finding::NotExercised,
            None => Finding::Held(format!(
                "{correct} of {correct} correct nodes suspect {}",
                nodes(&crashed)
            )),
        }
    }
}
