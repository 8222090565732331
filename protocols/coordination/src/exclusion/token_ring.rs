//! Token ring mutual exclusion: a token circulates around a ring, and only its holder may enter the
//! critical section.
//!
//! Source: the ring-based algorithm in Coulouris et al. 2011, section 15.2 (Le Lann 1977).
//!
//! * Requires reliable links. Provides mutual exclusion with safety (ME1) and liveness (ME2).
//!   Processes enter in ring order, not in request order.
//! * Cost: one message per hop of the token, even if no process has requested entry. Entering takes
//!   up to N−1 message delays, and so does the handoff from an exit to the next entry.
//! * Fault model: no crashes. The token is lost if its holder crashes, and cannot get past a
//!   crashed process.

use derive_more::Display;
use kernel::prelude::*;
use macros::payload;

use super::{AutoExit, UNEXPECTED_MESSAGE};
use crate::exclusion::{Exclusion, ExclusionIndication, ExclusionRequest};

/// The token, which is the only message of the algorithm.
#[payload(Copy)]
#[derive(Display)]
pub struct Token;

/// The timer that makes an idle process forward the token.
#[payload(Copy)]
#[display("forward token")]
pub struct ForwardTimer;

/// A process in the token ring. Process 0 holds the token initially.
///
/// Records the mark `exclusion_message_rejected` when the process receives a second token.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct TokenRing {
    /// Time for which a process with no pending request keeps the token.
    idle_hold_time: SimDuration,
    has_token: bool,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum State {
    Released,
    Wanted,
    Held,
}

impl TokenRing {
    /// Creates a process outside the critical section.
    ///
    /// If the process has no pending request, it keeps the token for `idle_hold_time`. If
    /// `idle_hold_time` is zero, an unused token circulates as fast as the network allows.
    #[must_use]
    pub const fn new(idle_hold_time: SimDuration) -> Self {
        TokenRing { idle_hold_time, has_token: false, state: State::Released }
    }
}

impl Protocol for TokenRing {
    type Offers = Exclusion;
    type Needs = Link<Token, Reliable>;
    type Timer = ForwardTimer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            // Create the token only on the first boot. After a restart, the token may exist
            // elsewhere in the ring.
            Event::Boot(boot) if !boot.is_recovery() && fx.me() == NodeId(0) => {
                self.on_token(fx);
            }
            Event::Boot(_) => (),
            Event::Request(ExclusionRequest::Enter) if self.state == State::Released => {
                self.state = State::Wanted;
                if self.has_token {
                    fx.disarm(ForwardTimer);
                    self.enter(fx);
                }
            }
            Event::Request(ExclusionRequest::Exit) if self.state == State::Held => {
                self.state = State::Released;
                fx.indicate(ExclusionIndication::Exited);
                self.forward_token(fx);
            }
            Event::Request(_) => (),
            Event::Indication(_) if self.has_token => fx.mark("exclusion_message_rejected"),
            Event::Indication(Arrival { msg: Token, .. }) => self.on_token(fx),
            Event::Timer(ForwardTimer) => self.forward_token(fx),
        }
    }
}

impl TokenRing {
    fn on_token(&mut self, fx: &mut impl Effects<Self>) {
        self.has_token = true;
        if self.state == State::Wanted {
            self.enter(fx);
        } else if self.idle_hold_time > SimDuration::ZERO {
            fx.arm(ForwardTimer, self.idle_hold_time);
        } else {
            self.forward_token(fx);
        }
    }

    fn enter(&mut self, fx: &mut impl Effects<Self>) {
        self.state = State::Held;
        fx.indicate(ExclusionIndication::Entered);
    }

    fn forward_token(&mut self, fx: &mut impl Effects<Self>) {
        let next = NodeId((fx.me().0 + 1) % fx.nodes());
        // In a ring of one, the process keeps the token.
        if next != fx.me() {
            self.has_token = false;
            fx.send(next, Token);
        }
    }
}

/// The settings of `TokenRing`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(UNEXPECTED_MESSAGE)]
pub struct TokenRingSettings {
    #[setting(flatten)]
    auto_exit: AutoExit,
    /// Time that an idle node holds the token.
    #[setting(name = "idle_time", default = "1ms", vary = ["5ms"])]
    idle_hold_time: SimDuration,
}

impl ProtocolSpec for TokenRingSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "TokenRing",
        description: "mutual exclusion with a token on a ring",
        messages: MessageComplexity::Approximate("n per circuit of the token, even when idle"),
        source: "Le Lann 1977",
        layers: &["AutoExit", "TokenRing"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = Exclusion;
    type Links = Reliable;

    fn fault_assumptions(&self, _: u32) -> FaultAssumptions {
        FaultTolerance::NO_CRASH.into()
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        self.auto_exit.over(TokenRing::new(self.idle_hold_time))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kernel::test_harness::TestHarness;

    const IDLE_HOLD_TIME: SimDuration = SimDuration::from_millis(1);

    fn forward_token(to: u32) -> Effect<TokenRing> {
        let to = Group::One(NodeId(to));
        let msg = Token;
        Effect::Request(Transmit { to, msg })
    }

    fn token() -> Arrival<Token> {
        let from = NodeId(1);
        let msg = Token;
        Arrival { from, msg }
    }

    #[test]
    fn token_holder_enters_or_forwards_token() {
        let mut harness = TestHarness::new(TokenRing::new(IDLE_HOLD_TIME));
        assert_eq!(harness.boot().effects(), [Effect::Arm(ForwardTimer, IDLE_HOLD_TIME)]);
        let entered = Effect::Indicate(ExclusionIndication::Entered);
        let immediate_entry = [Effect::Disarm(ForwardTimer), entered.clone()];
        assert_eq!(harness.request(ExclusionRequest::Enter).effects(), immediate_entry);
        let exited = [Effect::Indicate(ExclusionIndication::Exited), forward_token(1)];
        assert_eq!(harness.request(ExclusionRequest::Exit).effects(), exited);
        assert_eq!(harness.request(ExclusionRequest::Enter).effects(), []);
        assert_eq!(harness.indication(token()).effects(), [entered]);
        assert_eq!(harness.indication(token()).effects(), []);
        assert_eq!(harness.marks(), ["exclusion_message_rejected"]);
    }

    #[test]
    fn last_process_starts_without_token_and_forwards_to_first() {
        let mut harness = TestHarness::new(TokenRing::new(SimDuration::ZERO));
        harness.as_node(NodeId(2), 3);
        assert_eq!(harness.boot().effects(), []);
        assert_eq!(harness.indication(token()).effects(), [forward_token(0)]);
    }
}
