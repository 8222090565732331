//! A file as people save it gives the result of a clean one, or an error that names the cause.

use std::fs;
use std::path::Path;

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use crate::common::{run_combined, temp_dir};
use crate::prerequisites::has_python;

const GRAPH: &str = r#"(name: "s", topology: File("data"), routing: Flooding, protocol: BestEffortMulticast,
    links: Weaker(FairLoss), workload: [(at: 1ms, node: 0, do: Multicast("x"))])"#;
const MATRIX: &str = r#"(name: "s", nodes: 3, protocol: EagerMulticast, workload: [(at: 1ms, node: 0, do: Multicast("x"))],
    network: (regions: (matrix: "data", of: ["Malmö", "New York", "eu"])))"#;
const EDGES: [[&str; 3]; 4] = [
    ["from", "to", "latency_ms"],
    ["Malmö", "New York", "5.5"],
    ["New York", "eu", "20"],
    ["eu", "Malmö", "70"],
];
const LATENCIES: [[&str; 4]; 4] = [
    ["", "Malmö", "New York", "eu"],
    ["Malmö", "0", "92.5", "7"],
    ["New York", "90", "0", "81"],
    ["eu", "8", "80", "0"],
];

/// Encodes a text with random line ends and a random encoding.
fn save(text: &str, rng: &mut ChaCha8Rng) -> Vec<u8> {
    let text = text.replace('\n', ["\n", "\r\n", "\r"][rng.random_range(0..3)]);
    let marked = format!("\u{feff}{text}");
    match rng.random_range(0..4) {
        0 => text.into_bytes(),
        1 => marked.into_bytes(),
        2 => marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        _ => marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    }
}

/// Writes a table as a spreadsheet or a person may.
fn lay_out<const N: usize>(rows: &[[&str; N]], rng: &mut ChaCha8Rng) -> String {
    let delimiter = [",", ";", "\t", "|", ", "][rng.random_range(0..5)];
    let [before, after] = [(); 2].map(|()| delimiter.repeat(rng.random_range(0..3)));
    let empty = if rng.random() { delimiter.repeat(N - 1) } else { String::new() };
    let mut lines = Vec::new();
    if rng.random() {
        lines.push(format!(
            "{}{empty}",
            ["Latencies", "Measured in March 2026"].choose(rng).unwrap_or(&"")
        ));
    }
    for row in rows {
        lines.extend(rng.random_bool(0.3).then(|| empty.clone()));
        let cells = row.map(|cell| {
            let cell = if rng.random() { cell.replace('ö', "o\u{308}") } else { cell.to_owned() };
            if rng.random_bool(0.3) { format!("\"{cell}\"") } else { cell }
        });
        lines.push(format!("{before}{}{after}", cells.join(delimiter)));
    }
    lines.extend(rng.random_bool(0.5).then_some(empty));
    lines.join("\n")
}

fn run(dir: &Path, scenario: &[u8], data: &[u8]) -> (String, Option<i32>) {
    fs::write(dir.join("s.ron"), scenario).expect("writing should succeed");
    fs::write(dir.join("data"), data).expect("writing should succeed");
    run_combined(dir, &["run", "s.ron"])
}

fn tables_give_the_result_of_clean_ones(cases: u64) {
    let directory = temp_dir();
    let dir = directory.path();
    let clean = |rows: Vec<String>| rows.join("\n").into_bytes();
    let graph = run(dir, GRAPH.as_bytes(), &clean(EDGES.map(|it| it.join(",")).into()));
    let matrix = run(dir, MATRIX.as_bytes(), &clean(LATENCIES.map(|it| it.join(",")).into()));
    assert_eq!([graph.1, matrix.1], [Some(0); 2], "{graph:?} {matrix:?}");
    for seed in 0..cases {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let tables = [lay_out(&EDGES, rng), lay_out(&LATENCIES, rng)];
        for (table, (scenario, expected)) in tables.iter().zip([(GRAPH, &graph), (MATRIX, &matrix)])
        {
            assert_eq!(&run(dir, &save(scenario, rng), &save(table, rng)), expected, "{table}");
        }
    }
}

in_both_tiers!(tables_give_the_result_of_clean_ones, 40, 1_000);

#[test]
fn an_ambiguous_file_is_refused_with_its_cause() {
    let directory = temp_dir();
    for (scenario, data, cause) in [
        (GRAPH, &b"node_a,node_b\nOslo,Bergen\nBergen,Bodo"[..], "could be a header"),
        (GRAPH, b"Road map\n0,1\n1,2", "could be a header or a title"),
        (GRAPH, b"Oslo Bergen 463,5\nBergen Bodo 209,1", "decimal comma"),
        (GRAPH, b"a b 1\nb c 2,5\nc d 3", "decimal comma"),
        (GRAPH, b"from;to;km\na;b;1,5", "decimal comma"),
        (GRAPH, b"from,to,km\na,b,1,5", "decimal comma"),
        (GRAPH, b"graph { a -- b [weight=1,5] }", "decimal comma"),
        (GRAPH, b"```csv\nfrom,to\na,b\n```", "line 4: an edge needs two endpoints"),
        (GRAPH, b"a b\nc d\nd e", "could be a header"),
        (GRAPH, b"Backbone\nparis,rome,5ms\nrome,oslo,7ms", "could be a header or a title"),
        (GRAPH, b"Backbone 2024\n0 1\n1 2", "could be a title or a footer"),
        (GRAPH, b"from,to\n0,1\n1,2\nTotal", "could be a title or a footer"),
        (GRAPH, b"from,to\n0,1.0\n1,2.0", "also written without `.0`"),
        (GRAPH, b"\"0,1\"\n\"1,2\"", "an edge needs two endpoints"),
        (GRAPH, b"graph { 0 -- 1 [label=\"2,5ms\"] }", "decimal comma"),
        (GRAPH, b"graph [ edge [ source 0 target 1 delay [ mean 1 ] ] ]", "invalid weight"),
        (GRAPH, b"graph [ edge [ source 0 target 1 delay 9 delay 10 ] ]", "several values"),
        (GRAPH, b"graph [ directed true edge [ source 0 target 1 ] ]", "must be 0 or 1"),
        (GRAPH, b"from,to,km\na,b,inf", "finite"),
        (GRAPH, b"from,to,rtt_ms\na,b,4\nb,a,6", "different weights"),
        (GRAPH, b"from,to\r\nOslo,Troms\xf8", "line 2 is not valid UTF-8; save"),
        (GRAPH, b"a\0 \0b\0", "not valid UTF-8"),
        (MATRIX, b";eu;us\neu;0,4;92,1\nus;92,1;0,4", "decimal comma"),
        ("(name: “s”, nodes: 1, protocol: Raft)", b"", "curly quote"),
        ("(name: \"s\",\u{a0}nodes: 1, protocol: Raft)", b"", "no-break space"),
        (r#"(name: "démo", nodes: 1, protocol: Raft)"#, b"", "`é` is not an ASCII letter"),
    ] {
        let (output, code) = run(directory.path(), scenario.as_bytes(), data);
        assert!(code == Some(2) && output.contains(cause), "{cause}: {output}");
    }
}

#[test]
fn graph_languages_mean_what_they_specify() {
    let directory = temp_dir();
    let result = |data: &str| run(directory.path(), GRAPH.as_bytes(), data.as_bytes());
    let expected = result("from,to,latency_ms\n2,0,5\n0,1,20");
    let fingerprint = |output: &str| {
        let line = output.lines().find(|it| it.contains("fingerprint"));
        line.unwrap_or_else(|| panic!("{output}")).to_owned()
    };
    for data in [
        "start,end,source,target,latency_stddev_ms,latency_max_ms,latency_ms\n7,8,2,0,1,9,5\n7,9,0,1,1,30,20",
        "#,from,to,latency_ms\n1,2,0,5\n#,from,to,latency_ms\n2,0,1,20",
        "from,to,latency_ms\nRack #0,Rack #1,20\n# a comment\nRack #2,Rack #0,5",
        "a b 20ms\nc a 5ms",
        "strict graph { 2 -- 0 [latency_ms=5]; 0 -- 1 [latency_ms=20]; 0 -- 1 [weight=2] }",
        r#"graph [ node [ id 0 label "2" ] # a comment
           node [ id 1 label "0" note "C:\" ] node [ id 2 label "1" ]
           edge [ source 0 target 1 latency_ms 5 ] edge [ source 1 target 2 latency_ms 2.0E1 ] ]"#,
        "graph { edge [latency_ms=20]; subgraph { edge [latency_ms=5] 2 -- 0 } 0 -- 1 # a comment\n}",
        "strict graph { {2 -- 0 [latency_ms=9]} 0:n -- 2 [latency_ms=5]; 0/**/--1 [latency_ms=\"2\" + \"\\\n0\"] }",
        r#"<graphml><key id="l" for="edge" attr.name="latency_ms"><default>20</default></key>
           <graph edgedefault="directed"><node id="0"/><node id="1"/><node id="2"/>
           <edge source="2" target="0" directed="false"><data key="l"><!-- c -->5</data></edge>
           <edge source="1" target="0" directed="false"/></graph></graphml>"#,
    ] {
        let (output, _) = result(data);
        assert_eq!(fingerprint(&output), fingerprint(&expected.0), "{data}: {output}");
    }
}

#[test]
fn a_rate_or_a_spread_is_no_delay() {
    let directory = temp_dir();
    for column in ["Mbit/s", "bandwidth (MB/s)", "jitter_ms", "latency_stddev_ms"] {
        let table = format!("from,to,{column}\n0,1,100");
        let (output, _) = run(directory.path(), GRAPH.as_bytes(), table.as_bytes());
        let (plain, _) = run(directory.path(), GRAPH.as_bytes(), b"0 1");
        let time = |it: &str| it.lines().find(|it| it.contains("virtual time")).unwrap().to_owned();
        assert!(time(&output) == time(&plain) && output.contains("ignored attributes"), "{output}");
    }
}

#[test]
fn a_history_means_what_edn_specifies() {
    let directory = temp_dir();
    for (written, read, code) in [
        ("1", "#_2 1", 0),
        ("1", "#_1 2", 1),
        ("[1 2 3]", "[1 #_ #_ 7 [8] 2 3 #_4]", 0),
        (r#""é\n😀""#, "\"\\u00e9\n\\ud83d\\ude00\"", 0),
        (r#""a\n""#, r#""an""#, 1),
        ("##Inf", "##Inf", 0),
        ("##Inf", "##-Inf", 1),
        (r"\}", r"\}", 0),
    ] {
        let history = format!(
            "{{:process 0 :type :invoke :f :write :value {written}}} {{:process 0 :type :ok :f :write}}
             #_{{:process 1 :type :invoke :f :write :value {read}}}
             {{:process 0 :type :invoke :f :read}} {{:process 0 :type :ok :f :read :value {read}}}"
        );
        fs::write(directory.path().join("h"), save(&history, &mut ChaCha8Rng::seed_from_u64(code)))
            .unwrap();
        let (output, actual) = run_combined(directory.path(), &["check-history", "h"]);
        assert_eq!(actual, i32::try_from(code).ok(), "{history}: {output}");
    }
}

#[test]
fn ron_from_a_program_is_read() {
    let directory = temp_dir();
    let clean =
        r#"(name: "s", seed: 10, nodes: 3, protocol: Raft, network: (loss: 0.25), stop: (at: 1s))"#;
    let typed = r#"(name: Some("s"), seed: 10u64, nodes: Some( 3_u32 ), protocol: Raft,
        network: Some((loss: 0.25f64)), stop: (at: Some(1s)))"#;
    let [clean, typed] = [clean, typed].map(|it| run(directory.path(), it.as_bytes(), b""));
    assert_eq!(clean, typed);
}

#[test]
fn errors_stop_after_a_screenful() {
    let directory = temp_dir();
    let faults = String::from_iter((10..500).map(|node| format!("Crash(node: {node}),\n")));
    let scenario = format!(r#"(name: "s", nodes: 3, protocol: Raft, faults: [{faults}])"#);
    let (output, _) = run(directory.path(), scenario.as_bytes(), b"");
    assert!(output.lines().count() < 80 && output.contains("more problems"), "{output}");
}

#[test]
fn no_value_puts_a_line_or_a_control_character_into_a_report() {
    const NODE: &str = r#"from stormglass import Multicast
class N(Multicast):
    def multicast(self, payload):
        text = "a\x1b[2J\x1b[31m\rb\nFORGED\n FORGED\u2028FORGED"
        self.state = text
        print(text.replace("FORGED", "log"))
        self.send(self.id, "data", text=text)
    def on_data(self, sender, text):
        ACTION
"#;
    let directory = temp_dir();
    let dir = directory.path();
    let is_clean = |text: &str| {
        let is_forged = |line: &str| line.trim_start().starts_with("FORGED");
        !text.lines().any(is_forged) && !text.contains(|c: char| c.is_control() && c != '\n')
    };
    let history = r#"[{"process":0,"type":"invoke","f":"read","key":"k\nFORGED"},
        {"process":0,"type":"ok","f":"read","key":"k\nFORGED","value":"x\nFORGED"}]"#;
    fs::write(dir.join("h.json"), history).unwrap();
    let (output, _) = run_combined(dir, &["check-history", "h.json"]);
    assert!(is_clean(&output), "{output}");
    if !has_python() {
        return;
    }
    let scenario = r#"(name: "e", nodes: 1, protocol: Python("node.py"), expect: ["always no_creation"],
        workload: [(at: 1ms, node: 0, do: Multicast("m"))])"#;
    for action in ["raise ValueError(text)", "assert False, text", "self.deliver(0, text)"] {
        fs::write(dir.join("node.py"), NODE.replace("ACTION", action)).unwrap();
        let (output, code) = run(dir, scenario.as_bytes(), b"");
        let saved = fs::read_to_string(
            run::storage::run_directory::latest(&dir.join("runs")).join("report.txt"),
        );
        // The program's own prints follow on the standard error.
        let report = output.split("a\x1b[2J").next().unwrap();
        assert!(code != Some(0) && is_clean(report) && is_clean(&saved.unwrap()), "{output}");
    }
}

#[test]
fn a_printed_command_quotes_its_paths() {
    let directory = temp_dir();
    let dir = directory.path();
    fs::write(
        dir.join("a b;c.ron"),
        r#"(name: "s", nodes: 2, protocol: Raft, stop: (at: 1s), expect: ["messages == 0"],
        params: {"k": 1}, variants: {"v": (seed: 1)})"#,
    )
    .unwrap();
    for options in [
        &["a b;c.ron"][..],
        &["run", "a b;c.ron", "--all-variants"],
        &["check", "a b;c.ron", "--seeds", "2"],
        &["check", "a b;c.ron", "--seeds", "2", "--shard", "1/2"],
        &["sweep", "a b;c.ron", "-s", "k=1,2", "--seeds", "1"],
        &["sweep", "a b;c.ron", "-s", "k=1,2", "--seeds", "1", "--shard", "1/2"],
        &["explain", "latest"],
    ] {
        let (output, _) = run_combined(dir, &[options, &["--runs-dir", "my runs;x"]].concat());
        for command in output.lines().filter_map(|line| line.split_once("stormglass ")) {
            let command = command.1.split('`').next().unwrap_or_default();
            let words = shlex::split(command).unwrap_or_default();
            let is_split = |word: &String| word.starts_with("runs;x") || word.starts_with("b;c");
            assert!(!words.iter().any(is_split), "{output}");
        }
    }
}
