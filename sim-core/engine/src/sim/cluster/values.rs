//! The messages, timer names, requests, indications and writes that are pending in a run.

use std::hash::{Hash, Hasher};

use kernel::canonical::{digest, payload_digest};
use kernel::disk::Disk;
use kernel::driver::Probe;
use kernel::port::{Ind, Req};
use kernel::port_spec::{Correlate, Correlation};
use kernel::property::Observation;
use kernel::protocol::NetworkStack;
use kernel::wire;

use super::ErasedObservation;
use crate::sim::ids::{
    IndicationSlot, JobIndex, PayloadSlot, ProbeSlot, RequestSlot, TimerSlot, WriteSlot,
};
use crate::sim::index_vec::IndexVec;
use crate::sim::slab::Slab;
use crate::sim::value::{ErasedValue, ValueRef};
use crate::trace::ValueInfo;

/// The pending values of a run. The engine refers to each one by its slot.
pub trait Values {
    /// Returns a value for display or encoding.
    fn get(&self, value: ValueRef) -> &dyn ErasedValue;

    /// Returns the facts about a value that a trace keeps next to its summary.
    fn describe(&self, value: ValueRef) -> ValueInfo;

    /// Drops a value and frees its slot.
    fn free(&mut self, value: ValueRef);

    /// Clones a value into a new slot.
    fn duplicate(&mut self, value: ValueRef) -> ValueRef;

    /// Decodes a message and returns its slot, or `None` if the bytes are malformed.
    fn decode_message(&mut self, bytes: &[u8]) -> Option<PayloadSlot>;

    /// Decodes a request and returns its slot and hash, or `None` if the bytes are malformed.
    fn decode_request(&mut self, bytes: &[u8]) -> Option<(RequestSlot, u64)>;

    /// Appends the request of a job that has only one. Returns `false` if the bytes are malformed.
    fn add_encoded_job(&mut self, bytes: &[u8]) -> bool;

    /// Creates request number `n` (counting from 0) of a job and returns its slot and hash.
    fn create_request(&mut self, job: JobIndex, n: u64, seed: u64) -> (RequestSlot, u64);

    /// Returns the role of a request or an indication in a request-response exchange.
    fn correlate(&self, observation: ErasedObservation) -> Option<Correlation>;

    /// Returns whether the timer in `slot` belongs to a link.
    fn is_link_timer(&self, slot: TimerSlot) -> bool;

    /// Returns whether two slots hold the same timer name.
    fn is_same_timer(&self, first_slot: TimerSlot, second_slot: TimerSlot) -> bool;

    /// Stores the program's lifecycle timer, if it has one. Returns its slot and its hash.
    fn create_lifecycle_timer(&mut self) -> Option<(TimerSlot, u64)>;

    /// Stores the timer of the link, if there is one. Returns its slot and its hash.
    fn create_link_timer(&mut self) -> Option<(TimerSlot, u64)>;

    /// Returns whether a slow disk delays a write. See
    /// [`Disk::waits_for_device`](kernel::disk::Disk::waits_for_device).
    fn waits_for_device(&self, write: WriteSlot) -> bool;

    /// Returns the number of occupied slots.
    fn occupied_slots(&self) -> usize;

    /// Hashes a message, to measure it.
    fn hash_message(&self, slot: PayloadSlot, hasher: &mut dyn Hasher);

    /// Returns the slots of all messages.
    fn message_slots(&self) -> Vec<PayloadSlot>;
}

/// One slab for each kind of value of the program `P`, and the sources of requests.
pub(in crate::sim) struct TypedValues<P: NetworkStack> {
    pub(super) messages: Slab<PayloadSlot, P::Wire>,
    pub(super) timers: Slab<TimerSlot, P::Timer>,
    pub(super) requests: Slab<RequestSlot, Req<P::Offers>>,
    pub(super) indications: Slab<IndicationSlot, Ind<P::Offers>>,
    pub(super) writes: Slab<WriteSlot, <P::Disk as Disk>::Write>,
    pub(super) probes: Slab<ProbeSlot, Probe>,
    pub jobs: IndexVec<JobIndex, JobRequest<Req<P::Offers>>>,
    pub randomize: fn(&mut Req<P::Offers>, u64),
    pub correlate: Option<Correlate<P::Offers>>,
    pub is_metric_sample: fn(&Ind<P::Offers>) -> bool,
    pub link_timer: Option<P::Timer>,
}

/// The first request of a job, and the function that derives its repetitions.
pub(in crate::sim) struct JobRequest<R> {
    pub request: R,
    pub nth_request: fn(&R, u64) -> R,
}

impl<P: NetworkStack> TypedValues<P> {
    pub(super) fn new() -> Self {
        TypedValues {
            messages: Slab::new(),
            timers: Slab::new(),
            requests: Slab::new(),
            indications: Slab::new(),
            writes: Slab::new(),
            probes: Slab::new(),
            jobs: IndexVec::new(),
            randomize: |_, _| (),
            correlate: None,
            is_metric_sample: |_| false,
            link_timer: None,
        }
    }

    /// Drops all values, and keeps the jobs.
    pub(super) fn clear(&mut self) {
        self.messages.clear();
        self.timers.clear();
        self.requests.clear();
        self.indications.clear();
        self.writes.clear();
        self.probes.clear();
    }
}

impl<P: NetworkStack> Values for TypedValues<P> {
    fn hash_message(&self, slot: PayloadSlot, mut hasher: &mut dyn Hasher) {
        Hash::hash(self.messages.get(slot), &mut hasher);
    }

    fn message_slots(&self) -> Vec<PayloadSlot> {
        self.messages.iter().map(|(slot, _)| slot).collect()
    }

    fn get(&self, value: ValueRef) -> &dyn ErasedValue {
        match value {
            ValueRef::Message(slot) => self.messages.get(slot),
            ValueRef::Timer(slot) => self.timers.get(slot),
            ValueRef::Request(slot) => self.requests.get(slot),
            ValueRef::Indication(slot) => self.indications.get(slot),
            ValueRef::Write(slot) => self.writes.get(slot),
            ValueRef::Probe(slot) => self.probes.get(slot),
        }
    }

    fn describe(&self, value: ValueRef) -> ValueInfo {
        match value {
            ValueRef::Message(slot) => {
                let digest = payload_digest(self.messages.get(slot));
                ValueInfo::Message {
                    kind: digest.kind,
                    payload: digest.hash,
                    frame: self.get(value).hash(),
                }
            }
            ValueRef::Timer(slot) if P::is_tick(*self.timers.get(slot)) => ValueInfo::Tick,
            ValueRef::Indication(slot) if (self.is_metric_sample)(self.indications.get(slot)) => {
                ValueInfo::MetricSample
            }
            _ => ValueInfo::Other(self.get(value).kind()),
        }
    }

    fn free(&mut self, value: ValueRef) {
        match value {
            ValueRef::Message(slot) => drop(self.messages.remove(slot)),
            ValueRef::Timer(slot) => drop(self.timers.remove(slot)),
            ValueRef::Request(slot) => drop(self.requests.remove(slot)),
            ValueRef::Indication(slot) => drop(self.indications.remove(slot)),
            ValueRef::Write(slot) => drop(self.writes.remove(slot)),
            ValueRef::Probe(slot) => drop(self.probes.remove(slot)),
        }
    }

    fn duplicate(&mut self, value: ValueRef) -> ValueRef {
        match value {
            ValueRef::Message(slot) => ValueRef::Message(self.messages.duplicate(slot)),
            ValueRef::Timer(slot) => ValueRef::Timer(self.timers.duplicate(slot)),
            ValueRef::Request(slot) => ValueRef::Request(self.requests.duplicate(slot)),
            ValueRef::Indication(slot) => ValueRef::Indication(self.indications.duplicate(slot)),
            ValueRef::Write(slot) => ValueRef::Write(self.writes.duplicate(slot)),
            ValueRef::Probe(slot) => ValueRef::Probe(self.probes.duplicate(slot)),
        }
    }

    fn decode_message(&mut self, bytes: &[u8]) -> Option<PayloadSlot> {
        let message = wire::decode(bytes)?;
        Some(self.messages.insert(message))
    }

    fn decode_request(&mut self, bytes: &[u8]) -> Option<(RequestSlot, u64)> {
        let request: Req<P::Offers> = wire::decode(bytes)?;
        let hash = digest(&request).hash;
        Some((self.requests.insert(request), hash))
    }

    fn add_encoded_job(&mut self, bytes: &[u8]) -> bool {
        let Some(request) = wire::decode(bytes) else { return false };
        self.jobs.push(JobRequest { request, nth_request: |request, _| request.clone() });
        true
    }

    fn create_request(&mut self, job: JobIndex, n: u64, seed: u64) -> (RequestSlot, u64) {
        let JobRequest { request, nth_request } = &self.jobs[job];
        let mut request = match n {
            0 => request.clone(),
            n => nth_request(request, n),
        };
        (self.randomize)(&mut request, seed);
        let hash = digest(&request).hash;
        (self.requests.insert(request), hash)
    }

    fn correlate(&self, observation: ErasedObservation) -> Option<Correlation> {
        self.correlate?(&match observation {
            ErasedObservation::Requested(node, slot) => {
                Observation::Requested(node, self.requests.get(slot))
            }
            ErasedObservation::Indicated(node, slot) => {
                Observation::Indicated(node, self.indications.get(slot))
            }
            _ => return None,
        })
    }

    fn is_link_timer(&self, slot: TimerSlot) -> bool {
        self.link_timer == Some(*self.timers.get(slot))
    }

    fn is_same_timer(&self, first_slot: TimerSlot, second_slot: TimerSlot) -> bool {
        self.timers.get(first_slot) == self.timers.get(second_slot)
    }

    fn create_lifecycle_timer(&mut self) -> Option<(TimerSlot, u64)> {
        let timer = P::hooks().lifecycle_timer?;
        Some((self.timers.insert(timer), digest(&timer).hash))
    }

    fn create_link_timer(&mut self) -> Option<(TimerSlot, u64)> {
        let timer = self.link_timer?;
        Some((self.timers.insert(timer), digest(&timer).hash))
    }

    fn waits_for_device(&self, write: WriteSlot) -> bool {
        P::Disk::waits_for_device(self.writes.get(write))
    }

    fn occupied_slots(&self) -> usize {
        self.messages.occupied()
            + self.timers.occupied()
            + self.requests.occupied()
            + self.indications.occupied()
            + self.writes.occupied()
            + self.probes.occupied()
    }
}
