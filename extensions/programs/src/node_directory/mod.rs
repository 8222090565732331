//! The private working directory of each node.
//!
//! It is a temporary copy of the program's directory. Its ancestors have symbolic links to the
//! entries of the real ancestors, so every relative path leads to the same contents.

#![expect(clippy::disallowed_methods, reason = "writes only below a new temporary directory")]

mod backup;
mod layout;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::{fs, io};

use hosted_rust::Storage;
use tempfile::TempDir;

use layout::Layout;

/// The parts of the working directories that all nodes and runs of a scenario share.
#[derive(Debug)]
struct Template {
    /// The program's directory, as a canonical path.
    source: PathBuf,
    layout: Layout,
    /// The stand-in for the parent of `source`, which contains the directories of the nodes.
    parent: PathBuf,
    root: TempDir,
}

impl Template {
    fn new(source: PathBuf) -> io::Result<Template> {
        let root = tempfile::Builder::new().prefix("stormglass-").tempdir()?;
        let mut parent = root.path().canonicalize()?;
        let ancestors = Vec::from_iter(source.ancestors().skip(1));
        for (depth, ancestor) in ancestors.iter().rev().enumerate() {
            if depth > 0 {
                parent.push(".stormglass");
                fs::create_dir(&parent)?;
            }
            // Few programs need these entries, so one that cannot be listed or linked is no error.
            for entry in fs::read_dir(ancestor).into_iter().flatten().flatten() {
                if entry.file_name() != ".stormglass" {
                    _ = layout::link(&entry.path(), &parent.join(entry.file_name()));
                }
            }
        }
        Ok(Template { layout: Layout::of(&source)?, source, parent, root })
    }
}

/// The template of a scenario, which its first node creates.
#[derive(Clone, Debug, Default)]
pub struct SharedTemplate(Arc<Mutex<Option<Arc<Template>>>>);

impl SharedTemplate {
    fn get(&self, source: &Path) -> io::Result<Arc<Template>> {
        let mut cached = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match &*cached {
            Some(template) => Ok(Arc::clone(template)),
            None => Ok(Arc::clone(cached.insert(Arc::new(Template::new(source.to_owned())?)))),
        }
    }
}

/// The directories on the disk of a node, by their source. An upgrade can change the source.
type Directories = Mutex<BTreeMap<PathBuf, Arc<NodeDirectory>>>;

/// The working directory of one node. It is removed with the node's disk.
#[derive(Debug)]
pub struct NodeDirectory {
    directory: TempDir,
    /// The directory for its temporary files.
    pub temporary: TempDir,
    template: Arc<Template>,
}

impl NodeDirectory {
    /// Returns the node's copy of `source`, and creates it unless an earlier incarnation has.
    pub fn open(
        source: &Path,
        template: &SharedTemplate,
        storage: &Storage,
    ) -> io::Result<Arc<NodeDirectory>> {
        let source = Path::new(".").join(source).canonicalize()?;
        let directories = storage.attachment::<Directories>();
        let mut directories = directories.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(directory) = directories.get(&source) {
            return Ok(Arc::clone(directory));
        }
        let template = template.get(&source)?;
        let directory = tempfile::Builder::new().prefix(".node-").tempdir_in(&template.parent)?;
        template.layout.create(&source, directory.path())?;
        backup::restore(storage, directory.path())?;
        let temporary = tempfile::tempdir_in(template.root.path())?;
        let directory = Arc::new(NodeDirectory { directory, temporary, template });
        directories.insert(source, Arc::clone(&directory));
        Ok(directory)
    }

    pub fn path(&self) -> &Path {
        self.directory.path()
    }

    /// Replaces the temporary path in a line of the program's log by the one that the user knows.
    pub fn with_source_paths(&self, line: &str) -> String {
        line.replace(&*self.path().to_string_lossy(), &self.template.source.to_string_lossy())
    }

    /// Copies the changed files to `storage`, for a restart in another process.
    pub fn back_up(&self, storage: &Storage) -> io::Result<()> {
        backup::save(self.path(), storage)
    }
}
