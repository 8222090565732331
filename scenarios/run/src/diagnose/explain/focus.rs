//! Locates a failure among the steps of its run, and labels those steps.

use std::collections::BTreeMap;

use kernel::property::{Violation, Wait};
use kernel::time::{Moment, SimDuration, SimTime};

use super::Explainer;
use super::keys::Keys;
use super::select::{FailureKind, Focus};
use crate::explanation::millis;
use crate::steps::Steps;

/// The labels of the steps. A step with two roles has both labels.
#[derive(Default)]
struct Labels(BTreeMap<usize, String>);

impl Labels {
    fn add(&mut self, step: Option<usize>, label: &str) -> Option<usize> {
        let text = self.0.entry(step?).or_default();
        if !text.is_empty() {
            text.push_str("; ");
        }
        text.push_str(label);
        step
    }
}

impl Explainer<'_> {
    /// Returns the last event that the steps must include, unless the failure has no particular
    /// event.
    pub(super) fn last_event(&self) -> Option<u64> {
        let events = self.extent.events;
        let Some(result) = self.result() else { return Some(events) };
        match &result.violation {
            Some(Violation { wait: Some(wait), .. }) => {
                Some(wait.met.filter(|it| it.event > 0).map_or(events, |it| it.event))
            }
            Some(violation) => Some(violation.since.event),
            None => result.slowest.map(|(_, end)| end.event),
        }
    }

    /// Returns the focus of the failure, unless the trace lacks its events.
    pub(super) fn focus<'a>(&'a self, steps: &Steps<'a>) -> Option<Focus<'a>> {
        let mut labels = Labels::default();
        let violation = self.result().and_then(|it| it.violation.as_ref());
        let last_event = self.last_event()?;
        let last = steps.step_of(last_event);
        let kind = match (self.result(), violation) {
            (None, _) => FailureKind::Safety(labels.add(last, "the failure")?, last_event),
            (_, Some(Violation { wait: Some(wait), .. })) => {
                self.label_wait(steps, wait, &mut labels)?
            }
            (_, Some(violation)) => {
                let conflict = violation.conflicts_with.and_then(|it| steps.step_of(it.event));
                if conflict != last {
                    labels.add(conflict, "the violation conflicts with this");
                }
                FailureKind::Safety(labels.add(last, "the violation")?, last_event)
            }
            (Some(result), None) => label_sample(steps, result.slowest?, &mut labels)?,
        };
        let is_from_start = match self.result().and_then(|it| it.slowest) {
            Some((start, _)) => start == SimTime::ZERO,
            None => self.wait().is_some_and(|it| it.start.event == 0 && it.lapse.is_none()),
        };
        let marked = Vec::from_iter(labels.0.keys().copied());
        let keys = violation.map(|violation| Keys::new(steps, violation, &marked));
        Some(Focus {
            keys: keys.unwrap_or_default(),
            kind,
            labels: labels.0,
            is_from_start,
            nodes: violation.map_or(&[], |it| &it.nodes),
            subjects: violation.map_or(&[], |it| &it.subjects),
            late: None,
            listed_until: self.run.interleaving.last_event.unwrap_or(0),
            deadline: self.wait().and_then(|it| it.deadline).map(|it| it.at),
            active_until: self.active_until(steps.trace),
        })
    }

    fn label_wait(
        &self,
        steps: &Steps<'_>,
        wait: &Wait,
        labels: &mut Labels,
    ) -> Option<FailureKind> {
        let is_unrecorded = |it: &Moment| {
            steps.trace.get(it.event).is_none() && (1..=self.extent.events).contains(&it.event)
        };
        if [Some(wait.start), wait.met, wait.lapse].iter().flatten().any(is_unrecorded) {
            return None;
        }
        labels.add(steps.step_of(wait.start.event), "the wait starts here");
        let deadline = wait.deadline.map(|it| it.at);
        if let Some(lapse) = wait.lapse {
            let step = steps.step_of(lapse.event);
            if deadline.is_some_and(|it| it < lapse.at) && step.is_some() {
                let step = labels.add(step, "the violation, after the deadline")?;
                return Some(FailureKind::Safety(step, lapse.event));
            }
            labels.add(step, "the property stops holding here");
        }
        let (Some(met), Some(deadline)) = (wait.met, deadline) else {
            return Some(FailureKind::Never);
        };
        let label = format!("{} late", duration(met.at.since(deadline)));
        Some(match labels.add(steps.step_of(met.event), &label) {
            Some(step) => FailureKind::Late(step, met.event),
            None => FailureKind::Never,
        })
    }
}

/// Labels the end of the slowest sample of a metric, and the request with which it started.
fn label_sample(
    steps: &Steps<'_>,
    (start, end): (SimTime, Moment),
    labels: &mut Labels,
) -> Option<FailureKind> {
    let last = steps.step_of(end.event)?;
    let is_request = |step: &usize| steps.all[*step].at == start && steps.all[*step].is_request();
    let mut causes = std::iter::successors(Some(last), |it| steps.all[*it].cause);
    let requests = Vec::from_iter((0..=last).filter(is_request));
    let request = causes.find(is_request).or(match requests[..] {
        [only] => Some(only),
        _ => None,
    });
    labels.add(request, "the slowest sample starts here");
    let label = format!("the slowest sample ends after {}", duration(end.at.since(start)));
    Some(FailureKind::Late(labels.add(Some(last), &label)?, end.event))
}

/// Formats a duration in milliseconds, unless it is too short for that.
fn duration(duration: SimDuration) -> String {
    if duration < SimDuration::from_millis(1) {
        duration.rounded().to_string()
    } else {
        format!("{}ms", millis(SimTime::ZERO.after(duration)))
    }
}
