//! A command that fails leaves nothing, and decrypted payloads are private.

use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use super::specimens::{Project, entries, files_below};
use crate::common::{PROGRAM, output_of, temp_dir};

/// A limit on the size of files makes each command fail at another write, until it succeeds.
#[test]
fn failed_creation_leaves_nothing() {
    for command in [
        "new scenario x",
        "new scenario --copy roads",
        "new node x",
        "new protocol x",
        "udp keygen a/b -n 20",
        "udp keygen . -n 20",
    ] {
        let directory = temp_dir();
        let succeeds = |blocks: u32| {
            let script = format!("trap '' XFSZ; ulimit -f {blocks}; exec \"$0\" {command}");
            let mut shell = Command::new("sh");
            let output = output_of(shell.args(["-c", &script, PROGRAM]).current_dir(&directory));
            if !output.status.success() {
                assert_eq!(output.status.code(), Some(74), "{command}: {output:?}");
                assert_eq!(entries(directory.path()), [""; 0], "{command} with {blocks} blocks");
            }
            output.status.success()
        };
        let limit = [0, 1, 2, 4, 8, 64, 1 << 20].into_iter().find(|blocks| succeeds(*blocks));
        assert!(limit.is_some_and(|blocks| blocks > 0), "{command}");
    }
}

#[test]
fn keygen_keeps_the_files_that_block_it() {
    let directory = temp_dir();
    let project = Project(directory.path().to_owned());
    project.write("peers.ron", "mine");
    project.prints(2, "udp keygen . -n 2", "already exists");
    assert_eq!(entries(&project.0), ["peers.ron"]);
    assert_eq!(project.read("peers.ron"), "mine");
}

#[test]
fn no_payload_of_a_udp_node_is_readable_by_others() {
    const SECRET: &str = "pin 4711";
    let directory = temp_dir();
    let project = Project(directory.path().to_owned());
    project.write(
        "log.ron",
        r#"Scenario(name: "log", nodes: 1, protocol: BestEffortMulticast, links: Logged)"#,
    );
    project.run_node("log.ron --fresh", &format!("Multicast({SECRET:?})\n"), SECRET);
    for line in ["udp collect node", "export --to bundle -o out.zip", "trace out.zip", "view runs"]
    {
        project.run(0, line);
    }
    let files = files_below(&project.0);
    let has_secret = |bytes: &[u8]| bytes.windows(SECRET.len()).any(|it| it == SECRET.as_bytes());
    let secret_files = files.iter().filter(|(_, bytes)| has_secret(bytes));
    let mut private = Vec::from_iter(secret_files.map(|(path, _)| path.clone()));
    assert!(private.len() >= 5, "{private:?}");
    private
        .extend(["node", "node/n0.redb", "runs/log/udp-1", "out.zip"].map(|it| project.0.join(it)));
    for path in private {
        let mode = path.metadata().expect("the path should exist").permissions().mode();
        assert_eq!(mode & 0o077, 0, "{}", path.display());
    }
}
