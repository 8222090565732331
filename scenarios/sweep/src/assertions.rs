//! Evaluates sweep assertions. The results depend only on the table of runs.

use std::collections::BTreeMap;

use format::{
    Comparison, Statistic, SweepAssertion, SweepAssertionKind, Value, evaluate_expression,
    evaluate_threshold,
};
use kernel::property::MetricUnit;
use kernel::summary::pluralize;
use run::decide;
use stats::{ComplexityRanking, Mean, PowerLaw, SeededPoint, exact_formula, exponent_interval};

use super::columns::{Column, EstimateNames, UNBOUNDED, UNFINISHED};
use super::plan::SweepDescription;
use super::points::{SweepPoint, group_by_point, statistic};
use super::row::{RunRow, VIOLATION_PREFIX, format_number};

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
    /// Descriptions of the fitted curves, one per series.
    pub fits: Vec<String>,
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
        fits: Vec::new(),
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
        SweepAssertionResult { text, verdict, detail, fits: Vec::new() }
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
        SweepAssertionResult {
            text: self.assertion.text.clone(),
            verdict,
            detail,
            fits: Vec::new(),
        }
    }

    fn check_exponent(
        &self,
        points: &[&SweepPoint<'_>],
        param: &str,
        limits: [&str; 2],
    ) -> SweepAssertionResult {
        let mut series: Vec<(String, Vec<SeededPoint>)> = Vec::new();
        let mut skipped = 0;
        for point in points {
            let Some(x) = point.param(param).and_then(|value| value.as_number()) else {
                return inconclusive(&self.assertion.text, format!("`{param}` is not numeric"));
            };
            let Some(Mean { value: y, .. }) = Mean::from_samples(&point.numbers(&self.column.name))
            else {
                skipped += 1;
                continue;
            };
            if x <= 0.0 || y <= 0.0 {
                skipped += 1;
                continue;
            }
            let rows = point.rows.iter();
            let runs =
                rows.filter_map(|it| it.get("seed").zip(it.number(&self.column.name))).collect();
            let name = self.series_name(point, param);
            match series.iter_mut().find(|(known, _)| *known == name) {
                Some((_, series)) => series.push((x, runs)),
                None => series.push((name, vec![(x, runs)])),
            }
        }
        // Bounds that use parameters are evaluated at the first point.
        let limits = limits.map(|limit| evaluate_threshold(limit, &|name| points[0].param(name)));
        let [Some(low), Some(high)] = limits else {
            return inconclusive(&self.assertion.text, "the bounds cannot be evaluated");
        };
        self.check_exponents(series, param, skipped, [low, high])
    }

    /// Checks the exponent of each series against the bounds and reports the worst one. If an exact
    /// formula matches the series, the exponent is the degree of that formula. If none matches, it
    /// is the slope of a log-log fit.
    fn check_exponents(
        &self,
        series: Vec<(String, Vec<SeededPoint>)>,
        param: &str,
        skipped: usize,
        [low, high]: [f64; 2],
    ) -> SweepAssertionResult {
        let mut fits = Vec::new();
        let mut worst: Option<(f64, f64, String)> = None;
        let mut violated = false;
        for (name, runs) in series {
            let series = means(&runs);
            let Some(fit) = PowerLaw::fit(&series) else {
                continue;
            };
            // Prefer the exact degree: for small n, a log-log fit of n(n-1) has a slope above 2.
            let degree = exact_formula(&series, param).and_then(|formula| formula.degree);
            let exponent = degree.unwrap_or(fit.exponent);
            let excess = (low - exponent).max(exponent - high);
            violated |= excess > 0.0;
            fits.extend(describe_fit(&name, &self.column.name, param, &runs));
            if worst.as_ref().is_none_or(|(max_excess, ..)| excess > *max_excess) {
                worst = Some((excess, exponent, name));
            }
        }
        let Some((_, exponent, name)) = worst else {
            let detail = format!("too few points: `{param}` takes fewer than two values");
            return inconclusive(&self.assertion.text, detail);
        };
        let mut detail = match (fits.len(), name.as_str()) {
            (1, _) | (_, "") => format!("{exponent:.3}"),
            _ => format!("worst {exponent:.3} ({name})"),
        };
        if skipped > 0 {
            detail.push_str(&format!("; {skipped} points skipped: no usable value"));
        }
        let verdict = if violated { SweepVerdict::Violated } else { SweepVerdict::Held };
        SweepAssertionResult { text: self.assertion.text.clone(), verdict, detail, fits }
    }

    /// Returns the name of the point's series: its values on all axes except `param`.
    fn series_name(&self, point: &SweepPoint<'_>, param: &str) -> String {
        // `n` is the number of nodes, unless it is a parameter.
        let is_param = |name: &str| {
            name == param
                || name == "nodes" && param == "n" && point.param(name) == point.param("n")
        };
        let others = self.description.axes.iter().filter(|axis| !is_param(&axis.name));
        let values =
            others.filter_map(|axis| Some(format!("{}={}", axis.name, point.param(&axis.name)?)));
        values.collect::<Vec<_>>().join(" ")
    }
}

/// Describes the growth of a series. Prefers an exact formula that matches all points, then a power
/// law or common complexity class that fits well. If neither exists, the description states that
/// nothing fits. Returns `None` if there are fewer than two points.
#[must_use]
pub fn describe_fit(
    series: &str,
    metric: &str,
    param: &str,
    runs: &[SeededPoint],
) -> Option<String> {
    let points = &means(runs);
    let power_law = PowerLaw::fit(points)?;
    let series = if series.is_empty() { String::new() } else { format!("{series}   ") };
    let count = points.len();
    if let Some(formula) = exact_formula(points, param) {
        return Some(format!("{series}{metric} = {}, at all {count} points", formula.text));
    }
    let power = power_law.is_good_fit().then(|| {
        let factor = power_law.factor;
        let exponent = power_law.exponent;
        let interval =
            exponent_interval(runs).map(|(low, high)| format!(" (95% CI {low:.3} to {high:.3})"));
        format!("{factor:.3} {param}^{exponent:.3}{}", interval.unwrap_or_default())
    });
    let form = ComplexityRanking::fit(points).and_then(|forms| forms.describe_if_unique(param));
    let fits: Vec<String> = power.into_iter().chain(form).collect();
    Some(match fits.as_slice() {
        [] if power_law.points < 3 => {
            format!("{series}{metric}: too few points for a fit")
        }
        [] => format!("{series}{metric}: no power law in {param} or common growth function fits"),
        fits => format!("{series}{metric} ~ {}   {count} points", fits.join(", or ")),
    })
}

fn means(points: &[SeededPoint]) -> Vec<(f64, f64)> {
    let mean = |(x, runs): &SeededPoint| {
        let values = Vec::from_iter(runs.iter().map(|(_, value)| *value));
        Some((*x, Mean::from_samples(&values)?.value))
    };
    points.iter().filter_map(mean).collect()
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
        assert_eq!(results[0].fits.len(), 2);
        assert_eq!(results[0].fits[0], "k=1   messages = n, at all 3 points");
    }

    #[test]
    fn only_good_fits_are_reported() {
        let point = |x, y| (x, vec![("1".to_owned(), y)]);
        let describe = |cost: fn(f64) -> f64| {
            let points = [4.0, 8.0, 16.0, 32.0, 64.0, 128.0].map(|n| point(n, cost(n)));
            describe_fit("", "messages", "n", &points)
                .expect("six points should be enough for a fit")
        };
        assert_eq!(describe(|n| n * (n - 1.0)), "messages = n(n-1), at all 6 points");
        assert_eq!(describe(|n| n * n.sqrt()), "messages ~ 1.000 n^1.500   6 points");
        assert_eq!(
            describe(|n| n * n + 40.0 * n),
            "messages: no power law in n or common growth function fits"
        );
        let two = describe_fit("k=1", "messages", "n", &[point(4.0, 9.0), point(8.0, 13.0)]);
        assert_eq!(two.as_deref(), Some("k=1   messages: too few points for a fit"));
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
