//! A link that combines messages to the same receiver into batches.
//!
//! * Sources: Nagle 1984 (RFC 896); Kafka's `batch.size` and `linger.ms`.
//! * Requires and provides: fair-loss links.
//! * Cost: one network message per batch, and an added delay of at most the linger time.
//! * Fault model: crash-recovery. A crash discards the batches that have not been sent yet.
//! * Limitations: losing a batch loses all messages in it.

use alloc::collections::BTreeMap;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

use base::batch::BATCH_BYTES_MAX;
use kernel::canonical::nominal_size;
use kernel::prelude::*;
use kernel::wire;
use macros::payload;

use super::arq::Retransmit;

/// The limits of a batch. A batch is sent as soon as it reaches any limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub struct BatchConfig {
    /// Send the batch once it has this number of messages.
    #[setting(name = "messages", default = 1000000, range = 1..=1_000_000)]
    pub max_messages: u32,
    /// Send the batch once it reaches this size. Default: 16KiB, as in Kafka.
    ///
    /// A message that exceeds this size is sent in a separate batch.
    #[setting(name = "bytes", size, from = Option<u64>, map = max_bytes.unwrap_or(16 << 10))]
    pub max_bytes: u64,
    /// Maximum time that the first message waits before the batch is sent.
    #[setting(default = "0s")]
    pub linger: SimDuration,
}

impl BatchConfig {
    /// Returns whether a batch has room for messages whose encodings take `bytes`, and which take
    /// `nominal_bytes` on a link. Small messages take many times their encoded size there, so
    /// `max_bytes` alone would let a batch outgrow a fair-loss link.
    #[must_use]
    pub fn holds(&self, bytes: u64, nominal_bytes: u64) -> bool {
        bytes <= self.max_bytes && nominal_bytes <= self.max_bytes.max(BATCH_BYTES_MAX.into())
    }
}

/// The messages of a batch, in the order in which they were sent.
#[payload]
pub struct Batch<M>(pub Vec<M>);

impl<M: fmt::Display> fmt::Display for Batch<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(first) = self.0.first() {
            first.fmt(f)?;
        }
        match self.0.len() {
            0 | 1 => Ok(()),
            count => write!(f, " and {} more", count - 1),
        }
    }
}

/// One endpoint of a batching link.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct BatchingLink<M> {
    config: BatchConfig,
    /// The unsent batch for each receiver.
    pending: BTreeMap<NodeId, PendingBatch<M>>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct PendingBatch<M> {
    messages: Vec<M>,
    bytes: u64,
    nominal_bytes: u64,
    /// The time at which the batch must be sent, on the monotonic clock.
    deadline: LocalTime,
}

impl<M> BatchingLink<M> {
    /// Creates a link with these batch limits.
    #[must_use]
    pub const fn new(config: BatchConfig) -> Self {
        BatchingLink { config, pending: BTreeMap::new() }
    }
}

impl<M: Payload> Protocol for BatchingLink<M> {
    type Offers = Link<M, FairLoss>;
    type Needs = Net<Batch<M>>;
    type Timer = Retransmit;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(Transmit { to, msg }) => {
                let me = fx.me();
                for to in to.receivers(me, &fx.env().overlay) {
                    if to == me {
                        fx.send(me, Batch(vec![msg.clone()]))
                    } else {
                        self.enqueue(to, msg.clone(), fx)
                    }
                }
            }
            Event::Indication(Arrival { from, msg }) => {
                for msg in msg.0 {
                    fx.indicate(Arrival { from, msg });
                }
            }
            Event::Timer(Retransmit) => self.on_linger_timeout(fx),
        }
    }
}

impl<M: Payload> BatchingLink<M> {
    fn enqueue(&mut self, to: NodeId, msg: M, fx: &mut impl Effects<Self>) {
        let BatchConfig { max_messages, linger, .. } = self.config;
        let bytes = wire::size(&msg) as u64;
        let nominal_bytes = u64::from(nominal_size(&msg));
        if let Some(pending) = self.pending.get(&to)
            && !self.config.holds(pending.bytes + bytes, pending.nominal_bytes + nominal_bytes)
        {
            self.flush(to, fx);
        }
        if self.pending.is_empty() {
            fx.arm(Retransmit, linger);
        }
        let deadline = fx.monotonic().after(linger);
        let pending = self.pending.entry(to).or_insert(PendingBatch {
            messages: Vec::new(),
            bytes: 0,
            nominal_bytes: 0,
            deadline,
        });
        pending.messages.push(msg);
        pending.bytes += bytes;
        pending.nominal_bytes += nominal_bytes;
        if pending.messages.len() >= max_messages as usize || pending.bytes >= self.config.max_bytes
        {
            self.flush(to, fx);
        }
    }

    fn flush(&mut self, to: NodeId, fx: &mut impl Effects<Self>) {
        if let Some(PendingBatch { messages, .. }) = self.pending.remove(&to) {
            fx.send(to, Batch(messages));
        }
        if self.pending.is_empty() {
            fx.disarm(Retransmit);
        }
    }

    /// Sends the batches whose linger time has expired. There may be none, because the batch that
    /// set the timer may have been sent already.
    fn on_linger_timeout(&mut self, fx: &mut impl Effects<Self>) {
        let now = fx.monotonic();
        let expired_receivers = self.pending.iter().filter(|(_, batch)| batch.deadline <= now);
        let expired_receivers: Vec<NodeId> = expired_receivers.map(|(to, _)| *to).collect();
        for to in expired_receivers {
            self.flush(to, fx);
        }
        if let Some(next_deadline) = self.pending.values().map(|pending| pending.deadline).min() {
            fx.arm(Retransmit, next_deadline.since(now));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    const LINGER: SimDuration = SimDuration::from_millis(5);

    fn new_harness(max_messages: u32, max_bytes: u64) -> TestHarness<BatchingLink<u8>> {
        let mut harness = TestHarness::new(BatchingLink::new(BatchConfig {
            max_messages,
            max_bytes,
            linger: LINGER,
        }));
        harness.boot();
        harness
    }

    /// Returns the receiver and the contents of each sent batch.
    fn sent_batches(effects: Vec<Effect<BatchingLink<u8>>>) -> Vec<(Group, Vec<u8>)> {
        let to_batch = |effect: Effect<BatchingLink<u8>>| match effect {
            Effect::Request(Transmit { to, msg }) => Some((to, msg.0)),
            _ => None,
        };
        effects.into_iter().filter_map(to_batch).collect()
    }

    /// A small `u64` has an encoding of one byte, and takes eight on a link.
    #[test]
    fn small_messages_do_not_outgrow_a_fair_loss_link() {
        let config = BatchConfig { max_messages: u32::MAX, max_bytes: 16 << 10, linger: LINGER };
        let mut harness = TestHarness::new(BatchingLink::<u64>::new(config));
        harness.boot();
        for _ in 0..20_000 {
            harness.request(Transmit { to: Group::One(NodeId(1)), msg: 7 });
        }
        let lengths = harness.effects().into_iter().filter_map(|effect| match effect {
            Effect::Request(Transmit { msg, .. }) => Some(msg.0.len()),
            _ => None,
        });
        assert_eq!(Vec::from_iter(lengths), [4_096; 4]);
    }

    #[test]
    fn flushes_when_full_or_linger_expires() {
        let to = |node| Group::One(NodeId(node));
        for mut harness in [new_harness(3, u64::MAX), new_harness(9, 3)] {
            let mut send =
                |node, msg| sent_batches(harness.request(Transmit { to: to(node), msg }).effects());
            assert_eq!(send(1, 7), []);
            assert_eq!(send(2, 8), []);
            assert_eq!(send(1, 9), []);
            assert_eq!(send(1, 10), [(to(1), vec![7, 9, 10])]);
            assert_eq!(send(1, 11), []);
            let effects_after_linger = harness.advance(LINGER).timer(Retransmit).effects();
            assert_eq!(sent_batches(effects_after_linger), [(to(1), vec![11]), (to(2), vec![8])]);
        }
    }

    #[test]
    fn delivers_each_message_of_a_batch() {
        let from = NodeId(1);
        let msg = Batch(vec![7, 8]);
        let effects = new_harness(3, 9).indication(Arrival { from, msg }).effects();
        let expected = [7, 8].map(|msg| Effect::Indicate(Arrival { from, msg }));
        assert_eq!(effects, expected);
    }
}
