//! Stable storage: state that survives a crash.
//!
//! [`Persisted`] stores one value, and [`Appended`] a log. To write only the changes of another large
//! value, implement [`Disk`].
//!
//! # Examples
//!
//! ```
//! use stormglass::prelude::*;
//!
//! /// An append-only log of numbers.
//! #[payload]
//! #[derive(Default)]
//! struct NumberLog(Vec<u64>);
//!
//! impl Disk for NumberLog {
//!     type Write = u64;
//!
//!     fn apply(&mut self, entry: u64) {
//!         self.0.push(entry);
//!     }
//! }
//!
//! // The driver makes this call when the protocol calls `fx.persist(7)`.
//! let mut log = NumberLog::default();
//! log.apply(7);
//! assert_eq!(log, NumberLog(vec![7]));
//! ```

use core::fmt::Debug;
use core::hash::Hash;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::either::{Either, Never};
use super::port::Payload;

/// The stable storage of a layer, modeled as a value that changes only through typed writes.
///
/// The driver owns the value. A protocol reads it once, at [`Boot`], and updates it with
/// [`Effect::Persist`]. Each write is a barrier: later effects become visible only after the write
/// is durable. Use `()` for a layer without stable storage, and [`Persisted`] for one value.
///
/// The value is serialized for storage snapshots and for recordings, which include the state that
/// each node booted with.
///
/// [`Effect::Persist`]: super::protocol::Effect::Persist
#[diagnostic::on_unimplemented(
    message = "`{Self}` does not implement `Disk`",
    label = "not a stable storage type",
    note = "use `Persisted<{Self}>` to store one value, `Appended<{Self}>` to store a log of them, or \
        add `impl Disk for {Self}` to define how writes are applied"
)]
pub trait Disk:
    Clone + Default + Eq + Hash + Debug + Serialize + DeserializeOwned + 'static
{
    /// A single durable update.
    type Write: Payload;

    /// Applies one write. The driver calls this method in the order in which the writes were
    /// issued.
    fn apply(&mut self, write: Self::Write);

    /// Returns whether `write` waits for the storage device, and is therefore delayed by a slow
    /// disk. A value that models a page cache returns `false` for the writes that only reach the
    /// cache.
    fn waits_for_device(_write: &Self::Write) -> bool {
        true
    }
}

impl Disk for () {
    type Write = Never;

    fn apply(&mut self, write: Never) {
        match write {}
    }
}

/// Stable storage for one value, which each write replaces.
///
/// With `type Disk = Persisted<u64>`, a node calls `persist(7)`, and starts with `Persisted(7)` after a
/// crash. Several fields fit in a struct with `#[payload]` and `#[derive(Default)]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Persisted<T>(pub T);

impl<T: Payload + Default> Disk for Persisted<T> {
    type Write = T;

    fn apply(&mut self, write: T) {
        self.0 = write;
    }
}

/// Stable storage for a log. Each write appends one entry.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Appended<T>(pub Vec<T>);

impl<T> Default for Appended<T> {
    fn default() -> Self {
        Appended(Vec::new())
    }
}

impl<T: Payload> Disk for Appended<T> {
    type Write = T;

    fn apply(&mut self, entry: T) {
        self.0.push(entry);
    }
}

/// The combined stable storage of two composed layers. Each write goes to one of the two.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct DiskPair<U, L> {
    /// The storage of the upper (or left) layer.
    pub upper: U,
    /// The storage of the lower (or right) layer.
    pub lower: L,
}

impl<U: Disk, L: Disk> Disk for DiskPair<U, L> {
    type Write = Either<U::Write, L::Write>;

    fn apply(&mut self, write: Self::Write) {
        match write {
            Either::Left(write) => self.upper.apply(write),
            Either::Right(write) => self.lower.apply(write),
        }
    }

    fn waits_for_device(write: &Self::Write) -> bool {
        match write {
            Either::Left(write) => U::waits_for_device(write),
            Either::Right(write) => L::waits_for_device(write),
        }
    }
}

/// The first event of each incarnation of a node: `<Init>` or `<Recovery>` in Cachin, Guerraoui and
/// Rodrigues (§2.2.4).
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Boot<D> {
    /// The contents of stable storage. The first incarnation gets the default value.
    pub disk: D,
    /// A number that is higher after each restart. It is 0 on the first boot, except for a
    /// [volatile](FIRST_VOLATILE_INCARNATION) node.
    pub incarnation: u32,
}

/// The lowest incarnation number of a real node that has no stable storage.
///
/// Such a node cannot know whether it has run before. Each of its boots counts as a first start, but
/// gets a new number, so that its peers do not take its messages for duplicates.
pub const FIRST_VOLATILE_INCARNATION: u32 = 1 << 31;

impl<D> Boot<D> {
    /// Returns whether this boot is a restart rather than the node's first start.
    #[must_use]
    pub const fn is_recovery(&self) -> bool {
        self.incarnation > 0 && self.incarnation < FIRST_VOLATILE_INCARNATION
    }
}
