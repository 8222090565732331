//! Lazy scheduling of the copies of large multicasts.
//!
//! The arrival time of a copy is a pure function of its sender, ordinal and receiver. When many
//! messages are in flight, the copies of a multicast therefore need no individual queue entries. It
//! is enough to store the multicast and recompute the delays later. The queue then holds only the
//! events within a time *window*. When the window is exhausted, the next one begins and its copies
//! are pushed into the queue.
//!
//! Recomputing all delays for every window would be too slow, so several windows form an *epoch*.
//! At the start of an epoch, all delays are recomputed and the copies that arrive within the epoch
//! are marked in a bitmap. Each window examines only the marked copies.
//!
//! Deferral must affect only memory use and speed, so simultaneous events must still occur in the
//! order in which they were scheduled. To preserve that order, *all* events after the window are
//! deferred as long as any copy is deferred. They are later queued in their original order.
//!
//! With deferral, a hundred million copies take 50 MiB instead of 1.5 GiB. The memory limit still
//! counts them at full size.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Range;
use std::rc::Rc;

use kernel::id::NodeId;
use kernel::random::{DelayFilter, Draws, Sampler};

use super::queue::QueueEntry;
use super::{ScheduledEvent, Scheduler};

/// Approximate number of queue entries per window (32 MiB).
const DEFAULT_WINDOW_SIZE: u64 = 1 << 21;
/// Approximate number of windows per epoch.
const WINDOWS_PER_EPOCH: u64 = 8;
/// Minimum number of receivers for a multicast to be deferred.
const MIN_DEFERRED_RECEIVERS: u64 = 64;
/// Number of deferred copies that are sampled to estimate the end of the next window.
const SAMPLE_SIZE: u64 = 4_096;

/// The deferred events and the bounds of the current window and epoch.
#[derive(Clone)]
pub(crate) struct DeferredEvents {
    /// End of the window (inclusive), or `u64::MAX` if nothing is deferred. All events up to this
    /// time are in the queue. The queue may also hold some later events.
    window_end: u64,
    /// End of the epoch (inclusive). All copies up to this time are marked or in the queue.
    epoch_end: u64,
    /// Target number of entries per window.
    pub(crate) window_size: u64,
    /// Multicasts that have deferred copies, in send order.
    multicasts: VecDeque<DeferredMulticast>,
    /// Number of multicasts deferred so far.
    pub(crate) multicast_count: u64,
    /// Number of deferred copies, and number of marked copies.
    copies: u64,
    marked: u64,
    /// The deferred events that are not multicast copies, keyed by time and sequence number. Each
    /// event is stored with the number of multicasts that were deferred before it.
    entries: BTreeMap<(u64, u64), (QueueEntry, u64)>,
    entry_count: u64,
}

/// A multicast that has deferred copies.
#[derive(Clone)]
struct DeferredMulticast {
    /// Sequence number among the deferred multicasts.
    number: u64,
    /// Queue handle for the arrival of each copy.
    handle: u32,
    /// Number of copies that are still deferred.
    remaining: u32,
    sent_at: u64,
    draws: Draws,
    /// The receivers, excluding the sender.
    receivers: [Range<u32>; 2],
    /// One bit per receiver, set if its copy arrives within the epoch and is not in the queue yet.
    marks: Box<[u64]>,
}

impl DeferredMulticast {
    /// Returns the number of receivers.
    fn receiver_count(&self) -> u32 {
        self.receivers.iter().map(|nodes| nodes.end - nodes.start).sum()
    }

    /// Returns the receiver at the given index.
    #[inline]
    fn receiver(&self, index: u32) -> u32 {
        let [first, second] = &self.receivers;
        let first_len = first.end - first.start;
        if index < first_len { first.start + index } else { second.start + (index - first_len) }
    }

    /// Returns the arrival time of a receiver's copy.
    #[inline]
    fn arrival_time(&self, latency: &Sampler, receiver: u32) -> u64 {
        let delay = latency.sample(self.draws, receiver);
        self.sent_at.saturating_add(delay.as_nanos())
    }

    /// Returns a filter for the copies that arrive in `from..=until`.
    fn arrival_filter<'a>(&self, latency: &'a Sampler, from: u64, until: u64) -> DelayFilter<'a> {
        let max_delay = match until {
            u64::MAX => u64::MAX, // Accept any delay, because arrival times saturate.
            _ => until - self.sent_at,
        };
        latency.filter(self.draws, from - self.sent_at..=max_delay)
    }

    /// Marks the copies that arrive in `from..=until` and returns their count. None of them may be
    /// marked already.
    fn mark(&mut self, latency: &Sampler, from: u64, until: u64) -> u64 {
        let filter = self.arrival_filter(latency, from, until);
        let count = self.receiver_count();
        let first_len = self.receivers[0].end - self.receivers[0].start;
        let mut marked = 0;
        for (start, marks) in (0..count).step_by(64).zip(&mut self.marks) {
            let end = count.min(start + 64);
            let middle = first_len.clamp(start, end);
            let lanes = |indices: Range<u32>, ids: &Range<u32>, first: u32| {
                if indices.is_empty() {
                    return 0;
                }
                filter.matching_lanes(
                    ids.start + (indices.start - first),
                    indices.end - indices.start,
                )
            };
            let front = lanes(start..middle, &self.receivers[0], 0);
            let back = lanes(middle..end, &self.receivers[1], first_len);
            let matches = front | back.checked_shl(middle - start).unwrap_or(0);
            *marks |= matches;
            marked += u64::from(matches.count_ones());
        }
        marked
    }

    /// Unmarks the marked copies that arrive by `until` and passes them to `on_copy`, in receiver
    /// order.
    fn take_marked(&mut self, latency: &Sampler, until: u64, mut on_copy: impl FnMut(u32, u64)) {
        let filter = self.arrival_filter(latency, self.sent_at, until);
        for word in 0..self.marks.len() {
            let mut rest = self.marks[word];
            while rest != 0 {
                let bit = rest.trailing_zeros();
                rest &= rest - 1;
                let index = 64 * u32::try_from(word).unwrap_or(u32::MAX) + bit;
                let receiver = self.receiver(index);
                if let Some(delay) = filter.delay(receiver) {
                    self.marks[word] ^= 1 << bit;
                    on_copy(receiver, self.sent_at.saturating_add(delay));
                }
            }
        }
    }
}

impl DeferredEvents {
    pub(crate) fn new() -> DeferredEvents {
        DeferredEvents {
            window_end: u64::MAX,
            epoch_end: u64::MAX,
            window_size: DEFAULT_WINDOW_SIZE,
            multicasts: VecDeque::new(),
            multicast_count: 0,
            copies: 0,
            marked: 0,
            entries: BTreeMap::new(),
            entry_count: 0,
        }
    }

    /// Returns whether the window is unbounded, in which case no event is deferred.
    #[inline]
    pub(crate) const fn is_idle(&self) -> bool {
        self.window_end == u64::MAX
    }

    /// Returns whether an event at time `at` is after the window and must be deferred.
    #[inline]
    pub(crate) const fn is_after_window(&self, at: u64) -> bool {
        at > self.window_end
    }

    fn add(&mut self, entry: QueueEntry) {
        self.entry_count += 1;
        let key = (entry.at, self.entry_count);
        self.entries.insert(key, (entry, self.multicast_count));
    }

    /// Removes and returns the individually deferred events that are due by `until`, in the order
    /// in which they were deferred. Multicast copies are not included.
    fn take_due_entries(&mut self, until: u64) -> Vec<(QueueEntry, u64)> {
        let after = self.entries.split_off(&(until, u64::MAX));
        let due = std::mem::replace(&mut self.entries, after);
        let mut due: Vec<_> = due.into_iter().collect();
        due.sort_by_key(|((_, number), _)| *number);
        due.into_iter().map(|(_, entry)| entry).collect()
    }

    /// Estimates the time by which about `capacity` copies have arrived, based on a sample.
    /// `copies` is the number of copies that arrive between `after` and `until`. The result is at
    /// most `until`.
    fn estimate_end(
        &self,
        latency: &Sampler,
        [after, until]: [u64; 2],
        copies: u64,
        capacity: u64,
    ) -> u64 {
        if copies <= capacity {
            return until;
        }
        let total_receivers: u64 =
            self.multicasts.iter().map(|multicast| u64::from(multicast.receiver_count())).sum();
        let step = (total_receivers / SAMPLE_SIZE).max(1);
        let mut sample = Vec::new();
        let mut index = 0;
        for multicast in &self.multicasts {
            let count = u64::from(multicast.receiver_count());
            while index < count {
                let receiver = multicast.receiver(u32::try_from(index).unwrap_or(u32::MAX));
                let due = multicast.arrival_time(latency, receiver);
                if after < due && due <= until {
                    sample.push(due);
                }
                index += step;
            }
            index -= count;
        }
        sample.sort();
        let quantile = sample.len() as u64 * capacity / copies;
        let end = usize::try_from(quantile).ok().and_then(|at| sample.get(at));
        // Make sure that at least one copy arrives by the returned time.
        end.or(sample.last()).copied().unwrap_or(until)
    }
}

impl Scheduler {
    #[cold]
    pub(crate) fn defer(&mut self, entry: QueueEntry) {
        self.deferred.add(entry);
        // Individually deferred events take more memory than queue entries. If there are too many,
        // move all deferred events into the queue.
        if self.deferred.entries.len() as u64 > self.deferred.window_size {
            self.deferred.window_size *= 2;
            self.begin_epoch(u64::MAX);
            self.begin_window(u64::MAX);
        }
    }

    /// Schedules the arrival of a copy at each receiver, over channels that only delay messages.
    /// The receivers are given as two ranges of node IDs. If there are many copies, some are
    /// deferred.
    pub(crate) fn schedule_multicast(
        &mut self,
        from: NodeId,
        receivers: [Range<u32>; 2],
        message: ScheduledEvent,
        draws: Draws,
    ) {
        let count: usize = receivers.iter().map(ExactSizeIterator::len).sum();
        self.pending += count;
        let count = count as u64;
        let exceeds_window = self.queue.len() as u64 + count > self.deferred.window_size;
        let handle = message.to_handle();
        if count >= MIN_DEFERRED_RECEIVERS && (exceeds_window || !self.deferred.is_idle()) {
            return self.defer_multicast(from, receivers, handle, draws);
        }
        let now = self.now;
        let latency = Rc::clone(&self.latency);
        for ids in receivers {
            latency.sample_each(draws, ids, |node, delay| {
                // A message to the sender itself bypasses the network.
                let at = if node == from.0 { now } else { now.after(delay) };
                let at = at.as_nanos();
                self.push_entry(QueueEntry { at, node, handle });
            });
        }
    }

    fn defer_multicast(
        &mut self,
        from: NodeId,
        [first, second]: [Range<u32>; 2],
        handle: u32,
        draws: Draws,
    ) {
        let loopback = first.contains(&from.0);
        let receivers =
            if loopback { [first.start..from.0, from.0 + 1..first.end] } else { [first, second] };
        let now = self.now.as_nanos();
        let mut multicast = DeferredMulticast {
            number: self.deferred.multicast_count,
            handle,
            remaining: 0,
            sent_at: now,
            draws,
            receivers,
            marks: [].into(),
        };
        multicast.remaining = multicast.receiver_count();
        multicast.marks = vec![0; multicast.remaining.div_ceil(64) as usize].into();
        let deferred = &mut self.deferred;
        let copies = u64::from(multicast.remaining);
        let latency = &self.latency;
        deferred.multicast_count += 1;
        deferred.copies += copies;
        if deferred.is_idle() {
            // The future load is unknown, so start with a short window.
            deferred.multicasts.push_back(multicast);
            deferred.window_end =
                deferred.estimate_end(latency, [now, u64::MAX - 1], copies, copies / 16);
            deferred.epoch_end = deferred.window_end;
            multicast = deferred
                .multicasts
                .pop_back()
                .expect("the multicast should have been pushed above");
        } else if self.queue.len() as u64 > 2 * deferred.window_size {
            // The window has received more entries than estimated, so shorten it.
            deferred.window_end = now + (deferred.window_end - now) / 2;
        }
        deferred.marked += multicast.mark(latency, now, deferred.epoch_end);
        // The sender's own copy arrives immediately. `enqueue` pushes it at the sender's position
        // among the receivers.
        let loopback = loopback.then_some(QueueEntry { at: now, node: from.0, handle });
        self.enqueue(&mut multicast, loopback);
        if multicast.remaining > 0 {
            self.deferred.multicasts.push_back(multicast);
        }
    }

    /// Queues the copies that arrive in the current window. `loopback` is the sender's own copy, if
    /// any. It is pushed at the sender's position among the receivers.
    fn enqueue(&mut self, multicast: &mut DeferredMulticast, mut loopback: Option<QueueEntry>) {
        let queue = &mut self.queue;
        let latency = &self.latency;
        let handle = multicast.handle;
        let mut queued = 0;
        multicast.take_marked(latency, self.deferred.window_end, |node, at| {
            if let Some(loopback) = loopback.take_if(|loopback| loopback.node < node) {
                queue.push(loopback);
            }
            queue.push(QueueEntry { at, node, handle });
            queued += 1;
        });
        if let Some(loopback) = loopback {
            queue.push(loopback);
        }
        multicast.remaining -= queued;
        self.deferred.copies -= u64::from(queued);
        self.deferred.marked -= u64::from(queued);
    }

    #[cold]
    pub(crate) fn next_window(&mut self) {
        let deferred = &self.deferred;
        let latency = &self.latency;
        let capacity = deferred.window_size.saturating_sub(self.queue.len() as u64);
        let capacity = capacity.max(deferred.window_size / 4).max(1);
        if deferred.window_end == deferred.epoch_end {
            let rest = [deferred.window_end, u64::MAX];
            let end = deferred.estimate_end(
                latency,
                rest,
                deferred.copies,
                capacity.saturating_mul(WINDOWS_PER_EPOCH),
            );
            self.begin_epoch(end);
        }
        let deferred = &self.deferred;
        let latency = &self.latency;
        let rest = [deferred.window_end, deferred.epoch_end];
        let end = deferred.estimate_end(latency, rest, deferred.marked, capacity);
        self.begin_window(end);
    }

    /// Starts an epoch by marking the copies that arrive by `until`.
    fn begin_epoch(&mut self, until: u64) {
        let deferred = &mut self.deferred;
        let latency = &self.latency;
        if until > deferred.epoch_end {
            for multicast in &mut deferred.multicasts {
                deferred.marked += multicast.mark(latency, deferred.epoch_end + 1, until);
            }
            deferred.epoch_end = until;
        }
    }

    /// Starts a window by queuing the marked copies and all other events up to `until`, in the
    /// order in which they were scheduled.
    fn begin_window(&mut self, until: u64) {
        self.deferred.window_end = until;
        let mut entries = self.deferred.take_due_entries(until).into_iter().peekable();
        let mut multicasts = std::mem::take(&mut self.deferred.multicasts);
        for multicast in &mut multicasts {
            while let Some((entry, _)) =
                entries.next_if(|(_, earlier_multicasts)| *earlier_multicasts <= multicast.number)
            {
                self.queue.push(entry);
            }
            self.enqueue(multicast, None);
        }
        for (entry, _) in entries {
            self.queue.push(entry);
        }
        multicasts.retain(|multicast| multicast.remaining > 0);
        self.deferred.multicasts = multicasts;
    }
}

#[cfg(test)]
mod tests;
