//! The reasons for waiving an obligation.

use std::fmt;

use super::NodeFault;

/// The reason why an obligation was waived. It is displayed as a clause: `the sender crashed`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Waiver {
    /// The node with this role, such as `the sender`, stopped being correct.
    Failure(&'static str, NodeFault),
    /// The node with this role crashed temporarily, and the obligation was volatile.
    Restart(&'static str),
    /// The obligation was no longer required.
    Withdrawn,
}

impl fmt::Display for Waiver {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Waiver::Failure(role, NodeFault::Crashed) => write!(f, "{role} crashed"),
            Waiver::Failure(role, NodeFault::Absent) => write!(f, "{role} was absent"),
            Waiver::Failure(role, NodeFault::Omitted) => write!(f, "{role} omitted a message"),
            Waiver::Failure(role, NodeFault::Byzantine) => write!(f, "{role} was Byzantine"),
            Waiver::Restart(role) => write!(f, "{role} lost its state in a crash"),
            Waiver::Withdrawn => f.write_str("the result was no longer required"),
        }
    }
}
