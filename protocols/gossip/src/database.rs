//! The updates that a process of [anti-entropy](super::anti_entropy) knows.

use alloc::boxed::Box;
use alloc::collections::BTreeMap;

use kernel::prelude::*;

use super::data::Data;

/// An update and the round in which it was received.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct StoredUpdate<P> {
    pub(super) data: Data<P>,
    pub(super) received_round: u64,
}

/// A set of updates, ordered by ID.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Database<P>(Option<Box<NonEmpty<P>>>);

/// Runs with very many nodes usually spread one update. The first update is therefore stored apart
/// from the tree, whose smallest allocation has room for eleven.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct NonEmpty<P> {
    first: StoredUpdate<P>,
    rest: BTreeMap<MsgId, StoredUpdate<P>>,
}

impl<P> Database<P> {
    pub(super) const fn new() -> Self {
        Database(None)
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.0.is_none()
    }

    pub(super) fn get(&self, id: MsgId) -> Option<&StoredUpdate<P>> {
        let NonEmpty { first, rest } = self.0.as_deref()?;
        if first.data.id == id { Some(first) } else { rest.get(&id) }
    }

    /// Adds an update, unless the database has one with the same ID.
    pub(super) fn insert(&mut self, mut update: StoredUpdate<P>) {
        let Some(NonEmpty { first, rest }) = self.0.as_deref_mut() else {
            self.0 = Some(Box::new(NonEmpty { first: update, rest: BTreeMap::new() }));
            return;
        };
        if update.data.id < first.data.id {
            core::mem::swap(first, &mut update);
        }
        if update.data.id != first.data.id {
            rest.entry(update.data.id).or_insert(update);
        }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &StoredUpdate<P>> {
        self.0.iter().flat_map(|it| core::iter::once(&it.first).chain(it.rest.values()))
    }

    /// Iterates over the updates whose IDs are at least `start`.
    pub(super) fn iter_from(&self, start: MsgId) -> impl Iterator<Item = &StoredUpdate<P>> {
        self.0.iter().flat_map(move |it| {
            let first = (it.first.data.id >= start).then_some(&it.first);
            first.into_iter().chain(it.rest.range(start..).map(|(_, update)| update))
        })
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng};

    use super::*;

    #[test]
    fn behaves_like_a_map() {
        for seed in 0..100 {
            let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(seed);
            let mut random_id =
                || MsgId::new(NodeId(rng.random_range(0..4)), rng.random_range(0..4));
            let mut database = Database::new();
            let mut reference = BTreeMap::new();
            for received_round in 0..20 {
                let id = random_id();
                assert_eq!(database.is_empty(), reference.is_empty());
                assert_eq!(database.get(id), reference.get(&id));
                assert!(database.iter().eq(reference.values()));
                assert!(database.iter_from(id).eq(reference.range(id..).map(|it| it.1)));
                let update = StoredUpdate { data: Data { id, payload: 7_u8 }, received_round };
                database.insert(update.clone());
                reference.entry(id).or_insert(update);
            }
        }
    }
}
