//! Runs a [`Node`] as a [`Protocol`].

use core::fmt;
use core::hash::{Hash, Hasher};
use core::ops::Range;
use std::rc::Rc;

use super::{Context, Invariants, Node};
use crate::either::Either;
use crate::id::{MsgIdGenerator, NodeId};
use crate::invariant::Invariant;
use crate::port::{Arrival, Link};
use crate::protocol::{Effects, Event, Protocol, StateSummary};
use crate::protocol_spec::{Role, roles};
use crate::roles::EitherPort;

/// The part of a node that never changes.
pub(super) struct Configuration<N: Node> {
    pub(super) settings: N::Settings,
    roles: Vec<Role>,
}

impl<N: Node> Configuration<N> {
    /// Returns the nodes of a role in a cluster of this size.
    #[track_caller]
    pub(super) fn members(&self, name: &str, nodes: u32) -> Range<u32> {
        let mut assigned = roles::assign(&self.roles, nodes);
        let Some((_, members)) = assigned.find(|(role, _)| role.name() == name) else {
            let names = Vec::from_iter(self.roles.iter().map(Role::name));
            panic!("{} has no role `{name}`; `fn roles` returns {names:?}", N::INFO.name)
        };
        members
    }

    #[track_caller]
    pub(super) fn only_member(&self, name: &str, nodes: u32) -> NodeId {
        let members = self.members(name, nodes);
        assert!(
            members.len() == 1,
            "{} nodes have the role `{name}`; use `nodes_of`",
            members.len()
        );
        NodeId(members.start)
    }
}

/// The layer of a node. Its messages go to the left port, and its requests to the right one.
pub struct Layer<N: Node> {
    /// The state, once the node has started.
    pub(super) state: Option<N>,
    ids: MsgIdGenerator,
    pub(super) configuration: Rc<Configuration<N>>,
}

impl<N: Node> Layer<N> {
    pub(super) fn new(settings: N::Settings) -> Self {
        let configuration = Configuration { roles: N::roles(&settings), settings };
        Layer { state: None, ids: MsgIdGenerator::new(), configuration: Rc::new(configuration) }
    }
}

impl<N: Node> Clone for Layer<N> {
    fn clone(&self) -> Self {
        Layer {
            state: self.state.as_ref().map(N::clone_state),
            ids: self.ids.clone(),
            configuration: Rc::clone(&self.configuration),
        }
    }
}

/// Ignores the configuration, which only an upgrade changes. A driver knows the version of each node.
impl<N: Node> PartialEq for Layer<N> {
    fn eq(&self, other: &Self) -> bool {
        self.ids == other.ids
            && match (&self.state, &other.state) {
                (Some(own), Some(other)) => N::states_are_equal(own, other),
                (own, other) => own.is_none() && other.is_none(),
            }
    }
}

impl<N: Node> Eq for Layer<N> {}

impl<N: Node> Hash for Layer<N> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.ids.hash(hasher);
        if let Some(state) = &self.state {
            N::hash_state(state, hasher);
        }
    }
}

impl<N: Node> fmt::Debug for Layer<N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.state {
            Some(state) => N::format_state(state, f),
            None => f.write_str("NotStarted"),
        }
    }
}

impl<N: Node> Protocol for Layer<N> {
    type Offers = N::Port;
    type Needs = EitherPort<Link<N::Message, N::Links>, N::Uses>;
    type Timer = N::Timer;
    type Disk = N::Disk;

    #[inline]
    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        if let Event::Boot(boot) = &event {
            self.ids.boot(boot.incarnation);
            // A scenario has been checked, but a host or a harness can have any size.
            if let Err(problem) = roles::check(&self.configuration.roles, fx.nodes()) {
                panic!("{}: {problem}", N::INFO.name);
            }
        }
        let cx = &Context::new(&self.configuration, &mut self.ids, fx);
        match (event, &mut self.state) {
            (Event::Boot(boot), state) => *state = Some(N::start(boot.disk, cx)),
            (_, None) => panic!("the first event of a node must be its boot"),
            (Event::Request(request), Some(node)) => node.on_request(request, cx),
            (Event::Timer(timer), Some(node)) => node.on_timer(timer, cx),
            (Event::Indication(Either::Left(Arrival { from, msg })), Some(node)) => {
                node.on_message(from, msg, cx);
            }
            (Event::Indication(Either::Right(indication)), Some(node)) => {
                node.on_indication(indication, cx);
            }
        }
    }

    fn leave(&mut self, fx: &mut impl Effects<Self>) {
        if let Some(node) = &mut self.state {
            node.on_leave(&Context::new(&self.configuration, &mut self.ids, fx));
        }
    }

    fn invariants() -> Vec<Invariant> {
        Invariants::<N>::collect()
    }

    fn state_summary(&self) -> Option<StateSummary> {
        self.state.as_ref()?.state_summary()
    }
}
