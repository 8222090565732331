//! The versions of the recording format, and the migration of earlier ones.

use std::io;

use engine::sim::InstanceConfig;
use engine::trace::UnreadableFormat;
use kernel::id::NodeId;
use serde::Deserialize;

use super::{Entry, Header, MAGIC, Mode};
use crate::clock_sync::Alignment;

/// The start of the first line, which the version follows.
const PREFIX: &str = "stormglass.recording/";

/// A readable version of the format. Only the header differs, and each later one has more kinds of
/// entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Format {
    V3,
    /// Version 4, or version 5, which has the same header.
    V4,
}

impl Format {
    /// Identifies the format by the first line, which a killed process may have left incomplete.
    pub(super) fn of(line: &[u8]) -> io::Result<Format> {
        if MAGIC.starts_with(line) {
            return Ok(Format::V4);
        }
        let kind = io::ErrorKind::InvalidData;
        match UnreadableFormat::of_marker("recording", line, PREFIX, 5) {
            Some(UnreadableFormat { found: 3, .. }) => Ok(Format::V3),
            Some(UnreadableFormat { found: 4, .. }) => Ok(Format::V4),
            Some(unreadable) => Err(io::Error::new(kind, unreadable)),
            None => Err(io::Error::new(kind, "not a recording")),
        }
    }

    /// Decodes the first entry, unless it is malformed or not a header.
    pub(super) fn decode_header(self, body: &[u8]) -> Option<Header> {
        match self {
            Format::V3 => match postcard::take_from_bytes(body).ok()? {
                (FirstEntryV3::Header(header), []) => Some(header.into()),
                _ => None,
            },
            Format::V4 => match postcard::take_from_bytes(body).ok()? {
                (Entry::Header(header), []) => Some(*header),
                _ => None,
            },
        }
    }
}

#[derive(Deserialize)]
enum FirstEntryV3 {
    Header(HeaderV3),
}

#[derive(Deserialize)]
struct HeaderV3 {
    model_version: u32,
    scenario: String,
    file: String,
    lines: Vec<Option<usize>>,
    mode: Mode,
    predecessor: Option<u64>,
    instance: InstanceConfig,
    keys: Vec<(NodeId, String)>,
    alignment: Option<Alignment>,
}

impl From<HeaderV3> for Header {
    fn from(old: HeaderV3) -> Header {
        Header {
            model_version: old.model_version,
            scenario: old.scenario,
            file: old.file,
            lines: old.lines,
            mode: old.mode,
            predecessor: old.predecessor,
            // The count is unknown. No difference from this value proves that a commit completed.
            earlier_writes: u64::MAX,
            instance: old.instance,
            keys: old.keys,
            alignment: old.alignment,
        }
    }
}
