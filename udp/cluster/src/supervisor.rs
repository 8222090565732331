//! Graceful shutdown and metrics for a deployment. One line of metrics is written per second.

use std::fs::File;
use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use engine::sim::Counters;
use kernel::time::{SimDuration, SimTime};
use run::storage::OutputPath;
use serde_json::json;
use udp::event_loop::{Listener, LoopCommand, LoopStatus};
use udp::stats::LoopStats;

use crate::deployment::Deployment;

/// A flag that requests a graceful shutdown. A signal handler or another thread may set it.
pub type StopFlag = Arc<AtomicBool>;

/// A listener that watches the stop flag and writes a deployment's metrics.
pub struct Supervisor {
    stop: StopFlag,
    drain: SimDuration,
    metrics: File,
    write_error: Option<io::Error>,
}

impl Supervisor {
    /// Creates a supervisor that writes metrics to `NAME.metrics.jsonl` next to the deployment's
    /// recording. Once `stop` is set, the run continues for at most `drain`.
    ///
    /// # Errors
    /// Fails if the metrics file cannot be opened.
    pub fn new(
        deployment: &Deployment<'_>,
        stop: &StopFlag,
        drain: SimDuration,
    ) -> io::Result<Supervisor> {
        let file = format!("{}.metrics.jsonl", deployment.name);
        Ok(Supervisor {
            stop: StopFlag::clone(stop),
            drain,
            metrics: OutputPath::named(&deployment.directory).join(file).append()?,
            write_error: None,
        })
    }

    /// Checks at the end of the run that all metrics were written.
    ///
    /// # Errors
    /// Returns the first write error.
    pub fn finish(self) -> io::Result<()> {
        match self.write_error {
            Some(error) => {
                let text = format!("cannot write the metrics: {error}");
                Err(io::Error::new(error.kind(), text))
            }
            None => Ok(()),
        }
    }
}

impl Listener for Supervisor {
    fn command(&mut self, _: &LoopStatus) -> LoopCommand {
        if self.stop.load(Ordering::Relaxed) {
            LoopCommand::Drain(self.drain)
        } else {
            LoopCommand::Continue
        }
    }

    fn on_metrics(&mut self, now: SimTime, counts: &LoopStats, counters: &Counters) {
        let line = json!({
            "at_ns": now.as_nanos(),
            "messages": counters.messages,
            "received": counters.received,
            "indications": counters.indications,
            "writes": counters.writes,
            "timers": counters.timers,
            "memory_bytes": resident_bytes(),
            "counts": counts,
        });
        // A failed metrics write does not stop the run. `finish` reports it.
        let line = format!("{line}\n");
        if let Err(error) = self.metrics.write_all(line.as_bytes()) {
            self.write_error.get_or_insert(error);
        }
    }
}

/// Returns the resident memory of this process in bytes, or 0 if it is unavailable.
fn resident_bytes() -> u64 {
    memory_stats::memory_stats().map_or(0, |usage| usage.physical_mem as u64)
}
