//! Scenario variants: named sets of overrides in a scenario file.

use super::OwnedOverride;
use crate::read::name::{invalid_name_label, is_valid_directory_name};
use crate::syntax::context::Context;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::message_text::{join_names_or_none, sanitize_input};
use crate::syntax::overrides::{Segment, path_segments};
use crate::syntax::parse_errors;
use crate::syntax::raw::{Entry as Field, RawRon, ShallowValue};
use crate::syntax::source_span::SourceSpan;

/// A variant defined in a scenario file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Variant {
    /// The variant's name.
    pub name: String,
    /// The properties listed in the variant's own `expect_violation` field. Does not include those
    /// inherited from the base scenario.
    pub expect_violation: Vec<String>,
    /// The source location of the variant.
    pub span: SourceSpan,
}

/// Maximum number of variants. Validating each variant requires reading the whole file again.
const VARIANTS_MAX: usize = 50;

/// Returns the variants of a file together with their overrides. Reports malformed variants.
pub(super) fn parse_variants<'s>(
    cx: &Context<'s>,
    fields: &[Field<'s>],
) -> Vec<(Variant, Vec<OwnedOverride<'s>>)> {
    let Some(field) = fields.iter().find(|field| field.key == "variants") else {
        return Vec::new();
    };
    let report = |code, span, title: &str, label: &str| {
        cx.report(Diagnostic::error(code, span, title).label(label))
    };
    let entries = match field.value.parse_shallow() {
        ShallowValue::Map(entries) => entries,
        other => {
            let label = format!("found {}", other.describe());
            report(
                Code::S104,
                field.value.span,
                "`variants` must be a map, such as `{ \"name\": ( .. ) }`",
                &label,
            );
            return Vec::new();
        }
    };
    let mut variants: Vec<(Variant, Vec<OwnedOverride<'s>>)> = Vec::new();
    for entry in entries {
        if variants.len() == VARIANTS_MAX {
            let title = format!("a scenario can have at most {VARIANTS_MAX} variants");
            report(Code::S004, entry.key_span, &title, "exceeds the limit");
            return Vec::new();
        }
        if !entry.is_key_valid || !is_valid_directory_name(&entry.key) {
            let title = format!("invalid variant name `{}`", sanitize_input(&entry.key));
            report(
                Code::S105,
                entry.key_span,
                &title,
                invalid_name_label(&entry.key)
                    .as_deref()
                    .unwrap_or("expected a string of letters, digits, `-`, `_` and `.`"),
            );
            continue;
        }
        if let Some((first, _)) = variants.iter().find(|(variant, _)| variant.name == entry.key) {
            let description = format!("variant `{}`", sanitize_input(&entry.key));
            cx.report(Diagnostic::duplicate(&description, entry.key_span, first.span));
            continue;
        }
        let fields = match entry.value.parse_shallow() {
            ShallowValue::Struct("", fields) => fields,
            ShallowValue::Tuple("", items) if items.is_empty() => Vec::new(),
            ShallowValue::Map(_) => {
                let value = entry.value;
                cx.report(parse_errors::diagnose_curly_braces(value.text, 0, &|range| {
                    value.subspan(range.start, range.end)
                }));
                continue;
            }
            other => {
                let label = format!("found {}", other.describe());
                report(
                    Code::S104,
                    entry.value.span,
                    "a variant must be a struct of the fields to override, `( .. )`",
                    &label,
                );
                continue;
            }
        };
        let sets = variant_overrides(cx, &fields);
        let mut targets = sets.iter().filter_map(|(path, _)| path.first());
        if let Some(inner) = targets.find(|it| matches!(it.name.as_str(), "name" | "variants")) {
            let title = format!("a variant cannot override `{}`", inner.name);
            report(Code::S101, inner.span, &title, "allowed only at the top level");
        }
        let violations = sets
            .iter()
            .rfind(|(path, _)| matches!(&path[..], [it] if it.name == "expect_violation"));
        let expect_violation = match violations.map(|(_, value)| value.parse_shallow()) {
            Some(ShallowValue::List(items)) => {
                let text = |raw: RawRon<'_>| match raw.parse_shallow() {
                    ShallowValue::Text(text) => Some(text),
                    _ => None,
                };
                items.into_iter().filter_map(text).collect()
            }
            _ => Vec::new(),
        };
        let span = entry.span();
        variants.push((Variant { name: entry.key, expect_violation, span }, sets));
    }
    variants
}

/// Converts a variant to overrides. `params`, `network` and `stop` are merged key by key, and all
/// other fields are replaced. The entries of `set` are applied last.
fn variant_overrides<'s>(cx: &Context<'_>, fields: &[Field<'s>]) -> Vec<OwnedOverride<'s>> {
    let segment = |field: &Field<'s>| Segment { name: field.key.clone(), span: field.key_span };
    let mut sets = Vec::new();
    for field in fields.iter().filter(|field| field.key != "set") {
        let inner = match (field.key.as_str(), field.value.parse_shallow()) {
            ("params", ShallowValue::Map(entries))
                if entries.iter().all(|entry| entry.is_key_valid) =>
            {
                entries
            }
            ("network" | "stop", ShallowValue::Struct("", fields)) => fields,
            _ => {
                sets.push((vec![segment(field)], field.value));
                continue;
            }
        };
        sets.extend(inner.iter().map(|inner| (vec![segment(field), segment(inner)], inner.value)));
    }
    for field in fields.iter().filter(|field| field.key == "set") {
        sets.extend(path_overrides(cx, field.value));
    }
    sets
}

/// Converts the entries of a variant's `set` to overrides.
fn path_overrides<'s>(cx: &Context<'_>, set: RawRon<'s>) -> Vec<OwnedOverride<'s>> {
    let report = |span, label: String| {
        let title = "`set` must be a map from quoted paths to values";
        let help = "write `set: {\"network.loss\": 0.2}`";
        cx.report(Diagnostic::error(Code::S104, span, title).label(label).help(help, Vec::new()));
    };
    let entries = match set.parse_shallow() {
        ShallowValue::Map(entries) => entries,
        other => {
            report(set.span, format!("found {}", other.describe()));
            Vec::new()
        }
    };
    let to_override = |entry: Field<'s>| {
        let span = entry.key_span;
        if !entry.is_key_valid {
            report(span, "missing quotes".to_owned());
            return None;
        }
        let mut path = path_segments(span.source, &entry.key, span.start + 1);
        // Escapes and raw strings shift the segments, so point to the whole key.
        if span.range().len() != entry.key.len() + 2 {
            path.iter_mut().for_each(|segment| segment.span = span);
        }
        Some((path, entry.value))
    };
    entries.into_iter().filter_map(to_override).collect()
}

pub(super) fn unknown_variant_error(
    variants: &[(Variant, Vec<OwnedOverride<'_>>)],
    name: &str,
    span: SourceSpan,
) -> Diagnostic {
    let names = || variants.iter().map(|(variant, _)| variant.name.as_str());
    let title = format!("unknown variant `{}`", sanitize_input(name));
    let diagnostic = Diagnostic::error(Code::S102, span, title).label("unknown name");
    let available = join_names_or_none(names());
    let diagnostic = diagnostic.suggest(name, names());
    diagnostic.note(format!("variants of this scenario: {available}"))
}
