//! Failure detectors (Chandra and Toueg 1996).

use detectors::DetectorEvent::{self, Restore, Suspect};
use kernel::id::NodeId;
use kernel::property::PropertyInfo;
use kernel::time::SimTime;
use run::EncodedObservation;

use crate::reference::history::Verdict::*;
use crate::reference::history::*;

/// An interval during which the node `from.node` suspects the node `suspect`.
struct Suspicion {
    suspect: NodeId,
    from: Point,
    /// The point at which the suspicion was revoked or lost in a crash.
    until: Option<Point>,
}

pub fn check(h: &History, info: &PropertyInfo) -> Option<Verdict> {
    let indications = h.indications::<DetectorEvent>();
    let suspicions = select(&indications, |indication| match indication {
        Suspect(node) => Some(*node),
        Restore(_) => None,
    });
    let suspicions: Vec<Suspicion> = suspicions
        .iter()
        .map(|s| {
            let restore = first_point(&indications, |e| {
                e.index > s.index && e.node == s.node && e.value == Restore(s.value)
            });
            let until = restore
                .into_iter()
                .chain(h.next_fault(EncodedObservation::Crashed, s.node, s.index))
                .min();
            Suspicion { suspect: s.value, from: s.point, until }
        })
        .collect();
    Some(match info.name {
        "strong_accuracy" => always(&suspicions, |s| {
            let node = s.suspect;
            let index = s.from.index;
            h.has_crashed(node, index) || h.is_absent(node, index) || h.is_byzantine(node, index)
        }),
        "strong_completeness" => all(h.nodes(), |crashed| {
            let crash = h.last_fault(EncodedObservation::Crashed, crashed, END);
            let Some(crash) = crash else {
                return Holds;
            };
            if !h.is_down(crashed, END) || h.is_absent(crashed, END) {
                return Holds;
            }
            all(
                h.nodes().into_iter().filter(|node| h.is_correct_since(*node, crash.index)),
                |node| {
                    let permanent = suspicions
                        .iter()
                        .find(|s| s.from.node == node && s.suspect == crashed && s.until.is_none());
                    h.eventually(h.since_recovery(node, crash.at), permanent.map(|s| s.from))
                },
            )
        }),
        "eventual_strong_accuracy" => all(&suspicions, |s| check_eventual_accuracy(h, s)),
        _ => return None,
    })
}

fn check_eventual_accuracy(h: &History, s: &Suspicion) -> Verdict {
    if !h.is_correct(s.from.node, END) || !h.is_correct(s.suspect, END) {
        return Holds;
    }
    // The suspicion is justified as long as the suspect is down.
    let recovery = h.last_fault(
        EncodedObservation::Recovered,
        s.suspect,
        s.until.map_or(END, |until| until.index),
    );
    if s.until.is_some_and(|until| h.is_down(s.suspect, until.index)) {
        return Holds;
    }
    let false_from = recovery.map_or(s.from, |recovery| recovery.max(s.from));
    let repairs = h
        .disruptions()
        .into_iter()
        .filter(|(start, _)| *start <= false_from.at)
        .map(|(_, end)| end);
    let stable_since =
        repairs.chain(recovery.map(|recovery| recovery.at)).max().unwrap_or(SimTime::ZERO);
    h.eventually(stable_since, s.until)
}
