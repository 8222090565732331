//! Turns the examples of the public API, and the front page's table of ports, into doctests of this
//! crate. In their own crates, they could import crates that a user does not have.

use std::fmt::Write;
use std::path::{Path, PathBuf};
use std::{env, fs};

/// The directories whose items `stormglass` exports.
const SOURCES: [&str; 7] = [
    "extensions/libc-interposer/src",
    "extensions/hosted-rust/src",
    "cli/src",
    "protocols",
    "sim-core/kernel/src",
    "sim-core/macros/src",
    "udp/runtime/src",
];
const ROOT: &str = "../..";

fn main() {
    let mut output = String::new();
    for directory in SOURCES {
        println!("cargo::rerun-if-changed={ROOT}/{directory}");
        for file in rust_files(&Path::new(ROOT).join(directory)) {
            add_examples(&mut output, &file);
        }
    }
    add_doctest(&mut output, "ports", &port_checks());
    let path = Path::new(&env::var_os("OUT_DIR").expect("Cargo should set it")).join("examples.rs");
    fs::write(path, output).expect("the output should be writable");
}

fn rust_files(path: &Path) -> Vec<PathBuf> {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().flat_map(|it| rust_files(&it.path())).collect(),
        Err(_) if path.extension().is_some_and(|it| it == "rs") => vec![path.to_owned()],
        Err(_) => Vec::new(),
    }
}

/// Adds each code block in the docstrings of a file, under a name with its path and its line.
fn add_examples(output: &mut String, file: &Path) {
    let text = fs::read_to_string(file).expect("the source should be readable");
    let name = file.to_string_lossy()[ROOT.len() + 1..].replace(['/', '\\', '.', '-'], "_");
    let mut block: Option<(usize, String)> = None;
    for (number, line) in (1..).zip(text.lines().map(str::trim_start)) {
        let Some(line) = line.strip_prefix("///").or(line.strip_prefix("//!")) else { continue };
        let line = line.strip_prefix(' ').unwrap_or(line);
        let is_fence = line.starts_with("```");
        match &mut block {
            None if is_fence => block = Some((number, format!("{line}\n"))),
            None => (),
            Some((start, code)) if is_fence => {
                add_doctest(output, &format!("{name}_{start}"), &format!("{code}```"));
                block = None;
            }
            Some((_, code)) => *code += &format!("{line}\n"),
        }
    }
}

/// Returns an example that compiles only if each row of the table names a port of scenarios.
fn port_checks() -> String {
    let page = fs::read_to_string(format!("{ROOT}/cli/src/front_page.md"));
    let page = page.expect("the front page should be readable");
    let mut code = "```\nuse stormglass::prelude::*;\nuse stormglass::*;\n".to_owned();
    code += "fn check<P: PortSpec>() {}\n";
    for row in page.lines().filter(|it| it.starts_with('|')) {
        if let [_, module, _, port, ..] = Vec::from_iter(row.split('`'))[..] {
            let _ = writeln!(code, "{{ use stormglass::{module}::*; check::<{port}>(); }}");
        }
    }
    code + "```"
}

fn add_doctest(output: &mut String, name: &str, markdown: &str) {
    let _ = writeln!(output, "#[doc = {markdown:?}] mod {name} {{}}");
}
