//! Parsing and evaluation of `params`.

use super::amount::Amount;
use super::context::{Context, Param};
use super::diagnostic::{Code, Diagnostic, Edits};
use super::expr::{self, Value};
use super::fields::{Fields, Notation};
use super::range::range;
use super::raw::{Entry, Opened, Raw};
use super::resolved::RonValue;
use super::sets::Node;
use super::source_span::SourceSpan;
use super::words::{listed_or_none, shown};

/// Parses and resolves the parameters. Call this before parsing any expression.
pub(crate) fn params(f: &mut Fields<'_>) -> Vec<(String, String)> {
    let notation = Notation::required("map of numbers, strings or booleans").or("{}");
    let doc = "Named values that can be overridden or swept: numbers, durations, sizes, rates, names or files. Any other \
        string is an expression over the other parameters.";
    let node = f.take("params", notation, doc);
    let written = written_params(f, node);
    f.cx.resolve_params(written);
    let mut resolved = Vec::new();
    let mut entries = Vec::new();
    for param in &f.cx.params.borrow().0 {
        if let Some(value) = &param.value {
            let ron = match value {
                Value::Text(_) | Value::Amount(_) => RonValue::text(&value.to_string()),
                Value::Number(_) | Value::Bool(_) => RonValue::Leaf(value.to_string()),
            };
            entries.push((param.name.clone(), ron));
            resolved.push((param.name.clone(), value.to_string()));
        }
    }
    f.record("params", RonValue::Map(entries));
    resolved
}

fn written_params<'r>(f: &Fields<'r>, node: Node<'r>) -> Vec<(String, SourceSpan, Raw<'r>)> {
    let mut params: Vec<(String, SourceSpan, Raw<'r>)> = Vec::new();
    let entries = f.entries("params", &node, "{ \"n\": 5 }", |problem, raw, found| {
        f.cx.params_unread.set(true);
        match found {
            Opened::Struct("", fields) => {
                problem.help("use braces and quote the names", as_map(raw, &fields))
            }
            _ => problem,
        }
    });
    for entry in entries {
        if params.len() == PARAMS_MAX {
            let title = format!("more than {PARAMS_MAX} parameters");
            f.cx.report(
                Diagnostic::error(Code::S004, entry.key_place, title).label("exceeds the limit"),
            );
            break;
        }
        let reserved = expr::FUNCTIONS.contains(&entry.key.as_str())
            || matches!(
                entry.key.as_str(),
                "and" | "or" | "not" | "where" | "true" | "false"
            );
        if !entry.sound {
            f.cx.params_unread.set(true);
            let title = "parameter names must be quoted";
            let problem = Diagnostic::error(Code::S104, entry.key_place, title);
            let name = RonValue::text(&shown(&entry.key)).line();
            let edits = vec![(entry.key_place.range(), name)];
            let problem = problem.label("missing quotes");
            f.cx.report(problem.help("add quotes", edits));
        } else if !super::lexemes::is_name(&entry.key) || reserved || entry.key.len() > 64 {
            let title = format!("invalid parameter name `{}`", shown(&entry.key));
            f.cx.report(
                Diagnostic::error(Code::S104, entry.key_place, title)
                    .label("use letters, digits and `_`, and avoid reserved words"),
            );
        } else if let Some((_, first, _)) = params.iter().find(|(name, _, _)| *name == entry.key) {
            let what = format!("`{}`", shown(&entry.key));
            f.cx.report(Diagnostic::twice(&what, entry.key_place, *first));
        } else {
            let place = entry.place();
            params.push((entry.key, place, entry.value));
        }
    }
    for set in node.sets {
        match params.iter_mut().find(|(name, _, _)| name == set.first()) {
            Some(param) if set.inner().is_whole() => match without_unit(param.2, set.raw) {
                None => (param.1, param.2) = (set.raw.place, set.raw),
                Some(with_unit) => {
                    let title = format!("`{}` requires a unit", shown(set.first()));
                    let problem = Diagnostic::error(Code::S104, set.raw.place, title);
                    let edits = vec![(set.raw.place.range(), with_unit.clone())];
                    let problem = problem.label("missing unit");
                    f.cx.report(problem.help(format!("did you mean `{with_unit}`?"), edits));
                }
            },
            _ => {
                let title = format!("unknown parameter `{}`", shown(set.first()));
                let problem = Diagnostic::error(Code::S102, set.place(), title)
                    .label("not defined in `params`");
                let names = || params.iter().map(|(name, _, _)| name.as_str());
                let problem = problem.suggest(set.first(), names());
                let known = listed_or_none(names());
                f.cx.report(problem.note(format!("parameters of this scenario: {known}")));
            }
        }
    }
    params
}

/// If a plain number overrides an amount, returns the number with that amount's unit.
fn without_unit(before: Raw<'_>, now: Raw<'_>) -> Option<String> {
    let Opened::Text(before) = before.open() else {
        return None;
    };
    let number = now.text.trim();
    number
        .parse::<f64>()
        .ok()
        .filter(|_| Amount::read(&before).is_some())?;
    let unit = before
        .trim()
        .trim_start_matches(|c: char| !c.is_alphabetic());
    Some(format!("{number}{unit}"))
}

/// Returns the edits that convert a struct to a map.
fn as_map(raw: Raw<'_>, fields: &[Entry<'_>]) -> Edits {
    let SourceSpan { start, end, .. } = raw.place;
    let names = fields.iter().map(|field| {
        let name = RonValue::text(&shown(&field.key)).line();
        (field.key_place.range(), name)
    });
    let mut edits = vec![(start..start + 1, "{".to_owned())];
    edits.extend(names);
    edits.push((end - 1..end, "}".to_owned()));
    edits
}

impl Context<'_> {
    /// Evaluates the parameters, which may refer to each other in any order.
    fn resolve_params(&self, entries: Vec<(String, SourceSpan, Raw<'_>)>) {
        let mut open: Vec<Raw<'_>> = Vec::new();
        for (name, place, raw) in entries {
            let value = match raw.open() {
                Opened::Bool(value) => Some(Value::Bool(value)),
                Opened::Number => self.float(raw, raw.text).map(Value::Number),
                Opened::Text(text) => Amount::read(&text).map(Value::Amount),
                other => {
                    let label = format!("found {}", other.describe());
                    let title = format!(
                        "parameter `{}` must be a number, a string or a boolean",
                        shown(&name)
                    );
                    self.report(Diagnostic::error(Code::S104, raw.place, title).label(label));
                    None
                }
            };
            open.push(raw);
            self.params
                .borrow_mut()
                .0
                .push(Param { name, value, place });
        }
        let mut states: Vec<State> = self
            .params
            .borrow()
            .0
            .iter()
            .map(|param| {
                if param.value.is_some() {
                    State::Done
                } else {
                    State::New
                }
            })
            .collect();
        for index in 0..open.len() {
            self.resolve(index, &open, &mut states);
        }
    }

    fn resolve(&self, index: usize, open: &[Raw<'_>], states: &mut [State]) {
        if states[index] != State::New {
            return;
        }
        states[index] = State::Busy;
        let raw = open[index];
        if let Opened::Text(text) = raw.open() {
            for name in super::lexemes::names(&text) {
                let other = self.params.borrow().names().position(|known| known == name);
                let Some(other) = other else { continue };
                if states[other] == State::Busy {
                    let title = format!("parameter `{}` depends on itself", shown(name));
                    self.report(
                        Diagnostic::error(Code::S112, raw.place, title).label("cyclic definition"),
                    );
                    // Leave the parameter without a value, so that its uses report no further errors.
                    states[index] = State::Done;
                    return;
                }
                self.resolve(other, open, states);
            }
            let unknown = super::lexemes::is_name(&text)
                && self.params.borrow().get(&text).is_none()
                && !matches!(text.as_str(), "true" | "false")
                || super::lexemes::is_file(&text);
            // Treat `1-2` as a range, not as a subtraction.
            let value = if unknown || range(&text).is_some() {
                Some(Value::Text(text))
            } else {
                self.evaluate(raw, &text)
            };
            self.params.borrow_mut().0[index].value = value;
        }
        states[index] = State::Done;
    }
}

/// Maximum number of parameters. Lookup is a linear search.
const PARAMS_MAX: usize = 200;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum State {
    New,
    Busy,
    Done,
}
