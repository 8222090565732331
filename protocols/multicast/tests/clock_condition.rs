//! Compares the checker of the clock condition with its definition, which covers every pair of
//! events.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use clocks::VectorTime;
use kernel::prelude::*;
use kernel::property::{Moment, Observation, Property};
use kernel::time::SimTime;
use multicast::clocked::property::{ClockCondition, Rule};
use multicast::clocked::{Clocked, Indication, Timed};
use multicast::{BestEffort, Deliver};
use proptest::prelude::{any, prop_assert_eq, proptest};

struct Event {
    node: NodeId,
    timestamp: VectorTime,
    indication: Indication<u32, VectorTime>,
    /// The positions of the events that happened before this one.
    past: BTreeSet<usize>,
}

/// Builds a history from the node, the source and the clock bug of each event. An event is a receipt
/// if its source is an earlier send. Most numbers select no bug.
fn history(choices: &[(u32, usize, u32)]) -> Vec<Event> {
    let mut events: Vec<Event> = Vec::new();
    for (payload, &(node, source, bug)) in (0..).zip(choices) {
        let node = NodeId(node);
        let source = source % (events.len() + 1);
        let sent = events.get(source).and_then(|it| match &it.indication {
            Indication::Sent(timed) => Some((it.node, timed.clone())),
            _ => None,
        });
        let previous = events.iter().rposition(|it| it.node == node);
        let mut timestamp = VectorTime::new();
        let mut past = BTreeSet::new();
        for cause in previous.into_iter().chain(sent.as_ref().map(|_| source)) {
            past.insert(cause);
            past.extend(&events[cause].past);
            if bug != 4 {
                timestamp.merge(&events[cause].timestamp);
            }
        }
        if bug < 4 {
            timestamp.increment(NodeId(bug));
        }
        if bug != 5 {
            timestamp.increment(node);
        }
        let indication = match sent {
            Some((origin, Timed { at, payload })) => Indication::Received {
                message: Deliver { origin, payload },
                timestamp: timestamp.clone(),
                sent_at: at,
            },
            None => Indication::Sent(Timed { at: timestamp.clone(), payload }),
        };
        events.push(Event { node, timestamp, indication, past });
    }
    events
}

proptest! {
    #[test]
    fn the_first_violation_is_that_of_the_definition(
        choices in proptest::collection::vec((0..4_u32, any::<usize>(), 0..50_u32), 0..30),
        byzantine in 0..8_u32,
        is_strong: bool,
    ) {
        let events = history(&choices);
        let byzantine = NodeId(byzantine);
        let is_wrong = |old: usize, new: usize| {
            let order = events[old].timestamp.compare(&events[new].timestamp);
            if [events[old].node, events[new].node].contains(&byzantine) {
                false
            } else if events[new].past.contains(&old) {
                order != Some(Ordering::Less)
            } else {
                is_strong && order.is_some()
            }
        };
        let expected = (0..events.len()).find(|new| (0..*new).any(|old| is_wrong(old, *new)));

        let rule = if is_strong { Rule::Characterizes } else { Rule::Consistent };
        let checker: &mut dyn Property<Clocked<u32, VectorTime, BestEffort>> =
            &mut ClockCondition::new(rule);
        let moment = Moment { at: SimTime::ZERO, event: 1 };
        prop_assert_eq!(checker.observe(moment, &Observation::Byzantine(byzantine)), Ok(()));
        let actual = events.iter().position(|it| {
            checker.observe(moment, &Observation::Indicated(it.node, &it.indication)).is_err()
        });
        prop_assert_eq!(actual, expected);
    }
}
