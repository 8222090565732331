//! Properties of leases and their checkers.

use base::property_table::properties;

use super::port::{Indication, Lease, Request};
use crate::exclusion::property::{
    AccessEvent, AccessRequest, Exclusive, Wording, eventual_grant, mutual_exclusion,
};

properties! {
    /// The properties of a lease that a scenario can assert.
    pub const ASSERTABLE;
    pub fn checker() -> Lease;

    Safety mutual_exclusion("ME1") [pairwise] => mutual_exclusion(),
        "At most one process holds the lease at any time.";
    Liveness eventual_grant("ME2") => eventual_grant(),
        "Every correct process that requests the lease eventually acquires it.";
}

impl Exclusive for Lease {
    const WORDING: Wording = Wording {
        noun: "lease",
        requested: "for the lease",
        acquired: "acquired the lease",
        acquired_short: "acquired it",
        held: "held it",
    };

    fn classify_request(request: &Request) -> Option<AccessRequest> {
        Some(match request {
            Request::Acquire => AccessRequest::Acquire,
            Request::Release => AccessRequest::Cancel,
        })
    }

    fn classify_indication(indication: &Indication) -> AccessEvent {
        match indication {
            Indication::Acquired => AccessEvent::Granted,
            Indication::Expired | Indication::Released => AccessEvent::Ended,
        }
    }
}
