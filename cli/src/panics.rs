//! Panic handling. A protocol's panic is reported with its run, and any other panic is an internal error.

use std::panic::{AssertUnwindSafe, catch_unwind, set_hook};

use scenarios::run::{Panicked, record_panic_location};
use sim_core::kernel::property::Moment;
use sim_core::kernel::time::SimTime;

use crate::console::Console;
use crate::exit::Exit;

/// Runs the command, and prints how to report a bug if it panics.
pub fn catch_internal_errors(out: Console, work: impl FnOnce() -> Exit) -> Exit {
    // The default hook would also print protocol panics, which the run's report already covers.
    set_hook(Box::new(record_panic_location));
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|payload| {
        let outside_any_run = Moment {
            at: SimTime::ZERO,
            event: 0,
        };
        let panic = Panicked::from_payload(payload.as_ref(), outside_any_run);
        let (text, location) = (panic.message, panic.location.unwrap_or_default());
        out.eprintln(format_args!("internal error: {text} ({location})"));
        out.eprintln(
            "This is a bug in Stormglass. Please report it with the command and the scenario file.",
        );
        Exit::Internal
    })
}
