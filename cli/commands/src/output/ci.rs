//! Reports for continuous integration: JUnit XML and GitHub Actions annotations.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use clap::Args;
use format::Sources;
use frontend::console::{Console, sanitize};
use frontend::error::Error;
use frontend::exit::Exit;
use frontend::files::ScenarioFile;
use frontend::overrides::OverrideArgs;
use frontend::plan::{InvalidFile, Location, Messages, PlannedRun, diagnostic_style, read_runs};
use frontend::run_report::render_footer;
use quick_xml::Writer;
use quick_xml::events::{BytesDecl, BytesText, Event};
use registry::Registry;
use run::Verdict;
use run::report::RunReport;
use run::storage::OutputPath;

use crate::output::write::is_safe_to_overwrite;

/// Options that request reports for a CI system.
#[derive(Clone, Debug, Default, Args)]
pub struct CiArgs {
    /// Write a JUnit XML report with one test case per scenario
    #[arg(long, value_name = "FILE")]
    pub junit: Option<PathBuf>,
    /// Annotate the failing lines of scenarios in GitHub Actions
    #[arg(long)]
    pub annotate: bool,
    /// Set once the reports have been written
    #[arg(skip)]
    pub published: Arc<OnceLock<()>>,
}

/// The result of one scenario or variant.
pub struct TestCase {
    pub name: String,
    pub file: String,
    pub exit: Exit,
    /// Whether the scenario has anything to check. Otherwise, JUnit skips it unless it fails.
    pub has_checks: bool,
    /// The reasons why the scenario did not pass.
    pub annotations: Vec<Annotation>,
    /// The text report.
    pub report: String,
    /// The warnings of a scenario, which JUnit shows even if it passed.
    pub warnings: Vec<String>,
}

impl TestCase {
    /// Returns the result of a run of the scenario in `file`.
    pub fn of_run(report: &RunReport, file: &str) -> TestCase {
        let annotation = |(line, message): (Option<usize>, String)| {
            let location = line.map(|line| Location { file: file.to_owned(), line });
            Annotation { location: if file == "-" { None } else { location }, message }
        };
        let is_passed = report.verdict == Verdict::Pass;
        let options = run::report::TextOptions { starts_with_failure: true, ..Default::default() };
        let footer = (!is_passed).then(|| ("reproduce", report.reproduce.clone()));
        TestCase {
            name: report.title(),
            file: file.to_owned(),
            exit: report.verdict.into(),
            has_checks: !report.assertions.is_empty(),
            annotations: report.problems().into_iter().map(annotation).collect(),
            report: report.render(options) + &render_footer(footer.as_slice()),
            warnings: report.notes.iter().map(|it| format!("{}: {it}", it.level())).collect(),
        }
    }

    /// Returns the result of a file that could not be read or has an error.
    pub fn invalid(file: &Path, location: Option<Location>, message: String) -> TestCase {
        TestCase {
            name: file.display().to_string(),
            file: file.display().to_string(),
            exit: Exit::Usage,
            has_checks: true,
            report: message.clone(),
            warnings: Vec::new(),
            annotations: vec![Annotation { location, message }],
        }
    }
}

/// A one-line message about a scenario.
pub struct Annotation {
    /// The line that the message is about, or `None` for the whole scenario.
    pub location: Option<Location>,
    pub message: String,
}

impl CiArgs {
    /// Like [`plan_runs`](frontend::plan::plan_runs), but also writes the errors in the scenarios
    /// to the reports.
    pub fn plan_runs(
        &self,
        out: Console,
        registry: &Registry,
        files: &[ScenarioFile],
        overrides: &OverrideArgs,
    ) -> Result<(Sources, Vec<PlannedRun>), Error> {
        let mut messages = Messages::default();
        let result = read_runs(registry, files, overrides, diagnostic_style(out), &mut messages);
        messages.print(out);
        if !messages.invalid.is_empty() {
            let case =
                |(file, location, title): InvalidFile| TestCase::invalid(&file, location, title);
            self.publish(out, &Vec::from_iter(messages.invalid.into_iter().map(case)))?;
        }
        result
    }

    /// Writes the requested reports.
    pub fn publish(&self, out: Console, cases: &[TestCase]) -> Result<(), Error> {
        _ = self.published.set(());
        if self.annotate {
            for case in cases.iter() {
                for annotation in &case.annotations {
                    out.eprintln(workflow_command(case, annotation));
                }
            }
        }
        let Some(path) = &self.junit else {
            return Ok(());
        };
        let name = path.display();
        if !is_safe_to_overwrite(path) {
            return Err(Error::usage(format!(
                "{name}: this file was not created by Stormglass; pass another path to --junit"
            )));
        }
        let write = || {
            OutputPath::named(path.parent().unwrap_or(path)).create_dir()?;
            OutputPath::named(path).write(junit(cases)?)
        };
        write().map_err(|error| Error::io(format!("cannot write the JUnit report: {error}")))
    }
}

/// Formats an annotation as an `error` command of the GitHub Actions runner.
fn workflow_command(case: &TestCase, annotation: &Annotation) -> String {
    let data = |text: &str| text.replace('%', "%25").replace('\r', "%0D").replace('\n', "%0A");
    let property = |text: &str| data(text).replace(':', "%3A").replace(',', "%2C");
    let (file, line) = match &annotation.location {
        Some(Location { file, line }) => (file, *line),
        None => (&case.file, 1),
    };
    let file = file.replace('\\', "/");
    let file = property(file.trim_start_matches("./"));
    let title = property(&case.name);
    format!("::error file={file},line={line},title={title}::{}", data(&annotation.message))
}

/// Returns the JUnit element for a result: `failure` for a bug in the protocol, `error` if there is
/// no verdict, and `skipped` if nothing was checked.
const fn junit_element(case: &TestCase) -> Option<&'static str> {
    match case.exit {
        Exit::Success if case.has_checks => None,
        Exit::Success => Some("skipped"),
        Exit::Violated | Exit::Panicked | Exit::Nondeterminism => Some("failure"),
        _ => Some("error"),
    }
}

fn junit(cases: &[TestCase]) -> io::Result<Vec<u8>> {
    let count = |element| {
        cases.iter().filter(|case| junit_element(case) == Some(element)).count().to_string()
    };
    let tests = cases.len().to_string();
    let failures = count("failure");
    let errors = count("error");
    let skipped = count("skipped");
    let mut totals = vec![
        ("name", "stormglass"),
        ("tests", &tests),
        ("failures", &failures),
        ("errors", &errors),
    ];
    if skipped != "0" {
        totals.push(("skipped", &skipped));
    }
    let mut writer = Writer::new_with_indent(Vec::new(), ' ', 2);
    writer.write_event(Event::Decl(BytesDecl::new("1.0", Some("UTF-8"), None)))?;
    writer.create_element("testsuites").write_inner_content(|writer| {
        let suite = writer.create_element("testsuite").with_attributes(totals);
        suite
            .write_inner_content(|writer| {
                cases.iter().try_for_each(|case| write_case(writer, case))
            })
            .map(drop)
    })?;
    let mut bytes = writer.into_inner();
    bytes.push(b'\n');
    Ok(bytes)
}

fn write_case(writer: &mut Writer<Vec<u8>>, case: &TestCase) -> io::Result<()> {
    // XML cannot represent most control characters.
    let name = sanitize(&case.name);
    let file = sanitize(&case.file);
    let element = writer.create_element("testcase").with_attributes([
        ("name", &*name),
        ("classname", &*file),
        ("file", &*file),
    ]);
    let Some(kind) = junit_element(case) else {
        if case.warnings.is_empty() {
            return element.write_empty().map(drop);
        }
        let warnings = Vec::from_iter(case.warnings.iter().map(|it| sanitize(it))).join("\n");
        let write_output = |writer: &mut Writer<Vec<u8>>| {
            writer
                .create_element("system-out")
                .write_text_content(BytesText::new(&warnings))
                .map(drop)
        };
        return element.write_inner_content(write_output).map(drop);
    };
    let mut messages: Vec<_> = case.annotations.iter().map(|it| sanitize(&it.message)).collect();
    if case.exit == Exit::Success {
        messages.push("no assertions: nothing was checked".into());
    }
    let report: Vec<_> = case.report.lines().map(sanitize).collect();
    element
        .write_inner_content(|writer| {
            let result =
                writer.create_element(kind).with_attribute(("message", &*messages.join("; ")));
            result.write_text_content(BytesText::new(&report.join("\n"))).map(drop)
        })
        .map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn annotation_escapes_the_runners_separators() {
        let case = TestCase {
            name: "a,b:c".to_owned(),
            file: r".\dir\a.ron".to_owned(),
            exit: Exit::Violated,
            has_checks: true,
            annotations: Vec::new(),
            report: String::new(),
            warnings: Vec::new(),
        };
        let annotation =
            Annotation { location: None, message: "5%\n::stop-commands::x".to_owned() };
        assert_eq!(
            workflow_command(&case, &annotation),
            "::error file=dir/a.ron,line=1,title=a%2Cb%3Ac::5%25%0A::stop-commands::x"
        );
    }
}
