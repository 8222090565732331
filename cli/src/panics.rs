//! Panics: those of a protocol are reported with its run, all others are bugs of ours.

use std::panic::{AssertUnwindSafe, catch_unwind, set_hook};

use scenarios::run::{Panicked, record_panic_location};
use sim_core::kernel::property::Moment;
use sim_core::kernel::time::SimTime;

use crate::exit::Exit;
use crate::out::Out;

/// Does the work of the program. If it panics, says how to report that.
pub fn guarded(out: Out, work: impl FnOnce() -> Exit) -> Exit {
    // The default hook would print a raw report of a panic that is told in the report of a run.
    set_hook(Box::new(record_panic_location));
    catch_unwind(AssertUnwindSafe(work)).unwrap_or_else(|cause| {
        let outside_any_run = Moment {
            at: SimTime::ZERO,
            event: 0,
        };
        let panic = Panicked::caught(cause.as_ref(), outside_any_run);
        let (text, place) = (panic.message, panic.location.unwrap_or_default());
        out.complain(format_args!("internal error: {text} ({place})"));
        out.complain(
            "This is a bug of Stormglass. Please report it with the command and the scenario file.",
        );
        Exit::Internal
    })
}
