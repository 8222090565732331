//! Tests the custom protocols from the guide. One runs in a scenario, and the other runs over UDP
//! inside a user's program.

use std::fs;
use std::path::Path;

use run::testing::runs;

use super::examples::acked;

#[path = "../../../cli/examples/embed.rs"]
mod embed;
#[path = "../../tour/failover.rs"]
mod failover;

/// The code in the guide matches the code tested here.
#[test]
fn guide_matches_its_sources() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let read =
        |file: &str| fs::read_to_string(root.join(file)).expect("the file should be readable");
    for extension in ["rs", "ron"] {
        let text = read(&format!("tour/failover.{extension}")).replace("../tour/", "tests/");
        assert!(
            read("../docs/scripted-tests.md").contains(text.trim_end()),
            "scripted-tests.md does not match failover.{extension}"
        );
    }
}

/// The code blocks of the tutorial form a protocol that passes its scenario and fails the variant
/// with the bug.
#[test]
fn protocol_tutorial_works() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let read = |file: &str| {
        let text = fs::read_to_string(root.join(file)).expect("the file should be readable");
        text.replace("\r\n", "\n")
    };
    let page = read("../docs/writing-a-protocol.md");
    let (page, _) = page.split_once("## The context").expect("the section should exist");
    for (fence, file) in [("```rust\n", "tour/acked.rs"), ("```ron\n", "tour/acked.ron")] {
        let blocks = page.split(fence).skip(1).filter_map(|it| it.split("```").next());
        assert_eq!(blocks.collect::<Vec<_>>().join("\n"), read(file));
    }
    // `runs` panics unless each variant has its expected verdict.
    let runs = runs(&acked::registry(), root.join("tour/acked.ron"));
    assert_eq!(runs.len(), 2);
}

#[test]
fn tutorials_quote_their_templates() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let read = |file: &str| {
        fs::read_to_string(root.join(file))
            .expect("the file should be readable")
            .replace("\r\n", "\n")
    };
    let page = read("docs/writing-a-protocol.md");
    let (_, rest) = page.split_once("## The context").expect("the section should exist");
    let templates = ["service", "custom", "consensus"]
        .map(|port| read(&format!("cli/commands/template/ports/{port}/lib.rs")));
    let examples = ["tests/tour/election.rs", "examples/dispatch/src/lib.rs"].map(read);
    for (page, sources) in [
        (rest, [&templates[..], &examples].concat()),
        (&read("docs/layers.md"), vec![read("tests/tour/layer.rs")]),
        (&read("README.md"), vec![read("tests/tour/relay.rs")]),
    ] {
        for block in page.split("```rust\n").skip(1).filter_map(|rest| rest.split("```").next()) {
            assert!(sources.iter().any(|source| source.contains(block)), "no source has:\n{block}");
        }
    }
}

/// The hosted protocol example works as documented.
#[test]
fn custom_protocol_can_be_hosted() {
    embed::main().expect("the two hosted nodes should exchange a message");
}

/// The hosting example matches the code in the guide.
#[test]
fn guide_matches_hosting_example() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let read =
        |file: &str| fs::read_to_string(root.join(file)).expect("the file should be readable");
    let page = read("docs/hosting.md");
    let example = read("cli/examples/embed.rs");
    let strip_indentation =
        |text: &str| -> String { text.lines().map(|line| line.trim().to_owned() + "\n").collect() };
    let page = page.replace("\r\n", "\n");
    let excerpt = page
        .split("# Shipping a protocol in a service")
        .nth(1)
        .and_then(|rest| rest.split("```rust\n").nth(1))
        .and_then(|rest| rest.split("```").next())
        .expect("the guide should have a hosting example");
    assert!(
        strip_indentation(&example).contains(&strip_indentation(excerpt)),
        "docs/hosting.md does not match cli/examples/embed.rs"
    );
}

/// Raft runs on fair-loss links, so its layers are a whole node.
#[test]
fn a_built_in_protocol_is_embedded_with_the_defaults_of_a_scenario() {
    use stormglass::consensus::raft::RaftSettings;
    use stormglass::consensus::replicated_log::LogRequest;
    use stormglass::prelude::*;
    use stormglass::udp::{Host, Peer, Peers};

    for arguments in ["", "pre_vote: false, heartbeat_every: 20ms"] {
        let text = format!(r#"Scenario(name: "raft", nodes: 3, protocol: Raft({arguments}))"#);
        let scenario = run::testing::parse(stormglass::builtin_registry(), &text);
        let settings: RaftSettings = stormglass::settings::parse(3, arguments).unwrap();
        assert_eq!(
            format!("{:?}", Some(settings)),
            format!("{:?}", scenario.protocol.settings::<RaftSettings>())
        );
    }
    let error = stormglass::settings::parse::<RaftSettings>(3, "prevote: false").unwrap_err();
    assert!(error.to_string().contains("pre_vote"), "{error}");

    let address = std::net::UdpSocket::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let peers = Peers::new("raft", None, &[Peer { id: NodeId(0), address, key: None }]).unwrap();
    let settings: RaftSettings = stormglass::settings::parse(1, "").unwrap();
    let host = Host::new(NodeId(0), &peers).volatile();
    let mut node = host.start(move |context| settings.layers(context.me)).unwrap();
    node.request(&LogRequest::Append(Text::from("x"))).unwrap();
    assert!(node.indications().any(|it| it.to_string().contains(r#""x""#)));
}
