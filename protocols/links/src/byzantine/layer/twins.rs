//! A Byzantine process as two copies of the correct code, with one identity and one key.
//!
//! The copies see different messages and requests. The process therefore signs conflicting
//! statements and forgets its votes, although nothing here knows the protocol.
//!
//! * Source: Bano et al., "Twins: BFT Systems Made Robust" (OPODIS 2021), section 3.
//! * Limitations: the process sends only messages that correct code can send. The second copy has
//!   no outputs and no disk of its own, so both copies restart from the disk of the first.

use alloc::collections::VecDeque;
use alloc::vec::Vec;
use core::fmt;

use kernel::driver::Twin;
use kernel::env::Env;
use kernel::prelude::*;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{Byzantine, Interceptor, dispatch, tamper, untagged};
use crate::byzantine::attack::Attack;
use crate::byzantine::behavior::ByzantineBehavior;

/// Maximum number of its own messages that the second copy handles in one step. A protocol can send
/// to itself forever, and a Byzantine process may drop the rest.
const LOOPBACKS_MAX: usize = 1_000;

/// A timer of one copy. That of the first copy has the text and the encoding of the timer itself.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TwinTimer<T> {
    pub(super) timer: T,
    owner: Twin,
}

impl<T> TwinTimer<T> {
    /// Returns a timer of the first copy.
    pub const fn first(timer: T) -> TwinTimer<T> {
        TwinTimer { timer, owner: Twin::First }
    }
}

impl<T: fmt::Display> fmt::Display for TwinTimer<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.owner {
            Twin::First => self.timer.fmt(f),
            Twin::Second => write!(f, "{} of the second twin", self.timer),
        }
    }
}

impl<T: Serialize> Serialize for TwinTimer<T> {
    #[inline]
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.owner {
            Twin::First => self.timer.serialize(serializer),
            Twin::Second => (&self.timer, true).serialize(serializer),
        }
    }
}

/// No driver decodes a timer, but every timer ID has this bound.
impl<'d, T: Deserialize<'d>> Deserialize<'d> for TwinTimer<T> {
    fn deserialize<D: Deserializer<'d>>(deserializer: D) -> Result<Self, D::Error> {
        T::deserialize(deserializer).map(TwinTimer::first)
    }
}

/// The second copy. While the behavior is disabled, it gets every input and sends nothing.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct SecondCopy<P> {
    protocol: P,
    /// The copy that gets the next request.
    next_request: Twin,
}

/// The processes that exchange messages with only one copy.
struct Sides([Vec<NodeId>; 2]);

impl Sides {
    /// Returns the sides of the first enabled `Twins` behavior, which thereby fires.
    fn of_enabled(attack: &Attack, env: &mut Env) -> Option<Sides> {
        attack.behaviors.iter().enumerate().find_map(|(index, behavior)| match behavior {
            ByzantineBehavior::Twins { sides } if env.host.adversary.active >> index & 1 == 1 => {
                env.host.adversary.fired |= 1 << index;
                Some(Sides(sides.clone()))
            }
            _ => None,
        })
    }

    fn of(&self, node: NodeId) -> Option<Twin> {
        Twin::BOTH.into_iter().find(|it| self.0[*it as usize].contains(&node))
    }

    /// Returns the only copy that gets a message from another process, or `None` for both.
    fn receiver(&self, from: NodeId, env: &mut Env) -> Option<Twin> {
        self.of(from).or_else(|| env.pick_twin())
    }

    /// Returns the destinations of a send by one copy. Only the first one uses the link to reach
    /// itself.
    fn destinations(&self, sender: Twin, to: Group, env: &Env) -> Vec<Group> {
        let is_reached = |node: &NodeId| {
            if *node == env.me {
                sender == Twin::First
            } else {
                self.of(*node).is_none_or(|it| it == sender)
            }
        };
        let receivers = to.receivers(env.me, &env.overlay);
        let reaches_all = receivers.iter().all(|it| is_reached(&it));
        if reaches_all {
            Vec::from([to])
        } else {
            receivers.filter(is_reached).map(Group::One).collect()
        }
    }
}

/// Collects the effects of one copy.
struct Buffer<'a, P: Protocol> {
    effects: Vec<Effect<P>>,
    env: &'a mut Env,
}

impl<P: Protocol> Emit<P> for Buffer<'_, P> {
    fn emit(&mut self, effect: Effect<P>) {
        self.effects.push(effect);
    }

    fn env(&mut self) -> &mut Env {
        self.env
    }

    fn env_ref(&self) -> &Env {
        self.env
    }
}

impl<P> SecondCopy<P> {
    pub(super) const fn new(protocol: P) -> SecondCopy<P> {
        SecondCopy { protocol, next_request: Twin::First }
    }
}

impl<P, M, Q> SecondCopy<P>
where
    P: Protocol<Needs = Link<M, Q>>,
    M: Payload,
    Q: Guarantee,
{
    /// Passes an event to one copy or to both.
    pub(super) fn on(
        &mut self,
        first: &mut P,
        attack: &mut Attack,
        event: Event<Byzantine<P>>,
        fx: &mut dyn Emit<Byzantine<P>>,
    ) {
        let env = fx.env();
        let sides = Sides::of_enabled(attack, env);
        let only = match (&event, &sides) {
            (Event::Timer(timer), _) => Some(timer.owner),
            (Event::Indication(arrival), _) if arrival.from == env.me => Some(Twin::First),
            (Event::Indication(arrival), Some(sides)) => sides.receiver(arrival.from, env),
            (Event::Request(_), Some(_)) => {
                env.host.adversary.is_alternative_request = self.next_request == Twin::Second;
                let other = Twin::BOTH[1 - self.next_request as usize];
                Some(core::mem::replace(&mut self.next_request, other))
            }
            (Event::Boot(_), _) | (_, None) => None,
        };
        let event = untagged(event);
        for twin in Twin::BOTH.into_iter().filter(|it| only.is_none_or(|only| only == *it)) {
            let protocol = if twin == Twin::First { &mut *first } else { &mut self.protocol };
            Step { twin, sides: sides.as_ref(), attack, fx }.run(protocol, event.clone());
        }
    }
}

/// The step of one copy.
struct Step<'a, P: Protocol> {
    twin: Twin,
    /// `None` while the behavior is disabled.
    sides: Option<&'a Sides>,
    attack: &'a mut Attack,
    fx: &'a mut dyn Emit<Byzantine<P>>,
}

impl<P, M, Q> Step<'_, P>
where
    P: Protocol<Needs = Link<M, Q>>,
    M: Payload,
    Q: Guarantee,
{
    fn run(&mut self, protocol: &mut P, event: Event<P>) {
        if self.sides.is_some() {
            self.fx.emit(Effect::Mark(self.twin.mark()));
        }
        let mut inputs = VecDeque::from([event]);
        for _ in 0..=LOOPBACKS_MAX {
            let Some(input) = inputs.pop_front() else { return };
            let mut buffer = Buffer { effects: Vec::new(), env: self.fx.env() };
            dispatch(protocol, input, Interceptor { attack: None, fx: &mut buffer });
            for effect in buffer.effects {
                inputs.extend(self.execute(effect).map(Event::Indication));
            }
        }
    }

    /// Passes an effect on, if this copy has it. Returns a message of the second copy to itself.
    fn execute(&mut self, effect: Effect<Byzantine<P>>) -> Option<Arrival<M>> {
        let owner = self.twin;
        match effect {
            Effect::Request(transmit) => return self.send(transmit),
            Effect::Arm(timer, duration) => {
                self.fx.emit(Effect::Arm(TwinTimer { owner, ..timer }, duration))
            }
            Effect::Disarm(timer) => self.fx.emit(Effect::Disarm(TwinTimer { owner, ..timer })),
            Effect::Mark(_) if self.sides.is_some() => self.fx.emit(effect),
            _ if owner == Twin::First => self.fx.emit(effect),
            _ => (),
        }
        None
    }

    fn send(&mut self, Transmit { to, msg }: Transmit<M>) -> Option<Arrival<M>> {
        let env = self.fx.env();
        let from = env.me;
        let is_loopback =
            self.twin == Twin::Second && to.receivers(from, &env.overlay).any(|it| it == from);
        let destinations = match (self.sides, self.twin) {
            (Some(sides), twin) => sides.destinations(twin, to, env),
            (None, Twin::First) => Vec::from([to]),
            (None, Twin::Second) => Vec::new(),
        };
        for to in destinations {
            tamper(self.attack, Transmit { to, msg: msg.clone() }, &mut self.fx);
        }
        is_loopback.then_some(Arrival { from, msg })
    }
}
