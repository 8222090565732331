//! Leases from one manager, held by the clock.
//!
//! Source: Gray and Cheriton 1989 (SOSP), with a queue. Needs perfect links, offers a lease. One process grants the lease to
//! one process at a time, for a term on its own monotonic clock. A holder counts its term from when it *sent* the request,
//! on its own monotonic clock, and stops a margin before the end; no message has to arrive for that. Whoever waited in the
//! queue is called when its turn comes and asks anew, for its first request may be older than a term.
//! Cost: 2 messages a lease, 4 if the asker had to wait, 1 to release; two message delays, or two after the turn has come.
//! Model: crash-recovery, with a correct manager for liveness; after a restart the manager grants nothing for a term, and
//! notifies all clients so that they repeat their pending requests.
//! Where it fails: two hold at once if a holder's clock is slow, or the manager's fast, by more than the margin over a
//! term, and if a holder is paused: it does not look at its clock before it acts. No token fences off what a former holder
//! still does. Two lessons are settings: a lease by wall clocks, which have to agree, and a
//! manager that frees the lease for whoever asks.

use alloc::collections::VecDeque;
use core::fmt;
use core::marker::PhantomData;

use abstractions::lease::{Demand, Lease, Notice};
use serde::{Deserialize, Serialize};
use sim_core::kernel::prelude::*;

/// The settings of the lease, the same at all processes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Settings {
    /// Who grants it.
    pub manager: NodeId,
    /// How long it is granted for, on the manager's clock.
    pub term: Span,
    /// How long before its end a holder gives it up, on the holder's clock; shorter than the term.
    pub margin: Span,
    /// How many may wait for their turn; who finds the queue full asks again after a term.
    pub queue_max: u32,
    /// A grant says until when it lasts on the manager's wall clock, and a holder looks at its own: both have to agree.
    pub by_wall_clock: bool,
    /// The manager frees the lease only for who holds it. Else whoever releases late frees the lease of another.
    pub checks_owner: bool,
}

/// Which request a message is about. Of two requests of one process the later one has the larger id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RequestId {
    /// The life of the process that asks: it counts anew after a crash.
    pub incarnation: u32,
    /// Its requests in this life, from 1.
    pub number: u32,
}

impl fmt::Display for RequestId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.incarnation, self.number)
    }
}

/// What the layer puts on the wire.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Message {
    /// To the manager: may I have it?
    Ask(RequestId),
    /// To the manager: I hold it or wait for it no longer.
    GiveUp(RequestId),
    /// From the manager: it is yours.
    Grant(RequestId),
    /// From the manager: it is your turn, ask again.
    Turn(RequestId),
    /// From the manager: there are too many before you.
    Full(RequestId),
    /// From the manager: it is yours, until its wall clock shows this.
    GrantUntil(RequestId, LocalTime),
    /// From the manager: it has restarted and lost its queue.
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

/// The timers of the layer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Timer {
    /// A holder: the lease is over.
    End,
    /// Who found the queue full: ask again.
    Again,
    /// The manager: what it has granted is over.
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

/// One process: a client, and the manager too if the settings say so.
///
/// A client marks `grant_came_too_late`. The manager marks `lease_ran_out` when a term ends that nobody gave up before,
/// `lease_queue_full`, and `manager_waits` when it has crashed and lets a term pass. Both mark `lease_message_refused`
/// for what is not for them.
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
    /// It neither holds the lease nor waits for it.
    Idle,
    /// It has asked, at this reading of its clock in nanoseconds.
    Waits { asked_ns: i64 },
    Holds {
        /// When its wall clock shows this the lease is over, if that is what counts.
        until: Option<LocalTime>,
    },
}

/// The state of the manager.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct ManagerState {
    lease: State,
    /// Who waits, each once.
    queue: VecDeque<(NodeId, RequestId)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum State {
    Free,
    /// Kept for a process whose turn it is.
    Offered(NodeId, RequestId),
    Granted(NodeId, RequestId),
    /// The manager has crashed and does not know.
    Unknown,
}

impl<Q> LeaseManager<Q> {
    /// A process that knows of no lease.
    ///
    /// # Panics
    /// If the margin is not shorter than the term.
    #[must_use]
    pub fn new(settings: Settings) -> Self {
        assert!(
            settings.margin < settings.term,
            "a margin of {} leaves nothing of a term of {}",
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
                lease: State::Free,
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
            Event::Request(Demand::Acquire) => self.on_acquire(fx),
            Event::Request(Demand::Release) => self.on_release(fx),
            Event::Indication(Arrival { from, msg }) => match msg {
                Message::Ask(request_id) if fx.me() == self.settings.manager => {
                    self.on_ask(from, request_id, fx)
                }
                Message::GiveUp(request_id) if fx.me() == self.settings.manager => {
                    self.on_give_up(from, request_id, fx)
                }
                Message::Grant(request_id) if from == self.settings.manager => {
                    self.on_grant(request_id, None, fx)
                }
                Message::GrantUntil(request_id, until) if from == self.settings.manager => {
                    self.on_grant(request_id, Some(until), fx)
                }
                Message::Turn(request_id) if from == self.settings.manager => {
                    self.on_turn(request_id, fx)
                }
                Message::Full(request_id) if from == self.settings.manager => {
                    self.on_full(request_id, fx)
                }
                Message::Restarted if from == self.settings.manager => self.on_restarted(fx),
                _ => fx.mark("lease_message_refused"),
            },
            Event::Timer(Timer::End) => self.on_end(fx),
            Event::Timer(Timer::Again) => self.ask(fx),
            Event::Timer(Timer::Term) => self.on_term(fx),
        }
    }
}

/// The client.
impl<Q: AtLeast<Perfect>> LeaseManager<Q> {
    fn on_boot(&mut self, boot: Boot<()>, fx: &mut impl Effects<Self>) {
        self.request_id.incarnation = boot.incarnation;
        if boot.is_recovery() && fx.me() == self.settings.manager {
            // What it granted before the crash may still be held.
            self.manager.lease = State::Unknown;
            fx.mark("manager_waits");
            fx.arm(Timer::Term, self.settings.term);
            fx.send(Group::Others, Message::Restarted);
        }
    }

    /// Repeats a pending request. It needs a new id, because a grant for the old one may still be in flight.
    fn on_restarted(&mut self, fx: &mut impl Effects<Self>) {
        if matches!(self.client, ClientState::Waits { .. }) {
            fx.disarm(Timer::Again);
            self.request_id.number += 1;
            self.ask(fx);
        }
    }

    fn on_acquire(&mut self, fx: &mut impl Effects<Self>) {
        if self.client == ClientState::Idle {
            self.request_id.number += 1;
            self.ask(fx);
        }
    }

    /// From now on the client counts.
    fn ask(&mut self, fx: &mut impl Effects<Self>) {
        let asked_ns = fx.monotonic().as_nanos();
        self.client = ClientState::Waits { asked_ns };
        fx.send(self.settings.manager, Message::Ask(self.request_id));
    }

    fn on_release(&mut self, fx: &mut impl Effects<Self>) {
        match self.client {
            ClientState::Idle if self.settings.checks_owner => return,
            // Its lease is over, and it does not know better.
            ClientState::Idle => {
                return fx.send(self.settings.manager, Message::GiveUp(self.request_id));
            }
            ClientState::Waits { .. } => fx.disarm(Timer::Again),
            ClientState::Holds { .. } => fx.disarm(Timer::End),
        }
        self.client = ClientState::Idle;
        // It says so before the manager can know.
        fx.indicate(Notice::Released);
        fx.send(self.settings.manager, Message::GiveUp(self.request_id));
    }

    fn on_grant(
        &mut self,
        request_id: RequestId,
        until: Option<LocalTime>,
        fx: &mut impl Effects<Self>,
    ) {
        let asked_ns = match self.client {
            ClientState::Waits { asked_ns } if request_id == self.request_id => asked_ns,
            ClientState::Holds { .. } if request_id == self.request_id => return,
            _ => return fx.send(self.settings.manager, Message::GiveUp(request_id)),
        };
        let Settings { term, margin, .. } = self.settings;
        let left = match until {
            Some(until) => self.left(until, fx),
            None => {
                let mine = Span::from_nanos(term.as_nanos() - margin.as_nanos());
                let end = LocalTime::from_nanos(asked_ns).after(mine);
                end.since(fx.monotonic())
            }
        };
        if left > Span::ZERO {
            self.client = ClientState::Holds { until };
            fx.arm(Timer::End, left);
            fx.indicate(Notice::Acquired);
        } else {
            fx.mark("grant_came_too_late");
            fx.send(self.settings.manager, Message::GiveUp(request_id));
            self.request_id.number += 1;
            self.ask(fx);
        }
    }

    fn on_turn(&mut self, request_id: RequestId, fx: &mut impl Effects<Self>) {
        match self.client {
            ClientState::Waits { .. } if request_id == self.request_id => self.ask(fx),
            // It gave up, but the manager heard of the request only afterwards.
            _ => fx.send(self.settings.manager, Message::GiveUp(request_id)),
        }
    }

    fn on_full(&mut self, request_id: RequestId, fx: &mut impl Effects<Self>) {
        if request_id == self.request_id && matches!(self.client, ClientState::Waits { .. }) {
            fx.arm(Timer::Again, self.settings.term);
        }
    }

    /// How much of a lease is left by its wall clock.
    fn left(&self, until: LocalTime, fx: &mut impl Effects<Self>) -> Span {
        let left = until.since(fx.now()).as_nanos();
        Span::from_nanos(left.saturating_sub(self.settings.margin.as_nanos()))
    }

    fn on_end(&mut self, fx: &mut impl Effects<Self>) {
        if let ClientState::Holds { until: Some(until) } = self.client {
            // Somebody may have set the clock back.
            let left = self.left(until, fx);
            if left > Span::ZERO {
                return fx.arm(Timer::End, left);
            }
        }
        // The manager's clock tells it as much: no message.
        self.client = ClientState::Idle;
        fx.indicate(Notice::Expired);
    }
}

/// The manager.
impl<Q: AtLeast<Perfect>> LeaseManager<Q> {
    fn on_ask(&mut self, from: NodeId, request_id: RequestId, fx: &mut impl Effects<Self>) {
        match self.manager.lease {
            State::Offered(to, known) if to == from && known == request_id => {
                return self.grant(from, request_id, fx);
            }
            State::Offered(to, known) | State::Granted(to, known) if to == from => {
                if request_id <= known {
                    return;
                }
                // Who asks anew has let go of what it had; that message is on its way, or was never sent.
                self.free(fx);
            }
            _ => (),
        }
        if self.manager.lease == State::Free && self.manager.queue.is_empty() {
            return self.grant(from, request_id, fx);
        }
        self.enqueue(from, request_id, fx);
        self.call_next(fx);
    }

    fn on_give_up(&mut self, from: NodeId, request_id: RequestId, fx: &mut impl Effects<Self>) {
        let checks = self.settings.checks_owner;
        let is_given_up =
            |to: NodeId, known: RequestId| !checks || to == from && known <= request_id;
        self.manager
            .queue
            .retain(|(to, known)| !(*to == from && *known <= request_id));
        match self.manager.lease {
            State::Offered(to, known) | State::Granted(to, known) if is_given_up(to, known) => {
                self.free(fx);
                self.call_next(fx);
            }
            _ => (),
        }
    }

    fn on_term(&mut self, fx: &mut impl Effects<Self>) {
        if matches!(self.manager.lease, State::Granted(..)) {
            fx.mark("lease_ran_out");
        }
        self.manager.lease = State::Free;
        self.call_next(fx);
    }

    fn grant(&mut self, to: NodeId, request_id: RequestId, fx: &mut impl Effects<Self>) {
        self.manager.lease = State::Granted(to, request_id);
        fx.arm(Timer::Term, self.settings.term);
        let grant = match self.settings.by_wall_clock {
            true => Message::GrantUntil(request_id, fx.now().after(self.settings.term)),
            false => Message::Grant(request_id),
        };
        fx.send(to, grant);
    }

    fn free(&mut self, fx: &mut impl Effects<Self>) {
        self.manager.lease = State::Free;
        fx.disarm(Timer::Term);
    }

    fn enqueue(&mut self, from: NodeId, request_id: RequestId, fx: &mut impl Effects<Self>) {
        let queue = &mut self.manager.queue;
        if let Some((_, known)) = queue.iter_mut().find(|(to, _)| *to == from) {
            *known = request_id.max(*known);
        } else if queue.len() < self.settings.queue_max as usize {
            queue.push_back((from, request_id));
        } else {
            fx.mark("lease_queue_full");
            fx.send(from, Message::Full(request_id));
        }
    }

    /// If the lease is free, it is kept for the first in the queue, but for no longer than a term.
    fn call_next(&mut self, fx: &mut impl Effects<Self>) {
        if self.manager.lease != State::Free {
            return;
        }
        if let Some((to, request_id)) = self.manager.queue.pop_front() {
            self.manager.lease = State::Offered(to, request_id);
            fx.arm(Timer::Term, self.settings.term);
            fx.send(to, Message::Turn(request_id));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use alloc::vec::Vec;
    use sim_core::kernel::rig::Rig;

    type Process = LeaseManager<Perfect>;
    type Fx = Effect<Process>;

    const TERM: Span = Span::from_millis(10);

    /// Process `me` of 3; process 0 is the manager, the term 10 ms and the margin 2 ms.
    fn rig(me: u32) -> Rig<Process> {
        let mut rig = Rig::new(LeaseManager::new(Settings {
            manager: NodeId(0),
            term: TERM,
            margin: Span::from_millis(2),
            queue_max: 1,
            by_wall_clock: false,
            checks_owner: true,
        }));
        rig.as_node(NodeId(me), 3).boot();
        rig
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

    fn hear(rig: &mut Rig<Process>, from: u32, msg: Message) -> Vec<Fx> {
        let from = NodeId(from);
        rig.indication(Arrival { from, msg }).effects()
    }

    fn term() -> Fx {
        Effect::Arm(Timer::Term, TERM)
    }

    use Demand::{Acquire, Release};
    use Message::{Ask, Full, GiveUp, Grant, Turn};

    /// The holder's 8 ms began with the request, so 5 are left.
    #[test]
    fn a_holder_counts_from_its_request() {
        let mut client = rig(1);
        let asked = client.request(Acquire).effects();
        assert_eq!(asked, [send(0, Ask(request_id(1)))]);
        assert_eq!(client.request(Acquire).effects(), [], "it has asked");
        client.wait(Span::from_millis(3));
        assert_eq!(
            hear(&mut client, 0, Grant(request_id(1))),
            [
                Effect::Arm(Timer::End, Span::from_millis(5)),
                Effect::Indicate(Notice::Acquired)
            ]
        );
        assert_eq!(client.request(Acquire).effects(), [], "it holds");
        let end = client.timer(Timer::End).effects();
        assert_eq!(end, [Effect::Indicate(Notice::Expired)]);
        let asked = client.request(Acquire).effects();
        assert_eq!(asked, [send(0, Ask(request_id(2)))]);
    }

    #[test]
    fn a_grant_that_comes_too_late_is_worth_nothing() {
        let mut client = rig(1);
        client.request(Acquire).wait(Span::from_millis(8)).effects();
        let again = [send(0, GiveUp(request_id(1))), send(0, Ask(request_id(2)))];
        assert_eq!(hear(&mut client, 0, Grant(request_id(1))), again);
        assert_eq!(client.marks(), ["grant_came_too_late"]);
        client.wait(Span::from_millis(7));
        let held = hear(&mut client, 0, Grant(request_id(2)));
        assert_eq!(held[1], Effect::Indicate(Notice::Acquired));
    }

    #[test]
    fn what_is_no_longer_wanted_is_given_back() {
        let mut client = rig(1);
        assert_eq!(client.request(Release).effects(), [], "nothing to release");
        client.request(Acquire).effects();
        let released = [
            Effect::Disarm(Timer::Again),
            Effect::Indicate(Notice::Released),
            send(0, GiveUp(request_id(1))),
        ];
        assert_eq!(client.request(Release).effects(), released);
        let back = [send(0, GiveUp(request_id(1)))];
        assert_eq!(hear(&mut client, 0, Grant(request_id(1))), back);
        assert_eq!(hear(&mut client, 0, Turn(request_id(1))), back);
        assert_eq!(hear(&mut client, 2, Grant(request_id(1))), []);
        assert_eq!(client.marks(), ["lease_message_refused"]);
    }

    #[test]
    fn the_manager_grants_to_one_at_a_time() {
        let mut manager = rig(0);
        let granted = [term(), send(1, Grant(request_id(1)))];
        assert_eq!(hear(&mut manager, 1, Ask(request_id(1))), granted);
        assert_eq!(hear(&mut manager, 2, Ask(request_id(1))), []);
        let full = [send(0, Full(request_id(1)))];
        assert_eq!(hear(&mut manager, 0, Ask(request_id(1))), full);
        assert_eq!(manager.marks(), ["lease_queue_full"]);
        let turn = [term(), send(2, Turn(request_id(1)))];
        assert_eq!(manager.timer(Timer::Term).effects(), turn);
        assert_eq!(manager.marks(), ["lease_ran_out"]);
        let granted = [term(), send(2, Grant(request_id(1)))];
        assert_eq!(hear(&mut manager, 2, Ask(request_id(1))), granted);
        let freed = [Effect::Disarm(Timer::Term)];
        assert_eq!(hear(&mut manager, 2, GiveUp(request_id(1))), freed);
        assert_eq!(hear(&mut manager, 2, GiveUp(request_id(1))), []);
    }

    /// Messages may overtake each other: what was given up stays given up.
    #[test]
    fn who_asks_anew_has_let_go() {
        let mut manager = rig(0);
        hear(&mut manager, 1, Ask(request_id(1)));
        hear(&mut manager, 2, Ask(request_id(1)));
        let turn = [
            Effect::Disarm(Timer::Term),
            term(),
            send(2, Turn(request_id(1))),
        ];
        // The queue has room for process 2 alone.
        let mut others = hear(&mut manager, 1, Ask(request_id(2)));
        assert_eq!(others.remove(1), send(1, Full(request_id(2))));
        assert_eq!(others, turn);
        assert_eq!(hear(&mut manager, 1, GiveUp(request_id(1))), []);
        let granted = [term(), send(2, Grant(request_id(1)))];
        assert_eq!(hear(&mut manager, 2, Ask(request_id(1))), granted);
    }

    #[test]
    fn a_manager_that_has_crashed_lets_a_term_pass() {
        let mut manager = rig(0);
        let boot = Boot {
            disk: (),
            incarnation: 1,
        };
        let restarted = Effect::Request(Transmit {
            to: Group::Others,
            msg: Message::Restarted,
        });
        assert_eq!(manager.boot_with(boot).effects(), [term(), restarted]);
        assert_eq!(hear(&mut manager, 1, Ask(request_id(1))), []);
        let turn = [term(), send(1, Turn(request_id(1)))];
        assert_eq!(manager.timer(Timer::Term).effects(), turn);
        assert_eq!(manager.marks(), ["manager_waits"]);
    }
}
