//! State shared while parsing one scenario: sources, parameters and collected diagnostics.

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::path::{Path, PathBuf};

use kernel::protocol_spec::Trust;

use super::diagnostic::Severity;
use super::diagnostic::{Code, Diagnostic};
use super::expr::{self, ExprError, FUNCTIONS, Lookup, Value};
use super::lexer::has_operator;
use super::message_text::{closest_match, join_names, join_names_or_none, sanitize_input};
use super::node_names::NodeNames;
use super::raw::RawRon;
use super::source_span::{SourceId, SourceSpan, Sources};
use super::variation::FreeSetting;
use super::vocabulary::FieldDoc;

/// Maximum number of diagnostics to keep.
const DIAGNOSTICS_MAX: usize = 100;

pub(crate) struct Context<'s> {
    pub(crate) sources: &'s Sources,
    /// The scenario file. Paths in the scenario are relative to this file's directory.
    file: SourceId,
    pub(crate) diagnostics: RefCell<Vec<Diagnostic>>,
    /// The values that have been read, outermost first, each with a valid example of its kind.
    pub(crate) examples: RefCell<Vec<(SourceSpan, &'static str)>>,
    /// Collected field documentation. Set only in describe mode, which lists fields instead of
    /// parsing input.
    pub(crate) docs: Option<RefCell<Vec<FieldDoc>>>,
    /// The option names of each enum that encloses the field being described.
    pub(crate) enclosing_enums: RefCell<Vec<Vec<&'static str>>>,
    pub(crate) params: RefCell<Params>,
    /// Whether a parameter name failed to parse. Suppresses follow-up errors about unknown
    /// parameters.
    pub(crate) has_invalid_param_name: Cell<bool>,
    /// The number of nodes, or `None` until it has been parsed.
    pub(crate) cluster_size: RefCell<Option<ClusterSize>>,
    /// The names of nodes that have been defined so far.
    pub(crate) node_names: RefCell<NodeNames>,
    /// Number of nodes that ranges inside lists have expanded to so far.
    pub(crate) expanded_nodes: Cell<u64>,
    /// Number of nodes that the `for nodes` prefixes of assertions have listed so far.
    pub(crate) asserted_nodes: Cell<u64>,

    /// The settings read so far that a search may vary.
    pub(crate) free_settings: RefCell<Vec<FreeSetting>>,
    /// The files of code that the protocol would load if it had a permit.
    pub(crate) unloaded_files: RefCell<Vec<PathBuf>>,
    /// A summary of each graph or matrix.
    pub(crate) file_summaries: RefCell<Vec<String>>,
    /// See [`Overrides::is_sweep_point`](crate::Overrides::is_sweep_point).
    pub(crate) is_sweep_point: Cell<bool>,
    /// Whether the protocol is being read with the settings of an upgrade.
    pub(crate) is_upgrade: Cell<bool>,
    /// Whether those settings are a combination that the file does not declare. No code may be
    /// loaded for them.
    pub(crate) is_undeclared: Cell<bool>,
}

/// The number of nodes, and the location at which it is defined.
#[derive(Debug)]
pub(crate) struct ClusterSize {
    pub(crate) nodes: u32,
    pub(crate) span: SourceSpan,
    /// The source text of the count, if it is an expression.
    pub(crate) expression: String,
}

/// The parameters, each with its name, value (`None` if invalid) and source span.
#[derive(Debug, Default)]
pub(crate) struct Params(pub(crate) Vec<Param>);

#[derive(Debug)]
pub(crate) struct Param {
    pub(crate) name: String,
    pub(crate) value: Option<Value>,
    pub(crate) span: SourceSpan,
}

impl Params {
    pub(crate) fn get(&self, name: &str) -> Option<&Param> {
        self.0.iter().find(|param| param.name == name)
    }

    pub(crate) fn names(&self) -> impl Iterator<Item = &str> {
        self.0.iter().map(|param| param.name.as_str())
    }

    fn lookup(&self, name: &str) -> Lookup {
        match self.get(name) {
            Some(Param { value: Some(value), .. }) => Lookup::Value(value.clone()),
            Some(_) => Lookup::Failed,
            None => Lookup::Unknown,
        }
    }
}

impl<'s> Context<'s> {
    pub(crate) fn new(sources: &'s Sources, file: SourceId, is_describing: bool) -> Context<'s> {
        Context {
            sources,
            file,
            expanded_nodes: Cell::new(0),
            asserted_nodes: Cell::new(0),

            free_settings: RefCell::default(),
            unloaded_files: RefCell::default(),
            file_summaries: RefCell::default(),
            is_sweep_point: Cell::new(false),
            is_upgrade: Cell::new(false),
            is_undeclared: Cell::new(false),
            diagnostics: RefCell::default(),
            examples: RefCell::default(),
            docs: is_describing.then(RefCell::default),
            enclosing_enums: RefCell::default(),
            params: RefCell::default(),
            has_invalid_param_name: Cell::new(false),
            cluster_size: RefCell::default(),
            node_names: RefCell::default(),
        }
    }

    /// Returns the directory of the scenario file.
    pub(crate) fn directory(&self) -> &'s Path {
        Path::new(self.path()).parent().unwrap_or(Path::new(""))
    }

    /// Returns the path of the scenario file.
    pub(crate) fn path(&self) -> &'s str {
        self.sources.name(self.file)
    }

    /// Returns whether a value is all that follows the `=` of an override.
    pub(crate) fn is_whole_argument(&self, raw: RawRon<'_>) -> bool {
        if raw.span.source == self.file {
            return false;
        }
        let assigned = self.sources.text(raw.span.source).split_once('=');
        assigned.is_some_and(|(_, value)| value.trim() == raw.text)
    }

    /// Returns the origin of the scenario file.
    pub(crate) fn trust(&self) -> Trust {
        self.sources.trust(self.file)
    }

    pub(crate) fn is_describing(&self) -> bool {
        self.docs.is_some()
    }

    /// Records a diagnostic unless it is a duplicate.
    ///
    /// An error of form, or one that suggests no fix, gets a valid example of the innermost value
    /// around it.
    pub(crate) fn report(&self, mut diagnostic: Diagnostic) {
        let at = diagnostic.span;
        let encloses = |span: &SourceSpan| {
            span.source == at.source && span.start <= at.start && at.end <= span.end
        };
        // Conflicts and unknown nodes have the right form.
        let has_right_form = matches!(diagnostic.code, Code::S106 | Code::S120);
        if diagnostic.severity == Severity::Error
            && (diagnostic.help.is_none() || diagnostic.code == Code::S104)
            && !has_right_form
            && self.diagnostic_count() < DIAGNOSTICS_MAX
            && let Some((_, example)) =
                self.examples.borrow().iter().rfind(|(span, _)| encloses(span))
        {
            diagnostic = diagnostic.note(format!("example: {example}"));
        }
        let mut diagnostics = self.diagnostics.borrow_mut();
        if diagnostics.len() < DIAGNOSTICS_MAX
            && !self.is_describing()
            && !diagnostics.contains(&diagnostic)
        {
            diagnostics.push(diagnostic);
        }
    }

    /// Calls `read`, and discards the diagnostics that it reports.
    pub(crate) fn without_diagnostics<T>(&self, read: impl FnOnce() -> T) -> T {
        let earlier = self.diagnostics.take();
        let value = read();
        self.diagnostics.replace(earlier);
        value
    }

    /// Calls `read`, and edits each diagnostic that it reports.
    pub(crate) fn annotating<T>(
        &self,
        annotate: impl Fn(Diagnostic) -> Diagnostic,
        read: impl FnOnce() -> T,
    ) -> T {
        let count = self.diagnostics.borrow().len();
        let value = read();
        let mut all = self.diagnostics.borrow_mut();
        let found = all.split_off(count);
        all.extend(found.into_iter().map(annotate));
        value
    }

    /// Calls `read`, and also returns whether it has found an error, even one that is known.
    pub(crate) fn catching_errors<T>(&self, read: impl FnOnce() -> T) -> (T, bool) {
        let mut all = self.diagnostics.take();
        let value = read();
        let mut found = self.diagnostics.take();
        let has_errors = found.iter().any(|it| it.severity == Severity::Error);
        found.retain(|it| !all.contains(it));
        all.append(&mut found);
        self.diagnostics.replace(all);
        (value, has_errors)
    }

    /// Returns whether the diagnostic limit has been reached.
    pub(crate) fn is_at_diagnostic_limit(&self) -> bool {
        self.diagnostic_count() >= DIAGNOSTICS_MAX
    }

    /// Returns the number of diagnostics so far.
    pub(crate) fn diagnostic_count(&self) -> usize {
        self.diagnostics.borrow().len()
    }

    /// Returns whether `text` is a parameter or an expression rather than a literal such as `5ms`.
    pub(crate) fn is_expression(&self, text: &str) -> bool {
        has_operator(text) || self.params.borrow().get(text.trim()).is_some()
    }

    /// Evaluates the expression `content`, which is the unquoted text of `raw`.
    pub(crate) fn evaluate(&self, raw: RawRon<'_>, content: &str) -> Option<Value> {
        self.evaluate_part(raw, content, 0..content.len())
    }

    /// Evaluates the expression in `content[range]`, where `content` is the unquoted text of `raw`.
    pub(crate) fn evaluate_part(
        &self,
        raw: RawRon<'_>,
        content: &str,
        range: Range<usize>,
    ) -> Option<Value> {
        let params = self.params.borrow();
        // `n` is the number of nodes, as in textbook formulas, unless the scenario defines a
        // parameter called `n`.
        let nodes = self.cluster_size.borrow().as_ref().map(|cluster_size| cluster_size.nodes);
        let lookup = |name: &str| match (params.lookup(name), nodes) {
            (Lookup::Unknown, Some(nodes)) if name == "n" => {
                Lookup::Value(Value::Number(f64::from(nodes)))
            }
            (found, _) => found,
        };
        let result = expr::evaluate(&content[range.clone()], &mut { lookup });
        result.map_err(|error| self.report_expr_error(raw, content, range.start, error)).ok()
    }

    /// Reports an error in the expression that starts at byte `start` of `content`.
    pub(crate) fn report_expr_error(
        &self,
        raw: RawRon<'_>,
        content: &str,
        start: usize,
        error: ExprError,
    ) {
        let params = self.params.borrow();
        match error {
            ExprError::AlreadyReported => {}
            ExprError::UnknownName(..) if self.has_invalid_param_name.get() => {}
            ExprError::Invalid(range, message) => {
                let span = raw.content_subspan(content, start + range.start, start + range.end);
                self.report(
                    Diagnostic::error(Code::S112, span, "invalid expression").label(message),
                );
            }
            ExprError::UnknownName(range, name) => {
                let span = raw.content_subspan(content, start + range.start, start + range.end);
                let title = format!("unknown parameter or function `{}`", sanitize_input(&name));
                let mut diagnostic =
                    Diagnostic::error(Code::S112, span, title).label("not defined");
                if let Some(suggestion) =
                    closest_match(&name, params.names().chain(FUNCTIONS).chain(["n"]))
                {
                    let edits = if span == raw.span {
                        Vec::new()
                    } else {
                        vec![(span.range(), suggestion.to_owned())]
                    };
                    diagnostic = diagnostic.help(format!("did you mean `{suggestion}`?"), edits);
                }
                let available = join_names_or_none(params.names());
                self.report(diagnostic.note(format!(
                    "parameters: {available}; functions: {}",
                    join_names(FUNCTIONS)
                )));
            }
        }
    }

    /// Parses a numeric literal, or reports an error.
    pub(crate) fn parse_float(&self, raw: RawRon<'_>, literal: &str) -> Option<f64> {
        let digits = literal.replace('_', "");
        let is_integer_literal = !literal.contains(['.', 'e', 'E']);
        let (number, is_exact) = match parse_u64(&digits) {
            #[expect(
                clippy::cast_precision_loss,
                reason = "precision does not matter for a range check"
            )]
            Some(number) => (number as f64, number <= expr::INTEGER_LITERAL_MAX),
            None => (digits.parse().unwrap_or(f64::NAN), true),
        };
        let too_large = number.is_infinite()
            || !is_exact
            || (is_integer_literal && number.abs() > expr::EXACT_INTEGER_MAX);
        let title = match number {
            number if number.is_nan() => "unsupported number",
            _ if too_large => "number is too large",
            _ => return Some(number),
        };
        self.report(
            Diagnostic::error(Code::S105, raw.span, title).label("write a plain decimal number"),
        );
        None
    }
}

/// Parses a `u64` in any base that RON supports.
pub(crate) fn parse_u64(digits: &str) -> Option<u64> {
    let digits = digits.strip_prefix('+').unwrap_or(digits);
    for (prefix, radix) in [("0x", 16), ("0o", 8), ("0b", 2)] {
        if let Some(rest) = digits.strip_prefix(prefix) {
            return u64::from_str_radix(rest, radix).ok();
        }
    }
    digits.parse().ok()
}
