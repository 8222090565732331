//! Shows that `observe_update_v1` reports an empty update for an edit that arrives out of order.
//!
//! See `findings/empty-update-event.md`. This program uses only yrs.

use std::sync::{Arc, Mutex};

use yrs::updates::decoder::Decode;
use yrs::{Doc, GetString, Text, Transact, Update};

fn main() {
    println!("control, in order:");
    let (live, replayed) = replay_events(false);
    assert_eq!(live, replayed, "the control failed");

    println!("with a delayed update:");
    let (live, replayed) = replay_events(true);
    assert_eq!(live, replayed, "the update events lack edits");
}

/// Returns the text of a document, and the text that results from replaying its update events.
fn replay_events(is_first_delayed: bool) -> (String, String) {
    let alice = Doc::with_client_id(1);
    let bob = Doc::with_client_id(2);
    let log = Arc::new(Mutex::new(Vec::new()));
    let writer = Arc::clone(&log);
    bob.observe_update_v1("log", move |_, event| {
        writer.lock().unwrap().push(event.update.clone());
    })
    .unwrap();

    apply(&alice, &insert(&bob, 0, "-"));
    let first = insert(&alice, 0, "a");
    let second = insert(&alice, 2, "b");
    if !is_first_delayed {
        apply(&bob, &first);
    }
    apply(&bob, &second);
    insert(&bob, content(&bob).len() as u32, "BOB");

    let restarted = Doc::with_client_id(3);
    for bytes in log.lock().unwrap().iter() {
        println!("  event {bytes:?}");
        apply(&restarted, bytes);
    }
    let live = content(&bob);
    let replayed = content(&restarted);
    println!("  live {live:?}, replayed {replayed:?}");
    (live, replayed)
}

fn insert(doc: &Doc, index: u32, chunk: &str) -> Vec<u8> {
    let text = doc.get_or_insert_text("text");
    let mut txn = doc.transact_mut();
    text.insert(&mut txn, index, chunk);
    txn.encode_update_v1()
}

fn apply(doc: &Doc, bytes: &[u8]) {
    let update = Update::decode_v1(bytes).unwrap();
    doc.transact_mut().apply_update(update).unwrap();
}

fn content(doc: &Doc) -> String {
    doc.get_or_insert_text("text").get_string(&doc.transact())
}
