//! Finds a setting in the resolved text of a protocol, which a node's database also stores.

use crate::syntax::raw::{RawRon, ShallowValue};

/// Returns the values of the settings with this name, at any depth, or `None` if none has a value.
/// A path such as `queues.name` selects the settings within another.
#[must_use]
pub fn setting_value(protocol_text: &str, path: &str) -> Option<String> {
    let protocol = RawRon::detached(protocol_text);
    let found = path.split('.').fold(vec![protocol], |parents, name| {
        parents.into_iter().flat_map(|parent| find_fields(parent, name)).collect()
    });
    let texts = found.into_iter().map(|value| value.without_rust_syntax().text);
    let stated: Vec<&str> = texts.filter(|text| *text != "None").collect();
    (!stated.is_empty()).then(|| stated.join(", "))
}

fn find_fields<'s>(value: RawRon<'s>, name: &str) -> Vec<RawRon<'s>> {
    let nested = |child: RawRon<'s>| find_fields(child, name);
    match value.parse_shallow() {
        ShallowValue::Struct(_, fields) => {
            let found = fields.into_iter().map(|field| {
                if field.key == name { vec![field.value] } else { nested(field.value) }
            });
            found.flatten().collect()
        }
        ShallowValue::Map(entries) => {
            entries.into_iter().flat_map(|entry| nested(entry.value)).collect()
        }
        ShallowValue::Tuple(_, items) | ShallowValue::List(items) => {
            items.into_iter().flat_map(nested).collect()
        }
        _ => Vec::new(),
    }
}
