//! A caller: makes attempts, waits, and tells the outcome.
//!
//! A part of [clients](super::Client), and of [servers](super::Server) that ask others. A call is reported as rejected only
//! if every attempt was rejected and the links cannot duplicate a request. Otherwise the outcome of a call without a reply is unknown.

mod choice;

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use abstractions::rpc::{Cause, Key, Outcome, Service};
use sim_core::kernel::prelude::*;

use super::breaker::{Breaker, Permit};
use super::budget::Budget;
use super::message::{Answer, CallId, Message, Timer};
use super::policy::Policy;

/// A process that calls others.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Caller<S: Service> {
    policy: Policy,
    servers: Vec<NodeId>,
    incarnation: u32,
    /// The number of the last call.
    calls: u32,
    /// Whose turn it is, or who leads.
    turn: u32,
    budget: Option<Budget>,
    breakers: BTreeMap<NodeId, Breaker>,
    open: BTreeMap<u32, OpenCall<S::Request>>,
}

/// A call that is to be made.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct NewCall<Q> {
    /// Whose operation it is.
    pub key: Key,
    /// What is to be carried out.
    pub request: Q,
    /// The one server that can do it; `None`: any.
    pub by: Option<NodeId>,
    /// Until when, on the monotonic clock.
    pub until: Option<LocalTime>,
    /// The client's watermark; `None`: this process is the client.
    pub done_below: Option<u32>,
}

/// A call that has not ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct OpenCall<Q> {
    call: NewCall<Q>,
    sent: Vec<Attempt>,
    retries: u32,
    /// The wait before the last retry.
    waited: Option<Span>,
    /// It backs off, or waits for an answer.
    backs_off: bool,
    /// How often it was sent elsewhere since it last backed off.
    sent_on: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Attempt {
    to: NodeId,
    at: LocalTime,
    /// What the breaker before the server let it through with.
    permit: Option<Permit>,
    state: State,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum State {
    Waits,
    Answered,
    TimedOut,
    Refused,
    /// The server does not know either.
    Unknown,
}

/// A call that has ended.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Ended<Q, R> {
    /// Its number at this caller.
    pub number: u32,
    /// Whose operation it was.
    pub key: Key,
    /// What was to be carried out.
    pub request: Q,
    /// How it ended.
    pub outcome: Outcome<R>,
    /// How often it was sent.
    pub attempts: u32,
}

type EndedOf<S> = Ended<<S as Service>::Request, <S as Service>::Reply>;

impl<S: Service> Caller<S> {
    /// A caller of these servers.
    ///
    /// # Panics
    /// If there are none.
    #[must_use]
    pub fn new(policy: Policy, servers: Vec<NodeId>) -> Self {
        assert!(!servers.is_empty(), "a caller calls somebody");
        Caller {
            budget: policy.budget.map(Budget::new),
            policy,
            servers,
            incarnation: 0,
            calls: 0,
            turn: 0,
            breakers: BTreeMap::new(),
            open: BTreeMap::new(),
        }
    }

    /// A new life begins.
    pub const fn boot(&mut self, incarnation: u32) {
        self.incarnation = incarnation;
    }

    /// Its life.
    pub const fn incarnation(&self) -> u32 {
        self.incarnation
    }

    /// What it does when no answer comes.
    pub const fn policy(&self) -> &Policy {
        &self.policy
    }

    /// Whom it calls.
    pub fn servers(&self) -> &[NodeId] {
        &self.servers
    }

    /// The number of the next call.
    pub const fn next(&self) -> u32 {
        self.calls + 1
    }

    /// How many calls are open.
    pub fn under_way(&self) -> usize {
        self.open.len()
    }

    /// Until when a call that begins now may take: the policy's deadline, or what is left of the one that came along.
    pub fn until<P: Protocol>(
        &self,
        given: Option<LocalTime>,
        fx: &mut impl Effects<P>,
    ) -> Option<LocalTime> {
        let given = given.filter(|_| self.policy.propagates);
        let Some(own) = self.policy.deadline else {
            return given;
        };
        let own = fx.monotonic().after(own);
        Some(given.map_or(own, |given| given.min(own)))
    }

    /// Begins a call; gives its end if it has ended at once.
    pub fn call<P, Q>(
        &mut self,
        call: NewCall<S::Request>,
        fx: &mut impl Effects<P>,
    ) -> Option<EndedOf<S>>
    where
        P: Protocol<Needs = Link<Message<S::Request, S::Reply>, Q>, Timer = Timer>,
        Q: Guarantee,
    {
        self.calls += 1;
        let number = self.calls;
        let is_full = |most| self.open.len() >= most as usize;
        let fails = if self.policy.in_flight.is_some_and(is_full) {
            fx.mark("too_many_calls");
            Some(Cause::TooMany)
        } else if call.until.is_some_and(|until| until <= fx.monotonic()) {
            Some(Cause::TooLate)
        } else {
            None
        };
        let open = OpenCall {
            call,
            sent: Vec::new(),
            retries: 0,
            waited: None,
            backs_off: false,
            sent_on: 0,
        };
        if let Some(cause) = fails {
            return Some(open.ended(number, Outcome::Failed(cause)));
        }
        if let Some(budget) = &mut self.budget {
            budget.deposit();
        }
        self.open.insert(number, open);
        let ended = self.send(number, fx);
        if let (None, Some(hedge)) = (&ended, self.policy.hedge) {
            fx.arm(Timer::Hedge(number), hedge.after);
        }
        ended
    }

    /// An answer is there.
    pub fn on_reply<P, Q>(
        &mut self,
        from: NodeId,
        reply: (CallId, u32, Answer<S::Reply>),
        fx: &mut impl Effects<P>,
    ) -> Option<EndedOf<S>>
    where
        P: Protocol<Needs = Link<Message<S::Request, S::Reply>, Q>, Timer = Timer>,
        Q: Guarantee,
    {
        let (call_id, attempt, answer) = reply;
        let (number, now) = (call_id.number, fx.monotonic());
        let place = attempt.checked_sub(1)? as usize;
        let open = self.open.get_mut(&number);
        let open = open.filter(|_| call_id.incarnation == self.incarnation)?;
        let sent = open.sent.get_mut(place).filter(|sent| sent.to == from)?;
        let (was, permit) = (sent.state, sent.permit);
        if was == State::TimedOut && self.policy.cancels {
            return None;
        }
        sent.state = match &answer {
            Answer::Done(_) | Answer::Expired => State::Answered,
            Answer::Refused | Answer::Elsewhere(_) => State::Refused,
            Answer::Unknown => State::Unknown,
        };
        match answer {
            Answer::Done(reply) => {
                let retried = open.retries > 0;
                self.succeeded(from, permit, fx);
                if retried {
                    fx.mark("retry_succeeded");
                }
                return self.end(number, Outcome::Success(reply), fx);
            }
            Answer::Expired => {
                self.succeeded(from, permit, fx);
                return self.end(number, Outcome::Expired, fx);
            }
            // Once an attempt has timed out it has been counted.
            Answer::Elsewhere(Some(leader)) => {
                self.succeeded(from, permit, fx);
                if self.sends_on(number, from, leader) {
                    return self.send(number, fx);
                }
            }
            Answer::Refused | Answer::Unknown | Answer::Elsewhere(None) if was == State::Waits => {
                self.failed(from, permit, now, fx);
            }
            Answer::Refused | Answer::Unknown | Answer::Elsewhere(None) => (),
        }
        let open = &self.open[&number];
        let waits = open.sent.iter().any(|sent| sent.state == State::Waits);
        if waits || open.backs_off {
            return None;
        }
        self.retry(number, fx)
    }

    /// The timer of a call has run out.
    pub fn on_attempt<P, Q>(&mut self, number: u32, fx: &mut impl Effects<P>) -> Option<EndedOf<S>>
    where
        P: Protocol<Needs = Link<Message<S::Request, S::Reply>, Q>, Timer = Timer>,
        Q: Guarantee,
    {
        let now = fx.monotonic();
        let open = self.open.get_mut(&number)?;
        let is_late = open.call.until.is_some_and(|until| until <= now);
        if open.backs_off && !is_late {
            (open.backs_off, open.sent_on) = (false, 0);
            return self.send(number, fx);
        }
        // A hedge has gone out later, and has time of its own.
        let timeout = self.policy.timeout;
        let mut silent = Vec::new();
        let mut next = None;
        for sent in open
            .sent
            .iter_mut()
            .filter(|sent| sent.state == State::Waits)
        {
            let end = sent.at.after(timeout);
            if is_late || end <= now {
                sent.state = State::TimedOut;
                silent.push((sent.to, sent.permit));
            } else {
                next = Some(next.map_or(end, |next: LocalTime| next.min(end)));
            }
        }
        for (server, permit) in silent {
            if self.policy.cancels {
                let key = self.open[&number].call.key;
                let incarnation = self.incarnation;
                let call_id = CallId {
                    incarnation,
                    number,
                };
                fx.send(server, Message::Cancel { call_id, key });
            }
            fx.mark("timed_out");
            self.failed(server, permit, now, fx);
        }
        if is_late {
            fx.mark("deadline_passed");
            let outcome = self.open[&number].outcome(&self.policy);
            return self.end(number, outcome, fx);
        }
        match next {
            Some(next) => {
                let left = self.left(number, fx);
                let wait = next.since(now);
                fx.arm(
                    Timer::Attempt(number),
                    left.map_or(wait, |left| left.min(wait)),
                );
                None
            }
            None => self.retry(number, fx),
        }
    }

    /// It is time to ask another server as well.
    pub fn on_hedge<P, Q>(&mut self, number: u32, fx: &mut impl Effects<P>)
    where
        P: Protocol<Needs = Link<Message<S::Request, S::Reply>, Q>, Timer = Timer>,
        Q: Guarantee,
    {
        let Some(open) = self.open.get(&number) else {
            return;
        };
        let asked = |server: &&NodeId| open.sent.iter().any(|sent| sent.to == **server);
        let first = open.sent.last().map(|sent| sent.to);
        let after = self
            .servers
            .iter()
            .position(|server| Some(*server) == first);
        let turned = self
            .servers
            .iter()
            .cycle()
            .skip(after.map_or(0, |at| at + 1));
        let other = turned
            .take(self.servers.len())
            .find(|server| !asked(server));
        if let (Some(other), None, false) = (other.copied(), open.call.by, open.backs_off)
            && self.has_budget(fx)
            && let Some(permit) = self.admits(other, fx)
        {
            self.withdraw(fx);
            fx.mark("hedged");
            self.transmit(number, other, permit, fx);
        }
    }

    /// Sends an attempt, to whom it is the turn of.
    fn send<P, Q>(&mut self, number: u32, fx: &mut impl Effects<P>) -> Option<EndedOf<S>>
    where
        P: Protocol<Needs = Link<Message<S::Request, S::Reply>, Q>, Timer = Timer>,
        Q: Guarantee,
    {
        let Some((to, permit)) = self.choose(number, fx) else {
            fx.mark("breaker_refused");
            let open = &self.open[&number];
            let outcome = match open.sent.is_empty() {
                true => Outcome::Failed(Cause::BreakerOpen),
                false => open.outcome(&self.policy),
            };
            return self.end(number, outcome, fx);
        };
        self.transmit(number, to, permit, fx);
        let left = self.left(number, fx);
        let timeout = self.policy.timeout;
        fx.arm(
            Timer::Attempt(number),
            left.map_or(timeout, |left| left.min(timeout)),
        );
        None
    }

    fn transmit<P, Q>(
        &mut self,
        number: u32,
        to: NodeId,
        permit: Option<Permit>,
        fx: &mut impl Effects<P>,
    ) where
        P: Protocol<Needs = Link<Message<S::Request, S::Reply>, Q>, Timer = Timer>,
        Q: Guarantee,
    {
        let (left, at) = (self.left(number, fx), fx.monotonic());
        let says = self.policy.propagates;
        let done_below = self.open.keys().next().copied().unwrap_or(number);
        let incarnation = self.incarnation;
        let Some(open) = self.open.get_mut(&number) else {
            return;
        };
        open.sent.push(Attempt {
            to,
            at,
            permit,
            state: State::Waits,
        });
        let call = &open.call;
        let request = Message::Request {
            call_id: CallId {
                incarnation,
                number,
            },
            attempt: u32::try_from(open.sent.len()).unwrap_or(u32::MAX),
            key: call.key,
            done_below: call.done_below.unwrap_or(done_below),
            left: left.filter(|_| says),
            request: call.request.clone(),
        };
        fx.send(to, request);
    }

    /// How long a call may still take.
    fn left<P: Protocol>(&self, number: u32, fx: &mut impl Effects<P>) -> Option<Span> {
        let until = self.open.get(&number)?.call.until?;
        Some(until.since(fx.monotonic()))
    }

    /// No attempt is under way: tries again after a while, or gives up.
    fn retry<P, Q>(&mut self, number: u32, fx: &mut impl Effects<P>) -> Option<EndedOf<S>>
    where
        P: Protocol<Needs = Link<Message<S::Request, S::Reply>, Q>, Timer = Timer>,
        Q: Guarantee,
    {
        let open = self.open.get(&number)?;
        if open.retries >= self.policy.retries || !self.withdraw(fx) {
            let outcome = self.open[&number].outcome(&self.policy);
            return self.end(number, outcome, fx);
        }
        let (retries, waited) = (self.open[&number].retries, self.open[&number].waited);
        let wait = self.policy.backoff.draw(retries, waited, fx);
        let left = self.left(number, fx);
        let open = self.open.get_mut(&number)?;
        open.retries += 1;
        open.waited = Some(wait);
        if wait == Span::ZERO && left != Some(Span::ZERO) {
            return self.send(number, fx);
        }
        open.backs_off = true;
        fx.arm(
            Timer::Attempt(number),
            left.map_or(wait, |left| left.min(wait)),
        );
        None
    }

    /// A call has ended: whoever still works on it may stop.
    fn end<P, Q>(
        &mut self,
        number: u32,
        outcome: Outcome<S::Reply>,
        fx: &mut impl Effects<P>,
    ) -> Option<EndedOf<S>>
    where
        P: Protocol<Needs = Link<Message<S::Request, S::Reply>, Q>, Timer = Timer>,
        Q: Guarantee,
    {
        let open = self.open.remove(&number)?;
        fx.disarm(Timer::Attempt(number));
        let Some(hedge) = self.policy.hedge else {
            return Some(open.ended(number, outcome));
        };
        fx.disarm(Timer::Hedge(number));
        let (now, incarnation) = (fx.monotonic(), self.incarnation);
        for sent in &open.sent {
            if sent.state == State::Waits {
                // A hedge has overtaken it: to the breaker it is one that failed.
                self.failed(sent.to, sent.permit, now, fx);
            }
            if hedge.cancels && matches!(sent.state, State::Waits | State::TimedOut) {
                let key = open.call.key;
                let call_id = CallId {
                    incarnation,
                    number,
                };
                fx.send(sent.to, Message::Cancel { call_id, key });
            }
        }
        Some(open.ended(number, outcome))
    }
}

impl<Q> OpenCall<Q> {
    /// Returns the outcome of a call that ends without a reply.
    fn outcome<R>(&self, policy: &Policy) -> Outcome<R> {
        let is_rejected = |sent: &Attempt| sent.state == State::Refused && !policy.links_duplicate;
        match self.sent.iter().all(is_rejected) {
            true => Outcome::Refused,
            false => Outcome::Unknown,
        }
    }

    fn ended<R>(self, number: u32, outcome: Outcome<R>) -> Ended<Q, R> {
        Ended {
            number,
            key: self.call.key,
            request: self.call.request,
            outcome,
            attempts: u32::try_from(self.sent.len()).unwrap_or(u32::MAX),
        }
    }
}
