//! Service graphs: diagnostics, the order of policies, explanations of slow calls, sweeps and
//! bounded memory.

use std::ops::ControlFlow;

use builtin::builtin_registry;
use format::{Overrides, Scenario, Sources, read};
use run::{Run, RunOptions, Verdict};

fn scenario_text(fields: &str) -> String {
    format!(
        r#"Scenario(name: "services", seed: 1, network: (latency: Fixed("1ms")), trace: Off, {fields})"#
    )
}

fn scenario(fields: &str) -> Scenario {
    let mut sources = Sources::new();
    let file = sources.add("services.ron", scenario_text(fields));
    let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
    parsed.scenario.unwrap_or_else(|| panic!("{:?}\n{fields}", parsed.diagnostics))
}

fn run(fields: &str) -> Run {
    run::run(&scenario(fields), RunOptions::default())
}

/// Splits a table into its rows, and each row at ` => `.
fn rows(table: &str) -> impl Iterator<Item = (&str, &str)> {
    let rows = table.trim().lines().map(str::trim);
    rows.map(|row| row.split_once(" => ").expect("the row should have two columns"))
}

/// Each variant of the file asserts a value that was derived by hand.
#[test]
fn edge_cases_have_their_expected_values() {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/../../protocols/services/tests/services.ron");
    assert!(run::testing::runs(builtin_registry(), file).len() > 1);
}

/// Each row has exactly one error, whose location is between `«` and `»`.
#[test]
fn invalid_graphs_are_reported_at_their_location() {
    let table = r#"
        services: {"a": (on: {"get": [Call(«"bb.get"»)]}), "b": (on: {"get": []})} => endpoint
        services: {"a": (on: {"get": [Call(«"b.got"»)]}), "b": (on: {"get": []})} => endpoint
        services: {"a": (on: {"get": []})}, workload: [(at: "0s", do: Call(«"a.got"»))] => endpoint
        services: {"a": (on: {"get": []}), "c": (calls: {«"b"»: [Retry(1)]})} => service that `c` calls
        services: {"a": (on: {"get": [Cached(in: «"b"», miss: [])]}), "b": (on: {"get": []})} => store: Lru
        services: {"a": (on: {"get": [Invalidate(in: "b", prefix: «"p"»)]}), "b": (store: Lru(1))} => cache prefix
        services: {"a": (on: {"get": [Call("b")]}), "b": (on: {"get": [Call(«"a"»)]})} => cycle: a -> b -> a
        services: {"a": (on: {"get": [Call(«"a"»)]})} => cycle: a -> a
        services: {"a": (on: {"get": [], «"put"»: [Write]})} => `Write` needs a database
        services: {"a": (on: {"get": []})}, expect: ["«calls(a.got)» > 0"] => has no label `a.got`
        services: {"a": (on: {"get": []})}, expect: ["«utilization(client->a)» > 0"] => has no label `client->a`
        services: {"a": (on: {"get": []}), "c": (calls: {«"a"»: [Pool(1), Hedge("1ms")]})} => its own connection
        services: {"a": (on: {"get": []}), "c": (calls: {«"a"»: [Pool(1), Balance(ByKey)]})} => balanced by key
        services: {"a": (on: {"get": []}), "c": (calls: {«"a"»: [Retry(1), Retry(1)]})} => appears twice
        services: {"a": (on: {"get": []}), "c": (calls: {«"a"»: [Balance(First), Hedge("1ms")]})} => another host
        services: {"a": (server: Prefork(2), cores: 2, on: {«"get"»: [Parallel([Cpu("1s"), Cpu("1s")])]})} => in parallel
        services: {"a": (store: Database, replicas: 2, on: {«"get"»: [Read]})}, faults: [Upgrade(0, {"services.a.on.get": [Write]}, at: 1s)] => primary
        services: {"a": (on: {"get": []})}, faults: [Upgrade(0, {"services.a.on.get": [Call(«"a.b"»)]}, at: 1s)] => endpoint
        services: {"a": (on: {"get": []}), «"c"»: ()}, faults: [Upgrade(1, {"services.c.calls.a": [Pool(1, mode: Multiplexed)]}, at: 1s)] => `mode`
        services: {"a": (on: {"get": []})}, faults: [Upgrade(0, «set: {"services.a.store": Database}», at: 1s)] => `store`"#;
    for (fields, title) in rows(table) {
        let marked = scenario_text(fields);
        let mut text = marked.replace(['«', '»'], "");
        let mut sources = Sources::new();
        let file = sources.add("services.ron", text.as_str());
        let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
        let [error] = &parsed.diagnostics[..] else { panic!("{fields}: {:?}", parsed.diagnostics) };
        assert!(parsed.scenario.is_none() && error.title.contains(title), "{fields}: {error:?}");
        text.insert(error.span.range().end, '»');
        text.insert(error.span.range().start, '«');
        assert_eq!(text, marked);
    }
}

/// A client makes ten calls, one at a time, to two replicas that take 30 ms. Each row has the
/// client's policies and the assertions.
#[test]
fn order_of_policies_matters() {
    let healthy = r#"
        Timeout("20ms"), Retry(2) => "attempts_per_call(api) == 1", "success_ratio == 0"
        Retry(2), Timeout("20ms") => "attempts_per_call(api) == 3", "success_ratio == 0"
        Balance(RoundRobin), Pool(1) => "served(api.0) == 5", "served(api.1) == 5"
        Pool(1), Balance(RoundRobin) => "served(api.0) == 10", "served(api.1) == 0""#;
    let first_replica_down = r#"
        Breaker(failures: 2, reset: "1min"), Balance(RoundRobin), Timeout("50ms") => "served(api.1) == 1"
        Balance(RoundRobin), Breaker(failures: 2, reset: "1min"), Timeout("50ms") => "served(api.1) == 8"
        Retry(1), Balance(First), Timeout("50ms") => "success_ratio == 1"
        Balance(First), Retry(1), Timeout("50ms") => "success_ratio == 0""#;
    for (table, faults) in
        [(healthy, ""), (first_replica_down, r#"Crash(node: "api.0", at: "0s")"#)]
    {
        for (policies, expect) in rows(table) {
            let run = run(&format!(
                r#"services: {{"api": (replicas: 2, on: {{"get": [Io("30ms")]}}), "client": (calls: {{"api": [{policies}]}})}},
                workload: [(every: "200ms", count: 10, do: Call("api"))], faults: [{faults}], expect: [{expect}]"#
            ));
            assert_eq!(run.verdict, Verdict::Pass, "{policies}: {:#?}", run.assertions);
        }
    }
}

/// Five concurrent calls pass through `api` to `db`. Each row has the settings of `db` and the
/// policies of `api`. If `db` has replicas, the first one is dead.
#[test]
fn explanation_attributes_latency_to_its_largest_part() {
    let table = r#"
        (on: {"get": [Io("50ms")]}) | Retry(1) => 50ms of service time at db
        (on: {"get": [Io("500ms")]}) | Fallback, Timeout("20ms") => 20ms in the failed call api → db.get, which needed 500ms of service time at db
        (on: {"get": [Cpu("10ms")]}) | Retry(1) => 40ms in the queue of db
        (on: {"get": [Io("10ms")]}) | Pool(1) => 50ms waiting for the pool of api → db.get
        (on: {"get": []}, tcp: (tls: Tls12)) | Pool(5) => 6ms in the handshakes of api → db.get
        (on: {"get": []}, replicas: 2) | Retry(retries: 1, backoff: Constant(wait: "20ms")) => 22ms in the earlier attempts and the backoff of api → db.get"#;
    for (settings, largest) in rows(table) {
        let (db, policies) = settings.split_once(" | ").expect("the row should have policies");
        let faults = if db.contains("replicas") { r#"Kill(node: "db.0", at: "0s")"# } else { "" };
        let run = run(&format!(
            r#"services: {{"api": (on: {{"get": [Call("db")]}}, calls: {{"db": [{policies}]}}), "db": {db}, "client": (replicas: 5)}},
            workload: [(at: "1ms", node: "client", do: Call("api"))], faults: [{faults}],
            expect: ["max(call_latency) < 1ms"]"#
        ));
        let explanation = &run.explanation.as_ref().unwrap().critical_path;
        let last = explanation.iter().map(String::as_str).find(|it| it.starts_with("the largest"));
        assert_eq!(last, Some(&*format!("the largest part was {largest}")), "{explanation:#?}");
    }
}

/// The work that continues after a handled timeout delays no request, however the handler ends.
#[test]
fn explanation_does_not_blame_work_after_a_handled_timeout() {
    for (wait, largest) in [
        ("", "10ms in the failed call api → hints.get"),
        (r#"Io("5ms"),"#, "10ms in the failed call api → hints.get"),
        (r#"Io("50ms"),"#, "50ms of service time at api"),
    ] {
        for end in
            ["", "Fail(1.0)", r#"Call("broken")"#, r#"Parallel([Fail(1.0), Call("broken")])"#]
        {
            let run = run(&format!(
                r#"services: {{
                    "api": (calls: {{"hints": [Timeout("10ms")]}},
                        on: {{"get": [Try(run: [Call("hints")], otherwise: []), {wait} {end}]}}),
                    "hints": (on: {{"get": [Io("5s")]}}),
                    "broken": (on: {{"get": [Fail(1.0)]}}),
                }},
                workload: [(at: "1ms", do: Call("api"))], expect: ["max(call_latency) < 1ms"]"#
            ));
            let text = run.explanation.as_ref().unwrap().critical_path.join("\n");
            assert!(text.contains(&format!("the largest part was {largest}")), "{text}");
            assert_eq!(text.contains("api: failed in a `Fail` step"), end == "Fail(1.0)", "{text}");
        }
    }
}

#[test]
fn sweep_varies_a_service_setting_and_measures_a_labeled_metric() {
    let text = scenario_text(
        r#"services: {"api": (on: {"get": [Cpu("1ms")]})}, workload: [(every: "10ms", count: 12, do: Call("api"))],
        sweep: (vary: {"services.api.replicas": [1, 2, 4]}, seeds: 1, measure: ["served(api.0)"])"#,
    );
    let mut sources = Sources::new();
    let entries = builtin_registry().entries();
    let file = sources.add("services.ron", text);
    let plan = sweep::plan(&mut sources, file, &Overrides::default(), &[None], entries);
    let plan = plan.unwrap_or_else(|diagnostics| panic!("{diagnostics:?}"));
    let mut served = Vec::new();
    sweep::execute(&sources, &plan, entries, &[0, 1, 2], 1, &mut |row| {
        served.push(row.number("served(api.0)"));
        ControlFlow::Continue(())
    })
    .expect("every run's scenario should load");
    assert_eq!(served, [Some(12.0), Some(6.0), Some(3.0)]);
}

/// Every request opens a connection, most lookups evict a cache entry, and some calls time out.
fn memory_is_independent_of_run_length(long_seconds: u32) {
    let peak_bytes = |seconds: u32| {
        let scenario = scenario(&format!(
            r#"services: {{
                "client": (tcp: (time_wait: "100ms"), calls: {{"api": [Pool(size: 4, keep_alive: false)]}}),
                "api": (
                    tcp: (time_wait: "100ms"),
                    on: {{"get": [Cached(in: "cache", coalesce: true, ttl: "1s", miss: [Call("db")])]}},
                    calls: {{"cache": [Pool(size: 1, mode: Pipelined)], "db": [Retry(1), Timeout("8ms"), Pool(2)]}},
                ),
                "cache": (store: Lru(20)),
                "db": (store: Database, on: {{"read": [Io(Uniform(min: "1ms", max: "7ms")), Read]}}),
            }},
            workload: [(every: "10ms", until: "{seconds}s", do: Call(endpoint: "api", key: Random(1000)))],
            expect: ["max(memory) > 0", "success_ratio > 0.5", "sometimes timed_out"]"#
        ));
        let run = run::run(&scenario, RunOptions::default());
        assert_eq!(run.verdict, Verdict::Pass, "{:#?}", run.assertions);
        let metric = scenario.parse_metric("max(memory)").expect("the metric should exist");
        run.metrics.evaluate(&metric).expect("the memory should be measured").to_f64()
    };
    let short = peak_bytes(3);
    let long = peak_bytes(long_seconds);
    assert!(long < 1.5 * short, "the largest node grew from {short} to {long} bytes");
}

in_both_tiers!(memory_is_independent_of_run_length, 9, 30);
