//! Deadlines, waivers and vacuous properties.

use std::ops::Range;

use kernel::id::NodeId;

use super::faults::HiddenEffects;
use super::history::{History, Moment, Time};
use super::{Abstention, Evidence, Outcome, Verdict};

/// A source of obligations.
#[derive(Clone, Copy)]
pub struct Source {
    /// The node that must be up for time to be calm.
    node: Option<NodeId>,
    /// The moment of the source's own trigger.
    pub since: Moment,
    /// The moment at which the source fails.
    pub until: Moment,
}

impl Source {
    pub const fn none(since: Moment) -> Source {
        Source { node: None, since, until: Moment::NEVER }
    }

    pub fn correct(history: &History, node: NodeId, since: Moment) -> Source {
        Source { node: Some(node), since, until: history.faults.faulty_from(node, since) }
    }

    pub fn volatile(history: &History, node: NodeId, since: Moment) -> Source {
        let source = Source::correct(history, node, since);
        Source { until: source.until.min(history.faults.next_stop(node, since)), ..source }
    }

    /// Returns a source that fails only by acting Byzantine, and may be down.
    pub fn uniform(history: &History, node: NodeId, since: Moment) -> Source {
        Source { node: None, since, until: history.faults.byzantine_from(node).max(since) }
    }
}

/// A trigger and its obligations.
pub struct Trigger {
    /// The sources in the order in which they take each other's place.
    sources: Vec<Source>,
    /// Each owner, and the moment at which it obtains its result.
    owners: Vec<(NodeId, Moment)>,
    /// Whether the result only leads to another trigger, so that it shows nothing by itself.
    pub is_preliminary: bool,
}

impl Trigger {
    pub fn single(source: Source, owner: NodeId, met: Moment) -> Trigger {
        Trigger { sources: vec![source], owners: vec![(owner, met)], is_preliminary: false }
    }

    /// Returns the triggers that oblige every correct node to obtain one result. A source joins the
    /// previous trigger if that still has a source.
    pub fn for_correct_nodes(
        history: &History,
        sources: impl IntoIterator<Item = Source>,
        met: impl Fn(NodeId) -> Moment,
    ) -> Vec<Trigger> {
        let mut triggers: Vec<Trigger> = Vec::new();
        for source in sources {
            match triggers.last_mut() {
                Some(last) if source.since < last.loses_source() => last.sources.push(source),
                _ => triggers.push(Trigger {
                    sources: vec![source],
                    owners: history.correct_nodes(source.since).map(|it| (it, met(it))).collect(),
                    is_preliminary: false,
                }),
            }
        }
        triggers
    }

    /// Keeps the obligations of the owners that `is_kept` selects.
    pub fn restricted(mut self, is_kept: impl Fn(NodeId) -> bool) -> Trigger {
        self.owners.retain(|it| is_kept(it.0));
        self
    }

    pub fn since(&self) -> Moment {
        self.sources[0].since
    }

    fn loses_source(&self) -> Moment {
        self.sources.iter().map(|it| it.until).fold(self.sources[0].since, Moment::max)
    }
}

/// A condition that must eventually stay true.
pub struct Condition {
    pub owner: NodeId,
    pub source: Source,
    /// The periods in which the condition is false.
    pub false_during: Vec<Range<Time>>,
}

/// The time limit of a liveness property in one history.
pub struct Deadlines<'a> {
    pub history: &'a History,
    pub within: Time,
    /// Whether the limit counts only calm time.
    pub is_extended: bool,
    pub hidden: HiddenEffects,
    /// The nodes whose obligations count.
    pub listed: &'a [NodeId],
}

impl Deadlines<'_> {
    /// Returns the periods that follow a calm period longer than the limit, without their starts.
    pub fn overdue(&self, owner: NodeId, source: &Source) -> Vec<Range<Time>> {
        if !self.is_extended {
            return Vec::from_iter(std::iter::once(self.within..Time::MAX));
        }
        let nodes = Vec::from_iter(source.node.into_iter().chain([owner]));
        let calm = self.history.faults.calm_periods(source.since.at, &nodes, self.hidden);
        let periods = calm.into_iter().map(|it| it.start.saturating_add(self.within)..it.end);
        periods.filter(|it| it.start < it.end).collect()
    }

    /// Returns whether an obligation that stays open until `closed` is violated.
    pub fn is_missed(&self, owner: NodeId, sources: &[Source], closed: Moment) -> bool {
        let mut takes_over = sources[0].since;
        sources.iter().any(|source| {
            let end = closed.min(source.until);
            let is_ever_the_source = takes_over < end;
            takes_over = takes_over.max(source.until);
            let end = end.at.min(self.history.horizon);
            is_ever_the_source && self.overdue(owner, source).iter().any(|it| it.start < end)
        })
    }

    /// Decides the obligations of the triggers up to `stop.at`. `results` are the outputs that let
    /// a property pass if it does not apply.
    pub fn check(&self, triggers: &[Trigger], results: &[(NodeId, Moment)]) -> Evidence {
        let history = self.history;
        let mut violations = Vec::new();
        let (mut is_triggered, mut is_completed, mut is_open) = (false, false, false);
        let mut are_all_waived = true;
        let mut has_waiver = false;
        for trigger in triggers.iter().filter(|it| it.sources[0].since.at <= history.stop) {
            let since = trigger.sources[0].since;
            let (mut last_closed, mut is_met, mut is_missed) = (since, false, false);
            let owners =
                Vec::from_iter(trigger.owners.iter().filter(|it| self.listed.contains(&it.0)));
            if owners.is_empty() {
                continue;
            }
            for &(owner, met) in owners {
                let met = met.max(since);
                let waived = history.faults.faulty_from(owner, since).min(trigger.loses_source());
                let closed = met.min(waived);
                if self.is_missed(owner, &trigger.sources, closed) {
                    violations.push(vec![owner]);
                    is_missed = true;
                    if closed.at <= history.stop {
                        last_closed = last_closed.max(closed);
                    }
                } else if closed == Moment::NEVER || closed.at > history.horizon {
                    is_open = true;
                } else {
                    is_met |= met < waived;
                    has_waiver |= waived <= met;
                    last_closed = last_closed.max(closed);
                }
            }
            is_triggered = true;
            is_completed |=
                is_met && !trigger.is_preliminary && last_closed < trigger.loses_source();
            are_all_waived &= !is_missed;
        }
        let has_survivor = |at: Time| {
            let moment = Moment::before(at.min(Time::MAX - 2) + 1);
            history.correct_nodes(moment).next().is_some()
        };
        let otherwise = if is_open {
            Verdict::abstain(Abstention::OpenAtHorizon, &Outcome::ALL)
        } else if has_waiver && !has_survivor(history.stop) {
            Outcome::Inconclusive.into()
        } else if is_completed && !has_survivor(history.horizon) && has_waiver {
            let possible = [Outcome::Holds, Outcome::Inconclusive];
            Verdict::abstain(Abstention::LengthOfContinuation, &possible)
        } else if is_completed {
            Outcome::Holds.into()
        } else if is_triggered && are_all_waived {
            self.without_obligations(results)
        } else {
            Outcome::Inconclusive.into()
        };
        Evidence { violations, otherwise }
    }

    /// Returns the verdict of a property whose triggers were all closed by waivers.
    pub fn without_obligations(&self, results: &[(NodeId, Moment)]) -> Verdict {
        let History { stop, horizon, faults, .. } = self.history;
        let has_result = |obtained_by: Time, correct_until: Time| {
            results.iter().any(|&(node, moment)| {
                let faulty = faults.faulty_from(node, moment);
                let stays_correct = faulty == Moment::NEVER || faulty.at > correct_until;
                moment.at <= obtained_by && moment < faulty && stays_correct
            })
        };
        match (has_result(*stop, *horizon), has_result(*horizon, *stop)) {
            (true, _) => Outcome::DoesNotApply.into(),
            (false, false) => Outcome::Inconclusive.into(),
            (false, true) => Verdict::abstain(
                Abstention::LengthOfContinuation,
                &[Outcome::DoesNotApply, Outcome::Inconclusive],
            ),
        }
    }

    /// Returns whether the run shows that a property stays true after the trigger `since`.
    pub fn has_lasted(&self, since: Moment) -> bool {
        let History { stop, idle_since, ref faults, .. } = *self.history;
        let correct = Vec::from_iter(self.history.correct_nodes(Moment::before(stop)));
        let calm = faults.calm_periods(since.at, &correct, self.hidden);
        idle_since <= stop
            || calm.iter().any(|it| it.start.saturating_add(self.within) < stop && stop < it.end)
    }

    /// Decides a property that must eventually stay true.
    pub fn check_conditions(&self, conditions: &[Condition]) -> Evidence {
        let History { stop, horizon, ref faults, .. } = *self.history;
        let mut violations = Vec::new();
        let (mut is_met, mut is_early, mut may_fail_later) = (false, false, false);
        for Condition { owner, source, false_during } in conditions {
            let waived = faults.faulty_from(*owner, source.since).min(source.until).at;
            let overdue = self.overdue(*owner, source);
            let violates = |wrong: &Range<Time>, end: Time| {
                overdue.iter().any(|it| {
                    it.start < wrong.end && it.start.max(wrong.start) < it.end.min(waived).min(end)
                })
            };
            if source.since.at > stop || !self.listed.contains(owner) {
                continue;
            }
            // The continuation decides a condition that is false at `stop.at`.
            if false_during.iter().any(|it| it.start <= stop && violates(it, horizon)) {
                violations.push(vec![*owner]);
            } else if waived <= stop {
                continue;
            } else if self.has_lasted(source.since) {
                is_met = true;
            } else {
                is_early = true;
                may_fail_later |= false_during.iter().any(|it| violates(it, horizon));
            }
        }
        let otherwise = if may_fail_later {
            let possible = [Outcome::Violated, Outcome::Inconclusive];
            Verdict::abstain(Abstention::LengthOfContinuation, &possible)
        } else if is_met && !is_early {
            Outcome::Holds.into()
        } else {
            Outcome::Inconclusive.into()
        };
        Evidence { violations, otherwise }
    }
}
