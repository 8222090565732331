//! A layer that adds logical timestamps to any multicast algorithm.
//!
//! Source: the update rules of the configured clock (Lamport 1978; Fidge 1988; Mattern 1989;
//! Kulkarni et al. 2014). Uses any multicast and provides the same guarantee. Also uses a link for
//! point-to-point messages. Every local event, send event and receive event advances the clock, and
//! a message carries the timestamp of its send event.
//!
//! Cost: one timestamp per message and no extra messages.
//!
//! Model: same as the underlying multicast.
//!
//! Limitations: the clock is not persisted. After a restart, a process's timestamps are
//! inconsistent with those of its earlier events.

use core::marker::PhantomData;

use clocks::{AnyClock, AnyTime, Clock, ClockKind, Timestamp};
use kernel::prelude::*;
use kernel::property::Ignored;
use kernel::protocol::StateSummary;
use kernel::text::Text;
use links::IdentityLink;

use crate::clocked::{Clocked, Indication, Request, Timed};
use crate::{BestEffort, BestEffortMulticast, Deliver, Multicast, MulticastPort};

/// The timestamping layer of one process.
///
/// If the clock could not have produced a message's timestamp, the layer drops the message and
/// records the mark `timestamp_rejected`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ClockedMulticast<C: Clock, P, G> {
    clock: C,
    /// The timestamp of the last event and the number of nodes, for the state summary.
    last: Ignored<Option<(C::Time, u32)>>,
    multicast: PhantomData<fn() -> (P, G)>,
}

impl<C: Clock, P, G> ClockedMulticast<C, P, G> {
    /// Creates the layer with the given clock. All processes must use the same kind of clock.
    #[must_use]
    pub const fn new(clock: C) -> Self {
        ClockedMulticast { clock, last: Ignored(None), multicast: PhantomData }
    }
}

impl<C: Clock, P: Payload, G: Guarantee> Protocol for ClockedMulticast<C, P, G> {
    type Offers = Clocked<P, C::Time, G>;
    type Needs = EitherPort<Link<Timed<P, C::Time>, Reliable>, MulticastPort<Timed<P, C::Time>, G>>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(request) => self.on_request(request, fx),
            Event::Indication(Either::Left(Arrival { from, msg })) => {
                if let Some((message, timestamp, sent_at)) = self.receive(from, msg, fx) {
                    fx.indicate(Indication::Received { message, timestamp, sent_at });
                }
            }
            Event::Indication(Either::Right(Deliver { origin, payload })) => {
                if let Some((message, timestamp, sent_at)) = self.receive(origin, payload, fx) {
                    fx.indicate(Indication::Delivered { message, timestamp, sent_at });
                }
            }
        }
    }

    fn state_summary(&self) -> Option<StateSummary> {
        let (time, nodes) = self.last.0.as_ref()?;
        Some(StateSummary { detail: time.to_text(*nodes), ..StateSummary::default() })
    }
}

impl<C: Clock, P: Payload, G: Guarantee> ClockedMulticast<C, P, G> {
    fn on_request(&mut self, request: Request<P>, fx: &mut impl Effects<Self>) {
        let me = fx.me();
        let at = self.clock.tick(me, || fx.now());
        self.last.0 = Some((at.clone(), fx.nodes()));
        // Report a send event first, because the lower layer may deliver the message synchronously.
        match request {
            Request::Multicast(Multicast(payload)) => {
                let msg = Timed { at, payload };
                fx.indicate(Indication::Multicast(msg.clone()));
                fx.request(Either::Right(Multicast(msg)));
            }
            Request::Send(to, payload) => {
                let msg = Timed { at, payload };
                fx.indicate(Indication::Sent(msg.clone()));
                fx.request(Either::Left(Transmit { to: to.into(), msg }));
            }
            Request::Local(payload) => fx.indicate(Indication::Local(Timed { at, payload })),
        }
    }

    /// Advances the clock for a received message. Returns the message with the timestamps of its
    /// receive event and its send event, or `None` if the clock rejects the message.
    fn receive(
        &mut self,
        origin: NodeId,
        Timed { at: sent, payload }: Timed<P, C::Time>,
        fx: &mut impl Effects<Self>,
    ) -> Option<(Deliver<P>, C::Time, C::Time)> {
        let me = fx.me();
        let nodes = fx.nodes();
        if !self.clock.is_valid_timestamp(&sent, nodes)
            || self.clock.is_too_far_ahead(&sent, || fx.now())
        {
            fx.mark("timestamp_rejected");
            return None;
        }
        let timestamp = self.clock.receive(me, &sent, || fx.now());
        self.last.0 = Some((timestamp.clone(), fx.nodes()));
        Some((Deliver { origin, payload }, timestamp, sent))
    }
}

/// The settings of `ClockedMulticast`.
#[derive(Clone, Copy, Debug, macros::Settings)]
#[marks(timestamp_rejected = "a message had an invalid timestamp, or one beyond `max_offset`")]
#[settings(validate = Self::validate)]
pub struct ClockedMulticastSettings {
    /// Clock that timestamps events: Lamport, vector, matrix, hybrid logical or wall clock.
    #[setting(default = Vector, vary = [Matrix])]
    clock: ClockKind,
    /// Maximum time by which a received hybrid timestamp may be ahead of the wall clock. Default:
    /// unlimited.
    #[setting(positive)]
    max_offset: Option<SimDuration>,
}

impl ClockedMulticastSettings {
    fn validate(&self, reader: &dyn Reader) {
        if self.max_offset.is_some() && self.clock != ClockKind::Hybrid {
            let title = "only hybrid logical clocks have a maximum offset";
            reader.error(ErrorKind::OutOfRange, "max_offset", title, "use `clock: Hybrid`");
        }
    }
}

impl ProtocolSpec for ClockedMulticastSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "ClockedMulticast",
        description: "multicasts, point-to-point messages and local events with logical timestamps",
        messages: MessageComplexity::Exact(&[MessageCost::new("n-1", "n", "1")]),
        source: "Lamport 1978; Fidge 1988, Mattern 1989; Kulkarni et al. 2014",
        layers: &["ClockedMulticast", "BestEffortMulticast"],
        template: Template {
            workload: &[r#"(every: "2ms", count: 3, node: [1, 2], do: Multicast("hello"))"#],
            ..Template::DEFAULT
        },
        ..ProtocolInfo::DEFAULT
    };
    type Port = Clocked<Text, AnyTime, BestEffort>;
    type Links = Reliable;

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        let clock = match AnyClock::new(self.clock) {
            AnyClock::Hybrid(clock) => AnyClock::Hybrid(clock.with_max_offset(self.max_offset)),
            clock => clock,
        };
        ClockedMulticast::new(clock).over(IdentityLink::new().beside(BestEffortMulticast::new()))
    }
}

#[cfg(test)]
mod tests {
    use clocks::{AnyClock, AnyTime, ClockKind, LamportClock, LamportTime};
    use kernel::test_harness::TestHarness;

    use super::*;
    use crate::BestEffort;

    fn timestamp(count: u64, node: u32) -> LamportTime {
        let node = NodeId(node);
        LamportTime { count, node }
    }

    fn delivery_from(origin: u32, at: LamportTime) -> Deliver<Timed<u8, LamportTime>> {
        Deliver { origin: NodeId(origin), payload: Timed { at, payload: 7 } }
    }

    #[test]
    fn multicast_and_delivery_advance_the_clock() {
        let mut harness =
            TestHarness::new(ClockedMulticast::<_, u8, BestEffort>::new(LamportClock::new()));
        let timestamped = |at, payload| Timed { at, payload };
        let sent = harness.boot().request(Request::Multicast(Multicast(5))).effects();
        let first = timestamped(timestamp(1, 0), 5);
        assert_eq!(
            sent,
            [
                Effect::Indicate(Indication::Multicast(first.clone())),
                Effect::Request(Either::Right(Multicast(first)))
            ]
        );
        let delivered =
            harness.indication(Either::Right(delivery_from(2, timestamp(4, 2)))).effects();
        let message = Deliver { origin: NodeId(2), payload: 7 };
        let indication =
            Indication::Delivered { message, timestamp: timestamp(5, 0), sent_at: timestamp(4, 2) };
        assert_eq!(delivered, [Effect::Indicate(indication)]);
    }

    #[test]
    fn rejects_timestamp_of_another_clock_kind() {
        let clock = AnyClock::new(ClockKind::Vector);
        let mut harness = TestHarness::new(ClockedMulticast::<_, u8, BestEffort>::new(clock));
        let at = AnyTime::Lamport(timestamp(1, 1));
        let payload = Timed { at, payload: 7 };
        let origin = NodeId(1);
        let effects = harness.indication(Either::Right(Deliver { origin, payload })).effects();
        assert_eq!((effects, harness.marks()), (alloc::vec![], alloc::vec!["timestamp_rejected"]));
    }
}
