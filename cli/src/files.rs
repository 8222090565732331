//! Finding and reading scenario files.

use std::fs;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use scenarios::format::{Sources, similar};
use scenarios::library::LibraryFile;
use scenarios::registry::Registry;

/// Beside a scenario is a folder for its failures. So ends its name.
pub const FAILURES: &str = "failures";
/// A scenario larger than this is refused unread.
const BYTES_MAX: u64 = 64 << 20;

/// The scenario files that `paths` name: files as they are, folders with everything in them that ends in `.ron`, in
/// the order of their names, and scenarios of the library. The same file counts once.
///
/// # Errors
/// What could not be read, with its path.
pub fn find(registry: &Registry, paths: &[PathBuf]) -> Result<Vec<PathBuf>, String> {
    let mut found = Vec::new();
    for path in paths {
        if path.is_dir() {
            walk(path, &mut found)?
        } else {
            let inside = in_library(registry, path).filter(|_| !path.exists());
            found.push(inside.map_or_else(|| path.clone(), |file| file.path.into()));
        }
    }
    let mut once = Vec::with_capacity(found.len());
    for path in found {
        if !once.contains(&path) {
            once.push(path);
        }
    }
    Ok(once)
}

/// The scenario of the library that is called so.
pub fn in_library<'a>(registry: &'a Registry, path: &Path) -> Option<&'a LibraryFile> {
    let asked = path.to_str()?;
    registry.library().iter().find(|file| file.is_called(asked))
}

/// The graphs of the library, which its scenarios find beside them.
pub fn graphs(registry: &Registry) -> Sources {
    let mut sources = Sources::new();
    let files = registry.library().iter();
    for graph in files.filter(|file| file.scenario().is_none()) {
        sources.add(graph.path, graph.text);
    }
    sources
}

/// What to say of paths that name no scenario.
pub fn none_in(paths: &[PathBuf]) -> String {
    let paths: Vec<String> = paths
        .iter()
        .map(|path| path.display().to_string())
        .collect();
    format!("there is no scenario file (*.ron) in {}", paths.join(", "))
}

fn walk(folder: &Path, found: &mut Vec<PathBuf>) -> Result<(), String> {
    let trouble = |error: io::Error| format!("{}: {error}", folder.display());
    let entries: Result<Vec<_>, _> = fs::read_dir(folder).map_err(trouble)?.collect();
    let mut paths: Vec<PathBuf> = entries
        .map_err(trouble)?
        .into_iter()
        .map(|entry| entry.path())
        .collect();
    // The order of a folder is the file system's; this one is ours.
    paths.sort();
    for path in paths {
        // What a link points to is elsewhere, perhaps above; what a run resolved is not part of a library.
        let resolved = path
            .file_name()
            .is_some_and(|name| name == scenarios::folder::RESOLVED);
        if path.is_symlink() || resolved {
            continue;
        } else if path.is_dir() {
            // The failures of a scenario are not scenarios of their own: `check` runs them with it. Who wants them names their folder.
            if path.extension().is_some_and(|ending| ending == FAILURES) {
                continue;
            }
            walk(&path, found)?;
        } else if path.extension().is_some_and(|ending| ending == "ron") {
            found.push(path);
        }
    }
    Ok(())
}

/// The text of a file, of a scenario of the library if there is no such file, or of standard input for `-`.
///
/// # Errors
/// What went wrong, with the path, and whether it is the file's fault (`Content`) or the system's.
pub fn text(registry: &Registry, path: &Path) -> Result<String, ReadError> {
    let mut bytes = Vec::new();
    let name = path.display();
    let read = if path.as_os_str() == "-" {
        io::stdin()
            .lock()
            .take(BYTES_MAX + 1)
            .read_to_end(&mut bytes)
    } else {
        fs::File::open(path).and_then(|file| file.take(BYTES_MAX + 1).read_to_end(&mut bytes))
    };
    match (read, in_library(registry, path)) {
        (Ok(_), _) => (),
        (Err(error), inside) if error.kind() == io::ErrorKind::NotFound => {
            let absent = || ReadError::Content(absent(registry, path));
            return inside.map(|file| file.text.to_owned()).ok_or_else(absent);
        }
        (Err(error), _) => return Err(ReadError::System(format!("{name}: {error}"))),
    }
    if bytes.len() as u64 > BYTES_MAX {
        return Err(ReadError::Content(format!(
            "{name}: larger than {} MiB",
            BYTES_MAX >> 20
        )));
    }
    String::from_utf8(bytes).map_err(|error| {
        let before = error.utf8_error().valid_up_to();
        let bytes = error.as_bytes();
        let line = bytes[..before]
            .iter()
            .filter(|byte| **byte == b'\n')
            .count()
            + 1;
        let start = bytes[..before]
            .iter()
            .rposition(|byte| *byte == b'\n')
            .map_or(0, |at| at + 1);
        let column = String::from_utf8_lossy(&bytes[start..before])
            .chars()
            .count()
            + 1;
        ReadError::Content(format!(
            "{name}:{line}:{column}: this is not text in UTF-8 (save the file as UTF-8)"
        ))
    })
}

/// What to say where there is neither a file nor a scenario of the library.
fn absent(registry: &Registry, path: &Path) -> String {
    let name = path.display().to_string();
    let with_ending = format!("{name}.ron");
    if Path::new(&with_ending).is_file() {
        return format!("{name}: there is no such file (did you mean `{with_ending}`?)");
    }
    let files = registry.library().iter();
    let scenarios: Vec<_> = files.filter_map(LibraryFile::scenario).collect();
    if let Some((scenario, variant)) = name.split_once('/')
        && scenarios.contains(&scenario)
        && !variant.contains(['.', '/'])
    {
        return format!(
            "{name}: there is no such file (did you mean `{scenario} --variant {variant}`?)"
        );
    }
    if scenarios.is_empty() || name.contains(['.', '/']) {
        return format!("{name}: there is no such file");
    }
    let near = similar(&name, scenarios);
    let near = near.map_or_else(String::new, |near| format!(" (did you mean `{near}`?)"));
    format!(
        "{name}: there is no such file or scenario{near}; `stormglass list scenarios` prints all"
    )
}

/// Why a file could not be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ReadError {
    /// It is not what it should be: exit 2.
    Content(String),
    /// The system would not: exit 74.
    System(String),
}
