//! A temporary directory in which a test runs commands as a user would.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::{fmt, fs};

use serde_json::Value;
use tempfile::TempDir;

/// The name of the scenario file.
pub const FILE: &str = "mine.ron";

/// A directory with a scenario. It is displayed as that scenario, the commands so far and the
/// output of the last one.
pub struct Project {
    directory: TempDir,
    commands: Vec<String>,
    last_output: String,
}

impl Project {
    pub fn new() -> Project {
        let directory = TempDir::new().expect("the directory should be created");
        Project { directory, commands: Vec::new(), last_output: String::new() }
    }

    pub fn path(&self, file: &str) -> PathBuf {
        self.directory.path().join(file)
    }

    pub fn read(&self, file: &str) -> String {
        fs::read_to_string(self.path(file)).expect("the file should be readable")
    }

    pub fn write(&self, file: &str, text: &str) {
        fs::write(self.path(file), text).expect("the file should be writable");
    }

    /// Runs a command, and returns whether it succeeded and its standard output.
    pub fn execute(&mut self, arguments: &[&str]) -> (bool, String) {
        let output = Command::new(env!("CARGO_BIN_EXE_stormglass-under-test"))
            .args(arguments)
            .current_dir(&self.directory)
            .env("STORMGLASS_TEST_BUILD_ID", "00000000-0")
            .stdin(Stdio::null())
            .output()
            .expect("the command should start");
        let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
        self.commands.push(arguments.join(" "));
        self.last_output = format!("{stdout}{}", String::from_utf8_lossy(&output.stderr));
        (output.status.success(), stdout)
    }

    /// Runs a command that must succeed, and returns its standard output.
    pub fn pass(&mut self, arguments: &[&str]) -> Result<String, String> {
        let (has_passed, stdout) = self.execute(arguments);
        if has_passed { Ok(stdout) } else { Err(format!("`{}` does not pass", arguments[0])) }
    }

    /// Runs a command with `--json`, and returns its document.
    pub fn json(&mut self, arguments: &[&str]) -> Result<Value, String> {
        let (_, stdout) = self.execute(&[arguments, &["--json"]].concat());
        serde_json::from_str(&stdout).map_err(|it| it.to_string())
    }

    /// Runs the scenario, and returns its JSON report. Fails if the scenario is invalid.
    pub fn report(&mut self, options: &[&str]) -> Result<Value, String> {
        let document = self.json(&[&["run", FILE], options].concat())?;
        let report = document["runs"].get(0).ok_or("`run` has no report")?;
        self.last_output = document["report"].as_str().unwrap_or_default().to_owned();
        Ok(report.clone())
    }
}

impl fmt::Display for Project {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.read(FILE))?;
        for command in &self.commands {
            writeln!(f, "$ stormglass {command}")?;
        }
        f.write_str(&self.last_output)
    }
}
