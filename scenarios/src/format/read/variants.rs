//! The variants of a file: what they are called, and what they change.

use super::OwnedSet;
use crate::format::declare::{is_fit_for_a_folder, reserved_name_label};
use crate::reader::context::Context;
use crate::reader::place::Place;
use crate::reader::problem::{Code, Problem};
use crate::reader::raw::{Entry as Field, Opened, Raw};
use crate::reader::sets::Segment;
use crate::reader::syntax;
use crate::reader::words::{listed_or_none, shown};

/// A variant of a file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Variant {
    /// Its name.
    pub name: String,
    /// The properties that it is meant to break, as far as it says so itself.
    pub expect_violation: Vec<String>,
    /// Where it is written.
    pub place: Place,
}

/// More variants are refused: to check one is to read the whole file.
const VARIANTS_MAX: usize = 50;

/// The variants of a file, each with its fields. What is wrong with their form is reported.
pub(super) fn variants<'s>(
    cx: &Context<'s>,
    fields: &[Field<'s>],
) -> Vec<(Variant, Vec<Field<'s>>)> {
    let Some(field) = fields.iter().find(|field| field.key == "variants") else {
        return Vec::new();
    };
    let report = |code, place, title: &str, label: &str| {
        cx.report(Problem::error(code, place, title).label(label))
    };
    let entries = match field.value.open() {
        Opened::Map(entries) => entries,
        other => {
            let label = format!("this is {}", other.describe());
            report(
                Code::S104,
                field.value.place,
                "`variants` has to be a map, `{ \"name\": ( .. ) }`",
                &label,
            );
            return Vec::new();
        }
    };
    let mut variants: Vec<(Variant, Vec<Field<'s>>)> = Vec::new();
    for entry in entries {
        if variants.len() == VARIANTS_MAX {
            let title = format!("there are more than {VARIANTS_MAX} variants");
            report(Code::S004, entry.key_place, &title, "one too many");
            return Vec::new();
        }
        if !entry.sound || !is_fit_for_a_folder(&entry.key) {
            let title = format!("`{}` cannot be the name of a variant", shown(&entry.key));
            report(
                Code::S105,
                entry.key_place,
                &title,
                reserved_name_label(&entry.key)
                    .unwrap_or("a text of letters, digits, `-`, `_`, `.`"),
            );
            continue;
        }
        if let Some((first, _)) = variants
            .iter()
            .find(|(variant, _)| variant.name == entry.key)
        {
            let what = format!("variant `{}`", shown(&entry.key));
            cx.report(Problem::twice(&what, entry.key_place, first.place));
            continue;
        }
        let fields = match entry.value.open() {
            Opened::Struct("", fields) => fields,
            Opened::Tuple("", items) if items.is_empty() => Vec::new(),
            Opened::Map(_) => {
                let value = entry.value;
                cx.report(syntax::curly(value.text, 0, &|range| {
                    value.inside(range.start, range.end)
                }));
                continue;
            }
            other => {
                let label = format!("this is {}", other.describe());
                report(
                    Code::S104,
                    entry.value.place,
                    "a variant has to be a struct, `( .. )`, of the fields that differ",
                    &label,
                );
                continue;
            }
        };
        if let Some(inner) = fields
            .iter()
            .find(|field| matches!(field.key.as_str(), "name" | "variants"))
        {
            let title = format!("a variant has no `{}` of its own", shown(&inner.key));
            report(
                Code::S101,
                inner.key_place,
                &title,
                "this belongs to the scenario",
            );
        }
        let violations = fields.iter().find(|field| field.key == "expect_violation");
        let expect_violation = match violations.map(|field| field.value.open()) {
            Some(Opened::List(items)) => {
                let text = |raw: Raw<'_>| match raw.open() {
                    Opened::Text(text) => Some(text),
                    _ => None,
                };
                items.into_iter().filter_map(text).collect()
            }
            _ => Vec::new(),
        };
        let place = entry.place();
        variants.push((
            Variant {
                name: entry.key,
                expect_violation,
                place,
            },
            fields,
        ));
    }
    variants
}

/// A variant as overrides: `params`, `network` and `stop` key by key, all other fields as a whole.
pub(super) fn variant_sets<'s>(fields: &[Field<'s>]) -> Vec<OwnedSet<'s>> {
    let segment = |field: &Field<'s>| Segment {
        name: field.key.clone(),
        place: field.key_place,
    };
    let mut sets = Vec::new();
    for field in fields {
        let inner = match (field.key.as_str(), field.value.open()) {
            ("params", Opened::Map(entries)) if entries.iter().all(|entry| entry.sound) => entries,
            ("network" | "stop", Opened::Struct("", fields)) => fields,
            _ => {
                sets.push((vec![segment(field)], field.value));
                continue;
            }
        };
        sets.extend(
            inner
                .iter()
                .map(|inner| (vec![segment(field), segment(inner)], inner.value)),
        );
    }
    sets
}

pub(super) fn no_variant(
    variants: &[(Variant, Vec<Field<'_>>)],
    name: &str,
    place: Place,
) -> Problem {
    let names = || variants.iter().map(|(variant, _)| variant.name.as_str());
    let title = format!("no variant is called `{}`", shown(name));
    let problem = Problem::error(Code::S102, place, title).label("unknown name");
    let known = listed_or_none(names());
    let problem = problem.suggest(name, names());
    problem.note(format!("variants of this scenario: {known}"))
}
