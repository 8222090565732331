//! The form for values of any type.

use kernel::settings::metadata::TypeHint;
use serde_json::{Map, Number, Value};

use super::codes::Code;
use super::diagnostic::Diagnostic;
use super::expr;
use super::fields::FieldContext;
use super::forms::Leaf;
use super::message_text::sanitize_input;
use super::raw::{RawRon, ShallowValue};
use super::resolved::RonValue;

const EXPECTED: &str =
    "a number, a string, a boolean, `None`, a list or a map with distinct string keys";

/// Returns a form for any value that JSON can represent.
pub(crate) fn json(hint: TypeHint) -> Leaf<Value> {
    Leaf::new("any value", Value::Null, to_ron, move |field, raw| match raw.parse_shallow() {
        ShallowValue::Text(text) if hint == TypeHint::Number => evaluate(field, raw, &text),
        ShallowValue::Text(text)
            if hint == TypeHint::Other && mentions_only_parameters(field, &text) =>
        {
            let title = format!("`{}` could be a string or an expression", field.name);
            let note = format!(
                "give the method's parameter a type hint: `{0}: int` or `{0}: float` for an \
                 expression, or `{0}: str`",
                field.name
            );
            field.report(
                Diagnostic::error(Code::S104, raw.span, title)
                    .label("this names a parameter of the scenario")
                    .note(note),
            );
            None
        }
        _ => read(field, raw),
    })
}

fn mentions_only_parameters(field: FieldContext<'_, '_>, text: &str) -> bool {
    let words = text.split(|it: char| !it.is_alphanumeric() && it != '_');
    let mut names = words.filter(|it| it.starts_with(|it: char| !it.is_ascii_digit())).peekable();
    let cx = field.parent.cx;
    cx.is_expression(text) && names.peek().is_some() && names.all(|it| cx.is_expression(it))
}

fn evaluate(field: FieldContext<'_, '_>, raw: RawRon<'_>, text: &str) -> Option<Value> {
    let expr::Value::Number(number) = field.parent.cx.evaluate(raw, text)? else {
        field.report_wrong_type(raw, "a number", &sanitize_input(raw.text));
        return None;
    };
    // A whole number is displayed without a fraction.
    read_number(&number.to_string()).or_else(|| Number::from_f64(number)).map(Value::Number)
}

fn read(field: FieldContext<'_, '_>, raw: RawRon<'_>) -> Option<Value> {
    let invalid = || {
        field.report_wrong_type(raw, EXPECTED, &sanitize_input(raw.text));
        None
    };
    match raw.parse_shallow() {
        ShallowValue::Tuple("None", items) if items.is_empty() => Some(Value::Null),
        ShallowValue::Bool(flag) => Some(flag.into()),
        ShallowValue::Text(text) => Some(text.into()),
        ShallowValue::Number => read_number(raw.text).map(Value::Number).or_else(invalid),
        ShallowValue::List(items) => items.into_iter().map(|it| read(field, it)).collect(),
        ShallowValue::Map(entries) => {
            let mut map = Map::new();
            for entry in entries {
                if !entry.is_key_valid || map.insert(entry.key, read(field, entry.value)?).is_some()
                {
                    return invalid();
                }
            }
            Some(map.into())
        }
        _ => invalid(),
    }
}

fn read_number(literal: &str) -> Option<Number> {
    let digits = literal.replace('_', "");
    if digits.contains(['.', 'e', 'E']) {
        Number::from_f64(digits.parse().ok()?)
    } else {
        Number::from_i128(digits.parse().ok()?)
    }
}

fn to_ron(value: &Value) -> RonValue {
    match value {
        Value::Null => RonValue::Leaf("None".to_owned()),
        Value::Bool(_) | Value::Number(_) => RonValue::Leaf(value.to_string()),
        Value::String(text) => RonValue::text(text),
        Value::Array(items) => RonValue::List(items.iter().map(to_ron).collect()),
        Value::Object(map) => {
            RonValue::Map(map.iter().map(|(key, it)| (key.clone(), to_ron(it))).collect())
        }
    }
}
