//! Keeps the exports of the `stormglass` crate in a snapshot, so that adding or removing one is a
//! deliberate change.

use std::fmt::Write;

/// Lists the names that the crate root exports, by module. It relies on rustfmt's layout of the
/// file.
#[test]
fn exports() {
    let mut list = String::new();
    let mut lines = include_str!("../../../cli/src/lib.rs").lines();
    let mut module = "";
    while let Some(line) = lines.next() {
        if line == "}" {
            module = "";
        } else if let Some(name) = line.strip_prefix("pub mod ") {
            module = name.trim_end_matches(" {");
        } else if let Some(item) = line.trim().strip_prefix("pub ") {
            let mut item = item.to_owned();
            while item.starts_with("use ") && !item.ends_with(';') {
                item += lines.next().expect("the import should end");
            }
            let names = item.split('(').next().unwrap_or_default().split(',');
            for name in names.map(|it| it.trim_end_matches([' ', '}', ';'])) {
                let name = name.rsplit([' ', '{', ':']).next().unwrap_or_default();
                assert!(
                    name != "*" || item == "use builtin::families::*;",
                    "list the names in `{item}`"
                );
                if !name.is_empty() {
                    let _ = writeln!(list, "{module}::{name}");
                }
            }
        }
    }
    let mut names: Vec<&str> = list.lines().collect();
    names.sort();
    assert!(names.len() <= 500, "{} exports", names.len());
    insta::assert_snapshot!(names.join("\n"));
}
