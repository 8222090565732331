//! Turns the checker of a property into the checker of an assertion.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;

use super::node_set::NodeSet;
use super::{Attribution, Caveat, CheckResult, CrashKind, Ignored, Judge, Moment, Scope};
use super::{Observation, Property, Quiescence, RunEnd, Violation};
use crate::id::NodeId;
use crate::port::{Ind, Port};
use crate::summary::node_list;
use crate::time::SimDuration;

type IsResult<P> = fn(&Ind<P>) -> bool;

/// A wrapper that applies a [`Scope`] to a checker, and lets a property that does not apply pass
/// only if a correct node has obtained a result.
#[derive(Clone, Hash)]
pub struct Scoped<P: Port> {
    property: Box<dyn Property<P>>,
    attribution: Attribution,
    scope: Scope,
    /// The nodes that the checker has yet to observe as absent.
    unlisted: Vec<NodeId>,
    /// The owners of the safety violations that the scope has tolerated.
    violators: BTreeSet<NodeId>,
    /// A violation outside the scope that has ended the check.
    discarded: Option<String>,
    /// The test for a result, if the property has obligations.
    is_result: Ignored<Option<IsResult<P>>>,
    nodes_with_results: Ignored<NodeSet>,
    /// The name of the property, if it receives probes.
    probed: Ignored<Option<&'static str>>,
}

impl<P: Port> Scoped<P> {
    /// Wraps the checker of a property in a cluster of `nodes` nodes. `is_result` is
    /// [`PortSpec::is_result`](crate::port_spec::PortSpec::is_result).
    #[must_use]
    pub fn new(
        mut property: Box<dyn Property<P>>,
        attribution: Attribution,
        scope: Scope,
        nodes: u32,
        is_result: IsResult<P>,
    ) -> Self {
        let judge = property.judge().map(|judge| judge.set_scope(scope.clone()));
        // Two listed nodes disagree exactly if they do so in a cluster without the others.
        let unlisted = match attribution {
            Attribution::Pair => (0..nodes).map(NodeId).filter(|it| !scope.includes(*it)).collect(),
            Attribution::Node | Attribution::System => Vec::new(),
        };
        Scoped {
            property,
            attribution,
            scope,
            unlisted,
            violators: BTreeSet::new(),
            discarded: None,
            is_result: Ignored(judge.map(|()| is_result)),
            nodes_with_results: Ignored::default(),
            probed: Ignored(None),
        }
    }

    /// Lets the checker observe the probes for the property with this name.
    #[must_use]
    pub fn receiving_probes(self, property: &'static str) -> Self {
        Scoped { probed: Ignored(Some(property)), ..self }
    }

    /// Returns a violation as an error if it counts.
    fn filter(&mut self, violation: Violation) -> Result<(), Violation> {
        if !violation.nodes.iter().all(|node| self.scope.includes(*node)) {
            if self.attribution == Attribution::System {
                self.discarded = Some(violation.message);
            }
            return Ok(());
        }
        self.violators.extend(&violation.nodes);
        let is_tolerated =
            !violation.nodes.is_empty() && self.scope.tolerates(self.violators.len());
        if is_tolerated { Ok(()) } else { Err(violation) }
    }

    fn is_hidden(&self, observation: &Observation<'_, P>) -> bool {
        match *observation {
            Observation::Indicated(node, _)
            | Observation::Absent(node)
            | Observation::Crashed(node, _)
            | Observation::Recovered(node) => {
                self.attribution == Attribution::Pair && !self.scope.includes(node)
            }
            _ => false,
        }
    }

    fn has_correct_result(&mut self) -> bool {
        let judge = self.property.judge();
        judge.is_some_and(|judge| self.nodes_with_results.iter().any(|it| judge.is_correct(it)))
    }
}

impl<P: Port> Property<P> for Scoped<P> {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, P>,
    ) -> Result<(), Violation> {
        if let Observation::Probed(_, probe) = *observation
            && *self.probed != Some(probe.property)
        {
            return Ok(());
        }
        if let Observation::Indicated(node, indication) = *observation
            && let Some(is_result) = *self.is_result
            && !self.nodes_with_results.contains(node)
            && is_result(indication)
        {
            self.nodes_with_results.insert(node);
        }
        if let Observation::Absent(node) = *observation {
            self.nodes_with_results.remove(node);
        }
        if matches!(self.scope, Scope::All) {
            return self.property.observe(moment, observation);
        }
        for node in take(&mut self.unlisted) {
            self.property.observe(moment, &Observation::Absent(node))?;
            self.property.observe(moment, &Observation::Crashed(node, CrashKind::Permanent))?;
        }
        if self.discarded.is_some() || self.is_hidden(observation) {
            return Ok(());
        }
        self.property.observe(moment, observation).or_else(|violation| self.filter(violation))
    }

    fn finish(&mut self, end: &RunEnd) -> CheckResult {
        if let Some(message) = &self.discarded {
            return ended_early(message);
        }
        match self.property.finish(end) {
            // A ledger has applied the scope itself. Any other check reports only one violation.
            CheckResult::Violated(violation) if self.property.judge().is_none() => {
                let message = violation.message.clone();
                self.filter(violation)
                    .map_or_else(CheckResult::Violated, |()| ended_early(&message))
            }
            CheckResult::DoesNotApply(waiver) if !self.has_correct_result() => {
                CheckResult::NotExercised(format!(
                    "{waiver}, and no correct node obtained a result"
                ))
            }
            CheckResult::NotExercised(_) if matches!(self.scope, Scope::Only(_)) => {
                let reason = match self.property.judge() {
                    Some(_) => "no listed node had to obtain a result",
                    None => "there was nothing to check at the listed nodes",
                };
                CheckResult::NotExercised(reason.to_owned())
            }
            CheckResult::Held(summary) => CheckResult::Held(excluding(&self.violators, summary)),
            result => result,
        }
    }

    fn judge(&mut self) -> Option<&mut Judge> {
        self.property.judge()
    }

    fn quiescence(&mut self) -> Option<&mut Quiescence> {
        self.property.quiescence()
    }

    fn parts(&self) -> BTreeMap<String, bool> {
        self.property.parts()
    }

    fn caveats(&self) -> Vec<Caveat> {
        self.property.caveats()
    }

    fn set_limit(&mut self, within: SimDuration) {
        self.property.set_limit(within);
    }
}

fn ended_early(message: &str) -> CheckResult {
    CheckResult::Pending(format!("the check ended at a violation outside the scope: {message}"))
}

/// Adds the owners of tolerated violations to the summary of a property that held.
fn excluding(violators: &BTreeSet<NodeId>, summary: String) -> String {
    if violators.is_empty() {
        return summary;
    }
    let violators = Vec::from_iter(violators.iter().copied());
    format!("excluding {}: {summary}", node_list(&violators))
}
