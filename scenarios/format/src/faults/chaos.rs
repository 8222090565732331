//! The `Chaos(..)` fault, which configures the random faults that a search injects.

use serde::ser::SerializeStructVariant;

use crate::faults::value::{FaultFields, FaultValue};
use crate::syntax::choices::options;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::list;
use crate::syntax::scalars::integer;
use crate::syntax::serialize::Literal;
use crate::values::reduce::irreducible;

pub use kernel::protocol_spec::FaultFamily;

/// The settings for the random faults that a search injects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChaosSettings {
    /// Whether the families were listed explicitly. If so, they are injected regardless of the
    /// protocol's fault model.
    pub is_explicit: bool,
    /// The enabled fault families. A search skips those that do not apply to the protocol and its
    /// links.
    pub families: Vec<FaultFamily>,
    /// The maximum number of faulty nodes. `None` uses the number that the protocol claims to
    /// tolerate.
    pub max_faulty: Option<u32>,
}

options! {
    FAMILIES: FaultFamily = {
        noun: "fault family",
        example_template: "faults: [Chaos(only: [..])]",
    }
    /// Nodes crash permanently
    "Crashes" => FaultFamily::Crashes,
    /// Nodes crash and restart
    "Restarts" => FaultFamily::Restarts,
    /// The network is partitioned temporarily
    "Partitions" => FaultFamily::Partitions,
    /// Nodes are paused temporarily
    "Pauses" => FaultFamily::Pauses,
    /// Messages are delayed and reordered
    "Delays" => FaultFamily::Delays,
    /// A few individual messages are delayed
    "TargetedDelays" => FaultFamily::TargetedDelays,
    /// Messages are lost or duplicated
    "Losses" => FaultFamily::Losses,
    /// Clocks are skewed, drift and jump
    "Clocks" => FaultFamily::Clocks,
    /// Disk writes are slow or fail
    "Disks" => FaultFamily::Disks,
    /// Nodes are Byzantine
    "Byzantine" => FaultFamily::Byzantine,
    /// The workload has more, fewer or reordered requests
    "Workloads" => FaultFamily::Workloads,
}

pub(crate) fn chaos(f: &mut Fields<'_>) -> ChaosSettings {
    let doc = "Fault families to inject. An empty list enables all families.";
    let only = f.field("only", list(FAMILIES.choice()), doc);
    let except = f.field("except", list(FAMILIES.choice()), "Fault families to exclude");
    let doc =
        "Maximum number of faulty nodes. Default: the number that the protocol claims to tolerate.";
    let max_faulty = f.optional("faulty", integer(0..=u32::MAX), doc);
    let mut families = FAMILIES.values.to_vec();
    families
        .retain(|family| (only.is_empty() || only.contains(family)) && !except.contains(family));
    if families.is_empty() && !f.is_describing() {
        let diagnostic =
            Diagnostic::error(Code::S106, f.span_of("except"), "this `Chaos` injects no faults");
        f.report(diagnostic.label("all fault families are excluded"));
    }
    ChaosSettings { is_explicit: !only.is_empty(), families, max_faulty }
}

irreducible!(ChaosSettings);

impl FaultValue for ChaosSettings {
    fn write<S: SerializeStructVariant>(
        &self,
        _: &'static str,
        out: &mut FaultFields<'_, S>,
    ) -> Result<(), S::Error> {
        let listed = FAMILIES.names().zip(FAMILIES.values);
        let listed = listed.filter(|(_, it)| self.families.contains(it) == self.is_explicit);
        let listed = Vec::from_iter(listed.map(|(name, _)| Literal(name)));
        if !listed.is_empty() {
            out.add(if self.is_explicit { "only" } else { "except" }, listed)?;
        }
        self.max_faulty.map(u64::from).write("faulty", out)
    }
}
