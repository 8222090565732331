//! Prints a sweep's plan before it runs and its results afterward.

use std::collections::BTreeSet;

use frontend::error::Error;
use frontend::exit::Exit;
use frontend::shell::program_name;
use sweep::{MergedSweep, RunRow};

use super::Sweep;
use crate::output::sweep_table;
use crate::saved::shards::write_and_print_results;

impl<'a> Sweep<'a> {
    /// Lists the id and parameters of each run.
    pub(super) fn list_runs(&self, indices: &[usize]) {
        for run in indices.iter().map(|index| &self.plan.runs[*index]) {
            let mut columns = vec![run.id.clone()];
            let variant = &self.plan.description.variants[run.variant];
            if !variant.is_empty() {
                columns.push(format!("variant={variant}"));
            }
            let values = self.plan.points[run.point].iter();
            columns.extend(values.map(|(name, value)| format!("{name}={value}")));
            columns.push(format!("replicate={} seed={}", run.replicate, run.seed));
            self.out.print(format_args!("{}\n", columns.join(" ")));
        }
    }

    pub(super) fn report_empty(&self) -> Result<Exit, Error> {
        if self.args.allow_empty {
            self.out.note("note: nothing to run");
            return Ok(Exit::Success);
        }
        let message = "nothing to run (use --allow-empty to treat this as success)";
        Err(Error::new(Exit::NothingToRun, message))
    }

    pub(super) fn title(&self) -> String {
        let description = &self.plan.description;
        let mut title = description.scenario.clone();
        for (index, axis) in description.axes.iter().enumerate() {
            let values: Vec<&str> = axis.values.iter().map(|value| value.get()).collect();
            let values_text = match values.as_slice() {
                [first, second, third, .., last] if values.len() > 12 => {
                    format!("{first} {second} {third} .. {last} ({} values)", values.len())
                }
                _ => values.join(" "),
            };
            let prefix = if index == 0 { "vary " } else { "" };
            title.push_str(&format!("   {prefix}{} = {values_text}", axis.name));
        }
        let variants = match description.variants.len() {
            1 => String::new(),
            many => format!("{many} variants, "),
        };
        let plural = |count: usize| if count == 1 { "" } else { "s" };
        format!(
            "{title}   seeds {}   =>   {} point{}, {variants}{} run{}\n",
            description.seeds,
            description.points,
            plural(description.points),
            description.runs,
            plural(description.runs)
        )
    }

    pub(super) fn report_results(
        &self,
        indices: &[usize],
        merged: MergedSweep,
        reused: usize,
    ) -> Exit {
        if self.is_whole_sweep() {
            let reproduce = |row: &RunRow| self.reproduce_command(row);
            let result = write_and_print_results(
                self.out,
                &self.dir,
                &self.args.runs_dir,
                &merged,
                reused,
                self.args.json,
                &reproduce,
            );
            let exit = result.unwrap_or_else(|error| self.out.report(error));
            self.save_examples(&merged.rows);
            return exit;
        }
        let ids: BTreeSet<&str> =
            indices.iter().map(|index| self.plan.runs[*index].id.as_str()).collect();
        let rows: Vec<RunRow> =
            merged.rows.into_iter().filter(|row| ids.contains(row.id().as_str())).collect();
        self.save_examples(&rows);
        if !self.args.json {
            if self.args.run.is_some() || self.args.only.is_some() {
                let description = &merged.description;
                let reproduce = |row: &RunRow| self.reproduce_command(row);
                self.out.print(sweep_table::format_table(description, &rows, self.out));
                self.out.print(sweep_table::format_unmet_assertions(
                    description,
                    &rows,
                    self.out,
                    &reproduce,
                ));
            }
            let dir = self.dir.display();
            let program = program_name();
            let missing = match merged.missing.len() {
                0 => "the sweep is complete".to_owned(),
                count => format!("the sweep is missing {count} runs"),
            };
            self.out.print(format_args!(
                "{} runs of shard {}; {missing}\nsaved      {dir}\nnext       {program} merge \
                 {}\n",
                rows.len(),
                self.shard,
                frontend::shell::shell_quote(&self.dir.to_string_lossy()),
            ));
            if reused > 0 {
                let note = format!("note: {reused} of these runs were reused from earlier results");
                self.out.note(note);
            }
        }
        sweep_table::exit_for_runs(&rows)
    }
}
