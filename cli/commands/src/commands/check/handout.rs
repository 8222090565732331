//! Saves the report for one value of `-s`, such as one student's submission, beside its failure.

use std::path::Path;

use frontend::console::Console;
use frontend::error::Error;
use frontend::run_report::render_footer;
use run::storage::OutputPath;

use crate::saved::search::ScenarioResult;

/// Saves the report of a search that has minimized a failure. A later search only repeats that
/// failure, so its shorter report does not replace this one.
pub(super) fn save(
    out: Console,
    is_json: bool,
    directory: &OutputPath,
    result: &mut ScenarioResult,
) {
    let mut minimized = result.failures.iter().filter_map(|found| found.minimized.as_ref());
    let Some(failure) = minimized.find_map(|minimized| minimized.file.as_deref()) else { return };
    let path = Path::new(failure).with_extension("txt");
    let file = directory.join(path.file_name().unwrap_or_default());
    match file.write(&result.report) {
        Ok(()) if is_json => (),
        Ok(()) => out.print(render_footer(&[("report", path.display().to_string())])),
        Err(error) => {
            result.error_exit = result.error_exit.worst(out.report(Error::io(error)));
            result.summarize();
        }
    }
}
