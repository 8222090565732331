//! The deadlines and waivers of `docs/verdicts.md`, which decide every liveness property.
//!
//! `tests/suite/verdicts` derives the same rule from a scenario and its trace. A mutated history
//! has neither, so this module reads the faults from the observations.

use kernel::id::NodeId;
use kernel::time::SimTime;
use run::EncodedObservation;

use super::history::{END, Fault, History, Point, Verdict, all};

const NEVER: SimTime = SimTime::from_nanos(u64::MAX);

/// The party that must obtain a result.
#[derive(Clone, Copy)]
enum Owner {
    Node(NodeId),
    /// The whole system. Holds the node that reported the trigger.
    System(NodeId),
}

/// A node on which an obligation depends.
#[derive(Clone, Copy)]
pub enum Source {
    /// The obligation is waived when the node stops being correct.
    Correct(NodeId),
    /// The obligation is also waived when the node crashes temporarily.
    Volatile(NodeId),
}

/// One obligation, from its trigger to its result.
#[derive(Clone, Copy)]
pub struct Obligation {
    trigger: Point,
    owner: Owner,
    source: Option<Source>,
    /// The index from which the obligation survives a failure of its source.
    source_until: usize,
    /// The result or the withdrawal, whichever is first.
    closed: Option<Point>,
}

impl Obligation {
    pub const fn of(owner: NodeId, trigger: Point) -> Obligation {
        let owner = Owner::Node(owner);
        Obligation { trigger, owner, source: None, source_until: END, closed: None }
    }

    /// Returns the volatile obligation of a node to answer its own request.
    pub const fn of_request(request: Point) -> Obligation {
        Obligation::of(request.node, request).with_source(Source::Volatile(request.node))
    }

    /// Returns an obligation that is waived only if `reporter` is Byzantine.
    pub const fn of_system(reporter: NodeId, trigger: Point) -> Obligation {
        Obligation { owner: Owner::System(reporter), ..Obligation::of(reporter, trigger) }
    }

    pub const fn with_source(self, source: Source) -> Obligation {
        Obligation { source: Some(source), ..self }
    }

    /// Makes the obligation independent of its source from `point` on.
    pub fn acknowledged_at(self, point: Option<Point>) -> Obligation {
        Obligation { source_until: point.map_or(END, |it| it.index), ..self }
    }

    /// Sets the result, which may precede the trigger.
    pub fn met_at(self, result: Option<Point>) -> Obligation {
        Obligation { closed: self.closed.into_iter().chain(result).min(), ..self }
    }

    /// Sets the point from which no result is required. Like a result, it can come too late.
    pub fn withdrawn_at(self, withdrawal: Option<Point>) -> Obligation {
        self.met_at(withdrawal)
    }
}

impl History<'_> {
    /// Returns the most severe verdict on some obligations.
    pub fn eventually(&self, obligations: impl IntoIterator<Item = Obligation>) -> Verdict {
        all(obligations, |obligation| {
            let Obligation { trigger, owner, source, closed, .. } = obligation;
            let waiver = self.first_where(trigger, |index| self.is_waived(&obligation, index));
            let mut needed = Vec::new();
            if let Owner::Node(node) = owner {
                needed.push(node);
            }
            // A volatile source is never down while the obligation depends on it.
            if let Some(Source::Correct(node)) = source {
                needed.push(node);
            }
            let deadline = self.deadline(trigger.at, &needed);
            self.verdict(deadline, closed.into_iter().chain(waiver).min())
        })
    }

    /// Decides a condition that must eventually stay true after the latest of `triggers`.
    /// `condition` examines the observations before an index, and returns `None` if there is
    /// nothing to check.
    pub fn eventually_always(
        &self,
        triggers: &[Point],
        condition: impl Fn(usize) -> Option<bool>,
    ) -> Verdict {
        let trigger = |index| triggers.iter().filter(|it| it.index <= index).max();
        let while_false = all(0..self.len(), |index| match trigger(index) {
            Some(trigger) if condition(index + 1) == Some(false) => {
                let since = trigger.at.max(self.calm_since(self.point(index).at, &[]));
                let next = (index + 1 < self.len()).then(|| self.point(index + 1));
                self.verdict(self.deadline(since, &[]), next)
            }
            _ => Verdict::Holds,
        });
        let mut correct = self.nodes();
        correct.retain(|node| self.is_correct(*node, END));
        let is_too_short = trigger(END).is_some_and(|trigger| {
            let since = trigger.at.max(self.calm_since(self.end.at, &correct));
            let is_at_rest = self.end.idle_since.is_some()
                || (self.end.inactive_since.is_some() && since <= self.end.at);
            !is_at_rest && !self.covers(since.after(self.within))
        });
        if is_too_short && condition(END).is_some() {
            while_false.max(Verdict::Pending)
        } else {
            while_false
        }
    }

    /// Checks `quiescent`: the system becomes idle by the deadline that follows the last request or
    /// fault.
    pub fn check_quiescence(&self) -> Verdict {
        let since = self.last_input().map_or(SimTime::ZERO, |it| it.at);
        let idle = self.end.idle_since.map(|at| Point { index: END, at, node: NodeId(0) });
        // A history does not show whether the system was idle at an earlier deadline.
        let inputs = Vec::from_iter([SimTime::ZERO].into_iter().chain(self.input_times()));
        let is_unknown = inputs.windows(2).any(|pair| pair[1] > self.deadline(pair[0], &[]));
        match self.verdict(self.deadline(since, &[]), idle) {
            Verdict::Holds if is_unknown => Verdict::Pending,
            verdict => verdict,
        }
    }

    /// Returns whether the faults before `index` waive an obligation.
    fn is_waived(&self, obligation: &Obligation, index: usize) -> bool {
        let has_owner_failed = match obligation.owner {
            Owner::Node(node) => !self.is_correct(node, index),
            Owner::System(reporter) => self.is_byzantine(reporter, index),
        };
        let index = index.min(obligation.source_until);
        has_owner_failed
            || obligation.source.is_some_and(|source| match source {
                Source::Correct(node) => !self.is_correct(node, index),
                Source::Volatile(node) => {
                    let trigger = Point { node, ..obligation.trigger };
                    !self.is_correct(node, index) || !self.same_incarnation(trigger, index)
                }
            })
    }

    /// Returns the verdict on an obligation that is open until `closed`.
    fn verdict(&self, deadline: SimTime, closed: Option<Point>) -> Verdict {
        match closed {
            Some(closed) if closed.at <= deadline => Verdict::Holds,
            None if self.end.idle_since.is_none() && !self.covers(deadline) => Verdict::Pending,
            _ => Verdict::Violated,
        }
    }

    /// Returns the end of the first calm period of length `within` from `since` on.
    fn deadline(&self, since: SimTime, needed: &[NodeId]) -> SimTime {
        let periods = self.periods_not_calm(needed);
        let is_calm = |from: &SimTime| {
            periods.iter().all(|(start, end)| end <= from || *start > from.after(self.within))
        };
        let starts = periods.iter().map(|(_, end)| since.max(*end)).chain([since]);
        starts.filter(is_calm).fold(NEVER, SimTime::min).after(self.within)
    }

    /// Returns the last end of the periods that are not calm, and have started by `time`.
    fn calm_since(&self, time: SimTime, needed: &[NodeId]) -> SimTime {
        let started = self.periods_not_calm(needed).into_iter().filter(|it| it.0 <= time);
        started.map(|(_, end)| end).fold(SimTime::ZERO, SimTime::max)
    }

    /// Returns the start and the end of each temporary fault, each join, and each downtime of the
    /// `needed` nodes.
    fn periods_not_calm(&self, needed: &[NodeId]) -> Vec<(SimTime, SimTime)> {
        let mut periods = Vec::new();
        for &(index, recorded) in &self.faults {
            let start = recorded.moment.at;
            match recorded.observation {
                EncodedObservation::Disrupted(until, _) => periods.push((start, until)),
                EncodedObservation::Recovered(node) if self.is_absent(node, index) => {
                    periods.push((start, start));
                }
                EncodedObservation::Crashed(node, _) if needed.contains(&node) => {
                    let restart = self.next_fault(Fault::Recovery, node, index);
                    periods.push((start, restart.map_or(NEVER, |it| it.at)));
                }
                _ => (),
            }
        }
        periods
    }
}
