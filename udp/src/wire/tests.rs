//! Tests of the wire format's guarantees: messages round-trip, invalid datagrams are rejected, memory is bounded, and
//! the counters always account for every datagram, frame and fragment.

use std::collections::BTreeMap;

use abstractions::link::Keyring;
use proptest::prelude::*;
use proptest::test_runner::Config;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::{SimDuration, SimTime};

use super::frame::{Frame, FrameHeader};
use super::*;

/// Returns `length` pseudorandom bytes determined by `seed`.
fn bytes(seed: u64, length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    ChaCha8Rng::seed_from_u64(seed).fill_bytes(&mut bytes);
    bytes
}

fn cluster() -> Cluster {
    Cluster::new("test")
}

fn at(ms: u64) -> SimTime {
    SimTime::ZERO.after(SimDuration::from_millis(ms))
}

fn message(number: u64, length: usize) -> Message {
    Message {
        from: NodeId(1),
        to: Recipients::One(NodeId(2)),
        incarnation: 0,
        number,
        event: 300,
        depth: 4,
        sent: at(1_500),
        delay: SimDuration::from_micros(250),
        body: bytes(number, length),
    }
}

fn encode_all(messages: &[Message]) -> Vec<Vec<u8>> {
    let mut encoder = Encoder::new(&cluster(), &Bounds::STANDARD);
    let mut datagrams = Vec::new();
    for message in messages {
        encoder
            .push(message, |bytes| datagrams.push(bytes.to_vec()))
            .unwrap();
    }
    encoder.flush(|bytes| datagrams.push(bytes.to_vec()));
    for datagram in &datagrams {
        assert!((DATAGRAM_MIN..=DATAGRAM_MAX).contains(&datagram.len()));
    }
    datagrams
}

/// Builds a correctly tagged datagram from arbitrary frames, as a misbehaving cluster member could.
fn tagged_datagram(frames: &[Frame<'_>]) -> Vec<u8> {
    let mut bytes = HEADER.to_vec();
    for frame in frames {
        let mut buffer = [0; 2_000];
        let length = frame.write(&mut buffer).unwrap();
        bytes.extend_from_slice(&buffer[..length]);
    }
    append_tag(bytes)
}

fn append_tag(mut bytes: Vec<u8>) -> Vec<u8> {
    let tag = cluster().tag(&bytes, NodeId(0)).unwrap();
    bytes.extend_from_slice(&tag);
    bytes
}

/// Builds a datagram with one fragment that covers `offset..end` of the body and claims a total length of `total`.
fn part(of: &Message, offset: usize, end: usize, total: usize) -> Vec<u8> {
    let mut list = Vec::new();
    tagged_datagram(&[Frame::Part {
        head: FrameHeader::of(of, &mut list).unwrap(),
        total: u32::try_from(total).unwrap(),
        offset: u32::try_from(offset).unwrap(),
        bytes: &of.body[offset..end],
    }])
}

/// A decoder whose counter invariants are checked after every datagram.
struct CheckedDecoder {
    decoder: Decoder,
    bounds: Bounds,
    messages: Vec<Message>,
}

impl CheckedDecoder {
    fn new(bounds: Bounds) -> CheckedDecoder {
        CheckedDecoder {
            decoder: Decoder::new(&cluster(), &bounds),
            bounds,
            messages: Vec::new(),
        }
    }

    fn open(&mut self, datagram: &[u8], now: SimTime) -> Result<(), RejectReason> {
        let messages = &mut self.messages;
        let result = self
            .decoder
            .decode(datagram, now, |message| messages.push(message.clone()));
        let counts = self.counts();
        assert_eq!(counts.violated_invariant(), None, "{counts:?}");
        assert_eq!(counts.messages(), self.messages.len() as u64);
        assert!(self.decoder.table_bytes() <= self.bounds.table_bytes_max);
        result
    }

    fn counts(&self) -> Counts {
        *self.decoder.counts()
    }
}

fn to() -> impl Strategy<Value = Recipients> {
    prop_oneof![
        (0..3_u32).prop_map(|id| Recipients::One(NodeId(id))),
        proptest::collection::btree_set(0..40_u32, 1..20)
            .prop_map(|ids| Recipients::Many(ids.into_iter().map(NodeId).collect())),
        proptest::collection::btree_set(any::<u32>(), 1..60)
            .prop_map(|ids| Recipients::Many(ids.into_iter().map(NodeId).collect())),
    ]
}

fn any_message() -> impl Strategy<Value = Message> {
    let length = prop_oneof![4 => 0..300_usize, 2 => 1_000..1_300_usize, 2 => 0..70_000_usize];
    let small = (0..3_u32, to(), 0..2_u32, any::<u32>());
    let large = (any::<u64>(), any::<u64>(), any::<u64>(), any::<u64>());
    (small, large, length).prop_map(|(small, large, length)| Message {
        from: NodeId(small.0),
        to: small.1,
        incarnation: small.2,
        depth: small.3,
        number: 0,
        event: large.0,
        sent: SimTime::from_nanos(large.1),
        delay: SimDuration::from_nanos(large.2),
        body: bytes(large.3, length),
    })
}

/// Encodes and decodes numbered messages. Each datagram is delivered `copies` times, in an order shuffled by `seed`.
fn exchange(messages: &[Message], copies: usize, seed: Option<u64>) -> Result<(), TestCaseError> {
    let mut encoder = Encoder::new(&cluster(), &Bounds::STANDARD);
    let mut datagrams: Vec<Vec<u8>> = Vec::new();
    let mut sent = BTreeMap::new();
    for message in messages {
        let before = datagrams.len();
        let pushed = encoder.push(message, |bytes| datagrams.push(bytes.to_vec()));
        if message.body.len() > Bounds::STANDARD.message_bytes_max as usize {
            prop_assert_eq!(pushed, Err(TooLarge::Body));
            prop_assert_eq!(datagrams.len(), before);
            continue;
        }
        prop_assert_eq!(pushed, Ok(()));
        sent.insert(message.number, message);
    }
    encoder.flush(|bytes| datagrams.push(bytes.to_vec()));
    let mut all: Vec<&Vec<u8>> = datagrams.iter().collect();
    for _ in 1..copies {
        all.extend(&datagrams);
    }
    if let Some(seed) = seed {
        all.shuffle(&mut ChaCha8Rng::seed_from_u64(seed));
    }
    let mut checked = CheckedDecoder::new(Bounds::STANDARD);
    for datagram in &all {
        prop_assert!(datagram.len() <= DATAGRAM_MAX);
        prop_assert_eq!(checked.open(datagram, at(0)), Ok(()));
    }
    let mut delivered: BTreeMap<u64, usize> = BTreeMap::new();
    for message in &checked.messages {
        prop_assert_eq!(Some(&message), sent.get(&message.number));
        *delivered.entry(message.number).or_default() += 1;
    }
    for (number, times) in &delivered {
        prop_assert!(
            *times == 1 || *times == copies,
            "{number} came {times} times"
        );
        if sent[number].body.len() > DATAGRAM_MAX {
            prop_assert_eq!(*times, 1, "it was split");
        }
    }
    // At most 4 messages are incomplete at a time, so none is evicted.
    prop_assert_eq!(checked.counts().evicted, 0);
    prop_assert_eq!(delivered.len(), sent.len());
    prop_assert_eq!(checked.counts().unfinished, 0);
    if seed.is_none() && copies == 1 {
        let order: Vec<u64> = checked
            .messages
            .iter()
            .map(|message| message.number)
            .collect();
        prop_assert_eq!(order, sent.keys().copied().collect::<Vec<u64>>());
    }
    Ok(())
}

proptest! {
    #![proptest_config(Config { cases: 96, failure_persistence: None, ..Config::default() })]

    // The main property: every message is delivered intact despite reordering and duplication.
    #[test]
    fn messages_survive_reordering_and_duplication(
        mut messages in proptest::collection::vec(any_message(), 1..5),
        copies in 1..4_usize,
        seed in any::<Option<u64>>(),
    ) {
        for (number, message) in (0..).zip(&mut messages) {
            message.number = number;
        }
        exchange(&messages, copies, seed)?;
    }

    // Many small messages fill the datagrams completely.
    #[test]
    fn batched_small_messages_round_trip(
        lengths in proptest::collection::vec(0..200_usize, 1..200),
        copies in 1..3_usize,
        seed in any::<Option<u64>>(),
    ) {
        let messages: Vec<Message> = (0..).zip(lengths).map(|(n, length)| message(n, length)).collect();
        exchange(&messages, copies, seed)?;
    }

    // Shuffled fragments overflow the table. Some messages are lost, but none is created or duplicated.
    #[test]
    fn eviction_never_creates_or_duplicates_messages(count in 5..12_u64, seed in any::<u64>()) {
        let messages: Vec<Message> = (0..count).map(|n| message(n, 5_000)).collect();
        let mut datagrams = encode_all(&messages);
        datagrams.extend_from_within(..);
        datagrams.shuffle(&mut ChaCha8Rng::seed_from_u64(seed));
        let mut checked = CheckedDecoder::new(Bounds::STANDARD);
        for datagram in &datagrams {
            prop_assert_eq!(checked.open(datagram, at(0)), Ok(()));
        }
        let mut delivered: Vec<u64> = checked.messages.iter().map(|message| message.number).collect();
        for message in &checked.messages {
            prop_assert_eq!(message, &messages[usize::try_from(message.number).unwrap()]);
        }
        delivered.sort_unstable();
        let all = delivered.len();
        delivered.dedup();
        prop_assert_eq!(all, delivered.len());
    }
}

// Version 1 is frozen. These bytes were assembled by hand from the specification, and the tag was computed with
// another HMAC implementation.
#[test]
fn encoding_matches_version_1_test_vector() {
    let message = Message {
        from: NodeId(1),
        to: Recipients::Many([2, 3, 300].map(NodeId).to_vec()),
        incarnation: 5,
        number: 6,
        event: 300,
        depth: 7,
        sent: SimTime::from_nanos(8),
        delay: SimDuration::from_nanos(9),
        body: b"hello".to_vec(),
    };
    let mut single = message.clone();
    single.to = Recipients::One(NodeId(2));
    let datagrams = encode_all(&[message, single]);
    let hex: String = datagrams[0].iter().map(|b| format!("{b:02x}")).collect();
    assert_eq!(
        hex,
        concat!(
            "6d010000",
            "00",                               // whole
            "01",                               // from
            "01040200a802",                     // to, as gaps: 2, skip 0, skip 296
            "0506ac02070809",                   // incarnation, number, event, depth, sent, delay
            "0568656c6c6f",                     // body
            "00010002",                         // whole, from, single receiver
            "0506ac020708090568656c6c6f",       // as above
            "71e0cfd9eb8ac384891cb18b8ef62cc3", // tag
        )
    );
    assert_eq!(datagrams.len(), 1);
}

// Dense receiver ids take one bit each, so a group of 4,096 fits.
#[test]
fn large_groups_fit() {
    let mut message = message(1, 3_000);
    message.to = Recipients::Many((7..7 + 4_096).map(NodeId).collect());
    let mut checked = CheckedDecoder::new(Bounds::STANDARD);
    for datagram in encode_all(&[message.clone()]) {
        checked.open(&datagram, at(0)).unwrap();
    }
    assert_eq!(checked.messages, [message.clone()]);
    let mut encoder = Encoder::new(&cluster(), &Bounds::STANDARD);
    for too_many in [
        (0..4_097).map(NodeId).collect::<Vec<_>>(),
        (0..400).map(|n| NodeId(n * 1_000)).collect(),
    ] {
        message.to = Recipients::Many(too_many);
        let pushed = encoder.push(&message, |_| unreachable!());
        assert_eq!(pushed, Err(TooLarge::Receivers));
    }
    encoder.flush(|_| unreachable!());
}

// A body at the limit is accepted. A body one byte longer is rejected, and nothing is sent.
#[test]
fn oversized_body_is_rejected() {
    let mut encoder = Encoder::new(&cluster(), &Bounds::STANDARD);
    let pushed = encoder.push(&message(0, (64 << 10) + 1), |_| unreachable!());
    assert_eq!(pushed, Err(TooLarge::Body));
    encoder.flush(|_| unreachable!());
    assert_eq!(encoder.push(&message(0, 64 << 10), |_| ()), Ok(()));

    let large = Bounds {
        message_bytes_max: Bounds::MESSAGE_LIMIT,
        pair_bytes_max: 4 << 20,
        ..Bounds::STANDARD
    };
    let mut encoder = Encoder::new(&cluster(), &large);
    let mut checked = CheckedDecoder::new(large);
    let mut small = CheckedDecoder::new(Bounds::STANDARD);
    let longest = message(0, 1 << 20);
    encoder
        .push(&longest, |bytes| {
            checked.open(bytes, at(0)).unwrap();
            small.open(bytes, at(0)).unwrap();
        })
        .unwrap();
    encoder.flush(|bytes| checked.open(bytes, at(0)).unwrap());
    assert_eq!(checked.messages, [longest]);
    assert_eq!(small.counts().parts_too_large, small.counts().parts);
    assert_eq!(small.decoder.table_bytes(), 0);
}

#[test]
fn invalid_limits_are_reported() {
    assert_eq!(Bounds::STANDARD.validation_error(), None);
    for broken in [
        Bounds {
            message_bytes_max: 1_199,
            ..Bounds::STANDARD
        },
        Bounds {
            message_bytes_max: (1 << 20) + 1,
            ..Bounds::STANDARD
        },
        Bounds {
            unfinished_max: 0,
            ..Bounds::STANDARD
        },
        Bounds {
            pairs_max: 0,
            ..Bounds::STANDARD
        },
        Bounds {
            pair_bytes_max: 65_535,
            ..Bounds::STANDARD
        },
        Bounds {
            table_bytes_max: (256 << 10) - 1,
            ..Bounds::STANDARD
        },
    ] {
        assert!(broken.validation_error().is_some(), "{broken:?}");
    }
}

// Each check has its own counter, and only the first failed check is counted.
#[test]
fn first_failed_check_determines_reject_reason() {
    let good = encode_all(&[message(1, 10)]).remove(0);
    let changed = |index: usize| {
        let mut bytes = good.clone();
        bytes[index] ^= 0x80;
        bytes
    };
    let mut short = changed(0);
    short.truncate(20);
    let mut long = changed(0);
    long.resize(1_201, 0);
    let mut list = Vec::new();
    let small = message(1, 0);
    let head = FrameHeader::of(&small, &mut list).unwrap();
    let many_frames = [Frame::Whole { head, body: &[] }; FRAMES_MAX + 1];
    let mut foreign = Vec::new();
    let mut encoder = Encoder::new(&Cluster::new("other"), &Bounds::STANDARD);
    encoder.push(&message(1, 10), |_| ()).unwrap();
    encoder.flush(|bytes| foreign = bytes.to_vec());
    let mut half = untagged_datagram(&many_frames[..2]);
    half.push(0);
    let cases = [
        (Vec::new(), RejectReason::TooShort),
        (short, RejectReason::TooShort),
        (long, RejectReason::TooLong),
        (changed(0), RejectReason::Magic),
        (changed(1), RejectReason::Version),
        (changed(2), RejectReason::Flags),
        (changed(3), RejectReason::Flags),
        (changed(4), RejectReason::Tag),
        (foreign, RejectReason::Tag),
        (append_tag(half), RejectReason::Malformed),
        (tagged_datagram(&many_frames), RejectReason::TooManyFrames),
    ];
    let mut checked = CheckedDecoder::new(Bounds::STANDARD);
    for (datagram, why) in &cases {
        assert_eq!(checked.open(datagram, at(0)), Err(*why));
    }
    let counts = checked.counts();
    let expected = Counts {
        datagrams: 11,
        too_short: 2,
        too_long: 1,
        bad_magic: 1,
        bad_version: 1,
        bad_flags: 2,
        bad_tag: 2,
        malformed: 1,
        too_many_frames: 1,
        ..Counts::default()
    };
    assert_eq!(counts, expected);
    assert_eq!(
        checked.open(&tagged_datagram(&many_frames[1..]), at(0)),
        Ok(())
    );
    assert_eq!(checked.counts().whole, 64);
}

// The encoder never produces receiver lists that are empty, too long or past the maximum id.
#[test]
fn invalid_receiver_lists_are_malformed() {
    let list = |form: &[u8], bytes: usize, byte: u8| {
        let length = u8::try_from(bytes % 128).unwrap() | 0x80;
        let high = u8::try_from(bytes / 128).unwrap();
        let mut frame = [&HEADER[..], &[0, 1], form, &[length, high]].concat();
        frame.resize(frame.len() + bytes, byte);
        frame.extend_from_slice(&[0; 7]); // the rest of the frame header, and an empty body
        append_tag(frame)
    };
    let last = [2, 0xff, 0xff, 0xff, 0xff, 0x0f];
    let mut checked = CheckedDecoder::new(Bounds::STANDARD);
    for (datagram, result) in [
        (list(&[1], 512, 0), Ok(())),
        (list(&[1], 513, 0), Err(RejectReason::Malformed)),
        (list(&[1], 0, 0), Err(RejectReason::Malformed)),
        (list(&[1], 9, 0x80), Err(RejectReason::Malformed)),
        (list(&[2, 9], 512, 1), Ok(())),
        (list(&[2, 9], 513, 1), Err(RejectReason::Malformed)),
        (list(&[2, 9], 5, 0), Err(RejectReason::Malformed)),
        (list(&last, 1, 1), Ok(())),
        (list(&last, 1, 2), Err(RejectReason::Malformed)),
        (list(&[3], 1, 1), Err(RejectReason::Malformed)),
    ] {
        assert_eq!(checked.open(&datagram, at(0)), result);
    }
    assert_eq!(
        checked.messages[2].to,
        Recipients::Many(vec![NodeId(u32::MAX)])
    );
}

// The encoder respects the decoder's limit on frames per datagram.
#[test]
fn encoder_respects_frame_limit() {
    let mut tiny = message(0, 0);
    (tiny.event, tiny.sent, tiny.delay) = (0, at(0), SimDuration::ZERO);
    let datagrams = encode_all(&vec![tiny; FRAMES_MAX + 1]);
    assert_eq!(datagrams.len(), 2);
    let mut checked = CheckedDecoder::new(Bounds::STANDARD);
    for datagram in &datagrams {
        checked.open(datagram, at(0)).unwrap();
    }
    assert_eq!(checked.messages.len(), FRAMES_MAX + 1);
}

fn untagged_datagram(frames: &[Frame<'_>]) -> Vec<u8> {
    let mut bytes = tagged_datagram(frames);
    bytes.truncate(bytes.len() - TAG_LEN);
    bytes
}

/// Returns sample messages of several kinds and the datagrams that encode them.
fn samples() -> (Vec<Message>, Vec<Vec<u8>>) {
    let mut messages: Vec<Message> = (0..8).map(|n| message(n, 64)).collect();
    messages.extend((8..10).map(|n| message(n, 2_500)));
    messages[3].to = Recipients::Many((0..90).map(|n| NodeId(n * 3)).collect());
    messages[9].to = Recipients::Many([4, 1_000, u32::MAX].map(NodeId).to_vec());
    let datagrams = encode_all(&messages);
    (messages, datagrams)
}

// Corruption in transit never causes a panic or delivers a message that was not sent.
#[test]
fn corrupted_datagrams_are_rejected() {
    let (messages, datagrams) = samples();
    let mut checked = CheckedDecoder::new(Bounds::STANDARD);
    for datagram in &datagrams {
        for length in 0..datagram.len() {
            assert!(checked.open(&datagram[..length], at(0)).is_err());
        }
        for bit in 0..datagram.len() * 8 {
            let mut bytes = datagram.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert!(checked.open(&bytes, at(0)).is_err());
        }
    }
    let mut random = ChaCha8Rng::seed_from_u64(7);
    for _ in 0..20_000 {
        let mut bytes = datagrams.choose(&mut random).unwrap().clone();
        mutate(&mut bytes, &mut random);
        let opened = checked.open(&bytes, at(0)).is_ok();
        assert_eq!(opened, datagrams.contains(&bytes));
    }
    for length in 0..=1_500 {
        for _ in 0..4 {
            let mut bytes = vec![0; length];
            random.fill_bytes(&mut bytes);
            assert!(checked.open(&bytes, at(0)).is_err());
            if let Some(header) = bytes.first_chunk_mut() {
                *header = HEADER;
            }
            assert!(checked.open(&bytes, at(0)).is_err());
        }
    }
    assert!(
        checked
            .messages
            .iter()
            .all(|message| messages.contains(message))
    );
}

// The parser and the reassembly table tolerate garbage with a valid tag. The bounds are small, so that every limit is
// reached.
#[test]
fn garbage_with_valid_tag_is_tolerated() {
    let (_, datagrams) = samples();
    let tight = Bounds {
        message_bytes_max: 4_000,
        unfinished_max: 2,
        finished_max: 1,
        pair_bytes_max: 5_000,
        pairs_max: 3,
        table_bytes_max: 140_000,
        reassembly_timeout: SimDuration::from_millis(50),
    };
    let mut random = ChaCha8Rng::seed_from_u64(8);
    for bounds in [tight, Bounds::STANDARD] {
        let mut checked = CheckedDecoder::new(bounds);
        for round in 0..20_000 {
            let mut bytes = datagrams.choose(&mut random).unwrap().clone();
            bytes.truncate(bytes.len() - TAG_LEN);
            // Frame headers and fragment offsets are at the start of the datagram.
            let front = bytes.len().min(60);
            for _ in 0..random.random_range(1..=3) {
                let index = random.random_range(HEADER.len()..front);
                bytes[index] ^= 1 << random.random_range(0..8);
            }
            let _ = checked.open(&append_tag(bytes), at(round / 4));
        }
        for length in 5..=1_184 {
            let mut bytes = vec![0; length];
            random.fill_bytes(&mut bytes);
            bytes[..4].copy_from_slice(&HEADER);
            bytes[4] &= 1;
            let _ = checked.open(&append_tag(bytes), at(6_000));
        }
        let counts = checked.counts();
        assert!(counts.malformed > 100 && counts.opened > 100, "{counts:?}");
        assert!(counts.parts_misplaced > 0 && counts.parts_contradicting > 0);
        assert!(counts.evicted > 0);
    }
}

/// Randomly flips bits, replaces or inserts bytes, truncates, or repeats a suffix.
fn mutate(bytes: &mut Vec<u8>, random: &mut ChaCha8Rng) {
    for _ in 0..random.random_range(1..=4) {
        let index = random.random_range(0..bytes.len());
        match random.random_range(0..6) {
            0 => bytes[index] = random.random(),
            1 => bytes.truncate(index.max(1)),
            2 => bytes.extend_from_within(index..),
            3 => bytes.insert(index, random.random()),
            _ => bytes[index] ^= 1 << random.random_range(0..8),
        }
    }
}

// Conflicting fragments are dropped, and the message is reassembled from those that arrived first.
#[test]
fn conflicting_fragments_are_dropped() {
    let sent = message(1, 3_000);
    let mut other = message(1, 3_000);
    other.body = message(2, 3_000).body;
    let mut head = sent.clone();
    head.depth += 1;
    let mut checked = CheckedDecoder::new(Bounds::STANDARD);
    let mut open = |bytes: Vec<u8>| {
        checked.open(&bytes, at(0)).unwrap();
        checked.counts()
    };
    open(part(&sent, 1_000, 2_000, 3_000));
    assert_eq!(open(part(&sent, 1_000, 2_000, 3_000)).parts_repeated, 1);
    assert_eq!(open(part(&other, 1_000, 2_000, 3_000)).parts_overlapping, 1);
    assert_eq!(open(part(&sent, 999, 1_600, 3_000)).parts_overlapping, 2);
    assert_eq!(open(part(&sent, 1_999, 3_000, 3_000)).parts_overlapping, 3);
    assert_eq!(open(part(&sent, 400, 1_001, 3_000)).parts_overlapping, 4);
    assert_eq!(open(part(&sent, 0, 1_000, 3_001)).parts_contradicting, 1);
    assert_eq!(open(part(&head, 0, 1_000, 3_000)).parts_contradicting, 2);
    assert_eq!(open(part(&sent, 0, 511, 3_000)).parts_misplaced, 1);
    assert_eq!(open(part(&sent, 0, 0, 3_000)).parts_misplaced, 2);
    assert_eq!(open(part(&sent, 0, 0, 0)).parts_misplaced, 3);
    assert_eq!(open(part(&sent, 2_000, 3_000, 2_999)).parts_misplaced, 4);
    assert_eq!(open(part(&sent, 0, 1_000, 65_537)).parts_too_large, 1);
    let counts = open(part(&sent, 2_000, 3_000, 3_000));
    assert_eq!((counts.parts_waiting, counts.joined), (2, 0));
    let counts = open(part(&sent, 0, 1_000, 3_000));
    assert_eq!((counts.parts_waiting, counts.joined), (0, 1));
    assert_eq!(open(part(&sent, 0, 1_000, 3_000)).parts_late, 1);
    assert_eq!(checked.messages, [sent]);
}

// A pair's fifth incomplete message evicts its oldest. Equal sequence numbers in other pairs or incarnations do not
// collide.
#[test]
fn oldest_incomplete_message_is_evicted() {
    let mut checked = CheckedDecoder::new(Bounds::STANDARD);
    let mut stranger = message(0, 3_000);
    stranger.to = Recipients::One(NodeId(9));
    checked
        .open(&part(&stranger, 0, 1_000, 3_000), at(0))
        .unwrap();
    for number in 0..5 {
        let first = part(&message(number, 2_000), 0, 1_000, 2_000);
        checked.open(&first, at(number)).unwrap();
    }
    assert_eq!(checked.counts().evicted, 1);
    let mut restarted = message(4, 2_000);
    restarted.incarnation = 1;
    checked
        .open(&part(&restarted, 0, 1_000, 2_000), at(9))
        .unwrap();
    assert_eq!(checked.counts().evicted, 2);
    for number in 2..5 {
        let last = part(&message(number, 2_000), 1_000, 2_000, 2_000);
        checked.open(&last, at(9)).unwrap();
    }
    checked
        .open(&part(&restarted, 1_000, 2_000, 2_000), at(9))
        .unwrap();
    checked
        .open(&part(&stranger, 1_000, 2_000, 3_000), at(9))
        .unwrap();
    checked
        .open(&part(&stranger, 2_000, 3_000, 3_000), at(9))
        .unwrap();
    let delivered: Vec<u64> = checked
        .messages
        .iter()
        .map(|message| message.number)
        .collect();
    assert_eq!(delivered, [2, 3, 4, 4, 0]);
    let counts = checked.counts();
    assert_eq!((counts.parts_evicted, counts.parts_waiting), (2, 0));
}

// With long messages, the byte limit of a pair applies before its message limit.
#[test]
fn bytes_of_a_pair_are_bounded() {
    let bounds = Bounds {
        message_bytes_max: 4_000,
        pair_bytes_max: 5_000,
        ..Bounds::STANDARD
    };
    let mut checked = CheckedDecoder::new(bounds);
    let messages: Vec<Message> = (0..3).map(|number| message(number, 3_000)).collect();
    for (offset, last) in [(0, 3), (1_000, 2)] {
        for sent in &messages[..last] {
            let bytes = part(sent, offset, offset + 1_000, 3_000);
            checked.open(&bytes, at(0)).unwrap();
        }
    }
    // Three first fragments and two second fragments reach the byte limit exactly.
    assert_eq!(checked.counts().parts_waiting, 5);
    checked
        .open(&part(&messages[2], 1_000, 1_001, 1_001), at(0))
        .unwrap();
    assert_eq!(checked.counts().parts_contradicting, 1);
    checked
        .open(&part(&messages[2], 1_000, 2_000, 3_000), at(0))
        .unwrap();
    let counts = checked.counts();
    assert_eq!((counts.evicted, counts.parts_evicted), (1, 2));
    for sent in &messages[1..] {
        checked
            .open(&part(sent, 2_000, 3_000, 3_000), at(0))
            .unwrap();
    }
    assert_eq!(checked.messages, messages[1..]);
}

// A message expires one nanosecond after the five-second timeout. So does the id of a completed message.
#[test]
fn incomplete_messages_expire() {
    let sent = message(1, 2_000);
    let first = part(&sent, 0, 1_000, 2_000);
    let last = part(&sent, 1_000, 2_000, 2_000);
    let mut checked = CheckedDecoder::new(Bounds::STANDARD);
    checked.open(&first, at(1)).unwrap();
    checked.open(&last, at(5_001)).unwrap();
    assert_eq!(checked.counts().joined, 1);
    checked.open(&first, at(5_001)).unwrap();
    assert_eq!(checked.counts().parts_late, 1);

    let late = at(5_001).after(SimDuration::from_nanos(1));
    checked.open(&first, late).unwrap();
    assert_eq!(checked.counts().unfinished, 1);
    checked.open(&last, at(20_000)).unwrap();
    let counts = checked.counts();
    assert_eq!((counts.expired, counts.parts_expired), (1, 1));
    assert_eq!((counts.unfinished, counts.joined), (1, 1));
    checked.decoder.expire(at(40_000));
    let counts = checked.counts();
    assert_eq!((counts.expired, counts.violated_invariant()), (2, None));
    assert_eq!(checked.decoder.table_bytes(), 0);
    // Nothing expires when the clock steps backward.
    checked.open(&first, at(40_000)).unwrap();
    checked.open(&last, at(1)).unwrap();
    assert_eq!(checked.messages, [sent.clone(), sent]);
}

// Under a flood of first fragments from many senders, memory stays bounded and a correct sender's message is still
// delivered.
#[test]
fn fragment_flood_uses_bounded_memory() {
    let bounds = Bounds {
        table_bytes_max: 2 << 20,
        ..Bounds::STANDARD
    };
    let mut checked = CheckedDecoder::new(bounds);
    let mut flood = message(0, 1_000);
    for number in 0..20_000_u32 {
        flood.from = NodeId(number % 1_000 + 10);
        flood.number = u64::from(number);
        checked
            .open(&part(&flood, 0, 1_000, 65_536), at(0))
            .unwrap();
    }
    let counts = checked.counts();
    assert!((900..1_000).contains(&counts.unfinished), "{counts:?}");
    assert_eq!(counts.unfinished + counts.evicted, 20_000);
    // Second fragments also count toward the limit.
    for number in 19_000..20_000_u32 {
        flood.from = NodeId(number % 1_000 + 10);
        flood.number = u64::from(number);
        flood.body = vec![0; 2_000];
        let second = part(&flood, 1_000, 2_000, 65_536);
        checked.open(&second, at(0)).unwrap();
    }
    let honest = message(1, 60_000);
    for datagram in encode_all(std::slice::from_ref(&honest)) {
        checked.open(&datagram, at(0)).unwrap();
    }
    assert_eq!(checked.messages, [honest]);

    // With enough memory, the limit on the number of pairs applies.
    let bounds = Bounds {
        pairs_max: 500,
        ..Bounds::STANDARD
    };
    let mut checked = CheckedDecoder::new(bounds);
    for number in 0..600_u32 {
        flood.from = NodeId(number);
        let first = part(&flood, 0, 1_000, 65_536);
        checked.open(&first, at(0)).unwrap();
    }
    assert_eq!(checked.counts().unfinished, 500);

    // Flood the smallest allowed table with multicasts, whose receiver lists also use memory.
    let bounds = Bounds {
        table_bytes_max: 256 << 10,
        ..Bounds::STANDARD
    };
    let mut checked = CheckedDecoder::new(bounds);
    for number in 0..2_000_u32 {
        flood.to = Recipients::Many((number..number + 4_096).map(NodeId).collect());
        flood.number = u64::from(number);
        checked.open(&part(&flood, 0, 600, 65_536), at(0)).unwrap();
    }
    assert!(checked.counts().evicted > 1_900);
}

#[test]
fn only_members_can_send_to_a_node_with_keys() {
    let member = |seed, node| cluster().with_keys(Keyring::from_seed(seed, NodeId(node)));
    let open = |sender: Cluster, receiver: Cluster| {
        let mut encoder = Encoder::new(&sender, &Bounds::STANDARD);
        let mut decoder = Decoder::new(&receiver, &Bounds::STANDARD);
        let mut result = None;
        encoder.push(&message(1, 8), |_| ()).unwrap();
        encoder.flush(|datagram| result = Some(decoder.decode(datagram, at(0), |_| ())));
        result.unwrap()
    };
    // The message is from node 1 to node 2.
    assert_eq!(open(member(7, 1), member(7, 2)), Ok(()));
    assert_eq!(
        open(cluster(), member(7, 2)),
        Err(RejectReason::Tag),
        "no keys"
    );
    assert_eq!(
        open(member(8, 1), member(7, 2)),
        Err(RejectReason::Tag),
        "other keys"
    );
    assert_eq!(
        open(member(7, 1), member(7, 3)),
        Err(RejectReason::Tag),
        "redirected"
    );
    assert_eq!(
        open(member(7, 1), member(7, 1)),
        Err(RejectReason::Tag),
        "reflected"
    );
    assert_eq!(open(member(7, 1), cluster()), Err(RejectReason::Flags));
}
