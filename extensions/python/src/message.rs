//! Messages, operations and outputs: a kind with named fields.

use std::fmt;

use kernel::canonical::StableHasher;
use kernel::text::Text;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::name::Name;
use crate::value::{Fields, Value, hash_field_shapes, write_arguments};

/// A kind with named fields.
///
/// The last fields can be those of the runtime, whose names start with `#`: the value of an enum's
/// member, the number of a call, and the keys of a component. Only the keys are shown.
///
/// The binary encoding ends with a checksum of the kind, the field names and the types. A fault
/// that edits the encoding can therefore change only the values, as it can for a Rust type.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Message {
    pub(crate) kind: Name,
    pub(crate) fields: Fields,
}

fn shape_checksum(kind: &str, fields: &Fields) -> [u8; 4] {
    let mut hasher = StableHasher::default();
    hasher.write_bytes(kind.as_bytes());
    hash_field_shapes(fields, &mut hasher);
    let [a, b, c, d, ..] = hasher.finish().to_le_bytes();
    [a, b, c, d]
}

impl Serialize for Message {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Message { kind, fields } = self;
        if serializer.is_human_readable() {
            return (kind, fields).serialize(serializer);
        }
        // The name of the type is the message's kind in traces and metrics.
        serializer.serialize_newtype_struct(kind.0, &(kind, fields, shape_checksum(kind.0, fields)))
    }
}

impl<'de> Deserialize<'de> for Message {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Message, D::Error> {
        if deserializer.is_human_readable() {
            return Deserialize::deserialize(deserializer)
                .map(|(kind, fields)| Message { kind, fields });
        }
        let (kind, fields, checksum) = <(Text, Fields, [u8; 4])>::deserialize(deserializer)?;
        if checksum != shape_checksum(kind.as_str(), &fields) {
            return Err(D::Error::custom("the shape of the message has changed"));
        }
        Ok(Message { kind: Name::intern(kind.as_str())?, fields })
    }
}

impl fmt::Debug for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind.0)?;
        let count =
            self.fields.iter().take_while(|(name, _)| !name.as_str().starts_with('#')).count();
        let (own, envelope) = self.fields.split_at(count);
        for (name, value) in envelope {
            if let ("#keys", Value::Tuple(keys)) = (name.as_str(), value) {
                keys.iter().try_for_each(|key| write!(f, "[{key}]"))?;
            }
        }
        write_arguments(f, own)
    }
}

#[cfg(test)]
mod tests {
    use kernel::canonical::digest;
    use kernel::wire;

    use super::*;

    fn message(value: Value) -> Message {
        Message {
            kind: Name::new("echo").unwrap(),
            fields: vec![("origin".into(), Value::Int(3)), ("value".into(), value)],
        }
    }

    #[test]
    fn the_kind_is_visible_to_the_engine() {
        assert_eq!(digest(&message(Value::None)).kind, "echo");
    }

    #[test]
    fn a_flipped_bit_changes_only_a_scalar() {
        let original =
            message(serde_json::json!({"a": [1, 2.5, "x", null, true], "b": {"c": []}}).into());
        let shape =
            |message: &Message| format!("{message}").replace(|c| !"[]{}()=".contains(c), "");
        let bytes = wire::encode(&original);
        let mut accepted = 0;
        for bit in 0..8 * bytes.len() {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            if let Some(other) = wire::decode::<Message>(&flipped) {
                accepted += 1;
                assert_eq!(
                    (other.kind, &other.fields[0].0, &other.fields[1].0),
                    (original.kind, &"origin".into(), &"value".into())
                );
                assert!(matches!(other.fields[0].1, Value::Int(_)));
                assert_eq!(shape(&other), shape(&original), "{other}");
            }
        }
        assert!(accepted >= 64, "every bit of the float should be accepted");
    }

    #[test]
    fn deep_nesting_is_rejected() {
        let list = wire::encode(&Value::List(vec![Value::None]));
        assert_eq!(wire::decode::<Value>(&[list[..2].repeat(30_000), vec![0]].concat()), None);
        assert!(wire::decode::<Value>(&[list[..2].repeat(30), vec![0]].concat()).is_some());
    }
}
