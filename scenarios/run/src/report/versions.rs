//! The versions that the nodes had in a run with upgrades.

use std::collections::{BTreeMap, BTreeSet};

use engine::sim::VersionChange;
use format::Scenario;
use kernel::id::{NodeId, VersionId};
use kernel::summary::summarize_into;
use kernel::time::SimTime;
use serde::{Deserialize, Serialize};

/// Maximum number of nodes that the text lists.
const LISTED_NODES_MAX: usize = 8;
/// Maximum length of the settings of one version in the text, in characters.
const SETTINGS_CHARS_MAX: usize = 160;

/// The versions of a run. Version 1 has the scenario's own settings, and all nodes start with it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionReport {
    /// The other versions that a node had, in ascending order.
    pub settings: Vec<VersionSettings>,
    /// The upgrades after which a node has started in its new version.
    pub changes: Vec<NodeVersion>,
}

/// The definition of a version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionSettings {
    /// The number of the version.
    pub version: usize,
    /// The settings that differ from version 1, such as `node: "v2.py"`.
    pub differences: Vec<String>,
}

/// The version of a node from one time on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeVersion {
    /// The ID of the node.
    pub node: u32,
    /// The time at which the node stopped for the upgrade, in nanoseconds.
    pub at_ns: u64,
    /// The number of the version.
    pub version: usize,
}

impl VersionReport {
    /// Returns `None` if every node has kept the first version.
    pub(super) fn new(scenario: &Scenario, changes: &[VersionChange]) -> Option<VersionReport> {
        let mut versions = BTreeSet::from_iter(changes.iter().map(|it| it.version));
        versions.remove(&VersionId::INITIAL);
        let settings = versions.iter().map(|it| VersionSettings {
            version: it.number(),
            differences: scenario.versions.differences(*it),
        });
        let changes = changes.iter().map(|it| NodeVersion {
            node: it.node.0,
            at_ns: it.at.as_nanos(),
            version: it.version.number(),
        });
        let report = VersionReport { settings: settings.collect(), changes: changes.collect() };
        (!versions.is_empty()).then_some(report)
    }

    /// Returns one line for each version after the first.
    pub(super) fn definitions(&self) -> impl Iterator<Item = String> {
        self.settings.iter().map(|it| {
            let mut text = format!("version {}: ", it.version);
            summarize_into(&mut text, &it.differences.join(", "), SETTINGS_CHARS_MAX);
            text
        })
    }

    /// Returns the versions of each of the `nodes`, as in `n0 1 → 2 at 1s; n1 2; others 1`.
    pub(super) fn timelines(&self, nodes: u32) -> Vec<String> {
        let mut timelines: BTreeMap<u32, String> = BTreeMap::new();
        for NodeVersion { node, at_ns, version } in &self.changes {
            let timeline = timelines.entry(*node).or_insert_with(|| "1".to_owned());
            match SimTime::from_nanos(*at_ns) {
                SimTime::ZERO => *timeline = version.to_string(),
                at => *timeline += &format!(" → {version} at {}", at.rounded()),
            }
        }
        let listed = timelines.iter().take(LISTED_NODES_MAX);
        let mut items = Vec::from_iter(listed.map(|(node, it)| format!("{}: {it}", NodeId(*node))));
        if timelines.len() > LISTED_NODES_MAX {
            items.push(format!("{} more upgraded", timelines.len() - LISTED_NODES_MAX));
        }
        if timelines.len() < nodes as usize {
            items.push("others: 1".to_owned());
        }
        items
    }
}
