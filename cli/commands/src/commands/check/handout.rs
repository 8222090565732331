//! Saves the report for one value of `-s`, such as one student's submission, beside its failures.

use std::path::Path;

use frontend::console::Console;
use frontend::error::Error;
use frontend::minimize::explain_saved;
use frontend::run_report::render_footer;
use run::storage::OutputPath;
use search::Search;

use crate::saved::search::ScenarioResult;

const FILE_NAME: &str = "report.txt";

/// Returns the reports of the failures that a search has found or repeated.
pub(super) fn explain_failures(search: Search<'_>, result: &ScenarioResult) -> String {
    let minimized = result.failures.iter().filter_map(|found| found.minimized.as_ref());
    let new = minimized.filter_map(|minimized| minimized.file.as_deref());
    let known = result.search.known_failures.iter().filter(|known| known.status.is_failure());
    let files = new.chain(known.map(|known| known.file.as_str()));
    Vec::from_iter(files.filter_map(|file| explain_saved(search, Path::new(file)))).join("\n")
}

/// Saves the `explained` failures. Without any, the report of the search takes their place, so that
/// no report describes an earlier version of the code.
pub(super) fn save(
    out: Console,
    is_json: bool,
    directory: &OutputPath,
    explained: &str,
    result: &mut ScenarioResult,
) {
    if !directory.is_dir() {
        return;
    }
    let text = match (explained, &result.error) {
        ("", Some(error)) => &format!("{}{error}\n", result.report),
        ("", None) => &result.report,
        _ => explained,
    };
    let path = directory.join(FILE_NAME);
    match path.write(text) {
        Ok(()) if is_json => (),
        Ok(()) => out.print(render_footer(&[("report", path.display().to_string())])),
        Err(error) => {
            result.error_exit = result.error_exit.worst(out.report(Error::io(error)));
            result.summarize();
        }
    }
}
