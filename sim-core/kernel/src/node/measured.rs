//! The values that a node can record for a metric.

use core::time::Duration;

use crate::float::Float;
use crate::time::SimDuration;

/// A number or a duration, for [`Context::sample`](super::Context::sample).
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be a sample of a metric",
    note = "pass a number, or a duration for `Metric::durations`"
)]
pub trait Measured {
    /// Returns the number, or the nanoseconds.
    #[doc(hidden)]
    fn value(self) -> f64;
}

macro_rules! numbers {
    ($($Number:ty),+) => {$(
        impl Measured for $Number {
            fn value(self) -> f64 {
                self as f64
            }
        }
    )+};
}

numbers!(u8, u16, u32, u64, usize, i32, i64, f32);

impl Measured for f64 {
    fn value(self) -> f64 {
        self
    }
}

impl Measured for Float {
    fn value(self) -> f64 {
        self.0
    }
}

impl Measured for SimDuration {
    fn value(self) -> f64 {
        self.as_nanos().value()
    }
}

impl Measured for Duration {
    fn value(self) -> f64 {
        SimDuration::from(self).value()
    }
}
