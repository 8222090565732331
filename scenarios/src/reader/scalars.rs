//! Forms for scalars: numbers, strings, durations, sizes and options. A string in a numeric field is an expression.

use super::amount::{Amount, Dimension};
use super::context::{Context, whole as whole_literal};
use super::diagnostic::{Code, Diagnostic};
use super::expr::{self, Value, number_text};
use super::fields::{At, Fields, Notation};
use super::forms::Leaf;
use super::hints::part_of_one;
use super::raw::{Opened, Raw};
use super::resolved::RonValue;
use super::units::{Offset, bad_time, bytes_text, read_bytes};
use super::vocabulary::Vocabulary;
use super::words::shown;
use sim_core::kernel::random::{Probability, ProbabilityError};
use sim_core::kernel::time::{ParseDurationError, SimDuration};
use std::fmt::Debug;
use std::ops::RangeInclusive;

/// Returns a form for a boolean.
#[must_use]
pub fn flag() -> Leaf<bool> {
    Leaf::new("true or false", false, plain, |at, raw| {
        const DUE: &str = "true or false";
        let found = match raw.open() {
            Opened::Bool(value) => return Some(value),
            Opened::Text(text) => match at.f.cx.evaluate(raw, &text)? {
                Value::Bool(value) => return Some(value),
                other => result(&other),
            },
            Opened::Tuple(word @ ("True" | "False"), _) => {
                let lower = word.to_lowercase();
                let title = format!("`{}` must be {DUE}", at.name);
                let problem = Diagnostic::error(Code::S104, raw.place, title).label("found a name");
                let edits = vec![(raw.place.range(), lower.clone())];
                at.f.report(problem.help(format!("write `{lower}`"), edits));
                return None;
            }
            other => other.describe().to_owned(),
        };
        at.wrong_type(raw, DUE, &found);
        None
    })
}

/// Returns a form for an unsigned integer in `range`.
pub fn whole<T>(range: RangeInclusive<T>) -> Leaf<T>
where
    T: Copy + Into<u64> + TryFrom<u64> + ToString + 'static,
{
    let least = *range.start();
    let range = least.into()..=(*range.end()).into();
    let kind = format!("integer, {}", limits(&range));
    Leaf::new(kind, least, plain, move |at, raw| {
        T::try_from(at.whole(raw, &range)?).ok()
    })
}

/// Returns a form for a signed integer in a range.
#[must_use]
pub fn signed(range: RangeInclusive<i32>) -> Leaf<i32> {
    let limits = format!("{} to {}", range.start(), range.end());
    let kind = format!("integer, {limits}");
    Leaf::new(kind, *range.start(), plain, move |at, raw| {
        let numeric = at.numeric(raw)?;
        let number = numeric.value(at.f.cx, raw)?;
        let text = number_text(number);
        if number.fract() != 0.0 {
            at.fraction(raw, &numeric, &text);
            return None;
        }
        let value = text.parse().ok().filter(|value| range.contains(value));
        if value.is_none() {
            at.out_of_range(raw, &text, &limits);
        }
        value
    })
}

/// Returns a form for a floating-point number in a range.
#[must_use]
pub fn number(range: RangeInclusive<f64>) -> Leaf<f64> {
    let (least, most) = (number_text(*range.start()), number_text(*range.end()));
    let limits = format!("{least} to {most}");
    let kind = format!("number, {limits}");
    let ron = |value: &f64| RonValue::Leaf(number_text(*value));
    Leaf::new(kind, *range.start(), ron, move |at, raw| {
        let number = at.numeric(raw)?.value(at.f.cx, raw)?;
        if range.contains(&number) {
            return Some(number);
        }
        at.out_of_range(raw, &number_text(number), &limits);
        None
    })
}

/// Returns a form for a probability. Literals are parsed exactly.
#[must_use]
pub fn probability() -> Leaf<Probability> {
    Leaf::new("probability", Probability::NEVER, plain, |at, raw| {
        let text = match at.numeric(raw)? {
            Numeric::Literal(text) => decimal(&text),
            // Convert through the shortest decimal form, so that a computed 0.1 equals the literal 0.1.
            Numeric::Computed(number) => number_text(number),
        };
        match Probability::parse(&text) {
            Ok(probability) => return Some(probability),
            Err(ProbabilityError::Range) => at.out_of_range(raw, &text, "0 to 1"),
            Err(_) => at.wrong_type(
                raw,
                "a number from 0 to 1",
                "a value that is not a plain decimal",
            ),
        }
        None
    })
}

/// Returns a form for a string, which is not evaluated as an expression.
#[must_use]
pub fn text() -> Leaf<String> {
    Leaf::new(
        "text",
        String::new(),
        |text| RonValue::text(text),
        |at, raw| at.text(raw),
    )
}

/// Returns a form for a duration.
#[must_use]
pub fn time() -> Leaf<SimDuration> {
    Leaf::new("time", SimDuration::ZERO, quoted, |at, raw| at.span(raw))
}

/// Returns a form for a positive duration.
#[must_use]
pub fn time_above_zero() -> Leaf<SimDuration> {
    Leaf::new("time", SimDuration::ZERO, quoted, |at, raw| {
        let time = at.span(raw)?;
        if time == SimDuration::ZERO {
            at.f.zero(at.name, "found a duration of zero");
        }
        Some(time)
    })
}

/// Returns a form for a signed duration.
#[must_use]
pub fn signed_time() -> Leaf<Offset> {
    let kind = "time, can be negative";
    Leaf::new(kind, Offset::default(), quoted, |at, raw| {
        let text = at.time_text(raw)?;
        let (minus, span) = if at.f.cx.is_computed(&text) {
            let amount = at.computed(raw, &text, Dimension::Time)?;
            let value = amount.value.abs();
            let whole = Amount { value, ..amount }.whole().unwrap_or(u64::MAX);
            (amount.value < 0.0, SimDuration::from_nanos(whole))
        } else {
            let trimmed = text.trim();
            let unsigned = trimmed.strip_prefix(['+', '-']).unwrap_or(trimmed);
            let span = unsigned.parse();
            let span = span.map_err(|error| at.f.cx.report(bad_time(raw.place, unsigned, error)));
            (trimmed.starts_with('-'), span.ok()?)
        };
        let Ok(ns) = i64::try_from(span.as_nanos()) else {
            at.out_of_range(raw, &span.to_string(), "at most about 292 years");
            return None;
        };
        Some(Offset::from_nanos(if minus { -ns } else { ns }))
    })
}

/// Returns a form for a size in bytes, written with a unit: `"2GiB"`.
#[must_use]
pub fn size() -> Leaf<u64> {
    let ron = |bytes: &u64| RonValue::text(&bytes_text(*bytes));
    Leaf::new("size", 0, ron, |at, raw| {
        let label = match raw.open() {
            Opened::Text(text) if at.f.cx.is_computed(&text) => {
                let amount = at.computed(raw, &text, Dimension::Size)?;
                return at.whole_amount(raw, amount);
            }
            Opened::Text(text) => match read_bytes(&text) {
                Some(bytes) => return Some(bytes),
                None => "expected an integer and a unit".to_owned(),
            },
            other => format!("found {}", other.describe()),
        };
        let title = format!("`{}` must be a size with a unit", at.name);
        let problem = Diagnostic::error(Code::S113, raw.place, title).label(label);
        let help = "for example, \"512MiB\" (units: B, KiB, MiB, GiB, TiB)";
        at.f.cx.report(problem.help(help, Vec::new()));
        None
    })
}

/// Returns a form for one of `values`, selected by its `Debug` name. A string refers to a parameter that holds the
/// name.
pub fn one_of<T, const N: usize>(values: [T; N]) -> Leaf<T>
where
    T: Copy + Debug + PartialEq + 'static,
{
    choice(values.map(|value| (format!("{value:?}"), value)), None)
}

/// Returns a form for one of `values`, selected by the given name. A string refers to a parameter that holds the name.
pub fn one_named<T, const N: usize>(values: [(&str, T); N]) -> Leaf<T>
where
    T: Copy + PartialEq + 'static,
{
    choice(values.map(|(name, value)| (name.to_owned(), value)), None)
}

pub(crate) fn choice<T: Copy + PartialEq + 'static>(
    values: impl IntoIterator<Item = (String, T)>,
    vocabulary: Option<&'static Vocabulary>,
) -> Leaf<T> {
    let (names, values): (Vec<String>, Vec<T>) = values.into_iter().unzip();
    let options = names.clone();
    let (first, all) = (values[0], (names.clone(), values.clone()));
    let ron = move |value: &T| {
        let place = all.1.iter().position(|known| known == value);
        RonValue::Leaf(all.0[place.unwrap_or(0)].clone())
    };
    let mut leaf = Leaf::new("one of", first, ron, move |at, raw| {
        let word = match raw.open() {
            Opened::Tuple(word, items) if items.is_empty() && !word.is_empty() => word.to_owned(),
            Opened::Text(text) => match at.f.cx.params.borrow().get(&text) {
                Some(param) => param.value.as_ref()?.to_string(),
                None => {
                    at.f.no_text(raw, at.name, names.contains(&text).then_some(text));
                    return None;
                }
            },
            other => {
                let expected = format!("one of {}", names.join(", "));
                at.wrong_type(raw, &expected, other.describe());
                return None;
            }
        };
        let place = names.iter().position(|name| *name == word);
        if place.is_none() {
            at.f.wrong_name(raw, at.name, &word, &names, vocabulary);
        }
        Some(values[place?])
    });
    leaf.notation.options = options;
    leaf.notation.vocabulary = vocabulary;
    leaf
}

impl<'r> Fields<'r> {
    /// Declares a list of strings and returns them unparsed, without recording them in the resolved scenario.
    pub(crate) fn raw_texts(
        &mut self,
        name: &'static str,
        doc: &'static str,
    ) -> Vec<(Raw<'r>, String)> {
        let node = self.take(name, Notation::required("list of texts").or("[]"), doc);
        let at = At { f: self, name, doc };
        let items = self.items(name, node).into_iter();
        items
            .filter_map(|item| item.raw)
            .filter_map(|raw| Some((raw, at.text(raw)?)))
            .collect()
    }
}

/// Converts a number or name to unquoted RON.
pub(crate) fn plain<T: ToString>(value: &T) -> RonValue {
    RonValue::Leaf(value.to_string())
}

/// Converts a value to a quoted RON string.
pub(crate) fn quoted<T: ToString>(value: &T) -> RonValue {
    RonValue::text(&value.to_string())
}

impl<'r> At<'_, 'r> {
    /// Parses an integer from a literal or an expression.
    pub(crate) fn whole(self, raw: Raw<'r>, range: &RangeInclusive<u64>) -> Option<u64> {
        let numeric = self.numeric(raw)?;
        let exact = match &numeric {
            Numeric::Literal(text) => whole_literal(text),
            Numeric::Computed(_) => None,
        };
        let (number, text) = match exact {
            Some(number) => (Some(number), number.to_string()),
            None => {
                let text = match &numeric {
                    Numeric::Literal(text) => text.clone(),
                    Numeric::Computed(number) => number_text(*number),
                };
                let number = numeric.value(self.f.cx, raw)?;
                if number.fract() != 0.0 {
                    self.fraction(raw, &numeric, &text);
                    return None;
                }
                #[expect(
                    clippy::cast_possible_truncation,
                    clippy::cast_sign_loss,
                    reason = "the value is an integer from 0 to 2^53"
                )]
                let whole = (0.0..=expr::WHOLE_MAX)
                    .contains(&number)
                    .then_some(number as u64);
                (whole, whole.map_or(text, |whole| whole.to_string()))
            }
        };
        let sound = number.filter(|number| range.contains(number));
        if sound.is_none() {
            self.out_of_range(raw, &text, &limits(range));
        }
        sound
    }

    /// Reports a number that is not an integer.
    fn fraction(self, raw: Raw<'_>, numeric: &Numeric, text: &str) {
        let title = format!("`{}` must be an integer", self.name);
        let mut problem =
            Diagnostic::error(Code::S104, raw.place, title).label(format!("found {}", shown(text)));
        let inner = raw.text.trim_matches('"');
        if matches!(numeric, Numeric::Computed(_)) && raw.text.len() == inner.len() + 2 {
            let edits = vec![(raw.place.range(), format!("\"floor({inner})\""))];
            problem = problem.help("round it with `floor`, `ceil` or `round`", edits);
        }
        self.report(problem);
    }

    fn numeric(self, raw: Raw<'r>) -> Option<Numeric> {
        let found = match raw.open() {
            Opened::Number => return Some(Numeric::Literal(raw.text.replace('_', ""))),
            Opened::Text(text) => {
                if let Some(part) = part_of_one(&text) {
                    let title = "percentages are not supported";
                    let problem = Diagnostic::error(Code::S112, raw.place, title);
                    let edits = vec![(raw.place.range(), part)];
                    let problem = problem.label("expected a fraction from 0 to 1");
                    self.report(problem.help("write it like this", edits));
                    return None;
                }
                match self.f.cx.evaluate(raw, &text)? {
                    Value::Number(number) => return Some(Numeric::Computed(number)),
                    other => result(&other),
                }
            }
            Opened::Tuple(word, items) if items.is_empty() && !word.is_empty() => {
                self.no_name(raw, word, "a number", "expressions must be quoted");
                return None;
            }
            other => other.describe().to_owned(),
        };
        self.wrong_type(raw, "a number", &found);
        None
    }

    /// Parses a string without evaluating it.
    pub(crate) fn text(self, raw: Raw<'r>) -> Option<String> {
        match raw.open() {
            Opened::Text(text) => return Some(text),
            Opened::Tuple(word, items) if items.is_empty() && !word.is_empty() => {
                self.no_name(raw, word, "a string", "add quotes");
            }
            other => self.wrong_type(raw, "a string", other.describe()),
        }
        None
    }

    /// Reports an identifier that should be quoted.
    fn no_name(self, raw: Raw<'_>, word: &str, expected: &str, help: &str) {
        let title = format!("`{}` must be {expected}", self.name);
        let problem = Diagnostic::error(Code::S104, raw.place, title).label("found a name");
        let edits = vec![(raw.place.range(), RonValue::text(word).line())];
        self.f.cx.report(problem.help(help, edits));
    }

    /// Parses a duration.
    pub(crate) fn span(self, raw: Raw<'_>) -> Option<SimDuration> {
        let text = self.time_text(raw)?;
        if self.f.cx.is_computed(&text) {
            let amount = self.computed(raw, &text, Dimension::Time)?;
            return self.whole_amount(raw, amount).map(SimDuration::from_nanos);
        }
        text.parse()
            .map_err(|error| self.f.cx.report(bad_time(raw.place, &text, error)))
            .ok()
    }

    /// Evaluates an expression that must yield an amount of dimension `due`.
    pub(crate) fn computed(self, raw: Raw<'_>, text: &str, due: Dimension) -> Option<Amount> {
        let value = self.f.cx.evaluate(raw, text)?;
        if let Value::Amount(amount) = value
            && amount.dimension == due
        {
            return Some(amount);
        }
        let title = format!("`{}` must be {}", self.name, due.words());
        let label = format!("found {}", result(&value));
        let mut problem = Diagnostic::error(Code::S110, raw.place, title).label(label);
        if let (Value::Number(_), Dimension::Time) = (&value, due) {
            let edits = vec![(raw.place.range(), format!("\"({text}) * 1ms\""))];
            problem = problem.help("add a unit", edits);
        }
        self.f.cx.report(problem);
        None
    }

    /// Converts an amount to integer nanoseconds, bytes or bits per second, or reports that it is out of range.
    pub(crate) fn whole_amount(self, raw: Raw<'_>, amount: Amount) -> Option<u64> {
        let whole = amount.whole();
        if whole.is_none() {
            self.out_of_range(raw, &amount.to_string(), "a nonnegative value");
        }
        whole
    }

    /// Returns the source text of a duration.
    fn time_text(self, raw: Raw<'_>) -> Option<String> {
        match raw.open() {
            Opened::Text(text) => return Some(text),
            Opened::Number => {
                let problem = bad_time(raw.place, raw.text, ParseDurationError::MissingUnit);
                self.f.cx.report(problem);
            }
            other => self.wrong_type(raw, "a duration such as \"5ms\"", other.describe()),
        }
        None
    }
}

/// A numeric literal or the result of an expression.
enum Numeric {
    Literal(String),
    Computed(f64),
}

impl Numeric {
    fn value(&self, cx: &Context<'_>, raw: Raw<'_>) -> Option<f64> {
        match self {
            Numeric::Literal(text) => cx.float(raw, text),
            Numeric::Computed(number) => Some(*number),
        }
    }
}

/// Converts a RON literal to plain decimal notation.
fn decimal(literal: &str) -> String {
    let literal = literal.strip_prefix('+').unwrap_or(literal);
    let lead = if literal.starts_with('.') { "0" } else { "" };
    let trail = if literal.ends_with('.') { "0" } else { "" };
    format!("{lead}{literal}{trail}")
}

fn limits(range: &RangeInclusive<u64>) -> String {
    match *range.end() {
        u64::MAX => format!("at least {}", range.start()),
        end => format!("{} to {end}", range.start()),
    }
}

fn result(value: &Value) -> String {
    match value {
        Value::Number(_) | Value::Amount(_) | Value::Bool(_) => value.to_string(),
        Value::Text(text) => format!("the string `{}`", shown(text)),
    }
}

#[cfg(test)]
mod tests {
    use super::super::fields::Fields;
    use super::super::forms::list;
    use super::super::raw::{Origin, Raw};
    use super::super::sets::Node;
    use super::super::source_span::{SourceSpan, Sources};
    use super::*;

    #[derive(Clone, Copy, Debug, PartialEq)]
    enum Jitter {
        None,
        Full,
    }

    /// Parses `text` as a struct and returns the value and the resolved RON.
    fn read<T>(text: &str, read: impl FnOnce(&mut Fields<'_>) -> T) -> (T, String) {
        let mut sources = Sources::new();
        let source = sources.add("", text);
        let cx = Context::new(&sources, source, false);
        let (start, end) = (0, text.len());
        let place = SourceSpan { source, start, end };
        let raw = Raw {
            text,
            place,
            origin: Origin::Written,
        };
        let mut fields = Fields::top(&cx, Node::written(raw), place, "Test");
        let value = read(&mut fields);
        let resolved = fields.finish().line();
        assert_eq!(cx.problems.take(), []);
        (value, resolved)
    }

    /// `None` is also a variant of RON's `Option`.
    #[test]
    fn a_choice_may_be_called_none_and_reads_back() {
        let jitters = |f: &mut Fields<'_>| {
            let jitter = || one_of([Jitter::None, Jitter::Full]);
            let one = f.field("one", jitter().or(Jitter::None), "");
            (one, f.field("many", list(jitter()), ""))
        };
        let (default, resolved) = read("(many: [Full, None])", jitters);
        assert_eq!(default, (Jitter::None, vec![Jitter::Full, Jitter::None]));
        assert_eq!(resolved, "(one: None, many: [Full, None])");
        assert_eq!(read(&resolved, jitters), (default, resolved.clone()));
    }
}
