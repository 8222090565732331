//! Reads Jepsen's transactional histories, whose values are lists such as
//! `[[:append 1 7] [:r 2 [3 4]]]`.

use std::collections::BTreeMap;

use base::transactions::{Access, Datatype, Isolation, Outcome, Transaction, Verdict, check};
use serde_json::Value;

use super::models::canonical_string;
use super::operations::{CompletionType, Event, error, ranked_events, reject_lossy};
use super::{HistoryError, edn};

/// The result of checking a history of transactions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionReport {
    /// Number of committed transactions.
    pub committed: usize,
    /// The verdict, which is never [`Verdict::DuplicateWrite`].
    pub verdict: Verdict,
    /// The description of the anomaly, followed by one line for each of its transactions.
    pub explanation: Vec<String>,
}

/// Checks the isolation level of a history. Returns `None` if its operations are not transactions.
///
/// # Errors
/// Returns an error for the first malformed or ambiguous event.
pub fn check_transactions(
    text: &str,
    level: Isolation,
) -> Result<Option<TransactionReport>, HistoryError> {
    let events = edn::parse_events(text)?;
    let (events, ranks) = ranked_events(&events)?;
    if !events.iter().any(|it| {
        it.fields["f"] == "txn" || it.fields["f"].is_null() && it.fields["value"][0][0].is_string()
    }) {
        return Ok(None);
    }
    let mut parser = StepParser::default();
    let mut history = Vec::<Transaction>::new();
    let mut sources = Vec::new();
    let mut pending = BTreeMap::new();
    for (event @ Event { line, process, .. }, rank) in events.iter().zip(ranks) {
        match (event.completion_type, pending.remove(process)) {
            (None, None) => {
                pending.insert(process, history.len());
                history.push(Transaction {
                    steps: parser.steps(event)?,
                    invoked_at: rank,
                    outcome: Outcome::Unknown,
                });
                sources.push(event);
            }
            (None, Some(_)) => {
                return Err(error(
                    *line,
                    format!(
                        "process {process} already has a pending operation; complete that with \
                         `info`"
                    ),
                ));
            }
            (Some(CompletionType::Unknown), _) => (),
            (Some(_), None) => {
                return Err(error(*line, format!("process {process} has no pending operation")));
            }
            (Some(CompletionType::Failed), Some(index)) => {
                history[index].outcome = Outcome::Aborted
            }
            (Some(CompletionType::Ok), Some(index)) => {
                let steps = parser.steps(event)?;
                let request = |(key, access): &(u64, Access)| {
                    (*key, matches!(access, Access::Write(_)).then(|| access.clone()))
                };
                if !steps.iter().map(request).eq(history[index].steps.iter().map(request)) {
                    return Err(error(
                        *line,
                        format!(
                            "the steps differ from the invocation on line {}",
                            sources[index].line
                        ),
                    ));
                }
                history[index].steps = steps;
                history[index].outcome = Outcome::Committed(rank);
                sources[index] = event;
            }
        }
    }
    let verdict = check(&history, parser.datatype.unwrap_or(Datatype::List), level);
    let mut explanation = Vec::new();
    match &verdict {
        Verdict::DuplicateWrite(index) => {
            return Err(error(
                sources[*index].line,
                "this transaction repeats an earlier write; the values of each key must be unique",
            ));
        }
        Verdict::Invalid(anomaly) => {
            explanation.push(anomaly.describe(&|key| {
                parser
                    .keys
                    .iter()
                    .filter(|(_, (id, _))| *id == key)
                    .map(|(name, _)| name.as_str())
                    .collect()
            }));
            let events = anomaly.transactions.iter().map(|it| sources[*it]).zip(1..);
            explanation.extend(events.map(|(it, number)| {
                format!(
                    "T{number}  line {}  process {}  {}",
                    it.line, it.process, it.fields["value"]
                )
            }));
        }
        Verdict::Valid | Verdict::Undecided => (),
    }
    Ok(Some(TransactionReport {
        committed: history.iter().filter(|it| matches!(it.outcome, Outcome::Committed(_))).count(),
        verdict,
        explanation,
    }))
}

/// The number and the first spelling of each distinct key or value.
type Ids<'h> = BTreeMap<String, (u64, &'h Value)>;

#[derive(Default)]
struct StepParser<'h> {
    keys: Ids<'h>,
    values: Ids<'h>,
    datatype: Option<Datatype>,
}

fn intern<'h>(ids: &mut Ids<'h>, line: usize, value: &'h Value) -> Result<u64, HistoryError> {
    reject_lossy(line, value)?;
    let next = ids.len() as u64;
    match *ids.entry(canonical_string(value)).or_insert((next, value)) {
        (id, first) if first == value => Ok(id),
        (_, first) => Err(error(
            line,
            format!("{value} and {first} may or may not be the same; write them in the same way"),
        )),
    }
}

impl<'h> StepParser<'h> {
    fn steps(
        &mut self,
        &Event { line, fields, .. }: &Event<'h>,
    ) -> Result<Vec<(u64, Access)>, HistoryError> {
        let malformed = || {
            error(
                line,
                "expected a list of steps, each `[:r KEY RESULT]`, `[:w KEY VALUE]` or `[:append \
                 KEY VALUE]`",
            )
        };
        let parse = |step: &'h Value| {
            let Some([Value::String(function), key, value]) = step.as_array().map(Vec::as_slice)
            else {
                return Err(malformed());
            };
            let mut id = |value| intern(&mut self.values, line, value).map(u64::cast_signed);
            let (access, datatype) = match (function.as_str(), value) {
                ("r", Value::Null) => (Access::Read(Vec::new()), None),
                ("r", Value::Array(list)) => (
                    Access::Read(list.iter().map(id).collect::<Result<_, _>>()?),
                    Some(Datatype::List),
                ),
                ("r", _) => (Access::Read(vec![id(value)?]), Some(Datatype::Register)),
                ("w", _) if !value.is_null() => {
                    (Access::Write(id(value)?), Some(Datatype::Register))
                }
                ("append", _) => (Access::Write(id(value)?), Some(Datatype::List)),
                _ => return Err(malformed()),
            };
            if datatype.is_some_and(|it| *self.datatype.get_or_insert(it) != it) {
                return Err(error(line, "the history mixes lists and registers"));
            }
            Ok((intern(&mut self.keys, line, key)?, access))
        };
        fields["value"].as_array().ok_or_else(malformed)?.iter().map(parse).collect()
    }
}
