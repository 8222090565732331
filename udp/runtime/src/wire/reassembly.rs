//! Reassembly of fragmented messages.
//!
//! Lost fragments are not retransmitted, so an old incomplete message is unlikely to complete. A
//! full table therefore evicts its oldest message. The ids of completed messages are kept for a
//! while, so that a duplicate fragment does not restart reassembly.

use std::collections::BTreeMap;

use kernel::id::NodeId;
use kernel::time::SimTime;

use super::{DecoderStats, FRAGMENT_MIN, Message, Recipients, WireLimits};

/// Upper bounds on the memory overhead per message and per fragment, in bytes, including allocator
/// overhead.
const MESSAGE_COST: u64 = 1_024;
const FRAGMENT_COST: u64 = 96;
/// Memory cost per receiver, in bytes. Each receiver is stored twice: in the message and in its
/// [`Pair`].
const RECEIVER_COST: u64 = 16;

/// A fragment: the `bytes` at `offset` in a body of `total` bytes.
#[derive(Clone, Copy)]
pub struct Fragment<'a> {
    pub total: u32,
    pub offset: u32,
    pub bytes: &'a [u8],
}

/// The reassembly table.
#[derive(Debug)]
pub struct ReassemblyTable {
    limits: WireLimits,
    /// Messages keyed by a sequence number that is assigned when their first fragment arrives.
    messages: BTreeMap<u64, PartialMessage>,
    /// The messages of each sender-receiver pair. No list is empty.
    pairs: BTreeMap<Pair, Vec<Entry>>,
    next_key: u64,
    bytes: u64,
}

#[derive(Debug)]
struct PartialMessage {
    /// The message metadata, with an empty body.
    message: Message,
    started_at: SimTime,
    is_complete: bool,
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

/// An entry in a pair's message list. It holds the message's id and its key in the table. The list
/// is ordered oldest first.
#[derive(Clone, Copy, Debug)]
struct Entry {
    key: u64,
    incarnation: u32,
    number: u64,
    is_complete: bool,
    received_bytes: u32,
}

/// The reason for removing a message from the table.
#[derive(Clone, Copy)]
enum RemovalReason {
    Evicted,
    Expired,
}

impl ReassemblyTable {
    pub fn new(limits: WireLimits) -> ReassemblyTable {
        ReassemblyTable {
            limits,
            messages: BTreeMap::new(),
            pairs: BTreeMap::new(),
            next_key: 0,
            bytes: 0,
        }
    }

    /// Returns the table's memory usage in bytes.
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Adds a fragment of `message`, whose body must be empty. If the fragment completes the
    /// message, fills in the body and returns `true`.
    pub fn add(
        &mut self,
        message: &mut Message,
        fragment: Fragment<'_>,
        now: SimTime,
        stats: &mut DecoderStats,
    ) -> bool {
        let Some(length) = fragment.length() else {
            stats.fragments_invalid += 1;
            return false;
        };
        if fragment.total > self.limits.message_bytes_max {
            stats.fragments_too_large += 1;
            return false;
        }
        let pair = Pair { from: message.from, to: message.to.clone() };
        let existing = self.pairs.get(&pair).and_then(|entries| {
            let has_same_id = |entry: &&Entry| {
                entry.number == message.number && entry.incarnation == message.incarnation
            };
            entries.iter().find(has_same_id).map(|entry| entry.key)
        });
        let key = match existing.and_then(|key| Some((key, self.messages.get(&key)?))) {
            Some((key, partial)) => {
                if let Some(reason) = partial.drop_counter(message, fragment, length, stats) {
                    *reason += 1;
                    return false;
                }
                key
            }
            None => self.begin(&pair, message, fragment.total, now, stats),
        };
        self.make_room(&pair, key, length, stats);
        self.store_fragment(&pair, key, fragment, length);
        stats.fragments_buffered += 1;
        self.finish(&pair, key, message, stats)
    }

    /// Removes messages older than the reassembly timeout.
    pub fn expire(&mut self, now: SimTime, stats: &mut DecoderStats) {
        while let Some((&key, partial)) = self.messages.first_key_value() {
            if now.since(partial.started_at) <= self.limits.reassembly_timeout {
                break;
            }
            self.remove(key, RemovalReason::Expired, stats);
        }
    }

    /// Inserts a new message, evicting others if necessary, and returns its key.
    fn begin(
        &mut self,
        pair: &Pair,
        message: &Message,
        total: u32,
        now: SimTime,
        stats: &mut DecoderStats,
    ) -> u64 {
        let oldest_and_count = |this: &ReassemblyTable, is_complete: bool| {
            let entries = this.pairs.get(pair).map_or(&[][..], Vec::as_slice);
            let mut matching = entries.iter().filter(|entry| entry.is_complete == is_complete);
            let oldest = matching.next().map(|entry| entry.key);
            oldest.map(|key| (key, 1 + matching.count()))
        };
        while let Some((oldest, count)) = oldest_and_count(self, false) {
            if count < self.limits.incomplete_max as usize {
                break;
            }
            self.remove(oldest, RemovalReason::Evicted, stats);
        }
        while let Some((oldest, count)) = oldest_and_count(self, true) {
            if count <= self.limits.completed_max as usize {
                break;
            }
            self.remove(oldest, RemovalReason::Evicted, stats);
        }
        if !self.pairs.contains_key(pair) {
            while self.pairs.len() >= self.limits.pairs_max as usize {
                self.remove_oldest_pair(stats);
            }
        }
        let key = self.next_key;
        self.next_key += 1;
        self.pairs.entry(pair.clone()).or_default().push(Entry {
            key,
            incarnation: message.incarnation,
            number: message.number,
            is_complete: false,
            received_bytes: 0,
        });
        let partial = PartialMessage {
            message: message.clone(),
            started_at: now,
            is_complete: false,
            total,
            received_bytes: 0,
            fragments: Vec::new(),
        };
        self.bytes += partial.cost();
        self.messages.insert(key, partial);
        stats.reassemblies_started += 1;
        stats.incomplete += 1;
        key
    }

    /// Evicts other messages until `length` more bytes fit for the message with this `key`.
    fn make_room(&mut self, pair: &Pair, key: u64, length: u32, stats: &mut DecoderStats) {
        loop {
            let entries = self.pairs.get(pair).map_or(&[][..], Vec::as_slice);
            let buffered_bytes: u64 =
                entries.iter().map(|entry| u64::from(entry.received_bytes)).sum();
            if buffered_bytes + u64::from(length) <= self.limits.pair_bytes_max {
                break;
            }
            let other = entries
                .iter()
                .find(|entry| !entry.is_complete && entry.key != key)
                .expect("one message should always fit within the pair's byte limit");
            self.remove(other.key, RemovalReason::Evicted, stats);
        }
        while self.bytes + u64::from(length) + FRAGMENT_COST > self.limits.table_bytes_max {
            let mut keys = self.messages.keys().copied();
            let other = keys.find(|&other| other != key);
            let other = other.expect("one message should always fit in the table");
            self.remove(other, RemovalReason::Evicted, stats);
        }
    }

    /// Stores a fragment that has passed the duplicate and overlap checks.
    fn store_fragment(&mut self, pair: &Pair, key: u64, fragment: Fragment<'_>, length: u32) {
        let partial = self.messages.get_mut(&key).expect("the message should be in the table");
        let before = partial.cost();
        let index = partial.insertion_index(fragment.offset);
        partial.fragments.insert(
            index,
            StoredFragment { offset: fragment.offset, bytes: fragment.bytes.into() },
        );
        partial.received_bytes += length;
        self.bytes += partial.cost() - before;
        self.entry(pair, key).received_bytes += length;
    }

    /// If the message is complete, fills in its body, frees its fragments and returns `true`.
    fn finish(
        &mut self,
        pair: &Pair,
        key: u64,
        message: &mut Message,
        stats: &mut DecoderStats,
    ) -> bool {
        let partial = self.messages.get_mut(&key).expect("the message should be in the table");
        // Fragments do not overlap, so their lengths add up to the total only if there is no gap.
        if partial.received_bytes < partial.total {
            return false;
        }
        let before = partial.cost();
        for stored in &partial.fragments {
            message.body.extend_from_slice(&stored.bytes);
        }
        let fragments = partial.fragments.len() as u64;
        partial.fragments = Vec::new();
        partial.received_bytes = 0;
        partial.is_complete = true;
        self.bytes -= before - partial.cost();
        let entry = self.entry(pair, key);
        entry.received_bytes = 0;
        entry.is_complete = true;
        stats.fragments_buffered -= fragments;
        stats.fragments_reassembled += fragments;
        stats.incomplete -= 1;
        stats.reassembled += 1;
        true
    }

    fn entry(&mut self, pair: &Pair, key: u64) -> &mut Entry {
        let entries = self.pairs.get_mut(pair);
        let entry = entries.and_then(|entries| entries.iter_mut().find(|entry| entry.key == key));
        entry.expect("every message in the table should be in its pair's list")
    }

    fn remove_oldest_pair(&mut self, stats: &mut DecoderStats) {
        let Some((_, oldest)) = self.messages.first_key_value() else {
            return;
        };
        let pair = oldest.pair();
        for entry in self.pairs.get(&pair).cloned().unwrap_or_default() {
            self.remove(entry.key, RemovalReason::Evicted, stats);
        }
    }

    fn remove(&mut self, key: u64, reason: RemovalReason, stats: &mut DecoderStats) {
        let partial = self.messages.remove(&key).expect("the message should be in the table");
        self.bytes -= partial.cost();
        let pair = partial.pair();
        let entries =
            self.pairs.get_mut(&pair).expect("every message in the table should have a pair entry");
        entries.retain(|entry| entry.key != key);
        if entries.is_empty() {
            self.pairs.remove(&pair);
        }
        if partial.is_complete {
            return;
        }
        let fragments = partial.fragments.len() as u64;
        stats.fragments_buffered -= fragments;
        stats.incomplete -= 1;
        let (messages, fragment_counter) = match reason {
            RemovalReason::Evicted => (&mut stats.evicted, &mut stats.fragments_evicted),
            RemovalReason::Expired => (&mut stats.expired, &mut stats.fragments_expired),
        };
        *messages += 1;
        *fragment_counter += fragments;
    }
}

impl Fragment<'_> {
    /// Returns the fragment's length, or `None` if the fragment is invalid. A valid fragment is
    /// nonempty and lies within its message. Unless it is the last fragment, it has at least
    /// [`FRAGMENT_MIN`] bytes.
    fn length(&self) -> Option<u32> {
        let length = u32::try_from(self.bytes.len()).ok()?;
        let end = self.offset.checked_add(length)?;
        let is_long_enough = end == self.total || self.bytes.len() >= FRAGMENT_MIN;
        (length > 0 && end <= self.total && is_long_enough).then_some(length)
    }
}

impl PartialMessage {
    fn pair(&self) -> Pair {
        Pair { from: self.message.from, to: self.message.to.clone() }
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
        self.fragments.partition_point(|stored| stored.offset < offset)
    }

    /// If the fragment must be dropped, returns the counter in `stats` for that reason. Returns
    /// `None` if the fragment can be stored.
    fn drop_counter<'c>(
        &self,
        message: &Message,
        fragment: Fragment<'_>,
        length: u32,
        stats: &'c mut DecoderStats,
    ) -> Option<&'c mut u64> {
        if self.message != *message || self.total != fragment.total {
            return Some(&mut stats.fragments_conflicting);
        }
        if self.is_complete {
            return Some(&mut stats.fragments_late);
        }
        let index = self.insertion_index(fragment.offset);
        let next = self.fragments.get(index);
        if next.is_some_and(|next| next.offset == fragment.offset && *next.bytes == *fragment.bytes)
        {
            return Some(&mut stats.fragments_duplicate);
        }
        let before = index.checked_sub(1).and_then(|index| self.fragments.get(index));
        let overlaps_next = next.is_some_and(|next| fragment.offset + length > next.offset);
        let overlaps_previous = before.is_some_and(|before| {
            before.offset as usize + before.bytes.len() > fragment.offset as usize
        });
        (overlaps_next || overlaps_previous).then_some(&mut stats.fragments_overlapping)
    }
}
