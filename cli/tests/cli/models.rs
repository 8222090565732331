//! Each behavior in the guide's table of system models breaks a wrong algorithm, in every command
//! that claims it.

use std::fs;

use crate::common::{repository_root, run_combined, temp_dir};

#[test]
#[ignore = "slow: one search per behavior"]
fn each_behavior_breaks_a_wrong_algorithm() {
    let docs = repository_root().join("docs");
    let page = fs::read_to_string(docs.join("models.md")).expect("the page should be readable");
    let rows: Vec<&str> = page.lines().filter(|line| line.contains("examples/models/")).collect();
    let files = fs::read_dir(repository_root().join("examples/models"));
    assert_eq!(rows.len(), files.expect("the directory should be readable").count());
    for row in rows {
        let cells: Vec<&str> = row.split('|').map(|cell| cell.trim().trim_matches('`')).collect();
        let [_, _, behavior, _, check, explore, _] = cells[..] else { panic!("{row}") };
        let (_, link) = behavior.split_once("](").expect("the behavior should be a link");
        let directory = temp_dir();
        fs::copy(docs.join(link.trim_end_matches(')')), directory.path().join("s.ron"))
            .expect("the scenario should be readable");
        let expect = |command: &str, exit: i32| {
            let arguments: Vec<&str> = command.split_whitespace().collect();
            let (text, actual) = run_combined(directory.path(), &arguments);
            assert_eq!(actual, Some(exit), "{behavior}: {command}\n{text}");
        };
        expect("run s.ron", 0);
        expect("run s.ron --variant broken", 1);
        // The search comes first, because it would also fail on a counterexample that `explore` has
        // saved.
        if check != "No" {
            expect(&format!("check s.ron --seeds 400 {check}"), 1);
        }
        match explore {
            // The explorer must refuse the fault, and not prove the algorithm without it.
            "No" => expect("explore s.ron --variant broken", 2),
            "Always" => expect("explore s.ron", 1),
            bounds => expect(&format!("explore s.ron {bounds}"), 1),
        }
    }
}

/// A list of deliveries could imitate the omission, but assumed links lose no message between
/// correct nodes.
#[test]
fn a_minimized_failure_keeps_its_omission() {
    let directory = temp_dir();
    let scenario = r#"Scenario(name: "s", nodes: 3, protocol: BestEffortMulticast, links: Assumed(Fifo),
        workload: [(every: "10ms", count: 5, node: All, do: Multicast("m"))], expect: ["always fifo_order"])"#;
    fs::write(directory.path().join("s.ron"), scenario).expect("the file should be writable");
    let arguments = ["check", "s.ron", "--chaos", "losses", "--faulty", "1"];
    let (text, _) = run_combined(directory.path(), &arguments);
    assert!(text.contains("triggered by an omission") && text.contains("Omission(node"), "{text}");
}
