//! Message bodies. The simulation models only their size.

use core::fmt;

use kernel::settings::{ErrorKind, Reader};
use serde::de::{Error, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// An opaque message body, represented by its size in bytes. It is serialized as zeros, so it uses
/// as much bandwidth and disk space as real data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MessageBody(pub u32);

impl MessageBody {
    /// Creates a body from the value of the size parameter `keyword`. Reports a size above 1 MiB,
    /// because real networks do not carry larger messages.
    pub fn from_size(bytes: u64, keyword: &'static str, reader: &dyn Reader) -> MessageBody {
        let size = u32::try_from(bytes).ok().filter(|size| *size <= 1 << 20);
        if size.is_none() {
            let title = alloc::format!("`{keyword}` must be at most 1MiB");
            reader.error(ErrorKind::OutOfRange, keyword, title, "too large");
        }
        MessageBody(size.unwrap_or(0))
    }
}

impl Serialize for MessageBody {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&alloc::vec![0; self.0 as usize])
    }
}

impl<'de> Deserialize<'de> for MessageBody {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<MessageBody, D::Error> {
        struct BodyVisitor;

        impl Visitor<'_> for BodyVisitor {
            type Value = MessageBody;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("bytes")
            }

            fn visit_bytes<E: Error>(self, bytes: &[u8]) -> Result<MessageBody, E> {
                let size = u32::try_from(bytes.len());
                size.map(MessageBody).map_err(|_| E::custom("message body is too large"))
            }
        }

        deserializer.deserialize_bytes(BodyVisitor)
    }
}
