//! Describes the waivers and the extended deadlines of an assertion.

use std::collections::BTreeSet;

use format::Scenario;
use kernel::id::NodeId;
use kernel::property::{Delayer, ObligationReport};
use kernel::summary::pluralize;

use crate::plan::fault_names;

/// The number of reasons for an extension that a report lists.
const DELAYERS_MAX: usize = 3;

/// Returns the clauses about waivers, each of which starts with a semicolon.
pub(super) fn describe_waivers(report: &ObligationReport) -> String {
    let mut text = String::new();
    for (waiver, count) in &report.waivers {
        text += &format!("; {} waived because {waiver}", pluralize(*count, "obligation"));
    }
    text
}

/// Names the reasons for an extended deadline.
pub(crate) fn describe_delayers(scenario: &Scenario, delayers: &BTreeSet<Delayer>) -> String {
    let faults = fault_names(scenario);
    let name = |delayer: &Delayer| match *delayer {
        Delayer::Fault(number) => {
            faults.get(number as usize).map_or_else(|| "a fault".to_owned(), |it| it.id.clone())
        }
        Delayer::UnstableNetwork => "the time before GST".to_owned(),
        Delayer::Downtime(node) => format!("the downtime of {}", node.named()),
        Delayer::Suspension(node) => format!("the suspension of {}", process_name(node)),
        Delayer::LateStart(node) => format!("the late start of {}", process_name(node)),
        Delayer::Outage => "an outage of the network".to_owned(),
    };
    let mut names = Vec::from_iter(delayers.iter().take(DELAYERS_MAX).map(name));
    if delayers.len() > DELAYERS_MAX {
        names.push(format!("{} more", delayers.len() - DELAYERS_MAX));
    }
    match names.split_last() {
        None => "a fault".to_owned(),
        Some((last, [])) => last.clone(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
    }
}

/// Names the process of a node. [`NodeId::ALL`] stands for one with several nodes.
pub(crate) fn process_name(node: NodeId) -> String {
    if node == NodeId::ALL { "the process".to_owned() } else { node.named().to_string() }
}
