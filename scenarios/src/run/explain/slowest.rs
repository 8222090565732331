//! Explains why a duration exceeded its bound by describing the slowest sample. If the duration is that of the whole
//! run, the explanation describes the run's last event.

use std::collections::BTreeSet;

use engine::trace::{TraceEvent, TraceEventKind, causes};
use kernel::time::SimTime;

use super::super::assertions::ExplanationStep;
use super::{CausalHistory, TraceIndex};

impl TraceIndex<'_> {
    /// Explains a sample that started at time `since` and ended with event `end`: its causal history and its longest
    /// wait.
    ///
    /// `is_whole_run` specifies whether the sample is the whole run.
    pub(super) fn explain_slowest(
        &self,
        since: SimTime,
        end: u64,
        is_whole_run: bool,
    ) -> Vec<ExplanationStep> {
        let events = &self.trace.events;
        let known = &events[..events.partition_point(|it| it.id <= end)];
        // Skip timer cancellations, which are side effects of other events.
        let is_significant = |it: &TraceEvent| !matches!(it.kind, TraceEventKind::Disarm(_));
        let Some(index) = known.iter().rposition(is_significant) else {
            return vec![];
        };
        let last = &events[index];
        let end = last.id;
        let chain = causes::causal_chain(self.trace, end);
        let steps = chain.windows(2).filter(|step| step[1].at > since);
        let wait = |step: &&[&TraceEvent]| step[1].at.since(step[0].at.max(since));
        let longest = steps
            .rev()
            .max_by_key(wait)
            .map(|step| (wait(&step), step[1]));
        let history = CausalHistory::new(self, chain, BTreeSet::from([last.node]), end);
        let wait_phrase = longest.and_then(|(longest, step)| {
            let step = history.describe_event(step).pop()?.text;
            let (_, step) = step.split_once("  ")?;
            Some(format!(
                ", including a wait of {} until {step}",
                longest.rounded()
            ))
        });
        let mut explanation = history.explain(&[], &[], None);
        // With gossip, the causal chain of a delivery may not contain the original request.
        if let Some(request) = self.originating_request(since, index)
            && explanation.iter().all(|reason| reason.event != request.id)
        {
            let request_history = CausalHistory::new(self, vec![request], BTreeSet::new(), end);
            let later = explanation
                .iter()
                .position(|reason| reason.event > request.id);
            let index = later.unwrap_or(explanation.len());
            explanation.splice(index..index, request_history.describe_event(request));
        }
        let prefix = match is_whole_run {
            true => "this was the last event: the run took",
            false => "this was the slowest sample: it took",
        };
        explanation.push(ExplanationStep {
            event: end,
            text: format!(
                "{prefix} {}{}",
                last.at.since(since).rounded(),
                wait_phrase.unwrap_or_default()
            ),
            cause: None,
            span: None,
        });
        explanation
    }

    /// Returns the request that was issued at `since` and led to the event at `index`, unless that is ambiguous.
    fn originating_request(&self, since: SimTime, index: usize) -> Option<&TraceEvent> {
        let requests = || {
            let all = self.trace.events.iter();
            all.filter(|it| it.at == since && matches!(it.kind, TraceEventKind::Request(_)))
        };
        requests()
            .find(|request| request.id == self.roots[index])
            .or_else(|| requests().next().filter(|_| requests().count() == 1))
    }
}
