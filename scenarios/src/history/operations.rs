//! Pairs the events of a history into operations. Ambiguous input is an error.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use serde_json::Value;

use super::models::{Function, canonical};
use super::{HistoryError, Options, Pairs};

/// An operation. Times are ranks in the order of all events, from 1.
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
struct Event<'h> {
    line: usize,
    process: String,
    /// The completion type, or `None` for an invocation.
    ending: Option<CompletionType>,
    fields: &'h Value,
}

impl<'h> Event<'h> {
    /// Parses an event. Returns `None` for nemesis events, which are faults rather than operations.
    fn parse(line: usize, fields: &'h Value) -> Result<Option<Self>, HistoryError> {
        let text = |name: &str| match &fields[name] {
            Value::Null => Err(error(line, format!("event is missing `{name}`"))),
            value => Ok(canonical(value)),
        };
        let process = text("process")?;
        if process == "nemesis" {
            return Ok(None);
        }
        let ending = match text("type")?.as_str() {
            "invoke" | "call" => {
                text("f")?;
                None
            }
            "ok" | "return" => Some(CompletionType::Ok),
            "fail" => Some(CompletionType::Failed),
            "info" => Some(CompletionType::Unknown),
            other => {
                return Err(error(
                    line,
                    format!("`{other}`, expected invoke, ok, fail or info"),
                ));
            }
        };
        Ok(Some(Event {
            line,
            process,
            ending,
            fields,
        }))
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

fn error(line: usize, problem: impl Into<String>) -> HistoryError {
    let problem = problem.into();
    HistoryError { line, problem }
}

/// Returns the operations on each key, in order of invocation.
pub(super) fn by_key(
    events: &[(usize, Value)],
    options: &Options,
) -> Result<BTreeMap<String, Vec<Call>>, HistoryError> {
    let events = events
        .iter()
        .map(|(line, fields)| Event::parse(*line, fields));
    let mut events: Vec<Event<'_>> = events
        .filter_map(Result::transpose)
        .collect::<Result<_, _>>()?;
    let ranks = sort(&mut events)?;
    let pairs = options.pairs.map_or_else(|| infer_pairs(&events), Ok)?;
    let mut all: BTreeMap<String, Vec<Call>> = BTreeMap::new();
    let mut pending: BTreeMap<&str, (&Event<'_>, String, usize)> = BTreeMap::new();
    let mut spellings = Spellings::default();
    for (event, rank) in events.iter().zip(ranks) {
        let (line, process) = (event.line, event.process.as_str());
        let is_significant = matches!(event.ending, None | Some(CompletionType::Ok));
        let (key, value) = match (pairs, event.pair()) {
            (Pairs::KeyValue, Some((key, value))) => (key, value),
            (Pairs::KeyValue, None) if is_significant => {
                return Err(error(
                    line,
                    "expected a value of the form `[key value]`, as on the other lines",
                ));
            }
            _ => (&event.fields["key"], &event.fields["value"]),
        };
        reject_lossy(line, key)?;
        let key = if key.is_null() {
            String::new()
        } else {
            canonical(key)
        };
        let Some(ending) = event.ending else {
            let function = Function::parse(options.model, event.function(), value);
            let function = function.map_err(|problem| error(line, problem))?;
            if !matches!(
                function,
                Function::Read | Function::Dequeue | Function::Append(_)
            ) {
                spellings.add(line, value)?;
            }
            let calls = all.entry(key.clone()).or_default();
            if let Some((previous, ..)) = pending.insert(process, (event, key, calls.len())) {
                let problem = format!(
                    "process {process} already has a pending operation, from line {}; complete that with `info`, or use another process id",
                    previous.line
                );
                return Err(error(line, problem));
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
            if ending == CompletionType::Unknown {
                continue;
            }
            return Err(error(
                line,
                format!("process {process} has no pending operation"),
            ));
        };
        let differs = |here: &str, there: &str| !here.is_empty() && here != there;
        if differs(event.function(), invocation.function())
            || is_significant && differs(&key, &invoked_key)
        {
            let problem = format!(
                "the function or key differs from the invocation on line {}",
                invocation.line
            );
            return Err(error(line, problem));
        }
        if let Some(call) = all
            .get_mut(&invoked_key)
            .and_then(|calls| calls.get_mut(index))
        {
            if ending == CompletionType::Ok
                && matches!(call.function, Function::Read | Function::Dequeue)
            {
                spellings.add(line, value)?;
            }
            call.completion = Some((rank, line, ending, value.clone()));
        }
    }
    for calls in all.values() {
        let returns_list = |call: &Call| match (&call.function, &call.completion) {
            (Function::Read, Some((_, line, CompletionType::Ok, Value::Array(_)))) => Some(*line),
            _ => None,
        };
        if calls
            .iter()
            .any(|call| matches!(call.function, Function::Append(_)))
            && let Some(line) = calls.iter().find_map(returns_list)
        {
            let problem = "this read returns a list, but `append` concatenates strings; list append is not supported";
            return Err(error(line, problem.to_owned()));
        }
    }
    Ok(all)
}

/// Sorts the events by time if they have one, and returns the rank of each.
///
/// Among events with equal times, invocations rank first, which makes their operations concurrent.
fn sort(events: &mut [Event<'_>]) -> Result<Vec<u64>, HistoryError> {
    let mut ranks: Vec<u64> = (1..).take(events.len()).collect();
    let Some(timed) = events.iter().find(|event| !event.fields["time"].is_null()) else {
        return Ok(ranks);
    };
    if let Some(untimed) = events
        .iter()
        .find(|event| !event.fields["time"].is_number())
    {
        let problem = format!(
            "expected a number as `time`, since line {} has a time; give all events a time, or none",
            timed.line
        );
        return Err(error(untimed.line, problem));
    }
    let by_time = |one: &Event<'_>, other: &Event<'_>| {
        compare_times(&one.fields["time"], &other.fields["time"])
    };
    events.sort_by(by_time);
    let mut order: Vec<usize> = (0..events.len()).collect();
    order.sort_by(|one, other| {
        let (one, other) = (&events[*one], &events[*other]);
        by_time(one, other).then(one.ending.is_some().cmp(&other.ending.is_some()))
    });
    for (index, rank) in order.into_iter().zip(1..) {
        ranks[index] = rank;
    }
    Ok(ranks)
}

/// Orders timestamps, which may mix integers and floats. Sorting panics unless this is a total order.
pub(super) fn compare_times(one: &Value, other: &Value) -> Ordering {
    let real = |time: &Value| time.as_f64().unwrap_or_default();
    // Breaks ties between large integers that round to the same float.
    #[expect(
        clippy::cast_possible_truncation,
        reason = "exact wherever an integer can tie with the float"
    )]
    let integer = |time: &Value| {
        let exact = time.as_number().and_then(serde_json::Number::as_i128);
        exact.unwrap_or(real(time) as i128)
    };
    let rounded = real(one).total_cmp(&real(other));
    rounded.then_with(|| integer(one).cmp(&integer(other)))
}

/// Decides whether two-element values are keys with their values, as `jepsen.independent` writes them.
fn infer_pairs(events: &[Event<'_>]) -> Result<Pairs, HistoryError> {
    let invocations = || events.iter().filter(|event| event.ending.is_none());
    let Some(pair) = invocations().find(|event| event.pair().is_some()) else {
        return Ok(Pairs::Value);
    };
    // These functions take no argument, so a pair must contain a key.
    let has_no_argument = |event: &Event<'_>| {
        matches!(
            event.function(),
            "read" | "get" | "dequeue" | "poll" | "acquire" | "lock" | "release" | "unlock"
        )
    };
    if invocations().any(|event| !event.fields["key"].is_null()) {
        Ok(Pairs::Value)
    } else if invocations().any(|event| has_no_argument(event) && event.pair().is_some()) {
        Ok(Pairs::KeyValue)
    } else if invocations().any(|event| event.pair().is_none()) {
        Ok(Pairs::Value)
    } else {
        let problem = "this pair could be a key and a value, or one value; choose with `--pairs key-value` or `--pairs value`";
        Err(error(pair.line, problem))
    }
}

/// Rejects a value that would compare equal to a different one.
fn reject_lossy(line: usize, value: &Value) -> Result<(), HistoryError> {
    /// Above 2^53, a floating-point number no longer represents every integer.
    const EXACT_MAX: f64 = 9_007_199_254_740_992.0;
    let check = |value| reject_lossy(line, value);
    let problem = match value {
        Value::Array(elements) => return elements.iter().try_for_each(check),
        Value::Object(fields) => return fields.values().try_for_each(check),
        Value::String(text) if text == "nil" => {
            "the string \"nil\" cannot be distinguished from an absent value; use another value"
        }
        _ if value.is_f64() && value.as_f64().is_some_and(|it| it.abs() >= EXACT_MAX) => {
            "this number is too large to compare exactly; write it as a string"
        }
        _ => return Ok(()),
    };
    Err(error(line, problem.to_owned()))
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
            let (known, first) = *self.0.entry(canonical(value)).or_insert((value, line));
            if known != value {
                let problem = format!(
                    "{value} here and {known} on line {first} may or may not be the same value; write them in the same way"
                );
                return Err(error(line, problem));
            }
        }
        Ok(())
    }
}
