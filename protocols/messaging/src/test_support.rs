//! Helpers for the unit tests of producers, brokers and consumers.

use alloc::vec::Vec;

use kernel::prelude::*;
use kernel::test_harness::TestHarness;

/// Message delivery for the harness of a layer that runs over a link.
pub(super) trait Receive<P: Protocol, M> {
    /// Delivers `msg` and returns the effects emitted since they were last collected.
    fn receive(&mut self, from: NodeId, msg: M) -> Vec<Effect<P>>;
}

impl<P: Protocol<Needs: Port<Indication = Arrival<M>>>, M> Receive<P, M> for TestHarness<P> {
    fn receive(&mut self, from: NodeId, msg: M) -> Vec<Effect<P>> {
        self.indication(Arrival { from, msg }).effects()
    }
}

/// Boots `layer` as node 0 of 3, with an empty disk.
pub(super) fn booted<P: Protocol>(layer: P) -> TestHarness<P> {
    let mut harness = TestHarness::new(layer);
    harness.boot();
    harness
}

/// Boots the second incarnation of `layer` from `disk`.
pub(super) fn restarted<P: Protocol>(layer: P, disk: P::Disk) -> TestHarness<P> {
    let mut harness = TestHarness::new(layer);
    harness.boot_with(Boot { disk, incarnation: 1 });
    harness
}

/// Returns the effect that sends `msg` to one node.
pub(super) fn send<P: Protocol<Needs: Port<Request = Transmit<M>>>, M>(
    to: NodeId,
    msg: M,
) -> Effect<P> {
    Effect::Request(Transmit { to: to.into(), msg })
}

/// Returns the unicast messages in `effects`, with their receivers.
pub(super) fn sent<P: Protocol<Needs: Port<Request = Transmit<M>>>, M: Clone>(
    effects: &[Effect<P>],
) -> impl Iterator<Item = (NodeId, M)> {
    effects.iter().filter_map(|effect| match effect {
        Effect::Request(Transmit { to: Group::One(to), msg }) => Some((*to, msg.clone())),
        _ => None,
    })
}
