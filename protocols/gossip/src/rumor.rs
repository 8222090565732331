//! Rumor mongering, a complex epidemic. A process spreads a hot rumor until it has made too many
//! unnecessary contacts, and then loses interest.
//!
//! Source: Demers et al. 1987, §1.4. Uses fair-loss links. Implements probabilistic multicast (PB1
//! to PB3).
//!
//! Cost: one contact per round for each infective process (one that has a hot rumor). In pull mode,
//! all other processes make contacts too. With a traffic of m messages per process, the residue
//! (the fraction of processes that the rumor misses) is about e^(-m).
//!
//! Model: rounds on accurate clocks, with message delays below a third of a round. Crashes and loss
//! only increase the residue.
//!
//! Limitations: the multicast is not atomic, because processes eventually lose interest, which
//! leaves a residue. A restarted process forgets its delivered rumors, so it can deliver them
//! again.
//!
//! # Loss of interest
//!
//! A process evaluates each hot rumor once per round. With feedback, a contact is *unnecessary* if
//! the recipient already knew the rumor. A round counts against the rumor if the round had an
//! unnecessary contact and no useful contact. In the blind variant, every round with a contact
//! counts.
//!
//! In the coin variant, each such round removes the rumor with probability 1/k. In the counter
//! variants, the rumor is removed after k such rounds, and a useful contact optionally resets the
//! counter.

use alloc::vec::Vec;

use base::MAX_COUNT;
use base::peer_sampling::random_neighbor;
use base::seen::SeenSet;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;
use multicast::{Multicast, MulticastPort, Probabilistic};

use super::data::Data;
use super::rounds::{ContactMode, RoundSettings, RoundTimer, Rounds};

/// The choice between the blind and feedback variants of Demers et al.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum FeedbackMode {
    /// A contact counts against the rumor only if the recipient replies that it already knew the
    /// rumor.
    Feedback,
    /// Every contact counts against the rumor, regardless of the recipient's state.
    Blind,
}

/// The rule by which a process loses interest in a rumor (counter or coin in Demers et al.).
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum LossOfInterest {
    /// Loses interest with probability 1/k after each round that counts against the rumor.
    Coin,
    /// Loses interest once k rounds in total have counted against the rumor.
    Counter,
    /// Loses interest once k rounds have counted against the rumor with no useful contact in
    /// between.
    ResettingCounter,
}

/// Rumor mongering settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub struct RumorSettings {
    /// Direction of an exchange: the initiator sends, the peer sends, or both do.
    #[setting(default = Push, vary = [Pull, PushPull], forfeits = &["quiescent"])]
    pub contact: ContactMode,
    /// Which contacts count toward losing interest: only those with a peer that already had the
    /// rumor, or all contacts.
    #[setting(default = Feedback)]
    pub feedback: FeedbackMode,
    /// Rule for losing interest: with probability 1/k per counted contact, after k in total, or
    /// after k in a row.
    #[setting(default = ResettingCounter, vary = [Coin, Counter])]
    pub loss_of_interest: LossOfInterest,
    /// Parameter k of the rule for losing interest.
    ///
    /// In Demers et al., k is the counter limit or the inverse of the coin probability.
    #[setting(default = 2, range = 1..=MAX_COUNT, vary = [3, 5])]
    pub k: u32,
}

/// A wire message of rumor mongering.
#[payload]
pub enum RumorMessage<P> {
    /// A rumor.
    Data(Data<P>),
    /// The recipient's response to a rumor.
    #[display("Feedback{{{id} {}}}", if *already_known { "known" } else { "new" })]
    Feedback {
        /// ID of the rumor.
        id: MsgId,
        /// Whether the recipient already knew the rumor.
        already_known: bool,
    },
    /// A request for the peer's hot rumors, sent in pull mode.
    Request,
}

/// A rumor that this process is still spreading.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct HotRumor<P> {
    data: Data<P>,
    /// The round in which the rumor was received.
    received_round: u64,
    /// Number of rounds that have counted against the rumor.
    counter: u32,
    /// Whether this round had a useful contact, that is, one whose recipient did not know the rumor
    /// yet.
    had_useful_contact: bool,
    had_unnecessary_contact: bool,
}

/// The rumor mongering layer of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct RumorMongering<P> {
    rounds: Rounds,
    settings: RumorSettings,
    ids: MsgIdGenerator,
    seen: SeenSet,
    hot_rumors: Vec<HotRumor<P>>,
}

impl<P> RumorMongering<P> {
    /// Creates the layer with no rumors.
    #[must_use]
    pub const fn new(settings: RumorSettings, rounds: Rounds) -> Self {
        RumorMongering {
            rounds,
            settings,
            ids: MsgIdGenerator::new(),
            seen: SeenSet::new(),
            hot_rumors: Vec::new(),
        }
    }
}

impl<P: Payload> Protocol for RumorMongering<P> {
    type Offers = MulticastPort<P, Probabilistic>;
    type Needs = Link<RumorMessage<P>, FairLoss>;
    type Timer = RoundTimer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                self.ids.boot(boot.incarnation);
                self.rounds.boot(boot.incarnation, fx);
                self.schedule_round(fx);
            }
            Event::Request(Multicast(payload)) => {
                let id = self.ids.next(fx.me());
                self.on_rumor(Data { id, payload }, fx);
            }
            Event::Indication(Arrival { from, msg }) => match msg {
                RumorMessage::Data(data) => self.on_data(from, data, fx),
                RumorMessage::Feedback { id, already_known } => self.on_feedback(id, already_known),
                RumorMessage::Request => self.send_hot_rumors(from, fx),
            },
            Event::Timer(RoundTimer::Round) => self.on_round(fx),
            Event::Timer(RoundTimer::Contact) => self.contact_peer(fx),
        }
    }
}

impl<P: Payload> RumorMongering<P> {
    fn on_round(&mut self, fx: &mut impl Effects<Self>) {
        self.rounds.start_round();
        self.update_interest(fx);
        self.schedule_round(fx);
        if self.is_active() && self.rounds.schedule_contact(fx) {
            self.contact_peer(fx);
        }
    }

    /// Returns whether this process should initiate contacts. In pull mode, the process is always
    /// active, because a peer may have hot rumors.
    fn is_active(&self) -> bool {
        self.settings.contact.pulls() || !self.hot_rumors.is_empty()
    }

    fn schedule_round(&mut self, fx: &mut impl Effects<Self>) {
        if self.is_active() {
            self.rounds.schedule_next(fx);
        }
    }

    fn contact_peer(&mut self, fx: &mut impl Effects<Self>) {
        let now = self.rounds.current_round(fx);
        let RumorSettings { contact, .. } = self.settings;
        let has_rumor_to_push = contact.pushes()
            && self
                .hot_rumors
                .iter()
                .any(|rumor| self.rounds.may_spread(rumor.received_round, now));
        if !has_rumor_to_push && !contact.pulls() {
            return;
        }
        let Some(peer) = random_neighbor(fx) else { return };
        if contact.pushes() {
            self.send_hot_rumors(peer, fx);
        }
        if contact.pulls() {
            fx.send(peer, RumorMessage::Request);
        }
    }

    /// Sends all hot rumors to `to`. With synchronous rounds, rumors received in the current round
    /// are excluded.
    fn send_hot_rumors(&mut self, to: NodeId, fx: &mut impl Effects<Self>) {
        let now = self.rounds.current_round(fx);
        let rounds = &self.rounds;
        let spread = |rumor: &&mut HotRumor<P>| rounds.may_spread(rumor.received_round, now);
        for rumor in self.hot_rumors.iter_mut().filter(spread) {
            if self.settings.feedback == FeedbackMode::Blind {
                rumor.had_unnecessary_contact = true;
            }
            fx.send(to, RumorMessage::Data(rumor.data.clone()));
        }
    }

    fn on_data(&mut self, from: NodeId, data: Data<P>, fx: &mut impl Effects<Self>) {
        let id = data.id;
        let now = self.rounds.current_round(fx);
        // A rumor that is no longer hot must have arrived in an earlier round.
        let arrived_this_round = |rumor: &HotRumor<P>| {
            rumor.data.id == id && !self.rounds.is_visible(rumor.received_round, now)
        };
        let in_this_round = self.hot_rumors.iter().any(arrived_this_round);
        let is_new = self.on_rumor(data, fx);
        if self.settings.feedback == FeedbackMode::Feedback {
            let already_known = !is_new && !in_this_round;
            fx.send(from, RumorMessage::Feedback { id, already_known });
        }
    }

    /// Delivers a rumor and makes it hot, unless it is a duplicate. Returns `true` if it is new.
    fn on_rumor(&mut self, data: Data<P>, fx: &mut impl Effects<Self>) -> bool {
        if !self.seen.insert(data.id) {
            return false;
        }
        fx.indicate(data.deliver());
        if fx.nodes() == 1 {
            return true; // Without peers, the rumor would stay hot forever.
        }
        self.hot_rumors.push(HotRumor {
            data,
            received_round: self.rounds.current_round(fx),
            counter: 0,
            had_useful_contact: false,
            had_unnecessary_contact: false,
        });
        self.schedule_round(fx);
        true
    }

    fn on_feedback(&mut self, id: MsgId, already_known: bool) {
        if let Some(rumor) = self.hot_rumors.iter_mut().find(|rumor| rumor.data.id == id) {
            rumor.had_useful_contact |= !already_known;
            rumor.had_unnecessary_contact |= already_known;
        }
    }

    /// Applies the loss-of-interest rule to each hot rumor, based on the contacts of the previous
    /// round.
    fn update_interest(&mut self, fx: &mut impl Effects<Self>) {
        let RumorSettings { loss_of_interest, k, .. } = self.settings;
        self.hot_rumors.retain_mut(|rumor| {
            let useful = rumor.had_useful_contact;
            let unnecessary = rumor.had_unnecessary_contact;
            rumor.had_useful_contact = false;
            rumor.had_unnecessary_contact = false;
            if useful && loss_of_interest == LossOfInterest::ResettingCounter {
                rumor.counter = 0;
            }
            if useful || !unnecessary {
                return true;
            }
            match loss_of_interest {
                LossOfInterest::Coin => fx.pick("lose_interest", k) != 0,
                LossOfInterest::Counter | LossOfInterest::ResettingCounter => {
                    rumor.counter += 1;
                    rumor.counter < k
                }
            }
        });
    }
}

/// The settings of `RumorMongering`.
#[derive(Clone, Copy, Debug, macros::Settings)]
pub struct RumorMongeringSettings {
    #[setting(flatten)]
    settings: RumorSettings,
    #[setting(flatten)]
    rounds: RoundSettings,
}

impl ProtocolSpec for RumorMongeringSettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "RumorMongering",
        description: "epidemic gossip that stops when nodes lose interest",
        messages: MessageComplexity::Approximate("n*m rumor messages for a residue of e^(-m)"),
        source: "Demers et al. 1987",
        layers: &["RumorMongering"],
        // A node stops spreading a rumor only after feedback from its peers. Crashed peers send no
        // feedback, so the gossip may never stop.
        fault_free_only: &["quiescent"],
        template: Template::LONG_DEADLINE,
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, Probabilistic>;
    type Links = FairLoss;

    fn instrumentation(&self) -> Instrumentation {
        Instrumentation { round_duration: Some(self.rounds.period), ..Instrumentation::default() }
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        RumorMongering::new(self.settings, self.rounds.rounds())
    }
}

#[cfg(test)]
mod tests {
    use super::super::rounds::RoundModel;
    use super::*;
    use alloc::vec;
    use kernel::test_harness::TestHarness;

    const SECOND: SimDuration = SimDuration::from_secs(1);

    fn data(origin: u32) -> Data<u8> {
        Data { id: MsgId::new(NodeId(origin), 0), payload: 7 }
    }

    fn setup(
        contact: ContactMode,
        feedback: FeedbackMode,
        loss_of_interest: LossOfInterest,
        k: u32,
        model: RoundModel,
    ) -> TestHarness<RumorMongering<u8>> {
        let settings = RumorSettings { contact, feedback, loss_of_interest, k };
        let mut harness =
            TestHarness::new(RumorMongering::new(settings, Rounds::new(SECOND, model)));
        harness.boot();
        harness
    }

    fn push_harness(loss_of_interest: LossOfInterest, k: u32) -> TestHarness<RumorMongering<u8>> {
        setup(ContactMode::Push, FeedbackMode::Feedback, loss_of_interest, k, RoundModel::Snapshot)
    }

    fn sent_messages(effects: Vec<Effect<RumorMongering<u8>>>) -> Vec<(NodeId, RumorMessage<u8>)> {
        let sent = |effect| match effect {
            Effect::Request(Transmit { to: Group::One(to), msg }) => Some((to, msg)),
            _ => None,
        };
        effects.into_iter().filter_map(sent).collect()
    }

    fn on_rumor(
        harness: &mut TestHarness<RumorMongering<u8>>,
        from: u32,
    ) -> Vec<(NodeId, RumorMessage<u8>)> {
        let msg = RumorMessage::Data(data(1));
        let from = NodeId(from);
        sent_messages(harness.indication(Arrival { from, msg }).effects())
    }

    /// Runs one round in which the recipient's feedback is `already_known`. Returns `true` if the
    /// rumor was sent.
    fn run_round(harness: &mut TestHarness<RumorMongering<u8>>, already_known: bool) -> bool {
        let spread =
            sent_messages(harness.advance(SECOND).choices(&[0]).timer(RoundTimer::Round).effects());
        let id = data(0).id;
        let from = NodeId(1);
        let msg = RumorMessage::Feedback { id, already_known };
        harness.indication(Arrival { from, msg }).effects();
        !spread.is_empty()
    }

    #[test]
    fn rumor_is_spread_from_next_round() {
        let mut harness = push_harness(LossOfInterest::ResettingCounter, 1);
        harness.advance(SimDuration::from_millis(300));
        let effects = harness.request(Multicast(7)).effects();
        assert_eq!(effects[1..], [Effect::Arm(RoundTimer::Round, SimDuration::from_millis(700))]);
        let effects = harness
            .advance(SimDuration::from_millis(700))
            .choices(&[1])
            .timer(RoundTimer::Round)
            .effects();
        assert_eq!(sent_messages(effects), [(NodeId(2), RumorMessage::Data(data(0)))]);
    }

    /// In the `Snapshot` model, feedback reflects the state at the start of the round. In the
    /// `Immediate` model, it reflects the state when the rumor arrives.
    #[test]
    fn feedback_reports_whether_rumor_was_known() {
        let id = data(1).id;
        let feedback =
            |to, already_known| vec![(NodeId(to), RumorMessage::Feedback { id, already_known })];
        for (model, known_in_same_round) in
            [(RoundModel::Snapshot, false), (RoundModel::Immediate, true)]
        {
            let mut harness =
                setup(ContactMode::Push, FeedbackMode::Feedback, LossOfInterest::Coin, 1, model);
            assert_eq!(on_rumor(&mut harness, 1), feedback(1, false));
            assert_eq!(on_rumor(&mut harness, 2), feedback(2, known_in_same_round));
            harness.advance(SECOND);
            assert_eq!(on_rumor(&mut harness, 2), feedback(2, true));
        }
    }

    #[test]
    fn counter_resets_or_accumulates() {
        let sent_per_round = |loss_of_interest| {
            let mut harness = push_harness(loss_of_interest, 2);
            harness.request(Multicast(7)).effects();
            [true, false, true, true, true]
                .map(|already_known| run_round(&mut harness, already_known))
        };
        assert_eq!(sent_per_round(LossOfInterest::Counter), [true, true, true, false, false]);
        assert_eq!(
            sent_per_round(LossOfInterest::ResettingCounter),
            [true, true, true, true, false]
        );
    }

    #[test]
    fn coin_is_tossed_after_each_unnecessary_round() {
        let mut harness = push_harness(LossOfInterest::Coin, 5);
        harness.request(Multicast(7)).effects();
        assert!(run_round(&mut harness, false) && run_round(&mut harness, true));
        // The rumor survives the first coin toss but not the second.
        harness.advance(SECOND).choices(&[3, 0]).timer(RoundTimer::Round);
        let id = data(0).id;
        let from = NodeId(1);
        let msg = RumorMessage::Feedback { id, already_known: true };
        harness.effects();
        harness.indication(Arrival { from, msg });
        assert_eq!(harness.advance(SECOND).choices(&[0]).timer(RoundTimer::Round).effects(), []);
    }

    /// The blind variant sends no feedback, and every round with a contact counts.
    #[test]
    fn blind_counter_sends_rumor_k_times() {
        let mut harness = setup(
            ContactMode::Push,
            FeedbackMode::Blind,
            LossOfInterest::Counter,
            2,
            RoundModel::Snapshot,
        );
        assert_eq!(on_rumor(&mut harness, 1), []);
        let mut spread = || {
            !sent_messages(harness.advance(SECOND).choices(&[0]).timer(RoundTimer::Round).effects())
                .is_empty()
        };
        assert_eq!([spread(), spread(), spread()], [true, true, false]);
    }

    #[test]
    fn pull_request_returns_hot_rumors() {
        let mut harness = setup(
            ContactMode::Pull,
            FeedbackMode::Feedback,
            LossOfInterest::ResettingCounter,
            1,
            RoundModel::Snapshot,
        );
        let request = |from| Arrival { from: NodeId(from), msg: RumorMessage::Request };
        harness.request(Multicast(7)).effects();
        assert_eq!(
            harness.indication(request(1)).effects(),
            [],
            "a rumor is not spread in the round in which it arrives"
        );
        let requests =
            sent_messages(harness.advance(SECOND).choices(&[1]).timer(RoundTimer::Round).effects());
        assert_eq!(requests, [(NodeId(2), RumorMessage::Request)]);
        let spread = sent_messages(harness.indication(request(1)).effects());
        assert_eq!(spread, [(NodeId(1), RumorMessage::Data(data(0)))]);
    }
}
