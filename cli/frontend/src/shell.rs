//! Formats the commands that reports suggest.

use std::env;
use std::path::PathBuf;
use std::sync::LazyLock;

/// Returns the command that starts this program: `stormglass`, `cargo run --` if Cargo started a
/// user's crate, or else the path that the user typed.
pub fn program_name() -> &'static str {
    static PROGRAM: LazyLock<String> = LazyLock::new(|| {
        let path = PathBuf::from(env::args_os().next().unwrap_or("stormglass".into()));
        if path.file_stem().is_none_or(|name| name == "stormglass") {
            "stormglass".to_owned()
        } else if env::var_os("CARGO_MANIFEST_DIR").is_some() {
            "cargo run --".to_owned()
        } else {
            shell_quote(&path.to_string_lossy())
        }
    });
    &PROGRAM
}

/// Joins arguments into a quoted shell command.
pub fn shell_join(arguments: &[String]) -> String {
    let arguments: Vec<String> = arguments.iter().map(|word| shell_quote(word)).collect();
    arguments.join(" ")
}

/// Quotes a word for a POSIX shell, or for PowerShell on Windows.
pub fn shell_quote(word: &str) -> String {
    let symbols = if cfg!(windows) { r"-_./=:+%\" } else { "-_./=:,+@%" };
    let is_safe = |c: char| c.is_ascii_alphanumeric() || symbols.contains(c);
    if !word.is_empty() && word.chars().all(is_safe) {
        word.to_owned()
    } else if cfg!(windows) {
        format!("'{}'", word.replace('\'', "''"))
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}
