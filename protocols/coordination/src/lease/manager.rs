//! Time-based leases, granted by a single manager.
//!
//! Source: Gray and Cheriton 1989 (SOSP), extended with a wait queue.
//!
//! The manager grants the lease to one client at a time, for a term that it measures on its
//! monotonic clock. The client measures the term on its own monotonic clock, starting when it
//! *sent* the request. The client stops using the lease one safety margin before the term ends,
//! without notifying the manager. When a queued client reaches the head of the queue, the manager
//! sends it an `Offer`. The client then repeats its request, because a term measured from the
//! original request may already have ended.
//!
//! * Requires reliable links. Provides a lease.
//! * Cost: 2 messages per lease, or 4 if the client was queued, plus 1 to release it. Acquiring
//!   takes two message delays, counted from the `Offer` for a queued client.
//! * Fault model: crash-recovery. Liveness requires a correct manager. After a restart, the manager
//!   grants nothing for one term, and notifies all clients so that they repeat their pending
//!   requests.
//!
//! # Limitations
//!
//! Two clients can hold the lease at the same time in these cases:
//!
//! * Over one term, the holder's clock loses more than the margin, or the manager's clock gains
//!   more than the margin.
//! * The holder is paused until after its lease has expired. When it resumes, it acts without
//!   checking its clock, and no fencing token protects against a former holder.
//!
//! Two settings demonstrate common bugs: `use_wall_clock` makes safety depend on synchronized
//! clocks, and [`Bug::SkipsOwnerCheck`] lets any client release the lease.

use alloc::collections::VecDeque;
use alloc::format;
use alloc::vec;
use alloc::vec::Vec;
use core::marker::PhantomData;

use base::MAX_COUNT;
use kernel::prelude::*;
use macros::payload;

use crate::lease::{Indication, Lease, Request};

/// Lease settings. All processes must use the same values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(validate = Self::validate)]
#[marks(
    lease_expired = "a lease expired at the manager without being released",
    grant_expired = "a lease expired before its grant arrived",
    lease_queue_full = "the manager rejected a request because its queue was full",
    manager_grace_period = "the manager restarted and waits one term before it grants a lease",
    lease_message_rejected = "a node received an unexpected message"
)]
pub struct LeaseManagerSettings {
    /// Node that grants leases.
    #[setting(default = 0)]
    pub manager: NodeId,
    /// Lease duration, on the manager's clock.
    #[setting(default = "1s", positive)]
    pub term: SimDuration,
    /// How long before expiry the holder gives up the lease, measured on the holder's clock.
    ///
    /// Must be shorter than the term.
    #[setting(default = "10ms")]
    pub margin: SimDuration,
    /// Maximum number of waiting clients.
    ///
    /// A client that finds the queue full retries after one term.
    #[setting(name = "queue", default = 64, range = 1..=MAX_COUNT, vary = [1, 2])]
    pub max_queue_length: u32,
    /// Whether a lease expires at a wall-clock time, which requires synchronized clocks. Otherwise
    /// each node measures the term on its monotonic clock.
    ///
    /// If set, a grant carries an expiration time from the manager's wall clock, which the holder
    /// compares with its own.
    #[setting(name = "wall_clock", default = false)]
    pub use_wall_clock: bool,
    /// Bug to plant in the protocol.
    pub bug: Option<Bug>,
}

/// A deliberate bug, named after the faulty behavior.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
#[settings(example = "protocol: LeaseManager(bug: ..)")]
pub enum Bug {
    /// The manager accepts a release from any client, so a late release frees another client's
    /// lease.
    SkipsOwnerCheck,
}

/// The ID of a lease request. A client's later requests have higher IDs.
#[payload(Copy)]
#[display("{incarnation}.{number}")]
pub struct RequestId {
    /// The client's incarnation. Request numbers start over after a crash.
    pub incarnation: u32,
    /// The number of the request within the incarnation, starting at 1.
    pub number: u32,
}

/// A message between a client and the lease manager.
#[payload(Copy)]
pub enum Message {
    /// A client requests the lease.
    #[display("AcquireRequest {_0}")]
    AcquireRequest(RequestId),
    /// A client releases the lease or cancels its request.
    #[display("ReleaseRequest {_0}")]
    ReleaseRequest(RequestId),
    /// The manager grants the lease.
    #[display("Grant {_0}")]
    Grant(RequestId),
    /// The manager has reserved the lease for a queued client, which must now repeat its request.
    #[display("Offer {_0}")]
    Offer(RequestId),
    /// The manager rejects a request because the queue is full.
    #[display("QueueFull {_0}")]
    QueueFull(RequestId),
    /// The manager grants the lease until the given `LocalTime`, which refers to the manager's wall
    /// clock.
    #[display("Grant {_0}")]
    GrantUntil(RequestId, LocalTime),
    /// The manager has restarted and lost its queue.
    Restarted,
}

/// The timers of the client and the manager.
#[payload(Copy)]
pub enum Timer {
    /// Client: the lease expires.
    #[display("lease expiry")]
    LeaseExpired,
    /// Client: retry a request that was rejected because the queue was full.
    #[display("retry")]
    Retry,
    /// Manager: the current grant or offer expires, or the wait after a restart ends.
    #[display("term expiry")]
    TermExpired,
}

/// A process in the lease protocol. Every process is a client, and one is also the manager.
///
/// Marks:
/// * `grant_expired`: a client received a grant that had already expired.
/// * `lease_expired`: a lease expired at the manager without being released.
/// * `lease_queue_full`: the manager rejected a request because its queue was full.
/// * `manager_grace_period`: the manager restarted and waits for one term.
/// * `lease_message_rejected`: the process dropped a message with the wrong sender or receiver.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct LeaseManager<Q> {
    settings: LeaseManagerSettings,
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
    /// The client is waiting for a grant. `requested_ns` is the time at which it sent the request,
    /// in nanoseconds on its monotonic clock.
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
    pub fn new(settings: LeaseManagerSettings) -> Self {
        assert!(
            settings.margin < settings.term,
            "the margin ({}) must be shorter than the term ({})",
            settings.margin,
            settings.term
        );
        LeaseManager {
            settings,
            request_id: RequestId { incarnation: 0, number: 0 },
            client: ClientState::Idle,
            manager: ManagerState { lease: LeaseState::Free, queue: VecDeque::new() },
            link: PhantomData,
        }
    }
}

impl<Q: AtLeast<Reliable>> Protocol for LeaseManager<Q> {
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
                Message::AcquireRequest(request_id) if fx.me() == self.settings.manager => {
                    self.on_acquire_request(from, request_id, fx)
                }
                Message::ReleaseRequest(request_id) if fx.me() == self.settings.manager => {
                    self.on_release_request(from, request_id, fx)
                }
                Message::Grant(request_id) if from == self.settings.manager => {
                    self.on_grant(request_id, None, fx)
                }
                Message::GrantUntil(request_id, expires_at) if from == self.settings.manager => {
                    self.on_grant(request_id, Some(expires_at), fx)
                }
                Message::Offer(request_id) if from == self.settings.manager => {
                    self.on_offer(request_id, fx)
                }
                Message::QueueFull(request_id) if from == self.settings.manager => {
                    self.on_queue_full(request_id, fx)
                }
                Message::Restarted if from == self.settings.manager => self.on_restarted(fx),
                _ => fx.mark("lease_message_rejected"),
            },
            Event::Timer(Timer::LeaseExpired) => self.on_lease_expired(fx),
            Event::Timer(Timer::Retry) => self.send_request(fx),
            Event::Timer(Timer::TermExpired) => self.on_term_expired(fx),
        }
    }
}

/// Client role.
impl<Q: AtLeast<Reliable>> LeaseManager<Q> {
    fn on_boot(&mut self, boot: Boot<()>, fx: &mut impl Effects<Self>) {
        self.request_id.incarnation = boot.incarnation;
        if boot.is_recovery() && fx.me() == self.settings.manager {
            // A lease that was granted before the crash may still be valid.
            self.manager.lease = LeaseState::Unknown;
            fx.mark("manager_grace_period");
            fx.arm(Timer::TermExpired, self.settings.term);
            fx.send(Group::Others, Message::Restarted);
        }
    }

    /// Repeats a pending request under a new ID, because a grant for the old ID may still be in
    /// flight.
    fn on_restarted(&mut self, fx: &mut impl Effects<Self>) {
        if matches!(self.client, ClientState::Waiting { .. }) {
            fx.disarm(Timer::Retry);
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
        fx.send(self.settings.manager, Message::AcquireRequest(self.request_id));
    }

    fn on_release(&mut self, fx: &mut impl Effects<Self>) {
        match self.client {
            ClientState::Idle if self.settings.bug != Some(Bug::SkipsOwnerCheck) => return,
            // Without owner checks, the client sends a release even though its lease has already
            // expired.
            ClientState::Idle => {
                return fx.send(self.settings.manager, Message::ReleaseRequest(self.request_id));
            }
            ClientState::Waiting { .. } => fx.disarm(Timer::Retry),
            ClientState::Holding { .. } => fx.disarm(Timer::LeaseExpired),
        }
        self.client = ClientState::Idle;
        // Indicate the release before the manager can grant the lease to another client.
        fx.indicate(Indication::Released);
        fx.send(self.settings.manager, Message::ReleaseRequest(self.request_id));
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
            _ => return fx.send(self.settings.manager, Message::ReleaseRequest(request_id)),
        };
        let LeaseManagerSettings { term, margin, .. } = self.settings;
        let remaining = match expires_at {
            Some(expires_at) => self.remaining_time(expires_at, fx),
            None => {
                let usable_term = term - margin;
                let end = LocalTime::from_nanos(requested_ns).after(usable_term);
                end.since(fx.monotonic())
            }
        };
        if remaining > SimDuration::ZERO {
            self.client = ClientState::Holding { expires_at };
            fx.arm(Timer::LeaseExpired, remaining);
            fx.indicate(Indication::Acquired);
        } else {
            fx.mark("grant_expired");
            fx.send(self.settings.manager, Message::ReleaseRequest(request_id));
            self.request_id.number += 1;
            self.send_request(fx);
        }
    }

    fn on_offer(&mut self, request_id: RequestId, fx: &mut impl Effects<Self>) {
        match self.client {
            ClientState::Waiting { .. } if request_id == self.request_id => self.send_request(fx),
            // The client canceled this request, but the manager received the cancellation before
            // the request.
            _ => fx.send(self.settings.manager, Message::ReleaseRequest(request_id)),
        }
    }

    fn on_queue_full(&mut self, request_id: RequestId, fx: &mut impl Effects<Self>) {
        if request_id == self.request_id && matches!(self.client, ClientState::Waiting { .. }) {
            fx.arm(Timer::Retry, self.settings.term);
        }
    }

    /// Returns the remaining lease time on the local wall clock, minus the margin.
    fn remaining_time(&self, expires_at: LocalTime, fx: &mut impl Effects<Self>) -> SimDuration {
        let remaining = expires_at.since(fx.now()).as_nanos();
        SimDuration::from_nanos(remaining.saturating_sub(self.settings.margin.as_nanos()))
    }

    fn on_lease_expired(&mut self, fx: &mut impl Effects<Self>) {
        if let ClientState::Holding { expires_at: Some(expires_at) } = self.client {
            // The wall clock may have been set back.
            let remaining = self.remaining_time(expires_at, fx);
            if remaining > SimDuration::ZERO {
                return fx.arm(Timer::LeaseExpired, remaining);
            }
        }
        // No message is needed, because the manager's own timer expires the lease.
        self.client = ClientState::Idle;
        fx.indicate(Indication::Expired);
    }
}

/// Manager role.
impl<Q: AtLeast<Reliable>> LeaseManager<Q> {
    fn on_acquire_request(
        &mut self,
        from: NodeId,
        request_id: RequestId,
        fx: &mut impl Effects<Self>,
    ) {
        match self.manager.lease {
            LeaseState::Offered(to, known_id) if to == from && known_id == request_id => {
                return self.grant(from, request_id, fx);
            }
            LeaseState::Offered(to, known_id) | LeaseState::Granted(to, known_id) if to == from => {
                if request_id <= known_id {
                    return;
                }
                // A newer request implies that the client has given up the old one. The release of
                // the old request is still in flight or was never sent.
                self.free_lease(fx);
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
        let checks_owner = self.settings.bug != Some(Bug::SkipsOwnerCheck);
        let is_released =
            |to: NodeId, known_id: RequestId| !checks_owner || to == from && known_id <= request_id;
        self.manager.queue.retain(|(to, known_id)| !(*to == from && *known_id <= request_id));
        match self.manager.lease {
            LeaseState::Offered(to, known_id) | LeaseState::Granted(to, known_id)
                if is_released(to, known_id) =>
            {
                self.free_lease(fx);
                self.offer_to_next(fx);
            }
            _ => (),
        }
    }

    fn on_term_expired(&mut self, fx: &mut impl Effects<Self>) {
        if matches!(self.manager.lease, LeaseState::Granted(..)) {
            fx.mark("lease_expired");
        }
        self.manager.lease = LeaseState::Free;
        self.offer_to_next(fx);
    }

    fn grant(&mut self, to: NodeId, request_id: RequestId, fx: &mut impl Effects<Self>) {
        self.manager.lease = LeaseState::Granted(to, request_id);
        fx.arm(Timer::TermExpired, self.settings.term);
        let grant = if self.settings.use_wall_clock {
            Message::GrantUntil(request_id, fx.now().after(self.settings.term))
        } else {
            Message::Grant(request_id)
        };
        fx.send(to, grant);
    }

    fn free_lease(&mut self, fx: &mut impl Effects<Self>) {
        self.manager.lease = LeaseState::Free;
        fx.disarm(Timer::TermExpired);
    }

    fn enqueue(&mut self, from: NodeId, request_id: RequestId, fx: &mut impl Effects<Self>) {
        let queue = &mut self.manager.queue;
        if let Some((_, known_id)) = queue.iter_mut().find(|(to, _)| *to == from) {
            *known_id = request_id.max(*known_id);
        } else if queue.len() < self.settings.max_queue_length as usize {
            queue.push_back((from, request_id));
        } else {
            fx.mark("lease_queue_full");
            fx.send(from, Message::QueueFull(request_id));
        }
    }

    /// If the lease is free, offers it to the first queued client. The offer expires after one
    /// term.
    fn offer_to_next(&mut self, fx: &mut impl Effects<Self>) {
        if self.manager.lease != LeaseState::Free {
            return;
        }
        if let Some((to, request_id)) = self.manager.queue.pop_front() {
            self.manager.lease = LeaseState::Offered(to, request_id);
            fx.arm(Timer::TermExpired, self.settings.term);
            fx.send(to, Message::Offer(request_id));
        }
    }
}

impl ProtocolSpec for LeaseManagerSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "LeaseManager",
        description: "distributed lock with time-limited leases",
        messages: MessageComplexity::Approximate("2 per lease, 4 after queueing"),
        source: "Gray, Cheriton 1989",
        layers: &["LeaseManager"],
        fault_model: FaultModel::CrashRecovery,
        // A release also withdraws a request that a fault has delayed, so one client may get nothing.
        template: Template {
            workload: &[
                r#"(at: "1ms", node: 1, do: Acquire)"#,
                r#"(at: "501ms", node: 1, do: Release)"#,
                r#"(at: "1s", node: 2, do: Acquire)"#,
                r#"(at: "2s", node: 2, do: Release)"#,
            ],
            ..Template::LONG_DEADLINE
        },
        ..ProtocolInfo::DEFAULT
    };
    type Port = Lease;
    type Links = Reliable;

    fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        let tolerance =
            FaultTolerance { max_faulty: nodes.saturating_sub(1), rule: "all but the manager" };
        // Fault injection makes each clock up to 10% fast or slow, so two clocks can drift apart by
        // 20% of the lease term. The margin must cover that difference.
        let exceeds_margin = self.margin.saturating_mul(5) < self.term;
        FaultAssumptions::from(tolerance)
            .exclude(FaultFamily::Pauses, "a paused holder can outlive its lease")
            .exclude_if(
                self.use_wall_clock,
                FaultFamily::Clocks,
                "`wall_clock` assumes synchronized clocks",
            )
            .exclude_if(exceeds_margin, FaultFamily::Clocks, "a drift can exceed `margin`")
    }

    fn roles(&self) -> Vec<Role> {
        vec![
            Role::exactly(self.manager.0, "client").numbered(),
            Role::exactly(1, "manager").numbered().faulty(0),
            Role::at_least(0, "client").numbered(),
        ]
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        LeaseManager::new(self)
    }
}

impl LeaseManagerSettings {
    fn validate(&self, reader: &dyn Reader) {
        if self.margin >= self.term {
            let title = "the margin leaves no time to hold the lease";
            let label = format!("must be shorter than the term, {}", self.term);
            reader.error(ErrorKind::OutOfRange, "margin", title, label);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;
    use kernel::test_harness::TestHarness;

    type Process = LeaseManager<Reliable>;
    type TestEffect = Effect<Process>;

    const TERM: SimDuration = SimDuration::from_millis(10);

    /// Boots process `me` of 3. Process 0 is the manager, the term is 10 ms, and the margin is 2
    /// ms.
    fn boot_process(me: u32) -> TestHarness<Process> {
        let mut harness = TestHarness::new(LeaseManager::new(LeaseManagerSettings {
            manager: NodeId(0),
            term: TERM,
            margin: SimDuration::from_millis(2),
            max_queue_length: 1,
            use_wall_clock: false,
            bug: None,
        }));
        harness.as_node(NodeId(me), 3).boot();
        harness
    }

    fn request_id(number: u32) -> RequestId {
        RequestId { incarnation: 0, number }
    }

    fn send_effect(to: u32, msg: Message) -> TestEffect {
        let to = Group::One(NodeId(to));
        Effect::Request(Transmit { to, msg })
    }

    fn receive(harness: &mut TestHarness<Process>, from: u32, msg: Message) -> Vec<TestEffect> {
        let from = NodeId(from);
        harness.indication(Arrival { from, msg }).effects()
    }

    fn arm_term_effect() -> TestEffect {
        Effect::Arm(Timer::TermExpired, TERM)
    }

    use Message::{AcquireRequest, Grant, Offer, QueueFull, ReleaseRequest};
    use Request::{Acquire, Release};

    /// The usable term of 8 ms starts when the client sends the request, so 5 ms remain when the
    /// grant arrives.
    #[test]
    fn client_measures_term_from_request_time() {
        let mut client = boot_process(1);
        let request_effects = client.request(Acquire).effects();
        assert_eq!(request_effects, [send_effect(0, AcquireRequest(request_id(1)))]);
        assert_eq!(client.request(Acquire).effects(), [], "a request is already pending");
        client.advance(SimDuration::from_millis(3));
        assert_eq!(
            receive(&mut client, 0, Grant(request_id(1))),
            [
                Effect::Arm(Timer::LeaseExpired, SimDuration::from_millis(5)),
                Effect::Indicate(Indication::Acquired)
            ]
        );
        assert_eq!(client.request(Acquire).effects(), [], "the client already holds the lease");
        let end = client.timer(Timer::LeaseExpired).effects();
        assert_eq!(end, [Effect::Indicate(Indication::Expired)]);
        let request_effects = client.request(Acquire).effects();
        assert_eq!(request_effects, [send_effect(0, AcquireRequest(request_id(2)))]);
    }

    #[test]
    fn client_releases_expired_grant_and_retries() {
        let mut client = boot_process(1);
        client.request(Acquire).advance(SimDuration::from_millis(8)).effects();
        let retry = [
            send_effect(0, ReleaseRequest(request_id(1))),
            send_effect(0, AcquireRequest(request_id(2))),
        ];
        assert_eq!(receive(&mut client, 0, Grant(request_id(1))), retry);
        assert_eq!(client.marks(), ["grant_expired"]);
        client.advance(SimDuration::from_millis(7));
        let grant_effects = receive(&mut client, 0, Grant(request_id(2)));
        assert_eq!(grant_effects[1], Effect::Indicate(Indication::Acquired));
    }

    #[test]
    fn client_releases_grant_for_canceled_request() {
        let mut client = boot_process(1);
        assert_eq!(client.request(Release).effects(), [], "an idle client has nothing to release");
        client.request(Acquire).effects();
        let released = [
            Effect::Disarm(Timer::Retry),
            Effect::Indicate(Indication::Released),
            send_effect(0, ReleaseRequest(request_id(1))),
        ];
        assert_eq!(client.request(Release).effects(), released);
        let release = [send_effect(0, ReleaseRequest(request_id(1)))];
        assert_eq!(receive(&mut client, 0, Grant(request_id(1))), release);
        assert_eq!(receive(&mut client, 0, Offer(request_id(1))), release);
        assert_eq!(receive(&mut client, 2, Grant(request_id(1))), []);
        assert_eq!(client.marks(), ["lease_message_rejected"]);
    }

    #[test]
    fn manager_grants_lease_to_one_client_at_a_time() {
        let mut manager = boot_process(0);
        let granted = [arm_term_effect(), send_effect(1, Grant(request_id(1)))];
        assert_eq!(receive(&mut manager, 1, AcquireRequest(request_id(1))), granted);
        assert_eq!(receive(&mut manager, 2, AcquireRequest(request_id(1))), []);
        let full = [send_effect(0, QueueFull(request_id(1)))];
        assert_eq!(receive(&mut manager, 0, AcquireRequest(request_id(1))), full);
        assert_eq!(manager.marks(), ["lease_queue_full"]);
        let offer = [arm_term_effect(), send_effect(2, Offer(request_id(1)))];
        assert_eq!(manager.timer(Timer::TermExpired).effects(), offer);
        assert_eq!(manager.marks(), ["lease_expired"]);
        let granted = [arm_term_effect(), send_effect(2, Grant(request_id(1)))];
        assert_eq!(receive(&mut manager, 2, AcquireRequest(request_id(1))), granted);
        let freed = [Effect::Disarm(Timer::TermExpired)];
        assert_eq!(receive(&mut manager, 2, ReleaseRequest(request_id(1))), freed);
        assert_eq!(receive(&mut manager, 2, ReleaseRequest(request_id(1))), []);
    }

    /// A new request can arrive before the release of the old one. The late release must then have
    /// no effect.
    #[test]
    fn newer_request_implicitly_releases_old_lease() {
        let mut manager = boot_process(0);
        receive(&mut manager, 1, AcquireRequest(request_id(1)));
        receive(&mut manager, 2, AcquireRequest(request_id(1)));
        let offer = [
            Effect::Disarm(Timer::TermExpired),
            arm_term_effect(),
            send_effect(2, Offer(request_id(1))),
        ];
        // The queue holds only one client, and process 2 is already in it.
        let mut effects = receive(&mut manager, 1, AcquireRequest(request_id(2)));
        assert_eq!(effects.remove(1), send_effect(1, QueueFull(request_id(2))));
        assert_eq!(effects, offer);
        assert_eq!(receive(&mut manager, 1, ReleaseRequest(request_id(1))), []);
        let granted = [arm_term_effect(), send_effect(2, Grant(request_id(1)))];
        assert_eq!(receive(&mut manager, 2, AcquireRequest(request_id(1))), granted);
    }

    #[test]
    fn restarted_manager_waits_one_term() {
        let mut manager = boot_process(0);
        let boot = Boot { disk: (), incarnation: 1 };
        let restarted = Effect::Request(Transmit { to: Group::Others, msg: Message::Restarted });
        assert_eq!(manager.boot_with(boot).effects(), [arm_term_effect(), restarted]);
        assert_eq!(receive(&mut manager, 1, AcquireRequest(request_id(1))), []);
        let offer = [arm_term_effect(), send_effect(1, Offer(request_id(1)))];
        assert_eq!(manager.timer(Timer::TermExpired).effects(), offer);
        assert_eq!(manager.marks(), ["manager_grace_period"]);
    }
}
