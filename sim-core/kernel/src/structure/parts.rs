//! Lists the values that are nested in a payload, each with its type.

use std::any::type_name;
use std::fmt::Debug;

use crate::id::NodeId;
use crate::spelling::{Part, Spelling, collect_parts};
use crate::summary::summarize_into;
use crate::text::Text;

/// Maximum length of one part, in characters.
const PART_CHARS_MAX: usize = 200;
/// The number of characters after which the rest of a value is not examined.
const VALUE_CHARS_MAX: usize = 20_000;

/// Returns the distinct parts of a value, if the spelling is [`Spelling::Itemized`]. All strings
/// have the type `String`.
#[must_use]
pub fn parts(value: &dyn Debug, spelling: Spelling) -> Vec<Part> {
    if spelling != Spelling::Itemized {
        return Vec::new();
    }
    // `Debug` reaches the items of every container, which `Display` does not.
    let text = format_args!("{value:?}");
    let format = || summarize_into(&mut String::new(), &text, VALUE_CHARS_MAX);
    let mut parts = spelling.apply(|| collect_parts(format));
    // Almost every message has a node or a flag, so neither can be a key.
    parts.retain(|part| ![type_name::<NodeId>(), type_name::<bool>()].contains(&part.type_name));
    for part in &mut parts {
        let whole = std::mem::take(&mut part.text);
        summarize_into(&mut part.text, &whole, PART_CHARS_MAX);
        if part.type_name == type_name::<Text>() {
            part.type_name = type_name::<String>();
        }
    }
    parts.sort();
    parts.dedup();
    parts
}
