//! Reads the built-in scenarios of a registry.

use registry::{LibraryFile, Registry};

use crate::Sources;

/// Returns a set of sources that contains the data files of the built-in scenarios.
#[must_use]
pub fn library_sources(registry: &Registry) -> Sources {
    let mut sources = Sources::new();
    for file in registry.library().iter().filter(|it| it.scenario_name().is_none()) {
        sources.add(file.path, file.text);
    }
    sources
}

/// Returns the first sentence of the scenario's description.
#[must_use]
pub fn scenario_summary(file: &LibraryFile) -> String {
    let about = crate::editor::source_of(file.text, None, &["about"]);
    let description: String = about.and_then(|it| ron::from_str(&it).ok()).unwrap_or_default();
    let mut prefixes = description.match_indices(". ").map(|(end, _)| &description[..end]);
    let first = prefixes.find(|it| !it.ends_with(" et al")).unwrap_or(&description);
    first.trim_end_matches('.').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_summary_is_the_first_sentence() {
        let file = LibraryFile { path: "s.ron", text: r#"(about: "An ack is lost. Again.")"# };
        assert_eq!(scenario_summary(&file), "An ack is lost");
    }
}
