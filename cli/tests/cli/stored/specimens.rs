//! The specimens that `.ci/specimens` makes, and ways to run commands on them.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Write};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use tempfile::TempDir;

use crate::common::{repository_root, run_combined, stormglass, temp_dir};
use crate::udp::workspace::loopback_peers;

/// Returns the names of the releases that have specimens.
pub fn releases() -> Vec<String> {
    let archives = entries(&repository_root().join("cli/tests/specimens"));
    archives.iter().map(|name| name.trim_end_matches(".zip").to_owned()).collect()
}

/// Extracts the specimens of a release. Each kind has a directory.
pub fn extract(release: &str) -> TempDir {
    let directory = temp_dir();
    let archive = repository_root().join(format!("cli/tests/specimens/{release}.zip"));
    let archive = File::open(archive).expect("the release should have specimens");
    let extracted = zip::ZipArchive::new(archive).and_then(|mut zip| zip.extract(directory.path()));
    extracted.expect("the archive should be valid");
    directory
}

/// Returns the sorted names in a directory.
pub fn entries(directory: &Path) -> Vec<String> {
    let paths = frontend::files::sorted_entries(directory).expect("the directory should exist");
    let names = paths.iter().filter_map(|path| path.file_name()?.to_str());
    names.map(str::to_owned).collect()
}

/// Returns all files below a directory, with their contents.
pub fn files_below(directory: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for path in entries(directory).iter().map(|name| directory.join(name)) {
        if path.is_file() {
            files.insert(path.clone(), fs::read(path).expect("the file should be readable"));
        } else if !path.is_symlink() {
            files.extend(files_below(&path));
        }
    }
    files
}

/// A directory in which commands run.
pub struct Project(pub PathBuf);

impl Project {
    /// Runs a command line that must exit with `code`, and returns its output.
    #[track_caller]
    pub fn run(&self, code: i32, line: &str) -> String {
        let words = shlex::split(line).expect("the command line should be valid");
        let words = Vec::from_iter(words.iter().map(String::as_str));
        let (output, actual) = run_combined(&self.0, &words);
        assert_eq!(actual, Some(code), "{}: {line}\n{output}", self.0.display());
        output
    }

    /// Like [`Project::run`], for a command that must print `expected`.
    #[track_caller]
    pub fn prints(&self, code: i32, line: &str, expected: &str) {
        let output = self.run(code, line);
        let unwrapped = Vec::from_iter(output.split_whitespace()).join(" ");
        assert!(unwrapped.contains(expected), "{}: {line}: {expected}\n{output}", self.0.display());
    }

    /// Returns the path that starts with `prefix`, such as `runs/hello/s0-`.
    #[track_caller]
    pub fn find(&self, prefix: &str) -> String {
        let (directory, start) = prefix.rsplit_once('/').expect("the prefix should have a slash");
        let name =
            entries(&self.0.join(directory)).into_iter().find(|name| name.starts_with(start));
        format!("{directory}/{}", name.expect("the path should exist"))
    }

    pub fn read(&self, file: &str) -> String {
        fs::read_to_string(self.0.join(file)).expect("the file should be readable")
    }

    pub fn write(&self, file: &str, text: &str) {
        fs::write(self.0.join(file), text).expect("the file should be writable");
    }

    /// Replaces the first occurrence of `old` in a file, which can be binary.
    #[track_caller]
    pub fn replace(&self, file: &str, old: &str, new: &str) {
        let path = self.0.join(file);
        let mut bytes = fs::read(&path).expect("the file should be readable");
        let start = bytes.windows(old.len()).position(|window| window == old.as_bytes());
        let start = start.unwrap_or_else(|| panic!("{file} lacks {old}"));
        bytes.splice(start..start + old.len(), new.bytes());
        fs::write(path, bytes).expect("the file should be writable");
    }

    /// Starts the only node of the cluster `demo` with some input. Returns its output up to the line
    /// that contains `last`.
    #[track_caller]
    pub fn run_node(&self, arguments: &str, input: &str, last: &str) -> String {
        self.write("peers.ron", &loopback_peers("demo", 1));
        let mut command = stormglass();
        command.args("-q udp node --peers peers.ron --id 0 -o node --json".split(' '));
        command.args(arguments.split(' ')).current_dir(&self.0);
        let node = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut node = node.expect("the command should start");
        let stdin = node.stdin.as_mut().expect("the input should be piped");
        stdin.write_all(input.as_bytes()).expect("the node should read its input");
        let mut output = String::new();
        let mut stdout = BufReader::new(node.stdout.take().expect("the output should be piped"));
        while !output.contains(last) && stdout.read_line(&mut output).is_ok_and(|bytes| bytes > 0) {
        }
        let _ = node.kill();
        node.wait().expect("the node should exit");
        assert!(output.contains(last), "{}: {arguments}\n{output}", self.0.display());
        output
    }
}
