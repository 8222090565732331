//! Malformed scenario files either parse or produce a diagnostic with a source location, and never cause a panic.

use proptest::prelude::*;
use scenarios::format::{Diagnostic, Overrides, ReadResult, Severity, Sources, human, read, short};
use shipped::shipped;

use crate::golden::files;

/// Parses a text and asserts that the result is well formed.
fn try_to_read(text: &str) -> Result<(), String> {
    let mut sources = Sources::new();
    let file = sources.add("broken.ron", text);
    let ReadResult {
        scenario,
        diagnostics,
        ..
    } = read(&sources, file, &Overrides::default(), shipped().entries());
    let wrong = |problem: &&Diagnostic| problem.severity == Severity::Error;
    if scenario.is_none() && !diagnostics.iter().any(|problem| wrong(&problem)) {
        return Err("neither a scenario nor an error".to_owned());
    }
    for problem in &diagnostics {
        let place = problem.place;
        let source = sources.text(place.source);
        if source.get(place.range()).is_none() {
            return Err(format!("{place:?} does not lie in the text"));
        }
        let shown = human(&sources, problem, scenarios::format::Look::Plain);
        if shown.len() > 4_096 || shown.chars().any(|c| c.is_control() && c != '\n') {
            return Err(format!("an error of {} bytes: {shown:?}", shown.len()));
        }
        if !short(&sources, problem).starts_with("broken.ron:") {
            return Err("an error names its file".to_owned());
        }
    }
    Ok(())
}

/// Truncates every library scenario at every eleventh byte. Together, the cuts cover every construct of the format.
#[test]
fn truncations_never_panic() {
    for (number, file) in files().iter().enumerate() {
        let text = std::fs::read_to_string(file).expect("it can be read");
        let ends = (number % 11..text.len()).step_by(11);
        for end in ends.filter(|end| text.is_char_boundary(*end)) {
            try_to_read(&text[..end])
                .unwrap_or_else(|error| panic!("{} cut at {end}: {error}", file.display()));
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 4_000, failure_persistence: None, ..ProptestConfig::default() })]

    /// Flips up to four bits in every library scenario.
    #[test]
    fn bit_flips_never_panic(file: prop::sample::Index, flips in prop::collection::vec((any::<prop::sample::Index>(), 0_u8..8), 1..=4)) {
        let files = files();
        let mut bytes = std::fs::read(file.get(files)).expect("it can be read");
        for (place, bit) in flips {
            let place = place.index(bytes.len());
            bytes[place] ^= 1 << bit;
        }
        // Invalid UTF-8 is rejected before parsing, so only the remaining corruption is tested.
        let text = String::from_utf8_lossy(&bytes);
        prop_assert_eq!(try_to_read(&text), Ok(()));
    }
}
