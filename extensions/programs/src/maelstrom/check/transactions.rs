//! The isolation levels of the transactional workloads.

use base::transactions::{self, Access, Datatype, Isolation, Outcome, Transaction, Verdict};
use kernel::property::{CheckResult, Violation};

use super::history::{Call, History};
use crate::maelstrom::{Operation, Reply};

/// Converts an operation, if it is a transaction.
pub fn transaction(call: &Call) -> Option<Transaction> {
    let Operation::Txn(steps) = &call.operation else {
        return None;
    };
    let committed = Outcome::Committed(call.end().event);
    let (results, outcome) = match call.reply() {
        Some(Reply::Lists(lists)) => (lists.clone(), committed),
        Some(Reply::Values(values)) => {
            (values.iter().copied().map(Vec::from_iter).collect(), committed)
        }
        _ if call.has_failed() => (Vec::new(), Outcome::Aborted),
        _ => (Vec::new(), Outcome::Unknown),
    };
    let mut results = results.into_iter();
    let steps = steps.iter().map(|it| {
        (
            it.key,
            it.write
                .map_or_else(|| Access::Read(results.next().unwrap_or_default()), Access::Write),
        )
    });
    Some(Transaction { steps: steps.collect(), invoked_at: call.invoked.event, outcome })
}

pub fn datatype(history: &History) -> Datatype {
    if history.calls.iter().any(|it| matches!(it.reply(), Some(Reply::Lists(_)))) {
        Datatype::List
    } else {
        Datatype::Register
    }
}

pub fn check(history: &History, level: Isolation) -> Result<CheckResult, Violation> {
    let (calls, all): (Vec<_>, Vec<_>) =
        history.calls.iter().filter_map(|it| Some((it, transaction(it)?))).unzip();
    let committed = calls.iter().filter(|it| it.reply().is_some()).count();
    let held = CheckResult::held(committed as u64, "transaction");
    let anomaly = match transactions::check(&all, datatype(history), level) {
        Verdict::Invalid(anomaly) => anomaly,
        Verdict::DuplicateWrite(index) => {
            return Ok(CheckResult::Pending(format!(
                "{} repeats an earlier write of the workload",
                calls[index]
            )));
        }
        Verdict::Undecided => return Ok(CheckResult::Pending(Verdict::UNDECIDED.to_owned())),
        Verdict::Valid => return Ok(held),
    };
    let mut members = Vec::from_iter(anomaly.transactions.iter().map(|it| calls[*it]));
    let mut message = anomaly.describe(&|key| key.to_string());
    for (call, number) in members.iter().zip(1..) {
        message += &format!(
            "; T{number} is {call} ({})",
            call.outcome().map_or("pending".to_owned(), ToString::to_string)
        );
    }
    members.sort_by_key(|it| std::cmp::Reverse(it.end().event));
    let violation = members
        .get(1)
        .map_or_else(|| members[0].violation(""), |other| members[0].conflict(other, ""));
    Err(Violation { message, ..violation.with_kind(anomaly.name) })
}
