//! Metrics have one grammar and one value, in a simulation and in real time. The commands are
//! covered by `cli/tests/cli/metrics.rs`.

mod completion;
mod final_metrics;
mod latency_bounds;
mod recovery;
mod request_costs;
mod unfinished;
mod windows;

use std::collections::BTreeSet;
use std::sync::LazyLock;

use builtin::builtin_registry;
use engine::sim::InstanceConfig;
use format::{MetricSyntax, Overrides, Scenario, Sources};
use kernel::prelude::*;
use kernel::property::Metric;
use kernel::text::Text;
use multicast::{BestEffort, Deliver, Multicast, MulticastPort};
use proptest::prelude::*;
use registry::Registry;
use registry::metrics::MetricValue;
use run::testing::parse;
use run::{AssertionStatus, Run, evaluate_outcome};

use crate::engine::live::run_parts;
use crate::golden::run_unexplained;

/// Records the number at the start of each payload that it multicasts. A receiver sets a gauge to
/// the length of the payload.
#[derive(Clone, Debug, PartialEq, Eq, Hash, macros::Settings)]
struct Recorder;

impl Protocol for Recorder {
    type Offers = MulticastPort<Text, BestEffort>;
    type Needs = Net<Text>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(Multicast(text)) => {
                let number = text.as_str().split(' ').next().unwrap_or_default();
                fx.sample("offset", number.parse::<f64>().expect("the payload has a number"));
                fx.send(Group::Others, text);
            }
            Event::Indication(Arrival { from, msg }) => {
                fx.gauge("length", msg.as_str().len() as u64);
                fx.indicate(Deliver { origin: from, payload: msg });
            }
        }
    }
}

impl ProtocolSpec for Recorder {
    const INFO: ProtocolInfo = ProtocolInfo {
        messages: MessageComplexity::Approximate("n-1"),
        metrics: &[Metric::samples("offset", "a number"), Metric::gauge("length", "a length")],
        ..ProtocolInfo::new("Recorder", "records samples")
    };
    type Port = MulticastPort<Text, BestEffort>;
    type Links = FairLoss;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        self
    }
}

static REGISTRY: LazyLock<Registry> = LazyLock::new(|| Registry::new().with::<Recorder>());

const STATISTICS: [&str; 7] = ["mean", "min", "max", "p1", "p50", "p90", "p999"];

/// Returns a scenario in which sample `i` is recorded at `10*i + 3` milliseconds.
fn recording(values: &[f64], fields: &str) -> Scenario {
    let entries = values.iter().enumerate().map(|(index, value)| {
        let at = 10 * index + 3;
        format!("(at: {at}ms, node: {}, do: Multicast(\"{value:e} #{index}\"))", index % 3)
    });
    let workload = Vec::from_iter(entries).join(", ");
    parse(
        &REGISTRY,
        &format!("(name: \"m\", nodes: 3, protocol: Recorder, workload: [{workload}], {fields})"),
    )
}

fn measuring(mut scenario: Scenario, metrics: impl Iterator<Item = String>) -> Scenario {
    let parsed = metrics.map(|it| scenario.parse_metric(&it).expect("the metric should be valid"));
    scenario.measure = Vec::from_iter(parsed);
    scenario
}

/// Runs a scenario with a perfect clock, in one real-time engine and in one engine per node.
fn real_time_runs(scenario: &Scenario) -> [Run; 2] {
    let whole = InstanceConfig::all_nodes(scenario.nodes, scenario.seed);
    let split = (0..scenario.nodes).map(|node| InstanceConfig {
        local_nodes: BTreeSet::from([NodeId(node)]),
        number_offset: u64::from(node) << 48,
        ..whole.clone()
    });
    [split.collect(), vec![whole]]
        .map(|parts| evaluate_outcome(scenario, run_parts(scenario, parts), None, None))
}

fn samples() -> impl Strategy<Value = Vec<f64>> {
    let value = prop_oneof![(-2_000..2_000).prop_map(f64::from), -1.0..1.0, -1e9..1e9];
    prop::collection::vec(value, 1..30)
}

/// Generates a window in milliseconds, with its text.
fn window() -> impl Strategy<Value = (String, [usize; 2])> {
    (0..4, 0..30_usize, 1..30_usize).prop_map(|(form, start, length)| {
        let [from, to] = [10 * start, 10 * (start + length)];
        match form {
            0 => (String::new(), [0, usize::MAX]),
            1 => (format!(" after {from}ms"), [from, usize::MAX]),
            2 => (format!(" before {to}ms"), [0, to]),
            _ => (format!(" between {from}ms and {to}ms"), [from, to]),
        }
    })
}

fn naive_statistic(statistic: &str, sorted: &[f64]) -> Option<f64> {
    let permille = match statistic {
        _ if sorted.is_empty() => return None,
        "mean" => return Some(sorted.iter().sum::<f64>() / sorted.len() as f64),
        "min" => 0,
        "max" => 1_000,
        "p999" => 999,
        _ => 10 * statistic[1..].parse::<usize>().expect("the percentile should be a number"),
    };
    Some(sorted[(sorted.len() * permille).div_ceil(1_000).max(1) - 1])
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn samples_have_the_statistics_of_their_window(
        values in samples(),
        (text, [from, to]) in window(),
    ) {
        let metrics = STATISTICS.iter().map(|it| format!("{it}(offset){text}"));
        let unmeasured = recording(&values, "");
        let scenario = measuring(unmeasured.clone(), metrics);
        let run = run_unexplained(&scenario);
        prop_assert_eq!(run.fingerprint, run_unexplained(&unmeasured).fingerprint);
        let inside = values.iter().enumerate().filter(|it| (from..to).contains(&(10 * it.0)));
        let mut sorted = Vec::from_iter(inside.map(|(_, value)| *value));
        sorted.sort_by(f64::total_cmp);
        for (statistic, expr) in STATISTICS.iter().zip(&scenario.measure) {
            let actual = run.measure(&scenario, expr).value.map(MetricValue::to_f64);
            let expected = naive_statistic(statistic, &sorted);
            prop_assert_eq!(actual.is_some(), expected.is_some(), "{}", expr);
            let Some((actual, expected)) = actual.zip(expected) else { continue };
            let highest = expected + expected.abs() / 1e3;
            let is_close = match *statistic {
                "mean" => (actual - expected).abs() < 1e-5,
                "min" | "max" => actual == expected,
                _ => sorted.contains(&actual) && (expected..=highest).contains(&actual),
            };
            prop_assert!(is_close, "{expr}: {actual} instead of {expected}");
        }
    }

    #[test]
    fn real_time_runs_measure_what_the_simulation_does(
        values in samples(),
        (text, _) in window(),
        stop in prop::sample::select(vec!["", "stop: (at: 400ms, when: Never)"]),
    ) {
        let terms = [
            "deliveries", "messages", "received", "requests", "bytes", "delivery_ratio", "offset",
            "p90(offset)", "min(offset)", "length", "min(length)", "mean(length)",
            "max(delivery_latency)", "delivery_latency",
        ];
        let fields = format!("network: (latency: 14ms), {stop}");
        let metrics = terms.iter().map(|it| format!("{it}{text}"));
        let scenario = measuring(recording(&values, &fields), metrics);
        let simulated = run_unexplained(&scenario);
        for run in real_time_runs(&scenario) {
            for expr in &scenario.measure {
                let expected = simulated.measure(&scenario, expr);
                prop_assert_eq!(run.measure(&scenario, expr), expected, "{}", expr);
            }
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    /// Only a missing statistic makes an assertion reject a metric that can be measured.
    #[test]
    fn every_place_accepts_the_same_texts(text in almost_metric()) {
        let accepts = |fields: String| {
            let text = format!(
                "(name: \"m\", params: {{\"t\": 1s}}, nodes: 3, protocol: EagerMulticast, {fields})"
            );
            let mut sources = Sources::new();
            let file = sources.add("a.ron", text);
            let registry = builtin_registry().entries();
            format::read(&sources, file, &Overrides::default(), registry).scenario
        };
        let plain = accepts(String::new()).expect("the scenario should be valid");
        let parsed = plain.parse_metric(&text).ok();
        let value = if text.contains("latency") { "1ms" } else { "1" };
        let measure = format!("sweep: (measure: [{text:?}])");
        prop_assert_eq!(accepts(measure).is_some(), parsed.is_some());
        let theory = format!("sweep: (theory: {{{text:?}: \"{value}\"}})");
        prop_assert_eq!(accepts(theory).is_some(), parsed.is_some());
        let canonical = MetricSyntax::parse(&text).map(|it| it.to_string()).ok();
        let is_explicit = parsed.as_ref().is_some_and(|it| Some(it.to_string()) == canonical);
        let assertion = accepts(format!("expect: [\"{text} <= {value}\"]"));
        let asserted = assertion.as_ref().and_then(|it| it.expect[0].kind.expr());
        prop_assert_eq!(asserted, if is_explicit { parsed.as_ref() } else { None });
        let of_sweep = format!("sweep: (expect: [\"max({text}) <= {value}\"])");
        prop_assert_eq!(accepts(of_sweep).is_some(), is_explicit);
    }
}

/// Generates metrics, half of which have a piece inserted.
fn almost_metric() -> impl Strategy<Value = String> {
    let select = |options: &'static [&'static str]| prop::sample::select(options);
    let name = select(&[
        "messages",
        "messages( Data )",
        "messages(Nothing)",
        "delivery_latency",
        "memory",
        "steps",
        "link_overhead",
        "count(delivered_via_relay)",
    ]);
    let statistic = select(&["", "", "", "max", "mean", "p05", "p999", "avg"]);
    let window = select(&["", "", " after 2000ms", "  before t / (n + 1)", " between t and 2*t"]);
    let noise = select(&["(", ")", " ", "é", " after ", " and ", ",", "1", "->"]);
    (name, statistic, window, noise, 0..80_usize).prop_map(
        |(name, statistic, window, noise, at)| {
            let mut text = match statistic {
                "" => format!("{name}{window}"),
                _ => format!("{statistic} ({name}){window}"),
            };
            // The end is the place where a metric meets the rest of an assertion.
            if at >= 70 {
                text.push_str(noise);
            } else if at <= text.len() {
                text.insert_str(at, noise);
            }
            text
        },
    )
}

#[test]
fn truncated_run_decides_nothing_about_the_sign_of_samples() {
    let expect = ["min(offset) >= 0", "mean(offset) >= 0", "min(offset) <= 2", "max(offset) < 1"];
    let fields = format!("expect: {expect:?}, stop: (at: 15ms)");
    let run = run_unexplained(&recording(&[1.5, 2.0, -9.0], &fields));
    let statuses = Vec::from_iter(run.assertions.iter().map(|it| it.status));
    use AssertionStatus::{Held, Pending, Violated};
    assert_eq!(statuses, [Pending, Pending, Held, Violated]);
}

#[test]
fn mean_of_equal_samples_is_exact() {
    for count in 1..20 {
        let scenario = recording(&vec![0.1; count], r#"expect: ["mean(offset) == 0.1"]"#);
        assert_eq!(run_unexplained(&scenario).assertions[0].status, AssertionStatus::Held);
    }
}

#[test]
fn declared_formula_is_predicted_on_any_topology() {
    let text = r#"(name: "m", nodes: 3, topology: Ring, protocol: Recorder,
        sweep: (vary: {"n": [4, 8]}),
        workload: [(at: 0s, node: 0, do: Multicast("1"))])"#;
    let mut sources = Sources::new();
    let file = sources.add("a.ron", text);
    let plan = sweep::plan(&mut sources, file, &Overrides::default(), &[None], REGISTRY.entries())
        .expect("the sweep should be valid");
    let mut predicted = Vec::new();
    sweep::execute(&sources, &plan, REGISTRY.entries(), &[0, 1], 1, &mut |row| {
        predicted.extend(row.number("theory_messages_per_request"));
        std::ops::ControlFlow::Continue(())
    })
    .expect("the sweep should run");
    assert_eq!(predicted, [3.0, 7.0]);
    assert_eq!(plan.assignments(&plan.runs[1])[1], ["nodes=8"]);
}

#[test]
fn name_of_a_mean_states_what_it_is_per() {
    for metric in builtin_registry().metrics() {
        let is_mean = ["mean ", "average "].iter().any(|it| metric.description.starts_with(it));
        assert!(!is_mean || metric.name.contains("_per_"), "{}", metric.name);
    }
}
