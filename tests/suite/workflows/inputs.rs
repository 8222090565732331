//! Generates the inputs of the laws: templates with up to two ordinary edits.

use std::fmt;
use std::sync::LazyLock;

use builtin::builtin_registry;
use format::editor::{Change, edit, source_of};
use format::{FaultDuration, FaultKind, FaultSpec, NodeSet, Scenario};
use kernel::property::MetricUnit;
use kernel::protocol_spec::FaultModel;
use kernel::time::SimDuration;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use registry::RegistryEntry;
use run::testing::parse;

use super::project::{FILE, Project};

/// The number of protocols whose templates the regular tier samples.
const SAMPLED_PROTOCOLS: usize = 1;
const README: &str = "the README's example";
/// The number of random choices after which an edit counts as impossible for a template.
const ATTEMPTS: usize = 6;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Tier {
    /// A sample of the templates with a pair of edits, and the README's example unchanged.
    Regular,
    /// All templates, also with each single edit.
    Slow,
}

impl Tier {
    /// Returns the inputs, which are generated once for all laws.
    pub fn inputs(self) -> &'static [Input] {
        static REGULAR: LazyLock<Vec<Input>> = LazyLock::new(|| generate(Tier::Regular));
        static SLOW: LazyLock<Vec<Input>> = LazyLock::new(|| generate(Tier::Slow));
        match self {
            Tier::Regular => &REGULAR,
            Tier::Slow => &SLOW,
        }
    }
}

/// A change that any user might make to a template. [`Input::is_ordinary`] has the exceptions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Edit {
    MoreNodes,
    SecondSender,
    MoreRequests,
    Latency,
    Loss,
    Crash,
    Outage,
    Bound,
    Upgrade,
    /// Any kind of fault that the protocol tolerates.
    Fault,
    Timing,
}

/// The edits that are combined in pairs.
const EDITS: [Edit; 8] = [
    Edit::MoreNodes,
    Edit::SecondSender,
    Edit::MoreRequests,
    Edit::Latency,
    Edit::Loss,
    Edit::Crash,
    Edit::Outage,
    Edit::Bound,
];

/// The scenario of a correct protocol.
#[derive(Clone)]
pub struct Input {
    origin: &'static str,
    /// The protocol. For a Python class, it is the built-in one with the same algorithm.
    pub entry: &'static RegistryEntry,
    pub edits: Vec<Edit>,
    /// The option that plants a bug. Without it, the protocol is correct.
    pub bug: Option<String>,
    text: String,
    python: Option<String>,
}

impl Input {
    /// Creates a directory with the files of the input.
    pub fn project(&self) -> Project {
        let project = Project::new();
        project.write(FILE, &self.text);
        if let Some(code) = &self.python {
            project.write("node.py", code);
        }
        project
    }

    /// Returns the parsed scenario, unless its protocol is a Python class.
    pub fn scenario(&self) -> Option<Scenario> {
        self.python.is_none().then(|| parse(builtin_registry(), &self.text))
    }

    /// Returns whether the user chooses the number of nodes, which a service graph implies.
    pub fn has_nodes(&self) -> bool {
        self.source(&["nodes"]).is_some()
    }

    /// Returns whether the protocol is a failure detector, which takes no requests.
    pub fn is_detector(&self) -> bool {
        self.source(&["workload"]).is_none()
    }

    /// Returns whether the template or an edit crashes a node.
    pub fn has_crash(&self) -> bool {
        let mut faults = (0..).map_while(|index: u32| self.source(&["faults", &index.to_string()]));
        faults.any(|it| it.starts_with("Crash"))
    }

    /// Returns the option that sets the number of nodes.
    pub fn nodes_option(&self, nodes: u32) -> String {
        match self.source(&["params"]) {
            Some(_) => format!("-pn={nodes}"),
            None => format!("--set=nodes={nodes}"),
        }
    }

    fn source(&self, path: &[&str]) -> Option<String> {
        source_of(&self.text, None, path)
    }

    /// Applies an edit with random values. Returns `None` if none are found that suit the protocol.
    fn edited(&self, kind: Edit, rng: &mut ChaCha8Rng) -> Option<Input> {
        (0..ATTEMPTS).find_map(|_| {
            let text = self.edited_text(kind, rng)?;
            let edits = [&self.edits[..], &[kind]].concat();
            Some(Input { text, edits, ..self.clone() }).filter(|it| it.is_ordinary(kind))
        })
    }

    fn edited_text(&self, kind: Edit, rng: &mut ChaCha8Rng) -> Option<String> {
        let set = |path: &[&str], value| edit(&self.text, None, path, &Change::Set(value));
        let append = |list, item| edit(&self.text, None, &[list], &Change::Append(item));
        let first_request = |field| self.source(&["workload", "0", field]);
        let node = rng.random_range(0..5);
        let at = rng.random_range(1..20);
        match kind {
            Edit::MoreNodes => {
                let nodes = rng.random_range(6..10);
                match self.source(&["params"]) {
                    Some(_) => set(&["params"], format!("{{ \"n\": {nodes} }}")),
                    None => set(&["nodes"], nodes.to_string()),
                }
            }
            Edit::SecondSender => {
                let operation = first_request("do")?;
                append("workload", format!("(at: {at}ms, node: {node}, do: {operation})"))
            }
            Edit::MoreRequests => {
                let request =
                    format!("node: {}, do: {}", first_request("node")?, first_request("do")?);
                let every = [1, 20, 300].choose(rng)?;
                append("workload", format!("(at: {at}ms, every: {every}ms, count: 8, {request})"))
            }
            Edit::Latency => {
                set(&["network", "latency"], format!("{}ms", [20, 60, 100, 150].choose(rng)?))
            }
            Edit::Loss => set(&["network", "loss"], [0.01, 0.05, 0.1].choose(rng)?.to_string()),
            Edit::Crash => {
                let count = rng.random_range(1..4);
                let triggers = [
                    format!("at: {at}ms"),
                    format!("when: AfterSends({count})"),
                    format!("when: AfterReceipts({count})"),
                ];
                append("faults", format!("Crash(node: {node}, {})", triggers.choose(rng)?))
            }
            Edit::Outage => {
                let fault = ["Isolate", "Pause"].choose(rng)?;
                let length = [50, 700, 3_500].choose(rng)?;
                append("faults", format!("{fault}(node: {node}, at: 0s, for: {length}ms)"))
            }
            Edit::Upgrade => {
                let at = [0, at, 50 * at].choose(rng).copied()?;
                // The Python template has no disk, so it would deliver duplicates after a restart.
                let at = if self.python.is_some() { 0 } else { at };
                let changes = self.other_timeout(rng).unwrap_or_default();
                append(
                    "faults",
                    format!("Upgrade(node: {node}, set: {{{changes}}}, at: {at}ms, for: 40ms)"),
                )
            }
            Edit::Fault => append("faults", self.any_fault(node, rng)?),
            Edit::Timing => {
                let bound = rng.random_range(5..20);
                let timing = format!("PartiallySynchronous(gst: {at}00ms, bound: {bound}ms)");
                let slow = set(&["network", "latency"], "Uniform(1ms, 2s)".to_owned())?;
                edit(&slow, None, &["timing"], &Change::Set(timing))
            }
            Edit::Bound => {
                let mut latencies =
                    self.entry.metrics.iter().filter(|it| it.unit == MetricUnit::Time);
                let latency = latencies.find(|it| it.depends_only_on_results)?;
                append("expect", format!("\"mean({}) <= 30s\"", latency.name))
            }
        }
    }

    /// Returns a fault of `node`, or of the node that last emitted one of the protocol's marks.
    fn any_fault(&self, node: u32, rng: &mut ChaCha8Rng) -> Option<String> {
        let target = match self.entry.marks.choose(rng) {
            Some(mark) if rng.random_ratio(1, 3) => format!("Marked(\"{}\")", mark.name),
            _ => node.to_string(),
        };
        let at = [2, 30, 1_000].choose(rng)?;
        let faults = [
            format!("Crash({target}, at: {at}ms)"),
            format!("Crash({target}, at: {at}ms, for: 300ms)"),
            format!("Leave({target}, at: {at}ms)"),
            format!("Pause({target}, at: {at}ms, for: 300ms)"),
            format!("Slow({target}, processing: 2ms, at: {at}ms, for: 1s)"),
            format!("Omission({node}, send: 1)"),
            format!("FailingDisk({node}, p: 1)"),
            format!("Byzantine({node}, behavior: [Silent()])"),
            format!("Byzantine({node}, behavior: [Delay(by: 300ms)])"),
            // An isolated node stays correct, so it must miss the same work in every run.
            format!("Isolate({node}, at: 0s)"),
        ];
        faults.choose(rng).cloned()
    }

    /// Returns a timeout with a value that the protocol declares to keep its guarantees. Unlike
    /// other settings, a timeout may differ between the nodes of a cluster.
    fn other_timeout(&self, rng: &mut ChaCha8Rng) -> Option<String> {
        let scenario = self.scenario()?;
        let setting = scenario.free_settings.choose(rng)?;
        let variation = setting.variation.filter(|it| it.forfeits.is_empty())?;
        scenario.settings.duration(setting)?;
        Some(format!("\"protocol.{}\": {}", setting.name, variation.values.choose(rng)?))
    }

    /// Returns whether the scenario is valid after an edit, and the protocol's guarantees still
    /// apply to it.
    fn is_ordinary(&self, edit: Edit) -> bool {
        let Ok(report) = self.project().report(&[]) else {
            return false;
        };
        let mut notes = report["notes"].as_array().into_iter().flatten();
        if notes.any(|it| it["kind"] == "outside_model" || it["kind"] == "too_many_faulty") {
            return false;
        }
        // The Python template has no timers, and keeps its guarantees under faults. Without its
        // sender, it has nothing to check.
        if self.python.is_some() {
            return edit != Edit::Fault || report["verdict"] == "pass";
        }
        let scenario = parse(builtin_registry(), &self.text);
        let mut asserted = scenario.expect.iter().map(|it| it.kind.subject());
        let allows_faults = !asserted.any(|it| self.entry.info.fault_free_only.contains(&it));
        let is_asynchronous = scenario.timing_assumption().is_none();
        let is_fatal = |fault: &FaultSpec| {
            crashes_only_client(&scenario, fault) || crashes_needed_node(&scenario, fault)
        };
        match edit {
            Edit::Latency => is_asynchronous && !has_short_timeout(&scenario),
            // A detector is accurate only if the links are eventually timely, unlike lossy ones.
            Edit::Loss => allows_faults && is_asynchronous && !self.is_detector(),
            Edit::Crash => allows_faults && !scenario.faults.last().is_some_and(is_fatal),
            // A client that crashes does not retransmit what the outage has dropped.
            Edit::Outage => allows_faults && !scenario.faults.iter().any(is_fatal),
            Edit::Fault => {
                let has_effect = !report["notes"].to_string().contains("never_fired");
                let is_tolerated = allows_faults && report["verdict"] == "pass";
                is_tolerated && has_effect && !scenario.faults.iter().any(is_fatal)
            }
            Edit::Timing => allows_faults && is_asynchronous,
            // A client that restarts forgets its requests.
            Edit::Upgrade => allows_faults && !scenario.faults.iter().any(is_fatal),
            Edit::MoreNodes | Edit::SecondSender | Edit::MoreRequests | Edit::Bound => true,
        }
    }
}

/// Returns whether the protocol's `timeout` expires within a round trip, which is a bug.
fn has_short_timeout(scenario: &Scenario) -> bool {
    let latency = scenario.network.latency.sampler().expect("the latency should be valid");
    let timeout = source_of(&scenario.resolved_text(), None, &["protocol", "timeout"]);
    let timeout = timeout.and_then(|it| it.trim_matches('"').parse::<SimDuration>().ok());
    timeout.is_some_and(|it| it <= latency.upper_bound().saturating_mul(2))
}

/// Returns whether a fault permanently crashes a node that must be correct. Its trigger may occur
/// only in a search.
fn crashes_needed_node(scenario: &Scenario, fault: &FaultSpec) -> bool {
    let FaultKind::Crash { node: NodeSet::One(node), .. } = fault.kind else { return false };
    let budgets = scenario.fault_assumptions().budgets;
    fault.end == FaultDuration::Forever
        && budgets.iter().any(|budget| budget.is_exceeded_by(&[kernel::id::NodeId(node)].into()))
}

/// Returns whether a fault crashes the only node with some kind of request. The run may then
/// have nothing to check, and is rightly inconclusive.
fn crashes_only_client(scenario: &Scenario, fault: &FaultSpec) -> bool {
    let node = match &fault.kind {
        FaultKind::Crash { node, .. }
        | FaultKind::Leave { node }
        | FaultKind::Omission { node, .. }
        | FaultKind::FailingDisk { node, .. }
        | FaultKind::Byzantine { node, .. } => node,
        FaultKind::Upgrade { node, .. } if !fault.is_initial_upgrade() => &node.0[0],
        _ => return false,
    };
    scenario.workload.iter().any(|entry| {
        let mut similar =
            scenario.workload.iter().filter(|it| it.operation.name == entry.operation.name);
        similar.all(|it| it.node == *node)
    })
}

impl fmt::Display for Input {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} with {:?}", self.origin, self.edits)
    }
}

fn generate(tier: Tier) -> Vec<Input> {
    let mut inputs = Vec::new();
    for template in templates(tier) {
        // The inputs of one template do not depend on the others.
        let rng = &mut ChaCha8Rng::seed_from_u64(kernel::canonical::digest(template.origin).hash);
        let pairs = if tier == Tier::Regular { 1 } else { 2 };
        for _ in 0..pairs {
            let mut pair = EDITS.sample(rng, 2);
            inputs.extend(pair.try_fold(template.clone(), |input, it| input.edited(*it, rng)));
        }
        if tier == Tier::Slow {
            inputs.extend(EDITS.into_iter().filter_map(|it| template.edited(it, rng)));
        }
        if tier == Tier::Slow || rng.random_ratio(1, 3) {
            inputs.extend(template.edited(Edit::Upgrade, rng));
        }
        if tier == Tier::Slow || template.origin == README {
            inputs.push(template);
        }
    }
    inputs
}

/// Returns the templates with one fault of any kind or with a `timing`. Their deadlines are 10 s,
/// unless the protocol's own timeouts need a longer one.
pub fn with_fault_or_timing(tier: Tier) -> Vec<Input> {
    let (templates, faults) = match tier {
        Tier::Regular => (Vec::from(["Raft", "Bracha", "QuorumRegister"].map(template)), 3),
        Tier::Slow => (templates(tier), 6),
    };
    let mut inputs = Vec::new();
    for mut template in templates {
        template.text = template.text.replace("within 1s", "within 10s");
        let rng = &mut ChaCha8Rng::seed_from_u64(kernel::canonical::digest(template.origin).hash);
        let edits = std::iter::repeat_n(Edit::Fault, faults).chain([Edit::Timing]);
        inputs.extend(edits.filter_map(|it| template.edited(it, rng)));
    }
    inputs
}

fn templates(tier: Tier) -> Vec<Input> {
    let entries = builtin_registry().entries();
    let readme = Input {
        origin: README,
        text: include_str!("../../../examples/hello.ron").replace("BestEffort", "Eager"),
        ..template("EagerMulticast")
    };
    let count = if tier == Tier::Regular { SAMPLED_PROTOCOLS } else { entries.len() };
    let mut templates = Vec::new();
    for entry in entries.sample(&mut ChaCha8Rng::seed_from_u64(0), count) {
        templates.push(template(entry.info.name));
    }
    #[cfg(unix)]
    if super::prerequisites::has_python() {
        let project = create(&["new", "node", "mine"]);
        templates.push(Input {
            origin: "the Python template",
            text: project.read("mine/mine.ron"),
            python: Some(project.read("mine/node.py")),
            ..readme.clone()
        });
    }
    templates.push(readme);
    templates
}

pub fn template(origin: &'static str) -> Input {
    let entry = builtin_registry().entries().iter().find(|it| it.info.name == origin);
    Input {
        origin,
        entry: entry.expect("the protocol should exist"),
        edits: Vec::new(),
        bug: None,
        text: create(&["new", "scenario", FILE, "--protocol", origin]).read(FILE),
        python: None,
    }
}

/// Returns the templates with a second sender, once for each bug that a scenario can select.
pub fn planted_bugs(tier: Tier) -> Vec<Input> {
    let mut inputs = Vec::new();
    for entry in builtin_registry().entries() {
        let name = entry.info.name;
        if tier == Tier::Regular && !["Crdt", "Maekawa"].contains(&name) {
            continue;
        }
        let fields = format::describe(std::slice::from_ref(entry));
        let path = format!("{name}.bug");
        let Some(field) = fields.iter().find(|it| it.path.ends_with(&path)) else { continue };
        let template = template(name);
        let rng = &mut ChaCha8Rng::seed_from_u64(0);
        let input = template.edited(Edit::SecondSender, rng).unwrap_or(template);
        for bug in &field.options {
            inputs.push(Input { bug: Some(format!("--set=protocol.bug={bug}")), ..input.clone() });
        }
    }
    inputs
}

/// Returns the inputs of [`planted_bugs`], in which only an upgrade brings the bug. The fix is to
/// remove the bug from that upgrade.
pub fn bugs_of_new_versions(tier: Tier) -> Vec<Input> {
    let with_upgrade = |input: Input| {
        let bug = input.bug.as_ref()?.rsplit('=').next()?;
        let count = (0..).map_while(|it: u32| input.source(&["faults", &it.to_string()])).count();
        let has_restarts = input.scenario()?.fault_model() == FaultModel::CrashRecovery;
        let at = if has_restarts { "1ms" } else { "0s" };
        let upgrade = format!("Upgrade(node: All, at: {at}, for: 10ms)");
        Some(Input {
            text: edit(&input.text, None, &["faults"], &Change::Append(upgrade))?,
            bug: Some(format!(r#"--set=faults[{count}].set={{"protocol.bug": {bug}}}"#)),
            ..input
        })
    };
    planted_bugs(tier).into_iter().filter_map(with_upgrade).collect()
}

/// Returns failure detectors on random networks, whose bug is a timeout within the latencies.
pub fn short_timeouts(count: usize) -> Vec<Input> {
    let rng = &mut ChaCha8Rng::seed_from_u64(0);
    let detectors = [("HeartbeatDetector", "timeout"), ("PerfectDetector", "every")];
    let input = |(name, setting)| {
        let nodes = rng.random_range(2..5);
        let min = rng.random_range(1..30);
        let jitter = rng.random_range(20..60);
        let (fixed, short, enough) = match setting {
            "timeout" => ("every: 100ms,", 100 + jitter / 2, 101 + min + jitter),
            _ => ("", 2 * min + jitter, 2 * (min + jitter) + 1),
        };
        let text = format!(
            r#"(name: "mine", nodes: {nodes}, protocol: {name}({fixed} {setting}: {enough}ms),
            network: (latency: Uniform(min: {min}ms, max: {}ms)),
            expect: ["always strong_accuracy"], stop: (at: 2s, when: Never))"#,
            min + jitter
        );
        Input { text, bug: Some(format!("--set=protocol.{setting}={short}ms")), ..template(name) }
    };
    detectors.into_iter().cycle().take(count).map(input).collect()
}

/// Returns a Python protocol with each of its bugs.
#[cfg(unix)]
pub fn python_mutants() -> Vec<Input> {
    let correct = Input {
        origin: "the Python mutant",
        text: r#"(name: "mine", nodes: 3, protocol: Python(node: "node.py"), fault_model: CrashStop(faulty: 0),
            workload: [(every: 10ms, count: 2, node: All, do: Multicast("m"))],
            expect: ["always fifo_order", "always no_duplication", "eventually validity within 5s"])"#
            .to_owned(),
        python: Some(include_str!("mutants.py").to_owned()),
        ..template("FifoMulticast")
    };
    let bugs = ["releases_one", "skips_gap", "keeps_delivered", "drops_early"];
    Vec::from(
        bugs.map(|it| Input { bug: Some(format!("--set=protocol.{it}=true")), ..correct.clone() }),
    )
}

fn create(command: &[&str]) -> Project {
    let mut project = Project::new();
    project.pass(command).expect("the template should be created");
    project
}
