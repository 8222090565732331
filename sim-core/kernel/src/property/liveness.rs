//! Builds a checker from the rule that defines a liveness property.

use std::hash::Hash;
use std::marker::PhantomData;

use super::{CheckResult, Checker, Description, Ignored, Judge, Ledger, Moment};
use super::{Observation, Property, RunEnd, Unmet, Violation};
use crate::port::Port;
use crate::spelling::Spelling;

/// The default names of an owner and of a source.
const ROLES: [&str; 2] = ["the node", "the node"];

/// Returns a checker for a liveness property: every obligation that `rule` opens is met by its
/// deadline, unless it is waived.
///
/// The rule does not receive the indications of Byzantine nodes. `noun` is the singular name of a
/// trigger, and `describe` formats an obligation that was not met.
pub fn leads_to<P, K, D, S>(
    noun: &'static str,
    state: S,
    rule: impl Fn(&mut Ledger<K, D>, &mut S, &Observation<'_, P>) + Clone + 'static,
    describe: impl Fn(Unmet<'_, K, D>) -> Description + Clone + 'static,
) -> impl Checker<P>
where
    P: Port,
    K: Clone + Ord + Hash + 'static,
    D: Clone + Eq + Hash + 'static,
    S: Clone + Eq + Hash + 'static,
{
    let functions = Ignored((rule, describe));
    eventually::<P, _>(LeadsTo { noun: Ignored(noun), state, functions, types: PhantomData })
}

/// The rule of a liveness property on the port `P`. [`eventually`] turns it into a checker.
///
/// The rule opens and meets obligations. It knows nothing about deadlines, waivers or scopes.
pub trait Liveness<P: Port>: Clone + Hash + 'static {
    /// The identity of an obligation.
    type Key: Clone + Ord + Hash + 'static;
    /// The data that the rule keeps with an open obligation.
    type Data: Clone + Hash + 'static;

    /// The names of an owner and of a source, as in `does not apply: the sender crashed`.
    const ROLES: [&'static str; 2] = ROLES;

    /// Returns the singular name of a trigger, as in `3 calls` or `(and 1 more call)`.
    fn noun(&self) -> &'static str;

    /// Opens the obligations whose trigger is the start of the run.
    fn start(&mut self, _ledger: &mut Ledger<Self::Key, Self::Data>) {}

    /// Opens and meets the obligations of one observation, which may be from a Byzantine node.
    ///
    /// # Errors
    /// Returns a [`Violation`] if the property also has a safety part, and that part is violated.
    fn observe(
        &mut self,
        ledger: &mut Ledger<Self::Key, Self::Data>,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation>;

    /// Formats obligations that were not met in time.
    fn describe(&self, unmet: Unmet<'_, Self::Key, Self::Data>) -> Description;

    /// Returns the result of a run without violated or open obligations, in which `completed`
    /// triggers had their results. It must be `NotExercised` if the run shows nothing.
    fn summarize(&self, _ledger: &Ledger<Self::Key, Self::Data>, completed: u64) -> CheckResult {
        CheckResult::held(completed, self.noun())
    }
}

/// Returns the checker of a liveness property.
pub fn eventually<P: Port, L: Liveness<P>>(rule: L) -> Eventually<L, L::Key, L::Data> {
    Eventually { rule, ledger: Ledger::new(L::ROLES), has_started: false }
}

/// A [`Liveness`] rule with its ledger.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Eventually<L, K, D = ()> {
    rule: L,
    ledger: Ledger<K, D>,
    has_started: bool,
}

impl<L: Default, K: Ord, D> Default for Eventually<L, K, D> {
    /// Returns a checker whose reports call every owner and source `the node`.
    fn default() -> Self {
        Eventually { rule: L::default(), ledger: Ledger::new(ROLES), has_started: false }
    }
}

impl<L, K, D> Eventually<L, K, D> {
    /// Returns the open obligations.
    pub const fn ledger(&self) -> &Ledger<K, D> {
        &self.ledger
    }

    /// Returns the rule.
    pub const fn rule(&self) -> &L {
        &self.rule
    }

    /// Starts the rule once. That cannot happen earlier, because the ledger has no scope yet.
    fn start<P: Port>(&mut self)
    where
        L: Liveness<P, Key = K, Data = D>,
    {
        if !self.has_started {
            self.has_started = true;
            self.rule.start(&mut self.ledger);
        }
    }
}

impl<P: Port, L: Liveness<P>> Property<P> for Eventually<L, L::Key, L::Data> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        self.start::<P>();
        self.ledger.observe(moment, observation);
        self.rule.observe(&mut self.ledger, observation)
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        self.start::<P>();
        let mut after_crashes = None;
        for crash in self.ledger.final_crashes::<P>(end) {
            let checker = after_crashes.get_or_insert_with(|| self.clone());
            if let Err(violation) = Property::observe(checker, self.ledger.now(), &crash) {
                return CheckResult::Violated(violation);
            }
        }
        let Eventually { rule, ledger, .. } = after_crashes.as_ref().unwrap_or(self);
        let held = |completed| rule.summarize(ledger, completed);
        let (result, report) = ledger.finish(end, rule.noun(), &held, &|unmet| {
            Spelling::Named.apply(|| rule.describe(unmet))
        });
        self.ledger.judge().set_report(report);
        result
    }

    fn judge(&mut self) -> Option<&mut Judge> {
        Some(self.ledger.judge())
    }
}

/// A rule that consists of a state and the functions that update and describe it.
#[derive(Clone, PartialEq, Eq, Hash)]
struct LeadsTo<S, F, K, D> {
    noun: Ignored<&'static str>,
    state: S,
    functions: F,
    types: PhantomData<(K, D)>,
}

impl<P: Port, S, R, F, K, D> Liveness<P> for LeadsTo<S, Ignored<(R, F)>, K, D>
where
    Self: Clone + Hash + 'static,
    K: Clone + Ord + Hash + 'static,
    D: Clone + Hash + 'static,
    R: Fn(&mut Ledger<K, D>, &mut S, &Observation<'_, P>),
    F: Fn(Unmet<'_, K, D>) -> Description,
{
    type Key = K;
    type Data = D;

    fn noun(&self) -> &'static str {
        *self.noun
    }

    fn observe(
        &mut self,
        ledger: &mut Ledger<K, D>,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        let is_byzantine = |node| ledger.failures().is_byzantine(node);
        if !matches!(*observation, Observation::Indicated(node, _) if is_byzantine(node)) {
            let (rule, _) = &*self.functions;
            rule(ledger, &mut self.state, observation);
        }
        Ok(())
    }

    fn describe(&self, unmet: Unmet<'_, K, D>) -> Description {
        let (_, describe) = &*self.functions;
        describe(unmet)
    }
}
