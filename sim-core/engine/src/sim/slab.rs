//! A slab allocator that identifies each value by a typed slot number.

use std::marker::PhantomData;

/// Contiguous storage for values of one type. Free slots are reused in LIFO order, so the steady
/// state allocates nothing and has good cache locality. `I` is the type of the slot numbers.
#[derive(Clone, Debug)]
pub(super) struct Slab<I, T> {
    slots: Vec<Slot<T>>,
    /// Head of the free list, or [`NONE`].
    next_free: u32,
    occupied: u32,
    index: PhantomData<fn(I)>,
}

/// One slot of a slab. A slot is no larger than `T` if `T` has a niche for the discriminant and
/// room for the free-list link.
#[derive(Clone, Debug)]
enum Slot<T> {
    Occupied(T),
    /// A vacant slot, which holds the number of the next slot in the free list.
    Vacant(u32),
}

/// Sentinel for "no slot".
const NONE: u32 = u32::MAX;

impl<I: Copy + From<u32> + Into<u32>, T> Slab<I, T> {
    pub(super) const fn new() -> Self {
        Slab { slots: Vec::new(), next_free: NONE, occupied: 0, index: PhantomData }
    }

    /// Returns the total number of slots, occupied or vacant.
    #[inline]
    pub(super) fn len(&self) -> usize {
        self.slots.len()
    }

    /// Returns the number of occupied slots. The engine may need it after every event.
    pub(super) const fn occupied(&self) -> usize {
        self.occupied as usize
    }

    /// Returns whether a slot holds a value.
    #[inline]
    pub(super) fn is_occupied(&self, index: I) -> bool {
        matches!(self.slots.get(index.into() as usize), Some(Slot::Occupied(_)))
    }

    /// Iterates over the values and their slots.
    pub(super) fn iter(&self) -> impl Iterator<Item = (I, &T)> {
        (0..).zip(&self.slots).filter_map(|(index, slot)| match slot {
            Slot::Occupied(value) => Some((I::from(index), value)),
            Slot::Vacant(_) => None,
        })
    }

    /// Removes all values and keeps the allocation.
    pub(super) fn clear(&mut self) {
        self.slots.clear();
        self.next_free = NONE;
        self.occupied = 0;
    }

    /// Inserts a value and returns its slot.
    #[inline]
    pub(super) fn insert(&mut self, value: T) -> I {
        // The conversion below detects an overflow.
        self.occupied = self.occupied.wrapping_add(1);
        let index = self.next_free;
        if let Some(slot) = self.slots.get_mut(index as usize) {
            if let Slot::Vacant(next) = *slot {
                self.next_free = next;
            }
            *slot = Slot::Occupied(value);
            return I::from(index);
        }
        let index =
            u32::try_from(self.slots.len()).expect("a slab should have fewer than 2^32 slots");
        self.slots.push(Slot::Occupied(value));
        I::from(index)
    }

    /// Returns the value in a slot.
    ///
    /// # Panics
    /// Panics if the slot is vacant. The caller must own the slot.
    #[inline]
    pub(super) fn get(&self, index: I) -> &T {
        match &self.slots[index.into() as usize] {
            Slot::Occupied(value) => value,
            Slot::Vacant(_) => panic_vacant_slot(),
        }
    }

    /// Returns a mutable reference to the value in a slot.
    ///
    /// # Panics
    /// Panics if the slot is vacant.
    #[inline]
    pub(super) fn get_mut(&mut self, index: I) -> &mut T {
        match &mut self.slots[index.into() as usize] {
            Slot::Occupied(value) => value,
            Slot::Vacant(_) => panic_vacant_slot(),
        }
    }

    /// Removes and returns the value in a slot.
    ///
    /// # Panics
    /// Panics if the slot is vacant.
    #[inline]
    pub(super) fn remove(&mut self, index: I) -> T {
        let slot = &mut self.slots[index.into() as usize];
        let Slot::Occupied(value) = std::mem::replace(slot, Slot::Vacant(self.next_free)) else {
            panic_vacant_slot()
        };
        self.next_free = index.into();
        self.occupied = self.occupied.wrapping_sub(1);
        value
    }
}

#[cold]
#[inline(never)]
fn panic_vacant_slot() -> ! {
    panic!("accessed a vacant slot")
}

impl<I: Copy + From<u32> + Into<u32>, T: Clone> Slab<I, T> {
    /// Inserts a clone of the value in an occupied slot, and returns the slot of the clone.
    pub(super) fn duplicate(&mut self, index: I) -> I {
        self.insert(self.get(index).clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use core::num::NonZeroU32;

    #[test]
    fn slots_are_reused_in_lifo_order() {
        let mut slab = Slab::<u32, _>::new();
        let [a, b, c] = ['a', 'b', 'c'].map(|value| slab.insert(value));
        assert_eq!((slab.remove(a), slab.remove(c)), ('a', 'c'));
        *slab.get_mut(b) = 'B';
        let reused = ['d', 'e', 'f'].map(|value| slab.insert(value));
        assert_eq!(reused, [c, a, 3]);
        assert_eq!([b, c, a, 3].map(|slot| *slab.get(slot)), ['B', 'd', 'e', 'f']);
        assert_eq!(slab.len(), 4);
    }

    #[test]
    fn slot_is_no_larger_than_its_value() {
        assert_eq!(size_of::<Slot<(NonZeroU32, u32)>>(), 8);
    }

    #[test]
    #[should_panic(expected = "accessed a vacant slot")]
    fn accessing_vacant_slot_panics() {
        let mut slab = Slab::<u32, _>::new();
        let slot = slab.insert(1);
        slab.remove(slot);
        slab.get(slot);
    }
}
