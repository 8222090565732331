//! The duplicate filter of the push protocols, which can forget message IDs.
//!
//! Deployed systems bound the filter by time. For example, the `seen` cache of GossipSub keeps an
//! ID for two minutes. A copy that arrives later is delivered and forwarded again.

use alloc::boxed::Box;
use alloc::collections::{BTreeSet, VecDeque};

use base::seen::SeenSet;
use kernel::prelude::*;

/// The IDs of the messages that a process has seen.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum SeenCache {
    Permanent(SeenSet),
    /// Boxed, so that the usual case stays small.
    Expiring(Box<Expiring>),
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Expiring {
    ttl: SimDuration,
    ids: BTreeSet<MsgId>,
    /// The IDs with their expiry times on the monotonic clock, oldest first.
    expiries: VecDeque<(LocalTime, MsgId)>,
}

impl Expiring {
    /// Removes the expired IDs. Expiry is lazy, so that it needs no timer.
    fn expire(&mut self, now: LocalTime) {
        while let Some((_, id)) = self.expiries.front().filter(|(at, _)| *at <= now) {
            self.ids.remove(id);
            self.expiries.pop_front();
        }
    }
}

impl SeenCache {
    /// Creates a filter that forgets an ID `ttl` after its insertion, or never if `ttl` is `None`.
    pub(super) fn new(ttl: Option<SimDuration>) -> Self {
        match ttl {
            None => SeenCache::Permanent(SeenSet::new()),
            Some(ttl) => SeenCache::Expiring(Box::new(Expiring {
                ttl,
                ids: BTreeSet::new(),
                expiries: VecDeque::new(),
            })),
        }
    }

    /// Inserts an ID. Returns `true` if it was not already present.
    #[inline]
    pub(super) fn insert<P: Protocol>(&mut self, id: MsgId, fx: &mut impl Effects<P>) -> bool {
        match self {
            SeenCache::Permanent(ids) => ids.insert(id),
            SeenCache::Expiring(cache) => {
                let now = fx.monotonic();
                cache.expire(now);
                let is_new = cache.ids.insert(id);
                cache.expiries.extend(is_new.then_some((now.after(cache.ttl), id)));
                is_new
            }
        }
    }

    pub(super) fn contains<P: Protocol>(&mut self, id: MsgId, fx: &mut impl Effects<P>) -> bool {
        match self {
            SeenCache::Permanent(ids) => ids.contains(id),
            SeenCache::Expiring(cache) => {
                cache.expire(fx.monotonic());
                cache.ids.contains(&id)
            }
        }
    }
}
