//! The Python values that can leave a node.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fmt;

use kernel::canonical::{StableHasher, digest};
use kernel::spelling::note_part;
use kernel::text::Text;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

/// Maximum nesting of containers, which protects the stack from a hostile datagram.
pub const DEPTH_MAX: u32 = 32;

/// The keyword arguments of a handler.
pub type Fields = Vec<(Text, Value)>;

/// The field with the value of an enum's member. The receiver uses it, but reports show the name.
const ENUM_VALUE: &str = "#value";

/// Returns the fields without the value of an enum's member.
pub fn shown_fields(fields: &[(Text, Value)]) -> &[(Text, Value)] {
    match fields {
        [others @ .., (name, _)] if name.as_str() == ENUM_VALUE => others,
        all => all,
    }
}

/// Hashes the names and the [shapes](Value::hash_shape) of some fields. The value of an enum's
/// member is part of its shape, because another one may not exist.
pub fn hash_field_shapes(fields: &Fields, hasher: &mut StableHasher) {
    for (name, value) in fields {
        hasher.write_bytes(name.as_str().as_bytes());
        value.hash_shape(hasher);
        if name.as_str() == ENUM_VALUE {
            hasher.write_word(digest(value).hash);
        }
    }
}

/// A Python value.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Value {
    None,
    Bool(bool),
    Int(i64),
    /// A larger integer. The bytes are little-endian.
    Long {
        is_negative: bool,
        magnitude: Vec<u8>,
    },
    /// The bits of an IEEE 754 number.
    Float(u64),
    Str(Text),
    Bytes(Vec<u8>),
    List(#[serde(deserialize_with = "nested")] Vec<Value>),
    Tuple(#[serde(deserialize_with = "nested")] Vec<Value>),
    Set(#[serde(deserialize_with = "nested")] BTreeSet<Value>),
    FrozenSet(#[serde(deserialize_with = "nested")] BTreeSet<Value>),
    /// The entries, in insertion order.
    Dict(#[serde(deserialize_with = "nested")] Vec<(Value, Value)>),
    /// An instance of the class with this name. The name of an enum's member includes that of the
    /// enum. A field without a name has the contents of a collection, such as a `Counter`.
    Record(Text, #[serde(deserialize_with = "nested")] Fields),
}

impl Value {
    /// Returns an integer. The bytes are little-endian, without leading zeros.
    pub fn from_magnitude(is_negative: bool, magnitude: Vec<u8>) -> Value {
        let small = (magnitude.len() <= 8).then(|| {
            let number = magnitude.iter().rfold(0, |sum, byte| sum << 8 | i128::from(*byte));
            i64::try_from(if is_negative { -number } else { number }).ok()
        });
        small.flatten().map_or(Value::Long { is_negative, magnitude }, Value::Int)
    }

    /// Returns whether this key of a set or a dictionary is or contains a record.
    pub fn has_record(&self) -> bool {
        match self {
            Value::Tuple(items) => items.iter().any(Value::has_record),
            Value::FrozenSet(items) => items.iter().any(Value::has_record),
            _ => matches!(self, Value::Record(..)),
        }
    }

    /// Returns one representative of all values that Python considers equal to this one.
    pub fn canonical(&self) -> Value {
        match self {
            Value::Bool(flag) => Value::Int(i64::from(*flag)),
            Value::Float(bits) => {
                let number = f64::from_bits(*bits);
                #[expect(
                    clippy::cast_possible_truncation,
                    reason = "the result is used only if it is exact"
                )]
                let integer = number as i64;
                if integer as f64 == number && integer < i64::MAX {
                    Value::Int(integer)
                } else {
                    self.clone()
                }
            }
            Value::List(items) => Value::List(items.iter().map(Value::canonical).collect()),
            Value::Tuple(items) => Value::Tuple(items.iter().map(Value::canonical).collect()),
            Value::Set(items) | Value::FrozenSet(items) => {
                Value::Set(items.iter().map(Value::canonical).collect())
            }
            Value::Dict(entries) => {
                let sorted = BTreeSet::from_iter(
                    entries.iter().map(|(key, it)| (key.canonical(), it.canonical())),
                );
                Value::Dict(sorted.into_iter().collect())
            }
            Value::Record(class, fields) => {
                let fields = fields.iter().map(|(name, it)| (name.clone(), it.canonical()));
                Value::Record(class.clone(), fields.collect())
            }
            _ => self.clone(),
        }
    }

    /// Returns the value for an `outputs` assertion. Bytes, large integers and keys other than
    /// strings become their text.
    pub fn to_json(&self) -> serde_json::Value {
        match self {
            Value::None => serde_json::Value::Null,
            Value::Bool(flag) => (*flag).into(),
            Value::Int(number) => (*number).into(),
            Value::Float(bits) => f64::from_bits(*bits).into(),
            Value::Str(text) => text.as_str().into(),
            Value::Long { .. } | Value::Bytes(_) => self.to_string().into(),
            Value::Record(class, fields) if shown_fields(fields).is_empty() => {
                class.as_str().into()
            }
            Value::Record(_, fields) if fields[0].0.as_str().is_empty() => fields[0].1.to_json(),
            Value::Record(_, fields) => {
                fields.iter().map(|(name, it)| (name.as_str(), it.to_json())).collect()
            }
            Value::List(items) | Value::Tuple(items) => items.iter().map(Value::to_json).collect(),
            Value::Set(items) | Value::FrozenSet(items) => {
                items.iter().map(Value::to_json).collect()
            }
            Value::Dict(entries) => {
                let name = |key: &Value| {
                    if let Value::Str(text) = key {
                        text.as_str().to_owned()
                    } else {
                        key.to_string()
                    }
                };
                entries.iter().map(|(key, it)| (name(key), it.to_json())).collect()
            }
        }
    }

    /// Hashes the types and the lengths of the containers, but no scalar.
    pub fn hash_shape(&self, hasher: &mut StableHasher) {
        let (tag, items): (u64, Vec<&Value>) = match self {
            Value::None => (0, Vec::new()),
            Value::Bool(_) => (1, Vec::new()),
            Value::Int(_) | Value::Long { .. } => (2, Vec::new()),
            Value::Float(_) => (3, Vec::new()),
            Value::Str(_) => (4, Vec::new()),
            Value::Bytes(_) => (5, Vec::new()),
            Value::List(items) => (6, items.iter().collect()),
            Value::Tuple(items) => (7, items.iter().collect()),
            Value::Set(items) => (8, items.iter().collect()),
            Value::FrozenSet(items) => (9, items.iter().collect()),
            Value::Dict(entries) => {
                (10, entries.iter().flat_map(|(key, value)| [key, value]).collect())
            }
            Value::Record(class, fields) => {
                hasher.write_bytes(class.as_str().as_bytes());
                hash_field_shapes(fields, hasher);
                (11, Vec::new())
            }
        };
        hasher.write_word((items.len() as u64) << 4 | tag);
        items.into_iter().for_each(|it| it.hash_shape(hasher));
    }
}

fn nested<'de, D: Deserializer<'de>, T: Deserialize<'de>>(deserializer: D) -> Result<T, D::Error> {
    thread_local!(static DEPTH: Cell<u32> = const { Cell::new(0) });
    let depth = DEPTH.replace(DEPTH.get() + 1);
    let result = if depth < DEPTH_MAX {
        T::deserialize(deserializer)
    } else {
        Err(D::Error::custom("a value is nested too deeply"))
    };
    DEPTH.set(depth);
    result
}

impl From<serde_json::Value> for Value {
    fn from(json: serde_json::Value) -> Value {
        use serde_json::Value as Json;
        match json {
            Json::Null => Value::None,
            Json::Bool(flag) => Value::Bool(flag),
            Json::Number(number) => match (number.as_i64(), number.as_u64()) {
                (Some(small), _) => Value::Int(small),
                (_, Some(large)) => Value::from_magnitude(false, large.to_le_bytes().to_vec()),
                _ => Value::Float(number.as_f64().unwrap_or_default().to_bits()),
            },
            Json::String(text) => Value::Str(text.as_str().into()),
            Json::Array(items) => Value::List(items.into_iter().map(Value::from).collect()),
            Json::Object(map) => Value::Dict(
                map.into_iter()
                    .map(|(key, it)| (Value::Str(key.as_str().into()), it.into()))
                    .collect(),
            ),
        }
    }
}

/// Converts a request or an indication of a built-in port.
pub fn to_value(value: &impl Serialize) -> Value {
    serde_json::to_value(value).expect("a port should have a JSON representation").into()
}

/// Writes items that are separated by commas, between two brackets.
pub fn write_items<T>(
    f: &mut fmt::Formatter<'_>,
    [open, close]: [&str; 2],
    items: impl IntoIterator<Item = T>,
    write: impl Fn(&mut fmt::Formatter<'_>, T) -> fmt::Result,
) -> fmt::Result {
    f.write_str(open)?;
    for (index, item) in items.into_iter().enumerate() {
        f.write_str(if index == 0 { "" } else { ", " })?;
        write(f, item)?;
    }
    f.write_str(close)
}

/// Writes some fields like the arguments of a call: `(origin=0, text="a")`.
pub fn write_arguments(f: &mut fmt::Formatter<'_>, fields: &[(Text, Value)]) -> fmt::Result {
    let brackets = if fields.is_empty() { ["", ""] } else { ["(", ")"] };
    write_items(f, brackets, fields, |f, (name, value)| match name.as_str() {
        "" => write!(f, "{value}"),
        name => write!(f, "{name}={value}"),
    })
}

/// Formats the value much like Python's `repr`.
impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let item = |f: &mut fmt::Formatter<'_>, it: &Value| write!(f, "{it}");
        match self {
            Value::Int(_) | Value::Long { .. } => note_part("int", self),
            Value::Str(_) => note_part(std::any::type_name::<String>(), self),
            Value::Bytes(_) => note_part("bytes", self),
            Value::Tuple(_) => note_part("tuple", self),
            Value::Record(..) => note_part("object", self),
            _ => (),
        }
        match self {
            Value::None => f.write_str("None"),
            Value::Bool(flag) => f.write_str(if *flag { "True" } else { "False" }),
            Value::Int(number) => write!(f, "{number}"),
            Value::Long { is_negative, magnitude } => {
                f.write_str(if *is_negative { "-0x" } else { "0x" })?;
                magnitude.iter().rev().try_for_each(|it| write!(f, "{it:02x}"))
            }
            Value::Record(class, fields) => {
                f.write_str(class.as_str()).and_then(|()| write_arguments(f, shown_fields(fields)))
            }
            Value::Float(bits) => write!(f, "{:?}", f64::from_bits(*bits)),
            Value::Str(text) => write!(f, "{text}"),
            Value::Bytes(bytes) => write!(f, "b\"{}\"", bytes.escape_ascii()),
            Value::List(items) => write_items(f, ["[", "]"], items, item),
            Value::Tuple(items) => {
                write_items(f, ["(", if items.len() == 1 { ",)" } else { ")" }], items, item)
            }
            Value::Set(items) | Value::FrozenSet(items) => write_items(f, ["{", "}"], items, item),
            Value::Dict(entries) => {
                write_items(f, ["{", "}"], entries, |f, (key, it)| write!(f, "{key}: {it}"))
            }
        }
    }
}

impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self}")
    }
}
