//! The assertions that the reference can decide.

use std::fmt;

use kernel::id::NodeId;
use kernel::time::SimDuration;

/// A port that the reference covers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Port {
    Link,
    Multicast,
    Rpc,
    Detector,
    Consensus,
    AtomicCommit,
    /// The port of a user's protocol.
    Rumors,
}

/// An assertion without its scope.
#[derive(Clone, Debug)]
pub enum Claim {
    /// `always P`
    Always(&'static str),
    /// `eventually P within T`
    Eventually(&'static str, SimDuration),
    /// `every node outputs 'payload' within T`
    EveryNodeOutputs(&'static str, SimDuration),
    /// `max(METRIC) <= T`
    MaxLatency(&'static str, SimDuration),
}

/// The nodes whose violations count.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scope {
    All,
    Nodes(Vec<NodeId>),
    Percent(u32),
}

/// An assertion, which is displayed in the syntax of `expect`.
#[derive(Clone, Debug)]
pub struct Assertion {
    pub claim: Claim,
    pub scope: Scope,
}

impl Claim {
    /// Returns the name of the property or metric.
    pub const fn name(&self) -> &'static str {
        match self {
            Claim::Always(name) | Claim::Eventually(name, _) | Claim::MaxLatency(name, _) => name,
            Claim::EveryNodeOutputs(..) => "outputs",
        }
    }

    /// Returns the time limit, which is zero for a safety property.
    pub const fn limit(&self) -> SimDuration {
        match self {
            Claim::Always(_) => SimDuration::ZERO,
            Claim::Eventually(_, limit)
            | Claim::EveryNodeOutputs(_, limit)
            | Claim::MaxLatency(_, limit) => *limit,
        }
    }
}

impl fmt::Display for Assertion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.scope {
            Scope::All => {}
            Scope::Nodes(nodes) => {
                write!(f, "for nodes {:?}: ", Vec::from_iter(nodes.iter().map(|it| it.0)))?
            }
            Scope::Percent(percent) => write!(f, "for {percent}% of nodes: ")?,
        }
        match &self.claim {
            Claim::Always(name) => write!(f, "always {name}"),
            Claim::Eventually(name, limit) => write!(f, "eventually {name} within {limit}"),
            Claim::EveryNodeOutputs(payload, limit) => {
                write!(f, "every node outputs '{payload}' within {limit}")
            }
            Claim::MaxLatency(name, limit) => write!(f, "max({name}) <= {limit}"),
        }
    }
}
