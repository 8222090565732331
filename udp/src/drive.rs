//! The loop: feeds an engine with time and with what comes in, and lets out what it did.
//!
//! A loop that was stopped for a while does not take its own absence for that of others. It reads all that waits in its
//! sockets before it goes on; what the network model wanted delayed has waited there; and the engine lets timers that were
//! missed fire behind all that. If the whole cluster lives in the loop, time stood still meanwhile.
//!
//! What was done leaves in this order: it is made durable, it is recorded, then it is sent.
//!
//! The parts of a loop: `Pace` has the clock, `Mail` the sockets, `Journal` the database and the recording, and `End`
//! knows when it is enough.

mod end;
mod failure;
mod journal;
mod listener;
mod mail;
mod pace;
mod site;
#[cfg(test)]
mod tests;

use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};

use sim_core::kernel::time::{SimTime, Span};
use sim_core::sim::{AnyEngine, Life, Output, Refused};

use crate::clock::Clock;
use crate::counts::{Counts, Fate};
use crate::platform;
use crate::post::Post;
use crate::recording::{Entry, Recording};
use crate::store::Store;

pub use end::Ran;
pub use failure::Failure;
pub use listener::{Listener, Order, Status};
pub use site::{Bound, Site};

use end::End;
use journal::{Journal, first_run};
use mail::Mail;
use pace::Pace;

/// Most datagrams that a turn reads that is late.
const LATE_READS: usize = 16_384;
/// Accounted bytes that may be in flight or armed here while messages are still taken: whoever floods a process with
/// messages for later takes no more than that.
const INBOX_MAX: u64 = 1 << 30;
/// Between two reports of figures.
const METRICS: Span = Span::from_secs(1);

/// A part of a cluster on real sockets.
pub struct Drive<'a> {
    engine: &'a mut AnyEngine<'static>,
    pace: Pace,
    mail: Mail,
    journal: Journal,
    end: End,
    /// When something last happened here.
    last: SimTime,
    /// When figures were last told.
    told: SimTime,
}

impl<'a> Drive<'a> {
    fn new(site: Site, post: Post, engine: &'a mut AnyEngine<'static>, clock: Clock) -> Drive<'a> {
        let is_whole = site.here.len() == site.addresses.len();
        Drive {
            end: End::new(engine.limits(), is_whole),
            engine,
            pace: Pace::new(clock),
            mail: Mail::new(site, post),
            journal: Journal::default(),
            last: SimTime::ZERO,
            told: SimTime::ZERO,
        }
    }

    /// Keeps what processes write in this database.
    #[must_use]
    pub fn with_store(mut self, store: Store) -> Self {
        self.journal.store_in(store);
        self
    }

    /// Records all that comes in and all that is done.
    #[must_use]
    pub fn with_recording(mut self, recording: Recording) -> Self {
        self.journal.record_in(recording);
        self
    }

    /// Starts the processes with their `lives` and goes on until the run is over. The engine is not finished yet.
    ///
    /// # Errors
    /// If a file, a socket or the database fails for good.
    pub fn run(mut self, lives: &[Life], listener: &mut dyn Listener) -> Result<Ran, Failure> {
        self.start(lives)?;
        self.let_out(listener)?;
        while !self.end.is_reached() {
            let now = self.pace.turn();
            self.take_in(now)?;
            self.ask(now, listener)?;
            self.advance(now)?;
            self.let_out(listener)?;
            self.report(now, listener);
            self.decide(now, listener)?;
            self.wait(now, listener)?;
        }
        self.finish(listener)
    }

    fn start(&mut self, lives: &[Life]) -> Result<(), Failure> {
        while let Some(ahead) = self.pace.ahead() {
            self.mail.wait(ahead)?;
        }
        self.last = self.pace.now();
        platform::reduce_timer_slack();
        for life in lives {
            self.mail.begin_life(life.node, life.incarnation);
        }
        self.journal.record(|| Entry::Started(lives.to_vec()))?;
        match self.call(|engine| engine.start(lives)) {
            Some(Err(_)) => Err(Failure::Unreadable(
                "what was stored means nothing to this protocol: it is of another version",
            )),
            Some(Ok(())) | None => Ok(()),
        }
    }

    /// Calls the engine where it runs protocols. One that panics ends the run, and there is no answer.
    fn call<T>(&mut self, call: impl FnOnce(&mut AnyEngine<'static>) -> T) -> Option<T> {
        let called = catch_unwind(AssertUnwindSafe(|| call(self.engine)));
        called.map_err(|cause| self.end.panicked(cause)).ok()
    }

    /// Hands over what came in; if the turn is late, all that waits in the sockets.
    fn take_in(&mut self, now: SimTime) -> io::Result<()> {
        let mut read = 0;
        loop {
            let more = self.mail.receive(now, |mut packet| {
                if self.engine.accounted() > INBOX_MAX {
                    return Ok(Fate::NoRoom);
                }
                packet.delay = self.pace.left_of(packet.delay);
                if let Err(why) = self.engine.receive(now, &packet) {
                    return Ok(Fate::Refused(why));
                }
                self.last = now;
                self.journal.record(|| Entry::Came(now, packet))?;
                Ok(Fate::Taken)
            })?;
            read += more;
            if more == 0 || !self.pace.is_late() || read > LATE_READS {
                return Ok(());
            }
        }
    }

    /// Asks processes for what the listener wants of them.
    fn ask(&mut self, now: SimTime, listener: &mut dyn Listener) -> Result<(), Failure> {
        for (node, request) in listener.requests() {
            self.journal
                .record(|| Entry::Asked(now, node, request.clone()))?;
            match self.call(|engine| engine.ask(now, node, &request)) {
                Some(Err(Refused::Unreadable)) => {
                    let why = "a request means nothing to this protocol";
                    return Err(Failure::Unreadable(why));
                }
                Some(_) => self.last = now,
                None => break,
            }
        }
        Ok(())
    }

    /// Lets everything happen that is due.
    fn advance(&mut self, now: SimTime) -> io::Result<()> {
        let next = self.engine.next_at();
        let is_due = now >= self.end.at() || next.is_some_and(|at| at <= now);
        if !is_due || self.end.is_reached() {
            return Ok(());
        }
        self.journal.record(|| Entry::Advanced(now))?;
        if let Some(Some(ended)) = self.call(|engine| engine.advance(now)) {
            self.end.reach(ended);
        }
        self.last = now;
        Ok(())
    }

    /// What the engine has done leaves: to the disk, to the recording, to the network. A write is durable before what
    /// follows it is let out, and what precedes it is out before it is durable: a crash keeps a prefix, whenever it comes.
    fn let_out(&mut self, listener: &mut dyn Listener) -> Result<(), Failure> {
        // After receiving and before sending, so that a response never goes to an outdated address.
        if let Some(addresses) = listener.new_addresses() {
            self.mail.set_addresses(addresses);
        }
        let mut outputs = std::mem::take(self.engine.outputs());
        while !outputs.is_empty() {
            let rest = outputs.split_off(first_run(&outputs));
            self.journal.keep(&mut outputs)?;
            self.pass_on(&mut outputs, listener)?;
            if !rest.is_empty() {
                outputs = rest;
            }
        }
        // Its memory is used again.
        *self.engine.outputs() = outputs;
        self.journal.compact(|node| self.engine.disk(node))?;
        self.journal.flush()?;
        Ok(self.mail.send()?)
    }

    /// Tells the network and the listener of outputs that are durable and recorded.
    fn pass_on(&mut self, run: &mut Vec<Output>, listener: &mut dyn Listener) -> io::Result<()> {
        let mut crashed = Vec::new();
        for output in run.drain(..) {
            match output {
                Output::Sent(packet) => self.mail.add(packet),
                Output::Said(node, bytes) => listener.said(node, &bytes),
                Output::Life(node, incarnation) => self.mail.begin_life(node, incarnation),
                Output::Crashed(node, fault) => crashed.push((node, fault, None)),
                Output::Returns {
                    node,
                    at,
                    disk_lost,
                } => {
                    if let Some(last) = crashed.last_mut().filter(|(who, ..)| *who == node) {
                        last.2 = Some((at, disk_lost));
                    }
                }
                Output::Wrote(..) | Output::DiskLost(_) => (),
            }
        }
        self.mail.send()?;
        // Whoever hears of a crash may kill this process: what was done before it is out.
        for (node, fault, returns) in crashed {
            listener.crashed(node, fault, returns);
        }
        Ok(())
    }

    /// Tells the listener how things are, and does what it wants.
    fn decide(&mut self, now: SimTime, listener: &mut dyn Listener) -> io::Result<()> {
        let (sent, came) = self.mail.sent_and_came();
        let status = Status {
            now,
            is_quiet: self.engine.is_quiet() && !self.mail.is_waiting(),
            last: self.last,
            sent,
            came,
        };
        let order = listener.order(&status);
        if self.end.decide(order, &status, listener.is_open()) {
            self.journal.record(|| Entry::Closed)?;
            self.engine.close();
        }
        Ok(())
    }

    /// Waits until something comes in or is due, unless the run is over.
    fn wait(&mut self, now: SimTime, listener: &dyn Listener) -> io::Result<()> {
        if self.end.is_reached() {
            return Ok(());
        }
        let end = self.end.at();
        let next = self.engine.next_at().map_or(end, |at| at.min(end));
        let rest = self.pace.rest(now, next);
        self.mail.wait(rest)?;
        self.pace.resume(self.end.is_alone(listener.is_open()));
        Ok(())
    }

    fn finish(mut self, listener: &mut dyn Listener) -> Result<Ran, Failure> {
        if self.end.leaves_time() {
            let end = self.end.at();
            self.journal.record(|| Entry::Advanced(end))?;
            self.engine.advance(end);
            self.let_out(listener)?;
        }
        let (ended, quiet_since) = self.end.reason();
        self.journal.record(|| Entry::Ended(ended, quiet_since))?;
        self.journal.flush()?;
        let counts = self.counts();
        listener.metrics(self.pace.now(), &counts, self.engine.counters());
        Ok(self.end.ran(counts))
    }

    /// Tells the listener figures, once a second.
    fn report(&mut self, now: SimTime, listener: &mut dyn Listener) {
        if now >= self.told.after(METRICS) {
            self.told = now;
            listener.metrics(now, &self.counts(), self.engine.counters());
        }
    }

    /// What was counted so far.
    fn counts(&self) -> Counts {
        let mut counts = Counts::default();
        self.pace.count(&mut counts);
        self.mail.count(&mut counts);
        let broken = counts.broken_rule();
        assert!(
            broken.is_none(),
            "every datagram is accounted for: {broken:?}"
        );
        counts
    }
}
