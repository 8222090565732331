//! Analyses use the types and contents of values, and never their display text.

use engine::sim::{ScriptedTimers, Setup, Sim};
use engine::trace::TraceEventKind;
use kernel::prelude::*;
use run::testing::parse;
use run::{RunOptions, run};

#[macros::payload]
#[derive(Copy)]
#[display("tick")]
struct Timer;

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct OneTimer<const IS_TICK: bool>;

impl<const IS_TICK: bool> Protocol for OneTimer<IS_TICK> {
    type Offers = Silent;
    type Needs = Net<u32>;
    type Timer = Timer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        if let Event::Boot(_) = event {
            fx.arm(Timer, SimDuration::from_millis(1));
        }
    }

    fn is_tick(_: Timer) -> bool {
        IS_TICK
    }
}

#[test]
fn only_a_declared_tick_escapes_the_timer_script() {
    let setup = || Setup { expiries: Some(ScriptedTimers::default()), ..Setup::new(1, 0) };
    assert_eq!(Sim::new(setup(), |_| OneTimer::<false>).run().counters.timers, 0);
    assert_eq!(Sim::new(setup(), |_| OneTimer::<true>).run().counters.timers, 1);
}

fn record(fields: &str) -> run::Run {
    let text = format!("Scenario(name: \"a\", nodes: 2, protocol: BestEffortMulticast, {fields})");
    run(
        &parse(builtin::builtin_registry(), &text),
        RunOptions { record_types: true, ..RunOptions::default() },
    )
}

#[test]
fn retransmissions_have_the_payload_of_the_original() {
    let run = record(
        r#"network: (loss: 1), stop: (at: "2s"), workload: [(every: "1ms", count: 2, node: 0, do: Multicast("x"))]"#,
    );
    let trace = run.trace.unwrap();
    let sent = trace.events.iter().filter_map(|event| match event.kind {
        TraceEventKind::Send { to: NodeId(1), text, .. } => Some(trace.value(text)),
        _ => None,
    });
    let sent: Vec<_> = sent.collect();
    assert!(sent.len() > 2 && sent[0] != sent[1]);
    assert!(sent.iter().all(|it| sent[..2].contains(it)));
}

#[test]
fn numbered_request_equals_that_repetition() {
    let repeated = record(r#"workload: [(every: "5ms", count: 2, node: 0, do: Multicast("x"))]"#);
    let listed = record(
        r#"workload: [(at: "0s", node: 0, do: Multicast("x")), (at: "5ms", number: 2, node: 0, do: Multicast("x"))]"#,
    );
    assert_eq!(repeated.fingerprint, listed.fingerprint);
}
