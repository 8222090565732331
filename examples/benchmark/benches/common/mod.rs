//! Plans the default search of a scenario.

use format::{Overrides, Scenario, Sources, Trust, read};
use search::{RandomFaults, ScenarioLoader, SearchPlan};
use stormglass::Registry;

/// A scenario file with its overrides.
pub struct Case {
    pub name: String,
    pub file: String,
    pub variant: Option<String>,
    /// The arguments of `--set`.
    pub settings: Vec<String>,
}

impl Case {
    /// Passes the plan of the default search with this `seed` to `search`. It shrinks nothing.
    pub fn with_plan<T>(
        &self,
        registry: &Registry,
        seed: u64,
        search: impl FnOnce(SearchPlan<'_>) -> T,
    ) -> T {
        let mut sources = Sources::new();
        let scenario = self.read(&mut sources, registry);
        let loader = ScenarioLoader {
            sources: &sources,
            path: &self.file,
            trust: Trust::Received,
            registry: registry.entries(),
        };
        let mut plan = SearchPlan::new(loader, &scenario);
        plan.seed = Some(seed);
        plan = plan.with_faults(&RandomFaults::default()).expect("the search should be possible");
        plan.seeds = plan.default_seeds();
        plan.shrink_runs_max = None;
        search(plan)
    }

    fn read(&self, sources: &mut Sources, registry: &Registry) -> Scenario {
        let text = std::fs::read_to_string(&self.file).expect("the scenario should be readable");
        let file = sources.add(self.file.clone(), text);
        let overrides = Overrides {
            variant: self.variant.clone().map(|it| sources.add("--variant", it)),
            sets: self.settings.iter().map(|it| sources.add("--set", it.clone())).collect(),
            ..Overrides::default()
        };
        let parsed = read(sources, file, &overrides, registry.entries());
        parsed.scenario.expect("the scenario should be valid")
    }
}
