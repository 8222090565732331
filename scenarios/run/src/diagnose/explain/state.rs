//! The changes of node states in single steps.
//!
//! `Debug` is the only view that every state type offers, so states are compared through the
//! structure of their `{:#?}` output.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::Peekable;

use engine::sim::AnyEngine;
use format::Scenario;
use kernel::id::NodeId;
use kernel::structure::{ATOM, RECORD};
use kernel::summary::summarize_into;
use registry::engine_builder::RecordedObservation;

use super::change::{Change, Changes, Extent};
use super::select::Selection;
use crate::execute::{Inspector, Probes, Variation, execute};
use crate::steps::Steps;

/// The size of the states after which only the required ones are formatted, in bytes.
const STATE_BYTES_MAX: usize = 32 << 20;
/// Maximum number of steps whose states are read around the failure, and for each node.
const STEPS_MAX: usize = 2_000;
/// The number of upcoming steps whose states the engine captures.
const BATCH_STEPS: usize = 256;
/// Maximum length of a value in a change, in characters.
const VALUE_CHARS_MAX: usize = 100;
/// The number of characters that a shortened value keeps on each side of its first change.
const CONTEXT_CHARS: usize = 20;
/// Maximum nesting of a state. Deeper parts count as one value.
const DEPTH_MAX: usize = 64;

/// Repeats a run, and reads the changes in the steps around its failure, and in the steps of each
/// node before the given one. Those of the `required` steps are read regardless of the size of the
/// states.
pub(super) fn read_changes(
    scenario: &Scenario,
    steps: &Steps<'_>,
    selection: &Selection<'_>,
    histories: &[(NodeId, usize)],
    required: &[usize],
) -> Changes {
    let mut wanted = selection.candidates.clone();
    wanted.sort_by_key(|it| it.abs_diff(selection.anchor()));
    wanted.truncate(STEPS_MAX);
    for (node, end) in histories {
        let own = (0..*end).rev().filter(|it| steps.all[*it].node == *node);
        wanted.extend(own.take(STEPS_MAX));
    }
    let mut reader = StateReader::default();
    wanted.extend(selection.repeating.iter().map(|(example, _)| *example));
    for index in wanted.iter().chain(required) {
        let step = &steps.all[*index];
        for input in step.input.map(|it| it.id).iter().chain(&step.merged_inputs) {
            reader.inputs.insert(*input, required.contains(index));
        }
    }
    if let Some(last) = reader.inputs.keys().next_back() {
        let max_events = Some(last.saturating_add(1));
        let variation = Variation { max_events, ..Variation::default().unchecked() };
        execute(scenario, &variation, Probes { inspector: Some(&mut reader), ..Probes::default() });
    }
    let mut changes = Changes::new();
    for (input, changed) in reader.changes {
        if let Some(step) = steps.step_of(input) {
            changes.entry(step).or_default().extend(changed);
        }
    }
    changes
}

#[derive(Default)]
struct StateReader {
    /// The inputs whose steps are still to be read, each with whether it is required.
    inputs: BTreeMap<u64, bool>,
    bytes: usize,
    /// The changes in the step of each input that was read.
    changes: BTreeMap<u64, Vec<Change>>,
}

impl Inspector for StateReader {
    fn inspect(&mut self, engine: &mut AnyEngine<'_>, _: Vec<RecordedObservation>) -> u64 {
        for (input, states) in engine.take_captured_states() {
            self.bytes += states.iter().flatten().map(String::len).sum::<usize>();
            if let [old, .., new] = &states[..] {
                self.changes.insert(input, compare(old, new));
            }
        }
        let now = engine.position().event;
        self.inputs.retain(|input, is_required| {
            *input > now && (*is_required || self.bytes <= STATE_BYTES_MAX)
        });
        // One call can execute several steps, such as those that a pause has queued.
        let batch = BTreeSet::from_iter(self.inputs.keys().copied().take(BATCH_STEPS));
        let next = batch.first().copied().unwrap_or(u64::MAX);
        engine.capture_states(batch);
        next
    }
}

/// Returns the differences between two states of a node.
pub(super) fn compare(old: &[String], new: &[String]) -> Vec<Change> {
    let mut changes = Vec::new();
    for (old, new) in old.iter().zip(new).filter(|(old, new)| old != new) {
        Value::parse(old).diff(&Value::parse(new), "", &mut changes);
    }
    changes
}

/// Returns the field with the most distinct values among some states of nodes, and their number.
/// Each state is a list of pretty-printed layers.
#[must_use]
pub fn most_varied_field(states: &[Vec<String>]) -> Option<(String, usize)> {
    let mut values: BTreeMap<String, BTreeSet<Value>> = BTreeMap::new();
    let layers = states.iter().flatten().map(|it| (String::new(), Value::parse(it)));
    let mut stack = Vec::from_iter(layers);
    while let Some((path, value)) = stack.pop() {
        if value.bracket == Some('{') && !value.name.is_empty() {
            let prefix = if path.is_empty() { path } else { path + "." };
            let fields = value.items.into_iter();
            stack.extend(fields.filter_map(|(name, it)| Some((prefix.clone() + &name?, it))));
        } else if !path.is_empty() {
            values.entry(path).or_default().insert(value);
        }
    }
    values.into_iter().map(|(path, all)| (path, all.len())).max_by_key(|(_, count)| *count)
}

/// A scalar, or a struct, variant, list, set or map.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord)]
struct Value {
    /// The scalar, or the name of the type or variant.
    name: String,
    /// The opening bracket, unless the value is a scalar.
    bracket: Option<char>,
    /// The items, each with its field name or map key.
    items: Vec<(Option<String>, Value)>,
    /// The text of a payload, as its messages show it.
    label: Option<String>,
    /// Whether that text is the payload's own `Display`, so that it is preferred to the fields.
    is_atom: bool,
}

impl Value {
    /// Replaces the pair of a payload's text and its fields with one value.
    fn with_label(mut self) -> Value {
        if let (ATOM | RECORD, [(_, text), _]) = (self.name.as_str(), &self.items[..]) {
            let label = serde_json::from_str(&text.name).ok();
            return Value { label, is_atom: self.name == ATOM, ..self.items.remove(1).1 };
        }
        self
    }

    fn parse(text: &str) -> Value {
        let mut lines = text.lines().map(|it| it.trim().trim_end_matches(',')).peekable();
        let mut items = Value::parse_items(&mut lines, 0);
        match &items[..] {
            [(None, _)] => items.remove(0).1,
            _ => Value { bracket: Some('['), items, ..Value::default() },
        }
    }

    /// Parses items up to the line that closes the enclosing value.
    fn parse_items<'t>(
        lines: &mut Peekable<impl Iterator<Item = &'t str>>,
        depth: usize,
    ) -> Vec<(Option<String>, Value)> {
        let mut items = Vec::new();
        while let Some(line) = lines.next_if(|it| depth == 0 || !it.starts_with(['}', ')', ']'])) {
            let (key, text) = split_key(line);
            let (value, rest) = Value::parse_value(text, lines, depth);
            items.push(match rest.strip_prefix(": ") {
                // The value was the key of a map.
                Some(text) => (Some(value.show(false)), Value::parse_value(text, lines, depth).0),
                None => (key.map(str::to_owned), value),
            });
        }
        items
    }

    /// Parses the value that starts with `text`. Also returns the text after its closing bracket.
    fn parse_value<'t>(
        text: &str,
        lines: &mut Peekable<impl Iterator<Item = &'t str>>,
        depth: usize,
    ) -> (Value, &'t str) {
        let is_empty = matches!(text, "[]" | "{}");
        let bracket = text
            .chars()
            .nth_back(usize::from(is_empty))
            .filter(|it| "{([".contains(*it) && depth < DEPTH_MAX);
        let mut value = Value { name: text.to_owned(), bracket, ..Value::default() };
        if bracket.is_some() {
            value.name = text[..text.len() - 1 - usize::from(is_empty)].trim().to_owned();
        }
        if bracket.is_none() || is_empty {
            return (value, "");
        }
        value.items = Value::parse_items(lines, depth + 1);
        (value.with_label(), lines.next().map_or("", |it| &it[1..]))
    }

    /// Formats the value on one line.
    fn show(&self, is_named: bool) -> String {
        self.label.clone().unwrap_or_else(|| self.show_fields(is_named))
    }

    /// Like [`Value::show`], without the label. Structs lose their names unless `is_named` is set,
    /// and all lose their empty fields.
    fn show_fields(&self, is_named: bool) -> String {
        let Some(open) = self.bracket else { return self.name.clone() };
        let is_struct = open == '{' && !self.name.is_empty();
        let items = self.items.iter().filter_map(|(key, value)| {
            let text = value.show(false);
            let is_empty = is_struct && matches!(text.as_str(), "[]" | "{}" | "None")
                || text.starts_with("PhantomData");
            (!is_empty).then(|| key.as_ref().map_or(text.clone(), |key| format!("{key}: {text}")))
        });
        let items = Vec::from_iter(items).join(", ");
        match open {
            '(' if self.name == "Some" => items,
            '(' if self.name.is_empty() && self.items.len() == 1 => format!("({items},)"),
            '(' => format!("{}({items})", self.name),
            '[' => format!("{}[{items}]", self.name),
            _ => format!("{}{{{items}}}", if is_named { &self.name } else { "" }),
        }
    }

    fn is_struct(&self) -> bool {
        self.bracket == Some('{')
            && !self.name.is_empty()
            && self.items.iter().all(|(name, _)| name.is_some())
    }

    fn fields(&self) -> impl Iterator<Item = (&str, &Value)> {
        self.items.iter().filter_map(|(name, value)| Some((name.as_deref()?, value)))
    }

    /// Compares two structs by the names of their fields. A Python object can gain and lose fields.
    fn diff_fields(&self, new: &Value, path: &str, changes: &mut Vec<Change>) {
        let mut old_fields = BTreeMap::from_iter(self.fields());
        for (name, value) in new.fields() {
            let path = field_path(path, name);
            match old_fields.remove(name) {
                Some(old) => old.diff(value, &path, changes),
                None => {
                    changes.push(Change::new(path, format!("becomes {}", cut(&value.show(true)))))
                }
            }
        }
        for name in old_fields.into_keys() {
            changes.push(Change::new(field_path(path, name), "is deleted".to_owned()));
        }
    }

    /// Adds the smallest parts that differ. `path` names this value.
    fn diff(&self, new: &Value, path: &str, changes: &mut Vec<Change>) {
        let field = || if path.is_empty() { "state" } else { path }.to_owned();
        let mut add = |text: String| changes.push(Change::new(field(), text));
        let pairs = self.items.iter().zip(&new.items);
        let has_same_keys =
            self.items.len() == new.items.len() && pairs.clone().all(|(a, b)| a.0 == b.0);
        let is_sequence = self.bracket == Some('[') || self.items.iter().all(|it| it.0.is_some());
        if self == new {
        } else if self.is_atom && self.label != new.label {
            add(describe_replacement(&self.show(true), &new.show(true)));
        } else if self.bracket.is_none()
            || (&self.name, self.bracket) != (&new.name, new.bracket)
            || self.bracket == Some('(') && self.items.len() > 1
        {
            let show = if self.label == new.label { Value::show_fields } else { Value::show };
            add(describe_replacement(&show(self, true), &show(new, true)));
        } else if self.is_struct() && new.is_struct() {
            self.diff_fields(new, path, changes);
        } else if has_same_keys && (is_sequence || self.bracket == Some('(')) {
            for (index, ((key, old), (_, new))) in pairs.enumerate() {
                let path = match key {
                    Some(key) if self.name.is_empty() => format!("{path}[{key}]"),
                    Some(field) => field_path(path, field),
                    None if self.bracket == Some('(') => path.to_owned(),
                    None => format!("{path}[{index}]"),
                };
                old.diff(new, &path, changes);
            }
        } else {
            let show = |(key, value): &(Option<String>, Value)| {
                key.as_ref().map_or(String::new(), |it| format!("{it}: ")) + &value.show(false)
            };
            let mut counts: BTreeMap<String, i64> = BTreeMap::new();
            let items = [(self, -1), (new, 1)]
                .map(|(value, sign)| (Vec::from_iter(value.items.iter().map(show)), sign));
            items.iter().for_each(|(texts, sign)| {
                texts.iter().for_each(|it| *counts.entry(it.clone()).or_default() += sign)
            });
            let [removed, added] = items.map(|(texts, sign)| {
                let is_changed = |text: &String| {
                    counts
                        .get_mut(text)
                        .filter(|it| it.signum() == sign)
                        .map(|it| *it -= sign)
                        .is_some()
                };
                let changed = Vec::from_iter(texts.into_iter().filter(is_changed)).join(", ");
                (!changed.is_empty()).then(|| {
                    format!("{} {}", if sign < 0 { "drops" } else { "adds" }, cut(&changed))
                })
            });
            let change = Vec::from_iter(removed.into_iter().chain(added)).join(" and ");
            let text = if change.is_empty() { "is reordered".to_owned() } else { change };
            let extent = if self.bracket == Some('{') { Extent::Entries } else { Extent::Items };
            changes.push(Change { field: field(), text, extent });
        }
    }
}

fn field_path(parent: &str, field: &str) -> String {
    if parent.is_empty() { field.to_owned() } else { format!("{parent}.{field}") }
}

/// Formats `OLD → NEW`. Omits the start of both values if it would hide their first difference.
fn describe_replacement(old: &str, new: &str) -> String {
    let common = old.chars().zip(new.chars()).take_while(|(a, b)| a == b).count();
    let [old, new] = [old, new].map(|value| {
        if common + CONTEXT_CHARS < VALUE_CHARS_MAX {
            return cut(value);
        }
        let rest = String::from_iter(value.chars().skip(common - CONTEXT_CHARS));
        format!("…{}", cut(&rest))
    });
    format!("{old} → {new}")
}

/// Splits a line at the first colon that is outside strings and brackets.
fn split_key(line: &str) -> (Option<&str>, &str) {
    let mut is_quoted = false;
    let mut is_escaped = false;
    let mut depth = 0_usize;
    for (index, c) in line.char_indices() {
        match c {
            _ if is_quoted => (),
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth = depth.saturating_sub(1),
            ':' if depth == 0 && line[index..].starts_with(": ") => {
                return (Some(&line[..index]), &line[index + 2..]);
            }
            _ => (),
        }
        is_quoted ^= c == '"' && !is_escaped;
        is_escaped = c == '\\' && !is_escaped;
    }
    (None, line)
}

fn cut(value: &str) -> String {
    let mut text = String::new();
    summarize_into(&mut text, value, VALUE_CHARS_MAX);
    text
}

#[cfg(test)]
mod tests {

    use proptest::prelude::*;

    use super::*;

    #[derive(Clone, Debug, Default, PartialEq)]
    struct State {
        term: u8,
        vote: Option<(u8, String)>,
        log: Vec<String>,
        peers: BTreeMap<(u8, u8), BTreeSet<u8>>,
    }

    fn describe(old: &State, new: &State) -> Vec<Change> {
        compare(&[format!("{old:#?}")], &[format!("{new:#?}")])
    }

    #[test]
    fn describes_the_smallest_changed_parts() {
        let old = State {
            log: vec!["a".to_owned()],
            peers: [((1, 2), [3].into())].into(),
            ..State::default()
        };
        let new = State {
            term: 1,
            vote: Some((2, "x: {".to_owned())),
            log: Vec::new(),
            peers: [((1, 2), [3, 4].into())].into(),
        };
        let changes = Vec::from_iter(describe(&old, &new).iter().map(Change::to_string));
        assert_eq!(
            changes,
            ["term 0 → 1", "vote None → (2, \"x: {\")", "log drops \"a\"", "peers[(1, 2)] adds 4"]
        );
    }

    #[test]
    fn a_new_field_does_not_affect_the_others() {
        let state = |fields: &str| [format!("Node {{\n{}\n}}", fields.replace(", ", ",\n"))];
        let changes = compare(&state("a: 0, b: 0, c: 0"), &state("b: 1, c: 0, d: 2"));
        let changes = changes.iter().map(Change::to_string);
        assert_eq!(Vec::from_iter(changes), ["b 0 → 1", "d becomes 2", "a is deleted"]);
    }

    fn states() -> impl Strategy<Value = State> {
        let text = || "[a\"\\\\:{\\]) ,\n]{0,3}";
        let peers = prop::collection::btree_map(
            (0..2_u8, 0..2_u8),
            prop::collection::btree_set(0..2_u8, 0..2),
            0..2,
        );
        (0..2_u8, prop::option::of((0..2_u8, text())), prop::collection::vec(text(), 0..3), peers)
            .prop_map(|(term, vote, log, peers)| State { term, vote, log, peers })
    }

    proptest! {
        /// Hosted code can describe its state on one line.
        #[test]
        fn a_change_on_one_line_stays_visible(before in "[aé]{0,150}", after in "a{0,150}") {
            let state = |term| [format!("State {{ a: {before:?}, term: {term}, b: {after:?} }}")];
            let changes = compare(&state(1), &state(2));
            let Change { field, text: change, .. } = &changes[0];
            prop_assert_eq!(field, "state");
            prop_assert!(change.contains("term: 1") && change.contains("term: 2"), "{}", change);
        }

        #[test]
        fn exactly_the_changed_fields_are_reported(old in states(), new in states()) {
            let changes = describe(&old, &new);
            for (field, is_changed) in [("term", old.term != new.term), ("vote", old.vote != new.vote), ("log", old.log != new.log), ("peers", old.peers != new.peers)] {
                prop_assert_eq!(changes.iter().any(|it| it.field.starts_with(field)), is_changed, "{:?}", changes);
            }
        }
    }
}
