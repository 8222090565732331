//! Small scenarios must not expand into large amounts of memory or time.

use super::*;

fn scenario(nodes: &str, fields: &str) -> Fixture {
    Fixture::new(&format!("(name: \"a\", nodes: {nodes}, protocol: PushGossip, {fields})"))
}

#[track_caller]
fn assert_reports(fixture: &Fixture, expected: &str) {
    let diagnostics = fixture.short_diagnostics();
    assert!(diagnostics.iter().any(|diagnostic| diagnostic.contains(expected)), "{diagnostics:#?}");
}

#[test]
fn ranges_inside_node_lists_are_limited() {
    let expected = "ranges inside lists expand to more than 1000000 nodes";
    // `nodes: 0` is invalid, so the cluster size is unknown and does not limit the node IDs.
    let huge_range = "faults: [Crash(at: \"1ms\", node: [0..=4000000000, 1])]";
    assert_reports(&scenario("0", huge_range), expected);
    let many_faults = "Crash(at: \"1ms\", node: [0..=99999, 1]),".repeat(1_000);
    assert_reports(&scenario("100000", &format!("faults: [{many_faults}]")), expected);
}

#[test]
fn repeating_faults_are_counted_without_expansion_or_overflow() {
    let churn = |node, every| {
        format!(
            "Churn(node: {node}, session_length: Fixed(\"{every}\"), downtime: \
             Fixed(\"{every}\")),"
        )
    };
    let faults = churn("0", "1000s") + &churn("First(4000000000)", "1ns");
    let fields = format!("stop: (at: \"10000s\"), faults: [{faults}]");
    assert_reports(&scenario("0", &fields), "fires about 18446744073709551615 times");
}

#[test]
fn many_partition_groups_are_checked_quickly() {
    let groups: String = (0..40_000).map(|node| format!("{node},")).collect();
    let fields = format!("faults: [Partition(at: \"1ms\", groups: [{groups} 39990..=40010])]");
    assert_reports(&scenario("50000", &fields), "node 39990 is in two groups");
}

#[test]
fn the_number_of_axes_is_limited() {
    let axes: String = (0..5_000).map(|index| format!("\"stop.f{index}\": 1..=99,")).collect();
    let fixture = scenario("2", &format!("sweep: (vary: {{{axes}}})"));
    assert_reports(&fixture, "a sweep has at most 200 axes");
}

#[test]
fn node_ranges_in_assertions_are_limited() {
    let assertions = "\"for nodes 0..=9999999: always no_creation\",".repeat(1_000);
    let fixture = scenario("10000000", &format!("expect: [{assertions}]"));
    assert!(
        fixture.rendered_diagnostics().contains("`for nodes` lists cover more than 20000000 nodes")
    );
}

#[test]
fn a_node_list_may_be_longer_than_the_maximum_format_width() {
    let list = "1, ".repeat(30_000);
    let fields = format!("expect: [\"for nodes [{list}2]: always no_creation\"]");
    assert_eq!(scenario("3", &fields).scenario().expect.len(), 1);
}

#[test]
fn many_attributes_are_skipped_quickly() {
    let attributes = "#![enable(implicit_some)]".repeat(10_000);
    let text = format!("{attributes}(name: \"a\", nodes: 3, protocol: PushGossip)");
    assert_eq!(Fixture::new(&text).scenario().nodes, 3);
}
