//! Logical clocks (Lamport 1978; Mattern 1989).

use std::cmp::Ordering;

use ::multicast::clocked::Indication;
use clocks::{AnyTime, Timestamp};
use kernel::property::PropertyInfo;
use kernel::text::Text;

use crate::reference::history::*;

pub type ClockIndication = Indication<Text, AnyTime>;

pub fn check(h: &History, info: &PropertyInfo) -> Option<Verdict> {
    let events = h.all_indications::<ClockIndication>();
    let is_exact = match info.name {
        "consistent_with_causality" => false,
        "characterizes_causality" => true,
        _ => return None,
    };
    let is_send_of =
        |a: &Event<ClockIndication>, b: &Event<ClockIndication>| match (&a.value, &b.value) {
            (
                Indication::Multicast(timed) | Indication::Sent(timed),
                Indication::Delivered { message, sent_at, .. }
                | Indication::Received { message, sent_at, .. },
            ) => (a.node, &timed.payload, &timed.at) == (message.origin, &message.payload, sent_at),
            _ => false,
        };
    // `past[b][a]`: event `a` happened before event `b`.
    let mut past = vec![vec![false; events.len()]; events.len()];
    for b in 0..events.len() {
        let previous = (0..b).rfind(|a| events[*a].node == events[b].node);
        let sent_at = (0..b).find(|a| is_send_of(&events[*a], &events[b]));
        for direct in previous.into_iter().chain(sent_at) {
            past[b] =
                (0..events.len()).map(|a| a == direct || past[direct][a] || past[b][a]).collect();
        }
    }
    let is_checked = |e: &usize| !h.is_byzantine(events[*e].node, events[*e].index);
    Some(all((0..events.len()).filter(is_checked), |b| {
        always((0..b).filter(is_checked), |a| {
            let timestamp_order =
                events[a].value.timestamp().causal_cmp(events[b].value.timestamp());
            if past[b][a] {
                timestamp_order == Some(Ordering::Less)
            } else {
                !is_exact || timestamp_order.is_none()
            }
        })
    }))
}
