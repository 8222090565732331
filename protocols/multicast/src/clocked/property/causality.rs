//! The happens-before relation among the events at a port, as a reference vector for each event
//! (Mattern 1989, §7). It shares no code with the clock under test.

use alloc::collections::BTreeMap;

use clocks::Timestamp;
use kernel::id::NodeId;
use kernel::port::Payload;

use crate::clocked::port::Indication;

/// The causal past of an event, including that event: the number of events of each process.
pub(super) type Past = BTreeMap<NodeId, u32>;

/// The causal pasts that later events can inherit.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Causality<P, T> {
    /// The past of each process's latest event.
    latest: BTreeMap<NodeId, Past>,
    /// The past of each send event, keyed by the fields that identify it in a receipt: sender,
    /// payload and timestamp.
    sends: BTreeMap<(NodeId, P, T), Past>,
}

impl<P: Payload, T: Timestamp> Causality<P, T> {
    pub(super) const fn new() -> Self {
        Causality { latest: BTreeMap::new(), sends: BTreeMap::new() }
    }

    /// Records an event and returns its past. An event that is not counted still connects others.
    pub(super) fn record(
        &mut self,
        node: NodeId,
        indication: &Indication<P, T>,
        is_counted: bool,
    ) -> &Past {
        let past = self.latest.entry(node).or_default();
        if is_counted {
            *past.entry(node).or_default() += 1;
        }
        match indication {
            Indication::Local(_) => (),
            Indication::Multicast(timed) | Indication::Sent(timed) => {
                self.sends.insert((node, timed.payload.clone(), timed.at.clone()), past.clone());
            }
            Indication::Delivered { message, sent_at, .. }
            | Indication::Received { message, sent_at, .. } => {
                let key = (message.origin, message.payload.clone(), sent_at.clone());
                for (process, count) in self.sends.get(&key).into_iter().flatten() {
                    let known = past.entry(*process).or_default();
                    *known = (*known).max(*count);
                }
            }
        }
        past
    }
}
