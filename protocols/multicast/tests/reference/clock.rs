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
    // Returns whether the timestamps agree, if `a` sends the message that `b` receives.
    let compare_send =
        |a: &Event<ClockIndication>, b: &Event<ClockIndication>| match (&a.value, &b.value) {
            (
                Indication::Multicast(timed) | Indication::Sent(timed),
                Indication::Delivered { message, sent_at, .. }
                | Indication::Received { message, sent_at, .. },
            ) if (a.node, &timed.payload) == (message.origin, &message.payload) => {
                Some(timed.at == *sent_at)
            }
            _ => None,
        };
    // `past[b][a]`: event `a` happened before event `b`.
    let mut past = vec![vec![false; events.len()]; events.len()];
    for b in 0..events.len() {
        let previous = (0..b).rfind(|a| events[*a].node == events[b].node);
        let sends =
            Vec::from_iter((0..b).filter_map(|a| Some((a, compare_send(&events[a], &events[b])?))));
        let sent_at = match sends[..] {
            [(only, _)] if !h.is_byzantine(events[only].node, events[only].index) => Some(only),
            _ => sends.iter().find(|(_, agrees)| *agrees).map(|(a, _)| *a),
        };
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
