//! Compiles the crate that `stormglass new protocol` generates, and checks the compiler errors for
//! common misuses of the protocol API.

use std::fs;
use std::path::Path;

use crate::common::repository_root;
use crate::new_crate::{assert_cargo_succeeds, cargo, new_crate};

#[test]
#[ignore = "needs a package registry"]
fn a_new_crate_builds_runs_and_passes() {
    let (_directory, crate_dir) = new_crate();
    assert_cargo_succeeds(&crate_dir, &["test", "--no-default-features"]);
    assert_cargo_succeeds(
        &crate_dir,
        &["run", "--", "run", "scenarios/token-ring.ron", "--all-variants"],
    );
}

#[test]
#[ignore = "needs a package registry"]
fn common_mistakes_produce_domain_specific_errors() {
    let (_directory, crate_dir) = new_crate();
    let mistakes = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/mistakes");
    fs::create_dir(crate_dir.join("examples")).expect("creating the directory should succeed");
    for (name, expected_error) in [
        ("message_without_payload", "add `#[payload]` to the type definition"),
        ("timer_without_copy", "`Alarm: Copy` is not satisfied"),
        ("port_unknown_to_scenarios", "the port `Tickets` cannot be used in scenarios"),
        ("process_instead_of_spec", "`Process` cannot be used as a protocol in scenarios"),
    ] {
        let file = format!("{name}.rs");
        fs::copy(mistakes.join(&file), crate_dir.join("examples").join(&file))
            .expect("copying the file should succeed");
        let (succeeded, printed) = cargo(&crate_dir, &["check", "--example", name]);
        assert!(!succeeded && printed.contains(expected_error), "{name}: {printed}");
    }
}

#[test]
#[ignore = "needs a package registry"]
fn the_first_error_in_a_protocol_with_its_own_requests_names_the_fix() {
    let (_directory, crate_dir) = new_crate();
    let template = repository_root().join("cli/commands/template/ports/custom/lib.rs");
    let template = fs::read_to_string(template).expect("the template should be readable");
    let template = template.replace("\r\n", "\n");
    for (correct, wrong, fix) in [
        ("#[derive(Settings)]\npub enum", "pub enum", "add `#[derive(Settings)]`"),
        ("#[payload]\n#[derive(Settings)]", "#[derive(Settings)]", "add `#[payload]`"),
        ("#[payload]\npub enum Output", "pub enum Output", "add `#[payload]`"),
        ("Persisted<u32>", "u32", "use `Persisted<u32>`"),
        ("    Take,\n", "    Take,\n    Put(u32),\n", "`Put { key: u32 }`"),
        ("    Take,\n", "    Take,\n    Put { key: u32 },\n", "needs a docstring"),
    ] {
        assert!(template.contains(correct), "{correct}");
        fs::write(crate_dir.join("src/lib.rs"), template.replace(correct, wrong))
            .expect("the file should be writable");
        let (_, printed) = cargo(&crate_dir, &["check", "--lib", "--no-default-features"]);
        let first_error = printed.split("\nerror").nth(1).unwrap_or_default();
        assert!(first_error.contains(fix), "{wrong}: {printed}");
    }
}
