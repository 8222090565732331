//! Reads the stack that Python's `faulthandler` writes. It is the only report from a handler that
//! never returns from a function in C.

use std::io::BufRead;
use std::path::Path;

use crate::channel::Failure;

/// Returns the frames of the user's code, as further lines of an error. `directory` has that code.
pub fn read(dump: &mut impl BufRead, directory: &Path) -> Failure {
    let mut failure = Failure::fatal(String::new());
    // After the title, each line is a frame, from the innermost to the loop of `_bootstrap.py`.
    for line in dump.lines().skip(1).map_while(Result::ok) {
        let Some((file, number, function)) = parse_frame(&line) else { break };
        if file == "<string>" && function == "serve" {
            break;
        }
        if file.starts_with('<') {
            continue;
        }
        let own = Path::new(file).strip_prefix(directory).ok();
        let shown = own.unwrap_or(Path::new(file)).display();
        failure
            .message
            .insert_str(0, &format!("\n    File \"{shown}\", line {number}, in {function}"));
        if own.is_some() {
            failure.location.get_or_insert_with(|| format!("{shown}:{number}"));
        }
    }
    failure
}

/// Splits a line such as `File "node.py", line 11 in start`.
fn parse_frame(line: &str) -> Option<(&str, &str, &str)> {
    let (file, place) = line.trim().strip_prefix("File \"")?.rsplit_once("\", line ")?;
    let (number, function) = place.split_once(" in ")?;
    Some((file, number, function))
}
