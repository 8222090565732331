//! Tests links over a path with real loss, duplication and delay, between nodes in two network namespaces.
//!
//! Requires root or unprivileged user namespaces, plus `ip`, `nft`, `python3` and `/dev/net/tun`. If a requirement is
//! missing, the test prints a skip notice that bypasses output capture.

use std::fmt::Write as _;
use std::fs;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use crate::pair::{
    EACH_WAY, LINKS, assert_exactly_once, figure, first_run, link, scenario, stormglass,
};
use serde_json::Value;
use tempfile::TempDir;

/// Exit code of `path.sh` if it cannot set up the path.
const CANNOT: i32 = 77;

/// A path between two namespaces.
#[derive(Clone, Copy, Debug)]
struct FaultyPath {
    /// `veth` or `tun`.
    kind: &'static str,
    /// Loss rate in percent.
    loss: u64,
    dup: u64,
}

/// The collected results of a run over a path.
struct PathResult {
    run: Value,
    code: Option<i32>,
    /// The statistics that the path reported.
    path: String,
}

/// Runs a command in new namespaces. The command is their init process, so all other processes exit with it.
fn apart(command: &[&std::ffi::OsStr]) -> Option<Output> {
    // Try as root first, then in a user namespace.
    for flags in ["-nmpf", "-Urnmpf"] {
        let mut unshare = Command::new("unshare");
        unshare.args([flags, "--kill-child", "--mount-proc", "--"]);
        let probe = Command::new("unshare")
            .args([flags, "--mount-proc", "--", "true"])
            .output();
        if probe.is_ok_and(|output| output.status.success()) {
            return Some(unshare.args(command).output().expect("it was just there"));
        }
    }
    None
}

/// Prints a skip notice, bypassing the test harness's output capture.
fn skip(what: &str, why: &str) {
    let mut line = String::new();
    let _ = writeln!(line, "\nNOT CHECKED: {what}\n        why: {why}");
    let _ = io::stderr().write_all(line.as_bytes());
}

/// Generates keys and a peers file. Returns the file's path.
fn peers(folder: &Path) -> PathBuf {
    let keys = folder.join("keys");
    let made = stormglass()
        .args(["keygen", "-n", "2"])
        .arg(&keys)
        .output()
        .expect("the command can be run");
    assert!(made.status.success(), "{made:?}");
    let file = keys.join("peers.ron");
    let text = fs::read_to_string(&file).expect("it was made");
    let text = text
        .replace("127.0.0.1:41000", "10.98.0.1:9000")
        .replace("127.0.0.1:41001", "10.98.0.2:9000");
    fs::write(&file, text).expect("it can be written");
    file
}

/// Exchanges 10,000 messages in each direction over this path. Prints a notice and returns `None` if the path is
/// unavailable.
fn go(bad: FaultyPath, words: &[String]) -> Option<PathResult> {
    let folder = TempDir::new().expect("a folder");
    let at = folder.path();
    let peers = peers(at);
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/path/path.sh");
    let numbers = [bad.loss, bad.dup, EACH_WAY].map(|number| number.to_string());
    let scenario = scenario();
    let key = at.join("keys/node-{i}.key");
    let mut command = vec![script.as_os_str(), bad.kind.as_ref()];
    command.extend([numbers[0].as_ref(), numbers[1].as_ref()] as [&std::ffi::OsStr; 2]);
    command.extend([env!("CARGO_BIN_EXE_stormglass").as_ref(), at.as_os_str()]);
    command.extend([numbers[2].as_ref(), scenario.as_os_str()]);
    command.extend(["--peers".as_ref(), peers.as_os_str()]);
    command.extend(["--key".as_ref(), key.as_os_str()]);
    // Only the path adds delay. Nodes in separate processes cannot detect quiescence, so the test stops them.
    for set in ["network.latency=Fixed(\"0s\")", "stop.when=Never"] {
        command.extend(["--set".as_ref(), set.as_ref()] as [&std::ffi::OsStr; 2]);
    }
    command.extend(words.iter().map(std::ffi::OsStr::new));
    let what = format!("{bad:?} {words:?}, {EACH_WAY} messages each way");
    let Some(output) = apart(&command) else {
        skip(
            &what,
            "no namespaces: unshare is not there or not permitted",
        );
        return None;
    };
    let said = String::from_utf8_lossy(&output.stdout);
    if output.status.code() == Some(CANNOT) {
        skip(&what, said.trim());
        return None;
    }
    let read = |name: &str| fs::read_to_string(at.join(name)).unwrap_or_default();
    assert!(
        output.status.success(),
        "{what}: {said}\n{}\n{}\n{}",
        String::from_utf8_lossy(&output.stderr),
        read("said-0"),
        read("said-1")
    );
    let collected = stormglass()
        .args(["udp", "collect", "--json", "--peers"])
        .arg(&peers)
        .arg("--key")
        .arg(at.join("keys/node-0.key"))
        .arg("--key")
        .arg(at.join("keys/node-1.key"))
        .arg("--runs")
        .arg(at.join("runs"))
        .args([at.join("n0"), at.join("n1")])
        .output()
        .expect("the command can be run");
    Some(PathResult {
        run: first_run(&collected),
        code: collected.status.code(),
        path: read("path"),
    })
}

/// Returns the sum of the numbers that follow `word` in the path's statistics.
fn did(path: &str, word: &str) -> u64 {
    let lines = path.lines().filter(|line| line.contains(word));
    let figures = lines.map(|line| {
        let tail = line.split(word).nth(1).unwrap_or_default();
        let digits: String = tail.chars().take_while(char::is_ascii_digit).collect();
        digits.parse::<u64>().unwrap_or_default()
    });
    figures.sum()
}

/// Asserts that every message was delivered exactly once and that the path injected its faults.
fn assert_once(bad: FaultyPath, link_of: (&str, Option<&str>)) {
    let Some(went) = go(bad, &link(link_of)) else {
        return;
    };
    let what = format!("{} over {bad:?}: {}", link_of.0, went.path);
    assert_exactly_once(&went.run, &what);
    assert_eq!(went.code, Some(0), "{what}");
    let (lost, doubled) = match bad.kind {
        "tun" => (did(&went.path, "lost="), did(&went.path, "doubled=")),
        _ => {
            let of = |end: &str| -> u64 {
                let lines = went.path.lines().filter(|line| line.contains(end));
                lines.map(|line| did(line, "counter packets ")).sum()
            };
            (of(" drop"), of(" dup to"))
        }
    };
    assert_eq!(
        (lost > 0, doubled > 0),
        (bad.loss > 0, bad.dup > 0),
        "{what}"
    );
}

const VETH: FaultyPath = FaultyPath {
    kind: "veth",
    loss: 30,
    dup: 10,
};
const TUN: FaultyPath = FaultyPath {
    kind: "tun",
    ..VETH
};

/// The kernel drops and duplicates packets.
#[test]
fn links_deliver_exactly_once_over_lossy_devices() {
    assert_once(VETH, LINKS[2]);
}

/// A router drops, duplicates and reorders packets.
#[test]
fn links_deliver_exactly_once_in_order_through_a_reordering_router() {
    assert_once(TUN, LINKS[1]);
}

/// Negative control: the raw network fails the same test.
#[test]
fn raw_network_loses_and_duplicates_messages() {
    let words = ["links=Weaker(FairLoss)", "stop.at=4s"];
    let mut words: Vec<String> = words
        .iter()
        .flat_map(|word| ["--set".to_owned(), (*word).to_owned()])
        .collect();
    // Use the link that needs no key.
    words.extend(link(LINKS[0]));
    let Some(went) = go(VETH, &words) else {
        return;
    };
    let properties = went.run["properties"].as_array().expect("a list");
    let twice = properties
        .iter()
        .find(|property| property["name"] == "no_duplication");
    assert_eq!(
        twice.map(|property| &property["verdict"]),
        Some(&"violated".into()),
        "{}",
        went.path
    );
    assert!(figure(&went.run, "/metrics/deliveries") < 2 * EACH_WAY);
}

/// Tests every loss and duplication rate, rotating through the links. Takes minutes.
#[test]
#[ignore = "minutes: cargo test --release -p stormglass --test path netns -- --ignored"]
fn links_deliver_exactly_once_at_all_fault_rates() {
    let mut links = LINKS.into_iter().cycle();
    for kind in ["veth", "tun"] {
        for loss in [0, 10, 30, 50] {
            for dup in [0, 10] {
                let link = links.next().expect("it begins again");
                assert_once(FaultyPath { kind, loss, dup }, link);
            }
        }
    }
}
