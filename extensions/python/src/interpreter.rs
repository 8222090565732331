//! The choice of the interpreter: a child process, or one that the embedding program provides.

use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use kernel::protocol_spec::Permit;

use crate::channel::{Channel, Failure};
use crate::pipes::{Pipes, find_executable};

/// A function that returns a new host with this working directory, before it loads a program.
pub type StartHost = fn(&Path) -> Box<dyn Channel>;

static EMBEDDED: OnceLock<StartHost> = OnceLock::new();

/// Makes all Python protocols use the hosts of `start` instead of child processes. Only the first
/// call has an effect.
pub fn embed_interpreter(start: StartHost) {
    EMBEDDED.get_or_init(|| start);
}

/// A way to start hosts.
pub enum Interpreter {
    Executable(PathBuf),
    Embedded(StartHost),
}

impl Interpreter {
    pub fn find() -> Result<Interpreter, Failure> {
        if let Some(start) = EMBEDDED.get() {
            return Ok(Interpreter::Embedded(*start));
        }
        let message = "Python was not found; install Python 3.9 or later, or set \
            `STORMGLASS_PYTHON` to its path";
        let executable = find_executable().ok_or_else(|| Failure::fatal(message.to_owned()))?;
        Ok(Interpreter::Executable(executable))
    }

    pub fn path(&self) -> String {
        match self {
            Interpreter::Executable(path) => path.display().to_string(),
            Interpreter::Embedded(_) => "python".to_owned(),
        }
    }

    pub fn start(&self, permit: Permit, directory: &Path) -> Result<Box<dyn Channel>, Failure> {
        match self {
            Interpreter::Executable(path) => Ok(Box::new(Pipes::spawn(permit, path, directory)?)),
            Interpreter::Embedded(start) => Ok(start(directory)),
        }
    }
}
