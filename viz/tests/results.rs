//! Tests that build charts from sweep results.

use viz::results::{ChartSpec, Results, ResultsError, compare};
use viz::{Body, Chart, Scale, Series, Unit};

const SWEEP: &str = r#"{
  "stormglass": "0.1.0", "format": 1, "model_version": 2, "scenario": "eager", "scenario_hash": "77c0aa",
  "protocol": "EagerMulticast", "description": "one line",
  "axes": [{"name": "n", "values": [4, 8, 16, 32, 64]}, {"name": "k", "values": [0, 1]}], "seeds": 2,
  "variants": ["", "no-relay"], "runs": 40, "theory": {"messages": {"formula": "n*(n-1)"}}, "expect": []
}"#;

/// Returns a `runs.csv` with five cluster sizes, two values of `k`, two seeds and two variants.
fn runs() -> String {
    let mut text = "run,point,replicate,seed,variant,protocol,n,k,verdict,messages,steps,delivery_ns_p99,theory_messages\n"
        .to_owned();
    let mut point = 0;
    for variant in ["", "no-relay"] {
        for n in [4_u64, 8, 16, 32, 64] {
            for k in 0..2 {
                for replicate in 0..2_u64 {
                    let exact = if variant.is_empty() {
                        n * (n - 1)
                    } else {
                        n - 1
                    };
                    let messages = exact - k + 2 * replicate;
                    let theory = if variant.is_empty() {
                        exact.to_string()
                    } else {
                        String::new()
                    };
                    let steps = if k == 1 {
                        String::new()
                    } else {
                        "2".to_owned()
                    };
                    let latency_ns = 1_000_000 * (n + replicate);
                    text += &format!(
                        "{point}{replicate},{point},{replicate},7,{variant},EagerMulticast,{n},{k},held,{messages},{steps},{latency_ns},{theory}\n"
                    );
                }
                point += 1;
            }
        }
    }
    text
}

fn results() -> Results {
    Results::parse(SWEEP, &runs()).expect("the sweep is valid")
}

fn series(chart: &Chart) -> &[Series] {
    match &chart.body {
        Body::Series(all) => all,
        Body::HeatMap(_) => panic!("expected series, found a heat map"),
    }
}

#[test]
fn runs_are_averaged_with_confidence_intervals() {
    let results = results();
    assert_eq!(results.run_count(), 40);
    let spec = ChartSpec {
        by: Some("variant"),
        ..ChartSpec::new("n", "messages")
    };
    let all = results.series(&spec).expect("the columns exist");
    let names: Vec<&str> = all.iter().map(|series| series.name.as_str()).collect();
    assert_eq!(names, ["no variant", "no-relay"]);
    // 12, 14, 11, 13: mean 12.5, variance 5/3, t₃ = 3.182; 3.182 · √(5/12) = 2.054.
    let point = all[0].points[0];
    assert_eq!((point.x, point.y), (4.0, 12.5));
    assert!(
        (point.high - 14.554).abs() < 1e-3 && (point.low - 10.446).abs() < 1e-3,
        "{point:?}"
    );
    let theory = all[0]
        .theory
        .as_ref()
        .expect("the base scenario has a theoretical curve");
    assert_eq!(
        (theory.label.as_str(), theory.points[0]),
        ("n·(n−1)", (4.0, 12.0))
    );
    assert_eq!(all[1].theory, None);
}

#[test]
fn chart_notes_report_averaging_and_fit_quality() {
    let spec = ChartSpec {
        by: Some("variant"),
        fit: true,
        ..ChartSpec::new("n", "messages").log()
    };
    let chart = results().chart(&spec).expect("the columns exist");
    assert_eq!(chart.title, "eager: messages vs. n");
    assert_eq!(
        chart.subtitle,
        "EagerMulticast, 2 seeds per point; error bars: 95% CI of the mean"
    );
    assert_eq!(
        (chart.x.scale, chart.x.ticks.as_slice()),
        (Scale::Log, &[4.0, 8.0, 16.0, 32.0, 64.0][..])
    );
    assert_eq!(series(&chart)[0].fit, None);
    assert_eq!(
        chart.notes,
        [
            "no variant: no power law in n fits: the slope changes from 2.13 to 2.03; form: n² (8.7% error).",
            "no-relay: no power law in n fits: the slope changes from 1.07 to 1.02; form: n (4.7% error).",
            "Each point is also averaged over all values of k.",
        ]
    );
}

#[test]
fn power_law_fit_reports_confidence_interval() {
    let mut runs = "run,point,replicate,seed,variant,protocol,n,verdict,messages\n".to_owned();
    let measured = [(4, 82), (8, 222), (16, 652), (32, 1775), (64, 5222)];
    for (point, (n, messages)) in measured.into_iter().enumerate() {
        runs += &format!("{point}0,{point},0,7,,EagerMulticast,{n},held,{messages}\n");
    }
    let spec = ChartSpec {
        fit: true,
        ..ChartSpec::new("n", "messages")
    };
    let results = Results::parse(SWEEP, &runs).expect("the sweep is valid");
    let chart = results.chart(&spec).expect("the columns exist");
    let fit = series(&chart)[0].fit.as_ref().expect("a power law fits");
    // An independent computation gives the factor 10.09098 and the exponent 1.49849, with a confidence interval of
    // 1.46134 to 1.53563.
    assert_eq!(fit.label, "10·n^1.50");
    assert_eq!(
        chart.notes,
        [
            "Fit: 10·n^1.50, exponent 1.46 to 1.54 (95 %); form: none; the closest is n·log n (12% error)."
        ]
    );
}

/// The axis of a metric uses the metric's unit, and missing values are not treated as zero.
#[test]
fn durations_have_units_and_missing_values_are_omitted() {
    let results = results();
    let chart = results
        .chart(&ChartSpec::new("n", "delivery_ns_p99"))
        .expect("the columns exist");
    assert_eq!(
        (chart.y.label.as_str(), &chart.y.unit),
        ("delivery p99", &Unit::Nanoseconds)
    );
    let by_k = ChartSpec {
        by: Some("k"),
        ..ChartSpec::new("n", "steps")
    };
    let all = results.series(&by_k).expect("the columns exist");
    assert_eq!(all.len(), 1, "no run with k = 1 has steps");
    assert_eq!((all[0].name.as_str(), all[0].points.len()), ("k = 0", 5));
}

/// When one metric is plotted against another, each grid point of the sweep becomes one data point.
#[test]
fn metric_can_be_plotted_against_metric() {
    let spec = ChartSpec {
        by: Some("variant"),
        ..ChartSpec::new("messages", "delivery_ns_p99")
    };
    let all = results().series(&spec).expect("the columns exist");
    assert_eq!(all[0].points.len(), 10);
    assert_eq!((all[0].points[0].x, all[0].points[0].y), (13.0, 4.5e6));
}

/// One chart can compare the sweeps of two protocols.
#[test]
fn two_sweeps_share_one_chart() {
    let other = Results::parse(&SWEEP.replace("EagerMulticast", "BestEffort"), &runs())
        .expect("the sweep is valid");
    let spec = ChartSpec {
        fit: true,
        ..ChartSpec::new("n", "messages").log()
    };
    let chart = compare(&[results(), other], &spec).expect("the columns exist");
    let names: Vec<&str> = series(&chart)
        .iter()
        .map(|series| series.name.as_str())
        .collect();
    assert_eq!(names, ["EagerMulticast", "BestEffort"]);
    assert_eq!(
        (chart.title.as_str(), chart.notes.len()),
        ("messages vs. n", 4)
    );
    assert_eq!(
        chart.subtitle,
        "2 seeds per point; error bars: 95% CI of the mean"
    );
    let same = compare(
        &[results(), results()],
        &ChartSpec {
            by: Some("k"),
            ..spec
        },
    )
    .expect("the columns exist");
    assert_eq!(series(&same)[0].name, "eager (1), k = 0");
    assert!(compare(&[], &spec).is_ok_and(|chart| chart.subtitle.is_empty()));
}

#[test]
fn two_parameters_produce_a_heat_map() {
    let chart = results()
        .heat_map("n", "k", "messages", Scale::Log)
        .expect("the columns exist");
    let Body::HeatMap(heat) = &chart.body else {
        panic!("expected a heat map, found series")
    };
    assert_eq!(heat.columns, ["4", "8", "16", "32", "64"]);
    assert_eq!(heat.rows, ["0", "1"]);
    // The mean of 12, 14, 3 and 5, which are the values of both variants at n = 4 and k = 0.
    assert_eq!(heat.values[0][0], Some(8.5));
    assert_eq!(
        chart.notes,
        ["Each cell is also averaged over all values of variant."]
    );
}

#[test]
fn distribution_is_a_cdf_over_runs() {
    let chart = results()
        .distribution("messages", Some("variant"))
        .expect("the columns exist");
    let all = series(&chart);
    assert_eq!(all[1].points.len(), 4 * 5);
    assert_eq!(all[1].points.last().map(|point| point.y), Some(1.0));
}

#[test]
fn missing_column_error_suggests_closest_name() {
    let results = results();
    let spec = |x, y| {
        results
            .chart(&ChartSpec::new(x, y))
            .expect_err("the column is missing or not numeric")
            .to_string()
    };
    insta::assert_snapshot!(spec("n", "mesages"), @"the results have no column `mesages` (did you mean `messages`?); available columns: run, point, replicate, seed, variant, protocol, n, k, verdict, messages, steps, delivery_ns_p99, theory_messages, passed");
    assert!(spec("n", "delivery").contains("did you mean `delivery_ns_p99`?"));
    assert!(!spec("n", "temperature").contains("did you mean"));
    assert_eq!(
        spec("n", "verdict"),
        "runs.csv:2: `verdict` is `held`, but an axis requires numbers"
    );
}

#[test]
fn invalid_results_directory_is_rejected() {
    let empty = tempfile::tempdir().expect("a temporary directory can be created");
    let missing = Results::read(empty.path()).expect_err("the directory is empty");
    assert!(
        missing.to_string().contains("no completed sweep found"),
        "{missing}"
    );
    let newer = SWEEP.replace("\"format\": 1", "\"format\": 2");
    assert_eq!(
        Results::parse(&newer, ""),
        Err(ResultsError::UnsupportedFormat(2))
    );
    assert!(matches!(
        Results::parse("{", ""),
        Err(ResultsError::InvalidSweepJson(_))
    ));
    let ragged = Results::parse(SWEEP, "a,b\n1\n");
    assert!(matches!(ragged, Err(ResultsError::InvalidCsv(_))));
    let no_values =
        Results::parse(SWEEP, "n,verdict,messages\n4,held,\n").expect("the table is valid");
    let error = no_values
        .chart(&ChartSpec::new("n", "messages"))
        .expect_err("the column has no values");
    assert_eq!(
        error.to_string(),
        "nothing to plot: no run has both `n` and `messages` (record more metrics with `stormglass sweep --measure`)"
    );
}

#[test]
fn pass_rate_is_plotted_against_the_only_varying_axis() {
    let sweep = r#"{"format": 1, "scenario": "one", "axes": [{"name": "n", "values": [4]}, {"name": "loss", "values": [0, 1]}]}"#;
    let runs =
        "point,n,loss,verdict,messages\n0,4,0,pass,7\n0,4,0,pass,7\n1,4,1,pass,7\n1,4,1,fail,7\n";
    let results = Results::parse(sweep, runs).expect("the sweep is valid");
    assert_eq!(results.only_axis(), Some("loss"));
    let chart = results
        .chart(&ChartSpec::new("loss", "passed"))
        .expect("the columns exist");
    let pass_rates: Vec<f64> = series(&chart)[0]
        .points
        .iter()
        .map(|point| point.y)
        .collect();
    assert_eq!((pass_rates, chart.y.unit), (vec![1.0, 0.5], Unit::Fraction));
    // This sweep varies two axes.
    assert_eq!(self::results().only_axis(), None);
}
