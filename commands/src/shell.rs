//! Formats the commands that reports suggest.

use std::env;
use std::sync::LazyLock;

/// Returns the command that starts this program: its name, or `cargo run --` if Cargo started it from a user's crate.
pub fn program_name() -> &'static str {
    static PROGRAM: LazyLock<String> = LazyLock::new(|| {
        let path = env::current_exe().unwrap_or_default();
        let name = path.file_name().and_then(|name| name.to_str());
        match name.map(|name| name.trim_end_matches(env::consts::EXE_SUFFIX)) {
            None | Some("stormglass") => "stormglass".to_owned(),
            Some(_) if env::var_os("CARGO_MANIFEST_DIR").is_some() => "cargo run --".to_owned(),
            Some(name) => shell_quote(name),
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
    let symbols = if cfg!(windows) {
        r"-_./=:+%\"
    } else {
        "-_./=:,+@%"
    };
    let is_safe = |c: char| c.is_ascii_alphanumeric() || symbols.contains(c);
    if !word.is_empty() && word.chars().all(is_safe) {
        word.to_owned()
    } else if cfg!(windows) {
        format!("'{}'", word.replace('\'', "''"))
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}
