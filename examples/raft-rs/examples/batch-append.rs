//! Reproduces the loss of a committed entry with `batch_append`, using only raft-rs.
//!
//! The nodes use `MemStorage` and the synchronous `Ready` loop. Messages are only lost, reordered
//! or duplicated. The program executes the same steps with and without `batch_append`, and exits
//! with code 1 if two nodes disagree.

use std::process::ExitCode;

use raft::prelude::*;
use raft::storage::MemStorage;

struct Node {
    raw: RawNode<MemStorage>,
    /// The data of the applied entries, starting at index 1.
    applied: Vec<String>,
}

impl Node {
    fn new(id: u64, batch_append: bool) -> Node {
        let store = MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
        let config = Config { batch_append, ..Config::new(id) };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let raw = RawNode::new(&config, store, &logger).unwrap();
        Node { raw, applied: Vec::new() }
    }

    /// Processes all `Ready` values, and returns the messages to send.
    fn flush(&mut self) -> Vec<Message> {
        let mut messages = Vec::new();
        while self.raw.has_ready() {
            let mut ready = self.raw.ready();
            messages.extend(ready.take_messages());
            let mut committed = ready.take_committed_entries();
            self.raw.store().wl().append(ready.entries()).unwrap();
            if let Some(state) = ready.hs() {
                self.raw.store().wl().set_hardstate(state.clone());
            }
            messages.extend(ready.take_persisted_messages());
            let mut light = self.raw.advance(ready);
            messages.extend(light.take_messages());
            committed.extend(light.take_committed_entries());
            let data = committed.iter().map(|it| String::from_utf8_lossy(&it.data).into());
            self.applied.extend(data);
            self.raw.advance_apply();
        }
        messages
    }

    /// Steps all messages that are addressed to this node, and only then processes the `Ready`
    /// values.
    fn receive(&mut self, messages: impl IntoIterator<Item = Message>) -> Vec<Message> {
        let id = self.raw.raft.id;
        for message in messages.into_iter().filter(|it| it.to == id) {
            self.raw.step(message).unwrap();
        }
        self.flush()
    }

    fn propose(&mut self, data: &str) -> Vec<Message> {
        self.raw.propose(vec![], data.into()).unwrap();
        self.flush()
    }

    fn campaign(&mut self) -> Vec<Message> {
        self.raw.campaign().unwrap();
        self.flush()
    }
}

/// Delivers messages between two nodes until there are none. All messages to the third node are
/// lost.
fn exchange(sender: &mut Node, receiver: &mut Node, mut messages: Vec<Message>) {
    while !messages.is_empty() {
        messages = sender.receive(receiver.receive(messages));
    }
}

/// Returns whether nodes 1 and 2 applied the same entries at all indexes that both have reached.
fn nodes_agree(batch_append: bool) -> bool {
    println!("batch_append: {batch_append}");
    let [mut one, mut two, mut three] = [1, 2, 3].map(|id| Node::new(id, batch_append));

    // Node 1 becomes the leader and commits index 1.
    let requests = one.campaign();
    exchange(&mut one, &mut two, requests);

    // The append for index 3 arrives first, so node 2 rejects it. The rejection is delayed.
    let second = one.propose("a");
    let third = one.propose("b");
    let rejection = two.receive(third.clone());
    // Index 2 and a duplicate of index 3 arrive, but the responses are lost.
    two.receive(second.into_iter().chain(third));

    // The leader steps a heartbeat response and the rejection before it processes the next `Ready`.
    one.raw.ping();
    let heartbeat_response = two.receive(one.flush());
    let appends = one.receive(heartbeat_response.into_iter().chain(rejection));
    for append in appends.iter().filter(|it| it.to == 2) {
        let indexes: Vec<u64> = append.entries.iter().map(|it| it.index).collect();
        println!("  node 1 sends the entries {indexes:?} to follow index {}", append.index);
    }
    let responses = two.receive(appends);
    let last_index = two.raw.raft.raft_log.last_index();
    let acknowledged = responses.iter().map(|it| it.index).max().unwrap();
    println!("  node 2 has {last_index} entries and acknowledges index {acknowledged}");
    one.receive(responses);

    // Node 1 is partitioned from now on, so no other node receives this entry.
    one.propose("lost");
    let requests = two.campaign();
    exchange(&mut two, &mut three, requests);
    let appends = two.propose("c");
    exchange(&mut two, &mut three, appends);

    println!("  node 1 applied {:?}\n  node 2 applied {:?}", one.applied, two.applied);
    one.applied.iter().zip(&two.applied).all(|(a, b)| a == b)
}

fn main() -> ExitCode {
    assert!(nodes_agree(false), "the control failed");
    if nodes_agree(true) {
        return ExitCode::SUCCESS;
    }
    println!("the nodes applied different entries at the same index");
    ExitCode::FAILURE
}
