//! A minimal ZIP reader and writer for bundles. Supports named, deflate-compressed files in archives of up to 4 GiB.
//!
//! Source: PKWARE, *APPNOTE.TXT*, 4.3. Timestamps are fixed, so the same files always produce the same bytes.

use std::fmt;

use miniz_oxide::deflate::compress_to_vec;
use miniz_oxide::inflate::decompress_to_vec_with_limit;

/// An archive entry: its `/`-separated path and its contents.
pub type Entry = (String, Vec<u8>);

/// Maximum total uncompressed size in bytes. The limit protects against ZIP bombs.
pub const CONTENT_MAX: usize = 1 << 30;

const LOCAL_HEADER_SIGNATURE: u32 = 0x0403_4b50;
const CENTRAL_HEADER_SIGNATURE: u32 = 0x0201_4b50;
const EOCD_SIGNATURE: u32 = 0x0605_4b50;
const EOCD_LENGTH: usize = 22;
/// The "version needed to extract" for deflate (2.0).
const VERSION: u16 = 20;
/// General-purpose flag that marks file names as UTF-8.
const UTF8: u16 = 1 << 11;
const DEFLATED: u16 = 8;
/// 1980-01-01, the earliest date that ZIP can represent.
const DATE: u16 = 1 << 5 | 1;
/// Compression level, from 0 to 10.
const COMPRESSION_LEVEL: u8 = 6;

/// An error from reading a ZIP archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ZipError {
    /// The data is not a ZIP archive.
    NotAnArchive,
    /// The archive is corrupted or uses unsupported features.
    Corrupted,
    /// The uncompressed size exceeds [`CONTENT_MAX`].
    TooLarge,
}

impl fmt::Display for ZipError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ZipError::NotAnArchive => "not a ZIP archive",
            ZipError::Corrupted => "this archive is corrupt, or was not written by Stormglass",
            ZipError::TooLarge => "the archive contents exceed 1 GiB",
        })
    }
}

/// Builds an archive from `entries`.
///
/// # Panics
/// Panics if the total size exceeds [`CONTENT_MAX`] or there are more than 65,535 entries.
#[must_use]
pub fn write(entries: &[Entry]) -> Vec<u8> {
    let total: usize = entries.iter().map(|(_, content)| content.len()).sum();
    assert!(total <= CONTENT_MAX, "the caller checked the size");
    let (mut all, mut central_directory) = (Vec::new(), Vec::new());
    for (name, content) in entries {
        let packed = compress_to_vec(content, COMPRESSION_LEVEL);
        // Fields shared by the local file header and the central directory entry.
        let mut shared_fields = Vec::new();
        for short in [VERSION, UTF8, DEFLATED, 0, DATE] {
            shared_fields.extend(short.to_le_bytes());
        }
        let lengths = [packed.len(), content.len()].map(short);
        for long in [crc32fast::hash(content), lengths[0], lengths[1]] {
            shared_fields.extend(long.to_le_bytes());
        }
        let name_length = u16::try_from(name.len()).expect("a short name");
        shared_fields.extend(name_length.to_le_bytes());
        shared_fields.extend([0; 2]);

        central_directory.extend(CENTRAL_HEADER_SIGNATURE.to_le_bytes());
        central_directory.extend(VERSION.to_le_bytes());
        central_directory.extend(&shared_fields);
        central_directory.extend([0; 10]);
        central_directory.extend(short(all.len()).to_le_bytes());
        central_directory.extend(name.as_bytes());

        all.extend(LOCAL_HEADER_SIGNATURE.to_le_bytes());
        all.extend(shared_fields);
        all.extend(name.as_bytes());
        all.extend(packed);
    }
    let count = u16::try_from(entries.len()).expect("few files");
    let offset = all.len();
    all.extend(&central_directory);
    all.extend(EOCD_SIGNATURE.to_le_bytes());
    all.extend([0; 4]);
    all.extend(count.to_le_bytes());
    all.extend(count.to_le_bytes());
    all.extend(short(central_directory.len()).to_le_bytes());
    all.extend(short(offset).to_le_bytes());
    all.extend([0; 2]);
    all
}

fn short(length: usize) -> u32 {
    u32::try_from(length).expect("a bundle has less than 4 GiB")
}

/// Returns the entries of an archive in order.
///
/// # Errors
/// See [`ZipError`].
pub fn read(bytes: &[u8]) -> Result<Vec<Entry>, ZipError> {
    // Other tools may append a comment after the end-of-central-directory record.
    let last = bytes.len().saturating_sub(EOCD_LENGTH);
    let first = last.saturating_sub(usize::from(u16::MAX));
    let end = (first..=last)
        .rev()
        .find(|at| long(bytes, *at) == Some(EOCD_SIGNATURE))
        .ok_or(ZipError::NotAnArchive)?;
    entries(bytes, end).ok_or(ZipError::Corrupted)?
}

/// Reads the entries listed in the central directory. Returns `None` if the archive is malformed.
fn entries(bytes: &[u8], end: usize) -> Option<Result<Vec<Entry>, ZipError>> {
    let count = read_u16(bytes, end + 10)?;
    let mut at = length(bytes, end + 16)?;
    let (mut all, mut total) = (Vec::new(), 0_usize);
    let mut unclaimed = bytes.len();
    for _ in 0..count {
        if long(bytes, at)? != CENTRAL_HEADER_SIGNATURE {
            return None;
        }
        let method = read_u16(bytes, at + 10)?;
        let checksum = long(bytes, at + 16)?;
        let (packed, size) = (length(bytes, at + 20)?, length(bytes, at + 24)?);
        let [name, extra, comment] = [28, 30, 32].map(|offset| read_u16(bytes, at + offset));
        let (name, extra, comment) = (name?.into(), usize::from(extra?), usize::from(comment?));
        let local = length(bytes, at + 42)?;
        let name_text = String::from_utf8(slice_at(bytes, at + 46, name)?.to_vec()).ok()?;
        at += 46 + name + extra + comment;

        total = total.saturating_add(size);
        if total > CONTENT_MAX {
            return Some(Err(ZipError::TooLarge));
        }
        let head = 30
            + usize::from(read_u16(bytes, local + 26)?)
            + usize::from(read_u16(bytes, local + 28)?);
        let body = slice_at(bytes, local + head, packed)?;
        // Entries that share their data could make the reader decompress the whole archive once per entry.
        unclaimed = unclaimed.checked_sub(packed)?;
        let content = match method {
            0 => body.to_vec(),
            DEFLATED => decompress_to_vec_with_limit(body, size).ok()?,
            _ => return None,
        };
        if content.len() != size || crc32fast::hash(&content) != checksum {
            return None;
        }
        all.push((name_text, content));
    }
    Some(Ok(all))
}

fn slice_at(bytes: &[u8], at: usize, length: usize) -> Option<&[u8]> {
    bytes.get(at..at.checked_add(length)?)
}

fn read_u16(bytes: &[u8], at: usize) -> Option<u16> {
    let word = slice_at(bytes, at, 2)?.try_into().ok()?;
    Some(u16::from_le_bytes(word))
}

fn long(bytes: &[u8], at: usize) -> Option<u32> {
    let read_u16 = slice_at(bytes, at, 4)?.try_into().ok()?;
    Some(u32::from_le_bytes(read_u16))
}

fn length(bytes: &[u8], at: usize) -> Option<usize> {
    usize::try_from(long(bytes, at)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn archive() -> (Vec<Entry>, Vec<u8>) {
        let files = vec![
            ("a.txt".to_owned(), b"hello hello hello".to_vec()),
            ("files/ü.csv".to_owned(), Vec::new()),
        ];
        let bytes = write(&files);
        (files, bytes)
    }

    #[test]
    fn archive_round_trips() {
        let (files, bytes) = archive();
        assert_eq!(read(&bytes), Ok(files));
        assert_eq!(read(b"Scenario()"), Err(ZipError::NotAnArchive));
        assert_eq!(read(b""), Err(ZipError::NotAnArchive));
    }

    #[test]
    fn corruption_never_yields_wrong_contents() {
        let (files, bytes) = archive();
        for offset in 0..bytes.len() {
            assert!(read(&bytes[..offset]).is_err(), "cut at {offset}");
            for bit in 0..8 {
                let mut other = bytes.clone();
                other[offset] ^= 1 << bit;
                // File names and timestamps have no checksum.
                if let Ok(read) = read(&other) {
                    let contents =
                        |all: &[Entry]| all.iter().map(|it| it.1.clone()).collect::<Vec<_>>();
                    let some = contents(&files);
                    assert!(
                        some.starts_with(&contents(&read)),
                        "byte {offset}, bit {bit}"
                    );
                }
            }
        }
    }

    /// Returns an archive with one entry, and the offset of its central directory.
    fn single(content: Vec<u8>) -> (Vec<u8>, usize) {
        let bytes = write(&[("a".to_owned(), content)]);
        let directory = length(&bytes, bytes.len() - EOCD_LENGTH + 16).unwrap();
        (bytes, directory)
    }

    #[test]
    fn overlapping_entries_are_rejected() {
        let (bytes, directory) = single((0..=255).collect());
        let (start, end) = bytes.split_at(bytes.len() - EOCD_LENGTH);
        let mut end = end.to_vec();
        end[10] = 100;
        let bomb = [start, &start[directory..].repeat(99), &end].concat();
        assert_eq!(read(&bomb), Err(ZipError::Corrupted));
    }

    #[test]
    fn the_declared_size_limits_decompression() {
        let (mut bytes, directory) = single(vec![0; 100_000]);
        for (size, error) in [(10, ZipError::Corrupted), (u32::MAX, ZipError::TooLarge)] {
            bytes[directory + 24..][..4].copy_from_slice(&size.to_le_bytes());
            assert_eq!(read(&bytes), Err(error));
        }
    }
}
