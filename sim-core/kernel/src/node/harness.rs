//! Unit tests of one [`Node`].

use super::{Layer, Node};
use crate::either::Either;
use crate::id::NodeId;
use crate::port::{Arrival, Group, Ind, Transmit};
use crate::protocol::Effect;
use crate::test_harness::TestHarness;

/// Creates a [`TestHarness`] for one node, without its lower layers. Call `boot` first.
///
/// ```
/// use stormglass::prelude::*;
/// use stormglass::testing::harness;
///
/// /// Returns the sum of all numbers so far to the sender of each.
/// #[derive(Clone, Debug, PartialEq, Eq, Hash)]
/// struct Adder(u32);
///
/// #[defaults]
/// impl Node for Adder {
///     const INFO: ProtocolInfo = ProtocolInfo::new("Adder", "running sums");
///     type Message = u32;
///     type Links = Reliable;
///
///     fn start(_disk: (), _cx: &Context<Self>) -> Self {
///         Adder(0)
///     }
///
///     fn on_message(&mut self, from: NodeId, number: u32, cx: &Context<Self>) {
///         self.0 += number;
///         cx.send(from, self.0);
///     }
/// }
///
/// let mut node = harness::<Adder>(());
/// node.boot().message(NodeId(1), 2).message(NodeId(2), 3);
/// assert_eq!(node.state(), &Adder(5));
/// assert_eq!(node.sends(), [(NodeId(1).into(), 2), (NodeId(2).into(), 5)]);
/// ```
pub fn harness<N: Node>(settings: N::Settings) -> TestHarness<Layer<N>> {
    TestHarness::new(Layer::new(settings))
}

impl<N: Node> TestHarness<Layer<N>> {
    /// Passes a message.
    pub fn message(&mut self, from: NodeId, msg: N::Message) -> &mut Self {
        self.indication(Either::Left(Arrival { from, msg }))
    }

    /// Returns the node's state.
    ///
    /// # Panics
    /// Panics if the node has not booted.
    #[track_caller]
    pub fn state(&self) -> &N {
        self.layer.state.as_ref().expect("call `boot` first")
    }

    /// Removes the sends from the pending [effects](TestHarness::effects), and returns them.
    pub fn sends(&mut self) -> Vec<(Group, N::Message)> {
        self.take_effects(|effect| match effect {
            Effect::Request(Either::Left(Transmit { to, msg })) => Some((*to, msg.clone())),
            _ => None,
        })
    }

    /// Removes the indications from the pending [effects](TestHarness::effects), and returns them.
    pub fn outputs(&mut self) -> Vec<Ind<N::Port>> {
        self.take_effects(|effect| match effect {
            Effect::Indicate(indication) => Some(indication.clone()),
            _ => None,
        })
    }
}
