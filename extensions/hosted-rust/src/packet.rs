//! The encoded form of a hosted node's messages.

use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::marker::PhantomData;
use std::sync::Arc;

use kernel::wire;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::StateMachine;
use crate::kind::Kind;

/// An encoded message of the state machine `M`.
#[derive(derive_more::Display)]
#[display("{}", contents.description)]
pub struct Packet<M> {
    contents: Arc<Contents>,
    machine: PhantomData<fn() -> M>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord, Hash)]
struct Contents {
    /// A valid encoding of the message.
    bytes: Vec<u8>,
    /// The text in traces. It is computed even if no trace is recorded: describing a message runs
    /// third-party code, which can change thread-local state such as the keys of the next
    /// `HashMap`.
    description: String,
    kind: Option<Kind>,
}

impl<M: StateMachine> Packet<M> {
    /// Encodes a message.
    ///
    /// # Panics
    /// Panics if the message cannot be decoded again. Dropping it instead would look like a network
    /// fault.
    pub(crate) fn encode(message: &M::Message) -> Packet<M> {
        let bytes = postcard::to_vec(message).ok();
        bytes.and_then(Packet::from_bytes).unwrap_or_else(|| {
            panic!(
                "postcard cannot encode and decode this `{}`; encode it with another format, such \
                 as JSON, and use `type Message = Vec<u8>`",
                std::any::type_name::<M::Message>()
            )
        })
    }

    fn from_bytes(bytes: Vec<u8>) -> Option<Packet<M>> {
        let description = M::describe_message(&wire::decode(&bytes)?);
        let contents = Contents { bytes, kind: Kind::of(&description), description };
        Some(Packet { contents: Arc::new(contents), machine: PhantomData })
    }

    pub(crate) fn decode(&self) -> M::Message {
        wire::decode(&self.contents.bytes).expect("the message has been decoded before")
    }
}

impl<M> Serialize for Packet<M> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        struct Bytes<'a>(&'a [u8]);

        impl Serialize for Bytes<'_> {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_bytes(self.0)
            }
        }

        // The engine takes the kind of a message from its serde name, which is not part of the
        // encoding.
        let kind = self.contents.kind.map_or("", |kind| kind.0);
        serializer.serialize_newtype_struct(kind, &Bytes(&self.contents.bytes))
    }
}

impl<'de, M: StateMachine> Deserialize<'de> for Packet<M> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Packet::from_bytes(Vec::deserialize(deserializer)?)
            .ok_or_else(|| serde::de::Error::custom("the bytes are not a valid message"))
    }
}

// Derived implementations of the remaining traits would require `M` to implement them.

impl<M> fmt::Debug for Packet<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl<M> Clone for Packet<M> {
    fn clone(&self) -> Self {
        Packet { contents: Arc::clone(&self.contents), machine: PhantomData }
    }
}

impl<M> PartialEq for Packet<M> {
    fn eq(&self, other: &Self) -> bool {
        self.contents == other.contents
    }
}

impl<M> Eq for Packet<M> {}

impl<M> PartialOrd for Packet<M> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<M> Ord for Packet<M> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.contents.cmp(&other.contents)
    }
}

impl<M> Hash for Packet<M> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.contents.hash(hasher);
    }
}
