//! Shows that a document loses visible edits in a round trip through `encode_state_as_update_v1`.
//!
//! See `findings/snapshot-hides-edits.md`. This program uses only yrs.

use yrs::updates::decoder::Decode;
use yrs::{Doc, GetString, ReadTxn, StateVector, Text, Transact, Update};

fn main() {
    println!("control, without a pending update:");
    let (saved, loaded) = round_trip(false);
    assert_eq!(saved, loaded, "the control failed");

    println!("with a pending update:");
    let (saved, loaded) = round_trip(true);
    assert_eq!(saved, loaded, "the loaded document lacks edits");
}

/// Returns the text of a document before it is saved and after it is loaded.
fn round_trip(has_pending_update: bool) -> (String, String) {
    let alice = Doc::with_client_id(1);
    let bob = Doc::with_client_id(2);
    apply(&alice, &insert(&bob, 0, "-"));
    let _delayed = insert(&alice, 0, "a");
    let depends_on_delayed = insert(&alice, 1, "b");
    let independent = insert(&alice, 3, "c");

    if has_pending_update {
        apply(&bob, &depends_on_delayed);
    }
    apply(&bob, &independent);
    insert(&bob, 2, "BOB");

    let snapshot = bob.transact().encode_state_as_update_v1(&StateVector::default());
    let restarted = Doc::with_client_id(3);
    apply(&restarted, &snapshot);
    let saved = content(&bob);
    let loaded = content(&restarted);
    println!("  saved {saved:?}, loaded {loaded:?}");
    (saved, loaded)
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
