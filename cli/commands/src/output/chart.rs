//! Writes charts as SVG or PNG files.

use std::path::Path;

use frontend::console::Console;
use frontend::error::Error;
use run::storage::OutputPath;
use viz::{Chart, Theme};

use crate::output::write::write_file;

/// Pixels per chart unit in a PNG, for high-density screens and print.
pub const PNG_SCALE: u32 = 2;

/// Writes charts below each other, in the format that the file extension selects. Prints the notes
/// that their captions omit.
pub fn write_charts(
    out: Console,
    charts: &[Chart],
    dark: bool,
    path: &OutputPath,
    force: bool,
) -> Result<(), Error> {
    for note in charts.iter().flat_map(Chart::omitted_notes) {
        out.note(format_args!("note: {note}"));
    }
    let theme = theme(dark);
    let bytes = if is_png(path) {
        viz::png_of_panels(charts, theme, PNG_SCALE)
    } else {
        viz::svg_of_panels(charts, theme).into_bytes()
    };
    write_file(out, path, &bytes, force)
}

/// Returns the dark or light theme.
pub const fn theme(dark: bool) -> Theme {
    if dark { Theme::Dark } else { Theme::Light }
}

/// Returns whether the file extension selects PNG instead of SVG.
pub fn is_png(path: &Path) -> bool {
    path.extension().is_some_and(|extension| extension == "png")
}
