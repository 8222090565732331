//! The services `lin-kv`, `seq-kv`, `lww-kv` and `lin-tso`.

use std::collections::BTreeMap;
use std::time::Duration;

use kernel::id::NodeId;
use serde_json::{Value, json};

use super::outcome::{KEY_DOES_NOT_EXIST, PRECONDITION_FAILED};
use crate::message::Message;

/// The error `not-supported`.
const NOT_SUPPORTED: u64 = 10;
/// The error `malformed-request`.
const MALFORMED_REQUEST: u64 = 12;
/// Maximum number of writes by which a client of `seq-kv` lags behind.
const STALENESS_MAX: u64 = 32;
/// The number of replicas of `lww-kv`.
const REPLICAS: u32 = 5;
/// The interval at which the replicas of `lww-kv` exchange their values.
const GOSSIP_INTERVAL: Duration = Duration::from_millis(100);
/// The offset between the clocks of two consecutive replicas of `lww-kv`.
const CLOCK_OFFSET: Duration = Duration::from_millis(1);

/// A function that returns a random integer below its argument.
type Pick<'a> = dyn FnMut(u32) -> u32 + 'a;

/// The state of all services. Keys are JSON texts.
#[derive(Default)]
pub struct Services {
    linearizable: BTreeMap<String, Value>,
    sequential: SequentialStore,
    last_write_wins: LastWriteWinsStore,
    timestamp: u64,
}

impl Services {
    /// Returns the response to a request, or `None` if the message is itself a response.
    pub fn respond(
        &mut self,
        client: NodeId,
        message: &Message,
        now: Duration,
        pick: &mut Pick<'_>,
    ) -> Option<Message> {
        let request: Value = serde_json::from_str(&message.body).ok()?;
        let key = request["key"].to_string();
        let mut response = match message.dest.as_str() {
            "lin-kv" => {
                let (response, written) = execute(&request, self.linearizable.get(&key));
                self.linearizable.extend(written.map(|value| (key, value)));
                response
            }
            "seq-kv" => self.sequential.execute(client, key, &request, pick),
            "lww-kv" => self.last_write_wins.execute(key, &request, now, pick),
            _ if request["type"] == "ts" => {
                self.timestamp += 1;
                json!({"type": "ts_ok", "ts": self.timestamp})
            }
            _ => error(NOT_SUPPORTED, "expected the type `ts`"),
        };
        if response["code"] == NOT_SUPPORTED && !request["in_reply_to"].is_null() {
            return None;
        }
        if let Some(id) = request.get("msg_id") {
            response["in_reply_to"] = id.clone();
        }
        Some(Message {
            src: message.dest.clone(),
            dest: message.src.clone(),
            body: response.to_string(),
        })
    }
}

fn error(code: u64, text: &str) -> Value {
    json!({"type": "error", "code": code, "text": text})
}

/// Executes a request on the current value of its key. Returns the response and the value to write,
/// if any.
fn execute(request: &Value, current: Option<&Value>) -> (Value, Option<Value>) {
    let creates = request["create_if_not_exists"] == true;
    let response = match (request["type"].as_str(), current) {
        (Some("read" | "write" | "cas"), _) if request.get("key").is_none() => {
            error(MALFORMED_REQUEST, "missing `key`")
        }
        (Some("read"), Some(value)) => json!({"type": "read_ok", "value": value}),
        (Some("write"), _) => return (json!({"type": "write_ok"}), Some(request["value"].clone())),
        (Some("cas"), current) if current.map_or(creates, |value| *value == request["from"]) => {
            return (json!({"type": "cas_ok"}), Some(request["to"].clone()));
        }
        (Some("cas"), Some(value)) => {
            error(PRECONDITION_FAILED, &format!("current value {value} is not {}", request["from"]))
        }
        (Some("read" | "cas"), None) => error(KEY_DOES_NOT_EXIST, "key does not exist"),
        _ => error(NOT_SUPPORTED, "expected the type `read`, `write` or `cas`"),
    };
    (response, None)
}

/// A sequentially consistent store (Lamport 1979). Each client moves forward through the history of
/// the whole store at its own pace. A request that changes no value can take effect in the past.
#[derive(Default)]
struct SequentialStore {
    /// The number of changes so far.
    version: u64,
    /// The values of each key, with the versions that introduced them.
    values: BTreeMap<String, Vec<(u64, Value)>>,
    /// The latest version that each client has observed.
    observed: BTreeMap<NodeId, u64>,
}

impl SequentialStore {
    fn execute(
        &mut self,
        client: NodeId,
        key: String,
        request: &Value,
        pick: &mut Pick<'_>,
    ) -> Value {
        let observed = self.observed.entry(client).or_default();
        let lag_max = (self.version - *observed).min(STALENESS_MAX);
        *observed = self.version - u64::from(pick(u32::try_from(lag_max).unwrap_or(0) + 1));
        let history = self.values.entry(key).or_default();
        let visible = &history[..history.partition_point(|(version, _)| version <= observed)];
        let past = visible.last().map(|(_, value)| value);
        let (response, written) = execute(request, past);
        if written.is_none() || written.as_ref() == past {
            return response;
        }
        let (response, written) = execute(request, history.last().map(|(_, value)| value));
        if let Some(value) = written {
            self.version += 1;
            history.push((self.version, value));
        }
        *observed = self.version;
        response
    }
}

/// Replicas that serve requests independently, and periodically keep the value with the highest
/// timestamp.
#[derive(Default)]
struct LastWriteWinsStore {
    /// The values that all replicas have, with their timestamps.
    merged: BTreeMap<String, (Duration, Value)>,
    /// The values that a replica has written since the last exchange.
    recent: BTreeMap<(String, u32), (Duration, Value)>,
    next_gossip: Duration,
}

impl LastWriteWinsStore {
    fn execute(
        &mut self,
        key: String,
        request: &Value,
        now: Duration,
        pick: &mut Pick<'_>,
    ) -> Value {
        if now >= self.next_gossip {
            self.next_gossip = now + GOSSIP_INTERVAL;
            for ((key, _), write) in std::mem::take(&mut self.recent) {
                if self.merged.get(&key).is_none_or(|current| current.0 <= write.0) {
                    self.merged.insert(key, write);
                }
            }
        }
        let slot = (key, pick(REPLICAS));
        let current = self.recent.get(&slot).or(self.merged.get(&slot.0));
        let (response, written) = execute(request, current.map(|(_, value)| value));
        let timestamp = now + CLOCK_OFFSET * slot.1;
        self.recent.extend(written.map(|value| (slot, (timestamp, value))));
        response
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends a request at `millis`. Every random choice is `choice`, or the highest option below
    /// it.
    fn call(
        services: &mut Services,
        (service, client): (&str, u32),
        (millis, choice): (u64, u32),
        body: Value,
    ) -> Value {
        let message = Message {
            src: NodeId(client).to_string(),
            dest: service.to_owned(),
            body: body.to_string(),
        };
        let mut pick = |count: u32| choice.min(count - 1);
        let response =
            services.respond(NodeId(client), &message, Duration::from_millis(millis), &mut pick);
        serde_json::from_str(&response.unwrap().body).unwrap()
    }

    fn write(key: &str, value: u64) -> Value {
        json!({"type": "write", "key": key, "value": value})
    }

    fn read() -> Value {
        json!({"type": "read", "key": "x"})
    }

    #[test]
    fn lin_kv_implements_compare_and_set() {
        let services = &mut Services::default();
        let mut cas = |from, to, create| {
            let body = json!({
                "type": "cas",
                "key": "x",
                "from": from,
                "to": to,
                "create_if_not_exists": create,
            });
            call(services, ("lin-kv", 0), (0, 0), body)["code"].as_u64()
        };
        assert_eq!(
            [cas(0, 1, false), cas(0, 1, true), cas(0, 2, true), cas(1, 2, false)],
            [Some(20), None, Some(22), None]
        );
        assert_eq!(call(services, ("lin-kv", 1), (0, 9), read())["value"], 2);
    }

    #[test]
    fn seq_kv_is_stale_until_the_client_writes() {
        let services = &mut Services::default();
        let mut call = |client, lag, body| call(services, ("seq-kv", client), (0, lag), body);
        call(0, 0, write("x", 1));
        call(0, 0, write("x", 2));
        assert_eq!(call(1, 1, read())["value"], 1);
        assert_eq!(call(1, 9, read())["value"], 1, "a client never moves backward");
        call(1, 9, write("y", 1));
        assert_eq!(call(1, 9, read())["value"], 2);
    }

    /// The history is the example in Maelstrom's `services.md`.
    #[test]
    fn seq_kv_can_order_a_write_in_the_past() {
        let services = &mut Services::default();
        let mut call = |client, lag, body| call(services, ("seq-kv", client), (0, lag), body);
        call(1, 0, write("x", 1));
        assert_eq!(
            call(2, 0, json!({"type": "cas", "key": "x", "from": 1, "to": 2}))["type"],
            "cas_ok"
        );
        call(1, 1, write("x", 1));
        assert_eq!(call(2, 0, read())["value"], 2);
    }

    #[test]
    fn lww_kv_loses_the_later_write_of_a_slower_clock() {
        let services = &mut Services::default();
        let mut call =
            |millis, replica, body| call(services, ("lww-kv", 0), (millis, replica), body);
        call(0, 4, write("x", 1));
        assert_eq!(call(1, 0, read())["code"], 20);
        call(2, 0, write("x", 2));
        assert_eq!(call(3, 0, read())["value"], 2);
        assert_eq!(call(200, 0, read())["value"], 1);
    }
}
