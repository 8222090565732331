//! Hosts yrs, the Rust port of the Yjs CRDT, as a replicated text editor.
//!
//! A node logs each of its edits and then broadcasts it once. Anti-entropy repairs message loss:
//! each node periodically broadcasts its state vector, and its peers respond with a diff.

use stormglass::adapter::{Context, Log, StateMachine};
use stormglass::prelude::*;
use yrs::updates::{decoder::Decode, encoder::Encode};
use yrs::{Doc, GetString, ReadTxn, StateVector, Text as _, TextRef, Transact, TransactionMut};

mod encoding;
pub mod port;
mod settings;

use encoding::Encoding;
use port::{Editor, Indication, Request};
use settings::Bug;
pub use settings::Yrs;

pub struct Node {
    settings: Yrs,
    doc: Doc,
    text: TextRef,
    log: Log<Vec<u8>>,
    /// The number of insertions in this incarnation.
    insertions: u32,
    /// The text that was reported last. A space ends each word.
    content: Option<String>,
}

#[payload]
pub enum Message {
    Edit(Encoding, Vec<u8>),
    StateVector(Vec<u8>),
    Diff(Encoding, Vec<u8>),
}

impl StateMachine for Node {
    type Settings = Yrs;
    type Message = Message;
    type Timer = ();

    fn start(settings: &Yrs, cx: &Context<Self>) -> Node {
        let doc = Doc::with_options(settings.options(cx));
        let text = doc.get_or_insert_text("text");
        let (log, records) = Log::<Vec<u8>>::open(cx.storage(), "log");
        for bytes in records {
            let update = settings.encoding.decode(&bytes).unwrap();
            doc.transact_mut().apply_update(update).unwrap();
        }
        cx.tick_every(SimDuration::from_millis(100));
        Node { settings: settings.clone(), doc, text, log, insertions: 0, content: None }
    }

    fn on_request(&mut self, request: Request, cx: &Context<Self>) {
        let content = self.text.get_string(&self.doc.transact());
        let words: Vec<&str> = content.split_inclusive(' ').collect();
        let count = words.len() as u32;
        let offset = |index: usize| words[..index].concat().len() as u32;
        match request {
            Request::Insert => {
                let word = self.new_word(cx);
                let at = offset(cx.pick("position", count + 1) as usize);
                self.edit(cx, |text, txn| text.insert(txn, at, &word));
                cx.indicate(Indication::Inserted(word.trim_end().into()));
            }
            Request::Delete if count > 0 => {
                let index = cx.pick("position", count) as usize;
                let word = words[index];
                let at = offset(index);
                cx.indicate(Indication::Deleting(word.trim_end().into()));
                self.edit(cx, |text, txn| text.remove_range(txn, at, word.len() as u32));
                cx.indicate(Indication::Deleted(word.trim_end().into()));
            }
            Request::Delete => (),
            Request::Compact => self.compact(cx),
        }
    }

    fn on_tick(&mut self, cx: &Context<Self>) {
        let known = self.doc.transact().state_vector();
        cx.send(Group::Others, Message::StateVector(known.encode_v1()));
    }

    fn on_message(&mut self, from: NodeId, message: Message, cx: &Context<Self>) {
        match message {
            Message::Edit(_, bytes) | Message::Diff(_, bytes) => self.apply(bytes, cx),
            Message::StateVector(bytes) => {
                let known = StateVector::decode_v1(&bytes).unwrap();
                let encoding = self.settings.encoding;
                let txn = self.doc.transact();
                let diff = if self.settings.send_pending {
                    encoding.state(&txn, &known)
                } else {
                    encoding.diff(&txn, &known)
                };
                cx.send(from, Message::Diff(encoding, diff));
            }
        }
    }

    fn poll(&mut self, cx: &Context<Self>) {
        let content = self.text.get_string(&self.doc.transact());
        if self.content.as_ref() != Some(&content) {
            let words = content.split_terminator(' ').map(Text::from);
            cx.indicate(Indication::Content(words.collect()));
            self.content = Some(content);
        }
    }

    /// Describes an update by the clock ranges that it inserts for each client.
    fn describe_message(message: &Message) -> String {
        let (kind, update) = match message {
            Message::StateVector(_) => return "StateVector".to_owned(),
            Message::Edit(encoding, bytes) => ("Edit", encoding.decode(bytes)),
            Message::Diff(encoding, bytes) => ("Diff", encoding.decode(bytes)),
        };
        let mut description = kind.to_owned();
        for (client, ranges) in update.unwrap_or_default().insertions(true).iter() {
            description.extend(ranges.iter().map(|range| format!(" {client}:{range:?}")));
        }
        description
    }

    fn describe_state(&self) -> String {
        let txn = self.doc.transact();
        format!("{}\n{:?}", self.text.get_string(&txn), txn.state_vector())
    }
}

impl Node {
    /// Returns a unique word and a space. Node 1 inserts `b1`, `b2` and, after a restart, `b1'`.
    fn new_word(&mut self, cx: &Context<Self>) -> String {
        self.insertions += 1;
        let author = ('a'..).nth(cx.me().0 as usize).unwrap();
        let restarts = "'".repeat(cx.incarnation() as usize);
        format!("{author}{}{restarts} ", self.insertions)
    }

    /// Makes a local change durable and broadcasts it.
    fn edit(&mut self, cx: &Context<Self>, change: impl FnOnce(&TextRef, &mut TransactionMut)) {
        let encoding = self.settings.encoding;
        let mut txn = self.doc.transact_mut();
        change(&self.text, &mut txn);
        txn.commit();
        let bytes = encoding.changes(&txn);
        if self.settings.bug == Some(Bug::SendsBeforeSync) {
            cx.send(Group::Others, Message::Edit(encoding, bytes.clone()));
        }
        // The sync also covers the received updates that this edit depends on.
        self.log.append(&bytes);
        self.log.sync();
        cx.send(Group::Others, Message::Edit(encoding, bytes));
    }

    /// Applies and logs a received update. If a crash loses the record, anti-entropy restores it.
    fn apply(&mut self, mut bytes: Vec<u8>, cx: &Context<Self>) {
        let encoding = self.settings.encoding;
        let mut txn = self.doc.transact_mut();
        let update = encoding.decode(&bytes).unwrap();
        let known = txn.state_vector();
        let first = update.state_vector_lower();
        if first.iter().any(|(id, clock)| *clock > known.get(id)) {
            cx.mark("gap");
            if self.settings.reject_gaps {
                return;
            }
        }
        txn.apply_update(update).unwrap();
        txn.commit();
        if self.settings.log_changes {
            bytes = encoding.changes(&txn);
        }
        self.log.append(&bytes);
    }

    /// Atomically replaces the log with a log of one update.
    fn compact(&mut self, cx: &Context<Self>) {
        let encoding = self.settings.encoding;
        let storage = cx.storage();
        let snapshot = if self.settings.merge_log {
            encoding.merge(&Log::open(storage, "log").1)
        } else {
            encoding.state(&self.doc.transact(), &StateVector::default())
        };
        // A crash during an earlier compaction may have left this file behind.
        let _ = storage.remove("log.new");
        (self.log, _) = Log::open(storage, "log.new");
        self.log.append(&snapshot);
        self.log.sync();
        storage.rename("log.new", "log").unwrap();
        storage.sync_directory();
        cx.mark("compacted");
    }
}
