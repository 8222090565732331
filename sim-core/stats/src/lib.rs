//! Statistics for simulation results: means with confidence intervals, percentiles and growth curve
//! fits.
//!
//! Sweep assertions and charts both use this crate, so they report the same values. Logarithms come
//! from the kernel's deterministic math, so fits are bit-identical on every platform.
//!
//! ```
//! use stats::{Growth, Mean};
//!
//! let run = |n: f64| vec![("seed".to_owned(), n * (n - 1.0))];
//! let growth = Growth::of(&[4.0, 8.0, 16.0, 32.0].map(|n| (n, run(n)))).unwrap();
//! assert_eq!(growth.format("n", ""), "exactly n(n-1)");
//! assert_eq!(Mean::from_samples(&[7.0, 7.0]).unwrap().interval, Some((7.0, 7.0)));
//! ```

mod fit;
mod growth;
mod noise;
mod polynomial;
mod power_law;
mod samples;

pub use fit::{Fit, Form};
pub use growth::Growth;
pub use noise::Agreement;
pub use polynomial::Polynomial;
pub use power_law::{PowerLaw, SeededPoint};
pub use samples::{Mean, percentile, t_critical_value};

#[expect(clippy::cast_precision_loss, reason = "sample counts are far below 2^53")]
pub(crate) fn to_f64(count: usize) -> f64 {
    count as f64
}
