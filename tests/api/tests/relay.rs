//! The tests of the front page, and checks that the page shows this crate.

#[test]
fn survives_random_faults() {
    use stormglass::testing::Check;

    Check::new::<relay::Relay>("scenarios/relay.ron").seeds(100).assert_passes();
}

#[test]
fn keeps_its_traces() {
    let registry = stormglass::Registry::new().with::<relay::Relay>();
    for run in stormglass::testing::runs(&registry, "scenarios") {
        insta::with_settings!({description => run.model()}, {
            insta::assert_snapshot!(run.title().replace('/', "."), run.snapshot());
        });
    }
}

#[test]
fn runs_over_udp() -> Result<(), Box<dyn std::error::Error>> {
    use std::net::UdpSocket;
    use std::time::Duration;

    use stormglass::links::{ReliableLink, RetransmissionConfig};
    use stormglass::multicast::Multicast;
    use stormglass::prelude::*;
    use stormglass::udp::{NodeContext, Peer, Peers, host};

    // Two free ports on this host. A deployment reads its addresses with `Peers::read`.
    let sockets = [UdpSocket::bind("127.0.0.1:0")?, UdpSocket::bind("127.0.0.1:0")?];
    let mut peers = Vec::new();
    for (id, socket) in (0..).map(NodeId).zip(sockets) {
        peers.push(Peer { id, address: socket.local_addr()?, key: None });
    }
    let peers = Peers::new("relay", None, &peers)?;

    // UDP is a fair-loss link, so the protocol needs a layer that retransmits.
    let stack = |context: &NodeContext| {
        let link = ReliableLink::new(RetransmissionConfig::default());
        relay::Relay::protocol((), context.me).over(link)
    };
    let sender = host(NodeId(0), &peers, stack)?;
    let mut receiver = host(NodeId(1), &peers, stack)?;

    sender.request(&Multicast(Text::from("hello")))?;
    let delivery = receiver.recv_timeout(Duration::from_secs(10))?;
    assert_eq!(delivery.map(|it| it.payload), Some(Text::from("hello")));
    Ok(())
}

const FRONT_PAGE: &str = include_str!("../../../cli/src/front_page.md");

/// Returns the code blocks of the front page in a language.
fn blocks(language: &str) -> impl Iterator<Item = &str> {
    let fenced = FRONT_PAGE.split("```").skip(1).step_by(2);
    fenced.filter_map(move |block| block.strip_prefix(language)?.strip_prefix('\n'))
}

#[test]
fn the_front_page_shows_the_files_of_this_crate() {
    let files = [
        include_str!("../src/lib.rs"),
        include_str!("../src/main.rs"),
        include_str!("../scenarios/relay.ron"),
        include_str!("relay.rs"),
    ];
    let shown = Vec::from_iter(blocks("rust").chain(blocks("ron")));
    assert_eq!(shown.len(), 6);
    for block in shown {
        assert!(files.iter().any(|file| file.contains(block)), "{block}");
    }
}

#[test]
fn the_commands_of_the_front_page_succeed() {
    let directory = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("relay");
    let _ = std::fs::remove_dir_all(&directory);
    std::fs::create_dir_all(directory.join("scenarios")).unwrap();
    std::fs::copy("scenarios/relay.ron", directory.join("scenarios/relay.ron")).unwrap();
    for line in blocks("sh").flat_map(str::lines) {
        let arguments = line.strip_prefix("cargo run -- ").expect("a command should run the crate");
        let mut command = std::process::Command::new(env!("CARGO_BIN_EXE_relay"));
        let output = command.args(arguments.split(' ')).current_dir(&directory).output().unwrap();
        assert!(output.status.success(), "{line}\n{output:?}");
    }
    assert!(directory.join("cost.svg").is_file());
}
