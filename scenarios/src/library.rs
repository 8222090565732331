//! Scenarios inside a program: found by name, where there is no such file.

/// A file of the library: a scenario, or a graph that one names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LibraryFile {
    /// Where it is in a checkout: `scenarios/multicast/eager.ron`.
    pub path: &'static str,
    /// What it says.
    pub text: &'static str,
}

impl LibraryFile {
    /// The name of its folder: `multicast`.
    #[must_use]
    pub fn folder(&self) -> &'static str {
        self.path.rsplit('/').nth(1).unwrap_or_default()
    }

    /// The name of a scenario, `eager`; nothing if this is a graph.
    #[must_use]
    pub fn scenario(&self) -> Option<&'static str> {
        self.path.rsplit('/').next()?.strip_suffix(".ron")
    }

    /// Is it meant by `eager`, `eager.ron`, `multicast/eager` or its whole path?
    #[must_use]
    pub fn is_called(&self, asked: &str) -> bool {
        let asked = asked.replace('\\', "/");
        let asked = asked.strip_suffix(".ron").unwrap_or(&asked);
        let path = self.path.strip_suffix(".ron").unwrap_or_default();
        let before = path.strip_suffix(asked).filter(|_| !asked.is_empty());
        before.is_some_and(|before| before.is_empty() || before.ends_with('/'))
    }

    /// What a scenario is about, in a sentence.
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
