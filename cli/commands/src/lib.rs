//! The commands of `stormglass`, as a function of a registry. This crate depends on no protocol
//! family, so it is not rebuilt when a protocol changes.

mod args;
mod build_id;
mod command_line;
mod commands;
mod errors;
mod output;
mod panics;
mod program_version;
mod runner;
mod saved;
mod signals;

use std::thread;

use registry::Registry;

use command_line::parse_and_run;

/// Runs the command-line interface with the protocols of `registry`, then exits the process.
pub fn main(registry: &Registry) -> ! {
    if cfg!(windows) {
        // The main thread has 1 MiB of stack on Windows, and 8 MiB on Linux and macOS.
        thread::scope(|scope| {
            let builder = thread::Builder::new().stack_size(8 << 20);
            // If no thread can be started, the main thread runs the command.
            let _ = builder.spawn_scoped(scope, || parse_and_run(registry));
        });
    }
    parse_and_run(registry)
}
