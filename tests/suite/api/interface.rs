//! Tests `Interface` and the properties that are closures.

use kernel::overlay::Overlay;
use proptest::prelude::*;
use run::{AssertionStatus, RunOptions};
use stormglass::prelude::*;
use stormglass::property::{CheckResult, CrashKind, Moment, RunEnd, SimTime};

#[path = "../../tour/ring.rs"]
mod ring;

#[payload(Copy)]
#[derive(Settings)]
enum Request {
    /// Gets a response after 10 ms, unless an equal request is waiting.
    Slow,
    /// Gets only a notification.
    Ignored,
}

type TestPort = Interface<Request, u32>;

#[derive(Clone, Debug, PartialEq, Eq, Hash, Settings)]
struct Merging {}

impl Protocol for Merging {
    type Offers = TestPort;
    type Needs = Link<u32, Reliable>;
    type Timer = Request;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Request(request) => {
                fx.notify(0);
                if request == Request::Slow {
                    fx.arm(request, SimDuration::from_millis(10));
                }
            }
            Event::Timer(request) => fx.respond(request, 7),
            _ => (),
        }
    }
}

impl ProtocolSpec for Merging {
    const INFO: ProtocolInfo = ProtocolInfo::new("Merging", "");
    type Port = TestPort;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        self
    }

    fn properties(&self, properties: &mut Properties<TestPort>) {
        properties.safety("seven", "", (), |(), event, check| {
            if let Indicated(_, Response(_, output)) = event {
                check.assert(*output == 7 && check.nodes().count() == 4, "wrong response");
            }
        });
        properties.safety("panics", "", (), |(), event, _| {
            assert!(!matches!(event, Requested(..)), "a bug in the property");
        });
    }
}

fn registry() -> Registry {
    Registry::new().with::<Merging>().with::<ring::ChangRoberts>()
}

fn status(protocol: &str, fields: &str, assertion: &str) -> AssertionStatus {
    let text = format!(
        r#"(name: "s", nodes: 4, protocol: {protocol}, {fields}, expect: ["{assertion}"])"#
    );
    let scenario = run::testing::parse(&registry(), &text);
    run::run(&scenario, RunOptions::default()).assertions[0].status
}

#[test]
fn only_responses_complete_requests() {
    use AssertionStatus::{Held, Violated};
    let termination = "eventually termination within 1s";
    let closed_loop = r#"clients: 1, count: 3, node: 0, do: Slow"#;
    for (workload, assertion, expected) in [
        (r#"every: "20ms", count: 2, node: 0, do: Slow"#, termination, Held),
        (r#"every: "1ms", count: 2, node: 0, do: Slow"#, termination, Violated),
        (r#"at: "1ms", node: 0, do: Ignored"#, termination, Violated),
        // A client that continued after the notification would merge its requests.
        (closed_loop, termination, Held),
        (closed_loop, "min(latency) >= 10ms", Held),
        (closed_loop, "max(latency) < 10ms", Violated),
    ] {
        let actual = status("Merging", &format!("workload: [({workload})]"), assertion);
        assert_eq!(actual, expected, "{workload}: {assertion}");
    }
}

#[test]
fn notifications_are_no_evidence_about_responses() {
    use AssertionStatus::{Held, NotExercised, Violated};
    let slow = r#"workload: [(at: "1ms", node: 0, do: Slow)]"#;
    let lost = format!(r#"{slow}, faults: [Crash(node: 0, at: "2ms", for: "1ms")]"#);
    for (fields, assertion, expected) in [
        (slow, "always seven", Held),
        (&lost, "always seven", NotExercised),
        (&lost, "eventually termination within 1s", NotExercised),
        (slow, "always panics", Violated),
        (slow, "node 0 outputs Response(7)", Held),
        (slow, "no node outputs Notification(0)", Violated),
    ] {
        assert_eq!(status("Merging", fields, assertion), expected, "{fields}: {assertion}");
    }
}

#[test]
fn chang_roberts_elects_a_leader_unless_the_ring_breaks() {
    let workload = r#"workload: [(at: "1ms", node: All, do: Elect)]"#;
    let broken = format!(r#"{workload}, faults: [Crash(node: 1, at: "1ms")]"#);
    let elected = "eventually elected within 1s";
    assert_eq!(status("ChangRoberts", workload, "always one_leader"), AssertionStatus::Held);
    assert_eq!(status("ChangRoberts", workload, elected), AssertionStatus::Held);
    assert_eq!(status("ChangRoberts", &broken, elected), AssertionStatus::Violated);
}

#[test]
fn the_default_settings_declare_their_properties() {
    let entry = format::with_default_settings(&registry().entries()[1]);
    let names = Vec::from_iter(entry.properties.iter().map(|it| it.name));
    assert_eq!(names, ["termination", "quiescent", "one_leader", "elected"]);
}

#[derive(Clone, Copy, Debug)]
enum Step {
    Request(Request),
    Respond(Request),
    Notify,
    Restart,
}

fn histories() -> impl Strategy<Value = Vec<(NodeId, Step)>> {
    let request = || prop_oneof![Just(Request::Slow), Just(Request::Ignored)];
    let step = prop_oneof![
        3 => request().prop_map(Step::Request),
        5 => request().prop_map(Step::Respond),
        2 => Just(Step::Notify),
        1 => Just(Step::Restart),
    ];
    prop::collection::vec(((0..2_u32).prop_map(NodeId), step), 0..14)
}

/// Returns whether a history, after which the system is idle, violates a property.
fn is_violated(property: &PropertySpec<TestPort>, history: &[(NodeId, Step)]) -> bool {
    let mut checker = (property.checker)(&Overlay::complete(2));
    checker.set_limit(SimDuration::from_secs(1));
    let mut event = 0;
    let mut is_violated = false;
    let mut observe = |observation: Observation<'_, TestPort>| {
        event += 1;
        let moment = Moment { at: SimTime::from_nanos(event), event };
        is_violated |= checker.observe(moment, &observation).is_err();
    };
    for &(node, step) in history {
        match step {
            Step::Request(request) => observe(Requested(node, &request)),
            Step::Respond(request) => observe(Indicated(node, &Response(request, 0))),
            Step::Notify => observe(Indicated(node, &Notification(0))),
            Step::Restart => {
                observe(Observation::Crashed(node, CrashKind::Temporary));
                observe(Observation::Recovered(node));
            }
        }
    }
    let at = SimTime::from_nanos(100);
    let end = RunEnd { at, complete: true, idle_since: Some(at), inactive_since: None };
    is_violated || matches!(checker.finish(&end), CheckResult::Violated(_))
}

proptest! {
    #[test]
    fn termination_needs_one_response_for_each_request(history in histories()) {
        let mut outstanding = Vec::new();
        for &(node, step) in &history {
            match step {
                Step::Request(request) => outstanding.push((node, request)),
                Step::Respond(request) => {
                    if let Some(index) = outstanding.iter().position(|it| *it == (node, request)) {
                        outstanding.remove(index);
                    }
                }
                Step::Restart => outstanding.retain(|it| it.0 != node),
                Step::Notify => (),
            }
        }
        let termination = &TestPort::properties()[0];
        prop_assert_eq!(is_violated(termination, &history), !outstanding.is_empty());
    }

    /// A request or a response at any node obliges node 0 to notify. A restart waives only the
    /// obligations that the node's requests caused.
    #[test]
    fn an_obligation_lasts_while_one_of_its_causes_does(history in histories()) {
        let properties = Properties::<TestPort>::collect(|properties| {
            properties.liveness("notifies", "", (), |(), event, pending| match event {
                Requested(..) | Indicated(_, Response(..)) => pending.require(NodeId(0), "a notification"),
                Indicated(node, Notification(_)) => pending.meet(node, "a notification"),
                _ => (),
            });
        });
        let mut causes = Vec::new();
        for &(node, step) in &history {
            match step {
                Step::Request(_) => causes.push(Some(node)),
                Step::Respond(_) => causes.push(None),
                Step::Notify if node == NodeId(0) => causes.clear(),
                Step::Notify => (),
                Step::Restart => causes.retain(|it| *it != Some(node)),
            }
        }
        prop_assert_eq!(is_violated(&properties[0], &history), !causes.is_empty());
    }
}
