//! The timeline of a run: its first interruption, and bounds on the offsets between the clocks of a
//! run's recordings.

use kernel::time::{SimDuration, SimTime};
use udp::recording::{Entry, ParsedRecording};

/// Two monotonic clocks are assumed to drift apart by at most one part in this many. That is 100
/// ppm each, which is the tolerance of a common crystal.
const DRIFT_DIVISOR: u64 = 5_000;

/// Returns the maximum offset between the clocks of any two recordings, or `None` if it has no
/// known bound.
///
/// Each synchronized clock has a known error. Each message gives another bound, because it cannot
/// arrive before it was sent. The bounds are difference constraints, which the Floyd-Warshall
/// algorithm combines.
#[must_use]
pub fn clock_uncertainty(recordings: &[&ParsedRecording]) -> Option<SimDuration> {
    const UNBOUNDED: i128 = i128::MAX / 4;
    let error =
        |index: usize| Some(i128::from(recordings[index].header.alignment?.error.as_nanos()));
    let indices = || 0..recordings.len();
    // The clock of recording `b` is at most `max_lead[a][b]` nanoseconds ahead of the clock of
    // recording `a`.
    let initial = |a, b| error(a).zip(error(b)).map_or(UNBOUNDED, |(a, b)| a + b);
    let mut max_lead: Vec<Vec<i128>> =
        indices().map(|a| indices().map(|b| initial(a, b)).collect()).collect();
    let ends: Vec<SimTime> = recordings.iter().map(|it| end_of(it)).collect();
    for (receiver, recording) in recordings.iter().enumerate() {
        for entry in &recording.entries {
            if let Entry::Received(at, packet) = entry
                && let Some(sender) = sender_of(recordings, packet.number)
                // A later send time is forged, and is no evidence about the sender's clock.
                && packet.sent_at <= ends[sender]
            {
                let transit = i128::from(at.as_nanos()) - i128::from(packet.sent_at.as_nanos());
                max_lead[sender][receiver] = max_lead[sender][receiver].min(transit);
            }
        }
    }
    // A message that seems to arrive before it was sent proves an offset, even if the other bounds
    // exclude it.
    let proven = max_lead.iter().flatten().map(|lead| -lead).max().unwrap_or(0);
    // Negative cycles, which drift can cause, would shrink the bounds without limit.
    max_lead.iter_mut().flatten().for_each(|lead| *lead = (*lead).max(0));
    for via in indices() {
        for (a, b) in indices().flat_map(|a| indices().map(move |b| (a, b))) {
            max_lead[a][b] = max_lead[a][b].min(max_lead[a][via] + max_lead[via][b]);
        }
    }
    let pairs = indices().flat_map(|a| indices().filter(move |b| *b != a).map(move |b| (a, b)));
    let offset = pairs.map(|(a, b)| max_lead[a][b]).fold(proven.max(0), i128::max);
    let offset = u64::try_from(offset).ok()?;
    let end = last_activity(recordings);
    Some(SimDuration::from_nanos(offset.saturating_add(end.as_nanos() / DRIFT_DIVISOR)))
}

/// Returns the earliest time at which a process was interrupted, if any.
#[must_use]
pub fn first_interruption(recordings: &[&ParsedRecording]) -> Option<SimTime> {
    let entries = recordings.iter().flat_map(|it| &it.entries);
    let times = entries.filter_map(|entry| match entry {
        Entry::Interrupted(at) => Some(*at),
        _ => None,
    });
    times.min()
}

/// Returns the time of the last activity in any of the recordings.
#[must_use]
pub fn last_activity(recordings: &[&ParsedRecording]) -> SimTime {
    let ends = recordings.iter().map(|it| end_of(it));
    ends.max().unwrap_or(SimTime::ZERO)
}

/// Returns the time of the last activity in a recording.
pub(crate) fn end_of(recording: &ParsedRecording) -> SimTime {
    // A process that ends idle skips ahead to the time limit.
    if let Some(Entry::Ended(_, Some(idle_since))) = recording.entries.last() {
        return *idle_since;
    }
    let times = recording.entries.iter().filter_map(|entry| match entry {
        Entry::Received(at, _) | Entry::Advanced(at) => Some(*at),
        _ => None,
    });
    times.max().unwrap_or(SimTime::ZERO)
}

/// Returns the index of the recording whose range of message numbers contains `number`.
fn sender_of(recordings: &[&ParsedRecording], number: u64) -> Option<usize> {
    let offsets = recordings.iter().map(|it| it.header.instance.number_offset);
    let (_, index) = offsets.zip(0..).filter(|(offset, _)| *offset <= number).max()?;
    Some(index)
}

#[cfg(test)]
mod tests {
    use engine::sim::{InstanceConfig, Packet};
    use kernel::id::NodeId;
    use udp::clock_sync::Alignment;
    use udp::recording::Header;

    use super::*;

    /// Returns the recording of a node with an error in milliseconds. Each message is its sender,
    /// its send time and its receive time.
    fn recording(node: u64, error: Option<u64>, messages: &[(u64, u64, u64)]) -> ParsedRecording {
        let time = |ms| SimTime::ZERO.after(SimDuration::from_millis(ms));
        let received = |&(sender, sent, received): &(u64, u64, u64)| {
            let packet = Packet {
                from: NodeId(0),
                to: NodeId(0),
                number: sender * 100,
                event: 0,
                depth: 0,
                sent_at: time(sent),
                delay: SimDuration::ZERO,
                body: Vec::new(),
            };
            Entry::Received(time(received), packet)
        };
        ParsedRecording {
            header: Header {
                model_version: 0,
                scenario: String::new(),
                file: String::new(),
                instance: InstanceConfig {
                    number_offset: node * 100,
                    ..InstanceConfig::all_nodes(1, 0)
                },
                keys: Vec::new(),
                alignment: error
                    .map(|ms| Alignment { run: 0, error: SimDuration::from_millis(ms) }),
            },
            entries: messages.iter().map(received).collect(),
            is_truncated: false,
        }
    }

    #[test]
    fn uncertainty_combines_errors_messages_and_drift() {
        let micros = |recordings: &[ParsedRecording]| {
            clock_uncertainty(&recordings.iter().collect::<Vec<_>>())
                .map(|it| it.as_nanos() / 1_000)
        };
        let synchronized =
            [recording(0, Some(0), &[]), recording(1, Some(2), &[]), recording(2, Some(3), &[])];
        assert_eq!(micros(&synchronized), Some(5_000));
        // Messages in one direction bound the offset on only one side.
        assert_eq!(micros(&[recording(0, None, &[]), recording(1, None, &[(0, 1, 2)])]), None);
        // Node 1 started 2.4 s before node 0. The drift in 2.402 s is 480 us.
        let staggered =
            [recording(0, None, &[(1, 2_402, 3)]), recording(1, None, &[(0, 1, 2_402)])];
        assert_eq!(micros(&staggered), Some(2_401_480));
        // The clock of node 1 jumped back by a second. The send time of the last message is forged.
        let jumped = [
            recording(0, Some(0), &[(1, 1_000, 6_000)]),
            recording(1, Some(1), &[(0, 6_000, 5_000), (0, 99_000, 5_000)]),
        ];
        assert_eq!(micros(&jumped), Some(1_001_200));
    }
}
