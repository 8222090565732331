//! Derives one scenario from another.
//!
//! The result is validated by writing it and reading it again. The rules thus exist only in the
//! reader, and a scenario that a tool has tested behaves like the file that the tool saves.

pub(crate) mod saved_failure;

use std::sync::Arc;

use kernel::id::NodeId;
use kernel::protocol_spec::Trust;
use kernel::time::SimDuration;

use crate::expect::Assertion;
use crate::faults::chaos::ChaosSettings;
use crate::read::invalid::InvalidScenario;
use crate::read::{Overrides, read_generated};
use crate::scenario::environment::Environment;
use crate::scenario::write::Detail;
use crate::scenario::{Scenario, TraceLevel};
use crate::syntax::parse_errors::BYTES_MAX;
use crate::syntax::variation::FreeSetting;

impl Scenario {
    /// Returns this scenario in another environment.
    ///
    /// # Errors
    /// Fails if the result is not a valid scenario.
    pub fn with(&self, environment: Environment) -> Result<Scenario, InvalidScenario> {
        self.rebuild(&environment, self.origin.trust, &[])
    }

    /// Returns this scenario after `edit` has changed its environment.
    ///
    /// # Errors
    /// Fails if the result is not a valid scenario.
    pub fn edited(&self, edit: impl FnOnce(&mut Environment)) -> Result<Scenario, InvalidScenario> {
        let mut environment = self.environment.clone();
        edit(&mut environment);
        self.with(environment)
    }

    /// Returns this scenario with a stated `stop.at`.
    #[must_use]
    pub fn ending_at(&self, at: SimDuration) -> Scenario {
        let mut scenario = self.clone();
        scenario.environment.stop.at = at;
        if scenario.has_default_end() {
            scenario.spans.stop_at = scenario.spans.protocol;
        }
        scenario
    }

    /// Returns this scenario with one of the values that a setting declares in scenario syntax.
    /// Returns `None` if the protocol rejects the value.
    pub fn with_setting(&self, setting: &FreeSetting, value: &str) -> Option<Scenario> {
        self.settings.parent(setting)?;
        let path = Vec::from_iter(setting.parent_fields().chain([setting.name])).join(".");
        self.rebuild(&self.environment, self.origin.trust, &[(&path, value)]).ok()
    }

    /// Returns this scenario without its description, its trace level, its `chaos` and the conditions
    /// of its assertions. The parameters are removed too, unless an assertion refers to them.
    #[must_use]
    pub fn without_annotations(mut self) -> Scenario {
        self.description.clear();
        self.environment.chaos = ChaosSettings::default();
        self.stated_trace = TraceLevel::Messages;
        self.environment.expect.retain(Assertion::is_enabled);
        for assertion in &mut self.environment.expect {
            assertion.condition = None;
        }
        let params = std::mem::take(&mut self.params);
        if self.with(self.environment.clone()).is_err() {
            self.params = params;
        }
        self
    }

    /// Reads an operation in scenario syntax, such as `Append("x")`. Returns this scenario with
    /// that request in place of its workload and its assertions. Of the faults, only the upgrades
    /// remain, because they can add operations and marks.
    ///
    /// # Errors
    /// Fails if the node is invalid, or unless the text is exactly one valid operation.
    pub fn with_only_request(
        &self,
        at: SimDuration,
        node: NodeId,
        operation: &str,
    ) -> Result<Scenario, InvalidScenario> {
        let entry = format!("(at: \"{at}\", node: {})", node.0);
        let values = [("workload[0]", entry.as_str()), ("workload[0].do", operation)];
        self.rebuild(&self.only_upgrades(), self.origin.trust, &values)
    }

    /// Like [`Scenario::with_only_request`], for a fault in scenario syntax. It follows the
    /// upgrades.
    ///
    /// # Errors
    /// Fails unless the text is exactly one valid fault.
    pub fn with_only_fault(&self, fault: &str) -> Result<Scenario, InvalidScenario> {
        let environment = self.only_upgrades();
        let path = format!("faults[{}]", environment.faults.len());
        self.rebuild(&environment, self.origin.trust, &[(&path, fault)])
    }

    /// Returns the environment without its workload, its assertions and its other faults.
    fn only_upgrades(&self) -> Environment {
        Environment {
            workload: Vec::new(),
            faults: self.faults.iter().filter(|it| it.kind.is_upgrade()).cloned().collect(),
            interleaving: None,
            expect: Vec::new(),
            expect_violation: Vec::new(),
            ..self.environment.clone()
        }
    }

    /// Reads this scenario with `environment`, and with some [values](Overrides::values) in place
    /// of those at their paths.
    pub(crate) fn rebuild(
        &self,
        environment: &Environment,
        trust: Trust,
        values: &[(&str, &str)],
    ) -> Result<Scenario, InvalidScenario> {
        let text = within_limit(self.write(environment, Detail::Changed).finish())?;
        let mut sources = self.origin.sources.clone();
        let file = sources.add_with_trust(&self.origin.path, text, trust);
        let add = |&(path, value): &(&str, &str)| (path.to_owned(), sources.add("input", value));
        let values = values.iter().map(add).collect();
        let overrides = Overrides { values, ..Overrides::default() };
        let result = read_generated(&sources, file, &overrides, &self.origin.protocol);
        let mut scenario =
            result.map_err(|diagnostics| InvalidScenario::Rejected { sources, diagnostics })?;
        if trust == self.origin.trust {
            scenario.origin = Arc::clone(&self.origin);
        }
        scenario.trace = self.trace;
        scenario.spans = self.spans;
        scenario.environment.copy_locations(environment);
        scenario.inherit_permit(self);
        Ok(scenario)
    }
}

fn within_limit(text: String) -> Result<String, InvalidScenario> {
    if text.len() > BYTES_MAX { Err(InvalidScenario::TooLarge(text.len())) } else { Ok(text) }
}

impl Environment {
    /// Gives each entry the place in which the user stated it, instead of that in the written text.
    fn copy_locations(&mut self, original: &Environment) {
        for (copy, original) in self.network.overrides.iter_mut().zip(&original.network.overrides) {
            copy.span = original.span;
        }
        for (copy, original) in self.workload.iter_mut().zip(&original.workload) {
            copy.span = original.span;
        }
        for (copy, original) in self.faults.iter_mut().zip(&original.faults) {
            copy.span = original.span;
        }
        for (copy, original) in self.expect.iter_mut().zip(&original.expect) {
            copy.span = original.span;
            copy.origin = original.origin;
        }
    }
}
