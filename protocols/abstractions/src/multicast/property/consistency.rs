//! Consistency: no two correct processes deliver different messages for one cast (BCB4).
//!
//! Cachin, Guerraoui and Rodrigues give every cast an instance of its own. The port has no names for instances, so this
//! checker counts: the correct processes together never deliver more different payloads from an origin than it has cast
//! by then, or than one. If for every cast they all deliver the same message, there are at most as many payloads as casts;
//! so what this calls a violation is one. The reverse does not hold: an origin that lies about one cast and whose next
//! cast repeats the lie goes undetected. A cast is a request at the origin, even if the origin is Byzantine: it may send
//! other messages than it was asked to, but one that begins casts of its own accord is taken to lie about those asked for.
//!
//! Who crashes later is correct until then: without the crash the same run could have gone on, and would have been just
//! as inconsistent. Who fails, fails from the beginning: what it delivered before it failed counts for nothing either.
//!
//! The property is checked on every prefix of the run, so a later fault does not undo a violation.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{End, Fact, FailurePattern, Finding, Moment, Property, Violation};
use sim_core::kernel::summary::summary;

use super::Port;
use super::message_table::DeliveryCounts;
use crate::multicast::port::Deliver;

/// The checker.
#[derive(Clone, Debug, Hash)]
pub(super) struct Consistency<P> {
    nodes: u32,
    failures: FailurePattern,
    origins: BTreeMap<NodeId, OriginRecord<P>>,
    deliveries: u64,
}

/// What came from one origin.
#[derive(Clone, Debug, Hash)]
struct OriginRecord<P> {
    casts: usize,
    /// Each payload, with those who delivered it: a bit a process.
    delivered: BTreeMap<P, DeliveryCounts>,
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

impl<P> Default for OriginRecord<P> {
    fn default() -> Self {
        OriginRecord {
            casts: 0,
            delivered: BTreeMap::new(),
        }
    }
}

impl<P: Payload> Property<Port<P>> for Consistency<P> {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, Port<P>>) -> Result<(), Violation> {
        self.failures.see(moment, fact);
        match *fact {
            Fact::Requested(node, _) => self.origins.entry(node).or_default().casts += 1,
            Fact::Failed(node) => {
                for record in self.origins.values_mut() {
                    record.delivered.retain(|_, counts| {
                        counts.forget(node);
                        counts.first().is_some()
                    });
                }
            }
            Fact::Indicated(node, Deliver { origin, payload })
                if self.failures.is_correct(node) =>
            {
                self.deliveries += 1;
                let record = self.origins.entry(*origin).or_default();
                if let Some(counts) = record.delivered.get_mut(payload) {
                    counts.add(node, self.nodes);
                    return Ok(());
                }
                if record.delivered.len() >= record.casts.max(1) {
                    return Err(record.contradiction(moment, node, *origin, payload));
                }
                let counts = record.delivered.entry(payload.clone()).or_default();
                counts.add(node, self.nodes);
            }
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &End) -> Finding {
        Finding::held(self.deliveries, "delivery")
    }
}

impl<P: Payload> OriginRecord<P> {
    /// What to say of `node`, which delivered one payload too many.
    fn contradiction(
        &self,
        moment: Moment,
        node: NodeId,
        origin: NodeId,
        payload: &P,
    ) -> Violation {
        let mut what = format!(
            "node {} delivered {} from node {}",
            node.0,
            summary(payload),
            origin.0
        );
        let mut nodes = vec![node];
        let other = self
            .delivered
            .iter()
            .find_map(|(other, counts)| Some((other, counts.first()?)));
        if let Some((other, by)) = other {
            what.push_str(&format!(", node {} {}", by.0, summary(other)));
            if by != node {
                nodes.push(by);
            }
        }
        let casts = match self.casts {
            0 => ", which cast nothing",
            1 => ", which cast once",
            _ => ", which cast fewer messages than that",
        };
        what.push_str(casts);
        Violation::new(moment, &nodes, what)
    }
}
