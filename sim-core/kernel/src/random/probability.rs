//! Fixed-point probabilities, represented as thresholds on a uniform 64-bit word.

use core::fmt;
use core::str::FromStr;

/// A probability in steps of 2⁻⁶⁴. Parsing and sampling use no floating-point arithmetic.
///
/// The threshold `t` is 0 for [`NEVER`](Self::NEVER) and 2⁶⁴ - 1 for [`ALWAYS`](Self::ALWAYS). Any
/// other probability has the threshold `p · 2⁶⁴`, rounded half up and clamped to `1 ..= 2⁶⁴ - 2`,
/// so rounding never makes an event impossible or certain. An event occurs if a uniform word is
/// less than `t`, or if the probability is `ALWAYS`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Probability {
    threshold: u64,
}

/// An error from parsing or constructing a probability.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ProbabilityError {
    /// The string is not a decimal number such as `0.25`, `1` or `1e-3`.
    Syntax {
        /// The byte offset of the error. It equals the string length if the input ends too early.
        offset_bytes: usize,
    },
    /// The number is less than 0 or greater than 1. The string `-0` also counts as out of range.
    Range,
    /// The value is NaN.
    NotANumber,
    /// The denominator of a ratio is 0.
    ZeroDenominator,
}

impl Probability {
    /// Probability 0.
    pub const NEVER: Self = Self { threshold: 0 };
    /// Probability 1.
    pub const ALWAYS: Self = Self { threshold: u64::MAX };

    /// Parses a decimal number from 0 to 1.
    ///
    /// The syntax is one or more digits, an optional fraction, and an optional exponent (`e` or `E`
    /// and a signed integer). Spaces, percent signs, `.5` and `5.` are not accepted. The string can
    /// have any length, and all digits are significant.
    ///
    /// # Errors
    /// Returns [`ProbabilityError::Syntax`] if the number is malformed, or
    /// [`ProbabilityError::Range`] if it is not between 0 and 1.
    pub fn parse(text: &str) -> Result<Self, ProbabilityError> {
        let bytes = text.as_bytes();
        let negative = bytes.first() == Some(&b'-');
        let decimal = Decimal::parse(bytes, usize::from(negative))?;
        if negative {
            return Err(ProbabilityError::Range);
        }
        decimal.to_probability()
    }

    /// Returns `num / den`, rounded as described for [`Probability`].
    ///
    /// # Errors
    /// Returns [`ProbabilityError::ZeroDenominator`] if `den` is 0, or [`ProbabilityError::Range`]
    /// if `num > den`.
    pub fn ratio(num: u64, den: u64) -> Result<Self, ProbabilityError> {
        if den == 0 {
            return Err(ProbabilityError::ZeroDenominator);
        }
        if num >= den {
            return Self::one_or_range_error(num == den);
        }
        let quotient = ((u128::from(num) << 64) + u128::from(den / 2)) / u128::from(den);
        Ok(Self::from_rounded(quotient, num == 0))
    }

    /// Converts a float, such as the result of an expression, rounding as described for
    /// [`Probability`].
    ///
    /// Most decimals have no exact float: the threshold of `from_f64(0.1)` exceeds that of
    /// `parse("0.1")` by 102. Use [`parse`](Self::parse) for literals in a scenario.
    ///
    /// # Errors
    /// Returns [`ProbabilityError::NotANumber`] for NaN, or [`ProbabilityError::Range`] for a value
    /// outside 0 to 1.
    pub fn from_f64(p: f64) -> Result<Self, ProbabilityError> {
        if p.is_nan() {
            return Err(ProbabilityError::NotANumber);
        }
        if !(0.0..1.0).contains(&p) {
            return Self::one_or_range_error(p == 1.0);
        }
        if p < TWO_MINUS_65 {
            return Ok(Self::from_rounded(0, p == 0.0));
        }
        // p = m · 2^(exponent - 1075), and p is normal here: p · 2⁶⁴ = m · 2^(exponent - 1011).
        let bits = p.to_bits();
        let exponent = (bits >> 52) & 0x7FF;
        let m = u128::from((bits & ((1 << 52) - 1)) | (1 << 52));
        // Keep one extra bit for rounding.
        let half_steps =
            if exponent >= 1010 { m << (exponent - 1010) } else { m >> (1010 - exponent) };
        Ok(Self::from_rounded((half_steps + 1) >> 1, false))
    }

    /// Creates a probability from its raw threshold. Every `u64` is valid.
    pub const fn from_threshold(threshold: u64) -> Self {
        Self { threshold }
    }

    /// Returns the raw threshold, which is suitable for a canonical encoding.
    pub const fn threshold(self) -> u64 {
        self.threshold
    }

    /// Returns whether the probability is 0, in which case no draw is needed.
    pub const fn is_never(self) -> bool {
        self.threshold == 0
    }

    /// Returns whether the probability is 1, in which case no draw is needed.
    pub const fn is_always(self) -> bool {
        self.threshold == u64::MAX
    }

    /// Returns whether the event occurs for the uniformly random `word`.
    #[inline]
    pub(super) const fn occurs_for(self, word: u64) -> bool {
        word < self.threshold || self.is_always()
    }

    fn one_or_range_error(is_one: bool) -> Result<Self, ProbabilityError> {
        if is_one { Ok(Self::ALWAYS) } else { Err(ProbabilityError::Range) }
    }

    /// Creates a probability from a value below 1. `steps` is the value rounded to units of 2⁻⁶⁴,
    /// and `is_zero` indicates that the value was 0 before rounding.
    fn from_rounded(steps: u128, is_zero: bool) -> Self {
        if is_zero {
            return Self::NEVER;
        }
        let threshold = u64::try_from(steps).unwrap_or(u64::MAX);
        Self { threshold: threshold.clamp(1, u64::MAX - 1) }
    }
}

impl TryFrom<f64> for Probability {
    type Error = ProbabilityError;

    fn try_from(p: f64) -> Result<Probability, ProbabilityError> {
        Probability::from_f64(p)
    }
}

impl FromStr for Probability {
    type Err = ProbabilityError;

    fn from_str(text: &str) -> Result<Self, ProbabilityError> {
        Self::parse(text)
    }
}

/// Formats the shortest decimal that parses back to the same threshold, with at most 20 decimal
/// places. Among equally short decimals, uses the one nearest to the exact value.
impl fmt::Display for Probability {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.is_never() {
            return f.write_str("0");
        }
        if self.is_always() {
            return f.write_str("1");
        }
        // After n decimal places, `digits` holds the digits as an integer below 10²⁰. `rest` is the
        // remainder, in units of 2⁻⁶⁴ · 10⁻ⁿ.
        let mut digits: u128 = 0;
        let mut rest = u128::from(self.threshold);
        let mut power: u128 = 1;
        for n in 1_usize..=20 {
            rest *= 10;
            power *= 10;
            digits = digits * 10 + (rest >> 64);
            rest &= STEPS - 1;
            // A decimal round-trips if it is less than half a step away, or exactly half a step
            // below.
            if rest * 2 <= STEPS && rest * 2 <= power {
                return write!(f, "0.{digits:0n$}");
            }
            let distance_above = (STEPS - rest) * 2;
            if distance_above < STEPS && distance_above < power {
                return write!(f, "0.{:0n$}", digits + 1);
            }
        }
        unreachable!("20 decimal places should round-trip, because 10⁻²⁰ is less than half of 2⁻⁶⁴")
    }
}

impl fmt::Display for ProbabilityError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Syntax { offset_bytes } => {
                write!(f, "invalid decimal number at byte {offset_bytes}")
            }
            Self::Range => f.write_str("probability must be between 0 and 1"),
            Self::NotANumber => f.write_str("not a number"),
            Self::ZeroDenominator => f.write_str("denominator must not be 0"),
        }
    }
}

impl core::error::Error for ProbabilityError {}

const STEPS: u128 = 1 << 64;
/// Half of the smallest probability step, 2⁻⁶⁴.
const TWO_MINUS_65: f64 = 1.0 / 36_893_488_147_419_103_232.0;

/// A decimal number `0.d₁d₂… · 10^exponent` whose first and last digits are nonzero. Zero has no
/// digits.
struct Decimal {
    digits: Vec<u8>,
    exponent: i64,
}

impl Decimal {
    fn parse(bytes: &[u8], start: usize) -> Result<Self, ProbabilityError> {
        let mut digits = Vec::new();
        let mut point = 0_i64;
        let mut offset = start;
        offset = take_digits(bytes, offset, |digit| {
            // Skip leading zeros.
            if digit > 0 || !digits.is_empty() {
                digits.push(digit);
                point += 1;
            }
        })?;
        if bytes.get(offset) == Some(&b'.') {
            offset = take_digits(bytes, offset + 1, |digit| {
                if digit > 0 || !digits.is_empty() {
                    digits.push(digit);
                } else {
                    point -= 1;
                }
            })?;
        }
        let mut exponent = 0_i64;
        if matches!(bytes.get(offset), Some(b'e' | b'E')) {
            offset += 1;
            let negative = bytes.get(offset) == Some(&b'-');
            offset += usize::from(matches!(bytes.get(offset), Some(b'+' | b'-')));
            offset = take_digits(bytes, offset, |digit| {
                // Cap the exponent so that `point + exponent` cannot overflow. The cap exceeds any
                // string length, so it does not change the result.
                exponent = (exponent * 10 + i64::from(digit)).min(1 << 59);
            })?;
            if negative {
                exponent = -exponent;
            }
        }
        if offset < bytes.len() {
            return Err(ProbabilityError::Syntax { offset_bytes: offset });
        }
        while digits.last() == Some(&0) {
            digits.pop();
        }
        Ok(Self { digits, exponent: point + exponent })
    }

    fn to_probability(&self) -> Result<Probability, ProbabilityError> {
        if self.digits.is_empty() {
            return Ok(Probability::NEVER);
        }
        if self.exponent > 0 {
            return Probability::one_or_range_error(self.exponent == 1 && self.digits == [1]);
        }
        // Multiply by 2⁶⁴ digit by digit, starting at the least significant. The final carry is the
        // integer part of the product. The zeros directly after the decimal point are processed
        // last. Only 25 of them are needed, because further zeros do not change the result.
        let zeros = self.exponent.unsigned_abs().min(25);
        let mut first_fraction_digit = 0;
        let mut carry: u128 = 0;
        let leading_zeros = (0..zeros).map(|_| &0_u8);
        for digit in self.digits.iter().rev().chain(leading_zeros) {
            let product = (u128::from(*digit) << 64) + carry;
            first_fraction_digit = product % 10;
            carry = product / 10;
        }
        let round_up = u128::from(first_fraction_digit >= 5);
        Ok(Probability::from_rounded(carry + round_up, false))
    }
}

/// Passes each digit from byte `offset` onward to `on_digit`, and returns the offset after the last
/// digit. Fails if there is no digit.
fn take_digits(
    bytes: &[u8],
    mut offset: usize,
    mut on_digit: impl FnMut(u8),
) -> Result<usize, ProbabilityError> {
    let start = offset;
    while let Some(byte @ b'0'..=b'9') = bytes.get(offset) {
        on_digit(byte - b'0');
        offset += 1;
    }
    if offset == start {
        return Err(ProbabilityError::Syntax { offset_bytes: offset });
    }
    Ok(offset)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use proptest::test_runner::{Config, RngSeed};

    use super::*;

    fn threshold(text: &str) -> u64 {
        Probability::parse(text).unwrap().threshold
    }

    #[test]
    fn parse_gives_exact_thresholds() {
        for (text, expected) in [
            ("0", 0),
            ("0.000", 0),
            ("0e99", 0),
            ("0.5", 1 << 63),
            ("5e-1", 1 << 63),
            ("0.25", 1 << 62),
            ("00.75", 3 << 62),
            // 2⁶⁴/10 = 1844674407370955161.6 rounds to the nearest integer.
            ("0.1", 1_844_674_407_370_955_162),
            ("1e-1", 1_844_674_407_370_955_162),
            ("0.2", 3_689_348_814_741_910_323),
            ("1E-3", 18_446_744_073_709_552),
            ("0.05e+1", 1 << 63),
            ("1", u64::MAX),
            ("1.0", u64::MAX),
            ("10e-1", u64::MAX),
            ("0.1e1", u64::MAX),
            ("0.99999999999999999999999999999", u64::MAX - 1),
            ("1e-30", 1),
            ("1e-99999999999999999999999", 1),
            ("0e99999999999999999999999", 0),
            // The first value is exactly 3 · 2⁻⁶⁵ (1.5 steps) and rounds up. The second is slightly
            // less and rounds down.
            ("0.00000000000000000008131516293641283255055896006524562835693359375", 2),
            ("0.00000000000000000008131516293641283255055896006524562835693359374", 1),
        ] {
            assert_eq!(threshold(text), expected, "{text}");
        }
        let long = format!("0.{}1e100001", "0".repeat(100_000));
        assert_eq!(threshold(&long), u64::MAX);
    }

    #[test]
    fn rejects_invalid_strings() {
        for (text, offset_bytes) in [
            ("", 0),
            (".5", 0),
            ("5.", 2),
            ("0.5 ", 3),
            (" 0.5", 0),
            ("+0.5", 0),
            ("0,5", 1),
            ("5%", 1),
            ("1e", 2),
            ("1e-", 3),
            ("1e-x", 3),
            ("0x1", 1),
            ("nan", 0),
            ("inf", 0),
            ("-", 1),
            ("-x", 1),
            ("1_0e-2", 1),
            ("½", 0),
        ] {
            let expected = Err(ProbabilityError::Syntax { offset_bytes });
            assert_eq!(Probability::parse(text), expected, "{text}");
        }
        for text in [
            "1.1",
            "2",
            "-0.1",
            "-0",
            "1e1",
            "1.0000000000000000000000001",
            "9e999999999999999999999",
        ] {
            assert_eq!(Probability::parse(text), Err(ProbabilityError::Range), "{text}");
        }
    }

    #[test]
    fn ratio_rounds_to_nearest_threshold() {
        let ratio = |num, den| Probability::ratio(num, den).map(Probability::threshold);
        assert_eq!(ratio(1, 2), Ok(1 << 63));
        assert_eq!(ratio(1, 10), Ok(threshold("0.1")));
        assert_eq!(ratio(0, 7), Ok(0));
        assert_eq!(ratio(7, 7), Ok(u64::MAX));
        assert_eq!(ratio(1, 3), Ok(6_148_914_691_236_517_205));
        assert_eq!(ratio(2, 3), Ok(12_297_829_382_473_034_411));
        assert_eq!(ratio(1, u64::MAX), Ok(1));
        assert_eq!(ratio(u64::MAX - 1, u64::MAX), Ok(u64::MAX - 1));
        assert_eq!(ratio(8, 7), Err(ProbabilityError::Range));
        assert_eq!(ratio(0, 0), Err(ProbabilityError::ZeroDenominator));
    }

    #[test]
    fn from_f64_rounds_to_nearest_threshold() {
        let float = |p| Probability::from_f64(p).map(Probability::threshold);
        assert_eq!(float(0.0), Ok(0));
        assert_eq!(float(-0.0), Ok(0));
        assert_eq!(float(1.0), Ok(u64::MAX));
        assert_eq!(float(0.5), Ok(1 << 63));
        assert_eq!(float(0.1), Ok(threshold("0.1") + 102));
        assert_eq!(float(1.0 - f64::EPSILON / 2.0), Ok(u64::MAX - 2047));
        assert_eq!(float(f64::from_bits(1)), Ok(1));
        assert_eq!(float(f64::MIN_POSITIVE), Ok(1));
        assert_eq!(float(3.0 * TWO_MINUS_65), Ok(2));
        assert_eq!(float(3.0 * TWO_MINUS_65 * (1.0 - f64::EPSILON / 2.0)), Ok(1));
        assert_eq!(float(f64::NAN), Err(ProbabilityError::NotANumber));
        assert_eq!(float(-1e-300), Err(ProbabilityError::Range));
        assert_eq!(float(f64::INFINITY), Err(ProbabilityError::Range));
        assert_eq!(float(1.0 + f64::EPSILON), Err(ProbabilityError::Range));
    }

    #[test]
    fn displays_shortest_decimal() {
        for text in [
            "0",
            "1",
            "0.5",
            "0.1",
            "0.001",
            "0.000000001",
            "0.123456789",
            "0.99",
            "0.9999999999999999999",
        ] {
            assert_eq!(Probability::parse(text).unwrap().to_string(), text);
        }
        let text = |threshold| Probability::from_threshold(threshold).to_string();
        assert_eq!(text(1), "0.00000000000000000005");
        assert_eq!(text(2), "0.0000000000000000001");
        assert_eq!(text(u64::MAX - 1), "0.9999999999999999999");
        assert_eq!(Probability::ratio(1, 3).unwrap().to_string(), "0.3333333333333333333");
    }

    /// Returns whether a decimal with one digit fewer, rounded up or down, parses to the same
    /// threshold.
    fn shorter_decimal_round_trips(text: &str, threshold: u64) -> bool {
        let Some((_, digits)) = text.split_once('.') else {
            return false;
        };
        let places = digits.len() - 1;
        let truncated: u128 = digits[..places].parse().unwrap_or(0);
        [truncated, truncated + 1].iter().any(|candidate| {
            let text = format!("{candidate}e-{places}");
            Probability::parse(&text).is_ok_and(|p| p.threshold == threshold)
        })
    }

    proptest! {
        #![proptest_config(Config {
            cases: 3_000,
            rng_seed: RngSeed::Fixed(1),
            failure_persistence: None,
            ..Config::default()
        })]

        #[test]
        fn display_parses_back_and_is_shortest(word: u64, shift in 0..64_u32, flip: bool) {
            let threshold = if flip { !(word >> shift) } else { word >> shift };
            let p = Probability::from_threshold(threshold);
            let text = p.to_string();
            prop_assert_eq!(Probability::parse(&text), Ok(p));
            prop_assert!(!shorter_decimal_round_trips(&text, threshold), "{}", text);
        }

        #[test]
        fn short_decimals_display_as_written(digits in "[0-9]{0,17}[1-9]") {
            let text = format!("0.{digits}");
            prop_assert_eq!(Probability::parse(&text).unwrap().to_string(), text);
        }

        #[test]
        fn text_agrees_with_ratio(num in 0..=10_u64.pow(19), places in 0..=19_u32, shift in 0..40_u32) {
            let den = 10_u64.pow(places);
            let num = num % den;
            // The same number, written with a shifted exponent.
            let zeros = "0".repeat(usize::try_from(shift).unwrap());
            let text = format!("0.{zeros}{num:0width$}e{shift}", width = usize::try_from(places).unwrap());
            prop_assert_eq!(Probability::parse(&text), Probability::ratio(num, den));
            prop_assert_eq!(Probability::parse(&format!("{num}{zeros}e-{}", places + shift)), Probability::ratio(num, den));
        }

        #[test]
        fn float_agrees_with_its_full_decimal(p in 0.0..1.0_f64, halvings in 0..80) {
            let mut p = p;
            for _ in 0..halvings { p *= 0.5; }
            prop_assert_eq!(Probability::from_f64(p), Probability::parse(&format!("{p:.1200}")));
        }

        #[test]
        fn arbitrary_input_never_panics(text in "[-+0-9.eE ]{0,12}") {
            let parsed = Probability::parse(&text);
            if let Ok(p) = parsed {
                let float: f64 = text.parse().unwrap();
                prop_assert!((0.0..=1.0).contains(&float));
                prop_assert_eq!(p.is_never(), text.bytes().take_while(|b| !b"eE".contains(b)).all(|b| b"0.".contains(&b)));
            }
        }
    }
}
