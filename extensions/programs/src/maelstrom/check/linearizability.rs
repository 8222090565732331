//! Linearizability of each key (Herlihy and Wing 1990).
use std::collections::BTreeMap;

use base::linearizability::SequentialSpec;
use base::linearizability::{self as search, Response, STEPS, STEPS_PER_CALL, Verdict};
use kernel::property::{CheckResult, Violation};
use kernel::summary::summary;
use kernel::time::LocalTime;

use super::history::{Call, History};
use crate::maelstrom::outcome::PRECONDITION_FAILED;
use crate::maelstrom::{Operation, Outcome, Reply};

/// Maximum memory of one search, in bytes.
const MEMORY_MAX: u64 = 256 << 20;

/// The sequential specification of one key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Store;

impl SequentialSpec for Store {
    type Request = Operation;
    type Reply = Outcome;
    type State = Option<i64>;

    fn apply(state: &mut Self::State, request: &Operation, _: LocalTime) -> Outcome {
        match *request {
            Operation::Cas(_, from, _) if *state != Some(from) => {
                Outcome::Failed(PRECONDITION_FAILED)
            }
            Operation::Put(_, to) | Operation::Cas(_, _, to) => {
                *state = Some(to);
                Outcome::Ok(Reply::Done)
            }
            _ => Outcome::Ok(Reply::Values(vec![*state])),
        }
    }

    fn is_read_only(request: &Operation) -> bool {
        matches!(request, Operation::Get(_))
    }
}

pub fn registers(history: &History) -> Result<CheckResult, Violation> {
    let mut by_key: BTreeMap<u64, Vec<&Call>> = BTreeMap::new();
    for call in &history.calls {
        if let Operation::Get(key) | Operation::Put(key, _) | Operation::Cas(key, ..) =
            call.operation
        {
            by_key.entry(key).or_default().push(call);
        }
    }
    let mut violations = Vec::new();
    let mut is_complete = true;
    let mut count = 0;
    for calls in by_key.into_values() {
        let operation = |call: &&Call| search::Operation::<Store> {
            request: call.operation.clone(),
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
                let call = calls[illegal.index];
                let quote = |outcome: &Outcome| format!("\"{}\"", summary(outcome));
                let legal: Vec<String> = illegal.legal_replies.iter().take(3).map(quote).collect();
                let actual = call.outcome().map(quote).unwrap_or_default();
                let problem = if legal.is_empty() {
                    format!("returned {actual}, which no order of the operations allows")
                } else {
                    format!(
                        "returned {actual}, but the earlier responses allow only {}",
                        legal.join(" or ")
                    )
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
    match violations.into_iter().min_by_key(|violation| violation.since.event) {
        Some(violation) => Err(violation),
        None if is_complete => Ok(CheckResult::held(count, "operation")),
        None => Ok(CheckResult::Pending(
            "too many operations overlap or timed out; use fewer clients".to_owned(),
        )),
    }
}
