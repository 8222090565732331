//! The client requests that a server has not seen committed.

use alloc::collections::{BTreeMap, BTreeSet};
use core::fmt;
use core::hash::{Hash, Hasher};

/// A list in arrival order from which a value can be removed in logarithmic time. Lists with the
/// same values are equal.
#[derive(Clone)]
pub(crate) struct PendingRequests<T> {
    by_arrival: BTreeMap<u64, T>,
    by_value: BTreeSet<(T, u64)>,
}

impl<T> PendingRequests<T> {
    pub(crate) const fn new() -> Self {
        PendingRequests { by_arrival: BTreeMap::new(), by_value: BTreeSet::new() }
    }
}

impl<T: Clone + Ord> PendingRequests<T> {
    pub(crate) fn is_empty(&self) -> bool {
        self.by_arrival.is_empty()
    }

    pub(crate) fn contains(&self, request: &T) -> bool {
        self.find(request).is_some()
    }

    pub(crate) fn push(&mut self, request: T) {
        let arrival = self.by_arrival.last_key_value().map_or(0, |(last, _)| last + 1);
        self.by_value.insert((request.clone(), arrival));
        self.by_arrival.insert(arrival, request);
    }

    /// Removes every copy of a request.
    pub(crate) fn remove(&mut self, request: &T) {
        while let Some(entry) = self.find(request).cloned() {
            self.by_arrival.remove(&entry.1);
            self.by_value.remove(&entry);
        }
    }

    pub(crate) fn retain(&mut self, is_kept: impl Fn(&T) -> bool) {
        self.by_arrival.retain(|_, request| is_kept(request));
        self.by_value.retain(|(request, _)| is_kept(request));
    }

    pub(crate) fn to_vec(&self) -> alloc::vec::Vec<T> {
        self.by_arrival.values().cloned().collect()
    }

    fn find(&self, request: &T) -> Option<&(T, u64)> {
        if self.is_empty() {
            return None;
        }
        self.by_value.range((request.clone(), 0)..).next().filter(|(found, _)| found == request)
    }
}

impl<T: PartialEq> PartialEq for PendingRequests<T> {
    fn eq(&self, other: &Self) -> bool {
        self.by_arrival.values().eq(other.by_arrival.values())
    }
}

impl<T: Eq> Eq for PendingRequests<T> {}

impl<T: Hash> Hash for PendingRequests<T> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.by_arrival.len().hash(hasher);
        self.by_arrival.values().for_each(|request| request.hash(hasher));
    }
}

impl<T: fmt::Debug> fmt::Debug for PendingRequests<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.by_arrival.values()).finish()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn behaves_like_a_vector() {
        let mut pending = PendingRequests::new();
        let mut reference = alloc::vec::Vec::new();
        for step in 0..500_u32 {
            let value = step * step % 23;
            assert_eq!(pending.contains(&value), reference.contains(&value));
            if step % 3 == 0 {
                pending.remove(&value);
                reference.retain(|it| *it != value);
            } else {
                pending.push(value);
                reference.push(value);
            }
            assert_eq!(pending.to_vec(), reference);
        }
    }
}
