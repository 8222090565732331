//! Export formats: each has the structure that its consumer expects, and external tools can open it.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use serde_json::Value;
use tempfile::TempDir;

fn stormglass(at: &Path, arguments: &[&str]) -> Output {
    let mut command = Command::new(env!("CARGO_BIN_EXE_stormglass"));
    command.args(arguments).current_dir(at).stdin(Stdio::null());
    command.output().expect("the command runs")
}

/// Runs a library scenario and ignores its verdict.
fn run(at: &Path, arguments: &[&str]) {
    let output = stormglass(at, &[&["run", "--trace", "full"], arguments].concat());
    let code = output.status.code();
    assert!(matches!(code, Some(0 | 1)), "{arguments:?}: {output:?}");
}

/// Exports the latest run and returns the file's contents.
fn exported(at: &Path, form: &str, more: &[&str]) -> Vec<u8> {
    let file = format!("run.{form}");
    let arguments = ["export", "latest", "--to", form, "-o", &file];
    let output = stormglass(at, &[&arguments, more].concat());
    let said = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(0), "{form}: {said}");
    fs::read(at.join(file)).expect("it was written")
}

fn text(at: &Path, form: &str, more: &[&str]) -> String {
    String::from_utf8(exported(at, form, more)).expect("text")
}

#[test]
fn each_format_contains_the_run() {
    let folder = TempDir::new().expect("a folder");
    let at = folder.path();
    run(at, &["eager-sender-crash"]);
    let events: Vec<Value> = text(at, "jsonl", &[])
        .lines()
        .map(|line| serde_json::from_str(line).expect("an object a line"))
        .collect();
    let count = |kind: &str| events.iter().filter(|event| event["kind"] == kind).count();
    let (sent, received) = (count("send"), count("recv"));
    assert!(sent > received && received > 0);
    assert_eq!(text(at, "csv", &[]).lines().count(), events.len() + 1);

    let timeline: Value = serde_json::from_str(&text(at, "perfetto", &[])).expect("JSON");
    let slices = timeline["traceEvents"].as_array().expect("events");
    let of = |phase: &str| slices.iter().filter(|slice| slice["ph"] == phase).count();
    assert_eq!((of("X"), of("s"), of("f")), (events.len(), sent, received));

    let spans: Value = serde_json::from_str(&text(at, "otlp", &[])).expect("JSON");
    let services = spans["resourceSpans"].as_array().expect("services");
    let spans = services.iter().map(|it| &it["scopeSpans"][0]["spans"]);
    let spans: usize = spans.map(|it| it.as_array().expect("spans").len()).sum();
    assert_eq!(spans, sent + count("request"));

    // Each capture block contains its length. A message appears as one packet at the sender and one at the receiver.
    let packets = exported(at, "pcapng", &[]);
    let word = |at: usize| u32::from_le_bytes(packets[at..at + 4].try_into().expect("four"));
    let (mut place, mut found) = (0, 0);
    while place < packets.len() {
        found += usize::from(word(place) == 6);
        place += usize::try_from(word(place + 4)).expect("a length");
    }
    assert_eq!((place, found), (packets.len(), sent + received));

    let diagram = text(at, "mermaid", &[]);
    assert_eq!(diagram.matches("->>").count(), received);
    let graph = text(at, "dot", &[]);
    assert_eq!(graph.matches(" [label=").count(), events.len());
    let svg = text(at, "svg", &[]);
    assert!(svg.starts_with("<svg") && svg.contains("Multicast"));
    assert!(exported(at, "png", &["--dark"]).starts_with(b"\x89PNG"));
    // Vector clocks count events per process, so node 0's second event has the value 2.
    let clocks = text(at, "shiviz", &["--nodes", "0"]);
    assert!(clocks.contains("\nn0 {\"n0\":2}\n"), "{clocks}");
}

#[test]
fn failure_diagram_shows_causal_history() {
    let folder = TempDir::new().expect("a folder");
    let at = folder.path();
    run(at, &["lost-reply", "--variant", "no-key"]);
    let short = text(at, "mermaid", &[]);
    let long = text(at, "mermaid", &["--all"]);
    assert!(short.len() < long.len(), "{short}");
    assert!(short.contains("(cut)"), "the reply that was lost: {short}");
    assert_eq!(text(at, "mermaid", &["--why", "20"]), short);
    // Formats for analysis tools include every event.
    let all = text(at, "jsonl", &[]);
    assert!(all.lines().count() > 30);
    assert_eq!(text(at, "jsonl", &["--why", "5"]).lines().count(), 2);
}

#[test]
fn exports_are_named_after_the_run_and_keep_unrelated_files() {
    let folder = TempDir::new().expect("a folder");
    let at = folder.path();
    run(at, &["eager-sender-crash"]);
    let forms = [
        ("svg", "svg"),
        ("png", "png"),
        ("mermaid", "mmd"),
        ("dot", "dot"),
        ("perfetto", "perfetto.json"),
        ("shiviz", "shiviz.log"),
        ("pcapng", "pcapng"),
        ("otlp", "otlp.json"),
        ("jsonl", "jsonl"),
        ("csv", "csv"),
    ];
    for (form, ending) in forms {
        let once = stormglass(at, &["export", "latest", "--to", form]);
        let said = String::from_utf8_lossy(&once.stdout).into_owned();
        let name = said
            .trim()
            .strip_prefix("saved      ")
            .unwrap_or_else(|| panic!("{once:?}"));
        assert!(name.starts_with("eager-sender-crash-s42-"), "{name}");
        assert!(name.ends_with(&format!(".{ending}")), "{name}");
        // A file that Stormglass exported can be overwritten, whatever its name.
        let again = stormglass(at, &["export", "latest", "--to", form, "-o", name]);
        assert_eq!(again.status.code(), Some(0), "{again:?}");
    }
    fs::write(at.join("notes.txt"), "made by Stormglass, I think").expect("a file");
    let arguments = ["export", "latest", "--to", "csv", "-o", "notes.txt"];
    assert_eq!(stormglass(at, &arguments).status.code(), Some(2));
    let shown = stormglass(at, &["export", "latest", "--to", "csv", "-o", "-"]);
    assert!(shown.stdout.starts_with(b"id,cause,"), "{shown:?}");
}

/// Runs a program on a file. Returns `None` if the program is not installed.
fn opens(program: impl AsRef<OsStr>, arguments: &[&OsStr]) -> Option<Output> {
    let mut command = Command::new(&program);
    let output = command.args(arguments).stdin(Stdio::null()).output().ok()?;
    let (name, said) = (
        program.as_ref().display(),
        String::from_utf8_lossy(&output.stderr),
    );
    assert!(output.status.success(), "{name} {arguments:?}: {said}");
    Some(output)
}

/// The runs that external tools must open. They include failing runs and one large run.
const RUNS: [&[&str]; 10] = [
    &["eager-sender-crash"],
    &["eager-sender-crash", "--variant", "no-relay"],
    &["lost-reply", "--variant", "no-key"],
    &["raft"],
    &["fewest-messages", "--variant", "old-votes"],
    &["outbox", "--variant", "state-first"],
    &["poison"],
    &["push"],
    &["split"],
    &["eager", "-p", "n=100"],
];

/// Graphviz, Wireshark, libxml and Mermaid open the exported files. `STORMGLASS_MERMAID` is the path of Mermaid's
/// browser script.
#[test]
#[ignore = "it needs large programs"]
#[expect(clippy::print_stdout, reason = "it says what it has not checked")]
fn external_tools_open_exported_files() {
    let mut missing = Vec::new();
    for arguments in RUNS {
        let folder = TempDir::new().expect("a folder");
        let at = folder.path();
        run(at, arguments);
        let sent = text(at, "jsonl", &["--kinds", "send,recv"]).lines().count();
        let file = |form: &str| -> PathBuf { at.join(format!("run.{form}")) };

        exported(at, "pcapng", &[]);
        let packets = file("pcapng");
        let fields = [
            "-r".as_ref(),
            packets.as_os_str(),
            "-T".as_ref(),
            "fields".as_ref(),
            "-e".as_ref(),
            "udp.length".as_ref(),
        ];
        match opens("tshark", &fields) {
            Some(output) => {
                let all = String::from_utf8_lossy(&output.stdout);
                assert_eq!(
                    all.lines().filter(|line| !line.is_empty()).count(),
                    sent,
                    "{arguments:?}"
                );
            }
            None => missing.push("tshark"),
        }

        // A passing run may be too large for a diagram. The command then reports that, and only part of the run is
        // rendered.
        let is_large = stormglass(at, &["export", "--to", "svg", "-o", "x.svg"])
            .status
            .code()
            == Some(2);
        let part: &[&str] = if is_large {
            &["--nodes", "0,1", "--kinds", "request,deliver,crash"]
        } else {
            &[]
        };
        exported(at, "svg", part);
        if opens("xmllint", &["--noout".as_ref(), file("svg").as_os_str()]).is_none() {
            missing.push("xmllint");
        }
        exported(at, "dot", part);
        if opens(
            "dot",
            &[
                "-Tsvg".as_ref(),
                "-o".as_ref(),
                file("svg").as_os_str(),
                file("dot").as_os_str(),
            ],
        )
        .is_none()
        {
            missing.push("dot");
        }

        let diagram = text(at, "mermaid", part);
        match std::env::var_os("STORMGLASS_MERMAID") {
            Some(script) => drawn_by_mermaid(at, Path::new(&script), &diagram),
            None => missing.push("Mermaid"),
        }
    }
    missing.sort();
    missing.dedup();
    if !missing.is_empty() {
        println!(
            "not checked, as it is not installed: {}",
            missing.join(", ")
        );
    }
}

/// Renders a diagram in a browser, as a Markdown page would.
fn drawn_by_mermaid(at: &Path, script: &Path, diagram: &str) {
    let page = format!(
        "<!DOCTYPE html><meta charset=utf-8><script src=\"file://{}\"></script><pre id=out></pre><script>\n\
         mermaid.initialize({{ startOnLoad: false }});\n\
         mermaid.render('drawn', {}).then(({{ svg }}) => document.title = 'drawn ' + svg.length, error => document.title = 'refused ' + error);\n\
         </script>",
        script.display(),
        Value::from(diagram).to_string().replace('<', "\\u003c")
    );
    let file = at.join("page.html");
    fs::write(&file, page).expect("a file");
    let address = format!("file://{}", file.display());
    let mut arguments = vec![
        "--headless",
        "--disable-gpu",
        "--no-first-run",
        "--disable-background-networking",
        "--virtual-time-budget=60000",
        "--dump-dom",
    ];
    // The browser does not run as root with its sandbox enabled.
    #[cfg(unix)]
    let is_root = rustix::process::geteuid().is_root();
    #[cfg(not(unix))]
    let is_root = false;
    if is_root {
        arguments.push("--no-sandbox");
    }
    let output = Command::new("chromium")
        .args(&arguments)
        .arg(address)
        .output();
    let output = output.expect("chromium is installed where Mermaid is");
    let shown = String::from_utf8_lossy(&output.stdout);
    let title = shown
        .split("<title>")
        .nth(1)
        .and_then(|rest| rest.split("</title>").next());
    assert!(
        title.is_some_and(|title| title.starts_with("drawn ")),
        "{title:?} of\n{diagram}"
    );
}
