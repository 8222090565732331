//! Tests of the wire format's guarantees: messages round-trip, invalid datagrams are rejected,
//! memory is bounded, and the counters always account for every datagram, frame and fragment.

use std::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};
use proptest::prelude::*;
use proptest::test_runner::Config;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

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

fn millis(ms: u64) -> SimTime {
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
        sent: millis(1_500),
        delay: SimDuration::from_micros(250),
        body: bytes(number, length),
    }
}

fn encode_all(messages: &[Message]) -> Vec<Vec<u8>> {
    let mut encoder = Encoder::new(&cluster(), &WireLimits::DEFAULT);
    let mut datagrams = Vec::new();
    for message in messages {
        encoder.push(message, |bytes| datagrams.push(bytes.to_vec())).unwrap();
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
    let tag = cluster().tag(&bytes);
    bytes.extend_from_slice(&tag);
    bytes
}

/// Builds a datagram with one fragment of `message`. The fragment covers `offset..end` of the body
/// and claims a total length of `total`.
fn fragment_datagram(message: &Message, offset: usize, end: usize, total: usize) -> Vec<u8> {
    let mut list = Vec::new();
    tagged_datagram(&[Frame::Fragment {
        header: FrameHeader::from_message(message, &mut list).unwrap(),
        total: u32::try_from(total).unwrap(),
        offset: u32::try_from(offset).unwrap(),
        bytes: &message.body[offset..end],
    }])
}

/// A decoder whose counter invariants are checked after every datagram.
struct CheckedDecoder {
    decoder: Decoder,
    limits: WireLimits,
    messages: Vec<Message>,
}

impl CheckedDecoder {
    fn new(limits: WireLimits) -> CheckedDecoder {
        CheckedDecoder { decoder: Decoder::new(&cluster(), &limits), limits, messages: Vec::new() }
    }

    fn decode(&mut self, datagram: &[u8], now: SimTime) -> Result<(), RejectReason> {
        let messages = &mut self.messages;
        let result = self.decoder.decode(datagram, now, |message| messages.push(message.clone()));
        let stats = self.counts();
        assert_eq!(stats.violated_invariant(), None, "{stats:?}");
        assert_eq!(stats.messages(), self.messages.len() as u64);
        assert!(self.decoder.table_bytes() <= self.limits.table_bytes_max);
        result
    }

    fn counts(&self) -> DecoderStats {
        *self.decoder.stats()
    }
}

fn any_recipients() -> impl Strategy<Value = Recipients> {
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
    let small = (0..3_u32, any_recipients(), 0..2_u32, any::<u32>());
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

/// Encodes and decodes numbered messages. Each datagram is delivered `copies` times, in an order
/// shuffled by `seed`.
fn exchange(messages: &[Message], copies: usize, seed: Option<u64>) -> Result<(), TestCaseError> {
    let mut encoder = Encoder::new(&cluster(), &WireLimits::DEFAULT);
    let mut datagrams: Vec<Vec<u8>> = Vec::new();
    let mut sent = BTreeMap::new();
    for message in messages {
        let before = datagrams.len();
        let pushed = encoder.push(message, |bytes| datagrams.push(bytes.to_vec()));
        if message.body.len() > WireLimits::DEFAULT.message_bytes_max as usize {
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
    let mut checked = CheckedDecoder::new(WireLimits::DEFAULT);
    for datagram in &all {
        prop_assert!(datagram.len() <= DATAGRAM_MAX);
        prop_assert_eq!(checked.decode(datagram, millis(0)), Ok(()));
    }
    let mut delivered: BTreeMap<u64, usize> = BTreeMap::new();
    for message in &checked.messages {
        prop_assert_eq!(Some(&message), sent.get(&message.number));
        *delivered.entry(message.number).or_default() += 1;
    }
    for (number, times) in &delivered {
        prop_assert!(
            *times == 1 || *times == copies,
            "message {number} was delivered {times} times"
        );
        if sent[number].body.len() > DATAGRAM_MAX {
            prop_assert_eq!(*times, 1, "a fragmented message should be delivered once");
        }
    }
    // At most 4 messages are incomplete at a time, so none is evicted.
    prop_assert_eq!(checked.counts().evicted, 0);
    prop_assert_eq!(delivered.len(), sent.len());
    prop_assert_eq!(checked.counts().incomplete, 0);
    if seed.is_none() && copies == 1 {
        let order: Vec<u64> = checked.messages.iter().map(|message| message.number).collect();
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

    // Shuffled fragments overflow the table. Some messages are lost, but none is created or
    // duplicated.
    #[test]
    fn eviction_never_creates_or_duplicates_messages(count in 5..12_u64, seed in any::<u64>()) {
        let messages: Vec<Message> = (0..count).map(|n| message(n, 5_000)).collect();
        let mut datagrams = encode_all(&messages);
        datagrams.extend_from_within(..);
        datagrams.shuffle(&mut ChaCha8Rng::seed_from_u64(seed));
        let mut checked = CheckedDecoder::new(WireLimits::DEFAULT);
        for datagram in &datagrams {
            prop_assert_eq!(checked.decode(datagram, millis(0)), Ok(()));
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

// Version 1 is frozen. These bytes were assembled by hand from the specification, and the tag was
// computed with another HMAC implementation.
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
    let mut checked = CheckedDecoder::new(WireLimits::DEFAULT);
    for datagram in encode_all(&[message.clone()]) {
        checked.decode(&datagram, millis(0)).unwrap();
    }
    assert_eq!(checked.messages, [message.clone()]);
    let mut encoder = Encoder::new(&cluster(), &WireLimits::DEFAULT);
    for too_many in
        [(0..4_097).map(NodeId).collect::<Vec<_>>(), (0..400).map(|n| NodeId(n * 1_000)).collect()]
    {
        message.to = Recipients::Many(too_many);
        let pushed = encoder.push(&message, |_| unreachable!());
        assert_eq!(pushed, Err(TooLarge::Receivers));
    }
    encoder.flush(|_| unreachable!());
}

// A body at the limit is accepted. A body one byte longer is rejected, and nothing is sent.
#[test]
fn oversized_body_is_rejected() {
    let mut encoder = Encoder::new(&cluster(), &WireLimits::DEFAULT);
    let pushed = encoder.push(&message(0, (64 << 10) + 1), |_| unreachable!());
    assert_eq!(pushed, Err(TooLarge::Body));
    encoder.flush(|_| unreachable!());
    assert_eq!(encoder.push(&message(0, 64 << 10), |_| ()), Ok(()));

    let large = WireLimits {
        message_bytes_max: WireLimits::MESSAGE_LIMIT,
        pair_bytes_max: 4 << 20,
        ..WireLimits::DEFAULT
    };
    let mut encoder = Encoder::new(&cluster(), &large);
    let mut checked = CheckedDecoder::new(large);
    let mut small = CheckedDecoder::new(WireLimits::DEFAULT);
    let longest = message(0, 1 << 20);
    encoder
        .push(&longest, |bytes| {
            checked.decode(bytes, millis(0)).unwrap();
            small.decode(bytes, millis(0)).unwrap();
        })
        .unwrap();
    encoder.flush(|bytes| checked.decode(bytes, millis(0)).unwrap());
    assert_eq!(checked.messages, [longest]);
    assert_eq!(small.counts().fragments_too_large, small.counts().fragments);
    assert_eq!(small.decoder.table_bytes(), 0);
}

#[test]
fn invalid_limits_are_reported() {
    assert_eq!(WireLimits::DEFAULT.validation_error(), None);
    for invalid in [
        WireLimits { message_bytes_max: 1_199, ..WireLimits::DEFAULT },
        WireLimits { message_bytes_max: (1 << 20) + 1, ..WireLimits::DEFAULT },
        WireLimits { incomplete_max: 0, ..WireLimits::DEFAULT },
        WireLimits { pairs_max: 0, ..WireLimits::DEFAULT },
        WireLimits { pair_bytes_max: 65_535, ..WireLimits::DEFAULT },
        WireLimits { table_bytes_max: (256 << 10) - 1, ..WireLimits::DEFAULT },
    ] {
        assert!(invalid.validation_error().is_some(), "{invalid:?}");
    }
}

// Each check has its own counter, and only the first failed check is counted.
#[test]
fn first_failed_check_determines_reject_reason() {
    let valid = encode_all(&[message(1, 10)]).remove(0);
    let corrupt_byte = |index: usize| {
        let mut bytes = valid.clone();
        bytes[index] ^= 0x80;
        bytes
    };
    let mut short = corrupt_byte(0);
    short.truncate(20);
    let mut long = corrupt_byte(0);
    long.resize(1_201, 0);
    let mut list = Vec::new();
    let small = message(1, 0);
    let header = FrameHeader::from_message(&small, &mut list).unwrap();
    let many_frames = [Frame::Whole { header, body: &[] }; FRAMES_MAX + 1];
    let mut foreign = Vec::new();
    let mut encoder = Encoder::new(&Cluster::new("other"), &WireLimits::DEFAULT);
    encoder.push(&message(1, 10), |_| ()).unwrap();
    encoder.flush(|bytes| foreign = bytes.to_vec());
    let mut truncated_frame = untagged_datagram(&many_frames[..2]);
    truncated_frame.push(0);
    let cases = [
        (Vec::new(), RejectReason::TooShort),
        (short, RejectReason::TooShort),
        (long, RejectReason::TooLong),
        (corrupt_byte(0), RejectReason::BadMagic),
        (corrupt_byte(1), RejectReason::BadVersion),
        (corrupt_byte(2), RejectReason::BadVersion),
        (corrupt_byte(3), RejectReason::BadVersion),
        (corrupt_byte(4), RejectReason::BadTag),
        (foreign, RejectReason::BadTag),
        (append_tag(truncated_frame), RejectReason::Malformed),
        (tagged_datagram(&many_frames), RejectReason::TooManyFrames),
    ];
    let mut checked = CheckedDecoder::new(WireLimits::DEFAULT);
    for (datagram, reason) in &cases {
        assert_eq!(checked.decode(datagram, millis(0)), Err(*reason));
    }
    let stats = checked.counts();
    let expected = DecoderStats {
        datagrams: 11,
        too_short: 2,
        too_long: 1,
        bad_magic: 1,
        bad_version: 3,
        bad_tag: 2,
        malformed: 1,
        too_many_frames: 1,
        ..DecoderStats::default()
    };
    assert_eq!(stats, expected);
    assert_eq!(checked.decode(&tagged_datagram(&many_frames[1..]), millis(0)), Ok(()));
    assert_eq!(checked.counts().whole_messages, 64);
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
    let mut checked = CheckedDecoder::new(WireLimits::DEFAULT);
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
        assert_eq!(checked.decode(&datagram, millis(0)), result);
    }
    assert_eq!(checked.messages[2].to, Recipients::Many(vec![NodeId(u32::MAX)]));
}

// The encoder respects the decoder's limit on frames per datagram.
#[test]
fn encoder_respects_frame_limit() {
    let mut tiny = message(0, 0);
    tiny.event = 0;
    tiny.sent = millis(0);
    tiny.delay = SimDuration::ZERO;
    let datagrams = encode_all(&vec![tiny; FRAMES_MAX + 1]);
    assert_eq!(datagrams.len(), 2);
    let mut checked = CheckedDecoder::new(WireLimits::DEFAULT);
    for datagram in &datagrams {
        checked.decode(datagram, millis(0)).unwrap();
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
    let mut checked = CheckedDecoder::new(WireLimits::DEFAULT);
    for datagram in &datagrams {
        for length in 0..datagram.len() {
            assert!(checked.decode(&datagram[..length], millis(0)).is_err());
        }
        for bit in 0..datagram.len() * 8 {
            let mut bytes = datagram.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert!(checked.decode(&bytes, millis(0)).is_err());
        }
    }
    let mut rng = ChaCha8Rng::seed_from_u64(7);
    for _ in 0..20_000 {
        let mut bytes = datagrams.choose(&mut rng).unwrap().clone();
        mutate(&mut bytes, &mut rng);
        let is_accepted = checked.decode(&bytes, millis(0)).is_ok();
        assert_eq!(is_accepted, datagrams.contains(&bytes));
    }
    for length in 0..=1_500 {
        for _ in 0..4 {
            let mut bytes = vec![0; length];
            rng.fill_bytes(&mut bytes);
            assert!(checked.decode(&bytes, millis(0)).is_err());
            if let Some(header) = bytes.first_chunk_mut() {
                *header = HEADER;
            }
            assert!(checked.decode(&bytes, millis(0)).is_err());
        }
    }
    assert!(checked.messages.iter().all(|message| messages.contains(message)));
}

// The parser and the reassembly table tolerate garbage with a valid tag. The bounds are small, so
// that every limit is reached.
#[test]
fn garbage_with_valid_tag_is_tolerated() {
    let (_, datagrams) = samples();
    let small_limits = WireLimits {
        message_bytes_max: 4_000,
        incomplete_max: 2,
        completed_max: 1,
        pair_bytes_max: 5_000,
        pairs_max: 3,
        table_bytes_max: 140_000,
        reassembly_timeout: SimDuration::from_millis(50),
    };
    let mut rng = ChaCha8Rng::seed_from_u64(8);
    for limits in [small_limits, WireLimits::DEFAULT] {
        let mut checked = CheckedDecoder::new(limits);
        for round in 0..20_000 {
            let mut bytes = datagrams.choose(&mut rng).unwrap().clone();
            bytes.truncate(bytes.len() - TAG_LEN);
            // Frame headers and fragment offsets are at the start of the datagram.
            let front = bytes.len().min(60);
            for _ in 0..rng.random_range(1..=3) {
                let index = rng.random_range(HEADER.len()..front);
                bytes[index] ^= 1 << rng.random_range(0..8);
            }
            let _ = checked.decode(&append_tag(bytes), millis(round / 4));
        }
        for length in 5..=1_184 {
            let mut bytes = vec![0; length];
            rng.fill_bytes(&mut bytes);
            bytes[..4].copy_from_slice(&HEADER);
            bytes[4] &= 1;
            let _ = checked.decode(&append_tag(bytes), millis(6_000));
        }
        let stats = checked.counts();
        assert!(stats.malformed > 100 && stats.accepted > 100, "{stats:?}");
        assert!(stats.fragments_invalid > 0 && stats.fragments_conflicting > 0);
        assert!(stats.evicted > 0);
    }
}

/// Randomly flips bits, replaces or inserts bytes, truncates, or repeats a suffix.
fn mutate(bytes: &mut Vec<u8>, rng: &mut ChaCha8Rng) {
    for _ in 0..rng.random_range(1..=4) {
        let index = rng.random_range(0..bytes.len());
        match rng.random_range(0..6) {
            0 => bytes[index] = rng.random(),
            1 => bytes.truncate(index.max(1)),
            2 => bytes.extend_from_within(index..),
            3 => bytes.insert(index, rng.random()),
            _ => bytes[index] ^= 1 << rng.random_range(0..8),
        }
    }
}

// Conflicting fragments are dropped, and the message is reassembled from the fragments that arrived
// first.
#[test]
fn conflicting_fragments_are_dropped() {
    let sent = message(1, 3_000);
    let mut other = message(1, 3_000);
    other.body = message(2, 3_000).body;
    let mut other_header = sent.clone();
    other_header.depth += 1;
    let mut checked = CheckedDecoder::new(WireLimits::DEFAULT);
    let mut decode = |bytes: Vec<u8>| {
        checked.decode(&bytes, millis(0)).unwrap();
        checked.counts()
    };
    decode(fragment_datagram(&sent, 1_000, 2_000, 3_000));
    assert_eq!(decode(fragment_datagram(&sent, 1_000, 2_000, 3_000)).fragments_duplicate, 1);
    assert_eq!(decode(fragment_datagram(&other, 1_000, 2_000, 3_000)).fragments_overlapping, 1);
    assert_eq!(decode(fragment_datagram(&sent, 999, 1_600, 3_000)).fragments_overlapping, 2);
    assert_eq!(decode(fragment_datagram(&sent, 1_999, 3_000, 3_000)).fragments_overlapping, 3);
    assert_eq!(decode(fragment_datagram(&sent, 400, 1_001, 3_000)).fragments_overlapping, 4);
    assert_eq!(decode(fragment_datagram(&sent, 0, 1_000, 3_001)).fragments_conflicting, 1);
    assert_eq!(decode(fragment_datagram(&other_header, 0, 1_000, 3_000)).fragments_conflicting, 2);
    assert_eq!(decode(fragment_datagram(&sent, 0, 511, 3_000)).fragments_invalid, 1);
    assert_eq!(decode(fragment_datagram(&sent, 0, 0, 3_000)).fragments_invalid, 2);
    assert_eq!(decode(fragment_datagram(&sent, 0, 0, 0)).fragments_invalid, 3);
    assert_eq!(decode(fragment_datagram(&sent, 2_000, 3_000, 2_999)).fragments_invalid, 4);
    assert_eq!(decode(fragment_datagram(&sent, 0, 1_000, 65_537)).fragments_too_large, 1);
    let stats = decode(fragment_datagram(&sent, 2_000, 3_000, 3_000));
    assert_eq!((stats.fragments_buffered, stats.reassembled), (2, 0));
    let stats = decode(fragment_datagram(&sent, 0, 1_000, 3_000));
    assert_eq!((stats.fragments_buffered, stats.reassembled), (0, 1));
    assert_eq!(decode(fragment_datagram(&sent, 0, 1_000, 3_000)).fragments_late, 1);
    assert_eq!(checked.messages, [sent]);
}

// The fifth incomplete message of a sender-receiver pair evicts that pair's oldest message.
// Messages with the same sequence number do not collide if they belong to different pairs or
// incarnations.
#[test]
fn oldest_incomplete_message_is_evicted() {
    let mut checked = CheckedDecoder::new(WireLimits::DEFAULT);
    let mut other_receiver = message(0, 3_000);
    other_receiver.to = Recipients::One(NodeId(9));
    checked.decode(&fragment_datagram(&other_receiver, 0, 1_000, 3_000), millis(0)).unwrap();
    for number in 0..5 {
        let first = fragment_datagram(&message(number, 2_000), 0, 1_000, 2_000);
        checked.decode(&first, millis(number)).unwrap();
    }
    assert_eq!(checked.counts().evicted, 1);
    let mut restarted = message(4, 2_000);
    restarted.incarnation = 1;
    checked.decode(&fragment_datagram(&restarted, 0, 1_000, 2_000), millis(9)).unwrap();
    assert_eq!(checked.counts().evicted, 2);
    for number in 2..5 {
        let last = fragment_datagram(&message(number, 2_000), 1_000, 2_000, 2_000);
        checked.decode(&last, millis(9)).unwrap();
    }
    checked.decode(&fragment_datagram(&restarted, 1_000, 2_000, 2_000), millis(9)).unwrap();
    checked.decode(&fragment_datagram(&other_receiver, 1_000, 2_000, 3_000), millis(9)).unwrap();
    checked.decode(&fragment_datagram(&other_receiver, 2_000, 3_000, 3_000), millis(9)).unwrap();
    let delivered: Vec<u64> = checked.messages.iter().map(|message| message.number).collect();
    assert_eq!(delivered, [2, 3, 4, 4, 0]);
    let stats = checked.counts();
    assert_eq!((stats.fragments_evicted, stats.fragments_buffered), (2, 0));
}

// If messages are long, a sender-receiver pair reaches `pair_bytes_max` before it reaches
// `incomplete_max`.
#[test]
fn per_pair_byte_limit_is_enforced() {
    let limits =
        WireLimits { message_bytes_max: 4_000, pair_bytes_max: 5_000, ..WireLimits::DEFAULT };
    let mut checked = CheckedDecoder::new(limits);
    let messages: Vec<Message> = (0..3).map(|number| message(number, 3_000)).collect();
    for (offset, last) in [(0, 3), (1_000, 2)] {
        for sent in &messages[..last] {
            let bytes = fragment_datagram(sent, offset, offset + 1_000, 3_000);
            checked.decode(&bytes, millis(0)).unwrap();
        }
    }
    // Three first fragments and two second fragments reach the byte limit exactly.
    assert_eq!(checked.counts().fragments_buffered, 5);
    checked.decode(&fragment_datagram(&messages[2], 1_000, 1_001, 1_001), millis(0)).unwrap();
    assert_eq!(checked.counts().fragments_conflicting, 1);
    checked.decode(&fragment_datagram(&messages[2], 1_000, 2_000, 3_000), millis(0)).unwrap();
    let stats = checked.counts();
    assert_eq!((stats.evicted, stats.fragments_evicted), (1, 2));
    for sent in &messages[1..] {
        checked.decode(&fragment_datagram(sent, 2_000, 3_000, 3_000), millis(0)).unwrap();
    }
    assert_eq!(checked.messages, messages[1..]);
}

// An incomplete message expires one nanosecond after the five-second timeout. The id of a completed
// message expires at the same age.
#[test]
fn incomplete_messages_expire() {
    let sent = message(1, 2_000);
    let first = fragment_datagram(&sent, 0, 1_000, 2_000);
    let last = fragment_datagram(&sent, 1_000, 2_000, 2_000);
    let mut checked = CheckedDecoder::new(WireLimits::DEFAULT);
    checked.decode(&first, millis(1)).unwrap();
    checked.decode(&last, millis(5_001)).unwrap();
    assert_eq!(checked.counts().reassembled, 1);
    checked.decode(&first, millis(5_001)).unwrap();
    assert_eq!(checked.counts().fragments_late, 1);

    let late = millis(5_001).after(SimDuration::from_nanos(1));
    checked.decode(&first, late).unwrap();
    assert_eq!(checked.counts().incomplete, 1);
    checked.decode(&last, millis(20_000)).unwrap();
    let stats = checked.counts();
    assert_eq!((stats.expired, stats.fragments_expired), (1, 1));
    assert_eq!((stats.incomplete, stats.reassembled), (1, 1));
    checked.decoder.expire(millis(40_000));
    let stats = checked.counts();
    assert_eq!((stats.expired, stats.violated_invariant()), (2, None));
    assert_eq!(checked.decoder.table_bytes(), 0);
    // Nothing expires when the clock steps backward.
    checked.decode(&first, millis(40_000)).unwrap();
    checked.decode(&last, millis(1)).unwrap();
    assert_eq!(checked.messages, [sent.clone(), sent]);
}

// Under a flood of first fragments from many senders, memory stays bounded and a correct sender's
// message is still delivered.
#[test]
fn fragment_flood_uses_bounded_memory() {
    let limits = WireLimits { table_bytes_max: 2 << 20, ..WireLimits::DEFAULT };
    let mut checked = CheckedDecoder::new(limits);
    let mut flood = message(0, 1_000);
    for number in 0..20_000_u32 {
        flood.from = NodeId(number % 1_000 + 10);
        flood.number = u64::from(number);
        checked.decode(&fragment_datagram(&flood, 0, 1_000, 65_536), millis(0)).unwrap();
    }
    let stats = checked.counts();
    assert!((900..1_000).contains(&stats.incomplete), "{stats:?}");
    assert_eq!(stats.incomplete + stats.evicted, 20_000);
    // Second fragments also count toward the limit.
    for number in 19_000..20_000_u32 {
        flood.from = NodeId(number % 1_000 + 10);
        flood.number = u64::from(number);
        flood.body = vec![0; 2_000];
        let second = fragment_datagram(&flood, 1_000, 2_000, 65_536);
        checked.decode(&second, millis(0)).unwrap();
    }
    let legitimate = message(1, 60_000);
    for datagram in encode_all(std::slice::from_ref(&legitimate)) {
        checked.decode(&datagram, millis(0)).unwrap();
    }
    assert_eq!(checked.messages, [legitimate]);

    // With enough memory, the limit on the number of pairs applies.
    let limits = WireLimits { pairs_max: 500, ..WireLimits::DEFAULT };
    let mut checked = CheckedDecoder::new(limits);
    for number in 0..600_u32 {
        flood.from = NodeId(number);
        let first = fragment_datagram(&flood, 0, 1_000, 65_536);
        checked.decode(&first, millis(0)).unwrap();
    }
    assert_eq!(checked.counts().incomplete, 500);

    // Flood the smallest allowed table with multicasts, whose receiver lists also use memory.
    let limits = WireLimits { table_bytes_max: 256 << 10, ..WireLimits::DEFAULT };
    let mut checked = CheckedDecoder::new(limits);
    for number in 0..2_000_u32 {
        flood.to = Recipients::Many((number..number + 4_096).map(NodeId).collect());
        flood.number = u64::from(number);
        checked.decode(&fragment_datagram(&flood, 0, 600, 65_536), millis(0)).unwrap();
    }
    assert!(checked.counts().evicted > 1_900);
}
