//! A common interface for ports that grant exclusive access, so that critical sections and leases can share checkers.

use sim_core::kernel::port::Port;

use crate::exclusion::port::{Exclusion, ExclusionIndication, ExclusionRequest};
use crate::lease;

/// A port that grants access to at most one process at a time.
pub trait Exclusive: Port {
    /// The phrases that checkers use in reports about this port.
    const WORDS: Wording;

    /// Classifies a request. Returns `None` if the request neither starts nor cancels a wait for access.
    fn wish(request: &Self::Request) -> Option<AccessRequest>;

    /// Classifies an indication as the start or the end of exclusive access.
    fn turn(indication: &Self::Indication) -> AccessEvent;
}

/// The effect of a request on a process's wait for access.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AccessRequest {
    /// The process requests access.
    Ask,
    /// The process cancels its pending request.
    GiveUp,
}

/// A change in a process's exclusive access.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AccessEvent {
    /// The process was granted access.
    Begins,
    /// The process released or lost access.
    Ends,
}

/// The port-specific phrases in checker reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Wording {
    /// The noun for one grant of access: `lease`.
    pub turn: &'static str,
    /// The phrase that follows "asked" or "waited": `for the lease`.
    pub wish: &'static str,
    /// The phrase for gaining access: `acquired the lease`.
    pub began: &'static str,
    /// The phrase for gaining access, if the sentence has already named the resource: `acquired it`.
    pub got: &'static str,
    /// The phrase for having access: `held it`.
    pub had: &'static str,
}

impl Exclusive for Exclusion {
    const WORDS: Wording = Wording {
        turn: "entry",
        wish: "to enter",
        began: "entered",
        got: "entered",
        had: "was inside",
    };

    fn wish(request: &ExclusionRequest) -> Option<AccessRequest> {
        match request {
            ExclusionRequest::Enter => Some(AccessRequest::Ask),
            // A waiting process cannot cancel its request.
            ExclusionRequest::Exit => None,
        }
    }

    fn turn(indication: &ExclusionIndication) -> AccessEvent {
        match indication {
            ExclusionIndication::Entered => AccessEvent::Begins,
            ExclusionIndication::Exited => AccessEvent::Ends,
        }
    }
}

impl Exclusive for lease::Lease {
    const WORDS: Wording = Wording {
        turn: "lease",
        wish: "for the lease",
        began: "acquired the lease",
        got: "acquired it",
        had: "held it",
    };

    fn wish(request: &lease::Request) -> Option<AccessRequest> {
        Some(match request {
            lease::Request::Acquire => AccessRequest::Ask,
            lease::Request::Release => AccessRequest::GiveUp,
        })
    }

    fn turn(indication: &lease::Indication) -> AccessEvent {
        match indication {
            lease::Indication::Acquired => AccessEvent::Begins,
            lease::Indication::Expired | lease::Indication::Released => AccessEvent::Ends,
        }
    }
}
