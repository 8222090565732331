//! `stormglass export --to bundle`: packages a run as one file.

use std::collections::BTreeSet;
use std::path::{Display, Path};
use std::{fs, io};
use udp::recording::{RecordingReader, RecordingWriter};

use format::Trust;
use frontend::console::Console;
use frontend::error::Error;
use frontend::shell::{program_name, shell_quote};
use registry::Registry;
use run::storage::bundle::{BundledFile, has_recordings, pack};
use run::storage::{OutputPath, run_directory};

use super::ExportArgs;
use crate::args::event_filter::EventFilter;
use crate::output::write::{check_overwrite, write_file};
use crate::saved::directory::{containing_run_dir, default_file_stem, load_scenario};

/// Returns a recording with the scenario of a bundle, and without the path of the original.
fn read_recording(path: &Path, scenario: &str) -> io::Result<Vec<u8>> {
    let (mut header, entries) = RecordingReader::open(path)?;
    scenario.clone_into(&mut header.scenario);
    header.file = Path::new(&header.file).file_name().unwrap_or_default().display().to_string();
    let directory = tempfile::tempdir()?;
    let copy = directory.path().join("copy");
    let mut writer = RecordingWriter::with_heartbeat(&copy, header, entries.heartbeat())?;
    for entry in entries {
        writer.write(&entry?)?;
    }
    writer.flush()?;
    fs::read(copy)
}

/// Writes a run and its input files to a bundle.
pub(super) fn export_bundle(
    out: Console,
    registry: &Registry,
    received: Trust,
    args: &ExportArgs,
) -> Result<(), Error> {
    if args.filter != EventFilter::default() {
        return Err(Error::usage("a bundle contains the whole run; remove the event filters"));
    }
    let (_, path) =
        run_directory::read(&args.runs, &args.run, run_directory::RESULT).map_err(Error::read)?;
    let dir = containing_run_dir(&args.runs, &path);
    let default_name = format!("{}.zip", default_file_stem(&args.runs, &dir));
    let output = OutputPath::named_or(args.output.as_deref(), default_name);
    if output.extension().is_none_or(|extension| extension != "zip") {
        let error = format!("{}: a bundle's file name must end in `.zip`", output.display());
        return Err(Error::usage(error));
    }
    let path = dir.join(run_directory::RESOLVED);
    let (sources, scenario) = load_scenario(registry, received, &path)?;
    let name = output.file_name().unwrap_or_default().to_string_lossy();
    let reproduce = format!("{} run {}", program_name(), shell_quote(&name));
    let bundle = pack(&dir, &scenario, &sources, &reproduce, std::env::home_dir(), read_recording)
        .map_err(Error::read)?;
    let outside = bundle.contents.iter().filter(|it| it.is_outside).flat_map(|it| &it.origin);
    let outside: String = outside.map(|path| format!("\n  {}", display(path))).collect();
    if !outside.is_empty() && !args.allow_outside_files {
        return Err(Error::usage(format!(
            "the bundle would include these files, which are outside the scenario's directory or \
             have changed since the run:{outside}\nif you want to share them, pass \
             `--allow-outside-files`"
        )));
    }
    check_overwrite(&output, args.force)?;
    for BundledFile { name, origin, .. } in &bundle.contents {
        let origin = origin.as_deref().map(|path| format!(" (from {})", display(path)));
        out.print(format_args!("included   {name}{}\n", origin.unwrap_or_default()));
    }
    for directory in BTreeSet::from_iter(scenario.protocol.programs().map(|it| &it.directory)) {
        out.note(format_args!(
            "note: the bundle does not include the program; send its files in {} separately",
            directory.display()
        ));
    }
    let output = if has_recordings(&dir) { output.private() } else { output };
    write_file(out, &output, &bundle.archive, args.force)
}

/// Formats a real path, relative to the current directory if it is below that.
fn display(path: &Path) -> Display<'_> {
    let current = dunce::canonicalize(".").unwrap_or_default();
    path.strip_prefix(current).unwrap_or(path).display()
}
