//! A key-value store with compare-and-set.

use alloc::collections::BTreeMap;

use base::linearizability::SequentialSpec;
use kernel::text::Text;
use kernel::time::LocalTime;
use macros::payload;

use super::{FollowUp, Service};

/// A key-value store in which each key has a value and a version.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct KeyValue;

/// A request to the [`KeyValue`] service.
#[payload]
pub enum KeyValueRequest {
    /// Reads the value and version of a key.
    #[display("Get({_0})")]
    Get(Text),
    /// Sets a key to a value.
    #[display("Put({_0}, {_1})")]
    Put(Text, Text),
    /// Sets a key to a value if the key still has the expected version.
    #[display("CompareAndSet({key}, {version}, {value})")]
    CompareAndSet {
        /// The key to write.
        key: Text,
        /// The expected version, or 0 if the key must not exist yet.
        version: u64,
        /// The new value.
        value: Text,
    },
    /// Updates a key with optimistic concurrency control. The client reads the key and then issues
    /// a compare-and-set. On a conflict, it backs off and retries both steps. A server treats this
    /// request as a [`KeyValueRequest::Get`].
    #[display("Update({_0}, {_1})")]
    Update(Text, Text),
}

impl KeyValueRequest {
    const fn key(&self) -> &Text {
        match self {
            Self::Get(key)
            | Self::Put(key, _)
            | Self::CompareAndSet { key, .. }
            | Self::Update(key, _) => key,
        }
    }
}

/// A reply from the [`KeyValue`] service.
#[payload]
pub enum KeyValueReply {
    /// The current value and its version.
    #[display("Value({_0}, {_1})")]
    Value(Text, u64),
    /// The key does not exist.
    Absent,
    /// The write succeeded. Contains the new version.
    #[display("Stored({_0})")]
    Stored(u64),
    /// The compare-and-set failed because the version did not match. Contains the current version.
    #[display("VersionMismatch({_0})")]
    VersionMismatch(u64),
}

impl SequentialSpec for KeyValue {
    type Request = KeyValueRequest;
    type Reply = KeyValueReply;
    type State = BTreeMap<Text, (Text, u64)>;

    fn apply(state: &mut Self::State, request: &Self::Request, _: LocalTime) -> KeyValueReply {
        let entry = state.get(request.key());
        let current_version = entry.map_or(0, |(_, version)| *version);
        let value = match request {
            KeyValueRequest::Get(_) | KeyValueRequest::Update(..) => {
                return entry.map_or(KeyValueReply::Absent, |(value, version)| {
                    KeyValueReply::Value(value.clone(), *version)
                });
            }
            KeyValueRequest::CompareAndSet { version, .. } if *version != current_version => {
                return KeyValueReply::VersionMismatch(current_version);
            }
            KeyValueRequest::CompareAndSet { value, .. } | KeyValueRequest::Put(_, value) => value,
        };
        state.insert(request.key().clone(), (value.clone(), current_version + 1));
        KeyValueReply::Stored(current_version + 1)
    }

    fn is_read_only(request: &Self::Request) -> bool {
        matches!(request, KeyValueRequest::Get(_) | KeyValueRequest::Update(..))
    }

    fn took_effect(_: &Self::Request, reply: &KeyValueReply) -> bool {
        !matches!(reply, KeyValueReply::VersionMismatch(_))
    }

    /// Returns the FNV-1a hash of the key.
    fn object_id(request: &Self::Request) -> u64 {
        let hash_byte =
            |hash: u64, byte: u8| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3);
        request.key().as_str().bytes().fold(0xcbf2_9ce4_8422_2325, hash_byte)
    }
}

impl Service for KeyValue {
    fn follow_up(
        first_request: &Self::Request,
        request: &Self::Request,
        reply: &KeyValueReply,
    ) -> FollowUp<Self::Request> {
        let (KeyValueRequest::Update(key, value), is_read) =
            (first_request, Self::is_read_only(request))
        else {
            return FollowUp::Done;
        };
        let version = match reply {
            KeyValueReply::VersionMismatch(_) => return FollowUp::Retry(first_request.clone()),
            KeyValueReply::Value(_, version) if is_read => *version,
            KeyValueReply::Absent if is_read => 0,
            _ => return FollowUp::Done,
        };
        let key = key.clone();
        let value = value.clone();
        FollowUp::Next(KeyValueRequest::CompareAndSet { key, version, value })
    }
}
