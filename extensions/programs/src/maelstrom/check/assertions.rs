//! The property that the programs' own assertions hold, and that a run has evidence of that.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use kernel::id::NodeId;
use kernel::port_spec::PropertySpec;
use kernel::property::{
    CheckResult, CrashKind, Description, Moment, Observation, Property, PropertyInfo, PropertyKind,
    RunEnd, Violation,
};
use kernel::summary::{node_list, pluralize};
use kernel::text::intern;
use kernel::time::{SimTime, format_instant};

use super::availability::{Unfinished, find_unfinished};
use super::history::History;
use crate::maelstrom::{Assertion, AssertionKind, AssertionStatus, Indication, MaelstromPort};

pub const NAME: &str = "program_assertions";
/// Maximum number of unmet assertions that a result lists.
const LISTED_MAX: usize = 5;

/// Returns the property. The nodes in `self_driven` are clients that must finish, because nothing
/// else shows that they are served.
pub fn property(self_driven: Range<u32>) -> PropertySpec<MaelstromPort> {
    let description = "No program reports a failed assertion, no process crashes, and no client \
        exits with an error.";
    PropertySpec::new(PropertyInfo::new(NAME, PropertyKind::Safety, description), move |_| {
        Checker {
            unfinished: self_driven.clone().map(NodeId).collect(),
            history: History::default(),
            assertions: BTreeMap::new(),
            asserting_nodes: BTreeSet::new(),
            stable_since: SimTime::ZERO,
            last_exit: None,
            last_evidence: None,
        }
    })
}

#[derive(Clone, Hash)]
struct Checker {
    history: History,
    unfinished: BTreeSet<NodeId>,
    /// The highest status of each assertion.
    assertions: BTreeMap<String, AssertionStatus>,
    /// The nodes that have declared or evaluated an assertion.
    asserting_nodes: BTreeSet<NodeId>,
    /// The latest permanent crash or end of a temporary fault.
    stable_since: SimTime,
    /// The last time at which a self-driving client finished.
    last_exit: Option<SimTime>,
    /// The last time at which an assertion held or an operation succeeded. The exit status is the
    /// assertion of a client that states no other.
    last_evidence: Option<SimTime>,
}

impl Checker {
    fn on_assertion(
        &mut self,
        moment: Moment,
        node: NodeId,
        Assertion { kind, message: name, status, details }: &Assertion,
    ) -> Result<(), Violation> {
        if *status == AssertionStatus::Violated {
            let message = match kind {
                AssertionKind::Exit | AssertionKind::Crash => details.clone(),
                kind => format!("{} violated `{kind}` \"{name}\"{details}", node.named()),
            };
            return Err(Violation::new(moment, &[node], Description::about(name, message))
                .with_kind(intern(name).unwrap_or_default()));
        }
        let is_evidence = if *kind == AssertionKind::Exit {
            self.last_exit = Some(moment.at);
            self.unfinished.remove(&node);
            !self.asserting_nodes.contains(&node)
        } else {
            self.asserting_nodes.insert(node);
            let highest = self.assertions.entry(name.clone()).or_insert(*status);
            *highest = (*highest).max(*status);
            *status == AssertionStatus::Held
        };
        if is_evidence {
            self.last_evidence = Some(moment.at);
        }
        Ok(())
    }

    /// Lists the assertions that have not held, as the end of a result.
    fn describe_unmet(&self) -> String {
        let unmet = self.assertions.iter().filter(|it| *it.1 != AssertionStatus::Held);
        let names = Vec::from_iter(unmet.map(|(name, _)| format!("\"{name}\"")));
        match names.len() {
            0 => String::new(),
            count => {
                format!(
                    "; {count} not satisfied, such as {}",
                    names[..count.min(LISTED_MAX)].join(", ")
                )
            }
        }
    }

    /// Returns the result of a run that has no evidence after its last fault. A series of faults
    /// without an end does not count, because it outlasts every client.
    fn find_missing_evidence(&self, unmet: &str) -> Option<CheckResult> {
        let stable_since = self.stable_since;
        if self.last_evidence.is_some_and(|it| it >= stable_since) {
            return None;
        }
        let after = match stable_since {
            SimTime::ZERO => String::new(),
            at => format!(" after the last fault (since {})", format_instant(at)),
        };
        let last_call = self.history.calls.last().map(|it| it.invoked.at);
        Some(if self.last_exit.max(last_call).is_some_and(|it| it >= stable_since) {
            CheckResult::Pending(format!(
                "no assertion held and no operation succeeded{after}{unmet}"
            ))
        } else {
            CheckResult::NotExercised(format!("no client was active{after}{unmet}"))
        })
    }
}

impl Property<MaelstromPort> for Checker {
    fn observe(
        &mut self,
        moment: Moment,
        observation: &Observation<'_, MaelstromPort>,
    ) -> Result<(), Violation> {
        let completed = self.history.observe(moment, observation);
        if completed.is_some_and(|it| self.history.calls[it].is_served()) {
            self.last_evidence = Some(moment.at);
        }
        match *observation {
            Observation::Indicated(node, Indication::Assertion(assertion)) => {
                self.on_assertion(moment, node, assertion)?;
            }
            Observation::Crashed(_, CrashKind::Permanent) => {
                self.stable_since = self.stable_since.max(moment.at);
            }
            Observation::Disrupted(until, _) => self.stable_since = self.stable_since.max(until),
            _ => (),
        }
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        match find_unfinished(&self.history, |it| self.history.failures.is_correct(it)) {
            Some(Unfinished::Unexcused(reason)) => {
                let hint = "only `availability` checks the recovery";
                return CheckResult::Pending(format!("{reason}; {hint}"));
            }
            // An undecided result would make the whole search inconclusive.
            Some(Unfinished::Excused(reason)) => return CheckResult::NotExercised(reason),
            Some(Unfinished::NotStarted) | None => (),
        }
        let unmet = self.describe_unmet();
        // A crashed client need not finish, as long as another one does.
        let is_awaited = |it: &NodeId| self.last_exit.is_none() || self.history.is_running(*it);
        let unfinished = Vec::from_iter(self.unfinished.iter().copied().filter(is_awaited));
        if !unfinished.is_empty() {
            return CheckResult::Pending(format!(
                "{} did not finish{unmet}",
                node_list(&unfinished)
            ));
        }
        let held = self.assertions.values().filter(|it| **it == AssertionStatus::Held).count();
        self.find_missing_evidence(&unmet).unwrap_or_else(|| match held as u64 {
            0 => CheckResult::Held(format!("no client failed{unmet}")),
            count => CheckResult::Held(format!("{} held{unmet}", pluralize(count, "assertion"))),
        })
    }

    fn parts(&self) -> BTreeMap<String, bool> {
        let assertions = self.assertions.iter();
        assertions.map(|(name, it)| (name.clone(), *it == AssertionStatus::Held)).collect()
    }
}
