//! The faults that a protocol tolerates.

use core::ops::Range;
use std::collections::BTreeSet;

use crate::id::NodeId;

/// The limits on the faults under which a configured protocol keeps its guarantees. A
/// [`FaultTolerance`] converts into this type.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FaultAssumptions {
    /// The maximum number of faulty nodes, or `None` if the guarantees do not depend on such a
    /// bound.
    pub tolerance: Option<FaultTolerance>,
    /// The mark that ends the recovery of a restarted node, if the node counts as faulty until
    /// then.
    pub recovery_mark: Option<&'static str>,
    /// The limits of the [roles](super::Role::faulty), which apply in addition to `tolerance`. A
    /// scenario fills them in.
    pub budgets: Vec<RoleBudget>,
    /// The number of nodes of which fewer than a third may be Byzantine by default, unless that is
    /// all of them.
    #[doc(hidden)] // For the adapters.
    pub replicas: Option<u32>,
    exclusions: Vec<(FaultFamily, &'static str)>,
}

/// The number of nodes of one role that may be faulty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RoleBudget {
    /// The name of the role.
    pub role: String,
    /// The nodes that count.
    pub nodes: Vec<Range<u32>>,
    /// The maximum number of faulty ones among them.
    pub max_faulty: u32,
}

impl RoleBudget {
    /// Returns the number of nodes.
    #[must_use]
    pub fn size(&self) -> u32 {
        self.nodes.iter().map(|range| range.end - range.start).sum()
    }

    /// Returns whether a node counts in this budget.
    #[must_use]
    pub fn contains(&self, node: NodeId) -> bool {
        self.nodes.iter().any(|range| range.contains(&node.0))
    }

    /// Returns the number of `nodes` that count in this budget.
    #[must_use]
    pub fn count(&self, nodes: &BTreeSet<NodeId>) -> u32 {
        nodes.iter().map(|node| u32::from(self.contains(*node))).sum()
    }

    /// Returns whether too many of the role's nodes are among the `faulty` ones.
    #[must_use]
    pub fn is_exceeded_by(&self, faulty: &BTreeSet<NodeId>) -> bool {
        self.count(faulty) > self.max_faulty
    }
}

impl FaultAssumptions {
    /// Counts a crashed node as faulty until it has restarted and emitted `mark`. Use it if a node
    /// recovers its state from its peers, as in Viewstamped Replication (Liskov and Cowling 2012,
    /// section 4.3). It needs a [`FaultTolerance`].
    #[must_use]
    pub fn faulty_until(self, mark: &'static str) -> FaultAssumptions {
        FaultAssumptions { recovery_mark: Some(mark), ..self }
    }

    /// Returns whether these limits are about restarts, so that the protocol claims to survive them.
    #[must_use]
    pub fn claims_restarts(&self) -> bool {
        let rule = self.tolerance.map(|tolerance| tolerance.rule);
        rule == Some(FaultTolerance::ALL_RESTART.rule) || self.recovery_mark.is_some()
    }

    /// Returns whether these nodes may be faulty together.
    #[must_use]
    pub fn tolerates(&self, faulty: &BTreeSet<NodeId>) -> bool {
        self.tolerance.is_none_or(|total| faulty.len() <= total.max_faulty as usize)
            && !self.budgets.iter().any(|budget| budget.is_exceeded_by(faulty))
    }

    /// Removes the exclusion of a family.
    pub fn include(&mut self, family: FaultFamily) {
        self.exclusions.retain(|(it, _)| *it != family);
    }

    /// Excludes a family of faults. `check` then injects it only if the user names it, and
    /// a run that has such a fault reports `reason`.
    #[must_use]
    pub fn exclude(self, family: FaultFamily, reason: &'static str) -> FaultAssumptions {
        self.exclude_if(true, family, reason)
    }

    /// Like [`FaultAssumptions::exclude`], but only if `condition` holds.
    #[must_use]
    pub fn exclude_if(
        mut self,
        condition: bool,
        family: FaultFamily,
        reason: &'static str,
    ) -> FaultAssumptions {
        self.exclusions.extend(condition.then_some((family, reason)));
        self
    }

    /// Returns the reason why a family is excluded, or `None` if it is tolerated.
    #[must_use]
    pub fn exclusion_reason(&self, family: FaultFamily) -> Option<&'static str> {
        let exclusion = self.exclusions.iter().find(|(it, _)| *it == family);
        exclusion.map(|(_, reason)| *reason)
    }
}

impl From<Option<FaultTolerance>> for FaultAssumptions {
    fn from(tolerance: Option<FaultTolerance>) -> FaultAssumptions {
        FaultAssumptions { tolerance, ..FaultAssumptions::default() }
    }
}

impl From<FaultTolerance> for FaultAssumptions {
    fn from(tolerance: FaultTolerance) -> FaultAssumptions {
        Some(tolerance).into()
    }
}

/// The ways in which the nodes of a protocol may fail (Cachin, Guerraoui and Rodrigues, §2.2).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FaultModel {
    /// A node may crash, and then never restarts.
    CrashStop,
    /// A node may crash and restart. Its stable storage survives the crash.
    CrashRecovery,
    /// A faulty node may behave arbitrarily. A correct node never restarts.
    Byzantine,
}

impl FaultModel {
    /// Returns the model's name in the literature, such as `crash-stop`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            FaultModel::CrashStop => "crash-stop",
            FaultModel::CrashRecovery => "crash-recovery",
            FaultModel::Byzantine => "Byzantine",
        }
    }
}

/// The maximum number of faulty nodes that a protocol tolerates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FaultTolerance {
    /// The maximum number of faulty nodes.
    pub max_faulty: u32,
    /// The bound in textbook notation, such as `n > 3f`.
    pub rule: &'static str,
}

impl FaultTolerance {
    /// The fault tolerance of a protocol that needs every node to be correct.
    pub const NO_CRASH: FaultTolerance = FaultTolerance { max_faulty: 0, rule: "no crashes" };

    /// The fault tolerance of a protocol that survives restarts, but no permanent crash. It implies the
    /// crash-recovery model.
    pub const ALL_RESTART: FaultTolerance =
        FaultTolerance { rule: "every crashed node must restart", ..FaultTolerance::NO_CRASH };

    /// Returns the fault tolerance of a protocol that needs a correct majority of `nodes`.
    #[must_use]
    pub const fn majority(nodes: u32) -> FaultTolerance {
        FaultTolerance { max_faulty: nodes.saturating_sub(1) / 2, rule: "n > 2f" }
    }
}

/// A family of related faults. Each run enables some families and disables the rest, because this
/// approach finds more bugs than mixing all families in every run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultFamily {
    /// Processes crash, either at a given time or partway through handling an event.
    Crashes,
    /// Processes crash and restart. Applies only to the crash-recovery model.
    Restarts,
    /// The network is partitioned temporarily.
    Partitions,
    /// Processes are paused or slowed down temporarily.
    Pauses,
    /// Message latencies vary, which reorders messages.
    Delays,
    /// A few individual messages are delayed, and processes may be given priorities, to change the
    /// delivery order. Most bugs need only a few specific reorderings to appear (Burckhardt et al.
    /// 2010).
    TargetedDelays,
    /// Links fail intermittently, so messages are lost. Some messages are duplicated.
    Losses,
    /// Clocks are skewed, drift and jump.
    Clocks,
    /// Disk writes take time, so a crash can interrupt one. Writes also fail on processes that are
    /// allowed to crash.
    Disks,
    /// Some processes are Byzantine. Applies only if links are authenticated and the protocol
    /// tolerates Byzantine faults.
    Byzantine,
    /// The workload has more or fewer requests, or has them in another order. A protocol that makes
    /// progress only after a particular request must exclude this.
    Workloads,
}

impl FaultFamily {
    /// All families, with their command-line names.
    pub const ALL: [(&'static str, FaultFamily); 11] = [
        ("crashes", FaultFamily::Crashes),
        ("restarts", FaultFamily::Restarts),
        ("partitions", FaultFamily::Partitions),
        ("pauses", FaultFamily::Pauses),
        ("delays", FaultFamily::Delays),
        ("targeted-delays", FaultFamily::TargetedDelays),
        ("losses", FaultFamily::Losses),
        ("clocks", FaultFamily::Clocks),
        ("disks", FaultFamily::Disks),
        ("byzantine", FaultFamily::Byzantine),
        ("workloads", FaultFamily::Workloads),
    ];

    /// Returns the family's command-line name.
    #[must_use]
    pub fn name(self) -> &'static str {
        let entry = FaultFamily::ALL.iter().find(|(_, family)| *family == self);
        entry.map_or("", |(name, _)| name)
    }
}
