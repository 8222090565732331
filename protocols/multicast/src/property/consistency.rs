//! The `consistency` property (BCB4).

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec;

use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::property::{
    CheckResult, Description, FailurePattern, Moment, Observation, Property, RunEnd, Violation,
};
use kernel::summary::summary;

use super::common::Port;
use super::message_table::DeliveryCounts;
use crate::port::Deliver;

/// Checks that no two correct processes deliver different messages for the same multicast.
///
/// Cachin, Guerraoui and Rodrigues use a separate instance for each multicast. The port has no
/// instance IDs, so this checker counts payloads instead. The number of distinct payloads that
/// correct processes deliver from a sender must not exceed the number of that sender's multicasts
/// so far. If the sender has not multicast anything, one payload is allowed.
///
/// The check is sound: a consistent run has at most one payload per multicast. It is not complete:
/// it misses a sender that equivocates in one multicast and uses one of the conflicting payloads
/// for the next, or whose other multicast is lost. The result is therefore inconclusive if correct
/// processes have delivered different payloads from a Byzantine sender.
///
/// The checker counts one multicast per `Multicast` request, even if the sender is Byzantine. A
/// Byzantine sender may replace the requested payloads. The k-th requests of two twins are one
/// multicast. A sender that [invents](Observation::Inventing) multicasts has no limit.
///
/// When a process stops being correct, its earlier deliveries are discarded.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Consistency<P> {
    nodes: u32,
    failures: FailurePattern,
    origins: BTreeMap<NodeId, OriginRecord<P>>,
    deliveries: u64,
}

impl<P: Payload> Consistency<P> {
    pub(super) const fn new(nodes: u32) -> Self {
        Consistency {
            nodes,
            failures: FailurePattern::new(),
            origins: BTreeMap::new(),
            deliveries: 0,
        }
    }
}

impl<P: Payload> Property<Port<P>> for Consistency<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Port<P>>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        match *observation {
            Observation::Requested(node, _) => {
                self.origins.entry(node).or_default().multicast_count += 1
            }
            Observation::AlternativeRequest(node) => {
                self.origins.entry(node).or_default().multicast_count -= 1
            }
            Observation::Inventing(node) => self.origins.entry(node).or_default().invents = true,
            Observation::Byzantine(node)
            | Observation::Omitted(node)
            | Observation::Crashed(node, _)
                if !self.failures.is_correct(node) =>
            {
                for record in self.origins.values_mut() {
                    record.delivered.retain(|_, counts| {
                        counts.remove(node);
                        counts.first().is_some()
                    });
                }
            }
            Observation::Indicated(node, Deliver { origin, payload })
                if self.failures.is_correct(node) =>
            {
                self.deliveries += 1;
                let record = self.origins.entry(*origin).or_default();
                if !record.invents
                    && !record.delivered.contains_key(payload)
                    && record.delivered.len() >= record.multicast_count.max(1)
                {
                    return Err(record.violation(moment, node, *origin, payload));
                }
                record.delivered.entry(payload.clone()).or_default().add(node, self.nodes);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        let mut origins = self.origins.iter();
        let unmatched = origins.find(|(origin, record)| {
            self.failures.is_byzantine(**origin) && record.has_different_deliveries(self.nodes)
        });
        match unmatched {
            Some((origin, _)) => CheckResult::Pending(format!(
                "correct nodes delivered different payloads from {}, which may or may not belong \
                 to the same multicast",
                origin.named()
            )),
            None => CheckResult::held(self.deliveries, "delivery"),
        }
    }
}

/// The multicast count and the delivered payloads of one sender.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct OriginRecord<P> {
    multicast_count: usize,
    invents: bool,
    /// The processes that delivered each payload, stored as one bit per process.
    delivered: BTreeMap<P, DeliveryCounts>,
}

impl<P> Default for OriginRecord<P> {
    fn default() -> Self {
        OriginRecord { multicast_count: 0, invents: false, delivered: BTreeMap::new() }
    }
}

impl<P: Payload> OriginRecord<P> {
    /// Returns whether some process has delivered one of the payloads, but not all of them.
    fn has_different_deliveries(&self, nodes: u32) -> bool {
        (0..nodes).map(NodeId).any(|node| {
            let delivered = self.delivered.values().filter(|counts| counts.count(node) > 0);
            (1..self.delivered.len()).contains(&delivered.count())
        })
    }

    /// Builds the violation for `node`, which delivered one distinct payload too many.
    fn violation(&self, moment: Moment, node: NodeId, origin: NodeId, payload: &P) -> Violation {
        let mut description =
            format!("{} delivered {} from {}", node.named(), summary(payload), origin.named());
        let mut nodes = vec![node];
        // A payload that `node` has delivered too probably belongs to another multicast.
        let other = self
            .delivered
            .iter()
            .min_by_key(|(_, counts)| counts.count(node))
            .and_then(|(other, counts)| Some((other, counts.first()?)));
        if let Some((other, other_node)) = other {
            description.push_str(&format!(
                " and {} delivered {}",
                other_node.named(),
                summary(other)
            ));
            if other_node != node {
                nodes.push(other_node);
            }
        }
        let suffix = match self.multicast_count {
            0 => "nothing".into(),
            1 => "only once".into(),
            count => format!("only {count} times for {} distinct payloads", count + 1),
        };
        description.push_str(&format!(", but {} multicast {suffix}", origin.named()));
        let description = Description::about(payload, description);
        let description = match other {
            Some((other, _)) => description.and_about(other),
            None => description,
        };
        Violation::new(moment, &nodes, description)
    }
}
