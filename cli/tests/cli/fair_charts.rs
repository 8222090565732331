//! No chart flatters a design: partial values are marked, and a cost does not depend on `stop.at`.

use std::fs;
use std::path::Path;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use run::storage::run_directory::latest;
use viz::results::{ChartSpec, Results, charts};
use viz::{Body, Chart, Series};

use crate::common::{run_combined, run_successfully, temp_dir};
use crate::prerequisites::has_python;

/// A message needs n-1 hops, and waits at each node.
const RING: &str = r#"from stormglass import Multicast
class Ring(Multicast):
    wait = 1.0
    def multicast(self, payload): self.on_hop(self.id, payload)
    def on_hop(self, sender, payload):
        self.deliver(0, payload)
        if self.id + 1 < len(self.nodes): self.after(self.wait, self.forward, payload)
    def forward(self, payload): self.send(self.id + 1, "hop", payload=payload)
"#;

/// A multicast needs n-1 messages. Its sender then sends as many in each period.
const REPEATER: &str = r#"from stormglass import Multicast
class Repeater(Multicast):
    wait = 1.0
    def multicast(self, payload):
        self.on_data(self.id, payload)
        self.send(self.peers, "data", payload=payload)
        self.every(self.wait, self.remind)
    def on_data(self, sender, payload): self.deliver(sender, payload)
    def remind(self): self.send(self.peers, "reminder")
    def on_reminder(self, sender): pass
"#;

const GOSSIP: &str = r#"(name: "s", params: {"n": 8}, nodes: "n", network: (latency: Uniform(1ms, 9ms)),
    protocol: EagerMulticast, workload: [(at: 1ms, node: 0, do: Multicast("x"))],
    sweep: (vary: {"n": [8, 16, 32, 64]}, seeds: 5), variants: {"push": (protocol: PushGossip(fanout: 2))})"#;

fn chart(dir: &Path, y: &str) -> (Chart, Vec<Series>) {
    let results =
        [Results::read(&latest(&dir.join("runs"))).expect("the sweep should be readable")];
    let chart = charts(&results, &ChartSpec { y: Some(y), ..ChartSpec::default() })
        .expect("the metric should exist")
        .remove(0);
    let Body::Series(series) = chart.body.clone() else { panic!("expected series") };
    (chart, series)
}

/// Sweeps a Python node with a random wait and a random `stop.at`.
fn sweep_node(dir: &Path, code: &str, seed: u64, options: &[&str]) -> String {
    let rng = &mut ChaCha8Rng::seed_from_u64(seed);
    let wait = rng.random_range(1..10) * 10_u32.pow(rng.random_range(0..3));
    let stop = rng.random_range(20..130);
    let scenario = format!(
        r#"(name: "s", nodes: 4, protocol: Python(node: "node.py", wait: {wait}.0),
        workload: [(at: 130ms, node: 0, do: Multicast("x"))], stop: (at: {stop}s))"#
    );
    fs::write(dir.join("node.py"), code).expect("writing should succeed");
    fs::write(dir.join("s.ron"), &scenario).expect("writing should succeed");
    let sweep = ["sweep", "s.ron", "-s", "n=4,8,16,32", "--seeds", "1"];
    scenario + &run_successfully(dir, &[&sweep, options].concat())
}

fn a_cost_is_marked_if_and_only_if_it_is_partial(cases: u64) {
    if !has_python() {
        return;
    }
    for seed in 0..cases {
        let directory = temp_dir();
        let text = sweep_node(directory.path(), RING, seed, &["--measure", "incomplete_ratio"]);
        let (chart, series) = chart(directory.path(), "messages_per_request");
        let Series { points, marked, fit, .. } = &series[0];
        let partial = Vec::from_iter((0..4).filter(|it| points[*it].y < points[*it].x - 1.0));
        assert_eq!(*marked, partial, "{text}");
        assert_eq!(chart.warnings.is_empty(), partial.is_empty(), "{text}");
        let mut fitted = fit.iter().flat_map(|it| &it.points);
        assert!(fitted.all(|(x, _)| partial.iter().all(|it| *x < points[*it].x)), "{text}");
        let ratios = &self::chart(directory.path(), "incomplete_ratio").1[0].points;
        assert!((0..4).all(|it| ratios[it].y == 0.0 || partial.contains(&it)), "{text}");
    }
}

in_both_tiers!(a_cost_is_marked_if_and_only_if_it_is_partial, 4, 40);

fn a_periodic_task_is_no_cost_of_its_request(cases: u64) {
    if !has_python() {
        return;
    }
    for seed in 0..cases {
        let text = sweep_node(temp_dir().path(), REPEATER, seed, &["--measure", "messages"]);
        assert!(text.contains("messages_per_request  exactly n-1\n"), "{text}");
        assert_eq!(text.matches("exactly").count(), 1, "{text}");
    }
}

in_both_tiers!(a_periodic_task_is_no_cost_of_its_request, 4, 40);

#[test]
fn a_latency_that_omits_deliveries_is_marked_even_on_a_slide() {
    let directory = temp_dir();
    let dir = directory.path();
    fs::write(dir.join("s.ron"), GOSSIP).unwrap();
    run_successfully(dir, &["sweep", "s.ron", "--all-variants", "-y", "max(delivery_latency)"]);
    let (_, series) = chart(dir, "max(delivery_latency)");
    assert!(series[0].marked.is_empty() && series[0].fit.is_some());
    assert!(series[1].marked.len() == 4 && series[1].fit.is_none());
    let (_, costs) = chart(dir, "messages_per_request");
    assert!(costs[1].marked.is_empty() && costs[1].fit.is_some());
    run_successfully(
        dir,
        &["plot", "latest", "-y", "max(delivery_latency)", "--plain", "--title", "A < B"],
    );
    let svg = fs::read_to_string(dir.join("plot.svg")).unwrap();
    assert!(svg.contains(">A &lt; B<") && svg.contains(">Hollow points omit"), "{svg}");
    assert!(!svg.contains("fit:") && !svg.contains("per run in"), "{svg}");
}

#[test]
fn a_statistic_over_seeds_follows_from_the_runs() {
    let directory = temp_dir();
    let dir = directory.path();
    fs::write(dir.join("s.ron"), GOSSIP).unwrap();
    let printed = run_successfully(dir, &["sweep", "s.ron", "-y", "p99(messages)"]);
    assert!(printed.contains(" 112*") && printed.contains("the 100 seeds"), "{printed}");
    run_successfully(dir, &["plot", "latest", "-y", "p99(max(delivery_latency))"]);
    let mut table = csv::Reader::from_path(latest(&dir.join("runs")).join("runs.csv")).unwrap();
    let column = table.headers().unwrap().iter().position(|it| it == "delivery_latency_ns_max");
    let values = table.records().map(|it| it.unwrap()[column.unwrap()].parse::<f64>().unwrap());
    let mut values = Vec::from_iter(values.take(5));
    values.sort_by(f64::total_cmp);
    for (statistic, rank, marks) in [("p99", 4, 4), ("p50", 2, 0), ("min", 0, 0)] {
        let (_, series) = chart(dir, &format!("{statistic}(max(delivery_latency))"));
        assert_eq!((series[0].points[0].y, series[0].marked.len()), (values[rank], marks));
    }
    let (text, code) = run_combined(dir, &["plot", "latest", "--cdf", "-y", "max(steps)"]);
    assert!(code == Some(2) && text.contains("combines the seeds"), "{text}");
}

#[test]
fn five_successes_do_not_prove_a_probability_of_one() {
    let directory = temp_dir();
    let dir = directory.path();
    fs::write(dir.join("s.ron"), GOSSIP).unwrap();
    run_successfully(dir, &["sweep", "s.ron", "--measure", "atomicity"]);
    let point = chart(dir, "atomicity").1[0].points[0];
    assert_eq!([point.y, (100.0 * point.low).round(), point.high], [1.0, 57.0, 1.0]);
    let points = fs::read_to_string(latest(&dir.join("runs")).join("points.csv")).unwrap();
    assert!(points.contains("atomicity,5,1,0.5655"), "{points}");
}

#[test]
fn an_axis_has_the_unit_of_its_theory() {
    let directory = temp_dir();
    let dir = directory.path();
    let theory = r#"seeds: 1, theory: {"bytes": "90*n*n", "max(delivery_latency)": "n*100us"}"#;
    fs::write(dir.join("s.ron"), GOSSIP.replace("seeds: 5", theory)).unwrap();
    run_successfully(dir, &["sweep", "s.ron"]);
    for (metric, unit) in [("bytes", "(B"), ("max(delivery_latency)", "(µs")] {
        let svg = chart(dir, metric).0.svg(viz::Theme::Light);
        assert!(svg.contains(unit), "{svg}");
    }
}

#[test]
fn endless_traffic_is_no_exact_cost_of_a_fixed_period() {
    let directory = temp_dir();
    fs::write(directory.path().join("s.ron"), GOSSIP.replace("Uniform(1ms, 9ms)", "1ms")).unwrap();
    let growth = |stop: &str| {
        let command = format!(
            "sweep s.ron --seeds 1 -s n=4,5,6,7 -y messages -y bytes_per_request \
             --set faults=[Crash(node:3,at:0s)] --set stop=(at:{stop},when:Never)"
        );
        let printed =
            run_successfully(directory.path(), &Vec::from_iter(command.split_whitespace()));
        Vec::from_iter(printed.lines().filter(|it| it.contains("exactly")).map(str::to_owned))
    };
    assert_eq!(growth("5s"), growth("20s"));
}

#[test]
fn every_latency_shows_that_deliveries_are_missing() {
    let directory = temp_dir();
    let dir = directory.path();
    fs::write(dir.join("s.ron"), GOSSIP).unwrap();
    for (variant, is_partial) in [(&[][..], false), (&["--variant", "push"], true)] {
        run_successfully(dir, &[&["run", "s.ron", "-p", "n=64"], variant].concat());
        run_successfully(dir, &["plot", "latest", "--latency", "--plain", "-o", "a.svg"]);
        let image = fs::read_to_string(dir.join("a.svg")).unwrap();
        assert_eq!(image.contains("deliveries are missing"), is_partial);
        run_successfully(dir, &[&["sweep", "s.ron", "-y", "steps"], variant].concat());
        assert_eq!(chart(dir, "steps").1[0].marked.is_empty(), !is_partial);
    }
}

#[test]
fn the_delivery_ratio_of_a_complete_run_rises_to_one() {
    let directory = temp_dir();
    let dir = directory.path();
    fs::write(dir.join("s.ron"), GOSSIP).unwrap();
    run_successfully(dir, &["run", "s.ron"]);
    run_successfully(dir, &["plot", "latest", "--over-time", "delivery_ratio", "-o", "a.svg"]);
    let table = fs::read_to_string(latest(&dir.join("runs")).join("over-time.csv")).unwrap();
    let cells = table.lines().skip(1).map(|it| it.split_once(',').unwrap().1);
    let ratios = Vec::from_iter(cells.map(|it| it.parse::<f64>().unwrap()));
    assert!(ratios.is_sorted() && ratios.last() == Some(&1.0), "{table}");
}

#[test]
fn the_cost_of_an_endless_workload_is_marked_if_its_open_requests_matter() {
    let directory = temp_dir();
    let dir = directory.path();
    fs::write(dir.join("s.ron"), GOSSIP).unwrap();
    let workload = r#"workload=[(every:10ms,until:100s,node:0,do:Multicast("x"))]"#;
    for (latency, is_partial) in [("1ms", false), ("400ms", true)] {
        let command = format!(
            "sweep s.ron --seeds 1 -s n=3,4 --set stop.at=2s --set {workload} \
             --set network.latency={latency}"
        );
        run_successfully(dir, &Vec::from_iter(command.split_whitespace()));
        assert_eq!(chart(dir, "messages_per_request").1[0].marked.is_empty(), !is_partial);
    }
}

#[test]
fn the_wait_for_a_late_joiner_is_no_cost_of_a_request() {
    let directory = temp_dir();
    fs::write(directory.path().join("s.ron"), GOSSIP).unwrap();
    let cost = |at: &str| {
        let command = format!(
            "run s.ron --set protocol=AntiEntropy --set faults=[Join(node:7,at:{at})] \
             --measure messages_per_request"
        );
        let text = run_successfully(directory.path(), &Vec::from_iter(command.split_whitespace()));
        let (_, value) = text.split_once("messages_per_request = ").unwrap();
        value.lines().next().unwrap().parse::<f64>().unwrap()
    };
    assert!(cost("40s") < 2.0 * cost("4s"));
}
