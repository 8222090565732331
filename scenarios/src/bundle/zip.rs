//! ZIP archives, as far as bundles need them: files with names and contents, compressed, no larger than 4 GiB.
//!
//! Source: PKWARE, *APPNOTE.TXT*, 4.3. The same files give the same bytes: times are left out.

use std::fmt;

use miniz_oxide::deflate::compress_to_vec;
use miniz_oxide::inflate::decompress_to_vec_with_limit;

/// A file in an archive: its name, with `/` between folders, and its content.
pub type Entry = (String, Vec<u8>);

/// More than this, in bytes, no archive may hold: a small file could claim to be a large one.
pub const CONTENT_MAX: usize = 1 << 30;

const LOCAL: u32 = 0x0403_4b50;
const CENTRAL: u32 = 0x0201_4b50;
const END: u32 = 0x0605_4b50;
const END_LENGTH: usize = 22;
/// The version that a reader needs for compressed files.
const VERSION: u16 = 20;
/// Names are UTF-8.
const UTF8: u16 = 1 << 11;
const DEFLATED: u16 = 8;
/// 1980-01-01, before which there is no date.
const DATE: u16 = 1 << 5 | 1;
/// How hard to compress, from 0 to 10.
const EFFORT: u8 = 6;

/// Why an archive cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ZipError {
    /// It is none.
    NoArchive,
    /// It is one, and not as we write them, or damaged.
    Damaged,
    /// It holds more than [`CONTENT_MAX`].
    TooLarge,
}

impl fmt::Display for ZipError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ZipError::NoArchive => "this is no ZIP archive",
            ZipError::Damaged => "this archive is damaged, or was not written by Stormglass",
            ZipError::TooLarge => "this archive holds more than 1 GiB",
        })
    }
}

/// Puts files into an archive.
///
/// # Panics
/// If they are larger than [`CONTENT_MAX`], or more than 65,535.
#[must_use]
pub fn write(entries: &[Entry]) -> Vec<u8> {
    let total: usize = entries.iter().map(|(_, content)| content.len()).sum();
    assert!(total <= CONTENT_MAX, "whoever writes has checked the size");
    let (mut all, mut index) = (Vec::new(), Vec::new());
    for (name, content) in entries {
        let packed = compress_to_vec(content, EFFORT);
        // What the entry and its place in the index have in common.
        let mut about = Vec::new();
        for short in [VERSION, UTF8, DEFLATED, 0, DATE] {
            about.extend(short.to_le_bytes());
        }
        let lengths = [packed.len(), content.len()].map(short);
        for long in [crc32fast::hash(content), lengths[0], lengths[1]] {
            about.extend(long.to_le_bytes());
        }
        let name_length = u16::try_from(name.len()).expect("a short name");
        about.extend(name_length.to_le_bytes());
        about.extend([0; 2]);

        index.extend(CENTRAL.to_le_bytes());
        index.extend(VERSION.to_le_bytes());
        index.extend(&about);
        index.extend([0; 10]);
        index.extend(short(all.len()).to_le_bytes());
        index.extend(name.as_bytes());

        all.extend(LOCAL.to_le_bytes());
        all.extend(about);
        all.extend(name.as_bytes());
        all.extend(packed);
    }
    let count = u16::try_from(entries.len()).expect("few files");
    let place = all.len();
    all.extend(&index);
    all.extend(END.to_le_bytes());
    all.extend([0; 4]);
    all.extend(count.to_le_bytes());
    all.extend(count.to_le_bytes());
    all.extend(short(index.len()).to_le_bytes());
    all.extend(short(place).to_le_bytes());
    all.extend([0; 2]);
    all
}

fn short(length: usize) -> u32 {
    u32::try_from(length).expect("a bundle has less than 4 GiB")
}

/// The files of an archive, in their order.
///
/// # Errors
/// See [`ZipError`].
pub fn read(bytes: &[u8]) -> Result<Vec<Entry>, ZipError> {
    // The end may have a comment behind it, which others add.
    let last = bytes.len().saturating_sub(END_LENGTH);
    let first = last.saturating_sub(usize::from(u16::MAX));
    let end = (first..=last)
        .rev()
        .find(|at| long(bytes, *at) == Some(END))
        .ok_or(ZipError::NoArchive)?;
    entries(bytes, end).ok_or(ZipError::Damaged)?
}

/// `None` if something points to where nothing is.
fn entries(bytes: &[u8], end: usize) -> Option<Result<Vec<Entry>, ZipError>> {
    let count = word(bytes, end + 10)?;
    let mut at = length(bytes, end + 16)?;
    let (mut all, mut total) = (Vec::new(), 0_usize);
    let mut unclaimed = bytes.len();
    for _ in 0..count {
        if long(bytes, at)? != CENTRAL {
            return None;
        }
        let method = word(bytes, at + 10)?;
        let sum = long(bytes, at + 16)?;
        let (packed, size) = (length(bytes, at + 20)?, length(bytes, at + 24)?);
        let [name, extra, comment] = [28, 30, 32].map(|place| word(bytes, at + place));
        let (name, extra, comment) = (name?.into(), usize::from(extra?), usize::from(comment?));
        let local = length(bytes, at + 42)?;
        let name_text = String::from_utf8(part(bytes, at + 46, name)?.to_vec()).ok()?;
        at += 46 + name + extra + comment;

        total = total.saturating_add(size);
        if total > CONTENT_MAX {
            return Some(Err(ZipError::TooLarge));
        }
        let head =
            30 + usize::from(word(bytes, local + 26)?) + usize::from(word(bytes, local + 28)?);
        let body = part(bytes, local + head, packed)?;
        // Entries that share their data could make the reader decompress the whole archive once per entry.
        unclaimed = unclaimed.checked_sub(packed)?;
        let content = match method {
            0 => body.to_vec(),
            DEFLATED => decompress_to_vec_with_limit(body, size).ok()?,
            _ => return None,
        };
        if content.len() != size || crc32fast::hash(&content) != sum {
            return None;
        }
        all.push((name_text, content));
    }
    Some(Ok(all))
}

fn part(bytes: &[u8], at: usize, length: usize) -> Option<&[u8]> {
    bytes.get(at..at.checked_add(length)?)
}

fn word(bytes: &[u8], at: usize) -> Option<u16> {
    let word = part(bytes, at, 2)?.try_into().ok()?;
    Some(u16::from_le_bytes(word))
}

fn long(bytes: &[u8], at: usize) -> Option<u32> {
    let word = part(bytes, at, 4)?.try_into().ok()?;
    Some(u32::from_le_bytes(word))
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
    fn what_is_written_is_read_again() {
        let (files, bytes) = archive();
        assert_eq!(read(&bytes), Ok(files));
        assert_eq!(read(b"Scenario()"), Err(ZipError::NoArchive));
        assert_eq!(read(b""), Err(ZipError::NoArchive));
    }

    #[test]
    fn an_archive_that_was_changed_or_cut_is_refused_or_the_same() {
        let (files, bytes) = archive();
        for place in 0..bytes.len() {
            assert!(read(&bytes[..place]).is_err(), "cut at {place}");
            for bit in 0..8 {
                let mut other = bytes.clone();
                other[place] ^= 1 << bit;
                // Names and times have no checksum.
                if let Ok(read) = read(&other) {
                    let contents =
                        |all: &[Entry]| all.iter().map(|it| it.1.clone()).collect::<Vec<_>>();
                    let some = contents(&files);
                    assert!(
                        some.starts_with(&contents(&read)),
                        "byte {place}, bit {bit}"
                    );
                }
            }
        }
    }

    /// Returns an archive with one entry, and the offset of its central directory.
    fn single(content: Vec<u8>) -> (Vec<u8>, usize) {
        let bytes = write(&[("a".to_owned(), content)]);
        let directory = length(&bytes, bytes.len() - END_LENGTH + 16).unwrap();
        (bytes, directory)
    }

    #[test]
    fn overlapping_entries_are_rejected() {
        let (bytes, directory) = single((0..=255).collect());
        let (start, end) = bytes.split_at(bytes.len() - END_LENGTH);
        let mut end = end.to_vec();
        end[10] = 100;
        let bomb = [start, &start[directory..].repeat(99), &end].concat();
        assert_eq!(read(&bomb), Err(ZipError::Damaged));
    }

    #[test]
    fn the_declared_size_limits_decompression() {
        let (mut bytes, directory) = single(vec![0; 100_000]);
        for (size, error) in [(10, ZipError::Damaged), (u32::MAX, ZipError::TooLarge)] {
            bytes[directory + 24..][..4].copy_from_slice(&size.to_le_bytes());
            assert_eq!(read(&bytes), Err(error));
        }
    }
}
