//! The roles of a protocol, and their assignment to the nodes of a cluster.

use core::ops::Range;
use std::borrow::Cow;

use super::faults::RoleBudget;
use crate::id::NodeId;
use crate::summary::pluralize;
use crate::time::SimDuration;

/// A group of consecutive nodes. Its name selects them in handlers and in scenarios.
///
/// ```
/// use stormglass::prelude::*;
///
/// let roles = vec![
///     Role::exactly(3, "replica").faulty(1),
///     Role::exactly(2, "client").takes_requests(),
///     Role::at_least(1, "worker").correct(1),
/// ];
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Role {
    name: Cow<'static, str>,
    count: u32,
    takes_the_rest: bool,
    takes_requests: bool,
    max_faulty: Option<u32>,
    min_correct: Option<u32>,
    shares_first_budget: bool,
    is_numbered: bool,
    is_exempt: bool,
    crashes_when_killed: bool,
    discovery_delay: Option<SimDuration>,
}

impl Role {
    /// Returns a role with exactly `count` nodes.
    #[must_use]
    pub fn exactly(count: u32, name: impl Into<Cow<'static, str>>) -> Role {
        Role {
            name: name.into(),
            count,
            takes_the_rest: false,
            takes_requests: false,
            max_faulty: None,
            min_correct: None,
            shares_first_budget: false,
            is_numbered: false,
            is_exempt: false,
            crashes_when_killed: false,
            discovery_delay: None,
        }
    }

    /// Returns the role of the nodes that no other role takes. A protocol has at most one such role.
    /// A cluster that leaves it fewer than `count` nodes is invalid, so shrinking keeps them.
    #[must_use]
    pub fn at_least(count: u32, name: impl Into<Cow<'static, str>>) -> Role {
        Role { takes_the_rest: true, ..Role::exactly(count, name) }
    }

    /// Directs the workload to this role. If no role takes requests, all nodes do.
    #[must_use]
    pub fn takes_requests(self) -> Role {
        Role { takes_requests: true, ..self }
    }

    /// Lets at most `max` nodes of this role be faulty. A node that restarts is not faulty.
    #[must_use]
    pub fn faulty(self, max: u32) -> Role {
        Role { max_faulty: Some(max), ..self }
    }

    /// Requires that at least `min` nodes of this role stay correct.
    #[must_use]
    pub fn correct(self, min: u32) -> Role {
        Role { min_correct: Some(min), ..self }
    }

    /// Lets reports show the numbers of these nodes. The name is then only a selector, which several
    /// roles can share, and which a scenario can redefine.
    #[must_use]
    pub fn numbered(self) -> Role {
        Role { is_numbered: true, ..self }
    }

    /// Declares that this role models the protocol's environment. It must be the last node. The
    /// `faults` of a scenario never affect it or its links.
    #[must_use]
    pub fn exempt_from_faults(self) -> Role {
        Role { is_exempt: true, ..self }
    }

    /// Counts these nodes as members of the first role in its budget.
    #[must_use]
    #[doc(hidden)] // For the adapters.
    pub fn sharing_first_budget(self) -> Role {
        Role { shares_first_budget: true, ..self }
    }

    /// Turns a `Kill` of these nodes into a `Crash`, which waives their pending operations.
    #[must_use]
    #[doc(hidden)] // For the protocols that support `Kill`.
    pub fn crashing_when_killed(self) -> Role {
        Role { crashes_when_killed: true, ..self }
    }

    /// Lets callers take these nodes [out of rotation](crate::driver::HostEnv::draining) during an
    /// upgrade. They notice each change after `delay`.
    #[must_use]
    #[doc(hidden)] // For the protocols that support `Kill`.
    pub fn discovered_after(self, delay: SimDuration) -> Role {
        Role { discovery_delay: Some(delay), ..self }
    }

    /// Returns the name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }
}

fn minimum_size(roles: &[Role]) -> u32 {
    roles.iter().fold(0, |sum, role| sum.saturating_add(role.count))
}

/// Returns each role with its nodes in a cluster of this size.
pub(crate) fn assign(roles: &[Role], nodes: u32) -> impl Iterator<Item = (&Role, Range<u32>)> {
    let rest = nodes.saturating_sub(minimum_size(roles));
    let mut end = 0_u32;
    roles.iter().map(move |role| {
        let start = end;
        end = start.saturating_add(role.count + if role.takes_the_rest { rest } else { 0 });
        (role, start.min(nodes)..end.min(nodes))
    })
}

/// The roles of a protocol in a cluster of a certain size.
#[derive(Clone, Debug)]
pub struct Roles {
    list: Vec<Role>,
    nodes: u32,
}

impl Roles {
    /// Assigns the roles in the smallest cluster that fits them.
    #[must_use]
    pub fn new(list: Vec<Role>) -> Roles {
        Roles { nodes: minimum_size(&list), list }
    }

    /// Assigns the roles in a cluster of this size.
    ///
    /// # Errors
    /// Fails unless they divide it in exactly one way.
    pub fn resize(&mut self, nodes: u32) -> Result<(), String> {
        self.nodes = nodes;
        check(&self.list, nodes)
    }

    /// Returns the size of the cluster.
    #[must_use]
    pub const fn nodes(&self) -> u32 {
        self.nodes
    }

    /// Returns the roles as the protocol declares them.
    #[must_use]
    pub fn list(&self) -> &[Role] {
        &self.list
    }

    fn assigned(&self) -> impl Iterator<Item = (&Role, Range<u32>)> {
        assign(&self.list, self.nodes)
    }

    fn find(&self, node: NodeId) -> Option<&Role> {
        let (role, _) = self.assigned().find(|(_, members)| members.contains(&node.0))?;
        Some(role)
    }

    /// Returns the roles whose names appear in reports, with their nodes.
    pub fn named(&self) -> impl Iterator<Item = (&str, Range<u32>)> {
        let named = self.assigned().filter(|(role, _)| !role.is_numbered);
        named.map(|(role, members)| (role.name(), members))
    }

    /// Returns the [numbered](Role::numbered) roles, with their nodes.
    pub fn numbered(&self) -> impl Iterator<Item = (&str, Range<u32>)> {
        let numbered = self.assigned().filter(|(role, _)| role.is_numbered);
        numbered.map(|(role, members)| (role.name(), members))
    }

    /// Returns the name of a node's role.
    #[must_use]
    pub fn of(&self, node: NodeId) -> &str {
        self.find(node).map_or("node", Role::name)
    }

    /// Returns whether a node accepts requests.
    #[must_use]
    pub fn accepts_requests(&self, node: NodeId) -> bool {
        !self.list.iter().any(|role| role.takes_requests)
            || self.find(node).is_some_and(|role| role.takes_requests)
    }

    /// Returns the node that is [exempt from faults](Role::exempt_from_faults).
    #[must_use]
    pub fn fault_exempt(&self) -> Option<NodeId> {
        self.list.last()?.is_exempt.then(|| NodeId(self.nodes - 1))
    }

    /// Returns whether a `Kill` of a node is a `Crash`.
    #[must_use]
    pub fn crashes_when_killed(&self, node: NodeId) -> bool {
        self.find(node).is_some_and(|role| role.crashes_when_killed)
    }

    /// Returns whether a `Kill` of some role is a `Crash`.
    #[must_use]
    pub fn has_crashing_kills(&self) -> bool {
        self.list.iter().any(|role| role.crashes_when_killed)
    }

    /// Returns the time after which callers notice that a node leaves or enters their rotation.
    #[must_use]
    pub fn discovery_delay(&self, node: NodeId) -> Option<SimDuration> {
        self.find(node)?.discovery_delay
    }

    /// Returns the limit of each role that has one.
    #[must_use]
    pub fn budgets(&self) -> Vec<RoleBudget> {
        let budget = |(role, nodes): (&Role, Vec<Range<u32>>)| {
            let mut budget = RoleBudget { role: role.name().to_owned(), nodes, max_faulty: 0 };
            let spare = role.min_correct.map(|min| budget.size().saturating_sub(min));
            budget.max_faulty = role.max_faulty.into_iter().chain(spare).min()?.min(budget.size());
            Some(budget)
        };
        budget_members(&self.list, self.nodes).filter_map(budget).collect()
    }
}

/// Returns each role with the nodes that count in its budget.
fn budget_members(roles: &[Role], nodes: u32) -> impl Iterator<Item = (&Role, Vec<Range<u32>>)> {
    assign(roles, nodes).enumerate().map(move |(position, (role, members))| {
        let shared =
            assign(roles, nodes).filter(|(other, _)| position == 0 && other.shares_first_budget);
        (role, [members].into_iter().chain(shared.map(|(_, members)| members)).collect())
    })
}

/// Fails unless the roles divide a cluster of this size in exactly one way.
pub(crate) fn check(roles: &[Role], nodes: u32) -> Result<(), String> {
    let flexible = roles.iter().filter(|role| role.takes_the_rest).count();
    if flexible > 1 {
        return Err("only one role can be `at_least`; size the others by settings".to_owned());
    }
    let minimum = minimum_size(roles);
    if !roles.is_empty() && (nodes < minimum || nodes > minimum && flexible == 0) {
        let sizes = roles.iter().map(|role| format!("{} `{}`", role.count, role.name));
        let sizes = Vec::from_iter(sizes).join(", ");
        let bound = if flexible == 1 { "at least" } else { "exactly" };
        return Err(format!(
            "the roles need {bound} {minimum} nodes ({sizes}), but the cluster has {nodes}"
        ));
    }
    for (role, members) in assign(roles, nodes) {
        if role.is_exempt && members != (nodes - 1..nodes) {
            return Err(format!(
                "`{}` is exempt from faults, so it must be the last node",
                role.name
            ));
        }
    }
    if roles.iter().all(|role| role.min_correct.is_none()) {
        return Ok(());
    }
    for (role, members) in budget_members(roles, nodes) {
        let size: u32 = members.iter().map(|range| range.end - range.start).sum();
        if let Some(min) = role.min_correct.filter(|min| *min > size) {
            let size = pluralize(u64::from(size), "node");
            return Err(format!(
                "the role `{}` has {size}, but {min} must stay correct",
                role.name
            ));
        }
    }
    Ok(())
}
