//! The failure detector port (Cachin, Guerraoui and Rodrigues, §2.6). It has no requests, only
//! indications.

use core::marker::PhantomData;

use kernel::prelude::*;
use macros::payload;

/// An indication that the detector started or stopped suspecting a process.
#[payload(Copy)]
pub enum DetectorEvent {
    /// The detector suspects that the process has crashed. For a perfect detector, this is
    /// `<P, Crash | p>` and is final. For an eventually perfect detector, it is `<◇P, Suspect | p>`
    /// and can be revoked.
    #[display("Suspect {_0}")]
    Suspect(NodeId),
    /// The detector no longer suspects the process: `<◇P, Restore | p>`.
    #[display("Restore {_0}")]
    Restore(NodeId),
}

/// The port of a failure detector with guarantee `G`.
///
/// # Examples
///
/// ```
/// use std::collections::BTreeSet;
///
/// use stormglass::detectors::DetectorEvent;
/// use stormglass::prelude::*;
///
/// // Track the set of suspected processes.
/// let mut suspected = BTreeSet::new();
/// for event in [
///     DetectorEvent::Suspect(NodeId(1)),
///     DetectorEvent::Suspect(NodeId(2)),
///     DetectorEvent::Restore(NodeId(1)),
/// ] {
///     match event {
///         DetectorEvent::Suspect(node) => suspected.insert(node),
///         DetectorEvent::Restore(node) => suspected.remove(&node),
///     };
/// }
/// assert_eq!(suspected, BTreeSet::from([NodeId(2)]));
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Detector<G>(PhantomData<fn() -> G>);

impl<G: Guarantee> Port for Detector<G> {
    type Request = Never;
    type Indication = DetectorEvent;
}

/// The perfect failure detector P, CGR module 2.6: strong completeness, strong accuracy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Accurate;

/// The eventually perfect failure detector ◇P, CGR module 2.8: strong completeness, eventual strong
/// accuracy.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct EventuallyAccurate;

impl Guarantee for Accurate {}
impl Guarantee for EventuallyAccurate {}
impl AtLeast<EventuallyAccurate> for Accurate {}
