//! `view --live`, through HTTP. `extensions/playground/page/test` tests the page.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Stdio};

use serde_json::{Value, json};

use crate::common::{run_combined, run_successfully, stormglass, temp_dir};

const MULTICAST: &str = r#"Scenario(name: "m", nodes: 3, protocol: BestEffortMulticast, links: Weaker(FairLoss), workload: [(at: "1ms", node: 0, do: Multicast("a"))], expect: ["eventually agreement within 1s"])"#;

struct Server {
    child: Child,
    host: String,
    token: String,
}

#[expect(clippy::unwrap_used, reason = "any error fails the test")]
impl Server {
    /// Serves `text` as the file `m.ron` in `directory`.
    fn start(directory: &Path, text: &str) -> Server {
        fs::write(directory.join("m.ron"), text).unwrap();
        let mut child = stormglass()
            .args(["view", "-q", "--live", "m.ron"])
            .current_dir(directory)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let url = BufReader::new(child.stdout.take().unwrap()).lines().next().unwrap().unwrap();
        let parts = Vec::from_iter(url.split('/'));
        Server { child, host: parts[2].to_owned(), token: parts[3].to_owned() }
    }

    fn send(&self, request: &str, headers: &str, body: &str) -> String {
        let mut stream = TcpStream::connect(&self.host).unwrap();
        let text = format!(
            "{request} HTTP/1.1\r\n\
             {headers}\r\n\
             Connection: close\r\n\
             Content-Length: {}\r\n\
             \r\n\
             {body}",
            body.len()
        );
        stream.write_all(text.as_bytes()).unwrap();
        std::io::read_to_string(stream).unwrap()
    }

    /// Returns the final reply to a request about the scenario `text`.
    fn call(&self, name: &str, text: &str, mut parameters: Value) -> Value {
        let post = |path: &str, body: &str| -> Value {
            let response = self.send(
                &format!("POST /{}/{path}", self.token),
                &format!("Host: {}", self.host),
                body,
            );
            serde_json::from_str(response.split_once("\r\n\r\n").unwrap().1).unwrap()
        };
        parameters["document"] = json!({ "path": "m.ron", "text": text });
        let job = post("jobs", &json!({ name: parameters }).to_string());
        std::iter::repeat_with(|| post(&format!("jobs/{job}"), ""))
            .find(|it| it.is_object() && it["progress"].is_null())
            .unwrap()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

#[test]
fn checks_the_token_the_host_and_the_origin() {
    let directory = temp_dir();
    let server = Server::start(directory.path(), MULTICAST);
    assert!(server.host.starts_with("127.0.0.1:"));
    let token = server.token.as_str();
    let host = format!("Host: {}", server.host);
    for (token, headers, status) in [
        (token, host.as_str(), "200"),
        (&token[1..], &host, "403"),
        (token, "Host: example.com", "403"),
        (token, &format!("{host}\r\nOrigin: http://example.com"), "403"),
        (token, &format!("{host}\r\nOrigin: null"), "403"),
    ] {
        let response = server.send(&format!("GET /{token}/file"), headers, "");
        assert_eq!(response.split(' ').nth(1), Some(status), "{headers}");
    }
}

#[test]
fn uses_only_the_files_and_programs_of_the_named_scenario() {
    let directory = temp_dir();
    let [own, other] = ["own.txt", "other.txt"].map(|name| {
        fs::write(directory.path().join(name), "0 1\n1 2\n0 2\n").unwrap();
        MULTICAST.replace("nodes", &format!("topology: File({name:?}), nodes"))
    });
    let server = Server::start(directory.path(), &own);
    assert!(server.call("run", &own, json!({}))["result"]["trace"].is_string());
    let program = MULTICAST
        .replace(
            "BestEffortMulticast, links: Weaker(FairLoss)",
            r#"Maelstrom(workload: Echo, program: "sh", mode: Library)"#,
        )
        .replace(r#"Multicast("a")"#, "Echo")
        .replace("eventually agreement within 1s", "always valid_responses");
    let python =
        MULTICAST.replace("BestEffortMulticast, links: Weaker(FairLoss)", r#"Python("node.py")"#);
    for (text, reason) in [
        (other, "other.txt"),
        (program, "cannot choose a program"),
        (python, "cannot choose a program"),
    ] {
        for name in ["run", "search", "sweep", "state", "edit"] {
            let parameters = json!({
                "protocols": [],
                "with_faults": true,
                "node": 0,
                "event": 1,
                "action": { "drop": { "send": 3 } },
            });
            let reply = server.call(name, &text, parameters);
            assert!(reply["error"].to_string().contains(reason), "{reply}");
        }
    }
}

#[cfg(unix)]
#[test]
fn uses_only_the_versions_of_the_named_scenario() {
    let directory = temp_dir();
    let scenario = |name: &str, at: &str| {
        let marker = directory.path().join(name).display().to_string();
        let script = format!(r#"touch '{marker}'; while read l; do echo '{{"wake": null}}'; done"#);
        format!(
            r#"(name: "m", nodes: 2, protocol: Maelstrom(workload: Echo, program: "sh", args: ["-c", "exit"], mode: Library),
            faults: [Upgrade(0, {{"protocol.args.1": {script:?}}}, at: {at})], stop: (at: 50ms, when: Never))"#
        )
    };
    let server = Server::start(directory.path(), &scenario("OWN", "10ms"));
    server.call("run", &scenario("OWN", "0s"), json!({}));
    assert!(directory.path().join("OWN").exists());
    let reply = server.call("run", &scenario("FOREIGN", "0s"), json!({}));
    assert!(reply["error"].to_string().contains("cannot choose a program"), "{reply}");
    assert!(!directory.path().join("FOREIGN").exists());
}

#[test]
fn the_command_reproduces_each_action() {
    let directory = temp_dir();
    let server = Server::start(directory.path(), MULTICAST);
    run_successfully(directory.path(), &["run", "m.ron"]);
    // Events 2 to 4 send the message to nodes 0 to 2.
    for (action, expected) in [
        (json!({ "drop": { "send": 3 } }), "node 1 never delivered"),
        (json!({ "crash_after": { "send": 3 } }), "node 2 never delivered"),
        (json!({ "cut": { "nodes": [0, 2], "at_ns": 0 } }), "node 2 never delivered"),
        (json!({ "delay": { "send": 4, "by": "2s" } }), "virtual time 2002ms"),
    ] {
        let reply = server.call("edit", MULTICAST, json!({ "action": action }));
        fs::write(directory.path().join("edited.ron"), reply["result"].as_str().unwrap()).unwrap();
        let (report, _) = run_combined(directory.path(), &["run", "edited.ron"]);
        assert!(report.contains(expected), "{report}");
    }
}

#[test]
fn actions_combine_with_earlier_faults() {
    let directory = temp_dir();
    let server = Server::start(directory.path(), MULTICAST);
    let mut text = MULTICAST.to_owned();
    let delay = json!({ "delay": { "send": 3, "by": "2ms" } });
    for action in [
        &delay,
        &delay,
        &json!({ "crash_after": { "send": 3 } }),
        &json!({ "end_fault": { "fault": 0, "after_ns": 5000 } }),
    ] {
        let reply = server.call("edit", &text, json!({ "action": action }));
        text = reply["result"].as_str().unwrap_or_else(|| panic!("{reply}")).to_owned();
    }
    assert!(text.contains(r#"AfterSends(1), for: "5us")"#) && text.contains("by 4ms"), "{text}");
}

#[test]
fn a_plot_varies_the_size_parameter_and_reports_heartbeats() {
    let directory = temp_dir();
    let text = MULTICAST
        .replace("Weaker(FairLoss)", "Assumed(Reliable)")
        .replace("nodes: 3", r#"params: {"k": 2}, nodes: "k + 1", stop: (at: "1100ms")"#);
    let reply = Server::start(directory.path(), &text).call(
        "sweep",
        &text,
        json!({ "protocols": ["LazyMulticast"], "with_faults": false }),
    );
    let chart = reply["result"][0].to_string();
    assert!(chart.contains("vs. k") && chart.contains("background traffic"), "{reply}");
}

#[test]
#[cfg(unix)]
fn searches_and_plots_only_the_named_python_class() {
    if !crate::prerequisites::has_python() {
        return;
    }
    let directory = temp_dir();
    let code = include_str!("../../../extensions/playground/exercises/your-protocol/node.py");
    let text =
        include_str!("../../../extensions/playground/exercises/your-protocol/your-protocol.ron");
    fs::write(directory.path().join("node.py"), code).unwrap();
    for name in ["other.py", "node4.py"] {
        fs::write(directory.path().join(name), format!("open('started', 'w')\n{code}")).unwrap();
    }
    let server = Server::start(directory.path(), text);
    let search = server.call("search", text, json!({}));
    let minimized = search["result"]["minimized"].as_str().unwrap_or_else(|| panic!("{search}"));
    assert!(server.call("run", minimized, json!({}))["result"]["trace"].is_string());
    let plot = |text: &str, others: &[&str]| {
        server.call("sweep", text, json!({ "protocols": others, "with_faults": false }))
    };
    assert!(plot(text, &["EagerMulticast"])["result"][0].is_string());
    for reply in [
        plot(text, &[r#"Python("other.py")"#]),
        plot(&text.replace("node.py", "other.py"), &[]),
        plot(&text.replace("node.py", "node{n}.py"), &[]),
        server.call("edit", text, json!({ "action": { "protocol": r#"Python("other.py")"# } })),
    ] {
        assert!(reply["error"].is_string(), "{reply}");
    }
    assert!(!directory.path().join("started").exists());
}
