//! `stormglass show`: prints the report of a saved run, without explanations.

use std::fmt::Write;
use std::path::PathBuf;

use clap::Args;

use crate::error::Error;
use crate::exit::Exit;
use crate::output::console::Console;
use crate::saved::report::{is_assertion_line, read_report, split_sections};

/// Arguments of `stormglass show`.
#[derive(Clone, Debug, Args)]
pub struct ShowArgs {
    /// A run directory, or `latest`
    #[arg(default_value = "latest")]
    pub run: String,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs_dir: PathBuf,
}

/// Prints the report of a run without explanations.
pub fn show(out: Console, args: &ShowArgs) -> Result<Exit, Error> {
    let report = read_report(out, &args.runs_dir, &args.run)?;
    let mut text = String::new();
    for section in split_sections(&report) {
        let is_assertion = is_assertion_line(section[0]);
        for line in section
            .iter()
            .take(if is_assertion { 1 } else { usize::MAX })
        {
            // Writing to a String cannot fail.
            let _ = writeln!(text, "{line}");
        }
    }
    out.print(text);
    Ok(Exit::Success)
}
