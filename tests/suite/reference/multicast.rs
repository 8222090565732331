//! Broadcast (Cachin, Guerraoui and Rodrigues, chapter 3 and section 6.1).

use std::collections::BTreeSet;

use abstractions::multicast::{Broadcast, Deliver};
use scenarios::run::EncodedObservation;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::property::PropertyInfo;
use sim_core::kernel::text::Text;

use super::history::{Verdict::*, *};

type Message = Deliver<Text>;

pub fn check(h: &History, about: &PropertyInfo) -> Option<Verdict> {
    check_deliveries(h, about, &h.indications())
}

pub fn check_deliveries(
    h: &History,
    about: &PropertyInfo,
    deliveries: &[Event<Message>],
) -> Option<Verdict> {
    let casts = h
        .requests::<Broadcast<Text>>()
        .into_iter()
        .map(|Event { point, value }| Event {
            point,
            value: Deliver {
                origin: point.node,
                payload: value.0,
            },
        });
    let casts = &casts.collect::<Vec<_>>()[..];
    let casts_of = |m: &Message| points(casts, |c| c.value == *m);
    let casts_by = |origin: NodeId, index| points(before(casts, index), |c| c.node == origin).len();
    let deliveries_of = |m: &Message, node| {
        h.without_replays(&points(deliveries, |d| d.node == node && d.value == *m))
    };
    // The k-th delivery of a message belongs to its k-th broadcast. A node that joined late may have missed earlier
    // broadcasts.
    let kth_delivery = |m: &Message, k: usize, node| {
        let (casts, deliveries) = (casts_of(m), deliveries_of(m, node));
        let first_as_member = casts
            .iter()
            .position(|c| h.is_correct_since(node, c.index))
            .unwrap_or(0);
        let caught_up = deliveries
            .iter()
            .filter(|d| casts.get(first_as_member).is_some_and(|c| *d < c))
            .count();
        deliveries
            .get(k.checked_sub(first_as_member.saturating_sub(caught_up))?)
            .copied()
    };
    // Returns the number of a delivery among identical ones, unless it is a replay or a duplicate.
    let number = |d: &Event<Message>| {
        let count = casts_of(&d.value)
            .iter()
            .filter(|c| c.index < d.index)
            .count();
        (0..count.max(1)).find(|k| kth_delivery(&d.value, *k, d.node) == Some(d.point))
    };
    Some(match about.name {
        "validity" => all(casts, |c| {
            let k = casts_of(&c.value)
                .iter()
                .filter(|other| other.index < c.index)
                .count();
            let required = h.nodes().into_iter().filter(|node| {
                (*node == c.node || about.description.contains("every correct process"))
                    && h.is_correct_since(c.node, c.index)
                    && h.is_correct_since(*node, c.index)
            });
            all(required, |node| {
                h.eventually(c.at, kth_delivery(&c.value, k, node))
            })
        }),
        "no_duplication" => always(deliveries, |d| {
            let count = |points: Vec<Point>| points.iter().filter(|p| p.index <= d.index).count();
            let is_duplicated =
                |m: &Message| count(deliveries_of(m, d.node)) > count(casts_of(m)).max(1);
            if !h.is_byzantine(d.value.origin, d.index) {
                return !is_duplicated(&d.value);
            }
            let messages: BTreeSet<&Message> = deliveries
                .iter()
                .map(|e| &e.value)
                .filter(|m| m.origin == d.value.origin)
                .collect();
            let total: usize = messages
                .iter()
                .map(|m| count(deliveries_of(m, d.node)))
                .sum();
            total <= casts_by(d.value.origin, d.index) || !messages.into_iter().any(is_duplicated)
        }),
        "no_creation" | "integrity" => always(deliveries, |d| {
            h.is_byzantine(d.value.origin, d.index)
                || before(casts, d.index).iter().any(|c| c.value == d.value)
        }),
        "agreement" | "uniform_agreement" => all(deliveries, |d| {
            let counts = match about.name {
                "agreement" => h.is_correct(d.node, END),
                _ => !h.is_byzantine(d.node, END),
            };
            let Some(k) = number(d).filter(|_| counts) else {
                return Holds;
            };
            let sent = casts_of(&d.value)
                .get(k)
                .map_or(d.index, |c| c.index.min(d.index));
            let required = h
                .nodes()
                .into_iter()
                .filter(|node| h.is_correct_since(*node, sent));
            all(required, |node| {
                h.eventually(d.at, kth_delivery(&d.value, k, node))
            })
        }),
        "totality" => {
            let is_member = |node: &NodeId| {
                h.is_correct(*node, END) && h.last(EncodedObservation::Away, *node, END).is_none()
            };
            let origins: BTreeSet<NodeId> = deliveries.iter().map(|d| d.value.origin).collect();
            all(origins, |origin| {
                let from_origin = |node| {
                    points(deliveries, |d| {
                        d.node == node && d.value.origin == origin && number(d).is_some()
                    })
                };
                let lists: Vec<Vec<Point>> = h
                    .nodes()
                    .into_iter()
                    .filter(is_member)
                    .map(from_origin)
                    .collect();
                all(
                    lists.iter().flat_map(|list| list.iter().enumerate()),
                    |(k, d)| all(&lists, |other| h.eventually(d.at, other.get(k).copied())),
                )
            })
        }
        "consistency" => always(deliveries, |d| {
            let counts = |e: &&Event<Message>| {
                e.value.origin == d.value.origin
                    && h.is_correct(e.node, e.index)
                    && !h.is_byzantine(e.node, d.index)
            };
            let payloads = before(deliveries, d.index + 1)
                .iter()
                .filter(counts)
                .map(|e| &e.value.payload);
            payloads.collect::<BTreeSet<_>>().len() <= casts_by(d.value.origin, d.index).max(1)
        }),
        "fifo_order" | "causal_order" | "total_order" => {
            let deliveries = casts.iter().map(|c| {
                let at =
                    |node| response(c.point, &casts_of(&c.value), &deliveries_of(&c.value, node));
                h.nodes().into_iter().map(at).collect()
            });
            order(h, about.name, casts, &deliveries.collect::<Vec<_>>())
        }
        _ => return None,
    })
}

/// Checks an ordering property. `deliveries[broadcast][node]` is the delivery of a broadcast at a node.
fn order(
    h: &History,
    name: &str,
    casts: &[Event<Message>],
    deliveries: &[Vec<Option<Point>>],
) -> Verdict {
    let pairs = (0..casts.len()).flat_map(|later| (0..later).map(move |earlier| (earlier, later)));
    let has_order = |node, index| {
        h.last(EncodedObservation::Recovered, node, index).is_none() && !h.is_byzantine(node, index)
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
        // Direct causes suffice: if every delivery follows its direct causes, it follows the indirect ones.
        let (cause, cast) = (&casts[earlier], &casts[later]);
        let was_delivered =
            deliveries[earlier][cast.node.index()].is_some_and(|d| d.index < cast.index);
        let is_cause = cause.node == cast.node || name == "causal_order" && was_delivered;
        !is_cause
            || by_node.into_iter().all(|(of_cause, of_cast)| {
                of_cast.is_none_or(|d| {
                    of_cause.is_some_and(|first| first < d)
                        || ![cause.node, cast.node, d.node]
                            .iter()
                            .all(|node| has_order(*node, d.index))
                })
            })
    })
}
