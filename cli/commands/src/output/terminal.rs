//! The terminal for the prints and the debugger of third-party code.

use std::io::{self, Write};

use kernel::protocol_spec::Terminal;

/// Writes to standard error, because standard output has the report, and reads standard input.
#[derive(Debug)]
pub struct StandardStreams;

impl Terminal for StandardStreams {
    fn write(&self, text: &str) {
        // If standard error is closed, there is nowhere to report the failure.
        let _ = io::stderr().write_all(text.as_bytes());
    }

    fn read_line(&self) -> String {
        let mut line = String::new();
        io::stdin().read_line(&mut line).map(|_| line).unwrap_or_default()
    }
}
