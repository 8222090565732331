//! Hosts raft-rs, the Raft library of TiKV, as a replicated log.

use std::collections::VecDeque;

use protobuf::Message as _;
use raft::prelude::*;
use raft::{SnapshotStatus, StateRole};
use stormglass::adapter::{Context, StateMachine};
use stormglass::consensus::replicated_log::{LogIndication, LogRequest};
use stormglass::prelude::{NodeId, SimDuration, Text};

mod settings;
mod store;

use settings::Bug;
pub use settings::RaftRs;
use store::Store;

pub struct Node {
    settings: RaftRs,
    raw: RawNode<Store>,
    /// The requests that this node proposes again until they are committed.
    pending: Vec<LogRequest<Text>>,
    /// The number of each `Ready` that is not durable yet, and the messages that must wait for it.
    unsynced: VecDeque<(u64, Vec<Message>)>,
    is_collecting: bool,
    /// The term and leader that were reported last.
    leader: (u64, u64),
}

#[derive(Debug)]
pub enum Timer {
    Retry,
    Ready,
    Synced(u64),
}

impl StateMachine for Node {
    type Settings = RaftRs;
    type Message = Vec<u8>;
    type Timer = Timer;

    fn start(settings: &RaftRs, cx: &Context<Self>) -> Node {
        let store = Store::open(cx.storage(), settings.voters.unwrap_or(cx.nodes()));
        let config = settings.config(raft_id(cx.me()), store.applied.index);
        if config.applied > 0 {
            cx.indicate(restored(config.applied));
        }
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        cx.tick_every(SimDuration::from_millis(15));
        Node {
            settings: settings.clone(),
            raw: RawNode::new(&config, store, &logger).unwrap(),
            pending: Vec::new(),
            unsynced: VecDeque::new(),
            is_collecting: false,
            leader: (0, 0),
        }
    }

    fn on_tick(&mut self, cx: &Context<Self>) {
        self.raw.tick();
        let is_leader = self.raw.raft.state == StateRole::Leader;
        if self.settings.transfers && is_leader && cx.pick("transfer", 30) == 0 {
            let target = NodeId(cx.pick("transferee", cx.nodes()));
            self.raw.transfer_leader(raft_id(target));
        }
    }

    fn on_message(&mut self, _: NodeId, bytes: Vec<u8>, _: &Context<Self>) {
        if let Ok(message) = Message::parse_from_bytes(&bytes) {
            // An error means that the message was ignored, for example because its sender was
            // removed.
            let _ = self.raw.step(message);
        }
    }

    fn on_request(&mut self, request: LogRequest<Text>, cx: &Context<Self>) {
        if let LogRequest::Compact { .. } = request {
            // raft-rs still reads the entries that have not been reported to it as applied.
            if self.raw.store().applied.index == self.raw.raft.raft_log.applied {
                self.raw.mut_store().compact();
            }
            return;
        }
        if let LogRequest::TransferLeadership(target) = request {
            return self.raw.transfer_leader(raft_id(target));
        }
        if self.pending.is_empty() {
            cx.set_timer(SimDuration::from_millis(400), Timer::Retry);
        }
        self.propose(&request);
        self.pending.push(request);
    }

    fn on_timer(&mut self, timer: Timer, cx: &Context<Self>) {
        match timer {
            Timer::Retry if self.pending.is_empty() => (),
            Timer::Retry => {
                for request in std::mem::take(&mut self.pending) {
                    self.on_request(request, cx);
                }
            }
            Timer::Ready => self.process_readies(cx),
            Timer::Synced(number) => self.on_synced(number, cx),
        }
    }

    fn poll(&mut self, cx: &Context<Self>) {
        if self.settings.ready_delay == SimDuration::ZERO {
            self.process_readies(cx);
        } else if !self.is_collecting && self.raw.has_ready() {
            self.is_collecting = true;
            cx.set_timer(self.settings.ready_delay, Timer::Ready);
        }
    }

    fn describe_message(bytes: &Vec<u8>) -> String {
        let m = Message::parse_from_bytes(bytes).unwrap_or_default();
        let entries: Vec<u64> = m.entries.iter().map(|entry| entry.index).collect();
        let header = format!("{:?} term {} index {}", m.msg_type, m.term, m.index);
        match m.msg_type {
            MessageType::MsgAppend => format!("{header} entries {entries:?}"),
            _ if m.reject => header + " rejected",
            _ => header,
        }
    }

    fn describe_state(&self) -> String {
        let status = self.raw.status();
        let log = self.raw.raft.raft_log.to_string();
        format!("{:?}\n{:?}\n{log}", status.ss, status.hs)
    }
}

impl Node {
    fn propose(&mut self, request: &LogRequest<Text>) {
        // A dropped proposal is retried.
        let _ = match request {
            LogRequest::Append(command) => self.raw.propose(vec![], command.as_str().into()),
            _ => self.raw.propose_conf_change(vec![], self.settings.conf_change(request)),
        };
    }

    /// Runs the loop that the documentation of raft-rs describes under "Processing the `Ready`
    /// State".
    fn process_readies(&mut self, cx: &Context<Self>) {
        self.is_collecting = false;
        while self.raw.has_ready() {
            let mut ready = self.raw.ready();
            self.send(ready.take_messages(), cx);
            if self.settings.bug == Some(Bug::SendsBeforeSync) {
                self.send(ready.take_persisted_messages(), cx);
            }
            self.raw.mut_store().save(&ready);
            if !ready.snapshot().is_empty() {
                cx.indicate(restored(self.raw.store().applied.index));
                cx.mark("snapshot_installed");
            }
            let number = ready.number();
            let must_sync = ready.must_sync();
            let committed = ready.take_committed_entries();
            self.unsynced.push_back((number, ready.take_persisted_messages()));
            self.raw.advance_append_async(ready);
            committed.into_iter().for_each(|entry| self.apply(entry, cx));
            let log = &self.raw.store().log;
            if self.settings.async_writes && (must_sync || self.unsynced.len() > 1) {
                cx.sync_in_background(log.file(), Timer::Synced(number));
            } else {
                must_sync.then(|| log.sync());
                self.on_synced(number, cx);
            }
        }
        let term = self.raw.raft.term;
        let id = self.raw.raft.leader_id;
        if std::mem::replace(&mut self.leader, (term, id)) != (term, id) && id != 0 {
            let leader = Some(node_id(id));
            cx.indicate(LogIndication::Leader { term, leader });
            (id == self.raw.raft.id).then(|| cx.mark("elected"));
        }
    }

    fn on_synced(&mut self, number: u64, cx: &Context<Self>) {
        self.raw.on_persist_ready(number);
        while self.unsynced.front().is_some_and(|(first, _)| *first <= number) {
            let (_, messages) = self.unsynced.pop_front().unwrap();
            self.send(messages, cx);
        }
        let persisted = self.raw.raft.raft_log.persisted;
        self.raw.advance_apply_to(self.raw.store().applied.index.min(persisted));
    }

    fn send(&mut self, messages: Vec<Message>, cx: &Context<Self>) {
        for message in messages {
            if !(message.index + 1..)
                .zip(&message.entries)
                .all(|(index, it)| it.index == index || it.index == 0)
            {
                cx.mark("gap_in_append");
            }
            cx.send(node_id(message.to), message.write_to_bytes().unwrap());
            if message.msg_type == MessageType::MsgSnapshot {
                self.raw.report_snapshot(message.to, SnapshotStatus::Finish);
            }
        }
    }

    fn apply(&mut self, entry: Entry, cx: &Context<Self>) {
        let applied = &mut self.raw.mut_store().applied;
        applied.index = entry.index;
        applied.term = entry.term;
        if entry.entry_type == EntryType::EntryConfChangeV2 {
            // The commit index must be durable first, or a restart would return to an older
            // configuration.
            self.raw.store().log.sync();
            let change = ConfChangeV2::parse_from_bytes(&entry.data).unwrap();
            if let Ok(state) = self.raw.apply_conf_change(&change) {
                self.raw.mut_store().applied.set_conf_state(state);
                cx.mark("members_changed");
            }
            let raft = &mut self.raw.raft;
            if raft.state == StateRole::Leader && !raft.promotable() {
                if self.settings.step_down {
                    raft.become_follower(raft.term, 0)
                } else {
                    cx.mark("leader_removed")
                }
            }
            self.pending
                .retain(|it| self.settings.conf_change(it) != change || change.leave_joint());
        } else if !entry.data.is_empty() {
            let command = Text::from(str::from_utf8(&entry.data).unwrap());
            self.pending.retain(|it| *it != LogRequest::Append(command.clone()));
            let index = entry.index;
            cx.indicate(LogIndication::Committed { index, command });
        }
    }
}

fn restored(index: u64) -> LogIndication<Text> {
    LogIndication::Restored { index, state: Vec::new() }
}

/// Returns the ID of a node in raft-rs, which reserves 0.
fn raft_id(node: NodeId) -> u64 {
    u64::from(node.0) + 1
}

fn node_id(id: u64) -> NodeId {
    NodeId(id as u32 - 1)
}
