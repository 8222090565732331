//! `stormglass list`: tables of the protocols, properties, faults and other items that scenarios can use.

use std::collections::BTreeMap;
use std::iter::once;

use clap::{Args, ValueEnum};
use comfy_table::{ColumnConstraint, ContentArrangement, Table, Width, presets};
use scenarios::format::RegistryEntry;
use scenarios::marks;
use scenarios::registry::Registry;
use sim_core::kernel::property::{PropertyInfo, PropertyKind};

use crate::console::Console;
use crate::exit::Exit;
use crate::export::ExportFormat;
use crate::reference::Reference;

/// Arguments of `stormglass list`.
#[derive(Clone, Debug, Args)]
pub struct ListArgs {
    /// Category to list
    pub what: Category,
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
    #[value(alias = "property")]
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
pub fn list(out: Console, registry: &Registry, args: &ListArgs) -> Exit {
    let reference = Reference::new(registry);
    let verbose = args.verbose;
    let layout = TableLayout {
        // Output that is not a terminal is never truncated.
        width: out
            .width()
            .unwrap_or(if verbose { WIDTH } else { u16::MAX }),
        wrap: verbose,
    };
    let text = match args.what {
        Category::Protocols => protocols(registry, &reference, layout),
        Category::Properties => properties(registry, layout),
        Category::Links => reference.options("scenario.links", verbose),
        Category::Faults => faults(&reference, layout),
        Category::Delays => reference.options("scenario.network.latency", verbose),
        Category::Topologies => reference.options("scenario.topology", verbose),
        Category::Metrics => layout.table(
            ["NAME", "DESCRIPTION"],
            registry
                .metrics()
                .into_iter()
                .map(|about| [about.name, about.description]),
        ),
        Category::Marks => marks(registry, layout),
        Category::Scenarios => scenarios(registry),
        Category::Formats => formats(layout),
    };
    out.print(text);
    Exit::Success
}

/// Lists the built-in scenarios by directory, each with its description.
fn scenarios(registry: &Registry) -> String {
    let files = registry.library().iter();
    let scenarios: Vec<_> = files
        .filter_map(|file| Some((file.scenario()?, file)))
        .collect();
    let width = scenarios.iter().map(|(name, _)| name.len()).max();
    let Some(width) = width else {
        return "this program has no built-in scenarios\n".to_owned();
    };
    let (mut text, mut directory) = (String::new(), "");
    for (name, file) in scenarios {
        if directory != file.folder() {
            directory = file.folder();
            text.push_str(&format!("{directory}\n"));
        }
        text.push_str(&format!("  {name:<width$}  {}\n", file.about()));
    }
    text.push_str(
        "\n`stormglass run NAME` runs a scenario, and `stormglass new scenario --copy NAME` copies it.\n",
    );
    text
}

/// Lists the marks of all protocols, followed by the marks of the shared layers.
fn marks(registry: &Registry, layout: TableLayout) -> String {
    let mut rows: Vec<[String; 3]> = Vec::new();
    for entry in registry.entries() {
        let of = entry.info().name;
        for mark in entry.marks() {
            let same = |row: &&mut [String; 3]| row[0] == mark.name && row[2] == mark.description;
            match rows.iter_mut().find(same) {
                Some(row) => row[1].push_str(&format!(", {of}")),
                None => rows.push([mark.name, of, mark.description].map(str::to_owned)),
            }
        }
    }
    let common = marks::COMMON.iter();
    rows.extend(common.map(|mark| [mark.name, "any", mark.description].map(str::to_owned)));
    layout.table(["NAME", "PROTOCOLS", "DESCRIPTION"], rows)
}

/// Lists the export formats with their help texts.
fn formats(layout: TableLayout) -> String {
    let forms = ExportFormat::value_variants().iter();
    let rows = forms
        .filter_map(ExportFormat::to_possible_value)
        .map(|form| {
            let what = form.get_help().map(ToString::to_string);
            [form.get_name().to_owned(), what.unwrap_or_default()]
        });
    layout.table(["NAME", "DESCRIPTION"], rows)
}

fn protocols(registry: &Registry, reference: &Reference, layout: TableLayout) -> String {
    let rows = registry.entries().iter().map(|entry| {
        let about = entry.info();
        let row = [
            about.name,
            about.description,
            entry.required_links().name(),
            &about.messages.to_string(),
            about.source,
        ];
        row.map(str::to_owned)
    });
    if !layout.wrap {
        let rows = rows.map(|[name, what, needs, messages, _]| [name, what, needs, messages]);
        let text = layout.table(["NAME", "DESCRIPTION", "LINKS", "MESSAGES"], rows);
        let more = "`stormglass explain NAME` shows the parameters of one protocol, and `-v` those of all.";
        return format!("{text}\n{more}\n");
    }
    let head = [
        "NAME",
        "DESCRIPTION",
        "LINKS",
        "MESSAGES (no faults)",
        "SOURCE",
    ];
    let mut text = layout.table(head, rows);
    for entry in registry.entries() {
        text.push('\n');
        text.push_str(&protocol(*entry, reference));
    }
    text
}

/// Lists the kinds of fault, with their fields in verbose mode.
fn faults(reference: &Reference, layout: TableLayout) -> String {
    let mut text = layout.table(
        ["NAME", "DESCRIPTION", "STARTS", "ENDS"],
        reference.faults(),
    );
    if layout.wrap {
        text.push('\n');
        text.push_str(&reference.describe_faults());
    }
    text
}

/// Describes one protocol: its layers, operations, marks and parameters.
pub fn protocol(entry: &dyn RegistryEntry, reference: &Reference) -> String {
    let about = entry.info();
    let path = format!("scenario.protocol.{}", about.name);
    let signature = reference.signature("scenario.protocol", about.name);
    let asked = format!("{path}.do");
    let operations = reference.get(&asked).map_or(&[][..], |doc| &doc.options);
    let operations: Vec<String> = operations
        .iter()
        .map(|operation| reference.signature(&asked, operation))
        .collect();
    let marks: String = entry
        .marks()
        .iter()
        .map(|mark| format!("  marks      {}: {}\n", mark.name, mark.description))
        .collect();
    format!(
        "{signature}: {}   ({})\n  layers     {}\n  operations {}\n{marks}{}",
        about.description,
        about.source,
        about.layers.join(" over "),
        operations.join(", "),
        reference.arguments(&path),
    )
}

/// A property and the protocols that offer it.
pub struct PropertyListing {
    /// Name, kind and definition.
    pub about: PropertyInfo,
    /// All of its labels in the literature, such as `RB4`.
    pub numbers: Vec<&'static str>,
    /// Names of the protocols that offer it.
    pub protocols: Vec<&'static str>,
}

impl PropertyListing {
    /// Returns the temporal operator that asserts it.
    pub const fn operator(&self) -> &'static str {
        match self.about.kind {
            PropertyKind::Safety => "always",
            PropertyKind::Liveness => "eventually",
        }
    }
}

/// Returns all properties by name. Those with the same name and definition are merged.
pub fn property_listings(registry: &Registry) -> Vec<PropertyListing> {
    let mut known: BTreeMap<(&str, &str), PropertyListing> = BTreeMap::new();
    for entry in registry.entries() {
        for about in entry.properties() {
            let property = known
                .entry((about.name, about.description))
                .or_insert_with(|| PropertyListing {
                    about,
                    numbers: vec![],
                    protocols: vec![],
                });
            if !about.number.is_empty() && !property.numbers.contains(&about.number) {
                property.numbers.push(about.number);
            }
            property.protocols.push(entry.info().name);
        }
    }
    known.into_values().collect()
}

fn properties(registry: &Registry, layout: TableLayout) -> String {
    let all = property_listings(registry);
    let row = |property: &PropertyListing| {
        let numbers = match layout.wrap {
            true => property.numbers.join(", "),
            false => property.about.number.to_owned(),
        };
        [
            property.about.name,
            property.operator(),
            &numbers,
            property.about.description,
        ]
        .map(str::to_owned)
    };
    let rows = all.iter().map(row);
    if !layout.wrap {
        return layout.table(["NAME", "OPERATOR", "LABEL", "DEFINITION"], rows);
    }
    let with_protocols = rows
        .zip(&all)
        .map(|([name, word, numbers, meaning], property)| {
            [name, word, numbers, property.protocols.join(", "), meaning]
        });
    layout.table(
        ["NAME", "OPERATOR", "LABEL", "PROTOCOLS", "DEFINITION"],
        with_protocols,
    )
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
    fn table<const N: usize, T: ToString>(
        self,
        head: [&str; N],
        rows: impl IntoIterator<Item = [T; N]>,
    ) -> String {
        let rows = rows.into_iter().map(|row| row.map(|cell| cell.to_string()));
        if self.wrap {
            self.wrapped(head, rows)
        } else {
            let head = head.map(str::to_owned);
            self.truncated(&once(head).chain(rows).collect::<Vec<_>>())
        }
    }

    fn wrapped<const N: usize>(
        self,
        head: [&str; N],
        rows: impl Iterator<Item = [String; N]>,
    ) -> String {
        let mut table = Table::new();
        table
            .load_style(presets::NOTHING)
            .set_content_arrangement(ContentArrangement::Dynamic)
            .set_width(self.width)
            .set_header(head);
        // Words are never split, so that names can be searched for and copied.
        let longest = |text: &str| text.split(' ').map(|word| word.chars().count()).max();
        let mut widths = head.map(longest);
        for row in rows {
            for (width, cell) in widths.iter_mut().zip(&row) {
                *width = longest(cell).max(*width);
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
    fn truncated<const N: usize>(self, rows: &[[String; N]]) -> String {
        let mut widths = [0; N];
        for row in rows {
            for (width, cell) in widths.iter_mut().zip(row) {
                *width = cell.chars().count().max(*width);
            }
        }
        let room = usize::from(self.width).saturating_sub(usize::from(GAP) * (N - 1));
        while widths.iter().sum::<usize>() > room {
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
                    let kept: String = cell.chars().take(width - 1).collect();
                    format!("{}…", kept.trim_end())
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
        let rows = || {
            [
                ["first_name", "a word, and many more of them"],
                ["b", "short"],
            ]
        };
        let render = |width, wrap| TableLayout { width, wrap }.table(["NAME", "WHAT"], rows());
        let cut = "NAME        WHAT\nfirst_name  a word, and m…\nb           short\n";
        assert_eq!(render(26, false), cut);
        assert!(render(26, true).lines().count() > 3);
        assert_eq!(render(80, false), render(80, true));
    }
}
