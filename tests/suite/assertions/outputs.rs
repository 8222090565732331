//! Checks the value tree and the `outputs` assertion on generated values and times.

use std::collections::{BTreeMap, BTreeSet};

use builtin::builtin_registry;
use format::{AssertionKind, Overrides, Scenario, Sources, read};
use kernel::either::Either;
use kernel::id::NodeId;
use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use proptest::strategy::ValueTree;
use proptest::test_runner::TestRunner;
use proptest::{option, sample};
use registry::outputs::Pattern;
use registry::value::{Value, Variants};
use run::{RunOptions, Verdict};
use serde::{Deserialize, Serialize};

/// A type whose names repeat at several depths, and whose strings look like variants.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Outer {
    Abort,
    Commit(Inner),
    Pair(Inner, NodeId),
    Nested { count: i8, inner: Option<Inner>, entry: Entry },
    Left(Vec<Inner>),
    Routed(Either<Entry, bool>),
    Table(BTreeMap<String, u8>),
    Counts(BTreeMap<u8, u8>),
    Clock(BTreeMap<NodeId, u8>),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Inner {
    Abort,
    Commit(Option<Leaf>),
    Text(String),
    Ratio(f64),
    Entry { abort: Entry },
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Leaf {
    Abort,
    Commit,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Entry {
    count: i8,
}

/// Generates values from small domains, so that many of them differ in only one part.
fn values() -> impl Strategy<Value = Outer> {
    let text = || sample::select(&["", "1", "Abort", "Left", "it's"][..]).prop_map(str::to_owned);
    let entry = || (-1..1_i8).prop_map(|count| Entry { count });
    let node = || (0..3_u32).prop_map(NodeId);
    let inner = || {
        prop_oneof![
            Just(Inner::Abort),
            option::of(prop_oneof![Just(Leaf::Abort), Just(Leaf::Commit)]).prop_map(Inner::Commit),
            text().prop_map(Inner::Text),
            sample::select(&[0.5, 1.0, -1e30][..]).prop_map(Inner::Ratio),
            entry().prop_map(|abort| Inner::Entry { abort }),
        ]
    };
    let nested = |(count, inner, entry)| Outer::Nested { count, inner, entry };
    let side = prop_oneof![entry().prop_map(Either::Left), any::<bool>().prop_map(Either::Right)];
    prop_oneof![
        Just(Outer::Abort),
        inner().prop_map(Outer::Commit),
        (inner(), node()).prop_map(|(inner, node)| Outer::Pair(inner, node)),
        (-1..1_i8, option::of(inner()), entry()).prop_map(nested),
        vec(inner(), 0..3).prop_map(Outer::Left),
        side.prop_map(Outer::Routed),
        btree_map(text(), 0..2_u8, 0..3).prop_map(Outer::Table),
        btree_map(0..2_u8, 0..2_u8, 0..3).prop_map(Outer::Counts),
        // A clock omits its zeros.
        btree_map(node(), 1..3_u8, 0..3).prop_map(Outer::Clock),
    ]
}

fn scenario(fields: &str, expect: &str) -> Scenario {
    let mut sources = Sources::new();
    let file = sources.add("test.ron", format!("(name: \"test\", {fields}, expect: [{expect:?}])"));
    let result = read(&sources, file, &Overrides::default(), builtin_registry().entries());
    result.scenario.unwrap_or_else(|| panic!("{expect}: {:?}", result.diagnostics))
}

fn verdict(fields: &str, expect: &str) -> Verdict {
    run::evaluate(&scenario(fields, expect), RunOptions::default()).verdict
}

fn parse(pattern: &str) -> Pattern {
    let scenario =
        scenario("nodes: 3, protocol: EagerMulticast", &format!("node 0 outputs {pattern}"));
    let AssertionKind::Outputs(expected) = &scenario.expect[0].kind else {
        panic!("the assertion should be about outputs");
    };
    expected.pattern.clone()
}

fn a_value_matches_only_its_own_printed_form(count: usize) {
    let mut runner = TestRunner::deterministic();
    let values = vec(values(), count).new_tree(&mut runner).expect("values should exist").current();
    let trees: Vec<Value> = values.iter().map(Value::new).collect();
    let mut mismatches = BTreeSet::new();
    for (value, tree) in values.iter().zip(&trees) {
        assert_eq!(tree.to_json(), serde_json::to_value(value).expect("the value should be JSON"));
        let pattern = parse(&tree.to_string());
        for (other, other_tree) in values.iter().zip(&trees) {
            let mut variants = Variants::default();
            variants.add::<Outer>(other_tree);
            let is_match = pattern.matches(other_tree, &variants);
            // A pattern need not name the variant around a value, and `Commit(Abort)` is the printed
            // form of both an `Outer` and an `Inner`.
            let is_contained = *value == Outer::Commit(Inner::Abort)
                && *other == Outer::Commit(Inner::Commit(Some(Leaf::Abort)));
            if is_match != (value == other || is_contained) {
                mismatches.insert(format!("{tree} and {other:?}"));
            }
        }
    }
    assert!(mismatches.is_empty(), "{mismatches:#?}");
}

in_both_tiers!(a_value_matches_only_its_own_printed_form, 300, 2_000);

#[test]
fn a_wrong_decision_fails_and_a_misspelled_one_is_inconclusive() {
    for vote in ["Commit", "Abort"] {
        let fields = format!(
            "nodes: 3, protocol: TwoPhaseCommit, workload: (at: 1ms, node: All, do: Propose({vote}))"
        );
        for name in ["Commit", "Abort", "Abrot"] {
            let expected = match name {
                "Abrot" => [Verdict::Inconclusive, Verdict::Inconclusive],
                _ if name == vote => [Verdict::Pass, Verdict::Fail],
                _ => [Verdict::Fail, Verdict::Pass],
            };
            let verdicts = ["node 0", "no node"]
                .map(|subject| verdict(&fields, &format!("{subject} outputs Decide({name})")));
            assert_eq!(verdicts, expected, "{name} after {vote}");
        }
    }
}

#[test]
fn the_arguments_of_a_variant_are_checked_only_if_it_occurs() {
    let bank = r#"nodes: 2, protocol: RetryRpc, workload: (at: 1ms, node: 1, do: Call(Deposit("ann", 40)))"#;
    for (pattern, expected) in [
        ("Finished(outcome: Success(Balance(40)))", Verdict::Pass),
        ("Finished(outcome: Rejected)", Verdict::Fail),
        ("Finished(outcome: Failed(BreakerOpen))", Verdict::Fail),
        ("Finished(outcome: InsufficientFunds(0))", Verdict::Fail),
        ("Finished(outcom: Rejected)", Verdict::Inconclusive),
        ("Finished(outcome: Success(balanse: 40))", Verdict::Inconclusive),
    ] {
        assert_eq!(verdict(bank, &format!("node 1 outputs {pattern}")), expected, "{pattern}");
    }
}

/// Node 1 delivers the message at 11 ms. A partition of the other nodes must not move the limit.
#[test]
fn a_forbidden_output_counts_only_up_to_its_time_limit() {
    for fault in ["", "Partition([[0, 1], [2]], at: 0s, until: 3ms)"] {
        for stop in [5, 10, 11, 12, 50] {
            let fields = format!(
                r#"nodes: 3, protocol: BestEffortMulticast, links: Assumed(Reliable),
                network: (latency: 10ms), workload: (at: 1ms, node: 0, do: Multicast("a")),
                faults: [{fault}], stop: (at: {stop}ms)"#
            );
            for limit in [4, 5, 6, 10, 11, 12, 100] {
                for (word, includes_output) in [("within", limit >= 11), ("before", limit > 11)] {
                    let expected = if includes_output && stop >= 11 {
                        Verdict::Fail
                    } else if stop < limit {
                        Verdict::Inconclusive
                    } else {
                        Verdict::Pass
                    };
                    let expect = format!("node 1 outputs 'a' 0 times {word} {limit}ms");
                    assert_eq!(verdict(&fields, &expect), expected, "{expect}: {fields}");
                }
            }
        }
    }
}

#[test]
fn an_idle_system_has_reached_every_time_limit() {
    let fields = r#"nodes: 3, protocol: BestEffortMulticast, links: Assumed(Reliable),
        workload: (at: 1ms, node: 0, do: Multicast("a")), stop: (at: 1s)"#;
    assert_eq!(verdict(fields, "no node outputs 'b' within 1h"), Verdict::Pass);
}
