//! The event loop: feeds time and inbound messages to an engine and dispatches the engine's outputs.
//!
//! A loop that was suspended must not mistake its own pause for a failure of its peers. After a pause it drains its
//! sockets first and subtracts the time that messages spent there from their simulated delay. The engine fires overdue
//! timers after those messages. If the whole cluster runs in this loop, the clock does not count the pause.
//!
//! Outputs are first persisted, then recorded, then sent.
//!
//! `Pacer` owns the clock, `Transport` the sockets, and `Journal` the database and the recording. `Termination` decides
//! when the run ends.

mod config;
mod error;
mod journal;
mod listener;
mod pacer;
mod termination;
#[cfg(test)]
mod tests;
mod transport;

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};

use sim_core::kernel::time::{SimDuration, SimTime};
use sim_core::sim::{AnyEngine, BootState, InputError, Output};

use crate::clock::Clock;
use crate::counts::{LoopStats, ReceiveOutcome};
use crate::platform;
use crate::recording::{Entry, RecordingWriter};
use crate::sockets::Sockets;
use crate::store::Store;

pub use config::{BoundSockets, TransportConfig};
pub use error::LoopError;
pub use listener::{Listener, LoopCommand, LoopStatus};
pub use termination::LoopOutcome;

use journal::{Journal, first_batch_len};
use pacer::Pacer;
use termination::Termination;
use transport::Transport;

/// Maximum number of datagrams that a late iteration reads.
const MAX_LATE_READS: usize = 16_384;
/// Limit on the accounted bytes of in-flight messages and pending timers. Above it, inbound messages are dropped, which
/// bounds the memory that a flood of delayed messages can consume.
const INBOX_MAX: u64 = 1 << 30;
/// Interval between metrics reports.
const METRICS_INTERVAL: SimDuration = SimDuration::from_secs(1);

/// An event loop that runs some or all nodes of a cluster on real sockets.
pub struct EventLoop<'a> {
    engine: &'a mut AnyEngine<'static>,
    pacer: Pacer,
    transport: Transport,
    journal: Journal,
    termination: Termination,
    /// Time of the last local activity.
    last_activity: SimTime,
    /// Time of the last metrics report.
    last_report: SimTime,
}

impl<'a> EventLoop<'a> {
    fn new(
        site: TransportConfig,
        sockets: Sockets,
        engine: &'a mut AnyEngine<'static>,
        clock: Clock,
    ) -> EventLoop<'a> {
        let is_whole_cluster = site.local_nodes.len() == site.addresses.len();
        EventLoop {
            termination: Termination::new(engine.limits(), is_whole_cluster),
            engine,
            pacer: Pacer::new(clock),
            transport: Transport::new(site, sockets),
            journal: Journal::default(),
            last_activity: SimTime::ZERO,
            last_report: SimTime::ZERO,
        }
    }

    /// Persists the nodes' disk writes in `store`.
    #[must_use]
    pub fn with_store(mut self, store: Store) -> Self {
        self.journal.set_store(store);
        self
    }

    /// Records all inputs and outputs.
    #[must_use]
    pub fn with_recording(mut self, recording: RecordingWriter) -> Self {
        self.journal.set_recording(recording);
        self
    }

    /// Starts the nodes from the given boot states and runs until the run ends. Does not finalize the engine.
    ///
    /// # Errors
    /// Fails on an unrecoverable file, socket or database error.
    pub fn run(
        mut self,
        boot_states: &[BootState],
        listener: &mut dyn Listener,
    ) -> Result<LoopOutcome, LoopError> {
        self.start(boot_states)?;
        self.dispatch_outputs(listener)?;
        while !self.termination.is_reached() {
            let now = self.pacer.begin_iteration();
            self.receive_messages(now)?;
            self.submit_requests(now, listener)?;
            self.advance(now)?;
            self.dispatch_outputs(listener)?;
            self.report(now, listener);
            self.check_termination(now, listener)?;
            self.wait(now, listener)?;
        }
        self.finish(listener)
    }

    fn start(&mut self, boot_states: &[BootState]) -> Result<(), LoopError> {
        while let Some(ahead) = self.pacer.until_start() {
            self.transport.wait(ahead)?;
        }
        self.last_activity = self.pacer.now();
        platform::reduce_timer_slack();
        for boot_state in boot_states {
            self.transport
                .set_incarnation(boot_state.node, boot_state.incarnation);
        }
        self.journal
            .record(|| Entry::Started(boot_states.to_vec()))?;
        match self.call_engine(|engine| engine.start(boot_states)) {
            Some(Err(_)) => Err(LoopError::Decode(
                "cannot decode the stored state: it was written by a different version of the protocol",
            )),
            Some(Ok(())) | None => Ok(()),
        }
    }

    /// Makes an engine call that runs protocol code. If the protocol panics, ends the run and returns `None`.
    fn call_engine<T>(&mut self, call: impl FnOnce(&mut AnyEngine<'static>) -> T) -> Option<T> {
        let called = catch_unwind(AssertUnwindSafe(|| call(self.engine)));
        called
            .map_err(|cause| self.termination.panicked(cause))
            .ok()
    }

    /// Passes inbound messages to the engine. A late iteration drains the sockets.
    fn receive_messages(&mut self, now: SimTime) -> io::Result<()> {
        let mut read = 0;
        loop {
            let more = self.transport.receive(now, |mut packet| {
                if self.engine.pending_bytes() > INBOX_MAX {
                    return Ok(ReceiveOutcome::InboxFull);
                }
                packet.delay = self.pacer.remaining_delay(packet.delay);
                if let Err(reason) = self.engine.receive(now, &packet) {
                    return Ok(ReceiveOutcome::Rejected(reason));
                }
                self.last_activity = now;
                self.journal.record(|| Entry::Came(now, packet))?;
                Ok(ReceiveOutcome::Accepted)
            })?;
            read += more;
            if more == 0 || !self.pacer.is_late() || read > MAX_LATE_READS {
                return Ok(());
            }
        }
    }

    /// Submits the listener's pending requests to their nodes.
    fn submit_requests(
        &mut self,
        now: SimTime,
        listener: &mut dyn Listener,
    ) -> Result<(), LoopError> {
        for (node, request) in listener.requests() {
            self.journal
                .record(|| Entry::Asked(now, node, request.clone()))?;
            match self.call_engine(|engine| engine.submit_request(now, node, &request)) {
                Some(Err(InputError::Unreadable)) => {
                    let reason = "the protocol cannot decode a request";
                    return Err(LoopError::Decode(reason));
                }
                Some(_) => self.last_activity = now,
                None => break,
            }
        }
        Ok(())
    }

    /// Executes all events that are due.
    fn advance(&mut self, now: SimTime) -> io::Result<()> {
        let next = self.engine.next_at();
        let is_due = now >= self.termination.deadline() || next.is_some_and(|at| at <= now);
        if !is_due || self.termination.is_reached() {
            return Ok(());
        }
        self.journal.record(|| Entry::Advanced(now))?;
        if let Some(Some(ended)) = self.call_engine(|engine| engine.advance(now)) {
            self.termination.stop(ended);
        }
        self.last_activity = now;
        Ok(())
    }

    /// Dispatches the engine's outputs to the disk, the recording and the network. A write becomes durable after all
    /// earlier outputs are released and before any later one is, so a crash at any point preserves a prefix of the
    /// outputs.
    fn dispatch_outputs(&mut self, listener: &mut dyn Listener) -> Result<(), LoopError> {
        // After receiving and before sending, so that a response never goes to an outdated address.
        if let Some(addresses) = listener.new_addresses() {
            self.transport.set_addresses(addresses);
        }
        let mut outputs = std::mem::take(self.engine.outputs());
        while !outputs.is_empty() {
            let rest = outputs.split_off(first_batch_len(&outputs));
            self.journal.persist_batch(&mut outputs)?;
            self.forward_outputs(&mut outputs, listener)?;
            if !rest.is_empty() {
                outputs = rest;
            }
        }
        // Reuse the allocation.
        *self.engine.outputs() = outputs;
        self.journal.compact(|node| self.engine.disk(node))?;
        self.journal.flush()?;
        Ok(self.transport.send()?)
    }

    /// Forwards outputs to the network and the listener. The caller must have persisted and recorded them.
    fn forward_outputs(
        &mut self,
        run: &mut Vec<Output>,
        listener: &mut dyn Listener,
    ) -> io::Result<()> {
        let mut crashed = Vec::new();
        for output in run.drain(..) {
            match output {
                Output::Sent(packet) => self.transport.enqueue(packet),
                Output::Said(node, bytes) => listener.on_indication(node, &bytes),
                Output::Life(node, incarnation) => {
                    self.transport.set_incarnation(node, incarnation)
                }
                Output::Crashed(node, fault) => crashed.push((node, fault, None)),
                Output::Returns {
                    node,
                    at,
                    disk_lost,
                } => {
                    if let Some(last) = crashed
                        .last_mut()
                        .filter(|(crashed_node, ..)| *crashed_node == node)
                    {
                        last.2 = Some((at, disk_lost));
                    }
                }
                Output::Wrote(..) | Output::DiskLost(_) => (),
            }
        }
        self.transport.send()?;
        // The listener may kill this process in response to a crash, so send all earlier outputs first.
        for (node, fault, returns) in crashed {
            listener.on_crash(node, fault, returns);
        }
        Ok(())
    }

    /// Reports the status to the listener and applies the command that it returns.
    fn check_termination(&mut self, now: SimTime, listener: &mut dyn Listener) -> io::Result<()> {
        let (sent, received) = self.transport.sent_and_received();
        let status = LoopStatus {
            now,
            is_quiescent: self.engine.is_quiescent() && !self.transport.has_backlog(),
            last_activity: self.last_activity,
            sent,
            received,
        };
        let command = listener.command(&status);
        if self
            .termination
            .decide(command, &status, listener.is_open())
        {
            self.journal.record(|| Entry::Closed)?;
            self.engine.stop_workload();
        }
        Ok(())
    }

    /// Blocks until input arrives or an event is due. Returns immediately if the run has ended.
    fn wait(&mut self, now: SimTime, listener: &dyn Listener) -> io::Result<()> {
        if self.termination.is_reached() {
            return Ok(());
        }
        let end = self.termination.deadline();
        let next = self.engine.next_at().map_or(end, |at| at.min(end));
        let rest = self.pacer.next_timeout(now, next);
        self.transport.wait(rest)?;
        self.pacer
            .resume(self.termination.is_isolated(listener.is_open()));
        Ok(())
    }

    fn finish(mut self, listener: &mut dyn Listener) -> Result<LoopOutcome, LoopError> {
        if self.termination.has_idle_time_left() {
            let end = self.termination.deadline();
            self.journal.record(|| Entry::Advanced(end))?;
            self.engine.advance(end);
            self.dispatch_outputs(listener)?;
        }
        let (ended, quiet_since) = self.termination.reason();
        self.journal.record(|| Entry::Ended(ended, quiet_since))?;
        self.journal.flush()?;
        let counts = self.counts();
        listener.on_metrics(self.pacer.now(), &counts, self.engine.counters());
        Ok(self.termination.into_outcome(counts))
    }

    /// Reports metrics to the listener once per second.
    fn report(&mut self, now: SimTime, listener: &mut dyn Listener) {
        if now >= self.last_report.after(METRICS_INTERVAL) {
            self.last_report = now;
            listener.on_metrics(now, &self.counts(), self.engine.counters());
        }
    }

    /// Returns a snapshot of the counters.
    fn counts(&self) -> LoopStats {
        let mut counts = LoopStats::default();
        self.pacer.fill_stats(&mut counts);
        self.transport.fill_stats(&mut counts);
        let broken = counts.violated_invariant();
        assert!(
            broken.is_none(),
            "every datagram is accounted for: {broken:?}"
        );
        counts
    }
}
