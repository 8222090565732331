//! Multicast (Cachin, Guerraoui and Rodrigues, chapter 3 and section 6.1).

use std::collections::BTreeSet;

use kernel::id::NodeId;
use kernel::property::PropertyInfo;
use kernel::text::Text;
use multicast::{Deliver, Multicast};
use run::EncodedObservation;

use crate::reference::history::Verdict::*;
use crate::reference::history::*;

type Message = Deliver<Text>;

pub fn check(h: &History, info: &PropertyInfo) -> Option<Verdict> {
    check_deliveries(h, info, &h.requests(), &h.indications())
}

pub fn check_deliveries(
    h: &History,
    info: &PropertyInfo,
    requests: &[Event<Multicast<Text>>],
    deliveries: &[Event<Message>],
) -> Option<Verdict> {
    let multicasts = requests.iter().map(|Event { point, value }| Event {
        point: *point,
        value: Deliver { origin: point.node, payload: value.0.clone() },
    });
    let multicasts = &multicasts.collect::<Vec<_>>()[..];
    let multicasts_of = |m: &Message| points(multicasts, |c| c.value == *m);
    let multicasts_by = |origin: NodeId, index| {
        points(events_before(multicasts, index), |c| c.node == origin).len()
    };
    let deliveries_of = |m: &Message, node| {
        h.without_replays(&points(deliveries, |d| d.node == node && d.value == *m))
    };
    // The k-th delivery of a message belongs to its k-th multicast. A node that joined late may
    // have missed earlier multicasts.
    let kth_delivery = |m: &Message, k: usize, node| {
        let multicasts = multicasts_of(m);
        let deliveries = deliveries_of(m, node);
        let first_as_member =
            multicasts.iter().position(|c| h.is_correct_since(node, c.index)).unwrap_or(0);
        let caught_up = deliveries
            .iter()
            .filter(|d| multicasts.get(first_as_member).is_some_and(|c| *d < c))
            .count();
        deliveries.get(k.checked_sub(first_as_member.saturating_sub(caught_up))?).copied()
    };
    // Returns the index of a delivery among identical deliveries, or `None` if it is a replay or a
    // duplicate.
    let number = |d: &Event<Message>| {
        let count = multicasts_of(&d.value).iter().filter(|c| c.index < d.index).count();
        (0..count.max(1)).find(|k| kth_delivery(&d.value, *k, d.node) == Some(d.point))
    };
    Some(match info.name {
        "validity" => all(multicasts, |c| {
            let k = multicasts_of(&c.value).iter().filter(|other| other.index < c.index).count();
            let required = h.nodes().into_iter().filter(|node| {
                (*node == c.node || info.description.contains("every correct process"))
                    && h.is_correct_since(c.node, c.index)
                    && h.is_correct_since(*node, c.index)
            });
            all(required, |node| h.eventually(c.at, kth_delivery(&c.value, k, node)))
        }),
        "no_duplication" => always(deliveries, |d| {
            let count = |points: Vec<Point>| points.iter().filter(|p| p.index <= d.index).count();
            let is_duplicated =
                |m: &Message| count(deliveries_of(m, d.node)) > count(multicasts_of(m)).max(1);
            if !h.is_byzantine(d.value.origin, d.index) {
                return !is_duplicated(&d.value);
            }
            let messages: BTreeSet<&Message> = deliveries
                .iter()
                .map(|e| &e.value)
                .filter(|m| m.origin == d.value.origin)
                .collect();
            let total: usize = messages.iter().map(|m| count(deliveries_of(m, d.node))).sum();
            total <= multicasts_by(d.value.origin, d.index)
                || !messages.into_iter().any(is_duplicated)
        }),
        "no_creation" | "integrity" => always(deliveries, |d| {
            h.is_byzantine(d.value.origin, d.index)
                || events_before(multicasts, d.index).iter().any(|c| c.value == d.value)
        }),
        "agreement" | "uniform_agreement" => all(deliveries, |d| {
            let is_checked = match info.name {
                "agreement" => h.is_correct(d.node, END),
                _ => !h.is_byzantine(d.node, END),
            };
            let Some(k) = number(d) else {
                return Holds;
            };
            if !is_checked {
                return Holds;
            }
            let sent = multicasts_of(&d.value).get(k).map_or(d.index, |c| c.index.min(d.index));
            let required = h.nodes().into_iter().filter(|node| h.is_correct_since(*node, sent));
            all(required, |node| h.eventually(d.at, kth_delivery(&d.value, k, node)))
        }),
        "totality" => {
            let is_member = |node: &NodeId| {
                h.is_correct(*node, END)
                    && h.last_fault(EncodedObservation::Absent, *node, END).is_none()
            };
            let origins: BTreeSet<NodeId> = deliveries.iter().map(|d| d.value.origin).collect();
            all(origins, |origin| {
                let from_origin = |node| {
                    points(deliveries, |d| {
                        d.node == node && d.value.origin == origin && number(d).is_some()
                    })
                };
                let lists: Vec<Vec<Point>> =
                    h.nodes().into_iter().filter(is_member).map(from_origin).collect();
                all(lists.iter().flat_map(|list| list.iter().enumerate()), |(k, d)| {
                    all(&lists, |other| h.eventually(d.at, other.get(k).copied()))
                })
            })
        }
        "consistency" => always(deliveries, |d| {
            let is_checked = |e: &&Event<Message>| {
                e.value.origin == d.value.origin
                    && h.is_correct(e.node, e.index)
                    && !h.is_byzantine(e.node, d.index)
            };
            let payloads = events_before(deliveries, d.index + 1)
                .iter()
                .filter(is_checked)
                .map(|e| &e.value.payload);
            payloads.collect::<BTreeSet<_>>().len() <= multicasts_by(d.value.origin, d.index).max(1)
        }),
        "fifo_order" | "causal_order" | "total_order" => {
            let deliveries = multicasts.iter().map(|c| {
                let delivery_at = |node| {
                    matching_response(
                        c.point,
                        &multicasts_of(&c.value),
                        &deliveries_of(&c.value, node),
                    )
                };
                h.nodes().into_iter().map(delivery_at).collect()
            });
            check_order(h, info.name, multicasts, &deliveries.collect::<Vec<_>>())
        }
        _ => return None,
    })
}

/// Checks an ordering property. `deliveries[multicast][node]` is the delivery of a multicast at a
/// node.
fn check_order(
    h: &History,
    name: &str,
    multicasts: &[Event<Message>],
    deliveries: &[Vec<Option<Point>>],
) -> Verdict {
    let pairs =
        (0..multicasts.len()).flat_map(|later| (0..later).map(move |earlier| (earlier, later)));
    let is_order_required = |node, index| {
        h.last_fault(EncodedObservation::Recovered, node, index).is_none()
            && !h.is_byzantine(node, index)
    };
    always(pairs, |(earlier, later)| {
        let by_node = deliveries[earlier].iter().zip(&deliveries[later]);
        if name == "total_order" {
            let both: Vec<(Point, Point)> = by_node.filter_map(|(a, b)| a.zip(*b)).collect();
            return both.iter().filter(|(a, b)| a < b).all(|(_, p)| {
                both.iter().filter(|(a, b)| a > b).all(|(q, _)| {
                    let index = p.index.max(q.index);
                    [p.node, q.node]
                        .iter()
                        .any(|node| h.was_down(*node, index) || !h.is_correct(*node, index))
                })
            });
        }
        // Direct causes suffice: if every delivery follows its direct causes, it follows the
        // indirect ones.
        let cause = &multicasts[earlier];
        let multicast = &multicasts[later];
        let was_delivered =
            deliveries[earlier][multicast.node.index()].is_some_and(|d| d.index < multicast.index);
        let is_cause = cause.node == multicast.node || name == "causal_order" && was_delivered;
        !is_cause
            || by_node.into_iter().all(|(cause_delivery, multicast_delivery)| {
                multicast_delivery.is_none_or(|d| {
                    cause_delivery.is_some_and(|first| first < d)
                        || ![cause.node, multicast.node, d.node]
                            .iter()
                            .all(|node| is_order_required(*node, d.index))
                })
            })
    })
}
