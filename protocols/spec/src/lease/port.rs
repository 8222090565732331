//! The lease port: requests to acquire and release a lease, and indications of its state.

use core::fmt;

use serde::{Deserialize, Serialize};
use sim_core::kernel::prelude::*;

/// A request to acquire or release the lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Request {
    /// Requests the lease. [`Indication::Acquired`] follows eventually, unless the request is canceled first. Ignored
    /// if the process already holds the lease or is waiting for it.
    Acquire,
    /// Releases the lease or cancels a pending request. In both cases, [`Indication::Released`] follows immediately.
    /// Ignored if the process neither holds the lease nor is waiting for it.
    Release,
}

impl fmt::Display for Request {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Request::Acquire => "Acquire",
            Request::Release => "Release",
        })
    }
}

/// A change in the state of the lease. A process holds the lease from `Acquired` until the next `Expired` or
/// `Released`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Indication {
    /// The process now holds the lease.
    Acquired,
    /// The lease expired.
    Expired,
    /// The process released the lease or canceled its request.
    Released,
}

impl fmt::Display for Indication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Indication::Acquired => "Acquired",
            Indication::Expired => "Expired",
            Indication::Released => "Released",
        })
    }
}

/// The port of a lease protocol.
///
/// # Examples
///
/// ```
/// use spec::lease::Indication;
///
/// /// Returns whether the process holds the lease after an indication.
/// fn holds(indication: Indication) -> bool {
///     match indication {
///         Indication::Acquired => true,
///         Indication::Expired | Indication::Released => false,
///     }
/// }
///
/// assert!(holds(Indication::Acquired));
/// assert!(!holds(Indication::Expired));
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Lease;

impl Port for Lease {
    type Request = Request;
    type Indication = Indication;
}
