//! Evaluates sweep assertions. The results depend only on the table of runs.

use std::collections::BTreeMap;

use format::{
    Comparison, Statistic, SweepAssertion, SweepAssertionKind, Value, evaluate_expression,
    evaluate_threshold,
};
use kernel::property::MetricUnit;
use kernel::summary::pluralize;
use registry::metrics::{BYTES_PER_REQUEST, MESSAGES_PER_REQUEST, WORKLOAD_SENDS};
use run::decide;
use stats::{Growth, PowerLaw, SeededPoint};

use super::columns::{Column, EstimateNames, UNBOUNDED, UNFINISHED};
use super::plan::SweepDescription;
use super::points::{SweepPoint, group_by_point, statistic};
use super::row::{RunRow, VIOLATION_PREFIX, format_number};
use super::series::group_along;

/// The verdict of a sweep assertion.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum SweepVerdict {
    /// The assertion holds.
    Held,
    /// The sweep has too little data to evaluate the assertion.
    Inconclusive,
    /// The assertion does not hold.
    Violated,
}

impl SweepVerdict {
    /// Returns the verdict as a lowercase keyword.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            SweepVerdict::Held => "held",
            SweepVerdict::Inconclusive => "inconclusive",
            SweepVerdict::Violated => "violated",
        }
    }
}

/// The result of a sweep assertion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SweepAssertionResult {
    /// Source text of the assertion.
    pub text: String,
    /// Outcome of the evaluation.
    pub verdict: SweepVerdict,
    /// Human-readable summary of the observed values.
    pub detail: String,
}

/// Evaluates a complete sweep.
///
/// First checks that each point reached every goal in at least one run. Then evaluates the sweep
/// assertions on the base scenario, or on the first variant if the base scenario was not run.
#[must_use]
pub fn evaluate_assertions(
    description: &SweepDescription,
    rows: &[RunRow],
) -> Vec<SweepAssertionResult> {
    let all = group_by_point(rows);
    let base_variant = description.variants.first().cloned().unwrap_or_default();
    let base_points: Vec<&SweepPoint<'_>> =
        all.iter().filter(|point| point.variant() == base_variant).collect();
    let mut results = missed_goals(description, &all);
    let base_rows = base_points.iter().flat_map(|point| &point.rows);
    let cut_short = base_rows.filter(|row| row.is_cut_short()).count();
    for text in &description.expect {
        results.push(match SweepAssertion::parse(text) {
            Ok(_) if cut_short > 0 => inconclusive(
                text,
                format!(
                    "a limit or a panic cut {cut_short} of the runs short, so their metrics are \
                     partial"
                ),
            ),
            Ok(assertion) => {
                let mut columns = description.columns.iter();
                let label = assertion.metric().to_string();
                match columns.find(|column| column.label == label) {
                    Some(column) => Evaluator { description, assertion: &assertion, column }
                        .evaluate(&base_points),
                    None => inconclusive(text, "the sweep does not record this metric"),
                }
            }
            Err((_, reason)) => inconclusive(text, reason),
        });
    }
    results
}

fn inconclusive(text: &str, detail: impl Into<String>) -> SweepAssertionResult {
    SweepAssertionResult {
        text: text.to_owned(),
        verdict: SweepVerdict::Inconclusive,
        detail: detail.into(),
    }
}

/// Reports each goal that was missed by all runs of at least one sweep point. Goals are `sometimes`
/// assertions and expected violations.
fn missed_goals(
    description: &SweepDescription,
    points: &[SweepPoint<'_>],
) -> Vec<SweepAssertionResult> {
    let mut missed: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for point in points {
        let variant = point.variant();
        let name = [variant, point.name(description)].join(" ");
        for goal in point.unreached_goals() {
            missed.entry(goal).or_default().push(name.trim().to_owned());
        }
    }
    let describe = |(goal, missed_points): (String, Vec<String>)| {
        let (text, verdict) = match goal.strip_prefix(VIOLATION_PREFIX) {
            Some(property) => (format!("expected violation of {property}"), SweepVerdict::Violated),
            None => (format!("sometimes {goal}"), SweepVerdict::Inconclusive),
        };
        let first = missed_points.first().filter(|first| !first.is_empty());
        let detail = match first {
            Some(first) => format!(
                "not observed in any run at {} of {} points, such as {first}",
                missed_points.len(),
                points.len()
            ),
            None => "not observed in any run".to_owned(),
        };
        SweepAssertionResult { text, verdict, detail }
    };
    missed.into_iter().map(describe).collect()
}

struct Evaluator<'a> {
    description: &'a SweepDescription,
    assertion: &'a SweepAssertion,
    /// The column that the assertion checks.
    column: &'a Column,
}

impl Evaluator<'_> {
    fn evaluate(&self, points: &[&SweepPoint<'_>]) -> SweepAssertionResult {
        let selected: Vec<&SweepPoint<'_>> =
            points.iter().copied().filter(|point| self.applies_to(point)).collect();
        if selected.is_empty() {
            return inconclusive(&self.assertion.text, "no point matches the `where` condition");
        }
        // A statistic of only the runs with a positive cost would be biased.
        let metric = self.column.metric.as_str();
        let lacks_cost =
            |row: &&RunRow| row.json(metric).is_none() && row.json("requests") != Some("0");
        if [MESSAGES_PER_REQUEST, BYTES_PER_REQUEST, WORKLOAD_SENDS].contains(&metric)
            && selected.iter().flat_map(|it| &it.rows).any(lacks_cost)
        {
            return inconclusive(
                &self.assertion.text,
                "background traffic hides the cost of some runs",
            );
        }
        match &self.assertion.kind {
            SweepAssertionKind::Exponent { param, low, high, .. } => {
                match selected.iter().find(|it| self.doubtful_runs(it) > 0) {
                    Some(point) => self.undecided(point),
                    None => self.check_exponent(&selected, param, [low, high]),
                }
            }
            SweepAssertionKind::Statistic { statistic, comparison, bound, .. } => {
                self.check_statistic(&selected, *statistic, *comparison, bound)
            }
        }
    }

    /// Returns the value and the range of each run, as the assertion counts them.
    fn estimates(&self, point: &SweepPoint<'_>) -> Vec<(Option<f64>, Option<[f64; 2]>)> {
        let plain = EstimateNames::of_column(self.column);
        let counted = EstimateNames::of_bound(self.column, self.assertion);
        let estimate = |row: &&RunRow| {
            let names = if row.json(&counted.late).is_some() { &counted } else { &plain };
            let [low, high] = names.range.each_ref().map(|name| row.number(name));
            (row.number(&names.value), low.zip(high).map(<[f64; 2]>::from))
        };
        point.rows.iter().map(estimate).collect()
    }

    fn doubtful_runs(&self, point: &SweepPoint<'_>) -> usize {
        self.estimates(point).iter().filter(|(_, range)| range.is_some()).count()
    }

    /// Returns a statistic of a point. If any run has a doubt, also returns its lowest and its
    /// highest possible value.
    fn aggregate(
        &self,
        point: &SweepPoint<'_>,
        kind: Statistic,
    ) -> (Option<f64>, Option<[f64; 2]>) {
        let estimates = self.estimates(point);
        let values: Vec<f64> = estimates.iter().filter_map(|(value, _)| *value).collect();
        let observed = statistic(&values, kind);
        if estimates.iter().all(|(_, range)| range.is_none()) {
            return (observed, None);
        }
        let [low, high] = [0, 1].map(|end| {
            let ends =
                estimates.iter().filter_map(|(value, range)| range.map(|it| it[end]).or(*value));
            statistic(&ends.collect::<Vec<_>>(), kind)
        });
        (observed, low.zip(high).map(<[f64; 2]>::from))
    }

    /// Describes the worst point and its late operations.
    fn describe_worst(&self, point: &SweepPoint<'_>, observed: f64) -> String {
        let names = EstimateNames::of_bound(self.column, self.assertion);
        let late: u64 =
            point.rows.iter().filter_map(|row| row.json(&names.late)?.parse::<u64>().ok()).sum();
        // One endless wait also makes a mean endless.
        let is_endless = late > 0 && observed * point.rows.len() as f64 > UNBOUNDED / 2.0;
        let value = if is_endless {
            "unbounded".to_owned()
        } else {
            format_value(self.column.unit, observed)
        };
        let mut text = format!("worst {value}");
        let name = point.name(self.description);
        if !name.is_empty() {
            text += &format!(" at {name}");
        }
        if late > 0 {
            let operations = pluralize(late, "failed or unfinished operation");
            text += &format!(", counting {operations} that waited too long");
        }
        text
    }

    fn undecided(&self, point: &SweepPoint<'_>) -> SweepAssertionResult {
        let runs = pluralize(self.doubtful_runs(point) as u64, "run");
        let reason = if point.numbers(UNFINISHED).is_empty() {
            "reached `stop.at` without becoming idle; add `when: Never` to `stop` if that is \
             intended"
        } else {
            "had operations that did not finish"
        };
        let place = Some(point.name(self.description)).filter(|it| !it.is_empty());
        let place = place.map_or(String::new(), |it| format!(" at {it}"));
        inconclusive(&self.assertion.text, format!("{runs}{place} {reason}"))
    }

    fn applies_to(&self, point: &SweepPoint<'_>) -> bool {
        self.assertion.condition.as_ref().is_none_or(|condition| {
            evaluate_expression(condition, &|name| point.param(name)) == Some(Value::Bool(true))
        })
    }

    fn check_statistic(
        &self,
        points: &[&SweepPoint<'_>],
        statistic_kind: Statistic,
        comparison: Comparison,
        limit: &str,
    ) -> SweepAssertionResult {
        let mut worst: Option<(bool, f64, f64, &SweepPoint<'_>)> = None;
        let mut violated = 0;
        let mut undecided = None;
        for point in points {
            let (observed, range) = self.aggregate(point, statistic_kind);
            let limit = evaluate_threshold(limit, &|name| point.param(name));
            if range.zip(limit).is_some_and(|(range, limit)| {
                observed.is_none() || decide(comparison, range, limit).is_none()
            }) {
                undecided.get_or_insert(point);
                continue;
            }
            let (Some(observed), Some(limit)) = (observed, limit) else {
                let detail = format!("nothing to measure at {}", point.name(self.description));
                return inconclusive(&self.assertion.text, detail);
            };
            let holds = comparison.holds(&observed, &limit);
            violated += usize::from(!holds);
            // Rank points by their signed distance past the bound.
            let excess = match comparison {
                Comparison::Less | Comparison::AtMost => observed - limit,
                Comparison::Greater | Comparison::AtLeast => limit - observed,
                Comparison::Equal => (observed - limit).abs(),
                Comparison::NotEqual => -(observed - limit).abs(),
            };
            if worst.is_none_or(|(_, max_excess, ..)| excess > max_excess) {
                worst = Some((holds, excess, observed, point));
            }
        }
        if let Some(point) = undecided
            && violated == 0
        {
            return self.undecided(point);
        }
        let detail = worst
            .map_or(String::new(), |(_, _, observed, point)| self.describe_worst(point, observed));
        let (verdict, detail) = if violated == 0 {
            (SweepVerdict::Held, detail)
        } else {
            (
                SweepVerdict::Violated,
                format!("{detail}; violated at {violated} of {} points", points.len()),
            )
        };
        SweepAssertionResult { text: self.assertion.text.clone(), verdict, detail }
    }

    /// Checks the exponent of each series against the bounds and reports the worst one. If a
    /// polynomial matches the series, the exponent is its degree. If none matches, it is the slope
    /// of a log-log fit.
    fn check_exponent(
        &self,
        points: &[&SweepPoint<'_>],
        param: &str,
        limits: [&str; 2],
    ) -> SweepAssertionResult {
        let text = &self.assertion.text;
        if points.iter().any(|it| it.param(param).and_then(|it| it.as_number()).is_none()) {
            return inconclusive(text, format!("`{param}` is not numeric"));
        }
        // Bounds that use parameters are evaluated at the first point.
        let limits = limits.map(|limit| evaluate_threshold(limit, &|name| points[0].param(name)));
        let [Some(low), Some(high)] = limits else {
            return inconclusive(text, "the bounds cannot be evaluated");
        };
        let mut exponents = Vec::new();
        let mut skipped = 0;
        for series in group_along(self.description, points.iter().copied(), param) {
            let samples = series.samples(param, &self.column.name);
            let unusable =
                samples.iter().filter(|(x, runs)| *x <= 0.0 || runs.iter().all(|it| it.1 <= 0.0));
            skipped += unusable.count();
            let Some(law) = PowerLaw::fit(&samples) else { continue };
            // Prefer the exact degree: for small n, a log-log fit of n(n-1) has a slope above 2.
            let exponent = exact_degree(&samples).unwrap_or(law.exponent);
            exponents.push(((low - exponent).max(exponent - high), exponent, series.name));
        }
        let Some((excess, exponent, name)) = exponents.iter().max_by(|a, b| a.0.total_cmp(&b.0))
        else {
            return inconclusive(
                text,
                format!("too few points: `{param}` takes fewer than two values"),
            );
        };
        let mut detail = match (exponents.len(), name.as_str()) {
            (1, _) | (_, "") => format!("{exponent:.3}"),
            _ => format!("worst {exponent:.3} ({name})"),
        };
        if skipped > 0 {
            detail.push_str(&format!("; {skipped} points skipped: no usable value"));
        }
        let verdict = if *excess > 0.0 { SweepVerdict::Violated } else { SweepVerdict::Held };
        SweepAssertionResult { text: text.clone(), verdict, detail }
    }
}

/// Returns the degree of the polynomial that matches every run. Most costs are zero for one node and
/// for none, so these two points can make up for missing sizes.
fn exact_degree(samples: &[SeededPoint]) -> Option<f64> {
    let mut samples = samples.to_vec();
    for size in [None, Some(1.0), Some(0.0)] {
        let missing = size.filter(|x| samples.iter().all(|it| it.0 != *x));
        samples.extend(missing.map(|x| (x, vec![(String::new(), 0.0)])));
        if let Some(Growth::Exact(polynomial, _)) = Growth::of(&samples) {
            return Some(polynomial.degree());
        }
    }
    None
}

/// Formats a metric value for display, with durations in milliseconds.
fn format_value(unit: MetricUnit, metric_value: f64) -> String {
    if unit == MetricUnit::Time {
        return format!("{:.3}ms", metric_value / 1e6);
    }
    let rounded = (metric_value * 1e6).round() / 1e6;
    format_number(rounded)
}

#[cfg(test)]
mod tests {
    use kernel::property::Metric;

    use super::*;

    fn description(axes: &str, variants: &str, expect: &[&str]) -> SweepDescription {
        let expect = serde_json::to_string(expect).unwrap();
        let json = format!(
            r#"{{"stormglass":"0","format":1,"model_version":1,"scenario":"s","scenario_hash":"0","description":"",
            "axes":{axes},"seeds":2,"variants":{variants},"points":0,"runs":0,"expect":{expect}}}"#
        );
        let column = |metric: Metric, statistic| {
            Column::new(&format::MetricExpr::new(metric.into(), statistic))
        };
        SweepDescription {
            columns: vec![
                column(Metric::number("messages", ""), None),
                column(Metric::fraction("ratio", ""), None),
                column(Metric::number("nothing", ""), None),
                column(Metric::durations("delay", ""), Some(Statistic::Percentile(990))),
            ],
            ..serde_json::from_str(&json).unwrap()
        }
    }

    fn row(point: usize, variant: &str, params: &str, rest: &str) -> RunRow {
        let line = format!(
            r#"{{"run":"0","point":{point},"replicate":0,"seed":1,"variant":"{variant}","protocol":"P",{params},"verdict":"pass",{rest}}}"#
        );
        RunRow::parse(&line).unwrap()
    }

    /// Builds a table with two values of k. Each point has one run with k n^2 messages and a ratio
    /// that decreases with n, and one run with no message count.
    fn table() -> Vec<RunRow> {
        let mut rows = Vec::new();
        for (index, (n, k)) in
            [(2, 1), (4, 1), (8, 1), (2, 3), (4, 3), (8, 3)].into_iter().enumerate()
        {
            for variant in ["", "linear"] {
                let messages = if variant.is_empty() { k * n * n } else { n };
                let params = format!(r#""n":{n},"k":{k}"#);
                let ratio = 1.0 - f64::from(n) / 100.0;
                let rest = format!(
                    r#""unreached":null,"messages":{messages},"ratio":{ratio},"delay_ns_p99":{}"#,
                    n * 1_000_000
                );
                rows.push(row(index, variant, &params, &rest));
                rows.push(row(
                    index,
                    variant,
                    &params,
                    r#""unreached":null,"messages":null,"ratio":1,"delay_ns_p99":null"#,
                ));
            }
        }
        rows
    }

    const AXES: &str = r#"[{"name":"n","values":[2,4,8]},{"name":"k","values":[1,3]}]"#;
    const VARIANTS: &str = r#"["","linear"]"#;

    #[test]
    fn assertions_are_evaluated_on_base_scenario() {
        for (assertion_text, verdict, detail) in [
            ("exponent(messages, n) in 1.9..=2.1", SweepVerdict::Held, "worst 2.000 (k="),
            ("exponent(messages, n) in 2.1..=3", SweepVerdict::Violated, "worst 2.000 (k="),
            ("exponent(messages, n) in k - 2..=k where k == 3", SweepVerdict::Held, "2.000"),
            (
                "exponent(messages, n) in 1..=3 where n == 2",
                SweepVerdict::Inconclusive,
                "too few points",
            ),
            (
                "exponent(messages, n) in 1..=3 where n == 3",
                SweepVerdict::Inconclusive,
                "no point matches the `where` condition",
            ),
            ("mean(messages) <= k*n*n", SweepVerdict::Held, "worst 4 at n=2 k=1"),
            (
                "mean(messages) < k*n*n where k == 3",
                SweepVerdict::Violated,
                "worst 12 at n=2 k=3; violated at 3 of 3 points",
            ),
            (
                "min(ratio) >= 0.95",
                SweepVerdict::Violated,
                "worst 0.92 at n=8 k=1; violated at 2 of 6 points",
            ),
            ("min(ratio) >= 0.95 where n < 8", SweepVerdict::Held, "worst 0.96 at n=4 k=1"),
            ("p51(ratio) == 1", SweepVerdict::Held, "worst 1 at n=2 k=1"),
            ("max(p99(delay)) <= 8ms", SweepVerdict::Held, "worst 8.000ms at n=8 k=1"),
            (
                "max(p99(delay)) < 8ms",
                SweepVerdict::Violated,
                "worst 8.000ms at n=8 k=1; violated at 2 of 6 points",
            ),
            ("mean(nothing) <= 1", SweepVerdict::Inconclusive, "nothing to measure at n=2 k=1"),
        ] {
            let results =
                evaluate_assertions(&description(AXES, VARIANTS, &[assertion_text]), &table());
            assert_eq!(results.len(), 1, "{assertion_text}");
            assert_eq!(
                (results[0].verdict, results[0].text.as_str()),
                (verdict, assertion_text),
                "{}",
                results[0].detail
            );
            assert!(
                results[0].detail.starts_with(detail),
                "{assertion_text}: {}",
                results[0].detail
            );
        }
    }

    #[test]
    fn first_variant_is_evaluated_without_base_scenario() {
        let linear_rows: Vec<RunRow> = table()
            .into_iter()
            .filter(|row| row.get("variant").as_deref() == Some("linear"))
            .collect();
        let results = evaluate_assertions(
            &description(AXES, r#"["linear"]"#, &["exponent(messages, n) in 0.9..=1.1"]),
            &linear_rows,
        );
        assert_eq!(results[0].verdict, SweepVerdict::Held, "{results:?}");
    }

    #[test]
    fn goal_is_missed_if_no_run_of_a_point_reaches_it() {
        let rows = [
            row(0, "", r#""n":2"#, r#""unreached":"a; b","messages":1"#),
            row(0, "", r#""n":2"#, r#""unreached":"b","messages":1"#),
            row(1, "", r#""n":4"#, r#""unreached":"a; violation of p","messages":1"#),
        ];
        let axes = r#"[{"name":"n","values":[2,4]}]"#;
        let results = evaluate_assertions(&description(axes, r#"[""]"#, &[]), &rows);
        let detail: Vec<_> = results
            .iter()
            .map(|result| (result.text.as_str(), result.verdict, result.detail.as_str()))
            .collect();
        assert_eq!(
            detail,
            [
                (
                    "sometimes a",
                    SweepVerdict::Inconclusive,
                    "not observed in any run at 1 of 2 points, such as n=4"
                ),
                (
                    "sometimes b",
                    SweepVerdict::Inconclusive,
                    "not observed in any run at 1 of 2 points, such as n=2"
                ),
                (
                    "expected violation of p",
                    SweepVerdict::Violated,
                    "not observed in any run at 1 of 2 points, such as n=4"
                ),
            ]
        );
    }
}
