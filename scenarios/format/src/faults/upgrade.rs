//! The fields of the fault `Upgrade`. `versions` reads the settings that it leads to.

use kernel::time::SimDuration;
use serde::ser::SerializeStructVariant;
use serde::{Serialize, Serializer};

use crate::faults::triggers::TriggerSpec;
use crate::faults::value::{FaultFields, FaultValue, NodeFilter};
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::{FieldType, Fields};
use crate::syntax::forms::list;
use crate::syntax::resolved::RonValue;
use crate::syntax::scalars::positive_time;
use crate::syntax::serialize::to_line;
use crate::values::nodes::{NodeSet, fault_targets};
use crate::values::reduce::{Reduce, Selector, irreducible};

/// The targets of an upgrade, in their order. The members of one set follow the order of their IDs.
#[derive(Clone, Debug, PartialEq)]
pub struct Rollout(pub Vec<NodeSet>);

impl Rollout {
    pub(crate) fn parse(f: &mut Fields<'_>) -> Rollout {
        let doc = "Nodes to upgrade, one at a time. A list states their order.";
        let sets = f.field("node", list(fault_targets()).required(), doc);
        // `[[1, 2]]` is written as `[1, 2]`, so both must give the same value.
        let flatten = |set| match set {
            NodeSet::List(nodes) => nodes.into_iter().map(NodeSet::One).collect(),
            other => vec![other],
        };
        Rollout(sets.into_iter().flat_map(flatten).collect())
    }

    /// Returns the maximum number of targets in a cluster of `nodes` nodes.
    #[must_use]
    pub fn size(&self, nodes: u32) -> u64 {
        let size = |set: &NodeSet| if is_marked(set) { 1 } else { set.size(nodes) };
        self.0.iter().map(size).sum()
    }

    /// Returns the time from the start of one target to that of the next: its drain, its downtime,
    /// and an equally long pause in which the versions meet.
    #[must_use]
    pub const fn period(drain: SimDuration, Downtime(downtime): Downtime) -> SimDuration {
        drain.saturating_add(downtime.saturating_mul(2))
    }

    /// Returns the nodes that can be targets, as inclusive ranges.
    pub(crate) fn candidates(&self, nodes: u32) -> Vec<(u32, u32)> {
        let all = || vec![(0, nodes.saturating_sub(1))];
        self.0.iter().flat_map(|it| it.static_ranges(nodes).unwrap_or_else(all)).collect()
    }
}

const fn is_marked(set: &NodeSet) -> bool {
    matches!(set, NodeSet::Marked(_))
}

impl Reduce for Rollout {
    fn reduce(&mut self, selector: &mut Selector) {
        if self.0.len() > 1 {
            selector.remove_items(&mut self.0, |_| true);
        }
        self.0.iter_mut().for_each(|it| it.reduce(selector));
    }
}

impl FaultValue for Rollout {
    fn write<S: SerializeStructVariant>(
        &self,
        name: &'static str,
        out: &mut FaultFields<'_, S>,
    ) -> Result<(), S::Error> {
        match &self.0[..] {
            [only] => only.write(name, out),
            sets => out.add(name, sets),
        }
    }

    fn retain_nodes(&mut self, name: &'static str, filter: &mut NodeFilter<'_>) -> bool {
        self.0.retain_mut(|set| filter(name, set));
        !self.0.is_empty()
    }
}

/// The settings that an upgrade overrides, each with its path as in `--set`.
#[derive(Clone, Debug, Default, PartialEq, Eq, derive_more::Display)]
#[display("{}", to_line(self))]
pub struct SettingChanges(pub(crate) Vec<(String, RonValue)>);

impl SettingChanges {
    /// Declares the field, and returns a placeholder. Only the protocol can read the values.
    pub(crate) fn declare(f: &mut Fields<'_>) -> SettingChanges {
        let doc = "Settings of the new version, each with its path as in `--set`. They override the \
            node's present settings.";
        f.take("set", FieldType::required("map from paths to values").or("{}"), doc);
        SettingChanges::default()
    }

    /// Returns whether the upgrade keeps all settings.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn values_mut(&mut self) -> impl Iterator<Item = &mut RonValue> {
        self.0.iter_mut().map(|(_, value)| value)
    }
}

impl Serialize for SettingChanges {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.0.iter().map(|(path, value)| (path, value)))
    }
}

// The settings define the test.
irreducible!(SettingChanges);

impl FaultValue for SettingChanges {
    fn write<S: SerializeStructVariant>(
        &self,
        name: &'static str,
        out: &mut FaultFields<'_, S>,
    ) -> Result<(), S::Error> {
        out.add(name, self)
    }
}

/// The time for which each target of an upgrade is down.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Downtime(pub SimDuration);

impl Downtime {
    pub(crate) const DEFAULT: Downtime = Downtime(SimDuration::from_secs(1));

    pub(crate) fn parse(f: &mut Fields<'_>) -> Downtime {
        let form = positive_time().or(Downtime::DEFAULT.0);
        Downtime(f.field("for", form, "Downtime of each node, and the pause before the next one"))
    }
}

impl Reduce for Downtime {
    fn reduce(&mut self, selector: &mut Selector) {
        self.0.reduce(selector);
    }
}

impl FaultValue for Downtime {
    fn write<S: SerializeStructVariant>(
        &self,
        _: &'static str,
        out: &mut FaultFields<'_, S>,
    ) -> Result<(), S::Error> {
        if *self == Downtime::DEFAULT { Ok(()) } else { out.add("for", self.0) }
    }
}

/// Reports an upgrade without targets, and one whose later stages would have no known time or node.
pub(crate) fn check_rollout(
    f: &Fields<'_>,
    targets: &Rollout,
    drain: SimDuration,
    trigger: Option<&TriggerSpec>,
) {
    let report = |field, title, help| {
        f.report(Diagnostic::error(Code::S106, f.span_of(field), title).help(help, Vec::new()));
    };
    let has_stages = targets.size(f.cluster_size()) > 1 || drain > SimDuration::ZERO;
    let has_mark = targets.0.iter().any(is_marked);
    match trigger {
        _ if targets.0.is_empty() => {
            report("node", "this upgrade has no target", "list nodes, or write `node: All`");
        }
        Some(TriggerSpec::When(_)) if has_stages => report(
            "when",
            "an upgrade that an event triggers must have one target and no drain",
            "replace `when` with `at`, or write one `Upgrade` for each node",
        ),
        Some(TriggerSpec::At(SimDuration::ZERO)) if has_mark => {
            report("node", "no node has emitted a mark at time zero", "specify the nodes by ID");
        }
        _ if has_mark && has_stages => report(
            "node",
            "an upgrade of a `Marked` node can have no other target and no drain",
            "write another `Upgrade` for the other nodes",
        ),
        _ => (),
    }
}
