//! The standard output of `udp node`. A reader that has stopped must not keep the node from obeying
//! a signal, so no write blocks for long.

use std::collections::VecDeque;
use std::fmt::Display;
use std::io::{self, Write};
use std::time::{Duration, Instant};

use udp::platform::{ATOMIC_WRITE_MAX, wait_until_writable};

use crate::output::console::escape_control_characters;

/// The time for which one attempt waits for the reader.
const WAIT: Duration = Duration::from_millis(50);
/// The time for which a node that is stopping waits for the reader.
const PATIENCE: Duration = Duration::from_millis(500);

/// The lines that have not been written yet.
#[derive(Default)]
pub(super) struct Output {
    lines: VecDeque<Vec<u8>>,
    /// The time after which a node that is stopping discards what it cannot write immediately.
    patience_end: Option<Instant>,
    /// The number of lines that were discarded. No line follows them.
    pub(super) discarded: usize,
    /// The first error, other than a closed pipe.
    pub(super) error: Option<io::Error>,
}

impl Output {
    pub(super) fn push(&mut self, line: impl Display) {
        self.lines.push_back(escape_control_characters(format!("{line}\n"), false).into_bytes());
    }

    /// Writes lines for a short time, and returns whether none is left.
    pub(super) fn flush(&mut self, is_stopping: bool) -> bool {
        if self.lines.is_empty() {
            return true;
        }
        let now = Instant::now();
        let has_patience = !is_stopping || now < *self.patience_end.get_or_insert(now + PATIENCE);
        let end = if has_patience { now + WAIT } else { now };
        let mut stdout = io::stdout().lock();
        while let Some(line) = self.lines.front_mut() {
            if self.discarded > 0
                || !wait_until_writable(&stdout, end.saturating_duration_since(Instant::now()))
            {
                if has_patience {
                    return false;
                }
                self.discarded += std::mem::take(&mut self.lines).len();
                break;
            }
            let length = line.len().min(ATOMIC_WRITE_MAX);
            let result = stdout.write_all(&line[..length]).and_then(|()| stdout.flush());
            if let Err(error) = result
                && error.kind() != io::ErrorKind::BrokenPipe
            {
                self.error.get_or_insert(error);
            }
            line.drain(..length);
            if line.is_empty() {
                self.lines.pop_front();
            }
        }
        if self.discarded == 0 {
            self.patience_end = None;
        }
        true
    }
}
