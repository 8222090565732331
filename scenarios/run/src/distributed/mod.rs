//! Checks a run that was distributed over several OS processes as one run.
//!
//! A [`Merger`] repeats the processes side by side, one step at a time, and puts their events in one
//! order. The result is a [`DistributedRun`], whose history the ordinary checkers decide.

mod clock_offsets;
mod event_order;
mod merged_run;
mod merger;
mod snapshots;
mod uncertainty;

pub use clock_offsets::{ClockOffsets, ClockShifts};
pub use merged_run::{DistributedRun, RealFault};
pub use merger::{Merger, PartId};
pub use uncertainty::{apply_stalled_links, apply_suspension};
