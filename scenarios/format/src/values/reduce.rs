//! The single-step simplifications from which a shrinker chooses.
//!
//! Each type lists its own reductions, simplest first, by offering them to a [`Selector`]. Only the
//! selected one is applied, so a list of 10,000 messages is not copied for each of its reductions.
//! A reduction need not be valid, because the reader rejects those that are not.

use kernel::time::SimDuration;

/// Maximum length of a list from which pairs of items are removed. Pairs matter because one item is
/// often the response to another.
const PAIRS_MAX: usize = 24;

/// The parts of an environment that a reduction must keep, because the failure would be another
/// one without them.
#[derive(Clone, Copy, Debug, Default)]
pub struct ReductionLimits {
    /// Whether the nodes and the workload stay, because a metric depends on them.
    pub keeps_load: bool,
    /// Whether faults and slow periods must still end, because liveness depends on that.
    pub keeps_recovery: bool,
    /// Whether everything except the faults stays.
    pub changes_only_faults: bool,
}

/// A value that has simpler versions.
///
/// An implementation for a struct names all its fields in a pattern without `..`, so that a new
/// field does not compile until it has a decision.
pub(crate) trait Reduce {
    /// Offers each reduction to `selector`, and applies the one that it selects.
    fn reduce(&mut self, selector: &mut Selector);

    /// Returns whether the value may be removed from a list.
    fn is_removable(&self) -> bool {
        true
    }
}

/// Selects one reduction by its position.
pub(crate) struct Selector {
    pub(crate) limits: ReductionLimits,
    selected: usize,
    offered: usize,
}

impl Selector {
    pub(crate) const fn new(selected: usize, limits: ReductionLimits) -> Selector {
        Selector { limits, selected, offered: 0 }
    }

    /// Returns whether the selected reduction has been applied.
    pub(crate) const fn is_done(&self) -> bool {
        self.offered > self.selected
    }

    /// Offers a reduction, and returns whether the caller must apply it.
    pub(crate) const fn offer(&mut self) -> bool {
        let is_selected = self.offered == self.selected;
        self.offered += 1;
        is_selected
    }

    /// Offers to replace `value` with each candidate that differs from it.
    pub(crate) fn replace<T: PartialEq>(
        &mut self,
        value: &mut T,
        candidates: impl IntoIterator<Item = T>,
    ) {
        for candidate in candidates {
            if candidate != *value && self.offer() {
                *value = candidate;
            }
        }
    }

    /// Offers to reset a field to the value that it has if it is omitted.
    pub(crate) fn reset<T: PartialEq>(&mut self, value: &mut T, default: T) {
        self.replace(value, [default]);
    }

    /// Offers to remove all items, then each half, each quarter and so on, and finally each pair.
    pub(crate) fn remove_items<T>(&mut self, items: &mut Vec<T>, is_removable: fn(&T) -> bool) {
        let count = items.len();
        let mut size = count;
        while size > 0 {
            for start in (0..count).step_by(size) {
                let chunk = start..count.min(start + size);
                if items[chunk.clone()].iter().all(is_removable) && self.offer() {
                    items.drain(chunk);
                    return;
                }
            }
            size /= 2;
        }
        if count > PAIRS_MAX {
            return;
        }
        for second in 0..count {
            for first in 0..second {
                if is_removable(&items[first]) && is_removable(&items[second]) && self.offer() {
                    items.remove(second);
                    items.remove(first);
                    return;
                }
            }
        }
    }
}

impl<T: Reduce> Reduce for Vec<T> {
    fn reduce(&mut self, selector: &mut Selector) {
        selector.remove_items(self, T::is_removable);
        for item in self {
            item.reduce(selector);
        }
    }
}

impl<T: Reduce + PartialEq> Reduce for Option<T> {
    fn reduce(&mut self, selector: &mut Selector) {
        selector.reset(self, None);
        if let Some(value) = self {
            value.reduce(selector);
        }
    }
}

impl Reduce for u64 {
    fn reduce(&mut self, selector: &mut Selector) {
        selector.replace(self, smaller_integers(*self));
    }
}

impl Reduce for u32 {
    fn reduce(&mut self, selector: &mut Selector) {
        let smaller = smaller_integers((*self).into());
        selector.replace(self, smaller.into_iter().flat_map(u32::try_from));
    }
}

impl Reduce for SimDuration {
    fn reduce(&mut self, selector: &mut Selector) {
        selector.reset(self, SimDuration::ZERO);
        selector.replace(self, rounded_down(self.as_nanos()).map(SimDuration::from_nanos));
    }
}

/// Declares types that have no simpler values.
macro_rules! irreducible {
    ($($type:ty),+) => {$(
        impl $crate::values::reduce::Reduce for $type {
            fn reduce(&mut self, _: &mut $crate::values::reduce::Selector) {}
        }
    )+};
}
pub(crate) use irreducible;

fn smaller_integers(number: u64) -> Vec<u64> {
    let mut smaller = vec![0, 1, 2, 3, number / 2, number.saturating_sub(1)];
    smaller.retain(|it| *it < number);
    smaller.sort();
    smaller.dedup();
    smaller
}

/// Returns a number rounded down to one and to two significant digits.
pub(crate) fn rounded_down(number: u64) -> [u64; 2] {
    let digits = number.checked_ilog10().unwrap_or(0);
    let units = [digits, digits.saturating_sub(1)].map(|it| 10_u64.pow(it));
    units.map(|unit| number / unit * unit)
}
