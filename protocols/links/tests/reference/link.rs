//! Point-to-point links (Cachin, Guerraoui and Rodrigues, 2.4).

use kernel::id::NodeId;
use kernel::port::{Arrival, Group, Transmit};
use kernel::property::PropertyInfo;
use kernel::text::Text;
use run::EncodedObservation;

use crate::reference::history::Verdict::*;
use crate::reference::history::*;

/// The number of sends that approximates "infinitely often" in `fair_loss`.
const FAIR_LOSS_SENDS: usize = 100;

#[derive(Clone, PartialEq)]
struct Message {
    from: NodeId,
    to: NodeId,
    payload: Text,
}

type Messages = [Event<Message>];

pub fn check(h: &History, info: &PropertyInfo) -> Option<Verdict> {
    let mut sends = Vec::new();
    let mut deliveries = Vec::new();
    for Event { point, value } in h.requests::<Transmit<Text>>() {
        for to in h.nodes() {
            let is_neighbor = h.overlay.neighbors(point.node).any(|node| node == to);
            let is_addressed = match value.to {
                Group::One(node) => to == node,
                Group::All => true,
                Group::Others => to != point.node,
                Group::Neighbors => is_neighbor,
                Group::NeighborsExcept(node) => is_neighbor && to != node,
            };
            if is_addressed {
                let value = Message { from: point.node, to, payload: value.msg.clone() };
                sends.push(Event { point, value });
            }
        }
    }
    for Event { point, value } in h.indications::<Arrival<Text>>() {
        let value = Message { from: value.from, to: point.node, payload: value.msg };
        deliveries.push(Event { point, value });
    }
    let copies = |events: &Messages, original: &Event<Message>| {
        points(events, |e| e.value == original.value)
    };
    let correct_sends = sends.iter().filter(|s| {
        h.is_correct_since(s.value.from, s.index) && h.is_correct_since(s.value.to, s.index)
    });
    let is_last = |s: &&Event<Message>| copies(&sends, s).last() == Some(&s.point);
    Some(match info.name {
        "fair_loss" => {
            let repairs = h.faults.iter().filter(|(_, recorded)| {
                matches!(
                    recorded.observation,
                    EncodedObservation::Healed | EncodedObservation::Recovered(_)
                )
            });
            let repair = repairs.map(|(index, _)| *index).max();
            let since_repair =
                |events, s| copies(events, s).into_iter().filter(|p| Some(p.index) > repair);
            all(correct_sends.filter(is_last), |s| {
                match since_repair(&sends, s).nth(FAIR_LOSS_SENDS - 1) {
                    Some(threshold_send) => {
                        h.eventually(threshold_send.at, since_repair(&deliveries, s).next())
                    }
                    None => Holds,
                }
            })
        }
        "finite_duplication" => all(sends.iter().filter(is_last), |s| {
            let deadline = h.deadline(s.at);
            if !h.is_correct(s.node, END) {
                Holds
            } else if copies(&deliveries, s).iter().any(|d| d.at > deadline) {
                Violated
            } else if h.end.idle_since.is_some() || h.covers(deadline) {
                Holds
            } else {
                Pending
            }
        }),
        "stubborn_delivery" => all(correct_sends.clone(), |s| {
            if correct_sends.clone().any(|other| other.value == s.value && other.index < s.index) {
                return Holds;
            }
            let mut times = copies(&deliveries, s);
            times.retain(|d| d.index > s.index);
            times.insert(0, s.point);
            let is_conclusive = times.len() > 2 && h.covers(h.deadline(s.at));
            all(0..times.len(), |k| match h.eventually(times[k].at, times.get(k + 1).copied()) {
                Pending if is_conclusive => Holds,
                verdict => verdict,
            })
        }),
        "reliable_delivery" => all(correct_sends, |s| {
            if info.number == "LPL1" && h.has_crashed(s.node, END) {
                return Holds;
            }
            let mut sent = copies(&sends, s);
            sent.retain(|p| {
                h.is_correct_since(s.value.from, p.index) && h.is_correct_since(s.value.to, p.index)
            });
            let delivered = h.without_replays(&copies(&deliveries, s));
            h.eventually(s.at, matching_response(s.point, &sent, &delivered))
        }),
        "no_duplication" => always(&deliveries, |d| {
            let copies_so_far = copies(events_before(&deliveries, d.index + 1), d);
            let counted =
                copies_so_far.iter().filter(|p| **p == copies_so_far[0] || !h.is_recovering(**p));
            h.is_byzantine(d.value.from, d.index)
                || counted.count() <= copies(events_before(&sends, d.index), d).len().max(1)
        }),
        "no_creation" | "authenticity" => always(&deliveries, |d| {
            let is_exempt = info.name == "authenticity" && h.is_byzantine(d.value.from, d.index);
            is_exempt || !copies(events_before(&sends, d.index), d).is_empty()
        }),
        "fifo_delivery" => check_fifo_delivery(h, &sends, &deliveries),
        _ => return None,
    })
}

fn check_fifo_delivery(h: &History, sends: &Messages, deliveries: &Messages) -> Verdict {
    // The indexes in `sends` of the messages delivered so far.
    let mut delivered: Vec<usize> = Vec::new();
    let checked = deliveries
        .iter()
        .filter(|d| !h.is_recovering(d.point) && !h.is_byzantine(d.value.from, d.index));
    always(checked, |d| {
        let Message { from, to, .. } = d.value;
        let channel =
            (0..sends.len()).filter(|s| (sends[*s].value.from, sends[*s].value.to) == (from, to));
        let (done, missing): (Vec<usize>, Vec<usize>) =
            channel.filter(|s| sends[*s].index < d.index).partition(|s| delivered.contains(s));
        let candidates: Vec<usize> =
            missing.iter().copied().filter(|s| sends[*s].value == d.value).collect();
        let may_skip = h.has_crashed(from, d.index) || h.has_crashed(to, d.index);
        let in_order = candidates
            .iter()
            .find(|s| done.iter().all(|other| other < s) && (may_skip || **s == missing[0]));
        delivered.extend(in_order);
        // Duplicates and messages that were never sent have no position in the order.
        candidates.is_empty() || in_order.is_some()
    })
}
