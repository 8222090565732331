//! Collects the values that are nested in a payload, while it is being formatted.

use std::cell::RefCell;
use std::fmt::Display;

/// Maximum number of parts of one value, including repeated ones.
const PARTS_MAX: usize = 1_024;

/// A value inside a payload. It can be the key of a job, an order or a request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Part {
    /// The name of its type.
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

/// Returns the parts that `format` notes.
pub(crate) fn collect_parts(format: impl FnOnce()) -> Vec<Part> {
    COLLECTOR.set(Some(Collector::default()));
    let _collection = Collection;
    format();
    COLLECTOR.take().unwrap_or_default().parts
}

/// Returns whether the value that is being formatted is only examined for its parts.
#[must_use]
pub fn is_collecting_parts() -> bool {
    COLLECTOR.with_borrow(Option::is_some)
}

/// Adds a part to the value that is being examined, if there is one.
pub fn note_part(type_name: &'static str, value: &dyn Display) {
    // While the collector is taken, formatting the part notes no others.
    let Some(mut collector) = COLLECTOR.take() else { return };
    if collector.parts.len() < PARTS_MAX {
        collector.parts.push(Part { type_name, text: value.to_string() });
    }
    COLLECTOR.set(Some(collector));
}

/// Sets whether the next values are inside a payload, and returns whether the previous ones were.
pub(crate) fn replace_nesting(is_nested: bool) -> bool {
    COLLECTOR.with_borrow_mut(|collector| {
        collector.as_mut().is_some_and(|active| std::mem::replace(&mut active.is_nested, is_nested))
    })
}
