//! A table of short-lived values with consecutive numbers.

use alloc::boxed::Box;
use alloc::collections::VecDeque;

/// Values that are numbered from 1 in insertion order. All operations take constant time.
///
/// The owner takes a value out of the table while working on it, and puts it back unless it is
/// finished.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Table<T> {
    /// The number of the first slot.
    first: u32,
    slots: VecDeque<Option<Box<T>>>,
}

impl<T> Table<T> {
    pub(super) const fn new() -> Self {
        Table { first: 1, slots: VecDeque::new() }
    }

    /// Returns a lower bound of the numbers in use. It is exact after [`Table::trim`].
    pub(super) const fn first(&self) -> u32 {
        self.first
    }

    /// Returns the number of the next value.
    #[expect(clippy::cast_possible_truncation, reason = "numbers wrap around")]
    pub(super) fn next_number(&self) -> u32 {
        self.first.wrapping_add(self.slots.len() as u32)
    }

    /// Adds a value and returns its number.
    pub(super) fn insert(&mut self, value: T) -> u32 {
        let number = self.next_number();
        self.slots.push_back(Some(Box::new(value)));
        number
    }

    pub(super) fn get_mut(&mut self, number: u32) -> Option<&mut T> {
        self.slot(number)?.as_deref_mut()
    }

    pub(super) fn take(&mut self, number: u32) -> Option<Box<T>> {
        self.slot(number)?.take()
    }

    pub(super) fn put_back(&mut self, number: u32, value: Box<T>) {
        let slot = self.slot(number);
        *slot.expect("the table should not be trimmed while a value is taken") = Some(value);
    }

    /// Frees the slots before the oldest value.
    pub(super) fn trim(&mut self) {
        while self.slots.front().is_some_and(Option::is_none) {
            self.slots.pop_front();
            self.first = self.first.wrapping_add(1);
        }
    }

    /// Removes all values. Their numbers are not reused.
    pub(super) fn clear(&mut self) {
        self.first = self.next_number();
        self.slots.clear();
    }

    /// Counts the values, in linear time.
    pub(super) fn count(&self) -> usize {
        self.slots.iter().flatten().count()
    }

    fn slot(&mut self, number: u32) -> Option<&mut Option<Box<T>>> {
        self.slots.get_mut(number.wrapping_sub(self.first) as usize)
    }
}
