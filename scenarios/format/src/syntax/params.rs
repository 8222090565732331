//! Parsing and evaluation of `params`.

use super::amount::Amount;
use super::context::{Context, Param};
use super::diagnostic::{Code, Diagnostic};
use super::expr::{self, Value};
use super::fields::{FieldType, Fields, struct_to_map_edits};
use super::message_text::{join_names_or_none, sanitize_input};
use super::overrides::Node;
use super::range::parse_range;
use super::raw::{RawRon, ShallowValue};
use super::resolved::RonValue;
use super::source_span::SourceSpan;

/// Parses and resolves the parameters. Call this before parsing any expression.
pub(crate) fn parse_params(f: &mut Fields<'_>) -> Vec<(String, String)> {
    let notation = FieldType::required("map of numbers, strings or booleans").or("{}");
    let doc = "Named values that can be overridden or swept: numbers, durations, sizes, rates, \
        names or files. Any other string is an expression over the other parameters.";
    let node = f.take("params", notation, doc);
    let raw_params = collect_raw_params(f, node);
    f.cx.resolve_params(raw_params);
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

fn collect_raw_params<'r>(f: &Fields<'r>, node: Node<'r>) -> Vec<(String, SourceSpan, RawRon<'r>)> {
    let mut params: Vec<(String, SourceSpan, RawRon<'r>)> = Vec::new();
    let entries = f.entries("params", &node, "{ \"n\": 5 }", |diagnostic, raw, found| {
        f.cx.has_invalid_param_name.set(true);
        match found {
            ShallowValue::Struct("", fields) => {
                diagnostic.help("use braces and quote the names", struct_to_map_edits(raw, &fields))
            }
            _ => diagnostic,
        }
    });
    for entry in entries {
        if params.len() == PARAMS_MAX {
            let title = format!("more than {PARAMS_MAX} parameters");
            f.cx.report(
                Diagnostic::error(Code::S004, entry.key_span, title).label("exceeds the limit"),
            );
            break;
        }
        let is_reserved = expr::FUNCTIONS.contains(&entry.key.as_str())
            || matches!(entry.key.as_str(), "and" | "or" | "not" | "where" | "true" | "false");
        if !entry.is_key_valid {
            f.cx.has_invalid_param_name.set(true);
            let title = "parameter names must be quoted";
            let diagnostic = Diagnostic::error(Code::S104, entry.key_span, title);
            let name = RonValue::text(&sanitize_input(&entry.key)).to_line();
            let edits = vec![(entry.key_span.range(), name)];
            let diagnostic = diagnostic.label("missing quotes");
            f.cx.report(diagnostic.help("add quotes", edits));
        } else if !super::lexer::is_identifier(&entry.key) || is_reserved || entry.key.len() > 64 {
            let title = format!("invalid parameter name `{}`", sanitize_input(&entry.key));
            f.cx.report(
                Diagnostic::error(Code::S104, entry.key_span, title)
                    .label("use letters, digits and `_`, and avoid reserved words"),
            );
        } else if let Some((_, first, _)) = params.iter().find(|(name, _, _)| *name == entry.key) {
            let subject = format!("`{}`", sanitize_input(&entry.key));
            f.cx.report(Diagnostic::duplicate(&subject, entry.key_span, *first));
        } else {
            let span = entry.span();
            params.push((entry.key, span, entry.value));
        }
    }
    for param_override in node.overrides {
        match params.iter_mut().find(|(name, _, _)| name == param_override.first_segment()) {
            Some(param) if param_override.strip_first_segment().replaces_value() => {
                match suggest_unit(param.2, param_override.raw) {
                    None => (param.1, param.2) = (param_override.raw.span, param_override.raw),
                    Some(with_unit) => {
                        let title = format!(
                            "`{}` requires a unit",
                            sanitize_input(param_override.first_segment())
                        );
                        let diagnostic =
                            Diagnostic::error(Code::S104, param_override.raw.span, title);
                        let edits = vec![(param_override.raw.span.range(), with_unit.clone())];
                        let diagnostic = diagnostic.label("missing unit");
                        f.cx.report(diagnostic.help(format!("did you mean `{with_unit}`?"), edits));
                    }
                }
            }
            _ => {
                let title = format!(
                    "unknown parameter `{}`",
                    sanitize_input(param_override.first_segment())
                );
                let diagnostic = Diagnostic::error(Code::S102, param_override.span(), title)
                    .label("not defined in `params`");
                let names = || params.iter().map(|(name, _, _)| name.as_str());
                let diagnostic = diagnostic.suggest(param_override.first_segment(), names());
                let known = join_names_or_none(names());
                f.cx.report(diagnostic.note(format!("parameters of this scenario: {known}")));
            }
        }
    }
    params
}

/// If `original` has a unit and `replacement` is a plain number, returns `replacement` with that
/// unit appended.
fn suggest_unit(original: RawRon<'_>, replacement: RawRon<'_>) -> Option<String> {
    let ShallowValue::Text(original) = original.parse_shallow() else {
        return None;
    };
    let number = replacement.text.trim();
    Amount::parse(&original)?;
    number.parse::<f64>().ok()?;
    let unit = original.trim().trim_start_matches(|c: char| !c.is_alphabetic());
    Some(format!("{number}{unit}"))
}

impl Context<'_> {
    /// Evaluates the parameters, which may refer to each other in any order.
    fn resolve_params(&self, entries: Vec<(String, SourceSpan, RawRon<'_>)>) {
        let mut raw_values: Vec<RawRon<'_>> = Vec::new();
        for (name, span, raw) in entries {
            let value = match raw.parse_shallow() {
                ShallowValue::Bool(value) => Some(Value::Bool(value)),
                ShallowValue::Number => self.parse_float(raw, raw.text).map(Value::Number),
                ShallowValue::Text(text) => Amount::parse(&text).map(Value::Amount),
                other => {
                    let label = format!("found {}", other.describe());
                    let title = format!(
                        "parameter `{}` must be a number, a string or a boolean",
                        sanitize_input(&name)
                    );
                    let note = format!(
                        "a parameter has one value; `stormglass sweep FILE -s {}=4,8,16` runs \
                         several",
                        sanitize_input(&name)
                    );
                    self.report(
                        Diagnostic::error(Code::S104, raw.span, title).label(label).note(note),
                    );
                    None
                }
            };
            raw_values.push(raw);
            self.params.borrow_mut().0.push(Param { name, value, span });
        }
        let mut states: Vec<ResolutionState> = self
            .params
            .borrow()
            .0
            .iter()
            .map(|param| {
                if param.value.is_some() {
                    ResolutionState::Resolved
                } else {
                    ResolutionState::Unvisited
                }
            })
            .collect();
        for index in 0..raw_values.len() {
            self.resolve(index, &raw_values, &mut states);
        }
    }

    fn resolve(&self, index: usize, raw_values: &[RawRon<'_>], states: &mut [ResolutionState]) {
        if states[index] != ResolutionState::Unvisited {
            return;
        }
        states[index] = ResolutionState::InProgress;
        let raw = raw_values[index];
        if let ShallowValue::Text(text) = raw.parse_shallow() {
            let is_file_name = super::lexer::is_file_name(&text);
            let expression = if is_file_name { "" } else { &text };
            for name in super::lexer::referenced_names(expression) {
                let other = self.params.borrow().names().position(|known| known == name);
                let Some(other) = other else { continue };
                if states[other] == ResolutionState::InProgress {
                    let title = format!("parameter `{}` depends on itself", sanitize_input(name));
                    self.report(
                        Diagnostic::error(Code::S112, raw.span, title).label("cyclic definition"),
                    );
                    // Leave the parameter without a value, so that expressions that use it report
                    // no further errors.
                    states[index] = ResolutionState::Resolved;
                    return;
                }
                self.resolve(other, raw_values, states);
            }
            let is_plain_string = super::lexer::is_identifier(&text)
                && self.params.borrow().get(&text).is_none()
                && !matches!(text.as_str(), "true" | "false")
                || is_file_name;
            // Treat `1-2` as a range, not as a subtraction.
            let value = if is_plain_string || parse_range(&text).is_some() {
                Some(Value::Text(text))
            } else {
                self.evaluate(raw, &text)
            };
            self.params.borrow_mut().0[index].value = value;
        }
        states[index] = ResolutionState::Resolved;
    }
}

/// Maximum number of parameters. Lookup is a linear search.
const PARAMS_MAX: usize = 200;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ResolutionState {
    Unvisited,
    InProgress,
    Resolved,
}
