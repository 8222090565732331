//! Removes one node from a scenario.

use std::fmt::Display;
use std::str::FromStr;

use super::failure::Failure;
use crate::format::{DelayedMessage, MessageSelector, ScriptedDelivery, ScriptedTimer};
use crate::syntax::resolved::RonValue;

/// The fields that contain node IDs or node sets.
pub(super) const NODE_FIELDS: [&str; 5] = ["node", "from", "to", "groups", "sender"];

/// Removes a node and all references to it. Returns `None` if the scenario has only one node or if `failure` is a
/// failed metric assertion.
///
/// Higher node IDs are decremented, which changes the keyed draws of those nodes. The other nodes' draws therefore all
/// stay the same only if the removed node has the highest ID.
pub(super) fn without_node(tree: &RonValue, removed: u32, failure: &Failure) -> Option<RonValue> {
    if failure.is_metric {
        return None;
    }
    let mut tree = tree.clone();
    let remaining = node_count(&mut tree)?
        .checked_sub(1)
        .filter(|remaining| *remaining > 0)?;
    tree.set("nodes", RonValue::Leaf(remaining.to_string()));
    for name in ["faults", "workload"] {
        if let Some(RonValue::List(items)) = tree.field_mut(name).map(RonValue::expand_default) {
            items.retain_mut(|item| renumber_item(item, removed));
        }
    }
    if let Some(network) = tree
        .field_mut("network")
        .filter(|network| !network.is_default())
    {
        if let Some(RonValue::List(links)) = network.field_mut("between") {
            links.retain_mut(|link| renumber_item(link, removed));
        }
        let is_kept = |message: &mut MessageSelector| {
            renumber_node(&mut message.from, removed) && renumber_node(&mut message.to, removed)
        };
        retain_parsed(
            network.field_mut("deliver"),
            |entry: &mut ScriptedDelivery| is_kept(&mut entry.message),
        );
        retain_parsed(network.field_mut("late"), |entry: &mut DelayedMessage| {
            is_kept(&mut entry.message)
        });
    }
    let timers = tree
        .field_mut("timing")
        .and_then(|it| it.field_mut("timers"));
    retain_parsed(timers, |entry: &mut ScriptedTimer| {
        renumber_node(&mut entry.node, removed)
    });
    Some(tree)
}

/// Returns the number of nodes.
pub(super) fn node_count(tree: &mut RonValue) -> Option<u32> {
    match tree.field_mut("nodes")?.expand_default() {
        RonValue::Leaf(nodes) => nodes.parse().ok(),
        _ => None,
    }
}

/// Decrements `node` if it is higher than the removed node. Returns `false` if it is the removed node.
const fn renumber_node(node: &mut u32, removed: u32) -> bool {
    let is_kept = *node != removed;
    if *node > removed {
        *node -= 1;
    }
    is_kept
}

/// Renumbers the nodes in an item such as a fault. Returns `false` if the item is meaningless without the removed node.
fn renumber_item(item: &mut RonValue, removed: u32) -> bool {
    let RonValue::Struct(_, fields) = item.expand_default() else {
        return true;
    };
    fields.iter_mut().all(|(key, value)| match (*key, value) {
        ("behavior", RonValue::List(all)) => {
            all.retain_mut(|entry| renumber_item(entry, removed));
            !all.is_empty()
        }
        ("groups", groups) => {
            renumber_set(groups, removed) && !matches!(groups, RonValue::List(all) if all.len() < 2)
        }
        (key, nodes) => !NODE_FIELDS.contains(&key) || renumber_set(nodes, removed),
    })
}

/// Renumbers the nodes in a node set. Returns `false` if the set becomes empty.
fn renumber_set(set: &mut RonValue, removed: u32) -> bool {
    match set {
        RonValue::List(items) => {
            items.retain_mut(|item| renumber_set(item, removed));
            !items.is_empty()
        }
        RonValue::Leaf(text) => {
            let ends = text.split_once("..=").unwrap_or((text, text));
            let (Ok(first), Ok(last)) = (ends.0.parse::<u32>(), ends.1.parse::<u32>()) else {
                return true;
            };
            if first == last && first == removed {
                return false;
            }
            let (first, last) = (
                first - u32::from(removed < first),
                last - u32::from(removed <= last),
            );
            *text = match first == last {
                true => first.to_string(),
                false => format!("{first}..={last}"),
            };
            true
        }
        _ => true,
    }
}

/// Parses each string of a list, lets the callback modify it, and keeps it if the callback returns `true`.
fn retain_parsed<T: FromStr + Display>(
    list: Option<&mut RonValue>,
    is_kept: impl Fn(&mut T) -> bool,
) {
    if let Some(RonValue::List(items)) = list.map(RonValue::expand_default) {
        items.retain_mut(|item| {
            let Ok(mut entry) = item.to_line().trim_matches('"').parse::<T>() else {
                return true;
            };
            let is_kept = is_kept(&mut entry);
            *item = RonValue::text(&entry.to_string());
            is_kept
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removing_node_removes_its_messages_and_faults() {
        let list = |items: &[&str]| {
            RonValue::List(items.iter().map(|item| RonValue::text(item)).collect())
        };
        let crash = |node: &str| {
            let node = ("node", RonValue::Leaf(node.to_owned()));
            RonValue::Struct("Crash".to_owned(), vec![node])
        };
        let scenario = |nodes: &str, faults, deliver| {
            let network = RonValue::Struct(String::new(), vec![("deliver", list(deliver))]);
            let nodes = ("nodes", RonValue::Leaf(nodes.to_owned()));
            let faults = ("faults", RonValue::List(faults));
            RonValue::Struct(String::new(), vec![nodes, faults, ("network", network)])
        };
        let four = scenario(
            "4",
            vec![crash("3"), crash("1")],
            &["0->3 Vote #1", "0->1 Vote #1 at 5ms", "3->0 Yes #1"],
        );
        let three = scenario("3", vec![crash("1")], &["0->1 Vote #1 at 5ms"]);
        let failure = Failure::from_name("agreement", false);
        assert_eq!(without_node(&four, 3, &failure), Some(three));
        let renumbered = scenario("3", vec![crash("2")], &["0->2 Vote #1", "2->0 Yes #1"]);
        assert_eq!(without_node(&four, 1, &failure), Some(renumbered));
        assert_eq!(without_node(&scenario("1", vec![], &[]), 0, &failure), None);
    }

    /// Renumbering must preserve each node's role, or the scenario could fail differently.
    #[test]
    fn remaining_nodes_keep_their_roles() {
        let leaf = |text: &str| RonValue::Leaf(text.to_owned());
        let without_1 = |set: RonValue| {
            let mut set = set;
            renumber_set(&mut set, 1).then(|| set.to_line())
        };
        assert_eq!(without_1(leaf("0..=3")).as_deref(), Some("0..=2"));
        assert_eq!(without_1(leaf("1..=2")).as_deref(), Some("1"));
        assert_eq!(without_1(leaf("2..=3")).as_deref(), Some("1..=2"));
        assert_eq!(without_1(leaf("1")), None);
        assert_eq!(without_1(leaf("All")).as_deref(), Some("All"));
        let groups = |ends: [&str; 2]| {
            let groups = RonValue::List(ends.map(leaf).to_vec());
            RonValue::Struct("Partition".to_owned(), vec![("groups", groups)])
        };
        let mut partition = groups(["0..=1", "2..=3"]);
        assert!(renumber_item(&mut partition, 1));
        assert_eq!(partition, groups(["0", "1..=2"]));
        // A partition with only one remaining group is removed.
        assert!(!renumber_item(&mut groups(["0", "1"]), 1));
    }
}
