//! The liveness property of mutual exclusion and leases.

use alloc::collections::BTreeSet;
use alloc::format;
use core::marker::PhantomData;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::{
    CheckResult, FailurePattern, Moment, ObligationStatus, Obligations, Observation, Property,
    RunEnd, Violation,
};

use super::exclusive::{AccessEvent, AccessRequest, Exclusive};

/// Checker for eventual grant (ME2): every correct process that requests exclusive access is eventually granted access.
///
/// A request is ignored if the process already has access or is already waiting. A pending request is dropped if the
/// process cancels it, crashes or becomes faulty. The time limit restarts at the end of each temporary fault.
#[derive(Clone, Debug, Hash)]
pub struct EventualGrant<P> {
    /// The pending request of each waiting process.
    waiting: Obligations<NodeId>,
    holders: BTreeSet<NodeId>,
    failures: FailurePattern,
    turns: u64,
    port: PhantomData<fn() -> P>,
}

impl<P> EventualGrant<P> {
    /// Creates a checker for any number of processes.
    #[must_use]
    pub const fn new() -> Self {
        EventualGrant {
            waiting: Obligations::new(),
            holders: BTreeSet::new(),
            failures: FailurePattern::new(),
            turns: 0,
            port: PhantomData,
        }
    }
}

impl<P> Default for EventualGrant<P> {
    fn default() -> Self {
        EventualGrant::new()
    }
}

impl<P: Exclusive> Property<P> for EventualGrant<P> {
    fn observe(&mut self, moment: Moment, fact: &Observation<'_, P>) -> Result<(), Violation> {
        self.failures.observe(moment, fact);
        match *fact {
            Observation::Requested(node, _) | Observation::Indicated(node, _)
                if self.failures.is_untrusted(node) => {}
            Observation::Requested(node, asked) => match P::wish(asked) {
                Some(AccessRequest::Ask) if !self.holders.contains(&node) => {
                    self.waiting.add(node, moment, node, ());
                }
                Some(AccessRequest::GiveUp) => self.waiting.cancel_for_node(node),
                Some(AccessRequest::Ask) | None => (),
            },
            Observation::Indicated(node, said) => match P::turn(said) {
                AccessEvent::Begins => {
                    self.holders.insert(node);
                    self.turns += 1;
                    self.waiting.discharge(&node, moment);
                }
                AccessEvent::Ends => {
                    self.holders.remove(&node);
                }
            },
            Observation::Crashed(node)
            | Observation::Byzantine(node)
            | Observation::Excluded(node) => {
                self.waiting.cancel_for_node(node);
                self.holders.remove(&node);
            }
            Observation::Omitted(node) => self.waiting.exempt(node),
            Observation::Disrupted(until) => self.waiting.suspend(moment, until),
            Observation::Recovered(_) | Observation::Healed | Observation::Away(_) => (),
        }
        Ok(())
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let words = P::WORDS;
        let (wish, got) = (words.wish, words.got);
        let held = CheckResult::held(self.turns, words.turn);
        self.waiting.finish(end, "", held, |node, _, fate| {
            let node = node.0;
            match fate {
                ObligationStatus::Pending => {
                    format!("node {node} waited {wish} when the run ended")
                }
                ObligationStatus::Late(at) => {
                    format!("node {node} asked {wish} and {got} only at {at}ms")
                }
                _ => format!("node {node} asked {wish} and never {got}"),
            }
        })
    }
}
