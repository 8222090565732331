//! Tests of `services`, names, request rates, labeled metrics and `set`, using a small protocol
//! that can be run.

use std::ops::ControlFlow;

use format::{
    NodeSet, Overrides, Scenario, SourceId, Sources, describe, read, render_diagnostic_line,
};
use kernel::port_spec::{PortSpec, PropertySpec};
use kernel::prelude::*;
use kernel::property::{
    CheckResult, Measurement, Metric, Moment, Observation, Property, PropertyInfo, PropertyKind,
    RunEnd, Violation,
};
use kernel::protocol_spec::{MetricLabels, Shorthand};
use kernel::settings::{Named, SpannedText};
use macros::Settings;
use registry::Registry;
use run::{RunOptions, Verdict, run};
use search::{Failure, ShrinkOptions, shrink};

#[derive(Clone, Debug, Settings)]
struct Services {
    /// The services.
    services: Named<Service>,
}

#[derive(Clone, Debug, Settings)]
#[expect(dead_code, reason = "the tests read the resolved text")]
struct Service {
    /// Number of nodes.
    #[setting(default = 1)]
    replicas: u32,
    /// The steps of each endpoint.
    on: Named<Vec<Step>>,
}

#[derive(Clone, Debug, Settings)]
#[settings(example = "")]
#[expect(dead_code, reason = "the tests read the resolved text")]
enum Step {
    /// Looks up a cache.
    Cached {
        /// The cache.
        r#in: SpannedText,
        /// The steps after a miss.
        miss: Vec<Step>,
    },
    /// Acquires a connection.
    Pool(Pool),
}

#[derive(Clone, Debug, Settings)]
#[expect(dead_code, reason = "the tests read the resolved text")]
struct Pool {
    /// Number of connections.
    size: u32,
}

impl ProtocolSpec for Services {
    const INFO: ProtocolInfo = ProtocolInfo {
        shorthand: Some(Shorthand { field: "services", help: "See `explain Services`." }),
        ..ProtocolInfo::new("Services", "ignores requests")
    };
    type Port = Calls;
    type Links = FairLoss;

    fn roles(&self) -> Vec<Role> {
        let group = |(name, service): &(SpannedText, Service)| {
            let role = Role::exactly(service.replicas, name.as_str().to_owned());
            if name.as_str() == "db" { role } else { role.takes_requests() }
        };
        let clients = Role::at_least(0, "client").numbered().takes_requests();
        self.services.0.iter().map(group).chain([clients]).collect()
    }

    fn instrumentation(&self) -> Instrumentation {
        Instrumentation { labels: Some(Box::new(Calls)), ..Instrumentation::default() }
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Calls
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Calls;

impl Port for Calls {
    type Request = u32;
    type Indication = u32;
}

impl Protocol for Calls {
    type Offers = Calls;
    type Needs = Link<u32, FairLoss>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, _: Event<Self>, _: &mut impl Effects<Self>) {}
}

impl MetricLabels for Calls {
    fn labels(&self, _: &str) -> Vec<String> {
        ["api.0", "my-api->db"].map(str::to_owned).to_vec()
    }
}

#[derive(Settings)]
enum Operation {
    Call,
}

impl PortSpec for Calls {
    type Operation = Operation;
    const LABELED_METRICS: &'static [Metric] =
        &[Metric::number("calls", ""), Metric::durations("wait", "")];

    fn request(_: Operation) -> u32 {
        0
    }

    fn properties() -> Vec<PropertySpec<Calls>> {
        vec![PropertySpec::new(PropertyInfo::new("no_crash", PropertyKind::Safety, ""), |_| {
            NoCrash
        })]
    }

    fn labeled_observer(
        name: &'static str,
        _: &str,
        label: &str,
    ) -> Option<Box<dyn Property<Calls>>> {
        Some(Box::new(Counter(name, label == "api.0", 0)))
    }
}

/// The name of a metric, whether it counts only the requests of node 0, and the count.
#[derive(Clone, Hash)]
struct Counter(&'static str, bool, u64);

impl Property<Calls> for Counter {
    fn observe(&mut self, _: Moment, event: &Observation<'_, Calls>) -> Result<(), Violation> {
        self.2 +=
            u64::from(matches!(event, Observation::Requested(node, _) if node.0 == 0 || !self.1));
        Ok(())
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::Measured(vec![Measurement::count(self.0, self.2)])
    }
}

#[derive(Clone, Hash)]
struct NoCrash;

impl Property<Calls> for NoCrash {
    fn observe(&mut self, at: Moment, event: &Observation<'_, Calls>) -> Result<(), Violation> {
        match event {
            Observation::Crashed(node, _) => {
                Err(Violation::new(at, &[*node], format!("{} crashed", node.named())))
            }
            _ => Ok(()),
        }
    }

    fn finish(&mut self, _: &RunEnd) -> CheckResult {
        CheckResult::Measured(Vec::new())
    }
}

fn registry() -> Registry {
    Registry::new().with::<Services>().with::<links::standalone::FairLossLink>()
}

/// A scenario file and its overrides.
struct Fixture {
    sources: Sources,
    file: SourceId,
    overrides: Overrides,
}

impl Fixture {
    fn new(text: &str) -> Fixture {
        Fixture::with_path("test.ron", text)
    }

    fn with_path(name: &str, text: &str) -> Fixture {
        let mut sources = Sources::new();
        let file = sources.add(name, text);
        Fixture { sources, file, overrides: Overrides::default() }
    }

    fn variant(mut self, name: &str) -> Fixture {
        self.overrides.variant = Some(self.sources.add("--variant", name));
        self
    }

    fn set(mut self, text: &str) -> Fixture {
        self.overrides.sets.push(self.sources.add("--set", text));
        self
    }

    fn without(mut self, text: &str) -> Fixture {
        self.overrides.without.push(self.sources.add("--without", text));
        self
    }
}

/// Returns a scenario with the services `api` (nodes 0 to 2) and `db` (node 3), and further
/// `fields`.
fn fixture(fields: &str) -> Fixture {
    let api = r#"(replicas: 3, on: {"get": [Cached(in: "c", miss: [Cached("d")]), Pool(10)], "nop": []})"#;
    Fixture::new(&format!(r#"(name: "s", services: {{"api": {api}, "db": ()}}, {fields})"#))
}

fn try_read(fixture: &Fixture) -> Result<Scenario, String> {
    let Fixture { sources, file, overrides } = fixture;
    let result = read(sources, *file, overrides, registry().entries());
    let lines = result.diagnostics.iter().map(|it| render_diagnostic_line(sources, it));
    result.scenario.ok_or(lines.collect::<Vec<_>>().join("\n"))
}

/// Returns a valid scenario, after checking that its resolved text describes the same scenario.
fn scenario(fixture: &Fixture) -> Scenario {
    let scenario = try_read(fixture).expect("the scenario should be valid");
    let again = try_read(&Fixture::new(&scenario.resolved_text()))
        .expect("the resolved text should be valid");
    assert_eq!(again.identity(), scenario.identity());
    scenario
}

#[test]
fn services_select_the_protocol_and_the_nodes() {
    let base = scenario(&fixture(""));
    assert_eq!((base.nodes, &*base.protocol_brief), (4, "Services"));
    assert!(base.protocol_text.starts_with(r#"Services(services: {"api": (replicas: 3"#));
    assert!(
        base.protocol_text.contains(r#"[Cached(in: "d", miss: [])]), Pool(size: 10)], "nop": []"#)
    );
    assert!(base.text().contains(r#""db": ()"#));
    assert_eq!(base.roles(), ["api.0", "api.1", "api.2", "db"]);
    assert_eq!(scenario(&fixture("nodes: 5")).roles()[4], "client");
    let resolved = Fixture::new(&base.resolved_text()).set("services.api.replicas=5");
    let changed =
        resolved.set("services.api.on.get.Pool.size=40").set("services.new=(replicas: 2)");
    let changed = scenario(&changed.without("services.db").without("services.api.on.get.Cached"));
    assert_eq!(changed.nodes, 7);
    assert!(changed.protocol_text.contains(r#""get": [Pool(size: 40)]"#));
}

#[test]
fn recursive_enum_is_described_once() {
    let docs = describe(registry().entries());
    let find = |path: &str| docs.iter().find(|doc| doc.path.ends_with(path));
    assert_eq!(find("services.on.Cached.miss").unwrap().options, ["Cached", "Pool"]);
    assert!(find("miss.Pool.size").is_none() && find("on.Pool.size").is_some());
    assert_eq!(
        find("services.on").unwrap().option_description("Pool"),
        Some("Acquires a connection")
    );
    assert!(find("scenario.services").unwrap().doc.contains("explain Services"));
}

#[test]
fn names_resolve_to_node_sets() {
    let target = |node: &str| {
        let fields = format!(
            r#"params: {{"k": 2, "victim": "db"}}, names: {{"ends": [0, "db"], "first": "api.0"}},
            network: (between: [(from: "api", to: "db", loss: 0.1)]), expect: ["for nodes [ends, 1]: always no_crash"],
            faults: [Pause(node: {node}, at: "1s", for: "1s")]"#
        );
        scenario(&fixture(&fields)).faults[0].kind.node_sets()[0].1.clone()
    };
    for node in [r#""db""#, "db", r#""victim""#, r#""ends.1""#, r#""n-1""#, r#""k+1""#] {
        assert_eq!(target(node), NodeSet::One(3), "{node}");
    }
    assert_eq!(target(r#""api""#), NodeSet::Range(0, 2));
    assert_eq!(target(r#"["first", 1, "db"]"#), NodeSet::List(vec![0, 1, 3]));
    let except = vec![0, 1, 2];
    assert_eq!(target(r#"Random(count: 1, except: ["api"])"#), NodeSet::Count { count: 1, except });
}

#[test]
fn unnamed_peers_of_a_named_node_have_no_role() {
    let text = r#"(name: "s", nodes: 3, names: {"a": 0}, protocol: FairLossLink)"#;
    let scenario = try_read(&Fixture::with_path("s.ron", text)).unwrap();
    assert_eq!(scenario.roles(), ["a", "node", "node"]);
}

#[test]
fn regions_are_names_but_never_appear_in_output() {
    let directory = tempfile::tempdir().unwrap();
    run::storage::OutputPath::named(directory.path())
        .join("m.csv")
        .write(",east,west\neast,0,1\nwest,1,0")
        .unwrap();
    let text = r#"(name: "s", nodes: 5, protocol: FairLossLink, faults: [Crash(node: "west", at: "1s")],
        network: (between: [(from: "east", to: "west.0", loss: 0.1)], regions: (matrix: "m.csv")))"#;
    let scenario =
        try_read(&Fixture::with_path(directory.path().join("s.ron").to_str().unwrap(), text))
            .unwrap();
    assert_eq!(scenario.network.overrides[0].from, NodeSet::List(vec![0, 2, 4]));
    assert!(scenario.roles().is_empty() && scenario.resolved_text().contains("node: [1, 3]"));
}

#[test]
fn reports_and_minimized_scenarios_show_names() {
    let fixture = fixture(
        r#"nodes: 6, workload: [(rate: "50/s", until: "2s", do: Call)], expect: ["always no_crash"],
        faults: [Pause(node: 0..=2, at: "1ms", for: "1ms"), Crash(node: 3, at: "1s")]"#,
    );
    let scenario = scenario(&fixture);
    assert!(scenario.resolved_text().contains(r#"Pause(node: "api""#));
    assert!(scenario.faults[1].to_string().starts_with("Crash(node: 3"));
    let run = run(&scenario, RunOptions::default());
    assert_eq!(run.assertions[0].violation.as_ref().unwrap().message, "db crashed");
    let failure = &Failure::from_run(&run)[0];
    let text = shrink(
        &scenario,
        failure,
        ShrinkOptions { runs_max: 500, ..ShrinkOptions::default() },
        &|| ControlFlow::Continue(()),
    )
    .text();
    assert!(text.contains(r#"faults: [Crash(node: "db""#), "{text}");
    assert_eq!(try_read(&Fixture::new(&text)).unwrap().nodes, 4);
}

#[test]
fn rate_is_divided_among_nodes_and_labels_are_measured() {
    let mut scenario = scenario(&fixture(
        r#"params: {"r": 150.25}, workload: [(rate: "2*r/s", until: "10s", do: Call)],
        expect: ["calls > 2800", "calls < 3200", "calls( api.0 ) after 5s > 400", "calls(api.0) after 5s < 600"]"#,
    ));
    assert!(scenario.workload[0].to_string().contains(r#"rate: "300.5/s""#));
    assert_eq!(scenario.port_metrics().len(), 3);
    let expr = scenario.parse_metric("calls(my-api -> db)").unwrap();
    scenario.measure.push(expr.clone());
    let run = run(&scenario, RunOptions::default());
    assert_eq!(run.verdict, Verdict::Pass, "{:#?}", run.assertions);
    assert_eq!(run.metrics.evaluate(&expr), run.metrics.get("calls"));
    assert_eq!(scenario.parse_metric("p99(wait(api.0))").unwrap().to_string(), "p99(wait(api.0))");
    assert!(
        scenario
            .parse_metric("p99(wait(api.1))")
            .unwrap_err()
            .to_string()
            .contains("`wait(api.0)`")
    );
}

#[test]
fn sweeps_accept_services_rates_and_labels() {
    let mut fixture = fixture(
        r#"workload: [(rate: "1/s", count: 1, do: Call)], expect: ["recovery(p99(wait(my-api->db)) < 1s) <= 2s"],
        sweep: (vary: {"services.api.replicas": [1, 2], "workload.0.rate": ["5/s", "9/s"]}, measure: ["calls( api.0)"],
            theory: {"calls(api.0)": 1}, expect: ["mean(p99(wait(my-api->db))) < 1s", "max(calls(api.0)) <= 1"])"#,
    );
    let sweep = scenario(&fixture).sweep;
    assert_eq!(sweep.measure[0].to_string(), "calls(api.0)");
    assert_eq!(sweep.expect[0].metric().to_string(), "p99(wait(my-api->db))");
    let Fixture { sources, file, overrides } = &mut fixture;
    overrides.measures.push(sources.add("metric", "wait(api.0)"));
    let plan = sweep::plan(sources, *file, overrides, &[None], registry().entries());
    assert_eq!(plan.unwrap().runs.len(), 4);
}

#[test]
fn variant_sets_paths() {
    let fixture = fixture(
        r#"faults: [Crash(node: 0, at: "1s"), Leave(node: 1, at: "1s")],
        variants: {"v": (set: {"services.api.on.get.Pool.size": 40, "faults.Leave.at": "2s"})}"#,
    );
    let scenario = try_read(&fixture.variant("v").without("faults.Crash")).unwrap();
    assert!(scenario.protocol_text.contains("Pool(size: 40)"));
    assert_eq!(
        (scenario.faults[0].index, &*scenario.faults[0].to_string()),
        (1, r#"Leave(node: 1, at: "2s")"#)
    );
}

#[test]
fn invalid_input_is_reported() {
    let table = r#"
        nodes: 3 => `services` requires 4 nodes
        protocol: Services => mutually exclusive
        params: {"db": 1} => names both nodes and a parameter
        names: {"db": 1} => already the name of other nodes
        names: {"a": 1, "a": 2} => `a` is specified twice
        names: {a: 1} => must be quoted
        names: {"1a": 1} => invalid name
        names: {"a": Random(count: 1)} => no fixed members
        faults: [Leave(node: "apj.0", at: "1s")] => did you mean `api.0`?
        faults: [Leave(node: ["api.3"], at: "1s")] => no node is named `api.3`
        expect: ["for nodes [0, dbb]: always no_crash"] => did you mean `db`?
        expect: ["calls(api.1) > 0"] => did you mean `calls(api.0)`?
        expect: ["p99(wait(é)) > 0"] => `wait` has no label `é`
        sweep: (expect: ["mean(calls( x )) > 0"]) => `calls` has no label `x`
        workload: [(rate: 5, count: 1, do: Call)] => must be a number per second
        workload: [(rate: "0/s", count: 1, do: Call)] => out of range
        workload: [(rate: "/s", count: 1, do: Call)] => invalid expression
        workload: [(rate: "1/s", do: Call)] => `until` is missing
        workload: [(rate: "1/s", every: "1s", count: 1, do: Call)] => `every` and `rate` are mutually exclusive
        variants: {"v": (set: [])} => must be a map
        variants: {"v": (set: {"name": "x"})} => cannot override `name`"#;
    for (fields, expected) in table.lines().filter_map(|line| line.split_once(" => ")) {
        let errors = try_read(&fixture(fields)).unwrap_err();
        assert!(errors.contains(expected) && errors.lines().count() == 1, "{fields}: {errors}");
    }
    for (set, expected) in [
        ("services.apj.replicas=1", "did you mean `api`?"),
        ("services.api.on.get.Pol.size=1", "did you mean `Pool`?"),
        ("services.api.on.get.1=Pool(1, 2)", "takes 1 argument"),
        ("services.api.replicas=20000000", "`services` requires 20000001 nodes"),
    ] {
        let errors = try_read(&fixture("").set(set)).unwrap_err();
        assert!(errors.contains(expected), "{set}: {errors}");
    }
    let ambiguous =
        fixture("").set("services.api.on.get.0=Pool(1)").without("services.api.on.get.Pool");
    assert!(try_read(&ambiguous).unwrap_err().contains("several `Pool` items"));
    let misspelled =
        fixture("\nvariants: {\"v\": (set: {\"services.dbb.replicas\": 2})}").variant("v");
    assert!(try_read(&misspelled).unwrap_err().starts_with("test.ron:2:34"));
    let Fixture { sources, file, overrides } = fixture("");
    let diagnostics = read(
        &sources,
        file,
        &overrides,
        Registry::new().with::<links::standalone::FairLossLink>().entries(),
    )
    .diagnostics;
    assert_eq!(diagnostics[diagnostics.len() - 1].title, "a scenario has no field `services`");
}
