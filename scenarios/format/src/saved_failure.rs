//! Replays a saved failure against the current version of the scenario that was searched.
//!
//! The saved file supplies the environment: the nodes, network, workload and faults, which
//! shrinking has reduced together. The current scenario supplies the system under test, which may
//! contain a fix.

use std::path::Path;

use kernel::protocol_spec::Trust;

use crate::editor::{Change, edit};
use crate::expect::{Assertion, AssertionKind};
use crate::links::LinkSpec;
use crate::resolved_settings::ResolvedSettings;
use crate::scenario::Scenario;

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
        let result = current.rebuild(&environment, Trust::Received, None).or_else(|_| {
            // A fix can require more nodes than the minimized scenario has.
            environment.nodes = current.nodes;
            current.rebuild(&environment, Trust::Received, None)
        });
        result.ok().filter(|it| it.protocol.hosting.program == current.protocol.hosting.program)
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
