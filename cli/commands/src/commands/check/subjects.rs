//! The scenarios that one command searches: each file, each variant, and each value of `-s`.

use std::rc::Rc;

use format::{Overrides, Sources, SweepAxis};
use frontend::console::{Console, sanitize};
use frontend::error::Error;
use frontend::files::{self, ScenarioFile};
use frontend::overrides::OverrideArgs;
use frontend::plan::{
    Location, Messages, PlannedRun, diagnostic_style, nothing_was_run, print_diagnostics, read_runs,
};
use registry::Registry;

use super::args::CheckArgs;
use crate::saved::search::{ScenarioResult, VariedValue};

/// Maximum number of combinations of values. More is probably a typo.
const POINTS_MAX: usize = 10_000;
/// Maximum number of bytes of the values in the name of a directory.
const FILE_NAME_MAX: usize = 120;

/// One search, which is one row of the results.
pub(super) struct Subject {
    pub point: Point,
    pub scenario: Result<(Rc<Sources>, PlannedRun), Unloaded>,
}

/// One combination of the values of `-s`.
#[derive(Clone)]
pub(super) struct Point {
    pub values: Vec<VariedValue>,
    /// The overrides of the command, followed by these values.
    pub overriding: OverrideArgs,
}

/// A scenario that cannot be read with the values of its point.
pub(super) struct Unloaded {
    file: String,
    messages: Messages,
    error: Error,
}

/// Reads all scenarios. Without `-s`, an error in any of them is an error of the command.
pub(super) fn load(
    out: Console,
    registry: &Registry,
    found: &[ScenarioFile],
    args: &CheckArgs,
) -> Result<Vec<Subject>, Error> {
    let base = Point { values: Vec::new(), overriding: args.overriding.clone() };
    if args.vary.is_empty() {
        return Ok(base.subjects(args.ci.plan_runs(out, registry, found, &args.overriding)?));
    }
    let mut subjects = Vec::new();
    for file in found {
        for point in base.expand(&read_axes(out, registry, file, &args.vary)?)? {
            subjects.extend(point.load(out, registry, file));
            // Each value can start a process, which would be idle until its turn.
            registry.clean_up();
        }
    }
    Ok(subjects)
}

fn read_axes(
    out: Console,
    registry: &Registry,
    file: &ScenarioFile,
    texts: &[String],
) -> Result<Vec<SweepAxis>, Error> {
    let mut sources = Sources::new();
    let text = files::read_scenario(registry, &file.path)?;
    let source = sources.add_with_trust(file.path.display().to_string(), text, file.trust);
    let axes = texts.iter().map(|it| sources.add("-s", it.as_str())).collect();
    format::read_axes(&sources, source, &Overrides { axes, ..Overrides::default() }).map_err(
        |diagnostics| {
            print_diagnostics(out, &sources, &diagnostics);
            nothing_was_run(diagnostics.len())
        },
    )
}

impl Point {
    /// Returns all combinations of the values. The last axis varies fastest.
    fn expand(&self, axes: &[SweepAxis]) -> Result<Vec<Point>, Error> {
        let mut points = vec![self.clone()];
        for (index, axis) in axes.iter().enumerate() {
            if axes[..index].iter().any(|it| it.name == axis.name) {
                return Err(Error::usage(format!("`-s` names `{}` twice", axis.name)));
            }
            if points.len() * axis.values.len() > POINTS_MAX {
                return Err(Error::usage(format!("`-s` has more than {POINTS_MAX} combinations")));
            }
            points = points.iter().flat_map(|it| it.along(axis)).collect();
        }
        Ok(points)
    }

    fn along(&self, axis: &SweepAxis) -> impl Iterator<Item = Point> {
        axis.values.iter().map(move |value| {
            let mut point = self.clone();
            let OverrideArgs { set, params, .. } = &mut point.overriding;
            let assignments = if axis.is_field { set } else { params };
            assignments.push(axis.assignment(value));
            point.values.push(VariedValue { name: axis.name.clone(), value: value.to_string() });
            point
        })
    }

    fn load(self, out: Console, registry: &Registry, file: &ScenarioFile) -> Vec<Subject> {
        let mut messages = Messages::default();
        let files = std::slice::from_ref(file);
        match read_runs(registry, files, &self.overriding, diagnostic_style(out), &mut messages) {
            Ok(loaded) => {
                messages.print(out);
                self.subjects(loaded)
            }
            Err(error) => {
                let unloaded = Unloaded { file: file.path.display().to_string(), messages, error };
                vec![Subject { point: self, scenario: Err(unloaded) }]
            }
        }
    }

    fn subjects(&self, (sources, planned): (Sources, Vec<PlannedRun>)) -> Vec<Subject> {
        let sources = Rc::new(sources);
        let subject = |it| Subject { point: self.clone(), scenario: Ok((Rc::clone(&sources), it)) };
        planned.into_iter().map(subject).collect()
    }

    /// Returns the name of a scenario at this point, for reports.
    pub fn title(&self, scenario: &str) -> String {
        let values = self.values.iter().map(|it| format!(" {}={}", it.name, it.value));
        scenario.to_owned() + &values.collect::<String>()
    }

    /// Returns the name of a scenario at this point, for the directory of its failures. A checksum
    /// separates the values that would have one name, such as `a b` and `A-b`.
    pub fn file_name(&self, scenario: &str) -> String {
        let mut name = String::new();
        for VariedValue { value, .. } in &self.values {
            let words = value.split(|it: char| !it.is_alphanumeric() && !"_.".contains(it));
            name.extend(words.filter(|it| !it.is_empty()).map(|it| format!("-{it}")));
        }
        let is_plain =
            |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || "_./".contains(it);
        let is_unique = self.values.iter().all(|it| it.value.chars().all(is_plain));
        if !is_unique || name.len() > FILE_NAME_MAX {
            name += &format!("-{:08x}", crc32fast::hash(self.title("").as_bytes()));
        }
        // The end of a path tells it from its siblings.
        let mut endings = name.char_indices().map(|(start, _)| &name[start..]);
        scenario.to_owned() + endings.find(|it| it.len() <= FILE_NAME_MAX).unwrap_or_default()
    }
}

/// Starts the report for one point.
pub(super) fn print_heading(out: Console, title: &str) {
    out.print(format_args!("== {}\n", sanitize(title)));
}

impl Unloaded {
    /// Prints the errors, and returns them as the result of a search.
    pub fn report(&self, out: Console, point: &Point) -> ScenarioResult {
        let name = point.title(&self.file);
        print_heading(out, &name);
        self.messages.print(out);
        let reason = match self.messages.invalid.first() {
            Some((_, Some(Location { file, line }), title)) => format!("{file}:{line}: {title}"),
            Some((_, None, title)) => title.clone(),
            None => {
                out.report(Error::new(self.error.exit, &self.error.message));
                self.error.message.clone()
            }
        };
        let mut result = ScenarioResult {
            file: self.file.clone(),
            values: point.values.clone(),
            error: Some(reason),
            error_exit: self.error.exit,
            ..ScenarioResult::default()
        };
        result.search.name = name;
        result.summarize();
        result
    }
}
