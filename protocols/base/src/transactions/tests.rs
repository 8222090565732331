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
            match check(&history, datatype, level) {
                Verdict::NoKnownAnomaly => assert_eq!(level, Isolation::Snapshot),
                verdict => assert_eq!(
                    verdict == Verdict::Valid,
                    expected,
                    "{level:?} {datatype:?} {verdict:?} {history:?}"
                ),
            }
        }
    }
    assert!((1_000..5_000).contains(&illegal), "{illegal}");
}

/// These transactions may have overwritten each other in opposite orders.
#[test]
fn read_uncommitted_on_registers_reports_its_limit() {
    let write = |value| Transaction {
        steps: alloc::vec![(0, Access::Write(value)), (1, Access::Write(value))],
        invoked_at: 0,
        outcome: Outcome::Committed(1),
    };
    assert_eq!(
        check(&[write(1), write(2)], Datatype::Register, Isolation::ReadUncommitted),
        Verdict::NoKnownAnomaly
    );
}

/// All transactions use one key, so that explicit real-time edges or anti-dependencies would be
/// quadratic.
#[test]
fn the_graph_is_linear_in_the_history() {
    let transaction = |at: u64| Transaction {
        steps: alloc::vec![(
            0,
            if at < 500 { Access::Read(Vec::new()) } else { Access::Write(at.cast_signed()) }
        )],
        invoked_at: at,
        outcome: Outcome::Committed(at + 100),
    };
    let history = Vec::from_iter((0..1_000).map(transaction));
    for datatype in [Datatype::List, Datatype::Register] {
        assert!(
            Inference::new(&history, datatype, Isolation::StrictSerializable)
                .unwrap()
                .graph
                .edges
                .len()
                < 5_000
        );
    }
}
