//! What a search says of itself: how many runs there were, what broke, what was never reached, and how to repeat a run.

use std::fmt::Write;

use scenarios::search::{FaultFamily, Hunt};

use super::found::{Group, Seen};
use super::known::Known;
use super::{Checked, Families};
use crate::exit::Exit;
use crate::interrupt;
use crate::out::Style;
use crate::plan::{self, Planned};

impl Checked<'_> {
    /// How many runs there were, and what they left open.
    pub(super) fn summary(&self, seen: &Seen) -> String {
        let name = self.out.style(Style::Strong, &self.planned.scenario.name);
        let trouble = match self.chaos {
            Some(_) if self.args.vary_settings => " with random faults and settings",
            Some(_) => ", each with other trouble",
            None => "",
        };
        let (runs, inconclusive) = (seen.runs, seen.undecided);
        let percent = (100 * inconclusive).div_ceil(runs.max(1));
        let mut text =
            format!("{name}   {runs} runs{trouble}, {inconclusive} inconclusive ({percent}%)");
        // Writing to a String cannot fail.
        if seen.senseless > 0 {
            let _ = write!(
                text,
                "; {} more were left out, as their faults cannot go together",
                seen.senseless
            );
        }
        text.push('\n');
        if let Some((run, why)) = &seen.open {
            let again = self.again(*run);
            let _ = writeln!(text, "  inconclusive in run {run}: {why}");
            let _ = write!(text, "  {again}");
        }
        let unreached = self.unreached(seen);
        if !unreached.is_empty() {
            let _ = writeln!(text, "  never reached: {}", unreached.join(", "));
        }
        if let Some(idle) = seen.idle.as_deref().filter(|idle| !idle.is_empty()) {
            let _ = writeln!(text, "  never fired: {}", idle.join(", "));
        }
        text
    }

    /// Figures were said of the scenario as it is written: with other trouble they are others. Some promises are kept without it only.
    pub(super) fn tell_what_is_not_judged(&self, hunt: &Hunt<'_>) {
        let scenario = &self.planned.scenario;
        let mut left_out = scenario
            .expect
            .iter()
            .filter(|it| it.is_asked() && !hunt.checks(it));
        if let Some(first) = left_out.next() {
            let (name, text) = (&scenario.name, &first.text);
            let others = match left_out.count() {
                0 => String::new(),
                n => format!(" and {n} more"),
            };
            self.out.note(format_args!(
                "{name}: `{text}`{others} not judged, as trouble may change that; `--expect '{text}'` asks for it all the same"
            ));
        }
    }

    /// Returns the reason why a search without failures is not a pass, if there is one.
    fn why_inconclusive(&self, hunt: &Hunt<'_>, seen: &Seen) -> Option<String> {
        let limit = self.args.max_inconclusive;
        let mut goals = hunt.goals().into_iter();
        Some(if interrupt::asked() {
            "the search was interrupted".to_owned()
        } else if seen.runs == 0 {
            "no run was executed".to_owned()
        } else if !hunt.scenario.expect.iter().any(|it| hunt.checks(it)) {
            "no assertion was checked; add one with `--expect`".to_owned()
        } else if seen.undecided == seen.runs {
            "every run was inconclusive".to_owned()
        } else if 100 * seen.undecided > limit * seen.runs {
            format!(
                "more than {limit}% of the runs were inconclusive (`--max-inconclusive` sets the limit)"
            )
        } else {
            let goal = goals.find(|goal| !seen.reached.contains(*goal))?;
            match goal.contains("sometimes") {
                true => format!("no run satisfied `{goal}`"),
                false => format!("no run had the expected violation of `{goal}`"),
            }
        })
    }

    /// Prints the verdict of a search that found no failure.
    pub(super) fn nothing_broke(&self, hunt: &Hunt<'_>, seen: &Seen, known: &Known) -> Exit {
        let out = self.out;
        let inconclusive = self.why_inconclusive(hunt, seen);
        let exit = match inconclusive {
            Some(_) => Exit::Inconclusive.worst(known.exit),
            None => known.exit,
        };
        if known.remain > 0 {
            let fail = out.style(Style::Bad, "FAIL");
            let remain = match known.remain {
                1 => "1 known failure remains: delete its file if it is no longer meant".to_owned(),
                n => format!(
                    "{n} known failures remain: delete their files if they are no longer meant"
                ),
            };
            out.answer(format_args!("{fail}   nothing new broke, but {remain}\n"));
        } else if let Some(why) = inconclusive {
            let unsure = out.style(Style::Unsure, "INCONCLUSIVE");
            out.answer(format_args!("{unsure}   no failure found, but {why}\n"));
        } else if exit != Exit::Held {
            let unsure = out.style(Style::Unsure, "INCONCLUSIVE");
            out.answer(format_args!(
                "{unsure}   no failure found, but the known failures could not be read\n"
            ));
        } else {
            let pass = out.style(Style::Good, "PASS");
            let meant = match &self.planned.scenario.expect_violation[..] {
                [] => String::new(),
                meant => format!(", apart from what is meant to: {}", meant.join(", ")),
            };
            out.answer(format_args!("{pass}   nothing broke{meant}\n"));
        }
        exit
    }

    /// The failures that were only where this one was.
    pub(super) fn others(&self, group: &Group, runs: u64) {
        for (failure, found) in &group.others {
            let (promise, told) = (&failure.promise, found.told(runs));
            self.out.answer(format_args!(
                "broken in the same runs   {promise}, {told}\n"
            ));
        }
    }

    /// The command that repeats a run of the search, as a line.
    pub(super) fn again(&self, run: u64) -> String {
        let program = plan::program();
        let Planned {
            file,
            variant,
            scenario,
            ..
        } = self.planned;
        let overriding = &self.args.overriding;
        if self.chaos.is_none() {
            let words = plan::words_of(file, variant.as_deref(), run, overriding);
            return format!("again  {program} run {}\n", plan::command(&words));
        }
        let mut words = plan::words_of(file, variant.as_deref(), scenario.seed, overriding);
        if overriding.seed.is_none()
            && let Some(seed) = words.iter().position(|word| word == "--seed")
        {
            words.drain(seed..seed + 2);
        }
        if let Some(Families(families)) = &self.args.chaos {
            let families: Vec<&str> = families.iter().map(|family| family.name()).collect();
            let families = match families.len() == FaultFamily::ALL.len() {
                true => "all".to_owned(),
                false => families.join(","),
            };
            words.extend(["--chaos".to_owned(), families]);
        }
        if let Some(faulty) = self.args.faulty {
            words.extend(["--faulty".to_owned(), faulty.to_string()]);
        }
        if self.args.vary_settings {
            words.push("--vary-settings".to_owned());
        }
        words.extend(["--run".to_owned(), run.to_string()]);
        format!("again  {program} check {}\n", plan::command(&words))
    }

    /// The marks of the protocol itself that no run has left.
    fn unreached(&self, seen: &Seen) -> Vec<&'static str> {
        let text = &self.planned.scenario.protocol_text;
        let name = text.split('(').next().unwrap_or_default();
        let mut entries = self.surroundings.registry.iter();
        let entry = entries.find(|entry| entry.about().name == name);
        let marks = entry.map_or(&[][..], |entry| entry.marks()).iter();
        let names = marks.map(|mark| mark.name);
        names.filter(|name| !seen.marks.contains(name)).collect()
    }
}
