//! Message fields, and the fields that consumers require or are allowed to see.
//!
//! Source: Fowler 2017 ("What do you mean by event-driven?"), on event-carried state transfer. The
//! header `total=120` defines the field `total`. The publisher alone chooses the fields of a
//! message, and every consumer of the message receives all of them. A consumer may therefore see
//! data that it is not entitled to, or depend on a field that the publisher later removes.

use alloc::vec::Vec;

use kernel::text::Text;

use crate::{Publish, split_header};

/// The message fields that the consumers of a queue require and are allowed to see.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct FieldPolicy {
    /// Fields without which a message cannot be processed.
    pub required: Vec<Text>,
    /// The only fields that the consumers are allowed to see. `None` allows all fields.
    pub allowed: Option<Vec<Text>>,
}

impl FieldPolicy {
    /// Returns `true` if the message lacks a required field.
    #[must_use]
    pub fn lacks_required(&self, publish: &Publish) -> bool {
        let mut required = self.required.iter();
        !required.all(|required_field| {
            field_names(publish).any(|field| field == required_field.as_str())
        })
    }

    /// Returns the first field of the message that the consumers are not allowed to see.
    #[must_use]
    pub fn first_forbidden(&self, publish: &Publish) -> Option<Text> {
        let allowed = self.allowed.as_ref()?;
        let is_allowed = |field: &&str| allowed.iter().any(|name| name.as_str() == *field);
        field_names(publish).find(|field| !is_allowed(field)).map(Text::from)
    }
}

/// Returns the names of the message's fields. The `version` header is not a field, because it only
/// identifies the schema of the other headers.
fn field_names(publish: &Publish) -> impl Iterator<Item = &str> {
    let headers = publish.properties.iter().flat_map(|properties| &properties.headers);
    let names = headers.map(|header| split_header(header).0);
    names.filter(|name| *name != "version")
}
