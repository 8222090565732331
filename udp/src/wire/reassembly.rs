//! Reassembly of fragmented messages.
//!
//! Lost fragments are not retransmitted, so an old incomplete message is unlikely to complete. When the table is full,
//! it therefore evicts the oldest message. The ids of completed messages are kept for a while, so that a duplicate
//! fragment does not restart reassembly.

use std::collections::BTreeMap;

use sim_core::kernel::id::NodeId;
use sim_core::kernel::time::SimTime;

use super::{Bounds, Counts, FRAGMENT_MIN, Message, Recipients};

/// Upper bounds on the memory overhead per message and per fragment, in bytes, including allocator overhead.
const MESSAGE_COST: u64 = 1_024;
const FRAGMENT_COST: u64 = 96;
/// Memory cost per receiver, which is stored in both the message and the key of its pair.
const RECEIVER_COST: u64 = 16;

/// A fragment: the `bytes` at `offset` in a body of `total` bytes.
#[derive(Clone, Copy)]
pub struct Part<'a> {
    pub total: u32,
    pub offset: u32,
    pub bytes: &'a [u8],
}

/// The reassembly table.
#[derive(Debug)]
pub struct ReassemblyTable {
    bounds: Bounds,
    /// Messages keyed by a sequence number that is assigned when their first fragment arrives.
    messages: BTreeMap<u64, PartialMessage>,
    /// The messages of each sender-receiver pair. No list is empty.
    pairs: BTreeMap<Pair, Vec<Entry>>,
    next_age: u64,
    bytes: u64,
}

#[derive(Debug)]
struct PartialMessage {
    /// The message metadata, with an empty body.
    message: Message,
    begun: SimTime,
    finished: bool,
    total: u32,
    received_bytes: u32,
    /// The received fragments, sorted by offset.
    fragments: Vec<StoredFragment>,
}

#[derive(Debug)]
struct StoredFragment {
    offset: u32,
    bytes: Box<[u8]>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Pair {
    from: NodeId,
    to: Recipients,
}

/// An entry in a pair's list, which is ordered oldest first. It holds the message's id and its key in the table.
#[derive(Clone, Copy, Debug)]
struct Entry {
    age: u64,
    incarnation: u32,
    number: u64,
    finished: bool,
    received_bytes: u32,
}

/// The reason for removing a message from the table.
#[derive(Clone, Copy)]
enum RemovalReason {
    Evicted,
    Expired,
}

impl ReassemblyTable {
    pub fn new(bounds: Bounds) -> ReassemblyTable {
        ReassemblyTable {
            bounds,
            messages: BTreeMap::new(),
            pairs: BTreeMap::new(),
            next_age: 0,
            bytes: 0,
        }
    }

    /// Returns the table's memory usage in bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Adds a fragment of `message`, whose body must be empty. If the fragment completes the message, fills in the body
    /// and returns `true`.
    pub fn add(
        &mut self,
        message: &mut Message,
        part: Part<'_>,
        now: SimTime,
        counts: &mut Counts,
    ) -> bool {
        let Some(length) = part.length() else {
            counts.parts_misplaced += 1;
            return false;
        };
        if part.total > self.bounds.message_bytes_max {
            counts.parts_too_large += 1;
            return false;
        }
        let pair = Pair {
            from: message.from,
            to: message.to.clone(),
        };
        let known = self.pairs.get(&pair).and_then(|entries| {
            let named = |entry: &&Entry| {
                entry.number == message.number && entry.incarnation == message.incarnation
            };
            entries.iter().find(named).map(|entry| entry.age)
        });
        let age = match known.and_then(|age| Some((age, self.messages.get(&age)?))) {
            Some((age, partial)) => {
                if let Some(reason) = partial.drop_counter(message, part, length, counts) {
                    *reason += 1;
                    return false;
                }
                age
            }
            None => self.begin(&pair, message, part.total, now, counts),
        };
        self.make_room(&pair, age, length, counts);
        self.store_fragment(&pair, age, part, length);
        counts.parts_waiting += 1;
        self.finish(&pair, age, message, counts)
    }

    /// Removes messages older than the reassembly timeout.
    pub fn expire(&mut self, now: SimTime, counts: &mut Counts) {
        while let Some((&age, partial)) = self.messages.first_key_value() {
            if now.since(partial.begun) <= self.bounds.reassembly_timeout {
                break;
            }
            self.remove(age, RemovalReason::Expired, counts);
        }
    }

    /// Inserts a new message, evicting others if necessary, and returns its key.
    fn begin(
        &mut self,
        pair: &Pair,
        message: &Message,
        total: u32,
        now: SimTime,
        counts: &mut Counts,
    ) -> u64 {
        let of_pair = |this: &ReassemblyTable, finished: bool| {
            let entries = this.pairs.get(pair).map_or(&[][..], Vec::as_slice);
            let mut same = entries.iter().filter(|entry| entry.finished == finished);
            let oldest = same.next().map(|entry| entry.age);
            oldest.map(|age| (age, 1 + same.count()))
        };
        while let Some((oldest, count)) = of_pair(self, false) {
            if count < self.bounds.unfinished_max as usize {
                break;
            }
            self.remove(oldest, RemovalReason::Evicted, counts);
        }
        while let Some((oldest, count)) = of_pair(self, true) {
            if count <= self.bounds.finished_max as usize {
                break;
            }
            self.remove(oldest, RemovalReason::Evicted, counts);
        }
        if !self.pairs.contains_key(pair) {
            while self.pairs.len() >= self.bounds.pairs_max as usize {
                self.remove_oldest_pair(counts);
            }
        }
        let age = self.next_age;
        self.next_age += 1;
        self.pairs.entry(pair.clone()).or_default().push(Entry {
            age,
            incarnation: message.incarnation,
            number: message.number,
            finished: false,
            received_bytes: 0,
        });
        let partial = PartialMessage {
            message: message.clone(),
            begun: now,
            finished: false,
            total,
            received_bytes: 0,
            fragments: Vec::new(),
        };
        self.bytes += partial.cost();
        self.messages.insert(age, partial);
        counts.begun += 1;
        counts.unfinished += 1;
        age
    }

    /// Evicts other messages until `length` more bytes fit for the message with key `age`.
    fn make_room(&mut self, pair: &Pair, age: u64, length: u32, counts: &mut Counts) {
        loop {
            let entries = self.pairs.get(pair).map_or(&[][..], Vec::as_slice);
            let held: u64 = entries
                .iter()
                .map(|entry| u64::from(entry.received_bytes))
                .sum();
            if held + u64::from(length) <= self.bounds.pair_bytes_max {
                break;
            }
            let other = entries
                .iter()
                .find(|entry| !entry.finished && entry.age != age)
                .expect("a pair has room for any one message");
            self.remove(other.age, RemovalReason::Evicted, counts);
        }
        while self.bytes + u64::from(length) + FRAGMENT_COST > self.bounds.table_bytes_max {
            let mut ages = self.messages.keys().copied();
            let other = ages.find(|&other| other != age);
            let other = other.expect("the table has room for any one message");
            self.remove(other, RemovalReason::Evicted, counts);
        }
    }

    /// Stores a fragment that has passed the duplicate and overlap checks.
    fn store_fragment(&mut self, pair: &Pair, age: u64, part: Part<'_>, length: u32) {
        let partial = self.messages.get_mut(&age).expect("it was begun");
        let before = partial.cost();
        let at = partial.insertion_index(part.offset);
        partial.fragments.insert(
            at,
            StoredFragment {
                offset: part.offset,
                bytes: part.bytes.into(),
            },
        );
        partial.received_bytes += length;
        self.bytes += partial.cost() - before;
        self.entry(pair, age).received_bytes += length;
    }

    /// If the message is complete, fills in its body, frees its fragments and returns `true`.
    fn finish(
        &mut self,
        pair: &Pair,
        age: u64,
        message: &mut Message,
        counts: &mut Counts,
    ) -> bool {
        let partial = self.messages.get_mut(&age).expect("it was begun");
        // Fragments do not overlap, so their lengths add up to the total only if there is no gap.
        if partial.received_bytes < partial.total {
            return false;
        }
        let before = partial.cost();
        for piece in &partial.fragments {
            message.body.extend_from_slice(&piece.bytes);
        }
        let fragments = partial.fragments.len() as u64;
        partial.fragments = Vec::new();
        partial.received_bytes = 0;
        partial.finished = true;
        self.bytes -= before - partial.cost();
        let entry = self.entry(pair, age);
        entry.received_bytes = 0;
        entry.finished = true;
        counts.parts_waiting -= fragments;
        counts.parts_joined += fragments;
        counts.unfinished -= 1;
        counts.joined += 1;
        true
    }

    fn entry(&mut self, pair: &Pair, age: u64) -> &mut Entry {
        let entries = self.pairs.get_mut(pair);
        let entry = entries.and_then(|entries| entries.iter_mut().find(|entry| entry.age == age));
        entry.expect("a message in the table is in its pair's list")
    }

    fn remove_oldest_pair(&mut self, counts: &mut Counts) {
        let Some((_, oldest)) = self.messages.first_key_value() else {
            return;
        };
        let pair = oldest.pair();
        for entry in self.pairs.get(&pair).cloned().unwrap_or_default() {
            self.remove(entry.age, RemovalReason::Evicted, counts);
        }
    }

    fn remove(&mut self, age: u64, reason: RemovalReason, counts: &mut Counts) {
        let partial = self.messages.remove(&age).expect("it is in the table");
        self.bytes -= partial.cost();
        let pair = partial.pair();
        let entries = self.pairs.get_mut(&pair).expect("it has a pair");
        entries.retain(|entry| entry.age != age);
        if entries.is_empty() {
            self.pairs.remove(&pair);
        }
        if partial.finished {
            return;
        }
        let fragments = partial.fragments.len() as u64;
        counts.parts_waiting -= fragments;
        counts.unfinished -= 1;
        let (messages, parts) = match reason {
            RemovalReason::Evicted => (&mut counts.evicted, &mut counts.parts_evicted),
            RemovalReason::Expired => (&mut counts.expired, &mut counts.parts_expired),
        };
        *messages += 1;
        *parts += fragments;
    }
}

impl Part<'_> {
    /// Returns the fragment's length if it is valid: nonempty, within its message, and either final or at least the
    /// minimum size.
    fn length(&self) -> Option<u32> {
        let length = u32::try_from(self.bytes.len()).ok()?;
        let end = self.offset.checked_add(length)?;
        let is_long_enough = end == self.total || self.bytes.len() >= FRAGMENT_MIN;
        (length > 0 && end <= self.total && is_long_enough).then_some(length)
    }
}

impl PartialMessage {
    fn pair(&self) -> Pair {
        Pair {
            from: self.message.from,
            to: self.message.to.clone(),
        }
    }

    fn cost(&self) -> u64 {
        let receivers = match &self.message.to {
            Recipients::One(_) => 0,
            Recipients::Many(many) => many.len() as u64,
        };
        MESSAGE_COST
            + RECEIVER_COST * receivers
            + FRAGMENT_COST * self.fragments.len() as u64
            + u64::from(self.received_bytes)
    }

    /// Returns the index at which a fragment with this offset is stored or would be inserted.
    fn insertion_index(&self, offset: u32) -> usize {
        self.fragments
            .partition_point(|piece| piece.offset < offset)
    }

    /// Returns the counter to increment if the fragment must be dropped.
    fn drop_counter<'c>(
        &self,
        message: &Message,
        part: Part<'_>,
        length: u32,
        counts: &'c mut Counts,
    ) -> Option<&'c mut u64> {
        if self.message != *message || self.total != part.total {
            return Some(&mut counts.parts_contradicting);
        }
        if self.finished {
            return Some(&mut counts.parts_late);
        }
        let at = self.insertion_index(part.offset);
        let next = self.fragments.get(at);
        if next.is_some_and(|next| next.offset == part.offset && *next.bytes == *part.bytes) {
            return Some(&mut counts.parts_repeated);
        }
        let before = at.checked_sub(1).and_then(|at| self.fragments.get(at));
        let into_next = next.is_some_and(|next| part.offset + length > next.offset);
        let into_before = before.is_some_and(|before| {
            before.offset as usize + before.bytes.len() > part.offset as usize
        });
        (into_next || into_before).then_some(&mut counts.parts_overlapping)
    }
}
