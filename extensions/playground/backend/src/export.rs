//! Collects the files that `stormglass run` needs to repeat the page's run.

use std::collections::BTreeMap;
use std::path::Path;

use serde_json::json;

use crate::{Backend, Document, Outcome};

impl Backend<'_> {
    /// Returns the name and the text of the scenario, and the data files of all its variants. A
    /// scenario with errors is returned as it is, so that no text is lost.
    pub(crate) fn export(&self, mut document: Document) -> Outcome {
        let base = Document { variant: None, ..document.clone() };
        let variants = self.read(&base).2.variants.into_iter().map(|it| Some(it.name));
        let mut name = None;
        let mut files = BTreeMap::new();
        for variant in [document.variant.clone(), None].into_iter().chain(variants) {
            let (sources, _, result) = self.read(&Document { variant, ..base.clone() });
            let Some(scenario) = result.scenario else { continue };
            name.get_or_insert_with(|| scenario.name_and_variant().0.to_owned());
            for file in scenario.referenced_files() {
                let mut path = file.source_path().to_owned();
                if !is_plain(&path) {
                    let moved = file.bundled_name();
                    document.text =
                        document.text.replace(&format!("{path:?}"), &format!("{moved:?}"));
                    path = moved;
                }
                files.insert(path, file.reread(&sources).map_err(|error| error.to_string())?);
            }
        }
        Ok(json!({ "name": name, "text": document.text, "files": Vec::from_iter(files) }))
    }
}

/// Returns whether an archive can hold a file under this path, on any system.
fn is_plain(path: &str) -> bool {
    Path::new(path).is_relative() && path.split('/').all(format::is_portable_file_name)
}
