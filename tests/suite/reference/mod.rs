//! Differential tests of the online property checkers against naive offline reference checks.
//!
//! Each reference check follows the definition of its property, examines the whole history, and
//! shares no code with the online checker. Both must reach the same verdict on recorded histories,
//! and on histories in which one indication is mutated. A liveness check only lists its
//! obligations, and `obligations` decides them.
//!
//! `tests/suite/verdicts` has the reference for links, multicast, detectors, consensus and calls.
//!
//! To add a property, add an arm to the `check` function of its port. The tests fail unless the
//! property holds in some history and is violated in another. If the library has no suitable
//! scenario, add one to `extra.ron`. A disagreement is reported as a minimized history, in which
//! `-` and `+` mark the mutation.

pub mod history;
pub mod linearizability;
mod mutation;
mod obligations;
mod sensitivity;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::fs;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use builtin::builtin_registry;
use format::{FaultFamily, Overrides, Scenario, Sources, Trust, read};
use kernel::id::NodeId;
use kernel::port::{Ind, Port, Req};
use kernel::property::{Attribution, CheckResult, PropertyInfo, PropertyKind, RunEnd};
use kernel::time::SimDuration;
use kernel::wire;
use rand::SeedableRng;
use rand_chacha::ChaCha8Rng;
use registry::engine_builder::{MonitorConfig, NodeScope, RequestedProperty};
use run::{EncodedObservation, RecordedObservation, record_history};
use search::{Chaos, ScenarioLoader, Search};

use crate::families::REFERENCES;
use crate::golden::files;
use history::{History, Verdict};
use mutation::{Diff, Side, random_below};

/// Maximum number of observations in a history. The reference checks take polynomial time, so
/// longer histories are truncated.
const MAX_OBSERVATIONS: usize = 150;
const MAX_NODES: u32 = 10;
const MAX_EVENTS: u64 = 2_500;

/// A function that returns the verdict on a property, or `None` if the property has no reference
/// check.
type Check = fn(&History, &PropertyInfo) -> Option<Verdict>;

/// The reference checks of one port.
pub struct Reference {
    port: &'static str,
    /// The name or number of a property that identifies the port. The first matching entry of
    /// [`REFERENCES`] is used, so the ports listed after this one must not have this property.
    marker: &'static str,
    check: Check,
    /// The properties to compare, or `None` for all of them.
    only: Option<&'static [&'static str]>,
    /// The precondition of all properties of the port. Every recorded history must meet it, and
    /// mutated histories that violate it are skipped.
    is_well_formed: fn(&History) -> bool,
    /// Formats an observation. Returns `None` if its bytes are not valid for the port.
    format: fn(&EncodedObservation) -> Option<String>,
}

pub const fn reference<P: Port>(
    port: &'static str,
    marker: &'static str,
    check: Check,
) -> Reference {
    let format = |observation: &EncodedObservation| {
        Some(match observation {
            EncodedObservation::Requested(node, bytes) => {
                format!("{node} <- {}", wire::decode::<Req<P>>(bytes)?)
            }
            EncodedObservation::Indicated(node, bytes) => {
                let indication =
                    wire::decode::<Ind<P>>(bytes).filter(|value| wire::encode(value) == *bytes)?;
                format!("{node} -> {indication:?}")
            }
            fault => format!("{fault:?}"),
        })
    };
    Reference { port, marker, check, only: None, is_well_formed: |_| true, format }
}

/// Returns the entry of a port that `tests/suite/verdicts` covers, which only `sensitivity` uses.
pub const fn without_checks<P: Port>(port: &'static str, marker: &'static str) -> Reference {
    reference::<P>(port, marker, |_, _| None).only(&[])
}

impl Reference {
    /// Limits the comparison to some properties, because `tests/suite/verdicts` covers the others.
    pub const fn only(self, names: &'static [&'static str]) -> Reference {
        Reference { only: Some(names), ..self }
    }

    fn covers(&self, info: &PropertyInfo) -> bool {
        self.only.is_none_or(|names| names.contains(&info.name))
    }

    pub const fn with_precondition(self, is_well_formed: fn(&History) -> bool) -> Reference {
        Reference { is_well_formed, ..self }
    }
}

fn reference_for(properties: &[PropertyInfo]) -> &'static Reference {
    let has_property =
        |marker| properties.iter().any(|info| info.name == marker || info.number == marker);
    let found =
        REFERENCES.iter().copied().flatten().find(|reference| has_property(reference.marker));
    found.unwrap_or_else(|| panic!("no reference checks for the port with {properties:?}"))
}

/// Returns the port, name and definition of a property. All ports share `quiescent`.
fn key(reference: &Reference, info: &PropertyInfo) -> [&'static str; 3] {
    let port = if info.name == "quiescent" { "any" } else { reference.port };
    [port, info.name, info.description]
}

/// A history to check, with the scenario that produced it.
struct Case<'c> {
    scenario: &'c Scenario,
    reference: &'static Reference,
    end: RunEnd,
}

impl Case<'_> {
    fn is_well_formed(&self, observations: &[RecordedObservation]) -> bool {
        let history =
            History::new(observations, &self.scenario.overlay, &self.end, SimDuration::ZERO);
        mutation::is_possible(observations) && (self.reference.is_well_formed)(&history)
    }

    fn check_offline(
        &self,
        observations: &[RecordedObservation],
        info: &PropertyInfo,
        within: SimDuration,
    ) -> Verdict {
        let history = History::new(observations, &self.scenario.overlay, &self.end, within);
        match info.name {
            "quiescent" => history.check_quiescence(),
            name => (self.reference.check)(&history, info).unwrap_or_else(|| {
                panic!("{}: `{name}` has no reference check", self.reference.port)
            }),
        }
    }

    /// Runs the online checker. Returns `None` if it panics.
    fn check_online(
        &self,
        observations: &[RecordedObservation],
        info: &PropertyInfo,
        within: SimDuration,
    ) -> Option<CheckResult> {
        self.check_in_scope(observations, info, within, NodeScope::All)
    }

    fn check_in_scope(
        &self,
        observations: &[RecordedObservation],
        info: &PropertyInfo,
        within: SimDuration,
        scope: NodeScope,
    ) -> Option<CheckResult> {
        let watched = MonitorConfig {
            properties: vec![RequestedProperty {
                name: info.name.to_owned(),
                within,
                scope,
                outputs: None,
            }],
            metrics: Vec::new(),
            awaited_latency: None,
            gauges: false,
            samples: false,
            memory: false,
            overlay: self.scenario.overlay.clone(),
            period: None,
        };
        let check = || {
            self.scenario.protocol.check_history(&watched, observations, &self.end).remove(0).result
        };
        catch_unwind(AssertUnwindSafe(check)).ok()
    }

    /// Returns whether a violated property is also violated in a scope with only the owners that
    /// its [`Attribution`] allows. Otherwise, scopes can hide the violation.
    fn has_owners(
        &self,
        observations: &[RecordedObservation],
        info: &PropertyInfo,
        within: SimDuration,
    ) -> bool {
        let fails_for = |nodes: &[u32]| {
            let scope = NodeScope::Only(nodes.iter().copied().map(NodeId).collect());
            let result = self.check_in_scope(observations, info, within, scope);
            matches!(result, Some(CheckResult::Violated(_)))
        };
        let mut nodes = 0..self.scenario.nodes;
        match info.attribution {
            Attribution::Node => nodes.any(|node| fails_for(&[node])),
            Attribution::Pair => {
                nodes.any(|b| fails_for(&[b]) || (0..b).any(|a| fails_for(&[a, b])))
            }
            Attribution::System => true,
        }
    }

    /// Returns the reference verdict and the online verdict.
    fn verdicts(
        &self,
        observations: &[RecordedObservation],
        info: &PropertyInfo,
        within: SimDuration,
    ) -> (Verdict, Option<Verdict>) {
        let offline = self.check_offline(observations, info, within);
        if offline == Verdict::Excluded {
            return (offline, Some(offline));
        }
        let online = self.check_online(observations, info, within).map(|result| match result {
            CheckResult::Violated(_) => Verdict::Violated,
            CheckResult::Pending(_) => Verdict::Pending,
            CheckResult::Held(_)
            | CheckResult::NotExercised(_)
            | CheckResult::DoesNotApply(_)
            | CheckResult::Measured(_) => Verdict::Holds,
        });
        (offline, online)
    }

    /// Shrinks a history on which the verdicts differ, and formats it.
    fn report(&self, mut diff: Diff, info: &PropertyInfo, within: SimDuration) -> String {
        let verdicts = |diff: &Diff| {
            [Side::Original, Side::Mutant]
                .map(|side| diff.observations(side))
                .map(|it| (self.verdicts(&it, info, within), self.has_owners(&it, info, within)))
        };
        let expected = verdicts(&diff);
        for index in (0..diff.0.len()).rev().cycle().take(3 * diff.0.len()) {
            if diff.0.get(index).is_some_and(|(side, _)| *side == Side::Both) {
                let removed = diff.0.remove(index);
                let is_well_formed = [Side::Original, Side::Mutant]
                    .iter()
                    .all(|side| self.is_well_formed(&diff.observations(*side)));
                if !is_well_formed || verdicts(&diff) != expected {
                    diff.0.insert(index, removed);
                }
            }
        }
        let RunEnd { at, idle_since, .. } = self.end;
        let mut report = format!(
            "{}, seed {}, within {within:?}, ends at {at}, idle since {idle_since:?}\n  online: \
             {:?}\n",
            self.scenario.name,
            self.scenario.seed,
            self.check_online(&diff.observations(Side::Mutant), info, within),
        );
        for (side, recorded) in &diff.0 {
            let observation = (self.reference.format)(&recorded.observation)
                .expect("the observation should be valid for the port");
            writeln!(report, "  {} {} {observation}", side.sign(), recorded.moment.at)
                .expect("writing to a string cannot fail");
        }
        report
    }
}

/// The results of all comparisons so far.
#[derive(Default)]
struct Comparison {
    histories: u64,
    mutations: u64,
    /// The names of the state invariants, which do not observe a port.
    invariants: BTreeSet<&'static str>,
    /// The number of times that both checkers reached each verdict, by property.
    agreements: BTreeMap<[&'static str; 3], BTreeMap<Verdict, u64>>,
    /// The number of disagreements and the first example, keyed by the property and the two
    /// verdicts.
    disagreements: BTreeMap<String, (u64, String)>,
}

impl Comparison {
    /// Records a run, and compares the checkers on its history and on `mutations` mutations of it.
    fn add_run(&mut self, mut scenario: Scenario, mutations: u32) {
        // The mutations of one run do not depend on the other scenarios in the library.
        let seed = scenario
            .name
            .bytes()
            .fold(scenario.seed, |seed, byte| seed.rotate_left(7) ^ u64::from(byte));
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        scenario.environment.stop.events = scenario.stop.events.min(MAX_EVENTS);
        let (mut observations, mut end) = record_history(&scenario);
        if observations.len() > MAX_OBSERVATIONS {
            truncate(&mut observations, &mut end);
        }
        // Skip an empty history. The period before the global stabilization time is recorded
        // together with the first observation, so an empty history does not show it.
        if observations.is_empty() {
            return;
        }
        let mut properties = scenario.protocol.entry.properties.clone();
        properties.retain(|info| !scenario.protocol.entry.invariants.contains(&info.name));
        let case = Case { scenario: &scenario, reference: reference_for(&properties), end };
        assert!(
            case.is_well_formed(&observations),
            "{}, seed {}: ill-formed history",
            scenario.name,
            scenario.seed
        );
        self.histories += 1;
        let original = Diff::unchanged(&observations);
        self.compare(&case, &original, &properties, rng);
        for _ in 0..mutations {
            let last = case.end.idle_since.unwrap_or(case.end.at);
            let is_valid =
                |observation: &EncodedObservation| (case.reference.format)(observation).is_some();
            let faulty = (random_below(2, rng) == 0)
                .then(|| original.with_fault(scenario.nodes, rng))
                .filter(|it| case.is_well_formed(&it.observations(Side::Original)));
            let base = faulty.as_ref().unwrap_or(&original);
            if let Some(diff) = base.mutate(scenario.nodes, last, &is_valid, rng)
                && case.is_well_formed(&diff.observations(Side::Mutant))
            {
                self.mutations += 1;
                self.compare(&case, &diff, &properties, rng);
            }
        }
    }

    fn compare(
        &mut self,
        case: &Case,
        diff: &Diff,
        properties: &[PropertyInfo],
        rng: &mut ChaCha8Rng,
    ) {
        let observations = diff.observations(Side::Mutant);
        // Choose the time limits for liveness properties. A limit equal to the time between two
        // observations can put a deadline exactly on an observation. The longest limit never
        // expires.
        let mut time = || {
            observations
                .get(random_below(observations.len().max(1), rng))
                .map_or(0, |recorded| recorded.moment.at.as_nanos())
        };
        let mut bounds = vec![
            SimDuration::from_nanos(time().abs_diff(time())),
            SimDuration::from_nanos(time() / 4),
            SimDuration::from_secs(1_000_000),
        ];
        bounds.remove(random_below(bounds.len(), rng));
        for info in properties.iter().filter(|info| case.reference.covers(info)) {
            let bounds =
                if info.kind == PropertyKind::Safety { &[SimDuration::ZERO] } else { &bounds[..] };
            for within in bounds {
                let (offline, online) = case.verdicts(&observations, info, *within);
                let key = key(case.reference, info);
                let counts = self.agreements.entry(key).or_default();
                let is_hidden =
                    offline == Verdict::Violated && !case.has_owners(&observations, info, *within);
                if Some(offline) == online && !is_hidden {
                    *counts.entry(offline).or_default() += 1;
                } else {
                    let class = if Some(offline) == online {
                        format!("{} {}: no scope has the violation", key[0], key[1])
                    } else {
                        format!("{} {}: reference {offline:?}, online {online:?}", key[0], key[1])
                    };
                    let example = || (0, case.report(diff.clone(), info, *within));
                    self.disagreements.entry(class).or_insert_with(example).0 += 1;
                }
            }
        }
    }

    /// Returns whether both checkers have found each of the scenario's properties held and violated
    /// `count` times.
    fn has_exercised(&self, scenario: &Scenario, count: u64) -> bool {
        let mut properties = scenario.protocol.entry.properties.clone();
        properties.retain(|info| !self.invariants.contains(info.name));
        let reference = reference_for(&properties);
        properties.iter().filter(|info| reference.covers(info)).all(|info| {
            let counts = self.agreements.get(&key(reference, info));
            let is_enough = |verdict| counts.and_then(|it| it.get(verdict)) >= Some(&count);
            [Verdict::Holds, Verdict::Violated].iter().all(is_enough)
        })
    }

    /// Asserts that the checkers agree, and that the comparison exercised every property of the
    /// registry.
    fn assert_complete(&self) {
        let mut failures = String::new();
        for (class, (count, example)) in &self.disagreements {
            writeln!(failures, "{class} ({count} times)\n  {example}")
                .expect("writing to a string cannot fail");
        }
        let mut required = BTreeSet::new();
        for entry in builtin_registry().entries() {
            let properties = entry.properties.clone();
            let reference = reference_for(&properties);
            let observed = properties.iter().filter(|info| !self.invariants.contains(info.name));
            required.extend(
                observed.filter(|info| reference.covers(info)).map(|info| key(reference, info)),
            );
        }
        for key in required {
            let counts = self.agreements.get(&key).cloned().unwrap_or_default();
            let excluded = counts.get(&Verdict::Excluded).copied().unwrap_or(0);
            if !counts.contains_key(&Verdict::Holds)
                || !counts.contains_key(&Verdict::Violated)
                || 3 * excluded > counts.values().sum()
            {
                writeln!(failures, "{key:?} is not exercised enough: {counts:?}")
                    .expect("writing to a string cannot fail");
            }
        }
        let total = |verdict| {
            self.agreements.values().filter_map(|counts| counts.get(&verdict)).sum::<u64>()
        };
        let totals = [Verdict::Holds, Verdict::Pending, Verdict::Violated, Verdict::Excluded]
            .map(|verdict| (verdict, total(verdict)));
        #[expect(clippy::print_stderr, reason = "the totals are printed for use with --nocapture")]
        {
            eprintln!(
                "{} histories, {} mutations, verdicts: {totals:?}",
                self.histories, self.mutations
            );
        }
        assert!(failures.is_empty(), "{failures}");
    }
}

/// Truncates a history to [`MAX_OBSERVATIONS`], as if the run had reached its event limit there.
fn truncate(observations: &mut Vec<RecordedObservation>, end: &mut RunEnd) {
    observations.truncate(MAX_OBSERVATIONS);
    // Do not split the observations that describe one fault.
    while observations
        .pop_if(|recorded| {
            !matches!(
                recorded.observation,
                EncodedObservation::Requested(..) | EncodedObservation::Indicated(..)
            )
        })
        .is_some()
    {}
    let at = observations.last().map(|recorded| recorded.moment.at).unwrap_or_default();
    *end = RunEnd { at, complete: false, idle_since: None, inactive_since: None };
}

/// Reads a file's scenario and its variants. Skips those with more than [`MAX_NODES`] nodes.
fn small_scenarios(sources: &mut Sources, path: &Path) -> Vec<Scenario> {
    let file = sources.add(
        path.display().to_string(),
        fs::read_to_string(path).expect("the scenario file should be readable"),
    );
    let base = read(sources, file, &Overrides::default(), builtin_registry().entries());
    let mut parsed_variants = Vec::new();
    if base.scenario.as_ref().is_some_and(|scenario| scenario.nodes <= MAX_NODES) {
        for variant in &base.variants {
            let variant = Some(sources.add("variant", variant.name.as_str()));
            let overrides = Overrides { variant, ..Overrides::default() };
            parsed_variants.push(read(sources, file, &overrides, builtin_registry().entries()));
        }
    }
    let scenarios = parsed_variants.into_iter().chain([base]).map(|parsed| {
        parsed.scenario.unwrap_or_else(|| panic!("{path:?}: {:?}", parsed.diagnostics))
    });
    scenarios.filter(|scenario| scenario.nodes <= MAX_NODES).collect()
}

/// Compares the checkers on all small scenarios. `seeds` returns how many additional runs with
/// random faults a scenario gets. A scenario is skipped once each of its properties has had both
/// verdicts `enough` times.
fn compare_checkers(mutations: u32, enough: u64, seeds: fn(&Scenario) -> u64) {
    let mut comparison = Comparison::default();
    let extra = Path::new(env!("CARGO_MANIFEST_DIR")).join("reference/extra.ron");
    for path in [&extra].into_iter().chain(files()) {
        let mut sources = Sources::new();
        for scenario in small_scenarios(&mut sources, path) {
            comparison.invariants.extend(scenario.protocol.entry.invariants.clone());
            if comparison.has_exercised(&scenario, enough) {
                continue;
            }
            let families = FaultFamily::ALL.map(|(_, family)| family);
            let chaos =
                (seeds(&scenario) > 0).then(|| Chaos::for_families(&scenario, &families, None));
            let loader = ScenarioLoader {
                sources: &sources,
                path: path.to_str().expect("the path should be UTF-8"),
                trust: Trust::Received,
                registry: builtin_registry().entries(),
            };
            let search = Search { loader, scenario: &scenario, chaos: chaos.as_ref() };
            for faulty in (1..=seeds(&scenario)).filter_map(|seed| search.scenario(seed)) {
                comparison.add_run(faulty, mutations);
            }
            // Some violations occur only in mutations of the extra scenarios.
            let factor = if *path == extra { 30 } else { 1 };
            comparison.add_run(scenario, factor * mutations);
        }
    }
    comparison.assert_complete();
}

fn is_for_search(scenario: &Scenario) -> bool {
    scenario.name.starts_with("chaos-") || scenario.name_and_variant().0 == "extra"
}

#[test]
fn online_checkers_agree_with_the_reference() {
    compare_checkers(3, 2, |scenario| 2 * u64::from(is_for_search(scenario)));
}

#[test]
#[ignore = "slow: random faults in every scenario, and many more mutations"]
fn online_checkers_agree_with_the_reference_on_many_histories() {
    compare_checkers(30, u64::MAX, |scenario| if is_for_search(scenario) { 20 } else { 1 });
}
