//! The operations on the standard input of `udp node`.

use std::io::{self, BufRead, Read};
use std::sync::Arc;
use std::thread;

use crossbeam_channel::{Receiver, Sender, bounded};
use format::{BYTES_MAX, Code, InvalidScenario, Scenario, Severity};
use frontend::console::{Console, sanitize};
use kernel::id::NodeId;
use kernel::time::SimDuration;
use udp::sockets::Waker;

/// The number of lines that are read ahead. The writer blocks while the node takes no requests.
const LINES_MAX: usize = 256;

/// The encoded request of a line, or the line's number and the reason for its rejection.
pub(super) type Line = Result<Vec<u8>, (u64, String)>;

/// The event loop's end of standard input.
pub(super) struct Input {
    requests: Receiver<Line>,
    /// It has a second owner until the input ends.
    is_reading: Arc<()>,
}

/// The reader of standard input, before its thread starts.
pub(super) struct Reader {
    out: Console,
    scenario: Scenario,
    node: NodeId,
    requests: Sender<Line>,
    _is_reading: Arc<()>,
}

impl Input {
    pub(super) fn new(out: Console, scenario: &Scenario, node: NodeId) -> (Self, Reader) {
        let (sender, requests) = bounded(LINES_MAX);
        let is_reading = Arc::new(());
        let reader = Reader {
            out,
            scenario: scenario.clone(),
            node,
            requests: sender,
            _is_reading: Arc::clone(&is_reading),
        };
        (Input { requests, is_reading }, reader)
    }

    pub(super) fn next_line(&self) -> Option<Line> {
        self.requests.try_recv().ok()
    }

    pub(super) fn has_requests(&self) -> bool {
        !self.requests.is_empty()
    }

    /// Returns whether more requests may follow.
    pub(super) fn is_open(&self) -> bool {
        Arc::strong_count(&self.is_reading) > 1 || self.has_requests()
    }
}

impl Reader {
    /// Starts a thread that parses each line, and wakes the event loop.
    pub(super) fn spawn(self, waker: Waker) -> io::Result<()> {
        let read = move || {
            if let Err(error) = self.read_lines(&waker) {
                self.out.eprintln(format_args!("error: cannot read standard input: {error}"));
            }
        };
        thread::Builder::new().name("input".to_owned()).spawn(read).map(drop)
    }

    fn read_lines(&self, waker: &Waker) -> io::Result<()> {
        let mut input = io::stdin().lock();
        for number in 1.. {
            udp::platform::wait_for_foreground_input();
            let mut line = Vec::new();
            if input.by_ref().take(BYTES_MAX as u64).read_until(b'\n', &mut line)? == 0 {
                break;
            }
            let request = if line.len() < BYTES_MAX {
                self.parse(&line)
            } else {
                input.skip_until(b'\n')?;
                Err(format!("the line has more than {BYTES_MAX} bytes"))
            };
            let Some(request) = request.transpose() else { continue };
            if let Err(reason) = &request {
                let reason = sanitize(reason);
                self.out.eprintln(format_args!("error: line {number} of standard input: {reason}"));
            }
            // Sending fails after the event loop has ended.
            if self.requests.send(request.map_err(|reason| (number, reason))).is_err() {
                break;
            }
            waker.wake();
        }
        Ok(())
    }

    /// Returns the encoded request of a line, or `None` if the line is empty or a comment.
    fn parse(&self, line: &[u8]) -> Result<Option<Vec<u8>>, String> {
        let line = input::decode(line).map_err(|_| "it is not valid UTF-8")?;
        let line = line.trim();
        if line.is_empty() || line.starts_with("//") {
            return Ok(None);
        }
        let parsed = self.scenario.with_only_request(SimDuration::ZERO, self.node, line);
        let parsed = parsed.map_err(|error| self.describe(&error))?;
        run::encode_only_request(&parsed).map(Some).map_err(str::to_owned)
    }

    fn describe(&self, error: &InvalidScenario) -> String {
        let InvalidScenario::Rejected { diagnostics, .. } = error else {
            return error.to_string();
        };
        let first = diagnostics.iter().find(|it| it.severity == Severity::Error);
        // The usage helps more than the parser's advice, which is meant for a scenario file.
        let Some(first) = first.filter(|it| !matches!(it.code, Code::S001 | Code::S003)) else {
            return format!("invalid syntax ({})", usage(&self.scenario));
        };
        match &first.help {
            Some((help, _)) => format!("{} ({help})", first.title),
            None => format!("{} ({})", first.title, usage(&self.scenario)),
        }
    }
}

/// Describes the lines that a node accepts.
pub(super) fn usage(scenario: &Scenario) -> String {
    let operations = Vec::from_iter(scenario.protocol.entry.operation_names());
    if operations.is_empty() {
        return "this protocol has no operations".to_owned();
    }
    format!(
        "write one operation per line, in the form `Name(\"text\", 1)`; the operations are: {}",
        operations.join(", ")
    )
}
