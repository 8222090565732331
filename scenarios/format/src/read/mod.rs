//! Reads a scenario file: checks the syntax, applies overrides, and selects one variant or
//! validates all of them.

mod checks;
mod churn;
mod cluster;
pub(crate) mod examples;
mod expectations;
pub(crate) mod invalid;
mod name;
mod overrides;
mod parse;
pub(crate) mod protocol_settings;
mod variants;

use std::path::PathBuf;

use registry::RegistryEntry;

use crate::faults::FaultKind;
use crate::scenario::Scenario;
use crate::sweep::{SweepAxis, axis};
use crate::syntax::context::Context;
use crate::syntax::diagnostic::{Code, Diagnostic, Severity};
use crate::syntax::expr::Value;
use crate::syntax::fields::Fields;
use crate::syntax::message_text::sanitize_input;
use crate::syntax::overrides::{Node, RelativeOverride, Segment, path_segments};
use crate::syntax::raw::{Entry as Field, Origin, RawRon, ShallowValue};
use crate::syntax::source_span::{SourceId, SourceSpan, Sources};
use crate::syntax::tokens::{Token, Tokens, trimmed_range};
use crate::syntax::vocabulary::FieldDoc;
use crate::syntax::{parse_errors, recovery};
use overrides::{parse_assignment, parse_axis, parse_value};
use variants::{parse_variants, unknown_variant_error};

pub use overrides::Overrides;
pub use variants::Variant;

/// The optional struct name at the start of a scenario file.
const STRUCT_NAME: &str = "Scenario";

/// The result of reading a scenario file.
#[derive(Debug)]
pub struct ReadResult {
    /// The scenario, or `None` if there are errors.
    pub scenario: Option<Scenario>,
    /// The variants of the file.
    pub variants: Vec<Variant>,
    /// Errors and warnings, sorted by source location.
    pub diagnostics: Vec<Diagnostic>,
    /// A summary of each graph or matrix.
    pub file_summaries: Vec<String>,
    /// The files of code that the protocol could not load without a permit. If there are any, there
    /// is no scenario.
    pub unloaded_files: Vec<PathBuf>,
}

/// Reads `file` with `overrides` applied. Returns the scenario if it is valid, and all diagnostics.
#[must_use]
pub fn read(
    sources: &Sources,
    file: SourceId,
    overrides: &Overrides,
    registry: &[RegistryEntry],
) -> ReadResult {
    let selected_variant =
        overrides.variant.map(|source| (sources.text(source), sources.full_span(source)));
    read_variant(sources, file, overrides, registry, selected_variant)
}

/// Reads a file that was written from a scenario of `protocol`, so its syntax needs no check.
pub(crate) fn read_generated(
    sources: &Sources,
    file: SourceId,
    overrides: &Overrides,
    protocol: &RegistryEntry,
) -> Result<Scenario, Vec<Diagnostic>> {
    let text = sources.text(file).trim_end();
    let span = SourceSpan { source: file, start: 0, end: text.len() };
    let raw = RawRon { text, span, origin: Origin::Source };
    let cx = Context::new(sources, file, false);
    let scenario = read_scenario(&cx, raw, &[], overrides, std::slice::from_ref(protocol), None);
    let diagnostics = cx.diagnostics.into_inner();
    scenario.filter(|_| has_no_errors(&diagnostics)).ok_or(diagnostics)
}

fn has_no_errors(diagnostics: &[Diagnostic]) -> bool {
    diagnostics.iter().all(|diagnostic| diagnostic.severity == Severity::Warning)
}

/// Returns all diagnostics for `file` and for each of its variants, with `overrides` applied.
#[must_use]
pub fn validate(
    sources: &Sources,
    file: SourceId,
    overrides: &Overrides,
    registry: &[RegistryEntry],
) -> Vec<Diagnostic> {
    read_all_variants(sources, file, overrides, registry).diagnostics
}

/// Reads `file`, and adds the diagnostics and the summaries of each of its variants.
#[must_use]
pub fn read_all_variants(
    sources: &Sources,
    file: SourceId,
    overrides: &Overrides,
    registry: &[RegistryEntry],
) -> ReadResult {
    let mut result = read_variant(sources, file, overrides, registry, None);
    let ReadResult { diagnostics, variants, file_summaries, .. } = &mut result;
    let common_summaries = file_summaries.clone();
    for variant in &*variants {
        let selected_variant = Some((variant.name.as_str(), variant.span));
        let own = read_variant(sources, file, overrides, registry, selected_variant);
        for summary in
            own.file_summaries.iter().filter(|summary| !common_summaries.contains(summary))
        {
            file_summaries.push(format!("variant `{}`, {summary}", sanitize_input(&variant.name)));
        }
        for diagnostic in own.diagnostics {
            let is_duplicate = diagnostics.iter().any(|other| {
                (other.code, other.span, &other.title)
                    == (diagnostic.code, diagnostic.span, &diagnostic.title)
            });
            if !is_duplicate {
                diagnostics.push(
                    diagnostic.note(format!("in variant `{}`", sanitize_input(&variant.name))),
                );
            }
        }
    }
    diagnostics.sort_by_key(|diagnostic| diagnostic.span);
    result
}

/// Returns the documentation of every scenario field, including the parameters and operations of
/// each protocol.
#[must_use]
pub fn describe(registry: &[RegistryEntry]) -> Vec<FieldDoc> {
    let mut sources = Sources::new();
    let source = sources.add("", "");
    let cx = Context::new(&sources, source, true);
    let mut fields =
        Fields::open_top_level(&cx, Node::default(), sources.full_span(source), STRUCT_NAME);
    parse::parse_scenario(&mut fields, None, &[], registry);
    cx.docs.map(std::cell::RefCell::into_inner).unwrap_or_default()
}

/// Returns a copy of `entry` that also has the properties that its default settings declare.
#[must_use]
pub fn with_default_settings(entry: &RegistryEntry) -> RegistryEntry {
    let mut sources = Sources::new();
    let source = sources.add("", "");
    let cx = Context::new(&sources, source, true);
    let span = sources.full_span(source);
    let mut fields = Fields::open_top_level(&cx, Node::default(), span, entry.info.name);
    entry.read(&mut fields).map_or_else(|| entry.clone(), |protocol| protocol.entry)
}

/// Evaluates a sweep's `where` condition at the point defined by `overrides`. Returns whether the
/// sweep includes that point.
///
/// # Errors
/// Returns the diagnostics if the point's parameters are invalid or the condition cannot be
/// evaluated.
pub fn includes_point(
    sources: &Sources,
    file: SourceId,
    overrides: &Overrides,
    condition: &str,
) -> Result<bool, Vec<Diagnostic>> {
    let cx = Context::new(sources, file, false);
    let raw = file_value(sources, file).map_err(|diagnostic| vec![*diagnostic])?;
    let params = overrides.params.iter().map(|id| parse_assignment(sources, *id, true));
    let fields = overrides.sets.iter().map(|id| parse_assignment(sources, *id, false));
    let sets: Result<Vec<_>, _> = params.chain(fields).collect();
    let sets = sets.map_err(|diagnostic| vec![*diagnostic])?;
    let mut node = Node::from_raw(raw);
    for (path, value) in &sets {
        node.apply(RelativeOverride { path, raw: *value });
    }
    let mut fields = Fields::open_top_level(&cx, node, raw.span, STRUCT_NAME);
    crate::syntax::params::parse_params(&mut fields);
    // The number of nodes can be invalid at a point that the condition excludes.
    let uses_nodes = cx.params.borrow().get("n").is_none()
        && crate::syntax::lexer::referenced_names(condition).contains(&"n");
    if uses_nodes && fields.has("nodes") {
        cluster::parse_node_count(&mut fields);
    }
    let sweep_source = top_level_fields(raw)
        .into_iter()
        .find(|field| field.key == "sweep")
        .map_or(raw, |field| field.value);
    let value = cx.evaluate(sweep_source, condition);
    let diagnostics = cx.diagnostics.into_inner();
    match value {
        Some(Value::Bool(value)) if diagnostics.is_empty() => Ok(value),
        _ => Err(diagnostics),
    }
}

/// Parses the axes in `overrides` alone. Of the file, only the parameters need to be valid.
///
/// # Errors
/// Returns the diagnostics if an axis or a parameter is invalid.
pub fn read_axes(
    sources: &Sources,
    file: SourceId,
    overrides: &Overrides,
) -> Result<Vec<SweepAxis>, Vec<Diagnostic>> {
    let cx = Context::new(sources, file, false);
    let raw = file_value(sources, file).map_err(|diagnostic| vec![*diagnostic])?;
    let mut fields = Fields::open_top_level(&cx, Node::from_raw(raw), raw.span, STRUCT_NAME);
    crate::syntax::params::parse_params(&mut fields);
    let mut axes = Vec::new();
    for id in &overrides.axes {
        let (mut path, raw) = parse_axis(sources, *id).map_err(|diagnostic| vec![*diagnostic])?;
        let Some(Segment { name, span }) = path.pop() else { continue };
        let is_field = cx.params.borrow().get(&name).is_none();
        let values = axis::parse_values(&cx, raw, &name);
        axes.extend(values.map(|values| SweepAxis { name, is_field, values, span }));
    }
    let diagnostics = cx.diagnostics.into_inner();
    if has_no_errors(&diagnostics) { Ok(axes) } else { Err(diagnostics) }
}

/// Reads one variant. If it is invalid, this also reports the errors that the first ones hide.
fn read_variant(
    sources: &Sources,
    file: SourceId,
    overrides: &Overrides,
    registry: &[RegistryEntry],
    selected_variant: Option<(&str, SourceSpan)>,
) -> ReadResult {
    let read = |sources: &Sources| read_once(sources, file, overrides, registry, selected_variant);
    let mut result = read(sources);
    if result.scenario.is_none() {
        result.diagnostics =
            recovery::complete(sources, file, result.diagnostics, |it| read(it).diagnostics);
    }
    result.diagnostics.sort_by_key(|diagnostic| diagnostic.span);
    result
}

fn read_once(
    sources: &Sources,
    file: SourceId,
    overrides: &Overrides,
    registry: &[RegistryEntry],
    selected_variant: Option<(&str, SourceSpan)>,
) -> ReadResult {
    let cx = Context::new(sources, file, false);
    cx.is_sweep_point.set(overrides.is_sweep_point);
    let (scenario, variants) = match file_value(sources, file) {
        Ok(raw) => {
            let fields = top_level_fields(raw);
            let variants = parse_variants(&cx, &fields);
            let scenario =
                read_scenario(&cx, raw, &variants, overrides, registry, selected_variant);
            (scenario, variants.into_iter().map(|(variant, _)| variant).collect())
        }
        Err(diagnostic) => {
            cx.report(*diagnostic);
            (None, Vec::new())
        }
    };
    let diagnostics = cx.diagnostics.into_inner().into_iter();
    let diagnostics = Vec::from_iter(
        diagnostics.map(|diagnostic| suggest_set_flag(sources, overrides, diagnostic)),
    );
    ReadResult {
        scenario: if has_no_errors(&diagnostics) { scenario } else { None },
        variants,
        diagnostics,
        unloaded_files: cx.unloaded_files.into_inner(),
        file_summaries: cx.file_summaries.into_inner(),
    }
}

/// Reports the faults that the protocol does not support.
fn reject_inapplicable_faults(cx: &Context<'_>, scenario: &Scenario) {
    let info = &scenario.protocol.entry.info;
    for (name, _) in info.unsupported_faults {
        assert!(
            crate::fault_kinds().any(|(known, _)| known == *name),
            "{}: `INFO` names the unknown fault `{name}`",
            info.name
        );
    }
    for fault in &scenario.faults {
        if matches!(fault.kind, FaultKind::Kill { .. } | FaultKind::Upgrade { .. })
            && scenario.protocol.roles.has_crashing_kills()
            && fault.kind.target_mark().is_some()
        {
            let title = format!("`{}` cannot have a `Marked` target here", fault.kind.name());
            let diagnostic = Diagnostic::error(Code::S106, fault.span, title);
            cx.report(diagnostic.help("specify the nodes by name or ID", Vec::new()));
        }
        let mut unsupported = info.unsupported_faults.iter();
        let Some(&(name, help)) = unsupported.find(|(name, _)| *name == fault.kind.name()) else {
            continue;
        };
        let title = format!("`{name}` does not apply to `{}`", info.name);
        cx.report(Diagnostic::error(Code::S106, fault.span, title).help(help, Vec::new()));
    }
}

fn read_scenario<'s>(
    cx: &Context<'s>,
    raw: RawRon<'s>,
    variants: &[(Variant, Vec<OwnedOverride<'s>>)],
    overrides: &Overrides,
    registry: &[RegistryEntry],
    selected_variant: Option<(&str, SourceSpan)>,
) -> Option<Scenario> {
    let mut sets = Vec::new();
    if let Some((name, span)) = selected_variant {
        match variants.iter().find(|(variant, _)| variant.name == name) {
            Some((_, own)) => sets.clone_from(own),
            None => {
                cx.report(unknown_variant_error(variants, name, span));
                return None;
            }
        }
    }
    let params = overrides.params.iter().map(|id| parse_assignment(cx.sources, *id, true));
    let field_overrides = overrides.sets.iter().map(|id| parse_assignment(cx.sources, *id, false));
    let values = overrides.values.iter().map(|(path, id)| parse_value(cx.sources, path, *id));
    let axes = overrides.axes.iter().map(|id| parse_axis(cx.sources, *id));
    let removals = overrides.without.iter().map(|id| {
        let text = cx.sources.text(*id);
        let span = cx.sources.full_span(*id);
        let empty = RawRon { text: "", span, origin: Origin::Removed };
        Ok((path_segments(*id, text, 0), empty))
    });
    for set in params.chain(field_overrides).chain(values).chain(axes).chain(removals) {
        match set {
            Ok(set) => sets.push(set),
            Err(diagnostic) => cx.report(*diagnostic),
        }
    }
    if overrides.no_expect_violation {
        let span = raw.opening_span();
        let name = "expect_violation".to_owned();
        let empty = RawRon { text: "[]", span, origin: Origin::Default };
        sets.push((vec![Segment { name, span }], empty));
    }
    let to_raw = |id: &SourceId| RawRon {
        text: cx.sources.text(*id),
        span: cx.sources.full_span(*id),
        origin: Origin::Unquoted,
    };
    let extra_assertions: Vec<RawRon<'s>> = overrides.expects.iter().map(to_raw).collect();

    let mut node = Node::from_raw(raw);
    for (path, value) in &sets {
        node.apply(RelativeOverride { path, raw: *value });
    }
    let mut fields = Fields::open_top_level(cx, node, raw.span, STRUCT_NAME);
    let parsed = parse::parse_scenario(
        &mut fields,
        selected_variant.map(|(name, _)| name),
        &extra_assertions,
        registry,
    );
    fields.finish();
    if !cx.unloaded_files.borrow().is_empty() {
        return None;
    }
    let mut scenario = parsed?;
    reject_inapplicable_faults(cx, &scenario);
    cx.sources.permitted_programs.iter().for_each(|it| scenario.use_permit(it));
    if let Some(permit) = cx.trust().permit() {
        scenario.protocol.grant(permit);
    }
    Some(scenario)
}

/// If `diagnostic` reports an unknown name in `-p` or `--set`, adds a note with the path of the
/// field that the user may have meant.
fn suggest_set_flag(
    sources: &Sources,
    overrides: &Overrides,
    diagnostic: Diagnostic,
) -> Diagnostic {
    let SourceSpan { source, end, .. } = diagnostic.span;
    let text = sources.text(source);
    let value = text.get(end..).unwrap_or_default();
    let is_param = diagnostic.code == Code::S102 && overrides.params.contains(&source);
    let is_field = diagnostic.code == Code::S101 && overrides.sets.contains(&source);
    if !value.starts_with('=') || !(is_param || is_field) {
        return diagnostic;
    }
    // In an expression, `n` is the number of nodes.
    let name = text.get(..end).unwrap_or_default().trim();
    let path = find_field_path(if name == "n" { "nodes" } else { name });
    if is_field && path.is_none() {
        return diagnostic;
    }
    diagnostic.note(match path {
        Some(path) => {
            format!("this is the field `{path}`; use `--set {path}{}`", sanitize_input(value))
        }
        None => "to set a field, use its path: `--set network.loss=0.2`".to_owned(),
    })
}

/// Returns the path of the first field called `name`, such as `network.loss` for `loss`. Ignores
/// constructor arguments and the fields of list items.
fn find_field_path(name: &str) -> Option<String> {
    let docs = describe(&[]);
    let is_plain = |path: &str| {
        let ancestors = docs.iter().filter(|doc| {
            let rest = path.strip_prefix(doc.path.as_str());
            rest.is_some_and(|rest| rest.starts_with('.'))
        });
        path.split('.').all(|step| step.starts_with(char::is_lowercase))
            && ancestors.into_iter().all(|doc| doc.kind == "struct")
    };
    let mut paths = docs.iter().map(|doc| doc.path.as_str());
    let matching_path =
        paths.find(|path| path.rsplit('.').next() == Some(name) && is_plain(path))?;
    Some(matching_path.trim_start_matches("scenario.").to_owned())
}

/// Returns the top-level value of a file, without leading attributes and surrounding
/// whitespace and comments.
pub(crate) fn file_value(sources: &Sources, file: SourceId) -> Result<RawRon<'_>, Box<Diagnostic>> {
    let text = sources.text(file);
    parse_errors::check(file, text, 0)?;
    // Skip attributes such as `#![type = ".."]`, which only editors use.
    let mut start = 0;
    let is_attribute = |rest: &str| {
        let first = Tokens::new(rest).next();
        first.is_some_and(|(_, range)| rest[range].starts_with('#'))
    };
    while is_attribute(&text[start..]) {
        let mut depth = 0_usize;
        let end = Tokens::new(&text[start..]).find(|(token, _)| {
            match token {
                Token::Open(_) => depth += 1,
                Token::Close(_) => depth = depth.saturating_sub(1),
                _ => {}
            }
            depth == 0 && matches!(token, Token::Close(_))
        });
        start = end.map_or(text.len(), |(_, range)| start + range.end);
    }
    Ok(trimmed_suffix(sources, file, start, Origin::Source))
}

/// Returns the source text from byte `start` onward, without surrounding whitespace and comments.
fn trimmed_suffix(sources: &Sources, source: SourceId, start: usize, origin: Origin) -> RawRon<'_> {
    let text = sources.text(source);
    let range = trimmed_range(&text[start..]);
    let (start, end) = (start + range.start, start + range.end);
    RawRon { text: &text[start..end], span: SourceSpan { source, start, end }, origin }
        .without_rust_syntax()
}

fn top_level_fields(raw: RawRon<'_>) -> Vec<Field<'_>> {
    match raw.parse_shallow() {
        ShallowValue::Struct(_, fields) => fields,
        _ => Vec::new(),
    }
}

type OwnedOverride<'s> = (Vec<Segment>, RawRon<'s>);
