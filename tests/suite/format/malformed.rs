//! Malformed scenario files either parse or produce a diagnostic with a source location, and never
//! cause a panic.

use builtin::builtin_registry;
use format::{
    Diagnostic, Overrides, ReadResult, Severity, Sources, read, render_diagnostic,
    render_diagnostic_line,
};
use proptest::prelude::*;

use crate::golden::files;

/// Parses `text` and returns an error if the result or its diagnostics are malformed.
fn check_parse(text: &str) -> Result<(), String> {
    let mut sources = Sources::new();
    let file = sources.add("broken.ron", text);
    let ReadResult { scenario, diagnostics, .. } =
        read(&sources, file, &Overrides::default(), builtin_registry().entries());
    let is_error = |diagnostic: &&Diagnostic| diagnostic.severity == Severity::Error;
    if scenario.is_none() && !diagnostics.iter().any(|diagnostic| is_error(&diagnostic)) {
        return Err("the parser returned neither a scenario nor an error".to_owned());
    }
    for diagnostic in &diagnostics {
        let location = diagnostic.span;
        let source = sources.text(location.source);
        if source.get(location.range()).is_none() {
            return Err(format!("{location:?} is outside the source text"));
        }
        let rendered = render_diagnostic(&sources, diagnostic, format::DiagnosticStyle::Plain);
        if rendered.len() > 4_096 || rendered.chars().any(|c| c.is_control() && c != '\n') {
            return Err(format!(
                "the diagnostic ({} bytes) is too long or has control characters: {rendered:?}",
                rendered.len()
            ));
        }
        if !render_diagnostic_line(&sources, diagnostic).starts_with("broken.ron:") {
            return Err("the diagnostic does not name its file".to_owned());
        }
    }
    Ok(())
}

/// Truncates every library scenario at intervals of `stride` bytes. Together, the truncations cover
/// every construct of the format.
fn truncations_never_panic(stride: usize) {
    for (number, file) in files().iter().enumerate() {
        let text = std::fs::read_to_string(file).expect("the scenario file should be readable");
        let ends = (number % stride..text.len()).step_by(stride);
        for end in ends.filter(|end| text.is_char_boundary(*end)) {
            check_parse(&text[..end]).unwrap_or_else(|error| {
                panic!("{} truncated at byte {end}: {error}", file.display())
            });
        }
    }
}

in_both_tiers!(truncations_never_panic, 307, 11);

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, failure_persistence: None, ..ProptestConfig::default() })]

    /// Flips up to four bits in a random library scenario.
    #[test]
    fn bit_flips_never_panic(file: prop::sample::Index, flips in prop::collection::vec((any::<prop::sample::Index>(), 0_u8..8), 1..=4)) {
        let files = files();
        let mut bytes = std::fs::read(file.get(files)).expect("the scenario file should be readable");
        for (location, bit) in flips {
            let location = location.index(bytes.len());
            bytes[location] ^= 1 << bit;
        }
        // The CLI rejects invalid UTF-8 before parsing, so replace invalid bytes to let the input
        // reach the parser.
        let text = String::from_utf8_lossy(&bytes);
        prop_assert_eq!(check_parse(&text), Ok(()));
    }
}
