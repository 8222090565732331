//! Load balancing: the selection of a host for an attempt.

use alloc::vec::Vec;

use kernel::canonical::StableHasher;
use kernel::prelude::*;

use super::call::{Call, Route};
use super::{Edge, Hosts};
use crate::policy::LoadBalancing;

impl Edge {
    /// Selects a host. If the strategy's choice is out of rotation, has an open circuit breaker or
    /// has already been tried, selects the most suitable other host.
    pub(super) fn pick<Q, P: Protocol>(
        &mut self,
        strategy: LoadBalancing,
        call: &Call<Q>,
        route: &Route,
        now: LocalTime,
        fx: &mut impl Effects<P>,
    ) -> NodeId {
        let hosts = &call.parameters.hosts;
        let first = hosts.nodes.start;
        let count = hosts.count();
        // A DNS record outlives a change in the number of hosts.
        if count == 1 && !matches!(strategy, LoadBalancing::Dns(_)) {
            return NodeId(first);
        }
        let load = |offset: &u32| {
            let in_flight = self.in_flight.get(&(route.next - 1, NodeId(first + offset)));
            in_flight.copied().unwrap_or(0)
        };
        let penalty = |offset: &u32| {
            let host = NodeId(first + offset);
            let mut breakers = self.breakers.range((route.next, host)..);
            let is_open = strategy != LoadBalancing::PickFirst
                && breakers.any(|((_, it), breaker)| *it == host && !breaker.admits(now));
            // If all hosts have been tried, prefer the one that was tried longest ago.
            let tried = call.attempts.iter().rposition(|it| it.host == host);
            let tried = if route.avoids_tried { tried } else { None };
            (hosts.draining.contains(&host), is_open, tried)
        };
        // A cached DNS record is used even if its host has left the rotation, but not if the host
        // is known to fail.
        let record = self.records.get(&first).filter(|(_, expires)| now < *expires);
        if let Some((host, _)) = record
            && matches!(penalty(&(host.0 - first)), (_, false, None))
        {
            return *host;
        }
        let has_record = record.is_some();
        let preferred = match strategy {
            LoadBalancing::PickFirst | LoadBalancing::Failover => 0,
            LoadBalancing::RoundRobin | LoadBalancing::Leader => self.cursor % count,
            LoadBalancing::ByKey => consistent_hash(hash_key(hosts.key, "replica"), count),
            LoadBalancing::Random | LoadBalancing::Dns(_) => fx.pick("server", count),
            LoadBalancing::LeastRequest(choices) if choices >= count => {
                let start = fx.pick("server", count);
                let all = (start..start + count).map(|offset| offset % count);
                all.min_by_key(load).unwrap_or(0)
            }
            LoadBalancing::LeastRequest(choices) => {
                let sample = (0..choices).map(|_| fx.pick("server", count));
                sample.min_by_key(load).unwrap_or(0)
            }
        };

        let mut offset = preferred;
        if penalty(&preferred) != (false, false, None) {
            let all = (preferred..preferred + count).map(|offset| offset % count);
            let lowest = all.clone().map(|offset| penalty(&offset)).min();
            let best: Vec<u32> = all.filter(|it| Some(penalty(it)) == lowest).collect();
            offset = match strategy {
                LoadBalancing::LeastRequest(_) => best.into_iter().min_by_key(load).unwrap_or(0),
                LoadBalancing::Random | LoadBalancing::Dns(_) if best.len() > 1 => {
                    best[fx.pick("server", u32::try_from(best.len()).unwrap_or(1)) as usize]
                }
                _ => best[0],
            };
        }

        let host = NodeId(first + offset);
        match strategy {
            LoadBalancing::RoundRobin => self.cursor = offset + 1,
            LoadBalancing::Dns(ttl) if !has_record => {
                _ = self.records.insert(first, (host, now.after(ttl)))
            }
            _ => (),
        }
        host
    }

    /// Returns the presumed leader.
    pub(super) const fn leader(&self, hosts: &Hosts) -> NodeId {
        NodeId(hosts.nodes.start + self.cursor % hosts.count())
    }

    /// Moves on to the next replica if the host that failed is the presumed leader.
    pub(super) fn skip_leader(&mut self, hosts: &Hosts, failed: Option<NodeId>) {
        if failed == Some(self.leader(hosts)) {
            self.cursor = (self.cursor + 1) % hosts.count();
        }
    }

    /// Handles a redirect from the host `from` to `leader`. Returns whether the redirect is valid.
    pub(super) fn follow(&mut self, hosts: &Hosts, from: NodeId, leader: NodeId) -> bool {
        let is_valid = hosts.nodes.contains(&leader.0) && leader != from;
        if is_valid {
            self.cursor = leader.0 - hosts.nodes.start;
        }
        is_valid
    }
}

impl Hosts {
    const fn count(&self) -> u32 {
        self.nodes.end - self.nodes.start
    }
}

/// Hashes a key. Hashes for different purposes are independent.
pub fn hash_key(key: u64, purpose: &str) -> u64 {
    let mut hasher = StableHasher::default();
    hasher.write_bytes(purpose.as_bytes());
    hasher.write_word(key);
    hasher.finish()
}

/// Maps a hash to one of `buckets`. Adding a bucket to n buckets moves 1/(n+1) of the hashes, all
/// to the new bucket.
///
/// Source: Lamping and Veach 2014, "A fast, minimal memory, consistent hash algorithm".
pub fn consistent_hash(hash: u64, buckets: u32) -> u32 {
    let mut state = hash;
    let mut bucket = 0;
    loop {
        // The next jump goes to (bucket + 1) / r, where r is uniform in (0, 1].
        state = hash_key(state, "");
        let next = ((u64::from(bucket) + 1) << 32) / ((state >> 32) + 1);
        match u32::try_from(next) {
            Ok(next) if next < buckets => bucket = next,
            _ => return bucket,
        }
    }
}
