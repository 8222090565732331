//! Charts and HTML reports: the output is deterministic and has the expected content.

use std::fs;
use std::path::Path;
use std::process::{Command, Output, Stdio};

use tempfile::TempDir;

fn stormglass(at: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_stormglass"));
    command.args(arguments).current_dir(at).stdin(Stdio::null());
    command.output().expect("the command runs")
}

fn done(at: &Path, arguments: &[&str]) -> String {
    let output = stormglass(at, arguments);
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{arguments:?}: {said}");
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn refused(at: &Path, arguments: &[&str]) -> String {
    let output = stormglass(at, arguments);
    assert_eq!(output.status.code(), Some(2), "{arguments:?}");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

fn library(file: &str) -> String {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios");
    path.join(file).display().to_string()
}

/// Renders a file twice, asserts that the bytes are identical, and returns them.
fn drawn(at: &Path, arguments: &[&str], name: &str) -> Vec<u8> {
    let all = |name| [arguments, &["-o", name]].concat();
    let again = format!("again-{name}");
    done(at, &all(name));
    done(at, &all(&again));
    let bytes = fs::read(at.join(name)).expect("a picture");
    assert!(
        bytes == fs::read(at.join(again)).expect("a picture"),
        "{name} is not the same twice"
    );
    bytes
}

#[test]
fn sweep_chart_includes_theory_and_fit() {
    let folder = TempDir::new().expect("a folder");
    let at = folder.path();
    let file = library("sweeps/eager-messages.ron");
    done(at, &["sweep", &file, "-s", "n=16,32,64", "--seeds", "3"]);
    let svg = drawn(at, &["plot", "latest", "--log", "--fit"], "plot.svg");
    let svg = String::from_utf8(svg).expect("text");
    for words in [
        "eager-messages: messages vs. n",
        "n·(n−1)",
        "Fit for measured: n(n-1), at all 3 points",
        ">64<",
    ] {
        assert!(svg.contains(words), "no {words} in {svg}");
    }
    assert!(
        !svg.contains("http://") || svg.matches("http").count() == 1,
        "but for the name of the format"
    );
    let png = drawn(at, &["plot", "latest", "--log-x", "--dark"], "plot.png");
    assert!(png.starts_with(b"\x89PNG"));
    let page = drawn(
        at,
        &["report", "latest", "-y", "messages", "-y", "bytes"],
        "report.html",
    );
    let page = String::from_utf8(page).expect("text");
    assert_eq!(page.matches("<svg").count(), 2);
    assert!(
        !page.contains("<script") && !page.contains("src="),
        "it needs nothing else"
    );
    // Each point links to a run, and none of these runs failed.
    let links: Vec<&str> = page.split("href=\"report.runs/").skip(1).collect();
    assert_eq!(links.len(), 3);
    for link in links {
        let (name, behind) = link.split_once('"').expect("it ends");
        assert!(behind.starts_with(">a passing run<"));
        let run = fs::read_to_string(at.join("report.runs").join(name)).expect("it is there");
        assert!(run.contains("<script class=\"run\""));
    }
    let file = library("sweeps/best-effort-messages.ron");
    done(at, &["sweep", &file, "--seeds", "2", "--plot", "one.svg"]);
    let one = fs::read_to_string(at.join("one.svg")).expect("a picture");
    assert!(one.contains("n−1") && one.contains("best-effort-messages: messages vs. n"));
    let error = refused(at, &["plot", "latest", "-y", "mesages"]);
    assert!(error.contains("messages"), "{error}");
    let error = stormglass(at, &["plot", "nowhere"]);
    assert_eq!(error.status.code(), Some(2));
    let said = String::from_utf8_lossy(&error.stderr);
    assert!(said.contains("no completed sweep found"), "{said}");
}

/// Points link to their runs even if each shard ran in a separate directory and was merged here.
#[test]
fn merged_sweep_links_to_its_runs() {
    let folder = TempDir::new().expect("a folder");
    let at = folder.path();
    let file = library("sweeps/eager-messages.ron");
    for shard in ["1", "2"] {
        let part = format!("{shard}/2");
        let sweep = ["sweep", &file, "-s", "n=16,32,64", "--seeds", "3"];
        done(
            at,
            &[&sweep[..], &["--shard", &part, "--runs", shard]].concat(),
        );
    }
    done(at, &["merge", "1", "2", "--runs", "all"]);
    done(at, &["report", "latest", "--runs", "all", "-y", "messages"]);
    let page = fs::read_to_string(at.join("report.html")).expect("a page");
    assert_eq!(
        page.matches("href=\"report.runs/").count(),
        3,
        "a link a point"
    );
}

/// Each run appears once in the table and has its own page.
#[test]
fn directory_of_runs_renders_as_a_report() {
    let folder = TempDir::new().expect("a folder");
    let at = folder.path();
    let scenario = library("multicast/eager-sender-crash.ron");
    done(at, &["run", &scenario]);
    let broken = ["--variant", "no-relay", "--no-expect-violation"];
    for _ in 0..2 {
        stormglass(at, &[&["run", &scenario][..], &broken].concat());
    }
    done(at, &["report", "runs"]);
    let page = fs::read_to_string(at.join("report.html")).expect("a page");
    assert!(page.contains("eventually agreement within 1s"), "{page}");
    let links: Vec<&str> = page.split("href=\"").skip(1).collect();
    assert_eq!(links.len(), 2, "{page}");
    for link in links {
        let (run, _) = link.split_once('"').expect("it ends");
        assert!(at.join(run).is_file(), "{run}");
    }
    assert!(refused(at, &["report", "runs", "-x", "n"]).contains("apply to sweeps"));
}

#[test]
fn protocols_are_compared_on_the_same_seeds() {
    let folder = TempDir::new().expect("a folder");
    let at = folder.path();
    let (eager, push) = (library("multicast/eager.ron"), library("gossip/push.ron"));
    let asked = ["compare", &eager, &push, "-s", "n=8,16,32", "--seeds", "4"];
    let said = done(at, &asked);
    assert!(
        said.contains("difference from EagerMulticast on the same seeds"),
        "{said}"
    );
    assert!(said.contains(" 32             992 "), "{said}");
    assert!(
        said.contains("fit  EagerMulticast   messages = n(n-1)"),
        "{said}"
    );
    let svg = fs::read_to_string(at.join("compare.svg")).expect("a picture");
    for words in ["EagerMulticast", "PushGossip", "n·(n−1)"] {
        assert!(svg.contains(words), "no {words}");
    }
    let seeds = |name: &str| -> Vec<String> {
        let sweeps = fs::read_dir(at.join("runs").join(name)).expect("a sweep");
        let sweep = sweeps.last().expect("one").expect("a folder").path();
        let runs = fs::read_to_string(sweep.join("runs.csv")).expect("rows");
        let cell = |line: &str| line.split(',').nth(3).expect("a seed").to_owned();
        runs.lines().skip(1).map(cell).collect()
    };
    assert_eq!(seeds("eager"), seeds("push"), "pairs of runs have one seed");
    assert_eq!(done(at, &asked), said, "again, from what is there");
    let latency = [
        &asked[..],
        &["-y", "p99(delivery_latency)", "-o", "latency.png"],
    ]
    .concat();
    assert!(done(at, &latency).contains("delivery_latency_p99 (ms)"));
    assert!(refused(at, &[&asked[..], &["-y", "latencies"]].concat()).contains("latencies"));
    // A second axis is not averaged out, and a violated assertion determines the exit code.
    let reach = library("sweeps/push-gossip-reach.ron");
    let error = refused(
        at,
        &["compare", &reach, &eager, "-s", "n=8,16", "--seeds", "2"],
    );
    assert!(error.contains("also varies `fanout`"), "{error}");
    let (eager, bracha) = (
        library("sweeps/eager-messages.ron"),
        library("sweeps/bracha-messages.ron"),
    );
    let broken = stormglass(
        at,
        &["compare", &eager, &bracha, "-s", "n=4,5,6", "--seeds", "2"],
    );
    let said = String::from_utf8_lossy(&broken.stdout);
    assert_eq!(broken.status.code(), Some(1), "{said}");
    assert!(
        said.contains("✘ exponent(messages, n) in 1.95 .. 2.05"),
        "{said}"
    );
}

#[test]
fn runs_are_plotted_from_their_traces() {
    let folder = TempDir::new().expect("a folder");
    let at = folder.path();
    done(
        at,
        &["run", &library("gossip/rumor-mongering.ron"), "-p", "n=100"],
    );
    let curve = drawn(
        at,
        &["plot", "latest", "--spread", "--round", "50ms"],
        "curve.svg",
    );
    let curve = String::from_utf8(curve).expect("text");
    assert!(
        curve.contains("nodes that have delivered") && curve.contains(">round<"),
        "{curve}"
    );
    let latency = drawn(at, &["plot", "latest", "--latency"], "latency.svg");
    let latency = String::from_utf8(latency).expect("text");
    assert!(
        latency.contains("delivery latency at other nodes (ms)"),
        "{latency}"
    );
    let error = refused(at, &["plot", "nowhere", "--latency"]);
    assert!(error.contains("no such run"), "{error}");
}

/// The images in the README and the guide match the output of the documented commands.
#[test]
fn guide_images_match_their_commands() {
    let folder = TempDir::new().expect("a folder");
    let at = folder.path();
    let shipped = Path::new(env!("CARGO_MANIFEST_DIR")).join("../viz/pictures");
    let files = [
        "multicast/best-effort.ron",
        "multicast/eager.ron",
        "gossip/push.ron",
        "byzantine/bracha.ron",
        "order/sequencer.ron",
        "order/isis.ron",
    ];
    let files: Vec<String> = files.iter().map(|file| library(file)).collect();
    let mut compare = vec!["compare", "-s", "n=16,32,64..=256", "-o", "compare.svg"];
    compare.extend(files.iter().map(String::as_str));
    done(at, &compare);
    for (name, axes) in [
        ("demers-counter", ["-x", "k", "-y", "residue", "--log-y"]),
        ("frieze-grimmett", ["-x", "n", "-y", "rounds", "--log-x"]),
    ] {
        done(at, &["sweep", &library(&format!("published/{name}.ron"))]);
        let picture = format!("{name}.svg");
        done(
            at,
            &[&["plot", "latest", "-o", &picture], &axes[..]].concat(),
        );
    }
    done(at, &["run", "-q", &library("rpc/brown-out.ron")]);
    let over_time = ["--over-time", "success_ratio", "-o", "brown-out.svg"];
    done(at, &[&["plot", "latest"], &over_time[..]].concat());
    let mut pictures = vec!["brown-out", "compare", "demers-counter", "frieze-grimmett"];
    for (name, variant, metric, picture) in [
        ("agreement/cap", "", "success_ratio", "cap"),
        (
            "agreement/cap",
            "slow-clock",
            "success_ratio",
            "cap-slow-clock",
        ),
        ("agreement/deaf-node", "plain", "terms", "deaf-node"),
        ("agreement/narrow-bridge", "plain", "terms", "narrow-bridge"),
        ("messaging/catch-up", "busy", "max(lag)", "lag"),
    ] {
        let file = library(&format!("{name}.ron"));
        let words = ["run", "-q", &file, "--variant", variant];
        let count = if variant.is_empty() { 3 } else { 5 };
        done(at, &words[..count]);
        let drawn = format!("{picture}.svg");
        done(at, &["plot", "latest", "--over-time", metric, "-o", &drawn]);
        pictures.push(picture);
    }
    for name in pictures {
        let name = format!("{name}.svg");
        let name = name.as_str();
        let drawn = fs::read_to_string(at.join(name)).expect("a picture");
        if std::env::var("INSTA_UPDATE").is_ok_and(|update| update == "always") {
            fs::write(shipped.join(name), &drawn).expect("written");
        }
        let shipped = fs::read_to_string(shipped.join(name)).expect("a picture");
        assert!(
            drawn == shipped.replace("\r\n", "\n"),
            "{name} is another (INSTA_UPDATE=always replaces it)"
        );
    }
}

/// The library's sweeps reproduce the published values that they cite.
#[test]
fn published_values_appear_next_to_measured_values() {
    let folder = TempDir::new().expect("a folder");
    let at = folder.path();
    let said = done(
        at,
        &[
            "sweep",
            &library("published/demers-counter.ron"),
            "--seeds",
            "100",
        ],
    );
    for words in [
        "residue  theory",
        "0.037",
        "✔ mean(residue) <= 0.040 where k == 2",
    ] {
        assert!(said.contains(words), "no {words} in {said}");
    }
    let svg = drawn(
        at,
        &["plot", "latest", "-x", "k", "-y", "residue", "--log-y"],
        "demers.svg",
    );
    let svg = String::from_utf8(svg).expect("text");
    assert!(
        svg.contains("Demers et al. 1987, table 1") && svg.contains(">measured<"),
        "{svg}"
    );
}

/// A generated chart can be overwritten, but other files cannot.
#[test]
fn chart_does_not_overwrite_unrelated_files() {
    let folder = TempDir::new().expect("a folder");
    let at = folder.path();
    let file = library("sweeps/eager-messages.ron");
    done(at, &["sweep", &file, "-s", "n=16,32,64", "--seeds", "1"]);
    for (name, theirs) in [
        (
            "a.svg",
            "<svg xmlns=\"http://www.w3.org/2000/svg\" width=\"1\"></svg>\n",
        ),
        ("a.png", "\u{89}PNG"),
        ("thesis.tex", "x"),
    ] {
        fs::write(at.join(name), theirs).expect("a file");
        let said = refused(at, &["plot", "latest", "-o", name]);
        assert!(said.contains("--force"), "{said}");
        let found = fs::read_to_string(at.join(name)).expect("it is there");
        assert_eq!(found, theirs);
        done(at, &["plot", "latest", "--force", "-o", name]);
        done(at, &["plot", "latest", "-o", name]);
    }
    done(at, &["report", "latest", "-o", "a.html"]);
    done(at, &["report", "latest", "-o", "a.html"]);
    fs::write(at.join("a.html"), "<!DOCTYPE html><title>Mine</title>").expect("a file");
    refused(at, &["report", "latest", "-o", "a.html"]);
}
