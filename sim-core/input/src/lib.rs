//! Turns the bytes of a user's file into text. Every reader of such a file starts here, and so sees
//! no byte order mark and no line end but LF.

#![forbid(unsafe_code)]

use std::borrow::Cow;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use unicode_normalization::{UnicodeNormalization, is_nfc};

/// The size limit of a file of data, in bytes.
pub const DATA_BYTES_MAX: u64 = 256 << 20;

/// Reads a text file of at most `limit` bytes.
///
/// # Errors
/// Fails like [`read`], or if the file cannot be opened. The message lacks the path.
pub fn read_file(path: &Path, limit: u64) -> io::Result<String> {
    let file = File::open(path)?;
    if file.metadata()?.len() > limit {
        return Err(too_large(limit));
    }
    read(file, limit)
}

/// Reads a text of at most `limit` bytes, which is a whole number of MiB.
///
/// # Errors
/// Returns [`io::ErrorKind::FileTooLarge`] or the error of [`decode`], or that of the reader.
pub fn read(reader: impl Read, limit: u64) -> io::Result<String> {
    let mut bytes = Vec::new();
    if reader.take(limit + 1).read_to_end(&mut bytes)? as u64 > limit {
        return Err(too_large(limit));
    }
    decode(&bytes)
}

fn too_large(limit: u64) -> io::Error {
    io::Error::new(
        io::ErrorKind::FileTooLarge,
        format!("larger than the limit of {} MiB", limit >> 20),
    )
}

/// Decodes UTF-8, or UTF-16 with a byte order mark.
///
/// # Errors
/// Returns [`io::ErrorKind::InvalidData`], with the line of the first character that is no text.
pub fn decode(bytes: &[u8]) -> io::Result<String> {
    let (text, _, has_errors) = encoding_rs::UTF_8.decode(bytes);
    let text = with_line_feeds(text);
    // UTF-16 without a byte order mark would pass as UTF-8 with a NUL after each letter.
    match text.find(if has_errors { char::REPLACEMENT_CHARACTER } else { '\0' }) {
        None => Ok(text),
        Some(offset) => {
            let line = text[..offset].matches('\n').count() + 1;
            let message = format!("line {line} is not valid UTF-8; save the file as UTF-8");
            Err(io::Error::new(io::ErrorKind::InvalidData, message))
        }
    }
}

/// Converts the line ends CRLF and CR to LF.
fn with_line_feeds(text: Cow<'_, str>) -> String {
    if text.contains('\r') {
        text.replace("\r\n", "\n").replace('\r', "\n")
    } else {
        text.into_owned()
    }
}

/// Returns a name in the form in which names are compared, which is Unicode's NFC.
#[must_use]
pub fn normalized(name: &str) -> Cow<'_, str> {
    if name.is_ascii() || is_nfc(name) { Cow::Borrowed(name) } else { name.nfc().collect() }
}
