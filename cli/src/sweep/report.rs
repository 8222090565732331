//! What a sweep says of itself, before its runs and after them.

use std::collections::BTreeSet;
use std::path::Path;

use scenarios::sweep::{Merged, Row};
use viz::results::{ChartSpec, Results};

use super::{Sweep, usage};
use crate::exit::Exit;
use crate::merge::finish;
use crate::plot;
use crate::table;

impl<'a> Sweep<'a> {
    /// One line a run: its id, then what it is.
    pub(super) fn list(&self, places: &[usize]) {
        for run in places.iter().map(|place| &self.plan.runs[*place]) {
            let mut words = vec![run.id.clone()];
            let variant = &self.plan.description.variants[run.variant];
            if !variant.is_empty() {
                words.push(format!("variant={variant}"));
            }
            let values = self.plan.points[run.point].iter();
            words.extend(values.map(|(name, value)| format!("{name}={value}")));
            words.push(format!("replicate={} seed={}", run.replicate, run.seed));
            self.out.answer(format_args!("{}\n", words.join(" ")));
        }
    }

    pub(super) fn nothing(&self) -> Exit {
        if self.args.allow_empty {
            self.out.note("note: nothing to run");
            return Exit::Held;
        }
        self.out
            .complain("error: nothing to run (--allow-empty makes that a success)");
        Exit::Nothing
    }

    pub(super) fn title(&self) -> String {
        let about = &self.plan.description;
        let mut title = about.scenario.clone();
        for (place, axis) in about.axes.iter().enumerate() {
            let values: Vec<&str> = axis.values.iter().map(|value| value.get()).collect();
            let shown = match values.as_slice() {
                [first, second, third, .., last] if values.len() > 12 => {
                    format!(
                        "{first} {second} {third} .. {last} ({} values)",
                        values.len()
                    )
                }
                _ => values.join(" "),
            };
            let word = if place == 0 { "vary " } else { "" };
            title.push_str(&format!("   {word}{} = {shown}", axis.name));
        }
        let variants = match about.variants.len() {
            1 => String::new(),
            many => format!("{many} variants, "),
        };
        let plural = |count: usize| if count == 1 { "" } else { "s" };
        format!(
            "{title}   seeds {}   =>   {} point{}, {variants}{} run{}\n",
            about.seeds,
            about.points,
            plural(about.points),
            about.runs,
            plural(about.runs)
        )
    }

    pub(super) fn conclude(&self, places: &[usize], merged: Merged, reused: usize) -> Exit {
        if self.is_whole() {
            let again = |row: &Row| self.again(row);
            let exit = finish(
                self.out,
                &self.folder,
                &self.args.out,
                &merged,
                reused,
                self.args.json,
                &again,
            );
            self.keep_examples(&merged.rows);
            let drawn = self.args.plot.as_ref().map(|file| self.draw(file));
            return exit.worst(drawn.unwrap_or(Exit::Held));
        }
        let ids: BTreeSet<&str> = places
            .iter()
            .map(|place| self.plan.runs[*place].id.as_str())
            .collect();
        let rows: Vec<Row> = merged
            .rows
            .into_iter()
            .filter(|row| ids.contains(row.id().as_str()))
            .collect();
        self.keep_examples(&rows);
        if !self.args.json {
            if self.args.run.is_some() || self.args.only.is_some() {
                let about = &merged.description;
                let again = |row: &Row| self.again(row);
                self.out.answer(table::table(about, &rows, self.out));
                self.out
                    .answer(table::unmet(about, &rows, self.out, &again));
            }
            let folder = self.folder.display();
            let missing = match merged.missing.len() {
                0 => "nothing of the whole sweep is missing here".to_owned(),
                many => format!("{many} of the whole sweep are missing here"),
            };
            self.out.answer(format_args!(
                "{} runs of shard {}; {missing}\nsaved  {folder}\nthen   stormglass merge {folder}\n",
                rows.len(),
                self.shard,
            ));
            if reused > 0 {
                let note = format!("note: {reused} of these runs had been done before");
                self.out.note(note);
            }
        }
        table::worst(&rows)
    }

    /// Messages against the first axis; what else varies tells lines apart, as far as one parameter can.
    fn draw(&self, file: &Path) -> Exit {
        let mut varied = self.plan.description.axes.iter().map(|axis| &axis.name);
        let Some(x) = varied.next() else {
            return usage(self.out, "--plot needs an axis: `-s n=4,8,16..=64`");
        };
        let by = match self.plan.description.variants.len() {
            1 => varied.next().map(String::as_str),
            _ => Some("variant"),
        };
        let ask = ChartSpec {
            by,
            fit: true,
            ..ChartSpec::new(x, "messages").log()
        };
        match Results::read(&self.folder).and_then(|results| results.chart(&ask)) {
            Ok(chart) => plot::write(self.out, &chart, false, file, self.args.force),
            Err(error) => plot::refused(self.out, self.registry, &error),
        }
    }
}
