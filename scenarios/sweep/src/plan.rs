//! Expands a scenario file into a list of runs. The same file and overrides always produce the same
//! list.

mod description;

use std::collections::BTreeMap;
use std::path::PathBuf;

use engine::trace::MODEL_VERSION;
use format::{
    AssertionKind, Diagnostic, MetricExpr, Overrides, ReadResult, Scenario, Severity, SourceId,
    Sources, Sweep, SweepSeeds, TraceLevel, Value, includes_point, read,
};
use kernel::canonical::StableHasher;
use kernel::protocol_spec::ExternalProgram;
use registry::RegistryEntry;
use registry::metrics::MESSAGES_PER_REQUEST;

use super::columns::{RESIDUE, STEP_LATENCIES, metric_columns};
use super::theory;
use description::describe;

pub(crate) use description::FORMAT;
pub use description::{Axis, SweepDescription};

/// The number of runs per point if a plotted value depends on the seed.
pub const NOISY_SEEDS: u64 = 5;

/// Maximum number of points. A larger grid is assumed to be a user error.
const POINTS_MAX: usize = 1_000_000;

/// Maximum number of runs. The plan holds all of them in memory, at about 100 bytes each.
const RUNS_MAX: usize = 10_000_000;

/// Maximum memory for the axis names and values of all points, in bytes.
const GRID_BYTES_MAX: usize = 1 << 30;

/// One run in a sweep plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlannedRun {
    /// Hash of all inputs of the run, in hexadecimal.
    pub id: String,
    /// Zero-based index of the grid point.
    pub point: usize,
    /// Zero-based replicate number within the point.
    pub replicate: u32,
    /// Random seed of the run.
    pub seed: u64,
    /// Index into the description's list of variants.
    pub variant: usize,
}

/// A validated sweep, expanded into its runs.
#[derive(Debug)]
pub struct Plan {
    /// Sweep metadata.
    pub description: SweepDescription,
    /// The runs, ordered by point, then variant, then replicate.
    pub runs: Vec<PlannedRun>,
    /// Axis names and values of each point, as strings.
    pub points: Vec<Vec<(String, String)>>,
    /// Warnings about the file.
    pub warnings: Vec<Diagnostic>,
    /// The external programs of all points and variants.
    pub programs: Vec<ExternalProgram>,
    /// Whether something varies, and neither the file nor an override states the seeds.
    pub(super) has_automatic_seeds: bool,
    /// The largest number of nodes of each point.
    pub(super) sizes: Vec<u32>,
    file: SourceId,
    overrides: Overrides,
    settings: Vec<Vec<AxisOverride>>,
    variants: Vec<Option<SourceId>>,
    /// The metrics to measure in every run, as text, because their windows depend on the point.
    measure: Vec<String>,
    theory: Vec<Vec<(String, Option<f64>)>>,
    /// One entry per point and variant.
    concurrency_max: Vec<u64>,
    /// The smallest `stop.memory` of any run, in bytes.
    pub(super) smallest_memory_limit: u64,
}

/// An override that sets one axis to one value.
#[derive(Clone, Copy, Debug)]
struct AxisOverride {
    source: SourceId,
    is_field: bool,
}

/// Returns the sweep's directory relative to the runs root, for example `eager/sweep-77c0aa`.
#[must_use]
pub fn directory(description: &SweepDescription) -> PathBuf {
    let hash = description.scenario_hash.get(..6).unwrap_or_default();
    format!("{}/sweep-{hash}", description.scenario).into()
}

/// Builds the sweep plan for a scenario file. `variants` lists variant names, where `None` is the
/// base scenario. The axis overrides are added to `sources`.
///
/// # Errors
/// Returns the diagnostics if the file or one of its points is invalid.
pub fn plan(
    sources: &mut Sources,
    file: SourceId,
    overrides: &Overrides,
    variants: &[Option<String>],
    registry: &[RegistryEntry],
) -> Result<Plan, Vec<Diagnostic>> {
    let base = Overrides { variant: None, ..overrides.clone() };
    let ReadResult { scenario, diagnostics, .. } = read(sources, file, &base, registry);
    let Some(mut scenario) = scenario else {
        return Err(diagnostics);
    };
    // A parameter with an explicit override is not swept.
    let set = |axis: &format::SweepAxis| {
        let names = overrides.params.iter().map(|id| sources.text(*id));
        names.filter_map(|text| text.split_once('=')).any(|(name, _)| name.trim() == axis.name)
    };
    scenario.sweep.axes.retain(|axis| !set(axis));
    let (settings, points) = expand_grid(sources, file, &base, &scenario.sweep)?;
    let seeds = scenario.sweep.seeds.count() as usize;
    let runs = points.len().saturating_mul(variants.len()).saturating_mul(seeds);
    if runs > RUNS_MAX {
        let axis = scenario.sweep.axes.first();
        let span = axis.map_or(sources.full_span(file), |axis| axis.span);
        let title = format!("this sweep has {runs} runs, and the limit is {RUNS_MAX}");
        let diagnostic = Diagnostic::error(format::Code::S140, span, title);
        return Err(vec![diagnostic.label("use fewer values, variants or seeds")]);
    }
    let names = variants.iter().map(|name| name.clone().unwrap_or_default());
    let names: Vec<String> = names.collect();
    let mut plan = Plan {
        description: describe(&scenario, names, points.len()),
        runs: Vec::new(),
        sizes: vec![0; points.len()],
        points,
        warnings: diagnostics,
        programs: Vec::new(),
        has_automatic_seeds: scenario.sweep.seeds == SweepSeeds::Automatic
            && !scenario.sweep.axes.is_empty(),
        file,
        overrides: base,
        settings,
        variants: variants
            .iter()
            .map(|name| Some(sources.add("--variant", name.as_ref()?.as_str())))
            .collect(),
        measure: Vec::new(),
        theory: Vec::new(),
        concurrency_max: Vec::new(),
        smallest_memory_limit: u64::MAX,
    };
    plan.measure.extend(sweep_metrics(&scenario.sweep));
    // An assertion's metric is also measured at the points where the assertion is disabled.
    plan.measure.extend(scenario.expect.iter().filter_map(|it| Some(it.kind.expr()?.to_string())));
    plan.measure.extend(overrides.measures.iter().map(|id| sources.text(*id).to_owned()));
    plan.measure.push(MESSAGES_PER_REQUEST.to_owned());
    plan.expand_runs(sources, &scenario, registry)?;
    Ok(plan)
}

/// Returns the metrics that a sweep predicts, asserts or lists.
fn sweep_metrics(sweep: &Sweep) -> impl Iterator<Item = String> {
    let predicted = sweep.theory.iter().map(|it| it.metric.to_string());
    let asserted = sweep.expect.iter().map(|it| it.metric().to_string());
    predicted.chain(asserted).chain(sweep.measure.iter().map(MetricExpr::to_string))
}

type Grid = (Vec<Vec<AxisOverride>>, Vec<Vec<(String, String)>>);

/// Expands the axes into points and returns the overrides and values of each point.
fn expand_grid(
    sources: &mut Sources,
    file: SourceId,
    overrides: &Overrides,
    sweep: &Sweep,
) -> Result<Grid, Vec<Diagnostic>> {
    // Zipped axes form a single dimension, at the position of the first one.
    let mut dimensions: Vec<Vec<&format::SweepAxis>> = Vec::new();
    let mut zipped: Option<usize> = None;
    for axis in &sweep.axes {
        let is_zipped = sweep.zip.contains(&axis.name);
        match zipped {
            Some(index) if is_zipped => dimensions[index].push(axis),
            _ => {
                if is_zipped {
                    zipped = Some(dimensions.len());
                }
                dimensions.push(vec![axis]);
            }
        }
    }
    let lengths: Vec<usize> = dimensions.iter().map(|axes| axes[0].values.len()).collect();
    let product = lengths.iter().try_fold(1_usize, |all, length| all.checked_mul(*length));
    let count = product.filter(|count| *count <= POINTS_MAX).ok_or_else(|| {
        let span = sweep.axes[0].span;
        let title = format!("these axes have more than {POINTS_MAX} points");
        vec![
            Diagnostic::error(format::Code::S140, span, title)
                .label("use fewer values, or vary axes together with `zip`"),
        ]
    })?;
    if point_bytes(sweep).saturating_mul(count) > GRID_BYTES_MAX {
        let title = format!("the {count} points of this sweep need more than 1 GiB of memory");
        let diagnostic = Diagnostic::error(format::Code::S140, sweep.axes[0].span, title);
        return Err(vec![diagnostic.label("use fewer axes, or fewer or shorter values")]);
    }
    let settings: Vec<Vec<Vec<AxisOverride>>> = dimensions
        .iter()
        .map(|axes| {
            let set = |axis: &&format::SweepAxis| -> Vec<AxisOverride> {
                let set = |value| AxisOverride {
                    source: sources.add("sweep", axis.assignment(value)),
                    is_field: axis.is_field,
                };
                axis.values.iter().map(set).collect()
            };
            axes.iter().map(set).collect()
        })
        .collect();
    let mut point_settings = Vec::new();
    let mut points = Vec::new();
    for point_index in 0..count {
        let mut rest = point_index;
        let mut indices = vec![0; lengths.len()];
        for (index, length) in indices.iter_mut().zip(&lengths).rev() {
            *index = rest % length;
            rest /= length;
        }
        let mut sets = Vec::new();
        let mut point = Vec::new();
        for ((axes, ids), index) in dimensions.iter().zip(&settings).zip(&indices) {
            sets.extend(ids.iter().map(|ids| ids[*index]));
            let values =
                axes.iter().map(|axis| (axis.name.clone(), axis.values[*index].to_string()));
            point.extend(values);
        }
        let is_included = match &sweep.condition {
            None => true,
            Some(condition) => {
                let point_overrides = with_axis_overrides(overrides, &sets);
                includes_point(sources, file, &point_overrides, condition)
                    .map_err(|diagnostics| annotate_with_point(diagnostics, &point))?
            }
        };
        if is_included {
            point_settings.push(sets);
            points.push(point);
        }
    }
    Ok((point_settings, points))
}

/// Estimates the memory that the largest point of a sweep needs, in bytes.
fn point_bytes(sweep: &Sweep) -> usize {
    const OVERHEAD_PER_AXIS: usize = 100;
    let bytes = |axis: &format::SweepAxis| {
        let lengths = axis.values.iter().map(|value| value.to_string().len());
        OVERHEAD_PER_AXIS + axis.name.len() + lengths.max().unwrap_or(0)
    };
    sweep.axes.iter().map(bytes).sum()
}

fn with_axis_overrides(overrides: &Overrides, settings: &[AxisOverride]) -> Overrides {
    let mut point_overrides = Overrides { is_sweep_point: true, ..overrides.clone() };
    for AxisOverride { source, is_field } in settings {
        let sets = if *is_field { &mut point_overrides.sets } else { &mut point_overrides.params };
        sets.push(*source);
    }
    point_overrides
}

/// Adds a note with the point's axis values to each diagnostic, because a diagnostic may apply only
/// to that point.
fn annotate_with_point(
    diagnostics: Vec<Diagnostic>,
    point: &[(String, String)],
) -> Vec<Diagnostic> {
    let values: Vec<String> =
        point.iter().map(|(name, value)| format!("{name} = {value}")).collect();
    let note = |diagnostic: Diagnostic| {
        if values.is_empty() {
            diagnostic
        } else {
            diagnostic.note(format!("at {}", values.join(", ")))
        }
    };
    diagnostics.into_iter().map(note).collect()
}

impl Plan {
    /// Resolves the scenario for each point and variant, and appends its runs to the plan.
    fn expand_runs(
        &mut self,
        sources: &Sources,
        base: &Scenario,
        registry: &[RegistryEntry],
    ) -> Result<(), Vec<Diagnostic>> {
        // Variants can have different protocols, and only one of them needs to have a requested
        // metric.
        let requested = self.overrides.measures.clone();
        let mut checks = vec![None; requested.len()];
        let mut hash = StableHasher::default();
        let mut inputs = vec![StableHasher::default(); self.points.len()];
        for (point, values) in self.points.iter().enumerate() {
            for variant in 0..self.variants.len() {
                let overrides = self.overrides_at(point, variant);
                let result = read(sources, self.file, &overrides, registry);
                let Some(mut scenario) = result.scenario else {
                    return Err(annotate_with_point(result.diagnostics, values));
                };
                for diagnostic in result
                    .diagnostics
                    .into_iter()
                    .filter(|diagnostic| diagnostic.severity == Severity::Warning)
                {
                    if !self.warnings.contains(&diagnostic) {
                        self.warnings.push(diagnostic);
                    }
                }
                if let Some(axis) = find_overridden_axis(&base.sweep.axes, values, &scenario) {
                    let title =
                        format!("`{}` is both a sweep axis and set to a single value", axis.name);
                    let diagnostic = Diagnostic::error(format::Code::S106, axis.span, title)
                        .label("varied here")
                        .help("set it with `-p` to override the axis", Vec::new());
                    return Err(vec![diagnostic]);
                }
                for (check, source) in checks.iter_mut().zip(&requested) {
                    if !matches!(check, Some(Ok(_))) {
                        let result = scenario.parse_metric(sources.text(*source));
                        if check.is_none() || result.is_ok() {
                            *check = Some(result);
                        }
                    }
                }
                self.add_metrics(&mut scenario);
                self.description.add_scenario(variant, &scenario, metric_columns(&scenario));
                self.programs.extend(scenario.protocol.programs().cloned());
                let cost =
                    theory::documented_cost(sources, self.file, &overrides, &scenario, registry);
                let mut columns = Vec::new();
                for (theory, value) in theory::predictions(&base.sweep, &scenario, cost) {
                    columns.push((theory.metric.clone(), value));
                    self.description.add_theory(theory);
                }
                self.theory.push(columns);
                let limit = scenario.stop.memory;
                self.concurrency_max.push(limit / scenario.unmeasured_memory().max(1));
                self.smallest_memory_limit = self.smallest_memory_limit.min(limit);
                self.sizes[point] = self.sizes[point].max(scenario.nodes);
                inputs[point].write_bytes(scenario.environment_text().as_bytes());
                let mut identity = StableHasher::default();
                identity.write_bytes(scenario.identity().as_bytes());
                for replicate in 0..self.description.seeds {
                    let seed = match &base.sweep.seeds {
                        SweepSeeds::Explicit(seeds) => seeds[replicate as usize],
                        SweepSeeds::Automatic | SweepSeeds::Count(_) => {
                            scenario.seed.wrapping_add(replicate.into())
                        }
                    };
                    let id = run_id(identity, seed);
                    hash.write_word(id);
                    self.runs.push(PlannedRun {
                        id: format!("{id:016x}"),
                        point,
                        replicate,
                        seed,
                        variant,
                    });
                }
            }
        }
        let mut parameters = base.sweep.axes.iter().filter(|axis| !axis.is_field);
        if let Some(axis) = parameters.find(|axis| self.is_ineffective(&axis.name, &inputs)) {
            let name = &axis.name;
            let title = format!("every value of `{name}` gives the same runs");
            let help = format!("use the parameter in a field, as in `nodes: \"{name}\"`");
            let diagnostic = Diagnostic::error(format::Code::S140, axis.span, title);
            return Err(vec![diagnostic.label("varied here").help(help, Vec::new())]);
        }
        self.description.size = self.size_axis();
        self.description.counts_nodes = self.points.iter().zip(&self.sizes).all(|(point, size)| {
            point.contains(&(self.description.size.clone().unwrap_or_default(), size.to_string()))
        });
        let mut labels: Vec<String> = sweep_metrics(&base.sweep).collect();
        let mut measured: Vec<String> =
            base.sweep.measure.iter().map(ToString::to_string).collect();
        let mut errors = Vec::new();
        for (check, source) in checks.into_iter().zip(requested) {
            match check {
                Some(Ok(expr)) => {
                    labels.push(expr.to_string());
                    measured.push(expr.to_string());
                }
                Some(Err(error)) => errors.push(error.to_diagnostic(source)),
                None => (),
            }
        }
        if !errors.is_empty() {
            return Err(errors);
        }
        self.description.requested = self.description.columns_of(&labels);
        let enabled = base.expect.iter().filter(|it| it.is_enabled());
        labels.extend(enabled.filter_map(|assertion| match &assertion.kind {
            AssertionKind::Metric { expr, .. } => Some(expr.to_string()),
            _ => None,
        }));
        self.description.reported = self.description.columns_of(&labels);
        // Measured metrics and theoretical predictions appear in the rows, so the hash includes
        // them.
        let axes = self.description.axes.iter().map(|it| &it.name);
        for text in axes.chain(&self.description.expect).chain(&measured) {
            hash.write_bytes(text.as_bytes());
        }
        for theory in &self.description.theory {
            for text in [&theory.metric, &theory.formula, &theory.source] {
                hash.write_bytes(text.as_bytes());
            }
        }
        for (metric, value) in self.theory.iter().flatten() {
            hash.write_bytes(metric.as_bytes());
            hash.write_word(u64::from(value.is_some()));
            hash.write_word(value.map_or(0, f64::to_bits));
        }
        hash.write_bytes(env!("CARGO_PKG_VERSION").as_bytes());
        hash.write_word(self.description.format.into());
        self.description.scenario_hash = format!("{:016x}", hash.finish());
        Ok(())
    }

    /// Returns the numeric axis that sets the number of nodes.
    fn size_axis(&self) -> Option<String> {
        let sizes = &self.sizes;
        sizes.iter().find(|it| **it != sizes[0])?;
        let determines_size = |axis: &Axis| {
            let mut by_value = BTreeMap::new();
            self.points.iter().zip(sizes).all(|(point, size)| {
                let value = point.iter().find(|(name, _)| *name == axis.name);
                *by_value.entry(value).or_insert(size) == size
            })
        };
        let numeric = || self.description.axes.iter().filter(|it| it.is_numeric());
        let axis = numeric().find(|it| it.is_named_like_size());
        Some(axis.or_else(|| numeric().find(|it| determines_size(it)))?.name.clone())
    }

    /// Returns whether some points differ only in `axis`, and all such points have equal `inputs`.
    fn is_ineffective(&self, axis: &str, inputs: &[StableHasher]) -> bool {
        let mut by_other_axes = BTreeMap::new();
        let are_equal = self.points.iter().zip(inputs).all(|(point, input)| {
            let others: Vec<_> = point.iter().filter(|(name, _)| name != axis).collect();
            *by_other_axes.entry(others).or_insert(input.finish()) == input.finish()
        });
        are_equal && by_other_axes.len() < self.points.len()
    }

    /// Returns this plan with [`NOISY_SEEDS`], unless the file or an override states its seeds.
    /// `None` also stands for a plan that would have too many runs.
    pub fn with_noisy_seeds(
        &self,
        sources: &mut Sources,
        registry: &[RegistryEntry],
    ) -> Option<Plan> {
        if !self.has_automatic_seeds {
            return None;
        }
        let mut overrides = self.overrides.clone();
        overrides.sets.push(sources.add("--seeds", format!("sweep.seeds={NOISY_SEEDS}")));
        let variants = self.variants.iter().map(|it| it.map(|it| sources.text(it).to_owned()));
        let variants = Vec::from_iter(variants);
        plan(sources, self.file, &overrides, &variants, registry).ok()
    }

    fn overrides_at(&self, point: usize, variant: usize) -> Overrides {
        Overrides {
            variant: self.variants[variant],
            ..with_axis_overrides(&self.overrides, &self.settings[point])
        }
    }

    /// Resolves the scenario of one run.
    ///
    /// # Errors
    /// Returns the rendered diagnostics if the scenario is invalid.
    pub fn scenario(
        &self,
        sources: &Sources,
        run: &PlannedRun,
        registry: &[RegistryEntry],
    ) -> Result<Scenario, String> {
        let mut sources = sources.clone();
        let mut overrides = self.overrides_at(run.point, run.variant);
        overrides.sets.push(sources.add("seed", format!("seed={}", run.seed)));
        let result = read(&sources, self.file, &overrides, registry);
        let mut scenario = result.scenario.ok_or_else(|| {
            let diagnostics = annotate_with_point(result.diagnostics, &self.points[run.point]);
            let texts = diagnostics.iter().map(|diagnostic| {
                format::render_diagnostic(&sources, diagnostic, format::DiagnosticStyle::Plain)
            });
            texts.collect::<Vec<_>>().join("\n")
        })?;
        // Swept fields get table columns next to the parameters.
        let values = self.points[run.point].iter();
        let fields = values.zip(&self.settings[run.point]).filter(|(_, set)| set.is_field);
        scenario.params.extend(fields.map(|(value, _)| value.clone()));
        scenario.trace = TraceLevel::Off;
        self.add_metrics(&mut scenario);
        Ok(scenario)
    }

    /// Makes the scenario of a point measure the metrics of the sweep that its protocol has. A
    /// variant can have its own `sweep`.
    fn add_metrics(&self, scenario: &mut Scenario) {
        let mut metrics: Vec<MetricExpr> = Vec::new();
        for text in self.measure.iter().cloned().chain(sweep_metrics(&scenario.sweep)) {
            let expr = match scenario.parse_metric(&text) {
                Ok(expr) => Some(expr),
                Err(error) => error.zero_count.map(|expr| *expr),
            };
            metrics.extend(expr.filter(|it| !metrics.contains(it)));
        }
        if metrics.iter().any(|it| STEP_LATENCIES.contains(&it.metric.name)) {
            let residue = scenario.parse_metric(RESIDUE).ok();
            metrics.extend(residue.filter(|it| !metrics.contains(it)));
        }
        scenario.measure = metrics;
        scenario.environment.stop.keep_running();
    }

    /// Returns the theoretical predictions for the metrics of a run.
    pub(super) fn theory(&self, run: &PlannedRun) -> &[(String, Option<f64>)] {
        let index = run.point * self.variants.len() + run.variant;
        self.theory.get(index).map_or(&[], Vec::as_slice)
    }

    /// Returns how many runs like this one can execute concurrently before their
    /// [`Scenario::unmeasured_memory`] exceeds `stop.memory`.
    pub(super) fn concurrency_max(&self, run: &PlannedRun) -> u64 {
        self.concurrency_max[run.point * self.variants.len() + run.variant].max(1)
    }

    /// Returns the axis values of a run as assignments such as `n=4`: first the parameters (for
    /// `-p`), then the fields (for `--set`).
    #[must_use]
    pub fn assignments(&self, run: &PlannedRun) -> [Vec<String>; 2] {
        let mut values = [vec![], vec![]];
        for ((name, value), set) in self.points[run.point].iter().zip(&self.settings[run.point]) {
            let target = format::axis_target(name, set.is_field);
            values[usize::from(set.is_field)].push(format!("{target}={value}"));
        }
        values
    }

    /// Returns the IDs of all runs in plan order.
    #[must_use]
    pub fn ids(&self) -> Vec<String> {
        self.runs.iter().map(|run| run.id.clone()).collect()
    }
}

/// Finds an axis whose parameter has a different value in `scenario` than in `point`. String values
/// are not compared, because resolving the scenario evaluates them and may change their text.
fn find_overridden_axis<'a>(
    axes: &'a [format::SweepAxis],
    point: &[(String, String)],
    scenario: &Scenario,
) -> Option<&'a format::SweepAxis> {
    axes.iter().filter(|axis| !axis.is_field).find(|axis| {
        let is_axis = |(name, _): &&(String, String)| *name == axis.name;
        let expected = point.iter().find(is_axis).map(|(_, value)| value);
        let actual = scenario.params.iter().find(is_axis).map(|(_, value)| value);
        let is_text = axis
            .values
            .iter()
            .any(|value| matches!(value, Value::Text(_)) && Some(&value.to_string()) == expected);
        !is_text && expected != actual
    })
}

/// Computes a run ID by hashing the scenario identity (which includes the variant and all
/// parameters), the seed and the model version.
fn run_id(identity: StableHasher, seed: u64) -> u64 {
    let mut hasher = identity;
    hasher.write_word(seed);
    hasher.write_word(u64::from(MODEL_VERSION));
    hasher.finish()
}
