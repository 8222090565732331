//! State shared while parsing one scenario: sources, parameters and collected diagnostics.

use super::diagnostic::{Code, Diagnostic};
use super::expr::{self, ExprError, FUNCTIONS, Lookup, Value};
use super::lexemes::is_computed;
use super::raw::Raw;
use super::source_span::{SourceId, SourceSpan, Sources};
use super::variation::FreeSetting;
use super::vocabulary::FieldDoc;
use super::words::{listed, listed_or_none, shown, similar};
use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::path::Path;

/// Maximum number of diagnostics to keep.
const PROBLEMS_MAX: usize = 100;

pub(crate) struct Context<'s> {
    pub(crate) sources: &'s Sources,
    /// The scenario file. Paths in it are relative to its directory.
    file: SourceId,
    pub(crate) problems: RefCell<Vec<Diagnostic>>,
    /// Collected field documentation. Set only in describe mode, which lists fields instead of parsing input.
    pub(crate) docs: Option<RefCell<Vec<FieldDoc>>>,
    pub(crate) params: RefCell<Params>,
    /// Whether a parameter name failed to parse. Suppresses follow-up errors about unknown parameters.
    pub(crate) params_unread: Cell<bool>,
    /// The number of nodes, or `None` until it has been parsed.
    pub(crate) total: RefCell<Option<Total>>,
    /// Number of nodes that ranges inside lists have expanded to so far.
    pub(crate) expanded_nodes: Cell<u64>,
    /// Number of nodes that the `for nodes` prefixes of assertions have listed so far.
    pub(crate) asserted_nodes: Cell<u64>,
    /// Total size of the files read so far, counting a file once per reference.
    pub(crate) file_bytes: Cell<u64>,
    /// The settings read so far that a search may vary.
    pub(crate) free_settings: RefCell<Vec<FreeSetting>>,
}

/// The count that bounds index fields (the number of nodes), and where it was defined.
#[derive(Debug)]
pub(crate) struct Total {
    pub(crate) number: u32,
    pub(crate) place: SourceSpan,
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
    pub(crate) place: SourceSpan,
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
            Some(Param {
                value: Some(value), ..
            }) => Lookup::Value(value.clone()),
            Some(_) => Lookup::Failed,
            None => Lookup::Unknown,
        }
    }
}

impl<'s> Context<'s> {
    pub(crate) fn new(sources: &'s Sources, file: SourceId, describing: bool) -> Context<'s> {
        Context {
            sources,
            file,
            expanded_nodes: Cell::new(0),
            asserted_nodes: Cell::new(0),
            file_bytes: Cell::new(0),
            free_settings: RefCell::default(),
            problems: RefCell::default(),
            docs: describing.then(RefCell::default),
            params: RefCell::default(),
            params_unread: Cell::new(false),
            total: RefCell::default(),
        }
    }

    /// Returns the directory of the scenario file.
    pub(crate) fn folder(&self) -> &'s Path {
        let file = Path::new(self.sources.name(self.file));
        file.parent().unwrap_or(Path::new(""))
    }

    pub(crate) fn describing(&self) -> bool {
        self.docs.is_some()
    }

    /// Records a diagnostic unless it is a duplicate.
    pub(crate) fn report(&self, problem: Diagnostic) {
        let mut problems = self.problems.borrow_mut();
        if problems.len() < PROBLEMS_MAX && !self.describing() && !problems.contains(&problem) {
            problems.push(problem);
        }
    }

    /// Returns whether the diagnostic limit has been reached.
    pub(crate) fn is_full(&self) -> bool {
        self.count() >= PROBLEMS_MAX
    }

    /// Returns the number of diagnostics so far.
    pub(crate) fn count(&self) -> usize {
        self.problems.borrow().len()
    }

    /// Returns whether `text` is a parameter or an expression rather than a literal such as `5ms`.
    pub(crate) fn is_computed(&self, text: &str) -> bool {
        is_computed(text) || self.params.borrow().get(text.trim()).is_some()
    }

    /// Evaluates the expression `content`, which is the unquoted text of `raw`.
    pub(crate) fn evaluate(&self, raw: Raw<'_>, content: &str) -> Option<Value> {
        self.evaluate_part(raw, content, 0..content.len())
    }

    /// Evaluates the expression in a substring of `content`.
    pub(crate) fn evaluate_part(
        &self,
        raw: Raw<'_>,
        content: &str,
        part: Range<usize>,
    ) -> Option<Value> {
        let params = self.params.borrow();
        // Unless a parameter shadows it, `n` is the number of nodes, as in textbook formulas.
        let nodes = self.total.borrow().as_ref().map(|total| total.number);
        let lookup = |name: &str| match (params.lookup(name), nodes) {
            (Lookup::Unknown, Some(nodes)) if name == "n" => {
                Lookup::Value(Value::Number(f64::from(nodes)))
            }
            (found, _) => found,
        };
        let result = expr::evaluate(&content[part.clone()], &mut { lookup });
        result
            .map_err(|error| self.report_expr(raw, content, part.start, error))
            .ok()
    }

    /// Reports an error in the expression that starts at byte `start` of `content`.
    pub(crate) fn report_expr(&self, raw: Raw<'_>, content: &str, start: usize, error: ExprError) {
        let params = self.params.borrow();
        match error {
            ExprError::Elsewhere => {}
            ExprError::Unknown(..) if self.params_unread.get() => {}
            ExprError::Wrong(range, message) => {
                let place = raw.inside_quotes(content, start + range.start, start + range.end);
                self.report(
                    Diagnostic::error(Code::S112, place, "invalid expression").label(message),
                );
            }
            ExprError::Unknown(range, name) => {
                let place = raw.inside_quotes(content, start + range.start, start + range.end);
                let title = format!("unknown parameter or function `{}`", shown(&name));
                let mut problem = Diagnostic::error(Code::S112, place, title).label("not defined");
                if let Some(near) = similar(&name, params.names().chain(FUNCTIONS)) {
                    let edits = if place == raw.place {
                        Vec::new()
                    } else {
                        vec![(place.range(), near.to_owned())]
                    };
                    problem = problem.help(format!("did you mean `{near}`?"), edits);
                }
                let known = listed_or_none(params.names());
                self.report(problem.note(format!(
                    "parameters: {known}; functions: {}",
                    listed(FUNCTIONS)
                )));
            }
        }
    }

    /// Parses a numeric literal, or reports an error.
    pub(crate) fn float(&self, raw: Raw<'_>, literal: &str) -> Option<f64> {
        let digits = literal.replace('_', "");
        let whole_literal = !literal.contains(['.', 'e', 'E']);
        let (number, exact) = match whole(&digits) {
            #[expect(
                clippy::cast_precision_loss,
                reason = "precision does not matter for a range check"
            )]
            Some(number) => (number as f64, number <= expr::WHOLE_LITERAL_MAX),
            None => (digits.parse().unwrap_or(f64::NAN), true),
        };
        let too_large =
            number.is_infinite() || !exact || (whole_literal && number.abs() > expr::WHOLE_MAX);
        let title = match number {
            number if number.is_nan() => "unsupported number",
            _ if too_large => "number is too large",
            _ => return Some(number),
        };
        self.report(
            Diagnostic::error(Code::S105, raw.place, title).label("write a plain decimal number"),
        );
        None
    }
}

/// Parses a `u64` in any base that RON supports.
pub(crate) fn whole(digits: &str) -> Option<u64> {
    let digits = digits.strip_prefix('+').unwrap_or(digits);
    for (prefix, radix) in [("0x", 16), ("0o", 8), ("0b", 2)] {
        if let Some(rest) = digits.strip_prefix(prefix) {
            return u64::from_str_radix(rest, radix).ok();
        }
    }
    digits.parse().ok()
}
