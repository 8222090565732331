//! The operators and methods of `std::time`. Where those would panic on overflow, these saturate.

#![expect(
    clippy::cast_possible_truncation,
    reason = "a cast from a float saturates, and a remainder of a second fits in 32 bits"
)]

use core::cmp::Ordering;
use core::iter::Sum;
use core::ops::{Add, AddAssign, Div, DivAssign, Mul, MulAssign, Sub, SubAssign};
use core::time::Duration;

use super::{LocalTime, SimDuration, SimTime};

const NANOS_PER_SECOND: u64 = 1_000_000_000;

impl SimDuration {
    /// Creates a duration from seconds and further nanoseconds.
    #[must_use]
    pub const fn new(secs: u64, nanos: u32) -> SimDuration {
        SimDuration::from_secs(secs).saturating_add(SimDuration(nanos as u64))
    }

    /// Creates a duration from minutes.
    #[must_use]
    pub const fn from_mins(mins: u64) -> SimDuration {
        SimDuration::from_secs(mins.saturating_mul(60))
    }

    /// Creates a duration from hours.
    #[must_use]
    pub const fn from_hours(hours: u64) -> SimDuration {
        SimDuration::from_mins(hours.saturating_mul(60))
    }

    /// Creates the duration that is nearest to a number of seconds. NaN gives zero.
    #[must_use]
    pub const fn from_secs_f64(secs: f64) -> SimDuration {
        SimDuration(NANOS_PER_SECOND).mul_f64(secs)
    }

    /// Like [`SimDuration::from_secs_f64`].
    #[must_use]
    pub const fn from_secs_f32(secs: f32) -> SimDuration {
        SimDuration::from_secs_f64(secs as f64)
    }

    /// Returns whether the duration is zero.
    #[must_use]
    pub const fn is_zero(self) -> bool {
        self.0 == 0
    }

    /// Returns the number of whole seconds.
    #[must_use]
    pub const fn as_secs(self) -> u64 {
        self.0 / NANOS_PER_SECOND
    }

    /// Returns the number of whole milliseconds.
    #[must_use]
    pub const fn as_millis(self) -> u64 {
        self.0 / 1_000_000
    }

    /// Returns the number of whole microseconds.
    #[must_use]
    pub const fn as_micros(self) -> u64 {
        self.0 / 1_000
    }

    /// Returns the number of seconds, with their fraction.
    #[must_use]
    pub const fn as_secs_f64(self) -> f64 {
        self.0 as f64 / NANOS_PER_SECOND as f64
    }

    /// Like [`SimDuration::as_secs_f64`].
    #[must_use]
    pub const fn as_secs_f32(self) -> f32 {
        self.as_secs_f64() as f32
    }

    /// Returns the nanoseconds beyond the whole seconds.
    #[must_use]
    pub const fn subsec_nanos(self) -> u32 {
        (self.0 % NANOS_PER_SECOND) as u32
    }

    /// Returns the whole microseconds beyond the whole seconds.
    #[must_use]
    pub const fn subsec_micros(self) -> u32 {
        self.subsec_nanos() / 1_000
    }

    /// Returns the whole milliseconds beyond the whole seconds.
    #[must_use]
    pub const fn subsec_millis(self) -> u32 {
        self.subsec_nanos() / 1_000_000
    }

    /// Returns the absolute difference of two durations.
    #[must_use]
    pub fn abs_diff(self, other: impl Into<SimDuration>) -> SimDuration {
        SimDuration(self.0.abs_diff(other.into().0))
    }

    /// Returns the sum, or `None` on overflow.
    #[must_use]
    pub fn checked_add(self, other: impl Into<SimDuration>) -> Option<SimDuration> {
        self.0.checked_add(other.into().0).map(SimDuration)
    }

    /// Returns the difference, or `None` if `other` is longer.
    #[must_use]
    pub fn checked_sub(self, other: impl Into<SimDuration>) -> Option<SimDuration> {
        self.0.checked_sub(other.into().0).map(SimDuration)
    }

    /// Returns the product, or `None` on overflow.
    #[must_use]
    pub fn checked_mul(self, factor: u32) -> Option<SimDuration> {
        self.0.checked_mul(factor.into()).map(SimDuration)
    }

    /// Returns the quotient, or `None` if `divisor` is zero.
    #[must_use]
    pub fn checked_div(self, divisor: u32) -> Option<SimDuration> {
        self.0.checked_div(divisor.into()).map(SimDuration)
    }

    /// Returns the duration that is nearest to the product. NaN gives zero.
    #[must_use]
    pub const fn mul_f64(self, factor: f64) -> SimDuration {
        SimDuration((self.0 as f64 * factor).round() as u64)
    }

    /// Like [`SimDuration::mul_f64`].
    #[must_use]
    pub const fn mul_f32(self, factor: f32) -> SimDuration {
        self.mul_f64(factor as f64)
    }

    /// Returns the duration that is nearest to the quotient. NaN gives zero.
    #[must_use]
    pub const fn div_f64(self, divisor: f64) -> SimDuration {
        SimDuration((self.0 as f64 / divisor).round() as u64)
    }

    /// Like [`SimDuration::div_f64`].
    #[must_use]
    pub const fn div_f32(self, divisor: f32) -> SimDuration {
        self.div_f64(divisor as f64)
    }

    /// Returns the ratio of two durations.
    #[must_use]
    pub fn div_duration_f64(self, other: impl Into<SimDuration>) -> f64 {
        self.0 as f64 / other.into().0 as f64
    }

    /// Like [`SimDuration::div_duration_f64`].
    #[must_use]
    pub fn div_duration_f32(self, other: impl Into<SimDuration>) -> f32 {
        self.div_duration_f64(other) as f32
    }
}

// There is no `Mul<u64>`, because the type of `timeout * 3` could then not be inferred.
impl Mul<u32> for SimDuration {
    type Output = SimDuration;

    fn mul(self, factor: u32) -> SimDuration {
        self.saturating_mul(factor.into())
    }
}

impl Mul<SimDuration> for u32 {
    type Output = SimDuration;

    fn mul(self, duration: SimDuration) -> SimDuration {
        duration * self
    }
}

impl MulAssign<u32> for SimDuration {
    fn mul_assign(&mut self, factor: u32) {
        *self = *self * factor;
    }
}

/// Rounds down, and panics if the divisor is zero.
impl Div<u32> for SimDuration {
    type Output = SimDuration;

    #[track_caller]
    fn div(self, divisor: u32) -> SimDuration {
        self.checked_div(divisor).expect("a duration cannot be divided by zero")
    }
}

impl DivAssign<u32> for SimDuration {
    #[track_caller]
    fn div_assign(&mut self, divisor: u32) {
        *self = *self / divisor;
    }
}

impl Sum for SimDuration {
    fn sum<I: Iterator<Item = SimDuration>>(durations: I) -> SimDuration {
        durations.fold(SimDuration::ZERO, SimDuration::saturating_add)
    }
}

impl<'a> Sum<&'a SimDuration> for SimDuration {
    fn sum<I: Iterator<Item = &'a SimDuration>>(durations: I) -> SimDuration {
        durations.copied().sum()
    }
}

impl PartialEq<Duration> for SimDuration {
    fn eq(&self, other: &Duration) -> bool {
        Duration::from(*self) == *other
    }
}

impl PartialOrd<Duration> for SimDuration {
    fn partial_cmp(&self, other: &Duration) -> Option<Ordering> {
        Duration::from(*self).partial_cmp(other)
    }
}

/// Implements `+`, `-`, `+=` and `-=` with both types of duration.
macro_rules! shift_by_durations {
    ($Type:ident: $add:expr, $subtract:expr) => {
        shift_by_durations!($Type, SimDuration: $add, $subtract);
        shift_by_durations!($Type, Duration: $add, $subtract);
    };
    ($Type:ident, $Duration:ident: $add:expr, $subtract:expr) => {
        impl Add<$Duration> for $Type {
            type Output = $Type;

            fn add(self, duration: $Duration) -> $Type {
                $Type($add(self.0, SimDuration::from(duration).0))
            }
        }

        impl Sub<$Duration> for $Type {
            type Output = $Type;

            fn sub(self, duration: $Duration) -> $Type {
                $Type($subtract(self.0, SimDuration::from(duration).0))
            }
        }

        impl AddAssign<$Duration> for $Type {
            fn add_assign(&mut self, duration: $Duration) {
                *self = *self + duration;
            }
        }

        impl SubAssign<$Duration> for $Type {
            fn sub_assign(&mut self, duration: $Duration) {
                *self = *self - duration;
            }
        }
    };
}

shift_by_durations!(SimDuration: u64::saturating_add, u64::saturating_sub);
shift_by_durations!(SimTime: u64::saturating_add, u64::saturating_sub);
shift_by_durations!(LocalTime: i64::saturating_add_unsigned, i64::saturating_sub_unsigned);

/// Implements the methods of `std::time::Instant`, apart from those that read the host's clock.
macro_rules! instant {
    ($Type:ident: $checked_add:expr, $checked_sub:expr) => {
        impl $Type {
            /// Returns the time since `earlier`, or zero if that is later. `-` does the same.
            #[must_use]
            pub const fn duration_since(self, earlier: $Type) -> SimDuration {
                self.since(earlier)
            }

            /// Returns the time since `earlier`, or zero if that is later.
            #[must_use]
            pub const fn saturating_duration_since(self, earlier: $Type) -> SimDuration {
                self.since(earlier)
            }

            /// Returns the time since `earlier`, or `None` if that is later.
            #[must_use]
            pub fn checked_duration_since(self, earlier: $Type) -> Option<SimDuration> {
                (self >= earlier).then(|| self.since(earlier))
            }

            /// Returns the time `duration` later, or `None` on overflow.
            #[must_use]
            pub fn checked_add(self, duration: impl Into<SimDuration>) -> Option<$Type> {
                $checked_add(self.0, duration.into().0).map($Type)
            }

            /// Returns the time `duration` earlier, or `None` on overflow.
            #[must_use]
            pub fn checked_sub(self, duration: impl Into<SimDuration>) -> Option<$Type> {
                $checked_sub(self.0, duration.into().0).map($Type)
            }
        }

        impl Sub for $Type {
            type Output = SimDuration;

            fn sub(self, earlier: $Type) -> SimDuration {
                self.since(earlier)
            }
        }
    };
}

instant!(SimTime: u64::checked_add, u64::checked_sub);
instant!(LocalTime: i64::checked_add_unsigned, i64::checked_sub_unsigned);

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn nanos() -> impl Strategy<Value = u64> {
        (any::<u64>(), 0..64).prop_map(|(bits, shift)| bits >> shift)
    }

    proptest! {
        #[test]
        fn durations_agree_with_the_standard_library_and_saturate(
            left in nanos(), right in nanos(), count in 1..=u32::MAX, factor in 0.0..4.0,
        ) {
            let [own, other] = [left, right].map(SimDuration);
            let [standard, standard_other] = [left, right].map(Duration::from_nanos);
            prop_assert_eq!(own + other, SimDuration::from(standard + standard_other));
            prop_assert_eq!(own + standard_other, own + other);
            prop_assert_eq!(own - other, standard.saturating_sub(standard_other));
            prop_assert_eq!(count * own, SimDuration::from(standard.saturating_mul(count)));
            prop_assert_eq!(own / count, standard / count);
            prop_assert_eq!(own < standard_other, standard < standard_other);
            prop_assert_eq!(own.abs_diff(other), standard.abs_diff(standard_other));
            prop_assert_eq!(u128::from(own.as_millis()), standard.as_millis());
            prop_assert_eq!(own.subsec_micros(), standard.subsec_micros());
            prop_assert_eq!(SimDuration::new(own.as_secs(), own.subsec_nanos()), own);
            let error = own.mul_f64(factor).abs_diff(standard.mul_f64(factor));
            prop_assert!(error.0 <= 1 + (left >> 48), "{error}");
            prop_assert_eq!(own.mul_f64(-factor), SimDuration::ZERO);
        }

        #[test]
        fn a_shifted_time_differs_by_the_shift(start in any::<i64>(), shift in nanos()) {
            let (start, shift) = (LocalTime(start), SimDuration(shift));
            prop_assert_eq!(start + shift, start.checked_add(shift).unwrap_or(LocalTime(i64::MAX)));
            prop_assert_eq!(start - shift, start.checked_sub(shift).unwrap_or(LocalTime(i64::MIN)));
            prop_assert_eq!(start - (start + shift), SimDuration::ZERO);
            if let Some(later) = start.checked_add(shift) {
                prop_assert_eq!((later - start, later - shift), (shift, start));
            }
        }
    }
}
