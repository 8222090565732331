//! Example-based and model-based tests of the queue's ordering.

use std::collections::BTreeMap;

use proptest::prelude::*;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use super::*;

/// The queue together with a reference model, which is a map ordered by time and push count. Each
/// entry's `handle` is its push count.
#[derive(Default)]
struct CheckedQueue {
    queue: EventQueue,
    model: BTreeMap<(u64, u32), QueueEntry>,
    pushes: u32,
}

impl CheckedQueue {
    fn push(&mut self, at: u64) {
        let entry = QueueEntry { at, node: self.pushes % 7, handle: self.pushes };
        self.model.insert((at, self.pushes), entry);
        self.queue.push(entry);
        self.pushes += 1;
    }

    fn next_at(&mut self) {
        assert_eq!(self.queue.next_at(), self.model.keys().next().map(|&(at, _)| at));
    }

    fn pop(&mut self) -> Option<u64> {
        let expected = self.model.pop_first().map(|(_, entry)| entry);
        assert_eq!(self.queue.pop(), expected);
        assert_eq!(self.queue.len(), self.model.len());
        assert_eq!(self.queue.is_empty(), self.model.is_empty());
        expected.map(|entry| entry.at)
    }

    fn drain(&mut self) {
        while self.pop().is_some() {}
        self.next_at();
    }
}

/// Returns 44 random bits.
fn draw(random: &mut ChaCha8Rng) -> u64 {
    random.next_u64() >> 20
}

#[test]
fn entry_is_16_bytes() {
    // The memory limit assumes this size for each queue entry.
    assert_eq!(size_of::<QueueEntry>(), 16);
}

#[test]
fn equal_times_pop_in_fifo_order() {
    // A single chunk is sorted, whereas several chunks with equal times are moved as a whole.
    for count in [2, CHUNK_LEN, CHUNK_LEN + 1, 1000] {
        let mut queue = CheckedQueue::default();
        (0..count).for_each(|_| queue.push(5_000_000));
        queue.push(4_999_999);
        queue.drain();
    }
}

#[test]
fn ties_stay_in_fifo_order_after_cascading() {
    // The entries are cascaded several times before they are sorted.
    let mut queue = CheckedQueue::default();
    let mut random = ChaCha8Rng::seed_from_u64(1);
    (0..5000).for_each(|_| queue.push(1_000_000 + draw(&mut random) % 40));
    queue.drain();
}

#[test]
fn handles_minimum_and_maximum_times() {
    // The wheel covers all 64 bits, and the end of its last slot must not overflow.
    let mut queue = CheckedQueue::default();
    for at in [u64::MAX, 0, u64::MAX - 1, 1, 1 << 63, (1 << 63) - 1, u64::MAX, 0] {
        (0..40).for_each(|_| queue.push(at));
    }
    while queue.pop() != Some(u64::MAX) {}
    // FIFO order also holds at the maximum time.
    (0..100).for_each(|_| queue.push(u64::MAX));
    queue.drain();
}

#[test]
fn ping_pong_never_touches_the_wheel() {
    // Using the wheel would be three times as expensive.
    let mut queue = CheckedQueue::default();
    queue.push(1_000_000);
    queue.push(1_000_000);
    for _ in 0..1000 {
        let now = queue.pop().expect("two entries should be pending");
        queue.push(now + 1_000_000);
    }
    assert!(queue.queue.wheel.entries.is_empty());
}

#[test]
fn push_at_current_time_goes_after_pending_ties() {
    // A message with zero delay must not be reordered before other events at the same time.
    let mut queue = CheckedQueue::default();
    (0..200).for_each(|_| queue.push(77_000));
    (0..200).for_each(|_| queue.push(77_001));
    for _ in 0..1000 {
        let now = queue.pop().expect("the queue should not be empty");
        queue.push(now);
    }
    queue.drain();
}

#[test]
fn push_in_the_past_panics() {
    // Pushing at the last popped time is allowed, but an earlier time would make the clock run
    // backward.
    let mut queue = EventQueue::new();
    queue.push(QueueEntry { at: 9, node: 0, handle: 0 });
    queue.pop();
    queue.push(QueueEntry { at: 9, node: 0, handle: 0 });
    let push_result =
        std::panic::catch_unwind(move || queue.push(QueueEntry { at: 8, node: 0, handle: 0 }));
    assert!(push_result.is_err());
}

#[test]
fn ascending_pushes_use_the_wheel_after_one_chunk() {
    // Each entry could be appended to `bottom`, but later inserts into a long `bottom` would be
    // expensive.
    let mut queue = CheckedQueue::default();
    (0..1000).for_each(|at| queue.push(at));
    assert_eq!(queue.queue.bottom.len(), CHUNK_LEN);
    queue.drain();
}

#[test]
fn bottom_spills_when_inserts_get_expensive() {
    // A single distant timer pushes the horizon far out, so all later pushes start as inserts into
    // `bottom`.
    let mut queue = CheckedQueue::default();
    let mut random = ChaCha8Rng::seed_from_u64(2);
    queue.push(1 << 40);
    for _ in 0..10_000 {
        queue.push((draw(&mut random) % 1000) << 20);
    }
    assert!(queue.queue.bottom.len() < 4 * MAX_SHIFT);
    queue.drain();
}

#[test]
fn lowering_the_horizon_after_next_at_preserves_order() {
    // `next_at` moves the horizon far past the last popped time and leaves entries on the low
    // levels. Pushing earlier entries then causes a spill. After the spill, the old low levels no
    // longer hold the earliest entries.
    let mut queue = CheckedQueue::default();
    let mut random = ChaCha8Rng::seed_from_u64(3);
    queue.push(5);
    for _ in 0..500 {
        queue.push(0x12_0000 + draw(&mut random) % 0x4000);
    }
    assert_eq!(queue.pop(), Some(5));
    queue.next_at();
    for round in 0..20 {
        for _ in 0..100 {
            queue.push(6 + round + draw(&mut random) % 0x11_0000);
        }
        queue.next_at();
    }
    queue.drain();
}

#[test]
fn steady_state_does_not_allocate() {
    // The only allocations are the fixed-size chunks and the ring buffer of `bottom`.
    let mut event_queue = EventQueue::new();
    let mut random = ChaCha8Rng::seed_from_u64(4);
    let mut run_rounds = |queue: &mut EventQueue, count: u32| {
        for handle in 0..count {
            let now = if handle < 3000 && queue.len() < 3000 {
                0
            } else {
                queue.pop().expect("3000 entries should be pending").at
            };
            queue.push(QueueEntry { at: now + draw(&mut random) % 10_000_000, node: 0, handle });
        }
    };
    run_rounds(&mut event_queue, 100_000);
    let allocation_sizes = |queue: &EventQueue| {
        let wheel = &queue.wheel;
        assert_eq!(wheel.entries.len(), wheel.links.len() * CHUNK_LEN);
        let capacity = wheel.entries.capacity() + wheel.links.capacity();
        (wheel.links.len(), capacity + queue.bottom.capacity())
    };
    let before = allocation_sizes(&event_queue);
    run_rounds(&mut event_queue, 300_000);
    assert_eq!(allocation_sizes(&event_queue), before);
    // At most one chunk per slot is partially filled, so 3000 entries in about twenty slots need
    // fewer than 150 chunks.
    assert!(before.0 < 200, "{before:?}");
}

#[derive(Clone, Copy, Debug)]
enum Step {
    /// Pushes this many entries, each at the last popped time plus a delay.
    Push(u64),
    Pop(u64),
    NextAt,
    /// Performs this many hold operations, each a pop followed by a push at a later time.
    Hold(u64),
}

/// A distribution of delays, computed from random bits.
#[derive(Clone, Copy, Debug)]
enum DelayDistribution {
    Below(u64),
    /// Delays with a uniformly distributed bit length.
    Wide,
    /// A few widely spaced values.
    Ties,
    /// Mostly short delays with rare very long ones.
    NearAndFar,
}

impl DelayDistribution {
    fn delay(self, random: u64) -> u64 {
        match self {
            DelayDistribution::Below(limit) => random % limit,
            DelayDistribution::Wide => (random << 20) >> (random % 64),
            DelayDistribution::Ties => (random % 3) << (random % 2 * 17),
            DelayDistribution::NearAndFar if random.is_multiple_of(50) => random % (1 << 40),
            DelayDistribution::NearAndFar => random % 64,
        }
    }
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        4 => (1..10u64).prop_map(Step::Push),
        3 => (60..400u64).prop_map(Step::Push),
        4 => (1..10u64).prop_map(Step::Pop),
        2 => (30..300u64).prop_map(Step::Pop),
        3 => Just(Step::NextAt),
        2 => (1..200u64).prop_map(Step::Hold),
    ];
    prop::collection::vec(step, 1..40)
}

fn distribution() -> impl Strategy<Value = DelayDistribution> {
    prop_oneof![
        (0..48u32).prop_map(|bits| DelayDistribution::Below(1 << bits)),
        Just(DelayDistribution::Wide),
        Just(DelayDistribution::Ties),
        Just(DelayDistribution::NearAndFar),
    ]
}

proptest! {
    #[test]
    fn matches_reference_model(
        start in prop_oneof![Just(0), any::<u64>(), Just(u64::MAX - 1000)],
        steps in steps(),
        distributions in prop::collection::vec(distribution(), 1..4),
        seed in any::<u64>(),
    ) {
        let (mut queue, mut now) = (CheckedQueue::default(), start);
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        if start > 0 {
            queue.push(start);
            queue.pop();
        }
        for (step, delays) in steps.into_iter().zip(distributions.into_iter().cycle()) {
            let mut push = |queue: &mut CheckedQueue, now: u64| queue.push(now.saturating_add(delays.delay(draw(&mut random))));
            match step {
                Step::Push(count) => (0..count).for_each(|_| push(&mut queue, now)),
                Step::Pop(count) => (0..count).for_each(|_| now = queue.pop().unwrap_or(now)),
                Step::NextAt => queue.next_at(),
                Step::Hold(count) => for _ in 0..count {
                    now = queue.pop().unwrap_or(now);
                    push(&mut queue, now);
                },
            }
        }
        queue.drain();
    }
}
