//! Tests of the data embedded in the trace viewer, and of space-time diagrams. The viewer's own
//! tests read the same data snapshot.

use engine::trace::{DropReason, FaultNumber, StringId, Trace, TraceEvent, TraceEventKind};
use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};
use serde_json::json;
use viz::Theme;
use viz::space_time::SpaceTimeDiagram;
use viz::view::{AssertionStatusChange, ViewerRun, render_html};

/// Returns a trace that covers every event layout. It includes a number wider than 32 bits and a
/// string that attempts HTML injection.
fn trace() -> Trace {
    let text = StringId(0);
    let other = StringId(1);
    let to = NodeId(1);
    let from = NodeId(0);
    let peer = NodeId(1);
    let lost = DropReason::Lost(FaultNumber::UNCOUNTED);
    let events = [
        (0, 0, TraceEventKind::Request(text)),
        (0, 1, TraceEventKind::Send { msg: 1, to, text }),
        (0, 1, TraceEventKind::Send { msg: 2, to, text }),
        (0, 3, TraceEventKind::Drop { msg: 2, peer, text, reason: lost }),
        (0, 1, TraceEventKind::Arm(other, SimDuration::from_secs(10))),
        (1, 2, TraceEventKind::Recv { msg: 1, from, sent: SimTime::ZERO, text }),
        (u32::MAX, 0, TraceEventKind::Fault(FaultNumber(0))),
        (1, 0, TraceEventKind::Crash(FaultNumber(1))),
        (0, 5, TraceEventKind::Timer(other)),
    ];
    let record = |(id, (node, cause, kind)): (u64, (u32, u64, TraceEventKind))| TraceEvent {
        id,
        cause,
        at: SimTime::from_nanos(id * 1_000_000_000),
        node: NodeId(node),
        kind,
    };
    Trace {
        requests: Default::default(),
        values: Vec::new(),
        parts: Default::default(),
        whole_values: Default::default(),
        link_events: Vec::new(),
        choices: Default::default(),
        incomplete_writes: Vec::new(),
        delays: Default::default(),
        events: (1..).zip(events).map(record).collect(),
        strings: vec!["</script><img src=x onerror=alert(1)>".into(), "call".into()],
        faults: vec![
            engine::trace::FaultName::new("faults[0]", "partition"),
            engine::trace::FaultName::new("faults[1]", "crash"),
        ],
        roles: vec!["client".into(), "server".into()],
        unrecorded_events: 0,
    }
}

#[test]
fn embedded_run_contains_no_markup() {
    let result = json!({
        "scenario": "all-kinds",
        "seed": u64::MAX,
        "nodes": 2,
        "params": {},
        "properties": [],
        "faults": [],
    });
    let trace = trace();
    let run = ViewerRun {
        summaries: &[],
        spans: &[],
        edges: None,
        window: None,
        opens_at: None,
        result,
        names: Vec::new(),
        link_traffic: &[],
        frame_contents: const { &std::collections::BTreeMap::new() },
        trace: &trace,
        status_changes: vec![AssertionStatusChange {
            event: 2,
            assertion: "always no_creation".into(),
            status: "held",
        }],
        states: &[engine::trace::StateDiff::new(0, NodeId(1), "", "Eager { next: 0 }")],
        states_end: None,
        partitions: Vec::new(),
        metrics: Vec::new(),
        diverges_at: None,
    };
    let html = render_html(&[run]);
    let start = "<script class=\"run\" type=\"application/octet-stream\">";
    let (before, after) = html.split_once(start).expect("the HTML contains a run");
    let (packed, _) = after.split_once("</script>").expect("the script element is closed");
    assert!(before.contains("default-src 'none'"));
    assert!(!html.contains("onerror"));
    insta::assert_snapshot!(packed);
}

/// Inspect the rendered diagram before accepting a changed snapshot.
#[test]
fn space_time_diagram_matches_snapshot() {
    let trace = trace();
    let diagram = SpaceTimeDiagram {
        title: "all kinds".into(),
        trace: &trace,
        events: trace.events.iter().collect(),
        nodes: Vec::new(),
    };
    assert!(diagram.png(Theme::Dark, 1).starts_with(b"\x89PNG"));
    let svg = diagram.svg(Theme::Light);
    assert!(!svg.contains("<img"));
    insta::assert_snapshot!(svg);
}
