//! Scenarios of every port, for the invariants to modify.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::LazyLock;

use builtin::builtin_registry;
use engine::sim::StopReason;
use engine::trace::{TraceEvent, TraceEventKind};
use format::{AssertionClass, Overrides, Scenario, Sources, read};
use kernel::property::PropertyKind;
use kernel::time::SimDuration;
use run::{AssertionResult, Run, RunOptions, evaluate};

use super::generator::generate;
use crate::golden::library_runs;

/// The size of a corpus.
struct Size {
    /// Maximum number of library scenarios of each protocol.
    per_protocol: usize,
    /// Maximum number of events of a library scenario.
    events: u64,
    /// Number of generated scenarios.
    generated: u64,
}

/// The corpus of the regular tier. It is computed once for all tests.
pub static REGULAR: LazyLock<Vec<Sample>> =
    LazyLock::new(|| corpus(&Size { per_protocol: 2, events: 1_500, generated: 10 }));
/// The corpus of the slow tier.
pub static SLOW: LazyLock<Vec<Sample>> =
    LazyLock::new(|| corpus(&Size { per_protocol: 10, events: 3_000, generated: 300 }));

/// A modified run ends after this number of events, so that a long timeout cannot dominate a test.
const MAX_EVENTS: u64 = 20_000;

/// A scenario and its run.
pub struct Sample {
    file: PathBuf,
    pub scenario: Scenario,
    pub run: Run,
}

/// Changes of a scenario.
#[derive(Default)]
pub struct Edit {
    /// The faults to add.
    pub faults: Vec<String>,
    /// The assertions that replace the scenario's, unless the list is empty.
    pub expect: Vec<String>,
    pub stop_at: Option<SimDuration>,
}

impl Edit {
    pub fn adding(faults: impl IntoIterator<Item = String>) -> Edit {
        Edit { faults: faults.into_iter().collect(), ..Edit::default() }
    }
}

impl Sample {
    /// Runs a scenario. Returns `None` if the protocol panics, as it may outside its fault model.
    pub fn new(file: PathBuf, mut scenario: Scenario) -> Option<Sample> {
        scenario.environment.stop.events = scenario.stop.events.min(MAX_EVENTS);
        scenario.environment.stop.keep_running();
        let run = evaluate(&scenario, RunOptions { record: true, ..RunOptions::default() });
        run.panicked.is_none().then_some(Sample { file, scenario, run })
    }

    /// Runs a modified scenario. Returns `None` if it is invalid, or if the protocol panics.
    pub fn edited(&self, edit: Edit) -> Option<Sample> {
        let scripted = self.scenario.faults.iter();
        let faults = Vec::from_iter(scripted.map(|it| it.to_string()).chain(edit.faults));
        let mut sets = vec![format!("faults=[{}]", faults.join(", "))];
        if !edit.expect.is_empty() {
            sets.extend([format!("expect={:?}", edit.expect), "expect_violation=[]".to_owned()]);
        }
        sets.extend(edit.stop_at.map(|at| format!("stop.at={}", quoted(at))));
        let mut sources = Sources::new();
        let file = sources.add(self.file.display().to_string(), self.scenario.resolved_text());
        let sets = sets.into_iter().map(|it| sources.add("--set", it)).collect();
        let overrides = Overrides { sets, ..Overrides::default() };
        let scenario = read(&sources, file, &overrides, builtin_registry().entries()).scenario?;
        Sample::new(self.file.clone(), scenario)
    }

    /// Runs the scenario after `change` has modified its typed fields.
    pub fn changed(&self, change: impl FnOnce(&mut Scenario)) -> Option<Sample> {
        let mut scenario = self.scenario.clone();
        change(&mut scenario);
        Sample::new(self.file.clone(), scenario)
    }

    /// Returns the time of the end of the run.
    pub const fn duration(&self) -> SimDuration {
        SimDuration::from_nanos(self.run.metrics.virtual_time_ns)
    }

    pub fn is_cut_short(&self) -> bool {
        matches!(self.run.stop_reason, StopReason::Events | StopReason::Memory)
    }

    pub fn events(&self) -> &[TraceEvent] {
        &self.run.trace.as_ref().expect("the run should have a trace").events
    }

    pub fn first_request(&self) -> Option<&TraceEvent> {
        self.events().iter().find(|it| matches!(it.kind, TraceEventKind::Request(_)))
    }

    /// Returns the results of the safety and liveness properties.
    pub fn properties(&self) -> impl Iterator<Item = &AssertionResult> {
        let classes = [AssertionClass::Always, AssertionClass::Eventually];
        self.run.assertions.iter().filter(move |it| classes.contains(&it.class))
    }

    pub fn has_violation(&self) -> bool {
        self.properties().any(AssertionResult::is_violation)
    }

    /// Returns the sample with an assertion for every property of its port. The deadlines are a
    /// fraction of the run's duration, so that some are missed.
    fn asserting_everything(&self, fraction: u64, faults: Vec<String>) -> Option<Sample> {
        let within = (self.duration().as_nanos() / fraction).max(1);
        let properties = self.scenario.protocol.entry.properties.iter();
        let properties = properties.filter(|it| it.name != "confidentiality");
        let expect = properties.map(|it| match it.kind {
            PropertyKind::Liveness => format!("eventually {} within {within}ns", it.name),
            _ => format!("always {}", it.name),
        });
        let end = self.duration().saturating_mul(2).saturating_add(SimDuration::from_millis(1));
        let stop_at = Some(self.scenario.stop.at.min(end));
        self.edited(Edit { faults, expect: expect.collect(), stop_at })
    }
}

/// Formats a duration as a value in a scenario.
pub fn quoted(duration: SimDuration) -> String {
    format!("\"{}ns\"", duration.as_nanos())
}

/// Returns short library scenarios of every protocol, each with and without an additional fault,
/// followed by generated scenarios.
fn corpus(size: &Size) -> Vec<Sample> {
    let mut by_protocol: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for tested in library_runs(size.events) {
        let scenario = &tested.scenario;
        let is_scripted = scenario.interleaving.is_some();
        if scenario.nodes <= 8 && !is_scripted && tested.run.metrics.events >= 20 {
            by_protocol.entry(scenario.protocol_name).or_default().push(tested);
        }
    }
    let mut samples = Vec::new();
    for mut candidates in by_protocol.into_values() {
        // Scenarios with a planted bug come first.
        candidates
            .sort_by_key(|it| (it.scenario.expect_violation.is_empty(), it.run.metrics.events));
        for tested in candidates.into_iter().take(size.per_protocol) {
            let original = Sample::new(tested.file.clone(), tested.scenario.clone());
            let original = original.expect("a library scenario should not panic");
            let at = original.first_request().map_or(0, |it| it.at.as_nanos());
            let isolation = format!(r#"Isolate(node: 0, at: "{at}ns")"#);
            samples.extend(original.asserting_everything(2, Vec::new()));
            samples.extend(original.asserting_everything(8, vec![isolation]));
        }
    }
    let generated = (0..size.generated).map(|seed| generate(seed).scenario);
    samples.extend(generated.filter_map(|it| Sample::new("generated.ron".into(), it)));
    samples.retain(|it| !it.is_cut_short());
    samples
}

/// The comparisons that a test has made.
#[derive(Default)]
pub struct Tally {
    comparisons: u64,
    families: BTreeSet<&'static str>,
    protocols: BTreeSet<&'static str>,
    /// The description of each failure, with its scenario.
    failures: Vec<(String, String)>,
}

impl Tally {
    /// Counts a comparison. `failures` describes how the run contradicts the invariant.
    pub fn add(&mut self, scenario: &Scenario, failures: impl IntoIterator<Item = String>) {
        self.comparisons += 1;
        self.families.insert(scenario.protocol.entry.family);
        self.protocols.insert(scenario.protocol_name);
        let failures = Vec::from_iter(failures);
        if !failures.is_empty() {
            let description = format!("{}: {}", scenario.name, failures.join("; "));
            self.failures.push((description, scenario.resolved_text()));
        }
    }

    /// Asserts that no comparison failed, and that each family except `exempt` had one.
    #[expect(clippy::print_stderr, reason = "the counts are printed for use with --nocapture")]
    pub fn finish(self, exempt: &[&str]) {
        let Tally { comparisons, families, protocols, failures } = self;
        let summary = format!(
            "{} of {comparisons} comparisons failed, with {} protocols",
            failures.len(),
            protocols.len()
        );
        eprintln!("{summary}");
        let all = builtin_registry().entries().iter().map(|it| it.family);
        let missing =
            BTreeSet::from_iter(all.filter(|it| !families.contains(it) && !exempt.contains(it)));
        assert!(missing.is_empty(), "no comparison for {missing:?}");
        if let Some((description, text)) = failures.iter().min_by_key(|it| it.1.len()) {
            let first = Vec::from_iter(failures.iter().take(30).map(|it| it.0.as_str()));
            panic!("{summary}\n{}\n\n// {description}\n{text}", first.join("\n"));
        }
    }
}
