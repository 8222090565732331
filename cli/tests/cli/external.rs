//! Tests of nodes that are external programs. They need a Unix shell, and most need Python 3.

#![cfg(unix)]

use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::time::Duration;

use tempfile::TempDir;

use crate::common::{repository_root, run_combined, temp_dir};
use crate::prerequisites::{has_python, has_python_and_ptrace, python_executable};

/// A node that calls `handle(body)` for each request after `init`, and sends the returned fields as
/// the response.
const NODE: &str = r#"
import json, os, random, subprocess, sys, threading, time
def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)
HANDLER
for line in sys.stdin:
    message = json.loads(line)
    body, me = message["body"], message["dest"]
    fields = {} if body["type"] == "init" else handle(body)
    if fields is not None:
        send(message["src"], type=body["type"] + "_ok", in_reply_to=body["msg_id"], **fields)
"#;

/// A directory with the executable `node`.
pub struct Project(TempDir);

impl Project {
    pub fn with_script(script: &str) -> Project {
        let project = Project(temp_dir());
        project.write("node", script);
        let executable = fs::Permissions::from_mode(0o755);
        fs::set_permissions(project.path().join("node"), executable)
            .expect("the file should exist");
        project
    }

    /// Creates a project whose `node` is a shell script that runs Python, as version managers do.
    pub fn with_python(source: &str) -> Project {
        let python = python_executable().expect("Python 3 should be installed");
        let project = Project::with_script(&format!(
            "#!/bin/sh\n'{python}' -S \"$(dirname \"$0\")/node.py\" \"$@\"\n"
        ));
        project.write("node.py", source);
        project
    }

    fn with_handler(handler: &str) -> Project {
        Project::with_python(&NODE.replace("HANDLER", handler))
    }

    /// Moves the files to a new directory in `parent`.
    fn moved_into(self, parent: &Path) -> Project {
        let moved = Project(TempDir::new_in(parent).expect("the parent should be writable"));
        fs::rename(self.path(), moved.path()).expect("the directory should be movable");
        moved
    }

    pub fn path(&self) -> &Path {
        self.0.path()
    }

    pub fn write(&self, name: &str, text: &str) {
        fs::write(self.path().join(name), text).expect("the directory should be writable");
    }

    /// Writes `s.ron`, in which one node gets a request at 1 s, 2 s and 3 s.
    fn write_scenario(&self, settings: &str, faults: &str) {
        let settings = if settings.contains("busy_timeout") {
            settings.to_owned()
        } else {
            format!(r#"busy_timeout: "5min", {settings}"#)
        };
        let text = format!(
            r#"(name: "s", nodes: 2, protocol: Maelstrom(workload: UniqueIds, program: "./node", {settings}), faults: [{faults}],
                workload: [(every: "1s", at: "1s", count: 3, node: 0, do: Generate)], expect: ["always unique_ids"])"#
        );
        self.write("s.ron", &text);
    }

    /// Runs a command, checks its exit code and that its output contains each of `expected`, and
    /// returns the output.
    #[track_caller]
    pub fn expect(&self, command: &str, code: i32, expected: &[&str]) -> String {
        let (text, actual) = run_combined(self.path(), &command.split(' ').collect::<Vec<_>>());
        // Reports wrap their lines.
        let words = |text: &str| Vec::from_iter(text.split_whitespace()).join(" ");
        let is_printed = |part: &&str| words(&text).contains(&words(part));
        let is_match = actual == Some(code) && expected.iter().all(is_printed);
        assert!(
            is_match,
            "`{command}` should exit with {code} and print {expected:?}, but exited with \
             {actual:?}:\n{text}"
        );
        text
    }
}

pub fn repository_file(path: &str) -> String {
    fs::read_to_string(repository_root().join(path)).expect("the file should exist")
}

/// Runs the commands of the guide's first section on the example that it describes.
#[test]
#[ignore = "slow: searches and shrinks a Python program"]
fn guide_leads_to_a_minimized_failure() {
    if !has_python_and_ptrace() {
        return;
    }
    let project = Project::with_python(&repository_file("examples/nodes/python/broadcast.py"));
    let guide = repository_file("docs/external-nodes.md");
    let commands: Vec<&str> =
        guide.lines().filter_map(|line| line.strip_prefix("stormglass ")).take(3).collect();
    let first = commands[0].replace("examples/nodes/python/broadcast.py", "./node");
    project.expect(&first, 0, &["PASS   4 of 4, identical in both runs", "messages_per_operation"]);
    project.expect(
        commands[1],
        1,
        &["was acknowledged, but was missing at", "broadcast.failures/convergence.ron"],
    );
    project.expect(commands[2], 0, &["partition", "gossip"]);
    project.expect("view latest -o run.html", 0, &[]);
    let correct = first.replace("-- --bug", "--nemesis partition,pause,clock");
    project.expect(&correct, 0, &["PASS", "partitioned"]);
}

#[test]
fn threads_clocks_and_entropy_depend_only_on_the_seed() {
    if !has_python_and_ptrace() {
        return;
    }
    let project = Project::with_handler(
        r#"
order = []
def work(name):
    while True:
        time.sleep(random.random() / 10)
        order.append(name)
for name in "abc":
    threading.Thread(target=work, args=[name], daemon=True).start()
def handle(body):
    child = subprocess.run(["sh", "-c", "sleep 0.01 & wait; echo $$; od -N99999 -x /dev/urandom"], capture_output=True).stdout
    sleeper = subprocess.Popen(["sleep", "100"])
    time.sleep(0.01)
    sleeper.terminate()
    sleeper.wait()
    return {"id": [time.time_ns(), os.urandom(8).hex(), os.getpid(), id(body), hash("x"), order, len(child), hash(child)]}
"#,
    );
    project.write_scenario("", "");
    let fingerprint = |seed: u64| {
        let command = format!("run s.ron --seed {seed} --set stop.at=\"4s\" --check-determinism");
        let text = project.expect(&command, 0, &["4 IDs", "identical in both runs"]);
        text.split_once("fingerprint ").unwrap().1[..19].to_owned()
    };
    let first = fingerprint(1);
    assert_eq!(first, fingerprint(1));
    assert_ne!(first, fingerprint(2));
}

#[test]
fn faults_apply_to_programs_and_stderr_is_traced() {
    if !has_python_and_ptrace() {
        return;
    }
    let project = Project::with_handler(
        r#"
count = 0
def handle(body):
    global count
    count += 1
    time.sleep(0.25)
    print(f"request {count} at {time.time() % 1000:.2f}", file=sys.stderr)
    return {"id": count}
"#,
    );
    let log = |faults: &str, code: i32| {
        project.write_scenario("", faults);
        project.expect("run s.ron", code, &[]);
        let trace = project.expect("trace --kinds log", 0, &[]);
        let entry = |line: &str| {
            Some(format!("{} {}", line.split_once('.')?.0.trim(), line.split_once("request ")?.1))
        };
        trace.lines().filter_map(entry).collect::<Vec<_>>()
    };
    // The wall clock starts at 1,735,689,600 s.
    assert_eq!(log("", 0)[..3], ["1250 1 at 601.25", "2250 2 at 602.25", "3250 3 at 603.25"]);
    assert_eq!(log(r#"Skew(node: 0, by: "5s")"#, 0)[0], "1250 1 at 606.25");
    assert_eq!(log(r#"Pause(node: 0, at: "1.1s", for: "0.5s")"#, 0)[0], "1600 1 at 601.60");
    assert_eq!(log(r#"Crash(node: 0, at: "1.5s", for: "0.1s")"#, 1)[1], "2250 1 at 602.25");
}

#[test]
fn forwarded_request_is_answered_only_at_its_client() {
    if !has_python_and_ptrace() {
        return;
    }
    let project = Project::with_handler(
        r#"
def handle(body):
    if me != "n0":
        print(json.dumps({**message, "dest": "n0"}), flush=True)
    else:
        send(sys.argv[-1] if len(sys.argv) > 1 else message["src"], type="echo_ok", in_reply_to=body["msg_id"], echo=body["echo"])
"#,
    );
    let command = "maelstrom -w echo --bin ./node --nodes 2 --time-limit 2 --availability total";
    project.expect(command, 0, &["ok_ratio = 1"]);
    project.expect(&format!("{command} -- c999"), 1, &["ended with timeout"]);
}

/// Each request causes `own` messages, to any node including the sender, and may be forwarded.
#[test]
fn messages_per_operation_counts_every_message_between_servers_and_no_other() {
    if !has_python_and_ptrace() {
        return;
    }
    let project = Project::with_handler(
        r#"
def handle(body):
    own, server = int(sys.argv[1]), sys.argv[2]
    if body["type"] != "echo":
        return None
    if server not in ("any", me):
        print(json.dumps({**message, "dest": server}), flush=True)
        return None
    for index in range(own):
        send(f"n{index % 3}", type="note")
    return {"echo": body["echo"]}
"#,
    );
    for (own, server) in [(0, "n0"), (1, "any"), (4, "n2")] {
        let command =
            format!("maelstrom -w echo --bin ./node --nodes 3 --time-limit 2 -- {own} {server}");
        let output = project.expect(&command, 0, &[]);
        let value = output.split("messages_per_operation = ").nth(1).unwrap();
        assert_eq!(value.split_whitespace().next(), Some(own.to_string().as_str()), "{output}");
    }
}

#[test]
fn misbehaving_programs_are_reported() {
    if !has_python_and_ptrace() {
        return;
    }
    for (body, expected) in [
        ("print('hello', flush=True)", "not a message; log to stderr instead\n      line: hello"),
        ("raise KeyError('oops')", "stderr: KeyError: 'oops'"),
        ("send(message['src'], type='generate_ok')", "without `in_reply_to`"),
        ("send('n7', type='x')", "`dest` does not exist"),
        ("\n    while True: pass", "was busy for more than 2s"),
        ("\n    while True: print('x' * 99999)", "wrote more than 16 MiB"),
        ("send(me, type='x'); send(me, type='x')", "message storm"),
    ] {
        let project = Project::with_handler(&format!("def handle(body): {body}"));
        let timeout = if expected.contains("busy") { "2s" } else { "1min" };
        project.write_scenario(&format!("busy_timeout: \"{timeout}\", max_message_rate: 100"), "");
        project.expect(
            "run s.ron --check-determinism",
            if expected.contains("busy") { 3 } else { 5 },
            &[expected],
        );
    }
    for (script, expected) in [
        ("#!/bin/sh\necho broken >&2; exit 3", "exit status: 3)\n    stderr: broken"),
        ("#!/bin/sh\nprintf '{}'; sleep 99", "did not respond to `init`"),
        ("#!/no/such/interpreter", "cannot start `./node`"),
    ] {
        Project::with_script(script).expect("maelstrom -w echo --bin ./node", 5, &[expected]);
    }
    Project::with_script("").expect(
        "maelstrom -w echo --bin node.exe",
        2,
        &["cannot start `node.exe`"],
    );
}

#[test]
fn generated_node_runs_and_is_never_overwritten() {
    if !has_python() {
        return;
    }
    let project = Project::with_script("");
    project.expect("new node relay", 0, &["stormglass run relay/relay.ron"]);
    project.expect("run relay/relay.ron", 0, &["PASS   3 of 3"]);
    project.expect("new node relay", 2, &["already exists"]);
    project.expect("new node ../relay", 2, &["not a valid"]);
}

/// `extensions/python/tests` has the other tests of Python nodes. This one needs no Python package.
#[test]
fn python_paths_start_at_the_scenario_file() {
    if !has_python() {
        return;
    }
    let project = Project::with_python(&repository_file("cli/commands/template/python/node.py"));
    let scenario = repository_file("cli/commands/template/python/scenario.ron");
    project.write("s.ron", &scenario);
    project.expect("run s.ron --check-determinism", 0, &["PASS   3 of 3"]);
    fs::create_dir(project.path().join("other")).expect("the directory should be writable");
    project.write("other/s.ron", &scenario);
    project.expect("run other/s.ron", 2, &["there is no Python file node.py"]);
    project.expect(
        r#"run other/s.ron --variant bug --set protocol.directory="..""#,
        1,
        &["✘ eventually agreement"],
    );
    project.expect(
        "run runs/latest/scenario.resolved.ron --allow-programs",
        1,
        &["✘ eventually agreement"],
    );
}

#[test]
fn line_protocol_has_a_disk_and_deadlines() {
    if !has_python() {
        return;
    }
    let project = Project::with_python(
        r#"
import json, sys
def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}))
for step in map(json.loads, sys.stdin):
    message, wake = step["message"], None
    if message is None:
        send(request["src"], type="generate_ok", in_reply_to=request["body"]["msg_id"], id=count)
    elif message["body"]["type"] == "init":
        me, count = message["dest"], message["body"].get("disk", {}).get("count", 0)
        send(message["src"], type="init_ok", in_reply_to=message["body"]["msg_id"])
    else:
        request, count, wake = message, count + 1, step["time"] + 200_000_000
        send("disk", count=count)
        print(json.dumps({"log": f"generated {count}"}))
    print(json.dumps({"wake": wake}), flush=True)
"#,
    );
    project.write_scenario("mode: Library", r#"Crash(node: 0, at: "1.5s", for: "0.1s")"#);
    project.expect("run s.ron", 0, &["4 IDs"]);
    project.expect(
        "trace",
        0,
        &["2000.000  n0   log        generated 2", "2200.000  n0   output     ok 2"],
    );
    project.expect("run s.ron --set faults.0.disk=Lost", 1, &["and so did"]);
}

#[test]
fn real_time_run_is_recorded_and_marked_as_not_reproducible() {
    if !has_python() {
        return;
    }
    // The program ends the run by exiting at its third request, so no time limit is involved.
    let project = Project::with_handler("ids = [7, 7]\ndef handle(body): return {'id': ids.pop()}");
    project.write_scenario("mode: RealTime", "");
    let report = project.expect("run s.ron", 5, &["not reproducible", "pop from empty list"]);
    assert!(!report.contains("reproduce  "), "{report}");
    project.expect("trace", 0, &["ok 7"]);
    project.expect("view latest -o run.html", 0, &[]);
    project.expect("check s.ron", 2, &["cannot be reproduced"]);
    let expected = ["this repetition may differ", "pop from empty list", "view latest"];
    project.expect("check s.ron --chaos none --seeds 1", 5, &expected);
}

#[test]
fn the_verdict_of_a_program_precedes_its_explanation() {
    if !has_python_and_ptrace() {
        return;
    }
    let project = Project::with_handler("def handle(body): return {'id': 7}");
    project.write_scenario("mode: Supervised", "");
    let report = project.expect("run s.ron", 1, &[]);
    let [_, after_verdict] = Vec::from_iter(report.split("\nFAIL "))[..] else {
        panic!("the report should have one verdict:\n{report}");
    };
    assert!(after_verdict.contains("^ the violation"), "{report}");
    project.expect("run s.ron --snapshot", 1, &["there is no snapshot", "^ the violation"]);
}

#[test]
fn bundle_starts_no_program_without_permission() {
    if !has_python() {
        return;
    }
    let project = Project::with_python("");
    let marker = project.path().join("started");
    project.write("node.py", &format!("open({marker:?}, 'w')"));
    project.write_scenario("mode: Library", "");
    project.expect("run s.ron", 5, &["exited"]);
    project.expect("export --to bundle -o b.zip", 0, &[]);
    fs::remove_file(&marker).unwrap();
    project.expect("run b.zip", 2, &["program: \"./node\"", "--allow-programs"]);
    for command in [
        "view b.zip",
        "explain b.zip",
        "show b.zip",
        "trace b.zip",
        "shrink b.zip",
        "check b.zip",
        "export b.zip --to csv",
    ] {
        run_combined(project.path(), &command.split(' ').collect::<Vec<_>>());
        assert!(!marker.exists(), "{command}");
    }
    project.expect("run b.zip --allow-programs", 5, &[]);
    assert!(marker.exists());
}

#[test]
fn edited_scenario_is_not_overwritten() {
    let project = Project::with_script("#!/bin/sh");
    let command = "maelstrom test -w lin-kv --bin ./node --node-count 1 --concurrency 2n";
    project.expect(command, 5, &[]);
    project.expect(command, 5, &["wrote lin-kv.ron"]);
    let edited = fs::read_to_string(project.path().join("lin-kv.ron"))
        .unwrap()
        .replace("seed: 1", "seed: 2");
    project.write("lin-kv.ron", &edited);
    project.expect(command, 2, &["has been edited"]);
}

#[test]
fn every_workload_and_nemesis_gives_a_valid_scenario() {
    let project = Project::with_script("#!/bin/sh");
    let workloads = "echo unique-ids broadcast g-set g-counter pn-counter kafka lin-kv \
        txn-rw-register txn-list-append";
    for (workload, nodes) in workloads.split(' ').zip([2, 3, 4, 5].into_iter().cycle()) {
        let options = "--nemesis partition,pause,kill,clock --nemesis-interval 2.5 --concurrency \
            3n --availability 0.5";
        project.expect(
            &format!("maelstrom -w {workload} --bin ./node --nodes {nodes} --rate 62.5 {options}"),
            5,
            &["exited"],
        );
    }
}

/// The node and its child hold the write end of a FIFO, so the reader reaches the end only when
/// both are dead.
#[test]
fn no_process_outlives_a_killed_simulator() {
    for mode in ["supervised", "library", "real-time"] {
        let scratch = temp_dir();
        // The path is absolute, because a node's working directory is private.
        let outside = temp_dir();
        let fifo = outside.path().join("fifo");
        assert!(Command::new("mkfifo").arg(&fifo).status().unwrap().success());
        let project = Project::with_script(&format!(
            "#!/bin/sh\nexec 3>'{}'\n(trap '' HUP TERM; echo ready >&3; while :; do :; done) &\nwait",
            fifo.display()
        ));
        let mut simulator = Command::new(env!("CARGO_BIN_EXE_stormglass"));
        simulator.args([
            "maelstrom",
            "-w",
            "echo",
            "--bin",
            "./node",
            "--nodes",
            "1",
            "--mode",
            mode,
        ]);
        let mut simulator = simulator
            .current_dir(project.path())
            .env("TMPDIR", scratch.path())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        let (sender, lines) = mpsc::channel();
        std::thread::spawn(move || {
            let fifo = BufReader::new(fs::File::open(fifo).unwrap());
            fifo.lines().try_for_each(|line| sender.send(line.unwrap()))
        });
        let patience = Duration::from_secs(30);
        let first_line = lines.recv_timeout(patience);
        simulator.kill().unwrap();
        simulator.wait().unwrap();
        assert_eq!(first_line.as_deref(), Ok("ready"), "{mode}");
        assert_eq!(lines.recv_timeout(patience), Err(RecvTimeoutError::Disconnected), "{mode}");
    }
}

/// A slow single node with registers, logs and lists. Its argument selects a bug.
const STORE: &str = r#"
lists, bug = {}, sys.argv[-1]
def read(key):
    return lists.get(key, [])[:-1 if bug == "stale" else None]
def append(key, value):
    lists.setdefault(key, []).append(value)
    return value
def handle(body):
    time.sleep(0.03)
    kind, key = body["type"], body.get("key")
    if bug == "extra":
        return {"extra": 1}
    if kind == "txn":
        return {"txn": [[f, k, read(k) if f == "r" else append(k, v)] for f, k, v in body["txn"]]}
    if kind == "poll":
        return {"msgs": {k: list(enumerate(read(k)))[start:start + 2] for k, start in body["offsets"].items()}}
    if kind == "cas" and lists.get(key, [None])[-1] != body["from"]:
        return send(message["src"], type="error", code=22, in_reply_to=body["msg_id"])
    if kind in ("send", "write", "cas"):
        append(key, body.get("msg", body.get("value", body.get("to"))))
    results = {"send": {"offset": len(lists.get(key, [])) - 1}, "read": {"value": ([None] + read(key))[-1]}, "list_committed_offsets": {"offsets": {}}}
    return results.get(kind, {})
"#;

#[test]
fn closed_loops_and_final_reads_separate_slow_from_stale() {
    if !has_python_and_ptrace() {
        return;
    }
    let project = Project::with_handler(STORE);
    let test = |options| {
        format!(
            "maelstrom test --bin node --nodes n1 --concurrency 2n --rate 1000 --time-limit 1 \
             --availability total -w {options}"
        )
    };
    for (workload, violation) in [
        ("lin-kv", "✘ always linearizability"),
        ("kafka", "✘ eventually convergence"),
        ("txn-list-append", "✘ always strict_serializability"),
    ] {
        for (bug, code, expected) in [("none", 0, "PASS"), ("stale", 1, violation)] {
            project.expect(&test(format!("{workload} -- {bug}")), code, &[expected]);
            if workload != "kafka" {
                project.expect("export --to jepsen -o history.edn --allow-programs", 0, &[]);
                project.expect("check-history history.edn", code, &[]);
            }
        }
    }
    project.expect(&test("echo --log-stderr -- extra".into()), 1, &["unexpected field `extra`"]);
    project.expect(&test("echo --key-count 2".into()), 2, &["does not apply"]);
}

#[test]
fn exits_differ_by_their_message_but_not_by_its_numbers() {
    if !has_python_and_ptrace() {
        return;
    }
    let project = Project::with_handler(
        r#"
def handle(body):
    reason = random.choice(["split brain", "disk full"])
    sys.exit(f"{reason} in term {random.randrange(1000)} of {os.urandom(8).hex()}")"#,
    );
    project.write_scenario("", "");
    let search = "check s.ron --seeds 12 --chaos none --keep-going";
    let report = project.expect(search, 5, &["split brain", "disk full"]);
    assert_eq!(report.matches("✘ panic").count(), 2, "{report}");
}

#[test]
fn a_log_is_not_part_of_the_steps() {
    if !has_python_and_ptrace() {
        return;
    }
    let project = Project::with_handler(
        r#"
def handle(body):
    print("\033[1;32mINFO\033[0m handling a request", file=sys.stderr, flush=True)
    return {"id": 1}"#,
    );
    project.write_scenario("", "");
    let report = project.expect("run s.ron", 1, &["the violation", "trace latest --kinds log"]);
    assert!(!report.contains("handling a request"), "{report}");
    project.expect("trace latest --kinds log", 0, &[" INFO handling a request"]);
}

/// Returns a project in `outer` whose nodes each change a file, and the path of that file. The seed
/// chooses its place, and the reason why it is not among the first copies.
fn project_with_far_file(outer: &Path, seed: u64, change: &str) -> (Project, &'static str) {
    let handler = format!(
        r#"
import shutil
def handle(body):
    path = "".join(reversed(sys.argv[1]))
    text = open(path).read() + me
    {change}
    assert open(path).read() == text and text.removeprefix("original").replace(me, "") == "", text
    return {{"id": text}}
"#
    );
    let project = Project::with_handler(&handler).moved_into(outer);
    let places = ["../data/f", "wide/f", "link/f", "../f", "wide/deep/f", "target/f"];
    let place = places[usize::try_from(seed).expect("a seed should be small") % places.len()];
    for directory in ["../data", "wide/deep", "target"] {
        fs::create_dir_all(project.path().join(directory)).expect("the directory should be new");
    }
    std::os::unix::fs::symlink("../data", project.path().join("link"))
        .expect("the link should be new");
    (0..1_030).for_each(|number| project.write(&format!("wide/{number}"), ""));
    project.write(place, "original");
    (project, place)
}

fn a_write_by_a_relative_path_is_private_or_refused(seeds: u64) {
    if !has_python_and_ptrace() {
        return;
    }
    let changes = [
        r#"open(path, "w").write(text)"#,
        r#"open(path + "~", "w").write(text); os.rename(path + "~", path)"#,
        r#"os.unlink(path); open(os.path.abspath(path), "x").write(text)"#,
        r#"shutil.rmtree(os.path.dirname(path) + "/deep", True); os.truncate(path, 0); open(path, "a").write(text)"#,
        r#"here = os.getcwd(); os.chdir(os.path.dirname(path)); open("f", "r+").write(text); os.chdir(here)"#,
    ];
    for seed in 0..seeds {
        let outer = temp_dir();
        let change =
            changes[usize::try_from(seed).expect("a seed should be small") % changes.len()];
        let (project, place) = project_with_far_file(outer.path(), seed, change);
        for mode in ["Supervised", "RealTime"] {
            if mode == "RealTime" && seed >= 6 {
                continue;
            }
            let reversed = String::from_iter(place.chars().rev());
            project.write("s.ron", &format!(
                r#"(name: "s", nodes: 2, stop: (at: "1s"), expect: ["always unique_ids"],
                protocol: Maelstrom(workload: UniqueIds, program: "./node", args: ["{reversed}"], mode: {mode}),
                workload: [(every: "100ms", at: "100ms", count: 2, node: [0, 1], do: Generate)])"#
            ));
            let (text, code) = run_combined(project.path(), &["run", "s.ron"]);
            let is_refused = mode == "Supervised" && place.starts_with("..");
            let has_cause = text.contains("outside its private copy");
            assert_eq!(
                (code, has_cause),
                (Some(if is_refused { 5 } else { 0 }), is_refused),
                "{place}, {change}: {text}"
            );
            let contents = fs::read_to_string(project.path().join(place));
            assert_eq!(contents.ok().as_deref(), Some("original"), "{place}, {change}, {mode}");
            assert!(project.path().join("wide/deep").exists());
        }
    }
}

in_both_tiers!(a_write_by_a_relative_path_is_private_or_refused, 6, 30);

/// Each ID is a count from a file, which must be the node's own and survive its restarts.
#[test]
fn a_node_keeps_its_files_until_the_run_ends() {
    if !has_python_and_ptrace() {
        return;
    }
    let handler = r#"
def handle(body):
    assert open("../seed.txt").read() + open("data/seed.txt").read() == "ab"
    path = os.path.expandvars(sys.argv[1])
    with open(path, "a") as file:
        file.write("x")
    return {"id": f"{me} {open(path).read()}"}
"#;
    let outer = temp_dir();
    fs::write(outer.path().join("seed.txt"), "a").unwrap();
    let project = Project::with_handler(handler).moved_into(outer.path());
    fs::create_dir(project.path().join("data")).unwrap();
    project.write("data/seed.txt", "b");
    project.write("data/old.txt", "");
    fs::write(project.path().join("run.sh"), "").unwrap();
    fs::set_permissions(project.path().join("run.sh"), fs::Permissions::from_mode(0o755)).unwrap();
    for path in ["new.txt", "run.sh", "data/new.txt", "data/old.txt", "$TMPDIR/new.txt"] {
        let scenario = format!(
            r#"(name: "s", nodes: 3, stop: (at: "3s"), faults: [Crash(node: 0, at: "1200ms", for: "50ms")],
            protocol: Maelstrom(workload: UniqueIds, program: "./node", args: ["{path}"]),
            workload: [(every: "500ms", at: "1s", count: 2, node: [0, 1], do: Generate)],
            expect: ["always unique_ids", "eventually availability within 300ms"])"#
        );
        project.write("s.ron", &scenario);
        project.expect("run s.ron --check-determinism", 0, &["identical in both runs"]);
        project.expect("trace --kinds output", 0, &["n0 x", "n1 x", "n0 xx", "n1 xx"]);
        if path == "new.txt" {
            project.expect("run s.ron --set faults.0.disk=Lost", 1, &["unique_ids"]);
        }
    }
    assert!(!project.path().join("new.txt").exists());
    assert_eq!(fs::read_to_string(project.path().join("data/old.txt")).unwrap(), "");
}
