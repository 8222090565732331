//! Writes one chart of each kind to a directory:
//! `cargo run -p stormglass-viz --example gallery -- DIR`.

#![expect(clippy::disallowed_methods, reason = "writes to the directory that its argument names")]

mod charts;

use std::{env, fs, io, path::PathBuf};

use viz::Theme;

fn main() -> io::Result<()> {
    let directory = PathBuf::from(env::args().nth(1).unwrap_or_else(|| "gallery".to_owned()));
    fs::create_dir_all(&directory)?;
    for (name, chart) in charts::all() {
        fs::write(directory.join(format!("{name}.svg")), chart.svg(Theme::Light))?;
        fs::write(directory.join(format!("{name}.png")), chart.png(Theme::Light, 2))?;
        fs::write(directory.join(format!("{name}-dark.png")), chart.png(Theme::Dark, 2))?;
    }
    Ok(())
}
