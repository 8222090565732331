//! The node's end of the channels: receives the application's requests and commands, and sends
//! indications.

use std::sync::mpsc::{Receiver, SyncSender, TrySendError};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use engine::sim::Counters;
use kernel::id::NodeId;
use kernel::time::SimTime;

use super::REQUESTS_MAX;
use crate::event_loop::{Listener, LoopCommand, LoopStatus};
use crate::sockets::Waker;
use crate::stats::LoopStats;

/// A listener that connects a node's event loop to its `NodeHandle` through channels.
pub(super) struct ChannelListener {
    me: NodeId,
    request_rx: Receiver<Vec<u8>>,
    indication_tx: SyncSender<Vec<u8>>,
    waker: Waker,
    shared: Arc<SharedState>,
    /// Whether an indication was dropped because the queue was full.
    overflowed: bool,
}

impl ChannelListener {
    pub(super) const fn new(
        me: NodeId,
        requests: Receiver<Vec<u8>>,
        indication_tx: SyncSender<Vec<u8>>,
        waker: Waker,
        shared: Arc<SharedState>,
    ) -> ChannelListener {
        ChannelListener {
            me,
            request_rx: requests,
            indication_tx,
            waker,
            shared,
            overflowed: false,
        }
    }

    /// Returns whether the indication queue has overflowed.
    pub(super) const fn has_overflowed(&self) -> bool {
        self.overflowed
    }
}

impl Listener for ChannelListener {
    fn command(&mut self, _: &LoopStatus) -> LoopCommand {
        if self.overflowed { LoopCommand::Stop(None) } else { *self.shared.command() }
    }

    fn requests(&mut self) -> Vec<(NodeId, Vec<u8>)> {
        let requests = self.request_rx.try_iter().take(REQUESTS_MAX);
        let requests: Vec<_> = requests.map(|request| (self.me, request)).collect();
        if requests.len() == REQUESTS_MAX {
            // More requests may be queued, so the loop must not block.
            self.waker.wake();
        }
        requests
    }

    fn is_open(&self) -> bool {
        true
    }

    fn on_indication(&mut self, _: SimTime, _: NodeId, bytes: &[u8]) {
        self.overflowed |=
            matches!(self.indication_tx.try_send(bytes.to_vec()), Err(TrySendError::Full(_)));
    }

    fn on_metrics(&mut self, _: SimTime, stats: &LoopStats, _: &Counters) {
        *self.shared.stats() = stats.clone();
    }
}

/// State shared between a node's thread and its `NodeHandle`.
#[derive(Debug)]
pub(super) struct SharedState {
    command: Mutex<LoopCommand>,
    stats: Mutex<LoopStats>,
}

impl SharedState {
    pub(super) fn new() -> SharedState {
        SharedState { command: Mutex::new(LoopCommand::Continue), stats: Mutex::default() }
    }

    /// Locks and returns the latest command from the `NodeHandle`.
    pub(super) fn command(&self) -> MutexGuard<'_, LoopCommand> {
        self.command.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks and returns the node's latest counters.
    pub(super) fn stats(&self) -> MutexGuard<'_, LoopStats> {
        self.stats.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
