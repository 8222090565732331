//! Names for nodes and node sets.

use kernel::id::{NameScope, NodeId};
use kernel::property::Ignored;

/// The members of a set as ascending inclusive ranges: either one range, or one range per node.
pub(crate) type Members = Vec<(u32, u32)>;

/// The names that a scenario gives to its nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NodeNames {
    /// The node groups of the protocol.
    pub(crate) groups: Vec<(String, Members)>,
    /// The entries of `names`.
    pub declared: Vec<(String, Members)>,
    /// The protocol's numbered roles. They are accepted as input unless the scenario has redefined
    /// them, and never appear in output.
    pub(crate) numbered_roles: Ignored<Vec<(String, Members)>>,
    /// The region names. They are accepted as input, but never appear in output.
    pub(crate) regions: Vec<String>,
    /// The region index of each node, repeated as needed.
    pub(crate) node_regions: Vec<u32>,
}

impl NodeNames {
    /// Returns the node groups, followed by the entries of `names`.
    pub(crate) fn sets(&self) -> impl Iterator<Item = &(String, Members)> {
        self.groups.iter().chain(&self.declared)
    }

    /// Returns every name of a set, including the region names.
    pub(crate) fn all(&self) -> impl Iterator<Item = &str> {
        let regions = self.regions.iter().filter(|name| is_valid_name(name));
        let roles = self.numbered_roles.iter().map(|(name, _)| name);
        self.sets().map(|(name, _)| name).chain(regions).chain(roles).map(String::as_str)
    }

    /// Returns the members of a set such as `api`, or the member that `api.0` selects, in a cluster
    /// of size `nodes`.
    pub(crate) fn lookup(&self, text: &str, nodes: u32) -> Option<Members> {
        if let Some((name, index)) = text.split_once('.') {
            let members = self.lookup(name, nodes)?.into_iter();
            let node = members.flat_map(|(first, last)| first..=last).nth(index.parse().ok()?)?;
            return Some(vec![(node, node)]);
        }
        if let Some((_, members)) = self.sets().find(|(name, _)| name == text) {
            return Some(members.clone());
        }
        let Some((region, _)) =
            (0..).zip(&self.regions).find(|(_, name)| *name == text && is_valid_name(name))
        else {
            let (_, members) = self.numbered_roles.iter().find(|(name, _)| name == text)?;
            return Some(members.clone());
        };
        let placement = (0..nodes).zip(self.node_regions.iter().cycle());
        Some(placement.filter(|(_, it)| **it == region).map(|(node, _)| (node, node)).collect())
    }

    /// Returns the display name of a node: `db` if a set contains only this node, or else a member
    /// such as `api.0`.
    #[must_use]
    pub fn name_of(&self, node: u32) -> Option<String> {
        if let Some((name, _)) = self.sets().find(|(_, members)| *members == [(node, node)]) {
            return Some(name.clone());
        }
        self.sets().find_map(|(name, members)| {
            let before = members.partition_point(|(_, last)| *last < node);
            let offset = node.checked_sub(members.get(before)?.0)?;
            Some(format!("{name}.{}", before + offset as usize))
        })
    }

    /// Makes [`NodeId::named`] use these names, until the result is dropped.
    pub fn enter(&self) -> NameScope {
        let names = self.sets().next().map(|_| self.clone());
        NameScope::new(names.map(|names| Box::new(move |node: NodeId| names.name_of(node.0)) as _))
    }
}

/// Returns whether `name` is an ASCII letter followed by letters, digits, `_` and `-`.
pub(crate) fn is_valid_name(name: &str) -> bool {
    name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_apply_within_their_scope() {
        let names = NodeNames {
            groups: vec![("api".to_owned(), vec![(0, 2)]), ("db".to_owned(), vec![(3, 3)])],
            declared: vec![("edge".to_owned(), vec![(4, 4), (6, 6)])],
            ..NodeNames::default()
        };
        let list = |ids: &[u32]| {
            kernel::summary::node_list(&Vec::from_iter(ids.iter().copied().map(NodeId)))
        };
        let scope = names.enter();
        assert_eq!(
            [list(&[6]), list(&[1, 3, 5]), list(&[5, 7])],
            ["edge.1", "api.1, db, node 5", "nodes 5, 7"]
        );
        drop(scope);
        assert_eq!(list(&[3]), "node 3");
    }
}
