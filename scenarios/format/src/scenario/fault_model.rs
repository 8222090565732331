//! The fault model that a scenario claims. Searches and warnings follow the claim, and never the
//! behavior of the code under test.

use kernel::protocol_spec::{
    FaultAssumptions, FaultFamily, FaultModel, FaultTolerance, RoleBudget,
};
use links::LinkConfig;
use registry::{LinkGuarantee, NodeKind};

use crate::faults::FaultSpec;
use crate::scenario::{Scenario, StatedFaultModel};
use crate::syntax::choices::options;
use crate::syntax::fields::Fields;
use crate::syntax::scalars::integer;

options! {
    FAULT_MODELS: FaultModel = {
        noun: "fault model",
        example_template: "fault_model: ..",
    }
    /// Nodes may crash, and never restart
    "CrashStop" => FaultModel::CrashStop,
    /// Nodes may crash and restart with their stable storage
    "CrashRecovery" => FaultModel::CrashRecovery,
    /// Faulty nodes may behave arbitrarily
    "Byzantine" => FaultModel::Byzantine,
}

pub(crate) fn parse_fault_model(f: &mut Fields<'_>) -> Option<StatedFaultModel> {
    let form = FAULT_MODELS.form_with(|f| {
        let doc = "Maximum number of faulty nodes. Default: the number that the protocol claims to \
            tolerate.";
        let range = 0..=if f.is_describing() { u32::MAX } else { f.cluster_size() };
        StatedFaultModel {
            model: *FAULT_MODELS.value_of(f.name()),
            max_faulty: f.optional("faulty", integer(range), doc),
        }
    });
    let doc = "Node failures that the protocol must tolerate, and that `check` injects. \
        Default: the protocol's own claim.";
    f.optional("fault_model", form, doc)
}

impl Scenario {
    /// Returns the way in which nodes may fail: the scenario's `fault_model`, or else the
    /// protocol's claim.
    #[must_use]
    pub fn fault_model(&self) -> FaultModel {
        self.stated_fault_model.map_or_else(|| self.declared_fault_model(), |it| it.model)
    }

    /// Returns the model that the protocol declares. If it leaves the default, its types or its
    /// assumptions may imply another one.
    fn declared_fault_model(&self) -> FaultModel {
        let entry = &self.protocol.entry;
        let assumptions = self.protocol.spec.fault_assumptions(self.nodes);
        let restarts_for_upgrade =
            |it: &FaultSpec| it.kind.is_upgrade() && !it.is_initial_upgrade();
        match entry.info.fault_model {
            FaultModel::CrashStop if assumptions.claims_restarts() => FaultModel::CrashRecovery,
            FaultModel::CrashStop
                if entry.required_links == LinkGuarantee::Authenticated
                    && assumptions.tolerance.is_some() =>
            {
                FaultModel::Byzantine
            }
            // Interpreted code makes no claim, but a disk or an upgrade shows that it is meant to
            // restart.
            FaultModel::CrashStop
                if self.protocol.nodes == NodeKind::Interpreted
                    && (entry.has_disk || self.faults.iter().any(restarts_for_upgrade)) =>
            {
                FaultModel::CrashRecovery
            }
            _ => entry.fault_model(),
        }
    }

    /// Returns whether the protocol or its links declare stable storage. The `Disk` type of
    /// third-party code is its adapter's.
    pub fn declares_disk(&self) -> bool {
        matches!(self.protocol.nodes, NodeKind::Native | NodeKind::Interpreted)
            && self.protocol.entry.has_disk
            || matches!(self.links.layer(), Some(LinkConfig::Logged(_)))
    }

    /// Returns the limits on the faults of this cluster. The scenario's `fault_model` overrides
    /// those of the protocol.
    #[must_use]
    pub fn fault_assumptions(&self) -> FaultAssumptions {
        use FaultFamily::{Delays, Losses, Partitions, Pauses, TargetedDelays};
        let mut assumptions = self.protocol.spec.fault_assumptions(self.nodes);
        if self.protocol.entry.info.is_synchronous {
            let reason = "it assumes a synchronous system, in which no node and no message is late";
            for family in [Delays, TargetedDelays, Losses, Partitions, Pauses] {
                assumptions = assumptions.exclude(family, reason);
            }
        }
        if let Some(stated) = self.stated_fault_model {
            assumptions.include(match stated.model {
                FaultModel::CrashStop => FaultFamily::Crashes,
                FaultModel::CrashRecovery => FaultFamily::Restarts,
                FaultModel::Byzantine => FaultFamily::Byzantine,
            });
        }
        assumptions.budgets = self.protocol.roles.budgets();
        if assumptions.tolerance.is_none() {
            assumptions.tolerance = self.total_of(&assumptions.budgets);
        }
        let is_interpreted = self.protocol.nodes == NodeKind::Interpreted;
        // The tolerance of interpreted code is a default for crashes.
        let has_byzantine_bound = || {
            assumptions.tolerance.is_some()
                && !is_interpreted
                && self.declared_fault_model() == FaultModel::Byzantine
        };
        // A Rust protocol that claims the Byzantine model has declared its own tolerance.
        let is_byzantine = self.fault_model() == FaultModel::Byzantine
            && (is_interpreted || self.stated_fault_model.is_some());
        let (max_faulty, rule) = match self.stated_fault_model.and_then(|it| it.max_faulty) {
            Some(max_faulty) => (max_faulty, "the scenario's `fault_model`"),
            None if is_byzantine && !has_byzantine_bound() => {
                let replicas = assumptions.replicas.unwrap_or(self.nodes);
                let rule = if replicas < self.nodes { "n > 3f, for n replicas" } else { "n > 3f" };
                (replicas.saturating_sub(1) / 3, rule)
            }
            None => return assumptions,
        };
        assumptions.tolerance = Some(FaultTolerance { max_faulty, rule });
        assumptions
    }

    /// Returns the number of faulty nodes that the budgets of the roles allow, if there are any. One
    /// node stays correct, as without them.
    fn total_of(&self, budgets: &[RoleBudget]) -> Option<FaultTolerance> {
        let correct = budgets.iter().map(|budget| budget.size() - budget.max_faulty);
        let max_faulty =
            self.faultable_nodes().saturating_sub(correct.reduce(u32::saturating_add)?.max(1));
        Some(FaultTolerance { max_faulty, rule: "the limits of its roles" })
    }
}
