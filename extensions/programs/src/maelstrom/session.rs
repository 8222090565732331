//! Encodes the operations of one node as requests, and validates the responses.

use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use super::outcome::{DEFINITE_ERRORS, KEY_DOES_NOT_EXIST};
use super::{Completion, MicroOp, Operation, Outcome, Reply, Request, Workload};

/// The operations of one incarnation of a node.
pub struct Session {
    workload: Workload,
    /// The message ID of the first request.
    first_id: u64,
    request_count: usize,
    /// The operations that have not completed, by message ID.
    pending: BTreeMap<u64, PendingOperation>,
    /// The next offset to poll in each log.
    positions: BTreeMap<u64, i64>,
    /// The highest offset that has been polled in each log since the last commit.
    polled: BTreeMap<u64, i64>,
}

struct PendingOperation {
    body: Value,
    /// The result if no response arrives.
    completion: Completion,
}

impl Session {
    pub fn new(workload: Workload, first_id: u64) -> Session {
        Session {
            workload,
            first_id,
            request_count: 0,
            pending: BTreeMap::new(),
            positions: BTreeMap::new(),
            polled: BTreeMap::new(),
        }
    }

    /// Returns the message ID and the body of a request.
    pub fn start(&mut self, request: Request) -> (u64, Value) {
        let index = self.request_count;
        self.request_count += 1;
        let id = self.first_id + index as u64;
        let mut body = self.encode(&request);
        body["msg_id"] = id.into();
        let completion =
            Completion { index, outcome: Outcome::TimedOut, operation: request.operation };
        self.pending.insert(id, PendingOperation { body: body.clone(), completion });
        (id, body)
    }

    pub fn time_out(&mut self, id: u64) -> Option<Completion> {
        Some(self.pending.remove(&id)?.completion)
    }

    /// Handles the body of a response. Returns `None` if the request is not pending.
    pub fn complete(&mut self, id: u64, response: &str) -> Option<Completion> {
        let PendingOperation { body, completion } = self.pending.remove(&id)?;
        let outcome = decode(self.workload, &completion.operation, &body, response);
        let outcome =
            outcome.unwrap_or_else(|reason| Outcome::Invalid(format!("{reason} in {response}")));
        self.update_positions(&outcome);
        Some(Completion { outcome, ..completion })
    }

    /// Returns the body of a request, without its `msg_id`.
    fn encode(&mut self, request: &Request) -> Value {
        let workload = self.workload;
        match request.operation {
            Operation::Echo(number) => {
                json!({"type": "echo", "echo": format!("Please echo {number}")})
            }
            Operation::Generate => json!({"type": "generate"}),
            Operation::Broadcast(element) if workload == Workload::GSet => {
                json!({"type": "add", "element": element})
            }
            Operation::Broadcast(message) => json!({"type": "broadcast", "message": message}),
            Operation::Add(delta) => json!({"type": "add", "delta": delta}),
            Operation::Read => json!({"type": "read"}),
            Operation::Send(key, message) => {
                json!({"type": "send", "key": key.to_string(), "msg": message})
            }
            Operation::Poll(first, keys) => {
                let positions = request.attempt.as_ref().map_or(&self.positions, |it| &it.offsets);
                let position = |key| (key, positions.get(&key).copied().unwrap_or(0));
                json!({"type": "poll", "offsets": (first..first + keys).map(position).collect::<BTreeMap<_, _>>()})
            }
            Operation::CommitOffsets => {
                json!({"type": "commit_offsets", "offsets": std::mem::take(&mut self.polled)})
            }
            Operation::ListCommittedOffsets(first, keys) => {
                let keys: Vec<String> = (first..first + keys).map(|key| key.to_string()).collect();
                json!({"type": "list_committed_offsets", "keys": keys})
            }
            Operation::Get(key) => json!({"type": "read", "key": key}),
            Operation::Put(key, value) => json!({"type": "write", "key": key, "value": value}),
            Operation::Cas(key, from, to) => {
                json!({"type": "cas", "key": key, "from": from, "to": to})
            }
            Operation::Txn(ref steps) => {
                let write = if workload == Workload::TxnListAppend { "append" } else { "w" };
                let encode = |step: &MicroOp| {
                    json!([step.write.map_or("r", |_| write), step.key, step.write])
                };
                json!({"type": "txn", "txn": steps.iter().map(encode).collect::<Value>()})
            }
        }
    }

    fn update_positions(&mut self, outcome: &Outcome) {
        match outcome {
            Outcome::Ok(Reply::Records(logs)) => {
                for (key, (_, records)) in logs {
                    if let Some((offset, _)) = records.last() {
                        self.positions.insert(*key, offset.saturating_add(1));
                        let polled = self.polled.entry(*key).or_insert(*offset);
                        *polled = (*polled).max(*offset);
                    }
                }
            }
            // Some programs report a missing offset as -1.
            Outcome::Ok(Reply::Offsets(offsets)) => {
                self.positions =
                    offsets.iter().map(|(key, offset)| (*key, (*offset).max(0))).collect();
            }
            _ => (),
        }
    }
}

/// Parses a required field.
fn field<T: DeserializeOwned>(body: &Value, name: &str) -> Result<T, String> {
    let value = body.get(name).ok_or_else(|| format!("missing field `{name}`"))?;
    T::deserialize(value).map_err(|error| format!("field `{name}`: {error}"))
}

/// Parses a required list. Go encodes an empty one as `null`, which Maelstrom accepts for lists but
/// not for maps.
fn collection<T: DeserializeOwned + Default>(body: &Value, name: &str) -> Result<T, String> {
    field::<Option<T>>(body, name).map(Option::unwrap_or_default)
}

/// Checks that a successful response has no fields other than the header and `data`, as in
/// Maelstrom's schemas.
pub fn check_fields(response: &Value, data: Option<&str>) -> Result<(), String> {
    response.as_object().into_iter().flatten().try_for_each(|(name, value)| match name.as_str() {
        "msg_id" if !value.is_i64() && !value.is_u64() => {
            Err("expected `msg_id` to be an integer".to_owned())
        }
        "type" | "msg_id" | "in_reply_to" => Ok(()),
        name if data == Some(name) => Ok(()),
        name => Err(format!("unexpected field `{name}`")),
    })
}

/// Validates the response to `request`. Returns the reason if it is invalid.
fn decode(
    workload: Workload,
    operation: &Operation,
    request: &Value,
    body: &str,
) -> Result<Outcome, String> {
    let response = &serde_json::from_str(body).map_err(|error| error.to_string())?;
    let kind: String = field(response, "type")?;
    if kind == "error" {
        // Maelstrom's Go library omits the code of a timeout, which is 0.
        let code = if response["code"].is_null() { 0 } else { field(response, "code")? };
        return Ok(match code {
            KEY_DOES_NOT_EXIST if matches!(operation, Operation::Get(_)) => {
                Outcome::Ok(Reply::Values(vec![None]))
            }
            code if DEFINITE_ERRORS.contains(&code) => Outcome::Failed(code),
            code => Outcome::Indefinite(code),
        });
    }
    let expected = format!("{}_ok", field::<String>(request, "type")?);
    if kind != expected {
        return Err(format!("expected the type `{expected}`"));
    }
    check_fields(
        response,
        match operation {
            Operation::Echo(_) => Some("echo"),
            Operation::Generate => Some("id"),
            Operation::Read if workload == Workload::Broadcast => Some("messages"),
            Operation::Read | Operation::Get(_) => Some("value"),
            Operation::Send(..) => Some("offset"),
            Operation::Poll(..) => Some("msgs"),
            Operation::ListCommittedOffsets(..) => Some("offsets"),
            Operation::Txn(_) => Some("txn"),
            _ => None,
        },
    )?;
    let elements = |name| {
        let mut elements: Vec<i64> = collection(response, name)?;
        elements.sort();
        Ok::<_, String>(Reply::Elements(elements))
    };
    Ok(Outcome::Ok(match operation {
        Operation::Echo(_) if response["echo"] != request["echo"] => {
            return Err(format!("expected `echo` to be {}", request["echo"]));
        }
        Operation::Generate => Reply::Id(canonical_id(&field(response, "id")?, body)),
        Operation::Read if workload == Workload::Broadcast => elements("messages")?,
        Operation::Read if workload == Workload::GSet => elements("value")?,
        Operation::Read => Reply::Number(field(response, "value")?),
        Operation::Send(..) => Reply::Number(field(response, "offset")?),
        Operation::Poll(..) => {
            let requested: BTreeMap<u64, i64> = field(request, "offsets")?;
            let mut logs: BTreeMap<u64, Option<Vec<(i64, i64)>>> = field(response, "msgs")?;
            if let Some(key) = logs.keys().find(|it| !requested.contains_key(it)) {
                return Err(format!("key {key} was not requested"));
            }
            Reply::Records(
                requested
                    .into_iter()
                    .map(|(key, start)| {
                        (key, (start, logs.remove(&key).flatten().unwrap_or_default()))
                    })
                    .collect(),
            )
        }
        Operation::ListCommittedOffsets(..) => Reply::Offsets(field(response, "offsets")?),
        Operation::Get(_) => Reply::Values(vec![field(response, "value")?]),
        Operation::Txn(_) => {
            decode_transaction(workload, field(request, "txn")?, field(response, "txn")?)?
        }
        _ => Reply::Done,
    }))
}

/// Returns the text by which an ID is compared. Parsing rounds an integer above 2⁶⁴, so such an ID
/// keeps its own text.
fn canonical_id(id: &Value, body: &str) -> String {
    fn has_float(value: &Value) -> bool {
        match value {
            Value::Array(items) => items.iter().any(has_float),
            Value::Object(fields) => fields.values().any(has_float),
            _ => value.is_f64(),
        }
    }
    let fields: BTreeMap<String, &RawValue> = serde_json::from_str(body).unwrap_or_default();
    let original = if has_float(id) { fields.get("id") } else { None };
    original.map_or_else(|| id.to_string(), ToString::to_string)
}

type JsonStep = (String, u64, Value);

fn decode_transaction(
    workload: Workload,
    requested: Vec<JsonStep>,
    completed: Vec<JsonStep>,
) -> Result<Reply, String> {
    let is_same =
        |(a, b): (&JsonStep, &JsonStep)| (&a.0, a.1) == (&b.0, b.1) && (a.0 == "r" || a.2 == b.2);
    if requested.len() != completed.len() || !requested.iter().zip(&completed).all(is_same) {
        return Err("expected `txn` to repeat the requested steps".to_owned());
    }
    let reads = completed.into_iter().filter(|step| step.0 == "r");
    let reads = json!({"txn": reads.map(|step| step.2).collect::<Value>()});
    Ok(match workload {
        Workload::TxnListAppend => {
            let lists: Vec<Option<Vec<i64>>> = field(&reads, "txn")?;
            Reply::Lists(lists.into_iter().map(Option::unwrap_or_default).collect())
        }
        _ => Reply::Values(field(&reads, "txn")?),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_are_definite_only_if_documented() {
        let outcome = |operation: Operation, code: u64| {
            let response = json!({"type": "error", "code": code});
            decode(Workload::LinKv, &operation, &json!({}), &response.to_string())
                .unwrap()
                .to_string()
        };
        assert_eq!(outcome(Operation::Put(0, 1), 11), "error 11");
        assert_eq!(outcome(Operation::Put(0, 1), 13), "error 13 (indefinite)");
        assert_eq!(outcome(Operation::Put(0, 1), 1_000), "error 1000 (indefinite)");
        assert_eq!(outcome(Operation::Get(0), 20), "ok null");
    }

    #[test]
    fn large_ids_are_not_rounded() {
        let id = |id: u128| {
            let response = format!(r#"{{"type": "generate_ok", "id": {id}}}"#);
            decode(
                Workload::UniqueIds,
                &Operation::Generate,
                &json!({"type": "generate"}),
                &response,
            )
            .unwrap()
        };
        assert_ne!(id(1 << 70), id((1 << 70) + 1));
    }

    /// The transaction is the example in Maelstrom's `workloads.md`.
    #[test]
    fn transaction_response_must_match_request() {
        let request =
            json!({"type": "txn", "txn": [["r", 1, null], ["append", 1, 6], ["append", 2, 9]]});
        let outcome = |txn: Value| {
            let response = json!({"type": "txn_ok", "txn": txn});
            decode(
                Workload::TxnListAppend,
                &Operation::Txn(vec![]),
                &request,
                &response.to_string(),
            )
        };
        let valid = outcome(json!([["r", 1, [8]], ["append", 1, 6], ["append", 2, 9]]));
        assert_eq!(valid, Ok(Outcome::Ok(Reply::Lists(vec![vec![8]]))));
        assert!(outcome(json!([["r", 1, [8]], ["append", 1, 7], ["append", 2, 9]])).is_err());
        assert!(outcome(json!([["r", 1, 8], ["append", 1, 6], ["append", 2, 9]])).is_err());
        assert!(outcome(json!([["r", 1, [8]]])).is_err());
    }
}
