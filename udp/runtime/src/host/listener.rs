//! The node's end of the channels: receives the application's requests and commands, and sends
//! indications.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crossbeam_channel::{Receiver, Sender, TrySendError};
use engine::sim::Counters;
use kernel::id::NodeId;
use kernel::time::SimTime;

use super::HostError;
use super::callback::ErasedCallback;
use crate::event_loop::{Listener, LoopCommand, LoopStatus};
use crate::peers::Address;
use crate::stats::LoopStats;

/// A listener that connects a node's event loop to its `NodeHandle` through channels.
pub(super) struct ChannelListener {
    me: NodeId,
    request_rx: Receiver<Vec<u8>>,
    indication_tx: Sender<Vec<u8>>,
    /// The callback that takes the place of `indication_tx`.
    pub(super) callback: Option<ErasedCallback>,
    shared: Arc<SharedState>,
    /// The reason why the node must stop, if it has lost an indication or a message.
    failure: Option<HostError>,
}

impl ChannelListener {
    pub(super) const fn new(
        me: NodeId,
        requests: Receiver<Vec<u8>>,
        indication_tx: Sender<Vec<u8>>,
        shared: Arc<SharedState>,
    ) -> ChannelListener {
        ChannelListener {
            me,
            request_rx: requests,
            indication_tx,
            callback: None,
            shared,
            failure: None,
        }
    }

    /// Returns the reason why the listener has stopped the node, if it has.
    pub(super) const fn take_failure(&mut self) -> Option<HostError> {
        self.failure.take()
    }

    /// Returns the latest counters.
    pub(super) fn stats(&self) -> LoopStats {
        self.shared.stats().clone()
    }

    /// Returns the number of requests that the node has not taken.
    pub(super) fn waiting_requests(&self) -> u64 {
        self.request_rx.len() as u64
    }
}

impl Listener for ChannelListener {
    fn command(&mut self, status: &LoopStatus) -> LoopCommand {
        if status.has_rejected_message {
            self.failure.get_or_insert(HostError::MessageRejected);
        }
        if self.failure.is_some() { LoopCommand::Stop(None) } else { *self.shared.command() }
    }

    fn next_request(&mut self) -> Option<(NodeId, Vec<u8>)> {
        Some((self.me, self.request_rx.try_recv().ok()?))
    }

    fn has_requests(&self) -> bool {
        !self.request_rx.is_empty()
    }

    fn is_open(&self) -> bool {
        true
    }

    fn on_indication(&mut self, _: SimTime, _: NodeId, bytes: &[u8]) {
        if let Some(callback) = &mut self.callback {
            callback(bytes);
        } else if let Err(TrySendError::Full(_)) = self.indication_tx.try_send(bytes.to_vec()) {
            self.failure.get_or_insert(HostError::IndicationQueueFull);
        }
    }

    fn on_metrics(&mut self, _: SimTime, stats: &LoopStats, counters: &Counters) {
        let mut current = stats.clone();
        // The engine drops most such messages before the transport sees them.
        current.messages.too_large += counters.too_large;
        let previous = std::mem::replace(&mut *self.shared.stats(), current);
        for warning in stats.warnings_since(&previous) {
            log::warn!("{}: {warning}", self.me);
        }
    }

    fn new_addresses(&mut self) -> Vec<(NodeId, Address)> {
        std::mem::take(&mut self.shared.new_addresses())
    }
}

/// State shared between a node's thread and its `NodeHandle`.
#[derive(Debug)]
pub(super) struct SharedState {
    command: Mutex<LoopCommand>,
    stats: Mutex<LoopStats>,
    new_addresses: Mutex<Vec<(NodeId, Address)>>,
}

impl SharedState {
    pub(super) fn new() -> SharedState {
        SharedState {
            command: Mutex::new(LoopCommand::Continue),
            stats: Mutex::default(),
            new_addresses: Mutex::default(),
        }
    }

    /// Locks and returns the latest command from the `NodeHandle`.
    pub(super) fn command(&self) -> MutexGuard<'_, LoopCommand> {
        self.command.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks and returns the addresses that the node has not taken yet.
    pub(super) fn new_addresses(&self) -> MutexGuard<'_, Vec<(NodeId, Address)>> {
        self.new_addresses.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Locks and returns the node's latest counters.
    pub(super) fn stats(&self) -> MutexGuard<'_, LoopStats> {
        self.stats.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
