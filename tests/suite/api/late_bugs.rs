//! A search whose runs end once they have settled still finds the bugs that strike much later.

use std::collections::BTreeMap;

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use stormglass::prelude::*;
use stormglass::testing::{Check, CheckReport};

use super::promises::file;

const TICK: SimDuration = SimDuration::from_millis(100);

/// Each bug needs a fault, and then many ticks without any output or write.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Settings)]
enum Bug {
    /// The server applies an order again when it expires, if it was read from the disk.
    AppliesRecovered,
    /// The server applies an order again when it expires, if it has arrived twice.
    AppliesRepeated,
    /// A client that has retried an order sends it once more, after the server has forgotten it.
    ResendsLate,
}

#[derive(Clone, Debug, Settings)]
struct Options {
    /// The number of ticks after which the server drops an order from its cache.
    expiry: u32,
    /// Whether the server reports each expiry.
    reports: bool,
    /// The planted bug.
    bug: Option<Bug>,
}

#[payload]
#[derive(Settings)]
enum Request {
    /// Place an order.
    Order,
}

#[payload]
enum Output {
    Placed,
    Applied(MsgId),
    Expired(MsgId),
}

#[payload]
enum Message {
    Order(MsgId),
    Reminder(MsgId),
    Done(MsgId),
}

#[payload(Copy)]
struct Tick;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Entry {
    age: u32,
    is_recovered: bool,
    is_repeated: bool,
    is_done: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Shop {
    applied: Vec<MsgId>,
    orders: BTreeMap<MsgId, Entry>,
}

#[defaults]
impl Node for Shop {
    const INFO: ProtocolInfo = ProtocolInfo::new("Shop", "orders that expire from a cache");
    type Message = Message;
    type Links = FairLoss;
    type Port = Interface<Request, Output>;
    type Timer = Tick;
    type Disk = Appended<MsgId>;
    type Settings = Options;

    fn roles(_options: &Options) -> Vec<Role> {
        vec![Role::exactly(1, "server"), Role::at_least(1, "client")]
    }

    fn start(Appended(applied): Appended<MsgId>, cx: &Context<Self>) -> Self {
        cx.arm(Tick, TICK);
        let recovered = Entry { is_recovered: true, ..Entry::default() };
        Shop { orders: applied.iter().map(|id| (*id, recovered)).collect(), applied }
    }

    fn on_request(&mut self, Request::Order: Request, cx: &Context<Self>) {
        let id = cx.unique_id();
        self.orders.insert(id, Entry::default());
        cx.send(cx.node_of("server"), Message::Order(id));
        cx.respond(Request::Order, Output::Placed);
    }

    fn on_message(&mut self, from: NodeId, message: Message, cx: &Context<Self>) {
        match message {
            Message::Order(id) if self.applied.contains(&id) => {
                self.orders.entry(id).and_modify(|entry| entry.is_repeated = true);
                cx.send(from, Message::Done(id));
            }
            Message::Order(id) => {
                self.applied.push(id);
                self.orders.insert(id, Entry::default());
                cx.persist(id);
                cx.notify(Output::Applied(id));
                cx.send(from, Message::Done(id));
            }
            Message::Reminder(id) if self.orders.contains_key(&id) => (),
            Message::Reminder(id) => cx.notify(Output::Applied(id)),
            Message::Done(id) => _ = self.orders.entry(id).and_modify(|entry| entry.is_done = true),
        }
    }

    fn on_timer(&mut self, Tick: Tick, cx: &Context<Self>) {
        cx.arm(Tick, TICK);
        self.orders.values_mut().for_each(|entry| entry.age += 1);
        if cx.has_role("server") {
            self.expire(cx);
        } else {
            self.retry(cx);
        }
    }

    fn fault_assumptions(_options: &Options, _nodes: u32) -> FaultAssumptions {
        FaultTolerance::ALL_RESTART.into()
    }

    fn properties(_options: &Options, properties: &mut Properties<Self::Port>) {
        properties.safety(
            "once",
            "No order is applied twice.",
            Vec::new(),
            |seen, event, check| {
                if let Indicated(_, Notification(Output::Applied(id))) = event {
                    check.assert(!seen.contains(id), "an order was applied twice");
                    seen.push(*id);
                }
            },
        );
    }
}

impl Shop {
    fn expire(&mut self, cx: &Context<Self>) {
        let Options { expiry, reports, bug } = *cx.settings();
        for (id, entry) in self.orders.extract_if(.., |_, entry| entry.age >= expiry) {
            if reports {
                cx.notify(Output::Expired(id));
            }
            if bug == Some(Bug::AppliesRecovered) && entry.is_recovered
                || bug == Some(Bug::AppliesRepeated) && entry.is_repeated
            {
                cx.notify(Output::Applied(id));
            }
        }
    }

    fn retry(&mut self, cx: &Context<Self>) {
        let Options { expiry, bug, .. } = *cx.settings();
        for (id, entry) in &mut self.orders {
            if !entry.is_done && entry.age > 1 {
                entry.is_repeated = true;
                cx.send(cx.node_of("server"), Message::Order(*id));
            }
            if bug == Some(Bug::ResendsLate) && entry.is_repeated && entry.age == expiry + 30 {
                cx.send(cx.node_of("server"), Message::Reminder(*id));
            }
        }
    }
}

fn check(settings: &str, stop: &str, seed: u64, runs: u64) -> CheckReport {
    let (directory, path) = file(&format!(
        r#"nodes: 3, protocol: Shop({settings}), expect: ["always once"], {stop}
        workload: [(every: 200ms, count: 3, node: [1, 2], do: Order)]"#
    ));
    Check::new::<Shop>(&path).seed(seed).seeds(runs).output(directory.path()).run().unwrap()
}

#[test]
fn a_bug_after_a_long_quiet_time_is_found() {
    let rng = &mut ChaCha8Rng::seed_from_u64(1);
    for bug in [Bug::AppliesRecovered, Bug::AppliesRepeated, Bug::ResendsLate] {
        for reports in [false, true] {
            let expiry = rng.random_range(50..100);
            let settings = format!("expiry: {expiry}, reports: {reports}, bug: {bug:?}");
            let stop = if rng.random() { "stop: (at: 20s)," } else { "" };
            let report = check(&settings, stop, rng.random_range(0..1_000), 1_000);
            assert!(!report.failures.is_empty(), "{settings} {stop}\n{report}");
        }
    }
}

#[test]
fn runs_end_early_unless_the_scenario_needs_their_whole_time() {
    let settled_runs = |stop| {
        let report = check("expiry: 50, reports: false", stop, 0, 160);
        assert!(report.failures.is_empty(), "{report}");
        report.searches[0].report.settled_runs
    };
    assert!(settled_runs("") >= 15);
    assert!(settled_runs("stop: (at: 20s),") >= 15);
    assert_eq!(settled_runs("stop: (at: 20s, when: Never),"), 0);
}
