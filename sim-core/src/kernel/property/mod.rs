//! Properties: what an abstraction promises, judged from outside while the run goes on.
//!
//! A property sees the edges of a port (what was requested, what was indicated) and the fault facts, never the state
//! of a protocol. So one checker judges every implementation of a port, simulated or on real sockets. It keeps bounded
//! memory: per message a bit a process, not the history.
//!
//! # A property of one's own
//!
//! It is a value that implements [`Property`] for a port. Most need the same few things:
//!
//! * [`FailurePattern`] knows who is correct, and who lies.
//! * [`Obligations`] knows who owes what since when, and says in the end what was not done in time. Where that can be told only
//!   in the end, because it depends on who is correct then, [`End::fate`] judges an obligation and [`Settlement`] sums them up.
//! * [`Finding::held`] says how often a safety property was kept, and [`Violation::new`] how it was broken.
//! * [`Adapted`] asks a property of one port of another one.
//!
//! This one is about a port through which one asks with a number, and is answered with the same number:
//!
//! ```
//! use sim_core::kernel::id::NodeId;
//! use sim_core::kernel::port::Port;
//! use sim_core::kernel::property::{
//!     Disruptions, End, Fact, FailurePattern, Finding, Moment, Obligations, Property, Violation,
//! };
//! use sim_core::kernel::time::{SimTime, Span};
//!
//! #[derive(Clone, Debug, PartialEq, Eq, Hash)]
//! struct Echo;
//!
//! impl Port for Echo {
//!     type Request = u64;
//!     type Indication = u64;
//! }
//!
//! /// Whatever a correct process asks is answered, and nothing else.
//! #[derive(Clone, Default, Hash)]
//! struct Answered {
//!     failures: FailurePattern,
//!     questions: Obligations<(NodeId, u64)>,
//!     answers: u64,
//! }
//!
//! impl Property<Echo> for Answered {
//!     fn see(&mut self, moment: Moment, fact: &Fact<'_, Echo>) -> Result<(), Violation> {
//!         self.failures.see(moment, fact);
//!         match *fact {
//!             Fact::Requested(node, _) | Fact::Indicated(node, _)
//!                 if self.failures.has_failed(node) => {}
//!             Fact::Requested(node, n) => self.questions.owe((node, *n), moment, node, ()),
//!             Fact::Indicated(node, n) => {
//!                 if !self.questions.discharge(&(node, *n), moment) {
//!                     let what = format!("node {} was answered {n}, and had not asked", node.0);
//!                     return Err(Violation::new(moment, &[node], what));
//!                 }
//!                 self.answers += 1;
//!             }
//!             Fact::Crashed(node) | Fact::Failed(node) | Fact::Excused(node) => self.questions.forgive(node),
//!             Fact::Omitted(node) => self.questions.exempt(node),
//!             Fact::Disrupted(until) => self.questions.suspend(moment, until),
//!             Fact::Away(_) | Fact::Recovered(_) | Fact::Healed => (),
//!         }
//!         Ok(())
//!     }
//!
//!     fn finish(&mut self, end: &End) -> Finding {
//!         let held = Finding::held(self.answers, "answer");
//!         self.questions.settle(end, "question", held, |(node, n), _, fate| {
//!             let fate = fate.told("was answered", "was not answered");
//!             format!("node {} asked {n}, which {fate}", node.0)
//!         })
//!     }
//! }
//!
//! // A simulation shows it such facts, if it is told to watch it.
//! let (mut answered, ms) = (Answered::default(), |ms| SimTime::ZERO.after(Span::from_millis(ms)));
//! for (event, question) in [(1, 7), (2, 8), (3, 9)] {
//!     answered.see(Moment { at: ms(event), event }, &Fact::Requested(NodeId(0), &question))?;
//! }
//! answered.see(Moment { at: ms(5), event: 4 }, &Fact::Indicated(NodeId(0), &7))?;
//! let mut end = End {
//!     at: ms(20),
//!     complete: true,
//!     quiet_since: None,
//!     within: Span::from_millis(100),
//!     disruptions: Disruptions::new(),
//! };
//! let what = "node 0 asked 8, which was not answered before the run ended";
//! assert_eq!(answered.finish(&end), Finding::Pending(what.into()));
//! end.quiet_since = Some(ms(5)); // Nothing will come any more.
//! let Finding::Violated(violation) = answered.finish(&end) else { panic!() };
//! assert_eq!(violation.what, "node 0 asked 8, which was not answered; and so for 1 more question");
//! # Ok::<(), Violation>(())
//! ```

mod adapted;
mod among;
mod disruptions;
mod exemptions;
mod failures;
mod most;
mod obligations;

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

use super::distribution::Distribution;
use super::id::NodeId;
use super::port::{Ind, Port, Req};
use super::summary::counted;
use super::time::{SimTime, Span};

pub use super::time::Moment;
pub use adapted::Adapted;
pub use among::Among;
pub use disruptions::Disruptions;
pub use exemptions::ReportExemptions;
pub use failures::FailurePattern;
pub use most::Most;
pub use obligations::{Fate, Obligation, Obligations, Settlement};

/// What a property is shown.
#[derive(Debug)]
pub enum Fact<'a, P: Port> {
    /// `node` was asked for something through the port.
    Requested(NodeId, &'a Req<P>),
    /// `node` said something through the port.
    Indicated(NodeId, &'a Ind<P>),
    /// `node` is no member of the group: it has left, or has not joined yet. The next fact is that it is down, which is no crash
    /// then.
    Away(NodeId),
    /// `node` is down: it crashed, or it is [away](Fact::Away). Unless it comes back it is not correct.
    Crashed(NodeId),
    /// `node` is back, or has joined: what it says in this very instant is what its log told it.
    Recovered(NodeId),
    /// `node` deviated from its algorithm for the first time: it is Byzantine, and its indications cannot be trusted.
    Failed(NodeId),
    /// `node` omitted to send or receive a message for the first time (Cachin, Guerraoui and Rodrigues, 2.2.3). It is no
    /// longer correct, but it still follows its algorithm, so properties about all processes still apply to it.
    Omitted(NodeId),
    /// The sentence is not about this process: nothing is asked of it, and what it says means nothing. It has done nothing wrong.
    Excused(NodeId),
    /// A temporary fault fired, and lasts until this time. Deadlines that have not expired restart then; see [`Disruptions`].
    Disrupted(SimTime),
    /// A temporary fault that had fired is over, or the global stabilization time has come.
    Healed,
}

/// Safety or liveness (Alpern and Schneider 1985).
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// Nothing bad ever happens: asked for with `always`.
    Safety,
    /// Something good happens in the end: asked for with `eventually … within T`.
    Liveness,
}

/// Name and meaning of a property, for people.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct About {
    /// As scenarios write it: `no_duplication`.
    pub name: &'static str,
    /// Its number in the literature: `RB2`; empty if it has none.
    pub number: &'static str,
    /// How it is asked for.
    pub kind: Kind,
    /// The property in one sentence.
    pub meaning: &'static str,
}

impl About {
    /// A property without a number in the literature.
    #[must_use]
    pub const fn new(name: &'static str, kind: Kind, meaning: &'static str) -> About {
        let number = "";
        About {
            name,
            number,
            kind,
            meaning,
        }
    }

    /// The same property by the number that it has in another abstraction.
    #[must_use]
    pub const fn numbered(self, number: &'static str) -> About {
        About { number, ..self }
    }

    /// What can be asked of an abstraction: the properties that it has `promised`, then those of `all` that it has not.
    pub fn askable(
        promised: &'static [About],
        all: &'static [About],
    ) -> impl Iterator<Item = About> {
        let is_promised = |name| promised.iter().any(|about| about.name == name);
        let others = all.iter().filter(move |about| !is_promised(about.name));
        promised.iter().chain(others).copied()
    }
}

/// A broken promise.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Violation {
    /// The event that broke it, or from which there was an obligation that was not discharged.
    pub since: Moment,
    /// An earlier event without which that would be no violation: the first of two effects of one call.
    pub before: Option<Moment>,
    /// With which event began what this is about, where causes may lead to something else: a record comes with others.
    pub begun: Option<Moment>,
    /// What happened, in a few words: `node 1 delivered {"hello"}`.
    pub what: String,
    /// The processes that did something wrong, or that were left out.
    pub nodes: Vec<NodeId>,
}

impl Violation {
    /// `nodes` did something wrong at `since`, or did not do what they owed from then on: `what` happened?
    #[must_use]
    pub fn new(since: Moment, nodes: &[NodeId], what: String) -> Self {
        Violation {
            since,
            before: None,
            begun: None,
            what,
            nodes: nodes.to_vec(),
        }
    }
}

/// How a run ended, for properties that could not be decided before.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct End {
    /// The last moment of the run.
    pub at: SimTime,
    /// All that was to happen until then has happened. A budget of events or memory stops in the middle of an instant.
    pub complete: bool,
    /// If nothing was in flight, armed or planned any more: since when.
    pub quiet_since: Option<SimTime>,
    /// How long an obligation may stay open.
    pub within: Span,
    /// The periods in which temporary faults were in effect. The last one may outlast the run.
    pub disruptions: Disruptions,
}

impl End {
    /// Until when an obligation that arose at `since` had to be discharged.
    #[must_use]
    pub fn deadline(&self, since: SimTime) -> SimTime {
        self.disruptions.deadline(since, self.within)
    }

    /// True if nothing can happen any more at `deadline` or before.
    #[must_use]
    pub fn has_passed(&self, deadline: SimTime) -> bool {
        self.at > deadline || (self.complete && self.at == deadline)
    }

    /// True if an obligation that arose at `since` and is still open can be called broken: nothing can happen any more, or
    /// its time has run out.
    #[must_use]
    pub fn is_final(&self, since: SimTime) -> bool {
        self.quiet_since.is_some() || self.has_passed(self.deadline(since))
    }
}

/// What a property says at the end of a run.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Finding {
    /// The promise was kept. The text says what was seen: `4 of 4 correct nodes delivered {"hello"}`.
    Held(String),
    /// The promise was broken.
    Violated(Violation),
    /// An obligation is open and its time has not run out: the run ended too early to tell.
    Pending(String),
    /// There was nothing to judge.
    NotExercised,
    /// It judges nothing: it has measured something at the edge of the port. Empty if there was nothing to measure.
    Measured(Vec<Measure>),
}

impl Finding {
    /// A promise that was kept over so many things of a `kind`: `1 delivery`, `2 deliveries`.
    #[must_use]
    pub fn held(count: u64, kind: &str) -> Finding {
        match count {
            0 => Finding::NotExercised,
            count => Finding::Held(counted(count, kind)),
        }
    }
}

/// Name and meaning of what can be measured at a port, for people.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Metric {
    /// As expectations name it: `residue`.
    pub name: &'static str,
    /// What is found of it in a run.
    pub unit: Unit,
    /// What it says of a part of a run.
    pub course: Course,
    /// In a few words.
    pub meaning: &'static str,
}

impl Metric {
    /// One number a run: a count or a ratio.
    #[must_use]
    pub const fn number(name: &'static str, meaning: &'static str) -> Metric {
        Metric::new(name, Unit::Number, meaning)
    }

    /// Many times a run.
    #[must_use]
    pub const fn times(name: &'static str, meaning: &'static str) -> Metric {
        Metric::new(name, Unit::Times, meaning)
    }

    /// A quantity that rises and falls, which a protocol [tells](super::protocol::Effects::level).
    #[must_use]
    pub const fn level(name: &'static str, meaning: &'static str) -> Metric {
        Metric::new(name, Unit::Level, meaning)
    }

    const fn new(name: &'static str, unit: Unit, meaning: &'static str) -> Metric {
        let course = Course::Flow;
        Metric {
            name,
            unit,
            course,
            meaning,
        }
    }

    /// The same with another course.
    #[must_use]
    pub const fn with_course(self, course: Course) -> Metric {
        Metric { course, ..self }
    }
}

/// What a metric says of a part of a run: `success_ratio after 20s`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Course {
    /// What happened in it: a count of that, a share of it.
    Flow,
    /// How things stood at its end.
    State,
    /// Nothing: it is about a whole run.
    Whole,
}

/// What is found of a metric in one run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unit {
    /// One number: any [`Quantity`] but [`Quantity::Times`].
    Number,
    /// Many times, [`Quantity::Times`], so that expectations ask for a statistic: `p99(delivery_latency)`.
    Times,
    /// A number that rises and falls, of which expectations ask for `min`, `mean` or `max`.
    Level,
}

/// A figure that was measured at the edge of a port.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Measure {
    /// As expectations name it: `residue`.
    pub name: &'static str,
    /// What was found.
    pub quantity: Quantity,
}

/// What a figure is made of.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Quantity {
    /// So many.
    Count(u64),
    /// So many, each with who did it and to whom.
    Pairs(BTreeMap<(NodeId, NodeId), u64>),
    /// So many of so many.
    Ratio {
        /// So many …
        part: u64,
        /// … of so many, which are not none.
        whole: u64,
    },
    /// So many of all that was due to those who are correct. Who that is can change, and with it what was due long ago: so a
    /// part of a run cannot be told from two such shares, and has counts of its own.
    Due {
        /// So many …
        part: u64,
        /// … of so many, which are not none.
        whole: u64,
        /// The same two, counted as it happened, of those who were correct then: they only grow.
        so_far: (u64, u64),
    },
    /// Many times, of which one asks for a statistic.
    Times(Distribution),
}

impl Measure {
    /// So many a second, from the beginning to the end of the run; `None` of a run that took no time.
    #[must_use]
    pub fn per_second(name: &'static str, count: u64, end: &End) -> Option<Measure> {
        let part = count.checked_mul(Span::from_secs(1).as_nanos())?;
        let whole = end.at.as_nanos();
        let quantity = Quantity::Ratio { part, whole };
        (whole > 0).then_some(Measure { name, quantity })
    }
}

/// One promise of the port `P`, judged while the run goes on. It must be `Clone`, so that a run can be forked, and `Hash`, so
/// that its memory can be measured.
pub trait Property<P: Port>: Fork<P> {
    /// Takes one fact. A safety property says at once when it is broken.
    ///
    /// # Errors
    /// The violation, the first time the promise is broken beyond repair.
    fn see(&mut self, moment: Moment, fact: &Fact<'_, P>) -> Result<(), Violation>;

    /// The finding at the end of the run. It is not asked after [`Property::see`] has found a violation.
    fn finish(&mut self, end: &End) -> Finding;
}

/// `Clone` and `Hash` for a boxed property. It is implemented for every property that derives both.
#[diagnostic::on_unimplemented(note = "add `#[derive(Clone, Hash)]` to `{Self}`")]
pub trait Fork<P: Port> {
    /// Returns a copy with the same state.
    fn fork(&self) -> Box<dyn Property<P>>;

    /// Feeds the state to a hasher. The engine counts these bytes against the memory limit.
    fn hash_state(&self, hasher: &mut dyn Hasher);
}

impl<P: Port, T: Property<P> + Clone + Hash + 'static> Fork<P> for T {
    fn fork(&self) -> Box<dyn Property<P>> {
        Box::new(self.clone())
    }

    fn hash_state(&self, mut hasher: &mut dyn Hasher) {
        self.hash(&mut hasher);
    }
}

impl<P: Port> Hash for dyn Property<P> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.hash_state(hasher);
    }
}

impl<P: Port> Clone for Box<dyn Property<P>> {
    fn clone(&self) -> Self {
        (**self).fork()
    }
}

/// `quiescent`: after the last request and the last fault the system falls silent. Belongs to every port.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Quiescence {
    /// The last request or fault.
    last_disturbance: Option<Moment>,
}

impl Quiescence {
    /// Name and meaning.
    pub const ABOUT: About = About {
        name: "quiescent",
        number: "",
        kind: Kind::Liveness,
        meaning: "In the end no message is in flight and no timer is armed.",
    };
}

impl<P: Port> Property<P> for Quiescence {
    fn see(&mut self, moment: Moment, fact: &Fact<'_, P>) -> Result<(), Violation> {
        if !matches!(fact, Fact::Indicated(..)) {
            self.last_disturbance = Some(moment);
        }
        Ok(())
    }

    fn finish(&mut self, end: &End) -> Finding {
        let since = self.last_disturbance.unwrap_or(Moment {
            at: SimTime::ZERO,
            event: 0,
        });
        let broken = |what| Finding::Violated(Violation::new(since, &[], what));
        let deadline = end.deadline(since.at);
        match end.quiet_since {
            Some(quiet) if quiet <= deadline => Finding::Held(format!("at {quiet}ms")),
            Some(quiet) => broken(format!("quiet only at {quiet}ms")),
            None if end.has_passed(deadline) => broken(format!("still busy at {}ms", end.at)),
            None => Finding::Pending(format!("still busy at {}ms, when the run ended", end.at)),
        }
    }
}
