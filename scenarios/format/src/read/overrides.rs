//! Command-line overrides for a scenario file, and their syntax.

use super::{OwnedOverride, file_value, trimmed_suffix};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::overrides::{Segment, new_segment, path_segments};
use crate::syntax::parse_errors;
use crate::syntax::raw::{Origin, ShallowValue};
use crate::syntax::source_span::{SourceId, SourceSpan, Sources};

/// The command-line overrides for a scenario file. Each override has its own entry in [`Sources`],
/// so its errors are rendered like errors in the file.
#[derive(Clone, Debug, Default)]
pub struct Overrides {
    /// The name of the variant to run (`--variant`).
    pub variant: Option<SourceId>,
    /// The `-p` arguments, such as `n=10`. The value is a number, a Boolean or an unquoted
    /// expression.
    pub params: Vec<SourceId>,
    /// The `--set` arguments, such as `network.loss=0.2`. The value is RON. `--seed` and `--trace`
    /// are stored here too.
    pub sets: Vec<SourceId>,
    /// Values that are not from the command line, each with the path of its field. A source must be
    /// exactly one value, so it cannot change any other field.
    pub values: Vec<(String, SourceId)>,
    /// The `--without` arguments, such as `faults[1]`. Each is the path of a list item or field to
    /// omit.
    pub without: Vec<SourceId>,
    /// The `-s` arguments, such as `n=4,8,16..=64`. Each adds a sweep axis or replaces the file's
    /// axis of the same name.
    pub axes: Vec<SourceId>,
    /// The `--expect` arguments, one assertion each.
    pub expects: Vec<SourceId>,
    /// Metrics that a sweep measures in addition to those in the file.
    pub measures: Vec<SourceId>,
    /// Whether to ignore `expect_violation` (`--no-expect-violation`).
    pub no_expect_violation: bool,
    /// Whether these overrides select one point of a sweep. The axes are then not expanded again,
    /// and have no values.
    pub is_sweep_point: bool,
}

/// Parses a sweep axis from the command line, such as `n=4,8,16..=64`. Brackets around the list and
/// quotes around strings are optional.
pub(super) fn parse_axis(
    sources: &Sources,
    id: SourceId,
) -> Result<OwnedOverride<'_>, Box<Diagnostic>> {
    let split = sources.text(id).split_once('=');
    let Some((name, value)) =
        split.filter(|(name, value)| !name.trim().is_empty() && !value.trim().is_empty())
    else {
        let title = "expected NAME=AXIS, such as `n=4,8,16..=64`";
        let diagnostic = Diagnostic::error(Code::S003, sources.full_span(id), title);
        return Err(diagnostic.label("missing name or values").into());
    };
    let end = name.len();
    let span = SourceSpan { end, ..sources.full_span(id) };
    let segment = |name: &str| Segment { name: name.to_owned(), span };
    let mut origin = Origin::Unquoted;
    if value.contains(['(', '[', '{', '"', '\'']) {
        parse_errors::check(id, value, end + 1)?;
        origin = Origin::Source;
    }
    let path = ["sweep", "vary", name.trim()].map(segment).to_vec();
    Ok((path, trimmed_suffix(sources, id, end + 1, origin)))
}

/// Parses a source that is the value of the field at `path`.
pub(super) fn parse_value<'s>(
    sources: &'s Sources,
    path: &str,
    id: SourceId,
) -> Result<OwnedOverride<'s>, Box<Diagnostic>> {
    let value = file_value(sources, id)?;
    let mut segments = path_segments(id, path, 0);
    segments.iter_mut().for_each(|it| it.span = value.span);
    Ok((segments, value))
}

/// Parses a `path=value` argument. The value of a parameter may be an unquoted expression.
pub(super) fn parse_assignment(
    sources: &Sources,
    id: SourceId,
    is_param: bool,
) -> Result<OwnedOverride<'_>, Box<Diagnostic>> {
    let form = if is_param { "NAME=VALUE" } else { "PATH=VALUE" };
    let syntax_error = |label: &str| {
        let title = format!("expected {form}");
        Box::new(Diagnostic::error(Code::S003, sources.full_span(id), title).label(label))
    };
    let split = sources.text(id).split_once('=');
    let Some((path, value)) = split.filter(|(path, _)| !path.trim().is_empty()) else {
        return Err(syntax_error("missing name or value"));
    };
    let segments = if is_param {
        ["params", path].map(|name| new_segment(id, name, 0)).to_vec()
    } else {
        path_segments(id, path, 0)
    };
    if value.trim().is_empty() {
        return Err(syntax_error("missing value"));
    }
    let start = path.len() + 1;
    let ron = parse_errors::check(id, value, start);
    let mut raw = trimmed_suffix(sources, id, start, Origin::Source);
    let is_literal = ron.is_ok()
        && matches!(
            raw.parse_shallow(),
            ShallowValue::Number | ShallowValue::Bool(_) | ShallowValue::Text(_)
        );
    // If the value is invalid RON and has no brackets or quotes, assume that it is a duration or an
    // expression, and that the shell removed its quotes.
    let is_unquoted = ron.is_err() && !value.contains(['(', '[', '{', ')', ']', '}', '"', '\'']);
    if (is_param && !is_literal) || is_unquoted {
        raw.origin = Origin::Unquoted;
        return Ok((segments, raw));
    }
    ron?;
    Ok((segments, raw))
}
