//! One request of the playground. It runs in a child process, so that even an endless handler can
//! be canceled.

use std::io::{self, BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, Command, Stdio, exit};
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::thread;
use std::time::{Duration, Instant};

use format::Trust;
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::files::{ScenarioFile, read_scenario};
use frontend::shell::program_name;
use playground::{Backend, Reply};
use registry::Registry;

/// The start of a reply (RFC 7464), which distinguishes it from anything that a protocol prints.
const RECORD_SEPARATOR: char = '\x1e';
/// The longest time that a poll waits for a reply.
const POLL_TIME: Duration = Duration::from_millis(200);

/// A running child process. Dropping it ends the process.
pub struct Job {
    child: Child,
    replies: Receiver<String>,
    pub polled_at: Instant,
}

impl Job {
    /// Starts `executable` for a `request`, which is one line. `file` is the scenario that the user
    /// named.
    pub fn start(
        executable: &Path,
        received: Trust,
        file: Option<&Path>,
        request: &str,
    ) -> io::Result<Job> {
        let mut child = Command::new(executable)
            .args(received.permit().map(|_| "--allow-programs"))
            .args(["view", "--job", "--live"])
            .args(file)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let output = BufReader::new(child.stdout.take().expect("the output should be piped"));
        let (sender, replies) = channel();
        thread::spawn(move || {
            let lines = output.lines().map_while(Result::ok);
            lines
                .filter_map(|it| Some(it.rsplit_once(RECORD_SEPARATOR)?.1.to_owned()))
                .try_for_each(|it| sender.send(it))
        });
        let mut job = Job { child, replies, polled_at: Instant::now() };
        writeln!(job.child.stdin.as_mut().expect("the input should be piped"), "{request}")?;
        Ok(job)
    }

    /// Returns the latest reply in JSON, or `null` if there is no new one.
    pub fn poll(&mut self) -> String {
        self.polled_at = Instant::now();
        match self.replies.recv_timeout(POLL_TIME) {
            Ok(first) => self.replies.try_iter().last().unwrap_or(first),
            Err(RecvTimeoutError::Timeout) => "null".to_owned(),
            Err(RecvTimeoutError::Disconnected) => {
                Reply::Crash("its process ended; see the terminal".to_owned()).to_json()
            }
        }
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        // The process has usually ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Handles the request on standard input. This is the child process.
pub fn execute(
    out: Console,
    registry: &Registry,
    received: Trust,
    file: Option<&Path>,
) -> Result<Exit, Error> {
    let mut request = String::new();
    io::stdin().read_line(&mut request).map_err(Error::io)?;
    // The input closes when the server ends, however that happens.
    thread::spawn(|| {
        let _ = io::copy(&mut io::stdin(), &mut io::sink());
        exit(Exit::Interrupted.code())
    });
    let send = |reply: &Reply| {
        out.write_bytes(format!("{RECORD_SEPARATOR}{}\n", reply.to_json()).as_bytes())
    };
    let mut backend = Backend::new(registry, &send);
    backend.command = program_name();
    if let Some(name) = file {
        let file = ScenarioFile::named(registry, received, None, name)?;
        match read_scenario(registry, &file.path) {
            Ok(text) => backend.open(&file.path.to_string_lossy(), &text, file.trust),
            Err(error) => backend.file_error = Some(error.message),
        }
    }
    backend.handle(request.as_bytes());
    Ok(Exit::Success)
}
