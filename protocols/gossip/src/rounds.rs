//! Round scheduling for gossip protocols. Each active process initiates one contact per period,
//! either in synchronous rounds or independently of the others.
//!
//! Synchronous rounds are the cycles of Demers et al. 1987: contacts are made at the start of a
//! cycle, and decisions use the state at that time. A round starts at every multiple of the period
//! on the local monotonic clock, so processes with accurate clocks agree on rounds without
//! communicating. A process that restarts takes the elapsed time from its wall clock.
//!
//! An exchange must complete within its round. Message delays must therefore be below half a period
//! for a two-message exchange, and below a third for a three-message exchange. An idle process has
//! no timer armed.
//!
//! The asynchronous model (Boyd, Ghosh, Prabhakar and Shah 2006) has no shared rounds. The contacts
//! of each process form an independent Poisson process with a rate of one per period. The intervals
//! are memoryless, so a process that was idle resumes with the same statistics as one that stayed
//! active. In this model, a round is the interval between two contacts of a process.

use kernel::prelude::*;
use kernel::random::Delay;
use macros::payload;

/// The timing model, which determines when contacts occur and which state they use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum RoundModel {
    /// All contacts occur at the start of a round and use the state at that time. An update
    /// received during a round becomes visible in the next round.
    Snapshot,
    /// Contacts occur at random times in the first half of a round and use the current state.
    Immediate,
    /// Processes do not share rounds, and contacts use the current state. The interval between two
    /// contacts of a process is exponentially distributed with a mean of one period.
    Asynchronous,
}

/// The direction in which updates flow during a contact.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum ContactMode {
    /// The initiator sends updates to the peer.
    Push,
    /// The initiator requests updates from the peer.
    Pull,
    /// Updates flow in both directions.
    PushPull,
}

impl ContactMode {
    pub(super) const fn pushes(self) -> bool {
        matches!(self, ContactMode::Push | ContactMode::PushPull)
    }

    pub(super) const fn pulls(self) -> bool {
        matches!(self, ContactMode::Pull | ContactMode::PushPull)
    }
}

/// Timers of a round-based gossip protocol.
#[payload(Copy)]
pub enum RoundTimer {
    /// The start of a round.
    #[display("round")]
    Round,
    /// The time of this round's contact.
    #[display("contact")]
    Contact,
}

/// The round scheduler of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Rounds {
    period: SimDuration,
    model: RoundModel,
    timer_armed: bool,
    /// The time from the start of round 0 until this incarnation booted.
    booted_after: SimDuration,
    /// Number of local rounds started. Used only in the asynchronous model.
    local_round: u32,
}

/// Number of possible random contact times in the first half of a round.
const CONTACT_SLOTS: u32 = 1 << 31;

impl Rounds {
    /// Creates a scheduler with rounds of length `period`.
    ///
    /// # Panics
    /// Panics if `period` is zero.
    #[must_use]
    pub fn new(period: SimDuration, model: RoundModel) -> Self {
        assert!(period > SimDuration::ZERO, "the round period must be positive");
        Rounds {
            period,
            model,
            timer_armed: false,
            booted_after: SimDuration::ZERO,
            local_round: 0,
        }
    }

    /// Aligns the rounds of a restarted process, whose monotonic clock is at zero again.
    pub(super) fn boot<P: Protocol>(&mut self, incarnation: u32, fx: &mut impl Effects<P>) {
        if incarnation > 0 && self.model != RoundModel::Asynchronous {
            self.booted_after = fx.now().since(fx.monotonic());
        }
    }

    /// Returns the current round number.
    pub(super) fn current_round<P: Protocol>(&self, fx: &mut impl Effects<P>) -> u64 {
        match self.model {
            RoundModel::Asynchronous => u64::from(self.local_round),
            RoundModel::Snapshot | RoundModel::Immediate => self.round_and_offset(fx).0,
        }
    }

    /// Returns whether an update received in round `received_round` is visible in round `now`.
    pub(super) fn is_visible(&self, received_round: u64, now: u64) -> bool {
        received_round < now || self.model != RoundModel::Snapshot
    }

    /// Returns whether a rumor received in round `received_round` may be spread in round `now`.
    /// With synchronous rounds, spreading starts in the next round, because loss of interest is
    /// evaluated over whole rounds.
    pub(super) fn may_spread(&self, received_round: u64, now: u64) -> bool {
        received_round < now || self.model == RoundModel::Asynchronous
    }

    /// Arms the timer for the next round, unless it is already armed.
    pub(super) fn schedule_next<P: Protocol<Timer = RoundTimer>>(
        &mut self,
        fx: &mut impl Effects<P>,
    ) {
        if !self.timer_armed {
            self.timer_armed = true;
            let delay = match self.model {
                RoundModel::Asynchronous => self.sample_interval(fx),
                RoundModel::Snapshot | RoundModel::Immediate => {
                    let (_, elapsed) = self.round_and_offset(fx);
                    SimDuration::from_nanos(self.period.as_nanos() - elapsed)
                }
            };
            fx.arm(RoundTimer::Round, delay);
        }
    }

    /// Records that the round timer has fired.
    pub(super) fn start_round(&mut self) {
        self.timer_armed = false;
        if self.model == RoundModel::Asynchronous {
            self.local_round = self.local_round.saturating_add(1);
        }
    }

    /// Returns `true` if this round's contact should be made now. In the `Immediate` model, arms
    /// the contact timer for a random time instead and returns `false`.
    pub(super) fn schedule_contact<P: Protocol<Timer = RoundTimer>>(
        &self,
        fx: &mut impl Effects<P>,
    ) -> bool {
        if self.model != RoundModel::Immediate {
            return true;
        }
        let slot = u128::from(fx.jitter("moment", CONTACT_SLOTS));
        let half_period_ns = u128::from(self.period.as_nanos() / 2);
        let delay = u64::try_from(half_period_ns * slot / u128::from(CONTACT_SLOTS)).unwrap_or(0);
        fx.arm(RoundTimer::Contact, SimDuration::from_nanos(delay));
        false
    }

    /// Samples the interval until the next contact in the asynchronous model.
    fn sample_interval<P: Protocol>(&self, fx: &mut impl Effects<P>) -> SimDuration {
        let distribution =
            Delay::Exponential { mean: self.period, min: SimDuration::ZERO, max: None };
        let distribution = distribution.sampler().expect("the round period should be positive");
        fx.draw("pause", &distribution)
    }

    /// Returns the synchronous round number and the time elapsed in that round, in nanoseconds.
    fn round_and_offset<P: Protocol>(&self, fx: &mut impl Effects<P>) -> (u64, u64) {
        let clock = u64::try_from(fx.monotonic().after(self.booted_after).as_nanos()).unwrap_or(0);
        let period = self.period.as_nanos();
        (clock / period, clock % period)
    }
}

/// The settings that all round-based protocols share.
#[derive(Clone, Copy, Debug, macros::Settings)]
pub(super) struct RoundSettings {
    /// Round length. Rounds start at multiples of this value on the monotonic clock.
    /// `round_model: Snapshot` requires message delays below a third of a round.
    #[setting(name = "every", default = "100ms", positive)]
    pub(super) period: SimDuration,
    /// State used in a contact: the state at the start of the round (Snapshot) or at a random time
    /// within it (Immediate). Asynchronous is like Immediate without synchronized rounds, and
    /// averages one contact per period.
    #[setting(name = "round_model", default = Snapshot, vary = [Immediate, Asynchronous])]
    model: RoundModel,
}

impl RoundSettings {
    pub(super) fn rounds(self) -> Rounds {
        Rounds::new(self.period, self.model)
    }
}
