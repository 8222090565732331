//! References to the protocol-specific values that a cluster stores, and their type-erased view.

use std::fmt::{Debug, Display};

use kernel::canonical::Digest;
use kernel::canonical::digest;
use kernel::wire;
use serde::Serialize;

use super::ids::{IndicationSlot, PayloadSlot, ProbeSlot, RequestSlot, TimerSlot, WriteSlot};

/// A reference to a protocol-specific value: a slot in the slab that stores values of that kind.
/// The holder of the last reference must free the slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ValueRef {
    /// A network message.
    Message(PayloadSlot),
    /// A timer name.
    Timer(TimerSlot),
    /// A request from the workload.
    Request(RequestSlot),
    /// An indication on the node's top-level port.
    Indication(IndicationSlot),
    /// A write to stable storage.
    Write(WriteSlot),
    /// A value for the checker of one property.
    Probe(ProbeSlot),
}

impl ValueRef {
    /// Returns the slot of a message, and panics for another kind of value.
    pub fn message(self) -> PayloadSlot {
        let ValueRef::Message(slot) = self else { panic!("{self:?} has the wrong kind") };
        slot
    }

    /// Returns the slot of a request, and panics for another kind of value.
    pub fn request(self) -> RequestSlot {
        let ValueRef::Request(slot) = self else { panic!("{self:?} has the wrong kind") };
        slot
    }

    /// Returns the slot of an indication, and panics for another kind of value.
    pub fn indication(self) -> IndicationSlot {
        let ValueRef::Indication(slot) = self else { panic!("{self:?} has the wrong kind") };
        slot
    }

    /// Returns the slot of a probe, and panics for another kind of value.
    pub fn probe(self) -> ProbeSlot {
        let ValueRef::Probe(slot) = self else { panic!("{self:?} has the wrong kind") };
        slot
    }

    /// Returns the slot of a write, and panics for another kind of value.
    pub fn write(self) -> WriteSlot {
        let ValueRef::Write(slot) = self else { panic!("{self:?} has the wrong kind") };
        slot
    }
}

/// A value of unknown type that can be displayed and encoded.
pub trait ErasedValue: Debug + Display {
    /// Encodes the value into `buffer`, replacing its contents.
    fn encode_into(&self, buffer: &mut Vec<u8>);

    /// Returns the encoded size in bytes.
    fn size(&self) -> usize;

    /// Returns the kind of a message. See [`Digest::kind`](kernel::canonical::Digest::kind).
    fn kind(&self) -> &'static str {
        self.digest().kind
    }

    /// Returns the kind of a message's outermost frame.
    fn frame_kind(&self) -> &'static str;

    /// Returns the hash of the value. See [`digest`].
    fn hash(&self) -> u64 {
        self.digest().hash
    }

    /// Returns the hash together with the kind.
    fn digest(&self) -> Digest;

    /// Encodes the value into a new vector.
    fn encode(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        self.encode_into(&mut bytes);
        bytes
    }
}

impl<T: Debug + Display + Serialize> ErasedValue for T {
    fn encode_into(&self, buffer: &mut Vec<u8>) {
        wire::encode_into(self, buffer);
    }

    fn size(&self) -> usize {
        wire::size(self)
    }

    fn frame_kind(&self) -> &'static str {
        kernel::canonical::frame_kind(self)
    }

    fn digest(&self) -> Digest {
        digest(self)
    }
}
