//! The standard output of `udp node`. A thread writes it, because a reader that has stopped must not
//! keep the node from obeying a signal.

use std::fmt::Display;
use std::io::{self, Write};
use std::thread;
use std::time::{Duration, Instant};

use crossbeam_channel::{Receiver, Sender, bounded};
use frontend::console::escape_control_characters;

/// The time for which an attempt waits for the writer.
const WAIT: Duration = Duration::from_millis(50);
/// The time for which a node that is stopping waits for the writer.
const PATIENCE: Duration = Duration::from_millis(500);

/// The event loop's end of standard output.
pub(super) struct Output {
    /// The lines that the writer does not have yet.
    lines: String,
    batches: Sender<String>,
    results: Receiver<io::Result<()>>,
    /// The start of the write that is in progress.
    writing_since: Option<Instant>,
    /// Whether the node has stopped waiting for a write, and discards all further lines.
    pub(super) is_abandoned: bool,
    /// The first error, other than a closed pipe.
    pub(super) error: Option<io::Error>,
}

impl Output {
    /// Starts the writer.
    pub(super) fn start() -> io::Result<Output> {
        let (batches, received) = bounded::<String>(1);
        let (sender, results) = bounded(1);
        let write = move || {
            for batch in received {
                let mut stdout = io::stdout().lock();
                let result = stdout.write_all(batch.as_bytes()).and_then(|()| stdout.flush());
                // Sending fails after the event loop has ended.
                let _ = sender.send(result);
            }
        };
        thread::Builder::new().name("output".to_owned()).spawn(write)?;
        Ok(Output {
            lines: String::new(),
            batches,
            results,
            writing_since: None,
            is_abandoned: false,
            error: None,
        })
    }

    pub(super) fn push(&mut self, line: impl Display) {
        if !self.is_abandoned {
            self.lines += &escape_control_characters(format!("{line}\n"), false);
        }
    }

    /// Waits briefly for the lines so far to be written, and returns whether that is done.
    pub(super) fn flush(&mut self, is_stopping: bool) -> bool {
        if !self.lines.is_empty() {
            let batch = std::mem::take(&mut self.lines);
            self.batches.send(batch).expect("the writer should outlive its channel");
            self.writing_since = Some(Instant::now());
        }
        let Some(since) = self.writing_since else { return true };
        // A suspension of the process can use up one wait.
        match self.results.recv_timeout(WAIT).or_else(|_| self.results.recv_timeout(WAIT)) {
            Ok(Err(error)) if error.kind() != io::ErrorKind::BrokenPipe => {
                self.error.get_or_insert(error);
            }
            Ok(_) => (),
            Err(_) if is_stopping && since.elapsed() > PATIENCE => self.is_abandoned = true,
            Err(_) => return false,
        }
        self.writing_since = None;
        true
    }
}
