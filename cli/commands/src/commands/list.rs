//! `stormglass list`: tables of the protocols, properties, faults and other items that scenarios
//! can use.

use std::iter::once;

use clap::{Args, ValueEnum};
use comfy_table::{ColumnConstraint, ContentArrangement, Table, Width, presets};
use frontend::console::Console;
use frontend::error::Error;
use frontend::exit::Exit;
use registry::{Registry, marks};

use crate::args::export_format::ExportFormat;
use crate::output::catalog::{PropertyListing, describe_protocol, property_listings};
use crate::output::reference::Reference;

/// Arguments of `stormglass list`.
#[derive(Clone, Debug, Args)]
pub struct ListArgs {
    /// Category to list
    pub category: Category,
    /// Show full descriptions, parameter types and defaults
    #[arg(short, long)]
    pub verbose: bool,
}

/// A category that `list` can print.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Category {
    /// Protocols, with their required links, message complexity and parameters
    #[value(alias = "protocol")]
    Protocols,
    /// Properties and their definitions
    #[value(aliases = ["property", "assertions"])]
    Properties,
    /// Link layers between the protocol and the network
    #[value(alias = "link")]
    Links,
    /// Faults that can be injected
    #[value(alias = "fault")]
    Faults,
    /// Latency distributions
    #[value(aliases = ["delay", "latency", "latencies"])]
    Delays,
    /// Metrics that can be asserted or plotted
    #[value(alias = "metric")]
    Metrics,
    /// Marks: named events that protocols and links record in a trace
    #[value(alias = "mark")]
    Marks,
    /// Network topologies
    #[value(alias = "topology")]
    Topologies,
    /// Built-in scenarios, for `stormglass run NAME`
    #[value(alias = "scenario")]
    Scenarios,
    /// Export formats, for `stormglass export RUN --to FORMAT`
    #[value(alias = "format")]
    Formats,
}

/// Prints one category.
pub fn list(out: Console, registry: &Registry, args: &ListArgs) -> Result<Exit, Error> {
    let reference = Reference::new(registry);
    let verbose = args.verbose;
    let layout = TableLayout {
        // Output that is not a terminal is never truncated.
        width: terminal_size::terminal_size_of(std::io::stdout())
            .map_or(if verbose { WIDTH } else { u16::MAX }, |(width, _)| width.0),
        wrap: verbose,
    };
    let text = match args.category {
        Category::Protocols => format_protocols(registry, &reference, layout),
        Category::Properties => format_properties(registry, layout),
        Category::Links => reference.format_options("scenario.links", verbose),
        Category::Faults => format_faults(&reference, layout),
        Category::Delays => reference.format_options("scenario.network.latency", verbose),
        Category::Topologies => reference.format_options("scenario.topology", verbose),
        Category::Metrics => layout.render(
            ["NAME", "DESCRIPTION"],
            registry
                .metrics()
                .into_iter()
                .map(|info| [info.name, info.description])
                .chain([["count(MARK)", registry::metrics::MARK_COUNT.description]]),
        ),
        Category::Marks => format_marks(registry, layout),
        Category::Scenarios => format_scenarios(registry),
        Category::Formats => format_export_formats(layout),
    };
    out.print(text);
    Ok(Exit::Success)
}

/// Lists the built-in scenarios by directory, each with its description.
fn format_scenarios(registry: &Registry) -> String {
    let files = registry.library().iter();
    let scenarios: Vec<_> = files.filter_map(|file| Some((file.scenario_name()?, file))).collect();
    let width = scenarios.iter().map(|(name, _)| name.len()).max();
    let Some(width) = width else {
        return "this program has no built-in scenarios\n".to_owned();
    };
    let mut text = String::new();
    let mut directory = "";
    for (name, file) in scenarios {
        if directory != file.directory() {
            directory = file.directory();
            text.push_str(&format!("{directory}\n"));
        }
        text.push_str(&format!("  {name:<width$}  {}\n", format::scenario_summary(file)));
    }
    text.push_str(
        "\n`stormglass run NAME` runs a scenario, and `stormglass new scenario --copy NAME` copies \
         it.\n",
    );
    text
}

/// Lists the marks of all protocols, followed by the marks of the shared layers.
fn format_marks(registry: &Registry, layout: TableLayout) -> String {
    let mut rows: Vec<[String; 3]> = Vec::new();
    for entry in registry.entries() {
        let protocol_name = entry.info.name;
        for mark in entry.marks {
            let is_same_mark =
                |row: &&mut [String; 3]| row[0] == mark.name && row[2] == mark.description;
            match rows.iter_mut().find(is_same_mark) {
                Some(row) => row[1].push_str(&format!(", {protocol_name}")),
                None => rows.push([mark.name, protocol_name, mark.description].map(str::to_owned)),
            }
        }
    }
    let common = marks::common();
    rows.extend(common.map(|mark| [mark.name, "any", mark.description].map(str::to_owned)));
    layout.render(["NAME", "PROTOCOLS", "DESCRIPTION"], rows)
}

/// Lists the export formats with their help texts.
fn format_export_formats(layout: TableLayout) -> String {
    let export_formats = ExportFormat::value_variants().iter();
    let rows = export_formats.filter_map(ExportFormat::to_possible_value).map(|export_format| {
        let description = export_format.get_help().map(ToString::to_string);
        [export_format.get_name().to_owned(), description.unwrap_or_default()]
    });
    layout.render(["NAME", "DESCRIPTION"], rows)
}

fn format_protocols(registry: &Registry, reference: &Reference, layout: TableLayout) -> String {
    let rows = registry.entries().iter().map(|entry| {
        let info = entry.info;
        let row = [
            info.name,
            info.description,
            entry.required_links.name(),
            &info.messages.to_string(),
            info.source,
        ];
        row.map(str::to_owned)
    });
    if !layout.wrap {
        let rows = rows
            .map(|[name, description, links, messages, _]| [name, description, links, messages]);
        let families = registry.entries().iter().map(|entry| entry.family);
        let text = layout.render_groups(
            ["NAME", "DESCRIPTION", "LINKS", "MESSAGES"],
            families.zip(rows).collect(),
        );
        let hint = "`stormglass explain NAME` shows the parameters of one protocol. `stormglass \
            list protocols -v` shows them all.";
        return format!("{text}\n{hint}\n");
    }
    let header = ["NAME", "DESCRIPTION", "LINKS", "MESSAGES (no faults)", "SOURCE"];
    let mut text = layout.render(header, rows);
    for entry in registry.entries() {
        text.push('\n');
        text.push_str(&describe_protocol(entry, reference, true));
    }
    text
}

/// The first fault of each family, in the order of their declarations.
const FAULT_FAMILIES: [(&str, &str); 4] =
    [("Crash", "Processes"), ("SlowDisk", "Disks"), ("Skew", "Clocks"), ("Partition", "Network")];

/// Lists the kinds of fault. In verbose mode, also describes their fields.
fn format_faults(reference: &Reference, layout: TableLayout) -> String {
    let header = ["NAME", "DESCRIPTION", "STARTS", "ENDS"];
    if layout.wrap {
        return format!(
            "{}\n{}",
            layout.render(header, reference.fault_rows()),
            reference.describe_faults()
        );
    }
    let mut family = "";
    let rows = reference.fault_rows().map(|row| {
        family =
            FAULT_FAMILIES.iter().find(|(first, _)| *first == row[0]).map_or(family, |it| it.1);
        (family, row)
    });
    layout.render_groups(header, rows.collect())
}

fn format_properties(registry: &Registry, layout: TableLayout) -> String {
    let listings = property_listings(registry);
    let row = |property: &PropertyListing| {
        let labels =
            if layout.wrap { property.labels.join(", ") } else { property.info.number.to_owned() };
        [property.info.name, property.operator(), &labels, property.info.description]
            .map(str::to_owned)
    };
    let rows = listings.iter().map(row);
    if !layout.wrap {
        let mut families: Vec<&str> = registry.entries().iter().map(|entry| entry.family).collect();
        families.dedup();
        let is_common = |it: &PropertyListing| it.families.len() > 3;
        let mut grouped: Vec<_> =
            listings.iter().filter(|it| is_common(it)).map(|it| ("General", row(it))).collect();
        for family in families {
            let members =
                listings.iter().filter(|it| !is_common(it) && it.families.contains(&family));
            grouped.extend(members.map(|it| (family, row(it))));
        }
        return layout.render_groups(["NAME", "OPERATOR", "LABEL", "DEFINITION"], grouped);
    }
    let with_protocols =
        rows.zip(&listings).map(|([name, operator, labels, definition], property)| {
            [name, operator, labels, property.protocols.join(", "), definition]
        });
    layout.render(["NAME", "OPERATOR", "LABEL", "PROTOCOLS", "DEFINITION"], with_protocols)
}

/// Table width, in columns, if the output is not a terminal.
const WIDTH: u16 = 100;

/// Number of spaces between columns.
const GAP: u16 = 2;

/// Minimum width of a truncated column.
const MIN_COLUMN_WIDTH: usize = 8;

/// Layout options of a table.
#[derive(Clone, Copy)]
struct TableLayout {
    width: u16,
    /// Whether long cells wrap. Otherwise they are truncated, so that each row is one line.
    wrap: bool,
}

impl TableLayout {
    /// Formats a table without borders or trailing spaces.
    fn render<const N: usize, T: ToString>(
        self,
        header: [&str; N],
        rows: impl IntoIterator<Item = [T; N]>,
    ) -> String {
        let rows = rows.into_iter().map(|row| row.map(|cell| cell.to_string()));
        if self.wrap {
            self.render_wrapped(header, rows)
        } else {
            let header = header.map(str::to_owned);
            self.render_truncated(&once(header).chain(rows).collect::<Vec<_>>())
        }
    }

    /// Formats a table with one line per row, and a heading before each run of rows that have the
    /// same one.
    fn render_groups<const N: usize>(
        self,
        header: [&str; N],
        rows: Vec<(&str, [String; N])>,
    ) -> String {
        let (headings, rows): (Vec<&str>, Vec<_>) = rows.into_iter().unzip();
        let table =
            TableLayout { width: self.width.saturating_sub(2), wrap: false }.render(header, rows);
        let mut text = String::new();
        let mut current = "";
        for (heading, line) in once("").chain(headings).zip(table.lines()) {
            if std::mem::replace(&mut current, heading) != heading {
                text.push_str(&format!("\n{heading}\n"));
            }
            text.push_str(&format!("  {line}\n"));
        }
        text
    }

    fn render_wrapped<const N: usize>(
        self,
        header: [&str; N],
        rows: impl Iterator<Item = [String; N]>,
    ) -> String {
        let mut table = Table::new();
        table
            .load_style(presets::NOTHING)
            .set_content_arrangement(ContentArrangement::Dynamic)
            .set_width(self.width)
            .set_header(header);
        // Words are never split, so that names can be searched for and copied.
        let longest_word =
            |text: &str| text.split(' ').map(|operator| operator.chars().count()).max();
        let mut widths = header.map(longest_word);
        for row in rows {
            for (width, cell) in widths.iter_mut().zip(&row) {
                *width = longest_word(cell).max(*width);
            }
            table.add_row(row);
        }
        for (column, width) in table.column_iter_mut().zip(widths) {
            let width = u16::try_from(width.unwrap_or(0)).unwrap_or(WIDTH) + GAP;
            column
                .set_padding((0, GAP))
                .set_constraint(ColumnConstraint::LowerBoundary(Width::Fixed(width)));
        }
        table.trim_fmt() + "\n"
    }

    /// Truncates the widest columns to fit. The first column holds names and is never truncated.
    fn render_truncated<const N: usize>(self, rows: &[[String; N]]) -> String {
        let mut widths = [0; N];
        for row in rows {
            for (width, cell) in widths.iter_mut().zip(row) {
                *width = cell.chars().count().max(*width);
            }
        }
        let available_width = usize::from(self.width).saturating_sub(usize::from(GAP) * (N - 1));
        while widths.iter().sum::<usize>() > available_width {
            match widths[1..].iter_mut().max() {
                Some(widest) if *widest > MIN_COLUMN_WIDTH => *widest -= 1,
                _ => break,
            }
        }
        let mut text = String::new();
        for row in rows {
            let mut line = String::new();
            for (cell, width) in row.iter().zip(widths) {
                let cell = if cell.chars().count() > width {
                    let prefix: String = cell.chars().take(width - 1).collect();
                    format!("{}…", prefix.trim_end())
                } else {
                    cell.clone()
                };
                line.push_str(&format!("{cell:<width$}  "));
            }
            text.push_str(line.trim_end());
            text.push('\n');
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rows_are_truncated_unless_wrapping_is_enabled() {
        let rows = || [["first_name", "a word, and many more of them"], ["b", "short"]];
        let render = |width, wrap| TableLayout { width, wrap }.render(["NAME", "WHAT"], rows());
        let truncated_table = "NAME        WHAT\nfirst_name  a word, and m…\nb           short\n";
        assert_eq!(render(26, false), truncated_table);
        assert!(render(26, true).lines().count() > 3);
        assert_eq!(render(80, false), render(80, true));
    }
}
