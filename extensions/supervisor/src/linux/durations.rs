//! The units and fixed durations of virtual time, in nanoseconds.

pub const SECOND: u64 = 1_000_000_000;

pub const MILLISECOND: u64 = 1_000_000;

/// The monotonic clock at the start of a run. Some runtimes treat zero as "no time".
pub const UPTIME: u64 = 1_000 * SECOND;

/// The time that a clock read takes. Programs expect successive readings to differ.
pub const CLOCK_READ_TIME: u64 = 1_000;
