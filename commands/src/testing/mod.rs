//! Support for `cargo test`: searching a protocol for failures, and tests that control a run.

mod simulate;
mod simulation;

use std::fmt;
use std::panic::{set_hook, take_hook};
use std::path::Path;
use std::sync::{Mutex, Once, PoisonError};
use std::time::Duration;

use engine::sim::Bounds;
use format::Trust;
use kernel::port_spec::PortSpec;
use kernel::protocol_spec::ProtocolSpec;
use registry::{LinkRequirement, Registry};
use run::{Verdict, is_simulating, record_panic_location};
use search::{Failure, FaultFamily, SearchReport, SearchSeeds};

use crate::args::Seed;
use crate::commands::check::{CheckArgs, FaultFamilies, search};
use crate::commands::explore::{ExploreArgs, explore_into};
use crate::error::Error;
use crate::exit::Exit;
use crate::output::console::Console;

pub(crate) use simulate::run_script;
pub use simulate::{ScenarioSource, simulate};
pub use simulation::{Output, Simulation};

/// A search for failures, like `stormglass check --chaos --fail-fast`, that runs inside a test.
///
/// The first failure is minimized and saved in the directory `NAME.failures` next to the
/// scenario. Later searches start by running the saved failures, which makes them regression tests.
#[must_use = "the search starts only with `run`, `assert_passes` or `assert_fails`"]
pub struct Check {
    registry: Registry,
    args: CheckArgs,
    bounds: Option<Bounds>,
}

/// The results of a [`Check`]. `Display` formats the text report.
#[derive(Clone, Debug)]
pub struct CheckReport {
    /// The overall result, including that of the saved failures.
    pub verdict: Verdict,
    /// The distinct failures that this search found.
    pub failures: Vec<Failure>,
    /// The runs of each scenario. Empty for an exhaustive search.
    pub searches: Vec<SearchReport>,
    /// The report that the command would print, with the minimized scenario and its explanation.
    pub text: String,
}

impl fmt::Display for CheckReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// The diagnostics of a [`Check`] that could not run, for example because its scenario is invalid.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub struct CheckError(String);

impl Check {
    /// Prepares a search of 1,000 runs of the protocol `P`. `scenario` is a scenario file or a
    /// directory of them. Cargo runs tests in the directory of their package.
    pub fn new<P: ProtocolSpec<Port: PortSpec, Links: LinkRequirement>>(
        scenario: impl AsRef<Path>,
    ) -> Check {
        let args = CheckArgs {
            files: vec![scenario.as_ref().into()],
            max_inconclusive: CheckArgs::MAX_INCONCLUSIVE,
            first: true,
            implies_chaos: true,
            ..CheckArgs::default()
        };
        Check { registry: Registry::new().with::<P>(), args, bounds: None }
    }

    /// Sets the number of runs per scenario, instead of a [budget](Check::budget).
    ///
    /// # Panics
    /// Panics if `count` is 0.
    pub fn seeds(mut self, count: u64) -> Check {
        assert!(count > 0, "a search needs at least one seed");
        self.args.seeds = SearchSeeds::unsharded(1, count);
        self.args.long = None;
        self
    }

    /// Limits the whole search, including minimization, by wall-clock time instead of by the number
    /// of runs.
    pub fn budget(mut self, time: Duration) -> Check {
        self.args.long = Some(time.into());
        self
    }

    /// Selects another set of runs, like `--seed`.
    pub fn seed(mut self, value: u64) -> Check {
        self.args.overriding.seed = Some(Seed { value, is_random: false });
        self
    }

    /// Repeats only one run of the search, like `--run`.
    pub fn only_run(mut self, number: u64) -> Check {
        self.args.only = Some(number);
        self
    }

    /// Selects a variant of the scenario.
    pub fn variant(mut self, name: &str) -> Check {
        self.args.overriding.variant = Some(name.to_owned());
        self
    }

    /// Sets a field of the scenario to a value in RON, like `--set`: `set("protocol.batch", true)`.
    pub fn set(mut self, path: &str, value: impl fmt::Display) -> Check {
        self.args.overriding.set.push(format!("{path}={value}"));
        self
    }

    /// Sets a parameter of the scenario, like `-p`.
    pub fn param(mut self, name: &str, value: impl fmt::Display) -> Check {
        self.args.overriding.params.push(format!("{name}={value}"));
        self
    }

    /// Adds an assertion, such as `messages <= 20`.
    pub fn expect(mut self, assertion: &str) -> Check {
        self.args.overriding.expect.push(assertion.to_owned());
        self
    }

    /// Injects only faults of these families, like `--chaos`.
    pub fn faults(mut self, families: &[FaultFamily]) -> Check {
        self.args.chaos = Some(FaultFamilies(families.to_vec()));
        self
    }

    /// Varies only the seed, and injects only the faults that the scenario requests.
    pub fn without_random_faults(mut self) -> Check {
        self.args.implies_chaos = false;
        self
    }

    /// Also randomizes the settings that the scenario leaves unset, like `--vary-settings`.
    pub fn vary_settings(mut self) -> Check {
        self.args.vary_settings = true;
        self
    }

    /// Saves failures in this directory instead of next to the scenario.
    pub fn output(mut self, directory: impl AsRef<Path>) -> Check {
        self.args.out = Some(directory.as_ref().into());
        self
    }

    /// Explores every execution within `bounds`, like `stormglass explore`, instead of sampling
    /// runs. A search that exceeds its budget does not pass.
    pub fn exhaustive(mut self, bounds: Bounds) -> Check {
        self.bounds = Some(bounds);
        self
    }

    /// Runs a search that must pass.
    ///
    /// # Panics
    /// Panics if the search finds a failure or is inconclusive, or if [`Check::run`] fails. The
    /// message is the report.
    #[track_caller]
    pub fn assert_passes(self) -> CheckReport {
        let report = self.run().unwrap_or_else(|error| panic!("{error}"));
        assert!(report.verdict == Verdict::Pass, "the search did not pass\n\n{report}");
        print(report)
    }

    /// Runs a search that must find a violation or a panic. Use it with a planted bug, to test that
    /// the scenario can expose bugs of that kind. The failure is not saved, and saved failures are
    /// not run.
    ///
    /// # Panics
    /// Panics if the search finds no failure, or if [`Check::run`] fails.
    #[track_caller]
    pub fn assert_fails(mut self) -> CheckReport {
        self.args.expects_failure = true;
        let report = self.run().unwrap_or_else(|error| panic!("{error}"));
        let has_failed = matches!(report.verdict, Verdict::Fail | Verdict::Panicked);
        assert!(has_failed, "the search found no failure\n\n{report}");
        print(report)
    }

    /// Runs the search.
    ///
    /// # Errors
    /// Fails if the scenario or an override is invalid, or if a file cannot be read or written.
    pub fn run(self) -> Result<CheckReport, CheckError> {
        let mut failures = Vec::new();
        let mut searches = Vec::new();
        let (exit, text) = capture(|out| match self.bounds {
            Some(bounds) => self.explore_args(bounds).and_then(|args| {
                explore_into(out, &self.registry, Trust::Received, &args, &mut failures)
            }),
            None => search(out, &self.registry, Trust::Received, &self.args).map(|results| {
                for scenario in results.scenarios {
                    failures.extend(scenario.failures.into_iter().map(|it| it.failure));
                    searches.push(scenario.search);
                }
                results.verdict
            }),
        });
        let verdict = match exit {
            Exit::Success => Verdict::Pass,
            Exit::Inconclusive => Verdict::Inconclusive,
            Exit::Violated => Verdict::Fail,
            Exit::Panicked => Verdict::Panicked,
            Exit::Nondeterminism => Verdict::Nondeterministic,
            _ => return Err(CheckError(text)),
        };
        Ok(CheckReport { verdict, failures, searches, text })
    }

    fn explore_args(&self, bounds: Bounds) -> Result<ExploreArgs, Error> {
        let args = self.args.clone();
        if args.vary_settings
            || args.chaos.is_some()
            || args.only.is_some()
            || args.seeds != SearchSeeds::default()
        {
            return Err(Error::usage(
                "`exhaustive` cannot be combined with `seeds`, `only_run`, `faults` or \
                 `vary_settings`",
            ));
        }
        Ok(ExploreArgs {
            file: args.files.into_iter().next(),
            crashes: Some(bounds.crashes),
            restarts: Some(bounds.restarts),
            losses: Some(bounds.losses),
            duplicates: Some(bounds.duplicates),
            timers: Some(bounds.timers),
            time_limit: args.long,
            overrides: args.overriding,
            output_dir: args.out,
            expects_failure: args.expects_failure,
            ..ExploreArgs::default()
        })
    }
}

/// Runs a command inside a test, and returns its exit status and its output.
pub(crate) fn capture(command: impl FnOnce(Console) -> Result<Exit, Error>) -> (Exit, String) {
    silence_protocol_panics();
    // A console is `Copy`, so it cannot own its buffer. Only the empty buffer is leaked.
    let buffer: &Mutex<String> = Box::leak(Box::default());
    let out = Console::capturing(buffer);
    let exit = command(out).unwrap_or_else(|error| out.report(error));
    (exit, std::mem::take(&mut *buffer.lock().unwrap_or_else(PoisonError::into_inner)))
}

/// Prints a report, which `cargo test -- --nocapture` shows, and returns it.
#[expect(clippy::print_stdout, reason = "the test harness captures only the printing macros")]
fn print(report: CheckReport) -> CheckReport {
    print!("{report}");
    report
}

/// Keeps the panics of a protocol out of the test's output. Shrinking repeats a panic thousands of
/// times, and the report describes it.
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
