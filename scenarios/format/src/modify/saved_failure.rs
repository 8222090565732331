//! Replays a saved failure against the current version of the scenario that was searched.
//!
//! The saved file supplies the environment: the nodes, network, workload and faults, which
//! shrinking has reduced together. The current scenario supplies the system under test, which may
//! contain a fix.

use std::path::Path;

use kernel::protocol_spec::Trust;

use crate::editor::{Change, descend, edit, source_of};
use crate::expect::{Assertion, AssertionKind};
use crate::faults::{FaultKind, NamedFault};
use crate::network::links::LinkSpec;
use crate::protocol::resolved::ResolvedSettings;
use crate::read::file_value;
use crate::scenario::Scenario;
use crate::syntax::node_names::NodeNames;
use crate::syntax::raw::{RawRon, ShallowValue};
use crate::syntax::serialize::to_line;
use crate::syntax::source_span::Sources;

impl Scenario {
    /// Returns the run that decides whether `current` still has this saved failure, or `None` if
    /// its faults, requests or assertions do not fit `current`.
    pub fn applied_to(&self, current: &Scenario) -> Option<Scenario> {
        let directory = Path::new(&current.origin.path).parent().filter(|it| it.is_dir());
        let directory = directory.unwrap_or(Path::new("."));
        let mut environment = self.environment.clone();
        environment.settings = self.settings_for(current);
        environment.expect = self.assertions_for(current);
        environment.expect_violation.clone_from(&current.expect_violation);
        environment.names.groups.clone_from(&current.names.groups);
        if self.has_implied_size() {
            environment.nodes = current.nodes;
        }
        // The environment can refer to files from both locations.
        let mut environment = environment.with_paths(|file| file.path_from(directory));
        // The saved file may come from someone else.
        let result = current.rebuild(&environment, Trust::Received, &[]).or_else(|_| {
            // A fix can require more nodes than the minimized scenario has.
            environment.nodes = current.nodes;
            current.rebuild(&environment, Trust::Received, &[])
        });
        let is_own_code = |it: &Scenario| {
            it.protocol.hosting.program == current.protocol.hosting.program
                && it.protocol.forbidden_program() == current.protocol.forbidden_program()
        };
        result.ok().filter(is_own_code)
    }

    /// Returns the settings of `current`, with the changes that the search and the shrinker made.
    fn settings_for(&self, current: &Scenario) -> ResolvedSettings {
        let mut settings = current.settings.clone();
        if self.protocol_name == current.protocol_name {
            for setting in &current.free_settings {
                settings.copy_from(&self.settings, setting);
            }
        }
        settings.renumber_like(&self.settings, current.nodes.saturating_sub(self.nodes));
        // Shrinking replaces a link layer with its guarantee, and the saved schedule fits only
        // those links.
        if let LinkSpec::Assumed(guarantee) = self.links
            && self.links.guarantee() == current.links.guarantee()
        {
            settings.assume_links(guarantee);
        }
        settings
    }

    /// Returns the current version of each saved assertion, because a corrected deadline or bound
    /// is a fix too. A deadline never becomes shorter, because the search may have extended it.
    fn assertions_for(&self, current: &Scenario) -> Vec<Assertion> {
        let mut assertions = Vec::new();
        for saved in self.expect.iter().filter(|it| it.is_enabled()) {
            let enabled = current.expect.iter().filter(|it| it.is_enabled());
            let mut versions =
                Vec::from_iter(enabled.filter(|it| differs_only_in_limit(it, saved)));
            if versions.is_empty() {
                versions.push(saved);
            }
            for version in versions {
                let mut version = Assertion { condition: None, ..version.clone() };
                version.extend_deadline(saved.deadline().unwrap_or_default());
                assertions.push(version);
            }
        }
        assertions
    }

    /// Returns the `text` of a saved failure in `directory`, with this scenario's `protocol`.
    pub fn replace_protocol_in(&self, text: &str, directory: &Path) -> Option<String> {
        let moved = self.with_paths(|file| file.path_from(directory));
        let protocol = moved.settings.field("protocol")?.to_line();
        edit(text, None, &["protocol"], &Change::Set(protocol))
    }

    /// Returns the `text` of a saved failure in `directory`, in which each upgrade has the settings
    /// and the drain of this scenario's upgrade at the same position. The upgrades into which a
    /// search has split a rollout count as one.
    pub fn replace_versions_in(&self, text: &str, directory: &Path) -> Option<String> {
        let moved = self.with_paths(|file| file.path_from(directory));
        let mut upgrades = moved.faults.iter().filter(|it| it.kind.is_upgrade());
        let listed = listed_faults(text);
        let mut text = text.to_owned();
        let mut current: Option<&FaultKind> = None;
        let mut parts: Vec<&ListedFault> = Vec::new();
        for (index, saved) in listed.iter().enumerate().filter(|(_, it)| it.is_upgrade) {
            let has_room = match current {
                Some(FaultKind::Upgrade { node, .. }) => node.size(self.nodes) > parts.len() as u64,
                _ => false,
            };
            if !has_room || !parts.iter().all(|it| self.can_share_rollout(it, saved)) {
                current = Some(&upgrades.next()?.kind);
                parts.clear();
            }
            parts.push(saved);
            let Some(FaultKind::Upgrade { set, drain, .. }) = current else { continue };
            for (field, value) in [("set", set.to_string()), ("drain", format!("\"{drain}\""))] {
                let path = ["faults", &index.to_string(), field];
                text = edit(&text, None, &path, &Change::Set(value))?;
            }
        }
        Some(text)
    }

    /// Returns whether two saved upgrades differ only in their single nodes and their times.
    fn can_share_rollout(&self, first: &ListedFault, second: &ListedFault) -> bool {
        let fields = |name| [first, second].map(|it| source_of(&it.text, None, &[name]));
        let is_equal = |name| matches!(fields(name), [a, b] if a == b);
        let is_one_node = |text: &str| {
            let members = self.names.lookup(text.trim_matches('"'), self.nodes);
            text.parse::<u32>().is_ok() || matches!(members.as_deref(), Some([(a, b)]) if a == b)
        };
        is_equal("set")
            && !is_equal("node")
            && fields("node").iter().all(|it| it.as_deref().is_some_and(is_one_node))
    }

    /// Returns the `text` of a saved failure in `directory`, with this scenario's upgrades instead
    /// of its own, and with the nodes that they need.
    pub fn replace_upgrades_in(&self, text: &str, directory: &Path) -> Option<String> {
        let moved = self.with_paths(|file| file.path_from(directory));
        let upgrades = moved.faults.iter().filter(|it| it.kind.is_upgrade());
        let upgrades =
            upgrades.map(|fault| to_line(&NamedFault { fault, names: &NodeNames::default() }));
        let others = listed_faults(text).into_iter().filter(|it| !it.is_upgrade).map(|it| it.text);
        let faults = Vec::from_iter(upgrades.chain(others)).join(", ");
        let text = edit(text, None, &["faults"], &Change::Set(format!("[{faults}]")))?;
        match source_of(&text, None, &["nodes"]) {
            Some(_) => edit(&text, None, &["nodes"], &Change::Set(self.nodes.to_string())),
            None => Some(text),
        }
    }
}

/// An entry of `faults` as it is written.
struct ListedFault {
    text: String,
    is_upgrade: bool,
}

/// Returns the faults of a file, without loading any code.
fn listed_faults(text: &str) -> Vec<ListedFault> {
    let mut sources = Sources::new();
    let file = sources.add("", text);
    let faults = file_value(&sources, file).ok().and_then(|it| descend(it, &["faults"]));
    let Some(ShallowValue::List(faults)) = faults.map(RawRon::parse_shallow) else {
        return Vec::new();
    };
    let listed = |fault: RawRon<'_>| ListedFault {
        text: fault.text.to_owned(),
        is_upgrade: fault.text.starts_with("Upgrade"),
    };
    faults.into_iter().map(listed).collect()
}

fn differs_only_in_limit(first: &Assertion, second: &Assertion) -> bool {
    match (&first.kind, &second.kind) {
        _ if first.scope != second.scope => false,
        (
            AssertionKind::Eventually { property: a, .. },
            AssertionKind::Eventually { property: b, .. },
        ) => a == b,
        (
            AssertionKind::Metric { expr: a, comparison: x, .. },
            AssertionKind::Metric { expr: b, comparison: y, .. },
        ) => (a.to_string(), x) == (b.to_string(), y),
        _ => false,
    }
}
