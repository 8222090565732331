//! An edit of a scenario changes no event before the time at which it takes effect. A new spelling
//! changes no event.

use builtin::builtin_registry;
use format::{NodeSet, Overrides, RequestSchedule, Scenario, Sources, read};
use run::{RunOptions, evaluate};

use crate::golden::{LibraryRun, library_runs};

/// Parses a scenario again with `--set` arguments. Returns `None` if they make it invalid.
fn edited(tested: &LibraryRun, scenario: &Scenario, sets: &[String]) -> Option<Scenario> {
    let mut sources = Sources::new();
    let file = sources.add(tested.file.display().to_string(), scenario.resolved_text());
    let sets = sets.iter().map(|it| sources.add("--set", it.clone())).collect();
    let overrides = Overrides { sets, ..Overrides::default() };
    read(&sources, file, &overrides, builtin_registry().entries()).scenario
}

/// Returns the time and a description of each event, without the indices of faults and workload
/// entries.
fn events(scenario: &Scenario) -> Vec<(u64, String)> {
    let options = RunOptions { record: true, record_all: true, ..RunOptions::default() };
    let trace = evaluate(scenario, options).trace.expect("the run should have a trace");
    let events = trace.events.iter().map(|event| {
        let text = event.kind.fields().text.map_or("", |it| trace.string(it));
        (event.at.as_nanos(), format!("{} {} {text}", event.node, event.kind.name()))
    });
    events.collect()
}

/// Returns a `--set` argument that puts entries before and after those of the list `workload` or
/// `faults`.
fn surround(scenario: &Scenario, list: &str, before: &str, after: &str) -> String {
    let entries: Vec<String> = match list {
        "workload" => scenario.workload.iter().map(|it| it.to_string()).collect(),
        _ => scenario.faults.iter().map(|it| it.to_string()).collect(),
    };
    let entries: String = entries.iter().map(|it| format!("{it},")).collect();
    format!("{list}=[{before} {entries} {after}]")
}

/// Returns the end of a workload entry that has the operation of the scenario's first entry.
fn operation(scenario: &Scenario) -> Option<String> {
    Some(format!("do: {},", scenario.workload.first()?.to_string().split_once("do: ")?.1))
}

/// Adds entries that make every kind of random draw and end at `t`, because few library scenarios
/// have any.
fn with_random_entries(tested: &LibraryRun, t: u64) -> Option<Scenario> {
    let scenario = &tested.scenario;
    let half = t / 2;
    let mean = t / 3;
    let faults = format!(
        r#"Pause(node: Random(count: 1), at: Uniform("0s", "{half}ns"), until: "{t}ns"),
        Isolate(node: Random(count: 1), at: "{half}ns", until: "{t}ns"),
        Pause(node: Random(count: 1), when: AfterSends(1), for: "{half}ns"),"#
    );
    let job = operation(scenario).map(|operation| {
        format!(r#"(every: Exponential(mean: "{mean}ns"), until: "{t}ns", node: All, {operation}"#)
    });
    let sets = [
        surround(scenario, "faults", &faults, ""),
        surround(scenario, "workload", &job.unwrap_or_default(), ""),
        format!("stop.events={}", 2 * tested.run.metrics.events),
    ];
    edited(tested, scenario, &sets)
}

/// Returns edits as `--set` arguments, each with the time in nanoseconds at which it takes effect.
fn edits(scenario: &Scenario, t: u64) -> Vec<(u64, String)> {
    let later = 2 * t;
    let faults = format!(
        r#"Pause(node: Random(count: 1), at: Uniform("{t}ns", "{later}ns"), for: "1ms"),
        Isolate(node: Random(count: 1), at: "{t}ns", for: "1ms"),
        Pause(node: All, at: "{later}ns", for: "1ms", resume_order: TimersFirst),
        Degrade(delay: "1ms", at: "{t}ns", for: "1ms"),
        Crash(node: Random(count: 1), at: "{later}ns", loses: All),"#
    );
    let mut all = vec![
        (t, format!(r#"faults.0.until="{later}ns""#)),
        (t, format!(r#"faults.1.until="{later}ns""#)),
        (later, surround(scenario, "faults", "", faults.lines().nth(2).unwrap_or_default())),
        (t, surround(scenario, "faults", &faults, "")),
        (
            u64::MAX,
            surround(
                scenario,
                "faults",
                r#"Pause(node: Random(count: 1), when: AfterSends(999999), for: "1ms"),"#,
                "",
            ),
        ),
    ];
    all.extend(operation(scenario).map(|operation| {
        let schedule = format!(r#"every: Exponential(mean: "{t}ns"), at: "{t}ns", count: 2"#);
        (t, surround(scenario, "workload", &format!("({schedule}, node: All, {operation}"), ""))
    }));
    for (index, entry) in scenario.workload.iter().enumerate().take(3) {
        if let RequestSchedule::Repeated { until: Some(until), .. } = entry.schedule {
            let until = until.as_nanos();
            all.push((until, format!(r#"workload.{index}.until="{}ns""#, 2 * until)));
        }
        let spelling = match entry.node {
            NodeSet::All => format!("0..={}", scenario.nodes - 1),
            NodeSet::One(node) => format!("[{node}]"),
            _ => continue,
        };
        all.push((u64::MAX, format!("workload.{index}.node={spelling}")));
    }
    all
}

fn an_edit_changes_no_earlier_event((max_events, stride): (u64, usize)) {
    let mut compared = 0;
    let mut failures = Vec::new();
    for tested in library_runs(max_events).step_by(stride) {
        let t = (tested.run.metrics.virtual_time_ns / 3).max(1_000);
        let Some(base) = with_random_entries(tested, t) else { continue };
        let expected = events(&base);
        for (effective, set) in edits(&base, t) {
            let Some(scenario) = edited(tested, &base, std::slice::from_ref(&set)) else {
                continue;
            };
            compared += 1;
            let actual = events(&scenario);
            let mut pairs = expected.iter().zip(&actual);
            if let Some((a, b)) = pairs.find(|(a, b)| a != b && a.0.min(b.0) < effective) {
                failures.push(format!("{}: {set:.200}: {a:?} became {b:?}", base.name));
            }
        }
    }
    let first = &failures[..failures.len().min(10)];
    assert!(failures.is_empty(), "{} of {compared}: {first:#?}", failures.len());
    assert!(compared > 2_000 / stride, "only {compared} edits were compared");
}

in_both_tiers!(an_edit_changes_no_earlier_event, (80, 12), (5_000, 1));
