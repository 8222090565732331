//! Opens exported runs in the programs that they are meant for.

use std::ffi::OsStr;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use serde_json::Value;

use crate::common::{assert_success, run_in, temp_dir, to_text};
use crate::export::{export_bytes, export_text, run_cases};

fn run_tool(program: &str, arguments: &[&OsStr]) -> Output {
    assert_success(Command::new(program).args(arguments).stdin(Stdio::null()))
}

/// The runs that external tools must open. They include failing runs and one large run.
const RUNS: [&[&str]; 10] = [
    &["eager-sender-crash"],
    &["eager-sender-crash", "--variant", "no-relay"],
    &["lost-reply", "--variant", "no-key"],
    &["raft"],
    &["minimal-counterexamples", "--variant", "counts-old-votes"],
    &["outbox", "--variant", "state-first"],
    &["poison"],
    &["push"],
    &["split"],
    &["eager", "-p", "n=100"],
];

/// Graphviz, Wireshark, libxml and Mermaid open the exported files. `STORMGLASS_MERMAID` is the
/// path of Mermaid's browser script.
#[test]
#[ignore = "needs Graphviz, Wireshark, libxml, Mermaid and Chromium"]
fn external_tools_open_exported_files() {
    let mermaid = std::env::var_os("STORMGLASS_MERMAID").expect("STORMGLASS_MERMAID should be set");
    for arguments in RUNS {
        let directory = temp_dir();
        let dir = directory.path();
        run_cases(dir, arguments);
        let sent = export_text(dir, "jsonl", &["--kinds", "send,recv"]).lines().count();
        let file = |format_name: &str| -> PathBuf { dir.join(format!("run.{format_name}")) };

        export_bytes(dir, "pcapng", &[]);
        let packets = file("pcapng");
        let fields = [
            "-r".as_ref(),
            packets.as_os_str(),
            "-T".as_ref(),
            "fields".as_ref(),
            "-e".as_ref(),
            "udp.length".as_ref(),
        ];
        let lengths = to_text(&run_tool("tshark", &fields).stdout);
        assert_eq!(lengths.split_whitespace().count(), sent, "{arguments:?}");
        let dump = run_tool("tcpdump", &["-qnr".as_ref(), packets.as_os_str()]);
        assert_eq!(to_text(&dump.stdout).lines().count(), sent, "{arguments:?}");

        // A passing run may be too large for a diagram. In that case `export` exits with a usage
        // error, and the test exports only part of the run.
        let is_large =
            run_in(dir, &["export", "--to", "svg", "-o", "x.svg"]).status.code() == Some(2);
        let filter_args: &[&str] =
            if is_large { &["--nodes", "0,1", "--kinds", "request,output,crash"] } else { &[] };
        export_bytes(dir, "svg", filter_args);
        run_tool("xmllint", &["--noout".as_ref(), file("svg").as_os_str()]);
        export_bytes(dir, "dot", filter_args);
        run_tool("dot", &["-Tsvg".as_ref(), file("dot").as_os_str()]);

        let diagram = export_text(dir, "mermaid", filter_args);
        assert_mermaid_renders(dir, Path::new(&mermaid), &diagram);
    }
}

/// Renders a diagram in a browser, as a Markdown page would.
fn assert_mermaid_renders(dir: &Path, script: &Path, diagram: &str) {
    let page = format!(
        "<!DOCTYPE html><meta charset=utf-8><script src=\"file://{}\"></script><pre \
         id=out></pre><script>\n\
         mermaid.initialize({{ startOnLoad: false }});\n\
         mermaid.render('drawn', {}).then(({{ svg }}) => document.title = 'drawn ' + svg.length, \
         error => document.title = 'refused ' + error);\n\
         </script>",
        script.display(),
        Value::from(diagram).to_string().replace('<', "\\u003c")
    );
    let file = dir.join("page.html");
    fs::write(&file, page).expect("writing the file should succeed");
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
    let output = Command::new("chromium").args(&arguments).arg(address).output();
    let output = output.expect("chromium should be installed");
    let rendered = String::from_utf8_lossy(&output.stdout);
    let title = rendered.split("<title>").nth(1).and_then(|rest| rest.split("</title>").next());
    assert!(
        title.is_some_and(|title| title.starts_with("drawn ")),
        "Mermaid should render the diagram, but the page title is {title:?}:\n{diagram}"
    );
}
