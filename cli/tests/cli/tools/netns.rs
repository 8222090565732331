//! Tests links over a path with real loss, duplication and delay, between nodes in different
//! network namespaces.
//!
//! Requires root or unprivileged user namespaces, plus `ip`, `nft`, `python3` and `/dev/net/tun`.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};

use serde_json::Value;

use crate::common::{PROGRAM, output_of, stormglass, temp_dir};
use crate::path::pair::{
    LINKS, MANY_MESSAGES, assert_exactly_once, first_run, link_args, number_at, scenario_path,
};

/// A path between two namespaces.
#[derive(Clone, Copy, Debug)]
struct FaultyPath {
    /// `veth` or `tun`.
    kind: &'static str,
    /// Loss rate in percent.
    loss: u64,
    duplication: u64,
}

/// The collected results of a run over a path.
struct PathResult {
    run: Value,
    code: Option<i32>,
    /// The statistics that the path reported.
    path_stats: String,
}

/// Runs a command in new namespaces. The command is their init process, so all other processes exit
/// with it.
fn run_in_namespaces(command: &[&std::ffi::OsStr]) -> Output {
    let is_root = rustix::process::geteuid().is_root();
    let flags = if is_root { "-nmpf" } else { "-Urnmpf" };
    let mut unshare = Command::new("unshare");
    unshare.args([flags, "--kill-child", "--mount-proc", "--"]);
    output_of(unshare.args(command))
}

/// Generates `keys/peers.ron`.
fn generate_peers(directory: &Path, has_keys: bool) {
    let keys = directory.join("keys");
    let keygen = stormglass()
        .args(["udp", "keygen", "-n", "2"])
        .arg(&keys)
        .output()
        .expect("the command should start");
    assert!(keygen.status.success(), "{keygen:?}");
    let file = keys.join("peers.ron");
    let text = fs::read_to_string(&file).expect("keygen should have written the peer list");
    let keyless = r#"(cluster: "path", peers: [(id: 0, address: "127.0.0.1:41000"), (id: 1, address: "127.0.0.1:41001")])"#;
    let text = if has_keys { &text } else { keyless }
        .replace("127.0.0.1:41000", "10.98.0.1:9000")
        .replace("127.0.0.1:41001", "10.98.0.2:9000");
    fs::write(&file, text).expect("writing the file should succeed");
}

/// Exchanges 10,000 messages in each direction over this path.
fn run_over_path(faulty_path: FaultyPath, arguments: &[String]) -> PathResult {
    let directory = temp_dir();
    let root = directory.path();
    // With keys, the transport drops duplicates before they reach the link.
    let has_keys = arguments.iter().any(|it| it.contains("Authenticated"));
    let peers = root.join("keys/peers.ron");
    generate_peers(root, has_keys);
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cli/tools/path.sh");
    let numbers =
        [faulty_path.loss, faulty_path.duplication, MANY_MESSAGES].map(|number| number.to_string());
    let scenario = scenario_path();
    let key = root.join("keys/node-{i}.key");
    let mut command = vec![script.as_os_str(), faulty_path.kind.as_ref()];
    command.extend([numbers[0].as_ref(), numbers[1].as_ref()] as [&std::ffi::OsStr; 2]);
    command.extend([PROGRAM.as_ref(), root.as_os_str()]);
    command.extend([numbers[2].as_ref(), scenario.as_os_str()]);
    command.extend(["--peers".as_ref(), peers.as_os_str()]);
    if has_keys {
        command.extend(["--key".as_ref(), key.as_os_str()]);
    }
    // Only the path adds delay. Nodes in separate processes cannot detect quiescence, so the test
    // stops them.
    for set in ["network.latency=Fixed(\"0s\")", "stop.when=Never"] {
        command.extend(["--set".as_ref(), set.as_ref()] as [&std::ffi::OsStr; 2]);
    }
    command.extend(arguments.iter().map(std::ffi::OsStr::new));
    let context = format!("{faulty_path:?} {arguments:?}, {MANY_MESSAGES} messages each way");
    let output = run_in_namespaces(&command);
    let stdout = String::from_utf8_lossy(&output.stdout);
    let read = |name: &str| fs::read_to_string(root.join(name)).unwrap_or_default();
    assert!(
        output.status.success(),
        "{context}: {stdout}\n{}\n{}\n{}",
        String::from_utf8_lossy(&output.stderr),
        read("said-0"),
        read("said-1")
    );
    let collected = stormglass()
        .args(["udp", "collect", "--json"])
        .arg("--runs-dir")
        .arg(root.join("runs"))
        .args([root.join("n0"), root.join("n1")])
        .output()
        .expect("the command should start");
    PathResult {
        run: first_run(&collected),
        code: collected.status.code(),
        path_stats: read("path"),
    }
}

/// Returns the sum of the numbers that follow `word` in the path's statistics.
fn sum_after(path: &str, word: &str) -> u64 {
    let lines = path.lines().filter(|line| line.contains(word));
    let numbers = lines.map(|line| {
        let tail = line.split(word).nth(1).unwrap_or_default();
        let digits: String = tail.chars().take_while(char::is_ascii_digit).collect();
        digits.parse::<u64>().unwrap_or_default()
    });
    numbers.sum()
}

/// Asserts that every message was delivered exactly once and that the path injected its faults.
fn assert_exactly_once_over(faulty_path: FaultyPath, link_spec: (&str, Option<&str>)) {
    let result = run_over_path(faulty_path, &link_args(link_spec, MANY_MESSAGES));
    let context = format!("{} over {faulty_path:?}: {}", link_spec.0, result.path_stats);
    assert_exactly_once(&result.run, MANY_MESSAGES, &context);
    assert_eq!(result.code, Some(0), "{context}");
    let (lost, duplicated) = match faulty_path.kind {
        "tun" => {
            (sum_after(&result.path_stats, "lost="), sum_after(&result.path_stats, "doubled="))
        }
        _ => {
            let count_packets = |end: &str| -> u64 {
                let lines = result.path_stats.lines().filter(|line| line.contains(end));
                lines.map(|line| sum_after(line, "counter packets ")).sum()
            };
            (count_packets(" drop"), count_packets(" dup to"))
        }
    };
    assert_eq!(
        (lost > 0, duplicated > 0),
        (faulty_path.loss > 0, faulty_path.duplication > 0),
        "{context}"
    );
}

const VETH: FaultyPath = FaultyPath { kind: "veth", loss: 30, duplication: 10 };

/// Negative control: the raw network fails the same test.
#[test]
#[ignore = "needs network namespaces and nftables"]
fn raw_network_loses_and_duplicates_messages() {
    let arguments = ["links=Weaker(FairLoss)", "stop.at=4s"];
    let mut arguments: Vec<String> =
        arguments.iter().flat_map(|word| ["--set".to_owned(), (*word).to_owned()]).collect();
    // Use the link that needs no key.
    arguments.extend(link_args(LINKS[0], MANY_MESSAGES));
    let result = run_over_path(VETH, &arguments);
    let properties = result.run["properties"].as_array().expect("`properties` should be an array");
    let no_duplication = properties.iter().find(|property| property["name"] == "no_duplication");
    assert_eq!(
        no_duplication.map(|property| &property["verdict"]),
        Some(&"violated".into()),
        "{}",
        result.path_stats
    );
    assert!(number_at(&result.run, "/metrics/deliveries") < 2 * MANY_MESSAGES);
}

/// Tests every loss and duplication rate, rotating through the links. Takes minutes.
#[test]
#[ignore = "needs network namespaces and nftables"]
fn links_deliver_exactly_once_at_all_fault_rates() {
    let mut links = LINKS.into_iter().cycle();
    for kind in ["veth", "tun"] {
        for loss in [0, 10, 30, 50] {
            for duplication in [0, 10] {
                let link = links.next().expect("a cycle should never end");
                assert_exactly_once_over(FaultyPath { kind, loss, duplication }, link);
            }
        }
    }
}

/// A packet in the output of `tcpdump`.
#[derive(Debug)]
struct Packet {
    seconds: f64,
    /// The router's interface and the direction, such as `port2 Out`.
    link: String,
    text: String,
}

fn parse_capture(capture: &str) -> Vec<Packet> {
    let mut packets: Vec<Packet> = Vec::new();
    for line in capture.lines() {
        let words: Vec<&str> = line.split_whitespace().collect();
        if let [time, port, direction, "IP", ..] = words[..]
            && let Ok(seconds) = time.parse()
        {
            packets.push(Packet {
                seconds,
                link: format!("{port} {direction}"),
                text: String::new(),
            });
        } else if let Some(packet) = packets.last_mut() {
            packet.text.push_str(line);
        }
    }
    packets
}

/// Hosts with different clocks start 1.5 s apart. The router's packet capture is the reference for
/// times and counts.
#[test]
#[ignore = "needs network and time namespaces, nftables, tcpdump and libfaketime"]
fn collected_times_and_counts_match_a_packet_capture() {
    let directory = temp_dir();
    let root = directory.path();
    let scenario = r#"Scenario(
        name: "three", nodes: 3, protocol: BestEffortMulticast, network: (latency: "0s"), stop: (at: "1h", when: Never),
        workload: [(at: "1ms", node: 0, do: Multicast("before")), (at: "6s", node: 0, do: Multicast("during"))],
        expect: [
            "eventually validity within 1900ms", "eventually validity within 60s", "always no_duplication",
            "max(delivery_latency) < 60s",
        ],
    )"#;
    let peers = r#"(cluster: "three", peers: [
        (id: 0, address: "10.99.0.2:9000"), (id: 1, address: "10.99.1.2:9000"), (id: 2, address: "10.99.2.2:9000"),
    ])"#;
    for (name, text) in [("scenario.ron", scenario), ("peers.ron", peers)] {
        fs::write(root.join(name), text).expect("writing the file should succeed");
    }
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cli/tools/three_hosts.sh");
    let env = "env".as_ref();
    let chdir = "-C".as_ref();
    let output = run_in_namespaces(&[env, chdir, root.as_ref(), script.as_ref(), PROGRAM.as_ref()]);
    let read = |name: &str| {
        String::from_utf8_lossy(&fs::read(root.join(name)).unwrap_or_default()).into_owned()
    };
    assert!(output.status.success(), "{output:?}\n{}", read("node2.log"));

    let packets = parse_capture(&read("capture.txt"));
    let count = |link: String| packets.iter().filter(|it| it.link == link).count() as u64;
    for node in 0..3 {
        let metrics = read(&format!("out/n{node}.metrics.jsonl"));
        let last = metrics.lines().last().expect("the node should write metrics");
        let metrics: Value = serde_json::from_str(last).expect("metrics should be JSON");
        assert_eq!(
            number_at(&metrics, "/counts/sockets/sent"),
            count(format!("port{node} In")),
            "{metrics}"
        );
        // The router also forwards packets before the node starts.
        assert!(
            number_at(&metrics, "/counts/sockets/received") <= count(format!("port{node} Out"))
        );
    }

    let mut collect = stormglass();
    let run =
        first_run(&output_of(collect.args(["udp", "collect", "out", "--json"]).current_dir(root)));
    let first_time = |link: &str, text: &str| {
        let packet = packets.iter().find(|it| it.link == link && it.text.contains(text));
        packet.expect("the message should be in the capture").seconds
    };
    let captured = ["before", "during"].into_iter().flat_map(|text| {
        ["port1 Out", "port2 Out"].map(|link| first_time(link, text) - first_time("port0 In", text))
    });
    let captured = captured.fold(0.0, f64::max);
    let seconds =
        |pointer: &str| std::time::Duration::from_nanos(number_at(&run, pointer)).as_secs_f64();
    let reported = seconds("/metrics/delivery_latency_ns/max");
    let uncertainty = seconds("/udp/clock_uncertainty_ns");
    // The capture does not include the time that the two hosts take to schedule the nodes.
    let scheduling = 0.05;
    assert!(
        captured > 2.0
            && uncertainty < 0.1
            && (reported - captured).abs() <= uncertainty + scheduling,
        "captured {captured} s, reported {reported} s ± {uncertainty} s"
    );
    let verdicts = [0, 1, 2].map(|index| &run["properties"][index]["verdict"]);
    // The partition lasts longer than the first deadline, but a real outage extends deadlines.
    assert_eq!(verdicts, ["pending", "held", "held"], "{run}");
    assert!(run["notes"].to_string().contains("outage from n0 to n2"), "{run}");
}
