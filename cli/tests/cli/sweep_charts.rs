//! The charts and tables of sweeps show the right values.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use run::storage::run_directory::latest;
use viz::results::{ChartSpec, Results, charts};
use viz::{Body, Scale, Theme, Unit};

use crate::common::{run_combined, run_successfully, temp_dir};

/// Three protocols with two parameters. The variants also differ in their links and their number of
/// requests.
const COST: &str = r#"Scenario(name: "cost", params: {"n": 8, "loss": 0.0}, nodes: "n", network: (loss: "loss"),
    protocol: BestEffortMulticast, workload: [(at: "1ms", node: 0, do: Multicast("x"))],
    sweep: (vary: {"loss": [0.0, 0.1, 0.2], "n": [12, 3, 6]}, seeds: 3),
    variants: {
        "eager": (protocol: EagerMulticast, workload: [(every: "1ms", count: 2, node: 1, do: Multicast("x"))]),
        "gossip": (protocol: PushGossip(fanout: 2), sweep: (theory: {"messages_per_request": "2*n"})),
    })"#;

fn sweep(dir: &Path, scenario: &str, options: &[&str]) -> String {
    fs::write(dir.join("s.ron"), scenario).expect("writing the file should succeed");
    run_successfully(dir, &[&["sweep", "s.ron"], options].concat())
}

fn read(path: impl AsRef<Path>) -> String {
    fs::read_to_string(path).expect("the file should be readable")
}

/// Returns the cells of the first table row that starts with these cells.
fn table_row<'a>(printed: &'a str, start: &[&str]) -> Vec<&'a str> {
    let mut rows = printed.lines().map(|line| Vec::from_iter(line.split_whitespace()));
    rows.find(|row| row.starts_with(start))
        .unwrap_or_else(|| panic!("no row {start:?} in {printed}"))
}

#[test]
fn every_plotted_value_follows_from_the_csv_file() {
    let directory = temp_dir();
    let dir = directory.path();
    sweep(dir, COST, &["--all-variants", "--plot", "sweep.svg"]);
    let results_dir = latest(&dir.join("runs"));

    // The values of each protocol, loss rate and n, from the raw counts.
    let mut samples: BTreeMap<[String; 3], Vec<f64>> = BTreeMap::new();
    let mut table =
        csv::Reader::from_path(results_dir.join("runs.csv")).expect("runs.csv should be readable");
    for row in table.deserialize() {
        let row: BTreeMap<String, String> = row.expect("the row should be valid");
        let number =
            |column: &str| row[column].parse::<f64>().expect("the cell should be a number");
        let protocol = match row["variant"].as_str() {
            "" => "BestEffortMulticast",
            "eager" => "EagerMulticast",
            _ => "PushGossip",
        };
        let key = [protocol.to_owned(), format!("loss = {}", row["loss"]), row["n"].clone()];
        samples.entry(key).or_default().push(number("sends") / number("requests"));
    }
    assert_eq!(samples.len(), 27);

    let results = [Results::read(&results_dir).expect("the results should be readable")];
    for by in [None, Some("loss")] {
        let panels = charts(&results, &ChartSpec { by, ..ChartSpec::default() })
            .expect("the chart should be valid");
        let mut unplotted = samples.clone();
        for chart in &panels {
            let Body::Series(all) = &chart.body else { panic!("expected series") };
            assert!(chart.y.scale == Scale::Linear || chart.x.scale == Scale::Log);
            for series in all {
                let theory =
                    series.theory.as_ref().expect("every protocol should have a theoretical curve");
                assert_eq!(Vec::from_iter(series.points.iter().map(|it| it.x)), [3.0, 6.0, 12.0]);
                for point in &series.points {
                    let is_shown = |name: &String| {
                        series.name == *name || chart.title.ends_with(&format!("({name})"))
                    };
                    let mut keys = unplotted.keys().cloned();
                    let key = keys.find(|[protocol, loss, n]| {
                        is_shown(protocol) && is_shown(loss) && *n == point.x.to_string()
                    });
                    let key = key.unwrap_or_else(|| panic!("{}: {series:?}", chart.title));
                    let values = unplotted.remove(&key).expect("the key exists");
                    let mean = values.iter().sum::<f64>() / 3.0;
                    let variance =
                        values.iter().map(|it| (it - mean) * (it - mean)).sum::<f64>() / 2.0;
                    // The 97.5% quantile of Student's t-distribution with two degrees of freedom.
                    let high = mean + 4.302_652_73 * (variance / 3.0).sqrt();
                    assert!(
                        (point.y - mean).abs() < 1e-9 && (point.high - high).abs() < 1e-6,
                        "{key:?}: {point:?}"
                    );
                    let n = point.x;
                    let (label, expected) = match key[0].as_str() {
                        "BestEffortMulticast" => ("theory: n−1, matched exactly", n - 1.0),
                        "EagerMulticast" => ("theory: n(n−1), matched exactly", n * (n - 1.0)),
                        _ => ("theory: 2n", 2.0 * n),
                    };
                    assert!(
                        theory.label.starts_with(label) && theory.points.contains(&(n, expected)),
                        "{key:?}: {theory:?}"
                    );
                    assert!(key[0] == "PushGossip" || mean == expected, "{key:?}: {mean}");
                }
            }
        }
        assert_eq!(unplotted, BTreeMap::new());
        let options = by.map_or(vec![], |by| vec!["--by", by]);
        run_successfully(dir, &[&["plot", "latest"], &options[..]].concat());
        assert!(read(dir.join("plot.svg")) == viz::svg_of_panels(&panels, Theme::Light));
        if by.is_none() {
            assert!(read(dir.join("plot.svg")) == read(dir.join("sweep.svg")));
            assert_eq!(
                panels[0].notes[panels[0].notes.len() - 1],
                "Excludes link overhead (0% to 100% on Reliable or FairLoss links)."
            );
        }
    }
}

/// A template has no faults and no concurrent requests, so an exact formula must match it.
#[test]
#[ignore = "slow: generates and sweeps a scenario for every protocol"]
fn theory_matches_the_template_of_every_protocol() {
    let directory = temp_dir();
    let dir = directory.path();
    let mut compared = 0;
    for entry in stormglass::builtin_registry().entries() {
        let name = entry.info.name;
        run_successfully(dir, &["new", "scenario", name, "--protocol", name]);
        let (printed, _) = run_combined(dir, &["sweep", &format!("{name}.ron"), "-s", "n=7"]);
        if printed.contains("messages_per_request  theory") {
            let row = table_row(&printed, &["7"]);
            assert_eq!(row[2], row[3], "{printed}");
            compared += 1;
        }
    }
    assert!(compared >= 8, "{compared}");
}

#[test]
fn table_separates_the_protocol_from_its_links() {
    let directory = temp_dir();
    let options = ["--all-variants", "-s", "n=16", "-p", "loss=0", "--seeds", "1"];
    let printed = sweep(directory.path(), COST, &options);
    assert_eq!(
        table_row(&printed, &["variant"])[4..],
        ["messages_per_request", "theory", "link_overhead", "passed"]
    );
    assert_eq!(table_row(&printed, &["-"])[4..], ["15", "15", "15", "1/1"]);
    assert_eq!(table_row(&printed, &["eager"])[4..], ["240", "240", "240", "1/1"]);
}

/// Returns a scenario with one eager multicast among six nodes.
fn multicast(fields: &str) -> String {
    format!(
        r#"Scenario(name: "s", params: {{"n": 6}}, nodes: "n", protocol: EagerMulticast, sweep: (vary: {{"n": [6]}}),
        workload: [(at: "1ms", node: 0, do: Multicast("x"))], {fields})"#
    )
}

#[test]
fn cost_excludes_the_sends_that_a_crash_prevents() {
    for links in ["Assumed(Reliable)", "Reliable", "Fifo", "Authenticated", "Logged"] {
        // Each of the other five nodes sends five messages.
        for (node, sends) in [(0, 2), (3, 1), (3, 5)] {
            let fields = format!(
                r#"links: {links}, faults: [Crash(node: {node}, when: AfterSends({sends}))], stop: (at: "50ms")"#
            );
            let printed = sweep(temp_dir().path(), &multicast(&fields), &[]);
            assert_eq!(table_row(&printed, &["6"])[2], (25 + sends).to_string(), "{fields}");
        }
    }
}

/// Stubborn links send one frame to the whole group.
#[test]
fn cost_excludes_the_copies_that_a_crash_prevents() {
    let scenario =
        multicast("links: Weaker(Stubborn), faults: [Crash(node: 0, when: AfterSends(2))]");
    let printed = sweep(temp_dir().path(), &scenario, &["--set", "protocol=BestEffortMulticast"]);
    assert_eq!(table_row(&printed, &["6"])[2..5], ["2", "5", "0"]);
}

#[test]
fn one_variant_suffices_for_a_message_kind() {
    let directory = temp_dir();
    let options = ["--all-variants", "--measure", "messages(Echo)"];
    let printed =
        sweep(directory.path(), &multicast(r#"variants: {"b": (protocol: Bracha)}"#), &options);
    assert!(table_row(&printed, &["-"]).ends_with(&["0", "1/1"]), "{printed}");
    assert!(table_row(&printed, &["b"]).ends_with(&["30", "1/1"]), "{printed}");
    run_successfully(directory.path(), &[&["run", "s.ron"][..], &options].concat());
}

#[test]
fn message_kinds_and_any_percentile_can_be_measured() {
    let directory = temp_dir();
    let options = ["--measure", "messages(Ack)", "-y", "p95(delivery_latency)", "--plot", "p.svg"];
    let scenario = multicast(r#"links: Reliable, network: (latency: Fixed("2ms"))"#);
    let printed = sweep(directory.path(), &scenario, &options);
    assert!(table_row(&printed, &["6"]).ends_with(&["30", "2ms", "1/1"]), "{printed}");
    run_successfully(directory.path(), &["plot", "latest", "-y", "messages(Ack)", "-o", "a.svg"]);
    for (command, option, value, error) in [
        ("sweep", "--measure", "messages(Akc)", "not a message kind"),
        ("run", "--measure", "messages(Akc)", "not a message kind"),
        ("sweep", "-s", "network.loss=0..=0.3", "Lin(0, 0.3, 5)"),
    ] {
        let (printed, code) = run_combined(directory.path(), &[command, "s.ron", option, value]);
        assert!(code == Some(2) && printed.contains(error), "{printed}");
    }
}

#[test]
fn table_states_which_limit_ended_the_runs() {
    let directory = temp_dir();
    assert!(!sweep(directory.path(), &multicast(""), &[]).contains("note:"));
    for (limit, note) in [
        (r#"stop.at="1001us""#, "1 of 1 run, `messages_per_request` omits the work"),
        ("stop.events=20", "1 of 1 run, `stop.events` was reached"),
        ("stop.events=20", " 10* "),
    ] {
        let (printed, _) = run_combined(directory.path(), &["sweep", "s.ron", "--set", limit]);
        assert!(printed.contains(note), "{printed}");
    }
}

/// The name of a service can contain the word for any unit.
#[test]
fn units_do_not_depend_on_names() {
    for service in ["jobs_nsq", "jobs_ns", "a_bytes_ratio"] {
        let directory = temp_dir();
        let scenario = format!(
            r#"Scenario(name: "s", params: {{"r": 10}}, network: (latency: Fixed("1ms")),
            services: {{"{service}": (on: {{"put": [Io("1ms")]}})}},
            workload: [(every: "1s / r", count: 5, do: Call("{service}.put"))],
            sweep: (vary: {{"r": [10, 20]}}, measure: ["success_ratio({service})", "calls({service})", "call_latency({service})"]))"#
        );
        let printed = sweep(directory.path(), &scenario, &[]);
        assert!(table_row(&printed, &["20"]).ends_with(&["1", "5", "3ms", "1/1"]), "{printed}");
        let results = [Results::read(&latest(&directory.path().join("runs")))
            .expect("the results should be readable")];
        for (metric, unit) in [
            ("success_ratio", Unit::Fraction),
            ("calls", Unit::None),
            ("call_latency", Unit::Nanoseconds),
        ] {
            let y = format!("{metric}({service})");
            let panels = charts(&results, &ChartSpec { y: Some(&y), ..ChartSpec::default() })
                .expect("the metric was measured");
            assert_eq!(panels[0].y.unit, unit, "{y}");
            assert!(panels[0].y.label.contains(service), "{}", panels[0].y.label);
        }
    }
}

/// The larger runs exceed the share of one job, and the largest ones exceed the whole budget.
#[test]
fn jobs_share_the_memory_limit_without_changing_a_row() {
    let scenario = r#"(name: "a", nodes: 4, protocol: EagerMulticast, links: Assumed(Reliable), network: (latency: Uniform(1ms, 5ms)),
        workload: (at: 1ms, node: 0, do: Multicast("x")), stop: (memory: 1MiB), sweep: (vary: {"nodes": [4, 32, 64, 96, 256]}, seeds: 3))"#;
    // Here, only the second execution that counts the steps exceeds a share.
    let steps = r#"(name: "a", nodes: 16, network: (latency: Uniform(1us, 5us)), links: Assumed(Authenticated), protocol: Bracha,
        workload: (every: 20us, count: 40, size: 1KiB, node: 0, do: Multicast("a")), stop: (memory: 4MiB),
        expect: "steps <= 2", sweep: (seeds: 4))"#;
    for (scenario, cut_short) in [(scenario, 3), (steps, 0)] {
        let one = sweep_rows(scenario, "1");
        assert_eq!(one, sweep_rows(scenario, "8"));
        assert_eq!(one.matches("Memory").count(), cut_short);
    }
}

/// Each run needs a large part of the budget: for its links, its messages in flight, its payloads
/// or its overlay.
#[cfg(target_os = "linux")]
#[test]
#[expect(clippy::disallowed_methods, reason = "the test polls a real process")]
#[ignore = "slow: ten sweeps of large runs"]
fn more_jobs_do_not_multiply_the_resident_memory() {
    use std::process::Stdio;

    const BUDGET_KIB: u64 = 8 << 10;
    // A huge page for each thread would exceed this small budget. Child processes inherit the
    // setting.
    rustix::thread::disable_transparent_huge_pages(true).expect("Linux should allow the setting");
    let peak_kib = |fields: &str, requests: &str, jobs: &str| {
        let dir = temp_dir();
        let scenario = format!(
            r#"(name: "a", {fields}, network: (latency: Uniform(1ms, 5ms)), workload: ({requests}, node: 0, do: Multicast("x")),
                stop: (memory: {BUDGET_KIB}KiB), sweep: (seeds: {jobs}))"#
        );
        fs::write(dir.path().join("a.ron"), scenario).expect("writing the file should succeed");
        let mut command = crate::common::stormglass();
        command.current_dir(&dir).args(["sweep", "a.ron", "-j", jobs]);
        let mut child =
            command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("it should start");
        let status = format!("/proc/{}/status", child.id());
        let mut peak = 0;
        while child.try_wait().expect("the process should exist").is_none() {
            let status = fs::read_to_string(&status).unwrap_or_default();
            let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
            peak =
                line.and_then(|it| it.trim_end_matches("kB").trim().parse().ok()).unwrap_or(peak);
            std::thread::sleep(std::time::Duration::from_millis(2));
        }
        assert!(child.wait().is_ok_and(|it| it.success()) && peak > 0, "{fields}");
        peak
    };
    for (fields, requests) in [
        ("nodes: 120, protocol: EagerMulticast", "at: 1ms"),
        ("nodes: 330, protocol: EagerMulticast, links: Assumed(Reliable)", "at: 1ms"),
        (
            r#"nodes: 3, protocol: EagerMulticast, links: Assumed(Reliable), expect: "always no_creation""#,
            "every: 9ms, count: 80, size: 50KiB",
        ),
        (
            r#"nodes: 3, protocol: EagerMulticast, links: Assumed(Reliable), expect: "always no_creation""#,
            "every: Uniform(8ms, 10ms), until: 720ms, size: 50KiB",
        ),
        (
            "nodes: 1400, topology: ErdosRenyi(p: 0.1), protocol: PushGossip(fanout: 1), links: \
             Assumed(Reliable)",
            "at: 1ms",
        ),
    ] {
        let one: u64 = peak_kib(fields, requests, "1");
        let many: u64 = peak_kib(fields, requests, "16");
        assert!(many < one + 3 * BUDGET_KIB, "{fields}: {one} KiB with 1 job, {many} KiB with 16");
    }
}

fn sweep_rows(scenario: &str, jobs: &str) -> String {
    let dir = temp_dir();
    fs::write(dir.path().join("a.ron"), scenario).expect("writing the file should succeed");
    run_combined(dir.path(), &["sweep", "a.ron", "-j", jobs]);
    read(latest(&dir.path().join("runs")).join("runs.csv"))
}

/// The mean of the other runs would be too high.
#[test]
fn one_run_that_sends_less_than_its_background_traffic_makes_the_cost_a_rate() {
    let scenario = r#"(name: "a", nodes: 7, network: (latency: Uniform(1ms, 5ms), loss: 20%), protocol: Raft,
        workload: (at: 1s, node: 0, do: Append("a")), stop: (at: 10s, when: Never), sweep: (seeds: 8))"#;
    let dir = temp_dir();
    fs::write(dir.path().join("a.ron"), scenario).expect("writing the file should succeed");
    let printed = run_successfully(dir.path(), &["sweep", "a.ron"]);
    assert!(printed.contains(" runs  messages_per_second "), "{printed}");
    let sweep = latest(&dir.path().join("runs"));
    let results = Results::read(&sweep).expect("the results should be readable");
    assert!(results.has_nonzero("messages_per_request"));
    let panels = charts(&[results], &ChartSpec::default()).expect("the sweep should have a chart");
    assert_eq!(Vec::from_iter(panels.iter().map(|it| &it.y.label)), ["messages per second"]);
}

#[test]
fn inspection_commands_run_a_scenario_first() {
    let dir = temp_dir();
    let scenario = r#"(name: "a", nodes: 3, protocol: LazyMulticast, workload: (at: 1ms, node: 0, do: Multicast("x")), stop: (at: 3s), trace: Off)"#;
    fs::write(dir.path().join("a.ron"), scenario).unwrap();
    let run = |command| run_combined(dir.path(), &[command, "a.ron"]).0;
    assert!(run("trace").contains("output"));
    assert!(run("view").contains("view.html"));
    run("plot");
    let chart = read(dir.path().join("plot.svg"));
    assert!(
        chart.contains("messages per request vs. number of nodes")
            && chart.contains("Excludes background traffic")
    );
}

#[test]
fn a_wide_table_fits_in_100_columns_and_rounds_to_its_intervals() {
    let dir = temp_dir();
    let scenario = r#"(name: "s", nodes: 4, network: (loss: 0.05), protocol: BestEffortMulticast,
        workload: [(at: "1ms", node: 0, do: Multicast("x"))], stop: (at: "2s"),
        variants: {"lazy": (protocol: LazyMulticast), "anti-entropy": (protocol: AntiEntropy)})"#;
    let output = sweep(dir.path(), scenario, &["--all-variants", "-s", "nodes=4,6", "--seeds=3"]);
    let table = Vec::from_iter(output.lines().skip_while(|it| !it.starts_with(" variant")));
    assert!(table.len() > 6 && table.iter().all(|it| it.chars().count() <= 100), "{output}");
    let places = |number: &str| number.split_once('.').map_or(0, |(_, digits)| digits.len());
    let estimates = Vec::from_iter(table.iter().filter_map(|it| it.split_once("  [")));
    assert!(!estimates.is_empty(), "{output}");
    for (mean, interval) in estimates {
        let mean = mean.split_whitespace().next_back().unwrap();
        let mut ends = interval.split([',', ']']).take(2);
        assert!(ends.all(|it| places(it) == places(mean)), "{output}");
    }
}
