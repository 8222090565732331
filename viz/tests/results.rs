//! Tests that build charts from sweep results. `cli/tests/cli/sweep_charts.rs` checks the charts of
//! real sweeps.

use viz::results::{ChartKind, ChartSpec, Results, ResultsError, charts};
use viz::{Body, Chart, Scale, Series, Unit};

const SWEEP: &str = r#"{
  "format": 2, "scenario": "eager", "variants": ["", "no-relay"], "protocols": ["EagerMulticast", "EagerMulticast"],
  "axes": [{"name": "n", "values": [4, 8, 16, 32, 64]}, {"name": "k", "values": [0, 1]}], "seeds": 2,
  "theory": [{"variant": "", "metric": "messages", "formula": "n*(n-1)"}], "size": "n",
  "series": [
    {"variant": "", "costs": ["messages"], "points": ["0", "1", "2", "3", "4", "5", "6", "7", "8", "9"]},
    {"variant": "no-relay", "costs": ["messages"], "points": ["0", "1", "2", "3", "4", "5", "6", "7", "8", "9"]}
  ],
  "columns": [
    {"name": "messages", "label": "messages", "metric": "messages", "unit": "number"},
    {"name": "steps", "label": "steps", "metric": "steps", "unit": "number"},
    {"name": "rounds", "label": "rounds", "metric": "rounds", "unit": "number"},
    {"name": "delivery_ns_p99", "label": "p99(delivery)", "metric": "delivery", "unit": "ns"}
  ]
}"#;

/// Returns a `runs.csv` with five cluster sizes, two values of `k`, two variants and two seeds.
fn runs() -> String {
    let mut text =
        "point,seed,variant,n,k,verdict,messages,steps,delivery_ns_p99,theory_messages\n"
            .to_owned();
    let points = [4_u64, 8, 16, 32, 64].into_iter().flat_map(|n| [(n, 0), (n, 1)]);
    for (point, (n, k)) in points.enumerate() {
        let eager = n * (n - 1);
        for (variant, exact, theory) in
            [("", eager, eager.to_string()), ("no-relay", n - 1, String::new())]
        {
            for seed in 0..2 {
                let messages = exact - k + 2 * seed;
                let (steps, verdict) =
                    if k == 1 && seed == 0 { ("", "fail") } else { ("2", "pass") };
                let latency = 1_000_000 * (n + seed);
                text += &format!(
                    "{point},{seed},{variant},{n},{k},{verdict},{messages},{steps},{latency},{theory}\n"
                );
            }
        }
    }
    text
}

fn results() -> Results {
    Results::parse(SWEEP, &runs()).expect("the sweep is valid")
}

fn panels(spec: ChartSpec<'_>) -> Vec<Chart> {
    charts(&[results()], &spec).expect("the columns exist")
}

fn metric(y: &str) -> ChartSpec<'_> {
    ChartSpec { y: Some(y), ..ChartSpec::default() }
}

fn series(chart: &Chart) -> &[Series] {
    match &chart.body {
        Body::Series(all) => all,
        Body::HeatMap(_) => panic!("expected series, found a heat map"),
    }
}

fn names(chart: &Chart) -> Vec<&str> {
    series(chart).iter().map(|it| it.name.as_str()).collect()
}

#[test]
fn only_seeds_are_averaged() {
    let [chart] = &panels(ChartSpec::default())[..] else {
        panic!("four series should fit in one panel")
    };
    assert_eq!(
        names(chart),
        ["eager, k = 0", "no-relay, k = 0", "eager, k = 1", "no-relay, k = 1"]
    );
    // 12 and 14: the standard error is 1, and t₁ = 12.706.
    let point = series(chart)[0].points[0];
    assert_eq!((point.x, point.y), (4.0, 13.0));
    assert!((point.high - 25.706).abs() < 1e-3, "{point:?}");
    let theory =
        series(chart)[0].theory.as_ref().expect("the base scenario has a theoretical curve");
    assert_eq!(theory.label, "theory: n(n−1), matched within the noise");
    assert_eq!(theory.points[0], (4.0, 12.0));
    assert_eq!(series(chart)[1].theory, None);
    assert_eq!(chart.title, "eager: messages vs. n");
    assert_eq!(chart.subtitle, "EagerMulticast, 2 seeds per point; error bars: 95% CI of the mean");
    assert_eq!((chart.x.scale, chart.y.scale), (Scale::Log, Scale::Log));
}

#[test]
fn other_dimensions_become_panels() {
    let panels = panels(ChartSpec { by: Some("k"), ..ChartSpec::default() });
    let titles: Vec<&str> = panels.iter().map(|it| it.title.as_str()).collect();
    assert_eq!(titles, ["eager: messages vs. n (eager)", "eager: messages vs. n (no-relay)"]);
    assert_eq!(names(&panels[1]), ["k = 0", "k = 1"]);
    assert_eq!(series(&panels[1])[1].points[0].y, 3.0);
}

#[test]
fn power_law_fit_reports_confidence_interval() {
    let mut runs = "point,seed,variant,n,k,verdict,messages\n".to_owned();
    let measured = [(4, 82), (8, 222), (16, 652), (32, 1775), (64, 5222)];
    for (point, (n, messages)) in measured.into_iter().enumerate() {
        runs += &format!("{point},7,,{n},{point},pass,{}\n", messages - 1);
        runs += &format!("{point},8,,{n},{point},pass,{}\n", messages + 1);
    }
    let results = Results::parse(SWEEP, &runs).expect("the sweep is valid");
    let chart = &charts(&[results], &ChartSpec::default()).expect("the columns exist")[0];
    // An independent computation gives the factor 10.09098 and the exponent 1.49849, with a
    // confidence interval of 1.44726 to 1.54972.
    assert_eq!(
        chart.notes,
        [
            "Growth: the order is undecided (95% CI of the exponent: 1.45 to 1.55); add larger sizes \
             or more seeds.",
            "Varied together with n: k.",
        ]
    );
}

#[test]
fn columns_have_units_and_missing_values_are_reported() {
    let axis = &panels(metric("p99(delivery)"))[0].y;
    assert_eq!((axis.label.as_str(), &axis.unit), ("p99 delivery", &Unit::Nanoseconds));
    let chart = &panels(metric("steps"))[0];
    assert_eq!(series(chart)[2].points[0].y, 2.0, "a missing value is not zero");
    assert_eq!(
        [&chart.warnings[0], &chart.notes[0]],
        [
            "Runs without a value, which are omitted: 5 of 10 for eager, k = 1 and no-relay, k = 1.",
            "Runs that did not pass: 5 of 10 for eager, k = 1 and no-relay, k = 1."
        ]
    );
    let chart = &panels(metric("passed"))[0];
    assert_eq!((series(chart)[2].points[0].y, &chart.y.unit), (0.5, &Unit::Fraction));
    assert_eq!(chart.y.scale, Scale::Linear);
}

#[test]
fn metric_can_be_plotted_against_metric() {
    let chart = &panels(ChartSpec { x: Some("messages"), ..metric("p99(delivery)") })[0];
    let points = &series(chart)[0].points;
    assert_eq!((series(chart).len(), points.len()), (4, 5));
    assert_eq!((points[0].x, points[0].y), (13.0, 4.5e6));
}

#[test]
fn sweeps_with_the_same_names_are_kept_apart() {
    let spec = ChartSpec { by: Some("variant"), ..ChartSpec::default() };
    let panels = charts(&[results(), results()], &spec).expect("the columns exist");
    assert_eq!(
        names(&panels[0]),
        ["eager (1)", "eager/no-relay (1)", "eager (2)", "eager/no-relay (2)"]
    );
    assert_eq!(panels[0].title, "messages vs. n (k = 0)");
}

#[test]
fn each_variant_has_its_own_heat_map() {
    let panels = panels(ChartSpec { kind: ChartKind::HeatMap("k"), ..ChartSpec::default() });
    let first_cells = panels.iter().map(|chart| match &chart.body {
        Body::HeatMap(heat) => {
            assert_eq!(heat.columns, ["4", "8", "16", "32", "64"]);
            [heat.values[0][0], heat.values[1][0]].map(|it| it.expect("the cell has runs"))
        }
        Body::Series(_) => panic!("expected a heat map, found series"),
    });
    assert_eq!(Vec::from_iter(first_cells), [[13.0, 12.0], [4.0, 3.0]]);
}

#[test]
fn distribution_is_a_cdf_over_seeds() {
    let panels = panels(ChartSpec { kind: ChartKind::Cdf, ..ChartSpec::default() });
    assert_eq!(panels.len(), 10);
    assert_eq!(panels[0].title, "eager: distribution of messages (n = 4, k = 0)");
    let points = series(&panels[0])[1].points.iter().map(|it| (it.x, it.y));
    assert_eq!(Vec::from_iter(points), [(3.0, 0.5), (5.0, 1.0)]);
}

#[test]
fn invalid_names_get_suggestions() {
    let error = |spec| charts(&[results()], &spec).expect_err("the name is invalid").to_string();
    assert_eq!(
        error(metric("mesages")),
        "the results have no `mesages` (did you mean `messages`?); expected one of n, k, messages, \
         steps, rounds, delivery, passed"
    );
    assert!(!error(metric("temperature")).contains("did you mean"));
    assert!(error(metric("rounds")).ends_with("`--measure 'rounds'`"));
    assert!(
        error(ChartSpec { by: Some("seed"), ..ChartSpec::default() })
            .ends_with("one of variant, n, k")
    );
}

#[test]
fn invalid_results_directory_is_rejected() {
    let empty = tempfile::tempdir().expect("a temporary directory can be created");
    assert!(matches!(Results::read(empty.path()), Err(ResultsError::NoSweep(_))));
    assert!(matches!(Results::parse("{", ""), Err(ResultsError::InvalidSweepJson(_))));
    assert!(matches!(Results::parse(SWEEP, "a,b\n1\n"), Err(ResultsError::InvalidCsv(_))));
    let words = Results::parse(SWEEP, "point,n,verdict,messages\n0,few,pass,1\n")
        .expect("the table is valid");
    assert!(matches!(
        charts(&[words], &ChartSpec::default()),
        Err(ResultsError::NotANumber { .. })
    ));
}
