//! The states of the checkers, and the memoized steps between them.

use std::hash::Hasher;

use kernel::property::{CheckResult, CrashKind, Moment, RunEnd};

use super::local::{BYTES_PER_ENTRY, BYTES_PER_HASHED_BYTE, Locals, Observed};
use super::{Abort, Evidence, Interner, Memo, Mode, PropertyCoverage, Start, to_id};
use crate::sim::cluster::ErasedObservation;
use crate::sim::interleaving::STEP_INTERVAL;

/// A state of all checkers.
struct CheckerState {
    /// The checkers of the first history that led to this state, as saved in the cluster.
    saved: u32,
    /// The moment of the last observation in that history. Checkers compare moments only by their
    /// order, so it does not matter which history they come from.
    last_moment: Moment,
    /// The properties that are violated if the system is quiescent in this state, because they have
    /// an open obligation.
    violated_if_quiescent: Vec<u32>,
    /// The results if the system is quiescent in this state. They are removed when they are added
    /// to the coverage.
    results_if_quiescent: Vec<Evidence>,
}

/// The ID of a state of the checkers, or the index of a violated property.
pub(super) type CheckerStep = Result<u32, u32>;

/// The interned states of the checkers.
pub(super) struct Observers {
    mode: Mode,
    /// The kind of every crash. In a quiescent state, a ledger takes a temporary one for permanent.
    crash_kind: CrashKind,
    /// The bytes that each state feeds to a hasher. A boxed checker cannot be compared directly,
    /// but a derived `Hash` writes different bytes for different values.
    identities: Interner<Vec<u8>>,
    states: Vec<CheckerState>,
    steps: Memo<(u32, u32), CheckerStep>,
    pub(super) coverage: Vec<PropertyCoverage>,
}

impl Observers {
    /// Creates the initial state of the checkers.
    pub(super) fn new(
        locals: &mut Locals<'_, '_>,
        start: &Start,
        mode: Mode,
        can_restart: bool,
    ) -> Result<(Observers, CheckerStep), Abort> {
        let mut observers = Observers {
            mode,
            crash_kind: if can_restart { CrashKind::Temporary } else { CrashKind::Permanent },
            identities: Interner::default(),
            states: Vec::new(),
            steps: Memo::default(),
            coverage: Vec::new(),
        };
        locals.engine.cluster.checkers_mut().load(start.checkers);
        let moment = Moment { at: start.at, event: start.event };
        let initial = observers.intern(locals, moment)?;
        Ok((observers, start.violated.map_or(initial, Err)))
    }

    /// Passes a list of observations to the checkers.
    #[inline]
    pub(super) fn step(
        &mut self,
        locals: &mut Locals<'_, '_>,
        state: u32,
        observed: u32,
    ) -> Result<CheckerStep, Abort> {
        if observed == 0 {
            return Ok(Ok(state));
        }
        match self.steps.get(&(state, observed)) {
            Some(next) => Ok(*next),
            None => self.compute_step(locals, state, observed),
        }
    }

    #[cold]
    fn compute_step(
        &mut self,
        locals: &mut Locals<'_, '_>,
        state: u32,
        observed: u32,
    ) -> Result<CheckerStep, Abort> {
        let CheckerState { saved, mut last_moment, .. } = self.states[state as usize];
        let cluster = &mut locals.engine.cluster;
        cluster.checkers_mut().load(saved);
        last_moment.at = last_moment.at.after(STEP_INTERVAL);
        let value = |id: u32| locals.values[id as usize];
        for observation in &locals.observations[observed as usize] {
            last_moment.event += 1;
            let observation = match *observation {
                Observed::Requested(node, id) => {
                    ErasedObservation::Requested(node, value(id).request())
                }
                Observed::Indicated(node, id) => {
                    ErasedObservation::Indicated(node, value(id).indication())
                }
                Observed::Probed(node, id) => ErasedObservation::Probed(node, value(id).probe()),
                Observed::Crashed(node) => ErasedObservation::Crashed(node, self.crash_kind),
                Observed::Recovered(node) => ErasedObservation::Recovered(node),
            };
            cluster.observe(last_moment, observation);
        }
        let next = match cluster.checkers().first_violation() {
            Some(property) => Err(property),
            None => self.intern(locals, last_moment)?,
        };
        locals.memory += BYTES_PER_ENTRY / 4;
        self.steps.insert((state, observed), next);
        Ok(next)
    }

    /// Returns the ID of the cluster's current checkers, or a property that they violate if the run
    /// ends now.
    fn intern(
        &mut self,
        locals: &mut Locals<'_, '_>,
        last_moment: Moment,
    ) -> Result<CheckerStep, Abort> {
        let cluster = &mut locals.engine.cluster;
        let mut identity = ByteCollector(Vec::new());
        cluster.checkers().hash_properties(&mut identity);
        if let Some(known) = self.identities.get_index_of(&identity.0) {
            return Ok(Ok(to_id(known)));
        }
        let saved = cluster.checkers_mut().save();
        let [(violated, results), (violated_if_quiescent, results_if_quiescent)] = [false, true]
            .map(|is_quiescent| {
                let end = RunEnd {
                    at: last_moment.at,
                    complete: true,
                    idle_since: is_quiescent.then_some(last_moment.at),
                    inactive_since: None,
                };
                let checkers = cluster.checkers_mut();
                checkers.load(saved);
                let mut verdicts = checkers.verdicts_at_stop(&end);
                checkers.conclude_safety(&end, &mut verdicts);
                let is_violated =
                    |index: &usize| matches!(verdicts[*index].result, CheckResult::Violated(_));
                let violated: Vec<u32> =
                    (0..verdicts.len()).filter(is_violated).map(to_id).collect();
                let results = verdicts.into_iter().map(|verdict| match verdict.result {
                    CheckResult::Held(_) => Evidence::Held,
                    CheckResult::Pending(reason) => Evidence::Undecided(reason),
                    _ => Evidence::NotExercised,
                });
                (violated, results.collect::<Vec<_>>())
            });
        if let Some(&property) = violated.first() {
            return Ok(Err(property));
        }
        if !self.mode.has_obligations && !violated_if_quiescent.is_empty() {
            return Err(Abort::HasObligations);
        }
        self.coverage.resize(results.len(), PropertyCoverage::default());
        for (coverage, result) in self.coverage.iter_mut().zip(results) {
            coverage.all_states.add(result);
        }
        locals.memory +=
            2 * BYTES_PER_ENTRY + (1 + 2 * BYTES_PER_HASHED_BYTE) * identity.0.len() as u64;
        self.states.push(CheckerState {
            saved,
            last_moment,
            violated_if_quiescent,
            results_if_quiescent,
        });
        identity.0.shrink_to_fit();
        Ok(Ok(to_id(self.identities.insert_full(identity.0).0)))
    }

    /// Checks a quiescent state, and returns the first violated property.
    pub(super) fn check_quiescent(&mut self, state: u32) -> Option<u32> {
        let state = &mut self.states[state as usize];
        for (coverage, result) in self.coverage.iter_mut().zip(state.results_if_quiescent.drain(..))
        {
            coverage.quiescent_states.add(result);
        }
        state.violated_if_quiescent.first().copied()
    }

    /// Returns the properties that have an open obligation in a state.
    pub(super) fn open_properties(&self, state: u32) -> &[u32] {
        &self.states[state as usize].violated_if_quiescent
    }

    /// Records that an execution can visit a state forever.
    pub(super) fn check_on_cycle(&mut self, state: u32) {
        for property in &self.states[state as usize].violated_if_quiescent {
            self.coverage[*property as usize].is_open_on_cycle = true;
        }
    }
}

impl Evidence {
    fn add(&mut self, other: Evidence) {
        if other > *self {
            *self = other;
        }
    }
}

/// A hasher that keeps its input.
struct ByteCollector(Vec<u8>);

impl Hasher for ByteCollector {
    fn write(&mut self, bytes: &[u8]) {
        self.0.extend_from_slice(bytes);
    }

    fn finish(&self) -> u64 {
        unreachable!("only the collected bytes should be used")
    }
}
