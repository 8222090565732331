//! The FIFO delivery property of links.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::format;

use kernel::id::NodeId;
use kernel::port::Payload;
use kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use kernel::summary::summary;

use super::ledger::{LinkEvent, MessageLedger, Port};

/// Checker for FIFO delivery (FPL4): if a process sends `m1` and then `m2` to the same receiver,
/// the receiver does not deliver `m2` unless it has already delivered `m1`.
///
/// Once the sender or the receiver has crashed, messages between them may be lost. Such losses are
/// checked by `reliable_delivery`. After a crash, this checker therefore allows gaps, and the only
/// violation is delivering `m1` after `m2`.
///
/// A delivery is matched to the oldest undelivered send of an identical message. Sends that the
/// receiver has already skipped are matched only if there is no other match. Only undelivered
/// messages are stored. Messages from a Byzantine sender are not checked, nor are deliveries that a
/// process replays at the instant of its recovery.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct FifoDelivery<M> {
    ledger: MessageLedger<M>,
    channels: BTreeMap<Endpoints, Channel<M>>,
    deliveries: u64,
    /// Whether any process has delivered a message other than the first one of its channel.
    exercised: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Endpoints {
    from: NodeId,
    to: NodeId,
}

/// The messages from one sender to one receiver, numbered in send order.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Channel<M> {
    /// The sequence number of the next message.
    next: u64,
    /// The highest sequence number delivered so far. Undelivered messages with lower numbers have
    /// been skipped.
    highest_delivered: u64,
    /// The sequence numbers of the undelivered messages. `numbers` indexes the same set by payload.
    undelivered: BTreeSet<u64>,
    numbers: BTreeMap<M, VecDeque<u64>>,
}

impl<M: Payload> FifoDelivery<M> {
    pub(super) const fn new(ledger: MessageLedger<M>) -> Self {
        FifoDelivery { ledger, channels: BTreeMap::new(), deliveries: 0, exercised: false }
    }
}

impl<M: Payload> Property<Port<M>> for FifoDelivery<M> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, Port<M>>,
    ) -> Result<(), Violation> {
        for (transmission, event) in self.ledger.observe(moment, observation) {
            let failures = &self.ledger.failures;
            let from = transmission.from;
            let to = transmission.to;
            let channel = self.channels.entry(Endpoints { from, to }).or_default();
            if event == LinkEvent::Sent {
                channel.send(transmission.msg);
                continue;
            }
            if failures.is_untrusted(from) || failures.recovery_at(to, moment).is_some() {
                continue;
            }
            let Some(number) = channel.deliver(&transmission.msg) else {
                continue; // Spurious and duplicate deliveries are covered by other properties.
            };
            self.deliveries += 1;
            self.exercised |= number > 0;
            let violation = |detail| {
                let node = to.named();
                let msg = summary(&transmission.msg);
                let from = from.named();
                let message = format!("{node} delivered {msg} from {from} {detail}");
                Violation::new(moment, &[to], message)
            };
            if number < channel.highest_delivered {
                return Err(violation("after one that was sent later".into()));
            }
            channel.highest_delivered = number;
            let may_lose = failures.has_crashed(from) || failures.has_crashed(to);
            let earlier = channel.undelivered.first().filter(|first| **first < number);
            if let Some(first) = earlier
                && !may_lose
            {
                let description =
                    channel.numbers.iter().find(|(_, numbers)| numbers.contains(first));
                let description = description.map_or_else(|| "one".into(), |(msg, _)| summary(msg));
                return Err(violation(format!("before {description}, which was sent earlier")));
            }
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        // A single message per channel does not exercise the property.
        CheckResult::held(if self.exercised { self.deliveries } else { 0 }, "delivery")
    }
}

impl<M: Payload> Default for Channel<M> {
    fn default() -> Self {
        Channel {
            next: 0,
            highest_delivered: 0,
            undelivered: BTreeSet::new(),
            numbers: BTreeMap::new(),
        }
    }
}

impl<M: Payload> Channel<M> {
    fn send(&mut self, msg: M) {
        self.undelivered.insert(self.next);
        self.numbers.entry(msg).or_default().push_back(self.next);
        self.next += 1;
    }

    /// Removes and returns the sequence number of a delivered message. Among identical undelivered
    /// messages, picks the oldest that has not been skipped. If all of them have been skipped,
    /// picks the oldest. Returns `None` if no undelivered message equals `msg`.
    fn deliver(&mut self, msg: &M) -> Option<u64> {
        let numbers = self.numbers.get_mut(msg)?;
        let index = numbers.iter().position(|number| *number >= self.highest_delivered);
        let number = numbers.remove(index.unwrap_or(0))?;
        if numbers.is_empty() {
            self.numbers.remove(msg);
        }
        self.undelivered.remove(&number);
        Some(number)
    }
}
