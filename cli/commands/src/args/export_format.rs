//! The formats that `stormglass export` writes and `stormglass list formats` lists.

use clap::ValueEnum;

/// An export format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ExportFormat {
    /// A ZIP file that reproduces the run on another machine
    Bundle,
    /// A space-time diagram as a vector image
    Svg,
    /// A space-time diagram as a bitmap
    Png,
    /// A Mermaid sequence diagram, for Markdown
    Mermaid,
    /// A causality graph for Graphviz: `dot -Tsvg`
    Dot,
    /// A timeline for ui.perfetto.dev
    Perfetto,
    /// A log with vector clocks, for ShiViz
    Shiviz,
    /// A packet capture, for Wireshark
    Pcapng,
    /// OpenTelemetry traces with one span per message, for Jaeger and similar tools
    Otlp,
    /// One JSON object per event, with times in nanoseconds
    Jsonl,
    /// A table with one row per event
    Csv,
    /// The history of a Maelstrom run with transactions or registers, for Elle, Knossos and
    /// `check-history`
    Jepsen,
}

impl ExportFormat {
    /// Returns the file extension.
    pub const fn extension(self) -> &'static str {
        match self {
            ExportFormat::Bundle => "zip",
            ExportFormat::Svg => "svg",
            ExportFormat::Png => "png",
            ExportFormat::Mermaid => "mmd",
            ExportFormat::Dot => "dot",
            ExportFormat::Perfetto => "perfetto.json",
            ExportFormat::Shiviz => "shiviz.log",
            ExportFormat::Pcapng => "pcapng",
            ExportFormat::Otlp => "otlp.json",
            ExportFormat::Jsonl => "jsonl",
            ExportFormat::Csv => "csv",
            ExportFormat::Jepsen => "edn",
        }
    }

    /// Returns whether the format is a diagram, which can show only a few events.
    pub const fn is_diagram(self) -> bool {
        matches!(
            self,
            ExportFormat::Svg | ExportFormat::Png | ExportFormat::Mermaid | ExportFormat::Dot
        )
    }

    pub const fn is_text(self) -> bool {
        !matches!(self, ExportFormat::Bundle | ExportFormat::Png | ExportFormat::Pcapng)
    }
}
