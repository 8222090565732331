//! The configuration of the `ron` serializer, and adapters for serde.

use std::fmt::Display;

use ron::extensions::Extensions;
use ron::ser::PrettyConfig;
use ron::value::RawValue;
use serde::ser::SerializeStruct;
use serde::{Serialize, Serializer};

/// Maximum line width before wrapping.
pub(crate) const WIDTH: usize = 100;

/// Formats a value on one line.
pub(crate) fn to_line(value: &impl Serialize) -> String {
    to_lines(value, 0)
}

/// Formats the value of a top-level field. Each item of its outer `depth` levels gets its own line.
pub(crate) fn to_lines(value: &impl Serialize, depth: usize) -> String {
    let config = PrettyConfig::new().depth_limit(depth).new_line("\n    ").compact_ranges(true);
    let options = ron::Options::default().with_default_extension(Extensions::IMPLICIT_SOME);
    // The reader has already limited the nesting.
    let options = options.without_recursion_limit();
    let text = options.to_string_pretty(value, config).expect("keywords should be identifiers");
    // `ron` escapes every apostrophe, which obscures an assertion such as `node 0 outputs 'a'`.
    text.replace("\\'", "'")
}

/// A value that is serialized as the string that it displays.
pub(crate) struct Quoted<T>(pub(crate) T);

impl<T: Display> Serialize for Quoted<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

/// A number or a name that is serialized exactly as it is displayed. For example, a probability
/// can have more digits than an `f64`.
pub(crate) struct Literal<T>(pub(crate) T);

impl<T: Display> Serialize for Literal<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let text = self.0.to_string();
        match RawValue::from_ron(&text) {
            Ok(literal) => literal.serialize(serializer),
            Err(_) => serializer.serialize_str(&text),
        }
    }
}

/// Fields that a scenario omits instead of stating `None` or `[]`.
pub(crate) trait OptionalFields: SerializeStruct {
    /// Serializes a field if it has a value.
    fn optional(
        &mut self,
        name: &'static str,
        value: Option<impl Serialize>,
    ) -> Result<(), Self::Error> {
        value.map_or(Ok(()), |value| self.serialize_field(name, &value))
    }

    /// Serializes a list unless it is empty.
    fn list(
        &mut self,
        name: &'static str,
        items: impl IntoIterator<Item: Serialize>,
    ) -> Result<(), Self::Error> {
        let items = Vec::from_iter(items);
        self.optional(name, (!items.is_empty()).then_some(items))
    }
}

impl<S: SerializeStruct> OptionalFields for S {}

/// Returns `value` unless it is the default.
pub(crate) fn unless<T: PartialEq>(default: T, value: T) -> Option<T> {
    (value != default).then_some(value)
}
