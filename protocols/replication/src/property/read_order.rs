//! The ordering property of an atomic register, which forbids new-old inversions.

use alloc::collections::BTreeMap;
use alloc::format;

use kernel::id::NodeId;
use kernel::port::{Guarantee, Payload};
use kernel::property::{Checker, Context, Ignored, Moment, Observation, Violation, always};

use super::calls::{OperationEvent, OperationTracker};
use super::content::format_content;
use crate::port::{Register, RegisterOperation, Reply};

/// The maximum number of written values to track. Reads that return an evicted value are not
/// checked.
const TRACKED_VALUES_MAX: usize = 1 << 16;

/// A checker for read ordering (ONAR3): no read returns an older value than a read that completed
/// before it was invoked.
///
/// Value v is older than value w if the write of v completed before the write of w was invoked. A
/// read that returns several values is as new as the newest of them. A read is checked only if
/// every value that it returns has been written exactly once so far.
pub(super) fn read_order<V: Payload, G: Guarantee>() -> impl Checker<Register<V, G>> {
    let state = State::<V> {
        calls: OperationTracker::new(),
        written: BTreeMap::new(),
        newest: None,
        newest_at_invocation: BTreeMap::new(),
    };
    always::<Register<V, G>, _>("read", state, |state, cx, observation| {
        match state.calls.observe(cx.moment, observation) {
            OperationEvent::Begun(call) => match call.operation {
                RegisterOperation::Write(value) => {
                    let new = Some((cx.moment.event, u64::MAX));
                    let entry = state.written.entry(value);
                    entry.and_modify(|interval| *interval = None).or_insert(new);
                    if state.written.len() > TRACKED_VALUES_MAX {
                        state.written.pop_first();
                    }
                }
                RegisterOperation::Read(_) => {
                    let newest = state.newest.clone().map(|newest| (call.number, newest));
                    state.newest_at_invocation.extend(newest);
                }
            },
            OperationEvent::Ended(call, Reply::Value(_, content)) => {
                let before = state.newest_at_invocation.remove(&call.number);
                if let Observation::Indicated(node, _) = observation {
                    return state.on_read(cx, *node, before, content);
                }
            }
            OperationEvent::Ended(_, Reply::Wrote(value)) => {
                if let Some(Some((_, ended))) = state.written.get_mut(value) {
                    *ended = cx.moment.event;
                }
            }
            OperationEvent::Ended(..) | OperationEvent::Other => (),
        }
        Ok(())
    })
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State<V> {
    calls: OperationTracker<V>,
    /// For each value, the event numbers at which its write was invoked and completed. The entry is
    /// `None` if the value was written more than once.
    written: BTreeMap<V, Option<(u64, u64)>>,
    /// The newest value that any read has returned, with the invocation of its write and the read
    /// that returned it.
    newest: Option<Newest<V>>,
    /// The value of `newest` when each pending read was invoked, by operation number.
    newest_at_invocation: BTreeMap<u32, Newest<V>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Newest<V> {
    begun: u64,
    value: V,
    read: Ignored<(NodeId, Moment)>,
}

impl<V: Payload> State<V> {
    fn on_read(
        &mut self,
        cx: &mut Context<'_>,
        node: NodeId,
        before: Option<Newest<V>>,
        content: &[V],
    ) -> Result<(), Violation> {
        cx.count();
        // Empty content is the initial state, which precedes every write.
        let mut value = None;
        let mut begun = 0;
        let mut ended = 0;
        for candidate in content {
            let Some((from, until)) = self.written.get(candidate).copied().flatten() else {
                return Ok(());
            };
            ended = ended.max(until);
            if from >= begun {
                value = Some(candidate);
                begun = from;
            }
        }
        if let Some(before) = before.filter(|before| ended < before.begun) {
            let first = format_content(&[before.value]);
            let then = format_content(content);
            let (other, at) = *before.read;
            let message =
                format!("{} read {then}, after {} had read {first}", node.named(), other.named());
            return cx.conflict(at, &[node, other], message);
        }
        let is_newer = self.newest.as_ref().is_none_or(|newest| newest.begun < begun);
        if let Some(value) = value
            && is_newer
        {
            self.newest =
                Some(Newest { begun, value: value.clone(), read: Ignored((node, cx.moment)) });
        }
        Ok(())
    }
}
