//! A common interface for ports that grant exclusive access, so that critical sections and leases
//! can share checkers.

use kernel::port::Port;

use crate::exclusion::port::{Exclusion, ExclusionIndication, ExclusionRequest};

/// A port that grants access to at most one process at a time.
pub trait Exclusive: Port {
    /// The phrases that checkers use in reports about this port.
    const WORDING: Wording;

    /// Classifies a request. Returns `None` if the request neither starts nor cancels a wait for
    /// access.
    fn classify_request(request: &Self::Request) -> Option<AccessRequest>;

    /// Classifies an indication as the start or the end of exclusive access.
    fn classify_indication(indication: &Self::Indication) -> AccessEvent;
}

/// The effect of a request on a process's wait for access.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AccessRequest {
    /// The process requests access.
    Acquire,
    /// The process cancels its pending request.
    Cancel,
}

/// A change in a process's exclusive access.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AccessEvent {
    /// The process was granted access.
    Granted,
    /// The process released or lost access.
    Ended,
}

/// The port-specific phrases in checker reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Wording {
    /// The noun for one grant of access: `lease`.
    pub noun: &'static str,
    /// The phrase that follows "asked" or "waited": `for the lease`.
    pub requested: &'static str,
    /// The phrase for gaining access: `acquired the lease`.
    pub acquired: &'static str,
    /// The phrase for gaining access, if the sentence has already named the resource:
    /// `acquired it`.
    pub acquired_short: &'static str,
    /// The phrase for having access: `held it`.
    pub held: &'static str,
}

impl Exclusive for Exclusion {
    const WORDING: Wording = Wording {
        noun: "entry",
        requested: "to enter",
        acquired: "entered",
        acquired_short: "entered",
        held: "was inside",
    };

    fn classify_request(request: &ExclusionRequest) -> Option<AccessRequest> {
        match request {
            ExclusionRequest::Enter => Some(AccessRequest::Acquire),
            // A waiting process cannot cancel its request.
            ExclusionRequest::Exit => None,
        }
    }

    fn classify_indication(indication: &ExclusionIndication) -> AccessEvent {
        match indication {
            ExclusionIndication::Entered => AccessEvent::Granted,
            ExclusionIndication::Exited => AccessEvent::Ended,
        }
    }
}
