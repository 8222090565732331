//! Powers of ten computed with basic arithmetic only, so that images are identical on every
//! machine.

use kernel::random::detmath::ln;

/// Returns 10 raised to an integer power.
pub(crate) fn pow10(power: i32) -> f64 {
    let magnitude = (0..power.abs()).fold(1.0, |product, _| product * 10.0);
    if power < 0 { 1.0 / magnitude } else { magnitude }
}

/// Returns `floor(log10(x))` for a positive `x`.
pub(crate) fn floor_log10(x: f64) -> i32 {
    #[expect(
        clippy::cast_possible_truncation,
        reason = "decimal exponents of f64 are between -324 and 308"
    )]
    let guess = (ln(x) / std::f64::consts::LN_10).floor() as i32;
    // Rounding can make the estimate off by one in either direction.
    (guess - 1..=guess + 1).rev().find(|power| pow10(*power) <= x).unwrap_or(guess - 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn floor_log10_is_exact_at_powers_of_ten() {
        for power in -20..=20 {
            assert_eq!(floor_log10(pow10(power)), power);
            assert_eq!(floor_log10(pow10(power) * 9.999), power);
        }
        assert_eq!(floor_log10(999_999.999), 5);
    }
}
