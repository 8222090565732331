//! The txn-list-append workload, with the whole database as one value in lin-kv.
//!
//! With `--bug`, a read-only transaction uses the last database that this node saw. The result is
//! serializable, but not strictly serializable.

use std::collections::BTreeMap;
use std::error::Error;
use std::io::stdin;
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex};
use std::thread;

use serde_json::{Value, json};

#[derive(Default)]
struct State {
    next_id: u64,
    pending: BTreeMap<u64, Sender<Value>>,
    /// The latest database that this node saw. Its field `version` counts the updates.
    cached: Value,
}

fn send(src: &Value, dest: &Value, body: Value) {
    println!("{}", json!({"src": src, "dest": dest, "body": body}));
}

fn call_store(state: &Mutex<State>, me: &Value, mut body: Value) -> Value {
    let (sender, response) = channel();
    {
        let mut state = state.lock().unwrap();
        state.next_id += 1;
        let id = state.next_id;
        state.pending.insert(id, sender);
        body["msg_id"] = id.into();
        body["key"] = "database".into();
    }
    send(me, &"lin-kv".into(), body);
    response.recv().unwrap()
}

/// Executes a transaction, and retries it until no other transaction interferes.
fn execute(state: &Mutex<State>, me: &Value, mut steps: Vec<Value>) -> Vec<Value> {
    let is_read_only = steps.iter().all(|step| step[0] == "r");
    loop {
        let old = if is_read_only && std::env::args().any(|it| it == "--bug") {
            state.lock().unwrap().cached.clone()
        } else {
            call_store(state, me, json!({"type": "read"}))["value"].take()
        };
        let mut new = old.clone();
        new["version"] = (old["version"].as_u64().unwrap_or(0) + 1).into();
        for step in &mut steps {
            match (step[0] == "r", &mut new[step[1].to_string()]) {
                (true, list) => step[2] = list.clone(),
                (false, Value::Array(list)) => list.push(step[2].clone()),
                (false, missing) => *missing = json!([step[2]]),
            }
        }
        if is_read_only {
            return steps;
        }
        let update = json!({"type": "cas", "from": old, "to": new, "create_if_not_exists": true});
        if call_store(state, me, update)["type"] == "cas_ok" {
            let cached = &mut state.lock().unwrap().cached;
            if new["version"].as_u64() > cached["version"].as_u64() {
                *cached = new;
            }
            return steps;
        }
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    let state = Arc::new(Mutex::new(State::default()));
    for line in stdin().lines() {
        let message: Value = serde_json::from_str(&line?)?;
        if let Some(id) = message["body"]["in_reply_to"].as_u64() {
            let waiter = state.lock().unwrap().pending.remove(&id);
            waiter.ok_or("unexpected response")?.send(message["body"].clone())?;
            continue;
        }
        let state = Arc::clone(&state);
        thread::spawn(move || {
            let me = &message["dest"];
            let body = &message["body"];
            let mut response = match body["txn"].as_array() {
                Some(steps) => json!({"type": "txn_ok", "txn": execute(&state, me, steps.clone())}),
                None => json!({"type": "init_ok"}),
            };
            response["in_reply_to"] = body["msg_id"].clone();
            send(me, &message["src"], response);
        });
    }
    Ok(())
}
