//! RPC tests: one mutant per property, a crash after each server effect, swarm testing on
//! unreliable networks, and bounded memory.

use std::fmt::Write as _;

use base::linearizability::SequentialSpec;
use builtin::builtin_registry;
use engine::sim::{Interarrival, Job, Loss, Repeat, Setup, Sim};
use format::{Overrides, Scenario, Sources, read};
use kernel::prelude::*;
use kernel::property::CheckResult;
use kernel::random::Delay;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rpc::property::{ASSERTABLE, checker};
use rpc::{
    Backoff, Call, CallEvent, CallOutcome, CallPolicy, Capacity, Client, Combined, Counter,
    CounterReply, CounterRequest, DedupRetention, EffectNumber, Executed, FencedRegister,
    FencedReply, FencedRequest, LateRetry, Rpc, Server, Storage,
};
use run::{Run, RunOptions, Verdict};

type ExampleServices = Combined<Counter, FencedRegister>;
type Process = Either<Client<ExampleServices, FairLoss>, Server<ExampleServices, FairLoss>>;

const SERVER: NodeId = NodeId(0);

fn dedup_retention() -> DedupRetention {
    DedupRetention {
        ttl: SimDuration::from_secs(60),
        max_per_client: 64,
        late_retry: LateRetry::Expired,
    }
}

/// Builds the process for a node. Node 0 is the server, and the others are clients.
fn process(node: NodeId, policy: &CallPolicy) -> Process {
    let capacity = Capacity { threads: None, cores: 1, queue_limit: 10_000, cpu: None, io: None };
    match node {
        SERVER => Either::Right(Server::new(capacity, Some(dedup_retention()), Storage::Durable)),
        _ => Either::Left(Client::new(policy, SERVER.0..SERVER.0 + 1)),
    }
}

/// A bug injected by a layer that wraps correct clients and servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Bug {
    None,
    /// The server executes every call twice.
    AppliesTwice,
    /// The first call of each client is never started.
    DropsFirstCall,
    /// Clients do not report the outcome of a call.
    OmitsOutcome,
    /// The server skips calls that add 2, and clients report an unknown outcome.
    SkipsAddTwo,
    /// Clients report successful calls as rejected.
    ReportsRejection,
    /// Clients report outcomes 50 ms late.
    DelaysOutcome,
    /// Both server and client report a counter value that is too low by one.
    CounterOffByOne,
    /// Both server and client report a stale write as executed.
    AcceptsStaleWrite,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Mutant {
    bug: Bug,
    request_count: u32,
    delayed_outcomes: Vec<Ind<Rpc<ExampleServices>>>,
}

#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize, serde::Deserialize,
)]
struct Delayed(u32);

impl std::fmt::Display for Delayed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "delayed {}", self.0)
    }
}

fn is_add_two(request: &<ExampleServices as SequentialSpec>::Request) -> bool {
    *request == Either::Left(CounterRequest::Add(2))
}

fn decrement_value(
    reply: <ExampleServices as SequentialSpec>::Reply,
) -> <ExampleServices as SequentialSpec>::Reply {
    match reply {
        Either::Left(CounterReply::Value(value)) => Either::Left(CounterReply::Value(value - 1)),
        other => other,
    }
}

fn accept_stale_write(
    reply: <ExampleServices as SequentialSpec>::Reply,
) -> <ExampleServices as SequentialSpec>::Reply {
    match reply {
        Either::Right(FencedReply::StaleToken(_)) => Either::Right(FencedReply::Written),
        other => other,
    }
}

impl Mutant {
    /// Forwards an indication to the layer above, after applying the bug.
    fn on_indication(
        &mut self,
        indication: Ind<Rpc<ExampleServices>>,
        fx: &mut impl Effects<Self>,
    ) {
        match (self.bug, indication) {
            (Bug::AppliesTwice, Either::Right(executed)) => {
                let number = executed.effect.map(u64::from);
                let effect = number.map(|number| EffectNumber::Local(2 * number));
                let first = number.map(|number| EffectNumber::Local(2 * number - 1));
                let first = Executed { effect: first, ..executed.clone() };
                fx.indicate(Either::Right(first));
                fx.indicate(Either::Right(Executed { effect, ..executed }));
            }
            (Bug::OmitsOutcome, Either::Left(CallEvent::Finished { .. })) => (),
            (Bug::SkipsAddTwo, Either::Right(executed)) if is_add_two(&executed.request) => (),
            (Bug::SkipsAddTwo, Either::Left(CallEvent::Finished { key, attempts, .. })) => {
                fx.indicate(Either::Left(CallEvent::Finished {
                    key,
                    outcome: CallOutcome::Unknown,
                    attempts,
                }));
            }
            (Bug::ReportsRejection, Either::Left(CallEvent::Finished { key, attempts, .. })) => {
                fx.indicate(Either::Left(CallEvent::Finished {
                    key,
                    outcome: CallOutcome::Rejected,
                    attempts,
                }));
            }
            (Bug::DelaysOutcome, indication @ Either::Left(CallEvent::Finished { .. })) => {
                let index = u32::try_from(self.delayed_outcomes.len())
                    .expect("the number of calls should fit in a u32");
                self.delayed_outcomes.push(indication);
                fx.arm(Either::Left(Delayed(index)), SimDuration::from_millis(50));
            }
            (
                Bug::CounterOffByOne,
                Either::Left(CallEvent::Finished {
                    key,
                    outcome: CallOutcome::Success(reply),
                    attempts,
                }),
            ) => {
                let outcome = CallOutcome::Success(decrement_value(reply));
                fx.indicate(Either::Left(CallEvent::Finished { key, outcome, attempts }));
            }
            (Bug::CounterOffByOne, Either::Right(executed)) => {
                let reply = decrement_value(executed.reply);
                fx.indicate(Either::Right(Executed { reply, ..executed }));
            }
            (Bug::AcceptsStaleWrite, Either::Right(executed)) => {
                let reply = accept_stale_write(executed.reply);
                fx.indicate(Either::Right(Executed { reply, ..executed }));
            }
            (
                Bug::AcceptsStaleWrite,
                Either::Left(CallEvent::Finished {
                    key,
                    outcome: CallOutcome::Success(reply),
                    attempts,
                }),
            ) => {
                let outcome = CallOutcome::Success(accept_stale_write(reply));
                fx.indicate(Either::Left(CallEvent::Finished { key, outcome, attempts }));
            }
            (_, indication) => fx.indicate(indication),
        }
    }
}

impl Protocol for Mutant {
    type Offers = Rpc<ExampleServices>;
    type Needs = Rpc<ExampleServices>;
    type Timer = Either<Delayed, Never>;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(request) => {
                self.request_count += 1;
                if self.bug != Bug::DropsFirstCall || self.request_count > 1 {
                    fx.request(request);
                }
            }
            Event::Indication(indication) => self.on_indication(indication, fx),
            Event::Timer(Either::Left(Delayed(index))) => {
                fx.indicate(self.delayed_outcomes[index as usize].clone());
            }
            Event::Timer(Either::Right(never)) => match never {},
        }
    }
}

/// Runs two clients with the bug and returns the violated properties.
fn violated_properties(bug: Bug) -> Vec<&'static str> {
    let policy = CallPolicy {
        deadline: Some(SimDuration::from_millis(30)),
        ..CallPolicy::retrying(SimDuration::from_millis(20), 3)
    };
    let mut sim = Sim::new(Setup::new(3, 1), |node| {
        let mutant = Mutant { bug, request_count: 0, delayed_outcomes: Vec::new() };
        mutant.over(process(node, &policy).offering())
    });
    let add = |amount| Either::Left(CounterRequest::Add(amount));
    let lease = FencedRequest::Guarded {
        value: "a".into(),
        term: SimDuration::from_millis(1),
        fenced: true,
    };
    // Node 1 writes after node 2 has taken over the lease.
    let write =
        |token| Either::Right(FencedRequest::Write { value: "b".into(), token, fenced: true });
    let token = rpc::FencingToken;
    for (ms, node, request) in [
        (0, 1, add(1)),
        (0, 2, add(2)),
        (100, 1, Either::Left(CounterRequest::Read)),
        (200, 1, Either::Right(lease.clone())),
        (300, 2, Either::Right(lease)),
        (400, 2, write(token(2))),
        (500, 1, write(token(1))),
    ] {
        sim.request(SimDuration::from_millis(ms), NodeId(node), Either::Left(Call(request)));
    }
    for info in ASSERTABLE {
        let property = checker::<ExampleServices>(info.name, 3)
            .expect("every RPC property should have a checker");
        sim.watch(property, SimDuration::from_secs(1));
    }
    let verdicts = sim.run().verdicts;
    let violations = ASSERTABLE
        .iter()
        .zip(verdicts)
        .filter(|(_, verdict)| matches!(verdict.result, CheckResult::Violated(_)));
    violations.map(|(info, _)| info.name).collect()
}

#[test]
fn every_property_has_a_mutant() {
    for (bug, violations) in [
        (Bug::None, &[][..]),
        // Exactly-once implies at-most-once.
        (Bug::AppliesTwice, &["at_most_once_effect", "exactly_once_effect"]),
        (Bug::DropsFirstCall, &["every_call_answered"]),
        // A call that never completes also misses its deadline.
        (Bug::OmitsOutcome, &["every_call_answered", "deadline_respected"]),
        (Bug::SkipsAddTwo, &["exactly_once_effect", "no_lost_call"]),
        (Bug::ReportsRejection, &["honest_outcome"]),
        (Bug::DelaysOutcome, &["deadline_respected"]),
        (Bug::CounterOffByOne, &["linearizability"]),
        (Bug::AcceptsStaleWrite, &["single_writer"]),
    ] {
        assert_eq!(violated_properties(bug), violations, "{bug:?}");
    }
}

/// Returns a scenario in which three clients make 12 calls each on a highly unreliable network.
fn unreliable_network_scenario(seed: u64, protocol: &str, faults: &str) -> String {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let loss = rng.random_range(0..=40);
    let duplicate = rng.random_range(0..=40);
    let latency = match rng.random_range(0..3) {
        0 => "Fixed(\"10ms\")",
        1 => "Uniform(min: \"1ms\", max: \"60ms\")",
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
    let parsed = read(&sources, file, &Overrides::default(), builtin_registry().entries());
    let diagnostics = &parsed.diagnostics;
    parsed.scenario.unwrap_or_else(|| panic!("{diagnostics:?}\n{text}"))
}

fn run(text: &str) -> Run {
    run::evaluate(&scenario(text), RunOptions::default())
}

/// Generates a random partition and random server crashes. Some crashes are triggered after a
/// number of effects.
fn random_faults(seed: u64) -> String {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    // The network settings are drawn from stream 0. Use another stream so that the faults are
    // independent of the loss rate.
    rng.set_stream(1);
    let mut text = String::new();
    if rng.random() {
        let start_ms = rng.random_range(0..400);
        let duration_ms = rng.random_range(1..=1_000);
        write!(
            text,
            "Partition(groups: [[0, 1], [2, 3]], at: \"{start_ms}ms\", until: \"{}ms\"), ",
            start_ms + duration_ms
        )
        .expect("writing to a String cannot fail");
    }
    for crash in 0..rng.random_range(0..4) {
        let duration_ms = rng.random_range(1..=400);
        let trigger = if rng.random() {
            format!("at: \"{}ms\"", 600 * crash + rng.random_range(0..600))
        } else {
            format!("when: AfterEffects({})", rng.random_range(1..=120))
        };
        write!(text, "Crash(node: 0, {trigger}, for: \"{duration_ms}ms\"), ")
            .expect("writing to a String cannot fail");
    }
    text
}

fn effects_are_exactly_once_on_unreliable_networks(seeds: u32) {
    let mut crashed = 0;
    for seed in 0..u64::from(seeds) {
        let text = unreliable_network_scenario(seed, "", &random_faults(seed));
        let run = run(&text);
        let violations: Vec<_> =
            run.assertions.iter().filter(|result| !result.is_as_expected()).collect();
        assert_eq!(run.verdict, Verdict::Pass, "{violations:?}\n{text}");
        crashed += u32::from(!run.crashed.is_empty() || run.metrics.counters.recoveries > 0);
    }
    assert!(crashed > seeds / 2, "the server crashed in only {crashed} runs");
}

in_both_tiers!(effects_are_exactly_once_on_unreliable_networks, 40, 1_000);

/// The write, the indication and the reply are three separate effects, and the server may crash
/// between any two of them.
#[test]
fn effects_are_exactly_once_wherever_the_server_crashes() {
    for effect in 1..=150 {
        let crash = format!("Crash(node: 0, when: AfterEffects({effect}), for: \"100ms\")");
        let text = unreliable_network_scenario(7, "", &crash);
        let run = run(&text);
        assert_eq!(run.verdict, Verdict::Pass, "after {effect} effects\n{text}");
        let recovered = run.metrics.counters.recoveries;
        assert_eq!(recovered, 1, "after {effect} effects");
    }
}

/// Runs a variant of a library scenario with the given seed.
fn run_library_scenario(path: &str, variant: &str, seed: u64) -> Run {
    let text = std::fs::read_to_string(format!("../../scenarios/library/rpc/{path}.ron"))
        .expect("the scenario file should be readable");
    let mut sources = Sources::new();
    let file = sources.add(path, text);
    let overrides = Overrides {
        variant: Some(sources.add("--variant", variant)),
        sets: vec![sources.add("--seed", format!("seed={seed}"))],
        ..Overrides::default()
    };
    let parsed = read(&sources, file, &overrides, builtin_registry().entries());
    let diagnostics = &parsed.diagnostics;
    let scenario = parsed.scenario.unwrap_or_else(|| panic!("{diagnostics:?}"));
    run::evaluate(&scenario, RunOptions::default())
}

/// Exactly-once execution needs idempotency keys, a persistent deduplication table and a long
/// enough retention time. If any of these is missing, some seed applies a call twice. This is
/// checked both in the library scenarios and on unreliable networks.
#[test]
fn exactly_once_requires_keys_persistence_and_retention() {
    let applies_twice = |run: &Run| {
        let mut results = run.assertions.iter();
        results.any(|it| it.subject == "at_most_once_effect" && it.is_violation())
    };
    for (path, variant) in
        [("counter", "no-keys"), ("counter", "volatile-table"), ("late-retry", "forgets")]
    {
        let first =
            (0..200).find(|seed| applies_twice(&run_library_scenario(path, variant, *seed)));
        assert!(first.is_some(), "{path}/{variant} applied no call twice in 200 seeds");
    }
    for setting in [
        ", idempotency: Off",
        ", storage: VolatileTable",
        ", idempotency: Keys(ttl: \"1ms\", on_expiry: Forget)",
    ] {
        let is_violating_seed = |seed: &u64| {
            applies_twice(&run(&unreliable_network_scenario(*seed, setting, &random_faults(*seed))))
        };
        let first = (0..200).find(is_violating_seed);
        assert!(first.is_some(), "no call was applied twice in 200 seeds with `{setting}`");
    }
}

#[test]
fn memory_is_bounded_in_many_calls() {
    check_bounded_memory(20_000);
}

#[test]
#[ignore = "slow: a million calls"]
fn memory_is_bounded_in_a_million_calls() {
    check_bounded_memory(1_000_000);
}

/// Checks that client and server state does not grow with the number of calls, even if some replies
/// are lost.
fn check_bounded_memory(calls: u64) {
    let mut setup = Setup::new(5, 1);
    setup.network.default_channel.latency = Delay::Fixed(SimDuration::from_micros(100))
        .sampler()
        .expect("the delay distribution should be valid");
    setup.network.default_channel.loss =
        Loss::Bernoulli(Probability::ratio(1, 100).expect("the loss probability should be valid"));
    setup.limits.max_events = u64::MAX;
    setup.limits.max_time = SimDuration::MAX;
    setup.limits.max_memory = 1 << 20;
    // While a call backs off, the server retains the replies to that client's later calls. A long
    // backoff would therefore fill the deduplication table.
    let millisecond = SimDuration::from_millis(1);
    let policy = CallPolicy {
        backoff: Backoff::exponential(millisecond, millisecond),
        ..CallPolicy::retrying(millisecond, 1_000)
    };
    let mut sim = Sim::new(setup, |node| process(node, &policy).offering::<Rpc<ExampleServices>>());
    sim.add_job(Job {
        at: SimDuration::ZERO,
        repeat: Some(Repeat {
            interarrival: Interarrival::Period(SimDuration::from_micros(500)),
            ramp: None,
            until: SimDuration::MAX,
            count: calls / 4,
        }),
        nodes: (1..5).map(NodeId).collect(),
        request: Either::Left(Call(Either::Left(CounterRequest::Add(1)))),
        nth_request: |request, _| request.clone(),
    });
    let exactly_once = checker::<ExampleServices>("exactly_once_effect", 5)
        .expect("exactly_once_effect should have a checker");
    sim.watch(exactly_once, SimDuration::from_secs(60));
    let outcome = sim.run();
    assert!(matches!(outcome.verdicts[0].result, CheckResult::Held(_)), "{:?}", outcome.verdicts);
    assert_eq!(outcome.counters.requests, calls);
    for node in (0..5).map(NodeId) {
        match &sim.node(node).0 {
            Either::Left(client) => assert_eq!(client.in_flight(), 0),
            Either::Right(server) => {
                let in_flight = server.in_flight();
                let retained_replies = server.completion_record_count();
                assert_eq!(in_flight, 0);
                // For each client, the server retains the last reply and any replies that the
                // client has not yet acknowledged.
                assert!(retained_replies <= 4 * 4, "the server retains {retained_replies} replies");
            }
        }
    }
    // In-flight messages and armed timers never exceeded a few hundred entries.
    assert!(outcome.counters.peak_pending < 1_000, "{}", outcome.counters.peak_pending);
}

/// Only the completion of a client's oldest call frees its records, so a table that later calls
/// have filled must not reject that call.
#[test]
fn every_call_of_a_burst_completes_with_any_table_size() {
    for seed in 0..24 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let protocol = if seed % 2 == 0 { "RetryRpc" } else { "ReplicatedService" };
        let table = rng.random_range(1..=8);
        let calls = table * rng.random_range(2..=5);
        let loss = rng.random_range(0..=5);
        let text = format!(
            r#"Scenario(name: "burst", seed: {seed}, nodes: 4,
                network: (latency: Uniform(min: "1ms", max: "5ms"), loss: 0.0{loss}),
                protocol: {protocol}(retries: 1000, idempotency: Keys(ttl: "24h", table: {table})),
                workload: [(at: "1s", every: "1us", count: {calls}, node: 3, do: Call(Add))],
                expect: ["always at_most_once_effect", "eventually exactly_once_effect within 30s"])"#
        );
        assert_eq!(run(&text).verdict, Verdict::Pass, "{text}");
    }
}
