//! Runs the final operations against a model of a system, and compares the verdicts with the rule.

use std::collections::BTreeSet;

use kernel::property::{Delayer, Scope};
use kernel::protocol_spec::{FinalPhase, FinalStep, RecoverySchedule};
use kernel::time::{SimDuration, SimTime};

use super::liveness_tests::Random;
use super::tests::{abbreviate, at, checker, run_end};
use super::*;
use crate::maelstrom::generator::Generator;
use crate::maelstrom::{
    Completion, FinalOperations, Indication, MicroOp, Operation, Request, Workload,
};

const CLIENTS: u32 = 3;
/// The end of the workload, in seconds.
const WORKLOAD_END: u64 = 5;
const NEVER: u64 = 1_000;

/// A system of registers, one of whose clients has an outage. Times are in seconds.
#[derive(Clone, Copy, Debug)]
struct Model {
    /// The start and the end of a fault that is not known in advance.
    fault: (u64, u64),
    /// The end of the outage of client 1.
    recovers_at: u64,
    /// Whether the outage affects reads, and whether it affects writes.
    affects: (bool, bool),
    /// A key whose write the fault erases.
    lost_key: Option<u64>,
    has_permanent_fault: bool,
}

/// A model with the generator and the checkers that observe it.
struct Execution {
    model: Model,
    values: BTreeMap<u64, i64>,
    generator: FinalOperations,
    checkers: Vec<Box<dyn Property<MaelstromPort>>>,
    requests: [usize; CLIENTS as usize],
    events: u64,
}

impl Execution {
    fn observe(&mut self, at: SimTime, observation: &Observation<'_, MaelstromPort>) {
        self.events += 1;
        let moment = Moment { at, event: self.events };
        self.generator.observe(moment, observation);
        self.checkers.iter_mut().for_each(|it| it.observe(moment, observation).unwrap());
    }

    fn call(&mut self, now: SimTime, node: NodeId, request: Request) {
        self.observe(now, &Observation::Requested(node, &request));
        let is_down = request.attempt.is_some() && node.0 == 1 && now < at(self.model.recovers_at);
        let (affects_reads, affects_writes) = self.model.affects;
        let outcome = match request.operation {
            Operation::Get(_) if is_down && affects_reads => Outcome::Indefinite(0),
            Operation::Put(..) if is_down && affects_writes => Outcome::Failed(11),
            Operation::Get(key) => Outcome::Ok(Reply::Values(vec![self.values.get(&key).copied()])),
            Operation::Put(key, value) => {
                self.values.insert(key, value);
                Outcome::Ok(Reply::Done)
            }
            _ => unreachable!("the workload should have only reads and writes"),
        };
        let index = self.requests[node.index()];
        self.requests[node.index()] += 1;
        let completion = Completion { index, outcome, operation: request.operation };
        self.observe(now, &Observation::Indicated(node, &Indication::Completion(completion)));
    }
}

/// Returns the verdicts of `linearizability`, and of `availability` with each of the `limits`.
fn verdicts(model: Model, limits: &[u64]) -> Vec<String> {
    let schedule = RecoverySchedule {
        earliest: at(WORKLOAD_END),
        latest: at(NEVER),
        waits: limits.iter().map(|it| SimDuration::from_secs(*it)).collect(),
    };
    let properties = limits.iter().map(|it| ("availability", *it));
    let checkers = [("linearizability", 0)].into_iter().chain(properties);
    let mut execution = Execution {
        model,
        values: BTreeMap::new(),
        generator: FinalOperations::new(Workload::LinKv, 0..CLIENTS, schedule),
        checkers: checkers
            .map(|(name, limit)| Box::new(checker(name, Scope::All, limit)) as _)
            .collect(),
        requests: [0; CLIENTS as usize],
        events: 0,
    };
    for key in [0, 7, 300] {
        let operation = Operation::Put(key, 1);
        let request =
            Request { operation, number: 0, generator: Generator::DEFAULT, attempt: None };
        execution.call(at(1), NodeId(0), request);
    }
    let permanent_fault = model.has_permanent_fault.then_some("faults[0]");
    'ticks: for now in (20..).map(|tick| SimTime::from_nanos(tick * 100_000_000)) {
        if now == at(model.fault.0) {
            execution.values.retain(|key, _| Some(*key) != model.lost_key);
            execution.observe(now, &Observation::Disrupted(at(model.fault.1), Delayer::Fault(0)));
        }
        loop {
            match execution.generator.poll(now, permanent_fault) {
                FinalStep::Request(node, request) => execution.call(now, node, request),
                FinalStep::Wait => break,
                FinalStep::Done => break 'ticks,
            }
        }
    }
    execution.checkers.iter_mut().map(|it| abbreviate(it.finish(&run_end(NEVER)))).collect()
}

/// A client fails exactly if its outage outlasts the deadline and all three attempts.
#[test]
fn generated_outages_match_the_rule() {
    let limits = [4, 12];
    let mut counts = BTreeMap::<_, u32>::new();
    for seed in 0..600 {
        let mut random = Random(seed);
        let start = 2 + random.below(7);
        let model = Model {
            fault: (start, start + random.below(6)),
            recovers_at: if seed % 4 == 0 { NEVER } else { random.below(35) },
            affects: [(true, true), (true, false), (false, true)][random.index(3)],
            lost_key: [None, None, None, Some(0), Some(300)][random.index(5)],
            has_permanent_fault: seed % 7 == 0,
        };
        let verdicts = verdicts(model, &limits);
        let recovery = model.fault.1.max(WORKLOAD_END);
        let gives_up = limits.map(|limit| model.recovers_at > recovery + limit + 2);
        for (index, verdict) in verdicts[1..].iter().enumerate() {
            let expected = if !model.has_permanent_fault && gives_up[index] {
                "at node 1 failed 3 times"
            } else if model.has_permanent_fault && gives_up[1] {
                "pending"
            } else {
                "held"
            };
            assert!(verdict.contains(expected), "{model:?}: {verdicts:?}");
            *counts.entry(expected).or_default() += 1;
        }
        let expected = match model.lost_key {
            Some(_) => "allow only",
            None if gives_up[1] => "pending",
            None => "held",
        };
        assert!(verdicts[0].contains(expected), "{model:?}: {verdicts:?}");
    }
    assert!(counts.len() == 3 && counts.values().all(|it| *it >= 30), "{counts:?}");
}

#[test]
fn a_fault_during_the_final_operations_repeats_them() {
    // Client 1 is still retrying at 10 s, and the others have finished.
    let model = Model {
        fault: (10, 11),
        recovers_at: 11,
        affects: (true, false),
        lost_key: Some(7),
        has_permanent_fault: false,
    };
    let verdicts = verdicts(model, &[4]);
    assert!(verdicts[0].contains("Get(key: 7) at node 0") && verdicts[1] == "held", "{verdicts:?}");
}

/// No write can repair a set before every client has read it, whichever reads must be retried.
#[test]
fn a_set_is_written_only_after_all_reads() {
    for seed in 0..100 {
        let mut random = Random(seed);
        let waits = Vec::from_iter((0..=random.below(2)).map(|it| SimDuration::from_secs(1 + it)));
        let rounds = waits.len();
        let schedule = RecoverySchedule { earliest: at(0), latest: at(NEVER), waits };
        let mut generator = FinalOperations::new(Workload::GSet, 0..CLIENTS, schedule);
        let mut requests = [0; CLIENTS as usize];
        let mut successes = Vec::new();
        for now in (0..60).map(at) {
            while let FinalStep::Request(node, request) = generator.poll(now, None) {
                let moment = Moment { at: now, event: request.number };
                generator.observe(moment, &Observation::Requested(node, &request));
                let is_first = request.attempt.is_some_and(|it| it.number == 1);
                let operation = request.operation;
                let outcome = if is_first && random.below(2) == 0 {
                    Outcome::Failed(11)
                } else {
                    successes.push(operation == Operation::Read);
                    Outcome::Ok(Reply::Done)
                };
                let completion = Completion { index: requests[node.index()], outcome, operation };
                requests[node.index()] += 1;
                let indication = Indication::Completion(completion);
                generator.observe(moment, &Observation::Indicated(node, &indication));
            }
        }
        let clients = CLIENTS as usize;
        assert_eq!(successes, [vec![true; rounds * clients], vec![false; clients]].concat());
    }
}

/// Returns an operation that writes to a key.
fn write(workload: Workload, key: u64) -> Operation {
    match workload {
        Workload::LinKv => Operation::Put(key, 1),
        Workload::Kafka => Operation::Send(key, 1),
        _ => Operation::Txn(vec![MicroOp { key, write: Some(1) }]),
    }
}

/// Each client writes each used key once, after all reads, and never concurrently with another one.
#[test]
fn the_last_round_writes_every_used_key() {
    for seed in 0..100 {
        let mut random = Random(seed);
        let workload = [Workload::LinKv, Workload::Kafka, Workload::TxnListAppend][random.index(3)];
        let keys = BTreeSet::from_iter((0..=random.below(6)).map(|_| random.below(40)));
        let waits = Vec::from_iter((0..=random.below(2)).map(|it| SimDuration::from_secs(1 + it)));
        let schedule = RecoverySchedule { earliest: at(0), latest: at(NEVER), waits };
        let mut generator = FinalOperations::new(workload, 0..CLIENTS, schedule);
        for key in &keys {
            let operation = write(workload, *key);
            let request =
                Request { operation, number: 0, generator: Generator::DEFAULT, attempt: None };
            generator.observe(Moment::START, &Observation::Requested(NodeId(CLIENTS), &request));
        }
        let mut requests = [0; CLIENTS as usize];
        let mut written = Vec::new();
        for now in (0..NEVER).map(at) {
            let moment = Moment { at: now, event: 0 };
            let mut pending = Vec::new();
            while let FinalStep::Request(node, request) = generator.poll(now, None) {
                generator.observe(moment, &Observation::Requested(node, &request));
                pending.push((node, request));
            }
            let is_alone = pending.len() == 1;
            for (node, Request { operation, attempt, .. }) in pending {
                let targets = operation.writes().into_iter().map(|(key, _)| (node.0, key));
                let used = Vec::from_iter(targets.filter(|(_, key)| keys.contains(key)));
                assert!(if used.is_empty() { written.is_empty() } else { is_alone }, "seed {seed}");
                let outcome = if attempt.is_some_and(|it| it.number < 3) && random.below(3) == 0 {
                    Outcome::TimedOut
                } else {
                    written.extend(used);
                    Outcome::Ok(Reply::Done)
                };
                let completion = Completion { index: requests[node.index()], outcome, operation };
                requests[node.index()] += 1;
                let indication = Indication::Completion(completion);
                generator.observe(moment, &Observation::Indicated(node, &indication));
            }
        }
        let expected = (0..CLIENTS).flat_map(|node| keys.iter().map(move |key| (node, *key)));
        assert_eq!(written, Vec::from_iter(expected), "seed {seed}");
    }
}

/// A store rejects the writes of other nodes for the length of a lease after each write.
#[test]
fn a_conflict_between_the_last_writes_uses_no_attempt() {
    for lease in (0..60).chain([NEVER]) {
        let waits = vec![SimDuration::from_secs(1)];
        let schedule = RecoverySchedule { earliest: at(0), latest: at(NEVER), waits };
        let mut generator = FinalOperations::new(Workload::LinKv, 0..CLIENTS, schedule);
        let operation = Operation::Put(0, 1);
        let first = Request { operation, number: 0, generator: Generator::DEFAULT, attempt: None };
        generator.observe(Moment::START, &Observation::Requested(NodeId(CLIENTS), &first));
        let mut requests = [0; CLIENTS as usize];
        let mut writes = Vec::new();
        for second in 0..NEVER {
            let moment = Moment { at: at(second), event: 0 };
            while let FinalStep::Request(node, request) = generator.poll(moment.at, None) {
                generator.observe(moment, &Observation::Requested(node, &request));
                let operation = request.operation;
                let mut outcome = Outcome::Ok(Reply::Done);
                if matches!(operation, Operation::Put(0, _)) {
                    match writes.last() {
                        Some(last) if second < last + lease => outcome = Outcome::TimedOut,
                        _ => writes.push(second),
                    }
                }
                let completion = Completion { index: requests[node.index()], outcome, operation };
                requests[node.index()] += 1;
                let indication = Indication::Completion(completion);
                generator.observe(moment, &Observation::Indicated(node, &indication));
            }
        }
        assert_eq!(writes.len(), if lease == NEVER { 1 } else { CLIENTS as usize }, "{lease}");
    }
}
