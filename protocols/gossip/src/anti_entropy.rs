//! Anti-entropy, a simple epidemic. In every round, each process contacts a random peer and
//! resolves the differences between their databases.
//!
//! Source: Demers et al. 1987, §1.3. Uses fair-loss links. Implements probabilistic multicast (PB1
//! to PB3).
//!
//! Cost: one contact per round for each process that has an update. In pull mode, processes without
//! updates make contacts too. With full-state exchange, each contact transfers the whole database.
//! With digests, each contact transfers one digest and only the missing updates, so pull sends n−1
//! copies of an update. Push sends a few more, because two peers may send the same update in one
//! round. A digest of more than 4,000 updates is sent in parts, because a fair-loss link drops a
//! message above 64 KiB.
//!
//! An update reaches all processes in about log₂ n + ln n rounds with push, log₂ n + log₂ ln n with
//! pull, and log₃ n + log₂ ln n with push-pull.
//!
//! With a `fanout`, a process also pushes each new update to that many peers at once, as in push
//! gossip. Most processes then get it within a few message delays, and the rounds repair the rest
//! (§1.5). That adds `fanout` messages per process and update.
//!
//! Model: rounds on accurate clocks, with message delays below a third of a round. Loss and crashes
//! slow down convergence.
//!
//! By default the protocol never stops, so every update eventually reaches every process. If
//! `max_idle_rounds` is set, an update may miss some processes.
//!
//! Limitations: a process keeps every update, because it needs the full database for comparisons.
//! There are no death certificates, so a deleted update would be resurrected.

use alloc::boxed::Box;
use alloc::vec::Vec;

use base::MAX_COUNT;
use base::peer_sampling::random_neighbor;
use kernel::prelude::*;
use kernel::text::Text;
use macros::payload;
use multicast::{Multicast, MulticastPort, Probabilistic};

use super::data::Data;
use super::database::{Database, StoredUpdate};
use super::fanout::Fanout;
use super::rounds::{ContactMode, RoundSettings, RoundTimer, Rounds};

/// The most IDs in one message. An ID takes at most 15 bytes, so they stay below 64 KiB.
const IDS_MAX: usize = 4_000;

/// The data that processes exchange to find differences.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub enum ExchangeMode {
    /// A digest of update IDs, followed by the missing updates.
    Digest,
    /// The whole database.
    State,
}

/// Anti-entropy settings.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, macros::Settings)]
pub struct AntiEntropyConfig {
    /// Direction of an exchange: the initiator sends, the peer sends, or both do.
    #[setting(default = Push, vary = [Pull, PushPull], forfeits = &["quiescent"])]
    pub contact: ContactMode,
    /// Data exchanged: digests followed by the missing updates, or the full state.
    #[setting(default = Digest, vary = [State])]
    pub exchange: ExchangeMode,
    /// Number of rounds without new updates after which a node stops initiating contacts. Default:
    /// unlimited.
    #[setting(range = 1..=MAX_COUNT)]
    pub max_idle_rounds: Option<u32>,
}

/// A wire message of anti-entropy.
#[payload]
pub enum AntiEntropyMessage<P> {
    /// An update.
    Data(Data<P>),
    /// The sorted IDs of the sender's updates. With full-state exchange, the list is empty and
    /// requests the whole database.
    #[display("Digest{{{}}}", _0.len())]
    Digest(Vec<MsgId>),
    /// A request for the updates with these IDs.
    #[display("Request{{{}}}", _0.len())]
    Request(Vec<MsgId>),
    /// A part of a digest that is too long for one message.
    DigestPart(Box<DigestPart>),
}

/// The digest of one range of IDs. It is handled without the other parts, which may be lost.
#[payload]
#[display("DigestPart{{{}}}", ids.len())]
pub struct DigestPart {
    /// The lowest ID of the range.
    pub start: MsgId,
    /// The first ID after the range, or `None` for the last part.
    pub end: Option<MsgId>,
    /// The sorted IDs of the sender's updates in the range.
    pub ids: Vec<MsgId>,
}

impl DigestPart {
    const LOWEST_ID: MsgId = MsgId::new(NodeId(0), 0);

    /// Returns a part whose range contains every ID.
    const fn whole(ids: Vec<MsgId>) -> Self {
        DigestPart { start: Self::LOWEST_ID, end: None, ids }
    }

    /// Splits a digest into parts whose ranges contain every ID once.
    fn split(ids: &[MsgId]) -> impl Iterator<Item = Self> {
        ids.chunks(IDS_MAX).enumerate().map(|(index, chunk)| DigestPart {
            start: if index == 0 { Self::LOWEST_ID } else { chunk[0] },
            end: ids.get((index + 1) * IDS_MAX).copied(),
            ids: chunk.to_vec(),
        })
    }
}

/// The anti-entropy layer of one process.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AntiEntropy<P> {
    rounds: Rounds,
    settings: AntiEntropyConfig,
    fanout: Fanout,
    ids: MsgIdGenerator,
    /// The first round in which this process initiates no contact, unless a new update arrives.
    active_until: u64,
    database: Database<P>,
}

impl<P> AntiEntropy<P> {
    /// Creates the layer with an empty database.
    #[must_use]
    pub const fn new(settings: AntiEntropyConfig, rounds: Rounds) -> Self {
        AntiEntropy {
            rounds,
            settings,
            fanout: Fanout::Fixed(0),
            ids: MsgIdGenerator::new(),
            active_until: 0,
            database: Database::new(),
        }
    }

    /// Makes the layer push each new update to random peers at once.
    #[must_use]
    pub const fn with_fanout(mut self, fanout: Fanout) -> Self {
        self.fanout = fanout;
        self
    }

    /// Adds an update to the initial database. The update is not delivered.
    #[must_use]
    pub fn with_initial_update(mut self, data: Data<P>) -> Self {
        self.database.insert(StoredUpdate { data, received_round: 0 });
        self
    }
}

impl<P: Payload> Protocol for AntiEntropy<P> {
    type Offers = MulticastPort<P, Probabilistic>;
    type Needs = Link<AntiEntropyMessage<P>, FairLoss>;
    type Timer = RoundTimer;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(boot) => {
                self.ids.boot(boot.incarnation);
                self.rounds.boot(boot.incarnation, fx);
                self.reset_idle_limit(fx);
            }
            Event::Request(Multicast(payload)) => {
                let id = self.ids.next(fx.me());
                self.on_update(Data { id, payload }, fx);
            }
            Event::Indication(Arrival { from, msg }) => match msg {
                AntiEntropyMessage::Data(data) => self.on_update(data, fx),
                AntiEntropyMessage::Digest(ids) => {
                    self.on_digest(from, &DigestPart::whole(ids), fx)
                }
                AntiEntropyMessage::DigestPart(part) => self.on_digest(from, &part, fx),
                AntiEntropyMessage::Request(mut ids) => {
                    // A faulty peer could repeat an ID to multiply the replies.
                    ids.sort();
                    ids.dedup();
                    self.send_updates(from, ids.iter().filter_map(|id| self.database.get(*id)), fx);
                }
            },
            Event::Timer(RoundTimer::Round) => {
                self.rounds.start_round();
                self.schedule_round(fx);
                if self.is_active(fx) && self.rounds.schedule_contact(fx) {
                    self.contact_peer(fx);
                }
            }
            Event::Timer(RoundTimer::Contact) => self.contact_peer(fx),
        }
    }
}

impl<P: Payload> AntiEntropy<P> {
    /// Returns whether this process should initiate contacts. In pull mode, a process makes
    /// contacts even if its database is empty, because a peer may have updates.
    fn is_active(&self, fx: &mut impl Effects<Self>) -> bool {
        let within_idle_limit = self.settings.max_idle_rounds.is_none()
            || self.rounds.current_round(fx) < self.active_until;
        within_idle_limit && (self.settings.contact.pulls() || !self.database.is_empty())
    }

    fn schedule_round(&mut self, fx: &mut impl Effects<Self>) {
        if self.is_active(fx) {
            self.rounds.schedule_next(fx);
        }
    }

    /// Restarts the count of idle rounds, beginning with the next round.
    fn reset_idle_limit(&mut self, fx: &mut impl Effects<Self>) {
        let max_idle_rounds = u64::from(self.settings.max_idle_rounds.unwrap_or(0));
        self.active_until = self.rounds.current_round(fx) + 1 + max_idle_rounds;
        self.schedule_round(fx);
    }

    fn contact_peer(&mut self, fx: &mut impl Effects<Self>) {
        let current_round = self.rounds.current_round(fx);
        let AntiEntropyConfig { contact, exchange, .. } = self.settings;
        let has_updates = self
            .database
            .iter()
            .any(|stored| self.rounds.is_visible(stored.received_round, current_round));
        if !contact.pulls() && !has_updates {
            return;
        }
        let Some(peer) = random_neighbor(fx) else { return };
        match exchange {
            ExchangeMode::Digest => self.send_digest(peer, current_round, fx),
            ExchangeMode::State => {
                if contact.pushes() {
                    self.send_updates(peer, self.database.iter(), fx);
                }
                if contact.pulls() {
                    fx.send(peer, AntiEntropyMessage::Digest(Vec::new()));
                }
            }
        }
    }

    /// Sends the IDs of the updates that are visible in `current_round`.
    fn send_digest(&self, to: NodeId, current_round: u64, fx: &mut impl Effects<Self>) {
        let stored = self.database.iter();
        let stored =
            stored.filter(|stored| self.rounds.is_visible(stored.received_round, current_round));
        let ids = Vec::from_iter(stored.map(|stored| stored.data.id));
        if ids.len() <= IDS_MAX {
            return fx.send(to, AntiEntropyMessage::Digest(ids));
        }
        // In a fixed order, a full queue would drop the same parts in every round.
        let mut parts = Vec::from_iter(DigestPart::split(&ids));
        let first = current_round % parts.len() as u64;
        parts.rotate_left(usize::try_from(first).unwrap_or(0));
        for part in parts {
            fx.send(to, AntiEntropyMessage::DigestPart(Box::new(part)));
        }
    }

    /// Sends those of `updates` that are visible.
    fn send_updates<'a>(
        &self,
        to: NodeId,
        updates: impl Iterator<Item = &'a StoredUpdate<P>>,
        fx: &mut impl Effects<Self>,
    ) {
        let current_round = self.rounds.current_round(fx);
        for StoredUpdate { data, received_round } in updates {
            if self.rounds.is_visible(*received_round, current_round) {
                fx.send(to, AntiEntropyMessage::Data(data.clone()));
            }
        }
    }

    fn on_digest(&mut self, from: NodeId, digest: &DigestPart, fx: &mut impl Effects<Self>) {
        let AntiEntropyConfig { contact, exchange, .. } = self.settings;
        if contact.pulls() {
            let from_start = self.database.iter_from(digest.start);
            let in_range =
                from_start.take_while(|it| digest.end.is_none_or(|end| it.data.id < end));
            let unlisted = in_range.filter(|it| digest.ids.binary_search(&it.data.id).is_err());
            self.send_updates(from, unlisted, fx);
        }
        if contact.pushes() && exchange == ExchangeMode::Digest {
            let missing = digest.ids.iter().filter(|id| self.database.get(**id).is_none());
            let missing: Vec<MsgId> = missing.copied().collect();
            if !missing.is_empty() {
                fx.send(from, AntiEntropyMessage::Request(missing));
            }
        }
    }

    fn on_update(&mut self, data: Data<P>, fx: &mut impl Effects<Self>) {
        if self.database.get(data.id).is_some() {
            return;
        }
        fx.indicate(data.deliver());
        self.fanout.push(fx, &AntiEntropyMessage::Data(data.clone()));
        let received_round = self.rounds.current_round(fx);
        self.database.insert(StoredUpdate { data, received_round });
        self.reset_idle_limit(fx);
    }
}

/// The settings of `AntiEntropy`.
#[derive(Clone, Copy, Debug, macros::Settings)]
pub struct AntiEntropySettings {
    #[setting(flatten)]
    settings: AntiEntropyConfig,
    /// Number of peers to which a node also pushes each new message at once; rounded to an integer.
    #[setting(default = 0.0, range = 0.0..=4_000.0, vary = [3])]
    fanout: f64,
    #[setting(flatten)]
    rounds: RoundSettings,
}

impl ProtocolSpec for AntiEntropySettings {
    const INFO: ProtocolInfo = ProtocolInfo {
        name: "AntiEntropy",
        description: "epidemic gossip that reconciles state with a random peer each round",
        messages: MessageComplexity::Approximate(
            "n-1 per update when pulling, plus digests in every round",
        ),
        source: "Demers et al. 1987",
        layers: &["AntiEntropy"],
        ..ProtocolInfo::DEFAULT
    };
    type Port = MulticastPort<Text, Probabilistic>;
    type Links = FairLoss;

    fn instrumentation(&self) -> Instrumentation {
        Instrumentation { round_duration: Some(self.rounds.period), ..Instrumentation::default() }
    }

    fn layers(self, _: NodeId) -> impl Layers<Self> {
        AntiEntropy::new(self.settings, self.rounds.rounds())
            .with_fanout(Fanout::nearest(self.fanout))
    }
}

#[cfg(test)]
mod tests {
    use super::super::rounds::RoundModel;
    use super::*;
    use alloc::collections::BTreeSet;
    use alloc::vec;
    use core::iter::repeat_with;
    use kernel::canonical::nominal_size;
    use kernel::env::ChoiceSource;
    use kernel::random::{DrawKey, Purpose};
    use kernel::test_harness::TestHarness;
    use rand::{RngExt, SeedableRng};

    const SECOND: SimDuration = SimDuration::from_secs(1);

    fn id(origin: u32) -> MsgId {
        MsgId::new(NodeId(origin), 0)
    }

    fn data(origin: u32) -> Data<u8> {
        Data { id: id(origin), payload: 7 }
    }

    /// Returns a harness for a process that is in its first round and has updates from processes 1
    /// and 2.
    fn setup(
        contact: ContactMode,
        exchange: ExchangeMode,
        max_idle_rounds: Option<u32>,
    ) -> TestHarness<AntiEntropy<u8>> {
        setup_with(contact, exchange, max_idle_rounds, [data(2), data(1)].into_iter())
    }

    fn setup_with(
        contact: ContactMode,
        exchange: ExchangeMode,
        max_idle_rounds: Option<u32>,
        updates: impl Iterator<Item = Data<u8>>,
    ) -> TestHarness<AntiEntropy<u8>> {
        let settings = AntiEntropyConfig { contact, exchange, max_idle_rounds };
        let layer = AntiEntropy::new(settings, Rounds::new(SECOND, RoundModel::Snapshot));
        let mut harness = TestHarness::new(updates.fold(layer, AntiEntropy::with_initial_update));
        harness.as_node(NodeId(0), 9).boot().advance(SECOND).effects();
        harness
    }

    fn sent_messages(
        harness: &mut TestHarness<AntiEntropy<u8>>,
    ) -> Vec<(u32, AntiEntropyMessage<u8>)> {
        let sent = |effect| match effect {
            Effect::Request(Transmit { to: Group::One(to), msg }) => Some((to.0, msg)),
            _ => None,
        };
        harness.effects().into_iter().filter_map(sent).collect()
    }

    fn run_round(harness: &mut TestHarness<AntiEntropy<u8>>) -> Vec<(u32, AntiEntropyMessage<u8>)> {
        sent_messages(harness.choices(&[3]).timer(RoundTimer::Round))
    }

    fn receive(
        harness: &mut TestHarness<AntiEntropy<u8>>,
        msg: AntiEntropyMessage<u8>,
    ) -> Vec<(u32, AntiEntropyMessage<u8>)> {
        let from = NodeId(5);
        sent_messages(harness.indication(Arrival { from, msg }))
    }

    #[test]
    fn exchanges_full_state_by_push_and_pull() {
        use AntiEntropyMessage::{Data, Digest};
        let both_updates = |to| vec![(to, Data(data(1))), (to, Data(data(2)))];
        let mut push = setup(ContactMode::Push, ExchangeMode::State, None);
        assert_eq!(run_round(&mut push), both_updates(4));
        let mut pull = setup(ContactMode::Pull, ExchangeMode::State, None);
        assert_eq!(run_round(&mut pull), [(4, Digest(vec![]))]);
        assert_eq!(receive(&mut pull, Digest(vec![])), both_updates(5));
    }

    #[test]
    fn digests_resolve_differences_in_both_directions() {
        use AntiEntropyMessage::{Data, Digest, Request};
        let mut harness = setup(ContactMode::PushPull, ExchangeMode::Digest, None);
        assert_eq!(run_round(&mut harness), [(4, Digest(vec![id(1), id(2)]))]);
        let responses = receive(&mut harness, Digest(vec![id(2), id(3)]));
        assert_eq!(responses, [(5, Data(data(1))), (5, Request(vec![id(3)]))]);
        let updates = receive(&mut harness, Request(vec![id(2), id(8), id(2)]));
        assert_eq!(updates, [(5, Data(data(2)))], "unknown and repeated IDs are ignored");
    }

    #[test]
    fn one_contact_reconciles_databases_of_any_size_in_small_messages() {
        let sizes = [0, 1, IDS_MAX - 1, IDS_MAX, IDS_MAX + 1, 2 * IDS_MAX, 3 * IDS_MAX + 7];
        for (seed, size) in (0..).zip(sizes) {
            let mut rng = rand_chacha::ChaCha8Rng::seed_from_u64(seed);
            let mut random_id = || MsgId {
                origin: NodeId(rng.random()),
                incarnation: rng.random(),
                seq: rng.random(),
            };
            let ours = BTreeSet::from_iter(repeat_with(&mut random_id).take(size));
            let mut theirs = BTreeSet::from_iter(repeat_with(&mut random_id).take(2 * IDS_MAX));
            theirs.extend(ours.iter().filter(|id| id.seq % 10 == 0));
            theirs.insert(DigestPart::LOWEST_ID);
            let [mut initiator, mut peer] = [&ours, &theirs].map(|ids| {
                let updates = ids.iter().map(|&id| Data { id, payload: 7 });
                setup_with(ContactMode::PushPull, ExchangeMode::Digest, None, updates)
            });

            let mut copies = Vec::new();
            let mut pending = run_round(&mut initiator);
            for is_to_peer in [true, false, true] {
                let receiver = if is_to_peer { &mut peer } else { &mut initiator };
                for (_, msg) in core::mem::take(&mut pending) {
                    assert!(nominal_size(&msg) < 65_000, "{size} updates: {msg} is too large");
                    if let AntiEntropyMessage::Data(data) = &msg {
                        copies.push(data.id);
                    }
                    pending.extend(receive(receiver, msg));
                }
            }
            copies.sort();
            assert!(copies.iter().eq(ours.symmetric_difference(&theirs)), "{size} updates");
        }
    }

    #[test]
    fn each_part_of_a_digest_is_first_in_some_round() {
        let updates = (0..3 * IDS_MAX).map(|origin| data(origin.try_into().unwrap()));
        let mut harness = setup_with(ContactMode::Push, ExchangeMode::Digest, None, updates);
        let first_parts = (0..3).map(|_| run_round(harness.advance(SECOND)).remove(0));
        assert_eq!(BTreeSet::from_iter(first_parts).len(), 3);
    }

    #[test]
    fn a_fanout_pushes_each_new_update_once() {
        let settings = AntiEntropyConfig {
            contact: ContactMode::Push,
            exchange: ExchangeMode::Digest,
            max_idle_rounds: None,
        };
        let layer = AntiEntropy::new(settings, Rounds::new(SECOND, RoundModel::Snapshot));
        let mut harness = TestHarness::new(layer.with_fanout(Fanout::Fixed(2)));
        harness.as_node(NodeId(0), 10).choices(&[3, 0]).boot().effects();
        let update = || AntiEntropyMessage::Data(data(3));
        assert_eq!(receive(&mut harness, update()), [(4, update()), (1, update())]);
        assert_eq!(receive(&mut harness, update()), []);
    }

    /// In the `Snapshot` model, an update received in one round is shared from the next round on.
    #[test]
    fn new_update_is_visible_from_next_round() {
        let mut harness = setup(ContactMode::Pull, ExchangeMode::Digest, None);
        assert_eq!(receive(&mut harness, AntiEntropyMessage::Data(data(3))), []);
        let peer_digest = AntiEntropyMessage::Digest(vec![id(1), id(2)]);
        assert_eq!(receive(&mut harness, peer_digest.clone()), []);
        harness.advance(SECOND);
        assert_eq!(receive(&mut harness, peer_digest), [(5, AntiEntropyMessage::Data(data(3)))]);
    }

    /// In the asynchronous model, the intervals between contacts are exponential, so a fraction 1/e
    /// of them exceeds the mean. New updates are shared immediately, and the idle limit counts
    /// contacts.
    #[test]
    fn asynchronous_contacts_form_poisson_process() {
        let settings = AntiEntropyConfig {
            contact: ContactMode::Push,
            exchange: ExchangeMode::State,
            max_idle_rounds: Some(20_000),
        };
        let rounds = Rounds::new(SECOND, RoundModel::Asynchronous);
        let mut harness =
            TestHarness::new(AntiEntropy::new(settings, rounds).with_initial_update(data(1)));
        harness.as_node(NodeId(0), 9).env().choices =
            ChoiceSource::Keyed { key: DrawKey::new(1, Purpose::Choice), choice_count: 0 };
        let mut intervals = Vec::new();
        let mut contacts = 0;
        let mut effects = harness.boot().effects();
        while let Some(interval) = effects.iter().find_map(|effect| match effect {
            Effect::Arm(RoundTimer::Round, interval) => Some(*interval),
            _ => None,
        }) {
            intervals.push(interval);
            effects = harness.advance(interval).timer(RoundTimer::Round).effects();
            let is_send = |effect: &&Effect<_>| matches!(effect, Effect::Request(_));
            contacts += effects.iter().filter(is_send).count();
        }
        assert_eq!((intervals.len(), contacts), (20_001, 20_000));
        let count = intervals.len() as f64;
        let seconds = |interval: &SimDuration| interval.as_nanos() as f64 / 1e9;
        let mean = intervals.iter().map(seconds).sum::<f64>() / count;
        let long_fraction =
            intervals.iter().filter(|interval| **interval > SECOND).count() as f64 / count;
        // The tolerances are five standard deviations.
        assert!((mean - 1.0).abs() < 0.035, "mean interval: {mean}");
        assert!(
            (long_fraction - 0.3679).abs() < 0.017,
            "fraction of intervals above the mean: {long_fraction}"
        );
        // A new update is shared at the next contact, without waiting for a full round.
        let msg = AntiEntropyMessage::Data(data(3));
        let from = NodeId(5);
        harness.indication(Arrival { from, msg }).effects();
        assert_eq!(sent_messages(harness.timer(RoundTimer::Round)).len(), 2);
    }

    #[test]
    fn new_update_resets_idle_limit() {
        let mut harness = setup(ContactMode::Push, ExchangeMode::State, Some(2));
        let mut makes_contact = |has_new_update: bool| {
            if has_new_update {
                receive(&mut harness, AntiEntropyMessage::Data(data(3)));
            }
            let contacts = !run_round(&mut harness).is_empty();
            harness.advance(SECOND);
            contacts
        };
        assert_eq!([false; 4].map(&mut makes_contact), [true, true, false, false]);
        // The process makes contacts in two more rounds. It also makes one in the current round,
        // because the test fires the timer.
        assert_eq!([true, false, false, false].map(makes_contact), [true, true, true, false]);
    }
}
