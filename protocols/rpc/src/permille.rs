//! Fixed-point fractions, which a hashable state can hold.

/// Converts a number to thousandths, rounding to the nearest integer.
#[must_use]
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the range of the setting is non-negative and fits in a u32 after scaling"
)]
pub fn permille(number: f64) -> u32 {
    (number * 1000.0 + 0.5) as u32
}
