//! Histories that others have recorded, judged for linearizability: the operation logs of Jepsen and Porcupine.
//!
//! Each event of a log says which process did what: it `invoke`d an operation, which then was `ok`, has `fail`ed (it did not happen),
//! or nobody knows (`info`). Events stand in the order in which they happened, or all say their `time`. Keys are judged apart.

mod edn;
mod models;

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::fmt;

use abstractions::rpc::Service;
use abstractions::rpc::property::{
    Operation, Response, STEPS, STEPS_PER_CALL, Unexplained, Verdict, judge,
};
use serde_json::Value;

pub use models::Model;
use models::{Queue, Register, Said};

/// Maximum number of search steps per key. The search is exponential, so a fuzzer would report the full budget as a timeout.
const STEPS_MAX: u64 = if cfg!(fuzzing) { 2_000 } else { 100 * STEPS };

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
    /// On how many keys.
    pub keys: usize,
    /// The keys that took too many steps: nobody knows.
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
}

/// A call of a log.
#[derive(Clone, Debug)]
struct Call {
    process: String,
    said: Said,
    begun: (u64, usize),
    ended: Option<(u64, usize, Ending, Value)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Ending {
    Ok,
    Failed,
    Unknown,
}

/// Judges a log against a model.
///
/// # Errors
/// The first event that makes no sense.
pub fn check(text: &str, model: Model) -> Result<Judged, Unread> {
    let mut events = edn::events(text)?;
    // The logs of several clients may stand one after the other.
    if events.iter().all(|(_, event)| event["time"].is_number()) {
        events.sort_by(|(_, one), (_, other)| earlier(&one["time"], &other["time"]));
    }
    let calls = calls(&events)?;
    let operations = calls.values().map(Vec::len).sum();
    let mut judged = Judged {
        operations,
        keys: calls.len(),
        undecided: Vec::new(),
        wrong: None,
    };
    for (key, calls) in calls {
        let (found, decided) = match model {
            Model::Register => of_object::<Register>(&key, &calls)?,
            Model::Queue => of_object::<Queue>(&key, &calls)?,
        };
        if !decided {
            judged.undecided.push(key);
        }
        judged.wrong = judged.wrong.or(found);
    }
    Ok(judged)
}

/// Orders timestamps, which may mix integers and floats. Sorting panics unless this is a total order.
fn earlier(one: &Value, other: &Value) -> Ordering {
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

/// The calls by their keys, in the order of their beginnings.
fn calls(events: &[(usize, Value)]) -> Result<BTreeMap<String, Vec<Call>>, Unread> {
    let mut all: BTreeMap<String, Vec<Call>> = BTreeMap::new();
    let mut open: BTreeMap<String, (String, usize)> = BTreeMap::new();
    for ((line, event), clock) in events.iter().zip(1..) {
        let wrong = |problem: String| Unread {
            line: *line,
            problem,
        };
        let text = |name: &str| match &event[name] {
            Value::Null => Err(wrong(format!("an event without `{name}`"))),
            Value::String(text) => Ok(text.clone()),
            other => Ok(other.to_string()),
        };
        let (process, kind) = (text("process")?, text("type")?);
        // What the tester does to the cluster is no operation on it.
        if process == "nemesis" {
            continue;
        }
        let (key, value) = models::keyed(event);
        let ending = match kind.as_str() {
            "invoke" | "call" => {
                let said = Said::read(&text("f")?, &value).map_err(wrong)?;
                let calls = all.entry(key.clone()).or_default();
                open.insert(process.clone(), (key, calls.len()));
                calls.push(Call {
                    process,
                    said,
                    begun: (clock, *line),
                    ended: None,
                });
                continue;
            }
            "ok" | "return" => Ending::Ok,
            "fail" => Ending::Failed,
            "info" => Ending::Unknown,
            other => {
                let problem = format!("`{other}`, expected invoke, ok, fail or info");
                return Err(wrong(problem));
            }
        };
        let Some((key, place)) = open.remove(&process) else {
            if ending == Ending::Unknown {
                continue;
            }
            return Err(wrong(format!(
                "process {process} has not asked for anything"
            )));
        };
        if let Some(call) = all.get_mut(&key).and_then(|calls| calls.get_mut(place)) {
            call.ended = Some((clock, *line, ending, value));
        }
    }
    Ok(all)
}

type Found = (Option<Counterexample>, bool);

/// Judges the calls on one object. False if it took too many steps.
fn of_object<S: models::Object>(key: &str, calls: &[Call]) -> Result<Found, Unread> {
    let operation = |call: &Call| -> Result<Operation<S>, Unread> {
        let wrong = |line: usize| move |problem: String| Unread { line, problem };
        let request = S::request(&call.said).map_err(wrong(call.begun.1))?;
        let response = match &call.ended {
            None | Some((_, _, Ending::Unknown, _)) => Response::Pending,
            Some((_, _, Ending::Failed, _)) => Response::NotExecuted,
            Some((at, line, Ending::Ok, value)) => {
                Response::Returned(*at, S::reply(&call.said, value).map_err(wrong(*line))?)
            }
        };
        Ok(Operation {
            request,
            begun: call.begun.0,
            response,
            guess: Operation::<S>::NO_GUESS,
        })
    };
    let history: Vec<Operation<S>> = calls.iter().map(operation).collect::<Result<_, _>>()?;
    let steps = STEPS + STEPS_PER_CALL * history.len() as u64;
    Ok(match judge(&history, steps.min(STEPS_MAX)) {
        Verdict::Linearizable => (None, true),
        Verdict::Undecided => (None, false),
        Verdict::Unexplained(unexplained) => (
            Some(counterexample(key, calls, &history, &unexplained)),
            true,
        ),
    })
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
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const STALE: &str = "
{:process 0, :type :invoke, :f :write, :value 1, :time 10, :index 0}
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
        assert!(check(&without, Model::Register).unwrap().wrong.is_some());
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
            "line 1: process 0 has not asked for anything"
        );
        assert_eq!(said("\n{:type :ok}"), "line 2: an event without `process`");
        assert_eq!(
            said("{:process 0 :type :invoke :f :push :value 1}"),
            "line 1: `push`, expected read, write, append, cas, enqueue or dequeue"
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
