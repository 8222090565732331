//! Builds a checker from the rule that defines a safety property.

use std::hash::Hash;

use super::{CheckResult, Checker, Description, FailurePattern, Ignored, Moment};
use super::{Observation, Property, RunEnd, Violation};
use crate::id::NodeId;
use crate::port::Port;

/// Returns a checker for a safety property: `rule` accepts every observation.
///
/// The rule does not receive the indications of Byzantine nodes. If the property
/// holds, the result reports the [count](Context::count) of checked items. `noun` is the singular
/// name of such an item.
pub fn always<P: Port, S: Clone + Eq + Hash + 'static>(
    noun: &'static str,
    state: S,
    rule: impl Fn(&mut S, &mut Context<'_>, &Observation<'_, P>) -> Result<(), Violation>
    + Clone
    + 'static,
) -> impl Checker<P> {
    Always { failures: FailurePattern::new(), count: 0, state, rule: Ignored((rule, noun)) }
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

/// A checker that consists of a state and the rule that updates it.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Always<S, R> {
    failures: FailurePattern,
    count: u64,
    state: S,
    /// The rule, and the noun for the items that it counts.
    rule: R,
}

impl<P: Port, S, R> Property<P> for Always<S, Ignored<(R, &'static str)>>
where
    Self: Clone + Hash + 'static,
    R: Fn(&mut S, &mut Context<'_>, &Observation<'_, P>) -> Result<(), Violation>,
{
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        self.failures.observe(moment, observation);
        if matches!(
            *observation,
            Observation::Indicated(node, _) | Observation::Probed(node, _) if self.failures.is_byzantine(node)
        ) {
            return Ok(());
        }
        let mut context = Context { moment, failures: &self.failures, count: &mut self.count };
        let (rule, _) = &*self.rule;
        rule(&mut self.state, &mut context, observation)
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        let (_, noun) = &*self.rule;
        CheckResult::held(self.count, noun)
    }
}
