//! Statistics for simulation results: means with confidence intervals, percentiles and growth curve
//! fits.
//!
//! Sweep assertions and charts both use this crate, so they report the same values. Logarithms come
//! from the kernel's deterministic math, so fits are bit-identical on every platform.
//!
//! ```
//! use stats::{Mean, PowerLaw};
//!
//! let points = [4.0, 8.0, 16.0].map(|n: f64| (n, 3.0 * n * n));
//! assert!((PowerLaw::fit(&points).unwrap().exponent - 2.0).abs() < 1e-12);
//! assert_eq!(Mean::from_samples(&[7.0, 7.0]).unwrap().interval, Some((7.0, 7.0)));
//! ```

mod fit;
mod formula;
mod jackknife;
mod samples;

pub use fit::{ComplexityClass, ComplexityFit, ComplexityRanking, PowerLaw};
pub use formula::{Formula, exact_formula};
pub use jackknife::{SeededPoint, exponent_interval};
pub use samples::{Mean, percentile, t_critical_value};

#[expect(clippy::cast_precision_loss, reason = "sample counts are far below 2^53")]
pub(crate) fn to_f64(count: usize) -> f64 {
    count as f64
}
