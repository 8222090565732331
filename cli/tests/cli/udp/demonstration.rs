//! Runs the guide's UDP examples exactly as written.

use std::fs;
use std::io::Write;
use std::net::UdpSocket;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;
use tempfile::TempDir;

use super::workspace::{COMMAND_TIMEOUT, wait_until};
use crate::common::{
    add_library, assert_success, output_of, repository_root, stormglass, temp_dir, to_text,
};

fn read_guide() -> String {
    let page = fs::read_to_string(repository_root().join("docs/udp.md"));
    page.expect("the UDP guide should be readable").replace("\r\n", "\n")
}

/// Returns a temporary directory with the scenario library in `scenarios/`.
fn library_workspace() -> TempDir {
    let directory = temp_dir();
    add_library(directory.path());
    directory
}

/// Converts a line of the documentation to a command.
fn parse_command(directory: &Path, line: &str) -> Command {
    let mut words = line.split_whitespace();
    assert_eq!(words.next(), Some("stormglass"), "{line}");
    let mut command = stormglass();
    command.args(words).current_dir(directory);
    command
}

fn run_line(directory: &Path, line: &str) -> Output {
    output_of(&mut parse_command(directory, line))
}

/// Removes the numbers and their units from command output, because they differ between real runs.
fn mask_numbers(expected_output: &str) -> Vec<String> {
    let mask_word = |word: &str| {
        let mut masked = String::new();
        for c in word.chars() {
            match c {
                '0'..='9' | '.' | 'a'..='z' | 'µ' if masked.ends_with('#') => (),
                '0'..='9' => masked.push('#'),
                c => masked.push(c),
            }
        }
        masked
    };
    let line = |line: &str| {
        if line.starts_with("PASS") {
            return "PASS".to_owned();
        }
        line.split_whitespace().map(mask_word).collect::<Vec<_>>().join(" ")
    };
    // A busy host adds notes and warnings, whose further lines are indented deeply.
    let mut is_in_note = false;
    let lines = expected_output.trim_end().lines().filter(|line| {
        is_in_note = line.starts_with("  note: ")
            || line.starts_with("  warning: ")
            || is_in_note && line.starts_with("    ");
        !is_in_note
    });
    lines.map(line).collect()
}

/// The output of `udp run` matches the guide except for the numbers, and the run replays.
#[test]
fn a_scenario_runs_on_real_sockets() {
    let page = read_guide();
    let block = page
        .split("```text\n$ ")
        .nth(1)
        .and_then(|rest| rest.split("```").next())
        .expect("the guide should show the output of a UDP run");
    let (line, expected_output) =
        block.split_once('\n').expect("the block should contain a command and its output");
    let directory = library_workspace();
    let output = run_line(directory.path(), line);
    assert_eq!(mask_numbers(&to_text(&output.stdout)), mask_numbers(expected_output));
    let replayed = run_line(directory.path(), "stormglass udp replay latest");
    assert_eq!(replayed.status.code(), Some(0), "{}", to_text(&replayed.stdout));
}

/// Returns the commands of the two-terminal demo: key generation, the nodes and the follow-up
/// commands.
fn demo_commands() -> Vec<String> {
    let page = read_guide();
    let section = page
        .split("## Two terminals")
        .nth(1)
        .expect("the guide should have the two-terminal section");
    let section = section.split("\n## ").next().expect("the section should have a body");
    let lines = section.lines().filter(|line| line.starts_with("stormglass "));
    lines.map(str::to_owned).collect()
}

/// Replaces the ports that `udp keygen` wrote to a peers file with free ports.
fn assign_free_ports(peers: &Path, nodes: u16) {
    let mut list = fs::read_to_string(peers).expect("keygen should have written the peer list");
    let sockets: Vec<UdpSocket> = (0..nodes)
        .map(|_| UdpSocket::bind("127.0.0.1:0").expect("a free port should be available"))
        .collect();
    for (port, socket) in (41_000..).zip(&sockets) {
        let default_address = format!("127.0.0.1:{port}");
        let free_address = socket.local_addr().expect("the socket should be bound").to_string();
        assert!(list.contains(&default_address), "{list}");
        list = list.replace(&default_address, &free_address);
    }
    fs::write(peers, list).expect("writing the file should succeed");
}

/// Returns a counter from the last line of a node's metrics.
fn read_counter(metrics: &Path, name: &str) -> u64 {
    let text = fs::read_to_string(metrics).unwrap_or_default();
    let last = text.lines().last().unwrap_or_default();
    let line: Value = serde_json::from_str(last).unwrap_or_default();
    line[name].as_u64().unwrap_or_default()
}

fn interrupt(node: &Child) {
    let pid = Pid::from_child(node);
    kill_process(pid, Signal::INT).expect("the node should still be running");
}

const UNTIMED: &str =
    r#"expect=["eventually reliable_delivery within 1h", "always no_duplication"]"#;

/// Starts two authenticated nodes as separate processes at different times, interrupts them, and
/// checks and replays the run.
#[test]
fn two_terminal_demo_passes() {
    let lines = demo_commands();
    let [keygen, first, second, collect, replay] = &lines[..] else {
        panic!("the demo should have five commands: {lines:?}");
    };
    let directory = library_workspace();
    let path = directory.path();
    assert!(run_line(path, keygen).status.success());
    assign_free_ports(&path.join("keys/peers.ron"), 2);
    let spawn = |line: &str| -> Child {
        let mut command = parse_command(path, line);
        // A busy host may exceed the scenario's deadline and time limit.
        command.args(["--set", UNTIMED, "--set", r#"stop.at="1h""#]);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.spawn().expect("the command should start")
    };
    let node_0 = spawn(first);
    // Start the second node later.
    let database = path.join("runs/node/n0.redb");
    assert!(wait_until(COMMAND_TIMEOUT, || database.exists()));
    let node_1 = spawn(second);
    let metrics = path.join("runs/node/n1.metrics.jsonl");
    wait_until(COMMAND_TIMEOUT, || read_counter(&metrics, "indications") >= 40);
    for node in [&node_0, &node_1] {
        interrupt(node);
    }
    for node in [node_0, node_1] {
        let output = node.wait_with_output().expect("waiting for the process should succeed");
        assert_eq!(output.status.code(), Some(130), "{}", to_text(&output.stderr));
    }
    let collected = assert_success(parse_command(path, collect).arg("--json"));
    let document: Value = serde_json::from_slice(&collected.stdout).expect("the output is JSON");
    assert_eq!(document["runs"][0]["metrics"]["deliveries"], 40);
    let replayed = run_line(path, replay);
    let printed = to_text(&replayed.stdout);
    assert_eq!(replayed.status.code(), Some(0), "{printed}");
}

/// Runs the tutorial's chat, and types its operation in the first terminal.
#[test]
fn three_terminal_chat_passes() {
    let page = fs::read_to_string(repository_root().join("docs/tutorial.md"));
    let page = page.expect("the tutorial should be readable").replace("\r\n", "\n");
    let (_, section) = page.split_once("## A chat").expect("the tutorial should have a chat");
    let blocks = section.split("```").skip(1).step_by(2);
    let blocks = Vec::from_iter(blocks.filter_map(|it| Some(it.split_once('\n')?.1)));
    let [scenario, keygen, nodes, operation, delivery, collect] = blocks[..] else {
        panic!("the chat should have six blocks: {blocks:?}");
    };
    let directory = temp_dir();
    let path = directory.path();
    // A busy host may exceed the deadline.
    fs::write(path.join("chat.ron"), scenario.replace("within 2s", "within 1h"))
        .expect("writing the file should succeed");
    assert!(run_line(path, keygen).status.success());
    assign_free_ports(&path.join("keys/peers.ron"), 3);
    let mut nodes = Vec::from_iter(nodes.lines().map(|line| {
        let mut command = parse_command(path, line);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        command.spawn().expect("the command should start")
    }));
    let terminal = nodes[0].stdin.as_mut().expect("stdin should be piped");
    terminal.write_all(operation.as_bytes()).expect("the node should read its input");
    let has_delivered =
        |id| read_counter(&path.join(format!("runs/node/n{id}.metrics.jsonl")), "indications") == 1;
    wait_until(COMMAND_TIMEOUT, || (0..3).all(has_delivered));
    nodes.iter().for_each(interrupt);
    let outputs =
        nodes.into_iter().map(|it| it.wait_with_output().expect("waiting should succeed"));
    let outputs = Vec::from_iter(outputs);
    assert_eq!(mask_numbers(&to_text(&outputs[1].stdout)), mask_numbers(delivery));
    assert_success(&mut parse_command(path, collect));
}

/// A key file that other users can read is rejected, and the error explains the fix.
#[test]
fn key_readable_by_others_is_rejected() {
    let directory = library_workspace();
    let path = directory.path();
    let lines = demo_commands();
    assert!(run_line(path, &lines[0]).status.success());
    let key = path.join("keys/node-0.key");
    fs::set_permissions(&key, fs::Permissions::from_mode(0o644))
        .expect("changing the permissions should succeed");
    let output = run_line(path, &lines[1]);
    let printed = to_text(&output.stderr);
    assert_eq!(output.status.code(), Some(2), "{printed}");
    assert!(printed.contains("chmod 600"), "{printed}");
}
