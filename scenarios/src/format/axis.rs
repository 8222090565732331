//! The values of an axis: `[4, 8, 16..=64]`, `0..=7`, `Lin(0.0, 0.2, 5)`, `["ring", "star"]`.
//!
//! A range after two numbers or more goes on with their pattern, which has to be exactly arithmetic or exactly geometric; a
//! range by itself goes by ones. Its last value belongs to it, whether it is written `4..16`, `4..=16` or `4-16`.

use std::collections::BTreeSet;

use crate::reader::amount::{Amount, Dimension};
use crate::reader::context::Context;
use crate::reader::expr::{Value, number_text};
use crate::reader::problem::{Code, Problem};
use crate::reader::range::range;
use crate::reader::raw::{Opened, Origin, Raw};
use crate::reader::tokens::trimmed;
use crate::reader::words::{listed, shown};
use sim_core::kernel::random::detmath::{exp, ln};

/// An axis of more values is taken for a mistake.
const VALUES_MAX: usize = 10_000;

const FORMS: &str = "an axis is `[4, 8, 16..=64]`, `0..=7`, `Lin(from, to, count)`, `Log(from, to, count)` or a list of names";

/// The values of the axis of parameter `name`. None if a mistake is reported.
pub(super) fn values(cx: &Context<'_>, raw: Raw<'_>, name: &str) -> Option<Vec<Value>> {
    let reader = Reader { cx, name };
    let values = match raw.open() {
        Opened::Text(_) if raw.origin == Origin::Bare => reader.items(&bare_items(raw))?,
        Opened::List(items) => reader.items(&items)?,
        Opened::Tuple(word @ ("Lin" | "Log"), arguments) => reader.spaced(raw, word, &arguments)?,
        Opened::Range | Opened::Number | Opened::Bool(_) | Opened::Text(_) => {
            reader.items(&[raw])?
        }
        other => {
            let title = format!("`{}` has no values to take", shown(name));
            let problem = Problem::error(Code::S140, raw.place, title);
            let label = format!("this is {}", other.describe());
            cx.report(problem.label(label).note(FORMS));
            return None;
        }
    };
    if values.is_empty() {
        return reader.wrong(raw, "an axis needs values", "there is none here", None);
    }
    let mut seen = BTreeSet::new();
    for value in &values {
        if !seen.insert(equality_key(value)) {
            let title = format!("`{}` takes the value {value} twice", shown(name));
            cx.report(Problem::error(Code::S106, raw.place, title).label("each value once"));
            return None;
        }
    }
    Some(values)
}

/// Returns an ordered key that two values share exactly if they are equal.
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

/// `4,8,16..=64` of the command line, where no brackets and no quotes are needed.
fn bare_items(raw: Raw<'_>) -> Vec<Raw<'_>> {
    let mut items = Vec::new();
    let mut start = 0;
    for part in raw.text.split(',') {
        let range = trimmed(part);
        let (begin, end) = (start + range.start, start + range.end);
        let text = &raw.text[begin..end];
        let is_name = text.starts_with(|c: char| c.is_alphabetic() || c == '_')
            && !matches!(text, "true" | "false");
        items.push(Raw {
            text,
            place: raw.inside(begin, end),
            origin: if is_name || text.is_empty() || Amount::read(text).is_some() {
                Origin::Bare
            } else {
                Origin::Written
            },
        });
        start += part.len() + 1;
    }
    items
}

struct Reader<'a> {
    cx: &'a Context<'a>,
    name: &'a str,
}

impl Reader<'_> {
    fn wrong<T>(
        &self,
        raw: Raw<'_>,
        title: &str,
        label: &str,
        help: Option<(String, String)>,
    ) -> Option<T> {
        let mut problem = Problem::error(Code::S140, raw.place, title).label(label);
        if let Some((say, text)) = help {
            problem = problem.help(say, vec![(raw.place.range(), text)]);
        }
        self.cx.report(problem.note(FORMS));
        None
    }

    /// Does the parameter hold a number, perhaps with a unit? Else `"1-2"` is a text: racks are called so.
    fn is_number(&self) -> bool {
        let params = self.cx.params.borrow();
        let value = params.get(self.name).and_then(|param| param.value.as_ref());
        matches!(value, Some(Value::Number(_) | Value::Amount(_)))
    }

    /// A number, and what it measures if it has a unit.
    fn quantity(&self, raw: Raw<'_>, text: &str) -> Option<Quantity> {
        match Amount::read(text.trim().trim_matches('"')) {
            Some(amount) => Some((amount.value, Some(amount.dimension))),
            None => Some((self.cx.float(raw, text)?, None)),
        }
    }

    fn items(&self, items: &[Raw<'_>]) -> Option<Vec<Value>> {
        let mut values = Vec::new();
        for raw in items {
            match raw.open() {
                Opened::Number if range(raw.text).is_some() => {
                    self.range(*raw, raw.text, &mut values)?;
                }
                Opened::Number => values.push(Value::Number(self.cx.float(*raw, raw.text)?)),
                Opened::Text(text) if self.is_number() && range(&text).is_some() => {
                    self.range(*raw, &text, &mut values)?;
                }
                Opened::Bool(value) => values.push(Value::Bool(value)),
                Opened::Text(text) if !text.trim().is_empty() => {
                    let amount = Amount::read(&text).map(Value::Amount);
                    values.push(amount.unwrap_or(Value::Text(text)));
                }
                Opened::Range => self.range(*raw, raw.text, &mut values)?,
                other => {
                    let title = format!("`{}` cannot take this value", shown(self.name));
                    let label = match other {
                        Opened::Text(_) => "this is empty".to_owned(),
                        other => format!("this is {}", other.describe()),
                    };
                    return self.wrong(*raw, &title, &label, None);
                }
            }
            if values.len() > VALUES_MAX {
                return self.too_many(*raw);
            }
        }
        Some(values)
    }

    fn too_many(&self, raw: Raw<'_>) -> Option<Vec<Value>> {
        let title = format!("an axis takes at most {VALUES_MAX} values");
        self.wrong(raw, &title, "these are more", None)
    }

    /// Goes on with the pattern of the numbers before it.
    fn range(&self, raw: Raw<'_>, text: &str, values: &mut Vec<Value>) -> Option<()> {
        let ((first, unit), (last, unit_of_last)) = self.ends(raw, text)?;
        if unit != unit_of_last {
            let label = "one end has another unit than the other";
            return self.wrong(raw, "this range leads nowhere", label, None);
        }
        if unit.is_some() && values.is_empty() {
            let label = "in which steps?";
            let title = "a range with a unit goes on with a pattern, `[5ms, 10ms, 20ms..=80ms]`";
            return self.wrong(raw, title, label, None);
        }
        let mut before = Vec::new();
        for value in &*values {
            match value {
                Value::Number(number) if unit.is_none() => before.push(*number),
                Value::Amount(amount) if unit == Some(amount.dimension) => {
                    before.push(amount.value)
                }
                other => {
                    let label = format!(
                        "there is no way from `{}` to here",
                        shown(&other.to_string())
                    );
                    return self.wrong(raw, "a pattern goes on with numbers", &label, None);
                }
            }
        }
        let step = self.step(raw, &before, first)?;
        let is_within = |number: f64| {
            if step.rises(first) {
                number <= last
            } else {
                number >= last
            }
        };
        let mut number = first;
        if !is_within(number) {
            let label = format!("{} is past {}", number_text(first), number_text(last));
            return self.wrong(raw, "this range holds nothing", &label, None);
        }
        while is_within(number) {
            values.push(value(number, unit));
            if values.len() > VALUES_MAX {
                self.too_many(raw);
                return None;
            }
            number = step.next(number);
        }
        Some(())
    }

    /// First and last of a range.
    fn ends(&self, raw: Raw<'_>, text: &str) -> Option<(Quantity, Quantity)> {
        let ends = text.split_once("..");
        let (first, rest) = ends.or_else(|| text.split_once('-'))?;
        let (first, rest) = (first.trim(), rest.trim());
        if rest.is_empty() || rest == "=" {
            let label = "from here, but up to what?";
            let help = (
                format!("give the last value: `{first}..=1024`"),
                format!("{first}..=1024"),
            );
            return self.wrong(raw, "a sweep axis needs an end", label, Some(help));
        }
        let part = |text: &str| self.quantity(raw, text);
        let last = rest.strip_prefix('=').unwrap_or(rest);
        Some((part(first)?, part(last.trim())?))
    }

    /// How one number follows from the one before it.
    fn step(&self, raw: Raw<'_>, before: &[f64], first: f64) -> Option<Step> {
        match before {
            [] => return Some(Step::Add(1.0)),
            [one] => {
                let one = number_text(*one);
                let title = "a pattern needs three terms";
                let label = format!("how does it go on from {one} and {}?", number_text(first));
                return self.wrong(raw, title, &label, None);
            }
            _ => {}
        }
        let terms: Vec<f64> = before.iter().copied().chain([first]).collect();
        let (start, second) = (terms[0], terms[1]);
        let add = Step::Add(second - start);
        let times = Step::Times(second / start);
        for step in [add, times] {
            let fits = terms.windows(2).all(|pair| match pair {
                [a, b] => step.next(*a) == *b,
                _ => true,
            });
            if fits && step.moves(start) {
                return Some(step);
            }
        }
        let texts = terms.iter().map(|term| number_text(*term));
        let label = format!("{} is neither arithmetic nor geometric", listed(texts));
        let title = "this pattern does not say how to go on";
        let problem = Problem::error(Code::S140, raw.place, title).label(label);
        self.cx.report(
            problem
                .help("list the values one by one", Vec::new())
                .note(FORMS),
        );
        None
    }

    /// `Lin(from, to, count)`, `Log(from, to, count)`: both ends and what lies evenly between them.
    fn spaced(&self, raw: Raw<'_>, word: &str, arguments: &[Raw<'_>]) -> Option<Vec<Value>> {
        let [from, to, count] = arguments else {
            let label = format!("{} arguments", arguments.len());
            let title = format!("write `{word}(from, to, count)`");
            return self.wrong(raw, &title, &label, None);
        };
        let number = |raw: &Raw<'_>| match raw.open() {
            Opened::Number => self.quantity(*raw, raw.text),
            Opened::Text(text) if Amount::read(&text).is_some() => self.quantity(*raw, &text),
            other => {
                let title = format!("`{word}` takes three numbers");
                let label = format!("this is {}", other.describe());
                self.wrong(*raw, &title, &label, None)
            }
        };
        let ((first, unit), (last, unit_of_last)) = (number(from)?, number(to)?);
        if unit != unit_of_last {
            let label = "one end has another unit than the other";
            return self.wrong(raw, "these values lead nowhere", label, None);
        }
        let (steps, unit_of_count) = number(count)?;
        if unit_of_count.is_some() {
            return self.wrong(
                *count,
                "the count of an axis has no unit",
                "this has one",
                None,
            );
        }
        if !(2.0..=10_000.0).contains(&steps) || steps.fract() != 0.0 {
            let title = "the count of an axis is a whole number from 2 to 10000";
            return self.wrong(*count, title, "this is not", None);
        }
        if word == "Log" && (first <= 0.0 || last <= 0.0) {
            return self.wrong(
                raw,
                "a logarithmic axis has no zero",
                "both ends above 0",
                None,
            );
        }
        let is_whole = |raw: &Raw<'_>| !raw.text.contains(['.', 'e', 'E']);
        let whole = unit.is_some() || word == "Log" && is_whole(from) && is_whole(to);
        let mut values: Vec<Value> = Vec::new();
        let mut at = 0.0;
        while at < steps {
            let part = at / (steps - 1.0);
            let number = match word {
                _ if at == 0.0 => first,
                _ if at == steps - 1.0 => last,
                "Lin" => decimal(first + (last - first) * part),
                _ => decimal(exp(ln(first) + (ln(last) - ln(first)) * part)),
            };
            let value = value(if whole { number.round() } else { number }, unit);
            // Whole numbers close to each other may be the same.
            if !(whole && values.last() == Some(&value)) {
                values.push(value);
            }
            at += 1.0;
        }
        Some(values)
    }
}

/// A number in the smallest unit of what it measures, if it measures something.
type Quantity = (f64, Option<Dimension>);

const fn value(number: f64, unit: Option<Dimension>) -> Value {
    match unit {
        Some(dimension) => Value::Amount(Amount {
            value: number,
            dimension,
        }),
        None => Value::Number(number),
    }
}

/// Twelve digits: what is left of 0.15000000000000002 is what was meant.
fn decimal(number: f64) -> f64 {
    format!("{number:.11e}").parse().unwrap_or(number)
}

#[derive(Clone, Copy)]
enum Step {
    Add(f64),
    Times(f64),
}

impl Step {
    fn next(self, number: f64) -> f64 {
        match self {
            Step::Add(by) => number + by,
            Step::Times(by) => number * by,
        }
    }

    fn moves(self, number: f64) -> bool {
        let next = self.next(number);
        next.is_finite() && next != number && self.next(next) != number
    }

    fn rises(self, number: f64) -> bool {
        self.next(number) > number
    }
}
