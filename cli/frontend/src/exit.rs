//! Exit codes.

use run::Verdict;
use serde::{Deserialize, Serialize};

/// The exit status of the program. In JSON, the statuses of verdicts have the names of those
/// verdicts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Exit {
    /// All assertions held, or the command succeeded.
    #[default]
    #[serde(rename = "pass")]
    Success,
    /// An assertion was violated.
    #[serde(rename = "fail")]
    Violated,
    /// Invalid arguments or scenario.
    Usage,
    /// A limit ended a run, or a property was never exercised.
    Inconclusive,
    /// Nothing to run.
    NothingToRun,
    /// A protocol panicked.
    Panicked,
    /// Two runs with the same seed differed.
    #[serde(rename = "nondeterministic")]
    Nondeterminism,
    /// A bug in Stormglass.
    Internal,
    /// An I/O error.
    Io,
    /// Interrupted by Ctrl-C.
    Interrupted,
    /// Terminated by SIGTERM or SIGHUP.
    Terminated,
}

impl Exit {
    /// Returns the numeric exit code.
    pub const fn code(self) -> i32 {
        match self {
            Exit::Success => 0,
            Exit::Violated => 1,
            Exit::Usage => 2,
            Exit::Inconclusive => 3,
            Exit::NothingToRun => 4,
            Exit::Panicked => 5,
            Exit::Nondeterminism => 6,
            Exit::Internal => 70,
            Exit::Io => 74,
            Exit::Interrupted => 130,
            Exit::Terminated => 143,
        }
    }

    /// Returns the more severe status. An I/O error outranks any verdict, because some results were
    /// not written.
    pub fn worst(self, other: Exit) -> Exit {
        const ORDER: [Exit; 11] = [
            Exit::Success,
            Exit::NothingToRun,
            Exit::Inconclusive,
            Exit::Violated,
            Exit::Nondeterminism,
            Exit::Panicked,
            Exit::Io,
            Exit::Usage,
            Exit::Internal,
            Exit::Interrupted,
            Exit::Terminated,
        ];
        let rank = |exit| ORDER.iter().position(|candidate| *candidate == exit);
        if rank(other) > rank(self) { other } else { self }
    }
}

impl From<Verdict> for Exit {
    fn from(verdict: Verdict) -> Exit {
        match verdict {
            Verdict::Pass => Exit::Success,
            Verdict::Inconclusive => Exit::Inconclusive,
            Verdict::Fail => Exit::Violated,
            Verdict::Nondeterministic => Exit::Nondeterminism,
            Verdict::Panicked => Exit::Panicked,
        }
    }
}
