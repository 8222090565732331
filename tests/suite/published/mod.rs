//! Reproduces published results. The tests print table rows with the quantity, published value,
//! measured value and tolerance.
//!
//! Acceptance rule: the mean over independent runs must be within the tolerance of the published
//! value. The default tolerance is three standard errors plus one unit in the last published digit.
//! The tests use two sets of seeds, neither of which is hand-picked. A test with fewer runs than
//! the publication widens the tolerance by another three standard errors. `.ci/release published`
//! runs the tests whose names end in `at_full_scale`. To print the other rows:
//!
//! ```text
//! .ci/slow published --nocapture --test-threads=1
//! ```

mod clocks;
mod quorums;

use std::fmt::Display;
use std::ops::Range;

/// Returns two sets of `runs` seeds each.
pub fn seed_sets(runs: u64) -> [Range<u64>; 2] {
    [0..runs, 1_000_000..1_000_000 + runs]
}

/// Returns the mean and the standard error.
#[expect(clippy::cast_precision_loss, reason = "run counts are far below 2^53")]
pub fn mean_and_error(values: &[f64]) -> (f64, f64) {
    let runs = values.len() as f64;
    let average = values.iter().sum::<f64>() / runs;
    let squares = values.iter().map(|value| (value - average) * (value - average));
    let sd = (squares.sum::<f64>() / (runs - 1.0)).sqrt();
    (average, sd / runs.sqrt())
}

/// Prints a table row without checking it.
#[expect(clippy::print_stdout, reason = "the table is printed for use with --nocapture")]
pub fn print_row(
    label: &str,
    published: impl Display,
    measured: impl Display,
    tolerance: impl Display,
) {
    println!("{label:<44} {published:>12} {measured:>12} {tolerance:>10}");
}

/// Prints a table row and asserts that the measured value is within the tolerance.
pub fn assert_within_tolerance(label: &str, published: f64, measured: f64, tolerance: f64) {
    print_row(
        label,
        format!("{published:.6}"),
        format!("{measured:.6}"),
        format!("{tolerance:.6}"),
    );
    assert!(
        (measured - published).abs() <= tolerance,
        "{label}: {measured:.6}, published {published:.6} ± {tolerance:.6}"
    );
}
