//! The error that ends a command.

use std::fmt::Display;
use std::io;
use std::path::Path;

use crate::exit::Exit;

const LABEL: &str = "error: ";

/// The reason why a command could not finish. A verdict, such as a violated assertion, is not an
/// error.
#[derive(Debug)]
pub struct Error {
    /// The text for standard error, including its label.
    pub message: String,
    /// The exit status.
    pub exit: Exit,
}

impl Error {
    /// Creates an error that is printed as `error: MESSAGE`.
    pub fn new(exit: Exit, message: impl Display) -> Error {
        Error::unlabeled(exit, format_args!("{LABEL}{message}"))
    }

    /// Creates an error that is printed without the `error:` label.
    pub fn unlabeled(exit: Exit, message: impl Display) -> Error {
        let message = message.to_string();
        Error { message, exit }
    }

    /// Returns the message without its label, for use inside a note or a warning.
    pub fn reason(&self) -> &str {
        self.message.strip_prefix(LABEL).unwrap_or(&self.message)
    }

    /// Creates an error for invalid arguments or an invalid scenario.
    pub fn usage(message: impl Display) -> Error {
        Error::new(Exit::Usage, message)
    }

    /// Creates an I/O error.
    pub fn io(message: impl Display) -> Error {
        Error::new(Exit::Io, message)
    }

    /// Creates an I/O error that names a file or directory.
    pub fn file(path: &Path, error: impl Display) -> Error {
        Error::io(format_args!("{}: {error}", path.display()))
    }

    /// Converts an error from reading a saved run. A missing file is a usage error.
    pub fn read(error: io::Error) -> Error {
        match error.kind() {
            io::ErrorKind::NotFound => Error::usage(error),
            _ => Error::io(error),
        }
    }
}
