//! Time-based leases, granted by a single manager.
//!
//! Source: Gray and Cheriton 1989 (SOSP), extended with a wait queue.
//!
//! The manager grants the lease to one client at a time, for a term that it measures on its monotonic clock. The client
//! measures the term on its own monotonic clock, starting when it *sent* the request. It stops using the lease a safety
//! margin before the term ends, without any message. When a queued client reaches the head of the queue, the manager
//! sends it an `Offer`. The client then repeats its request, because the original one may be older than a term.
//!
//! * Requires perfect links. Provides a lease.
//! * Cost: 2 messages per lease, or 4 if the client was queued, plus 1 to release it. Acquiring takes two message
//!   delays, counted from the `Offer` for a queued client.
//! * Fault model: crash-recovery. Liveness requires a correct manager. After a restart, the manager grants nothing for
//!   one term, and notifies all clients so that they repeat their pending requests.
//!
//! # Limitations
//!
//! Two clients can hold the lease at the same time in these cases:
//!
//! * The holder's clock is slow, or the manager's clock is fast, by more than the margin over one term.
//! * The holder is paused, because it does not check its clock before it acts. No fencing token protects against a
//!   former holder.
//!
//! Two settings demonstrate common bugs: `use_wall_clock` makes safety depend on synchronized clocks, and disabling
//! `checks_owner` lets any client release the lease.

use alloc::collections::VecDeque;
use core::fmt;
use core::marker::PhantomData;

use abstractions::lease::{Indication, Lease, Request};
use serde::{Deserialize, Serialize};
use sim_core::kernel::prelude::*;

/// Lease settings. All processes must use the same values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Settings {
    /// The process that grants the lease.
    pub manager: NodeId,
    /// Duration of a lease, on the manager's clock.
    pub term: SimDuration,
    /// Safety margin: the holder stops using the lease this much before the term ends, on its own clock. Must be
    /// shorter than the term.
    pub margin: SimDuration,
    /// Maximum number of waiting clients. A client that finds the queue full retries after one term.
    pub max_queue_length: u32,
    /// Whether a grant carries an expiration time from the manager's wall clock, which the holder compares with its
    /// own. This is safe only if the clocks are synchronized.
    pub use_wall_clock: bool,
    /// Whether the manager accepts a release only from the current holder. If not, a late release frees another
    /// client's lease.
    pub checks_owner: bool,
}

/// The id of a lease request. A client's later requests have higher ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestId {
    /// The client's incarnation. Request numbers start over after a crash.
    pub incarnation: u32,
    /// The number of the request within the incarnation, starting at 1.
    pub number: u32,
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.incarnation, self.number)
    }
}

/// A message between a client and the lease manager.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Message {
    /// A client requests the lease.
    Ask(RequestId),
    /// A client releases the lease or cancels its request.
    GiveUp(RequestId),
    /// The manager grants the lease.
    Grant(RequestId),
    /// `Offer`: the manager has reserved the lease for a queued client, which must now repeat its request.
    Turn(RequestId),
    /// The manager rejects a request because the queue is full.
    Full(RequestId),
    /// The manager grants the lease until this time on its wall clock.
    GrantUntil(RequestId, LocalTime),
    /// The manager has restarted and lost its queue.
    Restarted,
}

impl fmt::Display for Message {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Message::Ask(request_id) => write!(f, "Ask {request_id}"),
            Message::GiveUp(request_id) => write!(f, "GiveUp {request_id}"),
            Message::Grant(request_id) => write!(f, "Grant {request_id}"),
            Message::Turn(request_id) => write!(f, "Turn {request_id}"),
            Message::Full(request_id) => write!(f, "Full {request_id}"),
            Message::GrantUntil(request_id, _) => write!(f, "Grant {request_id}"),
            Message::Restarted => f.write_str("Restarted"),
        }
    }
}

/// The timers of the client and the manager.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Timer {
    /// Client: the lease expires.
    End,
    /// Client: retry a request that was rejected because the queue was full.
    Again,
    /// Manager: the current grant or offer expires, or the wait after a restart ends.
    Term,
}

impl fmt::Display for Timer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Timer::End => "end of lease",
            Timer::Again => "ask again",
            Timer::Term => "end of term",
        })
    }
}

/// A process in the lease protocol. Every process is a client, and one is also the manager.
///
/// Marks:
/// * `grant_came_too_late`: a client received a grant that had already expired.
/// * `lease_ran_out`: a lease expired at the manager without being released.
/// * `lease_queue_full`: the manager rejected a request because its queue was full.
/// * `manager_waits`: the manager restarted and waits for one term.
/// * `lease_message_refused`: the process dropped a message with the wrong sender or receiver.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LeaseManager<Q> {
    settings: Settings,
    request_id: RequestId,
    client: ClientState,
    manager: ManagerState,
    link: PhantomData<fn() -> Q>,
}

/// The state of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum ClientState {
    /// The client neither holds the lease nor waits for it.
    Idle,
    /// The client sent its request at this time on its monotonic clock, in nanoseconds.
    Waiting { requested_ns: i64 },
    Holding {
        /// The expiration time on the wall clock, if the grant specified one.
        expires_at: Option<LocalTime>,
    },
}

/// The state of the manager.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ManagerState {
    lease: LeaseState,
    /// The waiting clients, in arrival order. Each appears at most once.
    queue: VecDeque<(NodeId, RequestId)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum LeaseState {
    Free,
    /// Reserved for the client that was at the head of the queue.
    Offered(NodeId, RequestId),
    Granted(NodeId, RequestId),
    /// The manager has restarted, and an earlier lease may still be valid.
    Unknown,
}

impl<Q> LeaseManager<Q> {
    /// Creates a process that does not hold the lease.
    ///
    /// # Panics
    /// Panics if the margin is not shorter than the term.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        assert!(
            settings.margin < settings.term,
            "the margin ({}) must be shorter than the term ({})",
            settings.margin,
            settings.term
        );
        LeaseManager {
            settings,
            request_id: RequestId {
                incarnation: 0,
                number: 0,
            },
            client: ClientState::Idle,
            manager: ManagerState {
                lease: LeaseState::Free,
                queue: VecDeque::new(),
            },
            link: PhantomData,
        }
    }
}

impl<Q: AtLeast<Perfect>> Protocol for LeaseManager<Q> {
    type Offers = Lease;
    type Needs = Link<Message, Q>;
    type Timer = Timer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => self.on_boot(boot, fx),
            Event::Request(Request::Acquire) => self.on_acquire(fx),
            Event::Request(Request::Release) => self.on_release(fx),
            Event::Indication(Arrival { from, msg }) => match msg {
                Message::Ask(request_id) if fx.me() == self.settings.manager => {
                    self.on_acquire_request(from, request_id, fx)
                }
                Message::GiveUp(request_id) if fx.me() == self.settings.manager => {
                    self.on_release_request(from, request_id, fx)
                }
                Message::Grant(request_id) if from == self.settings.manager => {
                    self.on_grant(request_id, None, fx)
                }
                Message::GrantUntil(request_id, expires_at) if from == self.settings.manager => {
                    self.on_grant(request_id, Some(expires_at), fx)
                }
                Message::Turn(request_id) if from == self.settings.manager => {
                    self.on_offer(request_id, fx)
                }
                Message::Full(request_id) if from == self.settings.manager => {
                    self.on_queue_full(request_id, fx)
                }
                Message::Restarted if from == self.settings.manager => self.on_restarted(fx),
                _ => fx.mark("lease_message_refused"),
            },
            Event::Timer(Timer::End) => self.on_lease_expired(fx),
            Event::Timer(Timer::Again) => self.send_request(fx),
            Event::Timer(Timer::Term) => self.on_term_expired(fx),
        }
    }
}

/// Client role.
impl<Q: AtLeast<Perfect>> LeaseManager<Q> {
    fn on_boot(&mut self, boot: Boot<()>, fx: &mut impl Effects<Self>) {
        self.request_id.incarnation = boot.incarnation;
        if boot.is_recovery() && fx.me() == self.settings.manager {
            // A lease that was granted before the crash may still be valid.
            self.manager.lease = LeaseState::Unknown;
            fx.mark("manager_waits");
            fx.arm(Timer::Term, self.settings.term);
            fx.send(Group::Others, Message::Restarted);
        }
    }

    /// Repeats a pending request. It needs a new id, because a grant for the old one may still be in flight.
    fn on_restarted(&mut self, fx: &mut impl Effects<Self>) {
        if matches!(self.client, ClientState::Waiting { .. }) {
            fx.disarm(Timer::Again);
            self.request_id.number += 1;
            self.send_request(fx);
        }
    }

    fn on_acquire(&mut self, fx: &mut impl Effects<Self>) {
        if self.client == ClientState::Idle {
            self.request_id.number += 1;
            self.send_request(fx);
        }
    }

    /// Sends the current request. The client measures the lease term from this moment.
    fn send_request(&mut self, fx: &mut impl Effects<Self>) {
        let requested_ns = fx.monotonic().as_nanos();
        self.client = ClientState::Waiting { requested_ns };
        fx.send(self.settings.manager, Message::Ask(self.request_id));
    }

    fn on_release(&mut self, fx: &mut impl Effects<Self>) {
        match self.client {
            ClientState::Idle if self.settings.checks_owner => return,
            // Without owner checks, the client sends a release even though its lease has already expired.
            ClientState::Idle => {
                return fx.send(self.settings.manager, Message::GiveUp(self.request_id));
            }
            ClientState::Waiting { .. } => fx.disarm(Timer::Again),
            ClientState::Holding { .. } => fx.disarm(Timer::End),
        }
        self.client = ClientState::Idle;
        // Indicate the release before the manager can grant the lease to another client.
        fx.indicate(Indication::Released);
        fx.send(self.settings.manager, Message::GiveUp(self.request_id));
    }

    fn on_grant(
        &mut self,
        request_id: RequestId,
        expires_at: Option<LocalTime>,
        fx: &mut impl Effects<Self>,
    ) {
        let requested_ns = match self.client {
            ClientState::Waiting { requested_ns } if request_id == self.request_id => requested_ns,
            ClientState::Holding { .. } if request_id == self.request_id => return,
            _ => return fx.send(self.settings.manager, Message::GiveUp(request_id)),
        };
        let Settings { term, margin, .. } = self.settings;
        let remaining = match expires_at {
            Some(expires_at) => self.remaining_time(expires_at, fx),
            None => {
                let usable_term = SimDuration::from_nanos(term.as_nanos() - margin.as_nanos());
                let end = LocalTime::from_nanos(requested_ns).after(usable_term);
                end.since(fx.monotonic())
            }
        };
        if remaining > SimDuration::ZERO {
            self.client = ClientState::Holding { expires_at };
            fx.arm(Timer::End, remaining);
            fx.indicate(Indication::Acquired);
        } else {
            fx.mark("grant_came_too_late");
            fx.send(self.settings.manager, Message::GiveUp(request_id));
            self.request_id.number += 1;
            self.send_request(fx);
        }
    }

    fn on_offer(&mut self, request_id: RequestId, fx: &mut impl Effects<Self>) {
        match self.client {
            ClientState::Waiting { .. } if request_id == self.request_id => self.send_request(fx),
            // The client canceled this request, but the manager received the cancellation before the request.
            _ => fx.send(self.settings.manager, Message::GiveUp(request_id)),
        }
    }

    fn on_queue_full(&mut self, request_id: RequestId, fx: &mut impl Effects<Self>) {
        if request_id == self.request_id && matches!(self.client, ClientState::Waiting { .. }) {
            fx.arm(Timer::Again, self.settings.term);
        }
    }

    /// Returns the remaining lease time on the local wall clock, minus the margin.
    fn remaining_time(&self, expires_at: LocalTime, fx: &mut impl Effects<Self>) -> SimDuration {
        let remaining = expires_at.since(fx.now()).as_nanos();
        SimDuration::from_nanos(remaining.saturating_sub(self.settings.margin.as_nanos()))
    }

    fn on_lease_expired(&mut self, fx: &mut impl Effects<Self>) {
        if let ClientState::Holding {
            expires_at: Some(expires_at),
        } = self.client
        {
            // The wall clock may have been set back.
            let remaining = self.remaining_time(expires_at, fx);
            if remaining > SimDuration::ZERO {
                return fx.arm(Timer::End, remaining);
            }
        }
        // No message is needed, because the manager's own timer expires the lease.
        self.client = ClientState::Idle;
        fx.indicate(Indication::Expired);
    }
}

/// Manager role.
impl<Q: AtLeast<Perfect>> LeaseManager<Q> {
    fn on_acquire_request(
        &mut self,
        from: NodeId,
        request_id: RequestId,
        fx: &mut impl Effects<Self>,
    ) {
        match self.manager.lease {
            LeaseState::Offered(to, known) if to == from && known == request_id => {
                return self.grant(from, request_id, fx);
            }
            LeaseState::Offered(to, known) | LeaseState::Granted(to, known) if to == from => {
                if request_id <= known {
                    return;
                }
                // A newer request implies that the client has given up the old one. Its release is in flight, or was
                // never sent.
                self.free(fx);
            }
            _ => (),
        }
        if self.manager.lease == LeaseState::Free && self.manager.queue.is_empty() {
            return self.grant(from, request_id, fx);
        }
        self.enqueue(from, request_id, fx);
        self.offer_to_next(fx);
    }

    fn on_release_request(
        &mut self,
        from: NodeId,
        request_id: RequestId,
        fx: &mut impl Effects<Self>,
    ) {
        let checks = self.settings.checks_owner;
        let is_released =
            |to: NodeId, known: RequestId| !checks || to == from && known <= request_id;
        self.manager
            .queue
            .retain(|(to, known)| !(*to == from && *known <= request_id));
        match self.manager.lease {
            LeaseState::Offered(to, known) | LeaseState::Granted(to, known)
                if is_released(to, known) =>
            {
                self.free(fx);
                self.offer_to_next(fx);
            }
            _ => (),
        }
    }

    fn on_term_expired(&mut self, fx: &mut impl Effects<Self>) {
        if matches!(self.manager.lease, LeaseState::Granted(..)) {
            fx.mark("lease_ran_out");
        }
        self.manager.lease = LeaseState::Free;
        self.offer_to_next(fx);
    }

    fn grant(&mut self, to: NodeId, request_id: RequestId, fx: &mut impl Effects<Self>) {
        self.manager.lease = LeaseState::Granted(to, request_id);
        fx.arm(Timer::Term, self.settings.term);
        let grant = match self.settings.use_wall_clock {
            true => Message::GrantUntil(request_id, fx.now().after(self.settings.term)),
            false => Message::Grant(request_id),
        };
        fx.send(to, grant);
    }

    fn free(&mut self, fx: &mut impl Effects<Self>) {
        self.manager.lease = LeaseState::Free;
        fx.disarm(Timer::Term);
    }

    fn enqueue(&mut self, from: NodeId, request_id: RequestId, fx: &mut impl Effects<Self>) {
        let queue = &mut self.manager.queue;
        if let Some((_, known)) = queue.iter_mut().find(|(to, _)| *to == from) {
            *known = request_id.max(*known);
        } else if queue.len() < self.settings.max_queue_length as usize {
            queue.push_back((from, request_id));
        } else {
            fx.mark("lease_queue_full");
            fx.send(from, Message::Full(request_id));
        }
    }

    /// If the lease is free, offers it to the first queued client. The offer expires after one term.
    fn offer_to_next(&mut self, fx: &mut impl Effects<Self>) {
        if self.manager.lease != LeaseState::Free {
            return;
        }
        if let Some((to, request_id)) = self.manager.queue.pop_front() {
            self.manager.lease = LeaseState::Offered(to, request_id);
            fx.arm(Timer::Term, self.settings.term);
            fx.send(to, Message::Turn(request_id));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;
    use sim_core::kernel::test_harness::TestHarness;

    type Process = LeaseManager<Perfect>;
    type Fx = Effect<Process>;

    const TERM: SimDuration = SimDuration::from_millis(10);

    /// Boots process `me` of 3. Process 0 is the manager, the term is 10 ms, and the margin is 2 ms.
    fn process(me: u32) -> TestHarness<Process> {
        let mut harness = TestHarness::new(LeaseManager::new(Settings {
            manager: NodeId(0),
            term: TERM,
            margin: SimDuration::from_millis(2),
            max_queue_length: 1,
            use_wall_clock: false,
            checks_owner: true,
        }));
        harness.as_node(NodeId(me), 3).boot();
        harness
    }

    fn request_id(number: u32) -> RequestId {
        RequestId {
            incarnation: 0,
            number,
        }
    }

    fn send(to: u32, msg: Message) -> Fx {
        let to = Group::One(NodeId(to));
        Effect::Request(Transmit { to, msg })
    }

    fn receive(harness: &mut TestHarness<Process>, from: u32, msg: Message) -> Vec<Fx> {
        let from = NodeId(from);
        harness.indication(Arrival { from, msg }).effects()
    }

    fn term() -> Fx {
        Effect::Arm(Timer::Term, TERM)
    }

    use Message::{Ask, Full, GiveUp, Grant, Turn};
    use Request::{Acquire, Release};

    /// The client's 8 ms start when it sends the request, so 5 ms remain when the grant arrives.
    #[test]
    fn client_measures_term_from_request_time() {
        let mut client = process(1);
        let requested = client.request(Acquire).effects();
        assert_eq!(requested, [send(0, Ask(request_id(1)))]);
        assert_eq!(
            client.request(Acquire).effects(),
            [],
            "a request is already pending"
        );
        client.advance(SimDuration::from_millis(3));
        assert_eq!(
            receive(&mut client, 0, Grant(request_id(1))),
            [
                Effect::Arm(Timer::End, SimDuration::from_millis(5)),
                Effect::Indicate(Indication::Acquired)
            ]
        );
        assert_eq!(
            client.request(Acquire).effects(),
            [],
            "the client already holds the lease"
        );
        let end = client.timer(Timer::End).effects();
        assert_eq!(end, [Effect::Indicate(Indication::Expired)]);
        let requested = client.request(Acquire).effects();
        assert_eq!(requested, [send(0, Ask(request_id(2)))]);
    }

    #[test]
    fn client_releases_expired_grant_and_retries() {
        let mut client = process(1);
        client
            .request(Acquire)
            .advance(SimDuration::from_millis(8))
            .effects();
        let retry = [send(0, GiveUp(request_id(1))), send(0, Ask(request_id(2)))];
        assert_eq!(receive(&mut client, 0, Grant(request_id(1))), retry);
        assert_eq!(client.marks(), ["grant_came_too_late"]);
        client.advance(SimDuration::from_millis(7));
        let held = receive(&mut client, 0, Grant(request_id(2)));
        assert_eq!(held[1], Effect::Indicate(Indication::Acquired));
    }

    #[test]
    fn client_releases_grant_for_canceled_request() {
        let mut client = process(1);
        assert_eq!(
            client.request(Release).effects(),
            [],
            "an idle client has nothing to release"
        );
        client.request(Acquire).effects();
        let released = [
            Effect::Disarm(Timer::Again),
            Effect::Indicate(Indication::Released),
            send(0, GiveUp(request_id(1))),
        ];
        assert_eq!(client.request(Release).effects(), released);
        let release = [send(0, GiveUp(request_id(1)))];
        assert_eq!(receive(&mut client, 0, Grant(request_id(1))), release);
        assert_eq!(receive(&mut client, 0, Turn(request_id(1))), release);
        assert_eq!(receive(&mut client, 2, Grant(request_id(1))), []);
        assert_eq!(client.marks(), ["lease_message_refused"]);
    }

    #[test]
    fn manager_grants_lease_to_one_client_at_a_time() {
        let mut manager = process(0);
        let granted = [term(), send(1, Grant(request_id(1)))];
        assert_eq!(receive(&mut manager, 1, Ask(request_id(1))), granted);
        assert_eq!(receive(&mut manager, 2, Ask(request_id(1))), []);
        let full = [send(0, Full(request_id(1)))];
        assert_eq!(receive(&mut manager, 0, Ask(request_id(1))), full);
        assert_eq!(manager.marks(), ["lease_queue_full"]);
        let offer = [term(), send(2, Turn(request_id(1)))];
        assert_eq!(manager.timer(Timer::Term).effects(), offer);
        assert_eq!(manager.marks(), ["lease_ran_out"]);
        let granted = [term(), send(2, Grant(request_id(1)))];
        assert_eq!(receive(&mut manager, 2, Ask(request_id(1))), granted);
        let freed = [Effect::Disarm(Timer::Term)];
        assert_eq!(receive(&mut manager, 2, GiveUp(request_id(1))), freed);
        assert_eq!(receive(&mut manager, 2, GiveUp(request_id(1))), []);
    }

    /// A new request can arrive before the release of the old one. The late release must then have no effect.
    #[test]
    fn newer_request_implicitly_releases_old_lease() {
        let mut manager = process(0);
        receive(&mut manager, 1, Ask(request_id(1)));
        receive(&mut manager, 2, Ask(request_id(1)));
        let offer = [
            Effect::Disarm(Timer::Term),
            term(),
            send(2, Turn(request_id(1))),
        ];
        // The queue holds only one client, and process 2 is already in it.
        let mut others = receive(&mut manager, 1, Ask(request_id(2)));
        assert_eq!(others.remove(1), send(1, Full(request_id(2))));
        assert_eq!(others, offer);
        assert_eq!(receive(&mut manager, 1, GiveUp(request_id(1))), []);
        let granted = [term(), send(2, Grant(request_id(1)))];
        assert_eq!(receive(&mut manager, 2, Ask(request_id(1))), granted);
    }

    #[test]
    fn restarted_manager_waits_one_term() {
        let mut manager = process(0);
        let boot = Boot {
            disk: (),
            incarnation: 1,
        };
        let restarted = Effect::Request(Transmit {
            to: Group::Others,
            msg: Message::Restarted,
        });
        assert_eq!(manager.boot_with(boot).effects(), [term(), restarted]);
        assert_eq!(receive(&mut manager, 1, Ask(request_id(1))), []);
        let offer = [term(), send(1, Turn(request_id(1)))];
        assert_eq!(manager.timer(Timer::Term).effects(), offer);
        assert_eq!(manager.marks(), ["manager_waits"]);
    }
}
