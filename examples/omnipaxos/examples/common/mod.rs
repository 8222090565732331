//! Three OmniPaxos servers with the library's `MemoryStorage` and FIFO links.

#![allow(dead_code, reason = "each example uses a part of this module")]

use std::collections::BTreeMap;

use omnipaxos::storage::{Entry, Snapshot};
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use omnipaxos_storage::memory_storage::MemoryStorage;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug)]
pub struct Put(pub char, pub u32);

impl Entry for Put {
    type Snapshot = Table;
}

/// A key-value store.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Table(pub BTreeMap<char, u32>);

impl Snapshot<Put> for Table {
    fn create(entries: &[Put]) -> Table {
        Table(entries.iter().map(|put| (put.0, put.1)).collect())
    }

    fn merge(&mut self, delta: Table) {
        self.0.extend(delta.0);
    }

    fn use_snapshots() -> bool {
        true
    }
}

pub type Server = OmniPaxos<Put, MemoryStorage<Put>>;

pub fn config(configuration_id: u32, nodes: &[u64]) -> ClusterConfig {
    ClusterConfig { configuration_id, nodes: nodes.to_vec(), flexible_quorum: None }
}

pub fn server(pid: u64, storage: MemoryStorage<Put>) -> Server {
    let server = ServerConfig { pid, ..ServerConfig::default() };
    config(1, &[1, 2, 3]).build_for_server(server, storage).unwrap()
}

pub struct Cluster {
    servers: [Server; 3],
    /// The servers whose links are down.
    isolated: Vec<u64>,
}

impl Cluster {
    pub fn new() -> Cluster {
        let servers = [1, 2, 3].map(|pid| server(pid, MemoryStorage::default()));
        Cluster { servers, isolated: Vec::new() }
    }

    pub fn get(&mut self, pid: u64) -> &mut Server {
        &mut self.servers[pid as usize - 1]
    }

    pub fn isolate(&mut self, pid: u64) {
        self.isolated.push(pid);
    }

    /// Restores the links of a server, and notifies both ends of each link.
    pub fn reconnect(&mut self, pid: u64) {
        self.isolated.retain(|it| *it != pid);
        for peer in 1..=3 {
            if peer != pid && !self.isolated.contains(&peer) {
                self.get(pid).reconnected(peer);
                self.get(peer).reconnected(pid);
            }
        }
    }

    /// Delivers the messages that are queued now, but not the responses. Returns whether there were
    /// any.
    pub fn step(&mut self) -> bool {
        let mut messages = Vec::new();
        for server in &mut self.servers {
            server.take_outgoing_messages(&mut messages);
        }
        let has_messages = !messages.is_empty();
        for message in messages {
            let from = message.get_sender();
            let to = message.get_receiver();
            if !self.isolated.contains(&from) && !self.isolated.contains(&to) {
                self.get(to).handle_incoming(message);
            }
        }
        has_messages
    }

    /// Runs heartbeat rounds, and delivers all messages before and after each of them.
    pub fn run(&mut self, rounds: u32) {
        while self.step() {}
        for _ in 0..rounds {
            self.servers.iter_mut().for_each(Server::tick);
            while self.step() {}
        }
    }

    /// Returns the result of applying a server's decided log.
    pub fn table(&mut self, pid: u64) -> BTreeMap<char, u32> {
        let mut table = Table::default();
        for entry in self.get(pid).read_decided_suffix(0).unwrap_or_default() {
            match entry {
                LogEntry::Decided(put) => table.merge(Table::create(&[put])),
                LogEntry::Snapshotted(entry) => table = entry.snapshot,
                _ => (),
            }
        }
        table.0
    }
}
