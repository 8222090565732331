//! Formats the commands that reports suggest.

use std::sync::LazyLock;

/// Returns the command that starts this program: `stormglass`, or `cargo run --` if the program was built from a user's
/// crate.
pub fn program_name() -> &'static str {
    static PROGRAM: LazyLock<&str> = LazyLock::new(|| {
        let path = std::env::current_exe().unwrap_or_default();
        let is_user_crate = path.file_stem().is_some_and(|name| name != "stormglass");
        if is_user_crate {
            "cargo run --"
        } else {
            "stormglass"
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
