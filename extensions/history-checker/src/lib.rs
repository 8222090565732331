//! Linearizability checking of recorded histories, in the formats of Jepsen and Porcupine.
//!
//! A process starts an operation with `invoke`, and completes it with `ok`, `fail` (it had no
//! effect) or `info` (its outcome is unknown). Events must either be in chronological order or all
//! have a `time`. If one operation completes at the same time as another is invoked, the two are
//! concurrent. Each key is checked separately.

mod edn;
mod models;
mod operations;
mod transactions;

use base::linearizability::SequentialSpec;
use base::linearizability::{
    IllegalResponse, Operation, Response, STEPS, STEPS_PER_CALL, Verdict, check_within,
};
use serde_json::Value;

pub use base::transactions::{Isolation, Verdict as IsolationVerdict};
pub use models::Model;
use models::{Function, Mutex, Queue, Register, Set};
use operations::{Call, CompletionType};
pub use transactions::{TransactionReport, check_transactions};

/// Maximum number of search steps per key. The limit is lower when fuzzing, because a fuzzer would
/// report a long search as a timeout.
const STEPS_MAX: u64 = if cfg!(fuzzing) { 2_000 } else { 100 * STEPS };

/// The step budgets of the successive rounds over all undecided keys, as divisors of the full
/// budget. A hard key then does not delay a violation that is easy to find in another key.
const BUDGET_DIVISORS: [u64; 3] = [256, 16, 1];

/// Options for interpreting and checking a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// The data type.
    pub model: Model,
    /// The initial value of every register. `None` means that registers start as `nil`. Queues,
    /// mutexes and sets ignore this option.
    pub initial: Option<InitialValue>,
    /// The meaning of two-element values. If `None`, the meaning is inferred from the history, and
    /// an ambiguous history is rejected.
    pub pairs: Option<PairMeaning>,
    /// Approximate memory limit of the search, in bytes.
    pub memory: u64,
}

impl Options {
    /// Returns the default options for a model, with a memory limit of 1 GiB.
    #[must_use]
    pub const fn new(model: Model) -> Options {
        Options { model, initial: None, pairs: None, memory: 1 << 30 }
    }
}

/// The initial value of a register, parsed from EDN such as `0` or `"a"`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitialValue(String);

impl std::str::FromStr for InitialValue {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let value = edn::parse_value(text).map_err(|error| error.message)?;
        Ok(InitialValue(models::canonical_string(&value)))
    }
}

/// The meaning of a value with two elements, such as `[1 2]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PairMeaning {
    /// A key and its value.
    KeyValue,
    /// A single value.
    Value,
}

/// An error in a history: a malformed or ambiguous event.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {message}")]
pub struct HistoryError {
    /// The 1-based line number.
    pub line: usize,
    /// The error message.
    pub message: String,
}

/// The result of checking a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryReport {
    /// Number of operations.
    pub operations: usize,
    /// Number of operations that completed successfully. If there are none, there is nothing to
    /// check.
    pub completed: usize,
    /// Number of keys.
    pub keys: usize,
    /// The keys for which the search reached its step or memory limit.
    pub inconclusive: Vec<String>,
    /// A linearizability violation, if any. The search ends when it finds one.
    pub violation: Option<Counterexample>,
}

/// A response that is inconsistent with every linearization, and the operations around it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Counterexample {
    /// The key, or an empty string if the history has only one object.
    pub key: String,
    /// A one-line description of the violation.
    pub description: String,
    /// Related operations, one per line: the most recent preceding updates and the concurrent
    /// operations, followed by the violating operation.
    pub context: Vec<String>,
    /// A value that was read but never written. It may be the register's initial value.
    pub unwritten_value: Option<String>,
}

/// Checks whether a history is linearizable.
///
/// # Errors
/// Returns an error for the first malformed or ambiguous event.
pub fn check(text: &str, options: &Options) -> Result<HistoryReport, HistoryError> {
    let mut calls = operations::group_by_key(edn::parse_events(text)?, options)?;
    let is_ok = |call: &&Call| matches!(call.completion, Some((_, _, CompletionType::Ok, _)));
    let mut report = HistoryReport {
        operations: calls.values().map(Vec::len).sum(),
        completed: calls.values().flatten().filter(is_ok).count(),
        keys: calls.len(),
        inconclusive: Vec::new(),
        violation: None,
    };
    for calls in calls.values_mut() {
        if let (Model::Register, Some(InitialValue(value))) = (options.model, &options.initial) {
            let write = Call {
                process: String::new(),
                function: Function::Write(value.clone()),
                invocation: (0, INITIAL_LINE),
                completion: Some((0, INITIAL_LINE, CompletionType::Ok, Value::Null)),
            };
            calls.insert(0, write);
        }
    }
    let check_key = |key: &str, divisor| {
        let calls = &calls[key];
        match options.model {
            Model::Register => check_key::<Register>(key, calls, options, divisor),
            Model::Queue => check_key::<Queue>(key, calls, options, divisor),
            Model::Mutex => check_key::<Mutex>(key, calls, options, divisor),
            Model::Set => check_key::<Set>(key, calls, options, divisor),
        }
    };
    report.inconclusive = calls.keys().cloned().collect();
    for divisor in BUDGET_DIVISORS {
        for key in std::mem::take(&mut report.inconclusive) {
            match check_key(&key, divisor)? {
                // Locating the first illegal response may need the full budget.
                (Some(violation), _) if report.violation.is_none() => {
                    report.violation = if divisor > 1 {
                        check_key(&key, 1)?.0.or(Some(violation))
                    } else {
                        Some(violation)
                    };
                }
                (None, false) => report.inconclusive.push(key),
                _ => (),
            }
        }
        if report.violation.is_some() {
            report.inconclusive.clear();
        }
    }
    Ok(report)
}

/// The placeholder line number of the synthetic write that sets the initial value.
const INITIAL_LINE: usize = 0;

type KeyResult = (Option<Counterexample>, bool);

/// Checks the operations on one key. Returns a counterexample, if any, and whether the search
/// finished within its limits.
fn check_key<S: models::HistoryModel>(
    key: &str,
    calls: &[Call],
    options: &Options,
    budget_divisor: u64,
) -> Result<KeyResult, HistoryError> {
    let operation = |call: &Call| -> Result<Operation<S>, HistoryError> {
        let response = match &call.completion {
            None | Some((_, _, CompletionType::Unknown, _)) => Response::Pending,
            Some((_, _, CompletionType::Failed, _)) => Response::NotExecuted,
            Some((time, line, CompletionType::Ok, value)) => {
                let reply = S::reply(&call.function, value);
                Response::Returned(
                    *time,
                    reply.map_err(|message| HistoryError { line: *line, message })?,
                )
            }
        };
        Ok(Operation {
            request: S::request(&call.function),
            invoked_at: call.invocation.0,
            response,
            hint: Operation::<S>::NO_HINT,
        })
    };
    let history: Vec<Operation<S>> = calls.iter().map(operation).collect::<Result<_, _>>()?;
    let steps = STEPS / budget_divisor + STEPS_PER_CALL * history.len() as u64;
    Ok(match check_within(&history, steps.min(STEPS_MAX), options.memory) {
        Verdict::Linearizable => (None, true),
        Verdict::Inconclusive => (None, false),
        Verdict::NotLinearizable(unexplained) => {
            let mut violation = counterexample(key, calls, &history, &unexplained);
            if options.model == Model::Register && options.initial.is_none() {
                violation.unwritten_value = unwritten_value(calls, &calls[unexplained.index]);
            }
            (Some(violation), true)
        }
    })
}

/// Returns the value that `culprit` observed, if it could be the register's initial value. That is
/// the case if no operation wrote the value and no operation completed before `culprit` started.
fn unwritten_value(calls: &[Call], culprit: &Call) -> Option<String> {
    let observed = match (&culprit.function, &culprit.completion) {
        (Function::Read, Some((.., value))) => models::canonical_string(value),
        (Function::CompareAndSet(old, _), _) => old.clone(),
        _ => return None,
    };
    let rules_out = |call: &Call| {
        let precedes = matches!(
            call.completion,
            Some((time, _, CompletionType::Ok, _)) if time < culprit.invocation.0
        );
        match &call.function {
            Function::Write(value)
            | Function::CompareAndSet(_, value)
            | Function::Append(value) => precedes || *value == observed,
            _ => precedes,
        }
    };
    (!calls.iter().any(rules_out)).then_some(observed)
}

/// Returns whether `culprit` has observed the value that `function` writes.
fn would_explain(function: &Function, culprit: &Call) -> bool {
    let Some((.., returned)) = &culprit.completion else { return false };
    let observed = match &culprit.function {
        Function::Read | Function::Dequeue => models::canonical_string(returned),
        Function::CompareAndSet(old, _) => old.clone(),
        _ => return false,
    };
    match function {
        Function::Write(value) | Function::CompareAndSet(_, value) | Function::Enqueue(value) => {
            *value == observed
        }
        Function::Append(value) => observed.contains(value),
        Function::Add(value) => {
            let mut elements = returned.as_array().into_iter().flatten();
            elements.any(|element| models::canonical_string(element) == *value)
        }
        _ => false,
    }
}

/// Maximum number of related operations in a counterexample.
const CONTEXT_MAX: usize = 12;

fn counterexample<S: SequentialSpec>(
    key: &str,
    calls: &[Call],
    history: &[Operation<S>],
    violation: &IllegalResponse<S::Reply>,
) -> Counterexample {
    let line = |index: usize| {
        let call = &calls[index];
        let operation = &history[index];
        if let (INITIAL_LINE, Function::Write(value)) = (call.invocation.1, &call.function) {
            return format!("initial value {value}");
        }
        let (outcome, end) = match (&operation.response, &call.completion) {
            (Response::Returned(_, reply), Some((_, line, ..))) => {
                (reply.to_string(), line.to_string())
            }
            (Response::NotExecuted, Some((_, line, ..))) => {
                ("failed; if it timed out, record it as `info`".to_owned(), line.to_string())
            }
            _ => ("outcome unknown".to_owned(), "..".to_owned()),
        };
        let invocation_line = call.invocation.1;
        format!(
            "lines {invocation_line} to {end}  process {}  {} → {outcome}",
            call.process, operation.request
        )
    };
    let violating = &history[violation.index];
    let end = |operation: &Operation<S>| match &operation.response {
        Response::Returned(time, _) => *time,
        _ => u64::MAX,
    };
    let is_relevant = |index: &usize| {
        let other = &history[*index];
        *index != violation.index
            && other.response != Response::NotExecuted
            && other.invoked_at < end(violating)
            && (end(other) > violating.invoked_at || !S::is_read_only(&other.request))
    };
    let mut context: Vec<usize> = (0..history.len()).filter(is_relevant).collect();
    context.sort_by_key(|index| end(&history[*index]));
    let mut context = context.split_off(context.len().saturating_sub(CONTEXT_MAX));
    let is_failed_cause = |index: &usize| {
        history[*index].response == Response::NotExecuted
            && history[*index].invoked_at < end(violating)
            && would_explain(&calls[*index].function, &calls[violation.index])
    };
    context.extend((0..history.len()).rfind(is_failed_cause));
    context.push(violation.index);
    let allowed_replies: Vec<String> =
        violation.legal_replies.iter().take(4).map(ToString::to_string).collect();
    let reason = match allowed_replies.as_slice() {
        [] => "which is not possible in any linearization".to_owned(),
        replies => {
            format!("but after the earlier responses the result must be {}", replies.join(" or "))
        }
    };
    Counterexample {
        key: key.to_owned(),
        description: format!("{}, {reason}", line(violation.index)),
        context: context.into_iter().map(line).collect(),
        unwritten_value: None,
    }
}

#[cfg(test)]
mod tests {
    use std::cmp::Ordering;

    use super::operations::compare_times;
    use super::*;

    fn check(text: &str, model: Model) -> Result<HistoryReport, HistoryError> {
        super::check(text, &Options::new(model))
    }

    /// Builds a history from lines of `PROCESS TYPE FUNCTION VALUE`, separated by semicolons.
    fn history(events: &str) -> String {
        let event = |event: &str| {
            let [process, kind, f, value] = event.trim().splitn(4, ' ').collect::<Vec<_>>()[..]
            else {
                panic!("{event}");
            };
            format!("{{:process {process} :type :{kind} :f :{f} :value {value}}}\n")
        };
        events.split(';').map(event).collect()
    }

    #[test]
    fn a_mutex_has_one_holder() {
        let is_valid =
            |events: &str| check(&history(events), Model::Mutex).unwrap().violation.is_none();
        let first = "0 invoke acquire nil; 0 ok acquire nil";
        let second = "1 invoke acquire nil; 1 ok acquire nil";
        assert!(!is_valid(&format!("{first}; {second}")));
        assert!(is_valid(&format!("{first}; 0 invoke release nil; {second}")));
        assert!(is_valid(&format!("{first}; 1 invoke acquire nil; 1 fail acquire nil")));
        assert!(!is_valid("0 invoke release nil; 0 ok release nil"));
    }

    #[test]
    fn a_set_returns_every_added_element_once() {
        for (read, is_valid) in
            [("#{2 1}", true), ("[1]", true), ("#{2}", false), ("[1 1]", false), ("nil", false)]
        {
            let events = format!(
                "0 invoke add 1; 0 ok add 1; 0 invoke add 2; 1 invoke read nil; 1 ok read {read}"
            );
            let report = check(&history(&events), Model::Set).unwrap();
            assert_eq!(report.violation.is_none(), is_valid, "{read}");
        }
    }

    #[test]
    fn ambiguous_histories_are_rejected() {
        for (events, line, message) in [
            ("0 invoke write 1; 0 ok write 1; 0 invoke read nil; 0 ok read \"1\"", 4, "same value"),
            (
                "0 invoke write \"\"; 0 ok write \"\"; 0 invoke read nil; 0 ok read nil",
                4,
                "same value",
            ),
            ("0 invoke write 1; 0 invoke write 2", 2, "pending operation"),
            ("0 invoke write 1; 0 ok read 1", 2, "differs from the invocation"),
            ("0 invoke read [1 nil]; 0 ok read [2 5]", 2, "differs from the invocation"),
            ("0 invoke read [1 nil]; 1 invoke write 5", 2, "[key value]"),
            ("0 invoke write [1 2]; 0 ok write [1 2]", 1, "--pairs"),
            ("0 invoke write 1 :time 1; 0 ok write 1", 2, "all events a time"),
            ("0 invoke write 1 :value 2", 1, "duplicate key"),
            ("0 invoke write 1 :time", 1, "without a value"),
        ] {
            let error = check(&history(events), Model::Register).unwrap_err();
            assert!(error.line == line && error.message.contains(message), "{events}: {error}");
        }
    }

    #[test]
    fn fractional_times_order_events() {
        let events = "1 invoke read nil :time 0.3; 1 ok read nil :time 0.4; 0 invoke write 1 :time \
            0.1; 0 ok write 1 :time 0.2";
        assert!(check(&history(events), Model::Register).unwrap().violation.is_some());
    }

    const STALE: &str = "
{:process 0, :type :invoke, :f :write, :value 1, :index 0}
{:process 0, :type :ok, :f :write, :value 1}
{:process 1, :type :invoke, :f :write, :value 2}
{:process :nemesis, :type :info, :f :start, :value nil}
{:process 1, :type :ok, :f :write, :value 2}
{:process 2, :type :invoke, :f :read, :value nil}
{:process 2, :type :ok, :f :read, :value VALUE}
";

    #[test]
    fn stale_read_is_reported_with_context() {
        let fresh = check(&STALE.replace("VALUE", "2"), Model::Register).unwrap();
        assert_eq!((fresh.operations, fresh.keys, fresh.violation), (3, 1, None));
        let stale = check(&STALE.replace("VALUE", "1"), Model::Register).unwrap();
        let violation = stale.violation.expect("the stale read should be a violation");
        assert_eq!(
            violation.description,
            "lines 7 to 8  process 2  read → 1, but after the earlier responses the result must be \
             2"
        );
        assert_eq!(violation.context.len(), 3);
    }

    #[test]
    fn keys_are_checked_separately_in_edn_and_json() {
        let json = r#"{"process":0,"type":"invoke","f":"put","key":"a","value":"x"}
            {"process":1,"type":"invoke","f":"cas","key":"b","value":[null,"y"]}
            {"process":0,"type":"ok","f":"put","key":"a","value":"x"}
            {"process":1,"type":"ok","f":"cas","key":"b","value":[null,"y"]}
            {"process":0,"type":"invoke","f":"get","key":"b"}
            {"process":0,"type":"ok","f":"get","key":"b","value":"y"}"#;
        let report = check(json, Model::Register).unwrap();
        assert_eq!((report.keys, report.violation), (2, None));
        let pairs = "[{:process 0 :type :invoke :f :read :value [5 nil]} {:process 0 :type :ok :f \
            :read :value [5 3]}]";
        let report = check(pairs, Model::Register).unwrap();
        assert_eq!(report.violation.map(|violation| violation.key), Some("5".to_owned()));
    }

    #[test]
    fn concatenated_client_logs_are_sorted_by_time() {
        let log = r#"{"process":1,"type":"invoke","f":"read","time":30}
            {"process":1,"type":"ok","f":"read","value":"x","time":40}
            {"process":0,"type":"invoke","f":"write","value":"x","time":10}
            {"process":0,"type":"ok","f":"write","value":"x","time":20}"#;
        assert_eq!(check(log, Model::Register).unwrap().violation, None);
        let missing_time = log.replacen(",\"time\":10", "", 1);
        assert_eq!(check(&missing_time, Model::Register).unwrap_err().line, 3);
    }

    #[test]
    fn jepsen_log_lines_are_parsed_as_events() {
        let log = "INFO  jepsen.core - Worker 0 starting
INFO  jepsen.util - 0\t:invoke\t:append\t\"x\"
INFO  jepsen.util - 0\t:ok\t:append\t\"x\"
INFO  jepsen.util - :nemesis\t:info\t:start\tnil
INFO  jepsen.util - 1\t:invoke\t:read\tnil
INFO  jepsen.util - 2\t:invoke\t:read\tnil
INFO  jepsen.util - 1\t:fail\t:read\t:timed-out
INFO  jepsen.util - 2\t:ok\t:read\tnil";
        let report = check(log, Model::Register).unwrap();
        let violation =
            report.violation.expect("a read that misses an earlier write should be a violation");
        assert!(violation.description.starts_with("lines 6 to 8  process 2  read → nil"));
    }

    #[test]
    fn nemesis_lines_are_skipped_whatever_they_contain() {
        type Format = fn(&str, &str, &str, &str) -> String;
        let formats: [Format; 3] = [
            |process, kind, f, value| format!("{process}\t:{kind}\t:{f}\t{value}\n"),
            |process, kind, f, value| {
                format!("INFO  jepsen.util - {process} :{kind} :{f} {value}\n")
            },
            |process, kind, f, value| {
                format!("{{:process {process} :type :{kind} :f :{f} :value {value}}}\n")
            },
        ];
        for value in
            [r#"{"a" #{"b"}}"#, "", "Cut off [n1 n2", "#<Object 0x1>)", "\"open", ":ok :read 1"]
        {
            for format in formats {
                let log = [
                    format("0", "invoke", "write", "1"),
                    format("0", "ok", "write", "1"),
                    format(":nemesis", "info", "start", value),
                    format("1", "invoke", "read", "nil"),
                    format("1", "ok", "read", "2"),
                ]
                .concat();
                let violation = check(&log, Model::Register).expect(&log).violation.expect(&log);
                assert!(violation.description.starts_with("lines 4 to 5"), "{log}");
            }
        }
    }

    #[test]
    fn queue_dequeues_in_fifo_order() {
        let log = |last: u32| {
            format!(
                "{{:process 0 :type :invoke :f :enqueue :value 1}} {{:process 0 :type :ok :f :enqueue :value 1}}
                 {{:process 0 :type :invoke :f :enqueue :value 2}} {{:process 0 :type :ok :f :enqueue :value 2}}
                 {{:process 1 :type :invoke :f :dequeue}} {{:process 1 :type :ok :f :dequeue :value {last}}}"
            )
        };
        assert_eq!(check(&log(1), Model::Queue).unwrap().violation, None);
        assert!(check(&log(2), Model::Queue).unwrap().violation.is_some());
    }

    #[test]
    fn parse_errors_include_line_number() {
        let error_message = |text: &str| check(text, Model::Register).unwrap_err().to_string();
        assert_eq!(
            error_message("{:process 0 :type :ok :f :read}"),
            "line 1: process 0 has no pending operation"
        );
        assert_eq!(error_message("\n{:type :ok}"), "line 2: event is missing `process`");
        assert_eq!(
            error_message("{:process 0 :type :invoke :f :push :value 1}"),
            "line 1: `push`, expected read, write, append or cas; `--model` selects another data \
             type"
        );
        assert_eq!(error_message("{:process 0"), "line 1: this bracket is never closed");
    }

    #[test]
    fn nesting_is_limited_in_every_notation() {
        for open in ["[", "(", "{", "#a ", "#{", "{\"a\":", "[{\"a\":", "INFO 0 :ok ["] {
            let error = check(&open.repeat(200_000), Model::Register).unwrap_err();
            assert_eq!(error.line, 1, "{open}");
        }
    }

    #[test]
    fn maps_as_keys_do_not_grow_exponentially() {
        let nested = |depth| {
            let value = format!("{}:a{}", "{".repeat(depth), " 1}".repeat(depth));
            let event = format!("{{:process 0 :type :invoke :f :write :value {value}}}");
            check(&event, Model::Register)
        };
        assert!(nested(4).is_ok());
        assert_eq!(
            nested(31).unwrap_err().to_string(),
            "line 1: maps are nested too deeply as keys of other maps; use keywords or strings as \
             keys"
        );
    }

    #[test]
    #[ignore = "slow: a file of several megabytes"]
    fn a_long_json_history_is_not_rescanned_once_per_line() {
        let pair = r#"{"process":0,"type":"invoke","f":"write","value":1}
            {"process":0,"type":"ok","f":"write","value":1}
        "#;
        let report = check(&pair.repeat(50_000), Model::Register).unwrap();
        assert_eq!((report.operations, report.violation), (50_000, None));
    }

    #[test]
    fn integer_and_float_timestamps_have_a_total_order() {
        let large = 1_i64 << 53;
        let float = Value::from(9_007_199_254_740_992.0);
        assert_eq!(compare_times(&large.into(), &float), Ordering::Equal);
        assert_eq!(compare_times(&large.into(), &(large + 1).into()), Ordering::Less);
        assert_eq!(compare_times(&float, &(large + 1).into()), Ordering::Less);
    }
}
