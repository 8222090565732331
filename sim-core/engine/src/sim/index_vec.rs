//! A vector with a typed index.

use std::marker::PhantomData;
use std::ops::{Index, IndexMut};

/// A vector of `T` that only an `I` can index.
#[derive(Clone, Debug)]
pub(super) struct IndexVec<I, T> {
    values: Vec<T>,
    index: PhantomData<fn(I)>,
}

impl<I: From<u32> + Into<u32>, T> IndexVec<I, T> {
    pub(super) const fn new() -> Self {
        IndexVec { values: Vec::new(), index: PhantomData }
    }

    #[inline]
    pub(super) const fn len(&self) -> usize {
        self.values.len()
    }

    pub(super) fn values(&self) -> &[T] {
        &self.values
    }

    pub(super) fn values_mut(&mut self) -> &mut [T] {
        &mut self.values
    }

    /// Iterates over the current indexes, without borrowing the vector.
    pub(super) fn indices(&self) -> impl Iterator<Item = I> + use<I, T> {
        (0..self.end()).map(I::from)
    }

    /// Appends a value and returns its index.
    pub(super) fn push(&mut self, value: T) -> I {
        let index = I::from(self.end());
        self.values.push(value);
        index
    }

    /// Stores a value at `index`. If the vector is too short, it first grows with copies of
    /// `filler`.
    #[inline(always)]
    pub(super) fn set(&mut self, index: I, value: T, filler: T)
    where
        T: Copy,
    {
        let index = index.into() as usize;
        if self.values.len() <= index {
            self.values.resize(index + 1, filler);
        }
        self.values[index] = value;
    }

    /// Removes all values and keeps the allocation.
    pub(super) fn clear(&mut self) {
        self.values.clear();
    }

    fn end(&self) -> u32 {
        u32::try_from(self.len()).expect("a table should have fewer than 2^32 entries")
    }
}

impl<I, T> Default for IndexVec<I, T> {
    fn default() -> Self {
        IndexVec::from(Vec::new())
    }
}

impl<I, T> From<Vec<T>> for IndexVec<I, T> {
    fn from(values: Vec<T>) -> Self {
        IndexVec { values, index: PhantomData }
    }
}

impl<I: Into<u32>, T> Index<I> for IndexVec<I, T> {
    type Output = T;

    #[inline]
    fn index(&self, index: I) -> &T {
        &self.values[index.into() as usize]
    }
}

impl<I: Into<u32>, T> IndexMut<I> for IndexVec<I, T> {
    #[inline]
    fn index_mut(&mut self, index: I) -> &mut T {
        &mut self.values[index.into() as usize]
    }
}
