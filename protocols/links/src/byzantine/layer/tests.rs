use alloc::string::String;
use alloc::vec;
use core::mem;

use super::*;
use kernel::test_harness::TestHarness;
use kernel::text::Text;

/// A correct protocol that multicasts every request and delivers every message it receives.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Honest;

impl Port for Honest {
    type Request = Text;
    type Indication = Arrival<Text>;
}

impl Protocol for Honest {
    type Offers = Honest;
    type Needs = Link<Text, Reliable>;
    type Timer = Never;
    type Disk = ();

    fn on(&mut self, event: Event<Self>, fx: &mut impl Effects<Self>) {
        match event {
            Event::Boot(_) => (),
            Event::Request(payload) => fx.send(Group::All, payload),
            Event::Indication(arrival) => fx.indicate(arrival),
        }
    }
}

type Process = Byzantine<Honest>;
type Sent = Vec<(Group, &'static str)>;

const HI: &str = "hi";

/// Creates node 0 of 4 with all of these behaviors enabled.
fn new_harness(behaviors: Vec<ByzantineBehavior>) -> TestHarness<Process> {
    let mut harness = TestHarness::new(Byzantine::new(|| Honest, behaviors));
    harness.as_node(NodeId(0), 4);
    harness.env().host.adversary.active = u64::MAX;
    harness
}

fn to_node(node: u32) -> Group {
    Group::One(NodeId(node))
}

fn multicast(harness: &mut TestHarness<Process>) -> &mut TestHarness<Process> {
    harness.request(HI.into())
}

#[track_caller]
fn assert_sends(harness: &mut TestHarness<Process>, sent: Sent, marks: &[&str], fired: u64) {
    let effects = harness.effects().into_iter().map(|effect| match effect {
        Effect::Request(Transmit { to, msg }) => (to, msg),
        other => panic!("expected a send, got {other:?}"),
    });
    let sent: Vec<_> = sent.into_iter().map(|(to, msg)| (to, msg.into())).collect();
    assert_eq!(effects.collect::<Vec<(Group, Text)>>(), sent);
    assert_eq!(harness.marks(), marks);
    assert_eq!(mem::take(&mut harness.env().host.adversary.fired), fired);
}

fn equivocate(values: Option<[&str; 2]>, to: &[u32]) -> ByzantineBehavior {
    ByzantineBehavior::Equivocate {
        kinds: vec![],
        values: values.map(|values| values.map(String::from)),
        to: to.iter().copied().map(NodeId).collect(),
    }
}

fn silent(to: &[u32]) -> ByzantineBehavior {
    ByzantineBehavior::Silent { kinds: vec![], to: to.iter().copied().map(NodeId).collect() }
}

#[test]
fn messages_are_unchanged_without_enabled_behaviors() {
    let mut honest = TestHarness::new(Byzantine::honest(Honest));
    honest.env().host.adversary.active = 1;
    assert_sends(multicast(&mut honest), vec![(Group::All, HI)], &[], 0);
    let mut disabled = new_harness(vec![silent(&[])]);
    disabled.env().host.adversary.active = 2;
    assert_sends(multicast(&mut disabled), vec![(Group::All, HI)], &[], 0);
    let hi = Arrival { from: NodeId(2), msg: HI.into() };
    assert_eq!(honest.indication(hi.clone()).effects().len(), 1);
    assert_eq!(disabled.indication(hi).effects().len(), 1);
}

#[test]
fn silent_withholds_only_from_targets() {
    let mark = &["byzantine_silent"];
    let mut some = new_harness(vec![silent(&[1, 3])]);
    assert_sends(multicast(&mut some), vec![(to_node(0), HI), (to_node(2), HI)], mark, 1);
    let mut withhold_all = new_harness(vec![silent(&[])]);
    assert_sends(multicast(&mut withhold_all), vec![(to_node(0), HI)], mark, 1);
    let mut absent = new_harness(vec![silent(&[9])]);
    assert_sends(multicast(&mut absent), vec![(Group::All, HI)], &[], 0);
    let mut selective =
        new_harness(vec![ByzantineBehavior::Silent { kinds: vec!["Data".into()], to: vec![] }]);
    assert_sends(multicast(&mut selective), vec![(Group::All, HI)], &[], 0);
}

#[test]
fn equivocate_splits_a_group_send() {
    let mark = &["byzantine_equivocated"];
    let split = |a, b, c| vec![(to_node(0), HI), (to_node(1), a), (to_node(2), b), (to_node(3), c)];
    let mut half = new_harness(vec![equivocate(Some([HI, "ha!"]), &[])]);
    assert_sends(multicast(&mut half), split(HI, "ha!", "ha!"), mark, 1);
    let mut named = new_harness(vec![equivocate(Some([HI, "ha!"]), &[1])]);
    assert_sends(multicast(&mut named), split("ha!", HI, HI), mark, 1);
    let mut no_match = new_harness(vec![equivocate(Some(["ho", "ha!"]), &[])]);
    assert_sends(multicast(&mut no_match), vec![(Group::All, HI)], &[], 0);
    // The bytes are 2, 'h', 'i'. Flipping bit 16 turns 'i' into 'h' for all targeted receivers.
    let mut bit_flip = new_harness(vec![equivocate(None, &[])]);
    assert_sends(multicast(bit_flip.choices(&[16])), split(HI, "hh", "hh"), mark, 1);
}

#[test]
fn mutate_alters_each_copy_independently() {
    let mut harness = new_harness(vec![ByzantineBehavior::Mutate { kinds: vec![] }]);
    let sent = vec![(to_node(0), HI), (to_node(1), "hh"), (to_node(2), "ii"), (to_node(3), "hh")];
    // Flipping bit 0 makes the length prefix exceed the data. That message is invalid, so
    // another bit is drawn.
    multicast(harness.choices(&[16, 8, 0, 16]));
    assert_sends(&mut harness, sent, &["byzantine_mutated"], 1);
    multicast(harness.choices(&[0; 96]));
    assert_sends(&mut harness, vec![(Group::All, HI)], &[], 0);
}

#[test]
fn replay_resends_earlier_messages() {
    let mut harness = new_harness(vec![ByzantineBehavior::Replay { kinds: vec![] }]);
    for (from, msg) in [(2, "two"), (0, "me")] {
        let from = NodeId(from);
        harness.indication(Arrival { from, msg: msg.into() });
    }
    let indication = harness.effects();
    assert!(indication.iter().all(|indication| matches!(indication, Effect::Indicate(_))));
    let mark = &["byzantine_replayed"];
    let two = vec![(Group::All, HI), (Group::Others, "two")];
    assert_sends(multicast(harness.choices(&[0])), two, mark, 1);
    let own = vec![(Group::All, HI), (Group::Others, HI)];
    assert_sends(multicast(harness.choices(&[1])), own, mark, 1);
}

#[test]
fn flood_sends_extra_copies() {
    let flood = |copies| ByzantineBehavior::Flood { kinds: vec![], copies };
    let more = (Group::Others, HI);
    let mut two = new_harness(vec![flood(2)]);
    let sent = vec![(Group::All, HI), more, more];
    assert_sends(multicast(&mut two), sent, &["byzantine_flooded"], 1);
    assert_sends(multicast(&mut new_harness(vec![flood(0)])), vec![(Group::All, HI)], &[], 0);
}

/// Each behavior applies to the output of the previous one, and reports separately whether it
/// fired.
#[test]
fn behaviors_apply_in_order() {
    let mut both = new_harness(vec![silent(&[1, 2]), equivocate(Some([HI, "ha!"]), &[2, 3])]);
    let marks = &["byzantine_silent", "byzantine_equivocated"];
    assert_sends(multicast(&mut both), vec![(to_node(0), HI), (to_node(3), "ha!")], marks, 3);
    both.env().host.adversary.active = 2;
    let sent = vec![(to_node(0), HI), (to_node(1), HI), (to_node(2), "ha!"), (to_node(3), "ha!")];
    assert_sends(multicast(&mut both), sent, &["byzantine_equivocated"], 2);
}
