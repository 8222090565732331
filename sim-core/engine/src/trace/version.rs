//! The version of the simulation model, and the messages about data of other versions.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The version of the simulation model. Within one version, a scenario and a seed produce the same
/// trace on every platform.
pub const MODEL_VERSION: u32 = 16;

/// The last model version that some kinds of stored data do not state.
const LAST_UNSTATED: u32 = 14;

/// The difference between the model that produced stored data and the model that repeats it. It
/// never prevents reading, and only explains a mismatch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ModelChange {
    stored: Option<u32>,
    current: u32,
}

impl ModelChange {
    /// Returns the change from the version that stored data states, if the model has changed.
    #[must_use]
    pub fn since(stored: Option<u32>) -> Option<ModelChange> {
        (stored != Some(MODEL_VERSION)).then_some(ModelChange { stored, current: MODEL_VERSION })
    }
}

impl fmt::Display for ModelChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the simulation model has changed from version ")?;
        match self.stored {
            Some(stored) => write!(f, "{stored} to {}", self.current),
            None => write!(f, "{LAST_UNSTATED} or earlier to {}", self.current),
        }
    }
}

/// The error for stored data in a format that this build cannot read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnreadableFormat {
    /// The kind of data, such as `recording`.
    pub kind: &'static str,
    /// The version that the data states.
    pub found: u64,
    /// The version that this build writes.
    pub current: u64,
}

impl UnreadableFormat {
    /// Returns the error for a file that begins with `start`, if that is `prefix` followed by another
    /// version than `current`.
    #[must_use]
    pub fn of_marker(
        kind: &'static str,
        start: &[u8],
        prefix: &str,
        current: u64,
    ) -> Option<UnreadableFormat> {
        let rest = start.strip_prefix(prefix.as_bytes())?;
        let digits = rest.split(|byte| !byte.is_ascii_digit()).next()?;
        let found = std::str::from_utf8(digits).ok()?.parse().ok()?;
        (found != current).then_some(UnreadableFormat { kind, found, current })
    }
}

impl fmt::Display for UnreadableFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let UnreadableFormat { kind, found, current } = self;
        let release = if found > current { "a newer release" } else { "the release that wrote it" };
        write!(
            f,
            "the {kind} has format version {found}, but this build has version {current}; use \
             {release}"
        )
    }
}

impl std::error::Error for UnreadableFormat {}
