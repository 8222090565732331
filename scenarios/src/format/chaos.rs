//! `Chaos(..)` among the faults: which trouble a search draws for a scenario.

use super::faults::{Fault, FaultKind};
use super::scenario::Scenario;
use crate::reader::choices::words;
use crate::reader::fields::Fields;
use crate::reader::forms::list;
use crate::reader::leaves::whole;
use crate::reader::problem::{Code, Problem};

/// Which trouble a search draws.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ChaosSettings {
    /// Whether the families were named one by one. They are then injected whatever the protocol's fault model is.
    pub is_explicit: bool,
    /// The families, as far as they make sense for the protocol and its links.
    pub families: Vec<FaultFamily>,
    /// So many nodes may fail in any way; if none, as many as the protocol claims to bear.
    pub faulty: Option<u32>,
}

impl Scenario {
    /// Which trouble a search draws, if the scenario says so itself.
    #[must_use]
    pub fn chaos(&self) -> Option<&ChaosSettings> {
        self.faults.iter().find_map(|fault| fault.kind.chaos())
    }

    /// The warning for a sweep, if the scenario has a `Chaos(..)`.
    pub(crate) fn unused_chaos(&self) -> Option<Problem> {
        let chaos = self.faults.last().filter(|_| self.chaos().is_some())?;
        let problem = Problem::warning(
            Code::W201,
            chaos.place,
            "a sweep draws no faults for `Chaos`",
        );
        Some(problem.label("only `stormglass check` does"))
    }
}

/// A family of trouble. In each run some are wholly on and the others wholly off: that finds more than a little of everything.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultFamily {
    /// Processes stop, at a time or in the middle of what they do.
    Crashes,
    /// They stop and come back, if the protocol writes to its disk.
    Restarts,
    /// Some cannot reach others for a while.
    Partitions,
    /// Processes stand still for a while, or are slow.
    Pauses,
    /// Messages take differently long, so that they overtake each other.
    Delays,
    /// A few single messages come late, and processes may have priorities: another order of deliveries. Most mistakes show if a few
    /// right things change their order (Burckhardt et al. 2010).
    Latecomers,
    /// Links come and go, so that messages are lost, and some arrive twice.
    Losses,
    /// Clocks are wrong, run at a wrong rate, and jump.
    Clocks,
    /// Writes take time, so that a crash may fall into one; and they fail, at processes that may stop.
    Disks,
    /// Some processes are in the hands of an adversary, where links are authenticated and the protocol bears it.
    Traitors,
}

impl FaultFamily {
    /// All, by their names on the command line.
    pub const ALL: [(&'static str, FaultFamily); 10] = [
        ("crashes", FaultFamily::Crashes),
        ("restarts", FaultFamily::Restarts),
        ("partitions", FaultFamily::Partitions),
        ("pauses", FaultFamily::Pauses),
        ("delays", FaultFamily::Delays),
        ("latecomers", FaultFamily::Latecomers),
        ("losses", FaultFamily::Losses),
        ("clocks", FaultFamily::Clocks),
        ("disks", FaultFamily::Disks),
        ("traitors", FaultFamily::Traitors),
    ];

    /// Its name on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        let found = FaultFamily::ALL.iter().find(|(_, family)| *family == self);
        found.map_or("", |(name, _)| name)
    }
}

words! {
    FAMILIES: FaultFamily = {
        noun: "trouble",
        around: "faults: [Chaos(only: [..])]",
    }
    /// nodes stop for good
    "Crashes" => FaultFamily::Crashes,
    /// nodes stop and come back
    "Restarts" => FaultFamily::Restarts,
    /// some nodes cannot reach others for a while
    "Partitions" => FaultFamily::Partitions,
    /// nodes stand still for a while
    "Pauses" => FaultFamily::Pauses,
    /// messages are slow, and overtake each other
    "Delays" => FaultFamily::Delays,
    /// a few single messages come late
    "Latecomers" => FaultFamily::Latecomers,
    /// messages are lost, or arrive twice
    "Losses" => FaultFamily::Losses,
    /// clocks are wrong, drift and jump
    "Clocks" => FaultFamily::Clocks,
    /// writes are slow, or fail
    "Disks" => FaultFamily::Disks,
    /// nodes lie
    "Traitors" => FaultFamily::Traitors,
}

pub(super) fn chaos(f: &mut Fields<'_>) -> FaultKind {
    let doc = "the families of trouble that are drawn; if none are named, all";
    let only = f.field("only", list(FAMILIES.choice()), doc);
    let except = f.field(
        "except",
        list(FAMILIES.choice()),
        "families that are not drawn",
    );
    let doc =
        "so many nodes may fail in any way; without it, as many as the protocol claims to bear";
    let faulty = f.optional("faulty", whole(0..=u32::MAX), doc);
    let mut families = FAMILIES.meant.to_vec();
    families.retain(|it| (only.is_empty() || only.contains(it)) && !except.contains(it));
    if families.is_empty() && !f.describing() {
        let problem = Problem::error(
            Code::S106,
            f.place_of("except"),
            "this `Chaos` draws nothing",
        );
        f.report(problem.label("no family of trouble is left"));
    }
    FaultKind::Chaos(ChaosSettings {
        is_explicit: !only.is_empty(),
        families,
        faulty,
    })
}

/// Reports a fault behind `Chaos`: what is drawn takes the place of that, and all other faults are to keep their numbers.
pub(super) fn stands_last(f: &Fields<'_>, faults: &[Fault]) {
    let mut rest = faults
        .iter()
        .skip_while(|fault| fault.kind.chaos().is_none());
    if let (Some(chaos), Some(next)) = (rest.next(), rest.next()) {
        let problem = Problem::error(Code::S106, next.place, "`Chaos` has to be the last fault");
        let problem = problem
            .label("this stands behind it")
            .also(chaos.place, "drawn faults go here");
        f.report(problem.help("write one `Chaos`, at the end of the list", Vec::new()));
    }
}
