//! The private working directory of each node.
//!
//! It is a temporary copy of the program's directory. If the supervisor [guards](guard) the program's
//! writes, the rest of the file system is symbolic links, so every relative path leads to the same
//! contents. Otherwise a write would pass through a link, so each node gets copies of nearby files.

#![expect(clippy::disallowed_methods, reason = "writes only below a new temporary directory")]

mod backup;
mod guard;
mod layout;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::{fs, io};

use hosted_rust::Storage;
use tempfile::TempDir;

use layout::Layout;

/// The requirements of a program on its directory.
#[derive(Clone, Debug)]
pub struct Needs<'a> {
    /// The program's directory.
    pub source: &'a Path,
    /// Whether its writes are guarded.
    pub is_guarded: bool,
    /// The words of its command, some of which are relative paths.
    pub named: Vec<&'a str>,
}

/// The parts of the working directories that all nodes and runs of a scenario share.
#[derive(Debug)]
struct Template {
    /// The program's directory, as a canonical path.
    source: PathBuf,
    layout: Layout,
    surroundings: Surroundings,
    /// The canonical path of the temporary directory that has all of this.
    root_path: PathBuf,
    _root: TempDir,
}

/// The stand-ins for the ancestors of the program's directory.
#[derive(Debug)]
enum Surroundings {
    /// All nodes are in this directory. It and its ancestors have links to the real entries.
    Linked(PathBuf),
    /// Each node has its own tree with these entries of the root directory.
    Copied(Layout),
}

impl Template {
    fn new(source: PathBuf, needs: &Needs<'_>) -> io::Result<Template> {
        let root = tempfile::Builder::new().prefix("stormglass-").tempdir()?;
        let root_path = root.path().canonicalize()?;
        let (layout, surroundings) = if needs.is_guarded {
            (Layout::linking(&source)?, Surroundings::Linked(link_ancestors(&source, &root_path)?))
        } else {
            let (own, near) = Layout::copying(&source, &needs.named)?;
            (own, Surroundings::Copied(near))
        };
        Ok(Template { source, layout, surroundings, root_path, _root: root })
    }

    /// Creates the directory of a node. Returns the directory that it owns, and its working directory.
    fn instantiate(&self) -> io::Result<(TempDir, PathBuf)> {
        let create_in = |parent| tempfile::Builder::new().prefix(".node-").tempdir_in(parent);
        let (own, path) = match &self.surroundings {
            Surroundings::Linked(parent) => {
                let own = create_in(parent)?;
                let path = own.path().to_owned();
                (own, path)
            }
            Surroundings::Copied(near) => {
                let own = create_in(&self.root_path)?;
                let (top, below) = layout::split_root(&self.source);
                let path = own.path().join(below);
                fs::create_dir_all(&path)?;
                near.create(top, own.path())?;
                (own, path)
            }
        };
        self.layout.create(&self.source, &path)?;
        Ok((own, path))
    }
}

/// Creates a stand-in for each ancestor of `source`, and returns that for its parent.
fn link_ancestors(source: &Path, root: &Path) -> io::Result<PathBuf> {
    let mut parent = root.to_owned();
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
    Ok(parent)
}

/// The template of a scenario, which its first node creates.
#[derive(Clone, Debug, Default)]
pub struct SharedTemplate(Arc<Mutex<Option<Arc<Template>>>>);

impl SharedTemplate {
    fn get(&self, source: &Path, needs: &Needs<'_>) -> io::Result<Arc<Template>> {
        let mut cached = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        match &*cached {
            Some(template) => Ok(Arc::clone(template)),
            None => {
                Ok(Arc::clone(cached.insert(Arc::new(Template::new(source.to_owned(), needs)?))))
            }
        }
    }
}

/// The directories on the disk of a node, by their source. An upgrade can change the source.
type Directories = Mutex<BTreeMap<PathBuf, Arc<NodeDirectory>>>;

/// The working directory of one node. It is removed with the node's disk.
#[derive(Debug)]
pub struct NodeDirectory {
    /// The tree that only this node can change, apart from `temporary`.
    own: TempDir,
    path: PathBuf,
    /// The directory for its temporary files.
    pub temporary: TempDir,
    template: Arc<Template>,
}

impl NodeDirectory {
    /// Returns the node's copy of its program's directory, and creates it unless an earlier incarnation has.
    pub fn open(
        needs: Needs<'_>,
        template: &SharedTemplate,
        storage: &Storage,
    ) -> io::Result<Arc<NodeDirectory>> {
        let source = Path::new(".").join(needs.source).canonicalize()?;
        let directories = storage.attachment::<Directories>();
        let mut directories = directories.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(directory) = directories.get(&source) {
            return Ok(Arc::clone(directory));
        }
        let template = template.get(&source, &needs)?;
        let (own, path) = template.instantiate()?;
        let temporary = tempfile::tempdir_in(&template.root_path)?;
        let directory = Arc::new(NodeDirectory { own, path, temporary, template });
        backup::restore(storage, &directory)?;
        directories.insert(source, Arc::clone(&directory));
        Ok(directory)
    }

    pub fn path(&self) -> &Path {
        &self.path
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
