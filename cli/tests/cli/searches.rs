//! The walks, the saved failures and the kinds of runs of a search.

#![cfg(unix)]

use crate::common::run_combined;
use crate::external::Project;
use crate::prerequisites::has_python;

/// Creates `s.ron`, whose two nodes run a multicast class with these methods.
fn project(methods: &str, fields: &str) -> Project {
    let header = "from stormglass import Multicast\nclass Mine(Multicast):\n    links = 'Reliable'";
    let project = Project::with_python(&format!("{header}{methods}"));
    let protocol = r#"protocol: Python("node.py"), fault_model: CrashStop(faulty: 0)"#;
    project.write("s.ron", &format!(r#"(name: "s", nodes: 2, {protocol}, {fields})"#));
    project
}

const TWO_REQUESTS: &str = r#"expect: ["eventually validity within 1s"],
    workload: [(at: 0s, node: 0, do: Multicast("a")), (at: 1s, node: 0, do: Multicast("b"))]"#;

#[test]
fn nodes_read_the_time_of_the_trace() {
    if !has_python() {
        return;
    }
    let methods = "
    def multicast(self, payload):
        self.after(0.03, self.send_all, payload)
    def send_all(self, payload):
        self.send(self.nodes, 'data', payload=payload)
    def on_data(self, sender, payload):
        print(f'clock {self.wall_time * 1000:.3f}')
        self.deliver(sender, payload)
";
    let project = project(methods, TWO_REQUESTS);
    let mut walks = 0;
    for run in 2..10 {
        let check = ["check", "s.ron", "--chaos=delays,pauses", &format!("--run={run}")];
        if run_combined(project.path(), &check).0.contains("ignored the times of the requests") {
            walks += 1;
            let (trace, _) = run_combined(project.path(), &["trace", "--kinds=log"]);
            let readings = Vec::from_iter(trace.lines().filter_map(|it| it.split_once("clock ")));
            assert_eq!(readings.len(), 4, "{trace}");
            assert!(
                readings.iter().all(|(event, clock)| event.trim().starts_with(clock)),
                "{trace}"
            );
        }
    }
    assert!(walks > 0);
}

#[test]
fn a_protocol_that_needs_its_last_request_can_keep_its_workload() {
    if !has_python() {
        return;
    }
    let methods = "
    def start(self):
        self.batch = []
    def multicast(self, payload):
        self.batch.append(payload)
        while payload == 'flush' and self.batch:
            self.send(self.nodes, 'data', payload=self.batch.pop())
    def on_data(self, sender, payload):
        self.deliver(sender, payload)
";
    let fields = r#"expect: ["eventually validity within 1s"],
        workload: [(every: 10ms, count: 5, node: 0, do: Multicast("m")), (at: 99ms, node: 0, do: Multicast("flush"))]"#;
    let search = "check s.ron --seeds 60";
    let exclusion = "chaos: (except: [Workloads])";
    project(methods, fields).expect(search, 1, &[exclusion, "multiplied each deadline"]);
    project(methods, &format!("{fields}, {exclusion}")).expect(search, 0, &["PASS"]);
}

/// The system is never idle, so only the deadline can decide.
#[test]
fn a_long_periodic_timer_does_not_postpone_the_deadlines_after_a_walk() {
    if !has_python() {
        return;
    }
    let methods = "
    def start(self):
        self.is_stuck = False
        self.collect_garbage()
    def collect_garbage(self):
        self.after(600, self.collect_garbage)
    def multicast(self, payload):
        self.send(self.nodes, 'data', payload=payload)
    def on_data(self, sender, payload):
        if not self.is_stuck:
            self.deliver(sender, payload)
        self.is_stuck = payload == 'b'
";
    let steps = [
        "request 0: Multicast",
        "request 0: Multicast",
        "fire 1: collect_garbage",
        "deliver 0->1: data(payload=\"b\")",
    ];
    let fields = format!(
        "{TWO_REQUESTS}, links: Assumed(Reliable), stop: (at: 610s), interleaving: (steps: {steps:?})"
    );
    project(methods, &fields).expect("run s.ron", 1, &["deadline: 1s after the last listed step"]);
}

const GOSSIP: &str = r#"Scenario(name: "s", nodes: 4, protocol: AntiEntropy,
    workload: [(at: "100ms", node: 0, do: Multicast("rumor"))],
    expect: ["eventually validity within 1s"])"#;

fn project_with(scenario: &str) -> Project {
    let project = Project::with_script("");
    project.write("s.ron", scenario);
    project
}

#[test]
fn one_run_in_eight_checks_a_bound_that_random_faults_exclude() {
    let scenario =
        GOSSIP.replace("AntiEntropy", "EagerMulticast").replace("1s\"", "1s\", \"BOUND\"");
    let check = |bound, options, code, text| {
        let command = format!("check s.ron {options}");
        project_with(&scenario.replace("BOUND", bound)).expect(&command, code, &[text]);
    };
    let only = "checked only in the 10 runs without random faults: sends <= 12";
    check("sends <= 12", "--seeds 79", 0, only);
    check("sends <= 11", "--seeds 79", 1, "FAIL   run 1 violates sends <= 11");
    check("sends <= 11", "--seeds 2..=79", 1, "FAIL   run 8 violates sends <= 11");
    check("sends <= 11", "--seeds 2..=7", 3, "did not decide");
    // The other seven runs in eight must not make up for a bound that no run can decide.
    let undecided = GOSSIP.replace("1s\"", "1s\", \"messages < 99999\"");
    project_with(&undecided).expect(
        "check s.ron --seeds 20",
        3,
        &["without random faults did not decide"],
    );
}

#[test]
fn a_periodic_protocol_ends_early_except_in_run() {
    let project = project_with(GOSSIP);
    project.expect("run s.ron --update-snapshots", 0, &["virtual time 1min"]);
    let snapshot = std::fs::read_to_string(project.path().join("snapshots/s.snap")).unwrap();
    assert!(
        snapshot.lines().count() < 320 && snapshot.contains("until after the last"),
        "{snapshot}"
    );
    project.expect("check s.ron --seeds 9", 0, &[" runs ended early, once the system had settled"]);
    project.expect("udp run s.ron --processes", 0, &["when its simulation had settled"]);
    project.expect("check s.ron --chaos none --run 4", 0, &["virtual time 1min"]);
    let random = "--set workload=[(rate:\"0.2/s\",count:1,node:0,do:Multicast(\"r\"))]";
    project.expect(&format!("check s.ron --chaos none --seeds 12 {random}"), 0, &["PASS"]);
    project.expect(
        "check s.ron --chaos none --seeds 9 --set stop.at=60s",
        0,
        &["7 runs ended early"],
    );
    let endless = project.expect("check s.ron --seeds 9 --set stop.when=Never", 0, &[]);
    assert!(!endless.contains("ended early"), "{endless}");
}

/// Under random loss, a heartbeat detector can suspect a live node at any time.
#[test]
fn a_search_finds_a_violation_long_after_the_last_output() {
    let project = project_with(
        r#"Scenario(name: "s", seed: 1, nodes: 4, links: FairLoss,
            network: (latency: Uniform(min: "1ms", max: "50ms"), loss: 0.1),
            protocol: HeartbeatDetector(every: "100ms", timeout: "500ms"),
            faults: [Crash(node: 1, at: "700ms")], expect: ["always strong_accuracy"])"#,
    );
    project.expect("run s.ron", 1, &[]);
    project.expect("check s.ron", 1, &["FAIL   run 1 violates strong_accuracy"]);
}

/// In these runs, delays and pauses of seconds inflate a retransmission timeout beyond 10 s.
#[test]
fn a_template_allows_for_the_longest_timeout_of_its_links() {
    let project = Project::with_script("");
    project.expect("new scenario paxos --protocol Paxos", 0, &[]);
    project.expect("check paxos.ron --seeds 1,6449,6840,9500,83950,98594", 0, &["PASS"]);
}
