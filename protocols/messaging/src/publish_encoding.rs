//! The wire format of published messages.

use alloc::sync::Arc;
use core::fmt;

use serde::de::{Error, SeqAccess, Visitor};
use serde::ser::SerializeStruct;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::body::MessageBody;
use super::port::Publish;
use super::properties::MessageProperties;

const FLAG_POISON: u8 = 1;
const FLAG_PROPERTIES: u8 = 2;
const FLAG_BODY: u8 = 4;

const FIELDS: &[&str] = &["key", "priority", "flags", "properties", "body"];

impl Serialize for Publish {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let properties = self.properties.as_deref();
        let body = properties.map(|props| props.body);
        let body = body.filter(|body| *body > MessageBody(0));
        let properties = properties.filter(|props| props.has_metadata());
        let poison = if self.poison { FLAG_POISON } else { 0 };
        let presence_flags =
            properties.map_or(0, |_| FLAG_PROPERTIES) | body.map_or(0, |_| FLAG_BODY);
        let mut fields = serializer.serialize_struct("Publish", FIELDS.len())?;
        fields.serialize_field("key", &self.key)?;
        fields.serialize_field("priority", &self.priority)?;
        fields.serialize_field("flags", &(poison | presence_flags))?;
        if let Some(properties) = properties {
            fields.serialize_field("properties", properties)?;
        }
        if let Some(body) = &body {
            fields.serialize_field("body", body)?;
        }
        fields.end()
    }
}

impl<'de> Deserialize<'de> for Publish {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct PublishVisitor;

        impl<'de> Visitor<'de> for PublishVisitor {
            type Value = Publish;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("a message")
            }

            fn visit_seq<A: SeqAccess<'de>>(self, mut fields: A) -> Result<Publish, A::Error> {
                fn next_field<'de, T: Deserialize<'de>, A: SeqAccess<'de>>(
                    fields: &mut A,
                ) -> Result<T, A::Error> {
                    let field = fields.next_element()?;
                    field.ok_or_else(|| A::Error::custom("truncated message"))
                }
                let key = next_field(&mut fields)?;
                let priority = next_field(&mut fields)?;
                let flags: u8 = next_field(&mut fields)?;
                if flags & !(FLAG_POISON | FLAG_PROPERTIES | FLAG_BODY) != 0 {
                    return Err(A::Error::custom("message has unknown flags"));
                }
                let mut properties = match flags & FLAG_PROPERTIES {
                    0 => None,
                    _ => Some(next_field::<MessageProperties, _>(&mut fields)?),
                };
                if flags & FLAG_BODY != 0 {
                    properties.get_or_insert_default().body = next_field(&mut fields)?;
                }
                Ok(Publish {
                    key,
                    priority,
                    poison: flags & FLAG_POISON != 0,
                    properties: properties.map(Arc::new),
                })
            }
        }

        deserializer.deserialize_struct("Publish", FIELDS, PublishVisitor)
    }
}

#[cfg(test)]
mod tests {
    use kernel::text::Text;
    use kernel::wire::{decode, encode, size};

    use super::*;

    #[test]
    fn absent_properties_take_no_space() {
        let plain = Publish::with_key("ann");
        assert_eq!(
            size(&plain),
            4 + 1 + 1,
            "only the key, the priority and the flags should be encoded"
        );
        let with_properties = Publish {
            poison: true,
            properties: Some(Arc::new(MessageProperties {
                exchange: Text::from("orders"),
                ..MessageProperties::default()
            })),
            ..plain.clone()
        };
        let large = Publish {
            properties: Some(Arc::new(MessageProperties {
                body: MessageBody(1000),
                ..MessageProperties::default()
            })),
            ..plain.clone()
        };
        assert_eq!(
            size(&large),
            size(&plain) + 2 + 1000,
            "a body should add only its length prefix and its bytes"
        );
        for publish in [plain, with_properties, large] {
            assert_eq!(decode(&encode(&publish)), Some(publish));
        }
        assert_eq!(decode::<Publish>(&[0, 0, 8]), None, "unknown flags are rejected");
    }
}
