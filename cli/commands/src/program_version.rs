//! Identifies the code that produces the results of a sweep or a search, so that the results of
//! different versions are never combined.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::path::{Path, PathBuf};

use frontend::console::Console;
use kernel::protocol_spec::ExternalProgram;
use walkdir::{DirEntry, WalkDir};

use crate::build_id::{build_id, checksum_and_length};

/// The extensions of code and configuration. Other files can be a program's outputs, which every run
/// changes.
const SOURCE_EXTENSIONS: &str = "beam cfg cjs class clj conf dll erl ex exs go ini jar java js lua \
    mjs php pl pm py rb sh so toml ts wasm yaml yml";
/// The number of levels below a program's directory that can hold its modules.
const MODULE_DEPTH: usize = 4;
/// The size in bytes above which a file is not searched for the commands of a shell script.
const SCRIPT_SIZE_MAX: u64 = 64 << 10;

/// The separator before the checksum of the named files in a [`Programs::version`].
const NAMED_FILES: char = '+';

/// The external programs of some scenarios.
pub struct Programs(Vec<ExternalProgram>);

impl<'p> FromIterator<&'p ExternalProgram> for Programs {
    fn from_iter<I: IntoIterator<Item = &'p ExternalProgram>>(programs: I) -> Programs {
        let mut distinct = Vec::new();
        for program in programs {
            if !distinct.contains(program) {
                distinct.push(program.clone());
            }
        }
        Programs(distinct)
    }
}

impl Programs {
    /// Returns whether all nodes run in this process.
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the build of Stormglass, followed by checksums of the programs as they are now.
    ///
    /// The first checksum covers the code that a program may use: installed executables, and the
    /// source files around it. The second covers the files that its command line names.
    pub fn version(&self, out: Console) -> String {
        let build = build_id(out);
        if self.is_empty() {
            return build.to_owned();
        }
        let mut surrounding = crc32fast::Hasher::new();
        let mut named = crc32fast::Hasher::new();
        for program in &self.0 {
            let directory = Path::new(".").join(&program.directory);
            let mut modules = BTreeSet::from([directory.clone()]);
            for word in words(program, &directory) {
                let file = directory.join(&word);
                let is_code = is_source(&file) || which::which(&file).is_ok();
                if is_code && Path::new(&word).is_relative() {
                    add_file(&mut named, &file);
                    modules.extend(file.parent().map(Path::to_owned));
                } else if is_code {
                    add_file(&mut surrounding, &file);
                } else if let Ok(installed) = which::which(&word) {
                    add_file(&mut surrounding, &installed);
                }
            }
            for file in modules.iter().flat_map(|directory| source_files(directory)) {
                add_file(&mut surrounding, &file);
            }
        }
        format!("{build}-{:08x}{NAMED_FILES}{:08x}", surrounding.finalize(), named.finalize())
    }
}

/// Returns whether two versions have the same named files. The user can then know that they are
/// equivalent.
pub fn have_same_named_files(first: &str, second: &str) -> bool {
    first.split(NAMED_FILES).nth(1) == second.split(NAMED_FILES).nth(1)
}

/// Returns the words of a program's command line, and those of the shell scripts that it names.
fn words(program: &ExternalProgram, directory: &Path) -> BTreeSet<String> {
    let split = |text: &str| {
        let words = text.split(|c: char| c.is_whitespace() || "\"'=;:&|()<>".contains(c));
        Vec::from_iter(words.filter(|word| !word.is_empty()).map(str::to_owned))
    };
    let arguments = program.arguments.iter().chain([&program.path]);
    let mut words = BTreeSet::from_iter(arguments.clone().cloned());
    words.extend(arguments.flat_map(|argument| split(argument)));
    let scripts = words.iter().filter_map(|word| read_shell_script(&directory.join(word)));
    let commands = Vec::from_iter(scripts.flat_map(|script| split(&script)));
    words.extend(commands);
    words
}

fn read_shell_script(path: &Path) -> Option<String> {
    fs::metadata(path).ok().filter(|file| file.is_file() && file.len() <= SCRIPT_SIZE_MAX)?;
    let text = fs::read_to_string(path).ok()?;
    let has_shebang =
        text.lines().next().is_some_and(|it| it.starts_with("#!") && it.ends_with("sh"));
    (has_shebang || path.extension().is_some_and(|extension| extension == "sh")).then_some(text)
}

fn is_source(path: &Path) -> bool {
    let extension = path.extension().unwrap_or_default();
    SOURCE_EXTENSIONS.split(' ').any(|known| extension == known) && path.is_file()
}

/// Returns the source files below a directory in a fixed order, without caches and environments.
fn source_files(directory: &Path) -> impl Iterator<Item = PathBuf> {
    let is_visible = |entry: &DirEntry| {
        let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
        let has_marker = |marker: &str| entry.path().join(marker).exists();
        let is_generated = || ["CACHEDIR.TAG", "pyvenv.cfg"].into_iter().any(has_marker);
        entry.depth() == 0 || !(is_hidden || entry.file_type().is_dir() && is_generated())
    };
    let entries = WalkDir::new(directory).max_depth(MODULE_DEPTH).sort_by_file_name();
    let entries = entries.into_iter().filter_entry(is_visible).flatten();
    entries.map(DirEntry::into_path).filter(|path| is_source(path))
}

fn add_file(hasher: &mut crc32fast::Hasher, path: &Path) {
    // A program cannot read such a file either.
    let checksum = File::open(path).and_then(checksum_and_length).unwrap_or_default();
    hasher.update(checksum.as_bytes());
}
