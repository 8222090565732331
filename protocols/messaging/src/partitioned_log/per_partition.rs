//! Runs one instance of a protocol for each partition, so that each partition is replicated and
//! fails over separately.
//!
//! Source: Kafka's partition replicas and Redpanda's Raft group per partition. Both systems combine
//! the heartbeats of all partitions between two brokers into one message. Here, each partition
//! sends its own.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::convert::identity;

use kernel::prelude::*;
use macros::payload;
use serde::{Deserialize, Serialize};

use super::captured::CapturedEffects;

/// The gauges that a node reports as the sum over its partitions.
const ADDITIVE_GAUGES: [&str; 2] = ["lag", "log_bytes"];

/// A message, timer or disk write of one partition.
#[payload(Copy)]
#[display("{msg} (p{partition})")]
pub struct Partitioned<M> {
    /// Index of the partition.
    pub partition: u32,
    /// The message, timer or write.
    pub msg: M,
}

/// The stable storage of each partition that has written to disk.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct PartitionDisks<D>(BTreeMap<u32, D>);

impl<D: Disk> Disk for PartitionDisks<D> {
    type Write = Partitioned<D::Write>;

    fn apply(&mut self, write: Self::Write) {
        self.0.entry(write.partition).or_default().apply(write.msg);
    }
}

/// Independent instances of `P`, one per partition, that share a link and a disk. Every instance
/// receives each request.
///
/// The invariants of `P` are not checked, because they assume one instance per node.
///
/// Marks `broker_message_rejected` for a message to an unknown partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PerPartition<P> {
    pub(super) instances: Vec<P>,
    /// Latest value of each additive gauge in each partition.
    gauges: BTreeMap<&'static str, BTreeMap<u32, u64>>,
}

impl<P> PerPartition<P> {
    /// Creates the instances for the partitions `0..partitions`.
    pub fn new(partitions: u32, instance: impl FnMut(u32) -> P) -> Self {
        PerPartition { instances: (0..partitions).map(instance).collect(), gauges: BTreeMap::new() }
    }
}

impl<P, M, Q> Protocol for PerPartition<P>
where
    P: Protocol<Needs = Link<M, Q>>,
    M: Payload,
    Q: Guarantee,
{
    type Offers = P::Offers;
    type Needs = Link<Partitioned<M>, Q>;
    type Timer = Partitioned<P::Timer>;
    type Disk = PartitionDisks<P::Disk>;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let partitions = (0..).take(self.instances.len());
        match event {
            Event::Boot(Boot { mut disk, incarnation }) => {
                for partition in partitions {
                    let disk = disk.0.remove(&partition).unwrap_or_default();
                    self.dispatch(partition, Event::Boot(Boot { disk, incarnation }), fx);
                }
            }
            Event::Request(request) => {
                for partition in partitions {
                    self.dispatch(partition, Event::Request(request.clone()), fx);
                }
            }
            Event::Indication(Arrival { from, msg: Partitioned { partition, msg } }) => {
                self.dispatch(partition, Event::Indication(Arrival { from, msg }), fx);
            }
            Event::Timer(timer) => self.dispatch(timer.partition, Event::Timer(timer.msg), fx),
        }
    }
}

impl<P, M, Q> PerPartition<P>
where
    P: Protocol<Needs = Link<M, Q>>,
    M: Payload,
    Q: Guarantee,
{
    /// Passes an event to the instance of one partition.
    pub(super) fn dispatch(
        &mut self,
        partition: u32,
        event: Event<P>,
        fx: &mut impl Effects<Self>,
    ) {
        let Some(instance) = self.instances.get_mut(partition as usize) else {
            return fx.mark("broker_message_rejected");
        };
        let mut captured = CapturedEffects::new(fx.env());
        instance.on(event, &mut captured);
        for effect in captured.effects {
            match effect {
                Effect::Gauge(name, value) if ADDITIVE_GAUGES.contains(&name) => {
                    let values = self.gauges.entry(name).or_default();
                    values.insert(partition, value);
                    fx.gauge(name, values.values().sum());
                }
                _ => fx.emit(effect.map(
                    |transmit| transmit.map(|msg| Partitioned { partition, msg }),
                    identity,
                    |msg| Partitioned { partition, msg },
                    |msg| Partitioned { partition, msg },
                )),
            }
        }
    }
}

/// Returns the brokers `0..brokers` in the order in which they are preferred as the leader of
/// `partition`.
///
/// As in Kafka's replica assignment, the first choices rotate over the brokers, and partitions with
/// the same first choice have different second choices. The partitions of a failed broker therefore
/// move to several brokers.
pub(super) fn preferred_leaders(partition: u32, brokers: u32) -> impl Iterator<Item = u32> {
    let first = partition % brokers;
    let shift = partition / brokers;
    let others =
        (0..brokers - 1).map(move |rank| (first + 1 + (shift + rank) % (brokers - 1)) % brokers);
    [first].into_iter().chain(others)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leaders_and_their_successors_are_spread_evenly() {
        let orders: Vec<Vec<u32>> =
            (0..6).map(|partition| preferred_leaders(partition, 3).collect()).collect();
        assert_eq!(orders, [[0, 1, 2], [1, 2, 0], [2, 0, 1], [0, 2, 1], [1, 0, 2], [2, 1, 0]]);
        assert!(preferred_leaders(7, 1).eq([0]));
    }
}
