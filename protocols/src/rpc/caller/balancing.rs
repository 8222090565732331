//! Server selection and client-side throttling: load balancing, circuit breakers and the retry budget.

use alloc::vec::Vec;

use sim_core::kernel::prelude::*;
use spec::rpc::Service;

use super::{Attempt, AttemptState, Caller};
use crate::rpc::breaker::{CircuitBreaker, Permit};
use crate::rpc::budget::RetryBudget;
use crate::rpc::policy::LoadBalancing;

impl<S: Service> Caller<S> {
    /// Picks the server for the next attempt. Returns `None` if every candidate's circuit breaker rejects the attempt.
    pub(super) fn pick_server<P: Protocol>(
        &mut self,
        number: u32,
        fx: &mut impl Effects<P>,
    ) -> Option<(NodeId, Option<Permit>)> {
        if let Some(target) = self.pending.get(&number)?.call.target {
            return self
                .acquire_permit(target, fx)
                .map(|permit| (target, permit));
        }
        let count = u32::try_from(self.servers.len()).unwrap_or(u32::MAX);
        let (first_index, candidate_count) = match self.policy.load_balancing {
            LoadBalancing::PickFirst => (0, 1),
            LoadBalancing::RoundRobin => {
                self.server_index = (self.server_index + 1) % count;
                ((self.server_index + count - 1) % count, count)
            }
            LoadBalancing::Random => (fx.pick("server", count), count),
            LoadBalancing::LeastRequest(choices) => {
                let sampled = (0..choices.max(1)).map(|_| fx.pick("server", count));
                let sampled: Vec<u32> = sampled.collect();
                let least_loaded = sampled
                    .into_iter()
                    .min_by_key(|index| self.in_flight_to(*index));
                (least_loaded.unwrap_or(0), count)
            }
            LoadBalancing::Leader => (self.server_index, count),
        };
        for index in first_index..first_index + candidate_count {
            let server = self.servers[(index % count) as usize];
            if let Some(permit) = self.acquire_permit(server, fx) {
                return Some((server, permit));
            }
        }
        None
    }

    /// Returns the number of attempts in flight to the server at `index`.
    fn in_flight_to(&self, index: u32) -> usize {
        let server = self.servers[index as usize];
        let attempts = self.pending.values().flat_map(|pending| &pending.attempts);
        let is_in_flight = |attempt: &&Attempt| {
            attempt.server == server && attempt.state == AttemptState::InFlight
        };
        attempts.filter(is_in_flight).count()
    }

    /// Acquires a permit from a server's circuit breaker. Returns `None` if the breaker rejects the attempt, and
    /// `Some(None)` if the policy has no breaker.
    pub(super) fn acquire_permit<P: Protocol>(
        &mut self,
        server: NodeId,
        fx: &mut impl Effects<P>,
    ) -> Option<Option<Permit>> {
        let Some(settings) = self.policy.breaker else {
            return Some(None);
        };
        let now = fx.monotonic();
        let breaker = self.breakers.entry(server);
        let permit = breaker
            .or_insert_with(|| CircuitBreaker::new(settings))
            .try_acquire(now)?;
        Some(Some(permit))
    }

    /// Reports a successful attempt to the server's circuit breaker.
    pub(super) fn record_success<P: Protocol>(
        &mut self,
        server: NodeId,
        permit: Option<Permit>,
        fx: &mut impl Effects<P>,
    ) {
        if let (Some(breaker), Some(permit)) = (self.breakers.get_mut(&server), permit)
            && breaker.record_success(permit)
        {
            fx.mark("breaker_closed");
        }
    }

    /// Reports a failed attempt to the server's circuit breaker. If the server was the presumed leader, moves on to the
    /// next replica.
    pub(super) fn record_failure<P: Protocol>(
        &mut self,
        server: NodeId,
        permit: Option<Permit>,
        now: LocalTime,
        fx: &mut impl Effects<P>,
    ) {
        if self.policy.load_balancing == LoadBalancing::Leader
            && self.servers[self.server_index as usize] == server
        {
            self.server_index =
                (self.server_index + 1) % u32::try_from(self.servers.len()).unwrap_or(u32::MAX);
        }
        if let (Some(breaker), Some(permit)) = (self.breakers.get_mut(&server), permit)
            && breaker.record_failure(permit, now)
        {
            fx.mark("breaker_opened");
        }
    }

    /// Handles a redirect to `leader`. Returns `true` if the call should be resent immediately.
    ///
    /// If a call is redirected more often than there are servers, no leader is known yet, so the call must back off.
    pub(super) fn follow_redirect(&mut self, number: u32, from: NodeId, leader: NodeId) -> bool {
        let index = self.servers.iter().position(|server| *server == leader);
        let (Some(index), Some(pending)) = (index, self.pending.get_mut(&number)) else {
            return false;
        };
        if self.policy.load_balancing != LoadBalancing::Leader || leader == from {
            return false;
        }
        self.server_index = u32::try_from(index).unwrap_or(0);
        pending.redirects += 1;
        let is_in_flight = pending
            .attempts
            .iter()
            .any(|attempt| attempt.state == AttemptState::InFlight);
        !is_in_flight && !pending.is_backing_off && pending.redirects as usize <= self.servers.len()
    }

    /// Returns `true` if the retry budget allows another attempt.
    pub(super) fn has_budget<P: Protocol>(&self, fx: &mut impl Effects<P>) -> bool {
        let is_allowed = self.budget.as_ref().is_none_or(RetryBudget::has_token);
        if !is_allowed {
            fx.mark("retry_budget_empty");
        }
        is_allowed
    }

    pub(super) fn withdraw<P: Protocol>(&mut self, fx: &mut impl Effects<P>) -> bool {
        let is_allowed = self.has_budget(fx);
        if let Some(budget) = self.budget.as_mut() {
            budget.withdraw();
        }
        is_allowed
    }
}
