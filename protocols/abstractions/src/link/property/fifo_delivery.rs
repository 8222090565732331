//! The FIFO delivery property of links.

use alloc::collections::{BTreeMap, BTreeSet, VecDeque};
use alloc::format;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::port::Payload;
use sim_core::kernel::property::{CheckResult, Moment, Observation, Property, RunEnd, Violation};
use sim_core::kernel::summary::summary;

use super::Port;
use super::ledger::{MessageLedger, Step};

/// Checker for FIFO delivery (FPL4): if a process sends `m1` and then `m2` to the same receiver, the receiver does not
/// deliver `m2` unless it has already delivered `m1`.
///
/// Once the sender or the receiver has crashed, messages between them may be lost, which is a matter for reliable
/// delivery. From then on, gaps are allowed, and the only violation is delivering `m1` after `m2`.
///
/// A delivery is matched to the oldest undelivered send of an identical message, preferably one that has not been
/// skipped. Only undelivered messages are stored. Messages from a Byzantine sender are not checked, nor are deliveries
/// that a process replays at the instant of its recovery.
#[derive(Clone, Debug, Hash)]
pub(super) struct FifoDelivery<M> {
    book: MessageLedger<M>,
    lines: BTreeMap<Ends, Line<M>>,
    deliveries: u64,
    /// Whether any process has delivered a message other than the first one of its channel.
    bound: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Ends {
    from: NodeId,
    to: NodeId,
}

/// The messages from one sender to one receiver, numbered in send order.
#[derive(Clone, Debug, Hash)]
struct Line<M> {
    /// The sequence number of the next message.
    next: u64,
    /// The highest sequence number delivered so far. Undelivered messages with lower numbers have been skipped.
    passed: u64,
    /// The sequence numbers of the undelivered messages. `numbers` indexes the same set by payload.
    missing: BTreeSet<u64>,
    numbers: BTreeMap<M, VecDeque<u64>>,
}

impl<M: Payload> FifoDelivery<M> {
    pub(super) const fn new(book: MessageLedger<M>) -> Self {
        FifoDelivery {
            book,
            lines: BTreeMap::new(),
            deliveries: 0,
            bound: false,
        }
    }
}

impl<M: Payload> Property<Port<M>> for FifoDelivery<M> {
    fn observe(
        &mut self,
        moment: Moment,
        fact: &Observation<'_, Port<M>>,
    ) -> Result<(), Violation> {
        for (trip, step) in self.book.steps(moment, fact) {
            let failures = &self.book.failures;
            let (from, to) = (trip.from, trip.to);
            let line = self.lines.entry(Ends { from, to }).or_default();
            if step == Step::Sent {
                line.send(trip.msg);
                continue;
            }
            if failures.is_untrusted(from) || failures.recovery_at(to, moment).is_some() {
                continue;
            }
            let Some(number) = line.deliver(&trip.msg) else {
                continue; // Spurious and duplicate deliveries are covered by other properties.
            };
            self.deliveries += 1;
            self.bound |= number > 0;
            let violation = |how| {
                let (node, msg, from) = (to.0, summary(&trip.msg), from.0);
                let what = format!("node {node} delivered {msg} from node {from} {how}");
                Violation::new(moment, &[to], what)
            };
            if number < line.passed {
                return Err(violation("after one that was sent later".into()));
            }
            line.passed = number;
            let may_lose = failures.has_crashed(from) || failures.has_crashed(to);
            let earlier = line.missing.first().filter(|first| **first < number);
            if let Some(first) = earlier.filter(|_| !may_lose) {
                let named = line.numbers.iter().find(|(_, of)| of.contains(first));
                let named = named.map_or_else(|| "one".into(), |(msg, _)| summary(msg));
                return Err(violation(format!("before {named}, which was sent earlier")));
            }
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        // A single message per channel does not exercise the property.
        CheckResult::held(if self.bound { self.deliveries } else { 0 }, "delivery")
    }
}

impl<M: Payload> Default for Line<M> {
    fn default() -> Self {
        Line {
            next: 0,
            passed: 0,
            missing: BTreeSet::new(),
            numbers: BTreeMap::new(),
        }
    }
}

impl<M: Payload> Line<M> {
    fn send(&mut self, msg: M) {
        self.missing.insert(self.next);
        self.numbers.entry(msg).or_default().push_back(self.next);
        self.next += 1;
    }

    /// Removes and returns the sequence number of a delivered message. Among identical undelivered messages, picks the
    /// oldest that has not been skipped, or else the oldest. Returns `None` if there is none.
    fn deliver(&mut self, msg: &M) -> Option<u64> {
        let of = self.numbers.get_mut(msg)?;
        let place = of.iter().position(|number| *number >= self.passed);
        let number = of.remove(place.unwrap_or(0))?;
        if of.is_empty() {
            self.numbers.remove(msg);
        }
        self.missing.remove(&number);
        Some(number)
    }
}
