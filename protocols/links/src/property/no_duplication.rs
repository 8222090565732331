//! The no-duplication property of links.

use alloc::collections::BTreeMap;
use alloc::format;

use kernel::overlay::Overlay;
use kernel::port::Payload;
use kernel::property::{Checker, Observation, always};
use kernel::summary::summary;

use super::ledger::{Port, Transmission};

/// Checker for no duplication (PL2, LPL2, FPL2, AL2): no process delivers a message more than once.
///
/// Identical messages may be delivered as often as they were sent. A message that was never sent
/// may be delivered once, because the no-creation property covers that case. A delivery that a
/// process replays from its log at the instant of its recovery is not a duplicate.
///
/// Messages from a Byzantine sender are not checked, because such a sender may send a message any
/// number of times.
pub(super) fn no_duplication<M: Payload>(overlay: Overlay) -> impl Checker<Port<M>> {
    // The number of sends and deliveries of each message.
    let counts = BTreeMap::<Transmission<M>, (u32, u32)>::new();
    always::<Port<M>, _>("delivery", counts, move |counts, cx, observation| {
        match *observation {
            Observation::Requested(from, transmit) => {
                for transmission in Transmission::sent(from, transmit, &overlay) {
                    counts.entry(transmission).or_default().0 += 1;
                }
            }
            Observation::Indicated(to, arrival) if !cx.failures.is_untrusted(arrival.from) => {
                let transmission = Transmission::delivered(to, arrival);
                let (sent, times) = counts.entry(transmission).or_default();
                // A delivery at recovery is a replay only if the message was delivered before.
                if *times > 0 && cx.is_recovering(to) {
                    return Ok(());
                }
                cx.count();
                *times += 1;
                if *times > (*sent).max(1) {
                    let from = arrival.from.named();
                    let node = to.named();
                    let msg = summary(&arrival.msg);
                    let sent = if *sent <= 1 { "once" } else { "less often" };
                    let message = format!(
                        "{node} delivered {msg} from {from} {times} times, but it was sent {sent}"
                    );
                    return cx.violation(&[to], message);
                }
            }
            _ => (),
        }
        Ok(())
    })
}
