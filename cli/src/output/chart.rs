//! Writes charts as SVG or PNG files.

use std::path::Path;

use viz::{Chart, Theme};

use crate::error::Error;
use crate::output::console::Console;
use crate::output::write::write_file;

/// Pixels per chart unit in a PNG, for high-density screens and print.
pub const PNG_SCALE: u32 = 2;

/// Writes a chart in the format that the file extension selects.
pub fn write_chart(
    out: Console,
    chart: &Chart,
    dark: bool,
    path: &Path,
    force: bool,
) -> Result<(), Error> {
    let theme = theme(dark);
    let bytes = if is_png(path) {
        chart.png(theme, PNG_SCALE)
    } else {
        chart.svg(theme).into_bytes()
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
