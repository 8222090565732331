//! Files referenced by a scenario. The scenario's identity depends on each file's content, but not on its location.

use std::fs;
use std::io;
use std::path::{Component, MAIN_SEPARATOR, Path, PathBuf};

use sim_core::kernel::canonical::StableHasher;

use super::diagnostic::{Code, Diagnostic};
use super::fields::FieldContext;
use super::forms::Leaf;
use super::message_text::sanitize_input;
use super::resolved::RonValue;
use super::source_span::{Sources, normalize_newlines};
use super::units::format_size;

/// Maximum size in bytes. The limit applies to each file, and to the total of all files that a scenario references.
const LENGTH_MAX: u64 = 256 << 20;

/// The file that marks a directory as an unpacked bundle.
pub const BUNDLE_MANIFEST: &str = "stormglass.json";

/// A referenced file and its content.
#[derive(Clone, Debug, Default)]
pub(crate) struct LoadedFile {
    pub(crate) name: FileReference,
    pub(crate) text: String,
}

/// A scenario's reference to a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileReference {
    /// The path as written, relative to the scenario's directory.
    pub(crate) source_path: String,
    location: FileLocation,
    /// Hash of the content.
    digest: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum FileLocation {
    /// A file on disk.
    Disk(PathBuf),
    /// A built-in file, stored among the sources under this name.
    BuiltIn(String),
}

impl Default for FileLocation {
    fn default() -> FileLocation {
        FileLocation::BuiltIn(String::new())
    }
}

impl FileReference {
    /// Returns the path by which a scenario in `directory` refers to the same file.
    pub(crate) fn path_from(&self, directory: &Path) -> String {
        match &self.location {
            FileLocation::Disk(path) => relative_path(directory, path),
            FileLocation::BuiltIn(name) => name.clone(),
        }
    }

    /// Returns a unique file name that keeps the original extension.
    pub(crate) fn unique_name(&self) -> String {
        let name = Path::new(&self.source_path).file_name().unwrap_or_default();
        format!("{}-{}", &self.content_hash()[..6], name.to_string_lossy())
    }

    /// Reads the file again.
    pub(crate) fn reread(&self, sources: &Sources) -> io::Result<String> {
        let (text, name) = match &self.location {
            FileLocation::Disk(path) => (read_text_file(path), path.display().to_string()),
            FileLocation::BuiltIn(name) => {
                let text = sources.text_by_name(name).map(str::to_owned);
                (
                    text.ok_or_else(|| io::ErrorKind::NotFound.into()),
                    name.clone(),
                )
            }
        };
        let text =
            text.map_err(|error| io::Error::new(error.kind(), format!("{name}: {error}")))?;
        match digest(&text) == self.digest {
            true => Ok(text),
            false => Err(io::Error::other(format!(
                "{name}: the file changed after it was loaded"
            ))),
        }
    }

    /// Returns an identifier that depends only on the file's content, not on its location.
    pub(crate) fn content_hash(&self) -> String {
        format!("{:016x}", self.digest)
    }
}

/// Returns a form for the path of a text file, relative to the scenario. The path can come from a parameter.
pub(crate) fn file() -> Leaf<LoadedFile> {
    let ron = |file: &LoadedFile| RonValue::File(file.name.clone());
    Leaf::new("string", LoadedFile::default(), ron, |field, raw| {
        let source_path = field.read_string(raw)?;
        let params = field.parent.cx.params.borrow();
        let param_value = params
            .get(&source_path)
            .and_then(|param| param.value.as_ref());
        let source_path = param_value.map_or(source_path, ToString::to_string);
        read(field, source_path)
    })
}

/// Reads a built-in file or a file relative to the scenario. Reports an error and returns `None` on failure.
fn read(field: FieldContext<'_, '_>, source_path: String) -> Option<LoadedFile> {
    let (sources, path) = (
        field.parent.cx.sources,
        field.parent.cx.directory().join(&source_path),
    );
    // A built-in scenario refers to a built-in file by a relative path, whereas other scenarios use the file's full
    // name. Try both.
    let find_builtin = || {
        let joined = path.to_str()?.replace(MAIN_SEPARATOR, "/");
        let names = [joined.as_str(), source_path.as_str()];
        let location = |name: &str| {
            Some((
                sources.text_by_name(name)?.to_owned(),
                FileLocation::BuiltIn(name.to_owned()),
            ))
        };
        names.into_iter().find_map(location)
    };
    let total = &field.parent.cx.file_bytes;
    // An earlier file already exceeded the total size limit, and that error has been reported.
    if total.get() > LENGTH_MAX {
        return None;
    }
    let leaves_directory = |part| !matches!(part, Component::Normal(_) | Component::CurDir);
    let escapes_bundle = Path::new(&source_path).components().any(leaves_directory)
        && field.parent.cx.directory().join(BUNDLE_MANIFEST).exists();
    let text = if escapes_bundle {
        Err(io::Error::other(
            "a scenario from a bundle can read only the files in that bundle",
        ))
    } else {
        read_text_file(&path)
    };
    let result = match text {
        Ok(text) => Ok((text, FileLocation::Disk(path.clone()))),
        Err(error) => find_builtin().ok_or(error),
    };
    let (text, location) = result
        .map_err(|error| {
            let title = format!(
                "cannot read `{}`",
                sanitize_input(&path.display().to_string())
            );
            let diagnostic = Diagnostic::error(Code::S107, field.parent.span_of(field.name), title);
            field.parent.report(diagnostic.label(error.to_string()));
        })
        .ok()?;
    total.set(total.get() + text.len() as u64);
    if total.get() > LENGTH_MAX {
        let title = format!(
            "the files of this scenario total more than {}",
            format_size(LENGTH_MAX)
        );
        let diagnostic = Diagnostic::error(Code::S004, field.parent.span_of(field.name), title);
        let help = "use smaller files, or reference each file fewer times";
        field.parent.report(
            diagnostic
                .label("each reference counts")
                .help(help, Vec::new()),
        );
        return None;
    }
    let name = FileReference {
        source_path,
        location,
        digest: digest(&text),
    };
    Some(LoadedFile { name, text })
}

fn digest(text: &str) -> u64 {
    let mut hasher = StableHasher::default();
    hasher.write_bytes(text.as_bytes());
    hasher.finish()
}

/// Reads a regular file within the size limit. Rejects pipes and other special files, because reading them may never
/// finish.
fn read_text_file(path: &Path) -> io::Result<String> {
    // Fuzzer-generated paths must not reach the host's files.
    if cfg!(fuzzing) {
        return Err(io::ErrorKind::NotFound.into());
    }
    let about = fs::metadata(path)?;
    let reason = match about.is_file() {
        true if about.len() <= LENGTH_MAX => {
            return fs::read_to_string(path).map(normalize_newlines);
        }
        true => format!("file exceeds the size limit of {}", format_size(LENGTH_MAX)),
        false => "not a regular file".to_owned(),
    };
    Err(io::Error::other(reason))
}

/// Returns the path of `file` relative to `directory`. If no relative path exists, returns the absolute path of `file`.
fn relative_path(directory: &Path, file: &Path) -> String {
    // Resolve symlinks in directories, because `..` follows the link's target. Keep the file name as written, even if
    // it is a symlink.
    let real = |directory: &Path| dunce::canonicalize(Path::new(".").join(directory));
    let parent = file.parent().unwrap_or(Path::new(""));
    let (Ok(from), Ok(parent)) = (real(directory), real(parent)) else {
        let whole = std::path::absolute(file).unwrap_or_else(|_| file.to_owned());
        return whole.display().to_string();
    };
    let to = parent.join(file.file_name().unwrap_or_default());
    let component_pairs = from.components().zip(to.components());
    let common_length = component_pairs
        .take_while(|(one, other)| one == other)
        .count();
    if common_length == 0 {
        return to.display().to_string();
    }
    let up = from.components().skip(common_length).map(|_| "..".into());
    let down = to.components().skip(common_length);
    let down = down.map(|step| step.as_os_str().to_string_lossy());
    up.chain(down).collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::relative_path;
    use std::path::Path;

    #[test]
    fn relative_path_traverses_parent_directories() {
        let relative =
            |directory: &str, file: &str| relative_path(Path::new(directory), Path::new(file));
        assert_eq!(relative("src", "Cargo.toml"), "../Cargo.toml");
        assert_eq!(relative("", "Cargo.toml"), "Cargo.toml");
        assert_eq!(
            relative("src/syntax", "src/format/mod.rs"),
            "../format/mod.rs"
        );
        // There is no relative path from a nonexistent directory.
        assert!(Path::new(&relative("src/nowhere", "Cargo.toml")).is_absolute());
    }
}
