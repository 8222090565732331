//! A minimal ZIP reader and writer for bundles. Supports named, deflate-compressed files in archives of up to 4 GiB.
//!
//! Source: PKWARE, *APPNOTE.TXT*, 4.3. Timestamps are fixed, so the same files always produce the same bytes.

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
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ZipError {
    /// The data is not a ZIP archive.
    #[error("not a ZIP archive")]
    NotAnArchive,
    /// The archive is corrupted or uses unsupported features.
    #[error("this archive is corrupt, or was not written by Stormglass")]
    Corrupted,
    /// The uncompressed size exceeds [`CONTENT_MAX`].
    #[error("the archive contents exceed 1 GiB")]
    TooLarge,
}

/// Builds an archive from `entries`.
///
/// # Panics
/// Panics if the total size exceeds [`CONTENT_MAX`] or there are more than 65,535 entries.
#[must_use]
pub fn write(entries: &[Entry]) -> Vec<u8> {
    let total: usize = entries.iter().map(|(_, content)| content.len()).sum();
    assert!(
        total <= CONTENT_MAX,
        "the total size should not exceed CONTENT_MAX"
    );
    let (mut output, mut central_directory) = (Vec::new(), Vec::new());
    for (name, content) in entries {
        let compressed = compress_to_vec(content, COMPRESSION_LEVEL);
        // Fields shared by the local file header and the central directory entry.
        let mut shared_fields = Vec::new();
        for u16_field in [VERSION, UTF8, DEFLATED, 0, DATE] {
            shared_fields.extend(u16_field.to_le_bytes());
        }
        let lengths = [compressed.len(), content.len()].map(to_u32);
        for u32_field in [crc32fast::hash(content), lengths[0], lengths[1]] {
            shared_fields.extend(u32_field.to_le_bytes());
        }
        let name_length =
            u16::try_from(name.len()).expect("the file name should be shorter than 64 KiB");
        shared_fields.extend(name_length.to_le_bytes());
        shared_fields.extend([0; 2]);

        central_directory.extend(CENTRAL_HEADER_SIGNATURE.to_le_bytes());
        central_directory.extend(VERSION.to_le_bytes());
        central_directory.extend(&shared_fields);
        central_directory.extend([0; 10]);
        central_directory.extend(to_u32(output.len()).to_le_bytes());
        central_directory.extend(name.as_bytes());

        output.extend(LOCAL_HEADER_SIGNATURE.to_le_bytes());
        output.extend(shared_fields);
        output.extend(name.as_bytes());
        output.extend(compressed);
    }
    let count =
        u16::try_from(entries.len()).expect("the archive should have at most 65,535 entries");
    let offset = output.len();
    output.extend(&central_directory);
    output.extend(EOCD_SIGNATURE.to_le_bytes());
    output.extend([0; 4]);
    output.extend(count.to_le_bytes());
    output.extend(count.to_le_bytes());
    output.extend(to_u32(central_directory.len()).to_le_bytes());
    output.extend(to_u32(offset).to_le_bytes());
    output.extend([0; 2]);
    output
}

fn to_u32(length: usize) -> u32 {
    u32::try_from(length).expect("sizes and offsets should be less than 4 GiB")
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
        .find(|position| read_u32(bytes, *position) == Some(EOCD_SIGNATURE))
        .ok_or(ZipError::NotAnArchive)?;
    read_entries(bytes, end).ok_or(ZipError::Corrupted)?
}

/// Reads the entries listed in the central directory. Returns `None` if the archive is malformed.
fn read_entries(bytes: &[u8], end: usize) -> Option<Result<Vec<Entry>, ZipError>> {
    let count = read_u16(bytes, end + 10)?;
    let mut position = read_usize(bytes, end + 16)?;
    let (mut entries, mut total) = (Vec::new(), 0_usize);
    let mut remaining_bytes = bytes.len();
    for _ in 0..count {
        if read_u32(bytes, position)? != CENTRAL_HEADER_SIGNATURE {
            return None;
        }
        let method = read_u16(bytes, position + 10)?;
        let checksum = read_u32(bytes, position + 16)?;
        let (compressed, size) = (
            read_usize(bytes, position + 20)?,
            read_usize(bytes, position + 24)?,
        );
        let [name, extra, comment] = [28, 30, 32].map(|offset| read_u16(bytes, position + offset));
        let (name, extra, comment) = (name?.into(), usize::from(extra?), usize::from(comment?));
        let local_header_offset = read_usize(bytes, position + 42)?;
        let name_text = String::from_utf8(slice_at(bytes, position + 46, name)?.to_vec()).ok()?;
        position += 46 + name + extra + comment;

        total = total.saturating_add(size);
        if total > CONTENT_MAX {
            return Some(Err(ZipError::TooLarge));
        }
        let header_length = 30
            + usize::from(read_u16(bytes, local_header_offset + 26)?)
            + usize::from(read_u16(bytes, local_header_offset + 28)?);
        let body = slice_at(bytes, local_header_offset + header_length, compressed)?;
        // Reject the archive if the compressed sizes add up to more than its length. Such entries overlap, and could
        // make the reader decompress the whole archive once per entry.
        remaining_bytes = remaining_bytes.checked_sub(compressed)?;
        let content = match method {
            0 => body.to_vec(),
            DEFLATED => decompress_to_vec_with_limit(body, size).ok()?,
            _ => return None,
        };
        if content.len() != size || crc32fast::hash(&content) != checksum {
            return None;
        }
        entries.push((name_text, content));
    }
    Some(Ok(entries))
}

fn slice_at(bytes: &[u8], position: usize, length: usize) -> Option<&[u8]> {
    bytes.get(position..position.checked_add(length)?)
}

fn read_u16(bytes: &[u8], position: usize) -> Option<u16> {
    let word = slice_at(bytes, position, 2)?.try_into().ok()?;
    Some(u16::from_le_bytes(word))
}

fn read_u32(bytes: &[u8], position: usize) -> Option<u32> {
    let word = slice_at(bytes, position, 4)?.try_into().ok()?;
    Some(u32::from_le_bytes(word))
}

fn read_usize(bytes: &[u8], position: usize) -> Option<usize> {
    usize::try_from(read_u32(bytes, position)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_archive() -> (Vec<Entry>, Vec<u8>) {
        let files = vec![
            ("a.txt".to_owned(), b"hello hello hello".to_vec()),
            ("files/ü.csv".to_owned(), Vec::new()),
        ];
        let bytes = write(&files);
        (files, bytes)
    }

    #[test]
    fn archive_round_trips() {
        let (files, bytes) = sample_archive();
        assert_eq!(read(&bytes), Ok(files));
        assert_eq!(read(b"Scenario()"), Err(ZipError::NotAnArchive));
        assert_eq!(read(b""), Err(ZipError::NotAnArchive));
    }

    #[test]
    fn corruption_never_yields_wrong_contents() {
        let (files, bytes) = sample_archive();
        for offset in 0..bytes.len() {
            assert!(
                read(&bytes[..offset]).is_err(),
                "an archive truncated at byte {offset} should be rejected"
            );
            for bit in 0..8 {
                let mut corrupted = bytes.clone();
                corrupted[offset] ^= 1 << bit;
                // A corrupted archive may still be readable, because file names and timestamps have no checksum.
                if let Ok(read) = read(&corrupted) {
                    let contents = |entries: &[Entry]| {
                        entries
                            .iter()
                            .map(|entry| entry.1.clone())
                            .collect::<Vec<_>>()
                    };
                    let expected = contents(&files);
                    assert!(
                        expected.starts_with(&contents(&read)),
                        "byte {offset}, bit {bit}"
                    );
                }
            }
        }
    }

    /// Returns an archive with one entry, and the offset of its central directory.
    fn single_entry_archive(content: Vec<u8>) -> (Vec<u8>, usize) {
        let bytes = write(&[("a".to_owned(), content)]);
        let directory = read_usize(&bytes, bytes.len() - EOCD_LENGTH + 16).unwrap();
        (bytes, directory)
    }

    #[test]
    fn overlapping_entries_are_rejected() {
        let (bytes, directory) = single_entry_archive((0..=255).collect());
        let (start, end) = bytes.split_at(bytes.len() - EOCD_LENGTH);
        let mut end = end.to_vec();
        end[10] = 100;
        let bomb = [start, &start[directory..].repeat(99), &end].concat();
        assert_eq!(read(&bomb), Err(ZipError::Corrupted));
    }

    #[test]
    fn the_declared_size_limits_decompression() {
        let (mut bytes, directory) = single_entry_archive(vec![0; 100_000]);
        for (size, error) in [(10, ZipError::Corrupted), (u32::MAX, ZipError::TooLarge)] {
            bytes[directory + 24..][..4].copy_from_slice(&size.to_le_bytes());
            assert_eq!(read(&bytes), Err(error));
        }
    }
}
