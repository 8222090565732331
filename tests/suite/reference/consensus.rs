//! Consensus and non-blocking atomic commit (Cachin, Guerraoui and Rodrigues, chapter 5 and section 6.6).

use abstractions::atomic_commit::TransactionOutcome;
use abstractions::consensus::{Decide, Propose};
use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::PropertyInfo;

use super::history::{Verdict::*, *};

pub fn check<V: Payload>(h: &History, about: &PropertyInfo) -> Option<Verdict> {
    let (proposals, decisions) = (h.requests::<Propose<V>>(), h.indications::<Decide<V>>());
    Some(match about.name {
        "termination" => {
            let lasting = points(&proposals, |p| {
                h.is_correct(p.node, END) && h.same_incarnation(p.point, END)
            });
            all(&lasting, |p| {
                all(h.nodes(), |node| {
                    decides(h, node, *p, &points(&decisions, |_| true))
                })
            })
        }
        "validity" => always(&decisions, |d| {
            before(&proposals, d.index)
                .iter()
                .any(|p| p.value.0 == d.value.0)
        }),
        "integrity" => always(&decisions, |d| {
            let mut earlier = before(&decisions, d.index)
                .iter()
                .filter(|e| e.node == d.node);
            earlier.all(|e| {
                h.is_recovering(d.point)
                    && e.value == d.value
                    && !h.same_incarnation(e.point, d.index)
            })
        }),
        "agreement" | "uniform_agreement" => {
            always(&decisions, |d| {
                let mut conflicts = before(&decisions, d.index)
                    .iter()
                    .filter(|e| e.node != d.node && e.value != d.value);
                // The set of correct nodes changes only at faults, so no other prefixes need to be checked.
                let prefixes = h
                    .faults
                    .iter()
                    .map(|(index, _)| index + 1)
                    .filter(|index| *index > d.index)
                    .chain([d.index]);
                let counts = |node, index| match about.name {
                    "agreement" => h.is_correct(node, index),
                    _ => !h.is_byzantine(node, index),
                };
                !conflicts.any(|e| {
                    prefixes
                        .clone()
                        .any(|index| counts(d.node, index) && counts(e.node, index))
                })
            })
        }
        _ => return None,
    })
}

pub fn check_commit(h: &History, about: &PropertyInfo) -> Option<Verdict> {
    let (proposals, decisions) = (
        h.requests::<Propose<TransactionOutcome>>(),
        h.indications::<Decide<TransactionOutcome>>(),
    );
    // Only the first proposal of a node counts.
    let vote = |node, index| before(&proposals, index).iter().find(|p| p.node == node);
    let has_voted = |node, outcome, index| vote(node, index).is_some_and(|p| p.value.0 == outcome);
    let decided = |outcome| points(&decisions, |d| d.value.0 == outcome);
    Some(match about.name {
        "termination" => {
            let correct = h
                .nodes()
                .into_iter()
                .filter(|node| h.is_correct(*node, END));
            let votes: Option<Vec<Point>> =
                correct.map(|node| Some(vote(node, END)?.point)).collect();
            match votes.and_then(|votes| votes.into_iter().max()) {
                Some(last) => all(h.nodes(), |node| {
                    decides(h, node, last, &points(&decisions, |_| true))
                }),
                None => Holds,
            }
        }
        "abort_validity" => always(decided(TransactionOutcome::Abort), |d| {
            h.nodes().into_iter().any(|node| {
                has_voted(node, TransactionOutcome::Abort, d.index)
                    || h.was_down(node, d.index)
                    || !h.is_correct(node, d.index)
            })
        }),
        "commit_validity" => always(decided(TransactionOutcome::Commit), |d| {
            h.nodes()
                .into_iter()
                .all(|node| has_voted(node, TransactionOutcome::Commit, d.index))
        }),
        _ => return check::<TransactionOutcome>(h, about),
    })
}

fn decides(h: &History, node: NodeId, since: Point, decisions: &[Point]) -> Verdict {
    match h.is_correct_since(node, since.index) {
        true => h.eventually(since.at, decisions.iter().find(|d| d.node == node).copied()),
        false => Holds,
    }
}
