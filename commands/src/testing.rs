//! Support for `cargo test`: searching a protocol for failures, and snapshot-testing its traces.

use std::ffi::OsString;
use std::panic::{set_hook, take_hook};
use std::path::Path;
use std::sync::{Mutex, Once, PoisonError};
use std::time::Duration;

use clap::Parser;
use kernel::port_spec::PortSpec;
use scenarios::protocol_spec::{LinkRequirement, ProtocolSpec};
use scenarios::registry::Registry;
use scenarios::run::{is_simulating, record_panic_location};
pub use scenarios::testing::*;

use crate::commands::check::{CheckArgs, check};
use crate::commands::explore::{ExploreArgs, explore};
use crate::error::Error;
use crate::exit::Exit;
use crate::output::console::Console;

/// A search for failures, like `stormglass check --chaos --fail-fast`, that runs inside a test.
///
/// The first failure is minimized and saved in the directory `NAME.failures` next to the
/// scenario. Later searches start by running the saved failures, which makes them regression tests.
///
/// # Examples
///
/// See the tests of the crates in `examples`.
#[must_use = "the search starts only with `assert_passes` or `assert_fails`"]
pub struct Check {
    registry: Registry,
    scenario: OsString,
    budget: Option<Duration>,
    options: Vec<OsString>,
    implies_chaos: bool,
    is_exhaustive: bool,
}

#[derive(Parser)]
#[command(no_binary_name = true, args_override_self = true, name = "check")]
struct Arguments {
    #[command(flatten)]
    check: CheckArgs,
}

#[derive(Parser)]
#[command(no_binary_name = true, args_override_self = true, name = "explore")]
struct ExploreArguments {
    #[command(flatten)]
    explore: ExploreArgs,
}

impl Check {
    /// Prepares a search of 1,000 runs of the protocol `P`. `scenario` is a scenario file or a directory of them. Cargo
    /// runs tests in the directory of their package.
    pub fn new<P: ProtocolSpec<Port: PortSpec, Links: LinkRequirement>>(
        scenario: impl AsRef<Path>,
    ) -> Check {
        Check {
            registry: Registry::new().with::<P>(),
            scenario: scenario.as_ref().into(),
            budget: None,
            options: Vec::new(),
            implies_chaos: true,
            is_exhaustive: false,
        }
    }

    /// Limits the whole search, including minimization, by wall-clock time instead of by the number of runs.
    pub fn budget(mut self, time: Duration) -> Check {
        self.budget = Some(time);
        self
    }

    /// Varies only the seed, and injects only the faults that the scenario or an option requests.
    pub const fn without_random_faults(mut self) -> Check {
        self.implies_chaos = false;
        self
    }

    /// Explores every execution within bounds, like `stormglass explore`, instead of sampling runs. The options are then
    /// those of that command, such as `["--crashes", "1"]`. A search that exceeds its budget does not pass.
    pub const fn exhaustive(mut self) -> Check {
        self.is_exhaustive = true;
        self
    }

    /// Adds options of `stormglass check`, such as `["--vary-settings"]` or `["--set", "protocol.batch=true"]`.
    pub fn options(mut self, options: impl IntoIterator<Item = impl Into<OsString>>) -> Check {
        self.options.extend(options.into_iter().map(Into::into));
        self
    }

    /// Runs the search, and returns its report.
    ///
    /// # Panics
    /// Panics if the search finds a failure or is inconclusive, or if the scenario or an option is invalid. The message
    /// is the report, which for a failure contains the minimized scenario and the explanation.
    #[track_caller]
    pub fn assert_passes(self) -> String {
        let (exit, report) = self.run(false);
        assert!(exit == Exit::Success, "the search did not pass\n\n{report}");
        print(report)
    }

    /// Runs a search that must find a violation or a panic, and returns its report. Use it with a planted bug, to test
    /// that the scenario can expose bugs of that kind. The failure is not saved, and saved failures are not run.
    ///
    /// # Panics
    /// Panics if the search finds no failure, or if the scenario or an option is invalid.
    #[track_caller]
    pub fn assert_fails(self) -> String {
        let (exit, report) = self.run(true);
        let has_failed = matches!(exit, Exit::Violated | Exit::Panicked);
        assert!(has_failed, "the search found no failure\n\n{report}");
        print(report)
    }

    fn run(self, expects_failure: bool) -> (Exit, String) {
        silence_protocol_panics();
        // A console is `Copy`, so it cannot own its buffer. Only the empty buffer is leaked.
        let buffer: &Mutex<String> = Box::leak(Box::default());
        let out = Console::capturing(buffer);
        let result = match self.is_exhaustive {
            true => self
                .parse_explore(expects_failure)
                .and_then(|args| explore(out, &self.registry, &args)),
            false => self
                .parse(expects_failure)
                .and_then(|args| check(out, &self.registry, &args)),
        };
        let exit = result.unwrap_or_else(|error| out.report(error));
        let mut report = buffer.lock().unwrap_or_else(PoisonError::into_inner);
        (exit, std::mem::take(&mut report))
    }

    fn parse_options<T: Parser>(&self) -> Result<T, Error> {
        let arguments = [&self.scenario].into_iter().chain(&self.options);
        T::try_parse_from(arguments)
            .map_err(|error| Error::unlabeled(Exit::Usage, error.to_string()))
    }

    fn parse_explore(&self, expects_failure: bool) -> Result<ExploreArgs, Error> {
        let ExploreArguments { explore } = self.parse_options()?;
        Ok(ExploreArgs {
            time_limit: self.budget.map(Into::into).or(explore.time_limit),
            expects_failure,
            ..explore
        })
    }

    fn parse(&self, expects_failure: bool) -> Result<CheckArgs, Error> {
        let Arguments { check } = self.parse_options()?;
        let sets_seeds = |option: &OsString| option.to_string_lossy().starts_with("--seeds");
        if self.budget.is_some() && self.options.iter().any(sets_seeds) {
            return Err(Error::usage(
                "a search has either a `budget` or `--seeds`; remove one of them",
            ));
        }
        Ok(CheckArgs {
            long: self.budget.map(Into::into).or(check.long),
            first: true,
            implies_chaos: self.implies_chaos,
            expects_failure,
            ..check
        })
    }
}

/// Prints a report, which `cargo test -- --nocapture` shows, and returns it.
#[expect(
    clippy::print_stdout,
    reason = "the test harness captures only the printing macros"
)]
fn print(report: String) -> String {
    print!("{report}");
    report
}

/// Keeps the panics of a protocol out of the test's output. Shrinking repeats a panic thousands of times, and the
/// report describes it.
fn silence_protocol_panics() {
    static INSTALL: Once = Once::new();
    INSTALL.call_once(|| {
        let previous = take_hook();
        set_hook(Box::new(move |panic| match is_simulating() {
            true => record_panic_location(panic),
            false => previous(panic),
        }));
    });
}
