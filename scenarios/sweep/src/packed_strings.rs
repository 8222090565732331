//! A list of short strings in a shared buffer. For a short run, allocating one `String` per table
//! cell would take longer than the simulation.

use std::fmt::{Display, Write};

/// A list of strings stored contiguously.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct PackedStrings {
    buffer: String,
    ends: Vec<u32>,
}

impl PackedStrings {
    /// Creates a list with room for the cells of a typical row and for `bytes` bytes of text.
    pub(super) fn with_capacity(bytes: usize) -> PackedStrings {
        PackedStrings { buffer: String::with_capacity(bytes), ends: Vec::with_capacity(48) }
    }

    pub(super) fn push(&mut self, text: &str) {
        self.push_with(|buffer| buffer.push_str(text));
    }

    pub(super) fn push_number(&mut self, number: impl Display) {
        self.push_with(|buffer| {
            write!(buffer, "{number}").expect("writing to a String cannot fail")
        });
    }

    /// Pushes the string that `write` appends to the buffer.
    pub(super) fn push_with(&mut self, write: impl FnOnce(&mut String)) {
        write(&mut self.buffer);
        let end = u32::try_from(self.buffer.len()).expect("a row should be shorter than 4 GiB");
        self.ends.push(end);
    }

    pub(super) fn shrink_to_fit(&mut self) {
        self.buffer.shrink_to_fit();
        self.ends.shrink_to_fit();
    }

    pub(super) fn pop(&mut self) {
        self.ends.pop();
        self.buffer.truncate(self.ends.last().map_or(0, |end| *end as usize));
    }

    /// Returns the concatenation of all strings.
    pub(super) fn concatenated(&self) -> &str {
        &self.buffer
    }

    #[inline]
    pub(super) fn get(&self, index: usize) -> &str {
        let start = index.checked_sub(1).map_or(0, |previous| self.ends[previous]);
        &self.buffer[start as usize..self.ends[index] as usize]
    }

    /// Returns the index of the first string that equals `text`.
    pub(super) fn position(&self, text: &str) -> Option<usize> {
        // Slices of bytes need no checks for character boundaries.
        let mut start = 0;
        self.ends.iter().map(|end| *end as usize).position(|end| {
            self.buffer.as_bytes()[std::mem::replace(&mut start, end)..end] == *text.as_bytes()
        })
    }

    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = &str> {
        (0..self.ends.len()).map(|index| self.get(index))
    }
}
