//! The changes that a command line or a test makes to a scenario file.

use std::hash::BuildHasher;
use std::str::FromStr;

use search::SearchPlan;
use serde::{Deserialize, Serialize};

/// Command-line overrides of a scenario file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::Args))]
pub struct OverrideArgs {
    /// Set a parameter to a value or an expression: `-p n=10`, `-p k=n-1`
    #[cfg_attr(feature = "clap", arg(short, long = "param", value_name = "NAME=VALUE"))]
    pub params: Vec<String>,
    /// Set any field: `--set network.loss=0.2`, `--set 'faults[0].node=5'`, `--set 'stop.at="5s"'`
    #[cfg_attr(feature = "clap", arg(long, value_name = "PATH=RON"))]
    pub set: Vec<String>,
    /// Remove a fault or another list item: `--without 'faults[1]'`. The other items keep their
    /// indexes.
    #[cfg_attr(feature = "clap", arg(long, value_name = "PATH"))]
    pub without: Vec<String>,
    /// Override the seed: a number, or `random`. In a search, each seed selects a different set of
    /// runs.
    #[cfg_attr(feature = "clap", arg(long, value_name = "N"))]
    pub seed: Option<Seed>,
    /// Run this variant instead of the base scenario
    #[cfg_attr(feature = "clap", arg(long, value_name = "NAME", conflicts_with = "all_variants"))]
    pub variant: Option<String>,
    /// Run the scenario and every variant
    #[cfg_attr(feature = "clap", arg(long))]
    pub all_variants: bool,
    /// Add an assertion: `--expect 'messages <= 20'`
    #[cfg_attr(feature = "clap", arg(long, value_name = "ASSERTION"))]
    pub expect: Vec<String>,
    /// Ignore `expect_violation`, so that expected violations fail the run
    #[cfg_attr(feature = "clap", arg(long))]
    pub no_expect_violation: bool,
    /// Level of detail of the trace
    #[cfg_attr(feature = "clap", arg(long, value_name = "LEVEL"))]
    pub trace: Option<TraceLevelArg>,
}

/// The value of `--seed`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seed {
    /// The seed.
    pub value: u64,
    /// Whether the value was chosen at random.
    pub is_random: bool,
}

impl FromStr for Seed {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Seed, &'static str> {
        let is_random = text == "random";
        let value = if is_random {
            1 + std::hash::RandomState::new().hash_one(()) % (SearchPlan::DISTINCT_SEEDS - 1)
        } else {
            text.parse().map_err(|_| "expected an integer or `random`")?
        };
        Ok(Seed { value, is_random })
    }
}

/// Level of detail of a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "clap", derive(clap::ValueEnum))]
pub enum TraceLevelArg {
    /// No trace
    Off,
    /// Counters only
    Summary,
    /// Requests, messages, outputs, faults and marks
    Messages,
    /// Everything in `messages`, plus timers and stable storage
    Full,
}

impl TraceLevelArg {
    /// Returns the keyword that scenario files use.
    pub const fn keyword(self) -> &'static str {
        match self {
            TraceLevelArg::Off => "Off",
            TraceLevelArg::Summary => "Summary",
            TraceLevelArg::Messages => "Messages",
            TraceLevelArg::Full => "Full",
        }
    }
}
