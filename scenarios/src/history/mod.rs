//! Linearizability checking of recorded histories, in the formats of Jepsen and Porcupine.
//!
//! A process starts an operation with `invoke`, and completes it with `ok`, `fail` (it had no effect) or `info` (its outcome is unknown).
//! Events are in chronological order, or all have a `time`. Operations that touch at equal times are concurrent.
//! Each key is checked separately.

mod edn;
mod models;
mod operations;

use std::fmt;

use abstractions::rpc::Service;
use abstractions::rpc::property::{
    Operation, Response, STEPS, STEPS_PER_CALL, Unexplained, Verdict, judge_within,
};
use serde_json::Value;

pub use models::Model;
use models::{Mutex, Queue, Register, Said, Set};
use operations::{Call, Ending};

/// Maximum number of search steps per key. The search is exponential, so a fuzzer would report the full budget as a timeout.
const STEPS_MAX: u64 = if cfg!(fuzzing) { 2_000 } else { 100 * STEPS };

/// How to interpret and check a history.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Options {
    /// The data type.
    pub model: Model,
    /// The initial value of every register. `None` is `nil`. The other models start empty and ignore it.
    pub initial: Option<InitialValue>,
    /// The meaning of two-element values. `None` infers it, and rejects a history that allows both.
    pub pairs: Option<Pairs>,
    /// Approximate memory limit of the search, in bytes.
    pub memory: u64,
}

impl Options {
    /// Returns the default options for a model, with a memory limit of 1 GiB.
    #[must_use]
    pub const fn new(model: Model) -> Options {
        Options {
            model,
            initial: None,
            pairs: None,
            memory: 1 << 30,
        }
    }
}

/// The initial value of a register, parsed from EDN such as `0` or `"a"`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InitialValue(String);

impl std::str::FromStr for InitialValue {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let value = edn::value(text).map_err(|error| error.problem)?;
        Ok(InitialValue(models::plain(&value)))
    }
}

/// The meaning of a value with two elements, such as `[1 2]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pairs {
    /// A key and its value.
    KeyValue,
    /// A single value.
    Value,
}

/// What is wrong with a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Unread {
    /// The line, from 1.
    pub line: usize,
    /// What is there, and what was expected.
    pub problem: String,
}

impl fmt::Display for Unread {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "line {}: {}", self.line, self.problem)
    }
}

/// What was found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Judged {
    /// How many operations there were.
    pub operations: usize,
    /// How many of them completed successfully. Without any, there is nothing to check.
    pub completed: usize,
    /// On how many keys.
    pub keys: usize,
    /// The keys for which the search reached its step or memory limit.
    pub undecided: Vec<String>,
    /// The first answer that no order of the operations explains.
    pub wrong: Option<Counterexample>,
}

/// An answer that no order of the operations explains, with what there is to see around it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Counterexample {
    /// The key; empty if there is only one object.
    pub key: String,
    /// What is wrong, in a sentence.
    pub what: String,
    /// The operations that may have to do with it, each a line: those before it that changed something last, and those beside it.
    pub around: Vec<String>,
    /// A value that was read but never written, and so may be the register's initial value.
    pub unwritten: Option<String>,
}

/// Checks whether a history is linearizable.
///
/// # Errors
/// The first event that is malformed or ambiguous.
pub fn check(text: &str, options: &Options) -> Result<Judged, Unread> {
    let calls = operations::by_key(&edn::events(text)?, options)?;
    let is_ok = |call: &&Call| matches!(call.ended, Some((_, _, Ending::Ok, _)));
    let mut judged = Judged {
        operations: calls.values().map(Vec::len).sum(),
        completed: calls.values().flatten().filter(is_ok).count(),
        keys: calls.len(),
        undecided: Vec::new(),
        wrong: None,
    };
    for (key, mut calls) in calls {
        if let (Model::Register, Some(InitialValue(value))) = (options.model, &options.initial) {
            let write = Call {
                process: String::new(),
                said: Said::Write(value.clone()),
                begun: (0, INITIAL),
                ended: Some((0, INITIAL, Ending::Ok, Value::Null)),
            };
            calls.insert(0, write);
        }
        let (found, decided) = match options.model {
            Model::Register => of_object::<Register>(&key, &calls, options),
            Model::Queue => of_object::<Queue>(&key, &calls, options),
            Model::Mutex => of_object::<Mutex>(&key, &calls, options),
            Model::Set => of_object::<Set>(&key, &calls, options),
        }?;
        if !decided {
            judged.undecided.push(key);
        }
        judged.wrong = judged.wrong.or(found);
    }
    Ok(judged)
}

/// The line number of the write that stands for the initial value.
const INITIAL: usize = 0;

type Found = (Option<Counterexample>, bool);

/// Checks the operations on one key. The flag is false if the search reached a limit.
fn of_object<S: models::Object>(
    key: &str,
    calls: &[Call],
    options: &Options,
) -> Result<Found, Unread> {
    let operation = |call: &Call| -> Result<Operation<S>, Unread> {
        let response = match &call.ended {
            None | Some((_, _, Ending::Unknown, _)) => Response::Pending,
            Some((_, _, Ending::Failed, _)) => Response::NotExecuted,
            Some((at, line, Ending::Ok, value)) => {
                let reply = S::reply(&call.said, value);
                Response::Returned(
                    *at,
                    reply.map_err(|problem| Unread {
                        line: *line,
                        problem,
                    })?,
                )
            }
        };
        Ok(Operation {
            request: S::request(&call.said),
            begun: call.begun.0,
            response,
            guess: Operation::<S>::NO_GUESS,
        })
    };
    let history: Vec<Operation<S>> = calls.iter().map(operation).collect::<Result<_, _>>()?;
    let steps = STEPS + STEPS_PER_CALL * history.len() as u64;
    Ok(
        match judge_within(&history, steps.min(STEPS_MAX), options.memory) {
            Verdict::Linearizable => (None, true),
            Verdict::Undecided => (None, false),
            Verdict::Unexplained(unexplained) => {
                let mut wrong = counterexample(key, calls, &history, &unexplained);
                if options.model == Model::Register && options.initial.is_none() {
                    wrong.unwritten = unwritten(calls, &calls[unexplained.place]);
                }
                (Some(wrong), true)
            }
        },
    )
}

/// Returns the value that `culprit` observed, if it was never written and no write had completed before.
fn unwritten(calls: &[Call], culprit: &Call) -> Option<String> {
    let observed = match (&culprit.said, &culprit.ended) {
        (Said::Read, Some((.., value))) => models::plain(value),
        (Said::CompareAndSet(old, _), _) => old.clone(),
        _ => return None,
    };
    let rules_out = |call: &Call| {
        let precedes = matches!(call.ended, Some((at, _, Ending::Ok, _)) if at < culprit.begun.0);
        match &call.said {
            Said::Write(value) | Said::CompareAndSet(_, value) | Said::Append(value) => {
                precedes || *value == observed
            }
            _ => precedes,
        }
    };
    (!calls.iter().any(rules_out)).then_some(observed)
}

/// So many operations are shown around the one that is wrong.
const AROUND: usize = 12;

fn counterexample<S: Service>(
    key: &str,
    calls: &[Call],
    history: &[Operation<S>],
    wrong: &Unexplained<S::Reply>,
) -> Counterexample {
    let line = |place: usize| {
        let (call, operation) = (&calls[place], &history[place]);
        if let (INITIAL, Said::Write(value)) = (call.begun.1, &call.said) {
            return format!("initial value {value}");
        }
        let (answer, end) = match (&operation.response, &call.ended) {
            (Response::Returned(_, reply), Some((_, line, ..))) => {
                (reply.to_string(), line.to_string())
            }
            (Response::NotExecuted, Some((_, line, ..))) => ("failed".to_owned(), line.to_string()),
            _ => ("nobody knows how it ended".to_owned(), "..".to_owned()),
        };
        let begun = call.begun.1;
        format!(
            "lines {begun} to {end}  process {}  {} → {answer}",
            call.process, operation.request
        )
    };
    let this = &history[wrong.place];
    let end = |operation: &Operation<S>| match &operation.response {
        Response::Returned(at, _) => *at,
        _ => u64::MAX,
    };
    let matters = |place: &usize| {
        let other = &history[*place];
        *place != wrong.place
            && other.response != Response::NotExecuted
            && other.begun < end(this)
            && (end(other) > this.begun || !S::reads(&other.request))
    };
    let mut around: Vec<usize> = (0..history.len()).filter(matters).collect();
    around.sort_by_key(|place| end(&history[*place]));
    let mut around = around.split_off(around.len().saturating_sub(AROUND));
    around.push(wrong.place);
    let instead: Vec<String> = wrong
        .instead
        .iter()
        .take(4)
        .map(ToString::to_string)
        .collect();
    let why = match instead.as_slice() {
        [] => "which no order of the operations explains".to_owned(),
        some => format!(
            "but all that was answered before allows {}",
            some.join(" or ")
        ),
    };
    Counterexample {
        key: key.to_owned(),
        what: format!("{}, {why}", line(wrong.place)),
        around: around.into_iter().map(line).collect(),
        unwritten: None,
    }
}

#[cfg(test)]
mod tests {
    use std::cmp::Ordering;

    use super::operations::earlier;
    use super::*;

    fn check(text: &str, model: Model) -> Result<Judged, Unread> {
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
        let is_valid = |events: &str| {
            check(&history(events), Model::Mutex)
                .unwrap()
                .wrong
                .is_none()
        };
        let (first, second) = (
            "0 invoke acquire nil; 0 ok acquire nil",
            "1 invoke acquire nil; 1 ok acquire nil",
        );
        assert!(!is_valid(&format!("{first}; {second}")));
        assert!(is_valid(&format!(
            "{first}; 0 invoke release nil; {second}"
        )));
        assert!(is_valid(&format!(
            "{first}; 1 invoke acquire nil; 1 fail acquire nil"
        )));
        assert!(!is_valid("0 invoke release nil; 0 ok release nil"));
    }

    #[test]
    fn a_set_returns_every_added_element_once() {
        for (read, is_valid) in [
            ("#{2 1}", true),
            ("[1]", true),
            ("#{2}", false),
            ("[1 1]", false),
            ("nil", false),
        ] {
            let events = format!(
                "0 invoke add 1; 0 ok add 1; 0 invoke add 2; 1 invoke read nil; 1 ok read {read}"
            );
            let judged = check(&history(&events), Model::Set).unwrap();
            assert_eq!(judged.wrong.is_none(), is_valid, "{read}");
        }
    }

    #[test]
    fn ambiguous_histories_are_rejected() {
        for (events, line, problem) in [
            (
                "0 invoke write 1; 0 ok write 1; 0 invoke read nil; 0 ok read \"1\"",
                4,
                "same value",
            ),
            (
                "0 invoke write \"\"; 0 ok write \"\"; 0 invoke read nil; 0 ok read nil",
                4,
                "same value",
            ),
            ("0 invoke write 1; 0 invoke write 2", 2, "pending operation"),
            (
                "0 invoke write 1; 0 ok read 1",
                2,
                "differs from the invocation",
            ),
            (
                "0 invoke read [1 nil]; 0 ok read [2 5]",
                2,
                "differs from the invocation",
            ),
            ("0 invoke read [1 nil]; 1 invoke write 5", 2, "[key value]"),
            ("0 invoke write [1 2]; 0 ok write [1 2]", 1, "--pairs"),
            (
                "0 invoke write 1 :time 1; 0 ok write 1",
                2,
                "all events a time",
            ),
            ("0 invoke write 1 :value 2", 1, "duplicate key"),
            ("0 invoke write 1 :time", 1, "without a value"),
        ] {
            let error = check(&history(events), Model::Register).unwrap_err();
            assert!(
                error.line == line && error.problem.contains(problem),
                "{events}: {error}"
            );
        }
    }

    #[test]
    fn fractional_times_order_events() {
        let events = "1 invoke read nil :time 0.3; 1 ok read nil :time 0.4; 0 invoke write 1 :time 0.1; 0 ok write 1 :time 0.2";
        assert!(
            check(&history(events), Model::Register)
                .unwrap()
                .wrong
                .is_some()
        );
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
    fn a_stale_read_is_told_in_words() {
        let fresh = check(&STALE.replace("VALUE", "2"), Model::Register).unwrap();
        assert_eq!((fresh.operations, fresh.keys, fresh.wrong), (3, 1, None));
        let stale = check(&STALE.replace("VALUE", "1"), Model::Register).unwrap();
        let wrong = stale.wrong.expect("it was overwritten before");
        assert_eq!(
            wrong.what,
            "lines 7 to 8  process 2  read → 1, but all that was answered before allows 2"
        );
        assert_eq!(wrong.around.len(), 3);
    }

    #[test]
    fn keys_are_judged_apart_in_edn_and_json() {
        let json = r#"{"process":0,"type":"invoke","f":"put","key":"a","value":"x"}
            {"process":1,"type":"invoke","f":"cas","key":"b","value":[null,"y"]}
            {"process":0,"type":"ok","f":"put","key":"a","value":"x"}
            {"process":1,"type":"ok","f":"cas","key":"b","value":[null,"y"]}
            {"process":0,"type":"invoke","f":"get","key":"b"}
            {"process":0,"type":"ok","f":"get","key":"b","value":"y"}"#;
        let judged = check(json, Model::Register).unwrap();
        assert_eq!((judged.keys, judged.wrong), (2, None));
        let pairs = "[{:process 0 :type :invoke :f :read :value [5 nil]} {:process 0 :type :ok :f :read :value [5 3]}]";
        let judged = check(pairs, Model::Register).unwrap();
        assert_eq!(judged.wrong.map(|wrong| wrong.key), Some("5".to_owned()));
    }

    #[test]
    fn logs_of_several_clients_may_stand_one_after_the_other() {
        let log = r#"{"process":1,"type":"invoke","f":"read","time":30}
            {"process":1,"type":"ok","f":"read","value":"x","time":40}
            {"process":0,"type":"invoke","f":"write","value":"x","time":10}
            {"process":0,"type":"ok","f":"write","value":"x","time":20}"#;
        assert_eq!(check(log, Model::Register).unwrap().wrong, None);
        let without = log.replacen(",\"time\":10", "", 1);
        assert_eq!(check(&without, Model::Register).unwrap_err().line, 3);
    }

    #[test]
    fn lines_of_a_log_are_events_too() {
        let log = "INFO  jepsen.core - Worker 0 starting
INFO  jepsen.util - 0\t:invoke\t:append\t\"x\"
INFO  jepsen.util - 0\t:ok\t:append\t\"x\"
INFO  jepsen.util - :nemesis\t:info\t:start\tnil
INFO  jepsen.util - 1\t:invoke\t:read\tnil
INFO  jepsen.util - 2\t:invoke\t:read\tnil
INFO  jepsen.util - 1\t:fail\t:read\t:timed-out
INFO  jepsen.util - 2\t:ok\t:read\tnil";
        let judged = check(log, Model::Register).unwrap();
        let wrong = judged.wrong.expect("it was written before");
        assert!(
            wrong
                .what
                .starts_with("lines 6 to 8  process 2  read → nil")
        );
    }

    #[test]
    fn a_queue_gives_each_thing_once_and_in_order() {
        let log = |last: u32| {
            format!(
                "{{:process 0 :type :invoke :f :enqueue :value 1}} {{:process 0 :type :ok :f :enqueue :value 1}}
                 {{:process 0 :type :invoke :f :enqueue :value 2}} {{:process 0 :type :ok :f :enqueue :value 2}}
                 {{:process 1 :type :invoke :f :dequeue}} {{:process 1 :type :ok :f :dequeue :value {last}}}"
            )
        };
        assert_eq!(check(&log(1), Model::Queue).unwrap().wrong, None);
        assert!(check(&log(2), Model::Queue).unwrap().wrong.is_some());
    }

    #[test]
    fn what_makes_no_sense_is_said_with_its_line() {
        let said = |text: &str| check(text, Model::Register).unwrap_err().to_string();
        assert_eq!(
            said("{:process 0 :type :ok :f :read}"),
            "line 1: process 0 has no pending operation"
        );
        assert_eq!(said("\n{:type :ok}"), "line 2: an event without `process`");
        assert_eq!(
            said("{:process 0 :type :invoke :f :push :value 1}"),
            "line 1: `push`, expected read, write, append or cas; `--model` selects another data type"
        );
        assert_eq!(said("{:process 0"), "line 1: this bracket is never closed");
    }

    #[test]
    fn nesting_is_limited_in_every_notation() {
        for open in [
            "[",
            "(",
            "{",
            "#a ",
            "#{",
            "{\"a\":",
            "[{\"a\":",
            "INFO 0 :ok [",
        ] {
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
            "line 1: maps are nested too deeply as keys of other maps; use keywords or strings as keys"
        );
    }

    #[test]
    fn a_long_json_history_is_not_rescanned_once_per_line() {
        let pair = r#"{"process":0,"type":"invoke","f":"write","value":1}
            {"process":0,"type":"ok","f":"write","value":1}
        "#;
        let judged = check(&pair.repeat(50_000), Model::Register).unwrap();
        assert_eq!((judged.operations, judged.wrong), (50_000, None));
    }

    #[test]
    fn integer_and_float_timestamps_have_a_total_order() {
        let large = 1_i64 << 53;
        let float = Value::from(9_007_199_254_740_992.0);
        assert_eq!(earlier(&large.into(), &float), Ordering::Equal);
        assert_eq!(earlier(&large.into(), &(large + 1).into()), Ordering::Less);
        assert_eq!(earlier(&float, &(large + 1).into()), Ordering::Less);
    }
}
