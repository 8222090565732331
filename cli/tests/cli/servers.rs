//! Tests of unmodified network servers, with the small programs in `inputs/servers`.

#![cfg(unix)]

use std::process::Command;

use crate::external::{Project, repository_file};
use crate::prerequisites::has_namespaces;

/// Creates `s.ron`, with one server and one client that run `program` with their arguments.
fn project(program: &str, [server, client]: [&str; 2], fields: &str) -> Project {
    let project =
        Project::with_python(&repository_file(&format!("cli/tests/inputs/servers/{program}")));
    project.write("s.ron", &format!(
        r#"(name: "s", nodes: 2, network: (fifo: true), {fields}, protocol: Servers(workload: GSet,
            servers: {{"db": (command: "/scenario/node {server}")}}, client: "/scenario/node {client}"))"#));
    project
}

/// Adds elements until 2 s, and reads them at 40 s.
fn store(mode: &str, faults: &str) -> Project {
    project(
        "store.py",
        [mode, "client"],
        &format!(
            r#"workload: [(every: "200ms", from: "200ms", until: "2s", node: 1, do: Broadcast), (at: "40s", node: 1, do: Read)],
        faults: [{faults}], expect: ["eventually convergence within 1s"], stop: (at: "41s", when: Never)"#
        ),
    )
}

#[test]
fn system_calls_behave_as_on_linux() {
    if !has_namespaces() {
        return;
    }
    let project = project("kernel.py", ["serve", "db-0"], r#"stop: (at: "10s", when: Never)"#);
    assert!(
        Command::new("sh")
            .args(["./node", "native"])
            .current_dir(project.path())
            .status()
            .unwrap()
            .success()
    );
    project.expect("run s.ron --check-determinism", 0, &["identical in both runs"]);
    project.expect("trace --kinds log", 0, &["all checks passed"]);
}

#[test]
fn only_a_power_loss_before_writeback_loses_unsynced_writes() {
    if !has_namespaces() {
        return;
    }
    for (mode, fault, code, log) in [
        ("lazy", r#"Crash(node: "db", at: "1.1s", for: "0.5s")"#, 1, "power loss: /data/log lost"),
        ("lazy", r#"Kill(node: "db", at: "1.1s", for: "0.5s")"#, 0, "Connection refused"),
        ("lazy", r#"Crash(node: "db", at: "31s", for: "0.5s")"#, 0, ""),
        ("sync", r#"Crash(node: "db", at: "1.1s", for: "0.5s")"#, 0, "timed out"),
        ("sync", r#"Crash(node: "db", at: "3s", for: "1s", disk: Lost)"#, 1, ""),
        (
            "sync",
            r#"SlowDisk(node: "db", latency: Fixed("0.15s"), at: "1s", for: "0.3s")"#,
            0,
            "timed out",
        ),
        ("sync", r#"Isolate(node: "db", at: "1.1s", for: "0.5s")"#, 0, "timed out"),
    ] {
        let project = store(mode, fault);
        project.expect("run s.ron --strict", code, &[]);
        project.expect("trace --kinds log", 0, &[log]);
    }
}

#[test]
fn search_shrinks_and_explains_a_lost_write() {
    if !has_namespaces() {
        return;
    }
    let project = store("lazy", "");
    let report = project.expect(
        "check s.ron --chaos --fail-fast --for 20min -j 2 --check-determinism",
        1,
        &["triggered by a power loss, minimized", "db  loses power", "unsynced bytes"],
    );
    assert_eq!(report.matches("Crash(").count(), 1, "{report}");
    project.expect("view latest -o run.html", 0, &[]);
    project.expect("export --to pcapng -o run.pcapng", 0, &[]);
}

#[test]
fn an_explanation_lists_the_three_largest_losses() {
    if !has_namespaces() {
        return;
    }
    let project = store("lazy", r#"Crash(node: "db", at: "1.1s", for: "0.5s")"#);
    let writes = "for name in range(30): open(f'/data/{name}', 'w').write('x' * 50_000)\n";
    let program = repository_file("cli/tests/inputs/servers/store.py");
    project.write("node.py", &format!("{writes}{program}"));
    let report = project.expect("run s.ron", 1, &[]);
    assert_eq!(report.matches("power loss: ").count(), 3, "{report}");
    assert!(!report.contains("/data/log lost"), "{report}");
}

#[test]
fn only_the_exit_of_a_working_server_is_a_failure() {
    if !has_namespaces() {
        return;
    }
    store("fragile", r#"Kill(node: 0, at: "1s", for: "1s")"#).expect(
        "run s.ron",
        5,
        &["restarted from a kill", "FileExistsError"],
    );
    for (source, expected) in [
        ("raise SystemExit('bad option')", "stderr: bad option"),
        ("pass", "must stay in the foreground"),
        (
            "import ctypes; assert ctypes.CDLL(None).syscall(425) > 0",
            "unsupported system call `io_uring_setup`",
        ),
    ] {
        let project = store("", "");
        project.write("node.py", source);
        project.expect("run s.ron", 3, &[expected, "ERROR   no verdict"]);
        project.expect(
            "trace --kinds log",
            0,
            &[expected.strip_prefix("stderr: ").unwrap_or_default()],
        );
        project.expect("check s.ron --chaos", 2, &[expected]);
    }
    let project = store("", "");
    project.write("node", "#!/bin/sh\nflock . flock . true");
    project.expect(
        r#"run s.ron --set protocol.busy_timeout="3s""#,
        3,
        &["hung in the system call `flock`"],
    );
}

#[test]
fn examples_are_valid_and_inapplicable_faults_are_not() {
    let project = Project::with_script("");
    for name in ["etcd", "nats", "sentinel", "tokio"] {
        project.write("s.ron", &repository_file(&format!("examples/servers/{name}/{name}.ron")));
        project.expect("validate s.ron", 0, &[]);
    }
    for fault in [
        "TornWrite(node:0)",
        r#"Leave(node:0,at:"1s")"#,
        "BrownOut(node:0,factor:2)",
        "Byzantine(node:0,behavior:[Replay()])",
    ] {
        project.expect(
            &format!("run s.ron --set faults=[{fault}]"),
            2,
            &["does not apply to `Servers`"],
        );
    }
    project.expect("run s.ron --set nodes=3", 2, &["no node is left for the client"]);
    project.expect(
        r#"run eager-sender-crash --set faults=[Kill(node:0,at:"1ms")]"#,
        2,
        &["use `Crash`"],
    );
}

#[test]
fn a_cluster_without_a_final_read_does_not_pass() {
    if !has_namespaces() {
        return;
    }
    let project = Project::with_script("");
    project.write("s.ron", r##"(name: "s", nodes: 2, protocol: Servers(workload: LinKv, servers: {"db": (command: "sleep 99")},
            client: r#"read line; echo '{"type": "write_ok", "in_reply_to": 1}'; sleep 99"#), expect: ["always linearizability"],
            workload: [(at: "1s", node: 1, do: Put), (at: "2s", node: 1, do: FinalRead)], stop: (at: "9s", when: Never))"##);
    project.expect("run s.ron", 3, &["no final read succeeded"]);
}

#[test]
fn the_scenario_in_the_guide_is_valid() {
    let (project, guide) = (Project::with_script(""), repository_file("docs/servers.md"));
    project.write("s.ron", guide.split("```").find_map(|it| it.strip_prefix("ron")).unwrap());
    project.expect("validate s.ron", 0, &["0 errors, 0 warnings"]);
}
