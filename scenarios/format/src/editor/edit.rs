//! Changes one field in the text of a scenario, and keeps its comments and layout.

use std::ops::Range;

use crate::syntax::raw::{Entry, RawRon, ShallowValue};
use crate::syntax::tokens::{Token, Tokens};
use crate::{Sources, file_value};

/// A change to a field. Each text is one value in RON.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Replaces the value.
    Set(String),
    /// Adds an item to a list.
    Append(String),
}

/// Returns `text` with a change to the field at `path`, such as `["faults", "0", "until"]`. A
/// missing field is added. If `variant` overrides the field, its override changes. Returns `None`
/// if the text has no place for the field, or unless the change has exactly one value.
#[must_use]
pub fn edit(text: &str, variant: Option<&str>, path: &[&str], change: &Change) -> Option<String> {
    let mut sources = Sources::new();
    let file = sources.add("", text);
    let (value, rest) = effective(file_value(&sources, file).ok()?, variant, path);
    let change = match change {
        Change::Set(new) => Change::Set(source_of(new, None, &[])?),
        Change::Append(item) => Change::Append(source_of(item, None, &[])?),
    };
    let (range, replacement) = replace(value, rest, &change)?;
    let mut text = sources.text(file).to_owned();
    text.replace_range(range, &replacement);
    Some(text)
}

/// Returns the value of the field at `path` as it is written.
#[must_use]
pub fn source_of(text: &str, variant: Option<&str>, path: &[&str]) -> Option<String> {
    let mut sources = Sources::new();
    let file = sources.add("", text);
    let (value, rest) = effective(file_value(&sources, file).ok()?, variant, path);
    Some(descend(value, rest)?.text.to_owned())
}

/// Returns the value that determines `path` in a variant, and the rest of the path.
fn effective<'s, 'p>(
    root: RawRon<'s>,
    variant: Option<&str>,
    path: &'p [&'p str],
) -> (RawRon<'s>, &'p [&'p str]) {
    let overridden = variant.and_then(|name| {
        let variant = descend(root, &["variants", name])?;
        let by_path = (1..=path.len()).rev().find_map(|length| {
            Some((descend(variant, &["set", &path[..length].join(".")])?, &path[length..]))
        });
        // A variant merges these fields key by key.
        let length = 1 + usize::from(matches!(path, ["params" | "network" | "stop", _, ..]));
        by_path.or_else(|| Some((descend(variant, path.get(..length)?)?, &path[length..])))
    });
    overridden.unwrap_or((root, path))
}

fn entries(value: RawRon<'_>) -> Vec<Entry<'_>> {
    match value.parse_shallow() {
        ShallowValue::Struct(_, entries) | ShallowValue::Map(entries) => entries,
        _ => Vec::new(),
    }
}

/// Returns the value at a path of field names, keys and list indices.
pub(crate) fn descend<'s>(value: RawRon<'s>, path: &[&str]) -> Option<RawRon<'s>> {
    path.iter().try_fold(value, |value, key| match value.parse_shallow() {
        ShallowValue::List(items) => items.get(key.parse::<usize>().ok()?).copied(),
        _ => entries(value).iter().find(|it| it.key == *key).map(|it| it.value),
    })
}

/// Returns a byte range of the file and its replacement.
fn replace(value: RawRon<'_>, path: &[&str], change: &Change) -> Option<(Range<usize>, String)> {
    let Some((key, rest)) = path.split_first() else {
        return match change {
            Change::Set(new) => Some((value.span.range(), new.clone())),
            Change::Append(item) => append(value, b']', item),
        };
    };
    if let Some(inner) = descend(value, &[key]) {
        return replace(inner, rest, change);
    }
    let leaf = match change {
        Change::Set(new) => new.clone(),
        Change::Append(item) => format!("[{item}]"),
    };
    let field =
        format!("{key}: {}", rest.iter().rfold(leaf, |inner, key| format!("({key}: {inner})")));
    // `until` and `for` exclude each other.
    match entries(value)
        .iter()
        .find(|it| matches!([*key, &it.key], ["until", "for"] | ["for", "until"]))
    {
        Some(other) => Some((other.span().range(), field)),
        None => append(value, b')', &field),
    }
}

/// Inserts an item before the closing `bracket` of a value. The item gets its own line if the
/// bracket has one.
fn append(value: RawRon<'_>, bracket: u8, item: &str) -> Option<(Range<usize>, String)> {
    let tokens: Vec<_> = Tokens::new(value.text).collect();
    let [(token, last), (_, close)] =
        tokens.last_chunk().filter(|[_, (it, _)]| *it == Token::Close(bracket))?;
    let (comma, space) = match token {
        Token::Open(_) => ("", ""),
        Token::Comma => ("", " "),
        _ => (",", " "),
    };
    let gap = &value.text[last.end..close.start];
    let text = match gap.rsplit_once('\n') {
        Some((_, indent)) if indent.trim().is_empty() => {
            format!("{comma}{gap}    {item},\n{indent}")
        }
        _ => format!("{comma}{gap}{space}{item}"),
    };
    Some((value.subspan(last.end, close.start).range(), text))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn appends_in_any_layout() {
        for (before, after) in [
            ("(a: 1)", "(a: 1, network: (late: [X]))"),
            ("(network: ())", "(network: (late: [X]))"),
            ("(network: (late: [\"é]\",]))", "(network: (late: [\"é]\", X]))"),
            ("(network: (late: [\n    A // ]\n]))", "(network: (late: [\n    A, // ]\n    X,\n]))"),
            ("(network: (late: [A /*\n */]))", "(network: (late: [A, /*\n */ X]))"),
        ] {
            assert_eq!(
                edit(before, None, &["network", "late"], &Change::Append("X".into())).unwrap(),
                after
            );
        }
        assert_eq!(edit("(faults: 3)", None, &["faults"], &Change::Append("X".into())), None);
    }

    #[test]
    fn changes_the_value_that_a_variant_uses() {
        let text = r#"(seed: 1, params: {"n": 2, "k": 3}, faults: [], variants: {"v": (params: {"k": 4}, faults: [F(for: 5)], set: {"seed": 6})})"#;
        for (path, old, new) in [
            (&["params", "n"][..], "2", "X"),
            (&["params", "k"], "4", "X"),
            (&["seed"], "6", "X"),
            (&["faults", "0", "until"], "for: 5", "until: X"),
        ] {
            assert_eq!(
                edit(text, Some("v"), path, &Change::Set("X".into())).unwrap(),
                text.replace(old, new)
            );
        }
    }
}
