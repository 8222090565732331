//! Pairs the events of a history into operations. Ambiguous input is an error.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use serde_json::Value;

use super::models::{Function, canonical_string};
use super::{HistoryError, Options, PairMeaning};

/// An operation. Its times are ranks rather than timestamps: the earliest event in the history has
/// time 1, the next has time 2, and so on.
#[derive(Clone, Debug)]
pub(super) struct Call {
    pub(super) process: String,
    pub(super) function: Function,
    /// Time and line of the invocation.
    pub(super) invocation: (u64, usize),
    /// Time, line, type and value of the completion.
    pub(super) completion: Option<(u64, usize, CompletionType, Value)>,
}

/// The type of a completion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CompletionType {
    Ok,
    Failed,
    Unknown,
}

/// An invocation or a completion.
pub(super) struct Event<'h> {
    pub(super) line: usize,
    pub(super) process: String,
    /// The completion type, or `None` for an invocation.
    pub(super) completion_type: Option<CompletionType>,
    pub(super) fields: &'h Value,
}

impl<'h> Event<'h> {
    /// Parses an event. Returns `None` for nemesis events, which are faults rather than operations.
    fn parse(line: usize, fields: &'h Value) -> Result<Option<Self>, HistoryError> {
        let text = |name: &str| match &fields[name] {
            Value::Null => Err(error(line, format!("event is missing `{name}`"))),
            value => Ok(canonical_string(value)),
        };
        let process = text("process")?;
        if process == "nemesis" {
            return Ok(None);
        }
        let completion_type = match text("type")?.as_str() {
            "invoke" | "call" => None,
            "ok" | "return" => Some(CompletionType::Ok),
            "fail" => Some(CompletionType::Failed),
            "info" => Some(CompletionType::Unknown),
            other => {
                return Err(error(line, format!("`{other}`, expected invoke, ok, fail or info")));
            }
        };
        Ok(Some(Event { line, process, completion_type, fields }))
    }

    fn function(&self) -> &'h str {
        self.fields["f"].as_str().unwrap_or_default()
    }

    /// Returns the key and the value if `:value` has the form `[key value]`.
    fn pair(&self) -> Option<(&'h Value, &'h Value)> {
        match self.fields["value"].as_array()?.as_slice() {
            [key, value] if self.function() != "cas" || value.is_array() => Some((key, value)),
            _ => None,
        }
    }
}

pub(super) fn error(line: usize, message: impl Into<String>) -> HistoryError {
    let message = message.into();
    HistoryError { line, message }
}

/// Returns the clients' events in chronological order, and their ranks.
pub(super) fn ranked_events(
    events: &[(usize, Value)],
) -> Result<(Vec<Event<'_>>, Vec<u64>), HistoryError> {
    let mut events: Vec<_> = events
        .iter()
        .filter_map(|(line, fields)| Event::parse(*line, fields).transpose())
        .collect::<Result<_, _>>()?;
    let ranks = sort_and_rank(&mut events)?;
    Ok((events, ranks))
}

/// Rewrites each `cas` of the form `[key old new]` as `[key [old new]]`. Returns whether there was one.
fn nest_flat_cas(events: &mut [(usize, Value)]) -> bool {
    let mut has_flat_cas = false;
    for (_, fields) in events {
        if fields["f"] == "cas"
            && fields["key"].is_null()
            && let Some(Value::Array(items)) = fields.get_mut("value")
            && items.len() == 3
        {
            let change = items.split_off(1);
            items.push(change.into());
            has_flat_cas = true;
        }
    }
    has_flat_cas
}

/// Returns the operations on each key, in order of invocation.
pub(super) fn group_by_key(
    mut events: Vec<(usize, Value)>,
    options: &Options,
) -> Result<BTreeMap<String, Vec<Call>>, HistoryError> {
    let has_keys = options.pairs != Some(PairMeaning::Value) && nest_flat_cas(&mut events);
    let (events, ranks) = ranked_events(&events)?;
    let known = options.pairs.or(has_keys.then_some(PairMeaning::KeyValue));
    let pairs = known.map_or_else(|| infer_pairs(&events), Ok)?;
    let mut calls_by_key: BTreeMap<String, Vec<Call>> = BTreeMap::new();
    let mut pending: BTreeMap<&str, (&Event<'_>, String, usize)> = BTreeMap::new();
    let mut spellings = Spellings::default();
    for (event, rank) in events.iter().zip(ranks) {
        let line = event.line;
        let process = event.process.as_str();
        let is_significant = matches!(event.completion_type, None | Some(CompletionType::Ok));
        let (key, value) = match (pairs, event.pair()) {
            (PairMeaning::KeyValue, Some((key, value))) => (key, value),
            (PairMeaning::KeyValue, None) if is_significant => {
                return Err(error(
                    line,
                    "expected a value of the form `[key value]`, as on the other lines",
                ));
            }
            _ => (&event.fields["key"], &event.fields["value"]),
        };
        reject_lossy(line, key)?;
        let key = if key.is_null() { String::new() } else { canonical_string(key) };
        let Some(completion_type) = event.completion_type else {
            if event.fields["f"].is_null() {
                return Err(error(line, "event is missing `f`"));
            }
            let function = Function::parse(options.model, event.function(), value);
            let function = function.map_err(|message| error(line, message))?;
            if !matches!(function, Function::Read | Function::Dequeue | Function::Append(_)) {
                spellings.add(line, value)?;
            }
            let calls = calls_by_key.entry(key.clone()).or_default();
            if let Some((previous, ..)) = pending.insert(process, (event, key, calls.len())) {
                let message = format!(
                    "process {process} already has a pending operation, from line {}; complete \
                     that with `info`, or use another process id",
                    previous.line
                );
                return Err(error(line, message));
            }
            calls.push(Call {
                process: process.to_owned(),
                function,
                invocation: (rank, line),
                completion: None,
            });
            continue;
        };
        let Some((invocation, invoked_key, index)) = pending.remove(process) else {
            if completion_type == CompletionType::Unknown {
                continue;
            }
            return Err(error(line, format!("process {process} has no pending operation")));
        };
        let differs = |actual: &str, expected: &str| !actual.is_empty() && actual != expected;
        if differs(event.function(), invocation.function())
            || is_significant && differs(&key, &invoked_key)
        {
            let message = format!(
                "the function or key differs from the invocation on line {}",
                invocation.line
            );
            return Err(error(line, message));
        }
        if let Some(call) =
            calls_by_key.get_mut(&invoked_key).and_then(|calls| calls.get_mut(index))
        {
            if completion_type == CompletionType::Ok
                && matches!(call.function, Function::Read | Function::Dequeue)
            {
                spellings.add(line, value)?;
            }
            call.completion = Some((rank, line, completion_type, value.clone()));
        }
    }
    for calls in calls_by_key.values() {
        let returns_list = |call: &Call| match (&call.function, &call.completion) {
            (Function::Read, Some((_, line, CompletionType::Ok, Value::Array(_)))) => Some(*line),
            _ => None,
        };
        if calls.iter().any(|call| matches!(call.function, Function::Append(_)))
            && let Some(line) = calls.iter().find_map(returns_list)
        {
            let message = "this read returns a list, but `append` concatenates strings; list \
                append is not supported";
            return Err(error(line, message.to_owned()));
        }
    }
    Ok(calls_by_key)
}

/// Sorts the events by time if they have timestamps, and returns the rank of each event.
///
/// Among events with equal times, invocations rank before completions. An operation that starts
/// just as another completes is therefore concurrent with it.
fn sort_and_rank(events: &mut [Event<'_>]) -> Result<Vec<u64>, HistoryError> {
    let mut ranks: Vec<u64> = (1..).take(events.len()).collect();
    let Some(timed_event) = events.iter().find(|event| !event.fields["time"].is_null()) else {
        return Ok(ranks);
    };
    if let Some(untimed_event) = events.iter().find(|event| !event.fields["time"].is_number()) {
        let message = format!(
            "expected a number as `time`, since line {} has a time; give all events a time, or \
             none",
            timed_event.line
        );
        return Err(error(untimed_event.line, message));
    }
    let by_time = |left: &Event<'_>, right: &Event<'_>| {
        compare_times(&left.fields["time"], &right.fields["time"])
    };
    events.sort_by(by_time);
    let mut order: Vec<usize> = (0..events.len()).collect();
    order.sort_by(|left, right| {
        let left = &events[*left];
        let right = &events[*right];
        by_time(left, right)
            .then(left.completion_type.is_some().cmp(&right.completion_type.is_some()))
    });
    for (index, rank) in order.into_iter().zip(1..) {
        ranks[index] = rank;
    }
    Ok(ranks)
}

/// Compares two timestamps, each of which may be an integer or a float. The comparison must be a
/// total order, because sorting may panic if it is not.
pub(super) fn compare_times(left: &Value, right: &Value) -> Ordering {
    let as_float = |time: &Value| time.as_f64().unwrap_or_default();
    // Breaks ties between large integers that round to the same float.
    #[expect(
        clippy::cast_possible_truncation,
        reason = "exact wherever an integer can tie with the float"
    )]
    let integer = |time: &Value| {
        let exact = time.as_number().and_then(serde_json::Number::as_i128);
        exact.unwrap_or(as_float(time) as i128)
    };
    let rounded = as_float(left).total_cmp(&as_float(right));
    rounded.then_with(|| integer(left).cmp(&integer(right)))
}

/// Infers whether two-element values are key-value pairs, as in the histories that
/// `jepsen.independent` writes.
fn infer_pairs(events: &[Event<'_>]) -> Result<PairMeaning, HistoryError> {
    let invocations = || events.iter().filter(|event| event.completion_type.is_none());
    let Some(pair) = invocations().find(|event| event.pair().is_some()) else {
        return Ok(PairMeaning::Value);
    };
    // These functions take no argument. If one of them is invoked with a pair, the pair must be
    // `[key value]`.
    let has_no_argument = |event: &Event<'_>| {
        matches!(
            event.function(),
            "read" | "get" | "dequeue" | "poll" | "acquire" | "lock" | "release" | "unlock"
        )
    };
    if invocations().any(|event| !event.fields["key"].is_null()) {
        Ok(PairMeaning::Value)
    } else if invocations().any(|event| has_no_argument(event) && event.pair().is_some()) {
        Ok(PairMeaning::KeyValue)
    } else if invocations().any(|event| event.pair().is_none()) {
        Ok(PairMeaning::Value)
    } else {
        let message = "this pair could be a key and a value, or one value; choose with `--pairs \
            key-value` or `--pairs value`";
        Err(error(pair.line, message))
    }
}

/// Rejects a value that [`canonical_string`] could confuse with a different value.
pub(super) fn reject_lossy(line: usize, value: &Value) -> Result<(), HistoryError> {
    /// Above 2^53, a floating-point number no longer represents every integer.
    const EXACT_MAX: f64 = 9_007_199_254_740_992.0;
    let check = |value| reject_lossy(line, value);
    let message = match value {
        Value::Array(elements) => return elements.iter().try_for_each(check),
        Value::Object(fields) => return fields.values().try_for_each(check),
        Value::String(text) if text == "nil" => {
            "the string \"nil\" cannot be distinguished from an absent value; use another value"
        }
        _ if value.is_f64() && value.as_f64().is_some_and(|number| number.abs() >= EXACT_MAX) => {
            "this number is too large to compare exactly; write it as a string"
        }
        _ => return Ok(()),
    };
    Err(error(line, message.to_owned()))
}

/// Detects distinct values that the models would confuse, such as `1` and `"1"`.
#[derive(Default)]
struct Spellings<'h>(BTreeMap<String, (&'h Value, usize)>);

impl<'h> Spellings<'h> {
    fn add(&mut self, line: usize, value: &'h Value) -> Result<(), HistoryError> {
        reject_lossy(line, value)?;
        // The arguments of `cas` and the elements of a set are compared one by one.
        let elements = value.as_array().into_iter().flatten();
        for value in elements.chain([value]) {
            let (first_value, first) =
                *self.0.entry(canonical_string(value)).or_insert((value, line));
            if first_value != value {
                let message = format!(
                    "{value} here and {first_value} on line {first} may or may not be the same \
                     value; write them in the same way"
                );
                return Err(error(line, message));
            }
        }
        Ok(())
    }
}
