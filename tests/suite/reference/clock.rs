//! Logical clocks (Lamport 1978; Mattern 1989).

use std::cmp::Ordering;

use abstractions::clock::{AnyTime, Said, Timestamp};
use sim_core::kernel::property::About;
use sim_core::kernel::text::Text;

use super::history::*;
use super::multicast;

pub type Indication = Said<Text, AnyTime>;

pub fn check(h: &History, about: &About) -> Option<Verdict> {
    let events = h.untrusted_indications::<Indication>();
    let is_exact = match about.name {
        "consistent_with_causality" => false,
        "characterizes_causality" => true,
        _ => {
            let deliveries = select(&h.indications::<Indication>(), |event| match event {
                Said::Delivered { message, .. } => Some(message.clone()),
                Said::Cast(_) => None,
            });
            return multicast::check_deliveries(h, about, &deliveries);
        }
    };
    let is_cast_of = |a: &Event<Indication>, b: &Event<Indication>| match (&a.value, &b.value) {
        (Said::Cast(timed), Said::Delivered { message, cast, .. }) => {
            (a.node, &timed.payload, &timed.at) == (message.origin, &message.payload, cast)
        }
        _ => false,
    };
    // `past[b][a]`: event `a` happened before event `b`.
    let mut past = vec![vec![false; events.len()]; events.len()];
    for b in 0..events.len() {
        let previous = (0..b).rfind(|a| events[*a].node == events[b].node);
        let cast = (0..b).find(|a| is_cast_of(&events[*a], &events[b]));
        for direct in previous.into_iter().chain(cast) {
            past[b] = (0..events.len())
                .map(|a| a == direct || past[direct][a] || past[b][a])
                .collect();
        }
    }
    let is_trusted = |e: &usize| !h.is_byzantine(events[*e].node, events[*e].index);
    Some(all((0..events.len()).filter(is_trusted), |b| {
        always((0..b).filter(is_trusted), |a| {
            let claim = events[a].value.at().claim(events[b].value.at());
            match past[b][a] {
                true => claim == Some(Ordering::Less),
                false => !is_exact || claim.is_none(),
            }
        })
    }))
}
