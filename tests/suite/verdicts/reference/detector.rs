//! Failure detectors (Chandra and Toueg 1996).

use std::ops::Range;

use detectors::DetectorEvent;
use kernel::id::NodeId;

use super::history::{History, Moment, NEVER, Time};
use super::obligations::{Condition, Deadlines, Source};
use super::{Evidence, Outcome, earliest};
use crate::verdicts::assertion::Claim;

pub fn check(claim: &Claim, deadlines: &Deadlines<'_>) -> Evidence {
    let history = deadlines.history;
    let faults = &history.faults;
    let mut conditions = Vec::new();
    match *claim {
        Claim::Always("strong_accuracy") => {
            let covered = history.outputs.iter().filter(|it| history.covers(it.node, it.moment));
            let evidence = Evidence::of_outputs(covered.filter_map(|it| match it.value() {
                DetectorEvent::Suspect(node) => {
                    let is_byzantine = faults.is_byzantine(node, it.moment);
                    let is_excused = faults.has_stopped(node, it.moment)
                        && !is_trusted_again(history, it.node, node, it.moment);
                    Some((it.node, is_excused || is_byzantine))
                }
                DetectorEvent::Restore(_) => None,
            }));
            return Evidence { otherwise: Outcome::Holds.into(), ..evidence };
        }
        Claim::Eventually("strong_completeness", _) => {
            for &(crashed, moment) in &faults.permanent_crashes {
                for owner in history.correct_nodes(moment) {
                    let false_during = complement(&suspicions(history, owner, crashed));
                    conditions.push(Condition {
                        owner,
                        source: Source::none(moment),
                        false_during,
                    });
                }
            }
        }
        Claim::Eventually("eventual_strong_accuracy", _) => {
            for &owner in &history.nodes {
                for &other in history.nodes.iter().filter(|it| **it != owner) {
                    // A node that joins is correct from then on.
                    let joins = faults.joins(owner).chain(faults.joins(other));
                    conditions.extend(joins.chain([Moment::START]).map(|since| Condition {
                        owner,
                        source: Source::correct(history, other, since),
                        false_during: suspicions(history, owner, other),
                    }));
                }
            }
        }
        _ => panic!("the reference does not support {claim:?}"),
    }
    deadlines.check_conditions(&conditions)
}

/// Returns whether `owner` has restored `node` before `now`, and `node` has been up ever since.
fn is_trusted_again(history: &History, owner: NodeId, node: NodeId, now: Moment) -> bool {
    history.all_outputs.iter().any(|it| {
        it.node == owner
            && it.moment < now
            && it.value::<DetectorEvent>() == DetectorEvent::Restore(node)
            && !history.faults.is_down(node, it.moment)
            && history.faults.joined(node, it.moment) == it.moment
            && history.faults.next_stop(node, it.moment) > now
    })
}

/// Returns the periods in which `owner` suspects `node`, ordered by their starts.
fn suspicions(history: &History, owner: NodeId, node: NodeId) -> Vec<Range<Time>> {
    let moments = |event: DetectorEvent| {
        let own = history.all_outputs.iter().filter(|it| it.node == owner);
        Vec::from_iter(own.filter(|it| it.value::<DetectorEvent>() == event).map(|it| it.moment))
    };
    let restores = moments(DetectorEvent::Restore(node));
    let period = |start: Moment| {
        let restored = earliest(restores.iter().copied().filter(|it| *it > start));
        start.at..restored.min(history.faults.next_stop(owner, start)).at
    };
    moments(DetectorEvent::Suspect(node)).into_iter().map(period).collect()
}

fn complement(periods: &[Range<Time>]) -> Vec<Range<Time>> {
    let mut gaps = Vec::new();
    let mut start = 0;
    for period in periods {
        if start <= period.start {
            gaps.push(start..period.start);
        }
        start = start.max(period.end);
    }
    gaps.push(start..NEVER);
    gaps
}
