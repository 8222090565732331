//! The `Chaos(..)` fault, which configures the random faults that a search injects.

use super::faults::{FaultKind, FaultSpec};
use super::scenario::Scenario;
use crate::syntax::choices::options;
use crate::syntax::diagnostic::{Code, Diagnostic};
use crate::syntax::fields::Fields;
use crate::syntax::forms::list;
use crate::syntax::scalars::integer;

pub use sim_core::kernel::protocol_spec::FaultFamily;

/// The settings for the random faults that a search injects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChaosSettings {
    /// Whether the families were listed explicitly. If so, they are injected regardless of the protocol's fault model.
    pub is_explicit: bool,
    /// The enabled fault families. A search skips those that do not apply to the protocol and its links.
    pub families: Vec<FaultFamily>,
    /// The maximum number of faulty nodes. `None` uses the number that the protocol claims to tolerate.
    pub max_faulty: Option<u32>,
}

impl Scenario {
    /// Returns the settings of the scenario's `Chaos(..)` fault, if it has one.
    #[must_use]
    pub fn chaos(&self) -> Option<&ChaosSettings> {
        self.faults.iter().find_map(|fault| fault.kind.chaos())
    }

    /// Returns a warning that sweeps ignore `Chaos(..)`, if the scenario uses it.
    pub(crate) fn unused_chaos_warning(&self) -> Option<Diagnostic> {
        let chaos = self.faults.last().filter(|_| self.chaos().is_some())?;
        let diagnostic = Diagnostic::warning(Code::W201, chaos.span, "sweeps ignore `Chaos`");
        Some(diagnostic.label("only `stormglass check` injects random faults"))
    }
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
}

pub(super) fn chaos(f: &mut Fields<'_>) -> FaultKind {
    let doc = "Fault families to inject. An empty list enables all families.";
    let only = f.field("only", list(FAMILIES.choice()), doc);
    let except = f.field(
        "except",
        list(FAMILIES.choice()),
        "Fault families to exclude",
    );
    let doc =
        "Maximum number of faulty nodes. Default: the number that the protocol claims to tolerate.";
    let max_faulty = f.optional("faulty", integer(0..=u32::MAX), doc);
    let mut families = FAMILIES.values.to_vec();
    families
        .retain(|family| (only.is_empty() || only.contains(family)) && !except.contains(family));
    if families.is_empty() && !f.is_describing() {
        let diagnostic = Diagnostic::error(
            Code::S106,
            f.span_of("except"),
            "this `Chaos` injects no faults",
        );
        f.report(diagnostic.label("all fault families are excluded"));
    }
    FaultKind::Chaos(ChaosSettings {
        is_explicit: !only.is_empty(),
        families,
        max_faulty,
    })
}

/// Reports an error if a fault follows `Chaos`. The generated faults replace `Chaos` in the list, which would change
/// the index of any later fault.
pub(super) fn check_chaos_is_last(f: &Fields<'_>, faults: &[FaultSpec]) {
    let mut rest = faults
        .iter()
        .skip_while(|fault| fault.kind.chaos().is_none());
    if let (Some(chaos), Some(next)) = (rest.next(), rest.next()) {
        let diagnostic = Diagnostic::error(Code::S106, next.span, "`Chaos` must be the last fault");
        let diagnostic = diagnostic
            .label("listed after `Chaos`")
            .secondary_label(chaos.span, "random faults are inserted here");
        f.report(diagnostic.help("use a single `Chaos` at the end of the list", Vec::new()));
    }
}
