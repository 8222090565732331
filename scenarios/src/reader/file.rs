//! Files that a scenario names: their content is a part of it, wherever they are.

use std::fs;
use std::io;
use std::path::{Component, MAIN_SEPARATOR, Path, PathBuf};

use sim_core::kernel::canonical::Fold;

use super::fields::At;
use super::forms::Leaf;
use super::place::{Sources, normalize_newlines};
use super::problem::{Code, Problem};
use super::resolved::Ron;
use super::units::bytes_text;
use super::words::shown;

/// Maximum size in bytes of one file, and of all files that a scenario references together.
const LENGTH_MAX: u64 = 256 << 20;

/// The file that marks a directory as an unpacked bundle.
pub const BUNDLE_MANIFEST: &str = "stormglass.json";

/// A file that a scenario names, and what is in it.
#[derive(Clone, Debug, Default)]
pub(crate) struct NamedFile {
    pub(crate) name: FileName,
    pub(crate) text: String,
}

/// How a scenario names a file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FileName {
    /// As it is written: relative to the folder of the scenario.
    pub(crate) written: String,
    found: Found,
    /// Of the content.
    digest: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Found {
    /// On the disk.
    Outside(PathBuf),
    /// Among the sources, under this name: the program brings it with it.
    Inside(String),
}

impl Default for Found {
    fn default() -> Found {
        Found::Inside(String::new())
    }
}

impl FileName {
    /// What a scenario in `folder` has to write to name the same file.
    pub(crate) fn seen_from(&self, folder: &Path) -> String {
        match &self.found {
            Found::Outside(path) => way(folder, path),
            Found::Inside(name) => name.clone(),
        }
    }

    /// A name that no other file has, with the ending that says what is in it.
    pub(crate) fn own_name(&self) -> String {
        let name = Path::new(&self.written).file_name().unwrap_or_default();
        format!("{}-{}", &self.content()[..6], name.to_string_lossy())
    }

    /// Reads it once more.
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
                "{name}: this file was changed just now"
            ))),
        }
    }

    /// The content in place of the name: the same for the same content, wherever it is.
    pub(crate) fn content(&self) -> String {
        format!("{:016x}", self.digest)
    }
}

/// A file with a text, relative to the scenario. A parameter may hold its name.
pub(crate) fn file() -> Leaf<NamedFile> {
    let ron = |file: &NamedFile| Ron::File(file.name.clone());
    Leaf::new("text", NamedFile::default(), ron, |at, raw| {
        let written = at.text(raw)?;
        let params = at.f.cx.params.borrow();
        let named = params.get(&written).and_then(|param| param.value.as_ref());
        let written = named.map_or(written, ToString::to_string);
        read(at, written)
    })
}

/// Reads a file beside the scenario, or one that the program brings with it. None if there is none, which is reported.
fn read(at: At<'_, '_>, written: String) -> Option<NamedFile> {
    let (sources, path) = (at.f.cx.sources, at.f.cx.folder().join(&written));
    // A scenario inside the program finds its files beside it, one that was written elsewhere by their whole names.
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
            let title = format!("`{}` cannot be read", shown(&path.display().to_string()));
            let problem = Problem::error(Code::S107, at.f.place_of(at.name), title);
            at.f.report(problem.label(error.to_string()));
        })
        .ok()?;
    total.set(total.get() + text.len() as u64);
    if total.get() > LENGTH_MAX {
        let title = format!(
            "the files of this scenario total more than {}",
            bytes_text(LENGTH_MAX)
        );
        let problem = Problem::error(Code::S004, at.f.place_of(at.name), title);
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
    let mut fold = Fold::default();
    fold.bytes(text.as_bytes());
    fold.digest()
}

/// The text of a file that is no longer than it may be. What is no file, as a pipe, may have no end.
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
        true => format!("a file may have {}", bytes_text(LENGTH_MAX)),
        false => "this is no file".to_owned(),
    };
    Err(io::Error::other(why))
}

/// The way from a folder to a file; the whole path if there is none.
fn way(folder: &Path, file: &Path) -> String {
    // Above a link is another folder than its name says. But the file may be one: it is called as the scenario calls it.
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
        // From where nothing is there is no way.
        assert!(Path::new(&of("src/nowhere", "Cargo.toml")).is_absolute());
    }
}
