//! The stores to a mapped file that a power loss can undo.
//!
//! Stores are invisible, so such a file has a copy of its durable contents instead of an undo log.
//! The kernel writes mapped pages back independently and at any time, and only `msync` or `fsync`
//! waits for that (`mmap(2)`, `msync(2)`).

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use rustix::fs::{SeekFrom, seek};
use rustix::io::Errno;

use crate::LostChange;
use crate::linux::synced_part::WHOLE_FILE;

const PAGE: u64 = 4_096;
type Page = [u8; PAGE as usize];
const ZEROS: &Page = &[0; PAGE as usize];

/// A copy of a file. Holes occupy no memory, because mapped files are often large and sparse.
#[derive(Default)]
pub struct Contents {
    size: u64,
    /// The pages by their offsets. The bytes beyond `size` are zero.
    pages: BTreeMap<u64, Box<Page>>,
}

impl Contents {
    /// Copies the size of a file, and the pages that start within `offsets`.
    fn copy(&mut self, file: &File, offsets: Range<u64>) -> io::Result<()> {
        self.resize(file.metadata()?.len());
        self.pages.extract_if(offsets.clone(), |_, _| true).for_each(drop);
        let end = offsets.end.min(self.size);
        let mut position = offsets.start;
        while position < end {
            let data = match seek(file, SeekFrom::Data(position)) {
                Err(Errno::NXIO) => break,
                result => result?,
            };
            position = seek(file, SeekFrom::Hole(data))?.min(end);
            for offset in (data / PAGE * PAGE..position).step_by(PAGE as usize) {
                let mut page = Box::new(*ZEROS);
                file.read_exact_at(&mut page[..self.length_of_page(offset)], offset)?;
                if *page != *ZEROS {
                    self.pages.insert(offset, page);
                }
            }
        }
        Ok(())
    }

    /// Truncates or extends the copy.
    pub fn resize(&mut self, size: u64) {
        self.size = size;
        self.pages.split_off(&size);
        if let Some(last) = self.pages.get_mut(&(size / PAGE * PAGE)) {
            last[(size % PAGE) as usize..].fill(0);
        }
    }

    /// Replaces bytes within the size.
    pub fn write(&mut self, mut offset: u64, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let page = self.pages.entry(offset / PAGE * PAGE).or_insert_with(|| Box::new(*ZEROS));
            let room = &mut page[(offset % PAGE) as usize..];
            let (part, rest) = bytes.split_at(room.len().min(bytes.len()));
            room[..part.len()].copy_from_slice(part);
            offset += part.len() as u64;
            bytes = rest;
        }
    }

    fn page(&self, offset: u64) -> &Page {
        self.pages.get(&offset).map_or(ZEROS, |page| page)
    }

    fn length_of_page(&self, offset: u64) -> usize {
        PAGE.min(self.size - offset) as usize
    }
}

/// A file that has been mapped for writing.
pub struct MappedFile {
    pub file: File,
    pub durable: Contents,
    /// The time of the last writeback.
    pub time: u64,
}

impl MappedFile {
    /// Starts to track a file that is open for reading and writing.
    pub fn new(file: File, time: u64) -> io::Result<MappedFile> {
        let mut mapped = MappedFile { file, durable: Contents::default(), time };
        mapped.sync(WHOLE_FILE)?;
        Ok(mapped)
    }

    /// Makes the size and some pages durable.
    pub fn sync(&mut self, offsets: Range<u64>) -> io::Result<()> {
        self.durable.copy(&self.file, offsets)
    }

    /// Restores random changed pages, and perhaps the size. `below` returns a random number below
    /// its argument.
    pub fn lose(&self, below: &mut impl FnMut(u64) -> u64) -> io::Result<Vec<LostChange>> {
        let MappedFile { file, durable, .. } = self;
        let loses_all = below(4) > 0;
        let mut changes = Vec::new();
        let size = file.metadata()?.len();
        if size != durable.size && below(2) == 0 {
            file.set_len(durable.size)?;
            for (&offset, page) in durable.pages.range(size / PAGE * PAGE..) {
                let start = size.saturating_sub(offset) as usize;
                let removed = page.get(start..durable.length_of_page(offset)).unwrap_or_default();
                file.write_all_at(removed, offset + start as u64)?;
            }
            changes.push(LostChange::Resize);
        }
        let mut current = Contents::default();
        current.copy(file, WHOLE_FILE)?;
        let offsets: BTreeSet<&u64> = durable.pages.keys().chain(current.pages.keys()).collect();
        let mut count = 0;
        for &offset in offsets.into_iter().take_while(|offset| **offset < current.size) {
            let length = current.length_of_page(offset);
            let old = &durable.page(offset)[..length];
            if *old != current.page(offset)[..length] && (loses_all || below(2) == 0) {
                file.write_all_at(old, offset)?;
                count += 1;
            }
        }
        changes.extend((count > 0).then_some(LostChange::Stores(count)));
        Ok(changes)
    }
}
