//! Progress reporting on standard error: a bar on a terminal, and periodic lines otherwise.

use std::io::{IsTerminal, stderr};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};

use super::console::{ColorChoice, Console};

/// Interval between progress lines when standard error is not a terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(10);

/// An environment variable that suppresses those lines. Tests that compare output set it, because
/// the number of lines depends on the speed of the host.
const NO_LINES: &str = "STORMGLASS_TEST_NO_PROGRESS";

/// Interval between updates of a status on a terminal.
const STATUS_INTERVAL: Duration = Duration::from_millis(100);

/// A progress indicator.
pub struct Progress {
    bar: ProgressBar,
    prints_lines: bool,
    /// Total number of steps, if it is known.
    total: Option<u64>,
    message: String,
    last_printed: Instant,
    start_time: Instant,
}

impl Progress {
    /// Creates an indicator for `total` steps. It is silent if `quiet` or if there is only one
    /// step.
    pub fn new(total: usize, quiet: bool) -> Progress {
        let total = total as u64;
        Progress::with_total(Some(total), quiet || total < 2)
    }

    /// Creates an indicator for an unknown number of steps.
    pub fn unbounded(quiet: bool) -> Progress {
        Progress::with_total(None, quiet)
    }

    /// Creates an indicator that shows only the text from [`Progress::update_status`].
    pub fn status(quiet: bool) -> Progress {
        let progress = Progress::unbounded(quiet);
        if let Ok(style) = ProgressStyle::with_template("[{elapsed_precise}] {msg}") {
            progress.bar.set_style(style);
        }
        progress
    }

    /// Shows the current status, unless the previous one is recent.
    pub fn update_status(&mut self, status: &dyn Fn() -> String) {
        let interval = if self.prints_lines { LINE_INTERVAL } else { STATUS_INTERVAL };
        if self.last_printed.elapsed() >= interval {
            self.last_printed = Instant::now();
            if self.prints_lines {
                print_line(format!("{}, {} s", status(), self.start_time.elapsed().as_secs()))
            } else {
                self.bar.set_message(status())
            }
        }
    }

    fn with_total(total: Option<u64>, quiet: bool) -> Progress {
        let is_terminal = stderr().is_terminal();
        let bar = ProgressBar::with_draw_target(total, ProgressDrawTarget::hidden());
        if !quiet && is_terminal {
            bar.set_draw_target(ProgressDrawTarget::stderr());
            let template = match total {
                Some(_) => "[{elapsed_precise}] {bar:30} {pos}/{len} runs   {msg}   eta {eta}",
                None => "[{elapsed_precise}] {pos} runs   {msg}",
            };
            if let Ok(style) = ProgressStyle::with_template(template) {
                bar.set_style(style.progress_chars("##-"));
            }
        }
        Progress {
            bar,
            prints_lines: !quiet && !is_terminal && std::env::var_os(NO_LINES).is_none(),
            total,
            message: String::new(),
            last_printed: Instant::now(),
            start_time: Instant::now(),
        }
    }

    /// Sets the label of the current step.
    pub fn set_message(&mut self, message: &str) {
        self.bar.set_message(message.to_owned());
        self.message = message.to_owned();
    }

    /// Advances by one step.
    pub fn increment(&mut self) {
        self.bar.inc(1);
        if self.prints_lines && self.last_printed.elapsed() >= LINE_INTERVAL {
            self.last_printed = Instant::now();
            let completed = self.bar.position().max(1);
            let seconds = self.start_time.elapsed().as_secs();
            let message = match self.message.as_str() {
                "" => String::new(),
                message => format!("{message}: "),
            };
            let line = match self.total {
                Some(total) => {
                    let remaining_seconds = seconds * total.saturating_sub(completed) / completed;
                    format!(
                        "{message}{completed}/{total} runs, {seconds} s, about {remaining_seconds} \
                         s left"
                    )
                }
                None => format!("{message}{completed} runs, {seconds} s"),
            };
            print_line(line);
        }
    }

    /// Removes the bar.
    pub fn finish(&self) {
        self.bar.finish_and_clear();
    }

    /// Hides the bar while `print` runs.
    pub fn suspend(&self, print: impl FnOnce()) {
        self.bar.suspend(print);
    }
}

/// Prints a line whose content depends on the speed of the host, unless `out` is quiet.
pub fn print_progress(out: Console, line: String) {
    if !out.is_quiet() && std::env::var_os(NO_LINES).is_none() {
        print_line(line);
    }
}

fn print_line(line: String) {
    Console::new(ColorChoice::Never, false).eprintln(line);
}
