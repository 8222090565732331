//! Sweeps: merged shards equal the unsharded sweep byte for byte, for any shard count, merge order and interruption.

use std::collections::BTreeSet;
use std::fs;
use std::ops::ControlFlow;
use std::path::Path;

use proptest::prelude::*;
use scenarios::format::{Overrides, Sources};
use scenarios::sweep::{self, Builds, MergedSweep, Plan, RunRow, Shard, ShardError, ShardFile};
use shipped::shipped;
use tempfile::TempDir;

/// A cheap sweep that uses every feature: two axes, a condition, randomness, a requested metric and a goal.
const SCENARIO: &str = r#"Scenario(
    name: "cheap",
    seed: 7,
    params: { "n": 4, "loss": 0.0 },
    nodes: "n",
    network: (latency: Uniform("1ms", "5ms"), loss: "loss"),
    protocol: BestEffortMulticast,
    links: Weaker(FairLoss),
    workload: [(at: "1ms", node: 0, do: Multicast("hello"))],
    expect: ["always no_duplication"],
    sweep: (
        vary: { "n": [3, 4, 5], "loss": [0.0, 0.5] },
        where: "n < 5 or loss > 0",
        seeds: 3,
        expect: ["exponent(messages, n) in 1 .. 2", "p05(messages) <= n - 1", "mean(p99(delivery_latency)) <= 5ms where loss == 0"],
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
    fn of(text: &str, axes: &[&str], variants: &[Option<String>]) -> PlannedSweep {
        let mut sources = Sources::new();
        let file = sources.add("cheap.ron", text);
        let axes = axes.iter().map(|axis| sources.add("-s", *axis)).collect();
        let overrides = Overrides {
            axes,
            ..Overrides::default()
        };
        let plan = sweep::plan(
            &mut sources,
            file,
            &overrides,
            variants,
            shipped().entries(),
        );
        let plan = plan.unwrap_or_else(|problems| panic!("{problems:?}"));
        PlannedSweep { sources, plan }
    }

    fn both() -> PlannedSweep {
        PlannedSweep::of(SCENARIO, &[], &[None, Some("slow".to_owned())])
    }

    /// Resumes a shard and stops after the given number of runs.
    fn run(&self, path: &Path, shard: Shard, jobs: usize, most: usize) {
        let (mut part, done) =
            ShardFile::open(path, &self.plan, BUILD).expect("a part of this sweep");
        let runs = self.plan.runs.iter().enumerate();
        let todo: Vec<usize> = runs
            .filter(|(place, run)| shard.contains(*place) && !done.current_build.contains(&run.id))
            .map(|(place, _)| place)
            .collect();
        let mut left = most;
        let mut take = |row: RunRow| {
            if left == 0 {
                return ControlFlow::Break(());
            }
            left -= 1;
            part.append(&row).expect("written");
            ControlFlow::Continue(())
        };
        sweep::execute(
            &self.sources,
            &self.plan,
            shipped().entries(),
            &todo,
            jobs,
            &mut take,
        )
        .expect("all can be read");
    }

    fn merged(&self, paths: &[impl AsRef<Path>]) -> Result<MergedSweep, ShardError> {
        let parts: Vec<(String, Vec<u8>)> = paths
            .iter()
            .map(|path| {
                (
                    path.as_ref().display().to_string(),
                    fs::read(path).expect("there"),
                )
            })
            .collect();
        sweep::merge(&parts, Builds::Same)
            .map(|merged| merged.expect("there is at least one shard file"))
    }
}

/// Returns the contents of the output files of a finished sweep.
fn files(folder: &Path, merged: &MergedSweep) -> Vec<Vec<u8>> {
    assert_eq!(merged.missing, Vec::<String>::new());
    sweep::finish(folder, merged).expect("written");
    let read = |name: &&str| fs::read(folder.join(name)).expect("there");
    ["runs.jsonl", "runs.csv", "points.csv", "sweep.json"]
        .iter()
        .map(read)
        .collect()
}

fn unsharded(planned: &PlannedSweep) -> Vec<Vec<u8>> {
    let folder = TempDir::new().expect("a folder");
    let part = folder.path().join("part-1-of-1.jsonl");
    planned.run(&part, Shard::default(), 2, usize::MAX);
    files(folder.path(), &planned.merged(&[part]).expect("sound"))
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 24, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn merged_shards_are_the_unsharded_sweep(
        count in 1_u32..8,
        deaths in prop::collection::vec(death(), 8),
        order in Just((1..=8_u32).collect::<Vec<_>>()).prop_shuffle(),
    ) {
        let planned = PlannedSweep::both();
        let expected = unsharded(&planned);
        let folder = TempDir::new().expect("a folder");
        let mut paths = Vec::new();
        for (index, death) in order.into_iter().zip(deaths).filter(|(index, _)| *index <= count) {
            let shard = Shard::new(index, count).expect("one of them");
            let path = folder.path().join(format!("part-{index}-of-{count}.jsonl"));
            die_and_go_on(&planned, &path, shard, death);
            paths.push(path);
        }
        let merged = planned.merged(&paths).expect("sound");
        let names = ["runs.jsonl", "runs.csv", "points.csv", "sweep.json"];
        let found = files(folder.path(), &merged);
        for ((name, found), expected) in names.iter().zip(&found).zip(&expected) {
            prop_assert!(found == expected, "{} differs", name);
        }
    }
}

/// An interruption of a shard: the number of completed runs, the number of jobs, and the surviving fraction of its file
/// in thousandths.
#[derive(Clone, Copy, Debug)]
struct Death {
    runs: usize,
    jobs: usize,
    left: usize,
}

fn death() -> impl Strategy<Value = Death> {
    let parts = (0_usize..6, 1_usize..4, 0_usize..=1000);
    parts.prop_map(|(runs, jobs, left)| Death { runs, jobs, left })
}

/// A resumed shard equals an uninterrupted one.
fn die_and_go_on(planned: &PlannedSweep, path: &Path, shard: Shard, death: Death) {
    planned.run(path, shard, death.jobs, death.runs);
    let whole = fs::read(path).expect("there");
    fs::write(path, &whole[..whole.len() * death.left / 1000]).expect("written");
    planned.run(path, shard, 1, usize::MAX);
    let resumed = fs::read(path).expect("there");
    assert!(
        resumed.starts_with(&whole),
        "{shard} has other bytes: {death:?}"
    );
}

/// A shard file keeps the results of each build, and its header does not change.
#[test]
fn different_build_resumes_shard_and_repeats_all_runs() {
    let planned = PlannedSweep::of(SCENARIO, &[], &[None]);
    let folder = TempDir::new().expect("a folder");
    let path = folder.path().join("part.jsonl");
    planned.run(&path, Shard::default(), 1, 4);
    let before = fs::read(&path).expect("there");
    let open = |build: &str| {
        let (_, done) = ShardFile::open(&path, &planned.plan, build).expect("a part");
        (done.current_build.len(), done.other_builds.len())
    };
    assert_eq!(open(BUILD), (4, 0));
    assert!(fs::read(&path).expect("there") == before);
    assert_eq!(open("another"), (0, 4));
    assert!(fs::read(&path).expect("there").starts_with(&before));
    assert_eq!(planned.merged(&[&path]).expect("sound").rows, []);
    assert_eq!(open(BUILD), (4, 0));
    assert_eq!(planned.merged(&[&path]).expect("sound").rows.len(), 4);
}

#[test]
fn sweep_matches_its_definition() {
    let planned = PlannedSweep::both();
    let about = &planned.plan.description;
    // The condition excludes n = 5 without loss.
    assert_eq!((about.points, about.runs), (5, 5 * 2 * 3));
    assert_eq!(about.variants, ["", "slow"]);
    let theory = &about.theory["messages"];
    assert_eq!(
        (theory.formula.as_str(), theory.source.as_str()),
        ("n-1", "")
    );
    let folder = TempDir::new().expect("a folder");
    let part = folder.path().join("part.jsonl");
    planned.run(&part, Shard::default(), 1, usize::MAX);
    let merged = planned.merged(&[part]).expect("sound");
    let finished = sweep::finish(folder.path(), &merged).expect("written");
    let said: Vec<(&str, &str)> = finished
        .assertions
        .iter()
        .map(|one| (one.verdict.as_str(), one.text.as_str()))
        .collect();
    assert_eq!(
        said,
        [
            ("held", "exponent(messages, n) in 1 .. 2"),
            ("held", "p05(messages) <= n - 1"),
            ("held", "mean(p99(delivery_latency)) <= 5ms where loss == 0"),
        ],
        "{:?}",
        finished.assertions
    );
    let csv = fs::read_to_string(folder.path().join("runs.csv")).expect("there");
    assert_eq!(csv.lines().count(), 31);
    assert!(
        csv.starts_with(
            "run,point,replicate,seed,variant,protocol,n,loss,verdict,unreached,violated,undecided,messages,"
        ),
        "{csv}"
    );
    assert!(
        csv.lines()
            .next()
            .expect("a head")
            .contains(",delivery_latency_ns_p99,")
    );
}

/// Published values, given as a formula or table, appear in the rows and are part of the sweep's identity.
#[test]
fn theoretical_values_appear_beside_measurements() {
    let with = |theory: &str| {
        let more =
            format!(r#"seeds: 1, measure: ["residue"], source: "A 1987", theory: {theory},"#);
        PlannedSweep::of(
            &SCENARIO.replace("seeds: 3,", &more),
            &["loss=0.0,0.001"],
            &[None],
        )
    };
    let planned = with(r#"{ "bytes": "10*n", "residue": [(3, 0.5), (5, 0.25)] }"#);
    let folder = TempDir::new().expect("a folder");
    let part = folder.path().join("part.jsonl");
    planned.run(&part, Shard::default(), 1, usize::MAX);
    let merged = planned.merged(&[part]).expect("sound");
    let column = |name: &str| -> Vec<Option<f64>> {
        merged.rows.iter().map(|row| row.number(name)).collect()
    };
    // n = 3, 3, 4, 4, 5, because the condition excludes n = 5 without loss.
    let five = |numbers: [f64; 5]| numbers.map(Some).to_vec();
    assert_eq!(column("theory_bytes"), five([30.0, 30.0, 40.0, 40.0, 50.0]));
    let (half, quarter) = (Some(0.5), Some(0.25));
    assert_eq!(column("theory_residue"), [half, half, None, None, quarter]);
    assert_eq!(column("theory_messages"), five([2.0, 2.0, 3.0, 3.0, 4.0]));
    // The metric is measured although no assertion uses it.
    assert_eq!(column("residue"), five([0.0; 5]));
    let about = &merged.description.theory["residue"];
    assert_eq!(
        (about.formula.as_str(), about.source.as_str()),
        ("", "A 1987")
    );
    let other = with(r#"{ "bytes": "11*n", "residue": [(3, 0.5), (5, 0.25)] }"#);
    assert_ne!(
        other.plan.description.scenario_hash,
        planned.plan.description.scenario_hash
    );
}

#[test]
fn the_seed_of_a_run_follows_from_its_point_and_repetition_alone() {
    type Seeded = (Vec<(String, String)>, u32, u64);
    let seeds = |planned: &PlannedSweep, variant: usize| -> Vec<Seeded> {
        let runs = planned
            .plan
            .runs
            .iter()
            .filter(|run| run.variant == variant);
        runs.map(|run| {
            (
                planned.plan.points[run.point].clone(),
                run.replicate,
                run.seed,
            )
        })
        .collect()
    };
    let both = PlannedSweep::both();
    assert_eq!(
        seeds(&both, 0),
        seeds(&both, 1),
        "variants are compared on the same draws"
    );
    let distinct: BTreeSet<u64> = seeds(&both, 0).iter().map(|(.., seed)| *seed).collect();
    assert_eq!(distinct.len(), 15);
    assert!(
        distinct.iter().all(|seed| *seed < 1 << 53),
        "every reader can hold them"
    );

    // Changing the axis values does not change the seeds or IDs of the remaining points.
    let other = PlannedSweep::of(SCENARIO, &["n=9,5,3,7"], &[None]);
    let ids =
        |planned: &PlannedSweep| -> BTreeSet<String> { planned.plan.ids().into_iter().collect() };
    let stay = seeds(&both, 0)
        .into_iter()
        .filter(|(point, ..)| point[0].1 != "4")
        .count();
    let common: Vec<_> = seeds(&other, 0)
        .into_iter()
        .filter(|one| seeds(&both, 0).contains(one))
        .collect();
    assert_eq!(common.len(), stay);
    assert_eq!(ids(&both).intersection(&ids(&other)).count(), stay);

    let given = PlannedSweep::of(
        &SCENARIO.replace("seeds: 3", "seeds: 100..=102"),
        &[],
        &[None],
    );
    assert!(
        given
            .plan
            .runs
            .iter()
            .all(|run| run.seed == 100 + u64::from(run.replicate))
    );
}

#[test]
fn overridden_parameter_is_not_varied() {
    let points = |params: &[&str], sets: &[&str]| {
        let mut sources = Sources::new();
        let file = sources.add("cheap.ron", SCENARIO);
        let overrides = Overrides {
            params: params.iter().map(|text| sources.add("-p", *text)).collect(),
            sets: sets
                .iter()
                .map(|text| sources.add("--set", *text))
                .collect(),
            ..Overrides::default()
        };
        let plan = sweep::plan(&mut sources, file, &overrides, &[None], shipped().entries());
        plan.map(|plan| plan.points)
            .map_err(|problems| problems[0].title.clone())
    };
    let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    let one = |value: &str| vec![pair("loss", value)];
    assert_eq!(points(&["n=4"], &[]), Ok(vec![one("0"), one("0.5")]));
    let refused = Err("`n` is both a sweep axis and set to a single value".to_owned());
    assert_eq!(points(&[], &["params.n=4"]), refused);
}

#[test]
fn zipped_axes_vary_together() {
    let text = SCENARIO.replace("where: \"n < 5 or loss > 0\"", "zip: [\"n\", \"loss\"]");
    let planned = PlannedSweep::of(&text, &["loss=Lin(0.0, 0.5, 3)"], &[None]);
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
    let planned = PlannedSweep::of(SCENARIO, &[], &[None]);
    let folder = TempDir::new().expect("a folder");
    let path = |name: &str| folder.path().join(name);
    planned.run(
        &path("a"),
        Shard::new(1, 2).expect("a shard"),
        1,
        usize::MAX,
    );
    planned.run(&path("b"), Shard::default(), 1, 4);
    let text = fs::read_to_string(path("a")).expect("there");

    // Duplicate runs are identical, and missing runs are reported in order.
    let merged = planned.merged(&[path("a"), path("b")]).expect("sound");
    let missing: Vec<String> = planned
        .plan
        .ids()
        .into_iter()
        .enumerate()
        .filter(|(place, _)| place % 2 == 1 && *place >= 4)
        .map(|(_, id)| id)
        .collect();
    assert_eq!(merged.missing, missing);

    fs::write(
        path("c"),
        text.replacen("\"messages\":2", "\"messages\":1", 1),
    )
    .expect("written");
    let conflict = planned
        .merged(&[path("a"), path("c")])
        .expect_err("they differ");
    assert!(
        matches!(&conflict, ShardError::Contradiction(text) if text.contains("different results")),
        "{conflict:?}"
    );

    fs::write(
        path("d"),
        text.replacen("\"model_version\":", "\"model_version\":9", 1),
    )
    .expect("written");
    let conflict = planned
        .merged(&[path("a"), path("d")])
        .expect_err("they differ");
    assert!(
        matches!(&conflict, ShardError::Incompatible(text) if text.contains("model versions")),
        "{conflict:?}"
    );

    let other = PlannedSweep::of(&SCENARIO.replace("seed: 7", "seed: 8"), &[], &[None]);
    other.run(&path("e"), Shard::default(), 1, 1);
    let conflict = planned
        .merged(&[path("a"), path("e")])
        .expect_err("they differ");
    assert!(
        matches!(&conflict, ShardError::Incompatible(text) if text.contains("cannot be merged")),
        "{conflict:?}"
    );
    let opened = ShardFile::open(&path("e"), &planned.plan, BUILD).expect_err("of another sweep");
    assert!(matches!(opened, ShardError::Incompatible(_)), "{opened:?}");

    fs::write(path("f"), "{\"a\": 1}\n").expect("written");
    assert!(matches!(
        planned.merged(&[path("f")]),
        Err(ShardError::Incompatible(_))
    ));
    fs::write(path("g"), format!("{text}{{\"run\":\"0\"}}\n")).expect("written");
    assert!(matches!(
        planned.merged(&[path("g")]),
        Err(ShardError::Incompatible(_))
    ));
}

/// `sometimes` and expected violations are evaluated per point, not per run.
#[test]
fn a_point_needs_its_goals_in_one_of_its_runs() {
    let text = SCENARIO
        .replace(
            "expect: [\"always no_duplication\"]",
            "expect: [\"eventually validity within 1s\"], expect_violation: [\"validity\"]",
        )
        .replace("p05(messages) <= n - 1", "mean(messages) <= n - 1");
    let planned = PlannedSweep::of(&text, &["loss=0.3,0.0"], &[None]);
    let folder = TempDir::new().expect("a folder");
    let part = folder.path().join("part.jsonl");
    planned.run(&part, Shard::default(), 1, usize::MAX);
    let merged = planned.merged(&[part]).expect("sound");
    assert!(
        merged
            .rows
            .iter()
            .all(|row| row.get("verdict").as_deref() == Some("pass")),
        "{:?}",
        merged.rows
    );
    let judged = sweep::evaluate_assertions(&merged.description, &merged.rows);
    let first = (judged[0].text.as_str(), judged[0].verdict.as_str());
    assert_eq!(
        first,
        ("expected violation of validity", "violated"),
        "{judged:?}"
    );
    assert!(judged[0].detail.contains("n=3 loss=0"), "{judged:?}");
}

/// A field that is not a parameter is varied by its path, and appears in the tables like a parameter.
#[test]
fn fields_vary_as_parameters_do() {
    let planned = PlannedSweep::of(
        SCENARIO,
        &["n=3", "loss=0", "network.latency=1ms,5ms"],
        &[None],
    );
    let folder = TempDir::new().expect("a folder");
    let part = folder.path().join("part.jsonl");
    planned.run(&part, Shard::default(), 1, usize::MAX);
    let merged = planned.merged(&[part]).expect("sound");
    let facts = |row: &RunRow| {
        let get = |name| row.get(name).unwrap_or_default();
        [get("network.latency"), get("virtual_time_ns")]
    };
    let mut found: Vec<_> = merged.rows.iter().map(facts).collect();
    found.dedup();
    assert_eq!(found, [["1ms", "2000000"], ["5ms", "6000000"]]);
}
