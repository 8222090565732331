//! The summary of a sweep: one row per point, the growth, and the results of the assertions.

use std::collections::BTreeMap;

use comfy_table::{CellAlignment, ContentArrangement, Table, presets};
use frontend::console::{Console, Style};
use frontend::exit::Exit;
use kernel::summary::pluralize;
use registry::metrics::{
    BACKGROUND_SENDS, LINK_OVERHEAD, MESSAGES_PER_REQUEST, MESSAGES_PER_SECOND, WORKLOAD_SENDS,
};
use run::report::{Level, NoteCounts, WIDTH, format_note};
use stats::Mean;
use sweep::{
    GrowthSummary, Omissions, RunRow, SweepAssertionResult, SweepDescription, SweepPoint,
    SweepVerdict, UnmetAssertion, group_by_point, group_by_series,
};
use viz::Unit;

/// Maximum number of rows.
const MAX_POINTS: usize = 60;

/// Maximum number of points that are listed per failed assertion or note.
const MAX_LISTED_POINTS: usize = 5;
/// Maximum number of seeds that are listed.
const MAX_SEEDS: usize = 3;

/// Formats one row per point and variant: the cost, the other reported metrics, and the verdicts.
pub fn format_table(description: &SweepDescription, rows: &[RunRow], out: Console) -> String {
    let points = group_by_point(rows);
    let series = group_by_series(description, &points);
    let mut costs = BTreeMap::new();
    for series in &series {
        let columns = series.costs(description);
        costs.extend(series.points.iter().map(|it| (it.rows[0].id(), columns)));
    }
    let mut table = PointTable { description, points: &points, costs: &costs, columns: Vec::new() };
    table.add_variant_columns();
    table.add_axis_columns();
    table.add_column("runs", |point| point.rows.len().to_string()).role = Role::Runs;
    for metric in table.metrics() {
        table.add_metric_columns(metric);
    }
    table.add_verdict_columns();
    let reported =
        Vec::from_iter(table.metrics().into_iter().filter_map(|it| description.column(it)));
    let omits_work =
        points.iter().map(Omissions::of).any(|point| reported.iter().any(|it| point.affect(it)));

    let mut text = table.render_narrow();
    if points.len() > MAX_POINTS {
        let more = points.len() - MAX_POINTS;
        text.push_str(&out.style(Style::Dim, format!("  … {more} more points in runs.csv\n")));
    }
    if rows.iter().any(RunRow::is_cut_short) {
        text.push_str("  * A limit or an error ended some runs, so the value is incomplete.\n");
    }
    if omits_work {
        text.push_str("  * The value omits failed or unfinished work, and is not fitted.\n");
    }
    text += &format_notes(description, &points, out);
    let has_hidden_cost = |point: &SweepPoint<'_>| {
        costs[&point.rows[0].id()] == [MESSAGES_PER_SECOND]
            && point.numbers("requests").iter().any(|it| *it > 0.0)
    };
    if points.iter().any(has_hidden_cost) {
        let note = "the cost of a request cannot be separated from the background traffic, so \
            `messages_per_second` counts all messages";
        text += &format_note(Level::Note, note, &|style, it| out.emphasize(style, it));
    }
    format!("\n{text}\n{}", format_growth(&sweep::growth(description, &series)))
}

/// Formats one line per growth. A doubt follows on its own line.
fn format_growth(all: &[GrowthSummary]) -> String {
    let subject = |it: &GrowthSummary| format!("{} {}", it.series, it.metric).trim().to_owned();
    let width = all.iter().map(|it| subject(it).chars().count()).max().unwrap_or(0);
    let mut text = String::new();
    for growth in all.iter().take(MAX_POINTS) {
        text += &format!("  growth  {:width$}  {}\n", subject(growth), growth.text);
        text.extend(growth.doubt.iter().map(|it| format!("          {it}\n")));
    }
    if all.is_empty() { text } else { text + "\n" }
}

/// A table with a row for each of the first [`MAX_POINTS`] points. All points decide which columns
/// it has.
struct PointTable<'a> {
    description: &'a SweepDescription,
    points: &'a [SweepPoint<'a>],
    /// The columns that state the cost of each point, by the ID of its first run.
    costs: &'a BTreeMap<String, &'static [&'static str]>,
    columns: Vec<TableColumn>,
}

#[derive(Clone)]
struct TableColumn {
    header: String,
    cells: Vec<String>,
    role: Role,
}

/// The content of a column, as far as the layout depends on it.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    Variant,
    Protocol,
    Runs,
    Number,
}

impl<'a> PointTable<'a> {
    fn add_column(
        &mut self,
        header: &str,
        cell: impl Fn(&SweepPoint<'a>) -> String,
    ) -> &mut TableColumn {
        let cells = self.points.iter().take(MAX_POINTS).map(cell).collect();
        self.columns.push(TableColumn { header: header.to_owned(), cells, role: Role::Number });
        self.columns.last_mut().expect("the column should have been added")
    }

    /// Adds the variant and the protocol, each only if the sweep has several.
    fn add_variant_columns(&mut self) {
        let SweepDescription { variants, protocols, .. } = self.description;
        if variants.len() > 1 {
            let column = self.add_column("variant", |point| {
                let variant = point.variant();
                if variant.is_empty() { "-".to_owned() } else { variant }
            });
            column.role = Role::Variant;
        }
        if protocols.iter().any(|name| *name != protocols[0]) {
            let column = self.add_column("protocol", |point| {
                for (variant, protocol) in variants.iter().zip(protocols) {
                    if *variant == point.variant() {
                        return protocol.clone();
                    }
                }
                String::new()
            });
            column.role = Role::Protocol;
        }
    }

    fn add_axis_columns(&mut self) {
        for axis in &self.description.axes {
            self.add_column(&axis.name, |point| match point.param(&axis.name) {
                Some(value) => value.to_string(),
                None => "-".to_owned(),
            });
        }
    }

    /// Returns the names of the metrics that have values, starting with the costs.
    fn metrics(&self) -> Vec<&'a str> {
        let costs = [MESSAGES_PER_REQUEST, WORKLOAD_SENDS, "sends", MESSAGES_PER_SECOND];
        let mut metrics = Vec::from_iter(costs.into_iter().filter(|it| self.is_cost(it)));
        let mut background_sends = self.points.iter().flat_map(|it| it.numbers(BACKGROUND_SENDS));
        let has_background = background_sends.any(|sends| sends > 0.0);
        let mut others = Vec::new();
        if self.is_cost(MESSAGES_PER_REQUEST) {
            others.push(LINK_OVERHEAD);
            others.extend(has_background.then_some(MESSAGES_PER_SECOND));
        }
        for metric in others.into_iter().chain(self.description.reported.iter().map(String::as_str))
        {
            if !metrics.contains(&metric) {
                metrics.push(metric);
            }
        }
        metrics.retain(|metric| self.has_values(metric));
        metrics
    }

    fn is_cost(&self, metric: &str) -> bool {
        self.costs.values().any(|it| it.contains(&metric))
    }

    fn has_values(&self, metric: &str) -> bool {
        self.points.iter().any(|point| !point.numbers(metric).is_empty())
    }

    /// Adds the mean of a metric, its confidence interval if it is the cost, and its prediction if
    /// it has one.
    fn add_metric_columns(&mut self, metric: &str) {
        let Some(column) = self.description.column(metric) else {
            return;
        };
        let unit = Unit::from(column.unit);
        let costs = self.costs;
        // Only some runs of a series that shows a rate have these values, so their mean is biased.
        let may_be_hidden = [MESSAGES_PER_REQUEST, WORKLOAD_SENDS, LINK_OVERHEAD].contains(&metric)
            && self.description.requested.iter().all(|it| it != metric);
        let mean = |point: &SweepPoint<'_>, metric| {
            let is_hidden = may_be_hidden && costs[&point.rows[0].id()] == [MESSAGES_PER_SECOND];
            mean(point, metric).filter(|_| !is_hidden)
        };
        let is_main_cost = costs.values().any(|it| it[0] == metric);
        let has_interval = is_main_cost && self.points.iter().any(|it| varies(it, metric));
        self.add_column(&column.label, |point| {
            let mut cell = format_estimate(mean(point, metric), &unit);
            if point.rows.iter().any(|row| row.is_cut_short())
                || Omissions::of(point).affect(column)
            {
                cell.push('*');
            }
            cell
        });
        if has_interval {
            self.add_column("95 % CI", |point| format_interval(mean(point, metric), &unit));
        }
        let theory = format!("theory_{metric}");
        if self.has_values(&theory) {
            self.add_column("theory", |point| format_mean(point, &theory, &unit));
        }
    }

    fn add_verdict_columns(&mut self) {
        self.add_column("passed", |point| {
            format!("{}/{}", point.verdict_counts().passed, point.rows.len())
        });
        if self.points.iter().any(|point| point.verdict_counts().failed > 0) {
            self.add_column("failed", |point| point.verdict_counts().failed.to_string());
        }
        if self.points.iter().any(|point| point.verdict_counts().inconclusive > 0) {
            self.add_column("inconclusive", |point| {
                point.verdict_counts().inconclusive.to_string()
            });
        }
    }

    /// Formats the table. While it is wider than a report, it loses the number of runs, which
    /// `passed` repeats, then its headers wrap, and then it loses the protocols of its variants.
    fn render_narrow(self) -> String {
        let without = |columns: &[TableColumn], role| {
            Vec::from_iter(columns.iter().filter(|it| it.role != role).cloned())
        };
        let without_runs = without(&self.columns, Role::Runs);
        let mut wrapped = without_runs.clone();
        wrapped.iter_mut().for_each(TableColumn::wrap_header);
        let without_protocol = without(&wrapped, Role::Protocol);
        let fits = |text: &String| text.lines().all(|line| line.chars().count() <= WIDTH);
        let layouts = [&self.columns, &without_runs, &wrapped, &without_protocol];
        // A table that cannot fit keeps its plain form.
        layouts
            .into_iter()
            .map(|it| render_columns(it))
            .find(fits)
            .unwrap_or_else(|| render_columns(&self.columns))
    }
}

impl TableColumn {
    /// Breaks the header after the underscore that makes the column narrowest, if any does.
    fn wrap_header(&mut self) {
        let header = &self.header;
        let longer_part = |position: &usize| (*position).max(header.len() - position);
        let position = header.match_indices('_').map(|(it, _)| it + 1).min_by_key(longer_part);
        if let Some(position) = position
            && self.cells.iter().all(|cell| cell.len() < header.len())
        {
            self.header.insert(position, '\n');
        }
    }
}

fn render_columns(columns: &[TableColumn]) -> String {
    let header = columns.iter().map(|it| it.header.clone()).collect();
    let row = |index: usize| columns.iter().map(|it| it.cells[index].clone()).collect();
    let rows = (0..columns.first().map_or(0, |it| it.cells.len())).map(row).collect();
    let is_text = |column: &&TableColumn| matches!(column.role, Role::Variant | Role::Protocol);
    render_table(header, rows, columns.iter().filter(is_text).count())
}

fn mean(point: &SweepPoint<'_>, metric: &str) -> Option<Mean> {
    Mean::from_samples(&point.numbers(metric))
}

fn format_mean(point: &SweepPoint<'_>, metric: &str, unit: &Unit) -> String {
    format_value(mean(point, metric).map(|it| it.value), unit)
}

/// Returns whether a metric differs between the runs of a point.
fn varies(point: &SweepPoint<'_>, metric: &str) -> bool {
    let interval = mean(point, metric).and_then(|it| it.interval);
    interval.is_some_and(|(low, high)| low < high)
}

/// Lists the notes of all runs. A note names its points, unless every point has it.
fn format_notes(description: &SweepDescription, points: &[SweepPoint<'_>], out: Console) -> String {
    let by_point = Vec::from_iter(points.iter().map(|it| RunRow::notes(it.rows.iter().copied())));
    let mut all = NoteCounts::default();
    for notes in &by_point {
        all.merge(notes);
    }
    let runs = points.iter().map(|it| it.rows.len() as u64).sum();
    let mut text = String::new();
    for note in all.iter() {
        let mut names = Vec::new();
        for (point, notes) in points.iter().zip(&by_point) {
            if notes.contains(note) {
                names.push(point_name(description, point));
            }
        }
        let mut sentence = note.describe(runs);
        if names.len() < points.len() {
            let (listed, more) = names.split_at(names.len().min(MAX_LISTED_POINTS));
            sentence += &format!("; at {}", listed.join(", "));
            if !more.is_empty() {
                sentence += &format!(" and {}", pluralize(more.len() as u64, "more point"));
            }
        }
        text += &format_note(note.level, &sentence, &|style, it| out.emphasize(style, it));
    }
    text
}

/// Returns the values of a point, after its variant if there are several.
fn point_name(description: &SweepDescription, point: &SweepPoint<'_>) -> String {
    let variant = if description.variants.len() > 1 { point.variant() } else { String::new() };
    [variant, point.name(description)].join(" ").trim().to_owned()
}

/// Formats a table whose first `text_columns` are aligned left. The others are aligned right.
pub fn render_table(header: Vec<String>, rows: Vec<Vec<String>>, text_columns: usize) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(header).add_rows(rows);
    for column in table.column_iter_mut().skip(text_columns) {
        column.set_cell_alignment(CellAlignment::Right);
    }
    table.lines().map(|line| format!("{}\n", line.trim_end())).collect()
}

/// Lists the failed assertions with their points and seeds. `reproduce` returns the command that
/// reproduces a run.
pub fn format_unmet_assertions(
    description: &SweepDescription,
    rows: &[RunRow],
    out: Console,
    reproduce: &dyn Fn(&RunRow) -> String,
) -> String {
    let points = group_by_point(rows);
    let mut text = String::new();
    let mut commands = Vec::new();
    for group in group_by_assertion(description, &points) {
        let subject = &group.first.subject;
        let prefix = if group.first.is_violation {
            format!("{} {subject}:", out.style(Style::Failure, "✘"))
        } else {
            format!("{} {subject}: inconclusive in", out.style(Style::Warning, "?"))
        };
        for runs in group.describe_runs(points.len()) {
            text.push_str(&format!("  {prefix} {runs}\n"));
        }
        let command = reproduce(group.first.rows[0]);
        if !command.is_empty() && !commands.contains(&command) {
            text.push_str(&format!("    reproduce  {command}\n"));
            commands.push(command);
        }
    }
    if !text.is_empty() {
        text.push('\n');
    }
    text
}

/// Groups the unmet assertions of all points. Violations come first.
fn group_by_assertion<'r>(
    description: &SweepDescription,
    points: &[SweepPoint<'r>],
) -> Vec<UnmetGroup<'r>> {
    let mut groups: Vec<UnmetGroup<'r>> = Vec::new();
    for point in points {
        for unmet in point.unmet_assertions() {
            let affected = AffectedPoint {
                name: point_name(description, point),
                seeds: SeedSummary::new(&unmet, point.rows.len()),
            };
            match groups.iter_mut().find(|group| group.matches(&unmet)) {
                Some(group) => group.points.push(affected),
                None => groups.push(UnmetGroup { first: unmet, points: vec![affected] }),
            }
        }
    }
    groups.sort_by_key(|group| !group.first.is_violation);
    groups
}

/// The points at which one assertion was violated, or those at which it was inconclusive.
struct UnmetGroup<'r> {
    /// The assertion, with its runs at the first of these points.
    first: UnmetAssertion<'r>,
    points: Vec<AffectedPoint>,
}

impl UnmetGroup<'_> {
    fn matches(&self, unmet: &UnmetAssertion<'_>) -> bool {
        self.first.subject == unmet.subject && self.first.is_violation == unmet.is_violation
    }

    /// Returns one line per point, or a single line if all points of the sweep have the same
    /// summary.
    fn describe_runs(&self, total_points: usize) -> Vec<String> {
        let seeds = &self.points[0].seeds;
        if self.points.len() == total_points && self.points.iter().all(|it| it.seeds == *seeds) {
            let location = if total_points > 1 { " at each point" } else { "" };
            return vec![format!("{}{location}{}", seeds.count, seeds.list)];
        }
        let mut lines = Vec::new();
        for AffectedPoint { name, seeds } in self.points.iter().take(MAX_LISTED_POINTS) {
            lines.push(format!("{} at {name}{}", seeds.count, seeds.list));
        }
        if self.points.len() > MAX_LISTED_POINTS {
            let more = self.points.len() - MAX_LISTED_POINTS;
            lines.push(format!("some seeds at {more} more points"));
        }
        lines
    }
}

struct AffectedPoint {
    name: String,
    seeds: SeedSummary,
}

/// The seeds for which an assertion was not met at one point.
#[derive(PartialEq)]
struct SeedSummary {
    /// Their number, such as `16 of 20 seeds`.
    count: String,
    /// The first few after a separator, such as `, first 1, 2, 3`.
    list: String,
}

impl SeedSummary {
    fn new(unmet: &UnmetAssertion<'_>, total: usize) -> SeedSummary {
        let seeds = unmet.rows.iter().filter_map(|row| row.get("seed"));
        let seeds: Vec<String> = seeds.take(MAX_SEEDS).collect();
        let count = unmet.rows.len();
        let separator = if count > MAX_SEEDS { ", first" } else { ":" };
        let plural = if total == 1 { "" } else { "s" };
        SeedSummary {
            count: format!("{count} of {total} seed{plural}"),
            list: format!("{separator} {}", seeds.join(", ")),
        }
    }
}

/// Formats a mean in the precision of its confidence interval.
pub fn format_estimate(mean: Option<Mean>, unit: &Unit) -> String {
    match mean.and_then(|mean| mean.interval) {
        Some((low, high)) if low < high => mean
            .map_or_else(String::new, |it| format_with_margin(it.value, (high - low) / 2.0, unit)),
        _ => format_value(mean.map(|it| it.value), unit),
    }
}

/// Returns the 95% confidence interval of the mean, or a dash if the values do not vary.
pub fn format_interval(mean: Option<Mean>, unit: &Unit) -> String {
    match mean.and_then(|mean| mean.interval) {
        Some((low, high)) if low < high => {
            let [low, high] =
                [low, high].map(|it| format_with_margin(it, (high - low) / 2.0, unit));
            format!("[{low}, {high}]")
        }
        _ => "-".to_owned(),
    }
}

/// Formats a value with the decimal places that two significant digits of its `margin` need.
fn format_with_margin(value: f64, margin: f64, unit: &Unit) -> String {
    let (divisor, suffix) = if *unit == Unit::Nanoseconds { (1e6, "ms") } else { (1.0, "") };
    let thresholds = [10.0, 1.0, 0.1, 0.01, 1e-3, 1e-4, 1e-5];
    let places = thresholds.iter().filter(|it| margin / divisor < **it).count();
    format!("{:.places$}{suffix}", value / divisor)
}

/// Formats a value in its base unit. Durations are shown in milliseconds.
pub fn format_value(value: Option<f64>, unit: &Unit) -> String {
    match (value, unit) {
        (Some(_), Unit::Nanoseconds) => format_number(value, 1e6) + "ms",
        _ => format_number(value, 1.0),
    }
}

/// Formats integers exactly, and other numbers with a few digits.
pub fn format_number(number: Option<f64>, unit: f64) -> String {
    match number.map(|number| number / unit) {
        None => "-".to_owned(),
        Some(number) if number.fract() == 0.0 => format!("{number:.0}"),
        Some(number) if number.abs() >= 100.0 => format!("{number:.1}"),
        Some(number) if number.abs() < 1e-3 => format!("{number:.1e}"),
        Some(number) => {
            let text = format!("{number:.4}");
            text.trim_end_matches('0').trim_end_matches('.').to_owned()
        }
    }
}

/// Formats the results of the sweep-level assertions.
pub fn format_assertion_results(results: &[SweepAssertionResult], out: Console) -> String {
    let mut text = String::new();
    let width = results.iter().map(|result| result.text.chars().count()).max().unwrap_or(0);
    for result in results {
        let sign = match result.verdict {
            SweepVerdict::Held => out.style(Style::Success, "✔"),
            SweepVerdict::Inconclusive => out.style(Style::Warning, "?"),
            SweepVerdict::Violated => out.style(Style::Failure, "✘"),
        };
        let line = format!("  {sign} {:width$}   {}", result.text, result.detail);
        text.push_str(line.trim_end());
        text.push('\n');
    }
    if !text.is_empty() {
        text.push('\n');
    }
    text
}

/// Returns the worst verdict of the runs.
pub fn exit_for_runs(rows: &[RunRow]) -> Exit {
    let exit = |row: &RunRow| match row.get("verdict").as_deref() {
        Some("pass") => Exit::Success,
        Some("fail") => Exit::Violated,
        Some("nondeterministic") => Exit::Nondeterminism,
        Some("panicked") => Exit::Panicked,
        _ => Exit::Inconclusive,
    };
    rows.iter().map(exit).fold(Exit::Success, Exit::worst)
}

/// Returns the worst verdict of the runs and the sweep-level assertions.
pub fn exit_for_sweep(rows: &[RunRow], assertion_results: &[SweepAssertionResult]) -> Exit {
    let exit = |result: &SweepAssertionResult| match result.verdict {
        SweepVerdict::Held => Exit::Success,
        SweepVerdict::Inconclusive => Exit::Inconclusive,
        SweepVerdict::Violated => Exit::Violated,
    };
    assertion_results.iter().map(exit).fold(exit_for_runs(rows), Exit::worst)
}
