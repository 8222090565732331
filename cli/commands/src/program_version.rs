//! Identifies the code that produces the results of a sweep or a search, so that the results of
//! different versions are never combined.

use std::collections::BTreeSet;
use std::ffi::OsStr;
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
/// The extensions of data, which counts only if the program mentions the file's name.
const DATA_EXTENSIONS: &str = "csv edn env json properties ron tsv xml";
/// The number of levels below a program's directory that can hold its modules.
const MODULE_DEPTH: usize = 4;
/// The size in bytes above which a file is not searched for the names of other files.
const TEXT_SIZE_MAX: u64 = 1 << 20;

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
    /// The first checksum covers what a program may use: installed executables, the source files
    /// around it, and the data that it mentions. The second covers the files that its command line
    /// names, and the source files that those mention, directly or indirectly.
    pub fn version(&self, out: Console) -> String {
        let build = build_id(out);
        if self.is_empty() {
            return build.to_owned();
        }
        let mut surrounding = crc32fast::Hasher::new();
        let mut named = crc32fast::Hasher::new();
        for program in &self.0 {
            let files = ProgramFiles::of(program);
            files.surrounding.iter().for_each(|file| add_file(&mut surrounding, file));
            files.named.iter().for_each(|file| add_file(&mut named, file));
        }
        format!("{build}-{:08x}{NAMED_FILES}{:08x}", surrounding.finalize(), named.finalize())
    }
}

/// The files of one program, in a fixed order.
#[derive(Default)]
struct ProgramFiles {
    named: Vec<PathBuf>,
    surrounding: Vec<PathBuf>,
}

impl ProgramFiles {
    fn of(program: &ExternalProgram) -> ProgramFiles {
        let directory = Path::new(".").join(&program.directory);
        let project = dunce::canonicalize(&directory).unwrap_or_else(|_| directory.clone());
        let mut files = ProgramFiles::default();
        let mut modules = BTreeSet::from([directory.clone()]);
        for word in words(program, &directory) {
            let file = directory.join(&word);
            let is_own = Path::new(&word).is_relative() || file.starts_with(&project);
            let is_executable = which::which(&file).is_ok();
            if has_extension(&file, SOURCE_EXTENSIONS) || is_executable && is_own {
                modules.extend(file.parent().map(Path::to_owned));
                files.named.push(file);
            } else if is_executable || has_extension(&file, DATA_EXTENSIONS) {
                files.surrounding.push(file);
            } else {
                files.surrounding.extend(which::which(&word));
            }
        }
        files.add_modules(modules.iter().flat_map(|directory| files_below(directory)).collect());
        files
    }

    /// Adds the files around the program, according to whether its code mentions them.
    fn add_modules(&mut self, mut candidates: Vec<PathBuf>) {
        let mut next = 0;
        while let Some(file) = self.named.get(next) {
            next += 1;
            let text = read_text(file).unwrap_or_default();
            let words = text.split(|c: char| !c.is_alphanumeric() && !"_-".contains(c));
            let words = BTreeSet::from_iter(words);
            let is_data = |file: &mut PathBuf| {
                let name = file.file_name().and_then(OsStr::to_str).unwrap_or_default();
                has_extension(file, DATA_EXTENSIONS) && text.contains(name)
            };
            self.surrounding.extend(candidates.extract_if(.., is_data));
            let is_module = |file: &mut PathBuf| {
                has_extension(file, SOURCE_EXTENSIONS) && is_mentioned(file, &words)
            };
            self.named.extend(candidates.extract_if(.., is_module));
        }
        candidates.retain(|file| has_extension(file, SOURCE_EXTENSIONS));
        self.surrounding.append(&mut candidates);
    }
}

/// Returns whether code with these words may load a file. A package has the name of its directory.
fn is_mentioned(file: &Path, words: &BTreeSet<&str>) -> bool {
    let is_word = |name: Option<&OsStr>| {
        name.and_then(OsStr::to_str).is_some_and(|name| words.contains(name))
    };
    let stem = file.file_stem();
    if stem.is_some_and(|stem| ["__init__", "index"].iter().any(|name| stem == *name)) {
        is_word(file.parent().and_then(Path::file_name))
    } else {
        is_word(stem)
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

fn read_text(path: &Path) -> Option<String> {
    fs::metadata(path).ok().filter(|file| file.is_file() && file.len() <= TEXT_SIZE_MAX)?;
    fs::read_to_string(path).ok()
}

fn read_shell_script(path: &Path) -> Option<String> {
    let text = read_text(path)?;
    let has_shebang =
        text.lines().next().is_some_and(|it| it.starts_with("#!") && it.ends_with("sh"));
    (has_shebang || path.extension().is_some_and(|extension| extension == "sh")).then_some(text)
}

fn has_extension(path: &Path, extensions: &str) -> bool {
    let extension = path.extension().unwrap_or_default();
    extensions.split(' ').any(|known| extension == known) && path.is_file()
}

/// Returns the source and data files below a directory, without caches and environments.
fn files_below(directory: &Path) -> impl Iterator<Item = PathBuf> {
    let is_visible = |entry: &DirEntry| {
        let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
        let has_marker = |marker: &str| entry.path().join(marker).exists();
        let is_generated = || ["CACHEDIR.TAG", "pyvenv.cfg"].into_iter().any(has_marker);
        entry.depth() == 0 || !(is_hidden || entry.file_type().is_dir() && is_generated())
    };
    let entries =
        WalkDir::new(directory).follow_links(true).max_depth(MODULE_DEPTH).sort_by_file_name();
    let entries = entries.into_iter().filter_entry(is_visible).flatten();
    entries.map(DirEntry::into_path).filter(|path| {
        has_extension(path, SOURCE_EXTENSIONS) || has_extension(path, DATA_EXTENSIONS)
    })
}

fn add_file(hasher: &mut crc32fast::Hasher, path: &Path) {
    // A program cannot read such a file either.
    let checksum = File::open(path).and_then(checksum_and_length).unwrap_or_default();
    hasher.update(checksum.as_bytes());
}
