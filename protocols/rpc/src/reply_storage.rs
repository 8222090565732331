//! The rules for storing the reply to a state change.

use macros::payload;

/// Whether a state change stores its completion record, and whether it needs room for it.
///
/// The leader chooses it when it appends a call to the log. A replica can apply that entry again in
/// a later release, so the meaning of a variant must never change. The encoding is one byte, and the
/// first two values are those of a `bool`, which the logs and disks of version 0.1.0 contain.
#[payload(Copy)]
#[serde(into = "u8", try_from = "u8")]
pub enum ReplyStorage {
    /// No record is stored.
    Off = 0,
    /// A record is stored. A replica rejects the call if its client's table is full.
    WithinLimit = 1,
    /// A record is stored even if the table is full.
    BeyondLimit = 2,
}

impl From<ReplyStorage> for u8 {
    fn from(storage: ReplyStorage) -> u8 {
        storage as u8
    }
}

impl TryFrom<u8> for ReplyStorage {
    type Error = &'static str;

    fn try_from(byte: u8) -> Result<ReplyStorage, &'static str> {
        match byte {
            0 => Ok(ReplyStorage::Off),
            1 => Ok(ReplyStorage::WithinLimit),
            2 => Ok(ReplyStorage::BeyondLimit),
            _ => Err("unknown kind of reply storage"),
        }
    }
}
