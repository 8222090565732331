//! Converts the recordings of hosted nodes to those that `udp node` makes for a scenario.
//!
//! A hosted node differs in three ways. Its time starts at its own start, its frames lack the tags
//! of the scenario's links, and so does its disk.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use engine::sim::{BootState, Output, Packet, StopReason};
use format::{NetworkSpec, Scenario, StopConditions, Timing};
use kernel::id::NodeId;
use kernel::time::{SimDuration, SimTime};
use links::LinkConfig;
use registry::engine_builder::Keys;
use udp::recording::{Entry, Header, RecordingWriter};

use crate::deployment::ScenarioFile;
use crate::recordings::RecordingFile;

/// The recordings of the hosted nodes of one cluster, on one time axis.
pub struct HostedRun<'a> {
    /// The processes, in the order of their nodes and incarnations.
    processes: Vec<Process<'a>>,
    /// The time from which a recording is missing, and its node.
    cut: Option<(SimTime, NodeId)>,
}

struct Process<'a> {
    recording: &'a RecordingFile,
    /// The time from the start of the first process to that of this one, by their wall clocks.
    shift: SimDuration,
}

/// The links of a scenario, whose framing a conversion adds.
struct Framing {
    link: LinkConfig,
    keys: Keys,
}

fn invalid(recording: &RecordingFile, reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidInput, format!("{}: {reason}", recording.path.display()))
}

impl<'a> HostedRun<'a> {
    /// Aligns the recordings, and finds the period that they cover completely.
    ///
    /// # Errors
    /// Fails if a recording is unreadable, is not that of a hosted node, or has another number of
    /// nodes than the scenario.
    pub fn new(recordings: &'a [RecordingFile], nodes: u32) -> io::Result<HostedRun<'a>> {
        let mut starts = Vec::new();
        for recording in recordings {
            if !recording.header.is_hosted() {
                return Err(invalid(
                    recording,
                    "this recording has its scenario; omit `--scenario`",
                ));
            }
            if recording.header.scenario != Header::hosted_scenario(nodes) {
                let reason = format!("the peer list did not have the scenario's {nodes} nodes");
                return Err(invalid(recording, &reason));
            }
            match recording.summary.wall_clock {
                Some(wall) => starts.push((recording, wall.as_nanos())),
                None if recording.summary.has_booted => {
                    let reason = "this recording of an earlier release lacks the time of its start, \
                        so only `Host::replay` reads it";
                    return Err(invalid(recording, reason));
                }
                None => (),
            }
        }
        let first = starts.iter().map(|(_, wall)| *wall).min().unwrap_or_default();
        let process = |(recording, wall): (&'a RecordingFile, i64)| Process {
            recording,
            shift: SimDuration::from_nanos(wall.abs_diff(first)),
        };
        let mut run = HostedRun { processes: starts.into_iter().map(process).collect(), cut: None };
        run.processes.sort_by_key(|it| it.recording.header.instance.number_offset);
        // A cut can remove the send of a message that a slower clock has received before it.
        while let Some(cut) = run.first_unrecorded_message()? {
            run.cut = Some((cut.0, run.cut.unwrap_or(cut).1));
        }
        Ok(run)
    }

    /// Returns the first arrival of a message that is later than all recordings of its sender.
    fn first_unrecorded_message(&self) -> io::Result<Option<(SimTime, NodeId)>> {
        let mut last_sent = BTreeMap::new();
        for process in &self.processes {
            let last = last_sent.entry(process.recording.node()).or_insert(0);
            self.read(process, |entry| {
                for output in if let Entry::Outputs(_, all) = &entry { &all[..] } else { &[] } {
                    if let Output::Sent(packet) = output {
                        *last = packet.number.max(*last);
                    }
                }
                Ok(())
            })?;
        }
        let mut first: Option<(SimTime, NodeId)> = None;
        for process in &self.processes {
            self.read(process, |entry| {
                if let Entry::Received(at, packet) = entry
                    && last_sent.get(&packet.from).is_some_and(|last| *last < packet.number)
                {
                    first = first.into_iter().chain([(at, packet.from)]).min();
                }
                Ok(())
            })?;
        }
        Ok(first)
    }

    /// Passes the entries of a process up to the cut to `visit`, with their times shifted.
    fn read(
        &self,
        process: &Process<'_>,
        mut visit: impl FnMut(Entry) -> io::Result<()>,
    ) -> io::Result<()> {
        let summary = &process.recording.summary;
        if self.cut.is_some_and(|(cut, _)| cut <= SimTime::ZERO.after(process.shift)) {
            return Ok(());
        }
        for entry in process.recording.entries()? {
            let entry = match entry? {
                // A host that ends idle skips ahead to its time limit, where a scenario just ends.
                Entry::Advanced(at) if at > summary.last_seen_at => continue,
                Entry::Ended(StopReason::Time, Some(at)) => {
                    Entry::Ended(StopReason::Quiescent, Some(at))
                }
                entry => entry,
            };
            let entry = self.shifted(entry, process.shift);
            let is_input = !matches!(entry, Entry::Outputs(..) | Entry::Refused(..));
            if let Some((cut, node)) =
                self.cut.filter(|(cut, _)| is_input && entry.time() >= Some(*cut))
            {
                visit(Entry::Cut(cut, node))?;
                return visit(Entry::Ended(StopReason::Time, None));
            }
            visit(entry)?;
        }
        Ok(())
    }

    fn shifted(&self, mut entry: Entry, shift: SimDuration) -> Entry {
        let add = |at: &mut SimTime| *at = at.after(shift);
        match &mut entry {
            Entry::Received(at, packet) => {
                add(at);
                let offset = |it: &Process<'_>| it.recording.header.instance.number_offset;
                let sender = self.processes.iter().rfind(|it| offset(it) < packet.number);
                packet.sent_at = packet.sent_at.after(sender.map_or(shift, |it| it.shift));
            }
            Entry::Outputs(at, outputs) => {
                add(at);
                for output in outputs {
                    if let Output::Sent(packet) = output {
                        add(&mut packet.sent_at);
                    }
                }
            }
            Entry::Advanced(at)
            | Entry::Requested(at, ..)
            | Entry::Interrupted(at)
            | Entry::Counted(at, _)
            | Entry::Refused(at, _)
            | Entry::Cut(at, _)
            | Entry::Ended(_, Some(at)) => add(at),
            Entry::Stalled(stall) => [&mut stall.from, &mut stall.until].into_iter().for_each(add),
            Entry::Blocked(from, until) => [from, until].into_iter().for_each(add),
            Entry::Header(_)
            | Entry::Started(_)
            | Entry::WorkloadStopped
            | Entry::Ended(_, None)
            | Entry::WallClock(_)
            | Entry::EmptySlots(_) => (),
        }
        entry
    }

    /// Writes the converted recordings to a directory. Returns each with its original.
    ///
    /// Of the scenario, they keep the protocol, its links and the assertions.
    ///
    /// # Errors
    /// Fails if a file cannot be read or written, or if the scenario needs its workload or faults.
    pub fn convert(
        &self,
        scenario: &Scenario,
        file: ScenarioFile<'_>,
        directory: &Path,
    ) -> io::Result<Vec<(RecordingFile, &'a RecordingFile)>> {
        let ends = self.processes.iter().map(|it| it.recording.last_seen_at().after(it.shift));
        let end = ends.max().unwrap_or(SimTime::ZERO).since(SimTime::ZERO);
        let hosted = scenario.edited(|environment| {
            environment.workload.clear();
            environment.faults.clear();
            environment.interleaving = None;
            environment.network = NetworkSpec::default();
            environment.timing = Timing::Asynchronous;
            environment.stop = StopConditions {
                at: end.saturating_add(SimDuration::from_secs(1)),
                ..StopConditions::default_for(scenario.protocol.nodes)
            };
        });
        let hosted = hosted.map_err(|error| io::Error::other(format!("{}: {error}", file.path)))?;
        let framing = Framing {
            link: scenario.links.layer().unwrap_or(LinkConfig::PassThrough),
            keys: run::keys_from_seed(scenario.seed),
        };
        let mut disks: BTreeMap<NodeId, Vec<Vec<u8>>> = BTreeMap::new();
        let mut converted = Vec::new();
        for (index, process @ Process { recording, shift }) in self.processes.iter().enumerate() {
            let mut header = Header {
                scenario: hosted.resolved_text(),
                file: std::path::absolute(file.path)?.display().to_string(),
                lines: scenario.cited_spans().map(|span| file.sources.line(span)).collect(),
                ..recording.header.clone()
            };
            header.instance.start_time = SimTime::ZERO.after(*shift);
            if self.cut.is_some_and(|(at, _)| at <= header.instance.start_time) {
                continue;
            }
            let path = directory.join(format!("{index}.recording"));
            let heartbeat = recording.last_seen_at().after(*shift);
            let mut writer = RecordingWriter::with_heartbeat(&path, header, heartbeat)?;
            let disk = disks.entry(recording.node()).or_default();
            self.read(process, |mut entry| {
                match &mut entry {
                    Entry::Started(states) => {
                        for state in states {
                            framing.restore(state, recording, disk)?;
                        }
                    }
                    Entry::Received(_, packet) => framing.frame(packet),
                    Entry::Outputs(_, outputs) => {
                        outputs.iter_mut().for_each(|it| framing.convert(it, disk));
                    }
                    _ => (),
                }
                writer.write(&entry)
            })?;
            writer.flush()?;
            converted.push((RecordingFile::read(path)?, *recording));
        }
        Ok(converted)
    }
}

impl Framing {
    fn frame(&self, packet: &mut Packet) {
        packet.body = self.link.to_any_frame(&packet.body, &(self.keys)(packet.from), packet.to);
    }

    /// A scenario always stacks the protocol on a link, so its writes are those of the upper layer.
    fn tag_write(&self, write: &mut Vec<u8>) {
        if self.link == LinkConfig::PassThrough {
            write.insert(0, 0);
        }
    }

    /// Converts an output, and adds a write to `disk`.
    fn convert(&self, output: &mut Output, disk: &mut Vec<Vec<u8>>) {
        match output {
            Output::Sent(packet) => self.frame(packet),
            Output::Wrote(_, write) => {
                self.tag_write(write);
                disk.push(write.clone());
            }
            _ => (),
        }
    }

    /// Converts the state from which a process booted. `disk` has the writes of its predecessors,
    /// which replace a snapshot, because the bytes of its layers cannot be told apart.
    fn restore(
        &self,
        state: &mut BootState,
        recording: &RecordingFile,
        disk: &mut Vec<Vec<u8>>,
    ) -> io::Result<()> {
        let total = usize::try_from(recording.header.earlier_writes).unwrap_or(usize::MAX);
        let compacted = if state.snapshot.take().is_some() {
            total.saturating_sub(state.writes.len())
        } else {
            0
        };
        if disk.len() < compacted {
            return Err(invalid(recording, "an earlier recording of this node is missing"));
        }
        disk.truncate(compacted);
        state.writes.iter_mut().for_each(|write| self.tag_write(write));
        disk.append(&mut state.writes);
        state.writes.clone_from(disk);
        Ok(())
    }
}
