//! A host in a child process. `_bootstrap.py` is the other side of the pipes.
//!
//! Each frame starts with its length in four bytes. The highest bit marks a question of the host.

use std::ffi::OsString;
use std::io::{self, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use affinity::PinnedThread;
use kernel::protocol_spec::Permit;

use crate::channel::{Channel, Failure, Limits};
use crate::host::decode_reply;
use crate::marshal::{Reader, Writer};
use crate::watchdog::Watchdog;

macro_rules! modules {
    ($($name:literal),+) => { &[$(($name, include_str!(concat!("../stormglass/", $name, ".py")))),+] };
}

/// The modules of the package `stormglass`.
const MODULES: &[(&str, &str)] = modules!(
    "__init__",
    "_components",
    "_describe",
    "_disk",
    "_guards",
    "_host",
    "_interpreter",
    "_linearizability",
    "_loops",
    "_opaque",
    "_output",
    "_replicas",
    "_results",
    "_runtime",
    "_scenario",
    "_script",
    "_state",
    "_step",
    "_tasks",
    "_values",
    "_virtual",
    "clocked",
    "node",
    "ports",
    "properties",
    "rpc",
    "testing"
);

/// Executes the first frame, which is [`IMPORTER`]. It ignores files that shadow the standard
/// library.
const BOOTSTRAP: &str = "import sys;sys.path[:]=filter(None,sys.path);import os;\
    requests=os.fdopen(os.dup(0),'rb');\
    exec(requests.read(int.from_bytes(requests.read(4),'little')))";
const IMPORTER: &str = include_str!("../stormglass/_bootstrap.py");

const QUESTION: u32 = 1 << 31;

/// A running interpreter. Dropping it ends the process.
pub struct Pipes {
    watchdog: Watchdog,
    streams: Streams,
}

struct Streams {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    frame: Vec<u8>,
}

impl Pipes {
    /// Starts `executable`, which then waits for the request to load a program.
    pub fn spawn(_: Permit, executable: &Path, directory: &Path) -> Result<Pipes, Failure> {
        let mut command = Command::new(executable);
        command
            .args(["-B", "-c", BOOTSTRAP])
            .current_dir(directory)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        // The order of a set depends on the hash seed, and optimization would remove the assertions
        // of properties.
        command.env("PYTHONHASHSEED", "0").env_remove("PYTHONOPTIMIZE").env_remove("PYTHONINSPECT");
        command.env("TZ", "UTC0");
        let describe =
            |error| Failure::fatal(format!("cannot start `{}`: {error}", executable.display()));
        let mut child = command.spawn().map_err(describe)?;
        let (input, output) =
            child.stdin.take().zip(child.stdout.take()).expect("the streams should be piped");
        let mut streams =
            Streams { child, input, output: BufReader::new(output), frame: Vec::new() };
        let mut modules = Writer::default();
        modules.tuple(MODULES.len());
        for (name, source) in MODULES {
            modules.tuple(2).text(name).text(source);
        }
        streams.send(IMPORTER.as_bytes());
        streams.send(&modules.0);
        let (_, greeting) = streams.receive().map_err(|_| streams.describe_exit())?;
        let watchdog = Watchdog::start(streams.child.id(), Reader(&greeting).integer()?)
            .map_err(|error| Failure::fatal(format!("cannot watch the interpreter: {error}")))?;
        Ok(Pipes { watchdog, streams })
    }
}

impl Channel for Pipes {
    fn call(
        &mut self,
        request: &[u8],
        limits: Limits,
        answer: &mut dyn FnMut(&[u8]) -> Vec<u8>,
    ) -> Result<Vec<u8>, Failure> {
        let Pipes { watchdog, streams } = self;
        watchdog.begin_request(limits);
        streams.send(request);
        let reply = loop {
            match streams.receive() {
                Ok((true, question)) => streams.send(&watchdog.while_paused(|| answer(&question))),
                other => break other.map(|(_, reply)| reply),
            }
        };
        match (watchdog.end_request(), reply) {
            (None, Ok(reply)) => Ok(reply),
            (None, Err(_)) => Err(streams.describe_exit()),
            (Some(reason), reply) => match reply.map(decode_reply) {
                // An exception or an endless loop does not depend on the speed of the machine.
                Ok(Err(failure)) if !failure.is_fatal => {
                    watchdog.reset();
                    Err(failure)
                }
                // An interrupted interpreter sends its stack, if it still can.
                Ok(Err(stack)) => Err(Failure { message: reason + &stack.message, ..stack }),
                _ => Err(Failure::fatal(reason)),
            },
        }
    }

    fn follow(&mut self, caller: &PinnedThread) {
        caller.attract(self.watchdog.process());
    }
}

impl Streams {
    fn send(&mut self, bytes: &[u8]) {
        let length = u32::try_from(bytes.len()).unwrap_or(u32::MAX);
        self.frame.clear();
        self.frame.extend(length.to_le_bytes());
        self.frame.extend_from_slice(bytes);
        // If the interpreter has ended, the next read reports that.
        let _ = self.input.write_all(&self.frame);
    }

    /// Returns whether the next frame is a question, and its contents.
    fn receive(&mut self) -> io::Result<(bool, Vec<u8>)> {
        let mut header = [0; 4];
        self.output.read_exact(&mut header)?;
        let header = u32::from_le_bytes(header);
        let mut bytes = vec![0; (header & !QUESTION) as usize];
        self.output.read_exact(&mut bytes)?;
        Ok((header & QUESTION != 0, bytes))
    }

    fn describe_exit(&mut self) -> Failure {
        let status = self.child.wait().map_or_else(|it| it.to_string(), |it| it.to_string());
        Failure::fatal(format!("the Python interpreter has ended ({status})"))
    }
}

impl Drop for Streams {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// Returns the interpreter: the one that `STORMGLASS_PYTHON` names, the one in the environment of
/// this executable, or the one on the `PATH`.
pub fn find_executable() -> Option<PathBuf> {
    if let Some(named) = std::env::var_os("STORMGLASS_PYTHON") {
        return which::which(named).ok();
    }
    // On Windows, `python3` is usually a stub that opens the app store.
    let names = if cfg!(windows) { ["python", "py"] } else { ["python3", "python"] };
    let scripts = std::env::current_exe().ok().and_then(|it| Some(it.parent()?.to_owned()));
    let environment =
        scripts.filter(|it| it.with_file_name("pyvenv.cfg").exists()).map(OsString::from);
    let in_environment =
        names.iter().find_map(|name| which::which_in(name, environment.as_ref(), ".").ok());
    in_environment.or_else(|| names.iter().find_map(|name| which::which(name).ok()))
}
