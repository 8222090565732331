//! The field `chaos`, which configures the random faults that a search injects.

use kernel::time::SimDuration;
use serde::ser::SerializeStruct;
use serde::{Serialize, Serializer};

use crate::syntax::choices::options;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::{list, structure};
use crate::syntax::scalars::{integer, time};
use crate::syntax::serialize::{Literal, OptionalFields};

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
    /// The time before which no random fault starts.
    pub after: SimDuration,
}

/// All families within the protocol's fault model.
impl Default for ChaosSettings {
    fn default() -> ChaosSettings {
        ChaosSettings {
            is_explicit: false,
            families: FAMILIES.values.to_vec(),
            max_faulty: None,
            after: SimDuration::ZERO,
        }
    }
}

options! {
    FAMILIES: FaultFamily = {
        noun: "fault family",
        example_template: "chaos: (only: [..])",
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

/// Parses `chaos`.
pub(crate) fn parse_chaos(f: &mut Fields<'_>) -> ChaosSettings {
    f.field("chaos", structure(parse_settings), "Random faults that `stormglass check` adds")
}

fn parse_settings(f: &mut Fields<'_>) -> ChaosSettings {
    let doc = "Fault families to inject. Default: all within the fault model.";
    let only = f.field("only", list(FAMILIES.choice()), doc);
    let except = f.field("except", list(FAMILIES.choice()), "Fault families to exclude");
    let doc =
        "Maximum number of faulty nodes. Default: the number that the protocol claims to tolerate.";
    let max_faulty = f.optional("faulty", integer(0..=u32::MAX), doc);
    let doc = "Time before which no random fault starts, for example until a cluster has formed";
    let after = f.optional("after", time(), doc).unwrap_or_default();
    let mut families = FAMILIES.values.to_vec();
    families
        .retain(|family| (only.is_empty() || only.contains(family)) && !except.contains(family));
    if families.is_empty() && !f.is_describing() {
        let diagnostic =
            Diagnostic::error(Code::S106, f.span_of("except"), "`chaos` injects no faults");
        let diagnostic = diagnostic.label("all fault families are excluded");
        f.report(diagnostic.help("`check --chaos none` varies only the seed", Vec::new()));
    }
    ChaosSettings { is_explicit: !only.is_empty(), families, max_faulty, after }
}

impl Serialize for ChaosSettings {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let listed = FAMILIES.names().zip(FAMILIES.values);
        let listed = listed.filter(|(_, it)| self.families.contains(it) == self.is_explicit);
        let listed = Vec::from_iter(listed.map(|(name, _)| Literal(name)));
        let mut out = serializer.serialize_struct("Chaos", 1)?;
        if !listed.is_empty() {
            out.serialize_field(if self.is_explicit { "only" } else { "except" }, &listed)?;
        }
        out.optional("faulty", self.max_faulty)?;
        out.optional("after", (self.after > SimDuration::ZERO).then_some(self.after))?;
        out.end()
    }
}
