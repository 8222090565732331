//! The mutual exclusion port: entering and leaving the critical section.

use derive_more::Display;
use kernel::prelude::*;
use macros::payload;

/// A request to enter or leave the critical section (`enter()` and `exit()` in Coulouris et al.
/// 2011, §15.2).
#[payload(Copy)]
#[derive(Display)]
pub enum ExclusionRequest {
    /// Requests entry to the critical section. [`ExclusionIndication::Entered`] follows eventually.
    /// Ignored if the process is already waiting or in the critical section.
    Enter,
    /// Leaves the critical section. [`ExclusionIndication::Exited`] follows immediately. Ignored if
    /// the process is not in the critical section.
    Exit,
}

/// An indication that the process entered or left the critical section.
#[payload(Copy)]
#[derive(Display)]
pub enum ExclusionIndication {
    /// The process is now in the critical section. It remains there until the next `Exited`.
    Entered,
    /// The process has left the critical section.
    Exited,
}

/// The port of a mutual exclusion protocol.
///
/// # Examples
///
/// ```
/// use stormglass::coordination::exclusion::{ExclusionRequest, ExclusionIndication};
///
/// /// Returns the next request of a process that repeatedly enters and leaves the critical section.
/// fn respond(indication: ExclusionIndication) -> ExclusionRequest {
///     match indication {
///         ExclusionIndication::Entered => ExclusionRequest::Exit,
///         ExclusionIndication::Exited => ExclusionRequest::Enter,
///     }
/// }
///
/// assert_eq!(respond(ExclusionIndication::Entered), ExclusionRequest::Exit);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Exclusion;

impl Port for Exclusion {
    type Request = ExclusionRequest;
    type Indication = ExclusionIndication;
}
