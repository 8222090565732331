//! From a file to the list of runs: anyone who reads the same file under the same overrides gets the same list.

mod description;

use std::path::PathBuf;

use sim_core::kernel::canonical::Fold;
use sim_core::trace::MODEL_VERSION;

use super::theory;
use crate::format::{
    self, Entry, Overrides, Problem, Reading, Scenario, Seeds, Severity, SourceId, Sources, Sweep,
    Trace, Value, is_meant, read,
};
use crate::metrics;
use description::describe;
pub use description::{Axis, Description, Theory};

/// More points are taken for a mistake.
const POINTS_MAX: usize = 1_000_000;

/// Maximum number of runs. The plan holds all of them in memory, at about 100 bytes each.
const RUNS_MAX: usize = 10_000_000;

/// Maximum memory for the axis names and values of all points, in bytes.
const GRID_BYTES_MAX: usize = 1 << 30;

/// A run of the plan.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Planned {
    /// A hash of all that it depends on, in hexadecimal.
    pub id: String,
    /// Its point, from 0.
    pub point: usize,
    /// Which run of the point, from 0.
    pub replicate: u32,
    /// Its seed.
    pub seed: u64,
    /// Its variant, as a place among those of the description.
    pub variant: usize,
}

/// A sweep that can be run.
#[derive(Debug)]
pub struct Plan {
    /// What it is.
    pub description: Description,
    /// The runs: by points, then variants, then repetitions.
    pub runs: Vec<Planned>,
    /// The values of each point, as texts.
    pub points: Vec<Vec<(String, String)>>,
    /// Warnings about the file.
    pub warnings: Vec<Problem>,
    file: SourceId,
    overrides: Overrides,
    settings: Vec<Vec<Setting>>,
    variants: Vec<Option<SourceId>>,
    measure: Vec<String>,
    theory: Vec<Vec<(String, Option<f64>)>>,
}

/// What sets an axis to a value.
#[derive(Clone, Copy, Debug)]
struct Setting {
    source: SourceId,
    is_field: bool,
}

/// The place of a sweep below the folder of all runs: `eager/sweep-77c0aa`.
#[must_use]
pub fn folder(description: &Description) -> PathBuf {
    let hash = description.scenario_hash.get(..6).unwrap_or_default();
    format!("{}/sweep-{hash}", description.scenario).into()
}

/// Makes the plan of a file. `variants` are names, none for the scenario itself; the values of points become sources.
///
/// # Errors
/// All that is wrong with the file, or with one of its points.
pub fn plan(
    sources: &mut Sources,
    file: SourceId,
    overrides: &Overrides,
    variants: &[Option<String>],
    registry: &[&dyn Entry],
) -> Result<Plan, Vec<Problem>> {
    let base = Overrides {
        variant: None,
        ..overrides.clone()
    };
    let Reading {
        scenario, problems, ..
    } = read(sources, file, &base, registry);
    let Some(mut scenario) = scenario else {
        return Err(problems);
    };
    measure_too(sources, overrides, &mut scenario)?;
    // A parameter that is set by itself is not varied.
    let set = |axis: &format::Axis| {
        let names = overrides.params.iter().map(|id| sources.text(*id));
        names
            .filter_map(|text| text.split_once('='))
            .any(|(name, _)| name.trim() == axis.name)
    };
    scenario.sweep.axes.retain(|axis| !set(axis));
    let (settings, points) = grid(sources, file, &base, &scenario.sweep)?;
    let seeds = scenario.sweep.seeds.count() as usize;
    let runs = points
        .len()
        .saturating_mul(variants.len())
        .saturating_mul(seeds);
    if runs > RUNS_MAX {
        let axis = scenario.sweep.axes.first();
        let place = axis.map_or(sources.whole(file), |axis| axis.place);
        let title = format!("this sweep has {runs} runs, and the limit is {RUNS_MAX}");
        let problem = Problem::error(format::Code::S140, place, title);
        return Err(vec![problem.label("use fewer values, variants or seeds")]);
    }
    let names = variants.iter().map(|name| name.clone().unwrap_or_default());
    let names: Vec<String> = names.collect();
    let mut plan = Plan {
        description: describe(&scenario, names, points.len()),
        runs: Vec::new(),
        points,
        warnings: problems,
        file,
        overrides: base,
        settings,
        variants: variants
            .iter()
            .map(|name| Some(sources.add("--variant", name.as_ref()?.as_str())))
            .collect(),
        measure: measured(&scenario),
        theory: Vec::new(),
    };
    plan.fill(sources, &scenario, registry)?;
    Ok(plan)
}

/// Adds the metrics that were asked for besides those of the file.
fn measure_too(
    sources: &Sources,
    overrides: &Overrides,
    scenario: &mut Scenario,
) -> Result<(), Vec<Problem>> {
    let known = metrics::all(scenario.protocol.metrics());
    let known: Vec<&str> = known.map(|about| about.name).collect();
    let mut unknown = Vec::new();
    for id in &overrides.measures {
        let name = sources.text(*id);
        if known.contains(&name) {
            scenario.sweep.measure.push(name.to_owned());
            continue;
        }
        let place = format::Place {
            source: *id,
            start: 0,
            end: name.len(),
        };
        let title = format!("`{name}` is no metric");
        let problem = Problem::error(format::Code::S130, place, title);
        unknown.push(
            problem
                .label("unknown")
                .note(format!("metrics: {}", known.join(", "))),
        );
    }
    if unknown.is_empty() {
        Ok(())
    } else {
        Err(unknown)
    }
}

/// What is measured in every run, whether or not a sentence asks for it there.
fn measured(scenario: &Scenario) -> Vec<String> {
    let asked = scenario
        .sweep
        .expect
        .iter()
        .map(|ask| ask.metric().name.clone());
    let expected = scenario
        .expect
        .iter()
        .filter_map(|one| one.sentence.metric().map(str::to_owned));
    let said = scenario.sweep.theory.iter().map(|said| said.metric.clone());
    let named = scenario.sweep.measure.iter().cloned();
    asked.chain(expected).chain(said).chain(named).collect()
}

type Grid = (Vec<Vec<Setting>>, Vec<Vec<(String, String)>>);

/// The points: how each is set, and its values.
fn grid(
    sources: &mut Sources,
    file: SourceId,
    overrides: &Overrides,
    sweep: &Sweep,
) -> Result<Grid, Vec<Problem>> {
    // Axes that go together are one dimension, at the place of the first of them.
    let mut dimensions: Vec<Vec<&format::Axis>> = Vec::new();
    let mut zipped: Option<usize> = None;
    for axis in &sweep.axes {
        let together = sweep.zip.contains(&axis.name);
        match zipped.filter(|_| together) {
            Some(place) => dimensions[place].push(axis),
            None => {
                if together {
                    zipped = Some(dimensions.len());
                }
                dimensions.push(vec![axis]);
            }
        }
    }
    let lengths: Vec<usize> = dimensions.iter().map(|axes| axes[0].values.len()).collect();
    let product = lengths
        .iter()
        .try_fold(1_usize, |all, length| all.checked_mul(*length));
    let count = product
        .filter(|count| *count <= POINTS_MAX)
        .ok_or_else(|| {
            let place = sweep.axes[0].place;
            let title = format!("these axes have more than {POINTS_MAX} points");
            vec![
                Problem::error(format::Code::S140, place, title)
                    .label("fewer values, or axes that go together (`zip`)"),
            ]
        })?;
    if point_bytes(sweep).saturating_mul(count) > GRID_BYTES_MAX {
        let title = format!("the {count} points of this sweep need more than 1 GiB of memory");
        let problem = Problem::error(format::Code::S140, sweep.axes[0].place, title);
        return Err(vec![
            problem.label("use fewer axes, or fewer or shorter values"),
        ]);
    }
    let settings: Vec<Vec<Vec<Setting>>> = dimensions
        .iter()
        .map(|axes| {
            let set = |axis: &&format::Axis| -> Vec<Setting> {
                let set = |value| Setting {
                    source: sources.add("sweep", axis.set(value)),
                    is_field: axis.is_field,
                };
                axis.values.iter().map(set).collect()
            };
            axes.iter().map(set).collect()
        })
        .collect();
    let (mut chosen, mut points) = (Vec::new(), Vec::new());
    for at in 0..count {
        let mut rest = at;
        let mut places = vec![0; lengths.len()];
        for (place, length) in places.iter_mut().zip(&lengths).rev() {
            (*place, rest) = (rest % length, rest / length);
        }
        let mut sets = Vec::new();
        let mut point = Vec::new();
        for ((axes, ids), place) in dimensions.iter().zip(&settings).zip(&places) {
            sets.extend(ids.iter().map(|ids| ids[*place]));
            let values = axes
                .iter()
                .map(|axis| (axis.name.clone(), axis.values[*place].to_string()));
            point.extend(values);
        }
        let meant = match &sweep.condition {
            None => true,
            Some(condition) => {
                let there = with(overrides, &sets);
                is_meant(sources, file, &there, condition)
                    .map_err(|problems| at_point(problems, &point))?
            }
        };
        if meant {
            chosen.push(sets);
            points.push(point);
        }
    }
    Ok((chosen, points))
}

/// Estimates the memory that the largest point of a sweep needs, in bytes.
fn point_bytes(sweep: &Sweep) -> usize {
    const OVERHEAD_PER_AXIS: usize = 100;
    let bytes = |axis: &format::Axis| {
        let lengths = axis.values.iter().map(|value| value.to_string().len());
        OVERHEAD_PER_AXIS + axis.name.len() + lengths.max().unwrap_or(0)
    };
    sweep.axes.iter().map(bytes).sum()
}

fn with(overrides: &Overrides, settings: &[Setting]) -> Overrides {
    let mut there = overrides.clone();
    for Setting { source, is_field } in settings {
        let sets = if *is_field {
            &mut there.sets
        } else {
            &mut there.params
        };
        sets.push(*source);
    }
    there
}

/// Problems that are there at one point only, perhaps.
fn at_point(problems: Vec<Problem>, point: &[(String, String)]) -> Vec<Problem> {
    let values: Vec<String> = point
        .iter()
        .map(|(name, value)| format!("{name} = {value}"))
        .collect();
    let note = |problem: Problem| match values.is_empty() {
        true => problem,
        false => problem.note(format!("at {}", values.join(", "))),
    };
    problems.into_iter().map(note).collect()
}

impl Plan {
    /// Reads each point in each variant, and lists its runs.
    fn fill(
        &mut self,
        sources: &Sources,
        base: &Scenario,
        registry: &[&dyn Entry],
    ) -> Result<(), Vec<Problem>> {
        let mut hash = Fold::default();
        for (point, values) in self.points.iter().enumerate() {
            for variant in 0..self.variants.len() {
                let overrides = self.overrides_at(point, variant);
                let reading = read(sources, self.file, &overrides, registry);
                let Some(scenario) = reading.scenario else {
                    return Err(at_point(reading.problems, values));
                };
                for problem in reading
                    .problems
                    .into_iter()
                    .filter(|problem| problem.severity == Severity::Warning)
                {
                    if !self.warnings.contains(&problem) {
                        self.warnings.push(problem);
                    }
                }
                if let Some(warning) = scenario
                    .unused_chaos()
                    .filter(|it| !self.warnings.contains(it))
                {
                    self.warnings.push(warning);
                }
                if let Some(axis) = overruled(&base.sweep.axes, values, &scenario) {
                    let title = format!("`{}` is varied, and set to one value, too", axis.name);
                    let problem = Problem::error(format::Code::S106, axis.place, title)
                        .label("varied here")
                        .help("set it by `-p`, then it is not varied", Vec::new());
                    return Err(vec![problem]);
                }
                let cost = theory::messages(sources, self.file, &overrides, &scenario, registry);
                let is_itself = self.variants[variant].is_none();
                let theory = theory::at(&base.sweep, is_itself, &scenario, cost);
                let mut columns = Vec::new();
                for (metric, theory, value) in theory {
                    if let (0, 0, Some(theory)) = (point, variant, theory) {
                        self.description.theory.insert(metric.clone(), theory);
                    }
                    columns.push((metric, value));
                }
                self.theory.push(columns);
                let identity = scenario.identity();
                for replicate in 0..self.description.seeds {
                    let seed = match &base.sweep.seeds {
                        Seeds::Given(seeds) => seeds[replicate as usize],
                        Seeds::Derived(_) => seed(base.seed, values, replicate),
                    };
                    let id = id(&identity, seed);
                    hash.word(id);
                    self.runs.push(Planned {
                        id: format!("{id:016x}"),
                        point,
                        replicate,
                        seed,
                        variant,
                    });
                }
            }
        }
        // What is measured is part of the rows, and so is what theory says.
        for text in self.description.expect.iter().chain(&base.sweep.measure) {
            hash.bytes(text.as_bytes());
        }
        for (metric, theory) in &self.description.theory {
            for text in [metric, &theory.formula, &theory.source] {
                hash.bytes(text.as_bytes());
            }
        }
        for (metric, value) in self.theory.iter().flatten() {
            hash.bytes(metric.as_bytes());
            hash.word(u64::from(value.is_some()));
            hash.word(value.map_or(0, f64::to_bits));
        }
        hash.bytes(env!("CARGO_PKG_VERSION").as_bytes());
        self.description.scenario_hash = format!("{:016x}", hash.digest());
        Ok(())
    }

    fn overrides_at(&self, point: usize, variant: usize) -> Overrides {
        Overrides {
            variant: self.variants[variant],
            ..with(&self.overrides, &self.settings[point])
        }
    }

    /// The scenario of one run.
    ///
    /// # Errors
    /// What is wrong with it, for people.
    pub(super) fn scenario(
        &self,
        sources: &Sources,
        run: &Planned,
        registry: &[&dyn Entry],
    ) -> Result<Scenario, String> {
        let mut sources = sources.clone();
        let mut overrides = self.overrides_at(run.point, run.variant);
        overrides
            .sets
            .push(sources.add("seed", format!("seed={}", run.seed)));
        let reading = read(&sources, self.file, &overrides, registry);
        let mut scenario = reading.scenario.ok_or_else(|| {
            let problems = at_point(reading.problems, &self.points[run.point]);
            let texts = problems
                .iter()
                .map(|problem| format::human(&sources, problem, format::Look::Plain));
            texts.collect::<Vec<_>>().join("\n")
        })?;
        // Their values stand in the tables beside those of parameters.
        let values = self.points[run.point].iter();
        let fields = values
            .zip(&self.settings[run.point])
            .filter(|(_, set)| set.is_field);
        scenario
            .params
            .extend(fields.map(|(value, _)| value.clone()));
        scenario.trace = Trace::Off;
        scenario.measure.clone_from(&self.measure);
        Ok(scenario)
    }

    /// What the literature says of the metrics of this run.
    pub(super) fn theory(&self, run: &Planned) -> &[(String, Option<f64>)] {
        let place = run.point * self.variants.len() + run.variant;
        self.theory.get(place).map_or(&[], Vec::as_slice)
    }

    /// The values of the point of a run, `n=4`: those of parameters, for `-p`, and those of fields, for `--set`.
    #[must_use]
    pub fn values(&self, run: &Planned) -> [Vec<String>; 2] {
        let mut values = [vec![], vec![]];
        for ((name, value), set) in self.points[run.point].iter().zip(&self.settings[run.point]) {
            values[usize::from(set.is_field)].push(format!("{name}={value}"));
        }
        values
    }

    /// The ids of all runs, in order.
    #[must_use]
    pub fn ids(&self) -> Vec<String> {
        self.runs.iter().map(|run| run.id.clone()).collect()
    }
}

/// An axis whose parameter has another value than that of the point. The value of a text is for the scenario to work out.
fn overruled<'a>(
    axes: &'a [format::Axis],
    point: &[(String, String)],
    scenario: &Scenario,
) -> Option<&'a format::Axis> {
    axes.iter().filter(|axis| !axis.is_field).find(|axis| {
        let there = |(name, _): &&(String, String)| *name == axis.name;
        let meant = point.iter().find(there).map(|(_, value)| value);
        let is = scenario.params.iter().find(there).map(|(_, value)| value);
        let is_text = axis
            .values
            .iter()
            .any(|value| matches!(value, Value::Text(_)) && Some(&value.to_string()) == meant);
        !is_text && meant != is
    })
}

/// The id of a run: a hash of the identity of its scenario, which names the variant and all parameters, of the seed and of what
/// decides the meaning of both.
fn id(identity: &str, seed: u64) -> u64 {
    let mut fold = Fold::default();
    fold.bytes(identity.as_bytes());
    fold.word(seed);
    fold.word(u64::from(MODEL_VERSION));
    fold.digest()
}

/// The seed of a run. The variant has no part in it, so that variants are compared on the same draws. 53 bits, which every
/// reader of numbers can hold.
fn seed(master: u64, point: &[(String, String)], replicate: u32) -> u64 {
    let mut fold = Fold::default();
    fold.word(master);
    for (name, value) in point {
        fold.bytes(name.as_bytes());
        fold.bytes(value.as_bytes());
    }
    fold.word(u64::from(replicate));
    // One more step, so that neighbours have nothing in common.
    fold.word(0);
    fold.digest() >> 11
}
