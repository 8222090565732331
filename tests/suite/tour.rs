//! Tests the guide's custom protocol, both in a scenario and hosted by a program.

use std::fs;
use std::path::Path;

use scenarios::testing::runs;

#[path = "../../udp/examples/hello.rs"]
mod hello;
#[path = "../tour/tickets.rs"]
mod tickets;

/// A user's crate snapshots its own scenario in three lines.
#[test]
fn custom_protocol_runs_in_a_scenario() {
    for run in runs(
        &tickets::registry(),
        Path::new(env!("CARGO_MANIFEST_DIR")).join("tour/tickets.ron"),
    ) {
        insta::with_settings!({ omit_expression => true, snapshot_path => "golden" }, {
            insta::assert_snapshot!(run.title().replace('/', "."), run.snapshot());
        });
    }
}

/// The code in the guide matches the code tested here.
#[test]
fn the_guide_shows_this_protocol() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let page = fs::read_to_string(root.join("../docs/own-port.md")).expect("it is there");
    for file in ["tickets.rs", "tickets.ron"] {
        let text = fs::read_to_string(root.join("tour").join(file)).expect("it is there");
        assert!(
            page.contains(text.trim_end()),
            "docs/own-port.md shows another {file}"
        );
    }
}

/// The hosted protocol example works as documented.
#[test]
fn custom_protocol_can_be_hosted() {
    hello::main().expect("two processes of this host can talk");
}

/// The hosting example matches the code in the guide.
#[test]
fn the_guide_shows_how_to_host() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let read = |file: &str| fs::read_to_string(root.join(file)).expect("it is there");
    let (page, example) = (read("docs/real-sockets.md"), read("udp/examples/hello.rs"));
    let flat = |text: &str| -> String {
        text.lines()
            .map(|line| line.trim().to_owned() + "\n")
            .collect()
    };
    let page = page.replace("\r\n", "\n");
    let shown = page
        .split("## Host a protocol in your program")
        .nth(1)
        .and_then(|rest| rest.split("```rust\n").nth(1))
        .and_then(|rest| rest.split("```").next())
        .expect("the page shows how to host a protocol");
    assert!(
        flat(&example).contains(&flat(shown)),
        "docs/real-sockets.md shows another example"
    );
}
