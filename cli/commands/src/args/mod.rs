//! Options that several subcommands share. Each subcommand defines its other options in its own
//! module.

pub(crate) mod chart;
pub(crate) mod event_filter;
pub(crate) mod export_format;

use std::path::PathBuf;
use std::str::FromStr;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use format::read_bytes;
use frontend::error::Error;
use kernel::time::SimDuration;
use run::Shard;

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
