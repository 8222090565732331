//! A metric has the same spelling and the same value in every command.

use std::fs;
use std::path::Path;

use run::storage::run_directory::latest;
use viz::Body;
use viz::results::{ChartSpec, Results, charts};

use crate::common::{run_successfully, temp_dir};

const SYSTEM: &str = r#"name: "m", params: {"t": 12ms}, nodes: 4, seed: 7, protocol: EagerMulticast,
    network: (latency: Uniform(1ms, 9ms)),
    workload: [(every: 5ms, count: 6, node: 0, do: Multicast("x"))]"#;

/// Returns each term with each window that it supports.
fn metrics() -> Vec<String> {
    let statistics = ["mean", "min", "max", "p5", "p50", "p95", "p999"];
    let latencies = statistics.map(|it| format!("{it}(delivery_latency)"));
    let counts = ["messages", "messages(Data)", "deliveries", "bytes", "delivery_ratio"];
    let others = ["count(delivered_via_relay)", "max(memory)"];
    let terms = counts.into_iter().chain(others).map(str::to_owned).chain(latencies);
    let windows = ["", " after 7ms", " before t", " between t/2 and 2*t"];
    let windowed = terms.flat_map(|term| windows.map(|window| format!("{term}{window}")));
    windowed.chain(["messages_per_request", "link_overhead", "steps"].map(str::to_owned)).collect()
}

fn write(dir: &Path, fields: &str) {
    fs::write(dir.join("m.ron"), format!("({SYSTEM}, {fields})")).expect("the file is writable");
}

fn run_with(dir: &Path, command: &[&str], flag: &str, values: &[String]) -> String {
    let options = values.iter().flat_map(|it| [flag, it]);
    run_successfully(dir, &Vec::from_iter(command.iter().copied().chain(options)))
}

/// Returns the value and the prediction of each metric in the chart of the latest sweep.
fn plotted(dir: &Path, metrics: &[String]) -> Vec<(f64, Option<f64>)> {
    let results = [Results::read(&latest(&dir.join("runs"))).expect("the sweep should exist")];
    let point = |metric: &String| {
        let spec = ChartSpec { y: Some(metric), ..ChartSpec::default() };
        let panels = charts(&results, &spec).expect("the metric should have a chart");
        let Body::Series(series) = &panels[0].body else { panic!("expected series") };
        (series[0].points[0].y, series[0].theory.as_ref().map(|it| it.points[0].1))
    };
    metrics.iter().map(point).collect()
}

#[test]
fn every_place_gives_a_metric_the_same_value() {
    let directory = temp_dir();
    let dir = directory.path();
    let metrics = metrics();
    let sweep = ["sweep", "m.ron", "-s", "n=4", "--seeds", "7..=7"];
    let values = || Vec::from_iter(plotted(dir, &metrics).into_iter().map(|(value, _)| value));

    write(dir, "");
    let table = run_with(dir, &sweep, "-y", &metrics);
    assert!(metrics.iter().all(|it| table.contains(it)), "{table}");
    let expected = values();
    let literals = metrics.iter().zip(&expected).map(|(metric, value)| {
        format!("{value}{}", if metric.contains("latency") { "ns" } else { "" })
    });
    let literals: Vec<String> = literals.collect();
    let pairs = || metrics.iter().zip(&literals);

    run_with(dir, &sweep, "--measure", &metrics);
    assert_eq!(values(), expected);

    // The plot repeats the sweep, even if the file has changed.
    run_successfully(dir, &sweep);
    write(dir, "links: Fifo");
    run_with(dir, &["plot", "latest"], "-y", &metrics[metrics.len() - 12..]);
    let tail = plotted(dir, &metrics[metrics.len() - 12..]);
    assert!(tail.iter().map(|it| &it.0).eq(&expected[metrics.len() - 12..]));

    write(dir, &format!("sweep: (measure: {metrics:?})"));
    run_successfully(dir, &sweep);
    assert_eq!(values(), expected);

    let theory = Vec::from_iter(pairs().map(|(metric, value)| format!("{metric:?}: {value:?}")));
    write(dir, &format!("sweep: (theory: {{{}}})", theory.join(", ")));
    run_successfully(dir, &sweep);
    assert!(plotted(dir, &metrics).into_iter().eq(expected.iter().map(|it| (*it, Some(*it)))));

    let of_runs =
        Vec::from_iter(pairs().map(|(metric, value)| format!("max({metric}) == {value}")));
    write(dir, &format!("sweep: (expect: {of_runs:?})"));
    run_successfully(dir, &sweep);

    let assertions = Vec::from_iter(pairs().map(|(metric, value)| format!("{metric} == {value}")));
    write(dir, &format!("expect: {assertions:?}"));
    run_successfully(dir, &["run", "m.ron"]);

    write(dir, "");
    let printed = run_with(dir, &["run", "m.ron"], "--measure", &metrics);
    for (metric, expected) in metrics.iter().zip(expected) {
        let prefix = format!("{metric} = ");
        let text = printed
            .lines()
            .find_map(|it| it.strip_prefix("measured")?.trim().strip_prefix(&prefix));
        let text = text.unwrap_or_else(|| panic!("{metric} is missing in {printed}"));
        let (number, unit) = text.strip_suffix("ms").map_or((text, 1.0), |it| (it, 1e6));
        let value = number.parse::<f64>().expect("the value should be a number") * unit;
        assert!((value - expected).abs() <= expected.abs() / 1e3, "{metric}: {text}, {expected}");
    }
}

#[test]
fn n_varies_the_nodes_and_selects_points() {
    let directory = temp_dir();
    let dir = directory.path();
    write(
        dir,
        r#"sweep: (vary: {"nodes": [2, 3]}, where: "n < 16", theory: {"deliveries": "6*n"})"#,
    );
    run_successfully(dir, &["sweep", "m.ron", "-s", "n=5,8,16", "--seeds", "1"]);
    assert_eq!(plotted(dir, &["deliveries".to_owned()]), [(30.0, Some(30.0))]);
    let results = Results::read(&latest(&dir.join("runs"))).expect("the sweep should exist");
    assert_eq!(results.run_ids().len(), 2);
}
