//! Helpers that several test binaries share.

use std::fs;
use std::path::Path;

/// Makes the scenario library available as `directory/scenarios`.
pub fn add_library(directory: &Path) {
    let library = Path::new(env!("CARGO_MANIFEST_DIR")).join("../scenarios");
    let target = directory.join("scenarios");
    #[cfg(unix)]
    if std::os::unix::fs::symlink(&library, &target).is_ok() {
        return;
    }
    // Creating a symbolic link on Windows requires privileges.
    copy(&library, &target);
}

fn copy(from: &Path, to: &Path) {
    fs::create_dir(to).expect("a new directory");
    for entry in fs::read_dir(from).expect("a directory") {
        let name = entry.expect("an entry").file_name();
        if from.join(&name).is_file() {
            fs::copy(from.join(&name), to.join(&name)).expect("a copy");
        } else if name != "src" {
            copy(&from.join(&name), &to.join(&name));
        }
    }
}
