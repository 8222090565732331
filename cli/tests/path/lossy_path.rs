//! Tests links over real sockets, with seeded loss and duplication injected by the scenario's network model.

use std::net::UdpSocket;

use crate::pair::{
    EACH_WAY, LINKS, assert_exactly_once, figure, first_run, link, scenario, stormglass,
};
use serde_json::Value;
use tempfile::TempDir;

/// Loss and duplication rates of the parameter grid.
const LOSSES: [f64; 4] = [0.0, 0.1, 0.3, 0.5];
const DUPLICATIONS: [f64; 2] = [0.0, 0.1];

/// Runs the pair on real sockets with this loss and duplication.
fn run(loss: f64, dup: f64, words: &[String], wanted: i32) -> Value {
    let folder = TempDir::new().expect("a folder");
    let output = stormglass()
        .args(["udp", "run", "--json", "-p"])
        .arg(format!("loss={loss}"))
        .arg("-p")
        .arg(format!("dup={dup}"))
        .args(words)
        .arg("--runs")
        .arg(folder.path())
        .arg(scenario())
        .output()
        .expect("the command can be run");
    assert_eq!(
        output.status.code(),
        Some(wanted),
        "{words:?} {}",
        String::from_utf8_lossy(&output.stderr)
    );
    first_run(&output)
}

/// Asserts that loss and duplication match the scenario, and that every transmitted copy is accounted for.
fn assert_path(run: &Value, loss: f64, dup: f64, what: &str) {
    let metric = |name: &str| figure(run, &format!("/metrics/{name}"));
    let (messages, lost, doubled) = (metric("messages"), metric("lost"), metric("duplicated"));
    // The draws are seeded, so these rates cannot exceed their bounds by chance.
    let share = lost as f64 / messages as f64;
    assert!(
        (share - loss).abs() < 0.02,
        "{what}: lost {lost} of {messages}"
    );
    let share = doubled as f64 / messages as f64;
    assert!(
        (share - dup * (1.0 - loss)).abs() < 0.02,
        "{what}: doubled {doubled} of {messages}"
    );
    let parts = run["datagrams"].as_array().expect("a list");
    let sum = |name: &str| -> u64 {
        let counts = parts.iter().map(|part| figure(part, name));
        counts.sum()
    };
    assert_eq!(
        sum("/messages/sent"),
        messages + doubled - lost,
        "{what}: what was sent and not lost has left"
    );
    let refused = sum("/messages/came") - sum("/messages/taken");
    assert_eq!(refused, 0, "{what}: what came was taken");
}

/// Tests one point of the grid.
fn cell(loss: f64, dup: f64, link_of: (&str, Option<&str>), more: &[&str]) {
    let mut words = link(link_of);
    words.extend(more.iter().map(|word| (*word).to_owned()));
    let what = format!("{} loss {loss} duplication {dup} {more:?}", link_of.0);
    let run = run(loss, dup, &words, 0);
    assert_exactly_once(&run, &what);
    assert_path(&run, loss, dup, &what);
}

fn has_ipv6() -> bool {
    UdpSocket::bind("[::1]:0").is_ok()
}

/// Tests the worst grid point with every link, in one and two processes, over IPv4 and IPv6.
#[test]
fn links_deliver_exactly_once_over_a_lossy_path() {
    cell(0.5, 0.1, LINKS[0], &[]);
    cell(0.3, 0.1, LINKS[1], &["--processes"]);
    let bind = if has_ipv6() { "::1" } else { "127.0.0.1" };
    cell(0.1, 0.1, LINKS[2], &["--bind", bind]);
}

/// Negative control: the raw network fails the same test.
#[test]
fn raw_network_loses_and_duplicates_messages() {
    let bare = ["--set".to_owned(), "links=Weaker(FairLoss)".to_owned()];
    let run = run(0.3, 0.1, &bare, 1);
    let verdict = |name: &str| {
        let properties = run["properties"].as_array().expect("a list");
        let found = properties.iter().find(|property| property["name"] == name);
        found.map(|property| property["verdict"].clone())
    };
    assert_eq!(verdict("reliable_delivery"), Some("violated".into()));
    assert_eq!(verdict("no_duplication"), Some("violated".into()));
    assert_eq!(verdict("no_creation"), Some("held".into()));
    assert!(figure(&run, "/metrics/deliveries") < 2 * EACH_WAY);
}

/// Tests the whole grid with every link, alternating between one and two processes. Takes minutes.
#[test]
#[ignore = "minutes: cargo test --release -p stormglass --test path lossy_path -- --ignored"]
fn links_deliver_exactly_once_at_all_fault_rates() {
    let mut together = [&[][..], &["--processes"][..]].into_iter().cycle();
    for loss in LOSSES {
        for dup in DUPLICATIONS {
            for link in LINKS {
                let sites = together.next().expect("it begins again");
                cell(loss, dup, link, sites);
            }
        }
    }
}
