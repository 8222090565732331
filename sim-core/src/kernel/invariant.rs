//! Invariants: what must be true of the state of processes, whatever passes through their ports.
//!
//! Some promises cannot be seen at a port: that two logs agree up to their common end, or that a commit index never falls. A
//! layer [declares](super::protocol::Protocol::invariants) such promises as functions over states. They are found wherever the
//! layer stands in a stack or a role, and are judged after every event of a simulation in which somebody asks for them:
//! `always log_matching`. They cost nothing when nobody does.
//!
//! ```
//! use sim_core::kernel::invariant::{Invariant, Process};
//! use sim_core::kernel::prelude::*;
//! use sim_core::kernel::property::Finding;
//! use sim_core::kernel::time::Span;
//! use sim_core::sim::{Setup, Sim};
//!
//! /// Takes the greatest number that it is told of.
//! #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! struct Greatest(u32);
//!
//! # impl Port for Greatest { type Request = u32; type Indication = Never; }
//! impl Protocol for Greatest {
//!     // …
//! #     type Offers = Greatest;
//! #     type Needs = Net<u32>;
//! #     type Timer = Never;
//! #     type Disk = ();
//! #     fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
//! #         match event {
//! #             Event::Request(n) => fx.send(Group::All, n),
//! #             Event::Indication(arrival) => self.0 = arrival.msg,
//! #             _ => (),
//! #         }
//! #     }
//!     fn invariants() -> Vec<Invariant> {
//!         vec![Invariant::of_steps::<Self>("never_falls", "The number of a process never falls.", |before, after| {
//!             if after.0 < before.0 { Err(format!("it fell from {} to {}", before.0, after.0)) } else { Ok(()) }
//!         })]
//!     }
//! }
//!
//! // It takes the last one instead.
//! let mut sim = Sim::new(Setup::new(2, 1), |_| Greatest(0));
//! assert!(sim.watch_invariant("never_falls"));
//! sim.request(Span::from_millis(1), NodeId(0), 7);
//! sim.request(Span::from_millis(9), NodeId(0), 5);
//! let Finding::Violated(violation) = &sim.run().verdicts[0].finding else { panic!() };
//! assert_eq!(violation.what, "node 0: it fell from 7 to 5");
//! ```

use std::any::{Any, TypeId};
use std::borrow::Cow;
use std::rc::Rc;

use super::id::NodeId;
use super::property::{About, Kind};
use super::protocol::Protocol;

/// A process as invariants of the layer `P` see it.
#[derive(Debug)]
pub struct Process<'a, P: Protocol> {
    /// Which it is.
    pub node: NodeId,
    is_up: bool,
    state: &'a P,
    disk: &'a P::Disk,
}

impl<'a, P: Protocol> Process<'a, P> {
    /// Its state, while it is up.
    #[must_use]
    pub fn state(&self) -> Option<&'a P> {
        self.is_up.then_some(self.state)
    }

    /// What its disk holds for certain: all that there is of a process that is down.
    #[must_use]
    pub const fn disk(&self) -> &'a P::Disk {
        self.disk
    }
}

/// A promise about the state of processes.
#[derive(Clone)]
pub struct Invariant {
    /// Its name and meaning.
    pub about: About,
    layer: TypeId,
    rule: Rule,
}

/// Is it as it must be? An error is what is wrong, in a few words.
pub type Judged = Result<(), String>;

type OfStates = dyn Fn(&[Found<'_>]) -> Judged;
type OfTwo = dyn Fn(&dyn Any, &dyn Any) -> Judged;

/// What an invariant says of layers whose type it knows, and nobody else.
#[derive(Clone)]
enum Rule {
    /// About the states of all processes that run the layer, after every event.
    States(Rc<OfStates>),
    /// About the states of any two processes that are up.
    Pairs(Rc<OfTwo>),
    /// About the state of one process, before and after an event.
    Steps(Rc<OfTwo>),
}

/// A layer of a process, with its disk. Which it is can be told from its type.
#[derive(Clone, Copy)]
pub struct Layer<'a> {
    of_type: TypeId,
    state: &'a dyn Any,
    disk: &'a dyn Any,
}

impl<'a> Layer<'a> {
    /// The layer `P`.
    pub fn of<P: Protocol>(state: &'a P, disk: &'a P::Disk) -> Layer<'a> {
        Layer {
            of_type: TypeId::of::<P>(),
            state,
            disk,
        }
    }
}

/// A layer that was found in a process.
#[derive(Clone, Copy)]
pub(crate) struct Found<'a> {
    pub(crate) node: NodeId,
    pub(crate) is_up: bool,
    pub(crate) layer: Layer<'a>,
}

impl Invariant {
    /// After every event, `rule` holds of the states of all processes that run the layer `P`.
    pub fn of_states<P: Protocol>(
        name: &'static str,
        meaning: &'static str,
        rule: impl Fn(&[Process<'_, P>]) -> Judged + 'static,
    ) -> Invariant {
        let rule = move |all: &[Found<'_>]| {
            let seen = all.iter().filter_map(|found| {
                Some(Process {
                    node: found.node,
                    is_up: found.is_up,
                    state: found.layer.state.downcast_ref()?,
                    disk: found.layer.disk.downcast_ref()?,
                })
            });
            rule(&seen.collect::<Vec<_>>())
        };
        Invariant::new::<P>(name, meaning, Rule::States(Rc::new(rule)))
    }

    /// `rule` holds of the states of any two processes that run the layer `P` and are up. Whoever comes first has the lower number.
    ///
    /// It is quicker than one [of all states](Invariant::of_states): only the pairs are judged of which one has handled an event.
    pub fn of_pairs<P: Protocol>(
        name: &'static str,
        meaning: &'static str,
        rule: impl Fn(&P, &P) -> Judged + 'static,
    ) -> Invariant {
        Invariant::new::<P>(name, meaning, Rule::Pairs(of_two(rule)))
    }

    /// Whenever a process handles an event, `rule` holds of its state before and after. A process that recovers from a crash is a
    /// new one: what it was before the crash is not compared.
    pub fn of_steps<P: Protocol>(
        name: &'static str,
        meaning: &'static str,
        rule: impl Fn(&P, &P) -> Judged + 'static,
    ) -> Invariant {
        Invariant::new::<P>(name, meaning, Rule::Steps(of_two(rule)))
    }

    fn new<P: Protocol>(name: &'static str, meaning: &'static str, rule: Rule) -> Invariant {
        Invariant {
            about: About::new(name, Kind::Safety, meaning),
            layer: TypeId::of::<P>(),
            rule,
        }
    }

    /// Is it about what an event does to one process, and not about all of them?
    pub(crate) const fn is_of_steps(&self) -> bool {
        matches!(self.rule, Rule::Steps(_))
    }

    /// Holds it against the layers of all processes, or against those of `node` before and after an event. Who has a layer twice is
    /// judged twice. None if there is nothing to compare.
    pub(crate) fn judge(
        &self,
        all: &[Found<'_>],
        (node, before, after): (NodeId, &[Found<'_>], &[Found<'_>]),
    ) -> Option<Judged> {
        match &self.rule {
            Rule::States(rule) => {
                let mut left = self.own(all);
                if left.is_sorted_by(|one, next| one.node < next.node) {
                    return Some(rule(&left));
                }
                loop {
                    // The first of each process, then the second.
                    let (mut first, mut others) = (Vec::with_capacity(left.len()), Vec::new());
                    for &found in left.iter() {
                        let has = first
                            .last()
                            .is_some_and(|last: &Found<'_>| last.node == found.node);
                        if has { &mut others } else { &mut first }.push(found);
                    }
                    let judged = rule(&first);
                    if judged.is_err() || others.is_empty() {
                        return Some(judged);
                    }
                    left = Cow::Owned(others);
                }
            }
            Rule::Pairs(rule) => {
                let own = self.own(all);
                // The first of a process is compared with the first of others.
                let number = |place: usize| {
                    let earlier = own[..place].iter().rev();
                    earlier.take_while(|it| it.node == own[place].node).count()
                };
                let changed = (0..own.len()).filter(|place| own[*place].node == node);
                for (one, other) in changed.flat_map(|one| (0..own.len()).map(move |it| (one, it)))
                {
                    let (a, b) = (&own[one.min(other)], &own[one.max(other)]);
                    if a.node == b.node || !a.is_up || !b.is_up || number(one) != number(other) {
                        continue;
                    }
                    if let Err(what) = rule(a.layer.state, b.layer.state) {
                        return Some(Err(format!("{} and {}: {what}", a.node, b.node)));
                    }
                }
                Some(Ok(()))
            }
            Rule::Steps(_) if before.is_empty() => None,
            Rule::Steps(rule) => {
                let (before, after) = (self.own(before), self.own(after));
                let pairs = before.iter().zip(after.iter());
                let mut judged = pairs.map(|(a, b)| rule(a.layer.state, b.layer.state));
                let wrong = judged.find(Result::is_err).unwrap_or(Ok(()));
                Some(wrong.map_err(|what| format!("node {}: {what}", node.0)))
            }
        }
    }

    /// The layers that it is about.
    fn own<'f, 'a>(&self, all: &'f [Found<'a>]) -> Cow<'f, [Found<'a>]> {
        let is_own = |found: &Found<'_>| self.is_about(found.layer);
        match all.iter().all(is_own) {
            true => Cow::Borrowed(all),
            false => all.iter().copied().filter(is_own).collect(),
        }
    }

    /// Is it about this layer?
    #[inline]
    pub(crate) fn is_about(&self, layer: Layer<'_>) -> bool {
        layer.of_type == self.layer
    }
}

/// A rule about two layers of a type, for whoever does not know that type.
fn of_two<P: Protocol>(rule: impl Fn(&P, &P) -> Judged + 'static) -> Rc<OfTwo> {
    Rc::new(
        move |a: &dyn Any, b: &dyn Any| match (a.downcast_ref(), b.downcast_ref()) {
            (Some(a), Some(b)) => rule(a, b),
            _ => Ok(()),
        },
    )
}
