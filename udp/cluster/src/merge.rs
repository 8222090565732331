//! Replays the recordings of separate processes side by side, one entry at a time.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::path::PathBuf;

use engine::sim::{Output, Packet, StopReason};
use format::Scenario;
use kernel::canonical::digest;
use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};
use run::{DistributedRun, Merger, PartId, ProtocolPanic};
use udp::recording::{Entry, Mode, RecordingReader, Replay, ReplayDivergence, finish};

use crate::clock_bounds::ClockBounds;
use crate::network::{Network, NetworkFaults};
use crate::recordings::{RecordedEnd, RecordingFile};

/// The reason why the recordings of a run cannot be checked.
#[derive(Debug, thiserror::Error)]
pub enum ReplayError {
    /// A recording cannot be read.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The protocol behaves differently than in this recording.
    #[error("{}: {}", .0.display(), .1)]
    Divergence(PathBuf, Box<ReplayDivergence>),
    /// A message arrived from a node at a time that none of its recordings covers.
    #[error(
        "{}: no recording has sent the message that arrived from {sender} at {}. Either a recording \
         of {sender} is missing or incomplete, or the message was forged.",
        path.display(),
        at.rounded()
    )]
    UnsentMessage {
        /// The recording of the receiver.
        path: PathBuf,
        /// The node that the message names as its sender.
        sender: NodeId,
        /// The time of the arrival.
        at: SimTime,
    },
}

/// The options of a merge.
#[derive(Default)]
pub(crate) struct MergeOptions<'a> {
    /// The number of events to trace.
    pub(crate) trace_limit: usize,
    /// The amount to add to the clock of each recording. It is empty if there is none.
    pub(crate) shifts: &'a [SimDuration],
    /// Receives the time that the replay has reached.
    pub(crate) progress: Option<&'a mut dyn FnMut(SimTime)>,
}

/// The result of a merge.
pub(crate) struct Merged {
    pub(crate) run: DistributedRun,
    pub(crate) clocks: ClockBounds,
    pub(crate) network: NetworkFaults,
    pub(crate) requests: ExternalRequests,
    /// The first panic of the protocol. Its message is empty if the replay did not repeat it.
    pub(crate) panicked: Option<ProtocolPanic>,
}

/// The requests that did not come from the workload.
#[derive(Default)]
pub(crate) struct ExternalRequests {
    pub(crate) count: u64,
    /// The hashes of the distinct ones.
    hashes: BTreeSet<u64>,
}

impl ExternalRequests {
    pub(crate) fn has_equal_ones(&self) -> bool {
        (self.hashes.len() as u64) < self.count
    }
}

/// The number of entries between two reports of progress.
const PROGRESS_INTERVAL: u64 = 10_000;

/// A process that is being replayed.
struct Cursor {
    /// The position of its recording.
    index: usize,
    part: PartId,
    entries: RecordingReader,
    replay: Replay,
    /// The next entry, or `None` at the end of the recording.
    next: Option<Entry>,
    /// The time of the next entry, or else that of the latest one.
    at: SimTime,
    /// The time at which the node crashed, if the process was killed or another one followed it.
    crashed_at: Option<SimTime>,
    /// The recordings of the later processes of the same node.
    successors: VecDeque<usize>,
}

struct Merge<'a> {
    recordings: &'a [RecordingFile],
    shifts: &'a [SimDuration],
    merger: Merger<'a>,
    /// The position of each recording, by the number below those of its messages.
    senders: BTreeMap<u64, usize>,
    /// The highest number of a message that each process has sent so far.
    last_sent: Vec<u64>,
    clocks: ClockBounds,
    network: Network<'a>,
    requests: ExternalRequests,
    panicked: Option<ProtocolPanic>,
}

/// Replays all recordings of a run in the order of their times, except that no message is received
/// before it was sent.
pub(crate) fn merge(
    scenario: &Scenario,
    recordings: &[RecordingFile],
    mut options: MergeOptions<'_>,
) -> Result<Merged, ReplayError> {
    let instance = |index: usize| &recordings[index].header.instance;
    let mut order = Vec::from_iter(0..recordings.len());
    order.sort_by_key(|it| (instance(*it).start_time, instance(*it).number_offset));
    // A restart that was killed before it booted only prolongs the downtime.
    let mut known_nodes = BTreeSet::new();
    order.retain(|it| {
        let is_first = known_nodes.insert(recordings[*it].node());
        is_first || recordings[*it].summary.has_booted
    });
    let mut by_node = BTreeMap::<NodeId, VecDeque<usize>>::new();
    for &index in &order {
        by_node.entry(recordings[index].node()).or_default().push_back(index);
    }
    // A node's last process determines how the node ended.
    let last_processes = by_node.values().filter_map(VecDeque::back);
    let (stop_reason, idle_since) =
        combine_ends(last_processes.filter_map(|it| recordings[*it].summary.end).collect());
    let mut merge = Merge {
        recordings,
        shifts: options.shifts,
        merger: Merger::new(scenario, options.trace_limit),
        senders: order.iter().map(|it| (instance(*it).number_offset, *it)).collect(),
        last_sent: vec![0; recordings.len()],
        clocks: ClockBounds::default(),
        network: Network::new(order.iter().map(|it| &recordings[*it])),
        requests: ExternalRequests::default(),
        panicked: None,
    };
    let mut cursors = Vec::new();
    for processes in by_node.into_values() {
        cursors.extend(merge.open(processes)?);
    }
    let mut steps = 0;
    while let Some(position) = (0..cursors.len()).min_by_key(|it| merge.rank(&cursors[*it])) {
        let cursor = &mut cursors[position];
        steps += 1;
        if steps % PROGRESS_INTERVAL == 0
            && let Some(progress) = &mut options.progress
        {
            progress(cursor.at);
        }
        if let Some(entry) = cursor.next.take() {
            merge.feed(cursor, &entry)?;
            cursor.read_next()?;
        } else {
            let successor = merge.close(cursors.remove(position))?;
            cursors.splice(position..position, successor);
        }
    }
    let Merge { merger, clocks, network, requests, panicked, .. } = merge;
    let stop_reason = if panicked.is_some() { StopReason::Panicked } else { stop_reason };
    let mut run = merger.finish(stop_reason, idle_since);
    // As in a simulation, the trace ends at a panic. The other processes ran on without that node.
    if let (Some(trace), Some(panic)) = (&mut run.trace, &panicked) {
        trace.events.retain(|it| it.id <= panic.at.event);
    }
    Ok(Merged { run, clocks, network: network.faults(), requests, panicked })
}

impl Cursor {
    fn read_next(&mut self) -> io::Result<()> {
        self.next = self.entries.next().transpose()?;
        // A process that stops while idle skips ahead to the time limit, past its successor.
        if let (Some(Entry::Advanced(at)), Some(crashed_at)) = (&self.next, self.crashed_at)
            && *at > crashed_at
        {
            self.next = None;
        }
        let at = self.next.as_ref().map_or(self.crashed_at, Entry::time);
        self.at = at.unwrap_or(self.at).max(self.at);
        Ok(())
    }
}

impl Merge<'_> {
    fn shift(&self, index: usize) -> SimDuration {
        self.shifts.get(index).copied().unwrap_or(SimDuration::ZERO)
    }

    /// Starts to replay the first of a node's remaining processes, if there is one.
    fn open(&mut self, mut processes: VecDeque<usize>) -> io::Result<Option<Cursor>> {
        let Some(index) = processes.pop_front() else { return Ok(None) };
        let recording = &self.recordings[index];
        let summary = &recording.summary;
        let crashed_at = match processes.front().map(|it| self.recordings[*it].summary.booted_at) {
            // The clocks of the two processes may differ slightly.
            Some(restarted_at) => {
                Some(summary.exited_at().min(restarted_at).max(summary.last_seen_at))
            }
            None => summary.end.is_none().then(|| summary.exited_at()),
        };
        let entries = recording.entries()?;
        let mut cursor = Cursor {
            index,
            crashed_at,
            part: self.merger.add_part(recording.header.instance.clone(), self.shift(index)),
            replay: Replay::of(&entries),
            entries,
            next: None,
            at: recording.header.instance.start_time,
            successors: processes,
        };
        cursor.read_next()?;
        Ok(Some(cursor))
    }

    /// Ends a process at the end of its recording, and opens its successor.
    fn close(&mut self, mut cursor: Cursor) -> io::Result<Option<Cursor>> {
        let summary = &self.recordings[cursor.index].summary;
        let end = match summary.end {
            Some(end @ (StopReason::Panicked, _)) => {
                let at = self.merger.last_event(cursor.part);
                self.panicked.get_or_insert_with(|| match &cursor.replay.panic {
                    Some(payload) => ProtocolPanic::from_payload(payload.as_ref(), at),
                    None => ProtocolPanic::new(at, String::new()),
                });
                end
            }
            Some(end) if cursor.crashed_at.is_none() => end,
            _ => (StopReason::Time, None),
        };
        if let (None, Some(at), Some(&next)) =
            (summary.end, cursor.crashed_at, cursor.successors.front())
        {
            let [before, after] =
                [cursor.index, next].map(|it| self.recordings[it].header.earlier_writes);
            let committed = after.saturating_sub(before);
            let replay = &mut cursor.replay;
            self.merger.step(cursor.part, |it| replay.release_last_commit(at, committed, it));
        }
        match cursor.crashed_at {
            Some(at) => self.merger.crash_part(cursor.part, at, |runner| finish(runner, end)),
            None => self.merger.end_part(cursor.part, |runner| finish(runner, end)),
        }
        if let Some(&next) = cursor.successors.front() {
            let booted_at = self.recordings[next].summary.booted_at;
            self.clocks.add((cursor.index, summary.last_seen_at), (next, booted_at));
        }
        self.open(cursor.successors)
    }

    /// Returns the key by which the next entry is selected: whether it must wait for another
    /// process, and its time.
    fn rank(&self, cursor: &Cursor) -> (bool, SimTime) {
        let must_wait = match &cursor.next {
            Some(Entry::Received(_, packet)) => {
                self.sender_of(packet).is_some_and(|it| self.last_sent[it] < packet.number)
            }
            _ => false,
        };
        let at = match cursor.next {
            Some(Entry::Started(_)) => self.recordings[cursor.index].summary.booted_at,
            _ => cursor.at,
        };
        (must_wait, at.after(self.shift(cursor.index)))
    }

    /// Returns whether a recording of `node` covers the time `at`. A message that it has not sent is
    /// then a forgery.
    fn is_recorded(&self, node: NodeId, at: SimTime) -> bool {
        let mut processes = self.recordings.iter().filter(|it| it.node() == node);
        processes.any(|it| (it.summary.booted_at..=it.summary.last_seen_at).contains(&at))
    }

    /// Returns the process that sent a message, unless its number is forged.
    fn sender_of(&self, packet: &Packet) -> Option<usize> {
        let (_, &index) = self.senders.range(..packet.number).next_back()?;
        (packet.number <= self.recordings[index].summary.last_message).then_some(index)
    }

    fn feed(&mut self, cursor: &mut Cursor, entry: &Entry) -> Result<(), ReplayError> {
        let recording = &self.recordings[cursor.index];
        let result = self.merger.step(cursor.part, |runner| cursor.replay.feed(entry, runner));
        result.map_err(|divergence| ReplayError::Divergence(recording.path.clone(), divergence))?;
        match entry {
            Entry::Outputs(at, outputs) => {
                for output in outputs {
                    if let Output::Sent(packet) = output {
                        self.last_sent[cursor.index] =
                            self.last_sent[cursor.index].max(packet.number);
                        self.network.on_send(recording.node(), packet, *at);
                    }
                }
            }
            Entry::Received(at, packet) => {
                if let Some(index) = self.sender_of(packet) {
                    let sender = &self.recordings[index];
                    self.network.on_arrival(sender.node(), packet);
                    // A later send time is forged, and is no evidence about the sender's clock.
                    if packet.sent_at <= sender.summary.last_seen_at {
                        self.clocks.add((index, packet.sent_at), (cursor.index, *at));
                    }
                } else if recording.header.mode == Mode::Standalone
                    && !self.is_recorded(packet.from, *at)
                {
                    let path = recording.path.clone();
                    return Err(ReplayError::UnsentMessage { path, sender: packet.from, at: *at });
                }
            }
            Entry::Requested(_, _, request) => {
                self.requests.count += 1;
                self.requests.hashes.insert(digest(&(recording.node(), request)).hash);
            }
            _ => (),
        }
        Ok(())
    }
}

/// Combines the stop reasons and idle times of the processes that were not killed into those of the
/// whole run.
fn combine_ends(ends: Vec<RecordedEnd>) -> RecordedEnd {
    let has_reason = |reason: StopReason| ends.iter().any(|(it, _)| *it == reason);
    for worst in [StopReason::Memory, StopReason::Events, StopReason::Violation] {
        if has_reason(worst) {
            return (worst, None);
        }
    }
    let idle_since = ends.iter().map(|(_, idle_since)| *idle_since).collect::<Option<Vec<_>>>();
    let idle_since = idle_since.and_then(|idle_since| idle_since.into_iter().max());
    let is_idle = !ends.is_empty() && ends.iter().all(|(it, _)| *it == StopReason::Quiescent);
    (if is_idle { StopReason::Quiescent } else { StopReason::Time }, idle_since)
}
