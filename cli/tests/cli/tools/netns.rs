//! Tests links over a path with real loss, duplication and delay, between nodes in two network namespaces.
//!
//! Requires root or unprivileged user namespaces, plus `ip`, `nft`, `python3` and `/dev/net/tun`.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::common::{PROGRAM, output_of, stormglass, temp_dir};
use crate::path::pair::{
    LINKS, MANY_MESSAGES, assert_exactly_once, first_run, link_args, number_at, scenario_path,
};
use serde_json::Value;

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

/// Runs a command in new namespaces. The command is their init process, so all other processes exit with it.
fn run_in_namespaces(command: &[&std::ffi::OsStr]) -> Output {
    let is_root = rustix::process::geteuid().is_root();
    let flags = if is_root { "-nmpf" } else { "-Urnmpf" };
    let mut unshare = Command::new("unshare");
    unshare.args([flags, "--kill-child", "--mount-proc", "--"]);
    output_of(unshare.args(command))
}

/// Generates keys and a peers file. Returns the file's path.
fn generate_peers(directory: &Path) -> PathBuf {
    let keys = directory.join("keys");
    let keygen = stormglass()
        .args(["udp", "keygen", "-n", "2"])
        .arg(&keys)
        .output()
        .expect("the command should start");
    assert!(keygen.status.success(), "{keygen:?}");
    let file = keys.join("peers.ron");
    let text = fs::read_to_string(&file).expect("keygen should have written the peer list");
    let text = text
        .replace("127.0.0.1:41000", "10.98.0.1:9000")
        .replace("127.0.0.1:41001", "10.98.0.2:9000");
    fs::write(&file, text).expect("writing the file should succeed");
    file
}

/// Exchanges 10,000 messages in each direction over this path.
fn run_over_path(faulty_path: FaultyPath, arguments: &[String]) -> PathResult {
    let directory = temp_dir();
    let root = directory.path();
    let peers = generate_peers(root);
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
    command.extend(["--key".as_ref(), key.as_os_str()]);
    // Only the path adds delay. Nodes in separate processes cannot detect quiescence, so the test stops them.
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
        .args(["udp", "collect", "--json", "--peers"])
        .arg(&peers)
        .arg("--key")
        .arg(root.join("keys/node-0.key"))
        .arg("--key")
        .arg(root.join("keys/node-1.key"))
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
    let context = format!(
        "{} over {faulty_path:?}: {}",
        link_spec.0, result.path_stats
    );
    assert_exactly_once(&result.run, MANY_MESSAGES, &context);
    assert_eq!(result.code, Some(0), "{context}");
    let (lost, duplicated) = match faulty_path.kind {
        "tun" => (
            sum_after(&result.path_stats, "lost="),
            sum_after(&result.path_stats, "doubled="),
        ),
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

const VETH: FaultyPath = FaultyPath {
    kind: "veth",
    loss: 30,
    duplication: 10,
};

/// Negative control: the raw network fails the same test.
#[test]
#[ignore = "needs network namespaces and nftables"]
fn raw_network_loses_and_duplicates_messages() {
    let arguments = ["links=Weaker(FairLoss)", "stop.at=4s"];
    let mut arguments: Vec<String> = arguments
        .iter()
        .flat_map(|word| ["--set".to_owned(), (*word).to_owned()])
        .collect();
    // Use the link that needs no key.
    arguments.extend(link_args(LINKS[0], MANY_MESSAGES));
    let result = run_over_path(VETH, &arguments);
    let properties = result.run["properties"]
        .as_array()
        .expect("`properties` should be an array");
    let no_duplication = properties
        .iter()
        .find(|property| property["name"] == "no_duplication");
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
                assert_exactly_once_over(
                    FaultyPath {
                        kind,
                        loss,
                        duplication,
                    },
                    link,
                );
            }
        }
    }
}
