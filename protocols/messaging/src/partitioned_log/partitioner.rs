//! The assignment of records to partitions, and a producer that sends each record to the leader of
//! its partition.
//!
//! Source: Kafka's producer, which batches records per partition.

use core::convert::identity;

use kernel::prelude::*;
use kernel::text::Text;

use super::message::GroupMessage;
use super::per_partition::PerPartition;
use crate::{
    MessageEvent, MessageId, Messaging, MessagingRequest, Producer, ProducerId, ProducerSettings,
};

/// A strategy for assigning records to partitions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum Partitioner {
    /// By the hash of the record's key.
    ByKey,
    /// In round-robin order.
    RoundRobin,
}

impl Partitioner {
    /// Returns the partition for a record. `sequence` is the number of earlier records in all
    /// partitions.
    pub(super) fn partition(self, key: &Text, sequence: u64, partitions: u32) -> u32 {
        let partition = match self {
            Partitioner::ByKey => hash(key.as_str()),
            Partitioner::RoundRobin => sequence,
        } % u64::from(partitions.max(1));
        u32::try_from(partition).unwrap_or(0)
    }
}

/// Hashes a key with FNV-1a, so that the key maps to the same partition in every build.
fn hash(key: &str) -> u64 {
    key.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

type Producers<Q> = PerPartition<Producer<GroupMessage, Q>>;

/// A producer with separate batches, in-flight limits and outboxes for each partition, so that an
/// unavailable partition does not block the others. A replay goes to every partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct PartitionedProducer<Q> {
    producers: Producers<Q>,
    partitioner: Partitioner,
    partitions: u32,
    /// Sequence number of the next request. All partitions share it, so that message IDs are
    /// unique.
    next_sequence: u32,
}

impl<Q> PartitionedProducer<Q> {
    /// Creates a producer for a topic with `partitions` partitions.
    #[must_use]
    pub fn new(settings: ProducerSettings, partitioner: Partitioner, partitions: u32) -> Self {
        PartitionedProducer {
            producers: PerPartition::new(partitions, |_| Producer::new(settings)),
            partitioner,
            partitions,
            next_sequence: 0,
        }
    }
}

impl<Q: AtLeast<FairLoss>> Protocol for PartitionedProducer<Q> {
    type Offers = Messaging;
    type Needs = <Producers<Q> as Protocol>::Needs;
    type Timer = <Producers<Q> as Protocol>::Timer;
    type Disk = <Producers<Q> as Protocol>::Disk;

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        let fx = &mut fx.map_effects(Self::outer);
        match event {
            Event::Request(request) => self.on_request(request, fx),
            Event::Boot(boot) => self.producers.on(Event::Boot(boot), fx),
            Event::Indication(arrival) => self.producers.on(Event::Indication(arrival), fx),
            Event::Timer(timer) => self.producers.on(Event::Timer(timer), fx),
        }
    }
}

impl<Q: AtLeast<FairLoss>> PartitionedProducer<Q> {
    fn outer(effect: Effect<Producers<Q>>) -> Effect<Self> {
        effect.map(identity, identity, identity, identity)
    }

    fn on_request(&mut self, request: MessagingRequest, fx: &mut impl Effects<Producers<Q>>) {
        let seq = self.next_sequence;
        self.next_sequence += 1;
        let (MessagingRequest::Publish(publish) | MessagingRequest::Change(publish)) = &request
        else {
            for producer in &mut self.producers.instances {
                producer.next_sequence = seq;
            }
            return self.producers.on(Event::Request(request), fx);
        };
        let partition = self.partitioner.partition(&publish.key, seq.into(), self.partitions);
        let producer = &mut self.producers.instances[partition as usize];
        producer.next_sequence = seq;
        let producer = ProducerId { node: fx.me(), incarnation: producer.incarnation, queue: 0 };
        let id = MessageId { producer, seq };
        fx.indicate(MessageEvent::Partitioned { id, partition });
        self.producers.dispatch(partition, Event::Request(request), fx);
    }
}
