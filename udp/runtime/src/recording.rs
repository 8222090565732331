//! Recordings: ordered logs of all inputs and outputs of an engine instance, which runs some or all
//! nodes of a cluster.
//!
//! An engine is deterministic, so a recording replays exactly. [`replay`] feeds the inputs to
//! another engine and compares every output byte for byte.
//!
//! Each entry is appended before its effects become externally visible. Each entry is a checksummed
//! frame ([`FrameFormat`]). Earlier entries therefore remain readable if the process is killed, and
//! truncation can be distinguished from corruption.

use std::collections::VecDeque;
use std::fmt;
use std::fs::File;
use std::io::{self, BufWriter, Read, Write};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};

use engine::sim::{
    AnyEngine, BootState, InputError, InstanceConfig, Output, Packet, SimOutcome, StopReason,
};
use engine::trace::frame::{FrameFormat, FrameRead};
use kernel::id::NodeId;
use kernel::time::SimTime;
use serde::{Deserialize, Serialize};

use crate::clock_sync::Alignment;
use crate::platform;

/// The first line of a recording, with the format name and version.
const MAGIC: &[u8] = b"stormglass.recording/2\n";
/// The body of each frame is one postcard-encoded [`Entry`].
const FRAMES: FrameFormat = FrameFormat { checksum: crc32fast::hash, body_max: u32::MAX };

/// The description of a recorded run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    /// The version of the simulation semantics.
    pub model_version: u32,
    /// The resolved scenario.
    pub scenario: String,
    /// Path of the scenario file. Paths in the scenario are relative to it.
    pub file: String,
    /// Configuration of the recorded instance.
    pub instance: InstanceConfig,
    /// Fingerprints of the secret keys that a [hosted](crate::host()) protocol used. A recording
    /// never contains a key.
    pub keys: Vec<(NodeId, String)>,
    /// The relation of the instance's clock to the time of the run, if it is known.
    pub alignment: Option<Alignment>,
}

/// An entry of a recording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Entry {
    /// The header, which is always the first entry.
    Header(Box<Header>),
    /// The processes started.
    Started(Vec<BootState>),
    /// The clock advanced.
    Advanced(SimTime),
    /// A message arrived.
    Received(SimTime, Packet),
    /// A process received a request.
    Requested(SimTime, NodeId, Vec<u8>),
    /// The workload stopped issuing requests.
    WorkloadStopped,
    /// The outputs produced since the previous output entry.
    Outputs(Vec<Output>),
    /// The run ended. Holds the reason and the time at which the system became idle, which is
    /// `None` if it never did.
    Ended(StopReason, Option<SimTime>),
    /// A graceful shutdown was requested, for example with Ctrl-C.
    Interrupted(SimTime),
}

/// A writer for a recording file.
#[derive(Debug)]
pub struct RecordingWriter {
    file: BufWriter<File>,
    path: PathBuf,
    bytes: Vec<u8>,
}

impl RecordingWriter {
    /// Creates the file with owner-only permissions, because it contains the seed of all random
    /// choices.
    ///
    /// # Errors
    /// Returns I/O errors, annotated with the path. Fails if the file exists.
    pub fn create(path: &Path, header: Header) -> io::Result<RecordingWriter> {
        let file = platform::private_file().open(path);
        let file = file.map_err(|error| error_with_path(path, &error))?;
        let mut recording = RecordingWriter {
            file: BufWriter::with_capacity(1 << 16, file),
            path: path.to_owned(),
            bytes: Vec::new(),
        };
        recording.file.write_all(MAGIC).map_err(|error| error_with_path(path, &error))?;
        recording.write(&Entry::Header(Box::new(header)))?;
        recording.flush()?;
        Ok(recording)
    }

    /// Appends an entry.
    ///
    /// # Errors
    /// Returns I/O errors, annotated with the path.
    pub fn write(&mut self, entry: &Entry) -> io::Result<()> {
        FRAMES.begin(&mut self.bytes);
        self.bytes = postcard::to_extend(entry, std::mem::take(&mut self.bytes))
            .map_err(|error| error_with_path(&self.path, &io::Error::other(error)))?;
        let result = FRAMES.seal(&mut self.bytes).and_then(|()| self.file.write_all(&self.bytes));
        result.map_err(|error| error_with_path(&self.path, &error))
    }

    /// Flushes buffered entries to the kernel, so that they survive a crash of this process.
    ///
    /// # Errors
    /// Returns I/O errors, annotated with the path.
    pub fn flush(&mut self) -> io::Result<()> {
        self.file.flush().map_err(|error| error_with_path(&self.path, &error))
    }
}

/// The parsed contents of a recording.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParsedRecording {
    /// The description of the run.
    pub header: Header,
    /// The entries after the header.
    pub entries: Vec<Entry>,
    /// Whether the last entry is incomplete because the process was killed.
    pub is_truncated: bool,
}

/// Reads a recording.
///
/// # Errors
/// Fails if the file is unreadable, corrupted or not a recording. A truncated file is read up to
/// its last complete entry. Returns [`io::ErrorKind::UnexpectedEof`] if the header is incomplete,
/// which means that the process was killed before it did anything.
pub fn read(path: &Path) -> io::Result<ParsedRecording> {
    let mut bytes = Vec::new();
    File::open(path)
        .and_then(|mut file| file.read_to_end(&mut bytes))
        .map_err(|error| error_with_path(path, &error))?;
    parse(&bytes).map_err(|reason| {
        let kind = if reason == TRUNCATED {
            io::ErrorKind::UnexpectedEof
        } else {
            io::ErrorKind::InvalidData
        };
        io::Error::new(kind, format!("{}: {reason}", path.display()))
    })
}

fn parse(bytes: &[u8]) -> Result<ParsedRecording, &'static str> {
    if bytes.len() < MAGIC.len() && MAGIC.starts_with(bytes) {
        return Err(TRUNCATED);
    }
    let mut rest = bytes
        .strip_prefix(MAGIC)
        .ok_or("not a recording, or recorded by a different version of Stormglass")?;
    let mut header = None;
    let mut entries = Vec::new();
    let mut body = Vec::new();
    let is_truncated = loop {
        match FRAMES.read(&mut rest, &mut body) {
            Ok(FrameRead::Complete(_)) => (),
            Ok(FrameRead::Eof) => break false,
            Ok(FrameRead::Truncated) => break true,
            Ok(FrameRead::Corrupted(_)) | Err(_) => return Err(CORRUPTED),
        }
        let Ok((entry, [])) = postcard::take_from_bytes(&body) else {
            return Err(CORRUPTED);
        };
        match (entry, &header) {
            (Entry::Header(first), None) => header = Some(*first),
            (_, None) | (Entry::Header(_), _) => return Err(CORRUPTED),
            (entry, _) => entries.push(entry),
        }
    };
    let header = header.ok_or(TRUNCATED)?;
    Ok(ParsedRecording { header, entries, is_truncated })
}

const TRUNCATED: &str = "the recording is truncated before its first entry";
const CORRUPTED: &str = "the recording is corrupt; restore it from a backup";

/// A point at which a replay diverged from the recording.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplayDivergence {
    /// Time of the divergence on the run's clock.
    pub time: SimTime,
    /// The input or output that differs.
    pub kind: DivergenceKind,
}

/// The kind of divergence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DivergenceKind {
    /// An output differs.
    Output {
        /// Position of the output, starting at 1.
        position: u64,
        /// The recorded output, or `None` if the recording has no further output.
        recorded: Option<Output>,
        /// The replayed output, or `None` if the replay produced no further output.
        replayed: Option<Output>,
    },
    /// The replay rejected an input that the recorded run accepted.
    Input {
        /// Position of the input, starting at 1.
        position: u64,
        /// The reason for the rejection.
        reason: InputError,
    },
}

impl fmt::Display for ReplayDivergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let describe = |output: &Option<Output>| match output {
            Some(output) => format!("{output:?}"),
            None => "no further output".to_owned(),
        };
        match &self.kind {
            DivergenceKind::Output { position, recorded, replayed } => {
                writeln!(f, "output {position} at {}ms differs", self.time)?;
                writeln!(f, "  recorded  {}", describe(recorded))?;
                write!(f, "  replayed  {}", describe(replayed))
            }
            DivergenceKind::Input { position, reason } => {
                writeln!(f, "input {position} at {}ms differs", self.time)?;
                writeln!(f, "  recorded  accepted")?;
                write!(f, "  replayed  rejected: {reason}")
            }
        }
    }
}

/// The result of a replay.
#[derive(Debug)]
pub struct ReplayResult {
    /// Number of outputs compared.
    pub outputs: u64,
    /// Number of inputs fed to the engine.
    pub inputs: u64,
    /// The outcome of the replayed run.
    pub outcome: SimOutcome,
    /// The first divergence, if any.
    pub divergence: Option<ReplayDivergence>,
}

/// Feeds a recording to an engine with the same scenario and instance configuration, and compares
/// all outputs.
pub fn replay(recorded: &ParsedRecording, engine: &mut AnyEngine<'static>) -> ReplayResult {
    let mut replay = Replay {
        time: recorded.header.instance.start_time,
        outputs: 0,
        inputs: 0,
        unmatched_outputs: VecDeque::new(),
        started: false,
        divergence: None,
    };
    let mut end = None;
    for (index, entry) in recorded.entries.iter().enumerate() {
        match entry {
            Entry::Outputs(outputs) => {
                replay.unmatched_outputs.extend(engine.outputs().drain(..));
                replay.compare(outputs);
            }
            Entry::Ended(reason, quiescent_since) => {
                replay.unmatched_outputs.extend(engine.outputs().drain(..));
                replay.check_no_extra_outputs();
                end = Some((*reason, *quiescent_since));
            }
            input => {
                replay.check_no_extra_outputs();
                replay.inputs += 1;
                let is_last = index + 1 == recorded.entries.len();
                if replay.divergence.is_some() {
                    break;
                }
                // Ignore a panic. If the recorded run also panicked, its `Entry::Ended` records
                // that.
                let result = catch_unwind(AssertUnwindSafe(|| replay.feed(input, engine)));
                match result.unwrap_or(Ok(())) {
                    Ok(()) => (),
                    // A rejection of the last input is not a divergence, because the same error
                    // ended the recorded run. For example, a process that cannot read its disk does
                    // not start.
                    Err(_) if is_last => break,
                    Err(reason) => replay.record_divergence(DivergenceKind::Input {
                        position: replay.inputs,
                        reason,
                    }),
                }
            }
        }
        if replay.divergence.is_some() {
            break;
        }
    }
    let outcome = finish(engine, end.unwrap_or((StopReason::Time, None)));
    ReplayResult {
        outputs: replay.outputs,
        inputs: replay.inputs,
        outcome,
        divergence: replay.divergence,
    }
}

/// Ends a run with the recorded stop reason and returns its outcome.
pub fn finish(engine: &mut AnyEngine<'static>, end: (StopReason, Option<SimTime>)) -> SimOutcome {
    match end {
        (StopReason::Panicked, _) => engine.outcome_after_panic(),
        (stop_reason, quiescent_since) => engine.end(stop_reason, quiescent_since),
    }
}

struct Replay {
    time: SimTime,
    outputs: u64,
    inputs: u64,
    /// Replayed outputs of the current loop iteration that have not been compared yet. The
    /// recording has one output entry per commit, so an iteration can span several entries.
    unmatched_outputs: VecDeque<Output>,
    /// Whether the processes have started.
    started: bool,
    divergence: Option<ReplayDivergence>,
}

impl Replay {
    fn feed(&mut self, input: &Entry, engine: &mut AnyEngine<'static>) -> Result<(), InputError> {
        match input {
            // A genuine recording never has two start entries.
            Entry::Started(_) if self.started => return Err(InputError::NotLocal),
            Entry::Started(boot_states) => {
                self.started = true;
                engine.start(boot_states)?;
            }
            _ if !self.started => return Err(InputError::NotLocal),
            Entry::Advanced(now) => {
                self.time = *now;
                engine.advance(*now);
            }
            Entry::Received(now, packet) => {
                self.time = *now;
                engine.receive(*now, packet)?;
            }
            Entry::Requested(now, node, request) => {
                self.time = *now;
                match engine.submit_request(*now, *node, request) {
                    Err(InputError::Malformed) => return Err(InputError::Malformed),
                    // Requests are recorded before they are submitted, so one may target a node
                    // that is not local.
                    Ok(())
                    | Err(
                        InputError::NotLocal | InputError::UnknownSender | InputError::DelayTooLong,
                    ) => (),
                }
            }
            Entry::WorkloadStopped => engine.stop_workload(),
            Entry::Header(_) | Entry::Outputs(_) | Entry::Ended(..) | Entry::Interrupted(_) => (),
        }
        Ok(())
    }

    fn record_divergence(&mut self, kind: DivergenceKind) {
        self.divergence = Some(ReplayDivergence { time: self.time, kind });
    }

    /// Compares the next replayed outputs with `recorded`.
    fn compare(&mut self, recorded: &[Output]) {
        for recorded in recorded {
            let replayed = self.unmatched_outputs.pop_front();
            self.outputs += 1;
            if Some(recorded) != replayed.as_ref() {
                let position = self.outputs;
                let recorded = Some(recorded.clone());
                return self.record_divergence(DivergenceKind::Output {
                    position,
                    recorded,
                    replayed,
                });
            }
        }
    }

    /// Reports a divergence if the previous iteration left replayed outputs that are not in the
    /// recording.
    fn check_no_extra_outputs(&mut self) {
        if let Some(replayed) = self.unmatched_outputs.pop_front() {
            self.record_divergence(DivergenceKind::Output {
                position: self.outputs + 1,
                recorded: None,
                replayed: Some(replayed),
            });
        }
    }
}

fn error_with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
