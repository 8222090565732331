//! The clock condition (Lamport 1978) and the strong clock condition (Mattern 1989).

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;
use core::cmp::Ordering;

use clocks::Timestamp;
use kernel::id::NodeId;
use kernel::port::{Guarantee, Payload};
use kernel::property::{
    CheckResult, Description, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};
use kernel::summary::summary;

use super::causality::{Causality, Past};
use crate::clocked::port::{Clocked, Indication};

/// The variant of the clock condition to check. `C(a)` is the timestamp of event `a`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Rule {
    /// The clock condition: if `a` happened before `b`, then `C(a) < C(b)`.
    Consistent,
    /// The strong clock condition: `C(a) < C(b)` if and only if `a` happened before `b`. The
    /// timestamps of concurrent events must be incomparable.
    Characterizes,
}

/// Checker for the clock condition: if one event happened before another, it has the smaller
/// timestamp. With [`Rule::Characterizes`], the timestamps of concurrent events must also be
/// incomparable.
///
/// The checker ignores the timestamps of Byzantine processes. Its cost per event does not depend on
/// the length of the run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ClockCondition<P, T> {
    rule: Rule,
    causality: Causality<P, T>,
    failures: FailurePattern,
    events: Events<P, T>,
    /// Whether every timestamp so far equals its reference vector, which implies both conditions.
    matches_reference: bool,
    event_count: u64,
    /// The number of pairs of events that are ordered by happens-before.
    ordered: u64,
}

/// The checked events of each process, in their order.
type Events<P, T> = BTreeMap<NodeId, Vec<Indication<P, T>>>;

impl<P: Payload, T: Timestamp> ClockCondition<P, T> {
    /// Creates a checker for a group of any size.
    #[must_use]
    pub const fn new(rule: Rule) -> Self {
        ClockCondition {
            rule,
            causality: Causality::new(),
            failures: FailurePattern::new(),
            events: BTreeMap::new(),
            matches_reference: true,
            event_count: 0,
            ordered: 0,
        }
    }
}

fn equals_reference(timestamp: &impl Timestamp, past: &Past) -> bool {
    let reference = past.iter().map(|(node, count)| (*node, *count));
    timestamp.as_vector().is_some_and(|it| it.entries().filter(|it| it.1 > 0).eq(reference))
}

/// Checks a new event against all older ones.
///
/// The timestamps of each process increase, and their order is transitive. It therefore suffices to
/// compare three events per process: the last one in `past`, and the first and the last concurrent
/// one.
fn check<P: Payload, T: Timestamp>(
    rule: Rule,
    events: &Events<P, T>,
    moment: Moment,
    new: (NodeId, &Indication<P, T>),
    past: &Past,
) -> Result<(), Violation> {
    let order = |old: &Indication<P, T>| old.timestamp().causal_cmp(new.1.timestamp());
    let split = |node: &NodeId| {
        let events = events.get(node).map_or(&[][..], Vec::as_slice);
        let count = past.get(node).map_or(0, |it| *it as usize);
        events.split_at(count - usize::from(*node == new.0))
    };
    for node in past.keys() {
        let (earlier, _) = split(node);
        if let Some(old) = earlier.last().filter(|it| order(it) != Some(Ordering::Less)) {
            return Err(violated_by(moment, (*node, old), new, true));
        }
    }
    if rule == Rule::Characterizes {
        for node in events.keys() {
            let (_, concurrent) = split(node);
            let mut ends = concurrent.first().into_iter().chain(concurrent.last());
            if let Some(old) = ends.find(|it| order(it).is_some()) {
                return Err(violated_by(moment, (*node, old), new, false));
            }
        }
    }
    Ok(())
}

fn violated_by<P: Payload, T: Timestamp>(
    since: Moment,
    (old, old_event): (NodeId, &Indication<P, T>),
    (new, new_event): (NodeId, &Indication<P, T>),
    before: bool,
) -> Violation {
    let one = summary(old_event);
    let two = summary(new_event);
    let message = if before {
        format!(
            "{}: {one}, happened before {}: {two}, but the timestamps do not reflect that",
            old.named(),
            new.named()
        )
    } else {
        format!(
            "{}: {one}, and {}: {two}, are concurrent, but the timestamps order them",
            old.named(),
            new.named()
        )
    };
    let message = Description::about(one, message).and_about(two);
    let nodes = [old, new];
    Violation::new(since, &nodes[usize::from(old == new)..], message).with_kind(if before {
        "missed_order"
    } else {
        "false_order"
    })
}

impl<P: Payload, T: Timestamp, G: Guarantee> Property<Clocked<P, T, G>> for ClockCondition<P, T> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Clocked<P, T, G>>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        let Observation::Indicated(node, indication) = *observation else {
            return Ok(());
        };
        let is_trusted = !self.failures.is_byzantine(node);
        let past = self.causality.record(node, indication, is_trusted);
        if !is_trusted {
            return Ok(());
        }
        self.matches_reference &= equals_reference(indication.timestamp(), past);
        let result = if self.matches_reference {
            Ok(())
        } else {
            check(self.rule, &self.events, moment, (node, indication), past)
        };
        self.events.entry(node).or_default().push(indication.clone());
        self.event_count += 1;
        self.ordered += past.values().map(|it| u64::from(*it)).sum::<u64>() - 1;
        result
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        let ClockCondition { event_count, ordered, .. } = *self;
        if event_count < 2 {
            return CheckResult::held(0, "pair of events");
        }
        let concurrent = event_count * (event_count - 1) / 2 - ordered;
        CheckResult::Held(format!(
            "{event_count} events: {ordered} pairs in order, {concurrent} concurrent"
        ))
    }
}
