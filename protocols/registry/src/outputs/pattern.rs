//! The patterns of `outputs` assertions, which match values in serde's JSON representation.

use kernel::text::sanitize;
use serde_json::{Map, Value};

/// Maximum length of a string in a report, in bytes.
const STRING_BYTES_MAX: usize = 60;
/// The replacement for a string that patterns must not see.
const HIDDEN: &str = "\0hidden";

/// A pattern. Names are compared without case, so `balance: 40` and `Balance(40)` match the same
/// values.
#[derive(Clone, Debug, PartialEq)]
pub enum Pattern {
    /// `_`
    Any,
    /// A string, a number, a boolean or `None`.
    Scalar(Value),
    /// `name: pattern`
    Field(String, Box<Pattern>),
    /// `Name(arguments)`, or `(name: pattern, ..)` with an empty name.
    Kind(String, Vec<Pattern>),
    /// `(1, 2)` or `[1, 2]`
    Sequence(Vec<Pattern>),
}

/// How closely a value must agree with a pattern.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Precision {
    /// In its names and types.
    Shape,
    /// In its values too.
    Value,
}

impl Pattern {
    /// Returns whether the pattern matches the value or any part of it.
    pub(super) fn occurs_in(&self, value: &Value, precision: Precision) -> bool {
        self.matches(value, precision) || children(value).any(|it| self.occurs_in(it, precision))
    }

    fn matches(&self, value: &Value, precision: Precision) -> bool {
        let named = |name: &str| {
            value
                .as_object()?
                .iter()
                .find(|(key, _)| key.eq_ignore_ascii_case(name))
                .map(|(_, it)| it)
        };
        let is_match = match (self, value) {
            (Pattern::Any, _) => true,
            (_, Value::String(text)) if text == HIDDEN => false,
            // Payloads are strings, which may be padded to their size.
            (Pattern::Scalar(scalar), Value::String(text))
                if scalar.is_string() || scalar.is_number() =>
            {
                precision == Precision::Shape
                    || scalar.as_str().map_or_else(|| scalar.to_string(), str::to_owned)
                        == unpadded(text)
            }
            (Pattern::Scalar(scalar), _) if precision == Precision::Shape => {
                scalar.is_null()
                    || value.is_null()
                    || std::mem::discriminant(scalar) == std::mem::discriminant(value)
            }
            (Pattern::Scalar(Value::Number(a)), Value::Number(b)) if a.is_f64() || b.is_f64() => {
                a.as_f64() == b.as_f64()
            }
            (Pattern::Scalar(scalar), _) => scalar == value,
            (Pattern::Field(name, pattern), _) => {
                named(name).is_some_and(|it| pattern.matches(it, precision))
            }
            (Pattern::Kind(name, arguments), _) if name.is_empty() => {
                match_arguments(arguments, value, precision)
            }
            (Pattern::Kind(name, arguments), Value::String(unit)) => {
                arguments.is_empty() && unpadded(unit) == name
            }
            (Pattern::Kind(name, arguments), _) => {
                named(name).is_some_and(|it| match_arguments(arguments, it, precision))
            }
            (Pattern::Sequence(patterns), _) => {
                to_sequence(value, patterns.len()).is_some_and(|items| {
                    (items.len() == patterns.len() || precision == Precision::Shape)
                        && patterns
                            .iter()
                            .zip(&items)
                            .all(|(pattern, item)| pattern.matches(item, precision))
                })
            }
        };
        // A pattern need not name the variant around a value.
        is_match || variant(value).is_some_and(|(_, contents)| self.matches(contents, precision))
    }

    /// Returns the kind that the pattern starts with, if any.
    pub(super) fn kind(&self) -> Option<&str> {
        match self {
            Pattern::Kind(name, _) if !name.is_empty() => Some(name),
            _ => None,
        }
    }
}

/// Returns whether a value or one of its parts has this name, as a variant, a field or a string.
pub(super) fn has_name(value: &Value, name: &str) -> bool {
    let keys = value.as_object().into_iter().flat_map(Map::keys).map(String::as_str);
    keys.chain(value.as_str()).any(|it| it.eq_ignore_ascii_case(name))
        || children(value).any(|it| has_name(it, name))
}

/// Returns whether a value or one of its parts is this variant. A nested string does not count,
/// because it may be a payload.
pub(super) fn has_variant(value: &Value, kind: &str) -> bool {
    variant(value).is_some_and(|(name, _)| name.eq_ignore_ascii_case(kind))
        || children(value).any(|it| has_variant(it, kind))
}

/// Replaces each string with a value that only `_` matches.
pub(super) fn hide_strings(value: &mut Value) {
    match value {
        Value::String(_) => *value = HIDDEN.into(),
        Value::Array(items) => items.iter_mut().for_each(hide_strings),
        Value::Object(fields) => fields.values_mut().for_each(hide_strings),
        _ => (),
    }
}

/// A named argument and a single string match at any depth. Other arguments match a tuple, or the
/// only field of the contents.
fn match_arguments(arguments: &[Pattern], contents: &Value, precision: Precision) -> bool {
    let (named, positional): (Vec<_>, Vec<_>) =
        arguments.iter().partition(|it| matches!(it, Pattern::Field(..)));
    let only_field =
        contents.as_object().filter(|it| it.len() == 1).and_then(|it| it.values().next());
    named.iter().all(|it| it.occurs_in(contents, precision))
        && match positional[..] {
            [] => true,
            [string @ Pattern::Scalar(Value::String(_))] => string.occurs_in(contents, precision),
            [one] => {
                one.matches(contents, precision)
                    || only_field.is_some_and(|it| one.matches(it, precision))
            }
            _ => Pattern::Sequence(positional.into_iter().cloned().collect())
                .matches(contents, precision),
        }
}

fn unpadded(text: &str) -> &str {
    text.trim_end_matches('\0')
}

fn children(value: &Value) -> impl Iterator<Item = &Value> {
    value
        .as_array()
        .into_iter()
        .flatten()
        .chain(value.as_object().into_iter().flat_map(Map::values))
}

fn variant(value: &Value) -> Option<(&String, &Value)> {
    value
        .as_object()
        .filter(|it| it.len() == 1)?
        .iter()
        .next()
        .filter(|(key, _)| key.starts_with(char::is_uppercase))
}

/// Returns the items of a list, or those of a sparse vector with zeros up to `length`.
fn to_sequence(value: &Value, length: usize) -> Option<Vec<Value>> {
    let Value::Object(entries) = value else { return value.as_array().cloned() };
    let mut items = vec![Value::from(0); length];
    for (key, count) in entries {
        if !count.is_u64() {
            return None;
        }
        let index = usize::from(key.parse::<u16>().ok()?);
        items.resize(items.len().max(index + 1), 0.into());
        items[index] = count.clone();
    }
    Some(items)
}

/// Writes a value as a pattern that matches it, unless a string is too long.
pub(super) fn write_value(value: &Value, out: &mut String) {
    let mut write_all = |brackets: [&str; 2], items: Vec<(Option<&String>, &Value)>| {
        out.push_str(brackets[0]);
        for (index, (key, item)) in items.into_iter().enumerate() {
            out.push_str(if index == 0 { "" } else { ", " });
            out.extend(key.map(|it| format!("{}: ", sanitize(it, STRING_BYTES_MAX))));
            write_value(item, out);
        }
        out.push_str(brackets[1]);
    };
    match (value, variant(value), to_sequence(value, 0)) {
        (_, Some((name, Value::Object(fields))), _)
            if variant(&value[name]).is_none() && to_sequence(&value[name], 0).is_none() =>
        {
            write_all(
                [&format!("{name}("), ")"],
                fields.iter().map(|(key, it)| (Some(key), it)).collect(),
            );
        }
        (_, Some((name, contents)), _) => {
            write_all([&format!("{name}("), ")"], vec![(None, contents)])
        }
        (_, _, Some(items)) => write_all(["[", "]"], items.iter().map(|it| (None, it)).collect()),
        (Value::Object(fields), ..) => {
            write_all(["(", ")"], fields.iter().map(|(key, it)| (Some(key), it)).collect())
        }
        (Value::String(text), ..) => {
            out.push_str(&format!("'{}'", sanitize(unpadded(text), STRING_BYTES_MAX)))
        }
        (Value::Null, ..) => out.push_str("None"),
        (scalar, ..) => out.push_str(&scalar.to_string()),
    }
}
