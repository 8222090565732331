//! The interpreter's process, and the protocol that `_host.py` speaks.

use std::ffi::OsString;
use std::io::{BufRead, BufReader, Write};
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, ChildStdout, Command, Stdio};

use kernel::protocol_spec::{ForeignPanic, HostingError, Permit, Terminal};
use serde::Deserialize;
use serde_json::json;
use serde_json::value::RawValue;

macro_rules! modules {
    ($($name:literal),+) => { [$(($name, include_str!(concat!("../stormglass/", $name, ".py")))),+] };
}

/// The modules of the package `stormglass`.
const MODULES: [(&str, &str); 11] = modules!(
    "__init__",
    "_describe",
    "_guards",
    "_host",
    "_state",
    "_step",
    "_values",
    "node",
    "ports",
    "properties",
    "testing"
);

/// Executes the first line of input, which is [`IMPORTER`]. It ignores files that shadow the
/// standard library.
const BOOTSTRAP: &str = "import sys;sys.path[:]=filter(None,sys.path);import json,os;\
    requests=os.fdopen(os.dup(0),'rb');exec(json.loads(requests.readline()))";
const IMPORTER: &str = include_str!("../stormglass/_bootstrap.py");

/// The reason why a request has no result.
#[derive(Clone, Debug, Deserialize)]
pub enum Failure {
    /// A handler raised an exception.
    Exception { message: String, location: Option<String> },
    /// The interpreter cannot continue.
    Fatal(String),
}

impl Failure {
    pub fn into_message(self) -> String {
        let (Failure::Exception { message, .. } | Failure::Fatal(message)) = self;
        message
    }

    /// Ends the run.
    pub fn raise(self) -> ! {
        match self {
            Failure::Exception { message, location } => {
                resume_unwind(Box::new(ForeignPanic { message, location }))
            }
            Failure::Fatal(message) => resume_unwind(Box::new(HostingError(message))),
        }
    }
}

/// The services that a handler can use while it runs.
pub trait Callbacks {
    /// Returns a random integer below `count`.
    fn pick(&mut self, count: u32) -> u32;

    /// Returns the terminal, if a user watches this execution.
    fn terminal(&self) -> Option<&dyn Terminal>;
}

/// The callbacks of code that makes no random choices.
pub struct Unattended;

impl Callbacks for Unattended {
    fn pick(&mut self, _: u32) -> u32 {
        0
    }

    fn terminal(&self) -> Option<&dyn Terminal> {
        None
    }
}

/// The result of a request.
#[derive(Deserialize)]
pub struct Reply {
    /// The effects of each input, in JSON.
    pub effects: Vec<Box<RawValue>>,
    /// The lines that the last input printed.
    #[serde(default)]
    pub log: Vec<String>,
    /// Whether the last input read the wall clock and the monotonic clock.
    #[serde(default)]
    pub reads: [bool; 2],
    /// The answer to the query.
    #[serde(default)]
    pub answer: String,
}

/// A line from the interpreter.
#[derive(Deserialize)]
enum Output {
    Pick(u32),
    Write(String),
    ReadLine,
    Done(Reply),
    Failed(Failure),
}

/// A running interpreter. Dropping it ends the process.
pub struct Interpreter {
    child: Child,
    input: ChildStdin,
    output: BufReader<ChildStdout>,
    line: String,
}

impl Interpreter {
    /// Starts `executable`, which then waits for the description of a program.
    pub fn spawn(_: Permit, executable: &Path, directory: &Path) -> Result<Interpreter, Failure> {
        let mut command = Command::new(executable);
        command
            .args(["-B", "-c", BOOTSTRAP])
            .current_dir(directory)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped());
        // The order of a set depends on the hash seed, and optimization would remove the assertions
        // of properties.
        command.env("PYTHONHASHSEED", "0").env_remove("PYTHONOPTIMIZE").env_remove("PYTHONINSPECT");
        let describe =
            |error| Failure::Fatal(format!("cannot start `{}`: {error}", executable.display()));
        let mut child = command.spawn().map_err(describe)?;
        let (input, output) =
            child.stdin.take().zip(child.stdout.take()).expect("the streams should be piped");
        let mut interpreter =
            Interpreter { child, input, output: BufReader::new(output), line: String::new() };
        interpreter.send(format!("{}\n{}", json!(IMPORTER), json!(MODULES)));
        Ok(interpreter)
    }

    /// Sends one line, and serves callbacks until the reply arrives.
    pub fn request(
        &mut self,
        line: String,
        callbacks: &mut dyn Callbacks,
    ) -> Result<Reply, Failure> {
        self.send(line);
        loop {
            self.line.clear();
            if !self.output.read_line(&mut self.line).is_ok_and(|length| length > 0) {
                let status = self
                    .child
                    .wait()
                    .map_or_else(|error| error.to_string(), |status| status.to_string());
                return Err(Failure::Fatal(format!("the Python interpreter has ended ({status})")));
            }
            match serde_json::from_str(&self.line) {
                Ok(Output::Done(reply)) => return Ok(reply),
                Ok(Output::Failed(failure)) => return Err(failure),
                Ok(Output::Pick(count)) => self.send(callbacks.pick(count).to_string()),
                Ok(Output::Write(text)) => {
                    callbacks.terminal().iter().for_each(|it| it.write(&text))
                }
                Ok(Output::ReadLine) => {
                    self.send(
                        json!(callbacks.terminal().map(|it| it.read_line()).unwrap_or_default())
                            .to_string(),
                    );
                }
                Err(error) => {
                    return Err(Failure::Fatal(format!(
                        "the Python interpreter sent an invalid line: {error}"
                    )));
                }
            }
        }
    }

    fn send(&mut self, mut line: String) {
        line.push('\n');
        // If the interpreter has ended, the next read reports that.
        let _ = self.input.write_all(line.as_bytes());
    }
}

impl Drop for Interpreter {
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
