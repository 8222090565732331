//! A sampling profiler for the checkers of a search.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use format::Scenario;

use super::property_assertions;

/// Counts how often each checker is found running. The caller decides when to sample, so runs never
/// read the host's clock.
#[derive(Debug, Default)]
pub struct CheckerProfile(Mutex<Samples>);

#[derive(Debug, Default)]
struct Samples {
    /// For each worker, the position of its running checker, counting from 1, or 0 for none.
    slots: Vec<Weak<AtomicUsize>>,
    counts: BTreeMap<usize, u64>,
}

impl CheckerProfile {
    /// Takes one sample of each worker.
    pub fn sample(&self) {
        let Samples { slots, counts } = &mut *self.samples();
        for slot in slots.iter().filter_map(Weak::upgrade) {
            *counts.entry(slot.load(Ordering::Relaxed)).or_default() += 1;
        }
    }

    /// Returns the property whose checker has more than half of the samples, and its percentage.
    #[must_use]
    pub fn dominant_checker<'s>(&self, scenario: &'s Scenario) -> Option<(&'s str, u64)> {
        let counts = &self.samples().counts;
        let total: u64 = counts.values().sum();
        let (position, count) = counts.iter().find(|(_, count)| 2 * **count > total)?;
        let (_, property, _) = property_assertions(scenario).nth(position.checked_sub(1)?)?;
        Some((property, 100 * count / total))
    }

    /// Returns a slot for one worker, which is sampled until it is dropped.
    pub(super) fn register(&self) -> Arc<AtomicUsize> {
        let slot = Arc::default();
        let slots = &mut self.samples().slots;
        slots.retain(|it| it.strong_count() > 0);
        slots.push(Arc::downgrade(&slot));
        slot
    }

    fn samples(&self) -> MutexGuard<'_, Samples> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
