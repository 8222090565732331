//! State that outlives the process: the nodes' disk writes and the recording of the run.

use std::collections::BTreeSet;
use std::io;

use engine::sim::Output;
use kernel::id::NodeId;
use kernel::time::SimTime;

use super::LoopError;
use crate::clock::Clock;
use crate::recording::{Entry, RecordingWriter, is_storage_output};
use crate::store::{Store, StoreError};

/// Maximum number of writes after a snapshot. Exceeding it triggers compaction.
pub(super) const WRITES_MAX: u64 = 4_096;

/// The database and the recording of an event loop. Both are optional.
#[derive(Default)]
pub(super) struct Journal {
    store: Option<Store>,
    recording: Option<RecordingWriter>,
    /// Nodes that have written since the last compaction check.
    dirty_nodes: BTreeSet<NodeId>,
}

impl Journal {
    pub(super) fn set_store(&mut self, store: Store) {
        self.store = Some(store);
    }

    pub(super) fn set_recording(&mut self, recording: RecordingWriter) {
        self.recording = Some(recording);
    }

    /// Starts the heartbeat of the recording, if there is one.
    pub(super) fn start_heartbeat(&mut self, clock: Clock) -> io::Result<()> {
        self.recording.as_mut().map_or(Ok(()), |it| it.start_heartbeat(clock))
    }

    /// Appends an entry to the recording, if there is one.
    pub(super) fn record(&mut self, entry: impl FnOnce() -> Entry) -> io::Result<()> {
        match &mut self.recording {
            Some(recording) => recording.write(&entry()),
            None => Ok(()),
        }
    }

    /// Flushes the recording so that its entries survive a crash of this process.
    pub(super) fn flush(&mut self) -> io::Result<()> {
        match &mut self.recording {
            Some(recording) => recording.flush(),
            None => Ok(()),
        }
    }

    /// Makes the storage outputs of a batch durable, with one commit.
    /// [`first_batch_len`](crate::recording::first_batch_len) determines where a batch ends.
    pub(super) fn persist(&mut self, batch: &[Output]) -> Result<(), LoopError> {
        if self.store.is_some() && batch.iter().any(is_storage_output) {
            // Record the inputs that caused a write before the write becomes durable.
            self.flush()?;
            self.commit(batch)?;
        }
        Ok(())
    }

    /// Records a batch that is released at the time `at`.
    pub(super) fn record_release(
        &mut self,
        at: SimTime,
        batch: &mut Vec<Output>,
    ) -> io::Result<()> {
        if let Some(recording) = &mut self.recording {
            // Move the outputs into the entry temporarily, to avoid a copy.
            let entry = Entry::Outputs(at, std::mem::take(batch));
            recording.write(&entry)?;
            recording.flush()?;
            if let Entry::Outputs(_, outputs) = entry {
                *batch = outputs;
            }
        }
        Ok(())
    }

    fn commit(&mut self, batch: &[Output]) -> Result<(), StoreError> {
        let Some(store) = &mut self.store else {
            return Ok(());
        };
        for output in batch {
            match output {
                Output::Wrote(node, bytes) => {
                    store.write(*node, bytes);
                    self.dirty_nodes.insert(*node);
                }
                Output::DiskLost(node) => store.erase(*node)?,
                Output::Restarted(node, incarnation) => {
                    store.record_incarnation(*node, *incarnation)?
                }
                _ => (),
            }
        }
        store.commit()
    }

    /// Compacts the write log of each node that has too many writes. `disk` returns a node's
    /// current disk state, which includes every write that the engine has made. All of those writes
    /// must already be committed.
    pub(super) fn compact(&mut self, disk: impl Fn(NodeId) -> Vec<u8>) -> Result<(), StoreError> {
        let dirty_nodes = std::mem::take(&mut self.dirty_nodes);
        let Some(store) = &mut self.store else {
            return Ok(());
        };
        for node in dirty_nodes {
            if store.write_count(node) > WRITES_MAX {
                store.compact(node, &disk(node))?;
            }
        }
        Ok(())
    }
}
