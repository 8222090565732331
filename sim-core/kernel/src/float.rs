//! A number with a total order, for states and messages.

use core::cmp::Ordering;
use core::fmt;
use core::hash::{Hash, Hasher};
use core::iter::Sum;
use core::ops::{Add, AddAssign, Deref, Div, DivAssign, Mul, MulAssign, Neg, Sub, SubAssign};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// An `f64` that implements `Eq`, `Ord` and `Hash`, so that a state or a payload can have it.
///
/// Two `Float`s compare as in [`f64::total_cmp`], but all NaNs are equal, and no operator yields -0.
/// A comparison with an `f64` is that of two `f64`s. Arithmetic and `sqrt` give the same result on
/// every platform, but functions such as `ln` and `powf` do not.
///
/// ```
/// use stormglass::prelude::*;
///
/// let mut weight = Float(1.0);
/// weight /= 2.0;
/// assert!((weight - 0.5).abs() < 1e-9 && weight < 1.0);
/// ```
#[derive(Clone, Copy, Default)]
#[doc(alias("f64", "OrderedFloat"))]
pub struct Float(pub f64);

impl Float {
    /// Returns the one representation of all equal values. The bits of a NaN depend on the processor.
    fn canonical(self) -> f64 {
        if self.0.is_nan() { f64::from_bits(0x7ff8 << 48) } else { self.0 }
    }

    /// Wraps the result of an operator. Adding zero turns -0 into 0.
    fn result(value: f64) -> Float {
        Float(value + 0.0)
    }

    /// Returns the larger number. The other one can be an `f64`.
    #[must_use]
    pub fn max(self, other: impl Into<f64>) -> Float {
        Ord::max(self, Float(other.into()))
    }

    /// Returns the smaller number. The other one can be an `f64`.
    #[must_use]
    pub fn min(self, other: impl Into<f64>) -> Float {
        Ord::min(self, Float(other.into()))
    }

    /// Returns the nearest number between two bounds, which can be `f64`s.
    #[must_use]
    pub fn clamp(self, min: impl Into<f64>, max: impl Into<f64>) -> Float {
        self.max(min).min(max)
    }
}

impl Ord for Float {
    fn cmp(&self, other: &Float) -> Ordering {
        self.canonical().total_cmp(&other.canonical())
    }
}

impl PartialOrd for Float {
    fn partial_cmp(&self, other: &Float) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialOrd<f64> for Float {
    fn partial_cmp(&self, other: &f64) -> Option<Ordering> {
        self.0.partial_cmp(other)
    }
}

impl PartialEq for Float {
    fn eq(&self, other: &Float) -> bool {
        self.cmp(other).is_eq()
    }
}

impl PartialEq<f64> for Float {
    fn eq(&self, other: &f64) -> bool {
        self.0 == *other
    }
}

impl Eq for Float {}

impl Hash for Float {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.canonical().to_bits());
    }
}

impl Serialize for Float {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_f64(self.canonical())
    }
}

impl<'de> Deserialize<'de> for Float {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Float, D::Error> {
        f64::deserialize(deserializer).map(Float)
    }
}

impl fmt::Debug for Float {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&self.canonical(), f)
    }
}

impl fmt::Display for Float {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.canonical(), f)
    }
}

impl Deref for Float {
    type Target = f64;

    fn deref(&self) -> &f64 {
        &self.0
    }
}

impl From<f64> for Float {
    fn from(value: f64) -> Float {
        Float(value)
    }
}

impl From<Float> for f64 {
    fn from(value: Float) -> f64 {
        value.0
    }
}

impl From<&Float> for f64 {
    fn from(value: &Float) -> f64 {
        value.0
    }
}

impl Neg for Float {
    type Output = Float;

    fn neg(self) -> Float {
        Float::result(-self.0)
    }
}

impl<T: Into<f64>> Sum<T> for Float {
    fn sum<I: Iterator<Item = T>>(values: I) -> Float {
        values.fold(Float(0.0), Add::add)
    }
}

/// Implements an operator for every operand that converts to `f64`.
macro_rules! operator {
    ($Operator:ident $apply:ident $Assign:ident $assign:ident) => {
        impl<T: Into<f64>> $Operator<T> for Float {
            type Output = Float;

            fn $apply(self, other: T) -> Float {
                Float::result(self.0.$apply(other.into()))
            }
        }

        impl<T: Into<f64>> $Operator<T> for &Float {
            type Output = Float;

            fn $apply(self, other: T) -> Float {
                (*self).$apply(other)
            }
        }

        impl $Operator<Float> for f64 {
            type Output = Float;

            fn $apply(self, other: Float) -> Float {
                Float(self).$apply(other)
            }
        }

        impl<T: Into<f64>> $Assign<T> for Float {
            fn $assign(&mut self, other: T) {
                *self = (*self).$apply(other);
            }
        }
    };
}

operator!(Add add AddAssign add_assign);
operator!(Sub sub SubAssign sub_assign);
operator!(Mul mul MulAssign mul_assign);
operator!(Div div DivAssign div_assign);

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::canonical::digest;
    use crate::wire::{decode, encode};

    proptest! {
        #[test]
        fn equal_values_have_equal_encodings(left in prop::num::f64::ANY, right in prop::num::f64::ANY) {
            let is_equal = left.to_bits() == right.to_bits() || left.is_nan() && right.is_nan();
            let order = left.partial_cmp(&right).filter(|order| order.is_ne());
            prop_assert_eq!(Float(left).partial_cmp(&right), left.partial_cmp(&right));
            prop_assert_ne!(Float(left) * right, Float(-0.0));
            let [left, right] = [Float(left), Float(right)];
            prop_assert_eq!(left == right, is_equal);
            prop_assert!(order.is_none_or(|order| order == left.cmp(&right)));
            prop_assert_eq!(encode(&left) == encode(&right), is_equal);
            prop_assert_eq!(digest(&left).hash == digest(&right).hash, is_equal);
            prop_assert_eq!(decode(&encode(&left)), Some(left));
        }
    }
}
