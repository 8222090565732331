//! The lease port: requests to acquire and release a lease, and indications of its state.

use derive_more::Display;
use kernel::prelude::*;
use macros::payload;

/// A request to acquire or release the lease.
#[payload(Copy)]
#[derive(Display)]
pub enum Request {
    /// Requests the lease. [`Indication::Acquired`] follows eventually, unless the request is
    /// canceled first. Ignored if the process already holds the lease or is waiting for it.
    Acquire,
    /// Releases the lease or cancels a pending request. In both cases, [`Indication::Released`]
    /// follows immediately. Ignored if the process neither holds the lease nor is waiting for it.
    Release,
}

/// A change in the state of the lease. A process holds the lease from `Acquired` until the next
/// `Expired` or `Released`.
#[payload(Copy)]
#[derive(Display)]
pub enum Indication {
    /// The process now holds the lease.
    Acquired,
    /// The lease expired.
    Expired,
    /// The process released the lease or canceled its request.
    Released,
}

/// The port of a lease protocol.
///
/// # Examples
///
/// ```
/// use stormglass::coordination::lease::Indication;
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
