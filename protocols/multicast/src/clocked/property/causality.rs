//! The happens-before relation among the events at a port, as a reference vector for each event
//! (Mattern 1989, §7). It shares no code with the clock under test.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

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
    /// The send events, by their sender and their payload.
    sends: BTreeMap<(NodeId, P), Vec<SendEvent<T>>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct SendEvent<T> {
    timestamp: T,
    is_counted: bool,
    past: Past,
}

/// Returns the send event of a receipt. A clock under test may report a timestamp that its message
/// does not carry, which must not hide the dependency.
fn find_send<'s, T: Timestamp>(sends: &'s [SendEvent<T>], sent_at: &T) -> Option<&'s SendEvent<T>> {
    match sends {
        [only] if only.is_counted => Some(only),
        _ => sends.iter().rfind(|it| it.timestamp == *sent_at),
    }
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
                let send =
                    SendEvent { timestamp: timed.at.clone(), is_counted, past: past.clone() };
                self.sends.entry((node, timed.payload.clone())).or_default().push(send);
            }
            Indication::Delivered { message, sent_at, .. }
            | Indication::Received { message, sent_at, .. } => {
                let sends = self.sends.get(&(message.origin, message.payload.clone()));
                let send = sends.and_then(|it| find_send(it, sent_at));
                for (process, count) in send.into_iter().flat_map(|it| &it.past) {
                    let known = past.entry(*process).or_default();
                    *known = (*known).max(*count);
                }
            }
        }
        past
    }
}
