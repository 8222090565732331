//! An empty subclass changes no verdict of a Python search, whichever nodes run it.

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use super::prerequisites::has_python;
use super::project::{FILE, Project};

/// A Python protocol with one of its planted bugs, or without any.
struct Subject {
    code: &'static str,
    class: &'static str,
    settings: &'static str,
    expect: &'static str,
}

const fn relay(settings: &'static str) -> Subject {
    let expect = r#""always no_duplication", "eventually agreement within 5s""#;
    Subject { code: include_str!("relay.py"), class: "Relay", settings, expect }
}

const fn fifo(settings: &'static str) -> Subject {
    let expect = r#""always fifo_order", "eventually validity within 5s""#;
    Subject { code: include_str!("mutants.py"), class: "Fifo", settings, expect }
}

/// Only a crash reveals the first two bugs.
const SUBJECTS: [Subject; 6] = [
    relay("never_relays: true"),
    relay("relays_upward: true"),
    relay(""),
    fifo("skips_gap: true"),
    fifo("drops_early: true"),
    fifo(""),
];

/// The first class and the groups that replace the single class `Base`. `Newer` derives from it, and
/// `Newest` from `Newer`.
const LAYOUTS: [(&str, &[&str]); 4] = [
    ("Base", &["Newer"]),
    ("Newer", &["Base"]),
    ("Base", &["Newest", "Newer"]),
    ("Base", &["other.py:Elsewhere"]),
];

fn holds(count: usize) {
    if !has_python() {
        return;
    }
    let rng = &mut ChaCha8Rng::seed_from_u64(0);
    for subject in SUBJECTS.iter().cycle().take(count) {
        let mut project = create_project(subject);
        let nodes = rng.random_range(3..6);
        let model = *["", "fault_model: CrashStop,"].choose(rng).expect("a model should exist");
        let mut search = |classes: &str| {
            let Subject { settings, expect, .. } = subject;
            let scenario = format!(
                r#"(name: "mine", nodes: {nodes}, protocol: Python({classes}, {settings}), {model}
                workload: [(every: 10ms, count: 2, node: All, do: Multicast("m"))],
                expect: [{expect}])"#
            );
            project.write(FILE, &scenario);
            (verdict(&mut project), project.to_string())
        };
        let (expected, plain) = search(r#"node: "node.py:Base""#);
        let (actual, with_subclasses) = search(&random_classes(nodes, rng));
        assert_eq!(expected == "pass", subject.settings.is_empty(), "{plain}");
        assert_eq!(actual, expected, "{with_subclasses}");
    }
}

fn create_project(Subject { code, class, .. }: &Subject) -> Project {
    let project = Project::new();
    let code = code.replace(&format!("class {class}("), "class Base(");
    let subclasses = "class Newer(Base):\n    pass\nclass Newest(Newer):\n    'A docstring.'\n";
    project.write("node.py", &format!("{code}\n{subclasses}"));
    project.write("other.py", "import node\nclass Elsewhere(node.Base):\n    pass\n");
    project
}

/// Returns the parameters that divide the nodes among the classes of a random layout.
fn random_classes(nodes: u32, rng: &mut ChaCha8Rng) -> String {
    let (first, others) = LAYOUTS.choose(rng).expect("a layout should exist");
    let mut sizes = vec![1; others.len()];
    // The first class alone is too small to tolerate a crash.
    let classes = 1 + sizes.iter().sum::<u32>();
    sizes[0] += (nodes - classes).saturating_sub(rng.random_range(0..2));
    let groups = others.iter().zip(sizes).map(|(class, size)| format!("{class:?}: {size}"));
    format!(r#"node: "node.py:{first}", groups: {{{}}}"#, Vec::from_iter(groups).join(", "))
}

/// Returns the verdict of a search that finds no saved failures of earlier ones.
fn verdict(project: &mut Project) -> Value {
    let output = tempfile::TempDir::new().expect("the directory should be created");
    let output = format!("--output={}", output.path().display());
    let search = project.json(&["check", FILE, "--seeds=100", &output]);
    search.expect("the search should have a result")["verdict"].clone()
}

in_both_tiers!(holds, 2, 24);
