//! Values, tables and histories mean what their authors meant, or are refused with the cause.

use std::fs;

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tempfile::TempDir;

use crate::common::{run_combined, temp_dir};
use crate::prerequisites::has_python;

const MULTICAST: &str = r#"protocol: BestEffortMulticast, links: Assumed(Reliable),
    workload: [(at: 0ms, node: 0, do: Multicast("m"))]"#;

struct Project(TempDir);

impl Project {
    fn new(fields: &str) -> Project {
        let project = Project(temp_dir());
        project.write("s.ron", &format!(r#"(name: "s", {fields})"#));
        project
    }

    fn write(&self, name: &str, text: &str) -> &Project {
        fs::write(self.0.path().join(name), text).expect("the directory should be writable");
        self
    }

    /// Runs a command whose arguments have no spaces, and returns its output without line breaks.
    #[track_caller]
    fn expect(&self, command: &str, code: i32, expected: &str) -> String {
        let (text, actual) = run_combined(self.0.path(), &Vec::from_iter(command.split(' ')));
        let words = Vec::from_iter(text.split_whitespace()).join(" ");
        assert!(actual == Some(code) && words.contains(expected), "{command}: {actual:?}\n{text}");
        words
    }
}

#[test]
fn seeds_that_could_be_one_number_are_refused() {
    let project =
        Project::new(&format!(r#"nodes: 2, {MULTICAST}, expect: ["always no_creation"]"#));
    let rng = &mut ChaCha8Rng::seed_from_u64(1);
    for _ in 0..6 {
        let thousands = rng.random_range(1..100);
        let rest = *[0, rng.random_range(100..1_000)].choose(rng).unwrap();
        let advice = format!("`{thousands}{rest:03}` for one number, or `[{thousands}, {rest}]`");
        for command in ["check", "sweep"] {
            project.expect(&format!("{command} s.ron --seeds {thousands},{rest:03}"), 2, &advice);
        }
        let list = format!("check s.ron --chaos none --seeds [{thousands},{rest}]");
        project.expect(&list, 0, "2 runs");
    }
    project.expect("check s.ron --seeds 1,2,05", 2, "`1205`");
    project.expect("check s.ron --seeds 1..=10,000", 2, "`1..=10000`");
    project.expect("check s.ron --chaos none --seeds 1,5,100", 0, "3 runs");
    project.expect("sweep s.ron -s nodes=10,100", 0, "");
    project.expect("sweep s.ron -s nodes=2,000", 2, "`2000` for one number");
}

#[test]
fn a_heading_means_the_same_in_every_table() {
    let rng = &mut ChaCha8Rng::seed_from_u64(2);
    let quantities =
        [("latency", 1), ("rtt", 2), ("Round trip", 2), ("delay one-way", 1), ("Ping", 2)];
    let units = [
        ("_us", 1),
        (" (µs)", 1),
        (" [ms]", 1_000),
        ("Ms", 1_000),
        (" in microseconds", 1),
        ("_s", 1_000_000),
        ("", 1_000),
    ];
    for (quantity, delays) in quantities {
        for (unit, micros) in units.sample(rng, 4).chain([&units[6]]) {
            let value = rng.random_range(1..20) * 2;
            let expect = format!(
                r#"{MULTICAST}, expect: ["max(delivery_latency) == {}us"]"#,
                value * micros / delays
            );
            let per_weight = if unit.is_empty() { ", 1ms" } else { "" };
            let graph = Project::new(&format!(
                r#"network: (latency: 0ms), topology: File("t.csv"{per_weight}), {expect}"#
            ));
            graph.write("t.csv", &format!("from,to,{quantity}{unit}\n0,1,{value}\n"));
            let matrix = Project::new(&format!(
                r#"nodes: 2, network: (latency: 0ms, regions: (matrix: "t.csv")), {expect}"#
            ));
            matrix.write("t.csv", &format!("{quantity}{unit},a,b\na,0,{value}\nb,{value},0\n"));
            for project in [graph, matrix] {
                project.expect("run s.ron", 0, "PASS");
                project.expect(
                    "validate s.ron",
                    0,
                    if delays == 2 { "are halved" } else { "one-way delays" },
                );
            }
        }
    }
}

#[test]
fn an_ambiguous_table_is_refused() {
    let graph = Project::new(&format!(r#"topology: File("t.csv"), {MULTICAST}"#));
    for (table, cause) in [
        ("from,to,latency_ms\n0,1,\n1,2,50\n", "line 2: the delay of this edge is missing"),
        (
            "from,to,latency_ms\nParis,Tokyo,1\ntokyo,Lima,2\n",
            "`Tokyo` and `tokyo` differ only in case",
        ),
        ("from,to,latency_ms (us)\n0,1,5\n", "two units"),
        ("from,to,latency_US\n0,1,5\n", "could name a country"),
        ("from,to,rtt one way ms\n0,1,5\n", "both one-way and round-trip"),
    ] {
        graph.write("t.csv", table).expect("validate s.ron", 2, cause);
    }
    let matrix = Project::new(&format!(
        r#"nodes: 2, network: (regions: (matrix: "t.csv", unit: 1ms)), {MULTICAST}"#
    ));
    matrix.write("t.csv", "latency_us,a,b\na,0,1\nb,1,0\n").expect(
        "validate s.ron",
        2,
        "contradicts `unit`",
    );
    for heading in ["Regions in the US", "Region(s)", "Latency sampled every 10 s", "RTT/2 (ms)"] {
        matrix.write("t.csv", &format!("{heading},a,b\na,0,8\nb,8,0\n"));
        matrix.expect("validate s.ron", 0, "delays up to 8ms");
    }
}

#[test]
fn a_quoted_attribute_is_only_text() {
    let project = Project::new(&format!(r#"topology: File("t.edges"), {MULTICAST}"#));
    let rng = &mut ChaCha8Rng::seed_from_u64(3);
    let parts = [" # ", "\"", "\\'", ", ", "latency: 9", "{", "}", "x"];
    for _ in 0..20 {
        let note = String::from_iter((0..4).map(|_| *parts.choose(rng).unwrap()));
        let edges = format!(
            "0 1 {{'note': '{note}', 'latency_ms': 5}} # the edge's\n1 2 {{'latency_ms': 7, 'note': '{note}'}}\n"
        );
        project.write("t.edges", &edges).expect("validate s.ron", 0, "delays from 5ms to 7ms");
    }
}

#[test]
fn a_spelling_with_one_meaning_is_accepted() {
    let scenario = |time: &str, size: &str, rate: &str| {
        Project::new(&format!(
            r#"nodes: 2, protocol: BestEffortMulticast, network: (bandwidth: {rate}),
            workload: [(at: {time}, node: 0, size: {size}, do: Multicast("m"))]"#
        ))
    };
    let fingerprint = |project: Project| {
        let report = project.expect("run s.ron", 0, "fingerprint");
        report.split("fingerprint ").nth(1).unwrap()[..19].to_owned()
    };
    for [usual, other] in [
        [["90s", "1000B", "10Mbit/s"], ["1min30s", "1KB", "10Mbps"]],
        [["500ms", "1536B", "1500kbit/s"], [".5s", "1.5KiB", "1.5Mb/s"]],
        [["62500ms", "2500B", "8kbit/s"], [r#""1 minute 2.5 sec""#, r#""2 * 1.25kB""#, "1KB/s"]],
    ] {
        let [usual, other] =
            [usual, other].map(|[time, size, rate]| fingerprint(scenario(time, size, rate)));
        assert_eq!(usual, other);
    }
    for [time, size, rate] in [
        ["1m", "1B", "1Mbps"],
        ["30s1min", "1B", "1Mbps"],
        ["1s", "0.3KiB", "1Mbps"],
        ["1s", "1B", "1mbps"],
    ] {
        scenario(time, size, rate).expect("validate s.ron", 2, "1 error");
    }
}

#[test]
fn text_stays_text() {
    if !has_python() {
        return;
    }
    let project = Project::new(
        r#"nodes: 1, protocol: Python("node.py"), workload: [(at: 1ms, node: 0, do: Multicast("m"))]"#,
    );
    project.write(
        "node.py",
        "from stormglass import Multicast\nclass N(Multicast):\n    note = 'x'\n    def multicast(self, payload):\n        \
         assert isinstance(self.note, str)\n        print(self.note)\n",
    );
    for note in ["=1+1", "+SUM(1)", "-2+3", "@cell"] {
        project.expect(&format!(r#"run s.ron --set protocol.note="{note}""#), 0, "");
        project.expect("export --to csv -o -", 0, &format!(",log,'{note},"));
    }
    project.expect(r#"sweep s.ron -s protocol.note=["007","true","1.10","ann","=a"]"#, 0, "007");
    let table = fs::read_to_string(project.0.path().join("runs/latest/runs.csv")).unwrap();
    assert!([",007,", ",1.10,", ",'=a,"].iter().all(|cell| table.contains(cell)), "{table}");
}

/// Returns the events of operations that follow each other. Each has a function, a value and a type.
fn history(operations: &[(&str, &str, &str)]) -> String {
    let events = operations.iter().map(|(function, value, outcome)| {
        let argument = if *function == "read" && !value.starts_with('[') { "nil" } else { value };
        format!(
            "{{:process 0 :type :invoke :f :{function} :value {argument}}}\n\
             {{:process 0 :type :{outcome} :f :{function} :value {value}}}\n"
        )
    });
    events.collect()
}

#[test]
fn two_values_of_a_history_are_equal_as_in_clojure() {
    let equal_spellings: [&[&str]; 7] = [
        &["#:a{:x 1}", "{:a/x 1}", "#:b {:a/x 1}"],
        &["#:b{:x 1}"],
        &["{:x 1}", "#:a{:_/x 1}", "#ordered/map{:x 1}"],
        &["#:a{\"y\" 1}", "{\"y\" 1}"],
        &["#my.Left{:x 1}"],
        &[r#"#"\d+\"""#],
        &[r#"#"\w+""#],
    ];
    let project = Project::new("");
    for written in equal_spellings {
        for read in equal_spellings {
            let operations = [("write", written[0], "ok"), ("read", read[read.len() - 1], "ok")];
            project.write("h.edn", &history(&operations));
            project.expect("check-history h.edn", i32::from(written != read), "");
        }
    }
}

#[test]
fn a_history_has_the_forms_and_the_failures_of_jepsen() {
    let project = Project::new("");
    for (last, code) in [("[1 3]", 0), ("[1 2]", 1)] {
        let operations = [("write", "[1 2]", "ok"), ("cas", "[1 2 3]", "ok"), ("read", last, "ok")];
        project.write("h.edn", &history(&operations)).expect("check-history h.edn", code, "");
    }
    let operations =
        [("write", "1", "ok"), ("write", "2", "fail"), ("write", "3", "fail"), ("read", "2", "ok")];
    project.write("h.edn", &history(&operations));
    let report = project.expect("check-history h.edn", 1, "write 2 → failed");
    assert!(!report.contains("write 3"), "{report}");
}
