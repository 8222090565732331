//! What a whole reading shares: sources, parameters, and the lists that it fills.

use super::expr::{self, ExprError, FUNCTIONS, Lookup, Value};
use super::lexemes::is_computed;
use super::place::{Place, SourceId, Sources};
use super::problem::{Code, Problem};
use super::raw::Raw;
use super::variation::FreeSetting;
use super::vocabulary::FieldDoc;
use super::words::{listed, listed_or_none, shown, similar};
use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::path::Path;

/// More than anybody reads.
const PROBLEMS_MAX: usize = 100;

pub(crate) struct Context<'s> {
    pub(crate) sources: &'s Sources,
    /// The scenario file: paths in it are relative to its folder.
    file: SourceId,
    pub(crate) problems: RefCell<Vec<Problem>>,
    /// Set when there is nothing to read, and the fields are only to be listed.
    pub(crate) docs: Option<RefCell<Vec<FieldDoc>>>,
    pub(crate) params: RefCell<Params>,
    /// Some parameter could not even be named, which is reported: who misses one says nothing further.
    pub(crate) params_unread: Cell<bool>,
    /// None before it is known.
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

/// How many there are of what other fields number, and where that comes from.
#[derive(Debug)]
pub(crate) struct Total {
    pub(crate) number: u32,
    pub(crate) place: Place,
    /// What is written, if that is an expression.
    pub(crate) expression: String,
}

/// The parameters: by name, value (none if it is wrong) and place.
#[derive(Debug, Default)]
pub(crate) struct Params(pub(crate) Vec<Param>);

#[derive(Debug)]
pub(crate) struct Param {
    pub(crate) name: String,
    pub(crate) value: Option<Value>,
    pub(crate) place: Place,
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

    /// The folder of the scenario file.
    pub(crate) fn folder(&self) -> &'s Path {
        let file = Path::new(self.sources.name(self.file));
        file.parent().unwrap_or(Path::new(""))
    }

    pub(crate) fn describing(&self) -> bool {
        self.docs.is_some()
    }

    /// Takes note of a problem, once.
    pub(crate) fn report(&self, problem: Problem) {
        let mut problems = self.problems.borrow_mut();
        if problems.len() < PROBLEMS_MAX && !self.describing() && !problems.contains(&problem) {
            problems.push(problem);
        }
    }

    /// Are there so many problems that no more are kept?
    pub(crate) fn is_full(&self) -> bool {
        self.count() >= PROBLEMS_MAX
    }

    /// How many problems there are so far.
    pub(crate) fn count(&self) -> usize {
        self.problems.borrow().len()
    }

    /// Is this text a parameter or an expression, and no plain amount such as `5ms`?
    pub(crate) fn is_computed(&self, text: &str) -> bool {
        is_computed(text) || self.params.borrow().get(text.trim()).is_some()
    }

    /// The value of the expression `content`, which `raw` holds in quotes.
    pub(crate) fn evaluate(&self, raw: Raw<'_>, content: &str) -> Option<Value> {
        self.evaluate_part(raw, content, 0..content.len())
    }

    /// The value of the expression in a part of `content`.
    pub(crate) fn evaluate_part(
        &self,
        raw: Raw<'_>,
        content: &str,
        part: Range<usize>,
    ) -> Option<Value> {
        let params = self.params.borrow();
        // Where nothing else is called so, `n` is the number of nodes, as in the formulas of books.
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

    /// Reports what is wrong with an expression that begins at byte `start` of `content`.
    pub(crate) fn report_expr(&self, raw: Raw<'_>, content: &str, start: usize, error: ExprError) {
        let params = self.params.borrow();
        match error {
            ExprError::Elsewhere => {}
            ExprError::Unknown(..) if self.params_unread.get() => {}
            ExprError::Wrong(range, message) => {
                let place = raw.inside_quotes(content, start + range.start, start + range.end);
                self.report(
                    Problem::error(Code::S112, place, "this expression has no value")
                        .label(message),
                );
            }
            ExprError::Unknown(range, name) => {
                let place = raw.inside_quotes(content, start + range.start, start + range.end);
                let title = format!("`{}` is neither a parameter nor a function", shown(&name));
                let mut problem = Problem::error(Code::S112, place, title).label("unknown here");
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

    /// The value of a literal number; reports what is none.
    pub(crate) fn float(&self, raw: Raw<'_>, literal: &str) -> Option<f64> {
        let digits = literal.replace('_', "");
        let whole_literal = !literal.contains(['.', 'e', 'E']);
        let (number, exact) = match whole(&digits) {
            #[expect(
                clippy::cast_precision_loss,
                reason = "too large is too large, however exactly"
            )]
            Some(number) => (number as f64, number <= expr::WHOLE_LITERAL_MAX),
            None => (digits.parse().unwrap_or(f64::NAN), true),
        };
        let too_large =
            number.is_infinite() || !exact || (whole_literal && number.abs() > expr::WHOLE_MAX);
        let title = match number {
            number if number.is_nan() => "this is not a number that a scenario can have",
            _ if too_large => "this number is too large",
            _ => return Some(number),
        };
        self.report(
            Problem::error(Code::S105, raw.place, title).label("write a plain decimal number"),
        );
        None
    }
}

/// A whole number from 0 to 2⁶⁴-1, in one of the bases of RON.
pub(crate) fn whole(digits: &str) -> Option<u64> {
    let digits = digits.strip_prefix('+').unwrap_or(digits);
    for (prefix, radix) in [("0x", 16), ("0o", 8), ("0b", 2)] {
        if let Some(rest) = digits.strip_prefix(prefix) {
            return u64::from_str_radix(rest, radix).ok();
        }
    }
    digits.parse().ok()
}
