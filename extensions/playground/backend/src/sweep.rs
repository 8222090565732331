//! Plots the messages of one or more protocols against the number of nodes.

use std::ops::ControlFlow;

use format::{Overrides, Sources};
use serde_json::json;
use sweep::{NOISY_SEEDS, Plan};
use viz::Theme;
use viz::results::{ChartSpec, Results, charts};

use crate::document::first_error;
use crate::{Backend, Document, Outcome, Reply};

/// The smallest cluster, unless the scenario needs a larger one. The size then doubles three times.
const FIRST_SIZE: u32 = 4;
/// The size of the chart in pixels, which fits between the editor and the verdict.
const CHART_SIZE: (u32, u32) = (560, 400);

impl Backend<'_> {
    /// Returns the chart in the light and the dark theme. It has the document's protocol and the
    /// `others`, which get the same network, workload and seeds.
    pub(crate) fn sweep(
        &self,
        document: &Document,
        others: &[String],
        with_faults: bool,
    ) -> Outcome {
        let (_, scenario) = self.load(document)?;
        // The assertions may not apply to other protocols or sizes.
        let own =
            document.with("expect", "[]")?.with("expect_violation", "[]")?.with("sweep", "()")?;
        let others = others.iter().map(|it| self.with_protocol(&own, &scenario, it));
        let documents = [Ok(own.clone())].into_iter().chain(others);
        let plan_all = |first| -> Outcome<Vec<_>> {
            documents.clone().map(|it| self.plan(&it?, first, with_faults)).collect()
        };
        let plans = plan_all(FIRST_SIZE).or_else(|_| plan_all(scenario.nodes))?;
        let total = plans.iter().map(|(_, plan)| plan.runs.len() as u64).sum();
        let mut results = Vec::new();
        let mut done = 0;
        for (sources, plan) in &plans {
            let mut rows = Vec::new();
            sweep::execute(
                sources,
                plan,
                self.registry.entries(),
                &Vec::from_iter(0..plan.runs.len()),
                1,
                &mut |row| {
                    rows.push(row);
                    done += 1;
                    (self.send)(&Reply::Progress("Measuring", done, Some(total)));
                    ControlFlow::Continue(())
                },
            )?;
            let [info, runs] =
                sweep::format_results(&plan.description, &rows).map_err(|it| it.to_string())?;
            results.push(Results::parse(&info, &runs).map_err(|it| it.to_string())?);
        }
        let mut panels = charts(&results, &ChartSpec::default()).map_err(|it| it.to_string())?;
        panels.iter_mut().for_each(|it| it.size = CHART_SIZE);
        let charts = [Theme::Light, Theme::Dark].map(|theme| viz::svg_of_panels(&panels, theme));
        Ok(json!(charts))
    }

    fn plan(&self, document: &Document, first: u32, with_faults: bool) -> Outcome<(Sources, Plan)> {
        let (_, scenario) = self.load(document)?;
        let size = document.source_of(&["nodes"]).ok_or(
            "this scenario has no `nodes` field to vary; use the `sweep` command to vary another \
             setting",
        )?;
        // Other settings may depend on the parameter that determines the size.
        let words = Vec::from_iter(size.split(|it: char| !it.is_alphanumeric() && it != '_'));
        let used =
            scenario.params.iter().map(|(name, _)| name.as_str()).filter(|it| words.contains(it));
        let axis =
            match Vec::from_iter(used)[..] {
                [] => "nodes",
                [name] => name,
                _ => return Err(
                    "`nodes` depends on several parameters; use the `sweep` command to vary one"
                        .to_owned(),
                ),
            };
        let (mut sources, file) = self.sources(document);
        let mut overrides = Overrides::default();
        let sizes = [1, 2, 4, 8].map(|factor| first * factor);
        overrides.sets.push(sources.add(
            "sweep",
            format!("sweep=(vary: {{\"{axis}\": {sizes:?}}}, seeds: {NOISY_SEEDS})"),
        ));
        if !with_faults {
            overrides
                .sets
                .extend(["faults=[]", "network.late=[]"].map(|it| sources.add("sweep", it)));
        }
        let mut plan = sweep::plan(
            &mut sources,
            file,
            &overrides,
            std::slice::from_ref(&document.variant),
            self.registry.entries(),
        )
        .map_err(|it| first_error(&it))?;
        // The legend uses this name if two series have the same protocol.
        plan.description.scenario = scenario.protocol_brief.clone();
        Ok((sources, plan))
    }
}
