//! Linearizability of keys, and strict serializability as linearizability of the whole store (Herlihy and Wing 1990,
//! §3.3).

use std::collections::{BTreeMap, BTreeSet};

use base::linearizability::SequentialSpec;
use base::linearizability::{self as search, Response, STEPS, STEPS_PER_CALL, Verdict};
use kernel::property::{CheckResult, RunEnd, Violation};
use kernel::summary::summary;
use kernel::time::LocalTime;
use macros::payload;

use super::history::{Call, History};
use super::transactions::{self, Isolation};
use crate::maelstrom::outcome::PRECONDITION_FAILED;
use crate::maelstrom::{Operation, Outcome, Reply};

/// Maximum memory of one search, in bytes.
const MEMORY_MAX: u64 = 256 << 20;

/// The sequential specification of a store of registers or lists.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Store;

#[payload]
#[display("{operation}")]
struct StoreRequest {
    operation: Operation,
    appends: bool,
}

impl SequentialSpec for Store {
    type Request = StoreRequest;
    type Reply = Outcome;
    /// A register is a list with at most one element.
    type State = BTreeMap<u64, Vec<i64>>;

    fn apply(state: &mut Self::State, request: &StoreRequest, _: LocalTime) -> Outcome {
        let value =
            |state: &Self::State, key| state.get(&key).and_then(|list| list.last().copied());
        Outcome::Ok(match request.operation {
            Operation::Get(key) => Reply::Values(vec![value(state, key)]),
            Operation::Cas(key, from, _) if value(state, key) != Some(from) => {
                return Outcome::Failed(PRECONDITION_FAILED);
            }
            Operation::Put(key, to) | Operation::Cas(key, _, to) => {
                state.insert(key, vec![to]);
                Reply::Done
            }
            Operation::Txn(ref steps) => {
                let mut reads = Vec::new();
                for step in steps {
                    match step.write {
                        None => reads.push(state.get(&step.key).cloned().unwrap_or_default()),
                        Some(value) if request.appends => {
                            state.entry(step.key).or_default().push(value)
                        }
                        Some(value) => _ = state.insert(step.key, vec![value]),
                    }
                }
                match request.appends {
                    true => Reply::Lists(reads),
                    false => Reply::Values(reads.iter().map(|list| list.last().copied()).collect()),
                }
            }
            _ => Reply::Done,
        })
    }

    fn is_read_only(request: &StoreRequest) -> bool {
        match &request.operation {
            Operation::Txn(steps) => steps.iter().all(|step| step.write.is_none()),
            operation => matches!(operation, Operation::Get(_)),
        }
    }
}

pub fn registers(history: &History, _: &RunEnd) -> Result<CheckResult, Violation> {
    let mut by_key: BTreeMap<u64, Vec<&Call>> = BTreeMap::new();
    for call in &history.calls {
        if let Operation::Get(key) | Operation::Put(key, _) | Operation::Cas(key, ..) =
            call.operation
        {
            by_key.entry(key).or_default().push(call);
        }
    }
    check(by_key.into_values(), false, "operation")
}

pub fn transactions(history: &History, _: &RunEnd) -> Result<CheckResult, Violation> {
    // The dependency graph finds most anomalies much faster than the search.
    if let pending @ CheckResult::Pending(_) =
        transactions::check(history, Isolation::Serializable)?
    {
        return Ok(pending);
    }
    let reads = history.calls.iter().flat_map(transactions::reads);
    let observed: BTreeSet<(u64, i64)> = reads
        .flat_map(|(key, list)| list.into_iter().map(move |it| (key, it)))
        .collect();
    // A pending transaction whose writes were never read cannot explain any response.
    let is_relevant = |call: &&Call| match &call.operation {
        Operation::Txn(steps) => {
            let mut writes = steps
                .iter()
                .filter_map(|step| Some((step.key, step.write?)));
            call.reply().is_some() || writes.any(|write| observed.contains(&write))
        }
        _ => false,
    };
    let calls = history.calls.iter().filter(is_relevant).collect();
    check(
        [calls].into_iter(),
        transactions::has_lists(history),
        "transaction",
    )
}

/// Checks the histories of independent objects, and returns the earliest violation.
fn check<'a>(
    objects: impl Iterator<Item = Vec<&'a Call>>,
    appends: bool,
    noun: &str,
) -> Result<CheckResult, Violation> {
    let (mut violations, mut is_complete, mut count) = (Vec::new(), true, 0);
    for calls in objects {
        let operation = |call: &&Call| search::Operation::<Store> {
            request: StoreRequest {
                operation: call.operation.clone(),
                appends,
            },
            invoked_at: call.invoked.event,
            response: match call.outcome() {
                Some(outcome @ Outcome::Ok(_)) => {
                    Response::Returned(call.end().event, outcome.clone())
                }
                _ if call.is_mismatch() => {
                    Response::Returned(call.end().event, Outcome::Failed(PRECONDITION_FAILED))
                }
                Some(Outcome::Failed(_)) => Response::NotExecuted,
                _ => Response::Pending,
            },
            hint: search::Operation::<Store>::NO_HINT,
        };
        let operations: Vec<_> = calls.iter().map(operation).collect();
        count += calls.iter().filter(|call| call.reply().is_some()).count() as u64;
        match search::check_within(
            &operations,
            STEPS + STEPS_PER_CALL * calls.len() as u64,
            MEMORY_MAX,
        ) {
            Verdict::Linearizable => (),
            Verdict::Inconclusive => is_complete = false,
            Verdict::NotLinearizable(illegal) => {
                let (call, quote) = (calls[illegal.index], |outcome: &Outcome| {
                    format!("\"{}\"", summary(outcome))
                });
                let legal: Vec<String> = illegal.legal_replies.iter().take(3).map(quote).collect();
                let actual = call.outcome().map(quote).unwrap_or_default();
                let problem = match legal.is_empty() {
                    true => format!("returned {actual}, which no order of the operations allows"),
                    false => format!(
                        "returned {actual}, but the earlier responses allow only {}",
                        legal.join(" or ")
                    ),
                };
                let is_update = |other: &&&Call| {
                    other.reply().is_some() && !Store::is_read_only(&operation(other).request)
                };
                let earlier = calls
                    .iter()
                    .filter(is_update)
                    .filter(|other| other.end().event < call.invoked.event);
                violations.push(match earlier.max_by_key(|other| other.end().event) {
                    Some(update) => call.conflict(update, problem),
                    None => call.violation(problem),
                });
            }
        }
    }
    match violations
        .into_iter()
        .min_by_key(|violation| violation.since.event)
    {
        Some(violation) => Err(violation),
        None if is_complete => Ok(CheckResult::held(count, noun)),
        None => Ok(CheckResult::Pending(
            "too many operations overlap or timed out; lower the rate".to_owned(),
        )),
    }
}
