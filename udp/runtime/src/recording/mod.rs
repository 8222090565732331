//! Recordings: ordered logs of all inputs and outputs of an engine instance, which runs some or all
//! nodes of a cluster.
//!
//! An engine is deterministic, so a recording replays exactly. [`replay()`] feeds the inputs to
//! another engine and compares every output byte for byte.
//!
//! Each entry is appended before its effects become externally visible. Each entry is a checksummed
//! frame ([`FrameFormat`]). Earlier entries therefore remain readable if the process is killed, and
//! truncation can be distinguished from corruption.
//!
//! One frame precedes the entries: the *heartbeat*, which is the latest time at which the process
//! was running. It is overwritten in place, and dates a kill even if the event loop was idle or
//! stuck.

mod heartbeat;
mod migrate;
mod replay;

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};

use engine::sim::{BootState, InstanceConfig, Output, Packet, Stall, StopReason};
use engine::trace::ModelChange;
use engine::trace::frame::{FrameFormat, FrameRead};
use kernel::id::NodeId;
use kernel::time::{LocalTime, SimTime};
use serde::{Deserialize, Serialize};

use self::heartbeat::Heartbeat;
use self::migrate::Format;
use crate::clock::Clock;
use crate::clock_sync::Alignment;
use crate::platform;
use crate::stats::LoopStats;

pub use replay::{DivergenceKind, Replay, ReplayDivergence, ReplayResult, finish, replay};

/// The first line of a recording, with the format name and version.
const MAGIC: &[u8] = b"stormglass.recording/5\n";
/// After the heartbeat, the body of each frame is one postcard-encoded [`Entry`].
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
    /// The line of that file for each assertion, followed by that for each fault. An entry from the
    /// command line has none.
    pub lines: Vec<Option<usize>>,
    /// The way in which the process was started.
    pub mode: Mode,
    /// The `number_offset` of the node's previous process in this run, if its database records one.
    pub predecessor: Option<u64>,
    /// The number of writes that the first local node had committed before this process. It shows
    /// whether the previous process completed its last commit.
    pub earlier_writes: u64,
    /// Configuration of the recorded instance.
    pub instance: InstanceConfig,
    /// Fingerprints of the secret keys that a [hosted](crate::host()) protocol used. A recording
    /// never contains a key.
    pub keys: Vec<(NodeId, String)>,
    /// The relation of the instance's clock to the time of the run, if it is known.
    pub alignment: Option<Alignment>,
}

impl Header {
    /// Returns the text that takes the place of a hosted node's scenario.
    #[must_use]
    pub fn hosted_scenario(nodes: u32) -> String {
        format!("hosted, {nodes} processes")
    }

    /// Returns whether a [hosted](crate::host()) node made the recording, which has no scenario.
    #[must_use]
    pub const fn is_hosted(&self) -> bool {
        self.file.is_empty()
    }
}

/// The way in which a recorded process was started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Mode {
    /// It runs the whole cluster, and checks the assertions itself.
    WholeCluster,
    /// It runs one node for a parent process.
    Child,
    /// It runs one node on its own.
    Standalone,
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
    /// The next outputs, and the time at which they were released.
    Outputs(SimTime, Vec<Output>),
    /// The run ended. Holds the reason and the time at which the system became idle, which is
    /// `None` if it never did.
    Ended(StopReason, Option<SimTime>),
    /// A graceful shutdown was requested, for example with Ctrl-C.
    Interrupted(SimTime),
    /// The process did not run for a period.
    Stalled(Stall),
    /// The counters at this time. They are recorded once per second, and at the end.
    Counted(SimTime, Box<LoopStats>),
    /// The host refused to send the messages to a node that were released at this time, for lack of a
    /// route or by a firewall rule. [`NodeId::ALL`] stands for the multicast group.
    Refused(SimTime, NodeId),
    /// The process has waited from the first time to the second for the reader of its indications.
    Blocked(SimTime, SimTime),
    /// The reading of the nodes' wall clocks at the start time. It precedes [`Entry::Started`].
    WallClock(LocalTime),
    /// The peers that have no address from now on.
    EmptySlots(BTreeSet<NodeId>),
    /// A conversion has removed the later entries, because the recordings of this node end earlier.
    Cut(SimTime, NodeId),
}

impl Entry {
    /// Returns the time at which the entry takes effect, if it states one.
    #[must_use]
    pub const fn time(&self) -> Option<SimTime> {
        match *self {
            Entry::Advanced(at)
            | Entry::Received(at, _)
            | Entry::Requested(at, ..)
            | Entry::Outputs(at, _)
            | Entry::Interrupted(at)
            | Entry::Refused(at, _)
            | Entry::Cut(at, _)
            | Entry::Blocked(_, at)
            | Entry::Stalled(Stall { from: at, .. })
            | Entry::Counted(at, _) => Some(at),
            Entry::Header(_)
            | Entry::Started(_)
            | Entry::WorkloadStopped
            | Entry::Ended(..)
            | Entry::WallClock(_)
            | Entry::EmptySlots(_) => None,
        }
    }
}

/// A writer for a recording file.
#[derive(Debug)]
pub struct RecordingWriter {
    file: BufWriter<File>,
    path: PathBuf,
    bytes: Vec<u8>,
    heartbeat: Option<Heartbeat>,
}

impl RecordingWriter {
    /// Creates the file with owner-only permissions, because it contains the seed of all random
    /// choices.
    ///
    /// # Errors
    /// Returns I/O errors, annotated with the path. Fails if the file exists.
    pub fn create(path: &Path, header: Header) -> io::Result<RecordingWriter> {
        RecordingWriter::with_heartbeat(path, header, SimTime::ZERO)
    }

    /// Like [`RecordingWriter::create`], for a process that existed until the time `heartbeat`.
    ///
    /// # Errors
    /// Fails in the same cases.
    pub fn with_heartbeat(
        path: &Path,
        header: Header,
        heartbeat: SimTime,
    ) -> io::Result<RecordingWriter> {
        let file = platform::private_file().open(path);
        let file = file.map_err(|error| error_with_path(path, &error))?;
        let mut recording = RecordingWriter {
            file: BufWriter::with_capacity(1 << 16, file),
            path: path.to_owned(),
            bytes: Vec::new(),
            heartbeat: None,
        };
        let prefix = [MAGIC, &heartbeat::encode(heartbeat)?].concat();
        recording.file.write_all(&prefix).map_err(|error| error_with_path(path, &error))?;
        recording.write(&Entry::Header(Box::new(header)))?;
        recording.flush()?;
        Ok(recording)
    }

    /// Keeps the heartbeat up to date until this writer is dropped.
    pub(crate) fn start_heartbeat(&mut self, clock: Clock) -> io::Result<()> {
        let heartbeat = Heartbeat::start(&self.path, clock);
        self.heartbeat = Some(heartbeat.map_err(|error| error_with_path(&self.path, &error))?);
        Ok(())
    }

    /// Appends an entry.
    ///
    /// # Errors
    /// Returns I/O errors, annotated with the path.
    pub fn write(&mut self, entry: &Entry) -> io::Result<()> {
        FRAMES.begin(&mut self.bytes);
        postcard::to_extend(entry, &mut self.bytes)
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

/// A recording that is read one entry at a time. It yields the entries after the header, up to the
/// last complete one.
#[derive(Debug)]
pub struct RecordingReader {
    file: BufReader<File>,
    path: PathBuf,
    body: Vec<u8>,
    is_truncated: bool,
    heartbeat: SimTime,
    model_change: Option<ModelChange>,
}

const TRUNCATED: &str = "the recording is truncated before its first entry";
const CORRUPTED: &str = "the recording is corrupt; restore it from a backup";
/// The length in bytes beyond which the first line is not that of a recording.
const FIRST_LINE_MAX: u64 = 64;

impl RecordingReader {
    /// Opens a recording and reads its header.
    ///
    /// # Errors
    /// Fails if the file is unreadable, corrupted or not a recording. Returns
    /// [`io::ErrorKind::UnexpectedEof`] if the header is incomplete, which means that the process
    /// was killed before it did anything.
    pub fn open(path: &Path) -> io::Result<(Header, RecordingReader)> {
        let file = File::open(path).map_err(|error| error_with_path(path, &error))?;
        let mut reader = RecordingReader {
            file: BufReader::with_capacity(1 << 16, file),
            path: path.to_owned(),
            body: Vec::new(),
            is_truncated: false,
            heartbeat: SimTime::ZERO,
            model_change: None,
        };
        let mut line = Vec::new();
        let result = reader.file.by_ref().take(FIRST_LINE_MAX).read_until(b'\n', &mut line);
        let format = result.and_then(|_| Format::of(&line));
        let format = format.map_err(|error| error_with_path(path, &error))?;
        if reader.read_frame()? {
            let heartbeat = heartbeat::decode(&reader.body);
            reader.heartbeat =
                heartbeat.ok_or_else(|| reader.error(io::ErrorKind::InvalidData, CORRUPTED))?;
        }
        if !reader.read_frame()? {
            return Err(reader.error(io::ErrorKind::UnexpectedEof, TRUNCATED));
        }
        let header = format.decode_header(&reader.body);
        let header = header.ok_or_else(|| reader.error(io::ErrorKind::InvalidData, CORRUPTED))?;
        reader.model_change = ModelChange::since(Some(header.model_version));
        Ok((header, reader))
    }

    /// Returns whether the reader has reached an incomplete entry, which a killed process leaves.
    #[must_use]
    pub const fn is_truncated(&self) -> bool {
        self.is_truncated
    }

    /// Returns the latest time at which the process is known to have existed, within 20 ms of its
    /// end. It is zero if the event loop never started.
    #[must_use]
    pub const fn heartbeat(&self) -> SimTime {
        self.heartbeat
    }

    fn read_entry(&mut self) -> io::Result<Option<Entry>> {
        if !self.read_frame()? {
            return Ok(None);
        }
        match postcard::from_bytes_exact(&self.body) {
            Ok(entry) => Ok(Some(entry)),
            Err(_) => Err(self.error(io::ErrorKind::InvalidData, CORRUPTED)),
        }
    }

    /// Reads the next frame into `body`. Returns whether there is a complete one.
    fn read_frame(&mut self) -> io::Result<bool> {
        let frame = FRAMES.read(&mut self.file, &mut self.body);
        match frame.map_err(|error| error_with_path(&self.path, &error))? {
            FrameRead::Complete(_) => Ok(true),
            FrameRead::Corrupted(_) => Err(self.error(io::ErrorKind::InvalidData, CORRUPTED)),
            FrameRead::Eof => Ok(false),
            FrameRead::Truncated => {
                self.is_truncated = true;
                Ok(false)
            }
        }
    }

    fn error(&self, kind: io::ErrorKind, reason: &str) -> io::Error {
        error_with_path(&self.path, &io::Error::new(kind, reason))
    }
}

impl Iterator for RecordingReader {
    type Item = io::Result<Entry>;

    fn next(&mut self) -> Option<io::Result<Entry>> {
        match self.read_entry() {
            Ok(Some(Entry::Header(_))) => {
                Some(Err(self.error(io::ErrorKind::InvalidData, CORRUPTED)))
            }
            result => result.transpose(),
        }
    }
}

/// Returns the number of indications among `outputs`.
#[must_use]
pub fn count_indications(outputs: &[Output]) -> usize {
    outputs.iter().filter(|output| matches!(output, Output::Indicated(..))).count()
}

/// Returns the number of writes among some outputs.
pub(crate) fn count_writes(outputs: &[Output]) -> u64 {
    outputs.iter().filter(|it| matches!(it, Output::Wrote(..))).count() as u64
}

/// Returns the length of the first batch of outputs. All writes of a batch are committed together,
/// and its other outputs are released afterward (group commit).
///
/// A process that is killed in between keeps writes whose other outputs are lost. For a message,
/// that is ordinary loss. The indications [still count](Replay::release_last_commit).
pub(crate) fn first_batch_len(outputs: &[Output]) -> usize {
    // The listener may end the process at a crash.
    let is_barrier = |output: &Output| matches!(output, Output::Crashed(..));
    // Outputs before the first write need not wait for it.
    let barrier = if outputs.first().is_some_and(is_storage_output) {
        outputs.iter().position(is_barrier).unwrap_or(outputs.len())
    } else {
        0
    };
    barrier + outputs[barrier..].iter().take_while(|output| !is_storage_output(output)).count()
}

/// Returns whether this output must be durable before any later output is released.
pub(crate) const fn is_storage_output(output: &Output) -> bool {
    matches!(output, Output::Wrote(..) | Output::DiskLost(_) | Output::Restarted(..))
}

fn error_with_path(path: &Path, error: &io::Error) -> io::Error {
    io::Error::new(error.kind(), format!("{}: {error}", path.display()))
}
