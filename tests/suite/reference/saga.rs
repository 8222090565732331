//! Sagas (Garcia-Molina and Salem 1987).

use abstractions::atomic_commit::TransactionOutcome;
use abstractions::saga::SagaEvent::{self, Begun, Compensated, Done, Ended, Refused};
use abstractions::saga::{SagaCluster, SagaId};
use sim_core::kernel::either::Either;
use sim_core::kernel::port::Ind;
use sim_core::kernel::property::PropertyInfo;

use super::history::{Verdict::*, *};

fn events(h: &History) -> Vec<Event<SagaEvent>> {
    select(
        &h.indications::<Ind<SagaCluster>>(),
        |(Either::Left(e) | Either::Right(e))| Some(*e),
    )
}

/// Returns whether each saga begins before any other event for that saga. Only a recovering coordinator may begin a
/// saga again, and only if the saga has not ended.
pub fn is_well_formed(h: &History) -> bool {
    let events = events(h);
    events.iter().all(|e| {
        let (Begun { saga, .. } | Done(saga) | Refused(saga) | Compensated(saga) | Ended(saga, _)) =
            e.value;
        let earlier = before(&events, e.index);
        let begin = earlier
            .iter()
            .find(|b| matches!(b.value, Begun { saga: id, .. } if id == saga));
        let has_ended = earlier
            .iter()
            .any(|end| matches!(end.value, Ended(id, _) if id == saga));
        match (e.value, begin) {
            (Begun { .. }, Some(begin)) => {
                h.is_recovering(e.point)
                    && (begin.node, begin.value) == (e.node, e.value)
                    && !has_ended
            }
            (Begun { .. }, None) => true,
            (_, begin) => begin.is_some(),
        }
    })
}

pub fn check(h: &History, about: &PropertyInfo) -> Option<Verdict> {
    let events = events(h);
    let has_reported = |node, progress: SagaEvent, index| {
        before(&events, index)
            .iter()
            .any(|e| e.node == node && e.value == progress)
    };
    // Whether the step of a saga at a service is done and not compensated.
    let in_effect = |saga: SagaId, node, index| {
        let last = before(&events, index)
            .iter()
            .rfind(|e| e.node == node && (e.value == Done(saga) || e.value == Compensated(saga)));
        last.is_some_and(|e| e.value == Done(saga))
    };
    let end = |saga| {
        events
            .iter()
            .find(|end| matches!(end.value, Ended(id, _) if id == saga))
    };
    Some(match about.name {
        "termination" => all(&events, |e| {
            let Begun { saga, .. } = e.value else {
                return Holds;
            };
            let end = end(saga).map(|end| end.point);
            let until = end.map_or(END, |end| end.index);
            match h.has_omitted(e.node, until) || h.is_byzantine(e.node, until) {
                true => Holds,
                false => h.eventually(e.at, end),
            }
        }),
        "all_or_nothing" => always(&events, |e| match e.value {
            Begun { saga, steps } => end(saga).is_none_or(|end| {
                let done = h
                    .nodes()
                    .into_iter()
                    .filter(|node| in_effect(saga, *node, end.index))
                    .count();
                match end.value {
                    Ended(_, TransactionOutcome::Commit) => done >= steps as usize,
                    _ => done == 0,
                }
            }),
            Ended(saga, _) => end(saga).is_some_and(|first| first.value == e.value),
            _ => true,
        }),
        "integrity" => always(&events, |e| {
            let is_new = h.is_recovering(e.point) || !has_reported(e.node, e.value, e.index);
            match e.value {
                Done(saga) => is_new && !has_reported(e.node, Compensated(saga), e.index),
                Compensated(saga) => is_new && has_reported(e.node, Done(saga), e.index),
                _ => true,
            }
        }),
        "isolation" => always(&events, |e| {
            let Compensated(saga) = e.value else {
                return true;
            };
            !before(&events, e.index).iter().any(|refusal| {
                matches!(refusal.value, Refused(other) if other != saga)
                    && refusal.node == e.node
                    && !h.is_recovering(refusal.point)
                    && in_effect(saga, e.node, refusal.index)
            })
        }),
        _ => return None,
    })
}
