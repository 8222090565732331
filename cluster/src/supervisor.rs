//! What a deployment does beside its run: it ends in good order when somebody asks for that, and writes a line of metrics a second.

use std::fs::{self, File};
use std::io::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use scenarios::folder::at;
use serde_json::json;
use sim_core::kernel::time::{SimTime, Span};
use sim_core::sim::Counters;
use udp::counts::Counts;
use udp::drive::{Listener, Order, Status};

use crate::deployment::Deployment;

/// True from the moment on when a run is to come to an orderly end. The handler of a signal may set it, or another thread.
pub type Stop = Arc<AtomicBool>;

/// Looks after a part from outside.
pub struct Supervisor {
    stop: Stop,
    drain: Span,
    metrics: File,
    failed: Option<io::Error>,
}

impl Supervisor {
    /// Writes metrics to `NAME.metrics.jsonl` beside the recording of the deployment. After a `stop` the run goes on for `drain`
    /// at most.
    ///
    /// # Errors
    /// If there can be no such file.
    pub fn new(deployment: &Deployment<'_>, stop: &Stop, drain: Span) -> io::Result<Supervisor> {
        let file = format!("{}.metrics.jsonl", deployment.name);
        let path = deployment.folder.join(file);
        let mut options = fs::OpenOptions::new();
        let metrics = options.create(true).append(true).open(&path);
        Ok(Supervisor {
            stop: Stop::clone(stop),
            drain,
            metrics: metrics.map_err(|error| at(&path, &error))?,
            failed: None,
        })
    }

    /// The run is over: were all metrics written?
    ///
    /// # Errors
    /// The first line that could not be written.
    pub fn finish(self) -> io::Result<()> {
        match self.failed {
            Some(error) => {
                let text = format!("the metrics could not be written: {error}");
                Err(io::Error::new(error.kind(), text))
            }
            None => Ok(()),
        }
    }
}

impl Listener for Supervisor {
    fn order(&mut self, _: &Status) -> Order {
        if self.stop.load(Ordering::Relaxed) {
            Order::Drain(self.drain)
        } else {
            Order::GoOn
        }
    }

    fn metrics(&mut self, now: SimTime, counts: &Counts, counters: &Counters) {
        let line = json!({
            "at_ns": now.as_nanos(),
            "messages": counters.messages,
            "received": counters.received,
            "indications": counters.indications,
            "writes": counters.writes,
            "timers": counters.timers,
            "memory_bytes": resident(),
            "counts": counts,
        });
        // Metrics that cannot be written are no reason to stop; the end tells.
        let line = format!("{line}\n");
        if let Err(error) = self.metrics.write_all(line.as_bytes()) {
            self.failed.get_or_insert(error);
        }
    }
}

/// Bytes of memory that this process has in use; 0 where it cannot be told.
fn resident() -> u64 {
    memory_stats::memory_stats().map_or(0, |usage| usage.physical_mem as u64)
}
