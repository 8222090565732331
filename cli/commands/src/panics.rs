//! Panic handling. A protocol's panic is reported with its run, and any other panic is an internal
//! error.

use std::panic::{AssertUnwindSafe, catch_unwind, set_hook};

use frontend::console::Console;
use frontend::exit::Exit;
use kernel::property::Moment;
use kernel::time::SimTime;
use run::{ProtocolPanic, record_panic_location};

/// Runs `command`. If it panics, prints the panic and asks the user to report a bug.
pub fn catch_internal_errors(out: Console, command: impl FnOnce() -> Exit) -> Exit {
    // The default hook would also print protocol panics, which the run's report already covers.
    set_hook(Box::new(record_panic_location));
    catch_unwind(AssertUnwindSafe(command)).unwrap_or_else(|payload| {
        let outside_any_run = Moment { at: SimTime::ZERO, event: 0 };
        let panic = ProtocolPanic::from_payload(payload.as_ref(), outside_any_run);
        let text = panic.message;
        let location = panic.location.unwrap_or_default();
        out.eprintln(format_args!("internal error: {text} ({location})"));
        out.eprintln(
            "This is a bug in Stormglass. Please report it with the command and the scenario file.",
        );
        Exit::Internal
    })
}
