//! Builds a checker from the rule that defines its property.

use std::hash::Hash;

use super::{
    CheckResult, Checker, Description, Exempt, FailurePattern, Ignored, Moment, Obligation,
    ObligationStatus, Obligations, Observation, Property, RunEnd, Violation,
};
use crate::id::NodeId;
use crate::port::Port;

/// Returns a checker for a safety property: `rule` accepts every observation.
///
/// The rule does not receive the indications of Byzantine and excluded nodes. If the property
/// holds, the result reports the [count](Context::count) of checked items. `noun` is the singular
/// name of such an item.
pub fn always<P: Port, S: Clone + Eq + Hash + 'static>(
    noun: &'static str,
    state: S,
    rule: impl Fn(&mut S, &mut Context<'_>, &Observation<'_, P>) -> Result<(), Violation>
    + Clone
    + 'static,
) -> impl Checker<P> {
    monitor::<P, S>(state, rule, move |_, count, _| CheckResult::held(count, noun))
}

/// Returns a checker for a liveness property: every obligation that `rule` adds is discharged by
/// its deadline, unless its node is `exempt`.
///
/// `describe` formats an obligation that was not met. `noun`, `state` and the observations that the
/// rule receives are the same as in [`always`].
pub fn leads_to<P, K, N, S>(
    noun: &'static str,
    exempt: Exempt,
    state: S,
    rule: impl Fn(&mut Obligations<K, N>, &mut S, &mut Context<'_>, &Observation<'_, P>)
    + Clone
    + 'static,
    describe: impl Fn(&K, &Obligation<N>, ObligationStatus) -> Description + Clone + 'static,
) -> impl Checker<P>
where
    P: Port,
    K: Clone + Ord + Hash + 'static,
    N: Clone + Eq + Hash + 'static,
    S: Clone + Eq + Hash + 'static,
{
    monitor::<P, (Obligations<K, N>, S)>(
        (Obligations::new(), state),
        move |(pending, state), cx, observation| {
            pending.observe(cx.moment, observation, exempt);
            rule(pending, state, cx, observation);
            Ok(())
        },
        move |(pending, _), count, end| {
            pending.finish(end, noun, CheckResult::held(count, noun), &describe)
        },
    )
}

/// The circumstances of the observation that a rule is checking.
#[derive(Debug)]
pub struct Context<'a> {
    /// The moment of the observation.
    pub moment: Moment,
    /// The node faults up to and including the observation.
    pub failures: &'a FailurePattern,
    count: &'a mut u64,
}

impl Context<'_> {
    /// Counts one checked item. A property that counts none is not exercised.
    pub const fn count(&mut self) {
        self.count_if(true);
    }

    /// Counts one checked item if `condition` is true.
    pub const fn count_if(&mut self, condition: bool) {
        *self.count += condition as u64;
    }

    /// Returns whether `node` recovered at this instant, so that it may be replaying its log.
    #[must_use]
    pub fn is_recovering(&self, node: NodeId) -> bool {
        self.failures.recovery_at(node, self.moment).is_some()
    }

    /// Reports that the observation violates the property.
    ///
    /// # Errors
    /// Always returns a violation by `nodes`.
    pub fn violation(
        &self,
        nodes: &[NodeId],
        message: impl Into<Description>,
    ) -> Result<(), Violation> {
        Err(Violation::new(self.moment, nodes, message))
    }

    /// Reports that the observation conflicts with an `earlier` event.
    ///
    /// # Errors
    /// Always returns a violation by `nodes`.
    pub fn conflict(
        &self,
        earlier: Moment,
        nodes: &[NodeId],
        message: impl Into<Description>,
    ) -> Result<(), Violation> {
        Err(Violation {
            conflicts_with: Some(earlier),
            ..Violation::new(self.moment, nodes, message)
        })
    }
}

/// A checker that consists of a state and the functions that update and evaluate it.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Monitor<S, F> {
    failures: FailurePattern,
    count: u64,
    state: S,
    functions: F,
}

fn monitor<P: Port, S: Clone + Eq + Hash + 'static>(
    state: S,
    rule: impl Fn(&mut S, &mut Context<'_>, &Observation<'_, P>) -> Result<(), Violation>
    + Clone
    + 'static,
    finish: impl Fn(&S, u64, &RunEnd) -> CheckResult + Clone + 'static,
) -> impl Checker<P> {
    Monitor { failures: FailurePattern::new(), count: 0, state, functions: Ignored((rule, finish)) }
}

impl<P: Port, S, R, F> Property<P> for Monitor<S, Ignored<(R, F)>>
where
    Self: Clone + Hash + 'static,
    R: Fn(&mut S, &mut Context<'_>, &Observation<'_, P>) -> Result<(), Violation>,
    F: Fn(&S, u64, &RunEnd) -> CheckResult,
{
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        if matches!(
            *observation,
            Observation::Indicated(node, _) if self.failures.is_untrusted(node)
        ) {
            return Ok(());
        }
        let mut context = Context { moment, failures: &self.failures, count: &mut self.count };
        let (rule, _) = &*self.functions;
        rule(&mut self.state, &mut context, observation)
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        let (_, finish) = &*self.functions;
        finish(&self.state, self.count, end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::SimTime;

    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    struct Echo;

    impl Port for Echo {
        type Request = u8;
        type Indication = u8;
    }

    #[test]
    fn schedules_that_reach_the_same_logical_state_give_equal_checkers() {
        let after = |schedule: &[&Observation<'_, Echo>]| {
            let mut checker = leads_to::<Echo, u8, (), _>(
                "request",
                Exempt::Faulty,
                (),
                |pending, (), cx, observation| match *observation {
                    Observation::Requested(node, n) => pending.add(*n, cx.moment, node, ()),
                    Observation::Indicated(_, n) => cx.count_if(pending.discharge(n, cx.moment)),
                    _ => (),
                },
                |_, _, _| "".into(),
            );
            for (observation, event) in schedule.iter().zip(1..) {
                let at = SimTime::from_nanos(event);
                assert_eq!(checker.observe(Moment { at, event }, observation), Ok(()));
            }
            checker
        };
        let first = &Observation::Requested(NodeId(0), &1);
        let second = &Observation::Requested(NodeId(0), &2);
        let response = &Observation::Indicated(NodeId(0), &1);
        let crash = &Observation::Crashed(NodeId(1));
        let checker = after(&[first, response, second, crash]);
        assert!(checker == after(&[crash, first, second, response]));
        assert!(checker != after(&[crash, first, second]));
    }
}
