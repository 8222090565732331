//! Compares the checker with a reference that executes every order of a small history.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

use super::*;

type State = [Vec<i64>; 2];

/// Applies a step, and returns the contents of its key.
fn apply<'s>(state: &'s mut State, (key, access): &(u64, Access), datatype: Datatype) -> &'s [i64] {
    let values = &mut state[usize::from(*key == 1)];
    if let Access::Write(value) = access {
        values.retain(|_| datatype == Datatype::List);
        values.push(*value);
    }
    values
}

/// Generates transactions that sometimes read an old state, and that have unreliable outcomes and
/// times.
fn random_history(rng: &mut ChaCha8Rng, datatype: Datatype) -> Vec<Transaction> {
    let mut states = alloc::vec![State::default()];
    let mut value = 0;
    let transaction = |index: usize| {
        let mut view =
            states[index.saturating_sub(rng.random_range(0..6_usize).saturating_sub(3))].clone();
        let mut latest = states[index].clone();
        let steps = Vec::from_iter((0..rng.random_range(1..4)).map(|_| {
            value += 1;
            let key = rng.random_range(0..2);
            let source = if rng.random_ratio(1, 12) { &latest } else { &view };
            let mut read = source[usize::from(key == 1)].clone();
            read.retain(|_| rng.random_ratio(49, 50));
            let step = (key, if rng.random() { Access::Write(value) } else { Access::Read(read) });
            for state in [&mut view, &mut latest] {
                apply(state, &step, datatype);
            }
            step
        }));
        states.push(latest);
        let now = 3 + index as u64;
        let outcome = match rng.random_range(0..20) {
            0 => Outcome::Aborted,
            1..4 => Outcome::Unknown,
            _ => Outcome::Committed(now + rng.random_range(0..2)),
        };
        Transaction { steps, invoked_at: now - rng.random_range(0..3), outcome }
    };
    (0..5).map(transaction).collect()
}

/// Returns whether some order of the `remaining` transactions explains their reads, after the given
/// states.
fn is_legal(
    remaining: &[&Transaction],
    states: &[State],
    datatype: Datatype,
    level: Isolation,
) -> bool {
    let is_required = |it: &Transaction| matches!(it.outcome, Outcome::Committed(_));
    let latest = &states[states.len() - 1];
    !remaining.iter().any(|it| is_required(it))
        || remaining.iter().enumerate().any(|(index, next)| {
            let can_run_on = |snapshot: &State| {
                let mut view = snapshot.clone();
                next.steps.iter().all(|step| match (apply(&mut view, step, datatype), step) {
                    (actual, (_, Access::Read(values))) => actual == values || !is_required(next),
                    (_, (key, _)) => {
                        snapshot[usize::from(*key == 1)] == latest[usize::from(*key == 1)]
                    }
                })
            };
            let mut state = latest.clone();
            next.steps.iter().for_each(|step| _ = apply(&mut state, step, datatype));
            next.outcome != Outcome::Aborted
                && (level != Isolation::StrictSerializable
                    || remaining.iter().all(|it| it.completed_at() >= next.invoked_at))
                && (can_run_on(latest)
                    || level == Isolation::Snapshot && states.iter().any(can_run_on))
                && is_legal(
                    &[&remaining[..index], &remaining[index + 1..]].concat(),
                    &[states, &[state]].concat(),
                    datatype,
                    level,
                )
        })
}

#[test]
fn agrees_with_trying_every_order() {
    let mut rng = ChaCha8Rng::seed_from_u64(1);
    let mut illegal = 0;
    for datatype in [Datatype::List, Datatype::Register].repeat(1_000) {
        let history = random_history(&mut rng, datatype);
        for level in [Isolation::Snapshot, Isolation::Serializable, Isolation::StrictSerializable] {
            let expected =
                is_legal(&Vec::from_iter(&history), &[State::default()], datatype, level);
            illegal += u32::from(!expected);
            let verdict = check(&history, datatype, level);
            assert_ne!(verdict, Verdict::Undecided, "{level:?} {datatype:?} {history:?}");
            assert_eq!(
                verdict == Verdict::Valid,
                expected,
                "{level:?} {datatype:?} {verdict:?} {history:?}"
            );
        }
    }
    assert!((1_000..5_000).contains(&illegal), "{illegal}");
}

/// Returns the history of a database with snapshot isolation, whose first committer wins.
fn snapshot_history(rng: &mut ChaCha8Rng, length: u64, keys: u64) -> Vec<Transaction> {
    let mut versions = alloc::collections::BTreeMap::<u64, Vec<(u64, i64)>>::new();
    let mut history = Vec::new();
    for commit in (1..=length).map(|index| 100 + 10 * index) {
        let start = commit - rng.random_range(1..60);
        let first = rng.random_range(0..keys);
        let mut steps = Vec::new();
        let mut has_conflict = false;
        for key in (first..first + rng.random_range(1..4)).map(|key| key % keys) {
            let mut writes = versions.entry(key).or_default().iter().rev();
            if rng.random() {
                has_conflict |= writes.any(|(at, _)| *at > start);
                steps.push((key, Access::Write(commit.cast_signed())));
            } else {
                let visible = writes.find(|(at, _)| *at <= start).map(|(_, value)| *value);
                steps.push((key, Access::Read(Vec::from_iter(visible))));
            }
        }
        for (key, access) in steps.iter().filter(|_| !has_conflict) {
            if let Access::Write(value) = access {
                versions.entry(*key).or_default().push((commit, *value));
            }
        }
        let reply = commit + rng.random_range(0..15);
        let outcome = if has_conflict { Outcome::Aborted } else { Outcome::Committed(reply) };
        history.push(Transaction { steps, invoked_at: start - rng.random_range(0..15), outcome });
    }
    history
}

#[test]
fn a_database_with_snapshot_isolation_passes() {
    for (seed, length) in (0..).zip([50, 300, 2_000].repeat(10)) {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let history = snapshot_history(rng, length, 4 + seed);
        let verdict = check(&history, Datatype::Register, Isolation::Snapshot);
        assert_eq!(verdict, Verdict::Valid, "seed {seed}");
    }
}

#[test]
fn transactions_on_other_keys_change_no_verdict() {
    let rng = &mut ChaCha8Rng::seed_from_u64(2);
    let is_valid = |history: &[Transaction], level| {
        let verdict = check(history, Datatype::Register, level);
        assert_ne!(verdict, Verdict::Undecided, "{history:?}");
        verdict == Verdict::Valid
    };
    for _ in 0..300 {
        let history = random_history(rng, Datatype::Register);
        let others = (10..40).flat_map(|key| {
            let steps =
                [1, 2].map(|value| [Access::Write(value), Access::Read(alloc::vec![value])]);
            steps.into_iter().flatten().map(move |access| Transaction {
                steps: alloc::vec![(key, access)],
                invoked_at: 0,
                outcome: Outcome::Committed(1_000),
            })
        });
        let padded = Vec::from_iter(history.iter().cloned().chain(others));
        for level in [Isolation::Snapshot, Isolation::Serializable] {
            assert_eq!(is_valid(&padded, level), is_valid(&history, level), "{history:?}");
        }
    }
}
