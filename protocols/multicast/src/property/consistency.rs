//! The `consistency` property (BCB4).

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec;

use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::property::{Caveat, Checker, Description, Moment, Observation, Violation, always};
use kernel::summary::summary;

use super::common::Port;
use super::message_table::DeliveryCounts;
use crate::port::Deliver;

const ONLY_COUNTED: Caveat = Caveat(
    "`consistency` can only count the payloads of a Byzantine sender with several multicasts, so \
     it may miss an equivocation",
);

/// Checks that no two correct processes deliver different messages for the same multicast.
///
/// Cachin, Guerraoui and Rodrigues use a separate instance for each multicast. The port has no
/// instance IDs, so this checker counts payloads instead. The number of distinct payloads that
/// correct processes deliver from a sender must not exceed the number of that sender's multicasts
/// so far. If the sender has not multicast anything, one payload is allowed.
///
/// The check is sound: a consistent run has at most one payload per multicast. It is not complete:
/// it misses a sender that equivocates in one multicast and uses one of the conflicting payloads
/// for the next, or whose other multicast is lost. The result then has a caveat.
///
/// The checker counts one multicast per `Multicast` request, even if the sender is Byzantine. A
/// Byzantine sender may replace the requested payloads. If it starts additional multicasts, their
/// payloads exceed the limit and are reported as equivocation. The k-th requests of two twins are one
/// multicast.
///
/// When a process stops being correct, its earlier deliveries are discarded.
pub(super) fn consistency<P: Payload>(nodes: u32) -> impl Checker<Port<P>> {
    let origins = BTreeMap::<NodeId, OriginRecord<P>>::new();
    always::<Port<P>, _>("delivery", origins, move |origins, cx, observation| {
        match *observation {
            Observation::Requested(node, _) => {
                origins.entry(node).or_default().multicast_count += 1
            }
            Observation::AlternativeRequest(node) => {
                origins.entry(node).or_default().multicast_count -= 1
            }
            Observation::Byzantine(node)
            | Observation::Omitted(node)
            | Observation::Crashed(node, _)
                if !cx.failures.is_correct(node) =>
            {
                for record in origins.values_mut() {
                    record.delivered.retain(|_, counts| {
                        counts.remove(node);
                        counts.first().is_some()
                    });
                }
            }
            Observation::Indicated(node, Deliver { origin, payload })
                if cx.failures.is_correct(node) =>
            {
                cx.count();
                let record = origins.entry(*origin).or_default();
                if let Some(counts) = record.delivered.get_mut(payload) {
                    counts.add(node, nodes);
                    return Ok(());
                }
                if record.delivered.len() >= record.multicast_count.max(1) {
                    return Err(record.violation(cx.moment, node, *origin, payload));
                }
                if !record.delivered.is_empty() && cx.failures.is_byzantine(*origin) {
                    cx.add_caveat(ONLY_COUNTED);
                }
                let counts = record.delivered.entry(payload.clone()).or_default();
                counts.add(node, nodes);
            }
            _ => (),
        }
        Ok(())
    })
}

/// The multicast count and the delivered payloads of one sender.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct OriginRecord<P> {
    multicast_count: usize,
    /// The processes that delivered each payload, stored as one bit per process.
    delivered: BTreeMap<P, DeliveryCounts>,
}

impl<P> Default for OriginRecord<P> {
    fn default() -> Self {
        OriginRecord { multicast_count: 0, delivered: BTreeMap::new() }
    }
}

impl<P: Payload> OriginRecord<P> {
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
