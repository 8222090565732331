//! Options that several subcommands share. Each subcommand defines its other options in its own
//! module.

pub(crate) mod chart;
pub(crate) mod event_filter;
pub(crate) mod export_format;

use std::hash::BuildHasher;
use std::path::PathBuf;
use std::str::FromStr;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, ValueEnum};
use format::read_bytes;
use kernel::time::SimDuration;
use run::Shard;
use search::SearchPlan;
use serde::{Deserialize, Serialize};

use crate::error::Error;

/// Command-line overrides of a scenario file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Args, Serialize, Deserialize)]
pub struct OverrideArgs {
    /// Set a parameter to a value or an expression: `-p n=10`, `-p k=n-1`
    #[arg(short, long = "param", value_name = "NAME=VALUE")]
    pub params: Vec<String>,
    /// Set any field: `--set network.loss=0.2`, `--set 'faults[0].node=5'`, `--set 'stop.at="5s"'`
    #[arg(long, value_name = "PATH=RON")]
    pub set: Vec<String>,
    /// Remove a fault or another list item: `--without 'faults[1]'`. The other items keep their
    /// indexes.
    #[arg(long, value_name = "PATH")]
    pub without: Vec<String>,
    /// Override the seed: a number, or `random`. In a search, each seed selects a different set of
    /// runs.
    #[arg(long, value_name = "N", value_parser = parse_seed)]
    pub seed: Option<Seed>,
    /// Run this variant instead of the base scenario
    #[arg(long, value_name = "NAME", conflicts_with = "all_variants")]
    pub variant: Option<String>,
    /// Run the scenario and every variant
    #[arg(long)]
    pub all_variants: bool,
    /// Add an assertion: `--expect 'messages <= 20'`
    #[arg(long, value_name = "ASSERTION")]
    pub expect: Vec<String>,
    /// Ignore `expect_violation`, so that expected violations fail the run
    #[arg(long)]
    pub no_expect_violation: bool,
    /// Level of detail of the trace
    #[arg(long, value_name = "LEVEL")]
    pub trace: Option<TraceLevelArg>,
}

/// The value of `--seed`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seed {
    pub value: u64,
    /// Whether the value was chosen at random.
    pub is_random: bool,
}

fn parse_seed(text: &str) -> Result<Seed, &'static str> {
    let is_random = text == "random";
    let value = if is_random {
        1 + std::hash::RandomState::new().hash_one(()) % (SearchPlan::DISTINCT_SEEDS - 1)
    } else {
        text.parse().map_err(|_| "expected an integer or `random`")?
    };
    Ok(Seed { value, is_random })
}

/// Level of detail of a trace.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum, Serialize, Deserialize)]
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

/// Parses a duration argument.
pub fn parse_duration(text: &str) -> Result<SimDuration, String> {
    text.parse::<SimDuration>().map_err(|error| format!("{error} (units: ns us ms s min h)"))
}

/// Parses a size argument.
pub fn parse_size(text: &str) -> Result<u64, &'static str> {
    read_bytes(text).ok_or("expected a size, such as 512MiB (units: B KiB MiB GiB TiB)")
}

/// Parses the path of a chart. A path without an extension, such as `-`, selects SVG.
pub fn parse_image_path(text: &str) -> Result<PathBuf, &'static str> {
    let path = PathBuf::from(text);
    let is_supported = path.extension().is_none_or(|it| it == "svg" || it == "png");
    is_supported.then_some(path).ok_or("the extension must be `.svg` or `.png`")
}

/// Parses a positive integer.
pub fn parse_positive(text: &str) -> Result<usize, &'static str> {
    parse_integer(text)
        .and_then(|number| (number > 0).then_some(number).ok_or("must be at least 1"))
}

/// Parses an integer.
pub fn parse_integer<N: FromStr>(text: &str) -> Result<N, &'static str> {
    text.parse().map_err(|_| "expected an integer")
}

/// Returns the shard that `--shard` and `--shards` select.
pub fn resolve_shard(shard: Option<&str>, shards: Option<u32>) -> Result<Shard, Error> {
    let environment = |name: &str| std::env::var(name).ok();
    match shard {
        None => Ok(Shard::default()),
        Some("auto") => Shard::detect(&environment, shards).map_err(Error::usage),
        Some(text) => {
            let shard: Shard = text.parse().map_err(Error::usage)?;
            match shards {
                Some(shards) if shards != shard.count => {
                    Err(Error::usage(format!("--shard {shard} conflicts with --shards {shards}")))
                }
                _ => Ok(shard),
            }
        }
    }
}

/// Returns a parser that accepts the names in `options`, and returns the selected entry.
pub fn one_of<T: Copy + Send + Sync>(
    options: &'static [(&'static str, T)],
) -> impl TypedValueParser<Value = (&'static str, T)> {
    PossibleValuesParser::new(options.iter().map(|option| option.0)).try_map(|name| {
        options.iter().copied().find(|option| option.0 == name).ok_or("unknown name")
    })
}
