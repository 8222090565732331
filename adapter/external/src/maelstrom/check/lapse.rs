//! The key of the obligations of convergence.

use super::outage::Outage;

/// A way in which a reader can lack an update. Each number is the index of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Lapse {
    /// A read lacks this update. For a counter, it may lack an earlier one instead.
    Missing(usize),
    /// The polls lack the message of this send.
    Unseen(usize),
    /// The reads fail.
    Unreadable(Outage),
}
