//! Executes a program without the supervisor, on any platform.

use std::io::{self, Read, Write};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, SyncSender, channel, sync_channel};
use std::thread;
use std::time::{Duration, Instant};

use serde::Deserialize;
use supervisor::{Clocks, Options, Step, StepEnd};

/// The interval at which the output of a program is collected in real time.
const POLL_INTERVAL: Duration = Duration::from_millis(2);
/// Maximum time to wait for the remaining output of a program that has exited.
const EXIT_GRACE: Duration = Duration::from_millis(200);
/// The size of one read, in bytes.
const CHUNK_BYTES: usize = 1 << 16;
/// Maximum number of chunks that wait for the simulator. A program that writes more is blocked.
const QUEUED_CHUNKS_MAX: usize = 256;

enum Chunk {
    Stdout(Vec<u8>),
    Stderr(Vec<u8>),
}

/// The line that ends a step in virtual time.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct EndOfStep {
    #[serde(deserialize_with = "Option::deserialize")] // Makes the field required.
    wake: Option<u64>,
}

/// A child process, with one thread for each standard stream so that the simulator never blocks on
/// a pipe.
pub struct PipedProcess {
    child: Child,
    /// A shell that kills its process group, which includes the child, when its input closes. That
    /// also happens if the simulator is killed.
    reaper: Option<Child>,
    options: Options,
    input: Sender<String>,
    output: Receiver<Chunk>,
    /// The real time and the monotonic clock at the first step.
    origin: Option<(Instant, u64)>,
}

impl PipedProcess {
    pub fn spawn(mut command: Command, options: Options) -> io::Result<PipedProcess> {
        let reaper = spawn_reaper(&mut command)?;
        let (stdin, mut input_pipe) = io::pipe()?;
        let stdout = io::pipe()?;
        let stderr = io::pipe()?;
        let (input, lines) = channel::<String>();
        let (sender, output) = sync_channel(QUEUED_CHUNKS_MAX);
        let write = move |line: String| input_pipe.write_all(line.as_bytes());
        thread::Builder::new().spawn(move || lines.into_iter().try_for_each(write))?;
        forward(stdout.0, sender.clone(), Chunk::Stdout)?;
        forward(stderr.0, sender, Chunk::Stderr)?;
        Ok(PipedProcess {
            child: command.stdin(stdin).stdout(stdout.1).stderr(stderr.1).spawn()?,
            reaper,
            options,
            input,
            output,
            origin: None,
        })
    }

    /// Sends the clocks and the message as one line, and collects the output up to the line
    /// `{"wake": DEADLINE}`.
    pub fn step_in_virtual_time(&mut self, clocks: Clocks, message: Option<&str>) -> Step {
        let Clocks { monotonic, wall, .. } = clocks;
        let message = message.unwrap_or("null");
        let line = format!("{{\"time\":{monotonic},\"wall_time\":{wall},\"message\":{message}}}\n");
        // If the program has closed its input, the step ends with its exit or a timeout.
        let _ = self.input.send(line);
        let mut step = self.collect(self.options.step_timeout, |stdout| {
            let lines = stdout.strip_suffix(b"\n")?;
            let start = lines.iter().rposition(|byte| *byte == b'\n').map_or(0, |index| index + 1);
            let end: EndOfStep = serde_json::from_slice(&lines[start..]).ok()?;
            stdout.truncate(start);
            Some(StepEnd::Idle(end.wake))
        });
        // The order of the two pipes is not deterministic, so the standard error only explains a
        // failure.
        if matches!(step.end, StepEnd::Idle(_)) {
            step.stderr.clear();
        }
        step
    }

    /// Waits until the real time has caught up with `clocks`, sends `line`, and returns the output
    /// so far.
    pub fn step_in_real_time(&mut self, clocks: Clocks, line: String) -> Step {
        let (start, offset) = *self.origin.get_or_insert((Instant::now(), clocks.monotonic));
        let due = Duration::from_nanos(clocks.monotonic.saturating_sub(offset));
        thread::sleep(due.saturating_sub(start.elapsed()));
        if !line.is_empty() {
            let _ = self.input.send(line);
        }
        let mut step = self.collect(Duration::ZERO, |_| None);
        if step.end == StepEnd::TimedOut {
            let next = Duration::from_nanos(clocks.monotonic) + POLL_INTERVAL;
            step.end = StepEnd::Idle(next.as_nanos().try_into().ok());
        }
        step
    }

    /// Collects output until `find_end` accepts the standard output, or until no output is
    /// available after `timeout`.
    fn collect(
        &mut self,
        timeout: Duration,
        find_end: impl Fn(&mut Vec<u8>) -> Option<StepEnd>,
    ) -> Step {
        let mut stdout = Vec::new();
        let mut stderr = Vec::new();
        let start = Instant::now();
        let mut timeout = timeout;
        let mut status = None;
        let end = loop {
            match self.output.recv_timeout(timeout.saturating_sub(start.elapsed())) {
                Ok(Chunk::Stdout(bytes)) => stdout.extend(bytes),
                Ok(Chunk::Stderr(bytes)) => stderr.extend(bytes),
                Err(error) => match (status, self.child.try_wait().ok().flatten()) {
                    (Some(status), _) => break StepEnd::Exited(status),
                    (None, Some(exit)) => {
                        (status, timeout) = (Some(exit), start.elapsed() + EXIT_GRACE)
                    }
                    // The streams close shortly before the process exits.
                    _ if error == RecvTimeoutError::Disconnected && start.elapsed() < timeout => {
                        thread::sleep(POLL_INTERVAL);
                    }
                    _ => break StepEnd::TimedOut,
                },
            }
            if stdout.len() + stderr.len() > self.options.output_limit {
                break StepEnd::TooMuchOutput;
            }
            if let Some(end) = find_end(&mut stdout) {
                break end;
            }
        };
        Step { stdout, stderr, end, ..Step::default() }
    }
}

impl Drop for PipedProcess {
    fn drop(&mut self) {
        let _ = self.child.kill();
        // Waiting for the reaper closes its input.
        for process in [&mut self.child].into_iter().chain(&mut self.reaper) {
            let _ = process.wait();
        }
    }
}

/// Starts a thread that sends everything from `pipe` to `sender`.
fn forward(
    mut pipe: io::PipeReader,
    sender: SyncSender<Chunk>,
    wrap: fn(Vec<u8>) -> Chunk,
) -> io::Result<()> {
    let mut buffer = vec![0; CHUNK_BYTES];
    let thread = thread::Builder::new().spawn(move || {
        while let Ok(length @ 1..) = pipe.read(&mut buffer)
            && sender.send(wrap(buffer[..length].to_vec())).is_ok()
        {}
    });
    thread.map(drop)
}

/// Starts the reaper of a new process group, and adds `command` to that group.
#[cfg(unix)]
fn spawn_reaper(command: &mut Command) -> io::Result<Option<Child>> {
    use std::os::unix::process::CommandExt;

    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", "read -r line; kill -s KILL 0"]).process_group(0);
    let reaper = shell.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()?;
    command.process_group(reaper.id().cast_signed());
    Ok(Some(reaper))
}

/// Other platforms have no process groups. If the simulator is killed, the program must exit at the
/// end of its input.
#[cfg(not(unix))]
fn spawn_reaper(command: &mut Command) -> io::Result<Option<Child>> {
    command.stdin(Stdio::null());
    Ok(None)
}
