//! Cristian's algorithm: a client reads the clock of a time server, and bounds the error by the
//! round-trip time.
//!
//! Source: Cristian, *Probabilistic Clock Synchronization* (1989). An NTP sample (RFC 5905, §8)
//! gives the same offset and delay if the server's receive and transmit timestamps are equal, as
//! they are in a handler that takes no time.
//!
//! * Works over fair-loss links. Provides [`ClockSync`]. Node 0 is the server.
//! * Cost: two messages and two communication steps per attempt.
//! * Fault model: clients may crash, and all nodes may restart. The server's clock must be correct.
//!
//! # Limitations
//!
//! * The error bound neglects the drift of the client's clock during the round trip, and holds only
//!   at the moment of synchronization.
//! * The clock is stepped, not slewed. It is an offset from the node's wall clock, which stays
//!   unchanged.

use alloc::vec;
use alloc::vec::Vec;

use kernel::prelude::*;
use macros::payload;

use crate::clock_sync::{ClockSync, Synchronize, Synchronized};

const SERVER: NodeId = NodeId(0);

/// The identity of an attempt.
#[payload(Copy)]
#[display("{self:?}")]
pub struct Attempt {
    /// The client's incarnation. The monotonic clock repeats its readings after a restart.
    incarnation: u32,
    /// The client's monotonic time at the start.
    started_at: LocalTime,
}

/// A message between a client and the time server.
#[payload(Copy)]
pub enum Message {
    /// A request for the time.
    #[display("TimeRequest")]
    TimeRequest(Attempt),
    /// The server's response.
    #[display("TimeResponse{{{}ns}}", time.as_nanos())]
    TimeResponse {
        /// The attempt of the request.
        origin: Attempt,
        /// The reading of the server's wall clock.
        time: LocalTime,
    },
}

/// The timer that ends an attempt.
#[payload(Copy)]
#[display("timeout")]
struct Timeout;

/// A client or the time server.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Cristian {
    settings: CristianSettings,
    incarnation: u32,
    attempt: Option<Attempt>,
    /// The synchronized clock minus the wall clock, in nanoseconds.
    offset: i64,
}

impl Protocol for Cristian {
    type Offers = ClockSync;
    type Needs = Link<Message, FairLoss>;
    type Timer = Timeout;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Request(Synchronize) if self.attempt.is_none() => self.start_attempt(fx),
            Event::Request(Synchronize) => (),
            Event::Boot(boot) => self.incarnation = boot.incarnation,
            Event::Timer(Timeout) => {
                fx.mark("attempt_timed_out");
                self.start_attempt(fx);
            }
            Event::Indication(Arrival { from, msg }) => match msg {
                Message::TimeRequest(origin) => {
                    let time = fx.now();
                    fx.send(from, Message::TimeResponse { origin, time });
                }
                Message::TimeResponse { origin, time } if self.attempt == Some(origin) => {
                    let round_trip = fx.monotonic().since(origin.started_at);
                    self.set_clock(time, round_trip, fx);
                }
                Message::TimeResponse { .. } => fx.mark("stale_sample_ignored"),
            },
        }
    }
}

impl Cristian {
    fn start_attempt(&mut self, fx: &mut impl Effects<Self>) {
        let origin = Attempt { incarnation: self.incarnation, started_at: fx.monotonic() };
        self.attempt = Some(origin);
        fx.send(SERVER, Message::TimeRequest(origin));
        fx.arm(Timeout, self.settings.timeout);
    }

    /// Sets the clock to the midpoint of the possible times. The response took at least `min_delay`
    /// and at most `round_trip − min_delay`.
    fn set_clock(
        &mut self,
        server_time: LocalTime,
        round_trip: SimDuration,
        fx: &mut impl Effects<Self>,
    ) {
        let half = round_trip.as_nanos().div_ceil(2);
        let time = server_time.after(SimDuration::from_nanos(half));
        let offset = time.as_nanos().saturating_sub(fx.now().as_nanos());
        fx.indicate(Synchronized {
            time,
            error_bound: SimDuration::from_nanos(
                half.saturating_sub(self.settings.min_delay.as_nanos()),
            ),
            adjustment: SimDuration::from_nanos(offset.abs_diff(self.offset)),
        });
        fx.disarm(Timeout);
        self.offset = offset;
        self.attempt = None;
    }
}

/// The settings of `Cristian`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(validate = Self::validate)]
#[marks(
    attempt_timed_out = "a client received no response within `timeout` and started a new attempt",
    stale_sample_ignored = "a client ignored a late or duplicated response"
)]
pub struct CristianSettings {
    /// Maximum round-trip time. A slower attempt is discarded and retried, which limits the error
    /// bound.
    #[setting(default = "500ms", positive, vary = ["50ms", "200ms"])]
    timeout: SimDuration,
    /// Known lower bound on the one-way message delay. It is subtracted from the error bound.
    #[setting(default = "0s")]
    min_delay: SimDuration,
}

impl CristianSettings {
    fn validate(&self, reader: &dyn Reader) {
        if self.min_delay.saturating_mul(2) > self.timeout {
            let title = "the shortest possible round trip exceeds `timeout`";
            reader.error(
                ErrorKind::OutOfRange,
                "min_delay",
                title,
                "use at most half of `timeout`",
            );
        }
    }
}

impl ProtocolSpec for CristianSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "Cristian",
        description: "clock synchronization with a time server, which is node 0",
        messages: MessageComplexity::Exact(&[MessageCost::new("2", "2", "2")]),
        source: "Cristian 1989",
        layers: &["Cristian"],
        fault_model: FaultModel::CrashRecovery,
        template: Template::LONG_DEADLINE,
        ..ProtocolInfo::DEFAULT
    };
    type Port = ClockSync;
    type Links = FairLoss;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        let tolerance = FaultTolerance {
            max_faulty: nodes.saturating_sub(1),
            rule: "the time server must be correct",
        };
        FaultAssumptions::from(tolerance).exclude(
            FaultFamily::Clocks,
            "the error bound assumes a correct server clock and negligible drift",
        )
    }

    fn roles(&self) -> Vec<Role> {
        vec![
            Role::exactly(1, "server").numbered().faulty(0),
            Role::at_least(0, "client").numbered().takes_requests(),
        ]
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        Cristian { settings: self, incarnation: 0, attempt: None, offset: 0 }
    }
}
