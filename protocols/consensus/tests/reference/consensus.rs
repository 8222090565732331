//! Consensus and non-blocking atomic commit (Cachin, Guerraoui and Rodrigues, chapter 5 and section
//! 6.6).

use consensus::atomic_commit::TransactionOutcome;
use consensus::{Decide, Propose};
use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::property::PropertyInfo;

use crate::reference::history::{Verdict::*, *};

pub fn check<V: Payload>(h: &History, info: &PropertyInfo) -> Option<Verdict> {
    let proposals = h.requests::<Propose<V>>();
    let decisions = h.indications::<Decide<V>>();
    Some(match info.name {
        "termination" => {
            let surviving_proposals = points(&proposals, |p| {
                h.is_correct(p.node, END) && h.same_incarnation(p.point, END)
            });
            all(&surviving_proposals, |p| {
                all(h.nodes(), |node| {
                    check_eventually_decides(h, node, *p, &points(&decisions, |_| true))
                })
            })
        }
        "validity" => always(&decisions, |d| {
            events_before(&proposals, d.index).iter().any(|p| p.value.0 == d.value.0)
        }),
        "integrity" => always(&decisions, |d| {
            let mut earlier =
                events_before(&decisions, d.index).iter().filter(|e| e.node == d.node);
            earlier.all(|e| {
                h.is_recovering(d.point)
                    && e.value == d.value
                    && !h.same_incarnation(e.point, d.index)
            })
        }),
        "agreement" | "uniform_agreement" => {
            always(&decisions, |d| {
                let mut conflicts = events_before(&decisions, d.index)
                    .iter()
                    .filter(|e| e.node != d.node && e.value != d.value);
                // The set of correct nodes changes only at faults, so no other prefixes need to be
                // checked.
                let prefixes = h
                    .faults
                    .iter()
                    .map(|(index, _)| index + 1)
                    .filter(|index| *index > d.index)
                    .chain([d.index]);
                let is_checked = |node, index| match info.name {
                    "agreement" => h.is_correct(node, index),
                    _ => !h.is_byzantine(node, index),
                };
                !conflicts.any(|e| {
                    prefixes
                        .clone()
                        .any(|index| is_checked(d.node, index) && is_checked(e.node, index))
                })
            })
        }
        _ => return None,
    })
}

pub fn check_commit(h: &History, info: &PropertyInfo) -> Option<Verdict> {
    let proposals = h.requests::<Propose<TransactionOutcome>>();
    let decisions = h.indications::<Decide<TransactionOutcome>>();
    // Only the first proposal of a node counts.
    let vote = |node, index| events_before(&proposals, index).iter().find(|p| p.node == node);
    let has_voted = |node, outcome, index| vote(node, index).is_some_and(|p| p.value.0 == outcome);
    let decisions_for = |outcome| points(&decisions, |d| d.value.0 == outcome);
    Some(match info.name {
        "termination" => {
            let correct = h.nodes().into_iter().filter(|node| h.is_correct(*node, END));
            let votes: Option<Vec<Point>> =
                correct.map(|node| Some(vote(node, END)?.point)).collect();
            match votes.and_then(|votes| votes.into_iter().max()) {
                Some(last) => all(h.nodes(), |node| {
                    check_eventually_decides(h, node, last, &points(&decisions, |_| true))
                }),
                None => Holds,
            }
        }
        "abort_validity" => always(decisions_for(TransactionOutcome::Abort), |d| {
            h.nodes().into_iter().any(|node| {
                has_voted(node, TransactionOutcome::Abort, d.index)
                    || h.was_down(node, d.index)
                    || !h.is_correct(node, d.index)
            })
        }),
        "commit_validity" => always(decisions_for(TransactionOutcome::Commit), |d| {
            h.nodes().into_iter().all(|node| has_voted(node, TransactionOutcome::Commit, d.index))
        }),
        _ => return check::<TransactionOutcome>(h, info),
    })
}

fn check_eventually_decides(
    h: &History,
    node: NodeId,
    since: Point,
    decisions: &[Point],
) -> Verdict {
    match h.is_correct_since(node, since.index) {
        true => h.eventually(since.at, decisions.iter().find(|d| d.node == node).copied()),
        false => Holds,
    }
}
