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

#[test]
#[ignore = "needs a package registry"]
fn each_common_mistake_in_a_node_gets_its_fix() {
    let (_directory, crate_dir) = new_crate();
    let manifest = fs::read_to_string(crate_dir.join("Cargo.toml")).unwrap();
    let features = r#"["consensus", "detectors", "multicast"]"#;
    fs::write(crate_dir.join("Cargo.toml"), manifest.replace(r#"["multicast"]"#, features))
        .unwrap();
    let derives = "#[derive(Clone, Debug, PartialEq, Eq, Hash)]";
    let timer = "    /// Each pending call has its own timer.\n    type Timer = MsgId;\n";
    let handler = "fn on_timer(&mut self, key: MsgId, cx: &Context<Self>) {";
    let no_handler = "fn on_leave(&mut self, cx: &Context<Self>) { let key = cx.unique_id();";
    let service = [
        ("cx.arm(", "cx.set_timer(", "there is a method `arm`", 1),
        ("cx.respond(Request::Append { line }, ", "cx.output(", "there is a method `notify`", 1),
        ("key: MsgId, cx: &Context", "key: MsgId, cx: &mut Context", "change the parameter", 1),
        (timer, "", "implement the missing item: `type Timer", 1),
        (handler, no_handler, "add `fn on_timer(", 1),
        (derives, "", &format!("add `{derives}`"), 2),
        ("#[defaults]", "", "put `#[defaults]` on `impl Node for", 4),
        ("type Timer = MsgId", "type Timer = ()", "`#[payload(Copy)] struct Tick;`", 6),
        ("    Call {", "    Weight(Vec<f64>),\n    Call {", "use `Float`", 1),
        ("cx.send(from,", "cx.send(0,", "send to a `NodeId`", 1),
        ("let mut keys = B", "all.monotonic(); let mut keys = B", "no method named `monotonic`", 1),
    ];
    let consensus = [
        ("type Links = Reliable", "type Links = FairLoss", "write `type Links = ", 2),
        ("type Uses = Detector<Accurate>;", "", "implement the missing item: `type Uses", 2),
    ];
    for (port, mistakes) in [("service", &service[..]), ("consensus", &consensus)] {
        let template = repository_root().join(format!("cli/commands/template/ports/{port}/lib.rs"));
        let template = fs::read_to_string(template).unwrap().replace("\r\n", "\n");
        for (correct, wrong, fix, errors_max) in mistakes {
            assert!(template.contains(correct), "{correct}");
            fs::write(crate_dir.join("src/lib.rs"), template.replace(correct, wrong)).unwrap();
            let (_, printed) = cargo(&crate_dir, &["check", "--lib", "--no-default-features"]);
            // The last line only counts the errors.
            let errors = printed.matches("\nerror").count().saturating_sub(1);
            let is_clear = printed.contains(fix) && !printed.contains("Effects");
            assert!(is_clear && errors <= *errors_max, "{correct}: {printed}");
        }
    }
}
