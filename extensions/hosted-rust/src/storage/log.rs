//! A write-ahead log, for libraries that leave storage to the application.

use std::any::type_name;
use std::io::{Seek, SeekFrom, Write};
use std::marker::PhantomData;

use engine::trace::frame::{FrameFormat, FrameRead};
use kernel::wire;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{File, Storage};

const FRAMES: FrameFormat = FrameFormat { checksum: crc32fast::hash, body_max: u32::MAX };

/// An append-only file of checksummed records. Each record is atomic, and a crash keeps a prefix of
/// the records.
#[derive(Debug)]
pub struct Log<T> {
    file: File,
    records: PhantomData<fn(T) -> T>,
}

impl<T: Serialize + DeserializeOwned> Log<T> {
    /// Opens or creates a log, and returns it with its records. Discards a torn record at the end.
    ///
    /// # Panics
    /// Panics if postcard cannot decode an intact record as a `T`.
    #[must_use]
    pub fn open(storage: &Storage, name: &str) -> (Log<T>, Vec<T>) {
        let mut file = storage.open(name);
        let mut records = Vec::new();
        let mut body = Vec::new();
        let mut end = 0;
        loop {
            match FRAMES.read(&mut file, &mut body).expect("the file should exist") {
                FrameRead::Complete(length) => end += length,
                FrameRead::Eof => break,
                FrameRead::Truncated | FrameRead::Corrupted(_) => {
                    let truncated =
                        file.set_len(end).and_then(|()| file.seek(SeekFrom::Start(end)));
                    truncated.expect("the file should exist");
                    break;
                }
            }
            records.push(wire::decode(&body).unwrap_or_else(|| {
                panic!("postcard cannot decode a record of `{name}` as `{}`", type_name::<T>())
            }));
        }
        let log = Log { file, records: PhantomData };
        (log, records)
    }

    /// Appends a record, which is durable after the next sync.
    ///
    /// # Panics
    /// Panics if postcard cannot encode the record, or if the file has been removed or is full.
    pub fn append(&mut self, record: &T) {
        let mut frame = Vec::new();
        FRAMES.begin(&mut frame);
        frame.extend(wire::encode(record));
        let written = FRAMES.seal(&mut frame).and_then(|()| self.file.write_all(&frame));
        written.expect("the log should be writable");
    }

    /// Blocks the node until all records are durable. See [`File::sync`].
    pub fn sync(&self) {
        self.file.sync();
    }

    /// Returns the file, for [`Context::sync_in_background`](crate::Context::sync_in_background).
    #[must_use]
    pub const fn file(&self) -> &File {
        &self.file
    }
}
