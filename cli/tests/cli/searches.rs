//! The walks and the saved failures of a search, with small protocols in Python.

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
    let search = "check s.ron --chaos --seeds 60 --fail-fast";
    let exclusion = "Chaos(except: [Workloads])";
    project(methods, fields).expect(search, 1, &[exclusion, "multiplied each deadline"]);
    project(methods, &format!("{fields}, faults: [{exclusion}]")).expect(search, 0, &["PASS"]);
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
