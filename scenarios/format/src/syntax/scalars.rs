//! Forms for scalars: numbers, strings, durations, sizes and options. A string in a numeric field
//! is an expression.

use std::ops::RangeInclusive;

use kernel::random::{Probability, ProbabilityError};
use kernel::time::{ParseDurationError, SimDuration};

use super::amount::{Amount, Dimension};
use super::context::{Context, parse_u64 as whole_literal};
use super::diagnostic::{Code, Diagnostic};
use super::expr::{self, Value, format_number};
use super::fields::DURATION;
use super::fields::{FieldContext, FieldType, Fields};
use super::forms::Leaf;
use super::message_text::sanitize_input;
use super::raw::{RawRon, ShallowValue};
use super::resolved::RonValue;
use super::units::{Offset, format_size, invalid_duration_diagnostic, read_bytes};
use super::vocabulary::Vocabulary;

/// Returns a form for a boolean.
#[must_use]
pub fn flag() -> Leaf<bool> {
    Leaf::new("true or false", false, to_unquoted_ron, |at, raw| {
        const EXPECTED: &str = "true or false";
        let found = match raw.parse_shallow() {
            ShallowValue::Bool(value) => return Some(value),
            ShallowValue::Text(text) => match at.parent.cx.evaluate(raw, &text)? {
                Value::Bool(value) => return Some(value),
                other => describe_value(&other),
            },
            ShallowValue::Tuple(word @ ("True" | "False"), _) => {
                let lower = word.to_lowercase();
                let title = format!("`{}` must be {EXPECTED}", at.name);
                let diagnostic =
                    Diagnostic::error(Code::S104, raw.span, title).label("found a name");
                let edits = vec![(raw.span.range(), lower.clone())];
                at.parent.report(diagnostic.help(format!("write `{lower}`"), edits));
                return None;
            }
            other => other.describe().to_owned(),
        };
        at.report_wrong_type(raw, EXPECTED, &found);
        None
    })
}

/// Returns a form for an unsigned integer in `range`.
pub fn integer<T>(range: RangeInclusive<T>) -> Leaf<T>
where
    T: Copy + Into<u64> + TryFrom<u64> + ToString + 'static,
{
    let min = *range.start();
    let range = min.into()..=(*range.end()).into();
    let kind = format!("integer, {}", describe_range(&range));
    Leaf::new(kind, min, to_unquoted_ron, move |at, raw| {
        T::try_from(at.read_integer(raw, &range)?).ok()
    })
}

/// Returns a form for a signed integer in a range.
#[must_use]
pub fn signed_integer(range: RangeInclusive<i32>) -> Leaf<i32> {
    let limits = format!("{} to {}", range.start(), range.end());
    let kind = format!("integer, {limits}");
    Leaf::new(kind, *range.start(), to_unquoted_ron, move |at, raw| {
        let numeric = at.read_numeric(raw)?;
        let number = numeric.value(at.parent.cx, raw)?;
        let text = format_number(number);
        if number.fract() != 0.0 {
            at.report_non_integer(raw, &numeric, &text);
            return None;
        }
        let value = text.parse().ok().filter(|value| range.contains(value));
        if value.is_none() {
            at.report_out_of_range(raw, &text, &limits);
        }
        value
    })
}

/// Returns a form for a floating-point number in a range.
#[must_use]
pub fn number(range: RangeInclusive<f64>) -> Leaf<f64> {
    let min = format_number(*range.start());
    let max = format_number(*range.end());
    let limits = format!("{min} to {max}");
    let kind = format!("number, {limits}");
    let ron = |value: &f64| RonValue::Leaf(format_number(*value));
    Leaf::new(kind, *range.start(), ron, move |at, raw| {
        let number = at.read_numeric(raw)?.value(at.parent.cx, raw)?;
        if range.contains(&number) {
            return Some(number);
        }
        at.report_out_of_range(raw, &format_number(number), &limits);
        None
    })
}

/// Returns a form for a probability. Literals are parsed exactly.
#[must_use]
pub fn probability() -> Leaf<Probability> {
    Leaf::new("probability", Probability::NEVER, to_unquoted_ron, |at, raw| {
        let text = match at.read_numeric(raw)? {
            Numeric::Literal(text) => normalize_decimal(&text),
            // Convert through the shortest decimal form, so that a computed 0.1 equals the literal
            // 0.1.
            Numeric::Computed(number) => format_number(number),
        };
        match Probability::parse(&text) {
            Ok(probability) => return Some(probability),
            Err(ProbabilityError::Range) => at.report_out_of_range(raw, &text, "0 to 1"),
            Err(_) => at.report_wrong_type(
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
    Leaf::new("string", String::new(), |text| RonValue::text(text), |at, raw| at.read_string(raw))
}

/// Returns a form for a duration.
#[must_use]
pub fn time() -> Leaf<SimDuration> {
    Leaf::new(
        DURATION,
        SimDuration::ZERO,
        |it| RonValue::Duration(*it),
        |at, raw| at.read_duration(raw),
    )
}

/// Returns a form for a positive duration.
#[must_use]
pub fn positive_time() -> Leaf<SimDuration> {
    Leaf::new(
        DURATION,
        SimDuration::ZERO,
        |it| RonValue::Duration(*it),
        |at, raw| {
            let time = at.read_duration(raw)?;
            if time == SimDuration::ZERO {
                at.parent.report_zero(at.name, "found a duration of zero");
            }
            Some(time)
        },
    )
}

/// Returns a form for a signed duration.
#[must_use]
pub fn signed_time() -> Leaf<Offset> {
    let kind = "duration, can be negative";
    Leaf::new(kind, Offset::default(), to_quoted_ron, |at, raw| {
        let text = at.duration_text(raw)?;
        let (is_negative, duration) = if at.parent.cx.is_expression(&text) {
            let amount = at.evaluate_amount(raw, &text, Dimension::Time)?;
            let value = amount.value.abs();
            let rounded = Amount { value, ..amount }.to_u64().unwrap_or(u64::MAX);
            (amount.value < 0.0, SimDuration::from_nanos(rounded))
        } else {
            let trimmed = text.trim();
            let unsigned = trimmed.strip_prefix(['+', '-']).unwrap_or(trimmed);
            let duration = unsigned.parse();
            let duration = duration.map_err(|error| {
                at.parent.cx.report(invalid_duration_diagnostic(raw.span, unsigned, error))
            });
            (trimmed.starts_with('-'), duration.ok()?)
        };
        let Ok(ns) = i64::try_from(duration.as_nanos()) else {
            at.report_out_of_range(raw, &duration.to_string(), "at most about 292 years");
            return None;
        };
        Some(Offset::from_nanos(if is_negative { -ns } else { ns }))
    })
}

/// Returns a form for a size in bytes, written with a unit: `"2GiB"`.
#[must_use]
pub fn size() -> Leaf<u64> {
    let ron = |bytes: &u64| RonValue::text(&format_size(*bytes));
    Leaf::new("size", 0, ron, |at, raw| {
        let label = match raw.parse_shallow() {
            ShallowValue::Text(text) if at.parent.cx.is_expression(&text) => {
                let amount = at.evaluate_amount(raw, &text, Dimension::Size)?;
                return at.amount_to_integer(raw, amount);
            }
            ShallowValue::Text(text) => match read_bytes(&text) {
                Some(bytes) => return Some(bytes),
                None => "expected an integer and a unit".to_owned(),
            },
            other => format!("found {}", other.describe()),
        };
        let title = format!("`{}` must be a size with a unit", at.name);
        let diagnostic = Diagnostic::error(Code::S113, raw.span, title).label(label);
        let help = "for example, \"512MiB\" (units: B, kB, MB, GB, KiB, MiB, GiB, TiB)";
        at.parent.cx.report(diagnostic.help(help, Vec::new()));
        None
    })
}

/// Returns a form for one of `values`, selected by the name that it is paired with. If the input is
/// a quoted string, it names a parameter whose value selects the option.
pub(crate) fn choice<T: Copy + PartialEq + 'static>(
    values: impl IntoIterator<Item = (String, T)>,
    vocabulary: Option<&'static Vocabulary>,
) -> Leaf<T> {
    let (names, values): (Vec<String>, Vec<T>) = values.into_iter().unzip();
    let options = names.clone();
    let first = values[0];
    let all = (names.clone(), values.clone());
    let ron = move |value: &T| {
        let position = all.1.iter().position(|known| known == value);
        RonValue::Leaf(all.0[position.unwrap_or(0)].clone())
    };
    let mut leaf = Leaf::new("one of", first, ron, move |at, raw| {
        let word = match raw.parse_shallow() {
            ShallowValue::Tuple(word, items) if items.is_empty() && !word.is_empty() => {
                word.to_owned()
            }
            ShallowValue::Text(text) => match at.parent.cx.params.borrow().get(&text) {
                Some(param) => param.value.as_ref()?.to_string(),
                None => {
                    at.parent.report_quoted_name(
                        raw,
                        at.name,
                        names.contains(&text).then_some(text),
                    );
                    return None;
                }
            },
            other => {
                let expected = format!("one of {}", names.join(", "));
                at.report_wrong_type(raw, &expected, other.describe());
                return None;
            }
        };
        let position = names.iter().position(|name| *name == word);
        if position.is_none() {
            at.parent.report_unknown_name(raw, at.name, &word, &names, vocabulary);
        }
        Some(values[position?])
    });
    leaf.notation.options = options;
    leaf.notation.vocabulary = vocabulary;
    leaf
}

impl<'r> Fields<'r> {
    /// Declares a list of strings and returns them unparsed, without recording them in the resolved
    /// scenario.
    pub(crate) fn raw_strings(
        &mut self,
        name: &'static str,
        doc: &'static str,
    ) -> Vec<(RawRon<'r>, String)> {
        let node = self.take(name, FieldType::required("list of strings").or("[]"), doc);
        let at = FieldContext { parent: self, name, doc };
        let items = self.items(name, node).into_iter();
        items
            .filter_map(|item| item.raw)
            .filter_map(|raw| Some((raw, at.read_string(raw)?)))
            .collect()
    }
}

/// Converts a number or name to unquoted RON.
pub(crate) fn to_unquoted_ron<T: ToString>(value: &T) -> RonValue {
    RonValue::Leaf(value.to_string())
}

/// Converts a value to a quoted RON string.
pub(crate) fn to_quoted_ron<T: ToString>(value: &T) -> RonValue {
    RonValue::text(&value.to_string())
}

impl<'r> FieldContext<'_, 'r> {
    /// Parses an integer from a literal or an expression.
    pub(crate) fn read_integer(self, raw: RawRon<'r>, range: &RangeInclusive<u64>) -> Option<u64> {
        let numeric = self.read_numeric(raw)?;
        let exact = match &numeric {
            Numeric::Literal(text) => whole_literal(text),
            Numeric::Computed(_) => None,
        };
        let (number, text) = match exact {
            Some(number) => (Some(number), number.to_string()),
            None => {
                let text = match &numeric {
                    Numeric::Literal(text) => text.clone(),
                    Numeric::Computed(number) => format_number(*number),
                };
                let number = numeric.value(self.parent.cx, raw)?;
                if number.fract() != 0.0 {
                    self.report_non_integer(raw, &numeric, &text);
                    return None;
                }
                #[expect(
                    clippy::cast_possible_truncation,
                    clippy::cast_sign_loss,
                    reason = "the value is an integer from 0 to 2^53"
                )]
                let rounded =
                    (0.0..=expr::EXACT_INTEGER_MAX).contains(&number).then_some(number as u64);
                (rounded, rounded.map_or(text, |rounded| rounded.to_string()))
            }
        };
        let in_range = number.filter(|number| range.contains(number));
        if in_range.is_none() {
            self.report_out_of_range(raw, &text, &describe_range(range));
        }
        in_range
    }

    /// Reports a number that is not an integer.
    fn report_non_integer(self, raw: RawRon<'_>, numeric: &Numeric, text: &str) {
        let title = format!("`{}` must be an integer", self.name);
        let mut diagnostic = Diagnostic::error(Code::S104, raw.span, title)
            .label(format!("found {}", sanitize_input(text)));
        let inner = raw.text.trim_matches('"');
        if matches!(numeric, Numeric::Computed(_)) && raw.text.len() == inner.len() + 2 {
            let edits = vec![(raw.span.range(), format!("\"floor({inner})\""))];
            diagnostic = diagnostic.help("round it with `floor`, `ceil` or `round`", edits);
        }
        self.report(diagnostic);
    }

    fn read_numeric(self, raw: RawRon<'r>) -> Option<Numeric> {
        let found = match raw.parse_shallow() {
            ShallowValue::Number => return Some(Numeric::Literal(raw.text.replace('_', ""))),
            ShallowValue::Text(text) => match self.parent.cx.evaluate(raw, &text)? {
                Value::Number(number) => return Some(Numeric::Computed(number)),
                other => describe_value(&other),
            },
            ShallowValue::Tuple(word, items) if items.is_empty() && !word.is_empty() => {
                self.report_unquoted_name(raw, word, "a number", "expressions must be quoted");
                return None;
            }
            other => other.describe().to_owned(),
        };
        self.report_wrong_type(raw, "a number", &found);
        None
    }

    /// Parses a string without evaluating it.
    pub(crate) fn read_string(self, raw: RawRon<'r>) -> Option<String> {
        let is_argument = self.parent.cx.is_whole_argument(raw);
        match raw.parse_shallow() {
            ShallowValue::Text(text) => return Some(text),
            // A shell removes the quotes of an argument.
            ShallowValue::Number | ShallowValue::Bool(_) if is_argument => {
                return Some(raw.text.to_owned());
            }
            ShallowValue::Tuple(word, _) if is_argument && word == raw.text => {
                return Some(word.to_owned());
            }
            ShallowValue::Tuple(word, items) if items.is_empty() && !word.is_empty() => {
                self.report_unquoted_name(raw, word, "a string", "add quotes");
            }
            other => self.report_wrong_type(raw, "a string", other.describe()),
        }
        None
    }

    /// Reports an identifier that should be quoted.
    fn report_unquoted_name(self, raw: RawRon<'_>, word: &str, expected: &str, help: &str) {
        let title = format!("`{}` must be {expected}", self.name);
        let diagnostic = Diagnostic::error(Code::S104, raw.span, title).label("found a name");
        let edits = vec![(raw.span.range(), RonValue::text(word).to_line())];
        self.parent.cx.report(diagnostic.help(help, edits));
    }

    /// Parses a duration.
    pub(crate) fn read_duration(self, raw: RawRon<'_>) -> Option<SimDuration> {
        let text = self.duration_text(raw)?;
        if self.parent.cx.is_expression(&text) {
            let amount = self.evaluate_amount(raw, &text, Dimension::Time)?;
            return self.amount_to_integer(raw, amount).map(SimDuration::from_nanos);
        }
        text.parse()
            .map_err(|error| {
                self.parent.cx.report(invalid_duration_diagnostic(raw.span, &text, error))
            })
            .ok()
    }

    /// Evaluates an expression that must yield an amount of the given dimension.
    pub(crate) fn evaluate_amount(
        self,
        raw: RawRon<'_>,
        text: &str,
        expected: Dimension,
    ) -> Option<Amount> {
        let value = self.parent.cx.evaluate(raw, text)?;
        if let Value::Amount(amount) = value
            && amount.dimension == expected
        {
            return Some(amount);
        }
        let title = format!("`{}` must be {}", self.name, expected.description());
        let label = format!("found {}", describe_value(&value));
        let mut diagnostic = Diagnostic::error(Code::S110, raw.span, title).label(label);
        if let (Value::Number(_), Dimension::Time) = (&value, expected) {
            let edits = vec![(raw.span.range(), format!("\"({text}) * 1ms\""))];
            diagnostic = diagnostic.help("add a unit", edits);
        }
        self.parent.cx.report(diagnostic);
        None
    }

    /// Converts an amount to integer nanoseconds, bytes or bits per second, or reports that it is
    /// out of range.
    pub(crate) fn amount_to_integer(self, raw: RawRon<'_>, amount: Amount) -> Option<u64> {
        let rounded = amount.to_u64();
        if rounded.is_none() {
            self.report_out_of_range(raw, &amount.to_string(), "a nonnegative value");
        }
        rounded
    }

    /// Returns the source text of a duration.
    fn duration_text(self, raw: RawRon<'_>) -> Option<String> {
        match raw.parse_shallow() {
            ShallowValue::Text(text) => return Some(text),
            ShallowValue::Number => {
                let diagnostic = invalid_duration_diagnostic(
                    raw.span,
                    raw.text,
                    ParseDurationError::MissingUnit,
                );
                self.parent.cx.report(diagnostic);
            }
            other => self.report_wrong_type(raw, "a duration such as \"5ms\"", other.describe()),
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
    fn value(&self, cx: &Context<'_>, raw: RawRon<'_>) -> Option<f64> {
        match self {
            Numeric::Literal(text) => cx.parse_float(raw, text),
            Numeric::Computed(number) => Some(*number),
        }
    }
}

/// Converts a RON literal to plain decimal notation.
fn normalize_decimal(literal: &str) -> String {
    let literal = literal.strip_prefix('+').unwrap_or(literal);
    let lead = if literal.starts_with('.') { "0" } else { "" };
    let trail = if literal.ends_with('.') { "0" } else { "" };
    format!("{lead}{literal}{trail}")
}

fn describe_range(range: &RangeInclusive<u64>) -> String {
    match *range.end() {
        u64::MAX => format!("at least {}", range.start()),
        end => format!("{} to {end}", range.start()),
    }
}

fn describe_value(value: &Value) -> String {
    match value {
        Value::Number(_) | Value::Amount(_) | Value::Bool(_) => value.to_string(),
        Value::Text(text) => format!("the string `{}`", sanitize_input(text)),
    }
}

#[cfg(test)]
mod tests {
    use super::super::fields::Fields;
    use super::super::forms::list;
    use super::super::overrides::Node;
    use super::super::raw::{Origin, RawRon};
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
        let end = text.len();
        let span = SourceSpan { source, start: 0, end };
        let raw = RawRon { text, span, origin: Origin::Source };
        let mut fields = Fields::open_top_level(&cx, Node::from_raw(raw), span, "Test");
        let value = read(&mut fields);
        let resolved = fields.finish().to_line();
        assert_eq!(cx.diagnostics.take(), []);
        (value, resolved)
    }

    /// An option called `None` must not be confused with the `None` of RON's `Option` type.
    #[test]
    fn option_named_none_round_trips() {
        let jitters = |f: &mut Fields<'_>| {
            let jitter =
                || choice([Jitter::None, Jitter::Full].map(|it| (format!("{it:?}"), it)), None);
            let one = f.field("one", jitter().or(Jitter::None), "");
            (one, f.field("many", list(jitter()), ""))
        };
        let (default, resolved) = read("(many: [Full, None])", jitters);
        assert_eq!(default, (Jitter::None, vec![Jitter::Full, Jitter::None]));
        assert_eq!(resolved, "(one: None, many: [Full, None])");
        assert_eq!(read(&resolved, jitters), (default, resolved.clone()));
    }
}
