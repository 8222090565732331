//! The typed tree through which tools see the values of any protocol.

mod serializer;
mod variants;

use std::borrow::Cow;
use std::fmt;

use kernel::text::sanitize;
use serde::Serialize;
use serde_json::Number;

pub use variants::Variants;

/// Maximum length of a printed string, in bytes.
const STRING_BYTES_MAX: usize = 60;
/// The serde name of the enums that only route a value to a port or a layer.
const EITHER: &str = "Either";
/// The serde name of a node's ID.
const NODE_ID: &str = "NodeId";

/// A value in serde's data model, with the names of its types and variants.
///
/// It prints as a [`Pattern`](crate::outputs::Pattern) that matches it, unless a string is too long
/// or needs escapes.
#[derive(Clone, Debug, PartialEq)]
pub enum Value {
    /// `None`, `()` or a number that is not finite. `Some(x)` is represented as `x`.
    None,
    /// A boolean.
    Bool(bool),
    /// An integer or a finite floating-point number.
    Number(Number),
    /// A string, including any padding.
    Text(String),
    /// A sequence or a tuple.
    List(Vec<Value>),
    /// The keys and values of a map.
    Map(Vec<(Value, Value)>),
    /// The named fields of a record.
    Fields(Vec<(Cow<'static, str>, Value)>),
    /// A struct, or a variant of an enum.
    Record(Record),
}

/// A value of a named type.
#[derive(Clone, Debug, PartialEq)]
pub struct Record {
    /// The serde name of the struct or the enum.
    pub type_name: &'static str,
    /// The name of the variant, if the type is an enum.
    pub variant: Option<&'static str>,
    /// The named fields, the list of unnamed fields, or the only unnamed field. A unit has none.
    pub contents: Option<Box<Value>>,
}

impl Value {
    /// Converts a value to a tree.
    ///
    /// # Panics
    /// Panics if the value's `Serialize` implementation fails.
    #[must_use]
    pub fn new<T: Serialize + ?Sized>(value: &T) -> Value {
        value.serialize(serializer::TreeSerializer).expect("a payload should be serializable")
    }

    /// Removes all `Either`s in a value, apart from those in the keys of maps.
    pub(crate) fn without_routing(self) -> Value {
        match self {
            Value::Record(Record { type_name: EITHER, contents: Some(contents), .. }) => {
                contents.without_routing()
            }
            Value::Record(record) => {
                let contents = record.contents.map(|it| Box::new(it.without_routing()));
                Value::Record(Record { contents, ..record })
            }
            Value::List(items) => {
                Value::List(items.into_iter().map(Value::without_routing).collect())
            }
            Value::Map(entries) => Value::Map(
                entries.into_iter().map(|(key, it)| (key, it.without_routing())).collect(),
            ),
            Value::Fields(fields) => Value::Fields(
                fields.into_iter().map(|(name, it)| (name, it.without_routing())).collect(),
            ),
            value => value,
        }
    }

    /// Returns the value inside all structs and `Either`s, whose names patterns omit.
    pub(crate) fn unwrapped(&self) -> &Value {
        match self {
            Value::Record(record) if record.variant.is_none() || record.type_name == EITHER => {
                record.contents.as_deref().map_or(&Value::None, Value::unwrapped)
            }
            value => value,
        }
    }

    /// Returns the name and the record of a variant.
    pub(crate) fn variant(&self) -> Option<(&'static str, &Record)> {
        match self.unwrapped() {
            Value::Record(record) => Some((record.variant?, record)),
            _ => None,
        }
    }

    /// Returns the field, or the entry of a map, with this name. Case is ignored.
    pub(crate) fn field(&self, name: &str) -> Option<&Value> {
        match self.unwrapped() {
            Value::Fields(fields) => {
                fields.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|it| &it.1)
            }
            Value::Map(entries) => entries
                .iter()
                .find(|(key, _)| key.to_key().eq_ignore_ascii_case(name))
                .map(|it| &it.1),
            _ => None,
        }
    }

    /// Returns whether `predicate` holds for a direct part of the value. Keys are not parts.
    pub(crate) fn any_part(&self, mut predicate: impl FnMut(&Value) -> bool) -> bool {
        match self.unwrapped() {
            Value::List(items) => items.iter().any(predicate),
            Value::Map(entries) => entries.iter().any(|(_, it)| predicate(it)),
            Value::Fields(fields) => fields.iter().any(|(_, it)| predicate(it)),
            Value::Record(record) => record.contents.as_deref().is_some_and(predicate),
            Value::None | Value::Bool(_) | Value::Number(_) | Value::Text(_) => false,
        }
    }

    /// Returns the items of a list, or the entries of a map as pairs. A map from nodes to numbers
    /// is a vector instead, which has zeros for the other nodes, up to at least `length` items.
    pub(crate) fn items(&self, length: usize) -> Option<Cow<'_, [Value]>> {
        match self.unwrapped() {
            Value::List(items) => Some(Cow::Borrowed(items)),
            Value::Map(entries) => {
                let pair = |(key, it): &(Value, Value)| Value::List(vec![key.clone(), it.clone()]);
                let pairs = || entries.iter().map(pair).collect();
                Some(Cow::Owned(to_vector(entries, length).unwrap_or_else(pairs)))
            }
            _ => None,
        }
    }

    /// Returns serde's JSON representation of the value.
    #[must_use]
    pub fn to_json(&self) -> serde_json::Value {
        match self {
            Value::None => serde_json::Value::Null,
            Value::Bool(flag) => (*flag).into(),
            Value::Number(number) => number.clone().into(),
            Value::Text(text) => text.as_str().into(),
            Value::List(items) => items.iter().map(Value::to_json).collect(),
            Value::Map(entries) => {
                entries.iter().map(|(key, it)| (key.to_key(), it.to_json())).collect()
            }
            Value::Fields(fields) => {
                fields.iter().map(|(name, it)| (name.as_ref(), it.to_json())).collect()
            }
            Value::Record(Record { variant, contents, .. }) => match (*variant, contents) {
                (Some(name), Some(contents)) => serde_json::json!({ name: contents.to_json() }),
                (Some(name), None) => name.into(),
                (None, Some(contents)) => contents.to_json(),
                (None, None) => serde_json::Value::Null,
            },
        }
    }

    /// Returns the name of the map entry that has this key.
    fn to_key(&self) -> String {
        match self.unwrapped() {
            Value::Text(text) => text.clone(),
            key => key.to_string(),
        }
    }
}

impl Record {
    fn value(
        type_name: &'static str,
        variant: Option<&'static str>,
        contents: Option<Value>,
    ) -> Value {
        Value::Record(Record { type_name, variant, contents: contents.map(Box::new) })
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.unwrapped() {
            Value::None => f.write_str("None"),
            Value::Bool(flag) => write!(f, "{flag}"),
            Value::Number(number) => write!(f, "{number}"),
            Value::Text(text) => {
                let quote = if text.contains('\'') { '"' } else { '\'' };
                write!(f, "{quote}{}{quote}", sanitize(unpadded(text), STRING_BYTES_MAX))
            }
            Value::List(_) | Value::Map(_) => {
                let items = self.items(0).unwrap_or_default();
                let items: Vec<String> = items.iter().map(Value::to_string).collect();
                write!(f, "[{}]", items.join(", "))
            }
            Value::Fields(fields) => {
                let fields: Vec<String> = fields
                    .iter()
                    .map(|(name, it)| format!("{}: {it}", sanitize(name, STRING_BYTES_MAX)))
                    .collect();
                write!(f, "({})", fields.join(", "))
            }
            Value::Record(Record { variant, contents, .. }) => {
                f.write_str(&sanitize(variant.unwrap_or_default(), STRING_BYTES_MAX))?;
                match contents.as_deref().map(Value::unwrapped) {
                    None => Ok(()),
                    Some(fields @ Value::Fields(_)) => write!(f, "{fields}"),
                    Some(contents) => write!(f, "({contents})"),
                }
            }
        }
    }
}

/// Removes the padding that gives a payload its size.
pub(crate) fn unpadded(text: &str) -> &str {
    text.trim_end_matches('\0')
}

/// Converts a map from nodes to numbers to a list with at least `length` items. Returns `None` for
/// any other map, and for one whose list would be huge.
fn to_vector(entries: &[(Value, Value)], length: usize) -> Option<Vec<Value>> {
    let zero = Value::Number(0.into());
    let mut items = vec![zero.clone(); length];
    for (key, count) in entries {
        let (Value::Record(Record { type_name: NODE_ID, .. }), Value::Number(_)) = (key, count)
        else {
            return None;
        };
        let index = usize::from(key.to_key().parse::<u16>().ok()?);
        items.resize(items.len().max(index + 1), zero.clone());
        items[index] = count.clone();
    }
    Some(items)
}
