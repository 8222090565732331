//! Files referenced by a scenario. A file's content, not its location, is part of the scenario.

use std::fs;
use std::io;
use std::path::{Component, MAIN_SEPARATOR, Path, PathBuf};

use sim_core::kernel::canonical::StableHasher;

use super::diagnostic::{Code, Diagnostic};
use super::fields::At;
use super::forms::Leaf;
use super::resolved::RonValue;
use super::source_span::{Sources, normalize_newlines};
use super::units::bytes_text;
use super::words::shown;

/// Maximum size in bytes of one file, and of all files that a scenario references together.
const LENGTH_MAX: u64 = 256 << 20;

/// The file that marks a directory as an unpacked bundle.
pub const BUNDLE_MANIFEST: &str = "stormglass.json";

/// A referenced file and its content.
#[derive(Clone, Debug, Default)]
pub(crate) struct NamedFile {
    pub(crate) name: FileName,
    pub(crate) text: String,
}

/// A scenario's reference to a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileName {
    /// The path as written, relative to the scenario's directory.
    pub(crate) written: String,
    found: Found,
    /// Hash of the content.
    digest: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Found {
    /// A file on disk.
    Outside(PathBuf),
    /// A built-in file, stored among the sources under this name.
    Inside(String),
}

impl Default for Found {
    fn default() -> Found {
        Found::Inside(String::new())
    }
}

impl FileName {
    /// Returns the path by which a scenario in `folder` refers to the same file.
    pub(crate) fn seen_from(&self, folder: &Path) -> String {
        match &self.found {
            Found::Outside(path) => way(folder, path),
            Found::Inside(name) => name.clone(),
        }
    }

    /// Returns a unique file name that keeps the original extension.
    pub(crate) fn own_name(&self) -> String {
        let name = Path::new(&self.written).file_name().unwrap_or_default();
        format!("{}-{}", &self.content()[..6], name.to_string_lossy())
    }

    /// Reads the file again.
    pub(crate) fn content_again(&self, sources: &Sources) -> io::Result<String> {
        let (text, name) = match &self.found {
            Found::Outside(path) => (text_of(path), path.display().to_string()),
            Found::Inside(name) => {
                let text = sources.named(name).map(str::to_owned);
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
    pub(crate) fn content(&self) -> String {
        format!("{:016x}", self.digest)
    }
}

/// Returns a form for the path of a text file, relative to the scenario. The path can come from a parameter.
pub(crate) fn file() -> Leaf<NamedFile> {
    let ron = |file: &NamedFile| RonValue::File(file.name.clone());
    Leaf::new("text", NamedFile::default(), ron, |at, raw| {
        let written = at.text(raw)?;
        let params = at.f.cx.params.borrow();
        let named = params.get(&written).and_then(|param| param.value.as_ref());
        let written = named.map_or(written, ToString::to_string);
        read(at, written)
    })
}

/// Reads a built-in file or a file relative to the scenario. Reports an error and returns `None` on failure.
fn read(at: At<'_, '_>, written: String) -> Option<NamedFile> {
    let (sources, path) = (at.f.cx.sources, at.f.cx.folder().join(&written));
    // A built-in scenario refers to built-in files by relative path. Other scenarios use their full names.
    let inside = || {
        let joined = path.to_str()?.replace(MAIN_SEPARATOR, "/");
        let names = [joined.as_str(), written.as_str()];
        let found = |name: &str| {
            Some((
                sources.named(name)?.to_owned(),
                Found::Inside(name.to_owned()),
            ))
        };
        names.into_iter().find_map(found)
    };
    let total = &at.f.cx.file_bytes;
    // The reference that exceeded the limit has been reported.
    if total.get() > LENGTH_MAX {
        return None;
    }
    let is_outside = |part| !matches!(part, Component::Normal(_) | Component::CurDir);
    let escapes_bundle = Path::new(&written).components().any(is_outside)
        && at.f.cx.folder().join(BUNDLE_MANIFEST).exists();
    let text = if escapes_bundle {
        Err(io::Error::other(
            "a scenario from a bundle can read only the files in that bundle",
        ))
    } else {
        text_of(&path)
    };
    let read = match text {
        Ok(text) => Ok((text, Found::Outside(path.clone()))),
        Err(error) => inside().ok_or(error),
    };
    let (text, found) = read
        .map_err(|error| {
            let title = format!("cannot read `{}`", shown(&path.display().to_string()));
            let problem = Diagnostic::error(Code::S107, at.f.place_of(at.name), title);
            at.f.report(problem.label(error.to_string()));
        })
        .ok()?;
    total.set(total.get() + text.len() as u64);
    if total.get() > LENGTH_MAX {
        let title = format!(
            "the files of this scenario total more than {}",
            bytes_text(LENGTH_MAX)
        );
        let problem = Diagnostic::error(Code::S004, at.f.place_of(at.name), title);
        let help = "use smaller files, or reference each file fewer times";
        at.f.report(
            problem
                .label("each reference counts")
                .help(help, Vec::new()),
        );
        return None;
    }
    let name = FileName {
        written,
        found,
        digest: digest(&text),
    };
    Some(NamedFile { name, text })
}

fn digest(text: &str) -> u64 {
    let mut fold = StableHasher::default();
    fold.write_bytes(text.as_bytes());
    fold.finish()
}

/// Reads a regular file within the size limit. Rejects pipes and other special files, which may never end.
fn text_of(path: &Path) -> io::Result<String> {
    // Fuzzer-generated paths must not reach the host's files.
    if cfg!(fuzzing) {
        return Err(io::ErrorKind::NotFound.into());
    }
    let about = fs::metadata(path)?;
    let why = match about.is_file() {
        true if about.len() <= LENGTH_MAX => {
            return fs::read_to_string(path).map(normalize_newlines);
        }
        true => format!("file exceeds the size limit of {}", bytes_text(LENGTH_MAX)),
        false => "not a regular file".to_owned(),
    };
    Err(io::Error::other(why))
}

/// Returns the path of `file` relative to `folder`, or the absolute path if there is no relative one.
fn way(folder: &Path, file: &Path) -> String {
    // Resolve symlinks in directories, because `..` follows the link's target. Keep the file name as written, even if
    // it is a symlink.
    let real = |folder: &Path| dunce::canonicalize(Path::new(".").join(folder));
    let above = file.parent().unwrap_or(Path::new(""));
    let (Ok(from), Ok(above)) = (real(folder), real(above)) else {
        let whole = std::path::absolute(file).unwrap_or_else(|_| file.to_owned());
        return whole.display().to_string();
    };
    let to = above.join(file.file_name().unwrap_or_default());
    let both = from.components().zip(to.components());
    let shared = both.take_while(|(one, other)| one == other).count();
    if shared == 0 {
        return to.display().to_string();
    }
    let up = from.components().skip(shared).map(|_| "..".into());
    let down = to.components().skip(shared);
    let down = down.map(|step| step.as_os_str().to_string_lossy());
    up.chain(down).collect::<Vec<_>>().join("/")
}

#[cfg(test)]
mod tests {
    use super::way;
    use std::path::Path;

    #[test]
    fn a_way_leads_up_and_down() {
        let of = |folder: &str, file: &str| way(Path::new(folder), Path::new(file));
        assert_eq!(of("src", "Cargo.toml"), "../Cargo.toml");
        assert_eq!(of("", "Cargo.toml"), "Cargo.toml");
        assert_eq!(of("src/reader", "src/format/mod.rs"), "../format/mod.rs");
        // There is no relative path from a nonexistent directory.
        assert!(Path::new(&of("src/nowhere", "Cargo.toml")).is_absolute());
    }
}
