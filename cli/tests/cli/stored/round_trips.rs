//! Everything that a command writes reads back, and has no path of the machine.

use std::fs;

use run::explanation::ExplanationNote;
use run::report::Note;
use run::storage::StoredReport;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use super::specimens::{Project, files_below};
use crate::common::temp_dir;
use crate::prerequisites::has_python;

/// Returns one value of each variant of a tagged enum, with the fields that its errors ask for.
fn every_kind<T: DeserializeOwned>() -> Vec<T> {
    let error_of = |value: &Value| {
        serde_json::from_value::<T>(value.clone()).err().map(|error| error.to_string())
    };
    let quoted = |text: &str| Vec::from_iter(text.split('`').skip(1).step_by(2).map(str::to_owned));
    let kinds = quoted(&error_of(&json!({"kind": "?"})).expect("no kind should have this name"));
    let candidates =
        [json!(1), json!("pass"), json!("held"), json!(true), json!(["a"]), json!([]), json!(null)];
    let complete = |kind: &String| {
        let mut fields = Map::from_iter([("kind".to_owned(), json!(kind))]);
        while let Some(error) = error_of(&fields.clone().into()) {
            assert!(error.starts_with("missing field"), "{kind}: {error}");
            let name = quoted(&error).remove(0);
            let fits = |candidate: &&Value| {
                fields.insert(name.clone(), (*candidate).clone());
                error_of(&fields.clone().into())
                    .is_none_or(|error| error.starts_with("missing field"))
            };
            candidates.iter().find(fits);
        }
        serde_json::from_value(fields.into()).expect("the value should be complete")
    };
    kinds[1..].iter().map(complete).collect()
}

/// Returns a project whose latest run has failed, and has an explanation.
fn failed_run(directory: &tempfile::TempDir) -> Project {
    let project = Project(directory.path().to_owned());
    project.write(
        "s.ron",
        r#"(name: "s", nodes: 2, protocol: BestEffortMulticast, links: Weaker(FairLoss), network: (loss: 1.0),
        workload: [(at: 1ms, node: 0, do: Multicast("m"))], expect: ["eventually validity within 1s"])"#,
    );
    project.run(1, "run s.ron");
    project
}

#[test]
fn every_kind_of_note_reads_back() {
    let directory = temp_dir();
    let run = failed_run(&directory).0.join("runs/latest");
    let mut stored = StoredReport::read(&run).unwrap();
    stored.report.notes = every_kind::<Note>();
    stored.report.explanation.as_mut().unwrap().notes = every_kind::<ExplanationNote>();
    assert!(stored.report.notes.len() > 30);
    let text = stored.to_json();
    // Unlike the reader of run directories, this one accepts no field twice.
    assert_eq!(
        serde_json::from_str::<run::report::RunReport>(&text).unwrap().notes,
        stored.report.notes
    );
    fs::write(run.join("result.json"), &text).unwrap();
    assert_eq!(StoredReport::read(&run).unwrap().to_json(), text);
}

/// In 0.2.0, the step of this note had the same name as the text of every note.
#[test]
fn a_note_with_two_texts_opens() {
    let directory = temp_dir();
    let project = failed_run(&directory);
    let note = r#"{"kind": "changed_steps", "changed": 1, "number": 2, "text": "Step", "level": "warning", "text": "all"}"#;
    let path = project.0.join("runs/latest/result.json");
    let mut result: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    result["notes"] = json!(["NOTE"]);
    fs::write(&path, result.to_string().replace(r#""NOTE""#, note)).unwrap();
    for command in ["view latest -o v.html", "diff latest latest", "export latest --to bundle"] {
        project.run(0, command);
    }
    let notes = StoredReport::read(path.parent().unwrap()).unwrap().report.notes;
    assert!(notes[0].to_string().contains("step 2 took `Step`"), "{notes:?}");
}

#[test]
fn a_bundle_has_no_path_of_the_machine() {
    if !has_python() {
        return;
    }
    let directory = temp_dir();
    let project = Project(directory.path().canonicalize().unwrap().join("private-name"));
    fs::create_dir(&project.0).unwrap();
    project.write("node.py", "from stormglass import Multicast\nclass N(Multicast):\n    def multicast(self, payload):\n        self.deliver(self.id, payload)\n");
    let absolute = |name: &str| serde_json::to_string(&project.0.join(name)).unwrap();
    let protocols = [
        "EagerMulticast".to_owned(),
        r#"Python("node.py")"#.to_owned(),
        format!("Python({})", absolute("node.py")),
        format!(
            r#"Python(node: "node.py", directory: {})"#,
            serde_json::to_string(&project.0).unwrap()
        ),
    ];
    for protocol in protocols {
        project.write("s.ron", &format!(r#"(name: "s", nodes: 2, protocol: {protocol}, workload: [(at: 1ms, node: 0, do: Multicast("m"))])"#));
        for command in ["run", "udp run"] {
            project.run(0, &format!("{command} {}", project.0.join("s.ron").display()));
            project.run(0, "export latest --to bundle --allow-programs -o b.zip --force");
            project.run(0, "trace b.zip --runs-dir unpacked");
            for (name, contents) in files_below(&project.0.join("unpacked")) {
                let has_path = String::from_utf8_lossy(&contents).contains("private-name");
                assert!(!has_path, "{protocol}, {command}: {}", name.display());
            }
        }
    }
    project.write("s.ron", r#"(name: "s", nodes: 1, protocol: Python("node.py"))"#);
    for (code, statement) in [(5, "open(__file__ + 'x')"), (0, "__import__('warnings').warn('w')")]
    {
        let node = "from stormglass import Node\nclass N(Node):\n    def start(self):\n";
        project.write("node.py", &format!("{node}        {statement}\n"));
        project.run(code, "run s.ron");
        project.run(0, "export latest --to bundle --allow-programs -o b.zip --force");
        project.run(0, "trace b.zip --runs-dir unpacked");
        for (name, contents) in files_below(&project.0.join("unpacked")) {
            let has_path = String::from_utf8_lossy(&contents).contains("private-name");
            assert!(!has_path, "{statement}: {}", name.display());
        }
    }
}
