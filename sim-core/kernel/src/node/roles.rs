//! The roles of a node, and their assignment to the nodes of a cluster.

use core::ops::Range;

use crate::protocol_spec::Roles;
use crate::settings::{ErrorKind, Reader};

/// A group of consecutive nodes. Its name selects them in handlers and in scenarios.
///
/// ```
/// use stormglass::prelude::*;
///
/// // Node 0 is the server, and all other nodes are clients.
/// let roles = vec![Role::exactly(1, "server"), Role::at_least(1, "client").takes_requests()];
/// ```
#[derive(Clone, Copy, Debug)]
pub struct Role {
    pub(super) name: &'static str,
    count: u32,
    takes_the_rest: bool,
    takes_requests: bool,
}

impl Role {
    /// Returns a role with exactly `count` nodes.
    #[must_use]
    pub const fn exactly(count: u32, name: &'static str) -> Role {
        Role { name, count, takes_the_rest: false, takes_requests: false }
    }

    /// Returns the role of the nodes that no other role takes. A protocol has at most one such role.
    /// A cluster that leaves it fewer than `count` nodes is invalid, so shrinking keeps them.
    #[must_use]
    pub const fn at_least(count: u32, name: &'static str) -> Role {
        Role { takes_the_rest: true, ..Role::exactly(count, name) }
    }

    /// Directs the workload to this role. If no role takes requests, all nodes do.
    #[must_use]
    pub const fn takes_requests(self) -> Role {
        Role { takes_requests: true, ..self }
    }
}

fn minimum_size(roles: &[Role]) -> u32 {
    roles.iter().fold(0, |sum, role| sum.saturating_add(role.count))
}

/// Returns each role with its nodes in a cluster of this size.
pub(super) fn assign(roles: &[Role], nodes: u32) -> impl Iterator<Item = (&Role, Range<u32>)> {
    let rest = nodes.saturating_sub(minimum_size(roles));
    let mut end = 0_u32;
    roles.iter().map(move |role| {
        let start = end;
        end = start.saturating_add(role.count + if role.takes_the_rest { rest } else { 0 });
        (role, start..end)
    })
}

/// Fails unless the roles divide a cluster of this size in exactly one way.
pub(super) fn check(roles: &[Role], nodes: u32) -> Result<(), String> {
    let flexible = roles.iter().filter(|role| role.takes_the_rest).count();
    if flexible > 1 {
        return Err("only one role can be `at_least`; size the others by settings".to_owned());
    }
    let minimum = minimum_size(roles);
    if roles.is_empty() || nodes == minimum || nodes > minimum && flexible == 1 {
        return Ok(());
    }
    let sizes = Vec::from_iter(roles.iter().map(|role| format!("{} `{}`", role.count, role.name)));
    let bound = if flexible == 1 { "at least" } else { "exactly" };
    let sizes = sizes.join(", ");
    Err(format!("the roles need {bound} {minimum} nodes ({sizes}), but the cluster has {nodes}"))
}

/// Assigns the nodes of a scenario, and reports a cluster of the wrong size.
pub(super) fn resolve(declared: &[Role], reader: &dyn Reader) -> Roles {
    let nodes = if reader.nodes() == u32::MAX { minimum_size(declared) } else { reader.nodes() };
    if let Err(title) = check(declared, nodes) {
        reader.error(ErrorKind::OutOfRange, "", title, "its roles do not fit `nodes`");
    }
    let requesters = assign(declared, nodes).filter(|(role, _)| role.takes_requests);
    let requester = requesters.min_by_key(|(_, members)| members.is_empty()).map(|(role, _)| role);
    let mut roles = requester.map_or_else(Roles::default, |role| Roles::new(role.name));
    for (role, members) in assign(declared, nodes) {
        if requester.is_some() && !role.takes_requests {
            roles = roles.with(role.name, members.clone());
        }
        // A group beyond the cluster would be a second error.
        roles.groups.push((role.name.to_owned(), members.start.min(nodes)..members.end.min(nodes)));
    }
    roles
}
