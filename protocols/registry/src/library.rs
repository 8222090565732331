//! Built-in scenarios. If a scenario name does not match a file on disk, it is looked up among
//! these.

/// A built-in file: a scenario, or a graph that a scenario references.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LibraryFile {
    /// The path in the repository: `scenarios/library/multicast/eager.ron`.
    pub path: &'static str,
    /// The file's content.
    pub text: &'static str,
}

impl LibraryFile {
    /// Returns the name of the file's directory: `multicast`.
    #[must_use]
    pub fn directory(&self) -> &'static str {
        self.path.rsplit('/').nth(1).unwrap_or_default()
    }

    /// Returns the scenario's name, such as `eager`. Returns `None` if this file is a graph rather
    /// than a scenario.
    #[must_use]
    pub fn scenario_name(&self) -> Option<&'static str> {
        self.path.rsplit('/').next()?.strip_suffix(".ron")
    }

    /// Returns whether `query` refers to this file. Accepts `eager`, `eager.ron`, `multicast/eager`
    /// or the full path.
    #[must_use]
    pub fn matches_name(&self, query: &str) -> bool {
        let query = query.replace('\\', "/");
        let query = query.strip_suffix(".ron").unwrap_or(&query);
        let path = self.path.strip_suffix(".ron").unwrap_or_default();
        let prefix = if query.is_empty() { None } else { path.strip_suffix(query) };
        prefix.is_some_and(|prefix| prefix.is_empty() || prefix.ends_with('/'))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn extracts_and_matches_the_name() {
        let file = LibraryFile {
            path: "scenarios/library/links/lost-acks.ron",
            text: "Scenario(\n    name: \"lost-acks\",\n    about: \"An ack is lost. Again.\",\n)",
        };
        assert_eq!((file.directory(), file.scenario_name()), ("links", Some("lost-acks")));
        for name in ["lost-acks", "lost-acks.ron", "links/lost-acks", "links\\lost-acks", file.path]
        {
            assert!(file.matches_name(name), "{name}");
        }
        for name in ["acks", "", ".ron", "lost"] {
            assert!(!file.matches_name(name), "{name}");
        }
    }
}
