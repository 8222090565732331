//! `stormglass view`: writes the HTML trace viewer for a run.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use clap::Args;
use scenarios::registry::Registry;
use sim_core::trace::first_difference;
use viz::view::{ViewerRun, render_html};

use crate::error::Error;
use crate::exit::Exit;
use crate::output::console::Console;
use crate::output::write::write_file;
use crate::saved::viewer::load_run;

/// Arguments of `stormglass view`.
#[derive(Clone, Debug, Args)]
pub struct ViewArgs {
    /// Run directories, bundles, or `latest`; two runs are shown side by side
    #[arg(default_value = "latest")]
    pub run: Vec<String>,
    /// Metrics to plot over time in the viewer, such as `throughput` or `p99(call_latency)`
    #[arg(long, value_name = "METRIC")]
    pub over_time: Vec<String>,
    /// Output file [default: `view.html` in the run directory]
    #[arg(short, long, value_name = "FILE")]
    pub output: Option<PathBuf>,
    /// Open the viewer in a browser
    #[arg(long)]
    pub open: bool,
    /// Directory in which runs are saved
    #[arg(long = "runs-dir", value_name = "DIR", default_value = "runs")]
    pub runs: PathBuf,
    /// Overwrite a file that Stormglass did not create
    #[arg(long)]
    pub force: bool,
}

/// Writes the viewer for one or more runs.
pub fn view(out: Console, registry: &Registry, args: &ViewArgs) -> Result<Exit, Error> {
    let (mut loaded, mut dirs) = (Vec::new(), Vec::new());
    for run in &args.run {
        let (mut loaded_run, dir) = load_run(out, registry, &args.runs, run)?;
        let series = loaded_run.time_series(&args.over_time)?;
        loaded.push((loaded_run, series));
        dirs.push(dir);
    }
    let mut viewer_data: Vec<ViewerRun<'_>> = loaded
        .iter()
        .map(|(loaded_run, series)| loaded_run.viewer_data(series))
        .collect();
    if let [loaded_run, other_run] = viewer_data.as_mut_slice()
        && let Some([first, second]) = first_difference(loaded_run.trace, other_run.trace)
    {
        (loaded_run.diverges_at, other_run.diverges_at) =
            (first.map(|event| event.id), second.map(|event| event.id));
    }
    let default_path = default_output(&dirs);
    let output = args.output.as_ref().unwrap_or(&default_path);
    let html = render_html(&viewer_data);
    write_file(out, output, html.as_bytes(), args.force)?;
    if args.open {
        open_in_browser(output)?;
    }
    Ok(Exit::Success)
}

/// Returns the default output path, in the directory of the first run.
fn default_output(dirs: &[PathBuf]) -> PathBuf {
    let Some((first, others)) = dirs.split_first() else {
        return PathBuf::new();
    };
    let suffix = others.iter().filter_map(|dir| dir.file_name());
    let suffix: String = suffix
        .map(|name| format!("-with-{}", name.to_string_lossy()))
        .collect();
    first.join(format!("view{suffix}.html"))
}

/// Opens a file in the default browser.
fn open_in_browser(page: &Path) -> Result<(), Error> {
    let program = match std::env::consts::OS {
        "macos" => "open",
        "windows" => "explorer",
        _ => "xdg-open",
    };
    let mut command = Command::new(program);
    command
        .arg(page)
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    match command.status() {
        // The Windows opener always returns a nonzero status.
        Ok(status) if status.success() || program == "explorer" => Ok(()),
        _ => Err(Error::io(format!(
            "`{program}` could not open {}",
            page.display()
        ))),
    }
}
