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
use crate::stack_dump;
use crate::watchdog::Watchdog;

macro_rules! modules {
    ($($name:literal),+) => { &[$(($name, include_str!(concat!("../stormglass/", $name, ".py")))),+] };
}

/// The modules of the package `stormglass`.
const MODULES: &[(&str, &str)] = modules!(
    "__init__",
    "_components",
    "_copies",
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
    "invariants",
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
/// The header of the empty frame with which an interpreter confirms that it counts lines.
const COUNTING: u32 = u32::MAX;
/// The first bytes that `faulthandler` writes. No frame is as long as this header would state.
const STACK_DUMP: u32 = u32::from_le_bytes(*b"Stac");

/// A message from an interpreter.
enum Frame {
    Reply(Vec<u8>),
    Question(Vec<u8>),
    Counting,
    /// The stack of a handler that is stuck in C.
    Stack(Failure),
}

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
    /// The working directory of the interpreter.
    directory: PathBuf,
}

impl Pipes {
    /// Starts `executable`, which then waits for the request to load a program.
    pub fn spawn(_: Permit, executable: &Path, directory: &Path) -> Result<Pipes, Failure> {
        if !directory.is_dir() {
            return Err(Failure::fatal(format!("there is no directory {}", directory.display())));
        }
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
        let mut streams = Streams {
            child,
            input,
            output: BufReader::new(output),
            frame: Vec::new(),
            directory: dunce::canonicalize(directory).unwrap_or_default(),
        };
        let mut modules = Writer::default();
        modules.tuple(MODULES.len());
        for (name, source) in MODULES {
            modules.tuple(2).text(name).text(source);
        }
        streams.send(IMPORTER.as_bytes());
        streams.send(&modules.0);
        let Ok(Frame::Reply(greeting)) = streams.receive() else {
            return Err(streams.describe_exit());
        };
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
                Ok(Frame::Question(question)) => {
                    streams.send(&watchdog.while_paused(|| answer(&question)))
                }
                Ok(Frame::Counting) => watchdog.confirm_counting(),
                Ok(Frame::Reply(reply)) => break Ok(reply),
                Ok(Frame::Stack(stack)) => {
                    let _ = streams.child.kill();
                    let reason = watchdog.end_request().unwrap_or_default();
                    return Err(Failure { message: reason + &stack.message, ..stack });
                }
                Err(error) => break Err(error),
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

    fn receive(&mut self) -> io::Result<Frame> {
        let mut header = [0; 4];
        self.output.read_exact(&mut header)?;
        let header = match u32::from_le_bytes(header) {
            COUNTING => return Ok(Frame::Counting),
            STACK_DUMP => {
                return Ok(Frame::Stack(stack_dump::read(&mut self.output, &self.directory)));
            }
            header => header,
        };
        let mut bytes = vec![0; (header & !QUESTION) as usize];
        self.output.read_exact(&mut bytes)?;
        Ok(if header & QUESTION == 0 { Frame::Reply(bytes) } else { Frame::Question(bytes) })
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
    let names = if cfg!(windows) { ["python", "py"] } else { ["python3", "python"] };
    let scripts = std::env::current_exe().ok().and_then(|it| Some(it.parent()?.to_owned()));
    let environment =
        scripts.filter(|it| it.with_file_name("pyvenv.cfg").exists()).map(OsString::from);
    let in_environment =
        names.iter().find_map(|name| which::which_in(name, environment.as_ref(), ".").ok());
    let on_path = || names.iter().filter_map(|name| which::which_all(name).ok()).flatten();
    in_environment.or_else(|| first_installed(on_path()))
}

/// Returns the first interpreter that is no alias of the Microsoft Store, or else the first alias. An
/// alias exists even without Python, and then only opens the Store.
fn first_installed(candidates: impl Iterator<Item = PathBuf>) -> Option<PathBuf> {
    let is_alias =
        |path: &PathBuf| path.parent().is_some_and(|parent| parent.ends_with("WindowsApps"));
    // The Store's launcher, `py`, has an alias only if it is installed.
    candidates.min_by_key(|path| {
        (is_alias(path), is_alias(path) && path.file_stem() != Some("py".as_ref()))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_alias_of_the_store_hides_no_interpreter() {
        let first = |paths: &[&str]| first_installed(paths.iter().map(PathBuf::from)).unwrap();
        let stub = "Microsoft/WindowsApps/python.exe";
        for other in ["Python313/python.exe", "Windows/py.exe", "Microsoft/WindowsApps/py.exe"] {
            assert_eq!(first(&[stub, other]), Path::new(other));
        }
        assert_eq!(first(&[stub]), Path::new(stub));
        assert_eq!(first(&["a/python.exe", "b/py.exe"]), Path::new("a/python.exe"));
    }
}
