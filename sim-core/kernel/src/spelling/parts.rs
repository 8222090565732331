//! Lists the values that are nested in a payload, each with its type.

use std::any::type_name;
use std::cell::RefCell;
use std::fmt::{Debug, Display};

use super::Spelling;
use crate::id::NodeId;
use crate::summary::summarize_into;
use crate::text::Text;

/// Maximum number of parts of one value, and of characters of one part.
const PARTS_MAX: usize = 256;
const PART_CHARS_MAX: usize = 200;
/// The number of characters after which the rest of a value is not examined.
const VALUE_CHARS_MAX: usize = 20_000;

/// A value inside a payload. It can be the key of a job, an order or a request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Part {
    /// The name of its type. All strings have that of `String`.
    pub type_name: &'static str,
    /// Its text.
    pub text: String,
}

#[derive(Default)]
struct Collector {
    parts: Vec<Part>,
    /// Whether the value that is being formatted is inside a payload.
    is_nested: bool,
}

thread_local! {
    static COLLECTOR: RefCell<Option<Collector>> = const { RefCell::new(None) };
}

/// A guard that ends the collection, also if a user's `Debug` panics.
struct Collection;

impl Drop for Collection {
    fn drop(&mut self) {
        COLLECTOR.set(None);
    }
}

impl Spelling {
    /// Returns the distinct parts of a value. Only [`Spelling::Itemized`] has any.
    #[must_use]
    pub fn parts(self, value: &dyn Debug) -> Vec<Part> {
        if self != Spelling::Itemized {
            return Vec::new();
        }
        COLLECTOR.set(Some(Collector::default()));
        let _collection = Collection;
        // `Debug` reaches the items of every container, which `Display` does not.
        let text = format_args!("{value:?}");
        self.apply(|| summarize_into(&mut String::new(), &text, VALUE_CHARS_MAX));
        COLLECTOR.take().unwrap_or_default().parts
    }
}

/// Returns whether the value that is being formatted is only examined for its parts.
#[must_use]
pub fn is_collecting_parts() -> bool {
    COLLECTOR.with_borrow(Option::is_some)
}

/// Adds a part to the value that is being examined, if there is one.
pub fn note_part(name: &'static str, value: &dyn Display) {
    // Almost every message has a node or a flag, so those tell no two subjects apart.
    if name == type_name::<NodeId>() || name == type_name::<bool>() {
        return;
    }
    let Some(mut collector) = COLLECTOR.take() else { return };
    if collector.parts.len() < PARTS_MAX {
        let type_name = if name == type_name::<Text>() { type_name::<String>() } else { name };
        let mut part = Part { type_name, text: String::new() };
        summarize_into(&mut part.text, value, PART_CHARS_MAX);
        if !collector.parts.contains(&part) {
            collector.parts.push(part);
        }
    }
    COLLECTOR.set(Some(collector));
}

/// Sets whether the next values are inside a payload, and returns whether the previous ones were.
pub(super) fn replace_nesting(is_nested: bool) -> bool {
    COLLECTOR.with_borrow_mut(|collector| {
        collector.as_mut().is_some_and(|active| std::mem::replace(&mut active.is_nested, is_nested))
    })
}
