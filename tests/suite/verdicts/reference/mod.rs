//! A naive implementation of `docs/verdicts.md`.

mod consensus;
mod detector;
mod faults;
mod history;
mod messages;
mod obligations;
mod repetition;
mod rpc;
mod rumors;

use std::collections::BTreeSet;

use engine::trace::TraceEventKind;
use kernel::id::NodeId;

use super::assertion::{Assertion, Claim, Port, Scope};
use faults::HiddenEffects;
pub use faults::last_scheduled_change;
pub use history::History;
use history::{Moment, Time};
use obligations::Deadlines;

/// The result of an assertion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Outcome {
    Holds,
    Violated,
    /// The property passes because of waivers.
    DoesNotApply,
    Inconclusive,
}

impl Outcome {
    pub const ALL: [Outcome; 4] =
        [Outcome::Holds, Outcome::Violated, Outcome::DoesNotApply, Outcome::Inconclusive];
}

/// A reason why the reference cannot choose one outcome.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Abstention {
    /// The outcome depends on a first effect that the trace does not show.
    HiddenEffect,
    /// The trace does not show whether a request or a late result was still possible at `stop.at`.
    HiddenActivity,
    /// A property of the whole system has violations inside and outside the scope.
    EndOfCheck,
    /// An obligation is open at the end of the recorded continuation.
    OpenAtHorizon,
    /// The outcome depends on how long the other obligations keep the continuation going.
    LengthOfContinuation,
    /// A safety property saw outputs, but none that it had to compare. The rule does not define
    /// whether that exercises it.
    BarelyExercised,
}

/// The outcomes that the rule allows. There are several only if the reference abstains.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verdict {
    pub allowed: BTreeSet<Outcome>,
    pub abstention: Option<Abstention>,
}

impl Verdict {
    fn abstain(reason: Abstention, allowed: &[Outcome]) -> Verdict {
        Verdict { allowed: allowed.iter().copied().collect(), abstention: Some(reason) }
    }
}

impl From<Outcome> for Verdict {
    fn from(outcome: Outcome) -> Verdict {
        Verdict { allowed: BTreeSet::from([outcome]), abstention: None }
    }
}

/// The result of a property before its scope is applied.
struct Evidence {
    /// The owners of each violation.
    violations: Vec<Vec<NodeId>>,
    /// The verdict if the scope keeps no violation.
    otherwise: Verdict,
}

impl Evidence {
    /// Returns the result of a safety property that checks each output by itself. `checked` has
    /// the node of each output, and whether the output is right.
    fn of_outputs(checked: impl IntoIterator<Item = (NodeId, bool)>) -> Evidence {
        let checked = Vec::from_iter(checked);
        let violations = checked.iter().filter(|it| !it.1).map(|it| vec![it.0]).collect();
        let otherwise = if checked.is_empty() { Outcome::Inconclusive } else { Outcome::Holds };
        Evidence { violations, otherwise: otherwise.into() }
    }

    /// Returns the result of a safety property that compares outputs with each other.
    fn of_comparisons(
        history: &History,
        violations: Vec<Vec<NodeId>>,
        has_compared: bool,
    ) -> Evidence {
        let otherwise = if has_compared {
            Outcome::Holds.into()
        } else if history.outputs.iter().any(|it| history.covers(it.node, it.moment)) {
            Verdict::abstain(Abstention::BarelyExercised, &[Outcome::Holds, Outcome::Inconclusive])
        } else {
            Outcome::Inconclusive.into()
        };
        Evidence { violations, otherwise }
    }

    /// Returns the result of a property about pairs of nodes. `agree` compares the outputs of two
    /// nodes up to a moment, and returns `None` if they have nothing in common.
    fn of_pairs(
        Deadlines { history, listed, .. }: &Deadlines<'_>,
        is_uniform: bool,
        agree: impl Fn(NodeId, NodeId, Moment) -> Option<bool>,
    ) -> Evidence {
        let faults = &history.faults;
        let joins = history.nodes.iter().flat_map(|node| faults.joins(*node));
        let outputs = history.outputs.iter().map(|it| it.moment);
        let (mut violations, mut has_compared) = (Vec::new(), false);
        for moment in outputs.chain(faults.restarts()).chain(joins) {
            let is_compared = |node: &NodeId| {
                let is_present = faults.is_correct(*node, moment) && !faults.is_down(*node, moment);
                history.covers(*node, moment) && (is_uniform || is_present)
            };
            let nodes = Vec::from_iter(listed.iter().copied().filter(is_compared));
            for (index, &first) in nodes.iter().enumerate() {
                for &second in &nodes[index + 1..] {
                    let result = agree(first, second, moment);
                    has_compared |= result.is_some();
                    violations.extend((result == Some(false)).then(|| vec![first, second]));
                }
            }
        }
        let has_output = history.outputs.iter().any(|it| listed.contains(&it.node));
        if !has_output {
            return Evidence::of_outputs([]);
        }
        Evidence::of_comparisons(history, violations, has_compared)
    }

    /// Returns the result of `max(latency) <= bound`.
    fn of_latencies(history: &History, operations: &[Operation], bound: Time) -> Evidence {
        let outcome = |known_until: fn(&History, &Operation) -> Time| {
            let mut outcome = Outcome::Inconclusive;
            for operation in operations.iter().filter(|it| it.start <= history.stop) {
                let success = operation.success.filter(|it| *it <= known_until(history, operation));
                let end = success.unwrap_or(operation.failure).min(history.horizon);
                if end - operation.start > bound {
                    return Outcome::Violated;
                } else if success.is_some() {
                    outcome = Outcome::Holds;
                }
            }
            outcome
        };
        // The continuation does not wait for the result of an operation that has failed.
        let shortest = outcome(|history, operation| history.stop.max(operation.failure));
        let longest = outcome(|history, _| history.horizon);
        let mut otherwise = if shortest == longest {
            shortest.into()
        } else {
            Verdict::abstain(Abstention::LengthOfContinuation, &[shortest, longest])
        };
        let is_cut_short = history.awaits_idleness && history.idle_since > history.stop;
        if is_cut_short && otherwise.allowed.contains(&Outcome::Holds) {
            otherwise.allowed.insert(Outcome::Inconclusive);
            if operations.iter().any(|it| it.start > history.stop) {
                otherwise.allowed.remove(&Outcome::Holds);
            } else {
                otherwise.abstention = Some(Abstention::HiddenActivity);
            }
        }
        Evidence { violations: Vec::new(), otherwise }
    }

    fn in_scope(self, scope: &Scope, nodes: &[NodeId]) -> Verdict {
        let fails_for = |listed: &[NodeId]| {
            self.violations.iter().any(|owners| owners.iter().all(|it| listed.contains(it)))
        };
        let is_violated = match scope {
            Scope::All => fails_for(nodes),
            Scope::Nodes(listed) => fails_for(listed),
            Scope::Percent(percent) => {
                let owners = nodes.iter().filter(|node| fails_for(&[**node])).count();
                100 * owners > (100 - *percent as usize) * nodes.len()
            }
        };
        if is_violated { Outcome::Violated.into() } else { self.otherwise }
    }
}

/// An operation whose latency is measured.
struct Operation {
    start: Time,
    /// The time of the result, if there is one.
    success: Option<Time>,
    /// The time from which no result is required.
    failure: Time,
}

/// Decides an assertion.
pub fn decide(history: &History, port: Port, assertion: &Assertion) -> Verdict {
    let claim = &assertion.claim;
    let listed = match &assertion.scope {
        Scope::Nodes(listed) => listed,
        Scope::All | Scope::Percent(_) => &history.nodes,
    };
    let [earliest, latest] = [HiddenEffects::None, HiddenEffects::Immediate].map(|hidden| {
        let within = claim.limit().as_nanos();
        let is_extended = !matches!(claim, Claim::EveryNodeOutputs(..));
        let deadlines = Deadlines { history, within, is_extended, hidden, listed };
        let evidence = match port {
            Port::Link if repetition::PROPERTIES.contains(&claim.name()) => {
                repetition::check(claim, &deadlines)
            }
            Port::Link | Port::Multicast => messages::check(port, claim, &deadlines),
            Port::Rpc => rpc::check(claim, &deadlines),
            Port::Rumors => rumors::check(claim, &deadlines),
            Port::Detector => detector::check(claim, &deadlines),
            Port::Consensus | Port::AtomicCommit => consensus::check(port, claim, &deadlines),
        };
        let is_unlisted = |owners: &Vec<NodeId>| owners.iter().any(|it| !listed.contains(it));
        let may_end_early =
            matches!(claim, Claim::Always("at_most_once_effect" | "honest_outcome"))
                && evidence.violations.iter().any(is_unlisted);
        let mut verdict = evidence.in_scope(&assertion.scope, &history.nodes);
        if may_end_early {
            verdict.allowed.retain(|it| *it == Outcome::Violated);
            verdict.allowed.insert(Outcome::Inconclusive);
            verdict.abstention = (verdict.allowed.len() > 1).then_some(Abstention::EndOfCheck);
        }
        verdict
    });
    if earliest == latest {
        return earliest;
    }
    let allowed = &earliest.allowed | &latest.allowed;
    Verdict { allowed, abstention: Some(Abstention::HiddenEffect) }
}

/// Returns whether the trace contradicts the scenario, because a node acts while it should be down.
pub fn has_step_while_down(history: &History) -> bool {
    history.trace.events.iter().any(|event| {
        matches!(event.kind, TraceEventKind::Recover(_) | TraceEventKind::Recv { .. })
            && history.faults.is_down(event.node, Moment::of(event))
    })
}

/// Returns the first of some moments, or `Moment::NEVER`.
fn earliest(moments: impl IntoIterator<Item = Moment>) -> Moment {
    moments.into_iter().fold(Moment::NEVER, Moment::min)
}
