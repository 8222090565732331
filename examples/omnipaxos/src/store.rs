//! The `Storage` of OmniPaxos. Each write appends the whole state to a log and syncs it, because
//! the state is small.

use std::cell::Cell;
use std::fmt;

use omnipaxos::ClusterConfig;
use omnipaxos::ballot_leader_election::Ballot;
use omnipaxos::storage::StorageOp::{self, *};
use omnipaxos::storage::{Entry, Snapshot, StopSign, Storage, StorageResult as Result};
use serde::{Deserialize, Serialize};
use stormglass::adapter::{self, Log};
use stormglass::prelude::Text;

use crate::settings::{Bug, OmniPaxos};

thread_local! {
    /// The value of `Snapshot::use_snapshots`, which has no access to the settings.
    static USES_SNAPSHOTS: Cell<bool> = const { Cell::new(true) };
}

#[derive(Clone, Serialize, Deserialize)]
pub struct Command {
    pub id: u64,
    pub text: Text,
}

impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text.as_str())
    }
}

impl Entry for Command {
    type Snapshot = Commands;
}

/// The snapshot of a state machine that records every command.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Commands(pub Vec<Command>);

impl Snapshot<Command> for Commands {
    fn create(entries: &[Command]) -> Commands {
        Commands(entries.to_vec())
    }

    fn merge(&mut self, delta: Commands) {
        self.0.extend(delta.0);
    }

    fn use_snapshots() -> bool {
        USES_SNAPSHOTS.get()
    }
}

/// A configuration, and the commands that the earlier configurations decided.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Epoch {
    pub config: ClusterConfig,
    pub prefix: Vec<Command>,
}

#[derive(Default, Serialize, Deserialize)]
struct State {
    epoch: Epoch,
    promise: Option<Ballot>,
    accepted_round: Option<Ballot>,
    decided: usize,
    compacted: usize,
    /// The index of the first element of `entries`.
    trimmed: usize,
    entries: Vec<Command>,
    snapshot: Option<Commands>,
    stop_sign: Option<StopSign>,
}

pub struct Store {
    log: Log<State>,
    state: State,
    skips_sync: bool,
}

impl Store {
    /// Recovers the stored state, or starts `epoch` with an empty state if it is later than the
    /// stored one.
    pub fn open(storage: &adapter::Storage, epoch: Epoch, settings: &OmniPaxos) -> Store {
        USES_SNAPSHOTS.set(settings.snapshots);
        let (log, mut states) = Log::open(storage, "state");
        let state = states.pop().unwrap_or_default();
        let skips_sync = settings.bug == Some(Bug::SkipsSync);
        let mut store = Store { log, state, skips_sync };
        if epoch.config.configuration_id > store.epoch().config.configuration_id {
            store.state = State { epoch, ..State::default() };
            store.persist();
        }
        store
    }

    pub fn epoch(&self) -> &Epoch {
        &self.state.epoch
    }

    fn persist(&mut self) {
        self.log.append(&self.state);
        if !self.skips_sync {
            self.log.sync();
        }
    }
}

/// Defines methods that perform one operation.
macro_rules! writers {
    ($($name:ident($($argument:ident: $type:ty),*) => $operation:ident;)*) => {$(
        fn $name(&mut self, $($argument: $type),*) -> Result<()> {
            self.write_atomically(vec![$operation($($argument),*)])
        }
    )*};
}

/// Defines methods that return one field.
macro_rules! readers {
    ($($name:ident -> $type:ty => $field:ident;)*) => {$(
        fn $name(&self) -> Result<$type> {
            Ok(self.state.$field.clone())
        }
    )*};
}

/// Indexes are handled as in `MemoryStorage`, the library's reference implementation.
impl Storage<Command> for Store {
    fn write_atomically(&mut self, operations: Vec<StorageOp<Command>>) -> Result<()> {
        let state = &mut self.state;
        if matches!(&operations[..], [AppendEntries(entries)] if entries.is_empty()) {
            return Ok(());
        }
        for operation in operations {
            match operation {
                AppendEntry(entry) => state.entries.push(entry),
                AppendEntries(entries) => state.entries.extend(entries),
                AppendOnPrefix(index, entries) => {
                    state.entries.truncate(index - state.trimmed);
                    state.entries.extend(entries);
                }
                Trim(index) => {
                    let count = state.entries.len().min(index - state.trimmed);
                    state.entries.drain(..count);
                    state.trimmed = index;
                }
                SetPromise(ballot) => state.promise = Some(ballot),
                SetAcceptedRound(ballot) => state.accepted_round = Some(ballot),
                SetDecidedIndex(index) => state.decided = index,
                SetCompactedIdx(index) => state.compacted = index,
                SetStopsign(stop_sign) => state.stop_sign = stop_sign,
                SetSnapshot(snapshot) => state.snapshot = snapshot,
            }
        }
        self.persist();
        Ok(())
    }

    fn get_entries(&self, from: usize, to: usize) -> Result<Vec<Command>> {
        let range = from - self.state.trimmed..to - self.state.trimmed;
        Ok(self.state.entries.get(range).unwrap_or_default().to_vec())
    }

    fn get_suffix(&self, from: usize) -> Result<Vec<Command>> {
        self.get_entries(from, self.state.trimmed + self.state.entries.len())
    }

    fn get_log_len(&self) -> Result<usize> {
        Ok(self.state.entries.len())
    }

    writers! {
        append_entry(entry: Command) => AppendEntry;
        append_entries(entries: Vec<Command>) => AppendEntries;
        append_on_prefix(index: usize, entries: Vec<Command>) => AppendOnPrefix;
        trim(index: usize) => Trim;
        set_promise(ballot: Ballot) => SetPromise;
        set_accepted_round(ballot: Ballot) => SetAcceptedRound;
        set_decided_idx(index: usize) => SetDecidedIndex;
        set_compacted_idx(index: usize) => SetCompactedIdx;
        set_stopsign(stop_sign: Option<StopSign>) => SetStopsign;
        set_snapshot(snapshot: Option<Commands>) => SetSnapshot;
    }

    readers! {
        get_promise -> Option<Ballot> => promise;
        get_accepted_round -> Option<Ballot> => accepted_round;
        get_decided_idx -> usize => decided;
        get_compacted_idx -> usize => compacted;
        get_stopsign -> Option<StopSign> => stop_sign;
        get_snapshot -> Option<Commands> => snapshot;
    }
}
