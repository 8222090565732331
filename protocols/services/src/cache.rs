//! A cache with a time to live per entry and least-recently-used (LRU) eviction.

use alloc::collections::BTreeMap;

use kernel::prelude::*;

use crate::{CacheAction, CacheCommand, CacheItem, Data, Reply};

type Key = (u32, CacheItem);

/// The entries of one cache node. An expired entry is removed when it is accessed or evicted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Cache {
    entries: BTreeMap<Key, Entry>,
    /// The keys by their last use, oldest first.
    recency: BTreeMap<u64, Key>,
    uses: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Entry {
    /// The value, or `None` if the entry is only claimed.
    value: Option<Data>,
    expires: Option<LocalTime>,
    last_use: u64,
}

impl Cache {
    /// Runs a command on a cache that holds at most `capacity` entries.
    pub(super) fn apply(&mut self, command: &CacheCommand, capacity: u32, now: LocalTime) -> Reply {
        let key = (command.prefix, command.item);
        let existing = self.entries.remove(&key);
        if let Some(entry) = &existing {
            self.recency.remove(&entry.last_use);
        }
        let existing = existing.filter(|entry| entry.expires.is_none_or(|at| now < at));
        let new =
            |value| Entry { value, expires: command.ttl.map(|ttl| now.after(ttl)), last_use: 0 };
        let found = existing
            .as_ref()
            .map_or(Reply::Miss, |it| it.value.clone().map_or(Reply::InProgress, Reply::Data));
        let done = Reply::Data(Data::default());
        let (entry, reply) = match &command.action {
            CacheAction::Get => (existing, found),
            CacheAction::Claim => (existing.or(Some(new(None))), found),
            CacheAction::Set(value) => (Some(new(Some(value.clone()))), done),
            CacheAction::Delete => (None, done),
        };
        if let Some(entry) = entry {
            if self.entries.len() >= capacity as usize
                && let Some((_, oldest)) = self.recency.pop_first()
            {
                self.entries.remove(&oldest);
            }
            self.uses += 1;
            self.recency.insert(self.uses, key);
            self.entries.insert(key, Entry { last_use: self.uses, ..entry });
        }
        reply
    }
}
