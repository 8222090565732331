//! Reading a whole file: syntax, overrides, one variant or all of them.

mod overrides;
mod variants;

use super::declare;
use super::entry::Entry;
use super::scenario::Scenario;
use crate::reader::context::Context;
use crate::reader::expr::Value;
use crate::reader::fields::Fields;
use crate::reader::place::{Place, SourceId, Sources};
use crate::reader::problem::{Code, Problem, Severity};
use crate::reader::raw::{Entry as Field, Opened, Origin, Raw};
use crate::reader::resolved::Ron;
use crate::reader::sets::{Node, Segment, Set};
use crate::reader::syntax;
use crate::reader::tokens::{Token, Tokens, trimmed};
use crate::reader::vocabulary::FieldDoc;
use crate::reader::words::shown;
pub use overrides::Overrides;
use overrides::{argument, axis, steps};
pub use variants::Variant;
use variants::{no_variant, variant_sets, variants};

/// A file may begin with it.
const NAME: &str = "Scenario";

/// What came of a file.
#[derive(Debug)]
pub struct Reading {
    /// The scenario, if nothing is wrong with it.
    pub scenario: Option<Scenario>,
    /// The variants of the file.
    pub variants: Vec<Variant>,
    /// Errors and warnings, in the order of their places.
    pub problems: Vec<Problem>,
}

/// Reads `file` under `overrides`: one scenario, or every mistake in it.
#[must_use]
pub fn read(
    sources: &Sources,
    file: SourceId,
    overrides: &Overrides,
    registry: &[&dyn Entry],
) -> Reading {
    let chosen = overrides
        .variant
        .map(|source| (sources.text(source), sources.whole(source)));
    read_variant(sources, file, overrides, registry, chosen)
}

/// Reads a scenario that was changed as a tree, as if it were the file `path`; none if it makes no sense. A tree is always written as
/// legal RON, so its syntax is not checked.
pub(crate) fn read_tree(
    sources: &Sources,
    path: &str,
    tree: &Ron,
    registry: &[&dyn Entry],
) -> Option<Scenario> {
    let mut sources = sources.clone();
    let file = sources.add(path, tree.without_defaults().line());
    let raw = Raw {
        text: sources.text(file),
        place: sources.whole(file),
        origin: Origin::Written,
    };
    // It has to fit into a file. Line breaks make no text eight times as long, so short ones need not be laid out.
    if raw.text.len() > syntax::BYTES_MAX / 8
        && tree.without_defaults().file().len() > syntax::BYTES_MAX
    {
        return None;
    }
    let cx = Context::new(&sources, file, false);
    let scenario = read_scenario(&cx, raw, &[], &Overrides::default(), registry, None);
    scenario.filter(|_| is_sound(&cx.problems.borrow()))
}

fn is_sound(problems: &[Problem]) -> bool {
    problems
        .iter()
        .all(|problem| problem.severity == Severity::Warning)
}

/// Everything that is wrong with `file` under `overrides`, and with each of its variants.
#[must_use]
pub fn validate(
    sources: &Sources,
    file: SourceId,
    overrides: &Overrides,
    registry: &[&dyn Entry],
) -> Vec<Problem> {
    let Reading {
        mut problems,
        variants,
        ..
    } = read_variant(sources, file, overrides, registry, None);
    for variant in &variants {
        let chosen = Some((variant.name.as_str(), variant.place));
        for problem in read_variant(sources, file, overrides, registry, chosen).problems {
            let known = problems.iter().any(|other| {
                (other.code, other.place, &other.title)
                    == (problem.code, problem.place, &problem.title)
            });
            if !known {
                problems.push(problem.note(format!("in variant `{}`", shown(&variant.name))));
            }
        }
    }
    problems.sort_by_key(|problem| problem.place);
    problems
}

/// Every field of a scenario, with those of each protocol and its operations.
#[must_use]
pub fn describe(registry: &[&dyn Entry]) -> Vec<FieldDoc> {
    let mut sources = Sources::new();
    let source = sources.add("", "");
    let cx = Context::new(&sources, source, true);
    let mut fields = Fields::top(&cx, Node::default(), sources.whole(source), NAME);
    declare::scenario(&mut fields, None, &[], registry);
    cx.docs
        .map(std::cell::RefCell::into_inner)
        .unwrap_or_default()
}

/// Is the point of a sweep meant that `overrides` set, if those are meant of which `condition` is true?
///
/// # Errors
/// What is wrong with the parameters of the point, or with the condition there.
pub fn is_meant(
    sources: &Sources,
    file: SourceId,
    overrides: &Overrides,
    condition: &str,
) -> Result<bool, Vec<Problem>> {
    let cx = Context::new(sources, file, false);
    let raw = file_value(sources, file).map_err(|problem| vec![*problem])?;
    let sets: Result<Vec<_>, _> = overrides
        .params
        .iter()
        .map(|id| argument(sources, *id, true))
        .collect();
    let sets = sets.map_err(|problem| vec![*problem])?;
    let mut node = Node::written(raw);
    for (path, value) in &sets {
        node.apply(Set { path, raw: *value });
    }
    crate::reader::params::params(&mut Fields::top(&cx, node, raw.place, NAME));
    let written = top_fields(raw)
        .into_iter()
        .find(|field| field.key == "sweep")
        .map_or(raw, |field| field.value);
    let value = cx.evaluate(written, condition);
    let problems = cx.problems.into_inner();
    match value {
        Some(Value::Bool(value)) if problems.is_empty() => Ok(value),
        _ => Err(problems),
    }
}

fn read_variant(
    sources: &Sources,
    file: SourceId,
    overrides: &Overrides,
    registry: &[&dyn Entry],
    chosen: Option<(&str, Place)>,
) -> Reading {
    let cx = Context::new(sources, file, false);
    let (scenario, variants) = match file_value(sources, file) {
        Ok(raw) => {
            let fields = top_fields(raw);
            let variants = variants(&cx, &fields);
            let scenario = read_scenario(&cx, raw, &variants, overrides, registry, chosen);
            (
                scenario,
                variants.into_iter().map(|(variant, _)| variant).collect(),
            )
        }
        Err(problem) => {
            cx.report(*problem);
            (None, Vec::new())
        }
    };
    let problems = cx.problems.into_inner().into_iter();
    let mut problems: Vec<Problem> = problems
        .map(|problem| with_path(sources, overrides, problem))
        .collect();
    problems.sort_by_key(|problem| problem.place);
    Reading {
        scenario: scenario.filter(|_| is_sound(&problems)),
        variants,
        problems,
    }
}

fn read_scenario<'s>(
    cx: &Context<'s>,
    raw: Raw<'s>,
    variants: &[(Variant, Vec<Field<'s>>)],
    overrides: &Overrides,
    registry: &[&dyn Entry],
    chosen: Option<(&str, Place)>,
) -> Option<Scenario> {
    let mut sets = Vec::new();
    if let Some((name, place)) = chosen {
        match variants.iter().find(|(variant, _)| variant.name == name) {
            Some((_, fields)) => sets.extend(variant_sets(fields)),
            None => {
                cx.report(no_variant(variants, name, place));
                return None;
            }
        }
    }
    let params = overrides
        .params
        .iter()
        .map(|id| argument(cx.sources, *id, true));
    let others = overrides
        .sets
        .iter()
        .map(|id| argument(cx.sources, *id, false));
    let axes = overrides.axes.iter().map(|id| axis(cx.sources, *id));
    let without = overrides.without.iter().map(|id| {
        let (text, place) = (cx.sources.text(*id), cx.sources.whole(*id));
        let origin = Origin::LeftOut;
        let nothing = Raw {
            text: "",
            place,
            origin,
        };
        Ok((steps(*id, text), nothing))
    });
    for set in params.chain(others).chain(axes).chain(without) {
        match set {
            Ok(set) => sets.push(set),
            Err(problem) => cx.report(*problem),
        }
    }
    if overrides.no_expect_violation {
        let (place, name) = (raw.opening(), "expect_violation".to_owned());
        let nothing = Raw {
            text: "[]",
            place,
            origin: Origin::BuiltIn,
        };
        sets.push((vec![Segment { name, place }], nothing));
    }
    let whole = |id: &SourceId| Raw {
        text: cx.sources.text(*id),
        place: cx.sources.whole(*id),
        origin: Origin::Bare,
    };
    let expects: Vec<Raw<'s>> = overrides.expects.iter().map(whole).collect();

    let mut node = Node::written(raw);
    for (path, value) in &sets {
        node.apply(Set { path, raw: *value });
    }
    let mut fields = Fields::top(cx, node, raw.place, NAME);
    let read = declare::scenario(
        &mut fields,
        chosen.map(|(name, _)| name),
        &expects,
        registry,
    );
    let resolved = fields.finish();
    let mut scenario = read?;
    scenario.tree = resolved;
    Some(scenario)
}

/// Tells who set a parameter that there is not how a field is set.
fn with_path(sources: &Sources, overrides: &Overrides, problem: Problem) -> Problem {
    let Place { source, end, .. } = problem.place;
    let text = sources.text(source);
    let value = text.get(end..).unwrap_or_default();
    let is_name = problem.code == Code::S102 && value.starts_with('=');
    if !is_name || !overrides.params.contains(&source) {
        return problem;
    }
    let path = field_called(text.get(..end).unwrap_or_default().trim());
    problem.note(match path {
        Some(path) => format!("that is a field: `--set {path}{}`", shown(value)),
        None => "a field is set with its path: `--set network.loss=0.2`".to_owned(),
    })
}

/// The path of the first field of this name that is neither in a list nor an argument: `network.loss`.
fn field_called(name: &str) -> Option<String> {
    let docs = describe(&[]);
    let is_plain = |path: &str| {
        let around = docs.iter().filter(|doc| {
            let rest = path.strip_prefix(doc.path.as_str());
            rest.is_some_and(|rest| rest.starts_with('.'))
        });
        path.split('.')
            .all(|step| step.starts_with(char::is_lowercase))
            && around.into_iter().all(|doc| doc.kind == "struct")
    };
    let mut paths = docs.iter().map(|doc| doc.path.as_str());
    let found = paths.find(|path| path.rsplit('.').next() == Some(name) && is_plain(path))?;
    Some(found.trim_start_matches("scenario.").to_owned())
}

/// The value of a file: without a mark or attributes in front, blanks and comments around.
fn file_value(sources: &Sources, file: SourceId) -> Result<Raw<'_>, Box<Problem>> {
    let text = sources.text(file);
    let start = if text.starts_with('\u{feff}') {
        '\u{feff}'.len_utf8()
    } else {
        0
    };
    syntax::check(file, &text[start..], start)?;
    // `#![type = ".."]` is for editors: it tells us nothing.
    let mut start = start;
    let is_attribute = |rest: &str| {
        let first = Tokens::of(rest).next();
        first.is_some_and(|(_, range)| rest[range].starts_with('#'))
    };
    while is_attribute(&text[start..]) {
        let mut depth = 0_usize;
        let end = Tokens::of(&text[start..]).find(|(token, _)| {
            match token {
                Token::Open(_) => depth += 1,
                Token::Close(_) => depth = depth.saturating_sub(1),
                _ => {}
            }
            depth == 0 && matches!(token, Token::Close(_))
        });
        start = end.map_or(text.len(), |(_, range)| start + range.end);
    }
    Ok(rest(sources, file, start, Origin::Written))
}

/// What a source says from byte `start` on, without blanks and comments around.
fn rest(sources: &Sources, source: SourceId, start: usize, origin: Origin) -> Raw<'_> {
    let text = sources.text(source);
    let range = trimmed(&text[start..]);
    let (start, end) = (start + range.start, start + range.end);
    Raw {
        text: &text[start..end],
        place: Place { source, start, end },
        origin,
    }
}

fn top_fields(raw: Raw<'_>) -> Vec<Field<'_>> {
    match raw.open() {
        Opened::Struct(_, fields) => fields,
        _ => Vec::new(),
    }
}

type OwnedSet<'s> = (Vec<Segment>, Raw<'s>);
