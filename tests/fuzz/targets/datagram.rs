//! Fuzzes datagram decoding, fragment reassembly and the peers file.

#![no_main]

use std::path::Path;
use std::sync::LazyLock;

use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};
use libfuzzer_sys::arbitrary::{Result, Unstructured};
use libfuzzer_sys::fuzz_target;
use udp::peers::Peers;
use udp::wire::{Cluster, Decoder, Encoder, Message, Recipients, TAG_LEN, WireLimits};

/// Limits small enough that a short input can trigger every kind of eviction.
const LIMITS: WireLimits = WireLimits {
    message_bytes_max: 4_096,
    incomplete_max: 2,
    completed_max: 2,
    pair_bytes_max: 4_096,
    pairs_max: 4,
    table_bytes_max: 2 * 4_096 + (128 << 10),
    reassembly_timeout: SimDuration::from_millis(500),
};

/// Magic byte, version, flags and the reserved byte.
const HEADER: [u8; 4] = [0x6D, 1, 0, 0];

static CLUSTER: LazyLock<Cluster> = LazyLock::new(|| Cluster::new("fuzz"));

fuzz_target!(|data: &[u8]| {
    if let Ok(text) = str::from_utf8(data)
        && let Err(error) = Peers::parse(text, Path::new("peers.ron"))
    {
        let _ = error.to_string();
    }
    let _ = receive(&mut Unstructured::new(data));
});

/// Interprets the input as a sequence of steps. Each step passes a datagram to the decoder, encodes
/// a message into datagrams, or advances the clock.
fn receive(input: &mut Unstructured<'_>) -> Result<()> {
    let mut opener = Decoder::new(&CLUSTER, &LIMITS);
    let mut in_flight: Vec<Vec<u8>> = Vec::new();
    let mut now = 0;
    for _ in 0..64 {
        if input.is_empty() {
            break;
        }
        let datagram = match input.int_in_range(0..=5)? {
            0 => chunk(input)?.to_vec(),
            1 => sealed([&HEADER, chunk(input)?].concat()),
            2 => {
                in_flight.extend(pack(&message(input)?));
                continue;
            }
            3 => {
                now += u64::from(input.arbitrary::<u8>()?) * 10_000_000;
                continue;
            }
            // The fuzzer can pick any datagram in flight, which simulates lost, duplicated and
            // reordered fragments.
            4 => input.choose(&in_flight)?.clone(),
            _ => corrupted(input.choose(&in_flight)?, input)?,
        };
        let _ = opener.decode(&datagram, SimTime::from_nanos(now), |message| {
            assert!(message.body.len() <= LIMITS.message_bytes_max as usize);
        });
        assert!(opener.table_bytes() <= LIMITS.table_bytes_max);
    }
    opener.expire(SimTime::from_nanos(now + 1_000_000_000));
    assert_eq!(opener.table_bytes(), 0, "every fragment expires");
    Ok(())
}

/// Takes a length-prefixed byte string from the input.
fn chunk<'a>(input: &mut Unstructured<'a>) -> Result<&'a [u8]> {
    let length = input.int_in_range(0..=1_250)?;
    input.bytes(input.len().min(length))
}

/// Appends a valid authentication tag.
fn sealed(mut bytes: Vec<u8>) -> Vec<u8> {
    bytes.extend(CLUSTER.tag(&bytes));
    bytes
}

/// Overwrites part of a datagram and recomputes its tag.
fn corrupted(datagram: &[u8], input: &mut Unstructured<'_>) -> Result<Vec<u8>> {
    let mut bytes = datagram[..datagram.len() - TAG_LEN].to_vec();
    let offset = input.choose_index(bytes.len())?;
    let length = input.int_in_range(1..=8)?;
    for byte in bytes[offset..].iter_mut().take(length) {
        *byte = input.arbitrary()?;
    }
    Ok(sealed(bytes))
}

/// Generates a message. Identifiers come from small ranges so that messages collide in the
/// reassembly table.
fn message(input: &mut Unstructured<'_>) -> Result<Message> {
    let to = match input.int_in_range(0..=4_096)? {
        0 => Recipients::One(NodeId(0)),
        count => {
            let stride: u32 = input.int_in_range(1..=16)?;
            Recipients::Many((0..count).map(|index| NodeId(index * stride)).collect())
        }
    };
    Ok(Message {
        from: NodeId(input.int_in_range(0..=7)?),
        to,
        incarnation: input.int_in_range(0..=1)?,
        number: input.int_in_range(0..=7)?,
        event: 0,
        depth: 0,
        sent: SimTime::from_nanos(0),
        delay: SimDuration::ZERO,
        body: vec![0; input.int_in_range(0..=5_000)?],
    })
}

/// Encodes a message with the default limits, which are larger than the decoder's `LIMITS`.
fn pack(message: &Message) -> Vec<Vec<u8>> {
    let mut datagrams = Vec::new();
    let mut packer = Encoder::new(&CLUSTER, &WireLimits::DEFAULT);
    let _ = packer.push(message, |datagram| datagrams.push(datagram.to_vec()));
    packer.flush(|datagram| datagrams.push(datagram.to_vec()));
    datagrams
}
