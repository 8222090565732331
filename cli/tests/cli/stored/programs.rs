//! The results of different versions of a program are never combined or overwritten.

use std::fs;

use super::specimens::{Project, entries};
use crate::common::temp_dir;
use crate::prerequisites::{has_python, has_python_and_ptrace};

const NODE: &str = r#"import json, sys
from lib.tuning import ANSWER
for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body.get("msg_id"), "value": ANSWER}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
"#;

/// Writes a project whose nodes start with `command`.
fn project(directory: &tempfile::TempDir, command: &str) -> Project {
    let project = Project(directory.path().to_owned());
    fs::create_dir(project.0.join("lib")).expect("the directory should be new");
    project.write("lib/tuning.py", "ANSWER = []\n");
    project.write("node.py", NODE);
    project.write("unrelated.py", "");
    project.write("settings.json", "{}");
    project.write("start.sh", "exec python3 node.py\n");
    project.write(
        "set.ron",
        &format!(
            r#"Scenario(name: "set", nodes: 2, protocol: Maelstrom(workload: GSet, {command}),
                stop: (at: "50ms"))"#
        ),
    );
    project
}

#[test]
fn edited_program_is_not_resumed_or_merged() {
    if !has_python_and_ptrace() {
        return;
    }
    let script = r#"program: "python3", args: ["node.py"]"#;
    let wrapper = r#"program: "sh", args: ["start.sh"]"#;
    let configured = r#"program: "python3", args: ["node.py", "settings.json"]"#;
    for (command, file, is_named) in [
        (script, "node.py", true),
        (script, "lib/tuning.py", true),
        (script, "unrelated.py", false),
        (wrapper, "node.py", true),
        (configured, "settings.json", false),
    ] {
        let directory = temp_dir();
        let project = project(&directory, command);
        let edit = || project.write(file, &(project.read(file) + "# edited\n"));
        let sweep = "sweep set.ron --seeds 2 -j1 --runs-dir sweeps";
        project.run(0, &format!("{sweep} --shard 1/2"));
        project.write("output.txt", "not code");
        project.prints(0, sweep, "1 of these runs were reused");
        project.run(0, &format!("{sweep} --shard 1/2"));
        edit();
        project.run(0, &format!("{sweep} --shard 2/2"));
        project.prints(2, "merge sweeps", "different builds");
        project.run(if is_named { 2 } else { 0 }, "merge sweeps --mixed-builds");
        edit();
        assert!(!project.run(0, sweep).contains("reused"));
    }
}

#[test]
fn search_shards_of_an_edited_python_file_are_not_merged() {
    if !has_python() {
        return;
    }
    let directory = temp_dir();
    let project = Project(directory.path().to_owned());
    project.run(0, "new node pn");
    project.run(0, "check pn/pn.ron -j1 --seeds 2 --chaos none --shard 1/2");
    project.write("pn/node.py", &(project.read("pn/node.py") + "# edited\n"));
    project.run(0, "check pn/pn.ron -j1 --seeds 2 --chaos none --shard 2/2");
    project.prints(2, "merge runs --mixed-builds", "different versions of their files");
}

#[test]
fn runs_in_real_time_are_numbered() {
    if !has_python() {
        return;
    }
    let directory = temp_dir();
    let python = crate::prerequisites::python_executable().expect("Python should exist");
    let command = format!(r#"program: {python:?}, args: ["node.py"], mode: RealTime"#);
    let project = project(&directory, &command);
    for _ in 0..2 {
        crate::common::run_in(&project.0, &["run", "set.ron"]);
    }
    assert_eq!(entries(&project.0.join("runs/set")), ["real-time-1", "real-time-2"]);
    project.run(0, "trace runs/set/real-time-1");
}
