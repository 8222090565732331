//! Parses the values of a sweep axis: `[4, 8, 16..=64]`, `0..=7`, `Lin(0.0, 0.2, 5)`,
//! `["ring", "star"]`.
//!
//! A range that follows two or more numbers continues their progression, which must be exactly
//! arithmetic or geometric. A range by itself has a step of 1.

use std::collections::BTreeSet;

use kernel::random::detmath::{exp, ln};

use crate::syntax::amount::{Amount, Dimension};
use crate::syntax::context::Context;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::expr::{Value, format_number};
use crate::syntax::message_text::{join_names, sanitize_input};
use crate::syntax::range::parse_range;
use crate::syntax::raw::{Origin, RawRon, ShallowValue};
use crate::syntax::separators::check_list_separators;
use crate::syntax::tokens::trimmed_range;

/// Maximum number of values per axis. A larger axis is probably a typo.
const VALUES_MAX: usize = 10_000;

const SYNTAX_NOTE: &str = "valid axes include `[4, 8, 16..=64]`, `0..=7`, `Lin(from, to, count)`, \
    `Log(from, to, count)` and lists of strings";

/// Parses the values of the axis for the parameter `name`. Returns `None` after reporting an error.
pub(crate) fn parse_values(cx: &Context<'_>, raw: RawRon<'_>, name: &str) -> Option<Vec<Value>> {
    let parser = AxisParser { cx, name };
    let is_list = raw.origin == Origin::Unquoted || raw.text.starts_with('[');
    if is_list && let Err(advice) = check_list_separators(raw.text) {
        return parser.error(raw, "ambiguous comma", &advice, None);
    }
    let values = match raw.parse_shallow() {
        ShallowValue::Text(_) if raw.origin == Origin::Unquoted => {
            parser.parse_items(&split_unquoted_items(raw))?
        }
        ShallowValue::List(items) => parser.parse_items(&items)?,
        ShallowValue::Tuple(function @ ("Lin" | "Log"), arguments) => {
            parser.expand_spaced(raw, function, &arguments)?
        }
        ShallowValue::Range
        | ShallowValue::Number
        | ShallowValue::Bool(_)
        | ShallowValue::Text(_) => parser.parse_items(&[raw])?,
        other => {
            let title = format!("invalid axis for `{}`", sanitize_input(name));
            let diagnostic = Diagnostic::error(Code::S140, raw.span, title);
            let label = format!("found {}", other.describe());
            cx.report(diagnostic.label(label).note(SYNTAX_NOTE));
            return None;
        }
    };
    if values.is_empty() {
        return parser.error(raw, "an axis requires at least one value", "empty list", None);
    }
    let mut seen = BTreeSet::new();
    for value in &values {
        if !seen.insert(equality_key(value)) {
            let title = format!("axis `{}` contains the value {value} twice", sanitize_input(name));
            cx.report(
                Diagnostic::error(Code::S106, raw.span, title).label("values must be unique"),
            );
            return None;
        }
    }
    Some(values)
}

/// Returns a sortable key. Two values have the same key if and only if they are equal.
fn equality_key(value: &Value) -> (&str, Option<u8>, Option<u64>) {
    // Adding zero turns -0.0 into 0.0.
    let bits = |number: f64| Some((number + 0.0).to_bits());
    match value {
        Value::Text(text) => (text, None, None),
        Value::Bool(flag) => ("", Some(u8::from(*flag)), None),
        Value::Number(number) => ("", None, bits(*number)),
        Value::Amount(amount) => ("", Some(amount.dimension as u8), bits(amount.value)),
    }
}

/// Splits a command-line axis such as `4,8,16..=64` into items. On the command line, an axis needs
/// no brackets or quotes.
fn split_unquoted_items(raw: RawRon<'_>) -> Vec<RawRon<'_>> {
    let mut items = Vec::new();
    let mut start = 0;
    for part in raw.text.split(',') {
        let range = trimmed_range(part);
        let begin = start + range.start;
        let end = start + range.end;
        let text = &raw.text[begin..end];
        let is_name = text.starts_with(|c: char| c.is_alphabetic() || c == '_')
            && !matches!(text, "true" | "false");
        items.push(RawRon {
            text,
            span: raw.subspan(begin, end),
            origin: if is_name || text.is_empty() || Amount::parse(text).is_some() {
                Origin::Unquoted
            } else {
                Origin::Source
            },
        });
        start += part.len() + 1;
    }
    items
}

struct AxisParser<'a> {
    cx: &'a Context<'a>,
    name: &'a str,
}

impl AxisParser<'_> {
    fn error<T>(
        &self,
        raw: RawRon<'_>,
        title: &str,
        label: &str,
        help: Option<(String, String)>,
    ) -> Option<T> {
        let mut diagnostic = Diagnostic::error(Code::S140, raw.span, title).label(label);
        if let Some((message, text)) = help {
            diagnostic = diagnostic.help(message, vec![(raw.span.range(), text)]);
        }
        self.cx.report(diagnostic.note(SYNTAX_NOTE));
        None
    }

    /// Returns whether the parameter is numeric, with or without a unit. For other parameters,
    /// `"1-2"` is a plain string, such as a rack name, rather than a range.
    fn is_number(&self) -> bool {
        let params = self.cx.params.borrow();
        let value = params.get(self.name).and_then(|param| param.value.as_ref());
        matches!(value, Some(Value::Number(_) | Value::Amount(_)))
    }

    /// Parses a number with an optional unit.
    fn parse_quantity(&self, raw: RawRon<'_>, text: &str) -> Option<Quantity> {
        match Amount::parse(text.trim().trim_matches('"')) {
            Some(amount) => Some((amount.value, Some(amount.dimension))),
            None => Some((self.cx.parse_float(raw, text)?, None)),
        }
    }

    fn parse_items(&self, items: &[RawRon<'_>]) -> Option<Vec<Value>> {
        let mut values = Vec::new();
        for raw in items {
            match raw.parse_shallow() {
                ShallowValue::Number if parse_range(raw.text).is_some() => {
                    self.expand_range(*raw, raw.text, &mut values)?;
                }
                ShallowValue::Number if raw.text.contains(':') => {
                    let label = "for a step, give the first three values: `4,8,12..=40`";
                    return self.error(*raw, "invalid range", label, None);
                }
                ShallowValue::Number => {
                    values.push(Value::Number(self.cx.parse_float(*raw, raw.text)?))
                }
                ShallowValue::Text(text) if self.is_number() && parse_range(&text).is_some() => {
                    self.expand_range(*raw, &text, &mut values)?;
                }
                ShallowValue::Bool(value) => values.push(Value::Bool(value)),
                ShallowValue::Text(text) if !text.trim().is_empty() => {
                    let amount = Amount::parse(&text).map(Value::Amount);
                    values.push(amount.unwrap_or(Value::Text(text)));
                }
                ShallowValue::Range => self.expand_range(*raw, raw.text, &mut values)?,
                other => {
                    let title = format!("invalid value for axis `{}`", sanitize_input(self.name));
                    let label = match other {
                        ShallowValue::Text(_) => "empty string".to_owned(),
                        other => format!("found {}", other.describe()),
                    };
                    return self.error(*raw, &title, &label, None);
                }
            }
            if values.len() > VALUES_MAX {
                return self.report_too_many_values(*raw);
            }
        }
        Some(values)
    }

    fn report_too_many_values(&self, raw: RawRon<'_>) -> Option<Vec<Value>> {
        let title = format!("an axis can have at most {VALUES_MAX} values");
        self.error(raw, &title, "too many values", None)
    }

    /// Expands a range by continuing the progression of the preceding values.
    fn expand_range(&self, raw: RawRon<'_>, text: &str, values: &mut Vec<Value>) -> Option<()> {
        let ((first, unit), (last, last_unit)) = self.parse_bounds(raw, text)?;
        if unit != last_unit {
            let label = "the bounds have different units";
            return self.error(raw, "invalid range", label, None);
        }
        if unit.is_some() && values.is_empty() {
            let label = "unknown step size";
            let title =
                "a range with units must continue a progression, as in `[5ms, 10ms, 20ms..=80ms]`";
            return self.error(raw, title, label, None);
        }
        if values.is_empty() && (first.fract() != 0.0 || last.fract() != 0.0) {
            let title =
                "a range of fractions must continue a progression, as in `[0, 0.1, 0.2..=0.5]`";
            let spaced = format!("Lin({}, {}, 5)", format_number(first), format_number(last));
            let help =
                (format!("for five evenly spaced values, write `{spaced}` as the axis"), spaced);
            return self.error(raw, title, "unknown step size", Some(help));
        }
        let mut preceding = Vec::new();
        for value in &*values {
            match value {
                Value::Number(number) if unit.is_none() => preceding.push(*number),
                Value::Amount(amount) if unit == Some(amount.dimension) => {
                    preceding.push(amount.value)
                }
                other => {
                    let label =
                        format!("cannot continue from `{}`", sanitize_input(&other.to_string()));
                    return self.error(
                        raw,
                        "a range can only follow numbers with the same unit",
                        &label,
                        None,
                    );
                }
            }
        }
        let step = self.infer_step(raw, &preceding, first)?;
        let is_within = |number: f64| {
            if step.is_increasing(first) { number <= last } else { number >= last }
        };
        let mut number = first;
        if !is_within(number) {
            let label =
                format!("{} is already beyond {}", format_number(first), format_number(last));
            return self.error(raw, "this range is empty", &label, None);
        }
        while is_within(number) {
            values.push(to_value(number, unit));
            if values.len() > VALUES_MAX {
                self.report_too_many_values(raw);
                return None;
            }
            number = step.next(number);
            // Products with many digits accumulate rounding errors, which must not exclude the
            // bound.
            if matches!(step, Step::Multiply(_)) && (number / last - 1.0).abs() < 1e-14 {
                number = last;
            }
        }
        Some(())
    }

    /// Parses the first and last value of a range.
    fn parse_bounds(&self, raw: RawRon<'_>, text: &str) -> Option<(Quantity, Quantity)> {
        self.cx.check_range_notation(raw.span, text)?;
        let (first, rest) = text.split_once("..")?;
        let first = first.trim();
        let rest = rest.trim();
        if rest.is_empty() || rest == "=" {
            let label = "missing upper bound";
            let help = (format!("add the last value: `{first}..=1024`"), format!("{first}..=1024"));
            return self.error(raw, "a range in a sweep axis must be bounded", label, Some(help));
        }
        let part = |text: &str| self.parse_quantity(raw, text);
        let last = rest.strip_prefix('=').unwrap_or(rest);
        Some((part(first)?, part(last.trim())?))
    }

    /// Infers the arithmetic or geometric step from the preceding values.
    fn infer_step(&self, raw: RawRon<'_>, preceding: &[f64], first: f64) -> Option<Step> {
        match preceding {
            [] => {
                return Some(Step::Add { difference: 1.0, decimals: 0 });
            }
            [only_term] => {
                let only_term = format_number(*only_term);
                let title = "a progression requires three terms";
                let label =
                    format!("cannot infer the step from {only_term} and {}", format_number(first));
                return self.error(raw, title, &label, None);
            }
            _ => {}
        }
        let terms: Vec<f64> = preceding.iter().copied().chain([first]).collect();
        let start = terms[0];
        let second = terms[1];
        let is_exact =
            |decimals: &usize| terms.iter().all(|it| round_decimals(*it, *decimals) == *it);
        let add = Step::Add {
            difference: second - start,
            decimals: (0..DECIMALS_MAX).find(is_exact).unwrap_or(DECIMALS_MAX),
        };
        let multiply = Step::Multiply(second / start);
        for step in [add, multiply] {
            let fits = terms.windows(2).all(|pair| match pair {
                [a, b] => step.next(*a) == *b,
                _ => true,
            });
            if fits && step.makes_progress(start) {
                return Some(step);
            }
        }
        let texts = terms.iter().map(|term| format_number(*term));
        let label = format!("{} is neither arithmetic nor geometric", join_names(texts));
        let title = "cannot infer the step of this range";
        let diagnostic = Diagnostic::error(Code::S140, raw.span, title).label(label);
        self.cx.report(diagnostic.help("list the values explicitly", Vec::new()).note(SYNTAX_NOTE));
        None
    }

    /// Expands `Lin(from, to, count)` or `Log(from, to, count)` into evenly spaced values that
    /// include both bounds.
    fn expand_spaced(
        &self,
        raw: RawRon<'_>,
        function: &str,
        arguments: &[RawRon<'_>],
    ) -> Option<Vec<Value>> {
        let [from, to, count] = arguments else {
            let label = format!("found {} arguments", arguments.len());
            let title = format!("expected `{function}(from, to, count)`");
            return self.error(raw, &title, &label, None);
        };
        let number = |raw: &RawRon<'_>| match raw.parse_shallow() {
            ShallowValue::Number => self.parse_quantity(*raw, raw.text),
            ShallowValue::Text(text) if Amount::parse(&text).is_some() => {
                self.parse_quantity(*raw, &text)
            }
            other => {
                let title = format!("`{function}` takes three numbers");
                let label = format!("found {}", other.describe());
                self.error(*raw, &title, &label, None)
            }
        };
        let (first, unit) = number(from)?;
        let (last, last_unit) = number(to)?;
        if unit != last_unit {
            let label = "the bounds have different units";
            return self.error(raw, "invalid axis bounds", label, None);
        }
        let (steps, count_unit) = number(count)?;
        if count_unit.is_some() {
            return self.error(
                *count,
                "the count of an axis cannot have a unit",
                "remove the unit",
                None,
            );
        }
        if !(2.0..=10_000.0).contains(&steps) || steps.fract() != 0.0 {
            let title = "the count of an axis must be an integer from 2 to 10000";
            return self.error(*count, title, "invalid count", None);
        }
        if function == "Log" && (first <= 0.0 || last <= 0.0) {
            return self.error(
                raw,
                "the bounds of a logarithmic axis must be positive",
                "both bounds must be greater than 0",
                None,
            );
        }
        let is_integer = |raw: &RawRon<'_>| !raw.text.contains(['.', 'e', 'E']);
        let round_to_integer =
            unit.is_some() || function == "Log" && is_integer(from) && is_integer(to);
        let mut values: Vec<Value> = Vec::new();
        let mut index = 0.0;
        while index < steps {
            let part = index / (steps - 1.0);
            let number = match function {
                _ if index == 0.0 => first,
                _ if index == steps - 1.0 => last,
                "Lin" => round_significant(first + (last - first) * part),
                _ => round_significant(exp(ln(first) + (ln(last) - ln(first)) * part)),
            };
            let value = to_value(if round_to_integer { number.round() } else { number }, unit);
            // Rounding can map adjacent values to the same integer.
            if !(round_to_integer && values.last() == Some(&value)) {
                values.push(value);
            }
            index += 1.0;
        }
        Some(values)
    }
}

/// A number and its dimension, if it has one. The number is in the smallest unit of that dimension.
type Quantity = (f64, Option<Dimension>);

const fn to_value(number: f64, unit: Option<Dimension>) -> Value {
    match unit {
        Some(dimension) => Value::Amount(Amount { value: number, dimension }),
        None => Value::Number(number),
    }
}

/// Rounds to 12 significant digits to remove floating-point noise, as in 0.15000000000000002.
fn round_significant(number: f64) -> f64 {
    format!("{number:.11e}").parse().unwrap_or(number)
}

/// Enough decimal places to identify any `f64`.
const DECIMALS_MAX: usize = 340;

fn round_decimals(number: f64, decimals: usize) -> f64 {
    // Adding zero turns -0 into 0.
    format!("{number:.decimals$}").parse().unwrap_or(number) + 0.0
}

/// The step of a progression. Terms are rounded as decimal numbers, so that 0.3 follows 0.1 and
/// 0.2.
#[derive(Clone, Copy)]
enum Step {
    Add { difference: f64, decimals: usize },
    Multiply(f64),
}

impl Step {
    fn next(self, number: f64) -> f64 {
        match self {
            Step::Add { difference, decimals } => round_decimals(number + difference, decimals),
            Step::Multiply(ratio) => {
                let product = number * ratio;
                let rounded = round_significant(product);
                // A larger difference is not a rounding error: 2^40 has 13 significant digits.
                let is_noise = (rounded - product).abs() <= 4.0 * f64::EPSILON * product.abs();
                if is_noise { rounded } else { product }
            }
        }
    }

    fn makes_progress(self, number: f64) -> bool {
        let next = self.next(number);
        next.is_finite() && next != number && self.next(next) != number
    }

    fn is_increasing(self, number: f64) -> bool {
        self.next(number) > number
    }
}
