//! A replica rebuilds the same state from a log as the release that wrote it.

use std::collections::BTreeSet;

use builtin::builtin_registry;
use consensus::replicated_log::LogIndication;
use format::{Overrides, Sources, read};
use kernel::prelude::*;
use kernel::test_harness::TestHarness;
use kernel::wire::{decode, encode};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use rpc::{Counter, CounterRequest, DedupRetention, IdempotencyKey, LateRetry};
use services::ReplicatedServer;

type Replica = TestHarness<ReplicatedServer<Counter, FairLoss>>;

fn leader(table: u32) -> Replica {
    let ttl = SimDuration::from_secs(60);
    let retention = DedupRetention { ttl, max_per_client: table, late_retry: LateRetry::Expired };
    let mut replica = TestHarness::new(ReplicatedServer::new(Some(retention), u64::MAX));
    let elected = LogIndication::Leader { term: 1, leader: Some(NodeId(0)) };
    replica.boot().indication(Either::Left(elected));
    replica
}

/// Encodes a log entry as version 0.1.0 did.
fn first_release_entry(seq: u32, first_incomplete: u32) -> Vec<u8> {
    let key = IdempotencyKey { client: NodeId(2), incarnation: 0, seq, subcall: 0 };
    let time = LocalTime::from_nanos(0);
    encode(&(key, CounterRequest::Add(1), time, true, first_incomplete, (time, true)))
}

/// Version 0.1.0 rejected every call that found its table full, even the client's oldest one.
#[test]
fn a_log_of_the_first_release_executes_the_same_calls() {
    let mut rejected_oldest = 0;
    for seed in 0..200 {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let table = rng.random_range(1..=4);
        let mut replica = leader(table);
        let mut records = BTreeSet::new();
        let mut first_incomplete = 1;
        for index in 1..=40 {
            let seq = first_incomplete + rng.random_range(0..3 * table);
            records.retain(|record| *record >= first_incomplete);
            let has_room = records.len() < table as usize;
            let executes = has_room && records.insert(seq);
            rejected_oldest += u32::from(seq == first_incomplete && !records.contains(&seq));

            let command = decode(&first_release_entry(seq, first_incomplete));
            let command = command.expect("the entry should be readable");
            replica.indication(Either::Left(LogIndication::Committed { index, command }));
            assert_eq!(replica.effects().len(), usize::from(executes), "{seed}: entry {index}");

            if records.contains(&first_incomplete) || rng.random_ratio(1, 10) {
                first_incomplete += 1;
            }
        }
    }
    assert!(rejected_oldest > 100, "{rejected_oldest}");
}

#[test]
fn an_upgrade_cannot_change_the_table() {
    let is_valid = |setting: &str| {
        let text = format!(
            r#"Scenario(name: "upgrade", nodes: 4, protocol: ReplicatedService,
                faults: [Upgrade(node: 0, at: "1s", set: {{"protocol.idempotency": {setting}}})])"#
        );
        let mut sources = Sources::new();
        let file = sources.add("upgrade.ron", text);
        read(&sources, file, &Overrides::default(), builtin_registry().entries()).scenario.is_some()
    };
    assert!(is_valid(r#"Keys(ttl: "1h")"#));
    assert!(!is_valid("Keys(table: 2)"));
    assert!(!is_valid("Off"));
}
