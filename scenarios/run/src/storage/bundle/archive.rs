//! Reads and writes ZIP archives in memory, with limits that protect against hostile archives.

use std::io::{self, Cursor, Read, Write};

use zip::read::{ArchiveOffset, Config};
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, System, ZipArchive, ZipWriter};

/// An archive entry: its `/`-separated path and its contents.
pub type Entry = (String, Vec<u8>);

/// Maximum total uncompressed size in bytes. The limit protects against ZIP bombs.
pub const CONTENT_MAX: usize = 1 << 30;
/// Maximum number of entries. Each one becomes a file, even if it is empty.
const ENTRIES_MAX: usize = 65_535;
/// Signature of the end-of-central-directory record.
const END_SIGNATURE: &[u8] = b"PK\x05\x06";
/// Maximum number of occurrences of [`END_SIGNATURE`]. The `zip` crate tries each one in turn,
/// which takes quadratic time without a limit. Compressed data contains the signature by chance
/// about once in 4 GiB.
const END_SIGNATURES_MAX: usize = 16;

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

/// Builds an archive from `entries`. The same entries produce the same bytes at any time and on
/// every platform.
///
/// # Errors
/// Fails if two entries have the same name.
pub fn write(entries: &[Entry]) -> io::Result<Vec<u8>> {
    // `DEFAULT` has a fixed timestamp, unlike `default()`.
    let options = SimpleFileOptions::DEFAULT
        .compression_method(CompressionMethod::Deflated)
        .system(System::Unix);
    let mut writer = ZipWriter::new(Cursor::new(Vec::new()));
    for (name, content) in entries {
        writer.start_file(name, options)?;
        writer.write_all(content)?;
    }
    Ok(writer.finish()?.into_inner())
}

/// Returns the entries of an archive in order.
///
/// # Errors
/// See [`ZipError`].
pub fn read(bytes: &[u8]) -> Result<Vec<Entry>, ZipError> {
    match bytes.windows(4).filter(|word| *word == END_SIGNATURE).count() {
        0 => return Err(ZipError::NotAnArchive),
        1..=END_SIGNATURES_MAX => (),
        _ => return Err(ZipError::Corrupted),
    }
    let config = Config { archive_offset: ArchiveOffset::Known(0) };
    let mut archive =
        ZipArchive::with_config(config, Cursor::new(bytes)).map_err(|_| ZipError::Corrupted)?;
    if archive.len() > ENTRIES_MAX {
        return Err(ZipError::Corrupted);
    }
    let mut entries = Vec::new();
    let mut content_left = CONTENT_MAX as u64;
    let mut input_left = bytes.len() as u64;
    for index in 0..archive.len() {
        let mut file = archive.by_index(index).map_err(|_| ZipError::Corrupted)?;
        let name = file.name().map_err(|_| ZipError::Corrupted)?.into_owned();
        let size = file.size();
        content_left = content_left.checked_sub(size).ok_or(ZipError::TooLarge)?;
        // Reject the archive if the compressed sizes add up to more than its length. Such entries
        // overlap, and could make the reader decompress the whole archive once per entry.
        input_left = input_left.checked_sub(file.compressed_size()).ok_or(ZipError::Corrupted)?;
        // Request one extra byte, because the checksum is verified only at the end of the entry.
        let mut content = Vec::new();
        match file.by_ref().take(size + 1).read_to_end(&mut content) {
            Ok(length) if length as u64 == size => entries.push((name, content)),
            _ => return Err(ZipError::Corrupted),
        }
    }
    Ok(entries)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Length of the end-of-central-directory record.
    const EOCD_LENGTH: usize = 22;

    fn sample_archive() -> (Vec<Entry>, Vec<u8>) {
        let files = vec![
            ("a.txt".to_owned(), b"hello hello hello".to_vec()),
            ("files/ü.csv".to_owned(), Vec::new()),
        ];
        let bytes = write(&files).unwrap();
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
                // A corrupted archive may still be readable, because file names and timestamps have
                // no checksum.
                if let Ok(read) = read(&corrupted) {
                    let contents = |entries: &[Entry]| {
                        entries.iter().map(|entry| entry.1.clone()).collect::<Vec<_>>()
                    };
                    let expected = contents(&files);
                    assert!(expected.starts_with(&contents(&read)), "byte {offset}, bit {bit}");
                }
            }
        }
    }

    /// Returns an archive with one entry, and the offset of its central directory.
    fn single_entry_archive(content: Vec<u8>) -> (Vec<u8>, usize) {
        let bytes = write(&[("a".to_owned(), content)]).unwrap();
        let directory = bytes.windows(4).rposition(|word| word == b"PK\x01\x02");
        (bytes, directory.unwrap())
    }

    #[test]
    fn overlapping_entries_are_rejected() {
        let (bytes, directory) = single_entry_archive((0..=255).collect());
        let (start, end) = bytes.split_at(bytes.len() - EOCD_LENGTH);
        let mut end = end.to_vec();
        end[8] = 26;
        end[10] = 26;
        // The last byte of the directory is the name of the entry.
        let mut bomb = start.to_vec();
        for name in b'b'..=b'z' {
            bomb.extend(&start[directory..start.len() - 1]);
            bomb.push(name);
        }
        let directory_size = u32::try_from(bomb.len() - directory).unwrap();
        end[12..16].copy_from_slice(&directory_size.to_le_bytes());
        bomb.extend(end);
        assert_eq!(ZipArchive::new(Cursor::new(&bomb)).unwrap().len(), 26);
        assert_eq!(read(&bomb), Err(ZipError::Corrupted));
    }

    #[test]
    fn repeated_end_records_are_rejected() {
        let (_, bytes) = sample_archive();
        let ends = bytes[bytes.len() - EOCD_LENGTH..].repeat(END_SIGNATURES_MAX);
        assert_eq!(read(&[bytes, ends].concat()), Err(ZipError::Corrupted));
    }

    #[test]
    fn the_declared_size_limits_decompression() {
        let (mut bytes, directory) = single_entry_archive(vec![0; 100_000]);
        for (size, error) in [(10, ZipError::Corrupted), (1_u32 << 31, ZipError::TooLarge)] {
            bytes[directory + 24..][..4].copy_from_slice(&size.to_le_bytes());
            assert_eq!(read(&bytes), Err(error));
        }
    }
}
