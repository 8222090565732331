//! Built-in scenarios, which are looked up by name if no file with that name exists.

/// A built-in file: a scenario, or a graph that a scenario references.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LibraryFile {
    /// The path in the repository: `scenarios/multicast/eager.ron`.
    pub path: &'static str,
    /// The file's content.
    pub text: &'static str,
}

impl LibraryFile {
    /// Returns the name of the file's directory: `multicast`.
    #[must_use]
    pub fn folder(&self) -> &'static str {
        self.path.rsplit('/').nth(1).unwrap_or_default()
    }

    /// Returns the scenario's name, such as `eager`, or `None` for a graph.
    #[must_use]
    pub fn scenario(&self) -> Option<&'static str> {
        self.path.rsplit('/').next()?.strip_suffix(".ron")
    }

    /// Returns whether a name refers to this file. Accepts `eager`, `eager.ron`, `multicast/eager` or the full path.
    #[must_use]
    pub fn is_called(&self, asked: &str) -> bool {
        let asked = asked.replace('\\', "/");
        let asked = asked.strip_suffix(".ron").unwrap_or(&asked);
        let path = self.path.strip_suffix(".ron").unwrap_or_default();
        let before = path.strip_suffix(asked).filter(|_| !asked.is_empty());
        before.is_some_and(|before| before.is_empty() || before.ends_with('/'))
    }

    /// Returns the first sentence of the scenario's description.
    #[must_use]
    pub fn about(&self) -> &'static str {
        let after = self.text.split("\n    about: \"").nth(1);
        let about = after.and_then(|after| after.split("\",\n").next());
        let about = about.and_then(|about| about.split("\",\r\n").next());
        let about = about.unwrap_or_default();
        let first = about.split(". ").next().unwrap_or_default();
        first.trim_end_matches('.')
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scenario_has_a_name_and_a_sentence() {
        let file = LibraryFile {
            path: "scenarios/links/lost-acks.ron",
            text: "Scenario(\n    name: \"lost-acks\",\n    about: \"An ack is lost. Again.\",\n)",
        };
        assert_eq!(
            (file.folder(), file.scenario()),
            ("links", Some("lost-acks"))
        );
        assert_eq!(file.about(), "An ack is lost");
        for name in [
            "lost-acks",
            "lost-acks.ron",
            "links/lost-acks",
            "links\\lost-acks",
            file.path,
        ] {
            assert!(file.is_called(name), "{name}");
        }
        for name in ["acks", "", ".ron", "lost"] {
            assert!(!file.is_called(name), "{name}");
        }
    }
}
