//! RPC: one mutant per property, a crash after each server effect, swarm testing on unreliable networks, and bounded
//! memory.

use std::fmt::Write as _;

use protocols::rpc::property::{ASKABLE, checker};
use protocols::rpc::{
    Backoff, Call, CallEvent, CallOutcome, CallPolicy, Capacity, Client, Combined, Counter,
    CounterReply, CounterRequest, DedupRetention, EffectNumber, Executed, FencedRegister,
    FencedReply, FencedRequest, LateRetry, Rpc, Server, Service, Storage,
};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use scenarios::format::{Overrides, Scenario, Sources, read};
use scenarios::run::{Run, RunOptions, Verdict};
use shipped::shipped;
use sim_core::kernel::prelude::*;
use sim_core::kernel::property::CheckResult;
use sim_core::kernel::random::Delay;
use sim_core::sim::{Interarrival, Job, Loss, Repeat, Setup, Sim};

type Services = Combined<Counter, FencedRegister>;
type Process = Either<Client<Services, FairLoss>, Server<Services, FairLoss>>;

const SERVER: NodeId = NodeId(0);

fn keys() -> DedupRetention {
    DedupRetention {
        ttl: SimDuration::from_secs(60),
        max_per_client: 64,
        late_retry: LateRetry::Expired,
    }
}

/// Process 0 is the server, and the others are clients.
fn process(node: NodeId, policy: &CallPolicy) -> Process {
    let capacity = Capacity {
        threads: None,
        cores: 1,
        queue_limit: 10_000,
        cpu: None,
        io: None,
    };
    match node {
        SERVER => Either::Right(Server::new(capacity, Some(keys()), Storage::Durable)),
        _ => Either::Left(Client::new(policy.clone(), vec![SERVER])),
    }
}

/// A bug injected by a layer above correct clients and servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// The server executes every call twice.
    AppliesTwice,
    /// The first call of each client is never started.
    DoesNotBegin,
    /// Clients do not report the outcome of a call.
    SaysNothing,
    /// The server skips calls that add 2, and clients report an unknown outcome.
    LosesTwos,
    /// Clients report successful calls as rejected.
    Denies,
    /// Clients report outcomes 50 ms late.
    IsLate,
    /// Both server and client report a counter value that is too low by one.
    IsBehind,
    /// Both server and client report a stale write as executed.
    IsOvertaken,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Mutant {
    bug: Bug,
    asked: u32,
    late: Vec<Ind<Rpc<Services>>>,
}

#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize,
)]
struct Delayed(u32);

impl std::fmt::Display for Delayed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "later {}", self.0)
    }
}

fn is_two(request: &<Services as Service>::Request) -> bool {
    *request == Either::Left(CounterRequest::Add(2))
}

fn behind(reply: <Services as Service>::Reply) -> <Services as Service>::Reply {
    match reply {
        Either::Left(CounterReply::Is(value)) => Either::Left(CounterReply::Is(value - 1)),
        other => other,
    }
}

fn written(reply: <Services as Service>::Reply) -> <Services as Service>::Reply {
    match reply {
        Either::Right(FencedReply::Overtaken(_)) => Either::Right(FencedReply::Written),
        other => other,
    }
}

impl Mutant {
    /// Returns the indications that the layer emits in place of this one.
    fn said(&mut self, said: Ind<Rpc<Services>>, fx: &mut impl Effects<Self>) {
        match (self.bug, said) {
            (Bug::AppliesTwice, Either::Right(executed)) => {
                let number = executed.effect.map(u64::from);
                let effect = number.map(|number| EffectNumber::Own(2 * number));
                let first = number.map(|number| EffectNumber::Own(2 * number - 1));
                let first = Executed {
                    effect: first,
                    ..executed.clone()
                };
                fx.indicate(Either::Right(first));
                fx.indicate(Either::Right(Executed { effect, ..executed }));
            }
            (Bug::SaysNothing, Either::Left(CallEvent::Ended { .. })) => (),
            (Bug::LosesTwos, Either::Right(executed)) if is_two(&executed.request) => (),
            (Bug::LosesTwos, Either::Left(CallEvent::Ended { key, attempts, .. })) => {
                let outcome = CallOutcome::Unknown;
                fx.indicate(Either::Left(CallEvent::Ended {
                    key,
                    outcome,
                    attempts,
                }));
            }
            (Bug::Denies, Either::Left(CallEvent::Ended { key, attempts, .. })) => {
                let outcome = CallOutcome::Refused;
                fx.indicate(Either::Left(CallEvent::Ended {
                    key,
                    outcome,
                    attempts,
                }));
            }
            (Bug::IsLate, said @ Either::Left(CallEvent::Ended { .. })) => {
                let place = u32::try_from(self.late.len()).expect("few calls");
                self.late.push(said);
                fx.arm(Either::Left(Delayed(place)), SimDuration::from_millis(50));
            }
            (
                Bug::IsBehind,
                Either::Left(CallEvent::Ended {
                    key,
                    outcome: CallOutcome::Success(reply),
                    attempts,
                }),
            ) => {
                let outcome = CallOutcome::Success(behind(reply));
                fx.indicate(Either::Left(CallEvent::Ended {
                    key,
                    outcome,
                    attempts,
                }));
            }
            (Bug::IsBehind, Either::Right(executed)) => {
                let reply = behind(executed.reply);
                fx.indicate(Either::Right(Executed { reply, ..executed }));
            }
            (Bug::IsOvertaken, Either::Right(executed)) => {
                let reply = written(executed.reply);
                fx.indicate(Either::Right(Executed { reply, ..executed }));
            }
            (
                Bug::IsOvertaken,
                Either::Left(CallEvent::Ended {
                    key,
                    outcome: CallOutcome::Success(reply),
                    attempts,
                }),
            ) => {
                let outcome = CallOutcome::Success(written(reply));
                fx.indicate(Either::Left(CallEvent::Ended {
                    key,
                    outcome,
                    attempts,
                }));
            }
            (_, said) => fx.indicate(said),
        }
    }
}

impl Protocol for Mutant {
    type Offers = Rpc<Services>;
    type Needs = Rpc<Services>;
    type Timer = Either<Delayed, Never>;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(request) => {
                self.asked += 1;
                if self.bug != Bug::DoesNotBegin || self.asked > 1 {
                    fx.request(request);
                }
            }
            Event::Indication(said) => self.said(said, fx),
            Event::Timer(Either::Left(Delayed(place))) => {
                fx.indicate(self.late[place as usize].clone());
            }
            Event::Timer(Either::Right(never)) => match never {},
        }
    }
}

/// Returns the violated properties of a run with two clients.
fn violated(bug: Bug) -> Vec<&'static str> {
    let policy = CallPolicy {
        deadline: Some(SimDuration::from_millis(30)),
        ..CallPolicy::retrying(SimDuration::from_millis(20), 3)
    };
    let mut sim = Sim::new(Setup::new(3, 1), |node| {
        let mutant = Mutant {
            bug,
            asked: 0,
            late: Vec::new(),
        };
        mutant.over(process(node, &policy))
    });
    let add = |by| Either::Left(CounterRequest::Add(by));
    let lease = FencedRequest::Guarded {
        value: "a".into(),
        term: SimDuration::from_millis(1),
        fenced: true,
    };
    // The second process writes after the third has taken over its lease.
    let write = |token| {
        Either::Right(FencedRequest::Write {
            value: "b".into(),
            token,
            fenced: true,
        })
    };
    let token = protocols::rpc::FencingToken;
    for (ms, node, request) in [
        (0, 1, add(1)),
        (0, 2, add(2)),
        (100, 1, Either::Left(CounterRequest::Read)),
        (200, 1, Either::Right(lease.clone())),
        (300, 2, Either::Right(lease)),
        (400, 2, write(token(2))),
        (500, 1, write(token(1))),
    ] {
        sim.request(
            SimDuration::from_millis(ms),
            NodeId(node),
            Either::Left(Call(request)),
        );
    }
    for about in ASKABLE {
        let property = checker::<Services>(about.name, 3).expect("it is a property of the port");
        sim.watch(property, SimDuration::from_secs(1));
    }
    let verdicts = sim.run().verdicts;
    let violated = ASKABLE
        .iter()
        .zip(verdicts)
        .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)));
    violated.map(|(about, _)| about.name).collect()
}

#[test]
fn every_property_has_a_mutant() {
    for (bug, broken) in [
        (Bug::None, &[][..]),
        // Exactly-once implies at-most-once.
        (
            Bug::AppliesTwice,
            &["at_most_once_effect", "exactly_once_effect"],
        ),
        (Bug::DoesNotBegin, &["every_call_answered"]),
        // A call that never completes also misses its deadline.
        (
            Bug::SaysNothing,
            &["every_call_answered", "deadline_respected"],
        ),
        (Bug::LosesTwos, &["exactly_once_effect", "no_lost_call"]),
        (Bug::Denies, &["honest_outcome"]),
        (Bug::IsLate, &["deadline_respected"]),
        (Bug::IsBehind, &["linearizability"]),
        (Bug::IsOvertaken, &["single_writer"]),
    ] {
        assert_eq!(violated(bug), broken, "{bug:?}");
    }
}

/// Returns a scenario in which three clients make 12 calls each on a highly unreliable network.
fn bad_network(seed: u64, protocol: &str, faults: &str) -> String {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let (loss, duplicate) = (random.random_range(0..=40), random.random_range(0..=40));
    let latency = match random.random_range(0..3) {
        0 => "Fixed(\"10ms\")",
        1 => "Uniform(\"1ms\", \"60ms\")",
        _ => "Exponential(mean: \"15ms\", max: \"500ms\")",
    };
    format!(
        "Scenario(name: \"bad-network\", seed: {seed}, nodes: 4,
    network: (latency: {latency}, loss: 0.{loss:02}, duplicate: 0.{duplicate:02}),
    protocol: RetryRpc(timeout: \"60ms\", retries: 1000, backoff: Exponential(max: \"300ms\"){protocol}),
    workload: [
        (every: \"37ms\", count: 6, node: 1..=3, do: Call(Add(1))),
        (every: \"53ms\", count: 4, node: 1..=2, do: Call(Update(\"row\", \"mine\"))),
        (every: \"71ms\", count: 4, node: 3, do: Call(Read)),
        (every: \"91ms\", count: 2, node: 3, do: Call(Deposit(\"ann\", 5))),
    ],
    faults: [{faults}],
    expect: [
        \"always at_most_once_effect\", \"eventually exactly_once_effect within 60s\",
        \"eventually every_call_answered within 60s\", \"always honest_outcome\", \"always linearizability\",
    ],
    stop: (at: \"300s\", when: Quiescent),
)"
    )
}

fn scenario(text: &str) -> Scenario {
    let mut sources = Sources::new();
    let file = sources.add("rpc.ron", text);
    let reading = read(&sources, file, &Overrides::default(), shipped().entries());
    let problems = &reading.diagnostics;
    reading
        .scenario
        .unwrap_or_else(|| panic!("{problems:?}\n{text}"))
}

fn run(text: &str) -> Run {
    scenarios::run::run(&scenario(text), RunOptions::default())
}

/// Returns partitions and server crashes, some of them triggered after a number of effects.
fn faults(seed: u64) -> String {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    // The network uses the first random stream, so its loss rate is independent of the faults.
    random.set_stream(1);
    let mut text = String::new();
    if random.random() {
        let (at, long) = (random.random_range(0..400), random.random_range(1..=1_000));
        write!(
            text,
            "Partition(groups: [[0, 1], [2, 3]], at: \"{at}ms\", heal: \"{}ms\"), ",
            at + long
        )
        .expect("a string takes all");
    }
    for crash in 0..random.random_range(0..4) {
        let long = random.random_range(1..=400);
        let when = match random.random() {
            true => format!("at: \"{}ms\"", 600 * crash + random.random_range(0..600)),
            false => format!("when: AfterEffects({})", random.random_range(1..=120)),
        };
        write!(text, "Crash(node: 0, {when}, for: \"{long}ms\"), ").expect("a string takes all");
    }
    text
}

#[test]
fn effects_are_exactly_once_on_a_thousand_bad_networks() {
    let mut crashed = 0;
    for seed in 0..1_000 {
        let text = bad_network(seed, "", &faults(seed));
        let run = run(&text);
        let broken: Vec<_> = run
            .assertions
            .iter()
            .filter(|finding| !finding.is_as_expected())
            .collect();
        assert_eq!(run.verdict, Verdict::Pass, "{broken:?}\n{text}");
        crashed += u32::from(!run.crashed.is_empty() || run.metrics.counters.recoveries > 0);
    }
    assert!(crashed > 500, "the server crashed in {crashed} runs");
}

/// The write, the indication and the reply are three effects, and a crash may occur between any two.
#[test]
fn effects_are_exactly_once_wherever_the_server_crashes() {
    for effect in 1..=150 {
        let crash = format!("Crash(node: 0, when: AfterEffects({effect}), for: \"100ms\")");
        let text = bad_network(7, "", &crash);
        let run = run(&text);
        assert_eq!(run.verdict, Verdict::Pass, "after {effect} effects\n{text}");
        let recovered = run.metrics.counters.recoveries;
        assert_eq!(recovered, 1, "after {effect} effects");
    }
}

/// Returns a variant of a library scenario with the given seed.
fn shipped_run(path: &str, variant: &str, seed: u64) -> Run {
    let text =
        std::fs::read_to_string(format!("../scenarios/rpc/{path}.ron")).expect("it is there");
    let mut sources = Sources::new();
    let file = sources.add(path, text);
    let overrides = Overrides {
        variant: Some(sources.add("--variant", variant)),
        sets: vec![sources.add("--seed", format!("seed={seed}"))],
        ..Overrides::default()
    };
    let reading = read(&sources, file, &overrides, shipped().entries());
    let problems = &reading.diagnostics;
    let scenario = reading.scenario.unwrap_or_else(|| panic!("{problems:?}"));
    scenarios::run::run(&scenario, RunOptions::default())
}

/// Without idempotency keys, persistence or sufficient retention, some seed applies a call twice, both in the library
/// scenarios and on unreliable networks.
#[test]
fn exactly_once_requires_keys_persistence_and_retention() {
    let twice = |run: &Run| {
        let mut findings = run.assertions.iter();
        findings.any(|it| it.subject == "at_most_once_effect" && it.is_violation())
    };
    for (path, variant) in [
        ("counter", "no-keys"),
        ("counter", "volatile-table"),
        ("late-retry", "forgets"),
    ] {
        let first = (0..200).find(|seed| twice(&shipped_run(path, variant, *seed)));
        assert!(
            first.is_some(),
            "{path}/{variant} broke nothing in 200 seeds"
        );
    }
    for without in [
        ", idempotency: Off",
        ", storage: VolatileTable",
        ", idempotency: Keys(ttl: \"1ms\", then: Forget)",
    ] {
        let breaks = |seed: &u64| twice(&run(&bad_network(*seed, without, &faults(*seed))));
        let first = (0..200).find(breaks);
        assert!(first.is_some(), "{without} broke nothing in 200 seeds");
    }
}

#[test]
fn memory_is_bounded_in_many_calls() {
    memory_is_bounded(200_000);
}

#[test]
#[ignore = "release suite: a million calls"]
fn memory_is_bounded_in_a_million_calls() {
    memory_is_bounded(1_000_000);
}

/// Client and server state does not grow with the number of calls, even if some replies are lost.
fn memory_is_bounded(calls: u64) {
    let mut setup = Setup::new(5, 1);
    setup.network.default_channel.latency = Delay::Fixed(SimDuration::from_micros(100))
        .sampler()
        .expect("a law");
    setup.network.default_channel.loss =
        Loss::Bernoulli(Probability::ratio(1, 100).expect("a probability"));
    setup.limits.max_events = u64::MAX;
    setup.limits.max_time = SimDuration::MAX;
    setup.limits.max_memory = 1 << 20;
    // While a call backs off, replies to later calls are retained, so a long backoff would fill the table.
    let millisecond = SimDuration::from_millis(1);
    let policy = CallPolicy {
        backoff: Backoff::exponential(millisecond, millisecond),
        ..CallPolicy::retrying(millisecond, 1_000)
    };
    let mut sim: Sim<'_, Process> = Sim::new(setup, |node| process(node, &policy));
    sim.add_job(Job {
        at: SimDuration::ZERO,
        repeat: Some(Repeat {
            every: Interarrival::Period(SimDuration::from_micros(500)),
            ramp: None,
            until: SimDuration::MAX,
            count: calls / 4,
        }),
        nodes: (1..5).map(NodeId).collect(),
        request: Either::Left(Call(Either::Left(CounterRequest::Add(1)))),
        nth_request: |request, _| request.clone(),
    });
    let exactly_once = checker::<Services>("exactly_once_effect", 5).expect("a property");
    sim.watch(exactly_once, SimDuration::from_secs(60));
    let outcome = sim.run();
    assert!(
        matches!(outcome.verdicts[0].result, CheckResult::Held(_)),
        "{:?}",
        outcome.verdicts
    );
    assert_eq!(outcome.counters.requests, calls);
    for node in (0..5).map(NodeId) {
        match sim.node(node) {
            Either::Left(client) => assert_eq!(client.in_flight(), 0),
            Either::Right(server) => {
                let (under_way, remembered) = (server.in_flight(), server.completion_records());
                assert_eq!(under_way, 0);
                // Per client, the last reply and those that its next call has not yet acknowledged.
                assert!(remembered <= 4 * 4, "{remembered} replies are remembered");
            }
        }
    }
    // In-flight messages and armed timers never exceeded a few hundred entries.
    assert!(
        outcome.counters.pending_max < 1_000,
        "{}",
        outcome.counters.pending_max
    );
}
