//! Sweep tests. Merged shards equal the unsharded sweep byte for byte, regardless of shard count,
//! merge order and interruptions.

use std::collections::BTreeSet;
use std::fs;
use std::ops::ControlFlow;
use std::path::Path;

use builtin::builtin_registry;
use format::{Overrides, Sources};
use proptest::prelude::*;
use run::Shard;
use run::storage::OutputPath;
use sweep::{BuildSelection, MergedSweep, Plan, RunRow, ShardError, ShardFile};
use tempfile::TempDir;

/// A cheap sweep that uses every feature: two axes, a condition, randomness, a requested metric and
/// a goal.
const SCENARIO: &str = r#"Scenario(
    name: "cheap",
    seed: 7,
    params: { "n": 4, "loss": 0.0 },
    nodes: "n",
    network: (latency: Uniform(min: "1ms", max: "5ms"), loss: "loss"),
    protocol: BestEffortMulticast,
    links: Weaker(FairLoss),
    workload: [(at: "1ms", node: 0, do: Multicast("hello"))],
    expect: ["always no_duplication"],
    sweep: (
        vary: { "n": [3, 4, 5], "loss": [0.0, 0.5] },
        where: "n < 5 or loss > 0",
        seeds: 3,
        expect: ["exponent(messages, n) in 1..=2", "p05(messages) <= n - 1", "mean(p99(delivery_latency)) <= 5ms where loss == 0"],
    ),
    variants: { "slow": (network: (latency: Fixed("1s"))) },
)"#;

/// Stand-in for the build information that the CLI reads from its executable.
const BUILD: &str = "4f1a90c2";

struct PlannedSweep {
    sources: Sources,
    plan: Plan,
}

impl PlannedSweep {
    fn new(text: &str, axes: &[&str], variants: &[Option<String>]) -> PlannedSweep {
        let mut sources = Sources::new();
        let file = sources.add("cheap.ron", text);
        let axes = axes.iter().map(|axis| sources.add("-s", *axis)).collect();
        let overrides = Overrides { axes, ..Overrides::default() };
        let plan =
            sweep::plan(&mut sources, file, &overrides, variants, builtin_registry().entries());
        let plan = plan.unwrap_or_else(|diagnostics| panic!("{diagnostics:?}"));
        PlannedSweep { sources, plan }
    }

    fn with_two_variants() -> PlannedSweep {
        PlannedSweep::new(SCENARIO, &[], &[None, Some("slow".to_owned())])
    }

    /// Starts or resumes a shard, and stops after `max_runs` runs.
    fn run(&self, path: &Path, shard: Shard, jobs: usize, max_runs: usize) {
        let (mut shard_file, completed) =
            ShardFile::open(&OutputPath::named(path), &self.plan, BUILD)
                .expect("the shard file should belong to this sweep");
        let runs = self.plan.runs.iter().enumerate();
        let pending_runs: Vec<usize> = runs
            .filter(|(index, run)| {
                shard.contains(*index) && !completed.current_build.contains(&run.id)
            })
            .map(|(index, _)| index)
            .collect();
        let mut remaining = max_runs;
        let mut append_row = |row: RunRow| {
            if remaining == 0 {
                return ControlFlow::Break(());
            }
            remaining -= 1;
            shard_file.append(&row).expect("the write should succeed");
            ControlFlow::Continue(())
        };
        sweep::execute(
            &self.sources,
            &self.plan,
            builtin_registry().entries(),
            &pending_runs,
            jobs,
            &mut append_row,
        )
        .expect("every run's scenario should load");
    }

    fn merge(&self, paths: &[impl AsRef<Path>]) -> Result<MergedSweep, ShardError> {
        let shard_files: Vec<(String, Vec<u8>)> = paths
            .iter()
            .map(|path| {
                (
                    path.as_ref().display().to_string(),
                    fs::read(path).expect("the file should be readable"),
                )
            })
            .collect();
        sweep::merge(&shard_files, BuildSelection::Same)
            .map(|merged| merged.expect("there should be at least one shard file"))
    }
}

/// Returns the contents of the output files of a finished sweep.
fn output_files(directory: &Path, merged: &MergedSweep) -> Vec<Vec<u8>> {
    assert_eq!(merged.missing, Vec::<String>::new());
    sweep::write_results(&OutputPath::named(directory), merged).expect("the write should succeed");
    let read = |name: &&str| fs::read(directory.join(name)).expect("the file should be readable");
    ["runs.jsonl", "runs.csv", "points.csv", "sweep.json"].iter().map(read).collect()
}

fn run_unsharded(planned: &PlannedSweep) -> Vec<Vec<u8>> {
    let directory = TempDir::new().expect("the temporary directory should be creatable");
    let shard_file = directory.path().join("part-1-of-1.jsonl");
    planned.run(&shard_file, Shard::default(), 2, usize::MAX);
    output_files(directory.path(), &planned.merge(&[shard_file]).expect("the shards should merge"))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 6, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn merged_shards_equal_unsharded_sweep(
        count in 1_u32..8,
        interruptions in prop::collection::vec(any_interruption(), 8),
        order in Just((1..=8_u32).collect::<Vec<_>>()).prop_shuffle(),
    ) {
        let planned = PlannedSweep::with_two_variants();
        let expected = run_unsharded(&planned);
        let directory = TempDir::new().expect("the temporary directory should be creatable");
        let mut paths = Vec::new();
        for (index, interruption) in order.into_iter().zip(interruptions).filter(|(index, _)| *index <= count) {
            let shard = Shard::new(index, count).expect("the shard index should be in range");
            let path = directory.path().join(format!("part-{index}-of-{count}.jsonl"));
            interrupt_and_resume(&planned, &path, shard, interruption);
            paths.push(path);
        }
        let merged = planned.merge(&paths).expect("the shards should merge");
        let names = ["runs.jsonl", "runs.csv", "points.csv", "sweep.json"];
        let found = output_files(directory.path(), &merged);
        for ((name, found), expected) in names.iter().zip(&found).zip(&expected) {
            prop_assert!(found == expected, "{} differs", name);
        }
    }
}

/// An interruption of a shard after `runs` runs on `jobs` threads. Only a prefix of the shard file
/// survives.
#[derive(Clone, Copy, Debug)]
struct Interruption {
    runs: usize,
    jobs: usize,
    /// Fraction of the file that survives, in thousandths.
    surviving_permille: usize,
}

fn any_interruption() -> impl Strategy<Value = Interruption> {
    let ranges = (0_usize..6, 1_usize..4, 0_usize..=1000);
    ranges.prop_map(|(runs, jobs, surviving_permille)| Interruption {
        runs,
        jobs,
        surviving_permille,
    })
}

/// Interrupts and resumes a shard, and checks that the resumed shard rewrites the lost bytes
/// identically.
fn interrupt_and_resume(
    planned: &PlannedSweep,
    path: &Path,
    shard: Shard,
    interruption: Interruption,
) {
    planned.run(path, shard, interruption.jobs, interruption.runs);
    let original = fs::read(path).expect("the file should be readable");
    fs::write(path, &original[..original.len() * interruption.surviving_permille / 1000])
        .expect("the write should succeed");
    planned.run(path, shard, 1, usize::MAX);
    let resumed = fs::read(path).expect("the file should be readable");
    assert!(
        resumed.starts_with(&original),
        "shard {shard} has different contents after resuming: {interruption:?}"
    );
}

/// A shard file keeps the results of each build, and its header does not change.
#[test]
fn different_build_resumes_shard_and_repeats_all_runs() {
    let planned = PlannedSweep::new(SCENARIO, &[], &[None]);
    let directory = TempDir::new().expect("the temporary directory should be creatable");
    let path = directory.path().join("part.jsonl");
    planned.run(&path, Shard::default(), 1, 4);
    let before = fs::read(&path).expect("the file should be readable");
    let open = |build: &str| {
        let (_, completed) = ShardFile::open(&OutputPath::named(&path), &planned.plan, build)
            .expect("the shard file should open");
        (completed.current_build.len(), completed.other_builds.len())
    };
    assert_eq!(open(BUILD), (4, 0));
    assert!(fs::read(&path).expect("the file should be readable") == before);
    assert_eq!(open("another"), (0, 4));
    assert!(fs::read(&path).expect("the file should be readable").starts_with(&before));
    assert_eq!(planned.merge(&[&path]).expect("the shards should merge").rows, []);
    assert_eq!(open(BUILD), (4, 0));
    assert_eq!(planned.merge(&[&path]).expect("the shards should merge").rows.len(), 4);
}

#[test]
fn sweep_matches_its_specification() {
    let planned = PlannedSweep::with_two_variants();
    let description = &planned.plan.description;
    // The condition excludes n = 5 without loss.
    assert_eq!((description.points, description.runs), (5, 5 * 2 * 3));
    assert_eq!(description.variants, ["", "slow"]);
    let theory = &description.theory[0];
    assert_eq!((&*theory.variant, &*theory.metric), ("", "messages"));
    assert_eq!((theory.formula.as_str(), theory.source.as_str()), ("n-1", ""));
    let directory = TempDir::new().expect("the temporary directory should be creatable");
    let shard_file = directory.path().join("part.jsonl");
    planned.run(&shard_file, Shard::default(), 1, usize::MAX);
    let merged = planned.merge(&[shard_file]).expect("the shards should merge");
    let finished = sweep::write_results(&OutputPath::named(directory.path()), &merged)
        .expect("the write should succeed");
    let verdicts: Vec<(&str, &str)> =
        finished.assertions.iter().map(|one| (one.verdict.as_str(), one.text.as_str())).collect();
    assert_eq!(
        verdicts,
        [
            ("held", "exponent(messages, n) in 1..=2"),
            ("held", "p05(messages) <= n - 1"),
            ("held", "mean(p99(delivery_latency)) <= 5ms where loss == 0"),
        ],
        "{:?}",
        finished.assertions
    );
    let csv =
        fs::read_to_string(directory.path().join("runs.csv")).expect("the file should be readable");
    assert_eq!(csv.lines().count(), 31);
    assert!(
        csv.starts_with(
            "run,point,replicate,seed,variant,protocol,n,loss,verdict,unreached,violated,inconclusive,links,stop_reason,notes,messages,"
        ),
        "{csv}"
    );
    assert!(
        csv.lines()
            .next()
            .expect("runs.csv should have a header")
            .contains(",delivery_latency_ns_p99,")
    );
}

/// Theoretical values, given as a formula or table, appear in the rows and affect the scenario
/// hash.
#[test]
fn theoretical_values_appear_beside_measurements() {
    let plan_with_theory = |theory: &str| {
        let theory_fields =
            format!(r#"seeds: 1, measure: ["residue"], source: "A 1987", theory: {theory},"#);
        PlannedSweep::new(
            &SCENARIO.replace("seeds: 3,", &theory_fields),
            &["loss=0.0,0.001"],
            &[None],
        )
    };
    let planned = plan_with_theory(r#"{ "bytes": "10*n", "residue": [(3, 0.5), (5, 0.25)] }"#);
    let directory = TempDir::new().expect("the temporary directory should be creatable");
    let shard_file = directory.path().join("part.jsonl");
    planned.run(&shard_file, Shard::default(), 1, usize::MAX);
    let merged = planned.merge(&[shard_file]).expect("the shards should merge");
    let column = |name: &str| -> Vec<Option<f64>> {
        merged.rows.iter().map(|row| row.number(name)).collect()
    };
    // n = 3, 3, 4, 4, 5, because the condition excludes n = 5 without loss.
    let all_present = |numbers: [f64; 5]| numbers.map(Some).to_vec();
    assert_eq!(column("theory_bytes"), all_present([30.0, 30.0, 40.0, 40.0, 50.0]));
    let half = Some(0.5);
    let quarter = Some(0.25);
    assert_eq!(column("theory_residue"), [half, half, None, None, quarter]);
    assert_eq!(column("theory_messages"), all_present([2.0, 2.0, 3.0, 3.0, 4.0]));
    // The metric is measured although no assertion uses it.
    assert_eq!(column("residue"), all_present([0.0; 5]));
    let description = &merged.description.theory[1];
    assert_eq!(description.metric, "residue");
    assert_eq!((description.formula.as_str(), description.source.as_str()), ("", "A 1987"));
    let other = plan_with_theory(r#"{ "bytes": "11*n", "residue": [(3, 0.5), (5, 0.25)] }"#);
    assert_ne!(other.plan.description.scenario_hash, planned.plan.description.scenario_hash);
}

#[test]
fn a_documented_cost_applies_only_without_other_versions() {
    for (changes, has_theory) in [("", true), (r#""protocol.relay": false"#, false)] {
        for upgrade in ["All, at: 0s", "0, at: 0s", "All, at: 1us, for: 1us"] {
            let text = format!(
                r#"(name: "s", nodes: 4, protocol: EagerMulticast, faults: [Upgrade({upgrade}, set: {{{changes}}})],
                workload: [(at: 1ms, node: 0, do: Multicast("a"))], sweep: (measure: ["messages_per_request"]))"#
            );
            let theory = PlannedSweep::new(&text, &["nodes=4,8"], &[None]).plan.description.theory;
            assert_eq!(!theory.is_empty(), has_theory, "{text}");
        }
    }
}

#[test]
fn seed_depends_only_on_the_replicate() {
    type SeededRun = (Vec<(String, String)>, u32, u64);
    let seeds = |planned: &PlannedSweep, variant: usize| -> Vec<SeededRun> {
        let runs = planned.plan.runs.iter().filter(|run| run.variant == variant);
        runs.map(|run| (planned.plan.points[run.point].clone(), run.replicate, run.seed)).collect()
    };
    let two_variants = PlannedSweep::with_two_variants();
    assert_eq!(
        seeds(&two_variants, 0),
        seeds(&two_variants, 1),
        "all variants should use the same seeds"
    );
    let distinct: BTreeSet<u64> = seeds(&two_variants, 0).iter().map(|(.., seed)| *seed).collect();
    assert_eq!(distinct.len(), 3);

    // Changing the axis values does not change the seeds or IDs of the remaining points.
    let other = PlannedSweep::new(SCENARIO, &["n=9,5,3,7"], &[None]);
    let ids =
        |planned: &PlannedSweep| -> BTreeSet<String> { planned.plan.ids().into_iter().collect() };
    let shared_runs =
        seeds(&two_variants, 0).into_iter().filter(|(point, ..)| point[0].1 != "4").count();
    let common: Vec<_> =
        seeds(&other, 0).into_iter().filter(|one| seeds(&two_variants, 0).contains(one)).collect();
    assert_eq!(common.len(), shared_runs);
    assert_eq!(ids(&two_variants).intersection(&ids(&other)).count(), shared_runs);

    let fixed_seeds =
        PlannedSweep::new(&SCENARIO.replace("seeds: 3", "seeds: 100..=102"), &[], &[None]);
    assert!(fixed_seeds.plan.runs.iter().all(|run| run.seed == 100 + u64::from(run.replicate)));
}

#[test]
fn overridden_parameter_is_not_varied() {
    let points = |params: &[&str], sets: &[&str]| {
        let mut sources = Sources::new();
        let file = sources.add("cheap.ron", SCENARIO);
        let overrides = Overrides {
            params: params.iter().map(|text| sources.add("-p", *text)).collect(),
            sets: sets.iter().map(|text| sources.add("--set", *text)).collect(),
            ..Overrides::default()
        };
        let plan =
            sweep::plan(&mut sources, file, &overrides, &[None], builtin_registry().entries());
        plan.map(|plan| plan.points).map_err(|diagnostics| diagnostics[0].title.clone())
    };
    let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    let one = |value: &str| vec![pair("loss", value)];
    assert_eq!(points(&["n=4"], &[]), Ok(vec![one("0"), one("0.5")]));
    let expected_error = Err("`n` is both a sweep axis and set to a single value".to_owned());
    assert_eq!(points(&[], &["params.n=4"]), expected_error);
}

#[test]
fn zipped_axes_vary_together() {
    let text = SCENARIO.replace("where: \"n < 5 or loss > 0\"", "zip: [\"n\", \"loss\"]");
    let planned = PlannedSweep::new(&text, &["loss=Lin(0.0, 0.5, 3)"], &[None]);
    let points: Vec<Vec<&str>> = planned
        .plan
        .points
        .iter()
        .map(|point| point.iter().map(|(_, value)| value.as_str()).collect())
        .collect();
    assert_eq!(points, [["3", "0"], ["4", "0.25"], ["5", "0.5"]]);
}

#[test]
fn incompatible_shards_are_rejected() {
    let planned = PlannedSweep::new(SCENARIO, &[], &[None]);
    let directory = TempDir::new().expect("the temporary directory should be creatable");
    let path = |name: &str| directory.path().join(name);
    planned.run(
        &path("a"),
        Shard::new(1, 2).expect("the shard index should be in range"),
        1,
        usize::MAX,
    );
    planned.run(&path("b"), Shard::default(), 1, 4);
    let text = fs::read_to_string(path("a")).expect("the file should be readable");

    // Runs that appear in both shard files have identical results, so the files merge. Missing runs
    // are reported in order.
    let merged = planned.merge(&[path("a"), path("b")]).expect("the shards should merge");
    let missing: Vec<String> = planned
        .plan
        .ids()
        .into_iter()
        .enumerate()
        .filter(|(index, _)| index % 2 == 1 && *index >= 4)
        .map(|(_, id)| id)
        .collect();
    assert_eq!(merged.missing, missing);

    fs::write(path("c"), text.replacen("\"messages\":2", "\"messages\":1", 1))
        .expect("the write should succeed");
    let conflict =
        planned.merge(&[path("a"), path("c")]).expect_err("conflicting results should be rejected");
    assert!(
        matches!(
            &conflict,
            ShardError::ConflictingResults(text)
                if text.contains("different results")
        ),
        "{conflict:?}"
    );

    fs::write(path("d"), text.replacen("\"model_version\":", "\"model_version\":9", 1))
        .expect("the write should succeed");
    let conflict = planned
        .merge(&[path("a"), path("d")])
        .expect_err("different model versions should be rejected");
    assert!(
        matches!(&conflict, ShardError::Incompatible(text) if text.contains("model versions")),
        "{conflict:?}"
    );

    let other = PlannedSweep::new(&SCENARIO.replace("seed: 7", "seed: 8"), &[], &[None]);
    other.run(&path("e"), Shard::default(), 1, 1);
    let conflict = planned
        .merge(&[path("a"), path("e")])
        .expect_err("shards of different sweeps should be rejected");
    assert!(
        matches!(&conflict, ShardError::Incompatible(text) if text.contains("cannot be merged")),
        "{conflict:?}"
    );
    let opened = ShardFile::open(&OutputPath::named(path("e")), &planned.plan, BUILD)
        .expect_err("a shard of another sweep should be rejected");
    assert!(matches!(opened, ShardError::Incompatible(_)), "{opened:?}");

    fs::write(path("f"), "{\"a\": 1}\n").expect("the write should succeed");
    assert!(matches!(planned.merge(&[path("f")]), Err(ShardError::Incompatible(_))));
    fs::write(path("g"), format!("{text}{{\"run\":\"0\"}}\n")).expect("the write should succeed");
    assert!(matches!(planned.merge(&[path("g")]), Err(ShardError::Incompatible(_))));
}

/// `sometimes` and expected violations are evaluated per point, not per run.
#[test]
fn goals_are_evaluated_per_point() {
    let text = SCENARIO
        .replace(
            "expect: [\"always no_duplication\"]",
            "expect: [\"eventually validity within 1s\"], expect_violation: [\"validity\"]",
        )
        .replace("p05(messages) <= n - 1", "mean(messages) <= n - 1");
    let planned = PlannedSweep::new(&text, &["loss=0.3,0.0"], &[None]);
    let directory = TempDir::new().expect("the temporary directory should be creatable");
    let shard_file = directory.path().join("part.jsonl");
    planned.run(&shard_file, Shard::default(), 1, usize::MAX);
    let merged = planned.merge(&[shard_file]).expect("the shards should merge");
    assert!(
        merged.rows.iter().all(|row| row.get("verdict").as_deref() == Some("pass")),
        "{:?}",
        merged.rows
    );
    let results = sweep::evaluate_assertions(&merged.description, &merged.rows);
    let first = (results[0].text.as_str(), results[0].verdict.as_str());
    assert_eq!(first, ("expected violation of validity", "violated"), "{results:?}");
    assert!(results[0].detail.contains("n=3 loss=0"), "{results:?}");
}

/// A sweep can vary any scenario field, identified by its path. The field then appears in the
/// tables like a parameter.
#[test]
fn fields_can_be_sweep_axes() {
    let planned =
        PlannedSweep::new(SCENARIO, &["n=3", "loss=0", "network.latency=1ms,5ms"], &[None]);
    let directory = TempDir::new().expect("the temporary directory should be creatable");
    let shard_file = directory.path().join("part.jsonl");
    planned.run(&shard_file, Shard::default(), 1, usize::MAX);
    let merged = planned.merge(&[shard_file]).expect("the shards should merge");
    let latency_and_duration = |row: &RunRow| {
        let get = |name| row.get(name).unwrap_or_default();
        [get("network.latency"), get("virtual_time_ns")]
    };
    let mut found: Vec<_> = merged.rows.iter().map(latency_and_duration).collect();
    found.dedup();
    assert_eq!(found, [["1ms", "2000000"], ["5ms", "6000000"]]);
}

#[test]
fn the_size_of_a_sweep_plan_is_limited() {
    let error = |sweep: &str| {
        let fields = format!("params: {{\"a\": 1, \"b\": 1, \"c\": \"x\"}}, sweep: ({sweep})");
        let mut sources = format::Sources::new();
        let text = format!("(name: \"s\", nodes: 2, protocol: PushGossip, {fields})");
        let file = sources.add("s.ron", text);
        let overrides = format::Overrides::default();
        let plan = sweep::plan(
            &mut sources,
            file,
            &overrides,
            &[None],
            builtin::builtin_registry().entries(),
        );
        plan.map(drop).unwrap_err().remove(0).title
    };
    assert_eq!(
        error("vary: {\"a\": 1..=1000}, seeds: 1000000"),
        "this sweep has 1000000000 runs, and the limit is 10000000"
    );
    let long_value = "x".repeat(100_000);
    assert_eq!(
        error(&format!("vary: {{\"a\": 1..=1000, \"b\": 1..=1000, \"c\": [\"{long_value}\"]}}")),
        "the 1000000 points of this sweep need more than 1 GiB of memory"
    );
}
