//! Files from other people start no program, change no other file, and bring no other file into a
//! bundle.

#![expect(clippy::unwrap_used, reason = "the helpers prepare files in temporary directories")]

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use tempfile::TempDir;

use crate::common::{copy_dir, run_combined, temp_dir};

/// Commands that read the run, sweep, recording or bundle `@`.
const READERS: [&str; 24] = [
    "view @",
    "view @ @",
    "explain @",
    "explain @#1",
    "trace @",
    "diff @ @",
    "plot @",
    "plot @ --over-time messages",
    "plot @ --latency",
    "plot @ --graph",
    "export @ --to svg",
    "export @ --to jepsen",
    "export @ --to bundle",
    "merge @",
    "check --shrink @",
    "check @ --seeds 1",
    "explore @",
    "explore @#1",
    "run @",
    "sweep @ -s nodes=1",
    "validate @",
    "udp run @",
    "udp replay @",
    "udp collect @",
];

/// The other commands. `live.rs` tests `view --live`.
const OTHER_COMMANDS: [&str; 6] =
    ["new", "maelstrom", "check-history", "list", "lsp", "completions"];

/// Violates `agreement` in every run.
const PLAIN: &str = r#"(name: "s", nodes: 3, protocol: BestEffortMulticast, links: Assumed(Reliable),
    workload: [(at: "1ms", node: 0, do: Multicast("x"))], faults: [Crash(node: 0, when: AfterSends(1))],
    expect: ["eventually agreement within 1s"])"#;

struct Project(TempDir);

impl Project {
    fn new() -> Project {
        Project(temp_dir())
    }

    fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.path(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    fn run(&self, command: &str) -> (String, Option<i32>) {
        run_combined(self.0.path(), &Vec::from_iter(command.split(' ')))
    }

    #[track_caller]
    fn expect(&self, command: &str, code: i32, part: &str) -> String {
        let (output, actual) = self.run(command);
        assert!(actual == Some(code) && output.contains(part), "{command}: {actual:?}\n{output}");
        output
    }

    /// Copies the latest run or sweep, as if someone had sent it.
    fn receive(&self, name: &str) {
        copy_dir(&self.path("runs/latest"), &self.path(name));
    }

    /// Returns a protocol whose nodes create the file `name`, and then ignore every request. Their
    /// directory is still valid in a copy of the run.
    fn program(&self, name: &str) -> String {
        let script = format!(
            r#"touch '{}'; while read l; do echo '{{"wake": null}}'; done"#,
            self.path(name).display()
        );
        format!(
            r#"Maelstrom(workload: Echo, program: "sh", args: ["-c", {script:?}], directory: "/", mode: Library)"#
        )
    }

    /// Returns whether the program `name` has started since the last call.
    fn has_started(&self, name: &str) -> bool {
        fs::remove_file(self.path(name)).is_ok()
    }
}

fn scenario(protocol: &str) -> String {
    // A workload would make the run outlast the time in which a program must respond to `init`.
    let workload = if protocol.starts_with("Maelstrom") {
        ""
    } else {
        r#"(at: "1ms", node: 0, do: Multicast("x"))"#
    };
    format!(
        r#"(name: "s", nodes: 2, protocol: {protocol}, links: FairLoss, workload: [{workload}],
            expect: ["requests > 1"], stop: (at: "50ms", when: Never))"#
    )
}

/// Returns the contents of every file below `root`, and `None` for every directory and link.
fn read_tree(root: &Path) -> BTreeMap<PathBuf, Option<Vec<u8>>> {
    let mut tree = BTreeMap::new();
    let mut pending = vec![root.to_owned()];
    while let Some(directory) = pending.pop() {
        for entry in fs::read_dir(directory).unwrap().map(Result::unwrap) {
            let path = entry.path();
            let kind = entry.file_type().unwrap();
            let contents = kind.is_file().then(|| fs::read(&path).unwrap());
            tree.insert(path.strip_prefix(root).unwrap().to_owned(), contents);
            pending.extend(kind.is_dir().then_some(path));
        }
    }
    tree
}

#[test]
fn every_command_is_classified() {
    let help = Project::new().expect("--help", 0, "");
    let commands =
        help.split("\nOptions:").next().unwrap().lines().filter_map(|it| it.strip_prefix("  "));
    let names =
        Vec::from_iter(commands.filter_map(|it| it.split(' ').next()).filter(|it| !it.is_empty()));
    assert!(names.len() > OTHER_COMMANDS.len());
    for name in names {
        let is_reader = READERS.iter().any(|it| it.split(' ').next() == Some(name));
        assert!(is_reader || OTHER_COMMANDS.contains(&name), "add `{name}` to one of the lists");
    }
}

#[test]
fn a_received_program_starts_only_with_consent() {
    let project = Project::new();
    project.write("own/s.ron", &scenario(&project.program("STARTED")));
    for (command, name) in [
        ("run own/s.ron", "run"),
        ("udp run own/s.ron", "udp"),
        ("sweep own/s.ron -s nodes=2,3 --seeds 1", "sweep"),
    ] {
        project.run(command);
        assert!(project.has_started("STARTED"), "{command}");
        project.receive(name);
    }
    project.expect("export run --to bundle -o run.zip", 0, "");
    project.expect("export udp --to bundle -o udp.zip", 0, "");
    project.expect("explain run.zip --runs-dir unpacked", 0, "--allow-programs");
    let unpacked = read_tree(&project.path("unpacked"))
        .into_keys()
        .find(|it| it.ends_with("scenario.resolved.ron"));
    let unpacked = format!("unpacked/{}", unpacked.unwrap().display());
    project.write("s.failures/validity.ron", &project.read("own/s.ron"));
    // A shard has the examples of a sweep, but not its results.
    project.receive("shard");
    fs::remove_file(project.path("shard/sweep.json")).unwrap();
    for directory in ["run", "udp", "sweep"] {
        project.write(&format!("{directory}/more/added.ron"), &project.read("own/s.ron"));
    }

    for source in [
        "run",
        "udp",
        "sweep",
        "shard",
        "run.zip",
        "udp.zip",
        "run/scenario.resolved.ron",
        "sweep/examples",
        "s.failures",
        &unpacked,
        "runs",
        "latest",
    ] {
        for command in READERS.map(|it| it.replace('@', source)) {
            let (output, code) = project.run(&command);
            assert!(!project.has_started("STARTED"), "{command}");
            assert!(
                !output.contains("Usage:") && !matches!(code, None | Some(5 | 70)),
                "{command}\n{output}"
            );
        }
    }
    for command in [
        "view run",
        "view sweep",
        "check --shrink run",
        "plot run --over-time messages",
        "run run.zip",
        "check run.zip --seeds 1",
        "sweep run.zip -s nodes=3 --seeds 1",
        "udp run run.zip",
        "run shard",
        "explain run.zip",
        "udp replay run.zip",
        "udp replay udp",
        "udp replay udp.zip",
        "udp collect udp",
        &format!("sweep {unpacked} -s nodes=2 --seeds 1"),
    ] {
        let (output, _) = project.run(command);
        assert!(
            output.contains("--allow-programs") && !project.has_started("STARTED"),
            "{command}\n{output}"
        );
        let (output, _) = project.run(&format!("{command} --allow-programs"));
        assert!(project.has_started("STARTED"), "{command}\n{output}");
    }
}

/// The name of an input, and never its content, determines whether the user has consented.
#[test]
fn the_minimized_scenario_of_a_bundle_still_needs_consent() {
    for commands in [&["check --shrink run.zip"][..], &["run run.zip", "check --shrink"]] {
        let project = Project::new();
        project.write("node.py", "from stormglass import Multicast\nclass N(Multicast):\n    def multicast(self, payload): pass\n");
        project.write(
            "own/s.ron",
            &PLAIN
                .replace("BestEffortMulticast", r#"Python(node: "node.py", directory: "..")"#)
                .replace("agreement", "validity")
                .replace("Crash(node: 0, when: AfterSends(1))", ""),
        );
        project.expect("run own/s.ron", 1, "validity");
        project.expect("export latest --to bundle -o run.zip --allow-programs", 0, "");
        let mut text = String::new();
        for command in commands {
            (text, _) = project.run(&format!("{command} --allow-programs"));
        }
        assert!(!text.contains("--allow-programs"), "{text}");
        let minimized = text.lines().find_map(|it| it.strip_prefix("minimized")).unwrap();
        project.expect(&format!("run {}", minimized.trim()), 2, "--allow-programs");
    }
}

#[test]
fn a_scenario_under_another_name_starts_no_program() {
    let project = Project::new();
    let text = scenario(&project.program("STARTED"));
    for path in [
        "bug.zip",
        "other.ZIP",
        "bug.ron.zip",
        "bug.zip.1",
        "n0.recording",
        "trace.bin",
        "latest",
        "eager",
        "directory.zip/s.ron",
    ] {
        project.write(path, &text);
        let name = path.split('/').next().unwrap();
        for command in READERS.map(|it| it.replace('@', name)) {
            let (output, code) = project.run(&command);
            assert!(!project.has_started("STARTED"), "{command}");
            assert!(!matches!(code, None | Some(5 | 70)), "{command}\n{output}");
        }
    }
    project.write("scenarios/library/rpc/lost-reply.ron", &text);
    project.expect("run lost-reply", 2, "--allow-programs");
    assert!(!project.has_started("STARTED"));
    project.run("run eager --allow-programs");
    assert!(project.has_started("STARTED"));
    project.expect("check --help", 0, "--allow-programs");
}

#[test]
fn a_saved_failure_never_supplies_the_protocol() {
    let project = Project::new();
    let foreign = project.program("FOREIGN");
    for (protocol, is_program) in
        [("EagerMulticast".to_owned(), false), (project.program("OWN"), true)]
    {
        let own = scenario(&protocol).replace("FairLoss", "Assumed(Reliable)");
        project.write("s.ron", &own);
        let _ = fs::remove_dir_all(project.path("s.failures"));
        project.expect("check s.ron --seeds 1", 1, "minimized");
        let (name, saved) = read_tree(&project.path("s.failures")).pop_first().unwrap();
        let name = format!("s.failures/{}", name.display());
        let saved = String::from_utf8(saved.unwrap()).unwrap();
        let replaced = scenario(&foreign).replace("FairLoss", "Assumed(Reliable)");
        // A string must not turn the real protocol into a comment.
        let injected = own.replace(
            "name: \"",
            &format!("names: {{{:?}: 0}}, name: \"", format!("a\": 0}}, protocol: {foreign} /*")),
        );
        for attack in [&replaced, &injected] {
            project.write(&name, attack);
            for consent in ["", " --allow-programs"] {
                let (output, _) = project.run(&format!("check s.ron --seeds 1{consent}"));
                assert!(!project.has_started("FOREIGN"), "{attack}");
                // A file that only names another protocol runs against the user's.
                assert!(
                    attack == &injected || output.contains(&format!("{name}   still fails")),
                    "{attack}\n{output}"
                );
            }
        }
        project.write(&name, &saved);
        project.expect("check s.ron --seeds 1", 1, &format!("{name}   still fails"));
        assert_eq!(project.has_started("OWN"), is_program);
    }
}

/// Returns a scenario with the program `OWN`, and an upgrade to the program `name`.
fn upgrade_to(project: &Project, name: &str) -> String {
    let upgrade = format!(r#"Upgrade(0, {{"protocol": {}}}, at: 0s)"#, project.program(name));
    scenario(&project.program("OWN")).replace("expect:", &format!("faults: [{upgrade}], expect:"))
}

#[test]
fn a_received_upgrade_starts_no_program() {
    let project = Project::new();
    let own = upgrade_to(&project, "NEW");
    let hostile = upgrade_to(&project, "FOREIGN");
    project.write("s.ron", &own);
    project.run("run s.ron");
    assert!(project.has_started("NEW"));
    project.receive("run");
    project.write("run/scenario.resolved.ron", &hostile);
    project.run("export run --to bundle -o run.zip");
    // The first file states its settings by position, and the second as the search writes them.
    project.write("s.failures/first.ron", &hostile);
    project.write("s.failures/second.ron", &hostile.replace("(0, {", "(node: 0, set: {"));
    for source in ["run", "run.zip", "s.failures"] {
        for command in READERS.map(|it| it.replace('@', source)) {
            let (output, code) = project.run(&command);
            assert!(!project.has_started("FOREIGN"), "{command}");
            assert!(!matches!(code, None | Some(5 | 70)), "{command}\n{output}");
        }
    }
    for own in [own, scenario(&project.program("OWN"))] {
        project.write("s.ron", &own);
        for consent in ["", " --allow-programs"] {
            let (output, _) = project.run(&format!("check s.ron --seeds 1{consent}"));
            assert!(output.contains("first.ron") && output.contains("second.ron"), "{output}");
            assert!(!project.has_started("FOREIGN"), "{own}");
        }
    }
}

#[test]
fn a_saved_failure_keeps_the_settings_that_a_search_sampled() {
    let project = Project::new();
    let text = r#"(name: "s", nodes: 2, protocol: RetryRpc, workload: [(at: "1ms", node: 1, do: Call(Deposit("a", 1)))],
        expect: ["max(call_latency) < 50ms"]"#;
    project.write("s.ron", &format!("{text})"));
    let saved = text.replace("RetryRpc", r#"RetryRpc(server: (cpu: Fixed("60ms")))"#);
    project.write("s.failures/slow.ron", &format!("{saved})"));
    project.expect("check s.ron --seeds 1", 1, "still fails");
}

/// Finds the paths that each command creates or changes, and then puts a link at each of them in
/// turn.
#[test]
fn no_output_follows_a_link() {
    let inputs = Project::new();
    inputs.write("s.ron", PLAIN);
    inputs.run("sweep s.ron -s nodes=3 --seeds 1");
    inputs.receive("sweep");
    inputs.run("check s.ron --seeds 1 --shard 1/1 -o found --runs-dir search");
    inputs.run("udp run s.ron");
    inputs.receive("udp");
    fs::remove_dir_all(inputs.path("runs")).unwrap();
    inputs.run("run s.ron");
    inputs.receive("run");
    inputs.expect("export run --to bundle -o b.zip", 0, "");
    let copy_inputs = || {
        let project = Project::new();
        copy_dir(inputs.0.path(), project.0.path());
        project
    };

    let mut attempts = 0;
    for command in [
        "view run",
        "view sweep",
        "view runs",
        "view b.zip",
        "plot run --over-time messages",
        "plot sweep",
        "export run --to svg",
        "export run --to bundle",
        "merge sweep",
        "merge search",
        "run s.ron --set seed=7 --snapshot",
        "run s.ron --update-snapshots",
        "sweep s.ron -s nodes=4 --seeds 1",
        "check s.ron --seeds 1 --shard 1/1",
        "check --shrink run",
        "explore s.ron",
        "udp collect udp",
        "udp replay b.zip",
    ] {
        let project = copy_inputs();
        // A copy turns the link into a directory.
        fs::remove_dir_all(project.path("runs/latest")).unwrap();
        let before = read_tree(project.0.path());
        let (output, _) = project.run(command);
        let mut written = read_tree(project.0.path());
        written.retain(|path, contents| before.get(path) != Some(contents));
        assert!(!written.is_empty(), "{command}\n{output}");
        // A trace has another name until it is complete.
        let traces = written
            .keys()
            .filter(|it| it.ends_with("trace.bin"))
            .map(|it| it.with_extension("part"));
        for path in written.keys().cloned().chain(traces) {
            // An empty file is safe to overwrite, so no command refuses it for another reason.
            let targets =
                if project.path(&path).is_dir() { &["."][..] } else { &["empty", "missing"] };
            for target in targets {
                let project = copy_inputs();
                let outside = Project::new();
                outside.write("empty", "");
                fs::remove_dir_all(project.path("runs/latest")).unwrap();
                let link = project.path(&path);
                fs::create_dir_all(link.parent().unwrap()).unwrap();
                let _ = fs::remove_file(&link);
                symlink(outside.path(target), link).unwrap();
                let before = read_tree(outside.0.path());
                let (output, code) = project.run(command);
                assert!(
                    before == read_tree(outside.0.path()),
                    "{command}: {} -> {target}",
                    path.display()
                );
                assert!(!matches!(code, None | Some(70)), "{command}\n{output}");
                attempts += 1;
            }
        }
    }
    assert!(attempts > 100, "{attempts}");
}

#[test]
fn names_in_received_files_do_not_leave_the_runs_directory() {
    let project = Project::new();
    project.write("s.ron", PLAIN);
    project.run("run s.ron");
    project.receive("outside/run");
    project.run("sweep s.ron -s nodes=3 --seeds 1");
    project.receive("sweep");
    let shard = "sweep/part-1-of-1.jsonl";
    project.write(
        shard,
        &project.read(shard).replace(r#""scenario":"s""#, r#""scenario":"../outside""#),
    );
    let before = read_tree(&project.path("outside"));
    project.run("merge sweep");
    for target in [PathBuf::from("../outside/run"), project.path("outside/run")] {
        fs::remove_file(project.path("runs/latest")).unwrap();
        symlink(target, project.path("runs/latest")).unwrap();
        project.expect("view", 74, "refusing to write outside");
        project.expect("plot latest --over-time messages", 0, "");
    }
    assert!(before == read_tree(&project.path("outside")));
}

#[test]
fn a_named_device_or_link_is_written() {
    let project = Project::new();
    project.write("s.ron", PLAIN);
    project.expect("run s.ron --junit /dev/stdout", 1, "<testsuite");
    project.expect("view -o /dev/stdout", 0, "</html>");
    project.expect("plot latest --latency -o /dev/stdout", 0, "</svg>");
    project.expect("export --to dot -o /dev/stdout", 0, "digraph");
    symlink("real.dot", project.path("link.dot")).unwrap();
    project.expect("export --to dot -o link.dot", 0, "");
    assert!(project.read("real.dot").starts_with("digraph"));
}

#[test]
fn a_bundle_includes_an_outside_file_only_with_consent() {
    let project = Project::new();
    let with_graph = |path: &str| PLAIN.replace("nodes: 3", &format!("topology: File({path:?})"));
    let secret = project.path("secret.txt").display().to_string();
    let expect_refusal = |run: &str, file: &str| {
        let command = format!("export {run} --to bundle -o b.zip");
        let _ = fs::remove_file(project.path("b.zip"));
        let output = project.expect(&command, 2, "--allow-outside-files");
        assert!(output.contains(file) && !project.path("b.zip").exists(), "{output}");
        project.expect(&format!("{command} --allow-outside-files"), 0, &format!("{file})"));
    };
    project.write("secret.txt", "a b\nb c\na c\n");
    project.write("own/data/graph.txt", "0 1\n1 2\n0 2\n");
    symlink("../secret.txt", project.path("own/link.txt")).unwrap();
    symlink("..", project.path("own/parent")).unwrap();
    for path in ["../secret.txt", &secret, "link.txt", "parent/secret.txt", "data/../../secret.txt"]
    {
        project.write("own/s.ron", &with_graph(path));
        project.expect("run own/s.ron", 1, "FAIL");
        expect_refusal("latest", "secret.txt");
    }

    project.write("own/s.ron", &with_graph("data/graph.txt"));
    project.expect("run own/s.ron", 1, "FAIL");
    let listing = project.expect(
        "export --to bundle -o own.zip",
        0,
        "-graph.txt (from own/data/graph.txt)\n",
    );
    project.expect("export own.zip --to bundle -o again.zip", 0, "-graph.txt\n");
    let unpacked = read_tree(&project.path("runs/bundles"))
        .into_iter()
        .filter(|(_, contents)| contents.is_some());
    for (path, _) in unpacked.filter(|(path, _)| !path.ends_with("host.json")) {
        let name = PathBuf::from_iter(path.iter().skip(1));
        assert!(listing.contains(&format!("included   {}", name.display())), "{listing}");
    }

    project.expect("check own/s.ron --seeds 1 --runs-dir found", 1, "minimized");
    project.expect(
        "export --to bundle -o minimized.zip --runs-dir found",
        0,
        "(from own/data/graph.txt)",
    );

    // The sender of a run directory chooses all of its contents.
    let original = "../../../own/data/graph.txt";
    for path in ["../secret.txt", &secret, "link.txt"] {
        let _ = fs::remove_dir_all(project.path("run"));
        project.receive("run");
        symlink(&secret, project.path("run/link.txt")).unwrap();
        for file in ["run/scenario.resolved.ron", "run/inputs.json"] {
            assert!(project.read(file).contains(original));
            project.write(file, &project.read(file).replace(original, path));
        }
        expect_refusal("run", "secret.txt");
    }
    project.write("own/s.ron", PLAIN);
    // A bundle has a rewritten recording, so the secret must be a real one.
    project.expect("udp run own/s.ron", 1, "FAIL");
    fs::copy(project.path("runs/latest/all-0.recording"), &secret).unwrap();
    project.expect("run own/s.ron", 1, "FAIL");
    for file in ["report.txt", "metrics.csv", "trace.bin", "n0.recording"] {
        fs::remove_dir_all(project.path("run")).unwrap();
        project.receive("run");
        let _ = fs::remove_file(project.path("run").join(file));
        symlink(&secret, project.path("run").join(file)).unwrap();
        expect_refusal("run", "secret.txt");
    }
}

#[test]
fn merging_copies_no_file_through_a_link() {
    let project = Project::new();
    project.write("s.ron", PLAIN);
    project.write("outside/secret.txt", "private");
    project.run("sweep s.ron -s nodes=3 --seeds 1");
    project.receive("sweep");
    symlink(project.path("outside"), project.path("sweep/examples/files")).unwrap();
    project.run("merge sweep --runs-dir merged");
    let merged = read_tree(&project.path("merged"));
    assert!(merged.keys().any(|it| it.extension().is_some_and(|it| it == "ron")));
    assert!(!merged.values().flatten().any(|it| it == b"private"));
}
