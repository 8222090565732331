//! The statistic that combines the runs of a point.

use stats::{Mean, percentile};

use crate::chart::Unit;

/// A statistic over seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Aggregate {
    Mean,
    /// A percentile in thousandths. 0 is the minimum, and 1000 the maximum.
    Rank(u16),
}

impl Aggregate {
    /// Returns the statistic with this canonical name.
    pub(super) fn named(name: &str) -> Option<Aggregate> {
        Some(match name {
            "mean" => Aggregate::Mean,
            "min" => Aggregate::Rank(0),
            "max" => Aggregate::Rank(1000),
            "p999" => Aggregate::Rank(999),
            _ => {
                let percent: u16 = name.strip_prefix('p')?.parse().ok()?;
                (percent < 100).then(|| Aggregate::Rank(10 * percent))?
            }
        })
    }

    /// Combines the values of the runs. Only a mean has an interval.
    pub(super) fn of(self, values: &[f64], unit: &Unit) -> Option<Mean> {
        match (self, unit) {
            (Aggregate::Mean, Unit::Fraction) => Mean::of_fractions(values),
            (Aggregate::Mean, _) => Mean::from_samples(values),
            (Aggregate::Rank(permille), _) => Mean::from_samples(&[percentile(values, permille)?]),
        }
    }

    /// Returns the number of runs below which a percentile is only their maximum or minimum.
    pub(super) fn seeds_min(self) -> usize {
        match self {
            Aggregate::Mean | Aggregate::Rank(0 | 1000) => 1,
            Aggregate::Rank(permille) => 1000_usize.div_ceil(permille.min(1000 - permille).into()),
        }
    }
}
