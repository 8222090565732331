//! The `confidentiality` property, which every protocol has.
//!
//! Encryption is symbolic, as in the model of Dolev and Yao (1983): an attacker without the key
//! learns nothing from an encrypted message, and everything from any other message. An `Eavesdrop`
//! fault has no keys, and fires once for each message that it captures. The verdict therefore
//! follows from the links and the fault counts, and needs no checker.

use engine::sim::{FaultCount, PropertyVerdict};
use kernel::property::{CheckResult, Moment, Violation};
use kernel::summary::pluralize;
use links::LinkConfig;
use links::tcp::Tls;

use crate::{FaultKind, Scenario};

pub use crate::expect::CONFIDENTIALITY as INFO;

/// Returns whether `name` refers to this property. A protocol's own property with the same name
/// takes precedence.
pub fn is_named(scenario: &Scenario, name: &str) -> bool {
    name == INFO.name && scenario.protocol.entry.properties.iter().all(|info| info.name != name)
}

/// Returns the number and the count of each `Eavesdrop` fault.
fn eavesdroppers<'a>(
    scenario: &'a Scenario,
    counts: &'a [FaultCount],
) -> impl Iterator<Item = (u32, &'a FaultCount)> {
    let faults = scenario.faults.iter().zip((0..).zip(counts));
    faults.filter_map(|(fault, it)| matches!(fault.kind, FaultKind::Eavesdrop { .. }).then_some(it))
}

/// Returns the send event of the first captured message, and the number of the fault that captured
/// it.
pub(crate) fn first_capture(scenario: &Scenario, counts: &[FaultCount]) -> Option<(Moment, u32)> {
    let first = |(fault, count): (u32, &FaultCount)| Some((count.first?, fault));
    eavesdroppers(scenario, counts).filter_map(first).min()
}

/// Returns the verdict of a run whose faults have the given counts.
pub fn check(scenario: &Scenario, counts: &[FaultCount]) -> PropertyVerdict {
    let links = &scenario.links_brief;
    let has_tls = scenario.protocol.instrumentation.has_tls
        || matches!(scenario.links.layer(), Some(LinkConfig::Tcp(tcp)) if tcp.tls != Tls::Off);
    let mut violated_at = None;
    let result = match first_capture(scenario, counts) {
        None => CheckResult::NotExercised("no eavesdropper captured a message".to_owned()),
        Some(_) if scenario.links.is_encrypted() => {
            let captures = eavesdroppers(scenario, counts).map(|(_, count)| count.fired);
            let captures = pluralize(captures.sum(), "encrypted message");
            CheckResult::Held(format!("{captures} captured"))
        }
        Some(_) if has_tls => CheckResult::Pending(format!(
            "not checked: `tls` models only the handshake; use `Encrypted({links})`"
        )),
        Some((moment, _)) => {
            violated_at = Some(moment);
            let message =
                format!("an eavesdropper read a message, because {links} links are not encrypted");
            CheckResult::Violated(Violation::new(moment, &[], message))
        }
    };
    PropertyVerdict { violated_at, ..PropertyVerdict::at_end(result) }
}
