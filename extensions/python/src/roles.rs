//! The roles and the fault budgets of the classes of nodes.

use kernel::prelude::*;

use crate::program::GroupClass;
use crate::settings::PythonSettings;

impl GroupClass {
    const fn has_budget(&self) -> bool {
        self.faulty.is_some() || self.correct.is_some()
    }

    /// Returns the reason why a class after the first cannot have `size` nodes, if there is one.
    pub fn reject_size(&self, size: u32) -> Option<String> {
        let (bound, count) = match (self.exactly, self.at_least) {
            _ if self.is_replica => return None,
            (Some(count), _) if size != count => ("exactly", count),
            (_, Some(count)) if size < count => ("at least", count),
            _ => return None,
        };
        Some(format!("the role `{}` needs {bound} {count} nodes, but has {size}", self.name))
    }

    fn apply_keywords(&self, mut role: Role) -> Role {
        if self.takes_requests {
            role = role.takes_requests();
        }
        if let Some(max) = self.faulty {
            role = role.faulty(max);
        }
        if let Some(min) = self.correct {
            role = role.correct(min);
        }
        role
    }
}

impl PythonSettings {
    /// Returns each class after the first, with the number of its nodes.
    pub(crate) fn later_groups(&self) -> impl Iterator<Item = (&GroupClass, u32)> {
        self.program.description.groups[1..].iter().zip(self.group_sizes.iter().copied())
    }

    fn count_later_nodes(&self, are_replicas: bool) -> u32 {
        let groups = self.later_groups().filter(|(class, _)| class.is_replica == are_replicas);
        groups.map(|(_, size)| size).sum()
    }

    fn has_budgets(&self) -> bool {
        self.program.description.groups.iter().any(GroupClass::has_budget)
    }

    /// Returns the limit on all faulty nodes. Unless a class states a budget, the replicas must keep
    /// their majority whichever nodes fail.
    pub(crate) fn fault_assumptions(&self, nodes: u32) -> FaultAssumptions {
        let replicas = nodes.saturating_sub(self.count_later_nodes(false));
        let mut assumptions = if self.has_budgets() {
            FaultAssumptions::default()
        } else {
            FaultTolerance::majority(replicas).into()
        };
        assumptions.replicas = Some(replicas);
        assumptions
    }

    pub(crate) fn roles(&self) -> Vec<Role> {
        let first = &self.program.description.groups[0];
        let has_size = first.exactly.is_some() || first.at_least.is_some();
        if self.group_sizes.is_empty() && !has_size && !first.has_budget() {
            return Vec::new();
        }
        let later = self.later_groups().map(|(class, size)| {
            let role = Role::exactly(size, class.name.clone());
            match (class.is_replica, first.takes_requests) {
                (true, true) => role.sharing_first_budget().takes_requests(),
                (true, false) => role.sharing_first_budget(),
                (false, _) => class.apply_keywords(role),
            }
        });
        [self.first_role(first)].into_iter().chain(later).collect()
    }

    fn first_role(&self, class: &GroupClass) -> Role {
        let own_share = |count: u32| count.saturating_sub(self.count_later_nodes(true)).max(1);
        let name = class.name.clone();
        let mut role = class.apply_keywords(match class.exactly {
            Some(count) => Role::exactly(own_share(count), name),
            None => Role::at_least(own_share(class.at_least.unwrap_or(1)), name),
        });
        if self.has_budgets() && !class.has_budget() {
            let replicas = self.nodes.saturating_sub(self.count_later_nodes(false));
            role = role.faulty(FaultTolerance::majority(replicas).max_faulty);
        }
        if self.group_sizes.is_empty() { role.numbered() } else { role }
    }
}
