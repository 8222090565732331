//! Unit tests for RPC clients and servers.

use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::test_harness::TestHarness;

use super::*;

type TestClient = Client<Counter, FairLoss>;
type TestServer = Server<Counter, FairLoss>;
type TestMessage = Message<CounterRequest, CounterReply>;

const TIMEOUT: SimDuration = SimDuration::from_millis(50);
const HEDGE_DELAY: SimDuration = SimDuration::from_millis(5);
const ADD: CounterRequest = CounterRequest::Add(1);

fn policy(retries: u32) -> CallPolicy {
    CallPolicy {
        backoff: Backoff {
            jitter: Jitter::None,
            ..Backoff::exponential(SimDuration::from_millis(10), SimDuration::from_millis(30))
        },
        ..CallPolicy::retrying(TIMEOUT, retries)
    }
}

/// Returns a client at node 2 of 3 that calls nodes 0 and 1.
fn client(policy: CallPolicy) -> TestHarness<TestClient> {
    let mut harness = TestHarness::new(Client::new(&policy, 0..2));
    harness.as_node(NodeId(2), 3).boot();
    harness
}

fn key(seq: u32) -> IdempotencyKey {
    IdempotencyKey { client: NodeId(2), incarnation: 0, seq, subcall: 0 }
}

fn call_id(number: u32) -> CallId {
    CallId { incarnation: 0, number }
}

fn request(number: u32, attempt: u32) -> TestMessage {
    Message::Request {
        call_id: call_id(number),
        attempt,
        key: key(number),
        first_incomplete: number,
        deadline: Deadline::None,
        request: ADD,
    }
}

fn reply(number: u32, attempt: u32, result: CallResult<CounterReply>) -> TestMessage {
    Message::Reply { call_id: call_id(number), attempt, key: key(number), result }
}

fn success(value: i64) -> CallResult<CounterReply> {
    CallResult::Success(CounterReply::Value(value))
}

fn send<P>(to: u32, msg: TestMessage) -> Effect<P>
where
    P: Protocol<Needs = Link<TestMessage, FairLoss>>,
{
    let to = Group::One(NodeId(to));
    Effect::Request(Transmit { to, msg })
}

fn call(harness: &mut TestHarness<TestClient>) -> Vec<Effect<TestClient>> {
    harness.request(Call(ADD)).effects()
}

fn receive<P>(harness: &mut TestHarness<P>, from: u32, msg: TestMessage) -> Vec<Effect<P>>
where
    P: Protocol<Needs = Link<TestMessage, FairLoss>>,
{
    let from = NodeId(from);
    harness.indication(Arrival { from, msg }).effects()
}

fn ended_effect(
    number: u32,
    outcome: CallOutcome<CounterReply>,
    attempts: u32,
) -> Effect<TestClient> {
    Effect::Indicate(CallEvent::Finished { key: key(number), outcome, attempts })
}

fn arm_attempt_timer(number: u32, delay: SimDuration) -> Effect<TestClient> {
    Effect::Arm(Timer::Attempt(number), delay)
}

fn is_sent_to(effects: &[Effect<TestClient>], to: u32) -> bool {
    let to = Group::One(NodeId(to));
    let is_to_target =
        |effect: &Effect<TestClient>| matches!(effect, Effect::Request(sent) if sent.to == to);
    effects.iter().any(is_to_target)
}

#[test]
fn call_completes_on_reply() {
    let mut client = client(policy(3));
    let begun = Effect::Indicate(CallEvent::Started { key: key(1), request: ADD, deadline: None });
    let sent = send(0, request(1, 1));
    assert_eq!(call(&mut client), [begun, sent, arm_attempt_timer(1, TIMEOUT)]);
    assert_eq!(
        receive(&mut client, 0, reply(1, 1, success(1))),
        [
            Effect::Disarm(Timer::Attempt(1)),
            ended_effect(1, CallOutcome::Success(CounterReply::Value(1)), 1)
        ]
    );
    assert_eq!(client.layer.in_flight(), 0);
    assert_eq!(
        receive(&mut client, 0, reply(1, 1, success(1))),
        [],
        "a duplicate reply is ignored"
    );
}

#[test]
fn timeout_triggers_retry_then_unknown_outcome() {
    let mut client = client(policy(1));
    call(&mut client);
    let backoff = client.advance(TIMEOUT).timer(Timer::Attempt(1)).effects();
    assert_eq!(backoff, [arm_attempt_timer(1, SimDuration::from_millis(10))]);
    assert_eq!(client.marks(), ["timed_out"]);
    let retry = client.timer(Timer::Attempt(1)).effects();
    assert_eq!(retry, [send(0, request(1, 2)), arm_attempt_timer(1, TIMEOUT)]);
    let final_effects = client.advance(TIMEOUT).timer(Timer::Attempt(1)).effects();
    assert_eq!(final_effects[0], ended_effect(1, CallOutcome::Unknown, 2));
}

#[test]
fn late_reply_completes_call_during_backoff() {
    let mut client = client(policy(1));
    call(&mut client);
    client.advance(TIMEOUT).timer(Timer::Attempt(1)).effects();
    let final_effects = receive(&mut client, 0, reply(1, 1, success(1)));
    assert_eq!(final_effects[1], ended_effect(1, CallOutcome::Success(CounterReply::Value(1)), 1));
    assert_eq!(client.timer(Timer::Attempt(1)).effects(), []);
}

#[test]
fn call_is_rejected_only_if_every_attempt_was_rejected() {
    let mut rejected_client = client(policy(1));
    call(&mut rejected_client);
    receive(&mut rejected_client, 0, reply(1, 1, CallResult::Rejected));
    rejected_client.timer(Timer::Attempt(1)).effects();
    let final_effects = receive(&mut rejected_client, 0, reply(1, 2, CallResult::Rejected));
    assert_eq!(final_effects[1], ended_effect(1, CallOutcome::Rejected, 2));

    let mut timed_out_client = client(policy(1));
    call(&mut timed_out_client);
    timed_out_client.advance(TIMEOUT).timer(Timer::Attempt(1)).effects();
    timed_out_client.timer(Timer::Attempt(1)).effects();
    let final_effects = receive(&mut timed_out_client, 0, reply(1, 2, CallResult::Rejected));
    assert_eq!(final_effects[1], ended_effect(1, CallOutcome::Unknown, 2));
}

#[test]
fn deadline_spans_all_attempts_and_propagates() {
    let deadline = SimDuration::from_millis(70);
    let mut client = client(CallPolicy { deadline: Some(deadline), ..policy(9) });
    let sent = call(&mut client);
    assert!(matches!(
        &sent[1],
        Effect::Request(sent)
            if matches!(
                sent.msg,
                Message::Request { deadline: Deadline::Relative(time_left), .. }
                    if time_left == deadline
            )
    ));
    client.advance(TIMEOUT).timer(Timer::Attempt(1)).effects();
    let retry = client.advance(SimDuration::from_millis(10)).timer(Timer::Attempt(1)).effects();
    let time_left = SimDuration::from_millis(10);
    assert!(matches!(
        &retry[0],
        Effect::Request(sent)
            if matches!(
                sent.msg,
                Message::Request { deadline: Deadline::Relative(actual), .. }
                    if actual == time_left
            )
    ));
    assert_eq!(retry[1], arm_attempt_timer(1, time_left));
    let final_effects = client.advance(time_left).timer(Timer::Attempt(1)).effects();
    assert_eq!(final_effects[0], ended_effect(1, CallOutcome::Unknown, 2));
    assert_eq!(client.marks(), ["timed_out", "timed_out", "deadline_passed"]);
}

#[test]
fn hedging_calls_second_server_and_cancels_slower_request() {
    let mut client = client(hedging_policy());
    let sent = call(&mut client);
    assert_eq!(sent[2..], [arm_attempt_timer(1, HEDGE_DELAY)]);
    let hedged = client.advance(HEDGE_DELAY).timer(Timer::Attempt(1)).effects();
    let until_first_timeout = arm_attempt_timer(1, SimDuration::from_millis(45));
    assert_eq!(hedged, [send(1, request(1, 2)), until_first_timeout]);
    let final_effects = receive(&mut client, 1, reply(1, 2, success(1)));
    let call_id = call_id(1);
    let key = key(1);
    assert!(final_effects.contains(&send(0, Message::Cancel { call_id, key })));
    assert!(final_effects.contains(&ended_effect(
        1,
        CallOutcome::Success(CounterReply::Value(1)),
        2
    )));
}

fn hedging_policy() -> CallPolicy {
    let hedge = HedgingPolicy { delay: HEDGE_DELAY, cancel_slower: true };
    CallPolicy { hedge: Some(hedge), ..policy(0) }
}

#[test]
fn call_to_a_single_server_is_not_hedged() {
    let mut client: TestHarness<TestClient> =
        TestHarness::new(Client::new(&hedging_policy(), 0..1));
    client.as_node(NodeId(2), 3).boot();
    assert_eq!(call(&mut client)[2..], [arm_attempt_timer(1, TIMEOUT)]);
}

#[test]
fn slower_hedged_attempt_is_not_a_breaker_failure() {
    let breaker = CircuitBreakerSettings {
        failure_threshold: 1,
        window: SimDuration::from_secs(1),
        reset_timeout: SimDuration::from_secs(1),
        success_threshold: 1,
    };
    let mut client = client(CallPolicy { breaker: Some(breaker), ..hedging_policy() });
    call(&mut client);
    client.advance(HEDGE_DELAY).timer(Timer::Attempt(1)).effects();
    receive(&mut client, 1, reply(1, 2, success(1)));
    assert_eq!(client.marks(), ["hedged"]);
    assert!(is_sent_to(&call(&mut client), 0));
}

/// A second call moves the round-robin cursor back to the server that fails, and every random
/// choice selects it.
#[test]
fn retry_avoids_the_server_that_just_failed() {
    for load_balancing in [
        LoadBalancing::RoundRobin,
        LoadBalancing::Random,
        LoadBalancing::LeastRequest(1),
        LoadBalancing::LeastRequest(2),
        LoadBalancing::Failover,
    ] {
        let mut client = client(CallPolicy { load_balancing, ..policy(3) });
        client.choices(&[0; 16]);
        assert!(is_sent_to(&call(&mut client), 0), "{load_balancing:?}");
        call(&mut client);
        for server in [1, 0, 1] {
            client.advance(TIMEOUT).timer(Timer::Attempt(1)).effects();
            let retry = client.timer(Timer::Attempt(1)).effects();
            assert!(is_sent_to(&retry, server), "{load_balancing:?}: {retry:?}");
        }
    }
}

#[test]
fn permanent_errors_are_not_retried() {
    for result in [CallResult::Permanent, CallResult::Unimplemented] {
        let mut client = client(policy(3));
        call(&mut client);
        receive(&mut client, 0, reply(1, 1, result.clone()));
        assert_eq!(client.layer.in_flight(), 0, "{result}");
    }
}

#[test]
fn open_breaker_fails_fast() {
    let settings = CircuitBreakerSettings {
        failure_threshold: 2,
        window: SimDuration::from_secs(1),
        reset_timeout: SimDuration::from_millis(100),
        success_threshold: 1,
    };
    let mut client = client(CallPolicy { breaker: Some(settings), ..policy(0) });
    for number in 1..=2 {
        call(&mut client);
        client.advance(TIMEOUT).timer(Timer::Attempt(number)).effects();
    }
    assert_eq!(client.marks(), ["timed_out", "timed_out", "breaker_opened"]);
    let failed = call(&mut client);
    assert!(!is_sent_to(&failed, 0));
    let outcome = CallOutcome::Failed(FailureCause::BreakerOpen);
    assert!(failed.contains(&ended_effect(3, outcome, 0)));
    let probe = { client.advance(SimDuration::from_millis(100)) };
    let probe = call(probe);
    assert!(is_sent_to(&probe, 0), "a half-open breaker admits a probe");
    receive(&mut client, 0, reply(4, 1, success(1)));
    assert!(client.marks().contains(&"breaker_closed"));
}

#[test]
fn bulkhead_limits_calls_and_budget_limits_retries() {
    let mut client = client(CallPolicy {
        max_in_flight: Some(1),
        budget: Some(RetryBudgetSettings { deposit_permille: 0, burst: 1 }),
        ..policy(5)
    });
    call(&mut client);
    let outcome = CallOutcome::Failed(FailureCause::BulkheadFull);
    assert!(call(&mut client).contains(&ended_effect(2, outcome, 0)));
    client.advance(TIMEOUT).timer(Timer::Attempt(1)).effects();
    client.timer(Timer::Attempt(1)).effects();
    let final_effects = client.advance(TIMEOUT).timer(Timer::Attempt(1)).effects();
    assert_eq!(
        final_effects[0],
        ended_effect(1, CallOutcome::Unknown, 2),
        "the budget allows only one retry"
    );
    let expected_marks = ["too_many_calls", "timed_out", "timed_out", "retry_budget_empty"];
    assert_eq!(client.marks(), expected_marks);
}

#[test]
fn client_ignores_replies_to_earlier_incarnation() {
    let mut client = client(policy(0));
    call(&mut client);
    client.layer = Client::new(&policy(0), 0..1);
    let boot = Boot { disk: (), incarnation: 1 };
    client.boot_with(boot).effects();
    call(&mut client);
    assert_eq!(
        receive(&mut client, 0, reply(1, 1, success(1))),
        [],
        "the reply is for an earlier incarnation"
    );
    assert_eq!(client.layer.in_flight(), 1);
}

/// Returns a server at node 0 of 3.
fn server(
    retention: Option<DedupRetention>,
    storage: Storage,
    capacity: Capacity,
) -> TestHarness<TestServer> {
    let mut harness = TestHarness::new(Server::new(capacity, retention, storage));
    harness.as_node(NodeId(0), 3).boot();
    harness
}

fn retention() -> Option<DedupRetention> {
    Some(DedupRetention {
        ttl: SimDuration::from_secs(5),
        max_per_client: 2,
        late_retry: LateRetry::Expired,
    })
}

fn instant_capacity() -> Capacity {
    Capacity { threads: None, cores: 1, queue_limit: 10, cpu: None, io: None }
}

fn executed_effect(number: u32, value: i64, effect: u64) -> Effect<TestServer> {
    Effect::Indicate(Executed {
        key: key(number),
        request: ADD,
        reply: CounterReply::Value(value),
        effect: Some(EffectNumber::Local(effect)),
    })
}

fn stores_reply(effects: &[Effect<TestServer>]) -> Option<bool> {
    effects.iter().find_map(|effect| match effect {
        Effect::Persist(commit) => Some(commit.store_reply != crate::ReplyStorage::Off),
        _ => None,
    })
}

#[test]
fn server_persists_state_and_reply_atomically_before_replying() {
    let mut server = server(retention(), Storage::Durable, instant_capacity());
    let effects = receive(&mut server, 2, request(1, 1));
    assert!(matches!(effects[0], Effect::Persist(_)));
    assert_eq!(effects[1..], [executed_effect(1, 1, 1), send(2, reply(1, 1, success(1)))]);
    let retry = receive(&mut server, 2, request(1, 2));
    assert_eq!(retry, [send(2, reply(1, 2, success(1)))]);
    assert_eq!(server.marks(), ["duplicate_suppressed"]);
}

#[test]
fn duplicates_are_executed_without_idempotency_keys() {
    let mut server = server(None, Storage::Durable, instant_capacity());
    receive(&mut server, 2, request(1, 1));
    assert_eq!(receive(&mut server, 2, request(1, 2))[1], executed_effect(1, 2, 2));
}

/// Restarts the server with a disk that contains the writes in `effects`.
fn restart(
    harness: &mut TestHarness<TestServer>,
    effects: &[Effect<TestServer>],
    storage: Storage,
) {
    let mut disk = ServerState::<Counter>::default();
    for effect in effects {
        if let Effect::Persist(commit) = effect {
            disk.apply(commit.clone());
        }
    }
    harness.layer = Server::new(instant_capacity(), retention(), storage);
    harness.boot_with(Boot { disk, incarnation: 1 });
}

#[test]
fn only_durable_completion_records_survive_a_crash() {
    let mut durable = server(retention(), Storage::Durable, instant_capacity());
    let effects = receive(&mut durable, 2, request(1, 1));
    assert_eq!(stores_reply(&effects), Some(true));
    restart(&mut durable, &effects, Storage::Durable);
    assert_eq!(durable.effects(), [executed_effect(1, 1, 1)], "the last effect is reported again");
    let retry = receive(&mut durable, 2, request(1, 2));
    assert_eq!(retry, [send(2, reply(1, 2, success(1)))]);

    let mut volatile = server(retention(), Storage::VolatileTable, instant_capacity());
    let effects = receive(&mut volatile, 2, request(1, 1));
    assert_eq!(stores_reply(&effects), Some(false));
    restart(&mut volatile, &effects, Storage::VolatileTable);
    volatile.effects();
    assert_eq!(receive(&mut volatile, 2, request(1, 2))[1], executed_effect(1, 2, 2));
}

#[test]
fn late_retry_expires_or_executes_again() {
    let late = SimDuration::from_secs(6);
    let mut expiring = server(retention(), Storage::Durable, instant_capacity());
    receive(&mut expiring, 2, request(1, 1));
    expiring.advance(late);
    let expired = [send(2, reply(1, 2, CallResult::Expired))];
    assert_eq!(receive(&mut expiring, 2, request(1, 2)), expired);
    assert_eq!(expiring.marks(), ["key_expired"]);

    let reexecuting_retention =
        retention().map(|base| DedupRetention { late_retry: LateRetry::New, ..base });
    let mut reexecuting = server(reexecuting_retention, Storage::Durable, instant_capacity());
    receive(&mut reexecuting, 2, request(1, 1));
    reexecuting.advance(late);
    assert_eq!(receive(&mut reexecuting, 2, request(1, 2))[1], executed_effect(1, 2, 2));
}

/// The client has not received the reply to its first call, so its watermark initially stays at 1.
#[test]
fn completion_records_are_bounded_and_freed_by_watermark() {
    let mut server = server(retention(), Storage::Durable, instant_capacity());
    let request_with_low_watermark = |number| match request(number, 1) {
        Message::Request { call_id, attempt, key, deadline, request, .. } => {
            Message::Request { call_id, attempt, key, first_incomplete: 1, deadline, request }
        }
        other => other,
    };
    receive(&mut server, 2, request_with_low_watermark(2));
    receive(&mut server, 2, request_with_low_watermark(3));
    let rejected = [send(2, reply(4, 1, CallResult::Rejected))];
    assert_eq!(
        receive(&mut server, 2, request_with_low_watermark(4)),
        rejected,
        "the client is at its record limit"
    );
    assert_eq!(server.layer.completion_record_count(), 2);
    receive(&mut server, 2, request(4, 2));
    assert_eq!(server.layer.completion_record_count(), 1, "calls below 4 are acknowledged");
    let late = [send(2, reply(1, 1, CallResult::Expired))];
    assert_eq!(receive(&mut server, 2, request(1, 1)), late);
}

#[test]
fn new_client_incarnation_expires_old_records() {
    let mut server = server(retention(), Storage::Durable, instant_capacity());
    receive(&mut server, 2, request(1, 1));
    let new_incarnation_request = Message::Request {
        call_id: CallId { incarnation: 1, number: 1 },
        attempt: 1,
        key: IdempotencyKey { incarnation: 1, ..key(1) },
        first_incomplete: 1,
        deadline: Deadline::None,
        request: ADD,
    };
    let effects = receive(&mut server, 2, new_incarnation_request);
    assert_eq!(stores_reply(&effects), Some(true), "the call is new");
    let expired = [send(2, reply(1, 2, CallResult::Expired))];
    assert_eq!(receive(&mut server, 2, request(1, 2)), expired);
}

#[test]
fn full_server_sheds_load_and_queued_jobs_can_be_canceled() {
    let capacity =
        Capacity { threads: Some(1), queue_limit: 1, cpu: Some(sampler()), ..instant_capacity() };
    let large_retention = retention().map(|base| DedupRetention { max_per_client: 10, ..base });
    let mut server = server(large_retention, Storage::Durable, capacity);
    server.choices(&[7, 7, 7]);
    assert!(matches!(receive(&mut server, 2, request(1, 1))[..], [Effect::Arm(Timer::Cpu(1), _)]));
    assert_eq!(receive(&mut server, 2, request(2, 1)), [], "the request is queued");
    let rejected = [send(2, reply(3, 1, CallResult::Rejected))];
    assert_eq!(receive(&mut server, 2, request(3, 1)), rejected);
    let next = server.timer(Timer::Cpu(1)).effects();
    assert!(matches!(next[..], [Effect::Persist(_), _, _, Effect::Arm(Timer::Cpu(2), _)]));
    assert_eq!(receive(&mut server, 2, request(3, 2)), [], "the retry is queued");
    assert_eq!(server.marks(), ["load_shed"]);
    let call_id = call_id(3);
    let key = key(3);
    assert_eq!(receive(&mut server, 2, Message::Cancel { call_id, key }), []);
    assert_eq!(server.marks(), ["call_canceled"]);
    assert_eq!(server.layer.in_flight(), 1);
}

fn sampler() -> kernel::random::Sampler {
    let distribution = kernel::random::Delay::Fixed(SimDuration::from_millis(7));
    distribution.sampler().expect("the service time distribution should be valid")
}

#[test]
fn server_drops_jobs_past_their_deadline() {
    let capacity = Capacity { threads: Some(1), cpu: Some(sampler()), ..instant_capacity() };
    let mut server = server(retention(), Storage::Durable, capacity);
    server.choices(&[7, 7]);
    receive(&mut server, 2, request(1, 1));
    let short_deadline_request = Message::Request {
        call_id: call_id(2),
        attempt: 1,
        key: key(2),
        first_incomplete: 1,
        deadline: Deadline::Relative(SimDuration::from_millis(5)),
        request: ADD,
    };
    receive(&mut server, 2, short_deadline_request);
    let effects = server.advance(SimDuration::from_millis(7)).timer(Timer::Cpu(1)).effects();
    assert_eq!(effects.len(), 3, "the second job does not start");
    assert_eq!(server.marks(), ["expired_call_dropped"]);
}

/// An event loop starts every job immediately. A job that is still waiting for a core can be
/// canceled, and is dropped if its deadline passes.
#[test]
fn event_loop_drops_canceled_and_late_jobs() {
    let capacity = Capacity { cpu: Some(sampler()), ..instant_capacity() };
    let large_retention = retention().map(|base| DedupRetention { max_per_client: 10, ..base });
    let mut server = server(large_retention, Storage::Durable, capacity);
    server.choices(&[7, 7, 7]);
    receive(&mut server, 2, request(1, 1));
    receive(&mut server, 2, request(2, 1));
    let short_deadline_request = Message::Request {
        call_id: call_id(3),
        attempt: 1,
        key: key(3),
        first_incomplete: 1,
        deadline: Deadline::Relative(SimDuration::from_millis(5)),
        request: ADD,
    };
    receive(&mut server, 2, short_deadline_request);
    let cancel = Message::Cancel { call_id: call_id(2), key: key(2) };
    receive(&mut server, 2, cancel);
    let effects = server.advance(SimDuration::from_millis(7)).timer(Timer::Cpu(1)).effects();
    assert_eq!(effects.len(), 3, "the first job should produce a write, an indication and a reply");
    assert_eq!(server.marks(), ["call_canceled", "expired_call_dropped"]);
    assert_eq!(server.layer.in_flight(), 0);
}

#[test]
fn only_frontends_may_call_on_behalf_of_clients() {
    let mut direct = server(retention(), Storage::Durable, instant_capacity());
    assert_eq!(receive(&mut direct, 1, request(1, 1)), []);
    assert_eq!(direct.marks(), ["rpc_message_rejected"]);
    let backend =
        Server::new(instant_capacity(), retention(), Storage::Durable).with_frontends(1..2);
    let mut backend: TestHarness<TestServer> = TestHarness::new(backend);
    backend.as_node(NodeId(0), 3).boot();
    assert_eq!(receive(&mut backend, 1, request(1, 1)).len(), 3);
    assert_eq!(receive(&mut backend, 2, request(2, 1)), []);
    assert_eq!(backend.marks(), ["rpc_message_rejected"]);
}

/// Every queued job finishes as soon as it starts, because its deadline has passed.
#[test]
fn long_queue_does_not_overflow_the_stack() {
    let capacity = Capacity {
        threads: Some(1),
        queue_limit: u32::MAX,
        cpu: Some(sampler()),
        ..instant_capacity()
    };
    let mut server = server(None, Storage::Durable, capacity);
    server.choices(&[7]);
    receive(&mut server, 2, request(1, 1));
    for number in 2..=200_000 {
        let late = Message::Request {
            call_id: call_id(number),
            attempt: 1,
            key: key(number),
            first_incomplete: 1,
            deadline: Deadline::Relative(SimDuration::from_millis(1)),
            request: ADD,
        };
        receive(&mut server, 2, late);
    }
    let final_effects = server.advance(SimDuration::from_millis(7)).timer(Timer::Cpu(1));
    assert_eq!(final_effects.effects().len(), 3);
    assert_eq!(server.layer.in_flight(), 0);
}

#[test]
fn server_replies_to_every_waiter_of_a_call() {
    let capacity = Capacity { cpu: Some(sampler()), ..instant_capacity() };
    let shared_server = Server::new(capacity, retention(), Storage::Durable).with_frontends(1..3);
    let mut shared_server: TestHarness<TestServer> = TestHarness::new(shared_server);
    shared_server.as_node(NodeId(0), 3).choices(&[7]).boot();
    receive(&mut shared_server, 1, request(1, 1));
    receive(&mut shared_server, 2, request(1, 1));
    let call_id = call_id(1);
    let key = key(1);
    let cancel = Message::Cancel { call_id, key };
    assert_eq!(receive(&mut shared_server, 1, cancel), [], "the other caller is still waiting");
    let effects = shared_server.timer(Timer::Cpu(1)).effects();
    assert_eq!(effects[2..], [send(1, reply(1, 1, success(1))), send(2, reply(1, 1, success(1)))]);
}

/// Node 0 is a proxy for node 1.
#[test]
fn proxy_forwards_client_key_and_holds_a_thread() {
    let capacity = Capacity { threads: Some(1), queue_limit: 0, ..instant_capacity() };
    let proxy = Server::new(capacity, retention(), Storage::Volatile).with_backends(Backends {
        servers: 1..2,
        fan_out: FanOut::One,
        policy: policy(0),
    });
    let mut proxy: TestHarness<TestServer> = TestHarness::new(proxy);
    proxy.as_node(NodeId(0), 3).boot();
    let forwarded = receive(&mut proxy, 2, request(7, 1));
    let expected = Message::Request {
        call_id: call_id(1),
        attempt: 1,
        key: key(7),
        first_incomplete: 7,
        deadline: Deadline::None,
        request: ADD,
    };
    assert_eq!(forwarded[0], send(1, expected));
    let rejected = [send(2, reply(8, 1, CallResult::Rejected))];
    assert_eq!(receive(&mut proxy, 2, request(8, 1)), rejected, "no thread is free");
    let backend_reply =
        Message::Reply { call_id: call_id(1), attempt: 1, key: key(7), result: success(3) };
    let on_backend_reply = receive(&mut proxy, 1, backend_reply);
    assert_eq!(on_backend_reply[1], send(2, reply(7, 1, success(3))));
    receive(&mut proxy, 2, request(8, 2));
    let on_timeout = proxy.advance(TIMEOUT).timer(Timer::Attempt(2)).effects();
    assert_eq!(on_timeout[0], send(2, reply(8, 2, CallResult::Unknown)));
}

#[test]
fn fan_out_uses_distinct_keys_and_merges_results() {
    let fan_out_call = |fan_out| {
        let proxy = Server::new(instant_capacity(), retention(), Storage::Volatile)
            .with_backends(Backends { servers: 1..3, fan_out, policy: policy(0) });
        let mut proxy: TestHarness<TestServer> = TestHarness::new(proxy);
        proxy.as_node(NodeId(0), 3).boot();
        let forwarded = receive(&mut proxy, 2, request(1, 1));
        let sent = forwarded.iter().filter(|effect| matches!(effect, Effect::Request(_)));
        (sent.count(), proxy)
    };
    let subcall = |number, subcall, result| Message::Reply {
        call_id: call_id(number),
        attempt: 1,
        key: IdempotencyKey { subcall, ..key(1) },
        result,
    };
    let (sent, mut parallel) = fan_out_call(FanOut::Parallel);
    assert_eq!(sent, 2);
    let first = receive(&mut parallel, 2, subcall(2, 1, success(5)));
    assert_eq!(first.len(), 1, "the only effect is to disarm the timer");
    let last = receive(&mut parallel, 1, subcall(1, 0, CallResult::Rejected));
    let unknown = send(2, reply(1, 1, CallResult::Unknown));
    assert_eq!(last[1], unknown, "only one part was executed");

    let (sent, mut sequential) = fan_out_call(FanOut::Sequential);
    assert_eq!(sent, 1);
    let next = receive(&mut sequential, 1, subcall(1, 0, success(4)));
    assert!(matches!(&next[1], Effect::Request(sent) if sent.to == Group::One(NodeId(2))));
    let last = receive(&mut sequential, 2, subcall(2, 1, success(5)));
    assert_eq!(last[1], send(2, reply(1, 1, success(4))));
}

#[test]
fn jitter_stays_within_its_bounds() {
    let sample = |jitter, part: u32, n, previous| {
        let backoff = Backoff {
            jitter,
            ..Backoff::exponential(SimDuration::from_millis(10), SimDuration::from_millis(1_000))
        };
        let mut harness = client(policy(0));
        harness.choices(&[part]);
        let mut source = ChoiceSource(harness.env().clone());
        backoff.sample::<TestClient>(n, previous, &mut source)
    };
    let ms = SimDuration::from_millis;
    let half = 1 << 23;
    assert_eq!(sample(Jitter::None, 0, 3, None), ms(80));
    assert_eq!(sample(Jitter::Full, half, 3, None), ms(40));
    assert_eq!(sample(Jitter::Equal, half, 3, None), ms(60));
    assert_eq!(sample(Jitter::Decorrelated, half, 3, Some(ms(50))), ms(80));
    assert_eq!(sample(Jitter::Decorrelated, half, 0, None), ms(20));
    assert_eq!(
        sample(Jitter::Full, half, 40, None),
        ms(500),
        "the delay is capped at one second before jitter"
    );
}

/// An effect sink that only supplies random choices.
struct ChoiceSource(kernel::env::Env);

impl Emit<TestClient> for ChoiceSource {
    fn emit(&mut self, _: Effect<TestClient>) {}

    fn env(&mut self) -> &mut kernel::env::Env {
        &mut self.0
    }

    fn env_ref(&self) -> &kernel::env::Env {
        &self.0
    }
}
